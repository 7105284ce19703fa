//! Checks whether the votes on recent claims can be counted by themselves. A voter has one vote on
//! a question, so a later vote on an unread claim would end the earlier one.

use crate::scan::vote_counts::may_count;
use model::lens::{AuthorStanding, StoredBallot};
use model::{AgentId, Question, Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use storage::reference::ReferenceKind;
use storage::store::{IdLookup, ReadError, StoreReader, answers};
use storage::stored::StoredRecord;

/// Maximum number of votes that each half of the check reads. With more, it is cheaper to read all
/// claims, since their tallies are cached.
const VOTES_MAX: usize = 1_000;
/// Maximum number of later votes that are read per voter, on average. A vote names only a subject,
/// so these include the votes on its other questions.
const LATER_VOTES_MAX: usize = 32;

/// Whether somebody who voted on one of the `claims` may since have voted on another claim of their
/// question.
pub(super) fn may_have_ended_votes(
    reader: &StoreReader,
    standing: &AuthorStanding,
    question: &Question,
    claims: &[StoredRecord],
    as_of: Stamp,
) -> Result<bool, ReadError> {
    let votes = QuestionVotes {
        reader,
        standing,
        question,
        claims,
        as_of,
    };
    match votes.latest().and_then(|it| votes.has_unread_since(it)) {
        Err(ReadError::TooMany(_)) => Ok(true),
        found => found,
    }
}

/// The votes on the claims of a question that were read.
struct QuestionVotes<'a> {
    reader: &'a StoreReader,
    standing: &'a AuthorStanding,
    question: &'a Question,
    claims: &'a [StoredRecord],
    as_of: Stamp,
}

impl QuestionVotes<'_> {
    /// The time of each identity's latest vote that counts.
    fn latest(&self) -> Result<BTreeMap<AgentId, Timestamp>, ReadError> {
        let identities = &self.standing.identities;
        let mut latest = BTreeMap::new();
        let mut left = VOTES_MAX;
        for claim in self.claims {
            let target = (&claim.id()).into();
            let votes =
                (self.reader).referring(target, ReferenceKind::Vote, self.as_of, left, u64::MAX)?;
            left -= votes.records.len();
            let authors = claim.agents();
            let counted =
                (votes.records.iter()).filter(|it| may_count(it, self.question, self.standing));
            for ballot in counted.filter_map(ballot) {
                let voters = ballot.voters.iter().map(AgentId::from);
                for voter in voters.filter(|it| !identities.share(&[*it], &authors)) {
                    let time = latest
                        .entry(identities.identity(voter))
                        .or_insert(ballot.clamped);
                    *time = ballot.clamped.max(*time);
                }
            }
        }
        Ok(latest)
    }

    /// Whether an identity has voted on an unread claim of the question, at or after its time.
    fn has_unread_since(&self, times: BTreeMap<AgentId, Timestamp>) -> Result<bool, ReadError> {
        let Self {
            reader,
            question,
            as_of,
            ..
        } = *self;
        let mut seen = BTreeSet::from_iter(self.claims.iter().map(StoredRecord::id));
        let mut left = VOTES_MAX.min(times.len() * LATER_VOTES_MAX);
        for (voter, since) in times {
            for key in self.standing.identities.keys(voter) {
                let votes = reader.votes_since(&question.subject, &key, since, as_of, left)?;
                left -= votes.records.len();
                let targets = votes.records.iter().filter_map(ballot).map(|it| it.target);
                for target in targets.filter(|id| seen.insert(*id)) {
                    match reader.get(&target)? {
                        IdLookup::Found(claim) if answers(question)(&claim) => return Ok(true),
                        IdLookup::Damaged(_) => return Ok(true),
                        IdLookup::Found(_) | IdLookup::Erased(_) | IdLookup::Absent => {}
                    }
                }
            }
        }
        Ok(false)
    }
}

fn ballot(vote: &StoredRecord) -> Option<StoredBallot<'_>> {
    Some(StoredBallot::of(vote.id(), vote.stamp(), vote.vote()?))
}
