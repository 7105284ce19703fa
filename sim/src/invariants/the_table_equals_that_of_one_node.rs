//! Once the faults are over, every node gives the table that a single healthy node gives for the
//! same acknowledged operations.
//!
//! That node runs in a simulation of its own. It repeats each import, with its own comparison, and
//! the imported rows are compared. Only then does it get the records that clients sent to the
//! cluster, for the rows of the background load. These are compared under the lens `recency`: other
//! lenses use trust, which depends on the order in which concurrent writes happened to arrive.
//!
//! Every operation and write with an unknown outcome is repeated in the cluster until it is
//! acknowledged. So this invariant must be checked after those that expect a cluster at rest.

use super::tables::{STAGE_MAX, eventually, first_difference, table_at};
use super::{Invariant, InvariantVerdict};
use crate::client::{
    CopiedRows, HttpRequest, SHOPS_PREFIX, SUBJECTS_PREFIX, UserOperation, ending,
};
use crate::cluster::ClusterShape;
use crate::history::AttemptEnding;
use crate::run::{RunFailure, SimRun};
use crate::trace::SimTime;
use api_types::json::envelope_json;
use model::{Record, RecordId};
use std::collections::BTreeMap;
use std::time::Duration;

/// Number of records in one request.
const BATCH_RECORDS: usize = 64;

/// Checks each node's table against a replay of the run's operations on a single node.
#[derive(Debug, Default)]
pub struct TheTableEqualsThatOfOneNode {
    skips_background: bool,
}

impl TheTableEqualsThatOfOneNode {
    /// Compares only the imported rows. For scenarios that block or dismiss an author of the
    /// background load: the effect depends on stamps, which a replay cannot reproduce.
    pub fn in_imported_rows() -> Self {
        Self {
            skips_background: true,
        }
    }
}

impl Invariant for TheTableEqualsThatOfOneNode {
    fn name(&self) -> &'static str {
        "the_table_equals_that_of_one_node"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let mut single = single_node(run.seed)?;
        finish_operations(run, Vec::new())?;
        finish_operations(&mut single, run.cluster.operations().acknowledged())?;
        let imported = compare(
            run,
            &mut single,
            &format!("prefix={SHOPS_PREFIX}&marks=true"),
        )?;
        if imported.is_err() || self.skips_background {
            return Ok(imported);
        }
        let mut records = sent_records(run);
        store(&mut single, &records)?;
        for write in run.cluster.history().acknowledged(0) {
            records.remove(&write.record.id());
        }
        store(run, &records)?;
        compare(
            run,
            &mut single,
            &format!("prefix={SUBJECTS_PREFIX}&lens=recency"),
        )
    }
}

fn single_node(seed: u64) -> Result<SimRun, RunFailure> {
    let shape = ClusterShape {
        clients: 1,
        latency_max: Duration::ZERO,
        ..ClusterShape::default()
    };
    let mut single = SimRun::new(shape, Vec::new(), seed, SimTime::default());
    single.start_all(STAGE_MAX)?;
    single.appoint_curators(STAGE_MAX)?;
    Ok(single)
}

fn finish_operations(run: &mut SimRun, last: Vec<UserOperation>) -> Result<(), RunFailure> {
    run.cluster.operations().finish_with(last);
    run.until("all operations are acknowledged", STAGE_MAX, |run| {
        run.cluster.operations().is_idle()
    })
}

/// The records that clients sent, whether they were acknowledged or not.
fn sent_records(run: &SimRun) -> BTreeMap<RecordId, Record> {
    let writes = run.cluster.history().snapshot().into_iter();
    writes.map(|it| (it.record.id(), it.record)).collect()
}

/// Sends `records` until each is acknowledged.
fn store(run: &mut SimRun, records: &BTreeMap<RecordId, Record>) -> Result<(), RunFailure> {
    let node = run.staying().first().copied().unwrap_or_default();
    let lines = Vec::from_iter(records.values().map(|it| envelope_json(it.envelope())));
    for batch in lines.chunks(BATCH_RECORDS) {
        let request = HttpRequest::post("/v1/records", batch.join(&b'\n'));
        let stored = eventually(run, |run| {
            let receipts = run
                .ask(node, request.clone())?
                .map(|it| it.text())
                .unwrap_or_default();
            let taken = receipts
                .lines()
                .flat_map(serde_json::from_str)
                .filter(|it| matches!(ending(200, it), AttemptEnding::Acknowledged(_)));
            Ok((taken.count() == batch.len()).then_some(()).ok_or(receipts))
        })?;
        stored.map_err(|receipts| RunFailure::Stuck {
            what: format!("all writes are acknowledged: {receipts}"),
            limit: STAGE_MAX,
        })?;
    }
    Ok(())
}

/// Checks that the table with the parameters `terms` is the same at every node as at `single`.
fn compare(
    run: &mut SimRun,
    single: &mut SimRun,
    terms: &str,
) -> Result<InvariantVerdict, RunFailure> {
    let expected = table_at(single, 0, terms)?.map_err(RunFailure::Broken)?;
    if expected.is_empty() {
        return Ok(Err(format!("the single node has no row for {terms}")));
    }
    let is_expected = |found: CopiedRows| first_difference(&found, &expected).map_or(Ok(()), Err);
    for node in run.staying() {
        let verdict = eventually(run, |run| {
            Ok(table_at(run, node, terms)?.and_then(is_expected))
        })?;
        if let Err(difference) = verdict {
            return Ok(Err(format!("at node {node}, {difference}")));
        }
    }
    Ok(Ok(()))
}
