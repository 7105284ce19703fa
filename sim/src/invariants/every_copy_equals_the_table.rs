//! A subscriber's copy of the table, built from the change feed, equals the table.
//!
//! Also, the `before` rows of each change match the copy's rows at that point.

use super::tables::{first_difference, table_at};
use super::{Invariant, InvariantVerdict};
use crate::client::{CopiedRows, TABLE_TERMS};
use crate::run::{RunFailure, SimRun};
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
        let node = run.cluster.running().first().copied().unwrap_or_default();
        for _ in 0..LOOKS_MAX {
            if let Some(table) = table_at(run, node, TABLE_TERMS)?
                .ok()
                .filter(|it| !it.is_empty())
            {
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
        copy.fault
            .clone()
            .or_else(|| first_difference(&copy.rows, table))
    })
}
