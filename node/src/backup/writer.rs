//! Writes the backups of one node into a repository, each on top of the last one.
//!
//! It reads durable data only, at the low pace of background work, and writes a snapshot once all
//! objects that it names are in the repository. What cannot be copied now is copied the next time.
//! It never decides when a backup is due.

use super::copier::SegmentCopier;
use super::erasure::{BackupErasure, ErasedFrames};
use super::inventory::BackupInventory;
use super::note::SnapshotNote;
use super::pin::NearestSnapshots;
use super::repository::snapshots;
use super::rescue::{OwedRecords, RecordHolder, RecordRescue, is_branch};
use super::retention::{kept, kept_for_ms, sweep, taken_at};
use super::snapshot::{LogBranch, SnapshotHead};
use super::{BackupRepository, BackupSnapshot, ControlCopy, RepositoryError, SnapshotFile};
use crate::access::client_keys::keep_revocations;
use crate::store::blocking_pool::BlockingPool;
use crate::store::tally::RecordTally;
use host::clock::NodeClock;
use model::{Home, Stamp};
use proto::HomeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use storage::log::{LogDamage, SegmentExtent};

/// A removed node's backups are not rewritten until the newest is this old. If the node still runs,
/// it builds on the pieces that it wrote.
const QUIET_FOR_MS: u64 = 10 * 60 * 1_000;
/// A folder counts as shared for this many check intervals after another process wrote to it.
const SHARED_FOR_CHECKS: u32 = 3;

/// The configuration and dependencies of a [`BackupWriter`].
#[derive(Clone, Debug)]
pub(super) struct WriterSetup {
    pub(super) node: String,
    /// For how many days the last snapshot of each day is kept.
    pub(super) keep_days: u64,
    pub(super) pool: BlockingPool,
    pub(super) clock: Arc<dyn NodeClock>,
    pub(super) holder: Arc<dyn RecordHolder>,
}

/// A point-in-time view of a node's log and control state.
#[derive(Debug, Default)]
pub(super) struct NodeContents {
    pub(super) taken_at_ms: u64,
    pub(super) records: u64,
    pub(super) extents: Vec<SegmentExtent>,
    /// An operator has accepted all of the node's losses, the last of records up to this stamp.
    pub(super) given_up_until: Option<Stamp>,
    /// `None` while the node has no control state.
    pub(super) cluster: Option<ClusterContents>,
}

/// The part of a backup that depends on the control state.
#[derive(Debug, Default)]
pub(super) struct ClusterContents {
    pub(super) id: Option<String>,
    /// The number of commands that the control plane has applied.
    pub(super) commands: u64,
    pub(super) control: ControlCopy,
    pub(super) note: Option<SnapshotNote>,
    /// The partitions that a running owner is known to back up.
    pub(super) backed_up: BTreeSet<Home>,
}

/// The result of one backup.
#[derive(Debug, Default)]
pub(super) struct WrittenBackup {
    /// The size of the log.
    pub(super) bytes: u64,
    pub(super) bytes_copied: u64,
    /// The damage in bytes of the log that were copied for the first time.
    pub(super) damages: Vec<LogDamage>,
    /// The time in the name of the latest snapshot that had a changed log.
    pub(super) changed_at_ms: Option<u64>,
}

/// Writes one node's backups to a repository.
#[derive(Debug)]
pub(super) struct BackupWriter {
    pub(super) repository: BackupRepository,
    setup: WriterSetup,
    inventory: BackupInventory,
    /// The newest snapshot in the repository.
    newest: Option<BackupSnapshot>,
    /// The time in the name of the latest snapshot that had a changed log. Other members note it in
    /// their snapshots, so a snapshot with only a new note must not change it.
    changed_at_ms: Option<u64>,
    /// The latest copy of each segment, by the segment's number.
    copied: BTreeMap<String, SnapshotFile>,
    /// The names of the copies that are not a prefix of their segments.
    diverged: BTreeSet<String>,
    branches: Vec<LogBranch>,
    owed: OwedRecords,
    /// The removed nodes whose lost records are in `branches`.
    taken_over: BTreeSet<String>,
    /// How many objects of the newest snapshot are known to be missing or damaged.
    lost: usize,
    /// Until when another process is assumed to write to this node's folder, by the monotonic
    /// clock.
    shared_until: Duration,
    /// Whether to write a snapshot even if nothing has changed. It tells a restore that this
    /// cluster still runs alongside one that was restored from it.
    is_due: bool,
    /// Whether a pin is later than the newest snapshot, and so lacks this node's last writes.
    is_pin_waiting: bool,
}

impl BackupWriter {
    /// Resumes from the node's newest backup, if any. `extents` describes the node's current log.
    pub(super) async fn open(
        repository: BackupRepository,
        setup: WriterSetup,
        extents: &[SegmentExtent],
    ) -> Result<Self, RepositoryError> {
        let mut writer = Self {
            repository,
            setup,
            inventory: BackupInventory::default(),
            newest: None,
            changed_at_ms: None,
            copied: BTreeMap::new(),
            diverged: BTreeSet::new(),
            branches: Vec::new(),
            owed: OwedRecords {
                homes: HomeSet::all(),
                given_up_until: None,
            },
            taken_over: BTreeSet::new(),
            lost: 0,
            shared_until: Duration::ZERO,
            is_due: true,
            is_pin_waiting: false,
        };
        let node = writer.setup.node.clone();
        let names = writer.repository.list(&snapshots(&node)).await?;
        for name in names.iter().rev().filter(|name| !is_branch(name)) {
            match writer.repository.snapshot(&node, name).await {
                Ok(newest) => {
                    writer.resume(newest, extents).await?;
                    break;
                }
                // Losing the key setting must not silently turn off encryption.
                Err(error @ RepositoryError::Encrypted { .. })
                    if writer.repository.current_key().is_none() =>
                {
                    return Err(error);
                }
                Err(error) if error.is_lasting() => {
                    tracing::warn!(
                        error = &error as &dyn Error,
                        "a backup cannot be read; continuing from the one before, if there is one"
                    );
                    writer.lost = 1;
                }
                Err(error) => return Err(error),
            }
        }
        writer.check().await?;
        Ok(writer)
    }

    /// Takes over the snapshot's copies, and finds those that the log does not continue.
    async fn resume(
        &mut self,
        newest: BackupSnapshot,
        extents: &[SegmentExtent],
    ) -> Result<(), RepositoryError> {
        for file in &newest.files {
            let extent = extents.iter().find(|it| it.file_name() == file.name);
            if !self.continues(extent, file).await? {
                // A snapshot in a shared folder may come from a clone of this node.
                if newest.head.is_shared {
                    continue;
                }
                self.diverged.insert(file.name.clone());
            }
            self.copied.insert(segment_number(&file.name), file.clone());
        }
        self.branches.clone_from(&newest.head.branches);
        self.owed.homes = (newest.note.as_ref()).map_or_else(HomeSet::all, |note| note.held);
        self.newest = Some(newest);
        Ok(())
    }

    /// Whether a segment extends its backed-up copy. Comparing the last piece is enough, since a
    /// segment differs everywhere after the point where it diverged.
    async fn continues(
        &mut self,
        extent: Option<&SegmentExtent>,
        file: &SnapshotFile,
    ) -> Result<bool, RepositoryError> {
        let Some(extent) = extent.filter(|extent| extent.bytes() >= file.bytes()) else {
            return Ok(false);
        };
        let Some(last) = file.pieces.last() else {
            return Ok(true);
        };
        let uploaded = &mut 0;
        let copier = self.rescue(0, uploaded).copier;
        match copier
            .compare(last, extent, file.bytes() - last.bytes)
            .await
        {
            // The copy is all that is left of a sector that cannot be read.
            Err(RepositoryError::Log(..)) => Ok(true),
            compared => Ok(compared?.0),
        }
    }

    /// Checks that the newest backup is still intact in the repository.
    pub(super) async fn check(&mut self) -> Result<(), RepositoryError> {
        let newest = self.newest.as_ref();
        let found = self
            .inventory
            .check(&self.repository, &self.setup.node, newest);
        let found = found.await?;
        if newest.is_some() {
            self.lost = found.lost;
        }
        if found.is_shared {
            let lasts = self.check_every() * SHARED_FOR_CHECKS;
            self.shared_until = self.setup.clock.monotonic() + lasts;
        }
        // A pin by a clock that is ahead must not cause one backup after another.
        let now_ms = self.setup.clock.wall_ms();
        self.is_pin_waiting = found.pinned_after_ms.is_some_and(|at_ms| at_ms < now_ms);
        self.is_due |= found.is_shared || found.has_newcomer || self.is_pin_waiting;
        Ok(())
    }

    /// When the newest backup began, if there is one.
    pub(super) fn newest_at_ms(&self) -> Option<u64> {
        Some(self.newest.as_ref()?.head.taken_at_ms)
    }

    /// The record counts in the newest backup, unless a copy of this node may have made it.
    pub(super) fn tallies(&self) -> Vec<RecordTally> {
        let own = self.newest.iter().filter(|newest| !newest.head.is_shared);
        let notes = own.filter_map(|newest| newest.note.as_ref());
        notes.flat_map(|note| note.tallies.clone()).collect()
    }

    /// Returns the interval between checks that the backup's objects are still intact.
    pub(super) fn check_every(&self) -> Duration {
        self.inventory.check_every()
    }

    /// How many objects of the newest backup are known to be missing or damaged.
    pub(super) fn lost(&self) -> usize {
        self.lost
    }

    /// Whether the next backup should not wait for its time.
    pub(super) fn is_urgent(&self) -> bool {
        self.lost > 0 || self.is_pin_waiting
    }

    /// Whether another process has lately made backups as this node.
    pub(super) fn is_shared(&self) -> bool {
        self.setup.clock.monotonic() < self.shared_until
    }

    /// Forces the next backup to write a snapshot even if nothing has changed.
    pub(super) fn insist(&mut self) {
        self.is_due = true;
    }

    /// Makes one backup, merging small pieces if `merges` is set.
    pub(super) async fn back_up(
        &mut self,
        contents: NodeContents,
        merges: bool,
    ) -> Result<WrittenBackup, RepositoryError> {
        let now_ms = contents.taken_at_ms;
        if let Some(note) = contents.cluster.as_ref().and_then(|it| it.note.as_ref()) {
            self.owed.homes = note.held;
        }
        self.owed.given_up_until = contents.given_up_until;
        let mut written = WrittenBackup::default();
        let mut files = Vec::with_capacity(contents.extents.len());
        for extent in &contents.extents {
            files.push(self.copy(extent, merges, now_ms, &mut written).await?);
        }
        let present = BTreeSet::from_iter(files.iter().map(|file| segment_number(&file.name)));
        let gone = self.copied.iter().filter(|it| !present.contains(it.0));
        for former in Vec::from_iter(gone.map(|(_, file)| file.clone())) {
            let mut rescue = self.rescue(now_ms, &mut written.bytes_copied);
            rescue.replace(&former, Arc::default()).await?;
            self.copied.remove(&segment_number(&former.name));
        }
        let mut snapshot = self.draft(contents, files);
        let lasts_ms = kept_for_ms(self.setup.keep_days);
        // The keys change only at a start.
        let is_first = self.changed_at_ms.is_none();
        let mut rescue = self.rescue(now_ms, &mut written.bytes_copied);
        if is_first {
            rescue.encrypt_anew().await?;
        }
        rescue.expire(lasts_ms).await?;
        snapshot.head.branches.clone_from(&self.branches);
        written.bytes = snapshot.bytes();
        let is_the_same = |newest: &BackupSnapshot| {
            (&newest.files, &newest.control) == (&snapshot.files, &snapshot.control)
                && newest.note == snapshot.note
                && newest.head.branches == snapshot.head.branches
                && newest.head.is_shared == snapshot.head.is_shared
        };
        if self.is_due || self.lost > 0 || !self.newest.as_ref().is_some_and(is_the_same) {
            self.inventory.note_own(&snapshot.name);
            let stored = &mut self.inventory.stored;
            self.repository
                .put_snapshot(&self.setup.node, &mut snapshot, stored)
                .await?;
            let earlier_files = self.newest.as_ref().map(|newest| &newest.files);
            if self.changed_at_ms.is_none() || earlier_files != Some(&snapshot.files) {
                self.changed_at_ms = taken_at(&snapshot.name);
            }
            self.newest = Some(snapshot);
            self.is_due = false;
            self.is_pin_waiting = false;
            self.lost = 0;
        }
        written.changed_at_ms = self.changed_at_ms;
        Ok(written)
    }

    /// Brings the copy of one segment up to date. If that replaces an earlier copy, the records
    /// that only the earlier one has are kept.
    async fn copy(
        &mut self,
        extent: &SegmentExtent,
        merges: bool,
        now_ms: u64,
        written: &mut WrittenBackup,
    ) -> Result<SnapshotFile, RepositoryError> {
        let name = extent.file_name();
        let number = segment_number(&name);
        let earlier = self.copied.get(&number).cloned();
        let is_prefix = |file: &SnapshotFile| {
            file.name == name && file.bytes() <= extent.bytes() && !self.diverged.contains(&name)
        };
        let (prefix, replaced) = match earlier {
            Some(file) if is_prefix(&file) => (file, None),
            other => (SnapshotFile::empty(name.clone()), other),
        };
        let reused = prefix.reused_pieces(extent.bytes(), extent.is_sealed(), merges);
        let mut rescue = self.rescue(now_ms, &mut written.bytes_copied);
        let copy = rescue.copier.copy(extent, &prefix.pieces, reused).await?;
        if let Some(replaced) = &replaced {
            rescue.replace(replaced, copy.new_bytes).await?;
        }
        written.damages.extend(copy.damages);
        self.diverged.remove(&name);
        self.copied.insert(number, copy.file.clone());
        Ok(copy.file)
    }

    fn rescue<'w>(&'w mut self, now_ms: u64, uploaded: &'w mut u64) -> RecordRescue<'w> {
        RecordRescue {
            copier: SegmentCopier {
                repository: &self.repository,
                node: &self.setup.node,
                pool: &self.setup.pool,
                clock: self.setup.clock.as_ref(),
                stored: &mut self.inventory.stored,
                uploaded,
            },
            holder: &self.setup.holder,
            branches: &mut self.branches,
            owed: self.owed,
            now_ms,
        }
    }

    /// Builds the next snapshot, without its branches and without storing it.
    fn draft(&self, contents: NodeContents, files: Vec<SnapshotFile>) -> BackupSnapshot {
        let now_ms = contents.taken_at_ms;
        // Without a control state, reuse the last one, or a restore would lose the access keys.
        let last = |newest: &BackupSnapshot| ClusterContents {
            id: newest.head.cluster.clone(),
            commands: newest.head.commands,
            control: newest.control.clone(),
            note: newest.note.clone(),
            backed_up: BTreeSet::new(),
        };
        let cluster = contents.cluster.or_else(|| self.newest.as_ref().map(last));
        let mut cluster = cluster.unwrap_or_default();
        if let Some(newest) = &self.newest {
            keep_revocations(&mut cluster.control.entries, &newest.control.entries);
        }
        // What a member has reported still holds while it is down.
        let earlier = self.newest.as_ref().and_then(|newest| newest.note.as_ref());
        if let (Some(note), Some(copy)) = (&mut cluster.note, &cluster.control.cluster) {
            for (node, at_ms) in earlier.iter().flat_map(|earlier| &earlier.others) {
                note.others.entry(node.clone()).or_insert(*at_ms);
            }
            note.others.retain(|node, _| copy.members.contains(node));
            let gaps = earlier.iter().flat_map(|it| it.not_backed_up.iter());
            let open = gaps.filter(|home| !cluster.backed_up.contains(home));
            note.not_backed_up = open.chain(note.not_backed_up.iter()).collect();
        }
        // The newest snapshot has the greatest name, also after the clock was set back.
        let after_ms = self.inventory.last_name().and_then(|name| taken_at(name));
        let name_ms = now_ms.max(after_ms.map_or(0, |ms| ms.saturating_add(1)));
        BackupSnapshot {
            name: format!("{name_ms:015}.json"),
            head: SnapshotHead {
                node: self.setup.node.clone(),
                cluster: cluster.id,
                taken_at_ms: now_ms,
                records: contents.records,
                commands: cluster.commands,
                key: self.repository.current_key().map(|key| key.id.clone()),
                branches: Vec::new(),
                is_shared: self.is_shared(),
            },
            files,
            control: cluster.control,
            note: cluster.note,
            ..BackupSnapshot::default()
        }
    }

    /// Erases records in all backups of `node`. This node must have just made a backup of a log
    /// without them.
    pub(super) async fn erase(
        &mut self,
        node: &str,
        erased: Arc<ErasedFrames>,
    ) -> Result<(), RepositoryError> {
        let now_ms = self.setup.clock.wall_ms();
        let is_own = node == self.setup.node;
        if is_own {
            self.tidy(now_ms).await?;
        }
        let taken = self.repository.list(&snapshots(node)).await?;
        let last = taken.last().and_then(|name| taken_at(name));
        if !is_own && last.is_some_and(|last| now_ms.saturating_sub(last) < QUIET_FOR_MS) {
            return Err(RepositoryError::Busy(node.to_owned()));
        }
        let own = self.newest.as_ref().filter(|_| is_own);
        let clean = own.map_or([].as_slice(), |newest| &newest.files);
        let place = (&self.repository, node);
        let mut erasure = BackupErasure::new(place, erased, clean, &self.setup.pool);
        erasure.rewrite(&taken).await?;
        let left = self.repository.list(&snapshots(node)).await?;
        sweep(&self.repository, node, &left).await
    }

    /// Deletes the backups of a removed node. If they have lost records, it takes those over
    /// instead, and deletes at the next call. A backup must be made between two calls.
    pub(super) async fn forget(&mut self, node: &str, now_ms: u64) -> Result<(), RepositoryError> {
        if !self.taken_over.contains(node) && self.rescue(now_ms, &mut 0).take_over(node).await? {
            self.taken_over.insert(node.to_owned());
            return Ok(());
        }
        // The snapshots go first: as long as a snapshot exists, all pieces that it names must
        // exist.
        let names = self.repository.list(&snapshots(node)).await?;
        self.repository.remove(&snapshots(node), names).await?;
        sweep(&self.repository, node, &[]).await
    }

    /// Removes expired snapshots, and the objects that no remaining snapshot names. Returns whether
    /// the node's cluster has pins.
    pub(super) async fn tidy(&mut self, now_ms: u64) -> Result<bool, RepositoryError> {
        // Only the newest snapshot's objects are sure to survive the sweep.
        let newest = self.newest.iter().flat_map(BackupSnapshot::objects);
        let newest = newest.filter(|piece| self.inventory.stored.contains(&piece.name));
        self.inventory.stored = newest.map(|piece| piece.name.clone()).collect();
        let node = &self.setup.node;
        let names = self.repository.list(&snapshots(node)).await?;
        let mut kept = kept(&names, now_ms, self.setup.keep_days);
        kept.extend(self.branches.iter().map(|branch| branch.snapshot.clone()));
        let cluster = self.newest.as_ref().and_then(|it| it.head.cluster.as_ref());
        let mut pins = self.repository.pins().await?;
        pins.retain(|pin| cluster == Some(&pin.cluster));
        for pin in &pins {
            kept.extend(NearestSnapshots::at(pin.at_ms, &names).both().cloned());
        }
        let (kept, expired): (Vec<_>, Vec<_>) =
            names.into_iter().partition(|name| kept.contains(name));
        self.repository.remove(&snapshots(node), expired).await?;
        sweep(&self.repository, node, &kept).await?;
        Ok(!pins.is_empty())
    }
}

/// The part of a segment's file name that compaction does not change.
fn segment_number(name: &str) -> String {
    name.split('-').next().unwrap_or(name).to_owned()
}
