//! Parses the values that a reviewer types. The dashboard's `typed.js` passes the same test cases.

use super::judgement::choice_text;
use api_types::acts::RequestedValue;
use api_types::answer::ClaimObject;
use model::{InputRefusal, RefusalCode};
use signing::options::object;
use terminal::text::grouped;

/// The smallest number that may have thousands separators. Below it a comma could be a decimal
/// mark, and the dashboard prints none.
const GROUPED_MIN: u64 = 10_000;

/// Parses typed text into values. Returns the matching choice if there is one; otherwise follows
/// the type and units of the choices where possible.
pub(super) fn typed_values(
    text: &str,
    choices: &[Vec<RequestedValue>],
    is_list: bool,
) -> Result<Vec<RequestedValue>, InputRefusal> {
    if let Some(choice) = choices.iter().find(|it| choice_text(it) == text) {
        return Ok(choice.clone());
    }
    let stated = Vec::from_iter(choices.iter().flatten());
    let parts = text.split(|letter| is_list && letter == ';').map(str::trim);
    let parts = Vec::from_iter(parts.filter(|it| !it.is_empty()));
    if parts.is_empty() {
        return Err(InputRefusal::new(
            RefusalCode::WrongType,
            "object.value",
            "a value",
        ));
    }
    parts.iter().map(|it| typed_value(it, &stated)).collect()
}

fn typed_value(text: &str, stated: &[&RequestedValue]) -> Result<RequestedValue, InputRefusal> {
    let are_all = |is: fn(&ClaimObject) -> bool| stated.iter().all(|it| is(&it.object));
    let is_numeral = |word: &str| {
        word.chars()
            .all(|it| it.is_ascii_digit() || "-,.".contains(it))
    };
    let has_units = stated.iter().any(|it| it.unit.is_some());
    let amount = text.split_once(' ');
    let amount = amount.filter(|(number, _)| has_units && is_numeral(number));
    let object = match amount {
        Some((number, _)) => object(&ungrouped(number), Some("Number")),
        None if are_all(|it| matches!(it, ClaimObject::Text(_))) => object(text, Some("Text")),
        None if are_all(|it| matches!(it, ClaimObject::Reference(_))) => {
            object(text, Some("Reference"))
        }
        // Require a number: as text, "4,500" would be a different value from the number 4500.
        None if are_all(|it| it.number().is_some()) => object(&ungrouped(text), Some("Number")),
        None => object(&ungrouped(text), None),
    };
    Ok(RequestedValue {
        object: (&object?).into(),
        unit: amount.map(|(_, unit)| unit.trim().to_owned()),
    })
}

/// Removes the thousands separators from a number like `20,000.5`. Other text is returned
/// unchanged.
fn ungrouped(text: &str) -> String {
    let bare = text.replace(',', "");
    let whole = text
        .trim_start_matches('-')
        .split('.')
        .next()
        .unwrap_or_default();
    let is_grouped = (whole.replace(',', "").parse())
        .is_ok_and(|number| number >= GROUPED_MIN && grouped(number) == whole);
    let is_number = bare.parse::<f64>().is_ok_and(|it| it.to_string() == bare);
    if is_grouped && is_number {
        bare
    } else {
        text.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(serde::Deserialize)]
    struct TypedCases {
        choices: Vec<Vec<RequestedValue>>,
        cases: serde_json::Map<String, serde_json::Value>,
    }

    #[test]
    fn typed_values_take_the_form_of_the_choices() {
        let all = include_str!("../../../../tests/trials/dashboard/typed_values.json");
        for TypedCases { choices, cases } in serde_json::from_str::<Vec<_>>(all).unwrap() {
            let is_list = choices.iter().any(|it| it.len() > 1);
            for (text, expected) in cases {
                let read = typed_values(&text, &choices, is_list).ok();
                let pair = |it: RequestedValue| (it.object.value(), it.unit);
                let read = read.map(|all| Vec::from_iter(all.into_iter().map(pair)));
                assert_eq!(serde_json::json!(read), expected, "{text}");
            }
        }
    }
}
