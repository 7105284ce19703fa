//! Finds claims that are certainly in force. If an author's newest statement has such a claim, its
//! earlier statements are replaced and need not be read.
//!
//! The check is conservative: it may miss a claim that is in force, but never accepts one that is
//! not. Editions are left to the caller.

use crate::curation::curated::said_by;
use crate::curation::decisions::{depends_on_sources, is_uncurated};
use model::lens::{AuthorStanding, StoredClaim};
use model::record::SparedPeriods;
use model::{AgentId, RecordId, Stamp};
use proto::ValidMoments;
use std::borrow::Cow;
use std::collections::BTreeMap;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{Coverage, IdLookup, ReadError, StoreReader};
use storage::stored::StoredRecord;

/// Checks claims for anything that could exclude them from an answer.
#[derive(Debug)]
pub(crate) struct StandingClaims<'a> {
    reader: &'a StoreReader,
    pub(super) standing: Cow<'a, AuthorStanding>,
    as_of: Stamp,
    valid: ValidMoments,
    /// Memoises whether each source or epoch is still in force.
    known: BTreeMap<RecordId, bool>,
}

impl<'a> StandingClaims<'a> {
    /// Creates a checker for an answer as of `as_of`, about the `valid` times.
    pub(crate) fn new(
        reader: &'a StoreReader,
        standing: Cow<'a, AuthorStanding>,
        as_of: Stamp,
        valid: ValidMoments,
    ) -> Self {
        Self {
            reader,
            standing,
            as_of,
            valid,
            known: BTreeMap::new(),
        }
    }

    /// Returns the requested valid times at which one of the `claims` is certainly in force.
    pub(crate) fn cover<'r>(
        &mut self,
        claims: impl IntoIterator<Item = &'r StoredRecord>,
    ) -> Result<Coverage, ReadError> {
        let mut covered = Coverage::NONE;
        for record in claims {
            let Some(signed) = record.assertion() else {
                continue;
            };
            let claim = StoredClaim::of(record.id(), record.stamp(), signed);
            let holds = self.holds(&claim);
            // A decision may lapse, and is compared with its curator's earlier claims too.
            if holds.adds_to(covered)
                && !depends_on_sources(record, &self.standing)
                && !is_uncurated(record, &self.standing)
                && self.counts(&claim)?
            {
                covered = covered.and(holds);
            }
        }
        Ok(covered)
    }

    /// The requested valid times at which a claim that counts replaces its author's older ones.
    fn holds(&self, claim: &StoredClaim<'_>) -> Coverage {
        let holds_at = |moment| match claim.marks.spares {
            None => claim.validity.contains(moment),
            Some(SparedPeriods::Past) => {
                claim.validity.contains(moment) && moment >= claim.timestamp.into()
            }
            Some(SparedPeriods::PastAndFuture) => false,
        };
        match self.valid {
            _ if claim.marks.is_addition() => Coverage::NONE,
            ValidMoments::Any => Coverage::ALL,
            ValidMoments::Between(first, last) => Coverage::of(holds_at(first), holds_at(last)),
            ValidMoments::Unknown => {
                let is_open = !claim.validity.is_bounded() && claim.marks.spares.is_none();
                Coverage::of(is_open, is_open)
            }
        }
    }

    /// Whether a claim is certainly not excluded from an answer.
    fn counts(&mut self, claim: &StoredClaim<'_>) -> Result<bool, ReadError> {
        // A claim dated too far in the future is treated as older than its timestamp.
        if !claim.is_active() || claim.clamped_timestamp() != claim.timestamp {
            return Ok(false);
        }
        // A retired curator's claim does not replace her earlier decisions.
        if self.standing.has_left(claim.authors, claim.received_at) {
            return Ok(false);
        }
        let admission = &self.standing.admission;
        if admission.bar(claim.authors, claim.received_at).is_some() {
            return Ok(false);
        }
        let authors: Vec<_> = claim.authors.iter().map(AgentId::from).collect();
        for relation in [ReferenceKind::Retraction, ReferenceKind::Successor] {
            if self.is_judged(claim.id, relation, &authors)? {
                return Ok(false);
            }
        }
        for (named, relation) in [
            (claim.source, ReferenceKind::Retraction),
            (claim.epoch, ReferenceKind::Supersedes),
        ] {
            if let Some(named) = named
                && !self.still_counts(named, relation)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether a source or epoch has never been retracted or superseded.
    fn still_counts(&mut self, id: RecordId, relation: ReferenceKind) -> Result<bool, ReadError> {
        if let Some(counts) = self.known.get(&id) {
            return Ok(*counts);
        }
        let authors = match self.reader.get(&id)? {
            IdLookup::Found(record) => record.agents(),
            IdLookup::Damaged(_) | IdLookup::Erased(_) | IdLookup::Absent => Vec::new(),
        };
        let is_noted = self.reader.erasure_notes(|notes| notes.has_evidence(id));
        let counts = !is_noted && !self.is_judged(id, relation, &authors)?;
        self.known.insert(id, counts);
        Ok(counts)
    }

    /// Whether a record by an identity of `authors` or a curator refers to `id` by `relation`.
    fn is_judged(
        &self,
        id: RecordId,
        relation: ReferenceKind,
        authors: &[AgentId],
    ) -> Result<bool, ReadError> {
        let authors = self.standing.identities.keys_of_all(authors);
        let judges = self.standing.curators.iter().chain(authors.iter());
        let about = (ReferenceAnchor::from(&id), relation);
        let said = said_by(
            (self.reader, &*self.standing),
            about,
            judges,
            (Stamp::ZERO, self.as_of),
            1,
        )?;
        Ok(!said.records.is_empty() || !said.damaged.is_empty())
    }
}
