//! The claims that count in an answer.
//!
//! That a claim is not listed as excluded says nothing: an answer does not see later claims, nor
//! the older ones of a large question.

use crate::database::AnswerPage;
use model::RecordId;
use serde_json::Value;
use std::collections::BTreeSet;

/// The ids of all claims of a page that are not excluded.
pub(crate) fn candidates(page: &AnswerPage) -> Vec<RecordId> {
    let mut ids = Vec::new();
    for answer in &page.answers {
        let excluded = answer.resolution.excluded.iter();
        let excluded: BTreeSet<_> = excluded.map(|excluded| excluded.claim).collect();
        let claims = answer.claims.iter().enumerate();
        let claims = claims.filter(|(number, _)| !excluded.contains(number));
        ids.extend(claims.map(|(_, claim)| claim.id));
    }
    // Of another node's answer there is only the text.
    if let Some(relayed) = &page.relayed {
        let answer = serde_json::from_str(relayed.text.get()).unwrap_or_default();
        gather(&answer, &mut ids);
    }
    ids
}

fn gather(printed: &Value, ids: &mut Vec<RecordId>) {
    match printed {
        Value::Object(fields) => {
            let id = fields.get("id").and_then(Value::as_str);
            if let Some(id) = id.and_then(RecordId::from_hex) {
                return ids.push(id);
            }
            for (_, value) in fields.iter().filter(|(name, _)| *name != "excluded") {
                gather(value, ids);
            }
        }
        Value::Array(values) => values.iter().for_each(|value| gather(value, ids)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
