//! Converts the numbers on one question to common units.
//!
//! Among convertible units, the first one seen becomes the common unit. So a later number never
//! changes the amount of an earlier one.

use super::{Quantity, unit_key};
use crate::lens::ClaimValue;
use crate::units::{UnitConversion, WrittenUnit};
use std::cmp::Ordering;

/// Maximum number of units parsed per question. Further units are not converted.
const UNITS_MAX: usize = 64;
/// Maximum length of a text that is parsed as a number with a unit.
const TEXT_BYTES_MAX: usize = 48;

/// A number in a common unit.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CommonAmount<'a> {
    pub unit: &'a str,
    pub number: f64,
    /// The number as it was stated.
    stated: f64,
    conversion: UnitConversion,
}

/// The units seen on a question, each with its conversion to a common unit.
pub(crate) struct CommonUnits<'a> {
    predicate: &'a str,
    met: Vec<ConvertedUnit<'a>>,
    /// Maximum number of distinct units that are parsed and cached in `met`.
    room: usize,
}

struct ConvertedUnit<'a> {
    text: &'a str,
    written: WrittenUnit,
    common: &'a str,
    conversion: UnitConversion,
}

impl<'a> CommonUnits<'a> {
    /// Creates a converter that uses `preferred` as the common unit wherever it can.
    pub(crate) fn new(predicate: &'a str, preferred: &'a str) -> Self {
        let mut units = Self {
            predicate,
            met: Vec::new(),
            room: UNITS_MAX,
        };
        units.meet(unit_key(preferred.trim()));
        units
    }

    /// Creates a converter that leaves every number in its own unit.
    pub(crate) fn none() -> Self {
        Self {
            predicate: "",
            met: Vec::new(),
            room: 0,
        }
    }

    /// Converts a number, or a text such as `30 s`, to its common unit; `None` for other values.
    pub(crate) fn amount(&mut self, quantity: Quantity<'a>) -> Option<CommonAmount<'a>> {
        match quantity.value {
            ClaimValue::Number(number) => {
                let converted = self
                    .meet(quantity.unit)
                    .and_then(|unit| unit.amount(number));
                Some(converted.unwrap_or(CommonAmount {
                    unit: quantity.unit,
                    number,
                    stated: number,
                    conversion: UnitConversion::by_power(0),
                }))
            }
            ClaimValue::Text(text) => {
                let (digits, unit) = split_amount(text)?;
                let unit = self.meet(unit).filter(|unit| unit.written.is_bare())?;
                unit.amount(digits.replace(',', "").parse().ok()?)
            }
            ClaimValue::Boolean(_) | ClaimValue::Reference(_) => None,
        }
    }

    fn meet(&mut self, text: &'a str) -> Option<&ConvertedUnit<'a>> {
        if self.met.len() < self.room && self.met.iter().all(|unit| unit.text != text) {
            let written = WrittenUnit::read(text);
            let to = |other| UnitConversion::between(&written, other, self.predicate);
            let known = self.met.iter().map(|unit| (unit.text, &unit.written));
            let (common, conversion) = known
                .chain([(text, &written)])
                .find_map(|(text, other)| Some((text, to(other)?)))?;
            self.met.push(ConvertedUnit {
                text,
                written,
                common,
                conversion,
            });
        }
        self.met.iter().find(|unit| unit.text == text)
    }
}

impl<'a> ConvertedUnit<'a> {
    fn amount(&self, stated: f64) -> Option<CommonAmount<'a>> {
        Some(CommonAmount {
            unit: self.common,
            number: self.conversion.apply(stated)? + 0.0, // never -0
            stated,
            conversion: self.conversion,
        })
    }
}

impl CommonAmount<'_> {
    /// Orders amounts by unit, then by number.
    pub(super) fn order(&self, other: &Self) -> Ordering {
        (self.unit.cmp(other.unit)).then(self.number.total_cmp(&other.number))
    }

    /// The rounding uncertainty implied by the stated digits, in the common unit.
    pub(super) fn rounding(&self) -> f64 {
        self.conversion.rounding(self.stated).unwrap_or(0.0)
    }

    pub(super) fn is_within(&self, distance: f64, other: &Self) -> bool {
        self.unit == other.unit && (self.number - other.number).abs() <= distance
    }

    /// Whether converting between the two amounts' original units requires rounding.
    pub(super) fn needs_rounding(&self, other: &Self) -> bool {
        !self.conversion.is_commensurate(other.conversion)
    }
}

/// Splits a text such as `5,000 g` into its digits and a possible unit. Commas group thousands.
pub(super) fn split_amount(text: &str) -> Option<(&str, &str)> {
    let text = text.trim();
    let unsigned = text.strip_prefix('-').unwrap_or(text);
    if text.len() > TEXT_BYTES_MAX || !unsigned.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let rest = unsigned.trim_start_matches(|one| matches!(one, '0'..='9' | '.' | ','));
    let digits = unsigned.strip_suffix(rest)?;
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let is_number = (whole == "0" || !whole.starts_with('0'))
        && whole.split(',').skip(1).all(|group| group.len() == 3)
        && !fraction.contains(['.', ',']);
    // A single capital letter is a code, not a unit: seat `32F`, gate `12B`.
    let is_code = matches!(rest.as_bytes(), [b'A'..=b'Z']);
    let unit = rest.trim_start();
    let is_unit = unit.starts_with(|first: char| {
        first.is_ascii_alphabetic() || first == '%' || !first.is_ascii()
    });
    (is_number && is_unit && !is_code).then_some((text.strip_suffix(rest)?, unit))
}
