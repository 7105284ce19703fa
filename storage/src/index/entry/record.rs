//! The two index entries that every record has. Its `s` entry holds its id, its place in the log
//! and its set element. An `i` entry leads there from the first bytes of the id.
//!
//! Ids are random, so each write lands on another page of `i`, while `s` grows at the end of each
//! partition. Hence `i` is kept small. Ids that begin alike share an `i` entry, and cost one more
//! lookup each.

use super::{IndexTable, joined, take};
use crate::log::{ArchiveKind, LogPosition};
use model::set::SetLeaf;
use model::varint;
use model::{Home, RecordId, Stamp};
use smallvec::SmallVec;

/// The bytes of an id in the key of its `i` entry. A client that wants a long entry must try 2^48
/// records for each further id. The store's own tests use one byte, so that their ids collide.
const SHORT_ID_BYTES: usize = if cfg!(test) { 1 } else { 6 };
/// The flag bit that marks a record as erased.
const ERASED: u8 = 1;

/// The location and the state of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IdEntry {
    /// The log position of the frame that holds the record, or its erasure.
    pub position: LogPosition,
    /// The length of the whole frame in bytes.
    pub length: u32,
    /// The record's partition.
    pub home: Home,
    /// The time at which a node accepted the indexed record.
    pub stamp: Stamp,
    /// The record's kind. `Opaque` for an erased record whose body this index never saw.
    pub kind: ArchiveKind,
    /// Whether the record was erased. Erasure is permanent.
    pub erased: bool,
}

/// The key and the value of a record's `s` entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordEntry {
    /// The record's whole id.
    pub id: RecordId,
    /// The location and the state of the record.
    pub entry: IdEntry,
    /// The record's contribution to its partition's set sum, also after an erasure. `None` if the
    /// set lacks the record: during a rebuild, or because its segment is missing.
    pub leaf: Option<SetLeaf>,
}

/// The partition and the stamp under which an `s` entry is filed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SetPlace {
    /// The record's partition.
    pub home: Home,
    /// The record's current stamp.
    pub stamp: Stamp,
}

/// The value of an `i` entry: one place for each record whose id begins with its key, ascending.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct IdBucket(SmallVec<[SetPlace; 1]>);

impl IdEntry {
    /// The place of the record's `s` entry.
    pub fn place(&self) -> SetPlace {
        let Self { home, stamp, .. } = *self;
        SetPlace { home, stamp }
    }
}

impl RecordEntry {
    /// The entry's key.
    pub fn key(&self) -> Vec<u8> {
        self.entry.place().key(&self.id.0)
    }

    /// Encodes the entry's value. The bytes that the claims of a row share come first.
    pub fn value(&self) -> Vec<u8> {
        let entry = self.entry;
        let mut value = Vec::with_capacity(32);
        value.push(kind_bits(entry.kind) | if entry.erased { ERASED } else { 0 });
        varint::push(&mut value, entry.position.segment.into());
        varint::push(&mut value, entry.length.into());
        value.extend(entry.position.at.to_be_bytes());
        value.extend(self.leaf.iter().flat_map(|leaf| leaf.0));
        value
    }

    /// Parses the key of an `s` entry; `None` if it is malformed.
    pub fn decode_key(key: &[u8]) -> Option<(SetPlace, RecordId)> {
        let mut key = key.strip_prefix(&[IndexTable::Element.byte()])?;
        let home = take(&mut key)?;
        let place = SetPlace::decode(home, take(&mut key)?)?;
        Some((place, RecordId(key.try_into().ok()?)))
    }

    /// Parses an `s` entry; `None` if it is malformed.
    pub fn decode(key: &[u8], mut value: &[u8]) -> Option<Self> {
        let (SetPlace { home, stamp }, id) = Self::decode_key(key)?;
        let [flags] = take(&mut value)?;
        let mut number = || u32::try_from(varint::take(&mut value)?).ok();
        let segment = number()?;
        let length = number()?;
        let at = u32::from_be_bytes(take(&mut value)?);
        let mut kinds = ArchiveKind::ALL.into_iter();
        let entry = IdEntry {
            position: LogPosition { segment, at },
            length,
            home,
            stamp,
            kind: kinds.find(|kind| kind_bits(*kind) == flags & !ERASED)?,
            erased: flags & ERASED != 0,
        };
        let leaf = match value {
            [] => None,
            leaf => Some(SetLeaf(leaf.try_into().ok()?)),
        };
        Some(Self { id, entry, leaf })
    }
}

/// Encodes a record's kind as bits 1 to 7 of its flags.
fn kind_bits(kind: ArchiveKind) -> u8 {
    if kind == ArchiveKind::Opaque {
        0
    } else {
        kind.number() << 1
    }
}

impl SetPlace {
    /// The key of the `s` entry of an id at this place. The start of an id gives a key prefix.
    pub fn key(self, id: &[u8]) -> Vec<u8> {
        let home = self.home.number().to_be_bytes();
        let stamp = self.stamp.to_bits().to_be_bytes();
        joined(IndexTable::Element, &[&home, &stamp, id])
    }

    fn decode(home: [u8; 2], stamp: [u8; 8]) -> Option<Self> {
        Some(Self {
            home: Home::from_number(u16::from_be_bytes(home))?,
            stamp: Stamp::from_bits(u64::from_be_bytes(stamp)),
        })
    }
}

impl IdBucket {
    /// The key of the `i` entry that lists `id`.
    pub fn key(id: &RecordId) -> Vec<u8> {
        joined(IndexTable::Id, &[id.0.split_at(SHORT_ID_BYTES).0])
    }

    /// The start of the ids that the `i` entry with this key lists; `None` for any other key.
    pub fn short_id(key: &[u8]) -> Option<&[u8]> {
        let short = key.strip_prefix(&[IndexTable::Id.byte()]);
        short.filter(|short| short.len() == SHORT_ID_BYTES)
    }

    /// The places of the records. A place is repeated if several of them have it.
    pub fn places(&self) -> &[SetPlace] {
        &self.0
    }

    /// Adds the place of one record.
    pub fn insert(&mut self, place: SetPlace) {
        self.0.push(place);
        self.0.sort_unstable();
    }

    /// Removes the place of one record.
    pub fn remove(&mut self, place: SetPlace) {
        if let Ok(at) = self.0.binary_search(&place) {
            self.0.remove(at);
        }
    }

    /// Encodes the entry's value. A stamp comes before its partition, since all stamps begin alike.
    pub fn value(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(size_of_val(self.places()));
        for place in self.places() {
            value.extend(place.stamp.to_bits().to_be_bytes());
            value.extend(place.home.number().to_be_bytes());
        }
        value
    }

    /// The inverse of [`IdBucket::value`]; `None` if the value is malformed.
    pub fn decode(mut value: &[u8]) -> Option<Self> {
        let mut places = SmallVec::new();
        while !value.is_empty() {
            let stamp = take(&mut value)?;
            places.push(SetPlace::decode(take(&mut value)?, stamp)?);
        }
        places.is_sorted().then_some(Self(places))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn an_entry_reads_back_and_one_of_another_form_is_refused(
            [segment, at, length] in any::<[u32; 3]>(),
            stamp in any::<u64>().prop_map(Stamp::from_bits),
            id in any::<[u8; 32]>().prop_map(RecordId),
            kind in prop::sample::select(ArchiveKind::ALL.to_vec()),
            erased in any::<bool>(),
            leaf in prop::option::of(any::<[u8; 16]>().prop_map(SetLeaf)),
        ) {
            let position = LogPosition { segment, at };
            let entry = IdEntry { position, length, home: Home::GLOBAL, stamp, kind, erased };
            let record = RecordEntry { id, entry, leaf };
            let key = record.key();
            let mut value = record.value();
            prop_assert_eq!(RecordEntry::decode(&key, &value), Some(record));
            prop_assert_eq!(RecordEntry::decode(&key[..42], &value), None);
            prop_assert_eq!(RecordEntry::decode(&key, &value[..value.len() - 1]), None);
            value[0] = 9 << 1;
            prop_assert_eq!(RecordEntry::decode(&key, &value), None);
        }
    }

    #[test]
    fn a_place_stays_in_its_bucket_while_another_record_has_it() {
        let place = |bits| SetPlace {
            home: Home::GLOBAL,
            stamp: Stamp::from_bits(bits),
        };
        let mut bucket = IdBucket::default();
        [7, 3, 7]
            .into_iter()
            .for_each(|it| bucket.insert(place(it)));
        bucket.remove(place(7));
        assert_eq!(bucket.places(), [place(3), place(7)]);
        assert_eq!(IdBucket::decode(&bucket.value()[..19]), None);
        assert_eq!(IdBucket::decode(&bucket.value()), Some(bucket));
    }
}
