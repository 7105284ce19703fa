//! Groups an answer's claims into output lines, by author.

use answers::{ClaimPlace, placed};
use api_types::answer::{Claim, Decided};
use model::lens::{ADDED_META_KEY, POSITION_META_KEY};
use std::collections::{BTreeMap, BTreeSet};

/// The claims shown on one line of output, in order: one author's, or a winning ordered list.
pub(super) type ClaimList<'a> = Vec<&'a Claim>;

/// An answer's statements, grouped into winning, supporting and overruled.
#[derive(Default)]
pub(super) struct RankedLists<'a> {
    pub(super) held: Vec<ClaimList<'a>>,
    pub(super) supporting: Vec<ClaimList<'a>>,
    pub(super) overruled: Vec<ClaimList<'a>>,
}

impl<'a> RankedLists<'a> {
    pub(super) fn of(decided: &'a Decided) -> Self {
        let held: BTreeSet<_> = decided.held().map(|claim| &claim.id).collect();
        let others = |opposes: bool| {
            let claims = placed(decided).filter(|(_, it)| (*it == ClaimPlace::Opposing) == opposes);
            let claims = claims
                .map(|(claim, _)| claim)
                .filter(|it| !held.contains(&it.id));
            by_author(claims).into_iter().map(in_order).collect()
        };
        Self {
            held: match decided.list.ordered {
                true => vec![decided.held().collect()],
                false => by_author(decided.held()),
            },
            supporting: others(false),
            overruled: others(true),
        }
    }
}

/// Groups claims by author and source, in order of first appearance.
pub(super) fn by_author<'a>(claims: impl Iterator<Item = &'a Claim>) -> Vec<ClaimList<'a>> {
    let mut ranks = BTreeMap::new();
    let mut lists = BTreeMap::<_, ClaimList<'a>>::new();
    for (rank, claim) in claims.enumerate() {
        let first = ranks
            .entry((&claim.authors, &claim.source_hash))
            .or_insert(rank);
        lists.entry(*first).or_default().push(claim);
    }
    lists.into_values().collect()
}

/// Sorts claims into the order in which their author wrote them. The node sorts only winning claims
/// this way.
pub(super) fn in_order(mut list: ClaimList<'_>) -> ClaimList<'_> {
    list.sort_by_key(|it| (it.timestamp, noted(it, POSITION_META_KEY), said_at(it)));
    list
}

/// Whether a claim adds an item to a list, instead of stating the whole list.
pub(super) fn is_addition(claim: &Claim) -> bool {
    claim.statement.as_deref() == Some("addition")
}

/// When a claim was made, in milliseconds.
pub(super) fn said_at(claim: &Claim) -> u64 {
    noted(claim, ADDED_META_KEY).unwrap_or(claim.timestamp)
}

fn noted(claim: &Claim, key: &str) -> Option<u64> {
    claim.meta.get(key)?.parse().ok()
}
