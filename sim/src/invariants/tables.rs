//! Reads the resolved table from a node, compares two tables, and waits until they converge.

use super::InvariantVerdict;
use crate::client::{CopiedRows, HttpRequest};
use crate::run::{RunFailure, SimRun};
use serde_json::Value;
use std::time::Duration;

/// Timeout for each stage of a check, such as a replay of the operations or a table's convergence.
pub(super) const STAGE_MAX: Duration = Duration::from_secs(30);
/// Pause before a request is repeated.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Reads all pages of the table with the parameters `terms`. The inner error is a node's refusal.
pub(super) fn table_at(
    run: &mut SimRun,
    node: usize,
    terms: &str,
) -> Result<Result<CopiedRows, String>, RunFailure> {
    let mut table = CopiedRows::new();
    let mut next = Some(String::new());
    while let Some(cursor) = next {
        let request = HttpRequest::get(format!("/v1/table?{terms}&limit=1000{cursor}"));
        let page = run
            .ask(node, request)?
            .map(|it| it.json())
            .unwrap_or_default();
        let Some(rows) = page.pointer("/result/rows").and_then(Value::as_array) else {
            return Ok(Err(format!("the answer is {page}, not a table")));
        };
        for row in rows {
            let subject = row.get("subject").map(Value::to_string).unwrap_or_default();
            table.entry(subject).or_default().push(row.clone());
        }
        next = page
            .pointer("/meta/cursor")
            .and_then(Value::as_str)
            .map(|it| format!("&cursor={it}"));
    }
    Ok(Ok(table))
}

/// Describes the first subject whose rows differ; `None` if the tables are equal.
pub(super) fn first_difference(found: &CopiedRows, expected: &CopiedRows) -> Option<String> {
    let mut subjects = expected.keys().chain(found.keys());
    let subject = subjects.find(|it| found.get(*it) != expected.get(*it))?;
    let [found, expected] = [found, expected].map(|it| Value::from(it.get(subject).cloned()));
    Some(format!("the rows are {found}, not {expected}"))
}

/// Repeats `look` until it holds or [`STAGE_MAX`] is over, and returns its last verdict.
pub(super) fn eventually(
    run: &mut SimRun,
    mut look: impl FnMut(&mut SimRun) -> Result<InvariantVerdict, RunFailure>,
) -> Result<InvariantVerdict, RunFailure> {
    let end = run.cluster.elapsed() + STAGE_MAX;
    loop {
        let verdict = look(run)?;
        if verdict.is_ok() || run.cluster.elapsed() >= end {
            return Ok(verdict);
        }
        run.pass(LOOK_EVERY)?;
    }
}
