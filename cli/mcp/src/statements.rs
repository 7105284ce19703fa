//! Claims as statements: the values that one author holds together are a list.
//!
//! A list is one claim for each value, all with the same timestamp. `meta.position` orders them.

use answers::{ClaimPlace, placed};
use api_types::answer::{Answer, Claim, ClaimObject, Decided, Excluded};
use model::comparison::{ValueComparison, ValueGroups};
use model::lens::ClaimValue;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Where a claim of a list has its place in it, from 0.
pub(super) const POSITION_META_KEY: &str = "position";
/// Where a claim that joined a list later, under the list's timestamp, has the time of that in
/// milliseconds.
pub(super) const ADDED_META_KEY: &str = "added";
/// That of an agent that names none.
pub(super) const CONFIDENCE_DEFAULT: f64 = 0.5;
const COUNTS: &str = "counts";

/// The claims of one author, in their order.
pub(super) type ClaimList<'a> = Vec<&'a Claim>;

/// The statements of an answer, by how they came out.
#[derive(Default)]
pub(super) struct RankedStatements<'a> {
    /// Together they have each value that holds; the fullest list comes first.
    pub(super) held: Vec<ClaimList<'a>>,
    pub(super) supporting: Vec<ClaimList<'a>>,
    pub(super) overruled: Vec<ClaimList<'a>>,
}

impl<'a> RankedStatements<'a> {
    pub(super) fn of(decided: &'a Decided) -> Self {
        let (opposing, standing): (Vec<_>, Vec<_>) =
            placed(decided).partition(|(_, place)| *place == ClaimPlace::Opposing);
        let mut ranked = Self {
            overruled: by_author(opposing.into_iter().map(|(claim, _)| claim)),
            ..Self::default()
        };
        let values = decided.winner.iter().chain(&decided.beside);
        let mut unshown: BTreeSet<_> = values.map(value_key).collect();
        let mut lists = by_author(standing.into_iter().map(|(claim, _)| claim));
        // Each value is represented by its best claim, and these may be of different lists.
        if !decided.beside.is_empty() {
            lists.sort_by_key(|list| Reverse(list.len()));
        }
        for list in lists {
            let (new, known): (Vec<_>, Vec<_>) =
                (list.into_iter()).partition(|claim| unshown.contains(&value_key(claim)));
            for claim in &new {
                unshown.remove(&value_key(claim));
            }
            ranked.held.extend((!new.is_empty()).then_some(new));
            ranked
                .supporting
                .extend((!known.is_empty()).then_some(known));
        }
        ranked
    }
}

/// The claims of each author and source, in the order in which the authors first appear.
pub(super) fn by_author<'a>(claims: impl Iterator<Item = &'a Claim>) -> Vec<ClaimList<'a>> {
    let mut lists = BTreeMap::<_, (usize, ClaimList<'a>)>::new();
    for (rank, claim) in claims.enumerate() {
        let author = (&claim.authors, &claim.source_hash);
        lists
            .entry(author)
            .or_insert((rank, Vec::new()))
            .1
            .push(claim);
    }
    let mut lists: Vec<_> = lists.into_values().collect();
    lists.sort_by_key(|(rank, _)| *rank);
    lists.into_iter().map(|(_, list)| in_order(list)).collect()
}

/// A claim without a position is the value to which the others were added.
pub(super) fn in_order(mut list: ClaimList<'_>) -> ClaimList<'_> {
    list.sort_by_key(|claim| (claim.timestamp, position(claim), said_at(claim)));
    list
}

pub(super) fn position(claim: &Claim) -> Option<u64> {
    claim.meta.get(POSITION_META_KEY)?.parse().ok()
}

/// When a claim was made, in milliseconds.
pub(super) fn said_at(claim: &Claim) -> u64 {
    let added = claim.meta.get(ADDED_META_KEY);
    added
        .and_then(|ms| ms.parse().ok())
        .unwrap_or(claim.timestamp)
}

/// Whether two values are the same but for their spelling.
pub(super) fn agree(one: ClaimValue<'_>, other: ClaimValue<'_>) -> bool {
    ValueGroups::of(&[one, other], ValueComparison::default()).groups == 1
}

/// Whether a claimed value is this one, in any spelling.
pub(super) fn states(object: &ClaimObject, value: ClaimValue<'_>) -> bool {
    object.compared().is_some_and(|stated| agree(stated, value))
}

/// The claims that were made together and came to the same end, the latest first.
pub(super) fn with_fates(answers: &[Answer]) -> Vec<(ClaimList<'_>, String)> {
    let counting = answers.iter().flat_map(Answer::candidates);
    let counting = counting.map(|claim| (claim, COUNTS.to_owned()));
    let excluded = answers.iter().flat_map(|answer| {
        answer
            .excluded()
            .iter()
            .map(|it| match is_replaced_by_other_period(it, answer) {
                true => (&it.claim, COUNTS.to_owned()),
                false => (&it.claim, fate(it)),
            })
    });
    let mut lists = BTreeMap::<_, ClaimList<'_>>::new();
    for (claim, fate) in counting.chain(excluded) {
        let when = Reverse((said_at(claim), claim.meta.contains_key(ADDED_META_KEY)));
        let key = (when, &claim.authors, &claim.source_hash, fate);
        lists.entry(key).or_default().push(claim);
    }
    let lists = lists.into_iter();
    lists
        .map(|((.., fate), list)| (in_order(list), fate))
        .collect()
}

/// Why a claim does not count.
pub(super) fn fate(excluded: &Excluded) -> String {
    let what = match &*excluded.reason {
        "outdated" | "superseded" => "replaced",
        "retracted" => "retracted",
        "quarantined" => "quarantined by a curator",
        "source_withdrawn" => "its source was withdrawn",
        "superseded_epoch" => "its epoch was superseded",
        _ => &excluded.explanation,
    };
    match excluded.retraction_reason.as_deref() {
        None | Some("") => what.to_owned(),
        Some(reason) => format!("{what}: {reason}"),
    }
}

/// Asked for all periods, a node calls each earlier claim of an author outdated. In its own period,
/// only a claim that reaches into that period replaces it.
fn is_replaced_by_other_period(excluded: &Excluded, answer: &Answer) -> bool {
    let claim = &excluded.claim;
    let ends = |it: &Claim| {
        (
            it.valid_from.unwrap_or(i64::MIN),
            it.valid_to.unwrap_or(i64::MAX),
        )
    };
    let (from, to) = ends(claim);
    let outdated = answer
        .excluded()
        .iter()
        .filter(|it| it.reason == "outdated");
    let others = answer
        .candidates()
        .iter()
        .chain(outdated.map(|it| &it.claim));
    let mut later = others
        .filter(|it| it.authors == claim.authors && it.timestamp > claim.timestamp)
        .map(ends)
        .peekable();
    excluded.reason == "outdated"
        && later.peek().is_some()
        && later.all(|(begin, end)| end <= from || to <= begin)
}

/// What claims of one value share. A node of an earlier release tells no rows.
fn value_key(claim: &Claim) -> Result<usize, String> {
    claim
        .value_row
        .ok_or_else(|| claim.object.value().to_string())
}
