//! Ranges of amounts, such as 4 kg to 6 kg.

use super::amount::{CommonUnits, split_amount};
use super::{Quantity, unit_key};
use crate::lens::ClaimValue;

/// An inclusive range of amounts.
#[derive(Clone, Debug, PartialEq)]
pub struct AmountRange {
    /// The lower and upper bound.
    pub ends: [f64; 2],
    /// The unit of both bounds.
    pub unit: String,
}

impl AmountRange {
    /// Whether the range contains `quantity`, after conversion to the range's unit.
    pub fn contains(&self, predicate: &str, quantity: Quantity<'_>) -> bool {
        let [least, greatest] = self.ends;
        let number = quantity.in_unit(predicate, &self.unit);
        number.is_some_and(|number| (least..=greatest).contains(&number))
    }
}

impl<'a> Quantity<'a> {
    /// Reads a number with a unit, such as `3,000 m`.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (digits, unit) = split_amount(text)?;
        let value = ClaimValue::Number(digits.replace(',', "").parse().ok()?);
        Some(Self { value, unit })
    }

    /// Converts the number to `unit`; `None` if that is impossible. `predicate` helps to resolve
    /// ambiguous units.
    pub fn in_unit(self, predicate: &str, unit: &str) -> Option<f64> {
        let [stated, wanted] = [self.unit, unit].map(|unit| unit_key(unit.trim()));
        if let (ClaimValue::Number(number), true) = (self.value, stated == wanted) {
            return Some(number);
        }
        let amount = CommonUnits::new(predicate, wanted).amount(Quantity {
            value: self.value,
            unit: stated,
        })?;
        (amount.unit == wanted).then_some(amount.number)
    }
}

#[test]
fn a_range_holds_the_amounts_of_any_unit_that_converts() {
    let range = AmountRange {
        ends: [4.0, 6.0],
        unit: "kg".to_owned(),
    };
    let holds = |text| range.contains("mass", Quantity::parse(text).unwrap());
    assert_eq!(["5 kg", "6,000 g", "11lb"].map(holds), [true; 3]);
    assert_eq!(["5 g", "6001 g", "5 m", "5 apples"].map(holds), [false; 4]);
}
