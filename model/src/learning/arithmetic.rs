//! Fast, approximate integer arithmetic for ratios, logarithms and powers.

use crate::lens::{EXP2_ONE, LOG2_ONE, Millionths, WHOLE, exp2_neg, log2};
use std::num::NonZeroU64;
use std::sync::LazyLock;

/// One bit, in the unit of [`logarithm`] and [`power`].
pub(super) const BIT: u64 = 256;

/// `value * numerator / denominator`, rounded down; 0 if the denominator is 0.
pub(super) fn scaled(value: u64, numerator: u64, denominator: u64) -> u64 {
    if denominator == 0 {
        return 0;
    }
    if let Some(product) = value.checked_mul(numerator) {
        return product / denominator;
    }
    let wide = u128::from(value) * u128::from(numerator) / u128::from(denominator);
    u64::try_from(wide).unwrap_or(u64::MAX)
}

/// `value` times a factor in millionths.
pub(super) fn times(value: u64, factor: Millionths) -> u64 {
    scaled(value, factor, WHOLE)
}

/// `log2(x)` in 256ths, from the leading 11 bits of `x`. Zero is taken as one.
pub(super) fn logarithm(x: u64) -> u64 {
    static FRACTIONS: LazyLock<Vec<u64>> = LazyLock::new(|| {
        let fraction = |mantissa| log2(mantissa) * BIT / LOG2_ONE - 10 * BIT;
        let mantissas = (1024..2048).filter_map(NonZeroU64::new);
        mantissas.map(fraction).collect()
    });
    let x = x.max(1);
    let mantissa = ((x << x.leading_zeros()) >> 53) & 1023;
    u64::from(x.ilog2()) * BIT + entry(&FRACTIONS, mantissa)
}

/// `2^-(cost / 256)` in units of 2^-40.
pub(super) fn power(cost: u64) -> u64 {
    static FRACTIONS: LazyLock<Vec<u64>> = LazyLock::new(|| {
        let bit = NonZeroU64::new(BIT).unwrap_or(NonZeroU64::MIN);
        let fraction = |step| exp2_neg(step, bit) / (EXP2_ONE >> 40);
        (0..BIT).map(fraction).collect()
    });
    entry(&FRACTIONS, cost % BIT) >> (cost / BIT).min(63)
}

/// Returns `numbers[place]`, or 0 if the index is out of range.
pub(super) fn entry(numbers: &[u64], place: impl TryInto<usize>) -> u64 {
    let found = place.try_into().ok().and_then(|place| numbers.get(place));
    found.copied().unwrap_or(0)
}

/// Adds `more` to `numbers[place]`, saturating. Does nothing if the index is out of range.
pub(crate) fn add_at(numbers: &mut [u64], place: usize, more: u64) {
    if let Some(number) = numbers.get_mut(place) {
        *number = number.saturating_add(more);
    }
}

/// Converts a count or index to `u32`, saturating.
pub(super) fn narrow(number: impl TryInto<u32>) -> u32 {
    number.try_into().unwrap_or(u32::MAX)
}
