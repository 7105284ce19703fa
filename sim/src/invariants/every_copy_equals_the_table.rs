//! A subscriber's copy of the table, built from the change feed, equals the table.
//!
//! Also, the `before` rows of each change match the copy's rows at that point.

use super::{Invariant, InvariantVerdict};
use crate::client::{CopiedRows, HttpRequest, TABLE_TERMS};
use crate::run::{RunFailure, SimRun};
use serde_json::Value;
use std::time::Duration;

/// Maximum comparisons, one per second, before a differing copy fails the run.
const LOOKS_MAX: usize = 30;

/// Checks that each subscriber's copy of the resolved table converges to the table.
#[derive(Debug, Default)]
pub struct EveryCopyEqualsTheTable;

impl Invariant for EveryCopyEqualsTheTable {
    fn name(&self) -> &'static str {
        "every_copy_equals_the_table"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let mut subscriptions = run.cluster.subscriptions().iter();
        if !subscriptions.any(|it| it.received().table.is_some()) {
            return Ok(Err("no subscriber keeps a copy".to_owned()));
        }
        let mut fault = "the table has no rows".to_owned();
        for _ in 0..LOOKS_MAX {
            if let Some(table) = table(run)?.filter(|it| !it.is_empty()) {
                match difference(run, &table) {
                    Some(found) => fault = found,
                    None => return Ok(Ok(())),
                }
            }
            run.pass(Duration::from_secs(1))?;
        }
        Ok(Err(fault))
    }
}

fn difference(run: &SimRun, table: &CopiedRows) -> Option<String> {
    run.cluster.subscriptions().iter().find_map(|subscription| {
        let received = subscription.received();
        let copy = received.table.as_ref()?;
        let mut subjects = table.keys().chain(copy.rows.keys());
        let differing = subjects.find(|it| table.get(*it) != copy.rows.get(*it));
        let differing = differing.map(|it| {
            format!(
                "a copy has {:?}, not {:?}",
                copy.rows.get(it),
                table.get(it)
            )
        });
        copy.fault.clone().or(differing)
    })
}

fn table(run: &mut SimRun) -> Result<Option<CopiedRows>, RunFailure> {
    let mut table = CopiedRows::new();
    let mut next = Some(String::new());
    while let Some(cursor) = next {
        let request = HttpRequest::get(format!("/v1/table?{TABLE_TERMS}&limit=1000{cursor}"));
        let page = run.ask(0, request)?.map(|it| it.json()).unwrap_or_default();
        let Some(rows) = page.pointer("/result/rows").and_then(Value::as_array) else {
            return Ok(None);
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
    Ok(Some(table))
}
