//! Makes the claims that a cell gives in a column of another type. No I/O.
//!
//! A value that was parsed may have been erased as the text that the file has. A value that is
//! stored as it is written may have been erased as any reading of that text.

use crate::sign::ReadClaim;
use crate::units::is_unit;
use host::text_input::composed;
use intake::{TextReading, all_readings};
use model::Assertion;
use model::comparison::UNIT_META_KEY;
use model::lens::ClaimValue;
use model::record::{FiniteNumber, Meta, Object, Text};
use model::units::WRITTEN_VALUE_META_KEY;
use serde_json::Value;

/// The claim with `text` as its value, if there is such a text.
pub(super) fn as_text(read: &ReadClaim, text: Option<&str>) -> Option<Assertion> {
    let mut claim = with_value(&read.assertion, object_of(&text?.into())?);
    // A conversion may have changed the unit that the text was stored with.
    claim.meta.remove(UNIT_META_KEY);
    // The number of a list's first item must not stand for the whole list.
    claim.meta.remove(WRITTEN_VALUE_META_KEY);
    Some(claim)
}

/// The claim with each other reading of its value, if that is stored as it is written. The node
/// itself recognises a value that is printed like the claim's.
pub(super) fn other_readings(read: &ReadClaim) -> Vec<Assertion> {
    if read.written.value.is_some() {
        return Vec::new();
    }
    let claim = &read.assertion;
    let own = ClaimValue::from(&claim.object).typed();
    let form = |TextReading { value, unit }| {
        let object = object_of(&value)?;
        // 1.125 is 1125 with another decimal mark, but only a correction changes that.
        let is_other_number = value.is_number() && matches!(claim.object, Object::Number(_));
        if is_other_number || ClaimValue::from(&object).typed() == own {
            return None;
        }
        let mut form = with_value(claim, object);
        if let Some(unit) = unit {
            form.meta.remove(UNIT_META_KEY);
            let pairs = [form.meta.as_slice(), &[(UNIT_META_KEY.to_owned(), unit)]].concat();
            form.meta = Meta::new(pairs).ok()?;
        }
        Some(form)
    };
    all_readings(&own, is_unit).filter_map(form).collect()
}

fn with_value(claim: &Assertion, object: Object) -> Assertion {
    Assertion {
        object,
        ..claim.clone()
    }
}

fn object_of(value: &Value) -> Option<Object> {
    match value {
        Value::String(text) => Text::new(composed(text)).ok().map(Object::Text),
        Value::Number(number) => FiniteNumber::new(number.as_f64()?).map(Object::Number),
        Value::Bool(truth) => Some(Object::Boolean(*truth)),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}
