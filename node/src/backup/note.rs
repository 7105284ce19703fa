//! The note in which a snapshot describes its own contents, so that a restore can tell what it
//! lacks.
//!
//! The note is stored as a named entry, which earlier releases ignore. This module does no I/O.

use crate::store::tally::RecordTally;
use ::cluster::placement::homes;
use model::Stamp;
use proto::HomeSet;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The name of the entry that holds the note.
pub(super) const NOTE_ENTRY: &str = "backup/note";

/// For each node, the time in the name of its latest snapshot that had a changed log.
pub(crate) type BackupTimes = BTreeMap<String, u64>;

/// A node's account of one of its snapshots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SnapshotNote {
    /// The partitions of which the node had a complete copy.
    pub(crate) held: HomeSet,
    /// The partitions that no running owner was backing up when the node last heard of one.
    pub(crate) not_backed_up: HomeSet,
    /// How many records the held partitions have: the node's current counts, and earlier counts if
    /// it has lost records since.
    pub(crate) tallies: Vec<RecordTally>,
    /// The backups that the other members have reported. A location that lacks one of them has an
    /// outdated backup of that member.
    pub(crate) others: BackupTimes,
    /// The gaps of the backups that the node was restored from, until an operator dismisses them.
    pub(crate) restore_gaps: Option<String>,
}

/// The encoded form of a note. Sets have a bit for each partition, and tallies a count.
#[derive(Serialize, Deserialize)]
struct NoteWire {
    node: String,
    held: Vec<u8>,
    not_backed_up: Vec<u8>,
    tallies: Vec<TallyWire>,
    others: BackupTimes,
    restore_gaps: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct TallyWire {
    until: u64,
    counts: Vec<u64>,
}

impl SnapshotNote {
    /// Whether the node lacked records that it had counted earlier.
    pub(crate) fn reports_loss(&self) -> bool {
        self.tallies.len() > 1
    }

    pub(super) fn encode(&self, node: &str) -> Vec<u8> {
        let tally = |tally: &RecordTally| TallyWire {
            until: tally.until.to_bits(),
            counts: homes()
                .map(|home| tally.counts.get(&home).copied().unwrap_or(0))
                .collect(),
        };
        let wire = NoteWire {
            node: node.to_owned(),
            held: bits_of(self.held),
            not_backed_up: bits_of(self.not_backed_up),
            tallies: self.tallies.iter().map(tally).collect(),
            others: self.others.clone(),
            restore_gaps: self.restore_gaps.clone(),
        };
        postcard::to_allocvec(&wire).unwrap_or_else(|_| unreachable!("all its lengths are known"))
    }

    /// Decodes the note of `node`. Another node's note is ignored: an earlier release restores the
    /// entry into the control state, and then copies it into every backup.
    pub(super) fn decode(bytes: &[u8], node: &str) -> Option<Self> {
        let wire: NoteWire = postcard::from_bytes(bytes).ok()?;
        let tally = |TallyWire { until, counts }| RecordTally {
            until: Stamp::from_bits(until),
            counts: homes().zip(counts).filter(|(_, it)| *it > 0).collect(),
        };
        (wire.node == node).then(|| Self {
            held: set_of(&wire.held),
            not_backed_up: set_of(&wire.not_backed_up),
            tallies: wire.tallies.into_iter().map(tally).collect(),
            others: wire.others,
            restore_gaps: wire.restore_gaps,
        })
    }
}

fn bits_of(set: HomeSet) -> Vec<u8> {
    let flags = Vec::from_iter(homes().map(|home| u8::from(set.contains(home))));
    let byte = |flags: &[u8]| flags.iter().rfold(0, |byte, flag| byte << 1 | flag);
    flags.chunks(8).map(byte).collect()
}

fn set_of(bits: &[u8]) -> HomeSet {
    let flags = bits
        .iter()
        .flat_map(|byte| (0..8).map(move |bit| byte >> bit & 1));
    let members = homes().zip(flags).filter(|(_, flag)| *flag == 1);
    members.map(|(home, _)| home).collect()
}

#[test]
fn a_note_reads_back_for_its_own_node_only() {
    use model::Home;
    let home = |number| Home::from_number(number).unwrap();
    let note = SnapshotNote {
        held: [home(0), home(9), Home::GLOBAL].into_iter().collect(),
        not_backed_up: [home(255)].into_iter().collect(),
        tallies: vec![RecordTally {
            until: Stamp::from_bits(7),
            counts: [(home(1), 300), (Home::GLOBAL, 2)].into(),
        }],
        others: [("b".to_owned(), 9)].into(),
        restore_gaps: Some("g".to_owned()),
    };
    let bytes = note.encode("a");
    assert_eq!(bytes[..5], [1, b'a', 33, 0b1, 0b10]);
    assert_eq!(bytes[70..78], [1, 7, 0x81, 2, 0, 0xac, 2, 0]);
    assert!(bytes.ends_with(&[1, 1, b'b', 9, 1, 1, b'g']));
    assert_eq!(SnapshotNote::decode(&bytes, "b"), None);
    assert_eq!(SnapshotNote::decode(&bytes, "a"), Some(note));
}
