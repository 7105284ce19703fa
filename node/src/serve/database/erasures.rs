//! Erases records from stores, files and backups.

use super::SharedDatabase;
use crate::erasure::subject::{homes_of, not_listed};
use crate::feed::{ClusterSnapshot, SnapshotPlan};
use api::database::{BackupCopies, DatabaseErasures, DatabaseFuture, EraseError, ErasureReceipt};
use api_types::admin::{ErasureOrder, FileCopies, SubjectErasure, SubjectErasureOrder};
use model::{RecordId, Stamp};
use std::collections::BTreeSet;

#[deny(clippy::missing_trait_methods)]
impl DatabaseErasures for SharedDatabase {
    fn erase(&self, id: RecordId) -> DatabaseFuture<'_, Result<ErasureReceipt, EraseError>> {
        Box::pin(async move {
            let erasures = &self.0.services.erasures;
            Box::pin(erasures.note_erased_claim(id)).await?;
            Box::pin(erasures.erase_embeddings(id)).await?;
            let receipt = erasures.erase_everywhere(id).await?;
            // An embedding may have been stored between the two steps.
            Box::pin(erasures.erase_embeddings(id)).await?;
            Ok(receipt)
        })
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
            let plan = SnapshotPlan {
                homes: homes_of(&order.subjects),
                until: Stamp::MAX,
                avoided: BTreeSet::new(),
                is_ordered: false,
            };
            let records = ClusterSnapshot::open(self.0.services.clone(), plan).await;
            let mut records = records.map_err(not_listed)?;
            let erasures = &self.0.services.erasures;
            let mut erasure = erasures.erase_subject(&order, &mut records).await?;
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
