//! Fetches the stored claims in cells that a file changes or drops. A dry run shows them, and a
//! cluster without editions needs their ids.

use super::FileEntry;
use crate::known_claims::{AgentQuestion, ClaimState, KnownClaim, ask_each};
use crate::report::ReplacedClaim;
use crate::temporary::{damaged_temporary_file, no_temporary_file};
use common::failure::CommandFailure;
use common::sorter::EntrySorter;
use host::stop::StopRequest;
use model::editions::ValueKey;
use model::lens::ClaimValue;
use model::record::ClaimCell;
use model::{AgentId, Timestamp};
use std::collections::BTreeSet;
use stemedb_client::NodeClient;

/// The questions of this many claims are fetched at once.
const CLAIMS_AT_ONCE: usize = 512;

/// The file's claims in the cells to fetch, and the dropped cells.
#[derive(Debug, Default)]
pub(crate) struct ChangedCells(EntrySorter);

/// A changed or dropped cell, with its source's stored claims that the file may replace.
#[derive(Debug)]
pub(crate) struct ChangedCell<'a> {
    pub agent: AgentId,
    pub cell: ClaimCell<'a>,
    pub known: Vec<&'a KnownClaim>,
    /// Whether the file lacks the cell.
    pub is_dropped: bool,
    /// Whether a curator has overruled one of the source's latest claims.
    pub is_overruled: bool,
    claims: &'a [FileEntry<'a>],
}

impl ChangedCells {
    pub(super) fn push(&mut self, entry: &FileEntry<'_>) -> Result<(), CommandFailure> {
        self.0.push(entry.packed()).map_err(no_temporary_file)
    }

    /// Passes each cell to `visit`, until `stop` is asked.
    pub(crate) fn fetch(
        self,
        client: &NodeClient,
        stop: &StopRequest,
        mut visit: impl FnMut(&ChangedCell<'_>) -> Result<(), CommandFailure>,
    ) -> Result<(), CommandFailure> {
        let mut entries = self.0.sorted().map_err(no_temporary_file)?;
        while entries.peek().is_some() && !stop.is_asked() {
            let mut packed: Vec<Vec<u8>> = Vec::new();
            while let Some(next) = entries.peek().and_then(FileEntry::parse) {
                let last = packed.last().and_then(|it| FileEntry::parse(it));
                let goes_on = last.is_some_and(|it| it.is_on_the_question_of(&next));
                if packed.len() >= CLAIMS_AT_ONCE && !goes_on {
                    break;
                }
                packed.extend(entries.pop().map_err(no_temporary_file)?);
            }
            let claims = Vec::from_iter(packed.iter().filter_map(|it| FileEntry::parse(it)));
            if claims.is_empty() {
                return Err(damaged_temporary_file());
            }
            let questions = claims.chunk_by(|one, next| one.is_on_the_question_of(next));
            let questions = Vec::from_iter(questions.filter_map(|it| Some((it.first()?, it))));
            let known = ask_each(&questions, |(first, _)| {
                let question = AgentQuestion {
                    agent: first.agent,
                    subject: first.subject,
                    predicate: first.predicate,
                };
                question.ask(client)
            })?;
            for ((_, claims), known) in questions.iter().zip(&known) {
                let cells = claims.chunk_by(|one, next| one.period == next.period);
                (cells.filter_map(|it| ChangedCell::of(it, known)))
                    .try_for_each(|it| visit(&it))?;
            }
        }
        Ok(())
    }
}

impl<'a> ChangedCell<'a> {
    fn of(claims: &'a [FileEntry<'a>], known: &'a [KnownClaim]) -> Option<Self> {
        let first = claims.first()?;
        // A claim for a named period also replaces the source's claims without one.
        let is_meant = |it: &&KnownClaim| match &it.period {
            Some(period) => period == first.period,
            None => first.period.is_empty() || !first.facts.is_dropped,
        };
        Some(Self {
            agent: first.agent,
            cell: first.cell(),
            known: known.iter().filter(is_meant).collect(),
            is_dropped: first.facts.is_dropped,
            is_overruled: first.facts.is_overruled,
            claims,
        })
    }

    /// The date that all of the file's claims have, which may be none; `None` if they differ.
    pub(crate) fn common_date(&self) -> Option<Option<Timestamp>> {
        let first = self.claims.first()?.origin().date;
        (self.claims.iter().all(|it| it.origin().date == first)).then_some(first)
    }

    /// The distinct dates of the file's claims, the earliest first.
    pub(crate) fn dates(&self) -> Vec<Timestamp> {
        let dates = self.claims.iter().filter_map(|it| it.origin().date);
        Vec::from_iter(BTreeSet::from_iter(dates))
    }

    /// Whether the file has the value of a stored claim.
    pub(crate) fn repeats(&self, known: &KnownClaim) -> bool {
        let key = ValueKey::of(ClaimValue::Text(&known.value));
        self.claims.iter().any(|it| it.facts.value_key == key.0)
    }

    /// Whether the claims that count have exactly the file's values.
    pub(crate) fn has_the_same_values(&self) -> bool {
        let mut counting = self.counting();
        self.counting().count() == self.claims.len() && counting.all(|it| self.repeats(it))
    }

    /// The stored claims that count.
    pub(crate) fn counting(&self) -> impl Iterator<Item = &'a KnownClaim> {
        (self.known.iter().copied()).filter(|it| it.state == ClaimState::Counts)
    }

    /// The claims that count, and whose values the file does not have.
    pub(crate) fn replaced(&self) -> impl Iterator<Item = ReplacedClaim> {
        let by = Vec::from_iter(self.claims.iter().map(|it| it.facts.value)).join(", ");
        let replaced = self
            .counting()
            .filter(|it| !self.is_dropped && !self.repeats(it));
        replaced.map(move |claim| ReplacedClaim {
            id: claim.id,
            subject: self.cell.subject.to_owned(),
            predicate: self.cell.predicate.to_owned(),
            value: claim.value.clone(),
            by: by.clone(),
        })
    }
}
