//! The index entries of the partitions' record sets: one `s` per element, one `t` per partition,
//! and one `u` per past hour.
//!
//! Within a partition, elements sort by stamp, so those above a cutoff form one key range. An hour
//! is a [`TimeSpan`] of depth [`TimeSpan::HOUR_DEPTH`]; keys and values store its number since the
//! Unix epoch.

use super::{IndexTable, joined, take};
use model::Home;
use model::set::SetSum;
use model::tree::TimeSpan;

/// The prefix of the elements of `home`.
pub fn elements_of(home: Home) -> Vec<u8> {
    joined(IndexTable::Element, &[&home.number().to_be_bytes()])
}

/// The value of a partition's `t` index entry: the checksum of all its records (24 bytes), the
/// number of its newest hour (4), and that hour's checksum (24).
///
/// The stored hour is the partition's newest. The sums of earlier hours are in `u` entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SumEntry {
    /// The sum of all elements of the partition.
    pub total: SetSum,
    /// The newest hour in which the partition has had an element, even if that was since removed.
    pub hour: TimeSpan,
    /// The sum of the elements in `hour`.
    pub newest: SetSum,
}

impl SumEntry {
    /// Encodes the partition's set checksums as an index value.
    pub fn encode(&self) -> Vec<u8> {
        let mut value = Vec::with_capacity(2 * SetSum::LENGTH + size_of::<u32>());
        value.extend(self.total.to_bytes());
        value.extend(hour_number(self.hour).to_le_bytes());
        value.extend(self.newest.to_bytes());
        value
    }

    /// The inverse of [`SumEntry::encode`]; `None` if the value is malformed.
    pub fn decode(mut value: &[u8]) -> Option<Self> {
        let total = SetSum::from_bytes(&take::<{ SetSum::LENGTH }>(&mut value)?)?;
        let hour = hour(u32::from_le_bytes(take(&mut value)?))?;
        Some(Self {
            total,
            hour,
            newest: SetSum::from_bytes(value)?,
        })
    }
}

/// The key of the index entry (`t`) that holds a partition's total checksum.
pub fn sum_key(home: Home) -> Vec<u8> {
    joined(IndexTable::Sum, &[&home.number().to_be_bytes()])
}

/// Parses the partition from the key of a total checksum (`t`) index entry.
pub fn sum_home(key: &[u8]) -> Option<Home> {
    let mut rest = key.strip_prefix(b"t")?;
    let home = Home::from_number(u16::from_be_bytes(take(&mut rest)?))?;
    rest.is_empty().then_some(home)
}

/// The key prefix of a partition's hourly checksum (`u`) index entries.
pub fn hours_of(home: Home) -> Vec<u8> {
    joined(IndexTable::Hour, &[&home.number().to_be_bytes()])
}

/// The key of the `u` entry of an hour of `home`; its value is [`SetSum::to_bytes`].
pub fn hour_key(home: Home, hour: TimeSpan) -> Vec<u8> {
    joined(
        IndexTable::Hour,
        &[
            &home.number().to_be_bytes(),
            &hour_number(hour).to_be_bytes(),
        ],
    )
}

/// Parses the partition and the hour from the key of an hourly checksum (`u`) index entry.
pub fn home_hour(key: &[u8]) -> Option<(Home, TimeSpan)> {
    let mut rest = key.strip_prefix(b"u")?;
    let home = Home::from_number(u16::from_be_bytes(take(&mut rest)?))?;
    let hour = hour(u32::from_be_bytes(take(&mut rest)?))?;
    rest.is_empty().then_some((home, hour))
}

/// Converts an hour span to the 26-bit number that identifies it in the index.
fn hour_number(hour: TimeSpan) -> u32 {
    u32::try_from(hour.to_bits() >> DEPTH_BITS).unwrap_or(u32::MAX)
}

/// The inverse of [`hour_number`]; `None` if the number is out of range.
fn hour(number: u32) -> Option<TimeSpan> {
    TimeSpan::from_bits(u64::from(number) << DEPTH_BITS | u64::from(TimeSpan::HOUR_DEPTH))
}

/// Number of bits in [`TimeSpan::to_bits`] that hold the span's depth.
const DEPTH_BITS: u32 = 4;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::index::entry::SetPlace;
    use model::{RecordId, Stamp};
    use proptest::prelude::*;

    fn elements() -> impl Strategy<Value = (Home, Stamp, RecordId)> {
        (0..Home::COUNT, any::<u64>(), any::<[u8; 32]>()).prop_map(|(home, stamp, id)| {
            (
                Home::from_number(home).unwrap(),
                Stamp::from_bits(stamp),
                RecordId(id),
            )
        })
    }

    proptest! {
        #[test]
        fn elements_sort_by_home_stamp_and_id_and_read_back(a in elements(), b in elements()) {
            let key =
                |(home, stamp, id): (Home, Stamp, RecordId)| SetPlace { home, stamp }.key(&id.0);
            prop_assert_eq!(key(a).cmp(&key(b)), a.cmp(&b));
            prop_assert!(key(a).starts_with(&elements_of(a.0)));
            prop_assert_eq!(sum_home(&sum_key(a.0)), Some(a.0));
            let hour = |(home, stamp, _): (Home, Stamp, RecordId)| {
                (home, TimeSpan::of(stamp, TimeSpan::HOUR_DEPTH))
            };
            let hour_key = |(home, hour)| hour_key(home, hour);
            prop_assert_eq!(
                hour_key(hour(a)).cmp(&hour_key(hour(b))),
                hour(a).cmp(&hour(b))
            );
            prop_assert_eq!(home_hour(&hour_key(hour(a))), Some(hour(a)));
            prop_assert!(hour_key(hour(a)).starts_with(&hours_of(a.0)));
            let total = SetSum {
                sum: 1 << 100,
                count: a.1.ms(),
            };
            let newest = SetSum { sum: 7, count: 1 };
            let entry = SumEntry {
                total,
                hour: hour(a).1,
                newest,
            };
            prop_assert_eq!(SumEntry::decode(&entry.encode()), Some(entry));
        }
    }

    #[test]
    fn a_sum_of_another_form_is_refused() {
        assert_eq!(sum_home(b"t\x01\x01"), None);
        assert_eq!(
            (
                home_hour(b"u\x00\x01\xff\xff\xff\xff"),
                home_hour(b"u\x00\x01\x00\x00\x00")
            ),
            (None, None)
        );
        assert_eq!(
            (SumEntry::decode(&[0; 51]), SumEntry::decode(&[0; 53])),
            (None, None)
        );
    }
}
