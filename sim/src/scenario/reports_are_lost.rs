//! Status reports between nodes are lost, as if the nodes were overloaded, while gossip and all
//! other calls work.
//!
//! Every node can be reached, so no write may be refused, and no node may be reported as down.

use super::{Scenario, three_nodes};
use crate::client::{HttpRequest, SigningAuthor};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use api_types::json::envelope_json;
use std::time::Duration;

/// How long reports are lost: several times longer than a member may leave calls unanswered.
const LOST: Duration = Duration::from_secs(15);
/// How often a claim is written.
const EVERY: Duration = Duration::from_millis(100);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "reports_are_lost",
    about: "for 15 s all status reports between nodes are lost, and all other calls work; no \
            write is refused",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    run.trouble();
    run.cluster.lose_reports();
    let until = run.cluster.elapsed() + LOST;
    let author = SigningAuthor::numbered(77);
    for (number, node) in (0_u64..).zip(run.staying().iter().cycle()) {
        if run.cluster.elapsed() >= until {
            break;
        }
        let claim = author.claim(
            &format!("sim://reports/{number}"),
            "says",
            "hello",
            EPOCH_MS + number,
        );
        let taken = run.ask(
            *node,
            HttpRequest::post("/v1/assert", envelope_json(claim.envelope())),
        )?;
        if !taken.as_ref().is_ok_and(|answer| answer.status == 201) {
            let said = taken.map_or_else(|lost| lost.to_string(), |answer| answer.text());
            let detail = format!("node {node} did not take a claim: {said}");
            return Err(RunFailure::Violated {
                invariant: SCENARIO.name,
                detail,
            });
        }
        run.pass(EVERY)?;
    }
    run.cluster.lose_calls(&[]);
    run.pass_up_to_seconds(3)
}
