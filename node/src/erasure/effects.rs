//! Keeps the effect that a record has on others, before it is erased by its id.
//!
//! Without this, the claims that it had replaced, pruned or undone would count again.

use crate::erasure::Erasures;
use crate::erasure::notes::{is_imported, name_of};
use crate::erasure::records::not_ready;
use crate::read::gather::lookup::find_record;
use crate::read::view::ReadView;
use crate::read::views::imports::list_imports;
use api::database::{
    ClaimView, EraseError, ImportsPlan, QueryPlan, ReadError, ResolvedQuestion, StoredEnvelope,
    ValidAt,
};
use api_types::admin::RelatedClaims;
use model::editions::{
    ClaimArchive, ClaimRole, EditionId, EditionMark, cell_of, erased_claim_note,
};
use model::erasure::{
    ClaimPlace, ErasureNote, KeyStart, claim_note, name_note, named_value_note, value_note,
};
use model::identities::Identities;
use model::lens::{ExclusionReason, Rule};
use model::record::{CellKey, ClaimMarks, Import, TableEdition, Validity};
use model::{AgentId, Assertion, Question, RecordBody, RecordId, Stamp, Timestamp};
use resolve::error::ContextError;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use storage::reference::ReferenceKind;
use storage::store::StoreReader;

/// Maximum number of other claims with the same value that a reply names.
const NAMED_MAX: usize = 100;

/// Up to this many replaced claims get a note each. One note for all would also end a claim that is
/// made later with an early date.
const SINGLE_NOTES_MAX: usize = 8;

/// Notes, each with the stamp of the record whose effect it keeps.
type DatedNotes = BTreeMap<ErasureNote, Stamp>;

impl Erasures {
    /// Notes what must outlast the record `id`, and erases the copies that imports have made of it.
    pub(crate) async fn erase_related(&self, id: RecordId) -> Result<RelatedClaims, EraseError> {
        // If the record cannot be read, its own erasure reports why.
        let record = match self.is_being_erased(&id) {
            true => None,
            false => find_record(&self.gatherer, id, None).await.ok(),
        };
        let Some(record) = record else {
            return Ok(RelatedClaims::default());
        };
        let body = record.envelope.body();
        if let Some(claim) = body.assertion() {
            return Box::pin(self.erase_related_claims(id, claim)).await;
        }
        if let Some(edition) = body.view::<TableEdition>() {
            let accepted = Timestamp::from_ms(record.received_at.ms()).unwrap_or(edition.timestamp);
            Box::pin(self.store_stand_in(id, edition, accepted)).await?;
        } else if body.view::<Import>().is_some() {
            self.keep_undone(id).await?;
        } else if let RecordBody::Retraction(retraction) = body {
            self.keep_undone(retraction.target).await?;
        } else if let RecordBody::Source(source) = body {
            self.note(ErasureNote::Hash(name_note(source.title.as_str())))
                .await?;
            self.note(ErasureNote::tier(id, source.source_class))
                .await?;
            self.keep_ended(id, record).await?;
        } else if let RecordBody::Epoch(_) = body {
            self.keep_ended(id, record).await?;
        }
        Ok(RelatedClaims::default())
    }

    async fn erase_related_claims(
        &self,
        id: RecordId,
        claim: &Assertion,
    ) -> Result<RelatedClaims, EraseError> {
        let answer = match self.claims_beside(claim, None).await {
            // An erasure must not wait for another record, which may be lost for good.
            Err(error @ ReadError::Damaged { .. }) => {
                tracing::warn!(%id, %error, "the claims beside an erased one cannot be read");
                return Ok(RelatedClaims {
                    are_unread: true,
                    ..RelatedClaims::default()
                });
            }
            answer => answer.map_err(not_read)?,
        };
        let Some(erasure) = answer.as_deref().and_then(|it| ClaimErasure::of(it, id)) else {
            return Ok(RelatedClaims::default());
        };
        let mut notes = erasure.notes();
        if erasure.is_upheld_by_hand() {
            // The lens gives one reason for each claim, and later records may have changed that.
            let then = self.claims_beside(claim, Some(erasure.erased.received_at));
            let then = then.await.map_err(not_read)?;
            notes.extend(then.iter().flat_map(|it| erasure.ended_claims(it)));
        }
        let revived = erasure.not_ended_by(&notes).into_iter().take(NAMED_MAX);
        let may_count_again = revived.map(|it| it.id.to_string()).collect();
        for (note, since) in notes {
            self.note_since(note, since).await?;
        }
        if is_imported(claim) {
            Box::pin(self.note_value(claim, erasure.erased)).await?;
        } else if self.has_rules() {
            // The cluster itself has the claim's tombstone, so this takes no room for orders.
            let note = ErasureNote::Hash(claim_note(id));
            self.spread(&BTreeSet::from([note])).await?;
        }
        for copy in erasure.copies() {
            Box::pin(self.erase_embeddings(copy.id)).await?;
            self.order(copy.id).await?;
        }
        let same_value = erasure.same_value().filter(|it| !erasure.is_copy(it));
        Ok(RelatedClaims {
            also_erased: erasure.copies().map(|it| it.id.to_string()).collect(),
            same_value: (same_value.take(NAMED_MAX).map(|it| it.id.to_string())).collect(),
            may_count_again,
            are_unread: false,
        })
    }

    /// Notes the value of an imported `claim`, so that later imports of its source leave it out.
    async fn note_value(&self, claim: &Assertion, shown: &ClaimView) -> Result<(), EraseError> {
        let mut hashes = vec![value_note(signer(shown), claim)];
        hashes.extend(erased_claim_note(claim).filter(|_| !self.has_rules()));
        // An edition may have confirmed the claim under another source.
        let sources = [claim, &shown.assertion].map(|it| it.source_hash);
        for source in BTreeSet::from_iter(sources.into_iter().flatten()) {
            let cited = find_record(&self.gatherer, source, None).await.ok();
            let name = cited.as_ref().and_then(|it| name_of(it.envelope.body()));
            hashes.push(named_value_note(name, claim));
        }
        for hash in hashes {
            self.note(ErasureNote::Hash(hash)).await?;
        }
        Ok(())
    }

    /// Reads all claims on the question of `claim`, with the lens's verdict on each.
    async fn claims_beside(
        &self,
        claim: &Assertion,
        as_of: Option<Stamp>,
    ) -> Result<Option<Arc<ResolvedQuestion>>, ReadError> {
        let question = Question {
            subject: claim.subject.clone(),
            predicate: claim.predicate.clone(),
        };
        let mut plan = QueryPlan {
            valid_at: ValidAt::Any,
            reads_past: true,
            as_of,
            ..QueryPlan::about(question, Rule::None.into())
        };
        plan.selection.follow_aliases = true;
        let view = ReadView::at_present(&self.gatherer).await?;
        let mut page = view.query(&plan).await?;
        match page.damaged.pop() {
            Some(damaged) => Err(ContextError::Damaged(damaged.position).into()),
            None => Ok(page.answers.pop()),
        }
    }

    /// Notes who has withdrawn or superseded the source or epoch `id`, and which epochs it has
    /// superseded itself.
    async fn keep_ended(&self, id: RecordId, erased: StoredEnvelope) -> Result<(), EraseError> {
        let view = ReadView::at_present(&self.gatherer).await;
        let view = view.map_err(not_read)?;
        let standing = view.standing(Stamp::MAX).await.map_err(not_read)?;
        let since = erased.received_at;
        let notes = view.read_store(move |reader, _| {
            let body = erased.envelope.body();
            Ok(notes_on_evidence(reader, &standing.identities, id, body)?)
        });
        for note in notes.await.map_err(not_read)? {
            self.note_since(note, since).await?;
        }
        Ok(())
    }

    /// Notes that the import with the record `import` is undone, if there is one and it is.
    async fn keep_undone(&self, import: RecordId) -> Result<(), EraseError> {
        let plan = ImportsPlan {
            id: Some(import),
            limit: 1,
            ..ImportsPlan::default()
        };
        let view = ReadView::as_is(&self.gatherer).map_err(not_read)?;
        let listed = list_imports(&view, plan).await.map_err(not_read)?;
        let mut shares = listed.imports.iter().flat_map(|it| &it.sources);
        let share = shares.find(|it| it.id == import.to_string());
        let undone = share.and_then(|share| {
            let edition = EditionId::parse(share.edition.as_deref()?)?;
            let signer = AgentId::from_hex(&share.agent)?;
            let undo = RecordId::from_hex(share.undone_by.as_deref()?)?;
            Some((ErasureNote::undone(signer, import, edition.sequence), undo))
        });
        let Some((note, undo)) = undone else {
            return Ok(());
        };
        match find_record(&self.gatherer, undo, None).await {
            Ok(undo) => self.note_since(note, undo.received_at).await,
            // The undo is erased already, or cannot be read.
            Err(_) => self.note(note).await,
        }
    }
}

/// A claim that is about to be erased, among the others on its question.
struct ClaimErasure<'a> {
    answer: &'a ResolvedQuestion,
    erased: &'a ClaimView,
    /// The active claims that its source had made before it, the newest first.
    older: Vec<&'a ClaimView>,
    /// The claims that count in no period. Over all periods, the lens finds a claim outdated by any
    /// later one, so that reason alone does not show it.
    out_of_force: BTreeSet<RecordId>,
}

impl<'a> ClaimErasure<'a> {
    fn of(answer: &'a ResolvedQuestion, id: RecordId) -> Option<Self> {
        let erased = answer.claims.iter().find(|it| it.id == id)?;
        let is_older = |ClaimView { assertion, .. }: &&ClaimView| {
            assertion.authors == erased.assertion.authors
                && assertion.lifecycle.is_active()
                && assertion.timestamp < erased.assertion.timestamp
        };
        let mut older = Vec::from_iter(answer.claims.iter().filter(is_older));
        older.sort_by_key(|it| Reverse(it.assertion.timestamp));
        let out_of_force = exclusions(answer)
            .filter(|(_, why)| !matches!(why, ExclusionReason::Outdated(_)))
            .map(|(it, _)| it.id);
        Some(Self {
            answer,
            erased,
            older,
            out_of_force: out_of_force.collect(),
        })
    }

    fn others(&self) -> impl Iterator<Item = &'a ClaimView> + Clone {
        (self.answer.claims.iter()).filter(|it| it.id != self.erased.id)
    }

    fn is_of_source(&self, claim: &ClaimView) -> bool {
        claim.assertion.authors == self.erased.assertion.authors
    }

    fn same_value(&self) -> impl Iterator<Item = &'a ClaimView> {
        (self.others()).filter(|it| it.assertion.object == self.erased.assertion.object)
    }

    /// The claims with which other imports of the same source have put the value into the cell, and
    /// those with which the source has ended the value.
    fn copies(&self) -> impl Iterator<Item = &'a ClaimView> {
        self.same_value().filter(|it| self.is_copy(it))
    }

    /// Whether a claim with the same value is one of the [`Self::copies`].
    fn is_copy(&self, claim: &ClaimView) -> bool {
        self.is_imported_copy(claim) || self.is_spent_end(claim)
    }

    /// Whether a claim with the same value ends it, and will have no claim left to end.
    fn is_spent_end(&self, claim: &ClaimView) -> bool {
        let is_active = |it: &ClaimView| it.assertion.lifecycle.is_active();
        let stays = |it| is_active(it) && self.is_of_source(it) && !self.is_imported_copy(it);
        claim.is_end()
            && is_active(self.erased)
            && self.is_of_source(claim)
            && !self.same_value().any(stays)
    }

    fn is_imported_copy(&self, claim: &ClaimView) -> bool {
        mark(claim).and(mark(self.erased)).is_some()
            && self.is_of_source(claim)
            && cell_key(claim) == cell_key(self.erased)
    }

    /// Whether the erased claim names no edition, and counts unless it has been replaced.
    fn is_upheld_by_hand(&self) -> bool {
        let is_replaced =
            |it| matches!(it, ExclusionReason::Outdated(_) | ExclusionReason::Dropped);
        mark(self.erased).is_none()
            && exclusions(self.answer).all(|(it, why)| it.id != self.erased.id || is_replaced(why))
    }

    /// The notes that keep the claims ended which the erased claim or its copies have replaced.
    fn notes(&self) -> DatedNotes {
        if mark(self.erased).is_none() {
            return self.ended_claims(self.answer);
        }
        let mut staying = self.others().filter(|it| self.is_of_source(it));
        let is_erased = |it: &ClaimView| self.copies().any(|copy| copy.id == it.id);
        if staying.all(is_erased) {
            return DatedNotes::new();
        }
        let mut notes = DatedNotes::new();
        for claim in self.copies().chain([self.erased]) {
            let Some(own) = mark(claim).filter(|it| it.role == ClaimRole::Replaces) else {
                continue;
            };
            let earlier = (self.replaced_in_other_periods())
                .filter(|it| mark(it).map(|it| it.edition) < Some(own.edition));
            notes.extend(earlier.chain([claim]).map(|ended| {
                let note = ErasureNote::ReplacedCell {
                    signer: KeyStart::of(signer(claim)),
                    edition: own.edition,
                    cell: cell_key(ended),
                };
                (note, claim.received_at)
            }));
        }
        notes
    }

    /// The source's claims for other periods that an imported claim replaces at all their times, or
    /// ends because they have no period.
    fn replaced_in_other_periods(&self) -> impl Iterator<Item = &'a ClaimView> {
        let is_dated = |it: &ClaimView| it.assertion.validity.is_bounded();
        let own = &self.erased.assertion;
        let is_in_force = (self.copies().chain([self.erased])).any(|it| self.is_in_force(it));
        exclusions(self.answer).filter_map(move |(claim, why)| {
            let its = &claim.assertion;
            let is_outdated = matches!(why, ExclusionReason::Outdated(_))
                && is_in_force
                && its.timestamp < own.timestamp
                && self.always_replaces(claim);
            let is_dropped = why == ExclusionReason::Dropped
                && is_dated(self.erased)
                && !is_dated(claim)
                && (&own.subject, &own.predicate) == (&its.subject, &its.predicate);
            (self.is_of_source(claim) && (is_outdated || is_dropped)).then_some(claim)
        })
    }

    /// Notes the claims that `answer` has as superseded by the erased one, or as outdated by it in
    /// every view, unless they count at present.
    fn ended_claims(&self, answer: &ResolvedQuestion) -> DatedNotes {
        let id = self.erased.id;
        let mut single = Vec::new();
        let mut outdated = BTreeMap::<_, Vec<_>>::new();
        for (claim, why) in exclusions(answer) {
            if why == ExclusionReason::Superseded(id) {
                single.push(claim);
            } else if why == ExclusionReason::Outdated(id) && self.always_replaces(claim) {
                outdated.entry(place(claim)).or_default().push(claim);
            }
        }
        let mut notes = Vec::new();
        for (ended, claims) in outdated {
            let until = claims.iter().map(|it| order(it)).max().unwrap_or(0);
            let is_covered =
                |it: &ClaimView| self.is_of_source(it) && place(it) == ended && order(it) <= until;
            // Among many values, a claim replaces only its own, and the earlier others must stay.
            let counting = self.answer.candidates().chain(answer.candidates());
            let covered = self.others().filter(|it| is_covered(it));
            let apart = covered.clone().filter(|it| !self.always_replaces(it));
            let is_too_wide = counting
                .filter(|it| it.id != id)
                .chain(apart)
                .any(is_covered);
            let are_all = covered.count() == claims.len();
            if is_too_wide || (are_all && claims.len() <= SINGLE_NOTES_MAX) {
                single.extend(claims);
            } else {
                notes.push(ErasureNote::EndedClaims {
                    signer: KeyStart::of(signer(self.erased)),
                    place: ended,
                    until,
                });
            }
        }
        single.retain(|ended| self.answer.candidates().all(|it| it.id != ended.id));
        notes.extend(
            single
                .iter()
                .map(|it| ErasureNote::ended_claim(signer(it), it.id)),
        );
        (notes.into_iter().map(|it| (it, self.erased.received_at))).collect()
    }

    /// The claims that only the erased one and those that `notes` end replace at some time.
    fn not_ended_by(&self, notes: &DatedNotes) -> Vec<&'a ClaimView> {
        if !self.is_in_force(self.erased) {
            return Vec::new();
        }
        let excluded = BTreeSet::from_iter(exclusions(self.answer).map(|(it, _)| it.id));
        let copies = BTreeSet::from_iter(self.copies().map(|it| it.id));
        let (mut ending, staying): (Vec<_>, Vec<_>) = (self.others())
            .filter(|it| self.is_of_source(it) && self.is_in_force(it) && !copies.contains(&it.id))
            .partition(|it| notes.keys().any(|note| ends(*note, it)));
        ending.push(self.erased);
        let is_uncovered = |claim: &ClaimView, ended: &ClaimView| {
            let mut rivals = staying.iter().filter_map(|it| time_replaced(it, claim));
            time_replaced(ended, claim).is_some_and(|time| {
                (excluded.contains(&claim.id) || !spans(ended, claim))
                    && !rivals.any(|it| covers(it, time))
            })
        };
        let mut revived = staying.clone();
        revived.retain(|claim| {
            claim.assertion.lifecycle.is_active() && ending.iter().any(|it| is_uncovered(claim, it))
        });
        revived.sort_by_key(|it| Reverse(it.assertion.timestamp));
        revived
    }

    fn is_in_force(&self, claim: &ClaimView) -> bool {
        !self.out_of_force.contains(&claim.id)
    }

    /// Whether the rest of the erased item's list replaces `other`, which must stay in order to
    /// hide a part of a claim that the list spares.
    fn is_left_to_list(&self, other: &ClaimView) -> bool {
        let is_item = |it: &ClaimView| {
            it.assertion.timestamp == self.erased.assertion.timestamp
                && self.is_of_source(it)
                && self.is_in_force(it)
        };
        let is_hidden =
            |it: &&ClaimView| self.erased.spares(it.period()) && time_replaced(other, it).is_some();
        (self.others()).any(|it| is_item(it) && time_replaced(it, other).is_some())
            && self.older.iter().any(is_hidden)
    }

    /// Whether `other` is replaced in every read. An alias can be ignored or removed, a lens can
    /// leave out an epoch, and an undated claim may spare other periods.
    fn always_replaces(&self, other: &ClaimView) -> bool {
        let (own, its) = (&self.erased.assertion, &other.assertion);
        let replaces = |it: &ClaimView| spans(it, other) && !it.spares(other.period());
        // The erased claim also ends the older ones that had replaced `other`.
        let older = self.older.iter().copied();
        let mut between = older.take_while(|it| its.timestamp < it.assertion.timestamp);
        (&own.subject, &own.predicate) == (&its.subject, &its.predicate)
            && (own.epoch.is_none() || own.epoch == its.epoch)
            && spans(self.erased, other)
            && !other.is_end()
            && (replaces(self.erased) || between.any(replaces))
            && !self.is_left_to_list(other)
    }
}

/// The notes that say who has signed the source or epoch `id`, as far as that decides whether it
/// has ended, and which epochs it has superseded.
fn notes_on_evidence(
    reader: &StoreReader,
    identities: &Identities,
    id: RecordId,
    body: &RecordBody,
) -> Result<Vec<ErasureNote>, ContextError> {
    let authors = body.authors().as_slice();
    let own_keys = identities.keys_of_all(authors);
    let mut may_be_ended = reader.erasure_notes(|notes| notes.has_evidence(id));
    for relation in [ReferenceKind::Retraction, ReferenceKind::Supersedes] {
        may_be_ended |= reader.may_be_referred_to((&id).into(), relation, own_keys.iter())?;
    }
    let named = authors.iter().filter(|_| may_be_ended);
    let mut notes = Vec::from_iter(named.map(|key| ErasureNote::author(id, *key)));
    if let RecordBody::Epoch(epoch) = body {
        for old in epoch.succession.iter().flat_map(|it| it.epochs()) {
            notes.extend((authors.iter()).map(|key| ErasureNote::superseded_epoch(*old, *key)));
        }
    }
    Ok(notes)
}

/// Whether a note on the source of `claim` ends it.
fn ends(note: ErasureNote, claim: &ClaimView) -> bool {
    if let ErasureNote::ReplacedCell { edition, cell, .. } = note {
        return cell == cell_key(claim) && mark(claim).is_none_or(|it| it.edition < edition);
    }
    matches!(note, ErasureNote::EndedClaims { place: ended, until, .. }
        if ended == place(claim) && order(claim) <= until)
        || note == ErasureNote::ended_claim(signer(claim), claim.id)
}

/// The period in which `claim` replaces `other`, a claim of the same source with one value.
fn time_replaced(claim: &ClaimView, other: &ClaimView) -> Option<Validity> {
    let (own, its) = (&claim.assertion, &other.assertion);
    let adds = ClaimMarks::of(own.meta.pairs()).is_addition()
        || mark(claim).is_some_and(|it| it.role == ClaimRole::Adds);
    let replaces = !adds && its.timestamp < own.timestamp && !claim.spares(other.period());
    own.validity.overlap(its.validity).filter(|_| replaces)
}

/// Whether `claim` is valid whenever `other` is.
fn spans(claim: &ClaimView, other: &ClaimView) -> bool {
    covers(claim.assertion.validity, other.assertion.validity)
}

fn covers(period: Validity, other: Validity) -> bool {
    let shared = period.overlap(other);
    shared.is_some_and(|it| (it.from(), it.to()) == (other.from(), other.to()))
}

/// Yields the claims that do not count, each with the reason.
fn exclusions(answer: &ResolvedQuestion) -> impl Iterator<Item = (&ClaimView, ExclusionReason)> {
    let excluded = answer.resolution.excluded.iter();
    excluded.filter_map(|it| Some((answer.claims.get(it.claim)?, it.reason)))
}

fn mark(claim: &ClaimView) -> Option<EditionMark> {
    EditionMark::of_claim(&claim.assertion)
}

/// The first key that signed a claim. Its authors are identities.
fn signer(claim: &ClaimView) -> AgentId {
    let mut keys = (claim.signed_by.iter()).chain(claim.assertion.authors.as_slice());
    keys.next().copied().unwrap_or(AgentId([0; 32]))
}

fn cell_key(claim: &ClaimView) -> CellKey {
    cell_of(ClaimArchive::of(&claim.assertion).claim()).key()
}

fn place(ClaimView { assertion, .. }: &ClaimView) -> ClaimPlace {
    let (subject, predicate) = (assertion.subject.as_str(), assertion.predicate.as_str());
    ClaimPlace::of(subject, predicate, assertion.validity)
}

fn order(claim: &ClaimView) -> u64 {
    ClaimPlace::order_of(mark(claim), claim.assertion.timestamp)
}

pub(super) fn not_read(error: ReadError) -> EraseError {
    not_ready(format!("erasure: {error}"))
}
