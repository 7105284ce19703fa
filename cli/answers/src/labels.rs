//! Labels shown beside a value: its unit, its period, and the alias under which it was claimed.

use api_types::answer::{Answer, Claim, ShownPeriod};
use model::record::Validity;
use model::timeline::PERIOD_META_KEY;
use std::collections::{BTreeMap, BTreeSet};
use terminal::text::harmless;

/// Maximum number of periods that a sentence lists in full.
const LISTED_MAX: usize = 8;

/// The ids by which a claim's authors are named. One of the `local` keys may sign for an identity
/// that began on another machine.
pub(crate) fn shown_authors<'c>(
    claim: &'c Claim,
    local: &BTreeMap<String, String>,
) -> &'c [String] {
    match (claim.authors.as_slice(), claim.signed_by.as_slice()) {
        ([author], [key]) if local.contains_key(key) && !local.contains_key(author) => {
            &claim.signed_by
        }
        _ => &claim.authors,
    }
}

/// A claim's validity period. Periods sort by their start, and then by their end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimPeriod {
    from: i64,
    to: i64,
    /// The source's name for the period, or else its bounds; empty if it is unbounded.
    pub name: String,
}

impl ClaimPeriod {
    /// The period in which a claim is valid.
    pub fn of(claim: &Claim) -> Self {
        let name = claim.meta.get(PERIOD_META_KEY).map(String::as_str);
        let shown = ShownPeriod::of(validity(claim), name);
        Self {
            from: shown
                .as_ref()
                .and_then(|it| it.valid_from)
                .unwrap_or(i64::MIN),
            to: shown
                .as_ref()
                .and_then(|it| it.valid_to)
                .unwrap_or(i64::MAX),
            name: shown.map(|it| it.label).unwrap_or_default(),
        }
    }

    /// True if the period has a start or an end.
    pub fn is_bounded(&self) -> bool {
        (self.from, self.to) != (i64::MIN, i64::MAX)
    }
}

/// Returns a claim's validity period.
pub fn validity(claim: &Claim) -> Validity {
    // Answers under earlier lens versions have only the signed numbers.
    let signed = || Validity::from_signed(claim.valid_from, claim.valid_to).ok();
    let told = claim.period.as_ref().and_then(ShownPeriod::validity);
    told.or_else(signed).unwrap_or_default()
}

/// Returns the name of the claims' shortest period; empty if none has a period.
pub fn shortest_period<'a>(claims: impl IntoIterator<Item = &'a Claim>) -> String {
    let periods = claims.into_iter().map(ClaimPeriod::of);
    let shortest = periods.min_by_key(|it| it.to.abs_diff(it.from));
    shortest.map(|it| it.name).unwrap_or_default()
}

/// The unit of a claim's value; empty if it has none.
pub fn unit(claim: &Claim) -> &str {
    // Under lens version 4, the unit is only in `meta`.
    let unit = claim.unit.as_ref().or_else(|| claim.meta.get("unit"));
    unit.map_or("", String::as_str)
}

/// Appends the claim's unit to a formatted value.
pub(crate) fn with_unit(value: String, claim: Option<&Claim>) -> String {
    match claim.map_or("", unit) {
        "" => value,
        unit => format!("{value} {}", harmless(unit)),
    }
}

/// Appends the claim's unit and period to a formatted value.
pub fn labelled(value: String, claim: Option<&Claim>) -> String {
    let value = with_unit(value, claim);
    match claim.map(ClaimPeriod::of).filter(ClaimPeriod::is_bounded) {
        Some(period) => format!("{value} [{}]", harmless(&period.name)),
        None => value,
    }
}

/// Appends the claim's subject and predicate to `who`, if they are aliases of the answer's.
pub fn with_stated_names(who: String, claim: &Claim) -> String {
    let names = claim.stated_subject.iter().chain(&claim.stated_predicate);
    let names: Vec<_> = names.map(|name| harmless(name)).collect();
    match names.is_empty() {
        true => who,
        false => format!("{who} as “{}”", names.join(" ")),
    }
}

/// Returns the periods of the claims that were excluded as not valid at the queried time.
pub fn other_periods(answer: &Answer) -> BTreeSet<ClaimPeriod> {
    let excluded = answer.excluded().iter();
    let others = excluded.filter(|excluded| excluded.reason == "not_valid");
    let periods = others.map(|other| ClaimPeriod::of(&other.claim));
    // An undated claim can be excluded too, but it has no period to name.
    periods.filter(ClaimPeriod::is_bounded).collect()
}

/// Formats a list of periods. A long list is shortened to its count, first and last.
pub fn listed(periods: &BTreeSet<ClaimPeriod>) -> String {
    let names: Vec<_> = periods.iter().map(|one| harmless(&one.name)).collect();
    match names.as_slice() {
        [first, .., last] if names.len() > LISTED_MAX => {
            format!("{} periods, {first} to {last}", names.len())
        }
        _ if names.iter().any(|name| name.contains(',')) => names.join("; "),
        _ => names.join(", "),
    }
}
