//! The arithmetic from one unit to another.
//!
//! The library `fend` knows the sizes and dimensions of units. It is asked once for a pair of them,
//! and not for each number. Quotients convert term by term, so `g/kg` never becomes `mL/L`.

use super::symbols::is_temperature;
use super::written::{UnitTerm, WrittenUnit};

/// The significant digits of a result that needs more than a power of ten. The errors of binary
/// arithmetic lie beyond them.
const DIGITS: i32 = 14;

/// Takes `x` to `x * 10^power * factor + offset`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct UnitConversion {
    power: i32,
    factor: f64,
    offset: f64,
}

impl UnitConversion {
    /// Moves the decimal point.
    pub(super) const fn by_power(power: i32) -> Self {
        Self {
            power,
            factor: 1.0,
            offset: 0.0,
        }
    }

    /// The conversion between two units of one quantity.
    pub(super) fn between(from: &WrittenUnit, to: &WrittenUnit) -> Option<Self> {
        if from.denominators.len() != to.denominators.len() {
            return None;
        }
        let mut whole = Self::of_terms(&from.numerator, &to.numerator)?;
        for (from, to) in from.denominators.iter().zip(&to.denominators) {
            let below = Self::of_terms(from, to)?;
            whole.power -= below.power;
            whole.factor /= below.factor;
        }
        Some(whole)
    }

    /// Whether zero becomes another number, as between temperatures.
    pub(super) fn has_offset(self) -> bool {
        self.offset != 0.0
    }

    /// The number in the other unit, unless it is out of range there.
    pub(super) fn apply(self, number: f64) -> Option<f64> {
        let shifted = shifted(number, self.power)?;
        if !shifted.is_finite() || (shifted == 0.0) != (number == 0.0) {
            return None;
        }
        if self == Self::by_power(self.power) {
            return Some(shifted);
        }
        let product = shifted * self.factor;
        let sum = product + self.offset;
        // Digits that an offset cancels are lost.
        let (_, largest) = scientific(product.abs().max(self.offset.abs()))?;
        let (_, exponent) = scientific(sum)?;
        match usize::try_from(DIGITS - 1 - (largest - exponent).max(0)) {
            Ok(decimals) => format!("{sum:.decimals$e}").parse().ok(),
            Err(_) => Some(0.0),
        }
    }

    fn of_terms(from: &UnitTerm, to: &UnitTerm) -> Option<Self> {
        let measures = match (&from.measure, &to.measure) {
            _ if from.words != to.words => return None,
            (one, other) if one == other => Self::by_power(0),
            (Some(from), Some(to)) => Self::of_measures(from, to)?,
            (Some(_) | None, _) => return None,
        };
        Some(Self {
            power: measures.power + from.power - to.power,
            ..measures
        })
    }

    /// The conversion between two of the library's expressions.
    pub(super) fn of_measures(from: &str, to: &str) -> Option<Self> {
        // No number of days is a month or a year.
        let is_calendar = |measure| matches!(measure, "month" | "year");
        if is_calendar(from) != is_calendar(to) {
            return None;
        }
        let converted = |number: &str| {
            let question = format!("({number} ({from}) to ({to})) to 20 sf");
            let answer = fend_core::evaluate(&question, &mut fend_core::Context::new()).ok()?;
            let answer = answer.get_main_result().trim_start_matches("approx. ");
            let mut number = answer.split(|one: char| !matches!(one, '0'..='9' | '.' | '-'));
            number.next().map(str::to_owned)
        };
        // Beside so large a number the offset vanishes.
        let factor = format!("{}e-30", converted("1e30")?).parse().ok()?;
        let offset = match is_temperature(from) {
            true => converted("0")?.parse().ok()?,
            false => 0.0,
        };
        let (power, factor) = match scientific(factor)? {
            (digits, power) if digits == "1" => (power, 1.0),
            _ => (0, factor),
        };
        Some(Self {
            power,
            factor,
            offset,
        })
    }
}

/// A number times a power of ten, exactly as its decimal digits say: 1.005 thousand is 1005.
fn shifted(number: f64, power: i32) -> Option<f64> {
    let (digits, exponent) = scientific(number)?;
    format!("{digits}e{}", exponent + power).parse().ok()
}

/// The shortest digits that mean a finite number, and their exponent.
fn scientific(number: f64) -> Option<(String, i32)> {
    let mut text = format!("{number:e}");
    let (digits, exponent) = text.split_once('e')?;
    let exponent = exponent.parse().ok()?;
    text.truncate(digits.len());
    Some((text, exponent))
}
