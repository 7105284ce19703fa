//! The marks by which a claim says how it relates to its author's other claims.
//!
//! They are entries of `meta`, because released verifiers refuse a claim with an unknown field. A
//! claim without marks has the meaning that it had before format version 4.

use super::{Lifecycle, Validity};
use crate::{Timestamp, ValidTime};

/// The meta key of a claim's [`StatementRole`].
pub const STATEMENT_META_KEY: &str = "stemedb.statement";
/// The meta key of a claim's [`SparedPeriods`].
pub const SPARES_META_KEY: &str = "stemedb.spares";

/// The marks of one claim. The default has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClaimMarks {
    /// Whether the claim adds an item, or belongs to a whole statement.
    pub role: Option<StatementRole>,
    /// The periods that an undated claim leaves alone.
    pub spares: Option<SparedPeriods>,
}

/// The relation of a claim to the other values of its question.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatementRole {
    /// The claim adds an item to a list, and says nothing about other values. The number tells it
    /// apart from a concurrent addition of that item, which a removal has not seen.
    Addition(u64),
    /// The claim is one of all the values that its author now states. They replace the author's
    /// earlier claims, even if the predicate has many values. The number tells apart statements
    /// with equal timestamps, and never orders them.
    Whole(u64),
}

crate::named_enum! {
    /// The periods in which an undated claim gives way to the claims for those periods.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum SparedPeriods {
        /// The periods that had ended when the claim was made.
        Past = "past",
        /// The periods that had ended, and those that had not begun.
        PastAndFuture = "past_and_future",
    }
}

impl ClaimMarks {
    /// The format version that introduced the marks.
    pub const SINCE: u16 = 4;

    /// Reads the marks among the entries of `meta`. Malformed ones are ignored.
    pub fn of<'a>(meta: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let mut marks = Self::default();
        for (key, text) in meta {
            match key {
                STATEMENT_META_KEY => marks.role = StatementRole::parse(text),
                SPARES_META_KEY => marks.spares = SparedPeriods::from_word(text),
                _ => {}
            }
        }
        marks
    }

    /// The marks as entries of `meta`.
    pub fn entries(self) -> impl Iterator<Item = (&'static str, String)> {
        let role = self.role.map(|role| {
            let (StatementRole::Addition(number) | StatementRole::Whole(number)) = role;
            format!("{} {number:016x}", role.as_str())
        });
        let role = role.map(|text| (STATEMENT_META_KEY, text));
        let spares = (self.spares).map(|it| (SPARES_META_KEY, it.as_str().to_owned()));
        role.into_iter().chain(spares)
    }

    /// Whether the claim adds an item to a list.
    pub fn is_addition(self) -> bool {
        matches!(self.role, Some(StatementRole::Addition(_)))
    }

    /// Whether a claim with these marks is the end of its value.
    pub fn mark_an_end(self, lifecycle: Lifecycle, validity: Validity) -> bool {
        !lifecycle.is_active() && self.spares.is_some() && validity.from().is_some()
    }

    /// Whether a claim with these marks and this `validity`, which was made at `made_at`, gives way
    /// to one that is valid in `period`.
    pub fn spare(self, validity: Validity, made_at: Timestamp, period: Validity) -> bool {
        let spared = self.spares.filter(|_| !validity.is_bounded());
        spared.is_some_and(|it| it.include(period, made_at.into()))
    }

    /// The number of the whole statement to which the claim belongs, if it says so.
    pub fn whole_statement(self) -> Option<u64> {
        match self.role? {
            StatementRole::Whole(number) => Some(number),
            StatementRole::Addition(_) => None,
        }
    }
}

impl StatementRole {
    /// The role's name in records and answers.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Addition(_) => "addition",
            Self::Whole(_) => "whole",
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let (word, digits) = text.split_once(' ')?;
        let number = u64::from_str_radix(digits, 16).ok()?;
        [Self::Addition(number), Self::Whole(number)]
            .into_iter()
            .find(|it| it.as_str() == word)
    }
}

impl SparedPeriods {
    /// Whether a claim that was made at `stated_at` leaves `period` alone.
    pub fn include(self, period: Validity, stated_at: ValidTime) -> bool {
        match self {
            Self::Past => period.to().is_some_and(|end| end <= stated_at),
            Self::PastAndFuture => !period.contains(stated_at),
        }
    }
}

#[test]
fn marks_have_these_texts() {
    let whole = ClaimMarks {
        role: Some(StatementRole::Whole(0xab)),
        spares: Some(SparedPeriods::PastAndFuture),
    };
    let addition = ClaimMarks {
        role: Some(StatementRole::Addition(1)),
        spares: Some(SparedPeriods::Past),
    };
    for (marks, role, spares) in [
        (whole, "whole 00000000000000ab", "past_and_future"),
        (addition, "addition 0000000000000001", "past"),
    ] {
        let meta = [("stemedb.statement", role), ("stemedb.spares", spares)];
        assert_eq!(ClaimMarks::of(meta.into_iter()), marks);
        assert!(
            marks
                .entries()
                .eq(meta.map(|(key, text)| (key, text.to_owned())))
        );
    }
    let malformed = [(STATEMENT_META_KEY, "whole"), (SPARES_META_KEY, "all")];
    assert_eq!(ClaimMarks::of(malformed.into_iter()), ClaimMarks::default());
}
