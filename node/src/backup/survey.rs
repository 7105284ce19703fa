//! Takes stock of the frames in a cluster's backups: which records there are, and which are erased.
//!
//! It counts every intact frame, also delivered hints and the partitions that a node has handed
//! over, since their owners may have no backups. Memory: 16 bytes for each copy of a record. This
//! module does no I/O.

use model::record::TableEdition;
use model::{Envelope, ErasedRecord, Home, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};
use storage::log::{CopyError, Frame, RecordFrame, frames_in_copy};
use storage::stored::StoredRecord;

/// The frames that a restore takes from a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SegmentUse {
    /// Everything: the segment is part of the log that is restored.
    Log,
    /// The records and tombstones of an older or later copy of that log.
    Records,
    /// Only the tombstones and stand-ins, which count whatever the point in time.
    Erasures,
}

/// The contents of the segments that were read so far.
#[derive(Debug, Default)]
pub(crate) struct BackupSurvey {
    /// The records and tombstones in the backups of each node.
    nodes: BTreeMap<String, RecordCensus>,
    pub(crate) tombstones: BTreeMap<RecordId, ErasedRecord>,
    /// The records that may stand in for erased parts of editions, with their stamps.
    pub(crate) stand_ins: BTreeMap<RecordId, (Stamp, Envelope)>,
    /// The lowest stamp that a record was given after it was stored.
    lowered: BTreeMap<RecordId, Stamp>,
    /// The number of damaged ranges and lost frames in the restored logs.
    pub(crate) damaged: u64,
}

/// Records by partition, each as the first 8 bytes of its id and its stamp. One may occur twice.
#[derive(Debug, Default)]
struct RecordCensus(BTreeMap<Home, Vec<(u64, Stamp)>>);

impl BackupSurvey {
    /// Adds the copy of a segment from the backups of `node`. Returns whether it has hints.
    pub(super) fn add(
        &mut self,
        node: &str,
        bytes: &[u8],
        usage: SegmentUse,
    ) -> Result<bool, CopyError> {
        let mut has_hints = false;
        let census = self.nodes.entry(node.to_owned()).or_default();
        let damaged = frames_in_copy(bytes, &mut |frame| {
            if let Some(erased) = frame.erasure() {
                self.tombstones.entry(erased.id).or_insert(erased);
            }
            if let Frame::Record(record) = &frame
                && let Some(envelope) = stand_in(record)
            {
                self.stand_ins.insert(record.id, (record.stamp, envelope));
            }
            match (frame, usage) {
                (_, SegmentUse::Erasures) => {}
                (
                    Frame::Erased {
                        home, id, stamp, ..
                    },
                    _,
                ) => census.add(home, id, stamp),
                (Frame::Record(record), _) => census.add(record.home, record.id, record.stamp),
                (Frame::Hint(record), _) => {
                    has_hints = true;
                    census.add(record.home, record.id, record.stamp);
                }
                (Frame::Stamp { id, stamp, .. }, _) => {
                    let lowest = self.lowered.entry(id).or_insert(stamp);
                    *lowest = stamp.min(*lowest);
                }
                (Frame::Lost(_), SegmentUse::Log) => self.damaged += 1,
                _ => {}
            }
        })?;
        if usage == SegmentUse::Log {
            self.damaged += damaged as u64;
        }
        Ok(has_hints)
    }

    /// The stamp that a record has, if one of its frames has `stamp`.
    pub(crate) fn stamp_of(&self, id: &RecordId, stamp: Stamp) -> Stamp {
        self.lowered.get(id).map_or(stamp, |it| stamp.min(*it))
    }

    /// The latest stamp in the segments whose records are restored.
    pub(crate) fn last_stamp(&self) -> Stamp {
        let all = self.nodes.values().flat_map(|it| it.0.values().flatten());
        all.map(|(_, stamp)| *stamp).max().unwrap_or(Stamp::ZERO)
    }

    /// Counts the different records and tombstones of a partition, up to a stamp.
    pub(super) fn count(&self, home: Home, until: Stamp) -> u64 {
        let all = self.nodes.values().flat_map(|census| census.of(home));
        distinct(all.filter(|(_, stamp)| *stamp <= until))
    }

    /// Counts the different records and tombstones in the backups of one node.
    pub(crate) fn count_of(&self, node: &str) -> u64 {
        let homes = self
            .nodes
            .get(node)
            .into_iter()
            .flat_map(|it| it.0.values());
        homes.map(|records| distinct(records.iter())).sum()
    }

    /// Whether the backups of two nodes have a record with the same stamp.
    pub(crate) fn share_a_record(&self, one: &str, other: &str) -> bool {
        let Some((one, other)) = self.nodes.get(one).zip(self.nodes.get(other)) else {
            return false;
        };
        one.0.iter().any(|(home, records)| {
            let records = BTreeSet::from_iter(records);
            other.of(*home).any(|record| records.contains(record))
        })
    }
}

impl RecordCensus {
    fn add(&mut self, home: Home, id: RecordId, stamp: Stamp) {
        let prefix = id.0.first_chunk().copied().unwrap_or_default();
        let records = self.0.entry(home).or_default();
        records.push((u64::from_le_bytes(prefix), stamp));
    }

    fn of(&self, home: Home) -> impl Iterator<Item = &(u64, Stamp)> {
        self.0.get(&home).into_iter().flatten()
    }
}

/// The record of a frame, if it has the form of a stand-in.
fn stand_in(frame: &RecordFrame<'_>) -> Option<Envelope> {
    let global = Some(frame).filter(|it| it.home == Home::GLOBAL)?;
    let record = StoredRecord::new(global, frame.stamp)?;
    let table = record.view::<TableEdition>()?.table;
    TableEdition::is_stand_in_table(table.as_str()).then(|| record.to_envelope())?
}

fn distinct<'r>(records: impl Iterator<Item = &'r (u64, Stamp)>) -> u64 {
    let mut ids = Vec::from_iter(records.map(|(id, _)| *id));
    ids.sort_unstable();
    ids.dedup();
    ids.len() as u64
}
