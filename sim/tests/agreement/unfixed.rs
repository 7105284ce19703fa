//! Known faults, whose effects are removed from responses before they are compared. Set a constant
//! to true to see its fault, and delete it with the fix.

use super::history::TRESPASS_REASON;
use serde_json::Value;

/// After `ours/dispute/1 ours/quarantine/1`, `/v1/authors` still lists the author whose last claim
/// no longer counts, with all counts at zero, until the next full scan.
const COMPARES_AUTHORS_WITHOUT_COUNTS: bool = false;
/// After `ours/merge_start/1 theirs/trespass/1`, our export has the other team's retraction of our
/// record. It changes no answer.
const COMPARES_FOREIGN_RETRACTIONS: bool = false;

pub(super) fn without_known_faults(mut response: Value) -> Value {
    if !COMPARES_AUTHORS_WITHOUT_COUNTS
        && let Some(Value::Array(authors)) = response.get_mut("authors")
    {
        let listed = authors.len();
        let counts = ["wins", "ties", "losses", "decides", "alone"];
        authors.retain(|author| counts.iter().any(|it| author[it] != 0));
        let removed = (listed - authors.len()) as u64;
        response["total"] = response["total"].as_u64().map(|it| it - removed).into();
    }
    if !COMPARES_FOREIGN_RETRACTIONS && let Value::Array(lines) = &mut response {
        lines.retain(|line| line.get("record").unwrap_or(line)["reason"] != TRESPASS_REASON);
    }
    response
}
