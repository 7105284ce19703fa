//! Erases records from stores, files and backups.

use super::SharedDatabase;
use crate::erasure::subject::{homes_of, not_listed};
use crate::feed::{ClusterSnapshot, SnapshotPlan};
use ::cluster::placement::homes;
use api::database::{BackupCopies, DatabaseErasures, DatabaseFuture, EraseError, ErasureReceipt};
use api_types::admin::{
    ErasureOrder, ErasureTarget, FileCopies, RelatedClaims, SubjectErasure, SubjectErasureOrder,
    SubjectErasureStatus,
};
use model::{Home, RecordId, Stamp};
use std::collections::BTreeSet;

#[deny(clippy::missing_trait_methods)]
impl DatabaseErasures for SharedDatabase {
    fn erase(&self, id: RecordId) -> DatabaseFuture<'_, Result<ErasureReceipt, EraseError>> {
        Box::pin(async move {
            let erasures = &self.0.services.erasures;
            Box::pin(erasures.erase_embeddings(id)).await?;
            let receipt = erasures.erase_everywhere(id).await?;
            // An embedding may have been stored between the two steps.
            Box::pin(erasures.erase_embeddings(id)).await?;
            Ok(receipt)
        })
    }

    fn erase_related(&self, id: RecordId) -> DatabaseFuture<'_, Result<RelatedClaims, EraseError>> {
        Box::pin(self.0.services.erasures.erase_related(id))
    }

    fn erase_in_models(&self, id: RecordId) -> DatabaseFuture<'_, Result<usize, EraseError>> {
        Box::pin(self.0.services.erasures.erase_in_models(id))
    }

    fn erase_in_files(&self) -> DatabaseFuture<'_, FileCopies> {
        Box::pin(self.0.services.erasures.purge_everywhere())
    }

    fn erase_subject(
        &self,
        order: SubjectErasureOrder,
    ) -> DatabaseFuture<'_, Result<SubjectErasure, EraseError>> {
        Box::pin(async move {
            let erasures = &self.0.services.erasures;
            let mut erasure = match &order.target {
                ErasureTarget::Subjects(subjects) => {
                    let mut records = self.records_in(homes_of(subjects)).await?;
                    Box::pin(erasures.erase_subject(subjects, &order, &mut records)).await?
                }
                ErasureTarget::Prefix(prefix) => {
                    let mut records = self.records_in(homes().collect()).await?;
                    Box::pin(erasures.erase_prefix(prefix, &order, &mut records)).await?
                }
                ErasureTarget::Import(id) => {
                    let mut records = self.records_in(homes().collect()).await?;
                    Box::pin(erasures.erase_import(*id, &order, &mut records)).await?
                }
                ErasureTarget::Progress => erasures.progress(order.backups).await,
                ErasureTarget::Notes(notes) => SubjectErasure {
                    records: erasures.take_notes(notes, order.dry_run).await?,
                    status: match order.dry_run {
                        true => SubjectErasureStatus::Preview,
                        false => SubjectErasureStatus::Erased,
                    },
                    ..SubjectErasure::default()
                },
            };
            let left_alone = self.0.backups.as_ref().filter(|_| !order.backups);
            erasure.in_backups_until_ms =
                left_alone.map(|backups| erasures.backups_expire_ms(backups.keep_days));
            Ok(erasure)
        })
    }

    fn erase_in_backups(
        &self,
        order: ErasureOrder,
    ) -> DatabaseFuture<'_, Result<BackupCopies, EraseError>> {
        Box::pin(async move {
            let erasures = &self.0.services.erasures;
            let mut copies = BackupCopies::default();
            if order.backups {
                copies.nodes = erasures.erase_in_backups(order.id).await?;
            } else if let Some(backups) = &self.0.backups {
                copies.until_ms = erasures.in_backups_until(order.id, backups.keep_days).await;
            }
            Ok(copies)
        })
    }
}

impl SharedDatabase {
    /// Opens the records of these partitions, in any order.
    async fn records_in(&self, homes: BTreeSet<Home>) -> Result<ClusterSnapshot, EraseError> {
        let plan = SnapshotPlan {
            homes,
            until: Stamp::MAX,
            avoided: BTreeSet::new(),
            is_ordered: false,
        };
        let records = ClusterSnapshot::open(self.0.services.clone(), plan).await;
        records.map_err(not_listed)
    }
}
