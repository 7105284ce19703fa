//! An attacker controls one node of three, which lies to the others during anti-entropy. Then the
//! node is restored.
//!
//! The attacker has the node's id and the cluster key, so the others accept its calls. Its lies may
//! cost them some work, but no more: they store no record without a valid signature, lose no
//! record, and count what they refused.

use super::change::name_of;
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::cluster::{FORGED, StolenNode};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use cluster::{ClusterId, NodeId, TableEpoch};
use std::time::Duration;

/// Maximum repair metadata, in bytes per second, that the Byzantine peer may make an honest node
/// request. It actually causes less than a tenth of this.
const METADATA_BYTES_PER_SECOND_MAX: u64 = 100 << 10;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_peer_lies",
    about: "an attacker controls one node of three, which lies to the others during anti-entropy",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(3)?;
    let byzantine_peer = run.any_node();
    let names = (0..run.cluster.nodes())
        .map(|node| name_of(run, node))
        .collect::<Result<Vec<_>, _>>()?;
    let reply = run.ask_admin(byzantine_peer, HttpRequest::get("/v1/admin/cluster"))?;
    let view = reply.map_err(|lost| violated(lost.to_string()))?.json();
    let ids: Vec<_> = names
        .iter()
        .filter_map(|name| u64::from_str_radix(name, 16).ok())
        .map(NodeId)
        .collect();
    let cluster = view
        .get("cluster_id")
        .and_then(|id| u128::from_str_radix(id.as_str()?, 16).ok());
    let epoch = view.get("epoch").and_then(serde_json::Value::as_u64);
    let (Some(cluster), Some(epoch), Some(node)) =
        (cluster, epoch, ids.get(byzantine_peer).copied())
    else {
        return Err(violated(format!(
            "unexpected answer of a node on its cluster: {view}"
        )));
    };
    let others = ids
        .iter()
        .enumerate()
        .filter(|(number, _)| *number != byzantine_peer);
    let stolen = StolenNode {
        cluster: ClusterId(cluster.to_be_bytes()),
        epoch: TableEpoch(epoch),
        node,
        others: others
            .map(|(number, id)| (*id, run.cluster.rpc_address(number)))
            .collect(),
    };
    run.cluster.kill(byzantine_peer);
    run.fault();
    run.cluster.steal(byzantine_peer, stolen);
    let time = run
        .chance
        .between(Duration::from_secs(4), Duration::from_secs(12));
    run.pass(time)?;
    let honest: Vec<_> = run
        .staying()
        .into_iter()
        .filter(|node| *node != byzantine_peer)
        .collect();
    for node in honest {
        knows(run, node, time)?;
    }
    run.trouble();
    run.cluster.kill(byzantine_peer);
    run.pass_up_to_seconds(2)?;
    run.cluster.start(byzantine_peer);
    run.pass_up_to_seconds(3)
}

/// Checks that a node stored no record without a valid signature, counted the refused ones, and was
/// not kept busy.
fn knows(run: &mut SimRun, node: usize, time: Duration) -> Result<(), RunFailure> {
    let metrics = run
        .ask_admin(node, HttpRequest::get("/metrics"))?
        .map(|answer| answer.text())
        .unwrap_or_default();
    let count = |series: &str| {
        let value = metrics
            .lines()
            .find_map(|line| line.strip_prefix(series)?.trim().parse::<f64>().ok());
        value.unwrap_or_default()
    };
    if count("stemedb_repair_refused_bodies_total") < 1.0 {
        return Err(violated(format!(
            "node {node} does not count the forged records that it refused"
        )));
    }
    let bytes = count("stemedb_repair_metadata_bytes_total");
    if bytes > (METADATA_BYTES_PER_SECOND_MAX * time.as_secs().max(1)) as f64 {
        return Err(violated(format!(
            "node {node} was made to request {bytes} bytes in {time:?}"
        )));
    }
    let asked = run.ask(
        node,
        HttpRequest::get(format!(
            "/v1/query?subject={}",
            FORGED.replace(':', "%3A").replace('/', "%2F")
        )),
    )?;
    match asked {
        Ok(answer)
            if answer.text().contains("forged") && answer.text().contains("\"agent_id\"") =>
        {
            Err(violated(format!(
                "node {node} serves a forged record: {}",
                answer.text()
            )))
        }
        _ => Ok(()),
    }
}

fn violated(detail: String) -> RunFailure {
    RunFailure::Violated {
        invariant: "a_liar_gets_nothing_in",
        detail,
    }
}
