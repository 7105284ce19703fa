//! Replaces a part of an edition that is about to be erased by a copy without its names.
//!
//! An edition also says which cells its file lacked, so without it pruned rows would return. The
//! node signs the copy, and a note makes it count for the edition's source.

use crate::erasure::Erasures;
use crate::erasure::effects::not_read;
use crate::read::view::ReadView;
use api::database::{EraseError, QueryPlan, ReadError, SubmitError, SubmitTerms, ValidAt};
use model::editions::ContentDigest;
use model::erasure::{ErasureNote, KeyStart};
use model::lens::Rule;
use model::record::{Authors, Brief, OpaqueKind as _, Subject, TableEdition};
use model::{AgentId, InputRefusal, Record, RecordId, Stamp, Timestamp, acceptance};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;

/// The prefix of a stand-in none of whose own prefixes has a claim left.
const NO_SUBJECTS: &str = "stemedb-erased:";

impl Erasures {
    /// Stores the stand-in for `part`, whose record is `id`, and its note.
    pub(super) async fn store_stand_in(
        &self,
        id: RecordId,
        mut part: TableEdition,
        accepted: Timestamp,
    ) -> Result<(), EraseError> {
        let earlier = self.notes(|notes| notes.stood_in_for(id));
        let author = part.authors.as_slice().first().copied();
        let Some(signer) = earlier.or(author.map(KeyStart::of)) else {
            return Ok(());
        };
        if earlier.is_none() {
            part.timestamp = accepted;
        }
        let mut prefixes = BTreeSet::new();
        for prefix in &part.prefixes {
            let is_used = self.has_claims_under(prefix).await.map_err(not_read)?;
            prefixes.extend(is_used.then(|| prefix.clone()));
        }
        let since = Stamp::new(part.timestamp.ms(), 0).unwrap_or(Stamp::MAX);
        let record = (self.signed_copy(id, part, prefixes)).map_err(SubmitError::Refused)?;
        let note = ErasureNote::stand_in(signer, record.id());
        let written = self
            .writes
            .submit(vec![record.into_envelope()], SubmitTerms::default());
        Box::pin(written)
            .await
            .pop()
            .unwrap_or(Err(SubmitError::Fault))?;
        self.note_since(note, since).await
    }

    /// Signs a copy of `part` that has only those of its prefixes that are `used`.
    fn signed_copy(
        &self,
        id: RecordId,
        part: TableEdition,
        mut used: BTreeSet<Subject>,
    ) -> Result<Record, InputRefusal> {
        if used.is_empty() && !part.prefixes.is_empty() {
            used.insert(Subject::new(NO_SUBJECTS)?);
        }
        let copy = TableEdition {
            authors: Authors::new(vec![AgentId(self.key.verifying_key().to_bytes())])?,
            table: Brief::new(TableEdition::stand_in_table(part.table.as_str()))?,
            prefixes: used,
            // The copy of a copy must have another id, and no file may match it.
            contents: ContentDigest(id.0.first_chunk().copied().unwrap_or_default()),
            ..part
        };
        acceptance::sign(copy.into_opaque().into(), std::slice::from_ref(&self.key))
    }

    async fn has_claims_under(&self, prefix: &Subject) -> Result<bool, ReadError> {
        let mut plan = QueryPlan {
            valid_at: ValidAt::Any,
            limit: NonZeroUsize::MIN,
            ..QueryPlan::every(Rule::None.into())
        };
        plan.selection.prefix = Some(prefix.clone());
        let page = ReadView::at_present(&self.gatherer)
            .await?
            .query(&plan)
            .await?;
        Ok(!page.answers.is_empty() || page.next.is_some())
    }
}
