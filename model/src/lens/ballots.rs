//! Counts the votes on the claims of one question.
//!
//! Each agent has one vote on a question: its newest on any claim there, by the clamped timestamp,
//! ties to the smaller id. A vote of several authors counts for each. An author's vote on its own
//! claim is ignored entirely, so that agent's older vote on another claim stands.

use super::VotePoll;
use super::claim::clamped;
use crate::id::{AgentId, RecordId};
use crate::record::{ArchivedStoredBody, Vote, Weight};
use crate::time::{Stamp, Timestamp};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// A stored vote as it is counted: borrowed from the archive, nothing decoded.
#[derive(Clone, Copy, Debug)]
pub struct StoredBallot<'a> {
    /// Its name.
    pub id: RecordId,
    /// Who votes, ascending.
    pub voters: &'a [rkyv::Archived<AgentId>],
    /// When it counts as cast.
    pub clamped: Timestamp,
    /// The claim voted on.
    pub target: RecordId,
    /// How far they agree, -1,000,000 to 1,000,000.
    pub weight: i32,
}

impl<'a> StoredBallot<'a> {
    /// The view of a stored vote whose name is `id` and which a node accepted at `received_at`.
    pub fn of(id: RecordId, received_at: Stamp, archived: &'a ArchivedStoredBody<Vote>) -> Self {
        let vote = &archived.body;
        Self {
            id,
            voters: vote.authors.as_slice(),
            clamped: clamped(Timestamp::from(&vote.timestamp), received_at),
            target: RecordId::from(&vote.target),
            weight: Weight::from(&vote.weight).millionths(),
        }
    }
}

/// The votes on one question, taken one by one.
///
/// The polls depend on the set of votes alone, never on the order in which they were taken or on
/// how often. Nothing is ever taken back: where a vote was erased or got another stamp, begin anew.
/// Memory: about 150 bytes an agent that voted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoteCount {
    /// The vote that counts of each agent.
    cast: BTreeMap<AgentId, CastVote>,
    /// Their sums; a claim without votes is not here.
    polls: BTreeMap<RecordId, VotePoll>,
}

/// A vote that counts, as far as it is needed to tell whether another one takes its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CastVote {
    clamped: Timestamp,
    id: RecordId,
    target: RecordId,
    weight: i32,
}

impl VoteCount {
    /// Takes one vote on a claim of this question, whose authors are `authors`. Cost: O(log n) for
    /// each voter.
    pub fn take(&mut self, ballot: &StoredBallot<'_>, authors: &[rkyv::Archived<AgentId>]) {
        let StoredBallot {
            id,
            clamped,
            target,
            weight,
            ..
        } = *ballot;
        for voter in ballot
            .voters
            .iter()
            .filter(|voter| !authors.contains(voter))
        {
            self.cast(
                AgentId::from(voter),
                CastVote {
                    clamped,
                    id,
                    target,
                    weight,
                },
            );
        }
    }

    /// How each claim was voted on; those without votes are left out.
    pub fn polls(&self) -> &BTreeMap<RecordId, VotePoll> {
        &self.polls
    }

    /// How many agents have a vote that counts.
    pub fn voters(&self) -> usize {
        self.cast.len()
    }

    fn cast(&mut self, voter: AgentId, cast: CastVote) {
        match self.cast.entry(voter) {
            Entry::Vacant(place) => {
                place.insert(cast);
            }
            Entry::Occupied(mut place) if cast.takes_the_place_of(place.get()) => {
                let former = place.insert(cast);
                self.uncount(&former);
            }
            Entry::Occupied(_) => return,
        }
        let poll = self.polls.entry(cast.target).or_default();
        poll.weight += i64::from(cast.weight);
        poll.voters += 1;
    }

    fn uncount(&mut self, former: &CastVote) {
        let Entry::Occupied(mut place) = self.polls.entry(former.target) else {
            return;
        };
        let poll = place.get_mut();
        poll.weight -= i64::from(former.weight);
        poll.voters -= 1;
        if poll.voters == 0 {
            place.remove();
        }
    }
}

impl CastVote {
    fn takes_the_place_of(&self, other: &Self) -> bool {
        (self.clamped, other.id) > (other.clamped, self.id)
    }
}
