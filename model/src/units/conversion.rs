//! Conversion between units.
//!
//! Quotients convert term by term, so `g/kg` never becomes `mL/L`. It uses only operations that
//! IEEE 754 rounds in one way, so every machine gets the same digits.

use super::decimal::{first_place, last_place, rounded, shifted};
use super::size::UnitSize;
use super::written::{UnitTerm, WrittenUnit};

/// Significant digits kept when a conversion is not just a power of ten. Floating-point errors lie
/// beyond them.
const DIGITS: i32 = 14;
/// A converted number with up to this many digits is not rounded: 6 ft is 1.8288 m.
const SHORT_DIGITS_MAX: i32 = 8;
/// Minimum number of significant digits kept when a longer result is rounded.
const STATED_DIGITS_MIN: i32 = 4;
/// Maximum relative error attributed to rounding, so that 1 mi does not match 2 km.
const ROUNDING_SHARE_MAX: f64 = 0.05;
/// Words in a predicate's name which suggest temperature differences. No offset may be applied to
/// those.
const DIFFERENCES: [&str; 14] = [
    "amplitude",
    "anomalies",
    "anomaly",
    "change",
    "delta",
    "deviation",
    "diff",
    "difference",
    "differential",
    "error",
    "increase",
    "range",
    "rise",
    "warming",
];

/// A unit conversion that maps `x` to `x * 10^power * factor + offset`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct UnitConversion {
    power: i32,
    factor: f64,
    offset: f64,
    /// True for temperatures, whose zero is arbitrary, so that relative errors are meaningless.
    is_temperature: bool,
}

impl UnitConversion {
    /// A conversion that multiplies by `10^power`.
    pub const fn by_power(power: i32) -> Self {
        Self {
            power,
            factor: 1.0,
            offset: 0.0,
            is_temperature: false,
        }
    }

    /// The conversion between two units; `None` if they measure different quantities, or if it
    /// needs a temperature offset and the predicate's name suggests differences.
    pub fn between(from: &WrittenUnit, to: &WrittenUnit, predicate: &str) -> Option<Self> {
        if from.denominators.len() != to.denominators.len() {
            return None;
        }
        let mut whole = Self::of_terms(&from.numerator, &to.numerator)?;
        for (from, to) in from.denominators.iter().zip(&to.denominators) {
            let below = Self::of_terms(from, to)?;
            whole.power -= below.power;
            whole.factor /= below.factor;
        }
        (whole.offset == 0.0 || !is_difference(predicate)).then_some(whole)
    }

    /// Converts a number; `None` on overflow or underflow.
    pub fn apply(self, number: f64) -> Option<f64> {
        let shifted = shifted(number, self.power)?;
        if !shifted.is_finite() || (shifted == 0.0) != (number == 0.0) {
            return None;
        }
        if self.factor == 1.0 && self.offset == 0.0 {
            return Some(shifted);
        }
        let product = shifted * self.factor;
        let sum = product + self.offset;
        // Round relative to the largest term, because adding the offset may cancel leading digits.
        let largest = product.abs().max(self.offset.abs()).max(sum.abs());
        rounded(sum, first_place(largest)? + 1 - DIGITS).filter(|sum| sum.is_finite())
    }

    /// Converts a number and rounds it for display, to one digit more than its precision justifies:
    /// 15.4 square miles become 39.89 square kilometres.
    pub fn restate(self, number: f64) -> Option<f64> {
        let result = self.apply(number)?;
        let first = first_place(result)?;
        if self.factor == 1.0 || first - last_place(result)? < SHORT_DIGITS_MAX {
            return Some(result);
        }
        let justified = last_place(number)? + first_place(self.ratio()?)?;
        rounded(
            result,
            (justified - 1).min(first + 1 - STATED_DIGITS_MIN).min(0),
        )
    }

    /// The rounding uncertainty implied by the digits of `number`, in the target unit.
    pub(crate) fn rounding(self, number: f64) -> Option<f64> {
        let half = shifted(0.5, last_place(number)?)?;
        let reach = match self.is_temperature {
            true => half,
            false => half.min(number.abs() * ROUNDING_SHARE_MAX),
        };
        Some(reach * self.ratio()?)
    }

    /// Given two conversions to the same unit, whether one source unit is a whole multiple of the
    /// other, as hours are of minutes. Converting between such units needs no rounding.
    pub(crate) fn is_commensurate(self, other: Self) -> bool {
        let is_whole = |(one, other): (f64, f64)| {
            let times = one.max(other) / one.min(other);
            (times - times.round()).abs() <= times * 1e-14
        };
        self.offset == other.offset
            && (self.factor == other.factor
                || self.ratio().zip(other.ratio()).is_some_and(is_whole))
    }

    /// The total scale factor, ignoring the offset.
    fn ratio(self) -> Option<f64> {
        shifted(self.factor, self.power)
    }

    fn of_terms(from: &UnitTerm, to: &UnitTerm) -> Option<Self> {
        let measures = match (from.measure, to.measure) {
            _ if from.words != to.words => return None,
            (None, None) => Self::by_power(0),
            (from, to) => Self::of_sizes(from?, to?)?,
        };
        Some(Self {
            power: measures.power + from.power - to.power,
            ..measures
        })
    }

    fn of_sizes(from: UnitSize, to: UnitSize) -> Option<Self> {
        let factor = from.factor / to.factor;
        (from.quantity == to.quantity && from.exponent == to.exponent).then(|| Self {
            power: from.power - to.power,
            factor,
            offset: to.freezing - from.freezing * factor,
            is_temperature: from.is_temperature(),
        })
    }
}

/// Whether one of the words of a name, in `snake_case` or `camelCase`, is among [`DIFFERENCES`].
fn is_difference(predicate: &str) -> bool {
    let mut spaced = String::new();
    let mut follows_lower = false;
    for letter in predicate.chars() {
        spaced.extend((follows_lower && letter.is_ascii_uppercase()).then_some(' '));
        spaced.push(letter.to_ascii_lowercase());
        follows_lower = letter.is_ascii_lowercase();
    }
    spaced
        .split(|letter: char| !letter.is_ascii_alphabetic())
        .any(|word| {
            // Columns are often named like `tempanomaly`.
            let word = word
                .trim_start_matches("temperature")
                .trim_start_matches("temp");
            DIFFERENCES.contains(&word) || DIFFERENCES.contains(&word.trim_end_matches('s'))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conversion(from: &str, to: &str, predicate: &str) -> Option<UnitConversion> {
        UnitConversion::between(&WrittenUnit::read(from), &WrittenUnit::read(to), predicate)
    }

    #[test]
    fn units_have_their_defined_sizes() {
        for (from, size, to) in [
            ("oz", 28.349_523_125, "g"),
            ("stone", 6.350_293_18, "kg"),
            ("short ton", 0.907_184_74, "t"),
            ("yd", 91.44, "cm"),
            ("sq mi", 640.0, "acres"),
            ("acre", 0.404_685_642_24, "ha"),
            ("US gal", 3.785_411_784, "L"),
            ("cm3", 1.0, "mL"),
            ("knots", 1.852, "km/h"),
            ("week", 10_080.0, "min"),
            ("kcal", 4.184, "kJ"),
            ("atm", 1_013.25, "mbar"),
            ("TiB", 1_024.0, "GiB"),
            ("%", 10_000.0, "ppm"),
        ] {
            assert_eq!(
                conversion(from, to, "p").unwrap().apply(1.0),
                Some(size),
                "{from}"
            );
        }
    }

    #[test]
    fn a_restated_number_invents_no_precision() {
        for (number, from, result, to) in [
            (15.4, "sq mi", 39.89, "km2"),
            (15.4321, "sq mi", 39.968_96, "km2"),
            (70.0, "°F", 21.11, "°C"),
            (6.0, "ft", 1.8288, "m"),
            (1.0, "GiB", 1_073_741_824.0, "B"),
            (1.234_567_891, "kg", 1_234.567_891, "g"),
        ] {
            assert_eq!(
                conversion(from, to, "p").unwrap().restate(number),
                Some(result)
            );
        }
    }

    #[test]
    fn only_a_whole_word_makes_temperatures_differences() {
        for name in ["exchanger temperature", "sunrise_temp", "orangeStorage"] {
            assert!(conversion("°F", "°C", name).is_some(), "{name}");
        }
        for name in ["Temperature change", "dailyRanges", "TEMPANOMALY", "deltaT"] {
            assert!(conversion("°F", "°C", name).is_none(), "{name}");
        }
    }

    #[test]
    fn a_result_out_of_range_is_none() {
        assert_eq!(UnitConversion::by_power(9).apply(1e300), None);
        assert_eq!(UnitConversion::by_power(-30).apply(1e-300), None);
        assert_eq!(conversion("h", "s", "p").unwrap().apply(f64::MAX), None);
    }
}
