//! At rest, every node gives the lists that follow from the clients' additions and removals.
//!
//! A list has every item with an acknowledged addition that no removal may have observed. It has no
//! item whose additions were all observed by acknowledged removals, and no item twice. A write that
//! failed may or may not have happened. Also, no client had to refuse a node's drafts.

use super::tables::{eventually, table_at};
use super::{Invariant, InvariantVerdict};
use crate::client::{CopiedRows, ExpectedLists, LIST_PREDICATE, LISTS_PREFIX};
use crate::run::{RunFailure, SimRun};
use serde_json::Value;

/// One lens that weighs values, and one that ranks claims.
const LENSES: [&str; 2] = ["evidence", "recency"];

/// Checks each node's lists against the log of the clients' acts.
#[derive(Debug, Default)]
pub struct ListsAreObservedRemoveSets;

impl Invariant for ListsAreObservedRemoveSets {
    fn name(&self) -> &'static str {
        "lists_are_observed_remove_sets"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let acts = run.cluster.lists().acts();
        let expected = ExpectedLists::after(&acts);
        for node in run.staying() {
            for lens in LENSES {
                let terms = format!("prefix={LISTS_PREFIX}&lens={lens}");
                let verdict = eventually(run, |run| {
                    let table = table_at(run, node, &terms)?;
                    Ok(table.and_then(|rows| expected.check(&listed(&rows))))
                })?;
                if let Err(fault) = verdict {
                    return Ok(Err(format!("at node {node} under `{lens}`, {fault}")));
                }
            }
        }
        let refused = acts.iter().find(|it| it.fault.is_some());
        Ok(refused.map_or(Ok(()), |act| Err(format!("wrong drafts for {act:?}"))))
    }
}

/// The subject and the text of each item in a table.
fn listed(table: &CopiedRows) -> Vec<(&str, &str)> {
    let cell = format!("/cells/{LIST_PREDICATE}/value");
    let mut listed = Vec::new();
    for row in table.values().flatten() {
        let subject = row.get("subject").and_then(Value::as_str);
        let items = match row.pointer(&cell) {
            Some(Value::Array(items)) => items.as_slice(),
            Some(item) => std::slice::from_ref(item),
            None => continue,
        };
        for item in items {
            listed.push((
                subject.unwrap_or_default(),
                item.as_str().unwrap_or_default(),
            ));
        }
    }
    listed
}
