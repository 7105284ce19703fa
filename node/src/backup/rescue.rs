//! Keeps the records that would leave a backup when it replaces its copy of a segment.
//!
//! A segment loses records by damage, by a disk that went back in time, or by the compaction of a
//! partition that has moved away. Before the earlier copy is given up, the frames that only it has
//! go into a **branch**: a small log of its own, which every snapshot names and every restore
//! merges. A branch expires like a snapshot, except for the records that the node should have and
//! still lacks. Those move on to the next branch, until an operator accepts their loss. Erased
//! records are never kept.

use super::copier::SegmentCopier;
use super::retention::DAY_MS;
use super::snapshot::{LogBranch, SnapshotHead};
use super::{BackupSnapshot, RepositoryError, SnapshotFile};
use model::{RecordId, Stamp};
use proto::HomeSet;
use std::collections::BTreeSet;
use std::error::Error;
use std::fmt::Debug;
use std::sync::Arc;
use storage::log::{CopyError, Frame, SegmentDraft, frames_in_copy};
use storage::store::{IdLookup, StoreReader};

/// The start of the name of a branch's snapshot. It sorts before all times, so no release takes the
/// branch for the newest snapshot.
const BRANCH_PREFIX: &str = "000000000000000-kept-";
/// A segment of a branch is closed once it has this many bytes.
const DRAFT_BYTES: usize = 16 << 20;

/// What a node has of a record.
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

/// Adds to the branches of one node.
#[derive(Debug)]
pub(super) struct RecordRescue<'w> {
    pub(super) copier: SegmentCopier<'w>,
    pub(super) holder: &'w Arc<dyn RecordHolder>,
    pub(super) branches: &'w mut Vec<LogBranch>,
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
        let holder = Arc::clone(self.holder);
        self.keep(former, move |bytes| {
            let mut present = BTreeSet::new();
            frames_in_copy(&successor, &mut |frame| present.extend(content(&frame)))?;
            select(bytes, |frame| {
                content(frame).is_some_and(|it| match it {
                    FrameContent::Tombstone(_) => !present.contains(&it),
                    FrameContent::Body(id) => {
                        !present.contains(&it) && holder.held(&id) != HeldRecord::Erased
                    }
                })
            })
        })
        .await
    }

    /// Gives up the branches that are older than `lasts_ms`, but keeps the `owed` records that the
    /// node lacks.
    pub(super) async fn expire(
        &mut self,
        lasts_ms: u64,
        owed: OwedRecords,
    ) -> Result<(), RepositoryError> {
        while let Some(oldest) = self.branches.first()
            && self.now_ms.saturating_sub(oldest.since_ms) >= lasts_ms
            && self.holder.is_ready()
        {
            let files = self.read(&oldest.snapshot).await?.unwrap_or_default().files;
            for file in &files {
                let holder = Arc::clone(self.holder);
                let is_lacking = move |frame: &Frame<'_>| owed.is_lacking(frame, holder.as_ref());
                self.keep(file, move |bytes| select(bytes, is_lacking))
                    .await?;
            }
            self.branches.remove(0);
        }
        Ok(())
    }

    /// Moves the records of branches under another key into a branch under the current one, so that
    /// the other key can be removed like after any key change.
    pub(super) async fn encrypt_anew(&mut self) -> Result<(), RepositoryError> {
        let key = self.copier.repository.current_key().map(|it| it.id.clone());
        for branch in self.branches.clone() {
            let found = self.read(&branch.snapshot).await?;
            if let Some(found) = found.filter(|found| found.head.key != key) {
                for file in &found.files {
                    self.replace(file, Arc::default()).await?;
                }
                self.branches.retain(|kept| *kept != branch);
            }
        }
        Ok(())
    }

    /// Downloads `file`, and adds the segments that `choose` makes of it to today's branch.
    async fn keep(
        &mut self,
        file: &SnapshotFile,
        choose: impl FnOnce(&[u8]) -> Result<Vec<SegmentDraft>, CopyError> + Send + 'static,
    ) -> Result<(), RepositoryError> {
        let SegmentCopier {
            repository, node, ..
        } = self.copier;
        let bytes = repository.segment(node, file).await?.bytes;
        let drafts = self.copier.pool.run(move |_| choose(&bytes)).await?;
        let drafts = drafts.map_err(|source| RepositoryError::Copy(file.name.clone(), source))?;
        if drafts.is_empty() {
            return Ok(());
        }
        let mut branch = self.open_branch().await?;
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
        tracing::info!(
            segment = file.name,
            "the backup keeps records that this segment no longer has"
        );
        Ok(())
    }

    /// Returns the branch that was begun within a day under the current key, or else a new one. It
    /// is read each time, since an erasure may have rewritten it.
    async fn open_branch(&self) -> Result<BackupSnapshot, RepositoryError> {
        let key = self.copier.repository.current_key().map(|it| it.id.clone());
        let is_open = |branch: &&LogBranch| {
            is_branch(&branch.snapshot) && self.now_ms.saturating_sub(branch.since_ms) < DAY_MS
        };
        if let Some(last) = self.branches.last().filter(is_open)
            && let Some(open) = self.read(&last.snapshot).await?
            && open.head.key == key
        {
            return Ok(open);
        }
        Ok(BackupSnapshot {
            name: format!(
                "{BRANCH_PREFIX}{:015}-{}.json",
                self.now_ms,
                self.branches.len()
            ),
            head: SnapshotHead {
                node: self.copier.node.to_owned(),
                taken_at_ms: self.now_ms,
                key,
                ..SnapshotHead::default()
            },
            ..BackupSnapshot::default()
        })
    }

    /// Reads a branch; `None` if it is lost.
    async fn read(&self, name: &str) -> Result<Option<BackupSnapshot>, RepositoryError> {
        match self
            .copier
            .repository
            .snapshot(self.copier.node, name)
            .await
        {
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
    /// Whether the frame has a record or a tombstone that the node should have, and lacks.
    fn is_lacking(self, frame: &Frame<'_>, holder: &dyn RecordHolder) -> bool {
        if let Frame::Erased { id, .. } = frame {
            return holder.held(id) != HeldRecord::Erased;
        }
        let Frame::Record(record) = frame else {
            return false;
        };
        self.homes.contains(record.home)
            && match holder.held(&record.id) {
                HeldRecord::Readable | HeldRecord::Erased => false,
                HeldRecord::Damaged => true,
                HeldRecord::Absent => Some(record.stamp) > self.given_up_until,
            }
    }
}

/// Makes segments of those intact frames in the copy `bytes` that are wanted.
fn select(
    bytes: &[u8],
    is_wanted: impl Fn(&Frame<'_>) -> bool,
) -> Result<Vec<SegmentDraft>, CopyError> {
    let mut drafts: Vec<SegmentDraft> = Vec::new();
    frames_in_copy(bytes, &mut |frame| {
        if !is_wanted(&frame) {
            return;
        }
        let open = drafts.pop_if(|draft| draft.length() < DRAFT_BYTES);
        let mut draft = open.unwrap_or_default();
        draft.push(&frame);
        drafts.push(draft);
    })?;
    Ok(drafts)
}

/// The store id in the segments of a node's branches.
fn store_id(node: &str) -> [u8; 16] {
    let hash = blake3::hash(node.as_bytes());
    hash.as_bytes().first_chunk().copied().unwrap_or_default()
}
