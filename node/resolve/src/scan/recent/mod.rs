//! Reads a question's present without its history.
//!
//! The store returns each author's newest statements. They suffice if one of them is certainly in
//! force, and replaces the oldest of them: it then replaces all unread ones too. If they have
//! expired, the author's unexpired claims are added. Otherwise all of its claims are read.
//!
//! Invariant: a lens finds the same candidates as among all claims.

mod expired;
mod votes;

use super::standing_claims::StandingClaims;
use super::{ReadCaches, with_successors};
use crate::curation::GlobalView;
use crate::curation::decisions::need_all_claims;
use crate::curation::editions::EditionLookup;
use crate::curation::predicates::has_one_value;
use crate::curation::tables::head_of;
use model::editions::{EditionId, EditionMark, SourceClaim, SourceEditions};
use model::lens::{AuthorStanding, StoredClaim};
use model::record::Predicate;
use model::{AgentId, Question, Stamp, Timestamp};
use proto::{ValidMoments, VoteForm};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{
    Coverage, PostedRecords, ReadError, RecentClaims, StatementDepth, StoreReader,
};
use storage::stored::StoredRecord;
use votes::may_have_ended_votes;

/// The number of claims, and their bytes, up to which a question of a listing is completed.
const LISTED_LIMITS: (usize, u64) = (1_000, 256 << 10);

/// Checks whether the newest statements on questions suffice for answers as of one time.
#[derive(Debug)]
pub struct RecentCheck<'a> {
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
    pub fn new(
        reader: &'a StoreReader,
        caches: &'a ReadCaches,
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
    pub fn for_edition_of(self, table: Option<[u8; 32]>) -> Self {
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
            whole = self.keys_to_read_whole(question, &mut recent, limits)?;
            if whole.is_empty() {
                return Ok(recent.claims);
            }
        }
        let Question { subject, predicate } = question;
        reader.claims(subject, predicate, as_of, limits.0, limits.1)
    }

    /// Whether `recent` suffices, once the older claims that matter are added to it. A failure
    /// counts as no, so that the read of all claims reports it.
    pub fn completes(&mut self, question: &Question, recent: &mut RecentClaims) -> bool {
        let keys = self.keys_to_read_whole(question, recent, LISTED_LIMITS);
        keys.is_ok_and(|it| it.is_empty()) && recent.claims.damaged.is_empty()
    }

    /// Returns the keys whose unread claims may matter. If there are none, `recent` now has the
    /// unexpired claims that it needs, and the claims that supersede its own.
    fn keys_to_read_whole(
        &mut self,
        question: &Question,
        recent: &mut RecentClaims,
        limits: (usize, u64),
    ) -> Result<Vec<AgentId>, ReadError> {
        if recent.read_from.is_empty() {
            return Ok(Vec::new());
        }
        self.turn_to(question);
        if self.needs_every_claim(question, &recent.claims.records)? {
            return Ok(recent.read_from.keys().copied().collect());
        }
        let mut unsettled = self.unsettled_sources(question, recent)?;
        if !unsettled.is_empty() {
            self.add_unexpired(question, &mut unsettled, &mut recent.claims, limits)?;
        }
        if !unsettled.is_empty() {
            let keys = |source| self.ruled.identities.keys(source);
            return Ok(unsettled.into_iter().flat_map(keys).collect());
        }
        let RecentClaims { claims, read_from } = recent;
        let standing = &*self.in_force.standing;
        if self.votes == VoteForm::Counted
            && may_have_ended_votes(self.reader, standing, question, &claims.records, self.as_of)?
        {
            return Ok(read_from.keys().copied().collect());
        }
        if self.is_subject_of(question, ReferenceKind::Successor)? {
            let is_missed = |key: &&AgentId| read_from.contains_key(*key);
            let found = std::mem::take(claims);
            *claims = with_successors(
                (self.reader, standing),
                (question, self.as_of),
                found,
                is_missed,
            )?;
        }
        Ok(Vec::new())
    }

    /// Returns the identities whose recent statements may not replace all their unread ones.
    fn unsettled_sources(
        &mut self,
        question: &Question,
        RecentClaims { claims, read_from }: &RecentClaims,
    ) -> Result<BTreeSet<AgentId>, ReadError> {
        let identities = &self.ruled.identities;
        let mut sources = BTreeMap::new();
        for (key, from) in read_from.iter() {
            let source = sources.entry(identities.identity(*key));
            let (latest, _) = source.or_insert((*from, Vec::new()));
            *latest = (*from).max(*latest);
        }
        if !self.has_one_value(&question.predicate)? {
            return Ok(sources.into_keys().collect());
        }
        for record in claims.records.iter().filter(|it| it.stamp() <= self.as_of) {
            let signers = record.agents().into_iter();
            for author in BTreeSet::from_iter(signers.map(|key| identities.identity(key))) {
                if let Some((_, own)) = sources.get_mut(&author) {
                    own.push(record);
                }
            }
        }
        let mut unsettled = BTreeSet::new();
        for (source, (from, own)) in sources {
            let mut upheld = self.upheld_by_editions(source, own, from);
            upheld.retain(|it| stored(it).is_some_and(|claim| claim.timestamp > from));
            if self.in_force.cover(upheld.into_iter().rev())? != Coverage::ALL {
                unsettled.insert(source);
            }
        }
        Ok(unsettled)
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
                ..Self::new(reader, self.caches, ruled, as_of, valid)
            };
        }
    }

    /// Whether even a replaced or expired claim on the question may have an effect.
    fn needs_every_claim(
        &self,
        question: &Question,
        claims: &[StoredRecord],
    ) -> Result<bool, ReadError> {
        // An import must not sign a value again that a curator has overruled, however long ago.
        let may_be_overruled = self.table.is_some()
            && (self.is_subject_of(question, ReferenceKind::Retraction)?
                || self.is_subject_of(question, ReferenceKind::Successor)?);
        // Single votes are counted together with those of other names or owners.
        let shares_votes = !matches!(self.votes, VoteForm::None | VoteForm::Counted);
        Ok(may_be_overruled
            || shares_votes
            || need_all_claims(claims.iter(), &self.in_force.standing))
    }

    fn has_one_value(&mut self, predicate: &Predicate) -> Result<bool, ReadError> {
        if let Some(known) = self.has_one_value.get(predicate) {
            return Ok(*known);
        }
        let aliases = &self.caches.aliases;
        let standing = &*self.in_force.standing;
        let found = has_one_value(self.reader, aliases, standing, predicate, self.as_of)?;
        self.has_one_value.insert(predicate.clone(), found);
        Ok(found)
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
        let view = GlobalView {
            reader: self.reader,
            caches: self.caches,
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
}

/// Whether a claim belongs to a complete edition whose import was undone.
fn is_undone(editions: &mut SourceEditions<'_>, record: &StoredRecord) -> bool {
    let Some(mark) = record.assertion().and_then(|it| EditionMark::of(&it.body)) else {
        return false;
    };
    let edition = (editions.lineage.editions()).rfind(|it| it.id() == mark.edition);
    edition.is_some_and(|it| (editions.withdrawal)(it.import, None).is_some())
}

fn stored(record: &StoredRecord) -> Option<StoredClaim<'_>> {
    let signed = record.assertion()?;
    Some(StoredClaim::of(record.id(), record.stamp(), signed))
}
