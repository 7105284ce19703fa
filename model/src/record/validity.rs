//! When a claim holds, and how its signed body spells that.
//!
//! A bound is signed as milliseconds since the Unix epoch. Small numbers are ambiguous, since
//! [day codes](crate::legacy) use them too. They are day codes unless the body rules that out: by a
//! negative bound, or else by [`Validity::EXACT_BODY_VERSION`].

use super::BODY_VERSION;
use crate::legacy::{self, AFTER_DAY_CODES, TYPED_SINCE};
use crate::refusal::{InputRefusal, RefusalCode};
use crate::time::ValidTime;
use rkyv::{Archive, Deserialize, Serialize};

/// When a claim holds: from the first time (included) to the second (not included), either of them
/// open. Two are equal if they have the same moments, however they are spelt.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, Default)]
#[rkyv(derive(Debug))]
pub struct Validity {
    from: Option<i64>,
    to: Option<i64>,
}

/// A stored bound is its signed number. That of an early time which is no day code is lowered by
/// this, and so is negative.
const EARLY_BIAS: i64 = 1 << 62;

impl Validity {
    /// The `v` of an assertion with a bound that would otherwise be taken for a day code.
    pub const EXACT_BODY_VERSION: u64 = 2;
    /// What a signed bound may be.
    pub const EXPECTED: &str =
        "whole milliseconds since the Unix epoch, from the year 0 to 2^53 - 1";

    /// The interval `[from, to)`.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::OutOfRange`] if it is empty.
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

    /// The interval that these numbers spell in a body whose `v` is 1.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::OutOfRange`] if it is empty, or a number is no [`ValidTime`].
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

    /// The first moment, if there is one.
    pub fn from(self) -> Option<ValidTime> {
        self.from.map(time_of)
    }

    /// The first moment after it, if there is one.
    pub fn to(self) -> Option<ValidTime> {
        self.to.map(time_of)
    }

    /// Whether it has a beginning or an end.
    pub fn is_bounded(self) -> bool {
        self.from.or(self.to).is_some()
    }

    /// Its first moment, else its last one; nothing for all time.
    pub fn moment(self) -> Option<ValidTime> {
        let last = || ValidTime::from_ms(self.to()?.ms() - 1);
        self.from().or_else(last)
    }

    /// The moment at which to look at it: `now` if that lies in it, else [`Validity::moment`].
    pub fn moment_near(self, now: ValidTime) -> ValidTime {
        self.moment().filter(|_| !self.contains(now)).unwrap_or(now)
    }

    /// Whether `moment` lies in it.
    pub fn contains(self, moment: ValidTime) -> bool {
        self.from().is_none_or(|from| from <= moment) && self.to().is_none_or(|to| moment < to)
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

    /// The `v` of the signed body.
    pub fn body_version(self) -> u64 {
        match self.has_early_time() && !has_negative(self.signed()) {
            true => Self::EXACT_BODY_VERSION,
            false => BODY_VERSION,
        }
    }

    /// The format version that its spelling needs.
    pub fn since(self) -> u16 {
        if self.has_early_time() {
            TYPED_SINCE
        } else {
            1
        }
    }

    /// The same interval as a format version spells it.
    ///
    /// # Errors
    ///
    /// [`RefusalCode::OutOfRange`] if that version has no spelling for a bound.
    pub fn for_format(self, version: u16) -> Result<Self, InputRefusal> {
        const WHOLE_DAY: &str = "before 1970 the beginning of a day in UTC, until an operator \
                                 runs `stemedb node activate 3`";
        if version >= TYPED_SINCE {
            return Self::new(self.from(), self.to());
        }
        let coded = |time: Option<ValidTime>, field| match time.map(legacy::encode_time) {
            None => Ok(None),
            Some(Some(number)) => Ok(Some(number.ms().cast_signed())),
            Some(None) => Err(out_of_range(field, WHOLE_DAY)),
        };
        Ok(Self {
            from: coded(self.from(), "valid_from")?,
            to: coded(self.to(), "valid_to")?,
        })
    }

    /// Whether a constructor can have made it: a body has one archive.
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
        false => legacy::decode_time(ValidTime(stored)),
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
