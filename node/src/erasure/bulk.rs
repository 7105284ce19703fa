//! Erases all subjects under a prefix, or all claims of an import, by one rule.
//!
//! The records are read only to count them, and to find the texts that learned models have copied.

use crate::audit::SubjectDigest;
use crate::erasure::Erasures;
use crate::erasure::effects::not_read;
use crate::erasure::import_effects::{SignedEdition, effects_of_import};
use crate::erasure::models::{ErasedClaims, ModelText};
use crate::erasure::subject::{count_record, names_of, not_listed};
use crate::read::view::ReadView;
use crate::read::views::imports::list_imports;
use api::database::{EraseError, ImportsPlan, ReadError, RecordSnapshot, SubmitError};
use api_types::admin::{SubjectErasure, SubjectErasureOrder, SubjectErasureStatus};
use model::editions::EditionId;
use model::erasure::{CoveredRecord, ErasureNote, ErasureNotes, ErasureRule, KeyStart};
use model::record::{Subject, TableEdition};
use model::{AgentId, Home, InputRefusal, RecordId, RefusalCode, Stamp, Timestamp};
use resolve::curation::GlobalView;
use resolve::curation::tables::notes_on_file;
use std::collections::BTreeSet;
use std::slice::from_ref;
use std::time::Duration;
use storage::store::IdLookup;

/// How long an erasure counts its records before it begins. A preview counts them all.
const COUNTED_FOR: Duration = Duration::from_secs(1);

/// The records that a set of rules would erase.
#[derive(Default)]
struct CoveredRecords {
    report: SubjectErasure,
    /// The texts in learned models that only these records have.
    texts: BTreeSet<ModelText>,
}

impl Erasures {
    /// Erases the records about all subjects under `prefix`. `records` must cover all partitions.
    pub(crate) async fn erase_prefix(
        &self,
        prefix: &Subject,
        order: &SubjectErasureOrder,
        records: &mut dyn RecordSnapshot,
    ) -> Result<SubjectErasure, EraseError> {
        self.must_have_rules("prefix")?;
        let names = names_of(from_ref(prefix));
        let until = self.present().await?;
        let rules = Vec::from_iter(names.iter().map(|it| ErasureRule::of_prefix(it, until)));
        let mut report = self.erase_by(&rules, &names, order, records).await?;
        report.named_in_history = self.mentions_in_history(&names).await?;
        for name in names.iter().filter(|_| !order.dry_run) {
            let digest = SubjectDigest::of_prefix(name.as_str());
            (self.forget_name(digest, Home::GLOBAL, false, true)).await?;
        }
        Ok(report)
    }

    /// Erases the claims of the import that has the record `id`, for all of its sources. `records`
    /// must cover all partitions.
    pub(crate) async fn erase_import(
        &self,
        id: RecordId,
        order: &SubjectErasureOrder,
        records: &mut dyn RecordSnapshot,
    ) -> Result<SubjectErasure, EraseError> {
        self.must_have_rules("import")?;
        let plan = ImportsPlan {
            id: Some(id),
            limit: 1,
            ..ImportsPlan::default()
        };
        let view = ReadView::at_present(&self.gatherer).await;
        let view = view.map_err(not_read)?;
        let listed = list_imports(&view, plan).await;
        let import = listed.map_err(not_read)?.imports.pop();
        let shares = import.ok_or(EraseError::NotFound)?.sources;
        let signed = shares.iter().map(|share| {
            let edition = EditionId::parse(share.edition.as_deref()?)?;
            Some((AgentId::from_hex(&share.agent)?, edition))
        });
        let Some(signed) = signed.collect::<Option<Vec<_>>>() else {
            let expected = "an import that was made with format version 4 or later, whose claims \
                            name it; erase the subjects of an earlier one by their prefix";
            let refusal = InputRefusal::new(RefusalCode::UnknownValue, "import", expected);
            return Err(SubmitError::Refused(refusal).into());
        };
        let rules = Vec::from_iter(signed.iter().map(|(signer, edition)| ErasureRule::Import {
            signer: KeyStart::of(*signer),
            edition: *edition,
        }));
        let effects = Box::pin(effects_of_import(&view, &signed)).await?;
        if !order.dry_run {
            self.note_together(effects.notes).await?;
        }
        let notes = notes_on_files(&view, signed).await.map_err(not_read)?;
        self.take_notes(&notes, order.dry_run).await?;
        let editions = Vec::from_iter(shares.iter().filter_map(|it| it.edition_record));
        let ends_unchanged_cells = self.any_replaces_unlisted(editions).await?;
        Ok(SubjectErasure {
            ends_unchanged_cells,
            may_count_again: (effects.not_ended.iter().map(RecordId::to_string)).collect(),
            has_later_editions: notes.iter().any(|it| matches!(it, ErasureNote::Hash(_))),
            ..self.erase_by(&rules, &[], order, records).await?
        })
    }

    /// Counts the records that `rules` cover, and erases them unless the order is a dry run.
    async fn erase_by(
        &self,
        rules: &[ErasureRule],
        prefixes: &[Subject],
        order: &SubjectErasureOrder,
        records: &mut dyn RecordSnapshot,
    ) -> Result<SubjectErasure, EraseError> {
        let CoveredRecords { mut report, texts } = self.covered_by(rules, order, records).await?;
        let learned = self.learned_from(texts, ErasedClaims::Under(prefixes));
        let learned = learned.await?;
        report.learned_records = learned.len();
        if order.dry_run {
            return Ok(report);
        }
        // Models go first: once the claims are erased, their texts can no longer be looked up.
        for id in &learned {
            self.order(*id).await?;
        }
        if !prefixes.is_empty() {
            self.note_retractions(ErasedClaims::Under(prefixes)).await?;
        }
        report.erased_on_node = Some(self.node.store.reader().counts().erased);
        self.order_rules(rules, order.backups).await?;
        let notes = rules.iter().map(|rule| ErasureNote::Rule(*rule).id());
        report.ordered = learned.into_iter().chain(notes).collect();
        report.status = SubjectErasureStatus::UnderWay;
        Ok(report)
    }

    async fn covered_by(
        &self,
        rules: &[ErasureRule],
        order: &SubjectErasureOrder,
        records: &mut dyn RecordSnapshot,
    ) -> Result<CoveredRecords, EraseError> {
        let mut notes = ErasureNotes::default();
        for rule in rules {
            notes.add(&ErasureNote::Rule(*rule).tombstone(
                Stamp::ZERO,
                self.agent,
                Timestamp::EPOCH,
            ));
        }
        let models = self.stored_models().await?;
        let is_hurried = !order.dry_run && models.is_none();
        let until = self.node.now() + COUNTED_FOR.into();
        let mut covered = CoveredRecords::default();
        let mut staying = BTreeSet::new();
        while let Some(page) = records.next().await.map_err(not_listed)? {
            for record in &page.records {
                let body = record.envelope.body();
                let texts = models.iter().flat_map(|it| it.texts_of(body));
                if (notes.rule_for(CoveredRecord::Body(body), record.received_at)).is_some() {
                    count_record(&mut covered.report, body);
                    covered.texts.extend(texts);
                } else {
                    staying.extend(texts);
                }
            }
            covered.report.note_unreadable(&page.damaged);
            if is_hurried && self.node.now() >= until {
                covered.report.has_more_records = true;
                break;
            }
        }
        covered.texts.retain(|text| !staying.contains(text));
        Ok(covered)
    }

    /// Whether one of the editions with these records does not say which cells it has replaced.
    async fn any_replaces_unlisted(&self, records: Vec<RecordId>) -> Result<bool, EraseError> {
        let found = self.read(move |reader| {
            for id in &records {
                if let IdLookup::Found(record) = reader.get(id)?
                    && (record.view::<TableEdition>()).is_some_and(|it| it.may_replace_unlisted())
                {
                    return Ok(true);
                }
            }
            Ok(false)
        });
        found.await
    }
}

/// The notes by which imports recognise the files of these signers' editions.
async fn notes_on_files(
    view: &ReadView,
    signed: Vec<SignedEdition>,
) -> Result<Vec<ErasureNote>, ReadError> {
    let standing = view.standing(Stamp::MAX).await?;
    let read = view.read_store(move |reader, caches| {
        let view = GlobalView {
            reader,
            caches,
            standing: &standing,
            as_of: Stamp::MAX,
        };
        let mut notes = Vec::new();
        for (signer, edition) in signed {
            notes.extend(notes_on_file(view, signer, edition)?);
        }
        Ok(notes)
    });
    read.await
}
