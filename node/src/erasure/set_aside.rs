//! Deletes the files that were [set aside](crate::set_aside): after a day, when their space is
//! needed, or at any erasure, since they may hold the erased record.

use crate::erasure::Erasures;
use crate::erasure::records::{NOTED_EVERY_MS, last_gone};
use crate::set_aside::SetAsideData;
use ::cluster::findings::Code;
use host::lock;
use std::sync::Arc;
use std::time::Duration;

/// Maximum time for which the files of the previous node in this data folder are kept.
const KEPT_MS_MAX: u64 = 24 * 3_600_000;
/// How often to check whether the files of the previous node in this data folder must be deleted.
const LOOK_EVERY: Duration = Duration::from_secs(1);

impl Erasures {
    /// Reports the set-aside files as a finding, and deletes them when that is due.
    pub(crate) async fn expire_set_aside(self: Arc<Self>, data: SetAsideData) {
        *lock(&self.set_aside) = Some(data.clone());
        let what = format!("the previous node's files are in {}", data.folder.display());
        self.node.store.notice(Code::DataSetAside, Some(what));
        while lock(&self.set_aside).is_some() {
            let erased_ms = last_gone(&self.node.control_state());
            let files = data.clone();
            if self.standing_orders() > 0
                || erased_ms.is_some_and(|ms| ms + NOTED_EVERY_MS >= data.since_ms)
                || self.node.clock.wall_ms().saturating_sub(data.since_ms) >= KEPT_MS_MAX
                || self.node.store.state.disk_full()
                || self.node.store.read(move |_| files.is_in_the_way()).await == Ok(true)
            {
                self.delete_set_aside().await;
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }

    /// Deletes the files of the previous node in this data folder. Returns whether none are left.
    pub(super) async fn delete_set_aside(&self) -> bool {
        let Some(data) = lock(&self.set_aside).clone() else {
            return true;
        };
        let folder = data.folder.display().to_string();
        let Ok(deleted) = self.node.store.read(move |_| data.delete()).await else {
            return false;
        };
        let trouble = deleted
            .as_ref()
            .err()
            .map(|error| format!("cannot delete {folder}: {error}"));
        self.node.store.notice(Code::DataSetAside, trouble);
        lock(&self.set_aside).take_if(|_| deleted.is_ok());
        deleted.is_ok()
    }
}
