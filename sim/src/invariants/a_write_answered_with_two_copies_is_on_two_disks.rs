//! A write that was answered with two copies is on two disks at that moment.
//!
//! When an acknowledgement reaches its client, the record is durable on at least as many disks as
//! it reports, as an owner's record or as a hint. Each of these syncs has completed by then,
//! including its latency; the simulated disks record that time. A disk that was lost after the sync
//! still counts.
//!
//! Nodes acknowledge a write only after `ack` different nodes have called `fdatasync`.

use super::{Invariant, InvariantVerdict};
use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};

/// Checks that each acknowledged write is durable on as many disks as its response reports.
#[derive(Debug)]
pub struct AWriteAnsweredWithTwoCopiesIsOnTwoDisks;

impl Invariant for AWriteAnsweredWithTwoCopiesIsOnTwoDisks {
    fn name(&self) -> &'static str {
        "a_write_answered_with_two_copies_is_on_two_disks"
    }

    fn watch(&mut self, cluster: &SimCluster, news: &[WrittenRecord]) -> InvariantVerdict {
        for write in news {
            let (Some(ack), Some(attempt)) = (write.acknowledgement(), write.attempts.last())
            else {
                continue;
            };
            let id = write.record.id();
            let holds = |node: &usize| {
                cluster
                    .disk(*node)
                    .was_durable_at(&id, attempt.ended + cluster.doubt())
            };
            let found = (0..cluster.nodes()).filter(holds).count();
            if u64::try_from(found).is_ok_and(|found| found < ack.copies) {
                return Err(format!(
                    "{id} was acknowledged with {} copies but was on {found} disks",
                    ack.copies
                ));
            }
        }
        Ok(())
    }

    fn check(&mut self, _: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        Ok(Ok(()))
    }
}
