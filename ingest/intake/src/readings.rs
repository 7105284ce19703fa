//! Lists the values that a text can be stored as, since that depends on the rest of its column.

use crate::mapping::ColumnType;
use crate::marks::split_flag;
use crate::quantity::{UnitTest, split_unit};
use crate::value::{CellStyle, lenient_number, readings, typed, without_spaces};
use dates::DateOrder;
use serde_json::Value;

/// The characters that part the items of a list, and nothing else. A comma also parts an address.
const LIST_SEPARATORS: [char; 2] = [';', '|'];

/// How a file has written a value, where that differs from the value as it is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WrittenCell {
    /// The text of the value, such as `1.50` or `14.03.1980`.
    pub value: Option<String>,
    /// With the first item of a list, the text that was split into the list.
    pub list: Option<String>,
}

/// A value that a text can be read as.
#[derive(Clone, Debug, PartialEq)]
pub struct TextReading {
    /// The number, boolean or text.
    pub value: Value,
    /// The unit that the text has beside a number.
    pub unit: Option<String>,
}

/// The values that `text`, or an item of it, has in columns of any type, decimal mark and order of
/// dates. A number with leading zeros is not among them, since `007` may correct `7`.
pub fn all_readings(text: &str, is_unit: UnitTest) -> impl Iterator<Item = TextReading> {
    let items = text.split(LIST_SEPARATORS);
    items.flat_map(move |item| readings_of_item(item.trim(), is_unit))
}

fn readings_of_item(text: &str, is_unit: UnitTest) -> Vec<TextReading> {
    let mut values = vec![Value::from(text)];
    let types = [ColumnType::Boolean, ColumnType::Date, ColumnType::Phone];
    values.extend(types.iter().filter_map(|it| it.standard_form(&text.into())));
    for order in [DateOrder::Dmy, DateOrder::Mdy] {
        let style = CellStyle {
            order: Some(order),
            ..CellStyle::default()
        };
        values.extend(typed(text, style).ok());
    }
    values.extend(numbers(split_flag(text).map_or(text, |(digits, _)| digits)));
    let lenient = lenient_number(text, CellStyle::default()).filter(|_| !text.starts_with('0'));
    values.extend(lenient.map(Value::from));
    let plain = (values.into_iter()).map(|value| TextReading { value, unit: None });
    let quantities = (split_unit(text, is_unit).into_iter()).flat_map(|(digits, unit)| {
        numbers(digits).map(move |value| TextReading {
            value,
            unit: Some(unit.clone()),
        })
    });
    let mut distinct = Vec::new();
    for reading in plain.chain(quantities) {
        if !distinct.contains(&reading) {
            distinct.push(reading);
        }
    }
    distinct
}

/// The numbers that a text is with a decimal point, and with a decimal comma.
fn numbers(digits: &str) -> impl Iterator<Item = Value> + use<> {
    let joined = without_spaces(digits);
    let numbers = readings(joined.as_deref().unwrap_or(digits));
    numbers.into_iter().flatten().map(Value::from)
}

#[test]
fn a_text_has_the_values_that_some_column_gives_it() {
    use serde_json::json;
    for (text, expected) in [
        ("Paris, Texas", json!(["Paris, Texas"])),
        ("flu; hiv", json!(["flu", "hiv"])),
        ("007", json!(["007"])),
        ("1e3", json!(["1e3", 1000])),
        ("Yes", json!(["Yes", true])),
        ("0", json!(["0", false, 0])),
        ("3.10", json!(["3.10", 3.1])),
        ("1,250", json!(["1,250", 1250, 1.25])),
        ("3/4/2026", json!(["3/4/2026", "2026-04-03", "2026-03-04"])),
        ("19800314", json!(["19800314", "1980-03-14", 19_800_314])),
        ("01.23.45.67", json!(["01.23.45.67", "01234567"])),
        ("2.4mg", json!(["2.4mg", [2.4, "mg"]])),
        ("12.5 (p)", json!(["12.5 (p)", 12.5])),
    ] {
        let all = all_readings(text, |unit| unit == "mg").map(|it| match it.unit {
            Some(unit) => json!([it.value, unit]),
            None => it.value,
        });
        assert_eq!(Value::from_iter(all), expected);
    }
}
