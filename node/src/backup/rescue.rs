//! Keeps the records that would leave a backup when it replaces its copy of a segment.
//!
//! A segment loses records by damage, by a disk that went back in time, or by the compaction of a
//! partition that has moved away. Before the earlier copy is given up, the frames that only it has
//! go into a **branch**: a small log of its own, which every snapshot names and every restore
//! merges. A branch expires like a snapshot, except for the records that the node has **lost**: it
//! should have had them, and lacks them. Those move on from branch to branch until they are back or
//! an operator accepts their loss, even if their partition moves or the node is removed. Erased
//! records are never kept.

use super::copier::SegmentCopier;
use super::repository::snapshots;
use super::retention::DAY_MS;
use super::snapshot::{LogBranch, SnapshotHead};
use super::{BackupSnapshot, RepositoryError, SnapshotFile};
use model::{RecordId, Stamp};
use proto::HomeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fmt::Debug;
use std::sync::Arc;
use storage::log::{CopyError, Frame, RecordFrame, SegmentDraft, frames_in_copy};
use storage::store::{IdLookup, StoreReader};

/// The start of the name of a branch's snapshot. It sorts before all times, so no release takes the
/// branch for the newest snapshot.
const BRANCH_PREFIX: &str = "000000000000000-kept-";
/// The end of the name of a branch with lost records.
const LOST_SUFFIX: &str = "-lost.json";
/// A segment of a branch is closed once it has this many bytes.
const DRAFT_BYTES: usize = 16 << 20;

/// The state of a record on a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HeldRecord {
    Readable,
    Erased,
    /// The node's copy is damaged, or the node cannot tell now.
    Damaged,
    Absent,
}

/// Looks records up on the node that is backed up. Its calls block.
pub(super) trait RecordHolder: Debug + Send + Sync {
    fn held(&self, id: &RecordId) -> HeldRecord;

    /// False while the node cannot look records up, as during a rebuild of its index.
    fn is_ready(&self) -> bool;
}

impl RecordHolder for StoreReader {
    fn held(&self, id: &RecordId) -> HeldRecord {
        match self.get(id) {
            Ok(IdLookup::Found(_)) => HeldRecord::Readable,
            Ok(IdLookup::Erased(_)) => HeldRecord::Erased,
            Ok(IdLookup::Damaged(_)) | Err(_) => HeldRecord::Damaged,
            Ok(IdLookup::Absent) => HeldRecord::Absent,
        }
    }

    fn is_ready(&self) -> bool {
        self.homes().is_ok()
    }
}

/// The records that a node should have.
#[derive(Clone, Copy, Debug)]
pub(super) struct OwedRecords {
    pub(super) homes: HomeSet,
    /// An operator has accepted that records up to this stamp are lost.
    pub(super) given_up_until: Option<Stamp>,
}

/// Why a branch keeps its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum BranchKind {
    /// The node gave them up, for example with their partition.
    Left,
    Lost,
}

/// The new segments for each kind of branch.
type BranchDrafts = BTreeMap<BranchKind, Vec<SegmentDraft>>;

/// Adds to the branches of one node.
#[derive(Debug)]
pub(super) struct RecordRescue<'w> {
    pub(super) copier: SegmentCopier<'w>,
    pub(super) holder: &'w Arc<dyn RecordHolder>,
    pub(super) branches: &'w mut Vec<LogBranch>,
    pub(super) owed: OwedRecords,
    pub(super) now_ms: u64,
}

impl RecordRescue<'_> {
    /// Keeps the records and tombstones of the copy `former` that the bytes of its `successor`
    /// lack. The successor is empty if the segment is gone.
    pub(super) async fn replace(
        &mut self,
        former: &SnapshotFile,
        successor: Arc<Vec<u8>>,
    ) -> Result<(), RepositoryError> {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::BackupMirrorsTheLog) {
            return Ok(());
        }
        let (holder, owed) = (Arc::clone(self.holder), self.owed);
        self.keep(self.copier.node, former, move |bytes| {
            let mut present = BTreeSet::new();
            frames_in_copy(&successor, &mut |frame| present.extend(content(&frame)))?;
            select(bytes, |frame| {
                content(frame).filter(|it| !present.contains(it))?;
                owed.kind_of(frame, holder.as_ref())
            })
        })
        .await
    }

    /// Gives up the branches that are older than `lasts_ms`, but keeps the lost records.
    pub(super) async fn expire(&mut self, lasts_ms: u64) -> Result<(), RepositoryError> {
        while let Some(oldest) = self.branches.first().cloned()
            && self.now_ms.saturating_sub(oldest.since_ms) >= lasts_ms
            && self.holder.is_ready()
        {
            let is_lost = |kind: &BranchKind| *kind == BranchKind::Lost;
            (self.move_on(self.copier.node, &oldest.snapshot, is_lost)).await?;
            self.branches.remove(0);
        }
        Ok(())
    }

    /// Moves the records of branches under another key into branches under the current one, so that
    /// the other key can be removed like after any key change.
    pub(super) async fn encrypt_anew(&mut self) -> Result<(), RepositoryError> {
        let node = self.copier.node;
        let key = self.copier.repository.current_key().map(|it| it.id.clone());
        for branch in self.branches.clone() {
            let found = self.read(node, &branch.snapshot).await?;
            if found.is_some_and(|found| found.head.key != key) {
                self.move_on(node, &branch.snapshot, |_| true).await?;
                self.branches.retain(|kept| *kept != branch);
            }
        }
        Ok(())
    }

    /// Takes over the lost records in the backups of a removed node. Returns whether it has any.
    pub(super) async fn take_over(&mut self, removed: &str) -> Result<bool, RepositoryError> {
        let mut names = self.copier.repository.list(&snapshots(removed)).await?;
        names.retain(|name| BranchKind::of(name) == BranchKind::Lost);
        for name in &names {
            let is_lost = |kind: &BranchKind| *kind == BranchKind::Lost;
            self.move_on(removed, name, is_lost).await?;
        }
        Ok(!names.is_empty())
    }

    /// Copies the records of a branch of `node` into today's branches, if their kind `is_kept`.
    async fn move_on(
        &mut self,
        node: &str,
        name: &str,
        is_kept: fn(&BranchKind) -> bool,
    ) -> Result<(), RepositoryError> {
        // The next owner of a partition never received the records that were lost.
        let homes = match BranchKind::of(name) {
            BranchKind::Left => self.owed.homes,
            BranchKind::Lost => HomeSet::all(),
        };
        let owed = OwedRecords { homes, ..self.owed };
        for file in self.read(node, name).await?.unwrap_or_default().files {
            let holder = Arc::clone(self.holder);
            let kind =
                move |frame: &Frame<'_>| owed.kind_of(frame, holder.as_ref()).filter(is_kept);
            (self.keep(node, &file, move |bytes| select(bytes, kind))).await?;
        }
        Ok(())
    }

    /// Downloads a file of `node`, and adds the segments that `choose` makes of it to today's
    /// branches.
    async fn keep(
        &mut self,
        node: &str,
        file: &SnapshotFile,
        choose: impl FnOnce(&[u8]) -> Result<BranchDrafts, CopyError> + Send + 'static,
    ) -> Result<(), RepositoryError> {
        let bytes = self.copier.repository.segment(node, file).await?.bytes;
        let drafts = self.copier.pool.run(move |_| choose(&bytes)).await?;
        let drafts = drafts.map_err(|source| RepositoryError::Copy(file.name.clone(), source))?;
        for (kind, drafts) in drafts {
            self.extend_branch(kind, drafts).await?;
            tracing::info!(
                segment = file.name,
                ?kind,
                "the backup keeps records that the log no longer has"
            );
        }
        Ok(())
    }

    async fn extend_branch(
        &mut self,
        kind: BranchKind,
        drafts: Vec<SegmentDraft>,
    ) -> Result<(), RepositoryError> {
        let SegmentCopier {
            repository, node, ..
        } = self.copier;
        let mut branch = self.open_branch(kind).await?;
        for draft in drafts {
            let number = u32::try_from(branch.files.len() + 1).unwrap_or(u32::MAX);
            let (name, bytes) = draft.finish(store_id(node), number);
            let mut file = SnapshotFile::empty(name);
            self.copier.append(&mut file, &bytes).await?;
            branch.files.push(file);
        }
        let stored = &mut *self.copier.stored;
        repository.put_snapshot(node, &mut branch, stored).await?;
        if self.branches.iter().all(|it| it.snapshot != branch.name) {
            self.branches.push(LogBranch {
                snapshot: branch.name,
                since_ms: self.now_ms,
            });
        }
        Ok(())
    }

    /// Returns the branch of this kind that was begun within a day under the current key, or else a
    /// new one. It is read each time, since an erasure may have rewritten it.
    async fn open_branch(&self, kind: BranchKind) -> Result<BackupSnapshot, RepositoryError> {
        let key = self.copier.repository.current_key().map(|it| it.id.clone());
        let is_open = |branch: &&LogBranch| {
            is_branch(&branch.snapshot)
                && BranchKind::of(&branch.snapshot) == kind
                && self.now_ms.saturating_sub(branch.since_ms) < DAY_MS
        };
        if let Some(last) = self.branches.iter().rfind(is_open)
            && let Some(open) = self.read(self.copier.node, &last.snapshot).await?
            && open.head.key == key
        {
            return Ok(open);
        }
        let suffix = match kind {
            BranchKind::Left => ".json",
            BranchKind::Lost => LOST_SUFFIX,
        };
        let (now_ms, number) = (self.now_ms, self.branches.len());
        Ok(BackupSnapshot {
            name: format!("{BRANCH_PREFIX}{now_ms:015}-{number}{suffix}"),
            head: SnapshotHead {
                node: self.copier.node.to_owned(),
                taken_at_ms: now_ms,
                key,
                ..SnapshotHead::default()
            },
            ..BackupSnapshot::default()
        })
    }

    /// Reads a branch of `node`; `None` if it is damaged or gone.
    async fn read(
        &self,
        node: &str,
        name: &str,
    ) -> Result<Option<BackupSnapshot>, RepositoryError> {
        match self.copier.repository.snapshot(node, name).await {
            Ok(branch) => Ok(Some(branch)),
            Err(error) if error.is_lasting() => {
                let error = &error as &dyn Error;
                tracing::warn!(error, "the records that a backup kept cannot be read");
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }
}

impl BranchKind {
    fn of(name: &str) -> Self {
        match name.ends_with(LOST_SUFFIX) {
            true => Self::Lost,
            false => Self::Left,
        }
    }
}

/// Whether the snapshot with this name holds only kept records, and not a whole log.
pub(super) fn is_branch(name: &str) -> bool {
    name.starts_with(BRANCH_PREFIX)
}

/// The part of a record that a frame holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum FrameContent {
    Body(RecordId),
    Tombstone(RecordId),
}

fn content(frame: &Frame<'_>) -> Option<FrameContent> {
    if let Frame::Record(record) | Frame::Hint(record) = frame {
        Some(FrameContent::Body(record.id))
    } else if let Frame::Erased { id, .. } = frame {
        Some(FrameContent::Tombstone(*id))
    } else {
        None
    }
}

impl OwedRecords {
    /// The kind of branch for a frame that has left the log; `None` if it is not to be kept.
    fn kind_of(self, frame: &Frame<'_>, holder: &dyn RecordHolder) -> Option<BranchKind> {
        let is_lost = match content(frame)? {
            FrameContent::Tombstone(id) => holder.held(&id) != HeldRecord::Erased,
            FrameContent::Body(id) => {
                let held = Some(holder.held(&id)).filter(|it| *it != HeldRecord::Erased)?;
                matches!(frame, Frame::Record(record) if self.lacks(record, held))
            }
        };
        Some(match is_lost {
            true => BranchKind::Lost,
            false => BranchKind::Left,
        })
    }

    /// Whether the node should have this record, and what it has of it is not enough.
    fn lacks(self, record: &RecordFrame<'_>, held: HeldRecord) -> bool {
        self.homes.contains(record.home)
            && match held {
                HeldRecord::Readable | HeldRecord::Erased => false,
                HeldRecord::Damaged => true,
                HeldRecord::Absent => Some(record.stamp) > self.given_up_until,
            }
    }
}

/// Makes segments of those intact frames in the copy `bytes` that have a kind.
fn select(
    bytes: &[u8],
    kind_of: impl Fn(&Frame<'_>) -> Option<BranchKind>,
) -> Result<BranchDrafts, CopyError> {
    let mut all = BranchDrafts::new();
    frames_in_copy(bytes, &mut |frame| {
        if let Some(kind) = kind_of(&frame) {
            let drafts = all.entry(kind).or_default();
            let open = drafts.pop_if(|draft| draft.length() < DRAFT_BYTES);
            let mut draft = open.unwrap_or_default();
            draft.push(&frame);
            drafts.push(draft);
        }
    })?;
    Ok(all)
}

/// The store id in the segments of a node's branches.
fn store_id(node: &str) -> [u8; 16] {
    let hash = blake3::hash(node.as_bytes());
    hash.as_bytes().first_chunk().copied().unwrap_or_default()
}
