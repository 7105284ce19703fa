//! The two index entries of each hint: `h` gives its log position, and `j` maps its id to its
//! partition.

use super::{IndexTable, joined, position, take};
use crate::log::LogPosition;
use model::{Home, RecordId, Stamp};

/// The value of a hint (`h`) index entry: segment (4 bytes), original offset (4), length of the
/// whole frame (4), stamp (8).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HintEntry {
    /// The log position of the frame that holds the hinted record.
    pub position: LogPosition,
    /// The frame's length in bytes.
    pub length: u32,
    /// The time at which a node accepted the hinted record.
    pub stamp: Stamp,
}

impl HintEntry {
    /// The key of the entry for the hint of `id`, addressed to the owners of `home`.
    pub fn key(home: Home, id: &RecordId) -> Vec<u8> {
        joined(IndexTable::Hint, &[&home.number().to_be_bytes(), &id.0])
    }

    /// Encodes the hint's position, length and stamp as a 20-byte index value.
    pub fn encode(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(20);
        value.extend(self.position.segment.to_le_bytes());
        value.extend(self.position.at.to_le_bytes());
        value.extend(self.length.to_le_bytes());
        value.extend(self.stamp.to_bits().to_le_bytes());
        value
    }

    /// The inverse of [`HintEntry::encode`]; `None` if the value is malformed.
    pub fn decode(mut value: &[u8]) -> Option<Self> {
        let position = position(
            u32::from_le_bytes(take(&mut value)?),
            u32::from_le_bytes(take(&mut value)?),
        );
        let length = u32::from_le_bytes(take(&mut value)?);
        let stamp = Stamp::from_bits(u64::from_le_bytes(take(&mut value)?));
        value.is_empty().then_some(Self {
            position,
            length,
            stamp,
        })
    }
}

/// The prefix of the hints for the owners of `home`.
pub fn hints_for(home: Home) -> Vec<u8> {
    joined(IndexTable::Hint, &[&home.number().to_be_bytes()])
}

/// Parses the partition and record id from a hint (`h`) index key; `None` if it is malformed.
pub fn hint(key: &[u8]) -> Option<(Home, RecordId)> {
    let mut rest = key.strip_prefix(b"h")?;
    let home = home(&mut rest)?;
    let id = RecordId(take(&mut rest)?);
    rest.is_empty().then_some((home, id))
}

/// The key of the index entry (`j`) that maps a hinted record's id to its partition.
pub fn hint_home_key(id: &RecordId) -> Vec<u8> {
    joined(IndexTable::HintHome, &[&id.0])
}

/// Encodes the value of a `j` entry: the partition in 2 bytes, big-endian as in the `h` key.
pub fn hint_home_value(home: Home) -> Vec<u8> {
    home.number().to_be_bytes().to_vec()
}

/// Parses a `j` entry into the hint's id and partition; `None` if it is malformed.
pub fn hint_home(key: &[u8], mut value: &[u8]) -> Option<(RecordId, Home)> {
    let mut rest = key.strip_prefix(b"j")?;
    let id = RecordId(take(&mut rest)?);
    let home = home(&mut value)?;
    (rest.is_empty() && value.is_empty()).then_some((id, home))
}

fn home(bytes: &mut &[u8]) -> Option<Home> {
    Home::from_number(u16::from_be_bytes(take(bytes)?))
}

#[test]
fn the_entries_of_a_hint_read_back() {
    let id = RecordId([7; 32]);
    let entry = HintEntry {
        position: position(3, 64),
        length: 9,
        stamp: Stamp::from_bits(5),
    };
    assert_eq!(HintEntry::decode(&entry.encode()), Some(entry));
    assert_eq!(HintEntry::decode(&entry.encode()[1..]), None);
    for home in [Home::of_bytes(b"x"), Home::GLOBAL] {
        let key = HintEntry::key(home, &id);
        assert_eq!((hint(&key), hint(&key[1..])), (Some((home, id)), None));
        assert!(key.starts_with(&hints_for(home)));
        assert_eq!(
            hint_home(&hint_home_key(&id), &hint_home_value(home)),
            Some((id, home))
        );
        assert_eq!(hint_home(&hint_home_key(&id), &[9]), None);
    }
}
