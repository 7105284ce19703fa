//! Compacts, backs up, learns and repairs on an operator's order.

use super::SharedDatabase;
use api::database::{ChangeError, DatabaseFuture, DatabaseMaintenance, ReadError};
use api_types::admin::{
    BackupSummary, CompactionReport, LearningOrder, LearningReport, RepairStatus, RepairSteering,
};

#[deny(clippy::missing_trait_methods)]
impl DatabaseMaintenance for SharedDatabase {
    fn compact(&self) -> DatabaseFuture<'_, Result<CompactionReport, ReadError>> {
        Box::pin(self.0.compactor.compact_all())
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
