//! Tolerances for comparing numbers.

use crate::record::FiniteNumber;
use std::fmt;

/// The millionths in one per cent.
const PER_CENT: u32 = 10_000;

/// The maximum difference between two numbers that agree, inclusive.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Tolerance {
    /// Millionths of the greater magnitude, below 1,000,000: `0.5%` is 5,000.
    Relative(u32),
    /// A non-negative absolute difference, such as `2`.
    Absolute(FiniteNumber),
}

/// `Eq` is valid because a tolerance is never NaN.
impl Eq for Tolerance {}

impl Tolerance {
    /// Parses a percentage below 100 with up to four decimals (`0.5%`), or an absolute difference
    /// (`2`).
    pub fn from_word(word: &str) -> Option<Self> {
        let word = word.trim();
        if let Some(share) = word.strip_suffix('%') {
            return millionths_of(share.trim_end()).map(Self::Relative);
        }
        if !word.starts_with(|first: char| first.is_ascii_digit() || first == '.') {
            return None;
        }
        FiniteNumber::new(word.parse().ok()?).map(Self::Absolute)
    }

    /// Whether two numbers lie within this tolerance of each other.
    ///
    /// Uses only operations whose rounding IEEE 754 defines, so all machines get the same result.
    pub fn covers(self, one: f64, other: f64) -> bool {
        let magnitude = one.abs().max(other.abs());
        let allowed = match self {
            Self::Relative(millionths) => magnitude * (f64::from(millionths) / 1e6),
            Self::Absolute(distance) => distance.get(),
        };
        // Allow for binary rounding: as doubles, 1.1 and 1 differ by slightly more than 0.1.
        let rounding = (magnitude * (2.0 * f64::EPSILON)).min(allowed / 1024.0);
        (one - other).abs() - rounding <= allowed
    }
}

impl fmt::Display for Tolerance {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (number, unit) = match *self {
            Self::Relative(millionths) => (f64::from(millionths) / f64::from(PER_CENT), "%"),
            Self::Absolute(distance) => (distance.get(), ""),
        };
        write!(out, "{}{unit}", ryu_js::Buffer::new().format(number))
    }
}

/// Parses a percentage into millionths.
fn millionths_of(per_cent: &str) -> Option<u32> {
    let (whole, fraction) = per_cent.split_once('.').unwrap_or((per_cent, ""));
    let mut digits = whole.bytes().chain(fraction.bytes()).peekable();
    if digits.peek().is_none() || !digits.all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let fraction = fraction.trim_end_matches('0');
    let millionths: u32 = format!("{whole}{fraction:0<4}").parse().ok()?;
    (fraction.len() <= 4 && millionths < 100 * PER_CENT).then_some(millionths)
}
