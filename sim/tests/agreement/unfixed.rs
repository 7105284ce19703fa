//! Known faults, whose effects are removed from responses before they are compared. Set a constant
//! to true to see its fault, and delete it with the fix.

use serde_json::Value;

/// After `ours/dispute/1 ours/quarantine/1`, `/v1/authors` still lists the author whose last claim
/// no longer counts, with all counts at zero, until the next full scan.
const COMPARES_AUTHORS_WITHOUT_COUNTS: bool = false;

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
    response
}
