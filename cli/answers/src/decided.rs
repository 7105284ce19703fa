//! Interprets an answer with a winner: its supporting and opposing claims, and its confidence.
//!
//! Answers under lens version 4 have no `stance` or `values`. In those, claims agree if their
//! values are equal.

use api_types::answer::{
    Claim, ClaimObject, Decided, Decimal, ShownDecision, ShownGoldRecord, ShownReliability,
    ShownSpread, SupportedValue,
};
use std::collections::BTreeMap;
use terminal::text::{fraction, grouped, harmless, millionths, number, percent};

/// How a claim or a value relates to the winner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimPlace {
    /// The winning claim.
    Winner,
    /// The value is not the winner, but does not conflict with it.
    Beside,
    /// A further claim that states a winning value.
    Supporting,
    /// A claim that states a losing value.
    Opposing,
}

/// A value, and the listed claims that state it, the strongest first.
pub(crate) struct ValueLine<'a> {
    pub(crate) object: &'a ClaimObject,
    pub(crate) variants: &'a [ClaimObject],
    pub(crate) place: ClaimPlace,
    pub(crate) share: Option<Decimal>,
    pub(crate) weight: Option<Decimal>,
    /// The number of sources that state the value, including those not in `claims`.
    pub(crate) sources: usize,
    pub(crate) claims: Vec<&'a Claim>,
}

impl ClaimPlace {
    pub(crate) fn mark(self) -> &'static str {
        match self {
            Self::Winner => "▸",
            Self::Beside => "+",
            Self::Supporting => "=",
            Self::Opposing => "",
        }
    }

    /// The API's name for this position: `supporting` or `opposing`.
    pub fn stance(self) -> &'static str {
        match self {
            Self::Winner | Self::Beside | Self::Supporting => "supporting",
            Self::Opposing => "opposing",
        }
    }
}

/// Returns each listed claim with its relation to the winner: the winning claims in list order,
/// then the others, best first.
pub fn placed(decided: &Decided) -> impl Iterator<Item = (&Claim, ClaimPlace)> {
    let mut claims: Vec<_> = best_first(decided).collect();
    sort_as_held(decided, &mut claims, |(claim, _)| Some(claim));
    claims.into_iter()
}

/// Moves the rows with winning claims to the front, in list order.
fn sort_as_held<Row>(decided: &Decided, rows: &mut [Row], claim: impl Fn(&Row) -> Option<&Claim>) {
    let places: BTreeMap<_, _> = decided.held().map(|held| &held.id).zip(0..).collect();
    rows.sort_by_key(|row| {
        claim(row)
            .and_then(|claim| places.get(&claim.id).copied())
            .unwrap_or(usize::MAX)
    });
}

fn best_first(decided: &Decided) -> impl Iterator<Item = (&Claim, ClaimPlace)> {
    let winner = decided
        .winner
        .iter()
        .map(|claim| (claim, ClaimPlace::Winner));
    let beside = decided
        .beside
        .iter()
        .map(|claim| (claim, ClaimPlace::Beside));
    let others = decided.runners_up.iter();
    winner
        .chain(beside)
        .chain(others.map(|claim| (claim, place(decided, claim))))
}

fn place(decided: &Decided, runner_up: &Claim) -> ClaimPlace {
    let supports = match &runner_up.stance {
        Some(stance) => stance == "supporting",
        None => {
            let mut held = decided.winner.iter().chain(&decided.beside);
            held.any(|held| held.object == runner_up.object)
        }
    };
    match supports {
        true => ClaimPlace::Supporting,
        false => ClaimPlace::Opposing,
    }
}

fn values(decided: &Decided) -> &[SupportedValue] {
    decided.support.values.as_deref().unwrap_or_default()
}

/// Returns the value that a claim is grouped under, and that value's share.
pub(crate) fn value_of<'a>(
    decided: &'a Decided,
    claim: &'a Claim,
) -> (&'a ClaimObject, Option<Decimal>) {
    let row = claim.value_row.and_then(|row| values(decided).get(row));
    row.map_or((&claim.object, None), |row| (&row.object, row.share))
}

/// Groups an answer's claims by value, in the order of [`placed`].
pub(crate) fn value_lines(decided: &Decided) -> Vec<ValueLine<'_>> {
    let mut lines: Vec<_> = values(decided).iter().map(ValueLine::of).collect();
    for (claim, place) in placed(decided) {
        let equal = || lines.iter().position(|line| *line.object == claim.object);
        let row = claim.value_row.or_else(equal);
        match row.and_then(|row| lines.get_mut(row)) {
            Some(line) => line.claims.push(claim),
            None => lines.push(ValueLine {
                object: &claim.object,
                variants: &[],
                place,
                share: None,
                weight: claim.weight,
                sources: 0,
                claims: vec![claim],
            }),
        }
    }
    sort_as_held(decided, &mut lines, |line| line.claims.first().copied());
    // A decision ignores weights, and showing them would make another value look like the winner.
    if decided.support.decision.is_some() {
        for line in &mut lines {
            line.share = None;
            line.weight = None;
        }
    }
    lines
}

/// Formats a share or a probability. Never prints a plain 100 % if there are opposing claims.
pub(crate) fn certain_to(millionths: u64, decided: &Decided) -> String {
    let text = percent(millionths);
    if text != percent(1_000_000) || decided.support.opposing.unwrap_or(0) == 0 {
        text
    } else if has_outranked_value(decided) && millionths == 1_000_000 {
        format!("{text} of its tier")
    } else {
        "over 99.9 %".to_owned()
    }
}

/// Whether some value has no share because only weaker tiers state it.
fn has_outranked_value(decided: &Decided) -> bool {
    let mut shares = values(decided).iter().map(|row| row.share);
    shares.clone().any(|it| it.is_some()) && shares.any(|it| it.is_none())
}

/// A sentence that counts the supporting and opposing claims; `None` if there are no runners-up.
pub(crate) fn tally(decided: &Decided) -> Option<String> {
    let listed = |place| placed(decided).filter(|(_, is)| *is == place).count();
    let supporting = decided
        .support
        .supporting
        .unwrap_or_else(|| listed(ClaimPlace::Supporting));
    let opposing = decided
        .support
        .opposing
        .unwrap_or_else(|| listed(ClaimPlace::Opposing));
    let held = decided.winner.iter().count() + decided.beside.len();
    let kind = decided.support.conflict_kind.as_deref();
    let kind = kind.map_or_else(String::new, |kind| format!("; {}", difference(kind)));
    (supporting + opposing > 0).then(|| {
        let supporting = held + supporting;
        format!("Claims: {supporting} supporting, {opposing} opposing{kind}.")
    })
}

impl<'a> ValueLine<'a> {
    fn of(row: &'a SupportedValue) -> Self {
        Self {
            object: &row.object,
            variants: &row.variants,
            place: match &*row.stance {
                "winner" => ClaimPlace::Winner,
                "beside" => ClaimPlace::Beside,
                _ => ClaimPlace::Opposing,
            },
            share: row.share,
            weight: row.weight,
            sources: row.sources,
            claims: Vec::new(),
        }
    }
}

/// Returns the sentences that follow the node's `explanation`: on the decision, a tie, the spread
/// and the confidence, where present. `name` maps an agent id to its display name.
pub fn certainty(decided: &Decided, name: impl Fn(&str) -> String) -> Vec<String> {
    let support = &decided.support;
    let decision = support.decision.as_ref();
    let decision = decision.map(|decision| ruling(decision, &decided.explanation, name));
    let tie = (support.tie == Some(true) && !decided.explanation.starts_with("A tie"))
        .then(|| "A tie: another value has as much support.".to_owned());
    let spread = support.spread.as_ref().map(spread);
    let sentences = [decision, tie, spread, confidence(decided)];
    sentences.into_iter().flatten().collect()
}

fn confidence(decided: &Decided) -> Option<String> {
    let confidence = millionths(decided.confidence?.get());
    let part = certain_to(confidence, decided);
    Some(match decided.support.confidence_kind.as_deref()? {
        "decided" => return None,
        "probability" => {
            let part = certain_to(confidence.min(999_999), decided);
            format!("Confidence: a probability of {part}, calibrated by gold standards.")
        }
        "stated" => format!(
            "Confidence: {}, from what its sources state.",
            fraction(confidence)
        ),
        _ if has_outranked_value(decided) => format!(
            "Confidence: a share of {} of the evidence in the strongest tier, {}, which alone \
             counts.",
            percent(confidence),
            decided.winner.as_ref()?.effective_tier
        ),
        _ => format!("Confidence: a share of {part} of the evidence."),
    })
}

/// Describes who decided, and their reason unless `told` already contains it. `name` maps an agent
/// id to its display name.
pub(crate) fn ruling(
    decision: &ShownDecision,
    told: &str,
    name: impl Fn(&str) -> String,
) -> String {
    let curators: Vec<_> = decision.curators.iter().map(|id| name(id)).collect();
    let how = match &*decision.kind {
        "gold_standard" => "Decided by a gold standard of",
        _ => "Decided by",
    };
    let reason = match told.contains(&decision.reason) || how.contains(&decision.reason) {
        true => String::new(),
        false => format!(": “{}”", harmless(&decision.reason)),
    };
    let since = match decision.challenged {
        true => " A later claim disagrees.",
        false => "",
    };
    // An explanation, if there is one, already says that the sources have changed.
    let changed = match decision.sources_changed && told.is_empty() {
        true => " The sources have changed since.",
        false => "",
    };
    format!("{how} {}{reason}.{changed}{since}", curators.join(", "))
}

fn spread(spread: &ShownSpread) -> String {
    let ends = [
        spread.min,
        spread.lower_quartile,
        spread.upper_quartile,
        spread.max,
    ];
    let [min, lower, upper, max] = ends.map(|end| number(&end.to_string()));
    format!("Spread: the middle half from {lower} to {upper}, all from {min} to {max}.")
}

/// The track record of a claim's author, if one was learned.
pub(crate) fn track_record(claim: &Claim) -> Option<String> {
    let ShownReliability {
        right, of, checked, ..
    } = *claim.reliability.as_ref()?;
    (of > 0).then(|| checked.map_or_else(|| agreement(right, of), correctness))
}

/// Formats an author's agreement record: "agrees in 90 of 100".
pub fn agreement(agrees: u32, of: u32) -> String {
    format!(
        "agrees in {} of {}",
        grouped(agrees.into()),
        grouped(of.into())
    )
}

/// Formats an author's record against gold standards: "right in 27 of 30 checked".
pub fn correctness(ShownGoldRecord { right, of }: ShownGoldRecord) -> String {
    format!(
        "right in {} of {} checked",
        grouped(right.into()),
        grouped(of.into())
    )
}

/// A kind of conflict, as a part of a sentence.
pub(crate) fn difference(kind: &str) -> String {
    match kind {
        "near_numbers" => "the values are near numbers".to_owned(),
        kind => format!("the values differ in {}", harmless(kind)),
    }
}
