//! Times as values. Nothing here reads a clock.

use rkyv::{Archive, Deserialize, Serialize};
use std::fmt;
use std::io::Write as _;
use std::num::NonZeroU64;
use std::str::FromStr;

/// When an author claims something: milliseconds since the Unix epoch, 0 to 2^53 - 1.
///
/// Only in signed content and on displays; nothing is ordered or expired by it except through a
/// lens.
#[derive(
    Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash,
)]
#[rkyv(derive(Clone, Copy, Debug))]
pub struct Timestamp(u64);

impl Timestamp {
    /// The beginning of 1970.
    pub const EPOCH: Self = Self(0);

    /// The exclusive upper bound of timestamps, in milliseconds: 2^53.
    pub const LIMIT: u64 = 1 << 53;

    /// A timestamp of `ms` milliseconds since the Unix epoch; `None` from 2^53 on.
    pub fn from_ms(ms: u64) -> Option<Self> {
        (ms < Self::LIMIT).then_some(Self(ms))
    }

    /// Validates user-supplied milliseconds since the Unix epoch, catching numbers in the wrong
    /// unit.
    ///
    /// A time that is already signed is taken as it is, by [`Timestamp::from_ms`]. This function is
    /// for clients that sign or query.
    ///
    /// # Errors
    ///
    /// [`OtherUnit`] if the number is probably in another unit, because as milliseconds it would be
    /// in January to April 1970, or after the year 9999.
    pub fn meant_by(number: u64) -> Result<Self, OtherUnit> {
        let (unit, ms) = match number {
            SECONDS_FROM..SECONDS_TO => ("seconds", number * 1000),
            YEAR_10000_MS..NANOS_FROM => ("microseconds", number / 1000),
            NANOS_FROM.. => ("nanoseconds", number / 1_000_000),
            ms => return Ok(Self(ms)),
        };
        Err(OtherUnit { unit, ms })
    }

    /// Milliseconds since the Unix epoch.
    pub fn ms(self) -> u64 {
        self.0
    }
}

/// A moment at which a claim may hold: milliseconds since the Unix epoch, negative before it, from
/// the year 0 to 2^53 - 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ValidTime(pub(crate) i64);

impl ValidTime {
    /// The beginning of the year 0 in the proleptic Gregorian calendar.
    pub const MIN: Self = Self(-62_167_219_200_000);
    /// The beginning of 1970.
    pub const EPOCH: Self = Self(0);
    /// The latest representable moment.
    pub const MAX: Self = Self(Timestamp::LIMIT.cast_signed() - 1);

    /// The moment `ms` milliseconds after the Unix epoch; `None` outside the range.
    pub fn from_ms(ms: i64) -> Option<Self> {
        (Self::MIN.0..=Self::MAX.0)
            .contains(&ms)
            .then_some(Self(ms))
    }

    /// Milliseconds since the Unix epoch.
    pub fn ms(self) -> i64 {
        self.0
    }
}

impl From<Timestamp> for ValidTime {
    fn from(time: Timestamp) -> Self {
        Self(time.ms().cast_signed())
    }
}

impl From<Stamp> for ValidTime {
    fn from(stamp: Stamp) -> Self {
        Self(stamp.ms().cast_signed())
    }
}

/// The smallest timestamp that is assumed to be in seconds by mistake: 1973 as seconds, 2 January
/// 1970 as milliseconds.
const SECONDS_FROM: u64 = 100_000_000;
/// The upper end of the timestamps that are assumed to be in seconds by mistake: the year 2286 as
/// seconds, April 1970 as milliseconds.
const SECONDS_TO: u64 = 10_000_000_000;
/// The first millisecond of the year 10000.
const YEAR_10000_MS: u64 = 253_402_300_800_000;
/// The smallest number assumed to be in nanoseconds: 1973 as nanoseconds, 5138 as microseconds.
const NANOS_FROM: u64 = 100_000_000_000_000_000;

/// The error for a time that appears to be in a unit other than milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this looks like {unit}, and is {ms} in milliseconds")]
pub struct OtherUnit {
    /// The probable unit, such as `seconds`.
    pub unit: &'static str,
    /// The time converted to milliseconds.
    pub ms: u64,
}

impl ArchivedTimestamp {
    /// Milliseconds since the Unix epoch, read from the archive.
    pub fn ms(&self) -> u64 {
        self.0.to_native()
    }
}

impl From<&ArchivedTimestamp> for Timestamp {
    fn from(archived: &ArchivedTimestamp) -> Self {
        Self(archived.ms())
    }
}

/// When a node accepted a record: a hybrid logical clock, 48 bits of milliseconds and 16 of
/// counter.
///
/// In JSON the string `<ms>.<counter>`. Never part of an id. Source: Kulkarni et al., "Logical
/// Physical Clocks", OPODIS 2014.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Stamp(u64);

impl Stamp {
    /// A lower bound on every stamp that a node issues.
    pub const ZERO: Self = Self(0);
    /// An upper bound on every stamp that a node issues.
    pub const MAX: Self = Self(u64::MAX);
    /// The first number of milliseconds that does not fit: 2^48, in the year 10889.
    pub const MS_LIMIT: u64 = 1 << 48;

    /// The stamp of `ms` milliseconds since the Unix epoch and a counter; `None` from 2^48 ms on.
    pub fn new(ms: u64, counter: u16) -> Option<Self> {
        (ms < Self::MS_LIMIT).then_some(Self(ms << 16 | u64::from(counter)))
    }

    /// The last stamp of a millisecond: what an RFC 3339 `as_of` means. From 2^48 ms on,
    /// [`Stamp::MAX`].
    pub fn end_of_ms(ms: u64) -> Self {
        Self::new(ms, u16::MAX).unwrap_or(Self::MAX)
    }

    /// Milliseconds since the Unix epoch.
    pub fn ms(self) -> u64 {
        self.0 >> 16
    }

    /// The counter that tells stamps of one millisecond apart.
    pub fn counter(self) -> u16 {
        let [low, high, ..] = self.0.to_le_bytes();
        u16::from_le_bytes([low, high])
    }

    /// The next stamp, counting over into the next millisecond; `None` after [`Stamp::MAX`].
    pub fn next(self) -> Option<Self> {
        self.0.checked_add(1).map(Self)
    }

    /// The preceding stamp, saturating at [`Stamp::ZERO`].
    #[must_use]
    pub fn previous(self) -> Self {
        Self(self.0.saturating_sub(1))
    }

    /// Packs the stamp into a `u64`: milliseconds in the upper 48 bits, the counter in the
    /// lower 16.
    pub fn to_bits(self) -> u64 {
        self.0
    }

    /// Rebuilds a stamp from the integer that [`Stamp::to_bits`] returns.
    pub fn from_bits(bits: u64) -> Self {
        Self(bits)
    }
}

impl fmt::Display for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Format into a stack buffer first, so that a target `String` grows only once.
        let mut text = [0; "281474976710655.65535".len()];
        let mut rest = text.as_mut_slice();
        write!(rest, "{}.{}", self.ms(), self.counter()).or(Err(fmt::Error))?;
        let unused = rest.len();
        let written = text.get(..text.len() - unused).unwrap_or_default();
        f.write_str(str::from_utf8(written).unwrap_or_default())
    }
}

impl fmt::Debug for Stamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Stamp({self})")
    }
}

/// A text that is not `<ms>.<counter>` in plain decimal digits without leading zeros.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a stamp of the form <ms>.<counter>")]
pub struct NotAStamp;

impl FromStr for Stamp {
    type Err = NotAStamp;

    fn from_str(text: &str) -> Result<Self, NotAStamp> {
        let (ms, counter) = text.split_once('.').ok_or(NotAStamp)?;
        Self::new(
            decimal(ms)?,
            u16::try_from(decimal(counter)?).or(Err(NotAStamp))?,
        )
        .ok_or(NotAStamp)
    }
}

fn decimal(digits: &str) -> Result<u64, NotAStamp> {
    let canonical = digits == "0" || !digits.starts_with('0');
    let plain = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    if canonical && plain {
        digits.parse().or(Err(NotAStamp))
    } else {
        Err(NotAStamp)
    }
}

/// A length of time in milliseconds, never zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Duration(NonZeroU64);

impl Duration {
    /// A duration of `ms` milliseconds; `None` for zero.
    pub fn from_ms(ms: u64) -> Option<Self> {
        NonZeroU64::new(ms).map(Self)
    }

    /// The duration in milliseconds, at least 1.
    pub fn ms(self) -> NonZeroU64 {
        self.0
    }
}

#[test]
fn a_time_in_another_unit_is_told_apart() {
    let meant = |number| {
        Timestamp::meant_by(number)
            .map(Timestamp::ms)
            .map_err(|other| (other.unit, other.ms))
    };
    for ms in [0, 1000, 86_400_000, 1_785_000_000_000, 253_402_300_799_999] {
        assert_eq!(meant(ms), Ok(ms));
    }
    assert_eq!(meant(1_785_000_000), Err(("seconds", 1_785_000_000_000)));
    assert_eq!(
        meant(1_785_000_000_000_000),
        Err(("microseconds", 1_785_000_000_000))
    );
    assert_eq!(
        meant(1_785_000_000_000_000_000),
        Err(("nanoseconds", 1_785_000_000_000))
    );
}

#[test]
fn a_printed_stamp_reads_back() {
    for stamp in [
        Stamp::ZERO,
        Stamp::MAX,
        Stamp::new(1_785_000_000_000, 7).unwrap(),
    ] {
        assert_eq!(stamp.to_string().parse(), Ok(stamp));
    }
    for wrong in [
        "",
        "1",
        "1.",
        ".1",
        "01.0",
        "1.65536",
        "+1.0",
        "281474976710656.0",
        "1.0.0",
        "1.00",
    ] {
        assert_eq!(wrong.parse::<Stamp>(), Err(NotAStamp), "{wrong}");
    }
}
