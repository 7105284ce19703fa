//! The role [`DatabaseMaintenance`].

use crate::database::{ChangeError, DatabaseFuture, ReadError};
use api_types::admin::{
    BackupSummary, CompactionReport, LearningOrder, LearningReport, RepairStatus, RepairSteering,
};

/// Compacts, backs up, learns and repairs on an operator's order.
pub trait DatabaseMaintenance: Send + Sync {
    /// Rewrites the log segments that hold obsolete data. Has no timeout.
    fn compact(&self) -> DatabaseFuture<'_, Result<CompactionReport, ReadError>>;

    /// Backs up the new part of this node's log, and returns when it is stored. Fails if backups
    /// are not configured.
    fn backup(&self) -> DatabaseFuture<'_, Result<BackupSummary, ChangeError>> {
        Box::pin(async {
            Err(ChangeError::Refused(
                "backups are not configured".to_owned(),
            ))
        })
    }

    /// Learns how reliable authors are. A stored run applies to this node's queries when this
    /// returns. Has no timeout.
    fn learn(
        &self,
        _order: LearningOrder,
    ) -> DatabaseFuture<'_, Result<LearningReport, ChangeError>> {
        Box::pin(async {
            Err(ChangeError::Refused(
                "this node does not support learning".to_owned(),
            ))
        })
    }

    /// Returns this node's anti-entropy progress, without asking other nodes. Cheap, never fails.
    fn repair(&self) -> RepairStatus;

    /// Adjusts anti-entropy on this node. The change applies at once, and lasts until the node
    /// stops.
    fn steer_repair(&self, steering: RepairSteering);
}
