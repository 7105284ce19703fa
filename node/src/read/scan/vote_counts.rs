//! Caches the counts of votes where many agents have voted, so that a repeated query reads only the
//! new votes.

use crate::read::curation::incremental_cache::{IncrementalCache, IncrementalValue};
use crate::read::curation::judgements::is_under;
use crate::read::scan::take;
use model::lens::{AuthorStanding, VoteCount, VotePoll};
use model::{Question, RecordId, Stamp};
use std::collections::BTreeMap;
use storage::log::LogPosition;
use storage::reference::ReferenceKind;
use storage::store::{ReadError, StoreReader};
use storage::stored::StoredRecord;

/// With fewer voters than this, counting again costs less than keeping.
const VOTERS_MIN: usize = 256;
/// The most voters in all counts together; each takes some 150 bytes.
const VOTERS_MAX: usize = 300_000;

/// The counts that are kept, by question.
#[derive(Debug)]
pub(crate) struct VoteCounts(IncrementalCache<String, CountedVotes>);

/// What [`VoteCount`] made of the votes on the claims of one question so far.
#[derive(Debug, Default)]
struct CountedVotes {
    ballots: VoteCount,
    /// From where in the log on votes on each claim are not counted yet.
    from: BTreeMap<RecordId, LogPosition>,
    /// The latest stamp of a vote that is.
    newest: Stamp,
}

impl Default for VoteCounts {
    fn default() -> Self {
        Self::with(VOTERS_MIN)
    }
}

impl VoteCounts {
    /// Keeps counts of so many voters and more.
    pub(crate) fn with(voters_min: usize) -> Self {
        Self(IncrementalCache::with(voters_min, VOTERS_MAX))
    }

    /// What the votes up to `as_of` on the claims of one question come to. Cost: that of reading
    /// the votes that are new since the question was asked last, if many have voted on it; else of
    /// all.
    pub(crate) fn count(
        &self,
        (reader, standing): (&StoreReader, &AuthorStanding),
        question: &Question,
        claims: &[StoredRecord],
        as_of: Stamp,
    ) -> Result<BTreeMap<RecordId, VotePoll>, ReadError> {
        // Votes are counted anew after a ruling on whose votes count.
        let key = format!(
            "{}\n{}\n{} {:?}",
            question.subject,
            question.predicate,
            standing.admission.decisions,
            standing.lenses.version
        );
        let claims: Vec<_> = claims
            .iter()
            .filter(|record| record.assertion().is_some())
            .collect();
        let known = |id: &RecordId| claims.iter().any(|claim| claim.id() == *id);
        let checks = (
            |counted: &CountedVotes| counted.from.keys().all(known),
            |counted: &CountedVotes| counted.newest > as_of,
        );
        let go_on = |counted: &mut CountedVotes, reader: &StoreReader| {
            counted.go_on((reader, standing), question, &claims, as_of)
        };
        self.0.ask(reader, &key, checks, go_on, |counted| {
            counted.ballots.polls().clone()
        })
    }
}

impl IncrementalValue for CountedVotes {
    fn size(&self) -> usize {
        self.ballots.voters()
    }
}

impl CountedVotes {
    /// Takes the votes that are not counted yet.
    fn go_on(
        &mut self,
        (reader, standing): (&StoreReader, &AuthorStanding),
        question: &Question,
        claims: &[&StoredRecord],
        as_of: Stamp,
    ) -> Result<(), ReadError> {
        let Self {
            ballots,
            from,
            newest,
        } = self;
        for claim in claims {
            let from = from.entry(claim.id()).or_insert(LogPosition::START);
            let mut count = |vote: StoredRecord| {
                let bar = || standing.admission.bar(&vote.agents(), vote.stamp());
                if is_under(&vote, &question.subject, standing) && bar().is_none() {
                    *newest = (*newest).max(vote.stamp());
                    take(ballots, &vote, claim);
                }
            };
            *from = reader
                .visit_referring(
                    (&claim.id()).into(),
                    ReferenceKind::Vote,
                    *from,
                    as_of,
                    &mut count,
                )?
                .next;
        }
        Ok(())
    }
}
