//! Caches the counts of votes where many agents have voted, so that a repeated query reads only the
//! new votes.

use crate::curation::judgements::is_under;
use crate::incremental_cache::{IncrementalCache, IncrementalValue};
use crate::scan::take;
use model::lens::{AuthorStanding, VoteCount, VotePoll};
use model::{Question, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};
use storage::log::LogPosition;
use storage::reference::ReferenceKind;
use storage::store::{ReadError, StoreReader};
use storage::stored::StoredRecord;

/// Minimum number of voters for a tally to be cached; fewer are cheaper to recount.
const VOTERS_MIN: usize = 256;
/// Maximum total number of voters in the cache. Each takes about 150 bytes.
const VOTERS_MAX: usize = 300_000;

/// A cache of vote tallies, keyed by question.
#[derive(Debug)]
pub(crate) struct VoteCounts(IncrementalCache<String, CountedVotes>);

/// The running [`VoteCount`] for the claims on one question.
#[derive(Debug, Default)]
struct CountedVotes {
    ballots: VoteCount,
    /// For each claim, the log position at which to resume counting its votes.
    from: BTreeMap<RecordId, LogPosition>,
    /// The stamp of the newest vote counted.
    newest: Stamp,
}

impl Default for VoteCounts {
    fn default() -> Self {
        Self::with(VOTERS_MIN)
    }
}

impl VoteCounts {
    /// Creates a cache that keeps only tallies with at least `voters_min` voters.
    pub(crate) fn with(voters_min: usize) -> Self {
        Self(IncrementalCache::with(voters_min, VOTERS_MAX))
    }

    /// Tallies the votes on a question's claims, up to `as_of`. If the tally is cached, only new
    /// votes are read.
    pub(crate) fn count(
        &self,
        (reader, standing): (&StoreReader, &AuthorStanding),
        question: &Question,
        claims: &[StoredRecord],
        as_of: Stamp,
    ) -> Result<BTreeMap<RecordId, VotePoll>, ReadError> {
        // The key changes with each admission ruling and link, which forces a recount.
        let key = format!(
            "{}\n{}\n{} {} {:?}",
            question.subject,
            question.predicate,
            standing.admission.decisions,
            standing.identities.digest(),
            standing.lenses.version
        );
        let claims: Vec<_> = claims
            .iter()
            .filter(|record| record.assertion().is_some())
            .collect();
        let known = BTreeSet::from_iter(claims.iter().map(|claim| claim.id()));
        let checks = (
            |counted: &CountedVotes| counted.from.keys().all(|id| known.contains(id)),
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
    /// Adds the votes that have not been counted yet.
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
                if may_count(&vote, question, standing) {
                    *newest = (*newest).max(vote.stamp());
                    take(ballots, &vote, claim, standing);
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

/// Whether a vote names the subject of `question`, and its signers are not barred.
pub(super) fn may_count(
    vote: &StoredRecord,
    question: &Question,
    standing: &AuthorStanding,
) -> bool {
    is_under(vote, &question.subject, standing)
        && standing
            .admission
            .bar(&vote.agents(), vote.stamp())
            .is_none()
}
