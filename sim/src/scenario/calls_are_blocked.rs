//! A firewall blocks all calls to one node of three, and in half of the runs also the calls that it
//! makes, while gossip works.
//!
//! Gossip reports the node as up, but the writes of the others do not reach it. It has to notice
//! that within seconds, and from then on ask other nodes or refuse reads. The others have to report
//! that it cannot be reached, and must not wait for it any more.

use super::change::until_found;
use super::firewall::nothing_is_missed;
use super::{Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::cluster::PortDirection;
use crate::invariants::{node_on, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use crate::world::FirewallPort;
use serde_json::Value;
use std::time::Duration;

/// Time within which all nodes must detect the block.
const KNOWN_MAX: Duration = Duration::from_secs(8);
/// How long the block continues after it is detected.
const BLOCKED: Duration = Duration::from_secs(10);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "calls_are_blocked",
    about: "a firewall blocks the calls of one node of three, but not its gossip; all nodes detect \
            this within seconds",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    let node = run.any_node();
    run.trouble();
    run.cluster
        .close_port(node, FirewallPort::Calls, PortDirection::In);
    if run.chance.below(2) == 0 {
        run.cluster
            .close_port(node, FirewallPort::Calls, PortDirection::Out);
    }
    let began = run.cluster.elapsed();
    let others: Vec<_> = run
        .staying()
        .into_iter()
        .filter(|other| *other != node)
        .collect();
    for other in others {
        let left = KNOWN_MAX.saturating_sub(run.cluster.elapsed() - began);
        until_found(
            run,
            &format!("node {other} says that {node} is out of reach"),
            left,
            |run| {
                Ok(if takes_for_suspect(run, other, node)? {
                    Ok(())
                } else {
                    Err("it does not".to_owned())
                })
            },
        )?;
    }
    run.pass(KNOWN_MAX.saturating_sub(run.cluster.elapsed() - began))?;
    nothing_is_missed(run, node, BLOCKED, SCENARIO.name)?;
    run.cluster.heal();
    run.pass_up_to_seconds(3)
}

/// Whether node `asked` reports `node` as running, but out of reach.
fn takes_for_suspect(run: &mut SimRun, asked: usize, node: usize) -> Result<bool, RunFailure> {
    let name = node_on(run.cluster.disk(node)).map(|id| id.to_string());
    let answer = run.ask_admin(asked, HttpRequest::get("/v1/admin/nodes"))?;
    let nodes = answer.map(|answer| answer.json()).unwrap_or_default();
    let text =
        |node: &Value, field: &str| node.get(field).and_then(Value::as_str).map(str::to_owned);
    let mut all = nodes
        .get("nodes")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    Ok(all.any(|other| {
        text(other, "node_id") == name && text(other, "state").as_deref() == Some("suspect")
    }))
}
