//! The terms under which claims are resolved.
//!
//! These are plain values; nothing here parses a request.

use super::RequestedComparison;
use crate::record::SourceClass;
use crate::time::{Duration, Stamp, ValidTime};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
const YEAR_MS: u64 = 365 * DAY_MS;

/// The query parameters that affect how claims are resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LensTerms {
    /// Claims accepted after this stamp are ignored, and not even listed as excluded.
    pub as_of: Stamp,
    /// If given, claims that do not hold at that moment are excluded.
    pub valid_at: Option<ValidTime>,
    /// How fast a weight decays up to `as_of`.
    pub half_life: HalfLife,
    /// Whether `deprecated` and `rejected` claims are candidates too.
    pub include_inactive: bool,
    /// The query's overrides of how the predicate's values are compared.
    pub comparison: RequestedComparison,
    /// Whether to include lists and citations in answers even before lens version 6.
    pub statements: bool,
}

impl LensTerms {
    /// The default terms as of a stamp: any validity, no decay and no inactive claims.
    pub fn at(as_of: Stamp) -> Self {
        Self {
            as_of,
            valid_at: None,
            half_life: HalfLife::Off,
            include_inactive: false,
            comparison: RequestedComparison::default(),
            statements: false,
        }
    }
}

/// How fast a claim's weight decays with age.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HalfLife {
    /// Weights do not decay.
    Off,
    /// A half life per tier, from regulatory to anecdotal: 10, 5, 2 and 1 years, 180 days, 30 days.
    /// A year has 365 days.
    Class,
    /// One half life for all tiers.
    Every(Duration),
}

impl HalfLife {
    /// The half life of a claim in tier `class`; `None` if it does not decay.
    pub fn of(self, class: SourceClass) -> Option<Duration> {
        match self {
            Self::Off => None,
            Self::Class => Duration::from_ms(match class {
                SourceClass::Regulatory => 10 * YEAR_MS,
                SourceClass::Clinical => 5 * YEAR_MS,
                SourceClass::Observational => 2 * YEAR_MS,
                SourceClass::Expert => YEAR_MS,
                SourceClass::Community => 180 * DAY_MS,
                SourceClass::Anecdotal => 30 * DAY_MS,
            }),
            Self::Every(duration) => Some(duration),
        }
    }
}

#[test]
fn the_stronger_the_class_the_longer_it_lasts() {
    let half_lives: Vec<_> = SourceClass::ALL
        .iter()
        .map(|class| HalfLife::Class.of(*class))
        .collect();
    assert!(half_lives.is_sorted_by(|a, b| a > b) && half_lives.iter().all(Option::is_some));
}
