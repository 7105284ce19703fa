//! A Raft follower is frozen for two seconds in every three, while clients write.
//!
//! Whenever it wakes, its timers have expired. That must not make it depose the leader, or blame a
//! setting or another node. The other nodes report it as slow.

use super::change::{findings_at, name_of};
use super::elections::vote;
use super::{Scenario, three_nodes};
use crate::client::{HttpRequest, Workload};
use crate::cluster::ClusterShape;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// Number of times that the follower is paused.
const PAUSES: u32 = 3;
/// Duration of each pause, and of the running time that follows it.
const TURNS: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(1));
/// Finding codes that no node may report, because they would mislead an operator.
const MISLEADING: [&str; 4] = ["setting_wrong", "no_leader", "cut_off", "control_stalled"];

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_follower_pauses",
    about: "a follower pauses repeatedly; it is reported as slow, and the leader does not change",
    shape,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants: of_a_cluster,
};

/// Few writes: the scenario is about timers.
fn shape() -> ClusterShape {
    let workload = Workload {
        every: Duration::from_millis(200),
        ..Workload::default()
    };
    ClusterShape {
        workload,
        ..three_nodes()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    let cluster = run.ask_admin(0, HttpRequest::get("/v1/admin/cluster"))?;
    let cluster = cluster.map(|answer| answer.json()).unwrap_or_default();
    let leader = cluster.get("leader").and_then(|leader| leader.as_str());
    let paused = usize::from(leader == Some(name_of(run, 0)?.as_str()));
    let name = name_of(run, paused)?;
    let before = vote(run, 2);
    for _ in 0..PAUSES {
        run.cluster.stall(paused, TURNS.0);
        run.fault();
        run.pass(TURNS.0 + TURNS.1)?;
        for node in run.staying() {
            let findings = findings_at(run, node)?;
            let misleads = |(code, about): &(String, String)| {
                MISLEADING.contains(&code.as_str()) || (code.starts_with("node_") && *about != name)
            };
            if findings.iter().any(misleads) {
                return Err(violated(format!("node {node} finds {findings:?}")));
            }
        }
    }
    let after = vote(run, 2);
    if before != after {
        return Err(violated(format!("the vote went from {before} to {after}")));
    }
    run.cluster.stall(paused, TURNS.0);
    run.pass(TURNS.0 * 9 / 10)?;
    let findings = findings_at(run, 2)?;
    if !findings.contains(&("node_slow".to_owned(), name)) {
        return Err(violated(format!(
            "the paused node is not reported as slow: {findings:?}"
        )));
    }
    Ok(())
}

fn violated(detail: String) -> RunFailure {
    RunFailure::Violated {
        invariant: "a_paused_follower_is_named_and_deposes_nobody",
        detail,
    }
}
