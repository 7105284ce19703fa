//! Applies the sources' editions, from this node's copy of the global partition, to their claims.

use super::decisions::is_decision;
use super::edition_cache::RecordStanding;
use crate::curation::GlobalView;
use crate::curation::curated::withdrawals;
pub use crate::curation::edition_cache::{ALL_EDITIONS, ALL_TABLE_EDITIONS, AuthorEditions};
pub(crate) use crate::curation::edition_cache::{ALL_IMPORTS, EditionCache};
use crate::error::ContextError;
use model::basis::DecisionBasis;
use model::editions::{
    ClaimRole, ConfirmableClaim, EditedQuestion, EditionEffects, EditionLineage, EditionMark,
    KnownEdition, SourceClaim, SourceEditions,
};
use model::erasure::{ClaimShape, ErasureNotes};
use model::lens::{AuthorStanding, Cardinality, ExclusionReason, LensFeature, StoredClaim};
use model::record::{ArchivedAssertion, CellKey, Subject};
use model::{AgentId, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::reference::ReferenceAnchor;
use storage::stored::StoredRecord;

/// Maximum number of claims on a question that are tried for [`EditionLookup::leave_alone`].
const LONE_CLAIMS_MAX: usize = 32;

/// Memoises edition look-ups for one page of answers, all as of the same time.
#[derive(Debug, Default)]
pub struct EditionLookup {
    /// Whether the store may have a record in each list.
    lists: BTreeMap<ReferenceAnchor, bool>,
    authors: BTreeMap<AgentId, Arc<AuthorEditions>>,
    /// The retraction in force of each import, edition and source, by that record and its author.
    withdrawn: BTreeMap<(RecordId, AgentId), Option<RecordId>>,
    /// The mark that each author's claims had last.
    last_marks: BTreeMap<AgentId, SeenMark>,
    /// The latest `since` of the effects of editions so far.
    since: Stamp,
}

/// The mark of a claim as it was signed, and the result of [`SourceEditions::leaves_alone`] for it.
#[derive(Debug)]
struct SeenMark {
    text: String,
    left_alone_since: Option<Stamp>,
}

impl EditionLookup {
    /// Applies the editions of their sources to the claims of `question`, whose records are among
    /// `records` in the same order.
    pub(crate) fn apply<'r>(
        &mut self,
        view: GlobalView<'_>,
        question: &mut EditedQuestion<'_, '_>,
        records: impl Iterator<Item = &'r StoredRecord> + Clone,
    ) -> Result<(), ContextError> {
        let version = view.standing.lenses.version;
        let archives = || records.clone().filter_map(|it| Some(&it.assertion()?.body));
        let has_tables = version.has(LensFeature::TableEditions)
            && (self.has_tables(view)? || archives().any(|it| EditionMark::of(it).is_some()));
        if has_tables && let Some(since) = self.leave_alone(view, question.claims, archives())? {
            question.effects.since = since;
        } else if has_tables || view.reader.erasure_notes(ErasureNotes::has_sources) {
            let mut claims = of_one_source(view.standing, question.claims, archives());
            for (author, own) in by_source(&mut claims) {
                let known = self.of(view, author)?;
                let lineage = &known.lineage;
                if has_tables
                    && (!lineage.has_no_editions() || own.iter().any(SourceClaim::is_marked))
                {
                    self.find_relied_on(view, author, &known, own)?;
                    self.with(view, author, |editions| {
                        editions.barred_claims = barred_claims(lineage, archives());
                        editions.apply(own, question);
                    })?;
                }
                for ended in own.iter().filter(|it| it.is_ended_by(&lineage.notes)) {
                    let exclusion = question.effects.excluded.entry(ended.parts().0.id);
                    exclusion.or_insert(ExclusionReason::Dropped);
                }
                let since = &mut question.effects.since;
                *since = lineage.notes.changed_at(Stamp::MAX).max(*since);
            }
        }
        add_noted_gaps(view, question);
        self.since = self.since.max(question.effects.since);
        if version.has(LensFeature::Confirmations) && self.may_have(view, ALL_EDITIONS)? {
            self.confirm(view, question, records)?;
        }
        Ok(())
    }

    /// The usual case of a table: each source has one claim, which its editions leave as it was
    /// signed. Returns since when that is so. This is decided once for the claims of an edition.
    fn leave_alone<'r>(
        &mut self,
        view: GlobalView<'_>,
        claims: &[StoredClaim<'_>],
        archives: impl Iterator<Item = &'r ArchivedAssertion>,
    ) -> Result<Option<Stamp>, ContextError> {
        if claims.len() > LONE_CLAIMS_MAX || !view.standing.admission.is_open() {
            return Ok(None);
        }
        let mut latest = Stamp::ZERO;
        for (at, (claim, archive)) in claims.iter().zip(archives).enumerate() {
            let is_first = claims.iter().take(at).all(|it| it.authors != claim.authors);
            let ([author], Some(text), true) =
                (claim.authors, EditionMark::text_of(archive), is_first)
            else {
                return Ok(None);
            };
            match self.left_alone_since(view, author.into(), text)? {
                Some(since) => latest = latest.max(since),
                None => return Ok(None),
            }
        }
        Ok(Some(latest))
    }

    fn left_alone_since(
        &mut self,
        view: GlobalView<'_>,
        author: AgentId,
        mark: &str,
    ) -> Result<Option<Stamp>, ContextError> {
        if let Some(seen) = self.last_marks.get(&author).filter(|it| it.text == mark) {
            return Ok(seen.left_alone_since);
        }
        let left_alone_since = self.with(view, author, |it| {
            it.leaves_alone(EditionMark::parse(mark)?)
        })?;
        let seen = SeenMark {
            text: mark.to_owned(),
            left_alone_since,
        };
        self.last_marks.insert(author, seen);
        Ok(left_alone_since)
    }

    /// Calls `read` with the editions of `author`, and returns its result.
    pub fn with<Read>(
        &mut self,
        view: GlobalView<'_>,
        author: AgentId,
        read: impl FnOnce(&mut SourceEditions<'_>) -> Read,
    ) -> Result<Read, ContextError> {
        let editions = self.of(view, author)?;
        let mut failure = None;
        let mut withdrawal = |import: RecordId, source: Option<RecordId>| {
            [import].into_iter().chain(source).find_map(|id| {
                let found = self.undone_by(view, author, id);
                found.map_err(|error| failure = Some(error)).ok()?
            })
        };
        let result = read(&mut SourceEditions {
            lineage: &editions.lineage,
            withdrawal: &mut withdrawal,
            barred_claims: Vec::new(),
            cardinality: Cardinality::default(),
        });
        failure.map_or(Ok(result), Err)
    }

    /// Returns the editions of `author` that were accepted by then and are not barred.
    pub fn of(
        &mut self,
        view: GlobalView<'_>,
        author: AgentId,
    ) -> Result<Arc<AuthorEditions>, ContextError> {
        if let Some(known) = self.authors.get(&author) {
            return Ok(Arc::clone(known));
        }
        let identities = &view.standing.identities;
        let keys = Vec::from_iter(
            identities
                .keys(author)
                .chain(identities.former_keys(author)),
        );
        let admission = &view.standing.admission;
        let may_be_barred = keys.len() > 1 || admission.bar::<AgentId>(&keys, Stamp::MAX).is_some();
        let cached = view.caches.editions.get(view.reader, &keys)?;
        let editions = match may_be_barred || cached.last_stamp > view.as_of {
            true => cached.only(view.as_of, |signers, at| {
                standing_of(view, author, signers, at)
            }),
            false => Arc::clone(&cached.all),
        };
        self.authors.insert(author, Arc::clone(&editions));
        Ok(editions)
    }

    /// The retraction in force of an import, an edition or a source record by `author`, if any.
    pub fn undone_by(
        &mut self,
        view: GlobalView<'_>,
        author: AgentId,
        record: RecordId,
    ) -> Result<Option<RecordId>, ContextError> {
        if let Some(known) = self.withdrawn.get(&(record, author)) {
            return Ok(*known);
        }
        let found = withdrawals(view.reader, (record, &[author]), view.standing, view.as_of)?;
        if let Some(position) = found.damaged.first() {
            return Err(ContextError::Damaged(position.to_string()));
        }
        let mut by = found.records.iter().map(StoredRecord::id).min();
        if by.is_none() && view.reader.erasure_notes(ErasureNotes::has_sources) {
            by = self.of(view, author)?.lineage.notes.undo_of(record);
        }
        self.withdrawn.insert((record, author), by);
        Ok(by)
    }

    /// The retraction in force of a record that concerns a whole table with these `prefixes`. A
    /// curator of all of them may sign it too. `view` must not be narrowed to a subject.
    pub fn table_undone_by(
        view: GlobalView<'_>,
        author: AgentId,
        record: RecordId,
        prefixes: &BTreeSet<Subject>,
    ) -> Result<Option<RecordId>, ContextError> {
        let prefixes = Vec::from_iter(prefixes.iter().map(Subject::as_str));
        let view = GlobalView {
            standing: &view.standing.on(&prefixes),
            ..view
        };
        Self::default().undone_by(view, author, record)
    }

    /// Whether an edition by `author` gives `source` to claims that do not cite it themselves.
    pub(crate) fn names_source(
        &mut self,
        view: GlobalView<'_>,
        author: AgentId,
        source: RecordId,
    ) -> Result<bool, ContextError> {
        if !self.may_have(view, ALL_EDITIONS)? && !self.may_have(view, ALL_TABLE_EDITIONS)? {
            return Ok(false);
        }
        let editions = self.of(view, author)?;
        let confirming = editions.confirming.iter().map(|it| it.edition.source_hash);
        let mut named = confirming.chain(editions.lineage.editions().map(|it| it.source_hash));
        Ok(named.any(|it| it == Some(source)))
    }

    /// The stamp from which the editions have had the effects that were applied so far, unless one
    /// of the [`Self::consulted`] records was retracted or restored since.
    pub fn since(&self) -> Stamp {
        self.since
    }

    /// The records whose retractions were looked up so far, each with its author.
    pub(crate) fn consulted(&self) -> impl Iterator<Item = (RecordId, AgentId)> {
        self.withdrawn.keys().copied()
    }

    /// Whether the store may have an import or an edition of a table.
    fn has_tables(&mut self, view: GlobalView<'_>) -> Result<bool, ContextError> {
        Ok(self.may_have(view, ALL_IMPORTS)? || self.may_have(view, ALL_TABLE_EDITIONS)?)
    }

    fn may_have(
        &mut self,
        view: GlobalView<'_>,
        list: ReferenceAnchor,
    ) -> Result<bool, ContextError> {
        if let Some(known) = self.lists.get(&list) {
            return Ok(*known);
        }
        let found = view.caches.global.may_have(view.reader, list)?;
        self.lists.insert(list, found);
        Ok(found)
    }

    /// Finds the claims of undone imports that an importer from before format version 4 had
    /// confirmed by then. Its file has them, and it did not sign them again.
    fn find_relied_on(
        &mut self,
        view: GlobalView<'_>,
        author: AgentId,
        editions: &AuthorEditions,
        own: &mut [SourceClaim<'_>],
    ) -> Result<(), ContextError> {
        if editions.confirming.is_empty() {
            return Ok(());
        }
        let claims = own.to_vec();
        for claim in ConfirmableClaim::all(claims.iter().map(SourceClaim::parts), |_| None) {
            let Some(own) = own.iter_mut().find(|it| it.parts().0.id == claim.id) else {
                continue;
            };
            let Some(import) = own.edition().and_then(|it| editions.lineage.import(it)) else {
                continue;
            };
            let undo = self.undone_by(view, author, import)?;
            let undo = undo.map(|id| view.caches.global.record(view.reader, id));
            let undone_at = undo.transpose()?.flatten().map(|it| it.stamp());
            let confirming = claim.confirming(&editions.confirming);
            for known in confirming.filter(|it| Some(it.received_at) < undone_at) {
                if self.is_in_force(view, author, known)? {
                    own.rely_on();
                }
            }
        }
        Ok(())
    }

    /// Applies the editions from before format version 4. Of two confirmations, the one with the
    /// later date holds.
    fn confirm<'r>(
        &mut self,
        view: GlobalView<'_>,
        question: &mut EditedQuestion<'_, '_>,
        records: impl Iterator<Item = &'r StoredRecord> + Clone,
    ) -> Result<(), ContextError> {
        let mut retractions = BTreeMap::<_, Vec<_>>::new();
        for record in records.clone() {
            if let Some(signed) = record.retraction() {
                let target = RecordId::from(&signed.body.target);
                retractions.entry(target).or_default().push(record);
            }
        }
        let archives = records.filter_map(|record| Some(&record.assertion()?.body));
        let mut alone = Vec::from_iter(question.claims.iter().zip(archives));
        let excluded = &question.effects.excluded;
        alone.retain(|(claim, _)| claim.authors.len() == 1 && !excluded.contains_key(&claim.id));
        alone.sort_unstable_by_key(|(claim, _)| claim.authors);
        for own in alone.chunk_by(|(one, _), (next, _)| one.authors == next.authors) {
            let Some(author) = own.first().and_then(|(claim, _)| claim.authors.first()) else {
                continue;
            };
            let author = AgentId::from(author);
            let editions = self.of(view, author)?;
            if editions.confirming.is_empty() {
                continue;
            }
            let is_own = |it: &&&StoredRecord| {
                (view.standing.identities).share::<AgentId, AgentId>(&it.agents(), &[author])
            };
            let taken_back = |id: RecordId| {
                let own = retractions.get(&id)?.iter().filter(is_own);
                own.map(|it| it.stamp()).min()
            };
            for claim in ConfirmableClaim::all(own.iter().copied(), taken_back) {
                for known in claim.confirming(&editions.confirming) {
                    if self.is_in_force(view, author, known)? {
                        let found = known.confirmation();
                        let holding = question.confirmations.entry(claim.id).or_insert(found);
                        if found.date > holding.date {
                            *holding = found;
                        }
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    /// Whether neither an edition nor the source that it names has been retracted.
    fn is_in_force(
        &mut self,
        view: GlobalView<'_>,
        author: AgentId,
        known: &KnownEdition,
    ) -> Result<bool, ContextError> {
        for record in [known.id].into_iter().chain(known.edition.source_hash) {
            if self.undone_by(view, author, record)?.is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Adds the periods in which erased claims without an edition had replaced those of `question`.
fn add_noted_gaps(view: GlobalView<'_>, question: &mut EditedQuestion<'_, '_>) {
    let effects = &mut question.effects;
    view.reader.erasure_notes(|notes| {
        for claim in &*question.claims {
            for gap in (notes.gaps_in(claim.id).iter()).filter(|it| it.since <= view.as_of) {
                effects.since = effects.since.max(gap.since);
                effects.gaps.entry(claim.id).or_default().push(*gap);
            }
        }
    });
    (effects.gaps.values_mut()).for_each(|gaps| gaps.sort_unstable());
}

/// Finds the claims that editions had excluded when each decision without a basis was accepted, so
/// that a later pruning or undo counts as a change of its sources. Call it after
/// [`EditionLookup::apply`], with the same arguments.
pub(crate) fn note_exclusions_at_decisions<'r>(
    view: GlobalView<'_>,
    question: &mut EditedQuestion<'_, '_>,
    records: impl Iterator<Item = &'r StoredRecord> + Clone,
) -> Result<(), ContextError> {
    if question.effects == EditionEffects::default() {
        return Ok(());
    }
    let lacks_basis = |record: &&StoredRecord| {
        let basis = || DecisionBasis::signed_in(&record.assertion()?.body);
        is_decision(record, view.standing) && basis().is_none()
    };
    for decision in records.clone().filter(lacks_basis) {
        let as_of = decision.stamp();
        let mut claims = question.claims.to_vec();
        claims.retain(|claim| claim.received_at <= as_of);
        let mut earlier = EditedQuestion {
            claims: &mut claims,
            cardinality: question.cardinality,
            effects: EditionEffects::default(),
            confirmations: BTreeMap::new(),
        };
        let known = records.clone().filter(|record| record.stamp() <= as_of);
        EditionLookup::default().apply(GlobalView { as_of, ..view }, &mut earlier, known)?;
        (question.effects.excluded_at_decision).insert(decision.id(), earlier.effects.excluded);
    }
    Ok(())
}

/// Selects the claims that have one author, and are not barred. `archives` must parallel `claims`.
pub(crate) fn of_one_source<'a>(
    standing: &AuthorStanding,
    claims: &[StoredClaim<'a>],
    archives: impl Iterator<Item = &'a ArchivedAssertion>,
) -> Vec<SourceClaim<'a>> {
    let mut selected = Vec::with_capacity(claims.len());
    for (at, (claim, archive)) in claims.iter().zip(archives).enumerate() {
        let bar = standing.admission.bar(claim.signers(), claim.received_at);
        if claim.authors.len() == 1 && bar.is_none() {
            selected.push(SourceClaim::new(at, *claim, archive));
        }
    }
    selected
}

/// Groups the claims [`of_one_source`] by that source.
pub(crate) fn by_source<'c, 'a>(
    claims: &'c mut [SourceClaim<'a>],
) -> impl Iterator<Item = (AgentId, &'c mut [SourceClaim<'a>])> {
    let source = |it: &SourceClaim<'a>| it.parts().0.authors.first();
    claims.sort_by_key(source);
    let groups = claims.chunk_by_mut(move |one, next| source(one) == source(next));
    groups.filter_map(move |own| Some((source(own.first()?)?.into(), own)))
}

/// Describes the claims by which the barred editions of a lineage have replaced others, among those
/// on a question. Claims that differ only in their values are described once.
fn barred_claims<'a>(
    lineage: &EditionLineage,
    claims: impl Iterator<Item = &'a ArchivedAssertion>,
) -> Vec<(CellKey, ClaimShape)> {
    let replacing = |claim: &ArchivedAssertion| {
        let (question, shape) =
            ClaimShape::of(claim).filter(|(_, it)| it.mark.role == ClaimRole::Replaces)?;
        let signers = lineage.barred(shape.mark.edition)?.authors.as_slice();
        let mut authors = claim.authors.as_slice().iter().map(AgentId::from);
        (authors.all(|it| signers.contains(&it))).then_some((question, shape))
    };
    let claims = claims.take_while(|_| lineage.has_barred());
    Vec::from_iter(BTreeSet::from_iter(claims.filter_map(replacing)))
}

/// The standing of a record by `signers` that was accepted `at` that time, for the source `author`.
fn standing_of(
    view: GlobalView<'_>,
    author: AgentId,
    signers: &[AgentId],
    at: Stamp,
) -> RecordStanding {
    let is_own = (view.standing.identities).share::<AgentId, AgentId>(signers, &[author]);
    if at > view.as_of {
        RecordStanding::Later
    } else if is_own && (view.standing.admission.bar::<AgentId>(signers, at)).is_none() {
        RecordStanding::Counts
    } else {
        RecordStanding::Barred
    }
}
