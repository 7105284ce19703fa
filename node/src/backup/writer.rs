//! Writes the backups of one node into a repository, each on top of the last one.
//!
//! It reads durable data only, at the low pace of background work, and writes a snapshot once all
//! objects that it names are in the repository. What cannot be copied now is copied the next time.
//! It never decides when a backup is due.

use super::erasure::{BackupErasure, ErasedFrames};
use super::inventory::BackupInventory;
use super::repository::snapshots;
use super::retention::{kept, kept_for_ms, sweep, taken_at};
use super::snapshot::{LogBranch, PIECE_BYTES_MAX, SnapshotHead};
use super::{
    BackupRepository, BackupSnapshot, ControlCopy, RepositoryError, SnapshotFile, SnapshotPiece,
};
use crate::store::blocking_pool::BlockingPool;
use ::cluster::throttle::BackgroundWork;
use host::clock::NodeClock;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;
use storage::log::SegmentExtent;

/// A removed node's backups are not rewritten until the newest is this old. If the node still runs,
/// it builds on the pieces that it wrote.
const QUIET_FOR_MS: u64 = 10 * 60 * 1_000;
/// A folder counts as shared for this many check intervals after another process wrote to it.
const SHARED_FOR_CHECKS: u32 = 3;
/// Maximum number of snapshots kept because the log later diverged from them. The oldest are
/// dropped first.
const BRANCHES_MAX: usize = 8;

/// The configuration and dependencies of a [`BackupWriter`].
#[derive(Clone, Debug)]
pub(super) struct WriterSetup {
    pub(super) node: String,
    /// For how many days the last snapshot of each day is kept.
    pub(super) keep_days: u64,
    pub(super) pool: BlockingPool,
    pub(super) clock: Arc<dyn NodeClock>,
}

/// A point-in-time view of a node's log and control state.
#[derive(Debug, Default)]
pub(super) struct NodeContents {
    pub(super) taken_at_ms: u64,
    pub(super) records: u64,
    pub(super) extents: Vec<SegmentExtent>,
    /// The cluster id, the number of commands applied, and the control state; `None` while the node
    /// has no control state.
    pub(super) control: Option<(String, u64, ControlCopy)>,
}

/// Writes one node's backups to a repository.
#[derive(Debug)]
pub(super) struct BackupWriter {
    pub(super) repository: BackupRepository,
    setup: WriterSetup,
    inventory: BackupInventory,
    /// The newest snapshot in the repository.
    newest: Option<BackupSnapshot>,
    /// The segments of the newest snapshot that are still a prefix of the log's.
    copied: Vec<SnapshotFile>,
    branches: Vec<LogBranch>,
    /// How many objects of the newest snapshot are known to be missing or damaged.
    lost: usize,
    /// Until when another process is assumed to write to this node's folder, by the monotonic
    /// clock.
    shared_until: Duration,
    /// Whether to write a snapshot even if nothing has changed. It tells a restore that this
    /// cluster still runs alongside one that was restored from it.
    is_due: bool,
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
            copied: Vec::new(),
            branches: Vec::new(),
            lost: 0,
            shared_until: Duration::ZERO,
            is_due: true,
        };
        let node = &writer.setup.node;
        if let Some(name) = writer.repository.list(&snapshots(node)).await?.last() {
            match writer.repository.snapshot(node, name).await {
                Ok(newest) => writer.resume(newest, extents).await?,
                // Losing the key setting must not silently turn off encryption.
                Err(error @ RepositoryError::Encrypted { .. })
                    if writer.repository.current_key().is_none() =>
                {
                    return Err(error);
                }
                Err(error) if error.is_lasting() => {
                    tracing::warn!(
                        error = &error as &dyn Error,
                        "the last backup cannot be read; copying everything again"
                    );
                    writer.lost = 1;
                }
                Err(error) => return Err(error),
            }
        }
        writer.check().await?;
        Ok(writer)
    }

    /// Reuses the snapshot's segments that are a prefix of the log's. If any has diverged, the
    /// snapshot may hold records that the log has lost, and is kept as a branch.
    async fn resume(
        &mut self,
        newest: BackupSnapshot,
        extents: &[SegmentExtent],
    ) -> Result<(), RepositoryError> {
        let key = self.repository.current_key().map(|key| key.id.clone());
        let mut has_diverged = false;
        for file in &newest.files {
            let number = file.name.split('-').next();
            let is_it = |extent: &&SegmentExtent| extent.file_name().split('-').next() == number;
            match extents.iter().find(is_it) {
                Some(extent) if extent.file_name() > file.name => {} // it was compacted
                Some(extent) if self.continues(extent, file).await? => {
                    self.copied
                        .extend((newest.head.key == key).then(|| file.clone()));
                }
                Some(_) | None => has_diverged = true,
            }
        }
        self.branches.clone_from(&newest.head.branches);
        // A snapshot in a shared folder may come from a clone of this node.
        if has_diverged && !newest.head.is_shared {
            tracing::warn!(
                snapshot = newest.name,
                "the log has diverged from its last backup; keeping that backup for restores"
            );
            self.branches.push(LogBranch {
                snapshot: newest.name.clone(),
                since_ms: self.setup.clock.wall_ms(),
            });
            self.branches
                .drain(..self.branches.len().saturating_sub(BRANCHES_MAX));
        }
        self.newest = Some(newest);
        Ok(())
    }

    /// Whether a segment extends its backed-up copy. Comparing the last piece is enough, since a
    /// segment differs everywhere after the point where it diverged.
    async fn continues(
        &self,
        extent: &SegmentExtent,
        file: &SnapshotFile,
    ) -> Result<bool, RepositoryError> {
        let Some(last) = file.pieces.last() else {
            return Ok(true);
        };
        if extent.file_name() != file.name || extent.bytes() < file.bytes() {
            return Ok(false);
        }
        let (_, bytes) = self
            .read(extent, file.bytes() - last.bytes, last.bytes)
            .await?;
        Ok(last.is(&bytes, self.repository.key(last.key_id(), &last.name)?))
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
        self.is_due |= found.is_shared || found.has_newcomer;
        Ok(())
    }

    /// Returns the interval between checks that the backup's objects are still intact.
    pub(super) fn check_every(&self) -> Duration {
        self.inventory.check_every()
    }

    /// How many objects of the newest backup are known to be missing or damaged.
    pub(super) fn lost(&self) -> usize {
        self.lost
    }

    /// Whether another process has lately made backups as this node.
    pub(super) fn is_shared(&self) -> bool {
        self.setup.clock.monotonic() < self.shared_until
    }

    /// Forces the next backup to write a snapshot even if nothing has changed.
    pub(super) fn insist(&mut self) {
        self.is_due = true;
    }

    /// Makes one backup, merging small pieces if `merges` is set. Returns the size of the log and
    /// the bytes uploaded.
    pub(super) async fn back_up(
        &mut self,
        contents: NodeContents,
        merges: bool,
    ) -> Result<(u64, u64), RepositoryError> {
        let mut files = Vec::with_capacity(contents.extents.len());
        let mut bytes_copied = 0;
        for extent in &contents.extents {
            let name = extent.file_name();
            let earlier = self.copied.iter().find(|file| file.name == name);
            let mut file = SnapshotFile::kept(earlier, &name, extent.bytes(), extent.is_sealed());
            if merges {
                file.drop_small_pieces();
            }
            bytes_copied += self.complete(&mut file, extent).await?;
            files.push(file);
        }
        let mut snapshot = self.draft(contents, files);
        let bytes = snapshot.bytes();
        let is_the_same = |newest: &BackupSnapshot| {
            (&newest.files, &newest.control) == (&snapshot.files, &snapshot.control)
                && newest.head.branches == snapshot.head.branches
                && newest.head.is_shared == snapshot.head.is_shared
        };
        if self.is_due || self.lost > 0 || !self.newest.as_ref().is_some_and(is_the_same) {
            self.inventory.note_own(&snapshot.name);
            let stored = &mut self.inventory.stored;
            self.repository
                .put_snapshot(&self.setup.node, &mut snapshot, stored)
                .await?;
            self.copied.clone_from(&snapshot.files);
            self.newest = Some(snapshot);
            self.is_due = false;
            self.lost = 0;
        }
        Ok((bytes, bytes_copied))
    }

    /// Builds the next snapshot, without storing it.
    fn draft(&mut self, contents: NodeContents, files: Vec<SnapshotFile>) -> BackupSnapshot {
        let now_ms = contents.taken_at_ms;
        let lasts_ms = kept_for_ms(self.setup.keep_days);
        self.branches
            .retain(|branch| now_ms.saturating_sub(branch.since_ms) < lasts_ms);
        // Without a control state, reuse the last one, or a restore would lose the access keys.
        let (cluster, commands, control) = match (contents.control, &self.newest) {
            (Some((cluster, commands, control)), _) => (Some(cluster), commands, control),
            (None, Some(BackupSnapshot { head, control, .. })) => {
                (head.cluster.clone(), head.commands, control.clone())
            }
            (None, None) => (None, 0, ControlCopy::default()),
        };
        // The newest snapshot has the greatest name, also after the clock was set back.
        let after_ms = self.inventory.last_name().and_then(|name| taken_at(name));
        let name_ms = now_ms.max(after_ms.map_or(0, |ms| ms.saturating_add(1)));
        BackupSnapshot {
            name: format!("{name_ms:015}.json"),
            head: SnapshotHead {
                node: self.setup.node.clone(),
                cluster,
                taken_at_ms: now_ms,
                records: contents.records,
                commands,
                key: self.repository.current_key().map(|key| key.id.clone()),
                branches: self.branches.clone(),
                is_shared: self.is_shared(),
            },
            files,
            control,
            ..BackupSnapshot::default()
        }
    }

    /// Uploads a segment's lost pieces and its new data. A lost piece gets the same bytes and name
    /// again, which also repairs older snapshots. Returns the bytes uploaded.
    async fn complete(
        &mut self,
        file: &mut SnapshotFile,
        extent: &SegmentExtent,
    ) -> Result<u64, RepositoryError> {
        let mut uploaded = 0;
        let mut from = 0;
        for piece in &mut file.pieces {
            if !self.inventory.stored.contains(&piece.name) {
                *piece = self.copy(extent, from, piece.bytes, &mut uploaded).await?;
            }
            from += piece.bytes;
        }
        while from < extent.bytes() {
            let piece = self
                .copy(extent, from, PIECE_BYTES_MAX, &mut uploaded)
                .await?;
            from += piece.bytes;
            file.pieces.push(piece);
        }
        Ok(uploaded)
    }

    /// Uploads one piece of a segment, unless the repository already has it.
    async fn copy(
        &mut self,
        extent: &SegmentExtent,
        from: u32,
        length: u32,
        uploaded: &mut u64,
    ) -> Result<SnapshotPiece, RepositoryError> {
        let began = self.setup.clock.monotonic();
        let (piece, bytes) = self.read(extent, from, length).await?;
        if !self.inventory.stored.contains(&piece.name) {
            self.repository
                .put_piece(&self.setup.node, &piece, bytes)
                .await?;
            self.inventory.stored.insert(piece.name.clone());
            *uploaded += u64::from(piece.bytes);
        }
        let took = self.setup.clock.monotonic().saturating_sub(began);
        tokio::time::sleep(BackgroundWork::Backup.rest_after(took)).await;
        Ok(piece)
    }

    async fn read(
        &self,
        extent: &SegmentExtent,
        from: u32,
        length: u32,
    ) -> Result<(SnapshotPiece, Vec<u8>), RepositoryError> {
        let unreadable = |what: String| RepositoryError::Damaged {
            name: extent.file_name(),
            what,
        };
        let key = self.repository.current_key().cloned();
        let extent = extent.clone();
        let read = self.setup.pool.run(move |_| {
            let bytes = extent.read(from, length)?;
            let piece = SnapshotPiece::of(&extent.file_name(), from, &bytes, key.as_ref());
            Ok::<_, storage::log::FrameReadError>((piece, bytes))
        });
        let read = read.await.map_err(|error| unreadable(error.to_string()))?;
        read.map_err(|error| unreadable(error.to_string()))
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
        let clean: &[SnapshotFile] = if is_own { &self.copied } else { &[] };
        let place = (&self.repository, node);
        let mut erasure = BackupErasure::new(place, erased, clean, &self.setup.pool);
        erasure.rewrite(&taken).await?;
        let left = self.repository.list(&snapshots(node)).await?;
        sweep(&self.repository, node, &left).await
    }

    /// Removes expired snapshots, and the objects that no remaining snapshot names.
    pub(super) async fn tidy(&mut self, now_ms: u64) -> Result<(), RepositoryError> {
        // Only the newest snapshot's objects are sure to survive the sweep.
        let newest = self.newest.iter().flat_map(BackupSnapshot::objects);
        let newest = newest.filter(|piece| self.inventory.stored.contains(&piece.name));
        self.inventory.stored = newest.map(|piece| piece.name.clone()).collect();
        let node = &self.setup.node;
        let names = self.repository.list(&snapshots(node)).await?;
        let mut kept = kept(&names, now_ms, self.setup.keep_days);
        kept.extend(self.branches.iter().map(|branch| branch.snapshot.clone()));
        let (kept, expired): (Vec<_>, Vec<_>) =
            names.into_iter().partition(|name| kept.contains(name));
        self.repository.remove(&snapshots(node), expired).await?;
        sweep(&self.repository, node, &kept).await
    }
}
