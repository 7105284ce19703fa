//! Lists the values that a text can be stored as, since that depends on the rest of its column.

use crate::mapping::ColumnType;
use crate::marks::split_flag;
use crate::quantity::{UnitTest, split_unit};
use crate::value::{CellStyle, readings, typed, without_spaces};
use dates::DateOrder;
use serde_json::Value;

/// How a file has written a value, where that differs from the value as it is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WrittenCell {
    /// The text of the value, such as `1.50` or `14.03.1980`.
    pub value: Option<String>,
    /// With the first item of a list, the text that was split into the list.
    pub list: Option<String>,
}

/// The values that `text` has in columns of any type, decimal mark and order of dates, each once.
///
/// It leaves out the numbers that only `--type COLUMN=number` reads: `007` may correct `7`.
pub fn all_readings(text: &str, is_unit: UnitTest) -> Vec<Value> {
    let text = text.trim();
    let mut found = vec![Value::from(text)];
    let types = [ColumnType::Boolean, ColumnType::Date, ColumnType::Phone];
    found.extend(types.iter().filter_map(|it| it.standard_form(&text.into())));
    for order in [DateOrder::Dmy, DateOrder::Mdy] {
        let style = CellStyle {
            order: Some(order),
            ..CellStyle::default()
        };
        found.extend(typed(text, style).ok());
    }
    let flagged = split_flag(text).map(|(digits, _)| digits);
    let measured = split_unit(text, is_unit).map(|(digits, _)| digits);
    for digits in [Some(text), flagged, measured].into_iter().flatten() {
        let joined = without_spaces(digits);
        let numbers = readings(joined.as_deref().unwrap_or(digits));
        found.extend(numbers.into_iter().flatten().map(Value::from));
    }
    let mut distinct = Vec::new();
    for value in found {
        if !distinct.contains(&value) {
            distinct.push(value);
        }
    }
    distinct
}

#[test]
fn a_text_has_the_values_that_some_column_gives_it() {
    use serde_json::json;
    for (text, others) in [
        ("Paris, Texas", json!([])),
        ("007", json!([])),
        ("Yes", json!([true])),
        ("0", json!([false, 0])),
        ("3.10", json!([3.1])),
        ("1,250", json!([1250, 1.25])),
        ("3/4/2026", json!(["2026-04-03", "2026-03-04"])),
        ("19800314", json!(["1980-03-14", 19_800_314])),
        ("+33.1.23.45.67.89", json!(["+33123456789"])),
        ("2.4mg", json!([2.4])),
        ("12.5 (p)", json!([12.5])),
    ] {
        let all = all_readings(text, |unit| unit == "mg");
        assert_eq!((&all[0], json!(all[1..])), (&json!(text), others));
    }
}
