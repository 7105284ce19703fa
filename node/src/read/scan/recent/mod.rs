//! Reads a question's present without its history.
//!
//! The store returns each author's newest statements. They suffice if one of them is certainly in
//! force, and replaces the oldest of them: it then replaces all unread ones too. Otherwise all of
//! that author's claims are read.
//!
//! Invariant: a lens finds the same candidates as among all claims.

#[cfg(test)]
mod tests;

use super::standing_claims::StandingClaims;
use super::{ReadCaches, with_successors};
use crate::read::curation::decisions::need_all_claims;
use crate::read::curation::editions::{EditionLookup, EditionView};
use crate::read::curation::predicates::has_one_value;
use crate::read::curation::tables::head_of;
use model::editions::{EditionId, EditionMark, SourceClaim, SourceEditions};
use model::lens::{AuthorStanding, StoredClaim};
use model::record::Predicate;
use model::{AgentId, Question, Stamp, Timestamp, ValidTime};
use proto::{ValidMoments, VoteForm};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{
    Coverage, PostedRecords, ReadError, RecentClaims, StatementDepth, StoreReader,
};
use storage::stored::StoredRecord;

/// Checks whether the newest statements on questions suffice for answers as of one time.
pub(crate) struct RecentCheck<'a> {
    reader: &'a StoreReader,
    caches: &'a ReadCaches,
    /// The standing with its identities, not narrowed to a subject.
    ruled: &'a AuthorStanding,
    as_of: Stamp,
    valid: ValidMoments,
    votes: VoteForm,
    /// The hash of the name of the table for whose next edition the cells are described, if any.
    table: Option<[u8; 32]>,
    /// This and the following fields are memoised for the curators of the last subject.
    in_force: StandingClaims<'a>,
    editions: EditionLookup,
    heads: BTreeMap<AgentId, Option<EditionId>>,
    has_one_value: BTreeMap<Predicate, bool>,
}

impl<'a> RecentCheck<'a> {
    /// Creates a check for answers as of `as_of` about the `valid` times. `ruled` must have the
    /// identities of that time.
    pub(crate) fn new(
        (reader, caches): (&'a StoreReader, &'a ReadCaches),
        ruled: &'a AuthorStanding,
        as_of: Stamp,
        valid: ValidMoments,
    ) -> Self {
        Self {
            reader,
            caches,
            ruled,
            as_of,
            valid,
            votes: VoteForm::None,
            table: None,
            in_force: StandingClaims::new(reader, Cow::Borrowed(ruled), as_of, valid),
            editions: EditionLookup::default(),
            heads: BTreeMap::new(),
            has_one_value: BTreeMap::new(),
        }
    }

    /// Makes the check require all that the next edition of `table` must know about a cell.
    pub(crate) fn for_edition_of(self, table: Option<[u8; 32]>) -> Self {
        Self { table, ..self }
    }

    /// Makes the check require all claims whose `votes` can change an answer.
    pub(super) fn with_votes(self, votes: VoteForm) -> Self {
        Self { votes, ..self }
    }

    /// Reads the claims that an answer to `question` needs, and at least those down to `depth`.
    pub(super) fn read(
        &mut self,
        question: &Question,
        depth: StatementDepth,
        limits: (usize, u64),
    ) -> Result<PostedRecords, ReadError> {
        let Self { reader, as_of, .. } = *self;
        let mut whole = Vec::new();
        // The second read can fall short too: it may find a decision, or newer claims.
        for _ in 0..2 {
            let mut recent = reader.recent_claims(question, as_of, depth, &whole, limits)?;
            whole = self.keys_to_read_whole(question, &mut recent)?;
            if whole.is_empty() {
                return Ok(recent.claims);
            }
        }
        let Question { subject, predicate } = question;
        reader.claims(subject, predicate, as_of, limits.0, limits.1)
    }

    /// Whether `recent` suffices, once the claims that supersede its own are added to it. A failure
    /// counts as no, so that the read of all claims reports it.
    pub(crate) fn completes(&mut self, question: &Question, recent: &mut RecentClaims) -> bool {
        let keys = self.keys_to_read_whole(question, recent);
        keys.is_ok_and(|it| it.is_empty()) && recent.claims.damaged.is_empty()
    }

    /// Removes the expired claims that affect no other claim, except for each key's newest
    /// `statements`. The index has no periods, so these claims had to be read.
    pub(super) fn drop_expired(&mut self, records: &mut Vec<StoredRecord>, statements: usize) {
        let ValidMoments::Between(first, _) = self.valid else {
            return;
        };
        if records.len() <= statements
            || self.votes != VoteForm::None
            || need_all_claims(records.iter(), &self.in_force.standing)
        {
            return;
        }
        let mut expired = BTreeMap::<_, BTreeSet<_>>::new();
        for (key, timestamp) in records.iter().filter_map(|it| expired_by(it, first)) {
            expired.entry(key).or_default().insert(timestamp);
        }
        let mut kept_from = BTreeMap::new();
        for (key, timestamps) in expired {
            if let Some(oldest) = timestamps.into_iter().nth_back(statements)
                && self.has_never_imported(key)
            {
                kept_from.insert(key, oldest);
            }
        }
        records.retain(|it| {
            expired_by(it, first).is_none_or(|(key, time)| Some(&time) >= kept_from.get(&key))
        });
    }

    /// Returns the keys whose unread claims may matter. If there are none, adds the unread claims
    /// that supersede those of `recent`.
    fn keys_to_read_whole(
        &mut self,
        question: &Question,
        recent: &mut RecentClaims,
    ) -> Result<Vec<AgentId>, ReadError> {
        let RecentClaims { claims, read_from } = recent;
        if read_from.is_empty() {
            return Ok(Vec::new());
        }
        self.turn_to(question);
        if !self.may_skip_any(question, &claims.records)? {
            return Ok(read_from.keys().copied().collect());
        }
        let identities = &self.ruled.identities;
        let mut sources = BTreeMap::new();
        for (key, from) in read_from.iter() {
            let source = sources.entry(identities.identity(*key));
            let (latest, _) = source.or_insert((*from, Vec::new()));
            *latest = (*from).max(*latest);
        }
        for record in claims.records.iter().filter(|it| it.stamp() <= self.as_of) {
            let signers = record.agents().into_iter();
            for author in BTreeSet::from_iter(signers.map(|key| identities.identity(key))) {
                if let Some((_, own)) = sources.get_mut(&author) {
                    own.push(record);
                }
            }
        }
        let mut whole = Vec::new();
        for (source, (from, own)) in sources {
            let mut upheld = self.upheld_by_editions(source, own, from);
            upheld.retain(|it| stored(it).is_some_and(|claim| claim.timestamp > from));
            if self.in_force.cover(upheld.into_iter().rev())? != Coverage::ALL {
                whole.extend(identities.keys(source));
            }
        }
        if whole.is_empty() && self.is_subject_of(question, ReferenceKind::Successor)? {
            let store = (self.reader, &*self.in_force.standing);
            let is_missed = |key: &&AgentId| read_from.contains_key(*key);
            let found = std::mem::take(claims);
            *claims = with_successors(store, (question, self.as_of), found, is_missed)?;
        }
        Ok(whole)
    }

    /// Clears the memoised facts if `question` has different curators from the previous one.
    fn turn_to(&mut self, question: &Question) {
        let Self {
            reader,
            ruled,
            as_of,
            valid,
            ..
        } = *self;
        if ruled.prefix_curators.is_empty() {
            return;
        }
        let standing = ruled.on(&[question.subject.as_str()]);
        if standing.curators != self.in_force.standing.curators {
            *self = Self {
                votes: self.votes,
                table: self.table,
                in_force: StandingClaims::new(reader, standing, as_of, valid),
                ..Self::new((reader, self.caches), ruled, as_of, valid)
            };
        }
    }

    /// Whether a replaced claim on the question has no effect at all.
    fn may_skip_any(
        &mut self,
        question: &Question,
        claims: &[StoredRecord],
    ) -> Result<bool, ReadError> {
        let standing = &*self.in_force.standing;
        let predicate = &question.predicate;
        if !self.has_one_value.contains_key(predicate) {
            let aliases = &self.caches.aliases;
            let found = has_one_value(self.reader, aliases, standing, predicate, self.as_of)?;
            self.has_one_value.insert(predicate.clone(), found);
        }
        // An import must not sign a value again that a curator has overruled, however long ago.
        let may_be_overruled = self.table.is_some()
            && (self.is_subject_of(question, ReferenceKind::Retraction)?
                || self.is_subject_of(question, ReferenceKind::Successor)?);
        Ok(self.has_one_value.get(predicate) == Some(&true)
            && !may_be_overruled
            && !need_all_claims(claims.iter(), standing)
            && !self.may_have_votes(claims)?)
    }

    /// Whether the answer may count a vote. The voter's later vote ends it, even one on a replaced
    /// claim.
    fn may_have_votes(&self, claims: &[StoredRecord]) -> Result<bool, ReadError> {
        if self.votes != VoteForm::Counted {
            // Single votes are counted together with those of other names or owners.
            return Ok(self.votes != VoteForm::None);
        }
        for claim in claims {
            let about = ((&claim.id()).into(), ReferenceKind::Vote);
            let mut has_vote = false;
            let note = &mut |_| has_vote = true;
            let visited = (self.reader).visit_first_referring(
                about,
                LogPosition::START,
                self.as_of,
                1,
                note,
            )?;
            if has_vote || visited.is_cut {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a retraction or a superseding claim names the subject of `question`. No watch is
    /// needed: a claim that matters lies on the question, which is watched.
    fn is_subject_of(&self, question: &Question, kind: ReferenceKind) -> Result<bool, ReadError> {
        let subject = ReferenceAnchor::subject(&question.subject);
        self.reader.may_be_referred_to(subject, kind, [])
    }

    /// Selects those of a source's claims that its editions certainly leave in force, and ahead of
    /// the unread claims before `read_from`. Selects none if the editions cannot be read.
    fn upheld_by_editions<'r>(
        &mut self,
        source: AgentId,
        records: Vec<&'r StoredRecord>,
        read_from: Timestamp,
    ) -> Vec<&'r StoredRecord> {
        let standing = &*self.in_force.standing;
        let mut all = Vec::with_capacity(records.len());
        let mut own = Vec::with_capacity(records.len());
        for (at, record) in records.iter().enumerate() {
            if let Some((claim, signed)) = stored(record).zip(record.assertion()) {
                let mut signers = claim.authors.iter().map(AgentId::from);
                let is_own = signers.all(|key| standing.identities.identity(key) == source)
                    && (standing.admission.bar(claim.authors, claim.received_at)).is_none();
                let claim = SourceClaim::new(at, claim, &signed.body);
                all.push(claim);
                own.extend(is_own.then_some(claim));
            }
        }
        let view = EditionView {
            reader: self.reader,
            cache: &self.caches.editions,
            global: &self.caches.global,
            standing,
            as_of: self.as_of,
        };
        let upheld = self.editions.with(view, source, |editions| {
            let is_loose = |it: &SourceClaim<'_>| !it.is_marked() && editions.leave_alone(it);
            if self.table.is_none() && all.iter().all(is_loose) {
                return Some(records);
            }
            let (signer, mut held) = editions.certainly_held(&mut own, read_from)?;
            held.sort_unstable();
            // An unread claim for a named period can give the held claims a later timestamp. No
            // other claim's exclusion may depend on that.
            let stated = held.iter().filter_map(|at| stored(records.get(*at)?));
            let stated = stated.map(|it| it.timestamp).min()?;
            for (at, record) in records.iter().enumerate() {
                let claim = stored(record)?;
                let is_later = claim.timestamp >= stated && held.binary_search(&at).is_err();
                if claim.authors.len() > 1 || is_later && !is_undone(editions, record) {
                    return None;
                }
            }
            if let Some(table) = self.table {
                let head = self.heads.entry(source);
                let head = *head.or_insert_with(|| head_of(editions, table));
                if !editions.follows(head?, signer) {
                    return None;
                }
            }
            held.iter().map(|at| records.get(*at).copied()).collect()
        });
        upheld.ok().flatten().unwrap_or_default()
    }

    fn has_never_imported(&mut self, key: AgentId) -> bool {
        let view = EditionView {
            reader: self.reader,
            cache: &self.caches.editions,
            global: &self.caches.global,
            standing: &self.in_force.standing,
            as_of: self.as_of,
        };
        let editions = self.editions.of(view, self.ruled.identities.identity(key));
        editions.is_ok_and(|it| it.confirming.is_empty() && it.lineage.has_no_editions())
    }
}

/// Whether a claim belongs to a complete edition whose import was undone.
fn is_undone(editions: &mut SourceEditions<'_>, record: &StoredRecord) -> bool {
    let Some(mark) = record.assertion().and_then(|it| EditionMark::of(&it.body)) else {
        return false;
    };
    let edition = (editions.lineage.editions()).rfind(|it| it.id() == mark.edition);
    edition.is_some_and(|it| (editions.withdrawal)(it.import, None).is_some())
}

/// The key and the timestamp of a claim that has expired by `moment`, if one key signed it, and it
/// names neither a parent nor an edition.
fn expired_by(record: &StoredRecord, moment: ValidTime) -> Option<(AgentId, Timestamp)> {
    let claim = stored(record)?;
    let [key] = claim.authors else { return None };
    let is_expired = claim.validity.to()? <= moment
        && claim.parent.is_none()
        && EditionMark::of(&record.assertion()?.body).is_none();
    is_expired.then(|| (key.into(), claim.timestamp))
}

fn stored(record: &StoredRecord) -> Option<StoredClaim<'_>> {
    let signed = record.assertion()?;
    Some(StoredClaim::of(record.id(), record.stamp(), signed))
}
