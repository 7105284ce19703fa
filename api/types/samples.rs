//! Sample API responses, for which a test specifies only the fields that it cares about.

use serde::de::DeserializeOwned;
use serde_json::{Value, json};

/// Deserialises a partial response, after filling in the required fields that it lacks.
pub(crate) fn completed<A: DeserializeOwned>(mut answer: Value) -> A {
    complete("", &mut answer);
    serde_json::from_value(answer).unwrap()
}

fn complete(name: &str, part: &mut Value) {
    if let Value::Array(items) = part {
        return items.iter_mut().for_each(|item| complete(name, item));
    }
    let Value::Object(fields) = part else { return };
    let is_decided = fields.contains_key("winner") && !fields.contains_key("tiers");
    let defaults = match name {
        "" => json!({"meta": {}}),
        "result" => json!({"context": ""}),
        "meta" => json!({"lens": "", "lens_version": 1, "as_of": "", "placement_epoch": 0,
            "copies_consulted": 1, "damaged": []}),
        "answers" if is_decided => json!({"subject": "", "predicate": "", "excluded": [],
            "explanation": "", "runners_up": []}),
        "answers" => json!({"subject": "", "predicate": "", "excluded": []}),
        "excluded" => json!({"reason": "", "explanation": "", "claim": {}}),
        "decision" => json!({"id": ""}),
        "winner" | "beside" | "runners_up" | "candidates" | "claim" => json!({"id": "",
            "object": {"type": "Text", "value": ""}, "confidence": 1, "effective_tier": "",
            "authors": [], "timestamp": 0}),
        _ => json!({}),
    };
    fields.retain(|_, field| !field.is_null());
    for (name, default) in defaults.as_object().unwrap() {
        fields.entry(name).or_insert_with(|| default.clone());
    }
    fields
        .iter_mut()
        .for_each(|(name, field)| complete(name, field));
}
