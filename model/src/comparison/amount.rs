//! Brings the numbers of one question into common units.
//!
//! Of the units that convert into each other, the first that is met is the common one. So no number
//! changes the amount of one that was met before it.

use super::{Quantity, unit_key};
use crate::lens::ClaimValue;
use crate::units::{UnitConversion, WrittenUnit};
use std::cmp::Ordering;

/// The most units of one question that are read. Further ones agree only with themselves.
const UNITS_MAX: usize = 64;
/// A longer text is not read as a number with a unit.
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

/// The units that were met on a question.
pub(crate) struct CommonUnits<'a> {
    predicate: &'a str,
    met: Vec<ConvertedUnit<'a>>,
    /// How many may be met.
    room: usize,
}

struct ConvertedUnit<'a> {
    text: &'a str,
    written: WrittenUnit,
    common: &'a str,
    conversion: UnitConversion,
}

impl<'a> CommonUnits<'a> {
    /// Whatever converts to the unit `preferred` is given in it.
    pub(crate) fn new(predicate: &'a str, preferred: &'a str) -> Self {
        let mut units = Self {
            predicate,
            met: Vec::new(),
            room: UNITS_MAX,
        };
        units.meet(unit_key(preferred.trim()));
        units
    }

    /// Converts nothing.
    pub(crate) fn none() -> Self {
        Self {
            predicate: "",
            met: Vec::new(),
            room: 0,
        }
    }

    /// The amount of a number, or of a text such as `30 s`.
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
    /// Unit by unit, and ascending in each.
    pub(super) fn order(&self, other: &Self) -> Ordering {
        (self.unit.cmp(other.unit)).then(self.number.total_cmp(&other.number))
    }

    /// How far from it the amounts lie that would be stated like it.
    pub(super) fn rounding(&self) -> f64 {
        self.conversion.rounding(self.stated).unwrap_or(0.0)
    }

    pub(super) fn is_within(&self, distance: f64, other: &Self) -> bool {
        self.unit == other.unit && (self.number - other.number).abs() <= distance
    }

    /// Whether whoever converts between the units that they were stated in has to round.
    pub(super) fn needs_rounding(&self, other: &Self) -> bool {
        !self.conversion.is_commensurate(other.conversion)
    }
}

/// The digits of a text such as `5,000 g`, and what may be its unit. Commas group thousands.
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
    // `32F` is a seat, and `12B` a gate.
    let is_code = matches!(rest.as_bytes(), [b'A'..=b'Z']);
    let unit = rest.trim_start();
    let is_unit = unit.starts_with(|first: char| {
        first.is_ascii_alphabetic() || first == '%' || !first.is_ascii()
    });
    (is_number && is_unit && !is_code).then_some((text.strip_suffix(rest)?, unit))
}
