//! A second node joins while clients write. One of the placement tables on the way reaches it much
//! later than the first node, as on a busy machine.
//!
//! Both nodes are up, and there is no third that could stand in. So a write at either of them has
//! to wait for the table, and none may be refused.

use super::change::{CHANGE_MAX, epochs, join, until_found, until_homes_set_out, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::client::{HttpRequest, SigningAuthor};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use api_types::json::envelope_json;
use std::cmp::Ordering;
use std::time::Duration;

const BOTH: [usize; 2] = [0, 1];
/// Delay of the placement table: several times `write.owner_deadline_ms`, but well below
/// `write.deadline_ms`.
const LATE: Duration = Duration::from_millis(600);
/// How long the client waits: longer than `write.deadline_ms`.
const ANSWER_MAX: Duration = Duration::from_secs(10);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_table_is_late",
    about: "a second node joins, and learns one placement table late; no write is refused",
    shape: || ClusterShape {
        nodes: 2,
        founders: 1,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    run.trouble();
    // The first node gets a cluster key.
    run.cluster.kill(0);
    run.cluster.start(0);
    run.until_ready(LIVENESS_MAX)?;
    join(run, &[0], 1)?;
    until_homes_set_out(run, &[0])?;
    run.until_ready(LIVENESS_MAX)?;
    until_first_epoch_is(run, Ordering::Equal)?;
    // The first node is the only voter, so it commits new tables alone.
    run.cluster.lose_calls(&["raft", "table"]);
    until_first_epoch_is(run, Ordering::Greater)?;
    write_until_the_table_comes(run)?;
    until_settled(run, &BOTH)
}

/// Waits until comparing the first node's placement epoch with the second's gives `wanted`.
fn until_first_epoch_is(run: &mut SimRun, wanted: Ordering) -> Result<(), RunFailure> {
    let what = format!("the epoch of the first node is {wanted:?}");
    until_found(run, &what, CHANGE_MAX, |run| {
        let epochs = epochs(run, &BOTH)?;
        let is_so = matches!(*epochs, [Some(first), Some(second)] if first.cmp(&second) == wanted);
        Ok(is_so.then_some(()).ok_or(format!("{epochs:?}")))
    })
}

/// Writes a claim at each node, and unblocks the placement table while the writes wait. Both must
/// succeed.
fn write_until_the_table_comes(run: &mut SimRun) -> Result<(), RunFailure> {
    let author = SigningAuthor::numbered(77);
    let writes = BOTH.map(|node| {
        let claim = author.claim(&format!("sim://late/{node}"), "says", "hello", EPOCH_MS);
        let request = HttpRequest::post("/v1/assert", envelope_json(claim.envelope()));
        (node, run.cluster.put(node, request, ANSWER_MAX))
    });
    run.pass(LATE)?;
    run.cluster.lose_calls(&[]);
    let mut refusals = Vec::new();
    for (node, write) in writes {
        let taken = until_found(run, "a write is answered", CHANGE_MAX, |_| {
            Ok(write.answer().ok_or_else(String::new))
        })?;
        if !taken.as_ref().is_ok_and(|answer| answer.status == 201) {
            let said = taken.map_or_else(|lost| lost.to_string(), |answer| answer.text());
            refusals.push(format!("node {node} did not take a claim: {said}"));
        }
    }
    if refusals.is_empty() {
        return Ok(());
    }
    Err(RunFailure::Violated {
        invariant: SCENARIO.name,
        detail: refusals.join("; "),
    })
}
