//! The snapshot of one node's log in a repository, and the choice of the parts that are still to be
//! copied.
//!
//! This module copies nothing itself.

use ::cluster::control::TimedRuling;
use blake3::Hash;
use serde::{Deserialize, Serialize};

/// The version of the format.
pub(crate) const FORMAT: u16 = 1;
/// The most bytes of one object, and its usual size: 1 MiB. In a folder each object costs one sync
/// beside those of the log, and larger ones would delay writes noticeably.
pub(crate) const PIECE_BYTES_MAX: u32 = 1 << 20;
/// A sealed segment may have this many pieces more than necessary. Beyond that it is copied again,
/// in fewer pieces.
const SMALL_PIECES_MAX: usize = 8;

/// One backup: a JSON object under `NODE/snapshots/`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupSnapshot {
    pub(crate) format: u16,
    /// The node's name.
    pub(crate) node: String,
    /// When the backup began: it has every record that the node had acknowledged by then.
    pub(crate) taken_at_ms: u64,
    /// How many records the node had then, erased ones not counted.
    pub(crate) records: u64,
    /// The hash of this snapshot's JSON with an empty `root`: 64 hex digits.
    pub(crate) root: String,
    /// The segments, in the order of the log.
    pub(crate) files: Vec<SnapshotFile>,
    /// The rulings on curators and tiers.
    pub(crate) rulings: Vec<TimedRuling>,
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
    /// Its name: the name of the segment, the offset there, and the first digits of the hash.
    pub(crate) name: String,
    pub(crate) bytes: u32,
    /// BLAKE3 of the bytes, 64 hex digits.
    pub(crate) blake3: String,
}

impl BackupSnapshot {
    /// The hash that `root` must have.
    pub(crate) fn computed_root(&self) -> String {
        let rest = Self {
            root: String::new(),
            ..self.clone()
        };
        blake3::hash(&rest.written()).to_string()
    }

    /// Its JSON text.
    pub(crate) fn written(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_else(|_| unreachable!("all its keys are texts"))
    }

    /// Parses and checks a snapshot; the error says what is wrong.
    pub(crate) fn read(text: &[u8]) -> Result<Self, String> {
        let snapshot: Self = serde_json::from_slice(text).map_err(|error| error.to_string())?;
        if snapshot.computed_root() != snapshot.root {
            return Err("its root does not match its content".to_owned());
        }
        match snapshot.files.iter().find(|file| !file.is_segment()) {
            Some(file) => Err(format!("{:?} is no segment", file.name)),
            None => Ok(snapshot),
        }
    }

    /// How many bytes of log it holds.
    pub(crate) fn bytes(&self) -> u64 {
        self.files.iter().map(|file| u64::from(file.bytes())).sum()
    }

    /// The part of a segment that was copied already.
    pub(crate) fn file(&self, name: &str) -> Option<&SnapshotFile> {
        self.files.iter().find(|file| file.name == name)
    }
}

impl SnapshotFile {
    /// Whether its name is that of a log segment: restored data is written under this name, so no
    /// other name may pass.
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
        self.pieces.iter().map(|piece| piece.bytes).sum()
    }

    /// The pieces of an earlier backup that still serve for a segment of `bytes` bytes: all of
    /// them, or none if the segment is sealed and in too many pieces.
    pub(crate) fn kept(earlier: Option<&Self>, name: &str, bytes: u32, is_sealed: bool) -> Self {
        let whole = usize::try_from(bytes.div_ceil(PIECE_BYTES_MAX)).unwrap_or(usize::MAX);
        let is_in_crumbs =
            |file: &&Self| is_sealed && file.pieces.len() > whole.saturating_add(SMALL_PIECES_MAX);
        // A copy that is longer than the segment belongs to another one.
        let kept = earlier.filter(|file| file.bytes() <= bytes && !is_in_crumbs(file));
        kept.cloned().unwrap_or_else(|| Self {
            name: name.to_owned(),
            pieces: Vec::new(),
        })
    }
}

impl SnapshotPiece {
    /// The piece of a segment that begins at `from`.
    pub(crate) fn of(file: &str, from: u32, bytes: &[u8]) -> Self {
        let hash = blake3::hash(bytes).to_string();
        let stem = file.trim_end_matches(".log");
        let short: String = hash.chars().take(16).collect();
        Self {
            name: format!("{stem}-{from:010}-{short}"),
            bytes: u32::try_from(bytes.len()).unwrap_or(u32::MAX),
            blake3: hash,
        }
    }

    /// Whether these are its bytes.
    pub(crate) fn is(&self, bytes: &[u8]) -> bool {
        let hash = Hash::from_hex(&self.blake3);
        usize::try_from(self.bytes) == Ok(bytes.len())
            && hash.is_ok_and(|hash| hash == blake3::hash(bytes))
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
        let kept = |pieces: &[u32], bytes, sealed| {
            SnapshotFile::kept(Some(&file(pieces)), "1", bytes, sealed).bytes()
        };
        assert_eq!(kept(&[100, 20], 500, false), 120);
        assert_eq!(kept(&[100, 20], 500, true), 120);
        assert_eq!(kept(&[10; 40], 500, false), 400);
        assert_eq!(kept(&[10; 40], 500, true), 0);
        assert_eq!(kept(&[600], 500, true), 0, "that was another segment");
        assert_eq!(SnapshotFile::kept(None, "1", 500, true).bytes(), 0);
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
    fn a_change_of_any_byte_of_a_snapshot_is_detected() {
        let file = SnapshotFile {
            name: "0000000001-0000.log".to_owned(),
            pieces: vec![SnapshotPiece::of("0000000001-0000.log", 0, b"abc")],
        };
        let node = "3b6a27bcceb6a42d".to_owned();
        let root = String::new();
        let files = vec![file];
        let mut snapshot = BackupSnapshot {
            format: FORMAT,
            node,
            taken_at_ms: 7,
            records: 12,
            root,
            files,
            rulings: Vec::new(),
        };
        snapshot.root = snapshot.computed_root();
        let text = snapshot.written();
        assert_eq!(BackupSnapshot::read(&text), Ok(snapshot));
        for place in 0..text.len() {
            let mut text = text.clone();
            text[place] ^= 1;
            assert!(
                BackupSnapshot::read(&text).is_err(),
                "{}",
                String::from_utf8_lossy(&text)
            );
        }
    }

    #[test]
    fn a_piece_accepts_only_its_own_bytes() {
        let piece = SnapshotPiece::of("0000000001-0000.log", 64, b"abc");
        assert!(piece.name.starts_with("0000000001-0000-0000000064-") && piece.is(b"abc"));
        assert!(!piece.is(b"abd") && !piece.is(b"ab"));
    }
}
