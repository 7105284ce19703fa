//! The role [`DatabaseMaintenance`].

use crate::database::{ChangeError, DatabaseFuture, ReadError};
use api_types::admin::{
    BackupSummary, CompactionReport, LearningOrder, LearningReport, RepairStatus, RepairSteering,
};

/// Compacts, backs up, learns and repairs on an operator's order.
pub trait DatabaseMaintenance: Send + Sync {
    /// Rewrites sealed segments without what is no longer needed. Takes as long as it takes.
    fn compact(&self) -> DatabaseFuture<'_, Result<CompactionReport, ReadError>>;

    /// Copies what is new in this node's log to where its backups are kept, and returns when it is
    /// there. Refused where the node keeps none.
    fn backup(&self) -> DatabaseFuture<'_, Result<BackupSummary, ChangeError>> {
        Box::pin(async { Err(ChangeError::Refused("no backups are kept".to_owned())) })
    }

    /// Learns how reliable authors are. A run that is stored counts for the queries of this node
    /// when this returns. Takes as long as it takes.
    fn learn(
        &self,
        _order: LearningOrder,
    ) -> DatabaseFuture<'_, Result<LearningReport, ChangeError>> {
        Box::pin(async { Err(ChangeError::Refused("nothing is learned here".to_owned())) })
    }

    /// How far this node is with having the same as others. No other node is asked. Cheap, never
    /// fails.
    fn repair(&self) -> RepairStatus;

    /// Changes something of that, until the node stops. It counts when this returns.
    fn steer_repair(&self, steering: RepairSteering);
}
