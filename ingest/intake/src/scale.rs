//! Multiplies numbers in decimal, so that 1.1 × 100 is 110, and not 110.00000000000001.

use crate::value::WHOLE_MAX;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use serde_json::{Number, Value};

const EXPECTED: &str = "expected a factor other than 0, such as 1000, 0.01 or 1e6";
/// Words by which a unit says that its numbers are scaled.
const SCALE_WORDS: [&str; 13] = [
    "hundred", "thousand", "million", "billion", "trillion", "mn", "mio", "bn", "000", "'000",
    "1000", "1,000", "'000s",
];

/// An exact decimal factor by which a column's numbers are multiplied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScaleFactor {
    text: String,
    decimal: DecimalNumber,
}

/// An exact decimal number, with the value `digits` × 10 ^ `power`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct DecimalNumber {
    digits: i128,
    power: i32,
}

impl ScaleFactor {
    /// Parses the non-zero decimal by which imported numbers are multiplied.
    ///
    /// # Errors
    ///
    /// Fails if `text` is not a number, is 0, or has too many digits.
    pub fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim().to_owned();
        let decimal = DecimalNumber::parse(&text);
        let decimal = decimal.filter(|one| one.digits != 0 && i64::try_from(one.digits).is_ok());
        let decimal = decimal.ok_or(EXPECTED)?;
        Ok(Self { text, decimal })
    }

    /// The factor as the user typed it.
    pub(crate) fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether the factor is 1.
    pub(crate) fn is_one(&self) -> bool {
        self.text.parse() == Ok(1.0)
    }

    /// Multiplies exactly, then rounds to the nearest `f64`; `None` on overflow or underflow.
    pub(crate) fn times(&self, number: &Number) -> Option<Number> {
        let number = DecimalNumber::parse(&number.to_string())?;
        let digits = number.digits.checked_mul(self.decimal.digits)?;
        let power = number.power.checked_add(self.decimal.power)?;
        let product: f64 = format!("{digits}e{power}").parse().ok()?;
        if product == 0.0 && digits != 0 {
            return None;
        }
        match product.fract() == 0.0 && product.abs() < WHOLE_MAX {
            true => format!("{product:.0}").parse().ok(),
            false => Number::from_f64(product),
        }
    }
}

/// Removes the scale word from a unit after scaling: `US$ millions` becomes `US$`. Returns `None`
/// if nothing remains, or for a unit like `km`, which no longer applies.
pub(crate) fn unscaled(unit: &str) -> Option<String> {
    let is_among = |word: &str, words: &[&str]| {
        let word = word.trim_matches(',').to_lowercase();
        words.contains(&&*word) || words.contains(&word.trim_end_matches('s'))
    };
    let words = || unit.split_whitespace();
    words().find(|word| is_among(word, &SCALE_WORDS))?;
    let rest = words().filter(|word| !is_among(word, &SCALE_WORDS));
    let rest: Vec<_> = rest
        .skip_while(|word| is_among(word, &["in", "of"]))
        .collect();
    let rest = rest.join(" ");
    let rest = rest.trim_end_matches(" in").trim_end_matches(',');
    (!rest.is_empty()).then(|| rest.to_owned())
}

impl DecimalNumber {
    fn parse(text: &str) -> Option<Self> {
        let (number, power) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let places = i32::try_from(fraction.len()).ok()?;
        Some(Self {
            digits: format!("{whole}{fraction}").parse().ok()?,
            power: power.parse::<i32>().ok()?.checked_sub(places)?,
        })
    }
}

impl Serialize for ScaleFactor {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.text)
    }
}

impl<'de> Deserialize<'de> for ScaleFactor {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = crate::template::plain(&Value::deserialize(deserializer)?);
        Self::parse(&text).map_err(D::Error::custom)
    }
}

#[test]
fn a_product_is_exact_in_decimal() {
    let times = |number: &str, factor| {
        let product = ScaleFactor::parse(factor)
            .unwrap()
            .times(&number.parse().unwrap());
        product.map(|product| product.to_string())
    };
    for (number, factor, product) in [
        ("5.2", "1000", "5200"),
        ("1.1", "100", "110"),
        ("-8.2", "1e6", "-8200000"),
        ("57", "0.01", "0.57"),
        ("0", "-3", "0"),
    ] {
        assert_eq!(times(number, factor).as_deref(), Some(product));
    }
    assert_eq!(
        [times("1e300", "1e300"), times("1", "1e-999")],
        [None, None]
    );
    for wrong in ["", "0", "1,000", "k", "1e", "NaN"] {
        assert!(ScaleFactor::parse(wrong).is_err(), "{wrong}");
    }
}

#[test]
fn a_scaled_unit_loses_its_scale_word() {
    for (unit, rest) in [
        ("thousands", None),
        ("km", None),
        ("US$, in millions", Some("US$")),
        ("in thousands of tonnes", Some("tonnes")),
    ] {
        assert_eq!(unscaled(unit).as_deref(), rest, "{unit}");
    }
}
