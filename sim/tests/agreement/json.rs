//! Picks responses apart, and finds where two of them differ.

use serde_json::Value;

/// Fields that say when and where a response was made.
const CIRCUMSTANCES: [&str; 7] = [
    "cursor",
    "stable_at",
    "freshness_ms",
    "copies_consulted",
    "survey",
    "request_id",
    "write_token",
];
/// Trust decays between two reads, and so do the weights and shares that follow from it.
const DECAY_MAX: f64 = 1e-4;

/// Describes the first difference between a response and the right one.
pub(super) fn difference(seen: &Value, right: &Value) -> Option<String> {
    match (seen, right) {
        (Value::Object(ours), Value::Object(theirs)) => {
            let names = ours.keys().chain(theirs.keys());
            let mut names = names.filter(|it| !CIRCUMSTANCES.contains(&it.as_str()));
            names.find_map(|it| Some(format!("/{it}{}", difference(&seen[it], &right[it])?)))
        }
        (Value::Array(seen), Value::Array(right)) if seen.len() == right.len() => {
            let mut pairs = seen.iter().zip(right).enumerate();
            pairs.find_map(|(at, (seen, right))| Some(format!("/{at}{}", difference(seen, right)?)))
        }
        _ if seen == right || is_near(seen, right) || is_stamp(seen) && is_stamp(right) => None,
        (Value::String(seen), Value::String(right)) if has_near_numbers(seen, right) => None,
        _ => Some(format!(
            " is {seen:.600}, not {right:.600}",
            seen = seen.to_string(),
            right = right.to_string()
        )),
    }
}

fn is_near(seen: &Value, right: &Value) -> bool {
    let numbers = seen.as_f64().zip(right.as_f64());
    (seen.is_f64() || right.is_f64()) && numbers.is_some_and(|(a, b)| (a - b).abs() < DECAY_MAX)
}

/// Whether two sentences differ only in weights that have decayed.
fn has_near_numbers(seen: &str, right: &str) -> bool {
    let number = |word: &str| word.trim_end_matches(['.', ',']).parse::<Value>().ok();
    let is_alike = |(seen, right)| {
        let numbers = number(seen).zip(number(right));
        seen == right || numbers.is_some_and(|(seen, right)| is_near(&seen, &right))
    };
    let [seen, right] = [seen, right].map(|it| it.split(' '));
    seen.clone().count() == right.clone().count() && seen.zip(right).all(is_alike)
}

/// Two databases that get the same records give them different stamps.
fn is_stamp(value: &Value) -> bool {
    let parts = value.as_str().and_then(|it| it.split_once('.'));
    parts.is_some_and(|(ms, counter)| ms.len() == 13 && counter.parse::<u16>().is_ok())
}

/// The items of a list; none if it is absent.
pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn text(value: &Value) -> &str {
    value
        .as_str()
        .unwrap_or_else(|| panic!("{value} is no text"))
}

/// The subject and predicate of an answer, a change or a dispute.
pub(super) fn question(item: &Value) -> String {
    format!(
        "subject={}&predicate={}",
        text(&item["subject"]),
        text(&item["predicate"])
    )
}

/// Sorts values, and removes the repeated ones.
pub(super) fn set<T: Into<Value>>(values: impl IntoIterator<Item = T>) -> Value {
    let mut values = Vec::from_iter(values.into_iter().map(T::into));
    values.sort_by_cached_key(Value::to_string);
    values.dedup();
    values.into()
}
