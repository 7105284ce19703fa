//! Tracks which of a node's objects are really in the repository. Something else, such as a
//! bucket's expiry rule, may delete or change them.
//!
//! A check lists the folder, and reads back a few objects: each one once, and again when the store
//! says that it has changed. It repairs nothing.

use super::repository::{RepositoryIndex, pieces, snapshots};
use super::rescue::is_branch;
use super::{BackupPin, BackupRepository, BackupSnapshot, RepositoryError};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Interval between checks that the backup's objects still exist. It is multiplied by the number of
/// pages in the object listing, to keep the daily cost constant.
const CHECK_EVERY: Duration = Duration::from_secs(10);
/// Maximum interval between checks that the backup's objects are still intact.
const CHECK_EVERY_MAX: Duration = Duration::from_secs(600);
/// How many objects a store lists in one response.
const PAGE_OBJECTS: usize = 1_000;
/// Maximum number of objects that one integrity check of a backup downloads.
const READ_OBJECTS_MAX: usize = 64;
/// An integrity check of a backup stops downloading objects after this many bytes.
const READ_BYTES_MAX: u64 = 4 << 20;

/// A node's knowledge of its own objects in the repository.
#[derive(Debug, Default)]
pub(super) struct BackupInventory {
    /// The objects under `pieces/` that need not be written again.
    pub(super) stored: BTreeSet<String>,
    /// The objects that were read back intact, with the version that they had then.
    read_back: BTreeMap<String, Option<String>>,
    /// The highest snapshot name at the last check; `None` before the first check.
    seen_until: Option<String>,
    /// The snapshots that this process has written since the last check.
    written: BTreeSet<String>,
    /// The nodes that had folders at the last check.
    nodes: Vec<String>,
}

/// The result of checking a node's newest backup against the objects in the repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct InventoryCheck {
    /// How many objects of the newest backup are missing or damaged.
    pub(super) lost: usize,
    /// Whether another process has written a snapshot as this node.
    pub(super) is_shared: bool,
    /// Whether another node has started backing up to this repository.
    pub(super) has_newcomer: bool,
    /// The time of the cluster's first pin that no snapshot of this node follows.
    pub(super) pinned_after_ms: Option<u64>,
}

impl BackupInventory {
    /// Returns the interval between checks that the backup's objects are still intact.
    pub(super) fn check_every(&self) -> Duration {
        let pages = u32::try_from(self.stored.len() / PAGE_OBJECTS + 1).unwrap_or(u32::MAX);
        CHECK_EVERY.saturating_mul(pages).min(CHECK_EVERY_MAX)
    }

    /// Returns the highest snapshot name seen or written so far.
    pub(super) fn last_name(&self) -> Option<&String> {
        self.seen_until.as_ref().max(self.written.last())
    }

    /// Marks a snapshot as this process's own. Call it before writing, since a write that reports
    /// failure may still have succeeded.
    pub(super) fn note_own(&mut self, name: &str) {
        self.written.insert(name.to_owned());
    }

    /// Compares the node's folder with its newest backup.
    pub(super) async fn check(
        &mut self,
        repository: &BackupRepository,
        node: &str,
        newest: Option<&BackupSnapshot>,
    ) -> Result<InventoryCheck, RepositoryError> {
        let mut lost = self.check_objects(repository, node, newest).await?;
        let names = repository.list(&snapshots(node)).await?;
        if let Some(newest) = newest {
            let is_intact = match repository.root(node, &newest.name).await {
                Ok(root) => root.head == newest.head && root.note == newest.note,
                Err(error) if error.is_lasting() => false,
                Err(error) => return Err(error),
            };
            lost += usize::from(!is_intact);
        }
        let RepositoryIndex { nodes, pins } = repository.index().await?;
        let is_waiting = |pin: &&BackupPin| {
            newest.is_some_and(|it| {
                it.head.cluster.as_ref() == Some(&pin.cluster) && it.head.taken_at_ms <= pin.at_ms
            })
        };
        let is_foreign = |name: &String| {
            let is_new = self.seen_until.as_ref().is_some_and(|seen| name > seen);
            is_new && !is_branch(name) && !self.written.contains(name)
        };
        let is_newcomer = |other: &String| other != node && !self.nodes.contains(other);
        let found = InventoryCheck {
            lost,
            is_shared: names.iter().any(is_foreign),
            has_newcomer: nodes.iter().any(is_newcomer),
            pinned_after_ms: pins.iter().find(is_waiting).map(|pin| pin.at_ms),
        };
        let last = names.last().max(self.last_name()).cloned();
        self.seen_until = Some(last.unwrap_or_default());
        self.written.clear();
        self.nodes = nodes;
        Ok(found)
    }

    /// Refreshes the set of stored objects. Returns how many objects of the newest backup are
    /// missing or damaged.
    async fn check_objects(
        &mut self,
        repository: &BackupRepository,
        node: &str,
        newest: Option<&BackupSnapshot>,
    ) -> Result<usize, RepositoryError> {
        let listed = repository.objects(&pieces(node)).await?;
        let needed = || newest.into_iter().flat_map(BackupSnapshot::objects);
        let mut stored = BTreeSet::new();
        let mut unread = Vec::new();
        for piece in needed() {
            let object = listed.get(&piece.name);
            if let Some(object) = object.filter(|object| object.size == piece.stored_bytes()) {
                stored.insert(piece.name.clone());
                if self.read_back.get(&piece.name) != Some(&object.e_tag) {
                    unread.push((piece, object.e_tag.clone()));
                }
            }
        }
        self.read_back.retain(|name, _| stored.contains(name));
        // Read changed objects first.
        unread.sort_by_key(|(piece, _)| !self.read_back.contains_key(&piece.name));
        let mut bytes = 0;
        for (piece, version) in unread.into_iter().take(READ_OBJECTS_MAX) {
            match repository.piece(node, piece).await {
                Ok(_) => drop(self.read_back.insert(piece.name.clone(), version)),
                Err(error) if error.is_lasting() => drop(stored.remove(&piece.name)),
                Err(error) => return Err(error),
            }
            bytes += piece.stored_bytes();
            if bytes >= READ_BYTES_MAX {
                break;
            }
        }
        let lost = needed().filter(|piece| !stored.contains(&piece.name));
        let lost: BTreeSet<_> = lost.map(|piece| &piece.name).collect();
        // Objects uploaded by an interrupted backup need not be written again.
        let earlier = std::mem::replace(&mut self.stored, stored).into_iter();
        let earlier = earlier.filter(|name| listed.contains_key(name) && !lost.contains(name));
        self.stored.extend(earlier);
        Ok(lost.len())
    }
}
