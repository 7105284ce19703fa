//! Stores the [notes](model::erasure) that keep erased data from coming back, and checks imports
//! against them.

use crate::erasure::Erasures;
use crate::erasure::records::{OPERATOR_TIMEOUT, PROGRESS_EVERY};
use crate::read::gather::lookup::{KnownRecord, look_up_target};
use ::cluster::control::RULES_SINCE;
use api::database::{EraseError, SubmitError};
use api_types::ErasedMatch;
use model::canonical::{canonical_bytes, id_of};
use model::editions::{EditionMark, erased_claim_note};
use model::erasure::{
    ErasedRows, ErasureNote, ErasureNotes, NotedJudgement, NotedValue, name_note, named_subjects,
    record_note,
};
use model::identities::Identities;
use model::record::Retraction;
use model::{AgentId, Assertion, Envelope, Home, RecordBody, RecordId, Stamp, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::store::{IdLookup, ReadError, StoreReader};

/// The most notes on one erased claim that go through the control plane.
pub(super) const ORDERED_NOTES_MAX: usize = 16;

/// Notes, each with the stamp of the record whose effect it keeps.
pub(super) type DatedNotes = BTreeMap<ErasureNote, Stamp>;

/// The keys and names by which the sources of an import's claims are recognised.
#[derive(Default)]
struct ImportedSources {
    identities: Identities,
    /// The names of the source records that the claims cite.
    names: BTreeMap<RecordId, String>,
}

impl Erasures {
    /// Whether every node carries out rules.
    pub(super) fn has_rules(&self) -> bool {
        self.node.control_state().active_version() >= Some(RULES_SINCE)
    }

    /// Returns the result of calling `read` on this node's notes.
    pub(super) fn notes<T>(&self, read: impl FnOnce(&ErasureNotes) -> T) -> T {
        self.node.store.reader().erasure_notes(read)
    }

    /// Orders all nodes to store a note, unless it is known. Costs one control-plane entry.
    pub(super) async fn note(&self, note: ErasureNote) -> Result<(), EraseError> {
        self.note_since(note, self.stamp().await?).await
    }

    /// Like [`Self::note`], for the effect of a record that was accepted at `since`.
    pub(super) async fn note_since(
        &self,
        note: ErasureNote,
        since: Stamp,
    ) -> Result<(), EraseError> {
        // A second tombstone for the same id would differ from the first, and so would the nodes.
        let id = note.id();
        if self.is_being_erased(&id) || self.holders(id, false).await.remains.is_some() {
            return Ok(());
        }
        let (eraser, at) = self.eraser();
        let tombstone = note.tombstone(since, eraser, at);
        match self.node.is_alone() {
            true => Ok(self.node.store.take_erasures(vec![tombstone]).await?),
            false => self.order_tombstone(&tombstone).await,
        }
    }

    /// Like [`Self::note_since`] for each note. More than a few are left to anti-entropy.
    pub(super) async fn note_all(&self, mut notes: DatedNotes) -> Result<(), EraseError> {
        self.notes(|known| notes.retain(|it, _| !known.all().contains(it)));
        if notes.len() > ORDERED_NOTES_MAX && self.has_rules() {
            return self.note_together(notes).await;
        }
        for (note, since) in notes {
            self.note_since(note, since).await?;
        }
        Ok(())
    }

    /// Stores any number of notes without the control plane, and waits briefly for anti-entropy.
    pub(super) async fn note_together(&self, mut notes: DatedNotes) -> Result<(), EraseError> {
        self.notes(|known| notes.retain(|it, _| !known.all().contains(it)));
        if let Some((last, _)) = notes.last_key_value() {
            self.spread_dated(&notes).await?;
            self.until_noted(*last).await;
        }
        Ok(())
    }

    /// Stores the notes of another cluster, or only counts those that are new. There may be too
    /// many for the control plane, so anti-entropy spreads them, and this waits briefly for that.
    pub(crate) async fn take_notes(
        &self,
        notes: &[ErasureNote],
        dry_run: bool,
    ) -> Result<u64, EraseError> {
        let mut new = BTreeSet::from_iter(notes.iter().map(|it| it.for_other_cluster()));
        self.notes(|known| new.retain(|it| !known.all().contains(it)));
        let Some(last) = new.last().filter(|_| !dry_run) else {
            return Ok(new.len() as u64);
        };
        self.must_have_rules("notes")?;
        self.spread(&new).await?;
        self.until_noted(*last).await;
        Ok(new.len() as u64)
    }

    /// Stores notes on this node, from where anti-entropy spreads them.
    pub(super) async fn spread(&self, notes: &BTreeSet<ErasureNote>) -> Result<(), EraseError> {
        let dated = notes.iter().map(|it| (*it, Stamp::from_bits(1)));
        self.spread_dated(&dated.collect()).await
    }

    async fn spread_dated(&self, notes: &DatedNotes) -> Result<(), EraseError> {
        // Every node that is given a note must make the same tombstone of it.
        let tombstones = (notes.iter())
            .map(|(note, since)| note.tombstone(*since, AgentId([0; 32]), Timestamp::EPOCH));
        self.node.store.take_erasures(tombstones.collect()).await?;
        self.gatherer.replica.changed([Home::GLOBAL]);
        Ok(())
    }

    /// Waits a few seconds at most, until all members that respond have a note.
    pub(super) async fn until_noted(&self, note: ErasureNote) {
        let until = self.node.now() + OPERATOR_TIMEOUT.into();
        while !self.holders(note.id(), false).await.unaware.is_empty() && self.node.now() < until {
            tokio::time::sleep(PROGRESS_EVERY).await;
        }
    }

    /// Returns a refusal for each envelope that is about an erased subject, or repeats an erased
    /// value. A retraction about such a subject passes if its target is stored, since it can only
    /// hide that.
    pub(crate) async fn refusals_of(
        &self,
        envelopes: &[Envelope],
        matching: ErasedMatch,
    ) -> Vec<Option<SubmitError>> {
        if self.notes(|notes| notes.all().is_empty()) {
            return vec![None; envelopes.len()];
        }
        let mut sources = match self.stored_sources(envelopes).await {
            Ok(sources) => sources,
            Err(EraseError::Submit(error)) => return vec![Some(error); envelopes.len()],
            Err(EraseError::NotFound) => ImportedSources::default(),
        };
        for body in envelopes.iter().map(Envelope::body) {
            if let Some(name) = name_of(body) {
                (sources.names).insert(id_of(&canonical_bytes(body)), name.to_owned());
            }
        }
        let mut refusals = Vec::with_capacity(envelopes.len());
        // The retraction of a retraction in the same batch shares its fate.
        let mut retractions = BTreeMap::<RecordId, Option<SubmitError>>::new();
        for body in envelopes.iter().map(Envelope::body) {
            let mut refusal = self.notes(|notes| refusal_of(body, matching, notes, &sources));
            if let RecordBody::Retraction(retraction) = body
                && let Some(erased) =
                    refusal.take_if(|it| matches!(it, SubmitError::ErasedSubject(_)))
            {
                refusal = match retractions.get(&retraction.target) {
                    Some(of_target) => of_target.clone(),
                    None => Box::pin(self.unless_target_is_stored(retraction, erased)).await,
                };
                retractions.insert(id_of(&canonical_bytes(body)), refusal.clone());
            }
            refusals.push(refusal);
        }
        refusals
    }

    /// Returns `refusal` if the retraction has no target, and asks for a retry if that is unknown.
    async fn unless_target_is_stored(
        &self,
        retraction: &Retraction,
        refusal: SubmitError,
    ) -> Option<SubmitError> {
        let home = retraction.subject().map_or(Home::GLOBAL, Home::of);
        match look_up_target(&self.gatherer, retraction.target, home).await {
            KnownRecord::Record(_) => None,
            KnownRecord::Erased | KnownRecord::Absent => Some(refusal),
            KnownRecord::Unsure(who) => Some(SubmitError::Unavailable {
                durable: 0,
                wanted: 1,
                who: who.join(", "),
                retry_after_s: 1,
                is_new: false,
            }),
        }
    }

    async fn stored_sources(&self, envelopes: &[Envelope]) -> Result<ImportedSources, EraseError> {
        let cited = (envelopes.iter()).filter_map(|it| it.body().assertion()?.source_hash);
        let cited = BTreeSet::from_iter(cited);
        let ruled = self.node.standing(Stamp::MAX);
        let caches = Arc::clone(&self.gatherer.caches);
        let sources = self.read(move |reader| {
            let linked = caches.identities.linked(reader, &ruled, Stamp::MAX)?;
            Ok(ImportedSources {
                identities: linked.map(|it| it.identities.clone()).unwrap_or_default(),
                names: stored_names(reader, cited)?,
            })
        });
        sources.await
    }

    /// Issues a stamp of this node.
    pub(super) async fn stamp(&self) -> Result<Stamp, EraseError> {
        let stamps = self.node.store.stamps(1).await?;
        Ok(stamps.first().copied().unwrap_or(Stamp::ZERO))
    }
}

pub(super) fn is_imported(claim: &Assertion) -> bool {
    claim.source_hash.is_some() || EditionMark::of_claim(claim).is_some()
}

/// The name of a source record.
pub(super) fn name_of(body: &RecordBody) -> Option<&str> {
    let RecordBody::Source(source) = body else {
        return None;
    };
    Some(source.title.as_str())
}

fn stored_names(
    reader: &StoreReader,
    sources: BTreeSet<RecordId>,
) -> Result<BTreeMap<RecordId, String>, ReadError> {
    let mut names = BTreeMap::new();
    for id in sources {
        if let IdLookup::Found(record) = reader.get(&id)?
            && let Some(source) = record.source()
        {
            names.insert(id, source.body.title.as_str().to_owned());
        }
    }
    Ok(names)
}

fn refusal_of(
    body: &RecordBody,
    matching: ErasedMatch,
    notes: &ErasureNotes,
    sources: &ImportedSources,
) -> Option<SubmitError> {
    if let Some(subject) = named_subjects(body).find(|it| notes.has_subject(it.as_str())) {
        return Some(SubmitError::ErasedSubject(subject));
    }
    if NotedJudgement::of(body).is_some_and(|it| it.is_trial() && notes.has_hash(it.note())) {
        return Some(SubmitError::Erased);
    }
    // A copy of a cluster has its notes, but not the tombstones of its records.
    let id = || id_of(&canonical_bytes(body));
    let is_erased = match body.assertion() {
        Some(claim) => {
            (!is_imported(claim) && notes.has_hash(record_note(id())))
                || repeats_erased_value(claim, matching, notes, sources)
        }
        None => {
            let id = id();
            notes.has_hash(record_note(id))
                || (name_of(body).is_some() && notes.tier_of(id).is_some())
        }
    };
    is_erased.then_some(SubmitError::Erased)
}

/// Whether the claim's value was erased in its cell, under its source's name or under any key that
/// its source has had.
fn repeats_erased_value(
    claim: &Assertion,
    matching: ErasedMatch,
    notes: &ErasureNotes,
    ImportedSources { identities, names }: &ImportedSources,
) -> bool {
    let name = claim.source_hash.and_then(|id| names.get(&id));
    let is_noted = |value: &NotedValue<'_>| {
        let authors = claim.authors.as_slice().iter();
        let mut keys =
            authors.flat_map(|it| identities.keys(*it).chain(identities.former_keys(*it)));
        let has_named = |name| notes.has_hash(value.named_note(name));
        keys.any(|key| notes.has_hash(value.note(key)))
            || name.is_some_and(|it| {
                has_named(Some(it.as_str())) || (notes.has_hash(name_note(it)) && has_named(None))
            })
    };
    let takes_any_type = matching == ErasedMatch::AnyType;
    let in_rows = |rows| NotedValue::repeated_by(claim).map(move |it| it.in_rows(rows));
    let mut forms = ErasedRows::EACH.into_iter().flat_map(in_rows);
    forms.any(|it| is_noted(&it) || (takes_any_type && is_noted(&it.retyped())))
        || erased_claim_note(claim).is_some_and(|it| notes.has_hash(it))
}
