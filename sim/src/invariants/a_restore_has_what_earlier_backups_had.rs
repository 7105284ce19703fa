//! A restore has every record that an earlier backup within the retention had, unless it was
//! erased.
//!
//! The backups are restored every few seconds, and each result is compared with all earlier ones.
//! No run lasts as long as the retention. A restore that calls itself complete must also have every
//! write that was acknowledged before the previous restore.

use super::on_disk::frames_in;
use super::{Invariant, InvariantVerdict};
use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use model::RecordId;
use std::collections::BTreeSet;
use std::time::Duration;
use storage::log::Frame;

/// The time between two restores. Nodes must make backups more often.
pub const RESTORED_EVERY: Duration = Duration::from_secs(4);

/// Checks that the backups never get worse, and say when they are incomplete.
#[derive(Debug, Default)]
pub struct ARestoreHasWhatEarlierBackupsHad {
    /// The records and tombstones of all restores so far.
    restored: BTreeSet<RecordId>,
    /// The erased records among them.
    erased: BTreeSet<RecordId>,
    /// The number of writes that were acknowledged at the last restore.
    acknowledged: usize,
    restored_at: Duration,
}

impl Invariant for ARestoreHasWhatEarlierBackupsHad {
    fn name(&self) -> &'static str {
        "a_restore_has_what_earlier_backups_had"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        if cluster.elapsed() < self.restored_at + RESTORED_EVERY {
            return Ok(());
        }
        self.restored_at = cluster.elapsed();
        self.compare(cluster)
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        run.pass(RESTORED_EVERY)?;
        Ok(self.compare(&run.cluster))
    }
}

impl ARestoreHasWhatEarlierBackupsHad {
    fn compare(&mut self, cluster: &SimCluster) -> InvariantVerdict {
        let restored = match cluster.restore(0) {
            // No node has made a backup yet.
            Err(_) if self.restored.is_empty() && self.acknowledged == 0 => return Ok(()),
            restored => restored?,
        };
        let mut found = BTreeSet::new();
        let mut erased = BTreeSet::new();
        let read = frames_in(restored.disk, false, &mut |_, frame| {
            if let Frame::Record(record) = frame {
                found.insert(record.id);
            }
            erased.extend(frame.erasure().map(|erasure| erasure.id));
        });
        read.map_err(|error| error.to_string())?;
        if let Some(id) = self.erased.intersection(&found).next() {
            return Err(format!("the erased record {id} is restored"));
        }
        found.extend(&erased);
        let lost = Vec::from_iter(self.restored.difference(&found));
        if let Some(id) = lost.first() {
            let count = lost.len();
            return Err(format!(
                "a restore lacks {count} records that an earlier one had, such as {id}"
            ));
        }
        let writes = cluster.history().acknowledged(0);
        let mut older = writes
            .iter()
            .take(self.acknowledged)
            .map(|it| it.record.id());
        if restored.report.gaps.is_empty()
            && let Some(id) = older.find(|id| !found.contains(id))
        {
            return Err(format!("a restore lacks {id}, and calls itself complete"));
        }
        self.restored = found;
        self.erased.extend(erased);
        self.acknowledged = writes.len();
        Ok(())
    }
}
