//! How alike two numbers of a column are.

use crate::names::UNEQUAL_MAX;
use model::units::{UnitConversion, WrittenUnit};

/// Maximum units for which pairwise conversions are precomputed.
const UNITS_MAX: usize = 256;
/// Numbers that agree in this many leading digits get the full score for relative closeness.
const NEAR_DIGITS: f64 = 3.0;

/// The numbers of one column, ascending.
#[derive(Default)]
pub(crate) struct NumberColumn(Vec<f64>);

/// A matrix of conversions, indexed by source unit and then target unit.
pub(crate) struct UnitConversions(Vec<Vec<Option<UnitConversion>>>);

impl UnitConversions {
    pub(crate) fn between(units: &[String]) -> Self {
        let units = Vec::from_iter(units.iter().take(UNITS_MAX).map(|it| WrittenUnit::read(it)));
        let from =
            |from| Vec::from_iter(units.iter().map(|to| UnitConversion::between(from, to, "")));
        Self(units.iter().map(from).collect())
    }

    /// Converts a number between two units; returns it unchanged if there is no conversion.
    pub(crate) fn convert(&self, number: f64, [from, to]: [u32; 2]) -> f64 {
        let conversions = self.0.get(from as usize).filter(|_| from != to);
        let conversion = conversions.and_then(|it| *it.get(to as usize)?);
        conversion.and_then(|it| it.apply(number)).unwrap_or(number)
    }
}

impl NumberColumn {
    pub(crate) fn of(mut numbers: Vec<f64>) -> Self {
        numbers.sort_by(f64::total_cmp);
        Self(numbers)
    }

    /// The similarity of two numbers, from 0 to 1: the mean of their relative closeness and their
    /// closeness in rank. Rank keeps two years from matching just because their first digits agree.
    pub(crate) fn similarity(&self, one: f64, other: f64) -> f32 {
        if one == other {
            return 1.0;
        }
        let (least, most) = (one.min(other), one.max(other));
        let spread = (most - least) / least.abs().max(most.abs());
        let for_size = (-spread.log10() / NEAR_DIGITS).clamp(0.0, 1.0);
        let between =
            self.0.partition_point(|it| *it <= most) - self.0.partition_point(|it| *it < least);
        let half = |count: usize| (count as f64 / 2.0).max(1.0).ln();
        let for_rank = match half(self.0.len()) {
            0.0 => for_size,
            all => 1.0 - half(between) / all,
        };
        UNEQUAL_MAX * for_size.midpoint(for_rank) as f32
    }
}
