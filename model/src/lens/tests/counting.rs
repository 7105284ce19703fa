//! Tests how votes are counted into polls, and outcomes into trust.

use super::scene::{agent, id};
use crate::id::{AgentId, ArchivedAgentId, RecordId};
use crate::lens::*;
use crate::time::{Stamp, Timestamp};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use std::collections::BTreeMap;

/// A vote that owns what [`StoredBallot`] borrows.
#[derive(Clone, Debug)]
struct OwnedVote {
    number: u8,
    voters: Vec<ArchivedAgentId>,
    at: u64,
    target: char,
    weight: i32,
}

impl OwnedVote {
    fn ballot(&self) -> StoredBallot<'_> {
        StoredBallot {
            id: RecordId([self.number; 32]),
            voters: &self.voters,
            clamped: Timestamp::from_ms(self.at).unwrap(),
            target: id(self.target),
            weight: self.weight,
        }
    }
}

/// Who made the claims: `a` is ann's, `b` is bob's and cid's, `c` is dan's.
fn authors(target: char) -> Vec<ArchivedAgentId> {
    let names: &[&str] = match target {
        'a' => &["ann"],
        'b' => &["bob", "cid"],
        _ => &["dan"],
    };
    names.iter().map(|name| agent(name)).collect()
}

fn votes() -> impl Strategy<Value = Vec<OwnedVote>> {
    let voters = subsequence(vec!["ann", "bob", "cid", "dan", "eve", "fay"], 1..=3);
    let vote = (
        voters,
        0..4u64,
        select(vec!['a', 'b', 'c']),
        -1_000_000..=1_000_000i32,
    );
    let vote = vote.prop_map(|(voters, at, target, weight)| OwnedVote {
        number: 0,
        voters: voters.into_iter().map(agent).collect(),
        at,
        target,
        weight,
    });
    vec(vote, 0..20).prop_map(|mut votes| {
        votes
            .iter_mut()
            .zip(0..)
            .for_each(|(vote, number)| vote.number = number);
        votes
    })
}

fn polls(votes: &[OwnedVote]) -> VoteCount {
    let mut ballots = VoteCount::default();
    votes
        .iter()
        .for_each(|vote| ballots.take(&vote.ballot(), &authors(vote.target)));
    ballots
}

proptest! {
    #[test]
    fn votes_one_by_one_in_any_order_are_the_newest_of_each_voter(
        (votes, shuffled) in votes()
            .prop_flat_map(|votes| (Just(votes.clone()), Just(votes).prop_shuffle())),
        again in 0..20usize,
    ) {
        let mut newest = BTreeMap::<[u8; 32], &OwnedVote>::new();
        let mut by_time: Vec<_> = votes.iter().collect();
        by_time.sort_by_key(|vote| (vote.at, std::cmp::Reverse(vote.number)));
        for vote in by_time {
            let counted = vote
                .voters
                .iter()
                .filter(|voter| !authors(vote.target).contains(voter));
            newest.extend(counted.map(|voter| (voter.0, vote)));
        }
        let mut expected = BTreeMap::<RecordId, VotePoll>::new();
        for vote in newest.values() {
            let poll = expected.entry(id(vote.target)).or_default();
            poll.weight += i64::from(vote.weight);
            poll.voters += 1;
        }
        let mut ballots = polls(&shuffled);
        prop_assert_eq!(ballots.polls(), &expected);
        prop_assert_eq!(&ballots, &polls(&votes));
        if let Some(vote) = votes.get(again) {
            ballots.take(&vote.ballot(), &authors(vote.target));
            prop_assert_eq!(ballots.polls(), &expected);
        }
    }

    #[test]
    fn trust_depends_on_the_set_of_outcomes(
        (history, shuffled) in history()
            .prop_flat_map(|history| (Just(history.clone()), Just(history).prop_shuffle())),
    ) {
        let trust = trusted(&history, 200);
        prop_assert_eq!(&trusted(&shuffled, 200), &trust);
        prop_assert!(trust.values().all(|trust| *trust <= 1_000_000));
    }
}

fn history() -> impl Strategy<Value = Vec<CountedOutcome>> {
    let outcome = (0..3u8, 0..4u8, any::<bool>(), 0..200u64);
    let outcome = outcome.prop_map(|(agent, gold, correct, day)| CountedOutcome {
        number: 0,
        agent,
        gold,
        correct,
        day,
    });
    vec(outcome, 0..30).prop_map(|mut history| {
        history
            .iter_mut()
            .zip(0..)
            .for_each(|(entry, number)| entry.number = number);
        history
    })
}

/// A compact description of an outcome record.
#[derive(Clone, Copy, Debug)]
struct CountedOutcome {
    number: u8,
    agent: u8,
    gold: u8,
    correct: bool,
    day: u64,
}

const DAY_MS: u64 = 86_400_000;

fn trusted(outcomes: &[CountedOutcome], day: u64) -> BTreeMap<AgentId, Millionths> {
    let curator = [agent("cat")];
    let standing = AuthorStanding {
        curators: [AgentId::from(&curator[0])].into(),
        ..AuthorStanding::default()
    };
    let judgement = |outcome: &CountedOutcome| StoredOutcome {
        id: RecordId([outcome.number; 32]),
        received_at: Stamp::new(outcome.day * DAY_MS, 0).unwrap(),
        signers: &curator,
        agent: AgentId([outcome.agent; 32]),
        gold: RecordId([outcome.gold; 32]),
        correct: outcome.correct,
    };
    trust(
        outcomes.iter().map(judgement),
        &standing,
        Stamp::new(day * DAY_MS, 0).unwrap(),
    )
}

/// The trust in agent 1 on a day after outcomes given as (gold standard, whether right, day).
fn after<const N: usize>(outcomes: [(u8, bool, u64); N], day: u64) -> Option<Millionths> {
    let numbered = outcomes.into_iter().zip(0..);
    let numbered = numbered.map(|((gold, correct, day), number)| CountedOutcome {
        number,
        agent: 1,
        gold,
        correct,
        day,
    });
    trusted(&numbered.collect::<Vec<_>>(), day)
        .get(&AgentId([1; 32]))
        .copied()
}

#[test]
fn trust_is_won_slowly_lost_quickly_and_fades() {
    assert_eq!(after([(1, true, 0)], 0), Some(550_000));
    assert_eq!(after([(1, false, 0)], 0), Some(400_000));
    assert_eq!(after([(1, true, 0)], 30), Some(525_000));
    assert_eq!(after([(1, false, 0)], 60), Some(475_000));
    assert_eq!(after([(1, true, 0), (2, true, 30)], 30), Some(575_000));
}

#[test]
fn a_gold_standard_counts_once_for_an_agent_by_its_first_outcome() {
    assert_eq!(
        after([(1, true, 0), (1, true, 0), (1, false, 0)], 0),
        Some(550_000)
    );
    assert_eq!(
        after([(1, true, 1), (1, false, 0)], 1),
        after([(1, false, 0)], 1)
    );
}

#[test]
fn trust_stays_between_none_and_full_and_moves_on_from_there() {
    let many = |correct| {
        let mut outcomes = [(0, correct, 0); 20];
        outcomes
            .iter_mut()
            .zip(0..)
            .for_each(|(outcome, gold)| outcome.0 = gold);
        outcomes
    };
    assert_eq!(
        (after(many(true), 0), after(many(false), 0)),
        (Some(1_000_000), Some(0))
    );
    let mut turned = many(true);
    turned[19] = (19, false, 30); // full trust is 0.75 by then
    assert_eq!(after(turned, 30), Some(650_000));
}

#[test]
fn only_outcomes_from_a_curator_up_to_as_of_change_trust() {
    assert_eq!(after([(1, true, 5)], 4), None);
    let anybody = [agent("eve")];
    let judgement = StoredOutcome {
        id: RecordId([0; 32]),
        received_at: Stamp::ZERO,
        signers: &anybody,
        agent: AgentId::from(&anybody[0]),
        gold: RecordId([1; 32]),
        correct: true,
    };
    assert_eq!(
        trust([judgement], &AuthorStanding::default(), Stamp::MAX),
        BTreeMap::new()
    );
}
