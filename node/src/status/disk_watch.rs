//! Watches this node's disk, by the rules of [`cluster::membership::disk_watch`]. While the disk is
//! stalled, the node leaves its clients to the other nodes.

use crate::status::StatusReporter;
use ::cluster::findings::Code;
use ::cluster::membership::disk_watch::{
    DiskCondition, DiskWatch, PROBE_EVERY, PendingOperations, TICK,
};
use std::pin::pin;
use std::sync::Arc;
use tokio::time::{sleep, timeout};

impl StatusReporter {
    /// Probes the disk and checks the writer's progress, until the node stops.
    pub(crate) async fn watch_disk(self: Arc<Self>) {
        let mut watch = DiskWatch::default();
        for number in 0..u64::MAX {
            let mut probe = pin!(self.node.store.probe_disk());
            self.check_disk(&mut watch, Some(number));
            while timeout(TICK.into(), &mut probe).await.is_err() {
                self.check_disk(&mut watch, Some(number));
            }
            for _ in 1..PROBE_EVERY.0 / TICK.0 {
                sleep(TICK.into()).await;
                self.check_disk(&mut watch, None);
            }
            sleep(TICK.into()).await;
        }
    }

    fn check_disk(&self, watch: &mut DiskWatch, probe: Option<u64>) {
        let state = &self.node.store.state;
        let commit = state.pending_commit();
        let condition = watch.tick(PendingOperations { probe, commit });
        state.set_disk_condition(condition);
        let is_withdrawn = condition >= DiskCondition::Crawling
            && self.refusals().iter().any(|it| it.is(Code::DiskStalled));
        self.node.set_withdrawn(is_withdrawn);
        if is_withdrawn && condition == DiskCondition::Hung {
            self.replica.note_missed_writes();
        }
    }
}
