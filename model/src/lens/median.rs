//! The weighted median of numbers, and their spread.
//!
//! Every figure is a number that somebody claimed: nothing is averaged, so no float is rounded.

use super::Millionths;

/// The range and weighted quartiles of the numbers on a question.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct NumberSpread {
    /// The smallest claimed number.
    pub min: f64,
    /// The smallest number at which the cumulative weight reaches one quarter.
    pub lower_quartile: f64,
    /// The smallest number at which the cumulative weight reaches three quarters.
    pub upper_quartile: f64,
    /// The largest claimed number.
    pub max: f64,
}

/// `Eq` is valid because claimed numbers are never NaN.
impl Eq for NumberSpread {}

/// A number, its weight, and the rank of its claim.
pub(super) type WeighedNumber = (f64, Millionths, usize);

/// Returns the claim rank of the lower weighted median, and the spread. If all weights are 0, the
/// numbers count equally.
pub(super) fn weighted_median(mut numbers: Vec<WeighedNumber>) -> Option<(usize, NumberSpread)> {
    numbers.sort_unstable_by(|a, b| a.0.total_cmp(&b.0).then(a.2.cmp(&b.2)));
    if numbers.iter().all(|(_, weight, _)| *weight == 0) {
        numbers.iter_mut().for_each(|(_, weight, _)| *weight = 1);
    }
    let total: Millionths = numbers.iter().map(|(_, weight, _)| weight).sum();
    let quartile = |quarters: u64| {
        let mut below = 0;
        numbers.iter().find(|(_, weight, _)| {
            below += weight;
            4 * below >= quarters * total
        })
    };
    let spread = NumberSpread {
        min: numbers.first()?.0,
        lower_quartile: quartile(1)?.0,
        upper_quartile: quartile(3)?.0,
        max: numbers.last()?.0,
    };
    Some((quartile(2)?.2, spread))
}
