//! Keeps the effect that a record has on others, before it is erased by its id.
//!
//! Without this, the claims that it had replaced, pruned or undone would count again.

use crate::erasure::Erasures;
use crate::erasure::claim::{ClaimErasure, signer};
use crate::erasure::gold::same_gold;
use crate::erasure::models::statement;
use crate::erasure::notes::{DatedNotes, ORDERED_NOTES_MAX, is_imported, name_of};
use crate::erasure::questions::examine_page;
use crate::erasure::records::not_ready;
use crate::erasure::replaced::QuestionErasure;
use crate::read::gather::lookup::find_record;
use crate::read::view::ReadView;
use crate::read::views::imports::list_imports;
use api::database::{
    ClaimView, EraseError, ImportsPlan, QueryPlan, ReadError, StoredEnvelope, ValidAt,
};
use api_types::admin::{RELATED_CLAIMS_MAX, RelatedClaims};
use model::editions::{EditionId, erased_claim_note};
use model::erasure::{ErasedRows, ErasureNote, NotedJudgement, NotedValue, name_note, record_note};
use model::identities::Identities;
use model::lens::Rule;
use model::record::{GoldStandard, Import, KeyLink, Subject, TableEdition};
use model::{AgentId, Assertion, Question, RecordBody, RecordId, Stamp, Timestamp};
use resolve::error::{ContextError, to_client_error};
use resolve::question::LoadedQuestion;
use std::collections::BTreeSet;
use std::slice::from_ref;
use storage::reference::ReferenceKind;
use storage::store::StoreReader;

/// What the erasure of one claim means for the others on its question.
struct ExaminedClaim {
    erased: ClaimView,
    notes: DatedNotes,
    /// The rows of its cell in which later imports must leave its value out.
    rows: ErasedRows,
    /// The claims that are erased with it.
    copies: Vec<RecordId>,
    /// The claims that have its value, and stay.
    same_value: Vec<RecordId>,
    /// The claims of its source's other imports that have other values in its cell.
    same_cell: Vec<RecordId>,
    /// The claims that it had replaced, and that count again.
    not_ended: Vec<RecordId>,
}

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
        // Without rules, a note takes the room of an erasure, and only a value is worth that.
        let is_noted = self.has_rules() || statement(body).is_some();
        if let Some(judgement) = NotedJudgement::of(body).filter(|_| is_noted) {
            self.note_judgements(&[judgement]).await?;
            if let Some(decision) = body.assertion() {
                let joined = self.joined_to(from_ref(&decision.subject)).await;
                (self.note_decisions(from_ref(decision), &joined.map_err(not_read)?)).await?;
            }
        }
        if self.has_rules() && !body.assertion().is_some_and(is_imported) {
            // The cluster itself has the record's tombstone, so this takes no room for orders.
            let note = ErasureNote::Hash(record_note(id));
            self.spread(&BTreeSet::from([note])).await?;
        }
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
        } else if let RecordBody::GoldStandard(gold) = body {
            let gold = GoldStandard::clone(gold);
            return Ok(RelatedClaims {
                same_value: self
                    .read(move |reader| same_gold(reader, id, &gold))
                    .await?,
                ..RelatedClaims::default()
            });
        } else if let Some(KeyLink { key, .. }) = body.view() {
            // The effect of a link is all that it holds, so it cannot outlast the erasure.
            let is_in_force = self.is_link_in_force(id, key).await.map_err(not_read)?;
            return Ok(RelatedClaims {
                changed_key: is_in_force.then(|| key.to_string()),
                ..RelatedClaims::default()
            });
        }
        Ok(RelatedClaims::default())
    }

    /// Notes `decisions` under the subjects that are or were `joined` to their own. The corrections
    /// of a merge have them under one of those, and the aliases may be erased next.
    pub(super) async fn note_decisions(
        &self,
        decisions: &[Assertion],
        joined: &[String],
    ) -> Result<(), EraseError> {
        let mut renamed = Vec::new();
        for subject in joined.iter().filter_map(|it| Subject::new(it).ok()) {
            let on_subject = |it| NotedJudgement::of_decision(it, &subject);
            renamed.extend(decisions.iter().filter_map(on_subject));
        }
        self.note_judgements(&renamed).await
    }

    async fn note_judgements(&self, judgements: &[NotedJudgement]) -> Result<(), EraseError> {
        let notes = judgements.iter().map(|it| ErasureNote::Hash(it.note()));
        if self.has_rules() {
            return self
                .take_notes(&Vec::from_iter(notes), false)
                .await
                .map(drop);
        }
        // Each takes the room of an erasure in the control plane, for as long as a node is down.
        if judgements.len() <= ORDERED_NOTES_MAX {
            for note in notes {
                self.note(note).await?;
            }
        }
        Ok(())
    }

    async fn is_link_in_force(&self, id: RecordId, key: AgentId) -> Result<bool, ReadError> {
        let view = ReadView::as_is(&self.gatherer)?;
        let ruled = view.rulings(Stamp::MAX);
        let read = view.read_store(move |reader, caches| {
            let found = (caches.identities).links(reader, |it| it.rests_on(key, id, &ruled));
            found.map_err(|error| to_client_error(&error))
        });
        read.await
    }

    async fn erase_related_claims(
        &self,
        id: RecordId,
        claim: &Assertion,
    ) -> Result<RelatedClaims, EraseError> {
        let examined = match Box::pin(self.examine_claim(id, claim)).await {
            // An erasure must not wait for another record, which may be lost for good.
            Err(error @ ReadError::Damaged { .. }) => {
                tracing::warn!(%id, %error, "the claims beside an erased one cannot be read");
                return Ok(RelatedClaims {
                    are_unread: true,
                    ..RelatedClaims::default()
                });
            }
            examined => examined.map_err(not_read)?,
        };
        let Some(examined) = examined else {
            return Ok(RelatedClaims::default());
        };
        Box::pin(self.note_all(examined.notes)).await?;
        if is_imported(claim) {
            Box::pin(self.note_value(claim, &examined.erased, examined.rows)).await?;
        }
        for copy in &examined.copies {
            Box::pin(self.erase_embeddings(*copy)).await?;
            self.order(*copy).await?;
        }
        let named =
            |ids: &[RecordId], most| ids.iter().take(most).map(RecordId::to_string).collect();
        Ok(RelatedClaims {
            also_erased: named(&examined.copies, usize::MAX),
            same_value: named(&examined.same_value, RELATED_CLAIMS_MAX),
            same_cell: named(&examined.same_cell, RELATED_CLAIMS_MAX),
            may_count_again: named(&examined.not_ended, RELATED_CLAIMS_MAX),
            ..RelatedClaims::default()
        })
    }

    /// Notes the value of an imported `claim`, so that later imports of its source leave it out.
    async fn note_value(
        &self,
        claim: &Assertion,
        shown: &ClaimView,
        rows: ErasedRows,
    ) -> Result<(), EraseError> {
        let values = Vec::from_iter(NotedValue::noted_for(claim).map(|it| it.in_rows(rows)));
        let mut hashes = Vec::from_iter(values.iter().map(|it| it.note(signer(shown))));
        hashes.extend(erased_claim_note(claim).filter(|_| !self.has_rules()));
        // An edition may have confirmed the claim under another source.
        let sources = [claim, &shown.assertion].map(|it| it.source_hash);
        for source in BTreeSet::from_iter(sources.into_iter().flatten()) {
            let cited = find_record(&self.gatherer, source, None).await.ok();
            let name = cited.as_ref().and_then(|it| name_of(it.envelope.body()));
            hashes.extend(values.iter().map(|it| it.named_note(name)));
        }
        for hash in hashes {
            self.note(ErasureNote::Hash(hash)).await?;
        }
        Ok(())
    }

    /// Reads all claims on the question of `claim`, whose id is `id`. Returns `None` if it is not
    /// among them.
    async fn examine_claim(
        &self,
        id: RecordId,
        claim: &Assertion,
    ) -> Result<Option<ExaminedClaim>, ReadError> {
        let question = Question {
            subject: claim.subject.clone(),
            predicate: claim.predicate.clone(),
        };
        let mut plan = QueryPlan {
            valid_at: ValidAt::Any,
            reads_past: true,
            ..QueryPlan::about(question, Rule::None.into())
        };
        plan.selection.follow_aliases = true;
        let view = ReadView::at_present(&self.gatherer).await?;
        let examine = move |it: &LoadedQuestion<'_>| ExaminedClaim::of(it, id);
        let examined = examine_page(&view, plan, examine).await?.results.pop();
        Ok(examined.transpose()?.flatten())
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

impl ExaminedClaim {
    fn of(question: &LoadedQuestion<'_>, id: RecordId) -> Option<Self> {
        let claims = question.views(0..question.claims.len());
        let erasure = ClaimErasure::of(&claims, id)?;
        let (copies, same_value): (Vec<_>, Vec<_>) =
            erasure.same_value().partition(|it| erasure.is_copy(it));
        let copies = Vec::from_iter(copies.iter().map(|it| it.id));
        let going = BTreeSet::from_iter(copies.iter().chain([&id]));
        let effects = QuestionErasure::of(question, &claims, |it| going.contains(&it.id));
        Some(Self {
            erased: erasure.erased.clone(),
            notes: effects.notes(),
            rows: erasure.noted_rows(),
            not_ended: effects.not_ended(),
            same_value: same_value.iter().map(|it| it.id).collect(),
            same_cell: erasure.same_cell().map(|it| it.id).collect(),
            copies,
        })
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

pub(super) fn not_read(error: ReadError) -> EraseError {
    not_ready(format!("erasure: {error}"))
}
