//! The validity period of a claim, and its encoding in the signed body.
//!
//! A bound is signed as milliseconds since the Unix epoch. Small numbers are ambiguous, since
//! [day codes](crate::legacy) use them too. They are day codes unless the body rules that out: by a
//! negative bound, or else by [`Validity::EXACT_BODY_VERSION`].

use super::BODY_VERSION;
use crate::compat::{self, AFTER_DAY_CODES, TYPED_SINCE};
use crate::refusal::{InputRefusal, RefusalCode};
use crate::time::ValidTime;
use rkyv::{Archive, Deserialize, Serialize};

/// The period `[from, to)` in which a claim is valid. Either bound may be absent. Equality compares
/// the times, not their encoding.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default)]
#[rkyv(derive(Debug))]
pub struct Validity {
    from: Option<i64>,
    to: Option<i64>,
}

/// Subtracted when storing an early time that is not a day code (the legacy encoding of dates
/// before 1970), to mark it as negative. All other bounds are stored exactly as they appear in the
/// signed body.
const EARLY_BIAS: i64 = 1 << 62;

impl Validity {
    /// The body version `v` which says that a claim's validity bounds are plain milliseconds. Used
    /// if a bound would otherwise be read as a day code, the legacy encoding of dates before 1970.
    pub const EXACT_BODY_VERSION: u64 = 2;
    /// The description of a valid bound, for error messages.
    pub const EXPECTED: &str =
        "whole milliseconds since the Unix epoch, from the year 0 to 2^53 - 1";

    /// The interval `[from, to)`.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::OutOfRange`] if the interval is empty.
    pub fn new(from: Option<ValidTime>, to: Option<ValidTime>) -> Result<Self, InputRefusal> {
        if from.zip(to).is_some_and(|(from, to)| to <= from) {
            return Err(out_of_range("valid_to", "a time after valid_from"));
        }
        let stored = |time: ValidTime| match time < AFTER_DAY_CODES {
            true => time.ms() - EARLY_BIAS,
            false => time.ms(),
        };
        Ok(Self {
            from: from.map(stored),
            to: to.map(stored),
        })
    }

    /// Decodes the bounds of a signed body whose `v` is 1. They may be day codes.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::OutOfRange`] if the interval is empty, or a bound is not a [`ValidTime`].
    pub fn from_signed(from: Option<i64>, to: Option<i64>) -> Result<Self, InputRefusal> {
        let time = |number: Option<i64>, field| {
            let read =
                |ms| ValidTime::from_ms(ms).ok_or_else(|| out_of_range(field, Self::EXPECTED));
            number.map(read).transpose()
        };
        let exact = Self::new(time(from, "valid_from")?, time(to, "valid_to")?)?;
        Ok(match has_negative([from, to]) {
            true => exact,
            false => Self { from, to },
        })
    }

    /// The inclusive start; `None` if unbounded.
    pub fn from(self) -> Option<ValidTime> {
        self.from.map(time_of)
    }

    /// The exclusive end; `None` if unbounded.
    pub fn to(self) -> Option<ValidTime> {
        self.to.map(time_of)
    }

    /// Whether the period has a start or an end.
    pub fn is_bounded(self) -> bool {
        self.from.or(self.to).is_some()
    }

    /// The period's first moment, or its last if it has no start; `None` if it has neither bound.
    pub fn moment(self) -> Option<ValidTime> {
        let last = || ValidTime::from_ms(self.to()?.ms() - 1);
        self.from().or_else(last)
    }

    /// A moment in the period: `now` if the period contains it, else [`Validity::moment`].
    pub fn moment_near(self, now: ValidTime) -> ValidTime {
        self.moment().filter(|_| !self.contains(now)).unwrap_or(now)
    }

    /// Whether the period contains `moment`.
    pub fn contains(self, moment: ValidTime) -> bool {
        self.from().is_none_or(|from| from <= moment) && self.to().is_none_or(|to| moment < to)
    }

    /// The part of the period before `end`; all of it if there is no end, or no such part.
    #[must_use]
    pub fn until(self, end: Option<ValidTime>) -> Self {
        let before = end.and_then(|end| Self::new(None, Some(end)).ok());
        before.and_then(|it| self.overlap(it)).unwrap_or(self)
    }

    /// The time that two periods share; `None` if they are disjoint.
    pub fn overlap(self, other: Self) -> Option<Self> {
        let to = self.to().into_iter().chain(other.to()).min();
        Self::new(self.from().max(other.from()), to).ok()
    }

    /// Whether the period has every moment of `other`.
    pub fn covers(self, other: Self) -> bool {
        self.overlap(other) == Some(other)
    }

    /// Yields the period's start and its end, as far as it has them.
    pub fn bounds(self) -> impl Iterator<Item = ValidTime> {
        self.from().into_iter().chain(self.to())
    }

    /// The numbers `valid_from` and `valid_to` of the signed body. They may be day codes.
    pub fn signed(self) -> [Option<i64>; 2] {
        let number = |stored: i64| {
            if stored < 0 {
                stored + EARLY_BIAS
            } else {
                stored
            }
        };
        [self.from.map(number), self.to.map(number)]
    }

    /// The body version `v` that a claim with this validity is signed with.
    pub fn body_version(self) -> u64 {
        match self.has_early_time() && !has_negative(self.signed()) {
            true => Self::EXACT_BODY_VERSION,
            false => BODY_VERSION,
        }
    }

    /// The minimum format version that supports this period's encoding.
    pub fn since(self) -> u16 {
        if self.has_early_time() {
            TYPED_SINCE
        } else {
            1
        }
    }

    /// Re-encodes the period for format `version`.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::OutOfRange`] if that version cannot represent a bound.
    pub fn for_format(self, version: u16) -> Result<Self, InputRefusal> {
        const WHOLE_DAY: &str = "midnight UTC for a time before 1970, until an operator \
                                 runs `stemedb node activate 3`";
        if version >= TYPED_SINCE {
            return Self::new(self.from(), self.to());
        }
        let coded = |time: Option<ValidTime>, field| match time.map(compat::encode_time) {
            None => Ok(None),
            Some(Some(number)) => Ok(Some(number.ms().cast_signed())),
            Some(None) => Err(out_of_range(field, WHOLE_DAY)),
        };
        Ok(Self {
            from: coded(self.from(), "valid_from")?,
            to: coded(self.to(), "valid_to")?,
        })
    }

    /// Whether a constructor could have produced these stored bounds, so that each body has exactly
    /// one valid archive.
    pub(super) fn is_well_formed(self) -> bool {
        let [from, to] = self.signed();
        let is_same = |made: Self| (made.from, made.to) == (self.from, self.to);
        Self::from_signed(from, to)
            .is_ok_and(|made| is_same(made) || Self::new(self.from(), self.to()).is_ok_and(is_same))
    }

    fn has_early_time(self) -> bool {
        has_negative([self.from, self.to])
    }
}

/// Orders periods by their starts, and then by their ends. An absent bound comes first.
impl Ord for Validity {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        (self.from(), self.to()).cmp(&(other.from(), other.to()))
    }
}

impl PartialOrd for Validity {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Validity {
    fn eq(&self, other: &Self) -> bool {
        let ends = |validity: Self| (validity.from(), validity.to());
        ends(*self) == ends(*other)
    }
}

impl Eq for Validity {}

impl From<&Self> for Validity {
    fn from(validity: &Self) -> Self {
        *validity
    }
}

impl From<&ArchivedValidity> for Validity {
    fn from(archived: &ArchivedValidity) -> Self {
        Self {
            from: archived.from.as_ref().map(i64::from),
            to: archived.to.as_ref().map(i64::from),
        }
    }
}

fn time_of(stored: i64) -> ValidTime {
    match stored < 0 {
        true => ValidTime(stored + EARLY_BIAS),
        false => compat::decode_time(ValidTime(stored)),
    }
}

fn has_negative(numbers: [Option<i64>; 2]) -> bool {
    numbers.into_iter().flatten().any(i64::is_negative)
}

fn out_of_range(field: &'static str, expected: &'static str) -> InputRefusal {
    InputRefusal::new(RefusalCode::OutOfRange, field, expected)
}

#[cfg(test)]
mod tests {
    use super::*;

    const YEAR: i64 = 365 * 86_400_000;

    fn between(from: i64, to: i64) -> Validity {
        Validity::new(ValidTime::from_ms(from), ValidTime::from_ms(to)).unwrap()
    }

    #[test]
    fn each_format_spells_the_same_interval() {
        for (from, v, since, coded) in [
            (-YEAR, 1, 3, [719_163, 719_528]),
            (0, 2, 3, [719_528, YEAR]),
            (YEAR, 1, 1, [YEAR, 2 * YEAR]),
        ] {
            let spelling = |it: Validity| (it.signed(), it.body_version(), it.since());
            let year = between(from, from + YEAR);
            assert_eq!(spelling(year), ([Some(from), Some(from + YEAR)], v, since));
            let old = year.for_format(2).unwrap();
            assert_eq!(spelling(old), (coded.map(Some), 1, 1));
            assert_eq!(old, year);
            assert_eq!(spelling(old.for_format(3).unwrap()), spelling(year));
            assert!(old.is_well_formed() && year.is_well_formed());
        }
        assert!(between(-1, YEAR).for_format(2).is_err());
    }

    #[test]
    fn a_small_number_is_a_day_code_unless_the_other_is_negative() {
        let read = |from, to| Validity::from_signed(Some(from), Some(to)).unwrap();
        assert_eq!(read(-YEAR, 0), between(-YEAR, 0));
        assert_eq!(read(719_163, 719_528), between(-YEAR, 0));
    }

    #[test]
    fn an_archive_that_no_signed_body_gives_is_malformed() {
        for (from, to) in [
            (-YEAR - EARLY_BIAS, 719_528),
            (5, 6 - EARLY_BIAS),
            (YEAR - EARLY_BIAS, 2 * YEAR),
            (i64::MIN, YEAR),
            (YEAR, i64::MAX),
            (YEAR, YEAR),
        ] {
            let forged = Validity {
                from: Some(from),
                to: Some(to),
            };
            assert!(!forged.is_well_formed(), "{forged:?}");
        }
    }
}
