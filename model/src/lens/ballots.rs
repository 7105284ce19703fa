//! Counts the votes on the claims of one question.
//!
//! Each agent has one vote on a question: its newest on any claim there, by the clamped timestamp,
//! ties to the smaller id. A vote of several authors counts for each. An author's vote on its own
//! claim is ignored entirely, so that agent's older vote on another claim stands.

use super::VotePoll;
use super::claim::clamped;
use crate::id::{AgentId, RecordId};
use crate::identities::Identities;
use crate::record::{ArchivedStoredBody, Vote, Weight};
use crate::time::{Stamp, Timestamp};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

/// A zero-copy view of a stored vote, for counting.
#[derive(Clone, Copy, Debug)]
pub struct StoredBallot<'a> {
    /// The id of the vote.
    pub id: RecordId,
    /// The agents that signed the vote, in ascending order.
    pub voters: &'a [rkyv::Archived<AgentId>],
    /// The vote's timestamp, clamped so that it cannot be far in the future.
    pub clamped: Timestamp,
    /// The claim voted on.
    pub target: RecordId,
    /// The rating, from -1,000,000 (against) to 1,000,000 (for).
    pub weight: i32,
}

impl<'a> StoredBallot<'a> {
    /// Creates the view of the stored vote `id`, which a node accepted at `received_at`.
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

/// An incremental count of the votes on one question.
///
/// The totals depend only on the set of votes, not on their order or on duplicates. Votes cannot be
/// removed: if one is erased or gets another stamp, rebuild the count. Memory: about 150 bytes per
/// voter.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VoteCount {
    /// Each agent's current vote.
    cast: BTreeMap<AgentId, CastVote>,
    /// The vote totals by claim. Claims without votes are absent.
    polls: BTreeMap<RecordId, VotePoll>,
}

/// An agent's current vote, with the fields needed to replace it by a newer one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct CastVote {
    clamped: Timestamp,
    id: RecordId,
    target: RecordId,
    weight: i32,
}

impl VoteCount {
    /// Adds a vote. `authors` are those of the claim voted on, whose own votes are ignored. Cost:
    /// O(log n) per voter.
    pub fn take(&mut self, ballot: &StoredBallot<'_>, authors: &[rkyv::Archived<AgentId>]) {
        self.take_linked(ballot, authors, &Identities::default());
    }

    /// Like [`VoteCount::take`], but all keys of an identity share one vote.
    pub fn take_linked(
        &mut self,
        ballot: &StoredBallot<'_>,
        authors: &[rkyv::Archived<AgentId>],
        identities: &Identities,
    ) {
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
            .filter(|voter| !identities.share(std::slice::from_ref(*voter), authors))
        {
            self.cast(
                identities.identity(voter.into()),
                CastVote {
                    clamped,
                    id,
                    target,
                    weight,
                },
            );
        }
    }

    /// The vote totals by claim. Claims without votes are absent.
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
