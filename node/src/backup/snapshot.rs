//! The contents of a node's backup, and which parts the next backup reuses.
//!
//! This module copies nothing. [`super::layout`] says how a snapshot is stored.

use super::key::{self, BackupKey};
use super::note::SnapshotNote;
use ::cluster::control::{ControlState, TimedRuling};
use model::Stamp;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU8;

/// The maximum and usual size of a segment's piece: 1 MiB. In a folder each object costs a sync
/// that competes with the log's, and larger objects would delay writes noticeably.
pub(crate) const PIECE_BYTES_MAX: u32 = 1 << 20;
/// A sealed segment may have this many pieces more than necessary. Beyond that it is copied again,
/// in fewer pieces.
const SURPLUS_PIECES_MAX: usize = 8;
/// Pieces below this size are candidates for merging.
const SMALL_PIECE_BYTES: u32 = 32 << 10;
/// Maximum number of small pieces at the end of a segment before the periodic cleanup merges them.
const SMALL_PIECES_MAX: usize = 32;

/// One backup of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BackupSnapshot {
    /// The name of the snapshot's object under `NODE/snapshots/`.
    pub(crate) name: String,
    /// Whether the snapshot is in format 1, which stores no control state except rulings.
    pub(crate) is_format_1: bool,
    pub(crate) head: SnapshotHead,
    /// The segments, in the order of the log.
    pub(crate) files: Vec<SnapshotFile>,
    pub(crate) control: ControlCopy,
    /// `None` if an earlier release wrote the snapshot, or the node had no control state.
    pub(crate) note: Option<SnapshotNote>,
    /// The list objects of the snapshot's Merkle tree; empty until it is stored.
    pub(crate) lists: Vec<SnapshotPiece>,
}

/// The part of a snapshot that can be read without a key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotHead {
    /// The name of the node that was backed up.
    pub(crate) node: String,
    /// The id of the node's cluster, if known.
    pub(crate) cluster: Option<String>,
    /// When the backup began: it has every record that the node had acknowledged by then.
    pub(crate) taken_at_ms: u64,
    /// The node's record count at backup time, excluding erased records.
    pub(crate) records: u64,
    /// How many commands the control plane had applied: of two snapshots of a cluster, the one with
    /// more has the later [`ControlCopy`].
    pub(crate) commands: u64,
    /// The id of the encryption key; `None` if the snapshot is not encrypted.
    pub(crate) key: Option<String>,
    /// Further snapshots of this node, with records that its log may lack. The oldest is first.
    pub(crate) branches: Vec<LogBranch>,
    /// Whether two processes made backups as this node, so that this snapshot may be from either.
    pub(crate) is_shared: bool,
}

/// A snapshot with records that have left the node's log; see [`super::rescue`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LogBranch {
    /// The name of the snapshot.
    pub(crate) snapshot: String,
    /// When the node began to keep the snapshot as a branch.
    pub(crate) since_ms: u64,
}

/// The control state that a restored cluster starts with, and the cluster's ancestry.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ControlCopy {
    /// Members and settings; `None` if the node had no control state, or its release copied none.
    pub(crate) cluster: Option<ClusterCopy>,
    /// The rulings on curators, tiers, agents and lenses.
    pub(crate) rulings: Vec<TimedRuling>,
    /// All control-plane entries, such as access keys, by name.
    pub(crate) entries: BTreeMap<String, Vec<u8>>,
    /// The clusters that this one was restored from, the oldest first.
    pub(crate) ancestors: Vec<Ancestor>,
}

/// The nodes and the settings of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ClusterCopy {
    pub(crate) members: BTreeSet<String>,
    pub(crate) removed: BTreeSet<String>,
    pub(crate) replication_factor: NonZeroU8,
}

/// A cluster that another one was restored from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Ancestor {
    /// The ancestor's cluster id, if its backups named it.
    pub(crate) cluster: Option<String>,
    /// The nodes whose backups were restored.
    pub(crate) nodes: BTreeSet<String>,
    /// The start time of the ancestor's newest backup at the restore. A later backup shows that the
    /// ancestor kept running.
    pub(crate) taken_at_ms: u64,
}

/// A segment: its pieces in order make up the file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotFile {
    /// The name of the file in the log's folder.
    pub(crate) name: String,
    pub(crate) pieces: Vec<SnapshotPiece>,
}

/// An object under `NODE/pieces/`, which never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotPiece {
    /// The object name: a stem for the segment or list, then the first digits of the hash. An
    /// encrypted piece's name ends in a dot and the key id.
    pub(crate) name: String,
    /// The length of the unencrypted content.
    pub(crate) bytes: u32,
    /// BLAKE3 of its content, keyed if it is encrypted: 64 hex digits.
    pub(crate) blake3: String,
}

impl BackupSnapshot {
    /// Returns the size of the log in this snapshot, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        self.files.iter().map(|file| u64::from(file.bytes())).sum()
    }

    /// Iterates over the pieces of all log segments in this backup snapshot.
    pub(crate) fn pieces(&self) -> impl Iterator<Item = &SnapshotPiece> {
        self.files.iter().flat_map(|file| &file.pieces)
    }

    /// All objects under `NODE/pieces/` that a restore reads.
    pub(crate) fn objects(&self) -> impl Iterator<Item = &SnapshotPiece> {
        self.lists.iter().chain(self.pieces())
    }
}

impl ControlCopy {
    /// Copies the parts of a control state that a backup stores.
    pub(super) fn of(state: &ControlState, ancestors: &[Ancestor]) -> Self {
        let cluster = state.members().zip(state.settings());
        let entries = state.entries("");
        Self {
            cluster: cluster.map(|(members, settings)| ClusterCopy {
                members: members.keys().map(ToString::to_string).collect(),
                removed: state.removed().map(|node| node.to_string()).collect(),
                replication_factor: settings.replication_factor,
            }),
            rulings: state.rulings(Stamp::MAX).to_vec(),
            entries: entries
                .map(|(name, value)| (name.to_owned(), value.to_vec()))
                .collect(),
            ancestors: ancestors.to_vec(),
        }
    }
}

impl SnapshotFile {
    pub(super) fn empty(name: String) -> Self {
        let pieces = Vec::new();
        Self { name, pieces }
    }

    /// Whether the name is a valid log segment name. A restore writes to this name, so any other
    /// must be rejected.
    pub(crate) fn is_segment(&self) -> bool {
        let stem = self.name.strip_suffix(".log");
        stem.is_some_and(|stem| {
            !stem.is_empty()
                && stem
                    .bytes()
                    .all(|byte| byte.is_ascii_digit() || byte == b'-')
        })
    }

    pub(crate) fn bytes(&self) -> u32 {
        let bytes = self.pieces.iter().map(|piece| piece.bytes);
        bytes.fold(0, u32::saturating_add)
    }

    /// How many of the first pieces keep their bounds when the segment has grown to `bytes`. The
    /// others are merged: all pieces of a sealed segment that is too fragmented, and with `merges`
    /// a long run of small pieces at the end.
    pub(super) fn reused_pieces(&self, bytes: u32, is_sealed: bool, merges: bool) -> usize {
        let whole = usize::try_from(bytes.div_ceil(PIECE_BYTES_MAX)).unwrap_or(usize::MAX);
        let last_first = self.pieces.iter().rev();
        let small = last_first.take_while(|piece| piece.bytes < SMALL_PIECE_BYTES);
        let small = small.count();
        if is_sealed && self.pieces.len() > whole.saturating_add(SURPLUS_PIECES_MAX) {
            0
        } else if merges && small > SMALL_PIECES_MAX {
            self.pieces.len() - small
        } else {
            self.pieces.len()
        }
    }
}

impl SnapshotPiece {
    /// Describes the piece of segment `file` that starts at offset `from`.
    pub(super) fn of(file: &str, from: u32, bytes: &[u8], key: Option<&BackupKey>) -> Self {
        let stem = file.trim_end_matches(".log");
        Self::named(&format!("{stem}-{from:010}"), bytes, key)
    }

    /// Describes an object with this content, named by `stem` and the content's hash.
    pub(super) fn named(stem: &str, bytes: &[u8], key: Option<&BackupKey>) -> Self {
        let hash = key::hash(bytes, key).to_string();
        let short: String = hash.chars().take(16).collect();
        let ending = key.map(|key| format!(".{}", key.id)).unwrap_or_default();
        Self {
            name: format!("{stem}-{short}{ending}"),
            bytes: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
            blake3: hash,
        }
    }

    /// Returns the id of the piece's encryption key, or `None` if it is not encrypted.
    pub(super) fn key_id(&self) -> Option<&str> {
        Some(self.name.split_once('.')?.1)
    }

    /// Returns the size of the stored object, including any encryption tag.
    pub(super) fn stored_bytes(&self) -> u64 {
        u64::from(self.bytes) + self.key_id().map_or(0, |_| key::TAG_BYTES)
    }

    /// Whether `bytes` match the piece's length and hash. `key` must be the piece's key.
    pub(super) fn is(&self, bytes: &[u8], key: Option<&BackupKey>) -> bool {
        let hash = blake3::Hash::from_hex(&self.blake3);
        usize::try_from(self.bytes) == Ok(bytes.len())
            && hash.is_ok_and(|hash| hash == key::hash(bytes, key))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(pieces: &[u32]) -> SnapshotFile {
        let piece = |bytes: &u32| SnapshotPiece {
            name: String::new(),
            bytes: *bytes,
            blake3: String::new(),
        };
        SnapshotFile {
            name: "1".to_owned(),
            pieces: pieces.iter().map(piece).collect(),
        }
    }

    #[test]
    fn pieces_are_reused_unless_a_sealed_segment_has_too_many() {
        let reused = |pieces: &[u32], sealed| file(pieces).reused_pieces(500, sealed, false);
        assert_eq!(reused(&[100, 20], false), 2);
        assert_eq!(reused(&[100, 20], true), 2);
        assert_eq!(reused(&[10; 40], false), 40);
        assert_eq!(reused(&[10; 40], true), 0);
    }

    #[test]
    fn only_a_long_run_of_small_pieces_at_the_end_is_merged() {
        let left = |small: usize| {
            let file = file(&[vec![10, SMALL_PIECE_BYTES], vec![10; small]].concat());
            file.reused_pieces(file.bytes(), false, true)
        };
        assert_eq!(left(SMALL_PIECES_MAX), 2 + SMALL_PIECES_MAX);
        assert_eq!(left(SMALL_PIECES_MAX + 1), 2);
    }

    #[test]
    fn only_segment_names_are_accepted_for_restored_files() {
        let is_segment = |name: &str| {
            SnapshotFile {
                name: name.to_owned(),
                pieces: Vec::new(),
            }
            .is_segment()
        };
        assert!(is_segment("0000000001-0000.log"));
        assert!(
            !["../1.log", "/etc/1.log", ".log", "MANIFEST", ""]
                .into_iter()
                .any(is_segment)
        );
    }

    #[test]
    fn a_piece_accepts_only_its_own_bytes() {
        let piece = SnapshotPiece::of("0000000001-0000.log", 64, b"abc", None);
        assert!(piece.name.starts_with("0000000001-0000-0000000064-") && piece.is(b"abc", None));
        assert!(!piece.is(b"abd", None) && !piece.is(b"ab", None));
    }
}
