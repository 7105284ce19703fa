//! The value that has most support wins, shown by its newest claim.
//!
//! Support is the unweighted number of voices, counted as in [`super::voices`]. The vote-aware lens
//! scales it to millionths and adds the votes on the counted claims, with a floor of 0.
//!
//! A value is represented by its newest counted claim. Between values of equal support, the newer
//! representative wins. Both ties go to the smaller id. Another value also holds if every voice for
//! the winner states it too. A candidate through which no voice counts is a runner-up, after the
//! counted claims of its value.

use super::conflict::part;
use super::order::{OrderedClaim, tie};
use super::resolution::{DecidingReason, ListedClaims, WinningClaim};
use super::voices::held;
use super::{Cardinality, LensContext, Millionths, RankedClaim, WHOLE};
use std::cmp::Reverse;

/// How the support for a value is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SupportRule {
    /// A value's support is its number of voices (independent authors).
    Authors,
    /// A value's support is 1,000,000 per voice (independent author), plus its votes in millionths.
    AuthorsAndVotes,
}

/// A candidate claim, with the voices (independent authors) that it contributes to its value's
/// support.
struct SupportedCandidate<'s, 'c, 'a> {
    rank: usize,
    candidate: &'s OrderedClaim<'c, 'a>,
    voices: Vec<usize>,
}

/// The candidate claims that state one value. Claims that contribute a voice come first; both parts
/// are sorted newest first.
struct ValueCamp<'m, 's, 'c, 'a> {
    members: &'m [SupportedCandidate<'s, 'c, 'a>],
    /// The voices that state the value, in ascending order.
    voices: Vec<usize>,
    support: Millionths,
}

/// Picks a claim of the best-supported value. The candidates must be sorted newest first.
pub(super) fn decide(
    candidates: &[OrderedClaim<'_, '_>],
    support: SupportRule,
    context: &LensContext,
) -> Option<WinningClaim> {
    let mut members = members(candidates, context);
    members.sort_unstable_by_key(|it| {
        let counts_last = (it.candidate.is_addition(), it.voices.is_empty());
        (it.candidate.group, counts_last, it.rank)
    });
    let same_value = |a: &SupportedCandidate<'_, '_, '_>, b: &SupportedCandidate<'_, '_, '_>| {
        a.candidate.group == b.candidate.group
    };
    let mut camps: Vec<_> = members
        .chunk_by(same_value)
        .map(|members| ValueCamp::of(members, support))
        .collect();
    camps.sort_unstable_by_key(|camp| {
        (
            camp.is_only_added(),
            Reverse(camp.support),
            camp.members.first().map(|member| member.rank),
        )
    });
    let [first, others @ ..] = camps.as_slice() else {
        return None;
    };
    let (representative, rest) = first.members.split_first()?;
    let (friends, rivals): (Vec<_>, Vec<_>) = others
        .iter()
        .partition(|camp| camp.stands_beside(first, context.cardinality));
    let ranked = |member: &SupportedCandidate<'_, '_, '_>, support: Millionths| -> RankedClaim {
        member.candidate.ranked(support)
    };
    let mut beside: Vec<_> = Vec::with_capacity(friends.len());
    let mut runners_up: Vec<_> = rest
        .iter()
        .map(|member| ranked(member, first.support))
        .collect();
    for camp in &friends {
        let mut members = camp
            .members
            .iter()
            .map(|member| ranked(member, camp.support));
        beside.extend(members.next());
        runners_up.extend(members);
    }
    for camp in &rivals {
        runners_up.extend(
            camp.members
                .iter()
                .map(|member| ranked(member, camp.support)),
        );
    }
    let total = rivals.iter().map(|camp| camp.support).sum::<u64>() + first.support;
    Some(WinningClaim {
        list: ListedClaims::default(),
        winner: ranked(representative, first.support),
        confidence: part(first.support, total).unwrap_or(0), // votes may cancel all support
        reason: reason(
            first,
            rivals.first().copied(),
            runners_up.is_empty(),
            support,
        ),
        beside,
        runners_up,
    })
}

fn members<'s, 'c, 'a>(
    candidates: &'s [OrderedClaim<'c, 'a>],
    context: &LensContext,
) -> Vec<SupportedCandidate<'s, 'c, 'a>> {
    let uncounted = candidates
        .iter()
        .enumerate()
        .map(|(rank, candidate)| SupportedCandidate {
            rank,
            candidate,
            voices: Vec::new(),
        });
    let mut members: Vec<_> = uncounted.collect();
    for held in held(candidates, context) {
        if let Some(member) = members.get_mut(held.rank) {
            member.voices.push(held.voice);
        }
    }
    members
}

impl<'m, 's, 'c, 'a> ValueCamp<'m, 's, 'c, 'a> {
    fn of(members: &'m [SupportedCandidate<'s, 'c, 'a>], support: SupportRule) -> Self {
        // Additions must not decide between stated values.
        let is_stated = members.iter().any(|it| !it.candidate.is_addition());
        let counted = || {
            members
                .iter()
                .filter(|it| it.candidate.is_addition() != is_stated)
        };
        let named = counted().flat_map(|member| &member.voices);
        let mut voices: Vec<_> = named.copied().collect();
        voices.sort_unstable();
        voices.dedup();
        let held = counted().filter(|member| !member.voices.is_empty());
        let support = match support {
            SupportRule::Authors => voices.len() as u64,
            SupportRule::AuthorsAndVotes => {
                let votes = held
                    .map(|member| member.candidate.appraisal.votes.weight)
                    .sum();
                (voices.len() as u64 * WHOLE).saturating_add_signed(votes)
            }
        };
        Self {
            members,
            voices,
            support,
        }
    }

    fn stands_beside(&self, winner: &Self, cardinality: Cardinality) -> bool {
        let holds = |voice: &usize| self.voices.binary_search(voice).is_ok();
        cardinality == Cardinality::Many
            || self.members.iter().any(|it| it.candidate.holds_by_addition)
            || winner.voices.iter().all(holds)
    }

    fn is_only_added(&self) -> bool {
        self.members.iter().all(|it| it.candidate.is_addition())
    }
}

fn reason(
    winner: &ValueCamp<'_, '_, '_, '_>,
    next: Option<&ValueCamp<'_, '_, '_, '_>>,
    is_alone: bool,
    support: SupportRule,
) -> DecidingReason {
    let most = match support {
        SupportRule::Authors => DecidingReason::MostAuthors,
        SupportRule::AuthorsAndVotes => DecidingReason::MostSupport,
    };
    match next {
        None if is_alone => DecidingReason::OnlyCandidate,
        Some(next) if next.is_only_added() => DecidingReason::WeakAddition,
        Some(next) if next.support == winner.support => {
            let newest = winner.members.first().zip(next.members.first());
            newest.map_or(most, |(a, b)| tie(a.candidate, b.candidate))
        }
        None | Some(_) => most,
    }
}
