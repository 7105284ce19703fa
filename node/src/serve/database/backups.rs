//! Orders backups and pins from this node's backup task.

use super::SharedDatabase;
use crate::backup::{BackupOrder, BackupPin};
use ::cluster::findings::Code;
use api::database::{ChangeError, ReadError};
use api_types::admin::{BackupSummary, MembershipChange};
use tokio::sync::oneshot;

impl SharedDatabase {
    /// Makes a backup of this node, and says if the cluster's backups are incomplete.
    pub(super) async fn back_up(&self) -> Result<BackupSummary, ChangeError> {
        let summary = self.order_backup("the backup", BackupOrder::Copy).await?;
        Ok(BackupSummary {
            incomplete: self.gap_in_backups(),
            ..summary
        })
    }

    /// Says why the cluster's backups are incomplete, if they are.
    pub(super) fn gap_in_backups(&self) -> Option<String> {
        let mut findings = self.0.services.status.judged().findings.into_iter();
        let gap = findings.find(|it| it.code == Code::PartitionsNotBackedUp.as_str());
        gap.map(|finding| finding.what)
    }

    /// The name of the pin that must precede a change: an activation of a later version, if this
    /// node makes backups.
    pub(super) fn pin_before(&self, change: MembershipChange) -> Option<String> {
        let active = self.0.services.node.control_state().active_version()?;
        let is_due = matches!(change, MembershipChange::Activate(wanted) if wanted > active.0);
        (is_due && self.0.backups.is_some()).then(|| BackupPin::name_before_activation(active))
    }

    /// Makes a backup of this node, and pins the present for the whole cluster.
    pub(super) async fn pin_backups(&self, name: String) -> Result<(), ChangeError> {
        let order = |reply| BackupOrder::Pin { name, reply };
        let what = "the backup that an activation pins first, as the way back";
        self.order_backup(what, order).await
    }

    /// Sends an order and waits for its result. `what` names the work in an error.
    async fn order_backup<T>(
        &self,
        what: &str,
        order: impl FnOnce(oneshot::Sender<Result<T, String>>) -> BackupOrder,
    ) -> Result<T, ChangeError> {
        let why = "this node keeps no backups: set backup.address to a folder on another disk, or \
                   to s3://bucket/folder";
        let backups = self.0.backups.as_ref();
        let backups = backups.ok_or_else(|| ChangeError::Refused(why.to_owned()))?;
        let not_now = |why: String| {
            ChangeError::Read(ReadError::NotReady {
                what: format!("{what}: {why}"),
            })
        };
        let (reply, done) = oneshot::channel();
        let sent = backups.orders.send(order(reply)).await;
        sent.map_err(|error| not_now(error.to_string()))?;
        done.await
            .map_err(|error| not_now(error.to_string()))?
            .map_err(not_now)
    }
}
