//! Compacts, backs up, learns and repairs on an operator's order.

use super::{NodeDatabase, SharedDatabase};
use crate::store::writer::WriterJob;
use api::database::{ChangeError, DatabaseFuture, DatabaseMaintenance, ReadError};
use api_types::admin::{
    BackupSummary, CompactionReport, LearningOrder, LearningReport, RepairStatus, RepairSteering,
};
use host::lock;
use std::error::Error;
use tokio::sync::oneshot;

#[deny(clippy::missing_trait_methods)]
impl DatabaseMaintenance for SharedDatabase {
    fn compact(&self) -> DatabaseFuture<'_, Result<CompactionReport, ReadError>> {
        Box::pin(async move {
            let (reply, rolled) = oneshot::channel();
            let not_ready = || ReadError::NotReady {
                what: "the log: the node is stopping".to_owned(),
            };
            self.0
                .writer
                .send(WriterJob::Roll { reply })
                .await
                .or(Err(not_ready()))?;
            rolled.await.or(Err(not_ready()))?;
            self.read_until(&self.0.compactions, |database, _| database.compact())
                .await
        })
    }

    fn backup(&self) -> DatabaseFuture<'_, Result<BackupSummary, ChangeError>> {
        Box::pin(self.back_up())
    }

    fn learn(
        &self,
        order: LearningOrder,
    ) -> DatabaseFuture<'_, Result<LearningReport, ChangeError>> {
        Box::pin(self.0.services.learning.learn(order))
    }

    fn repair(&self) -> RepairStatus {
        self.0.services.repair.repair_now()
    }

    fn steer_repair(&self, steering: RepairSteering) {
        self.0.services.repair.steer_repair(steering);
    }
}

impl NodeDatabase {
    /// Compacts until no segment is due, and purges the store.
    fn compact(&self) -> Result<CompactionReport, ReadError> {
        let mut maintenance = lock(&self.maintenance);
        let mut done = CompactionReport {
            segments: 0,
            bytes_before: 0,
            bytes_after: 0,
        };
        loop {
            let compacted = maintenance.compact().and_then(|compacted| match compacted {
                None => maintenance.purge(&mut || {}).map(|_| None),
                some @ Some(_) => Ok(some),
            });
            match compacted {
                Ok(Some(compacted)) => {
                    done.segments += 1;
                    done.bytes_before += compacted.bytes_before;
                    done.bytes_after += compacted.bytes_after;
                }
                Ok(None) => return Ok(done),
                Err(error) => {
                    tracing::error!(error = &error as &dyn Error, "compaction ended early");
                    return Err(ReadError::NotReady {
                        what: format!("the log: {error}"),
                    });
                }
            }
        }
    }
}
