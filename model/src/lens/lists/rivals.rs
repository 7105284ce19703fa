//! The whole statements that compete on a question, so that a curator can choose among them.

use super::{AuthorList, has_positions};
use crate::id::ArchivedAgentId;
use crate::lens::conflict::part;
use crate::lens::decay::WeightDecay;
use crate::lens::order::OrderedClaim;
use crate::lens::voices::{HeldClaim, distinct};
use crate::lens::{Cardinality, HeldValue, LensContext, ListedClaims, Millionths, RivalStatement};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The authors who state the same values.
#[derive(Default)]
struct StatementCamp<'s, 'c, 'a> {
    /// Each author's list, with the rank of its newest claim.
    lists: Vec<(usize, AuthorList<'s, 'c, 'a>)>,
    authors: Vec<&'a ArchivedAgentId>,
    /// The weight of each voice.
    weights: BTreeMap<usize, Millionths>,
}

/// Lists the competing statements, heaviest first and then newest. Empty if each has only one
/// value. Cost: O(n log n), and no allocation if there are no lists.
pub(in crate::lens) fn rivals<'s, 'c, 'a>(
    candidates: &'s [OrderedClaim<'c, 'a>],
    held: &[HeldClaim<'s, 'c, 'a>],
    decay: WeightDecay,
    context: &LensContext,
) -> Vec<RivalStatement> {
    let by_author = || held.chunk_by(|a, b| a.voice == b.voice && a.author == b.author);
    let has_lists = has_positions(candidates) || by_author().any(|words| words.len() > 1);
    if context.cardinality == Cardinality::Many || !has_lists {
        return Vec::new();
    }
    let additions = candidates.iter().filter(|it| it.is_addition());
    let adders = BTreeSet::from_iter(additions.flat_map(|it| it.claim.authors));
    // An author's additions belong to its statement, whatever their timestamps.
    let statement = |author: &'a ArchivedAgentId, one: &OrderedClaim<'c, 'a>| {
        let timestamp = (!adders.contains(author)).then_some(one.claim.timestamp);
        (author, timestamp, one.row)
    };
    // `held` has each value once per author, so take repeats from the candidates.
    let mut stated = BTreeMap::<_, Vec<_>>::new();
    for one in candidates {
        for author in one.claim.authors {
            stated.entry(statement(author, one)).or_default().push(one);
        }
    }
    let mut camps = BTreeMap::<Vec<usize>, StatementCamp<'_, '_, '_>>::new();
    for words in by_author() {
        let Some(surest) = words
            .iter()
            .max_by_key(|word| decay.confidence(word.candidate))
        else {
            continue;
        };
        let claims = stated.remove(&statement(surest.author, surest.candidate));
        let camp = camps
            .entry(words.iter().map(HeldClaim::value).collect())
            .or_default();
        let newest = words
            .iter()
            .fold(surest.rank, |rank, word| rank.min(word.rank));
        camp.lists
            .push((newest, AuthorList::new(claims.unwrap_or_default())));
        camp.authors.push(surest.author);
        let weight = camp.weights.entry(surest.voice).or_default();
        *weight = decay.confidence(surest.candidate).max(*weight);
    }
    let mut camps: Vec<_> = camps.into_values().collect();
    camps.sort_by_cached_key(|camp| {
        (
            Reverse(camp.weight()),
            camp.lists.iter().map(|(rank, _)| *rank).min(),
        )
    });
    let total = camps.iter().map(StatementCamp::weight).sum();
    let rivals: Vec<_> = camps
        .into_iter()
        .filter_map(|camp| camp.statement(total, context))
        .collect();
    match rivals.iter().any(|rival| rival.list.claims.len() > 1) {
        true => rivals,
        false => Vec::new(),
    }
}

impl StatementCamp<'_, '_, '_> {
    fn weight(&self) -> Millionths {
        self.weights.values().sum()
    }

    fn statement(mut self, total: Millionths, context: &LensContext) -> Option<RivalStatement> {
        self.lists.sort_by_cached_key(|(rank, list)| {
            (!list.is_ordered(context), !list.has_positions(), *rank)
        });
        let (_, shown) = self.lists.first()?;
        let claims = self
            .lists
            .iter()
            .flat_map(|(_, list)| &list.0)
            .map(|one| one.at);
        let mut seen = BTreeSet::new();
        Some(RivalStatement {
            list: ListedClaims {
                claims: shown.0.iter().map(|one| one.at).collect(),
                is_ordered: shown.0.len() > 1 && shown.is_ordered(context),
            },
            support: HeldValue {
                claims: claims.filter(|claim| seen.insert(*claim)).collect(),
                weight: self.weight(),
                share: part(self.weight(), total),
                authors: distinct(self.authors),
            },
        })
    }
}
