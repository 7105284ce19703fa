//! The metadata of the index: its store, its format, how far it reflects the log, and counts.
//!
//! These are the `m` entries. Each is written in the same batch as the entries that it describes.

use crate::index::IndexEngine;
use crate::index::entry::{FORMAT, IndexTable, position_bytes};
use crate::log::{ArchiveKind, LogPosition};
use model::set::SetKey;
use model::{Home, RecordId, Stamp};

/// The numbers of records, erased ids and hints in a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RecordCounts {
    /// Number of unerased records of each kind, in the order of [`ArchiveKind::ALL`].
    by_kind: [u64; ArchiveKind::ALL.len()],
    /// Number of erased ids.
    pub erased: u64,
    /// Number of hints: records kept until their partition's owners confirm them. They are not
    /// counted as this store's records.
    pub hints: u64,
}

impl RecordCounts {
    /// Total number of records, excluding erased ids and hints.
    pub fn records(&self) -> u64 {
        self.by_kind.iter().sum()
    }

    /// How many records of one kind there are.
    pub fn of(&self, kind: ArchiveKind) -> u64 {
        let counted = ArchiveKind::ALL.into_iter().zip(self.by_kind);
        counted
            .filter(|(counted, _)| *counted == kind)
            .map(|(_, count)| count)
            .sum()
    }

    /// The mutable counter for one kind of record.
    pub(crate) fn count(&mut self, kind: ArchiveKind) -> &mut u64 {
        let [
            assertion,
            vote,
            alias,
            retraction,
            source,
            epoch,
            gold_standard,
            outcome,
            opaque,
        ] = &mut self.by_kind;
        match kind {
            ArchiveKind::Assertion => assertion,
            ArchiveKind::Vote => vote,
            ArchiveKind::Alias => alias,
            ArchiveKind::Retraction => retraction,
            ArchiveKind::Source => source,
            ArchiveKind::Epoch => epoch,
            ArchiveKind::GoldStandard => gold_standard,
            ArchiveKind::Outcome => outcome,
            ArchiveKind::Opaque => opaque,
        }
    }
}

/// The index's position in the log, and its record counts: the 104-byte value of the `m` `state`
/// entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct IndexSummary {
    /// The log position up to which all ids can be looked up.
    pub(crate) ids: LogPosition,
    /// The log position up to which the postings and set elements are complete too.
    /// It is never after `ids`.
    pub(crate) postings: LogPosition,
    /// The record counts for the part of the log before the position `ids`.
    pub(crate) counts: RecordCounts,
}

impl IndexSummary {
    /// The summary of an empty index.
    pub(crate) const EMPTY: Self = Self {
        ids: LogPosition::START,
        postings: LogPosition::START,
        counts: RecordCounts {
            by_kind: [0; ArchiveKind::ALL.len()],
            erased: 0,
            hints: 0,
        },
    };

    /// The key of the metadata entry (`m` `state`) that holds the index's log position and record
    /// counts.
    pub(crate) fn key() -> Vec<u8> {
        meta_key(b"state")
    }

    /// Encodes the value, little-endian: two positions of 4 + 4 bytes, then 8-byte counts for each
    /// kind, erased ids and hints.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(104);
        for position in [self.ids, self.postings] {
            value.extend(position.segment.to_le_bytes());
            value.extend(position.at.to_le_bytes());
        }
        let RecordCounts {
            by_kind,
            erased,
            hints,
        } = self.counts;
        by_kind
            .iter()
            .chain(&[erased, hints])
            .for_each(|count| value.extend(count.to_le_bytes()));
        value
    }

    /// Decodes an index value written by [`IndexSummary::encode`]; `None` if it is malformed.
    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let (positions, counts) = value.split_at_checked(16)?;
        let mut positions = positions
            .as_chunks::<4>()
            .0
            .iter()
            .map(|bytes| u32::from_le_bytes(*bytes));
        let mut position = || {
            Some(LogPosition {
                segment: positions.next()?,
                at: positions.next()?,
            })
        };
        let ids = position()?;
        let postings = position()?;
        let (counts, rest) = counts.as_chunks::<8>();
        let (by_kind, others) = counts.split_first_chunk()?;
        let by_kind = by_kind.map(u64::from_le_bytes);
        let [erased, hints] = <[_; 2]>::try_from(others).ok()?;
        let counts = RecordCounts {
            by_kind,
            erased: u64::from_le_bytes(erased),
            hints: u64::from_le_bytes(hints),
        };
        rest.is_empty().then_some(Self {
            ids,
            postings,
            counts,
        })
    }
}

/// The key and value of the `m` `about` entry: format version (2 bytes), engine (1), store id (16)
/// and set key fingerprint (8).
pub(crate) fn about(engine: IndexEngine, store: [u8; 16], set_key: &SetKey) -> (Vec<u8>, Vec<u8>) {
    let mut value = FORMAT.to_le_bytes().to_vec();
    value.push(engine.number());
    value.extend(store);
    value.extend(set_key.fingerprint());
    (meta_key(b"about"), value)
}

/// Whether two `m` `about` values differ only in the set key fingerprint.
pub(crate) fn only_the_key_differs(found: &[u8], wanted: &[u8]) -> bool {
    let split = |value: &'_ [u8]| value.split_last_chunk::<8>().map(|(rest, _)| rest.to_vec());
    found != wanted && split(found).is_some() && split(found) == split(wanted)
}

/// The garbage that compaction would remove from one segment: the 12-byte value of its `m`
/// `garbage` entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct SegmentGarbage {
    /// Bytes of frames that are not needed any more.
    pub(crate) bytes: u64,
    /// Number of erased bodies among these frames. Any erased body forces a compaction.
    pub(crate) erased: u32,
}

impl SegmentGarbage {
    /// The key prefix of the index entries (`m` `garbage`) that count each segment's reclaimable
    /// bytes.
    pub(crate) fn prefix() -> Vec<u8> {
        meta_key(b"garbage")
    }

    /// The key of the index entry that counts a segment's reclaimable bytes.
    pub(crate) fn key(segment: u32) -> Vec<u8> {
        let mut key = Self::prefix();
        key.extend(segment.to_be_bytes());
        key
    }

    /// Parses the segment number from the key of a garbage count in the index.
    pub(crate) fn segment(key: &[u8]) -> Option<u32> {
        key.strip_prefix(Self::prefix().as_slice())?
            .try_into()
            .ok()
            .map(u32::from_be_bytes)
    }

    /// Encodes a segment's garbage size (8 bytes) and its number of erased bodies (4 bytes).
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut value = self.bytes.to_le_bytes().to_vec();
        value.extend(self.erased.to_le_bytes());
        value
    }

    /// Decodes an index value written by [`SegmentGarbage::encode`]; `None` if it is malformed.
    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let (bytes, erased) = value.split_first_chunk::<8>()?;
        Some(Self {
            bytes: u64::from_le_bytes(*bytes),
            erased: u32::from_le_bytes(erased.try_into().ok()?),
        })
    }

    /// Subtracts `other`, saturating at zero.
    pub(crate) fn without(self, other: Self) -> Self {
        Self {
            bytes: self.bytes.saturating_sub(other.bytes),
            erased: self.erased.saturating_sub(other.erased),
        }
    }
}

/// The key prefix of the index entries (`m` `superseded`) that list obsolete copies of records in
/// the log.
pub(crate) fn all_superseded() -> Vec<u8> {
    meta_key(b"superseded")
}

/// The key prefix of the `m` `superseded` entries of `id`. They list obsolete frames that still
/// hold its body, such as replaced frames and delivered hints.
pub(crate) fn superseded(id: &RecordId) -> Vec<u8> {
    let mut key = all_superseded();
    key.extend_from_slice(id.as_ref());
    key
}

/// The key of the `m` `superseded` entry for the frame of `id` at `position`. The entry stays until
/// the id is erased or no file holds the frame's bytes. Its value is empty, or
/// [`RetiredHint::encode`] for a hint or a dropped record.
pub(crate) fn superseded_key(id: &RecordId, position: LogPosition) -> Vec<u8> {
    let mut key = superseded(id);
    key.extend(position_bytes(position));
    key
}

/// Metadata (14 bytes) of an obsolete hint or a dropped record, whose id may have no other index
/// entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RetiredHint {
    /// The record's partition.
    pub(crate) home: Home,
    /// The time at which a node accepted the hinted or dropped record.
    pub(crate) stamp: Stamp,
    /// The frame's length in bytes.
    pub(crate) length: u32,
}

impl RetiredHint {
    /// Encodes the partition (2 bytes), stamp (8) and length (4), little-endian.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut value = self.home.number().to_le_bytes().to_vec();
        value.extend(self.stamp.to_bits().to_le_bytes());
        value.extend(self.length.to_le_bytes());
        value
    }

    /// Decodes an index value written by [`RetiredHint::encode`]; `None` if it is malformed.
    pub(crate) fn decode(value: &[u8]) -> Option<Self> {
        let (home, rest) = value.split_first_chunk::<2>()?;
        let (stamp, length) = rest.split_first_chunk::<8>()?;
        Some(Self {
            home: Home::from_number(u16::from_le_bytes(*home))?,
            stamp: Stamp::from_bits(u64::from_le_bytes(*stamp)),
            length: u32::from_le_bytes(length.try_into().ok()?),
        })
    }
}

/// Parses the log position from the key of an `m` `superseded` entry.
pub(crate) fn superseded_position(key: &[u8]) -> Option<LogPosition> {
    let (segment, at) = key.last_chunk::<8>()?.split_first_chunk::<4>()?;
    Some(LogPosition {
        segment: u32::from_be_bytes(*segment),
        at: u32::from_be_bytes(at.try_into().ok()?),
    })
}

/// The key, or key prefix, of the index's metadata (`m`) entry called `name`.
pub(crate) fn meta_key(name: &[u8]) -> Vec<u8> {
    [[IndexTable::Meta.byte()].as_slice(), name].concat()
}

#[test]
fn the_summary_of_the_index_reads_back() {
    let summary = IndexSummary {
        ids: LogPosition { segment: 3, at: 64 },
        postings: LogPosition {
            segment: 2,
            at: u32::MAX,
        },
        counts: RecordCounts {
            by_kind: [1, 2, 3, 4, 5, 6, 7, 8, 9],
            erased: u64::MAX,
            hints: 5,
        },
    };
    assert_eq!(IndexSummary::decode(&summary.encode()), Some(summary));
    assert_eq!(IndexSummary::decode(&summary.encode()[1..]), None);
    let garbage = SegmentGarbage {
        bytes: 5,
        erased: 6,
    };
    assert_eq!(SegmentGarbage::decode(&garbage.encode()), Some(garbage));
    assert_eq!(SegmentGarbage::segment(&SegmentGarbage::key(7)), Some(7));
    let retired = RetiredHint {
        home: Home::GLOBAL,
        stamp: Stamp::MAX,
        length: 77,
    };
    assert_eq!(
        (
            RetiredHint::decode(&retired.encode()),
            RetiredHint::decode(&[])
        ),
        (Some(retired), None)
    );
    let position = LogPosition { segment: 3, at: 65 };
    assert_eq!(
        superseded_position(&superseded_key(&RecordId([1; 32]), position)),
        Some(position)
    );
}
