//! Clients need an access key. Operators repeatedly create and revoke one, while a node is cut off,
//! the leader dies, or a node restarts.
//!
//! A second after the revocation, every connected node refuses the key. An isolated node may accept
//! it until it reconnects, but after a minute it refuses exports and operator requests with any
//! key. A node that restarts keeps every revocation that it knew.

use super::keys::{close, decide, held, make, statuses, until_all};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::{HttpRequest, Workload};
use crate::cluster::{ClusterShape, ClusterSite};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_key_is_revoked",
    about: "an access key is revoked while a node is cut off, the leader dies, or a node restarts",
    shape,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

/// How many keys are made and revoked.
const ROUNDS: u32 = 3;
/// Time within which a revocation must take effect on every connected node.
const COUNTS_WITHIN: Duration = Duration::from_secs(1);
/// Time allowed for a returning node to reconnect to the leader.
const RECONNECTED_WITHIN: Duration = Duration::from_secs(4);
/// After this long in isolation, a node refuses exports and operator requests with any key.
const CUT_OFF: Duration = Duration::from_secs(62);
const EXPORT: &str = "/v1/records";

/// Clients write seldom, since a node may be cut off for minutes.
fn shape() -> ClusterShape {
    ClusterShape {
        workload: Workload {
            every: Duration::from_millis(200),
            ..Workload::default()
        },
        ..three_nodes()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    close(run)?;
    let nodes = run.staying();
    for _ in 0..ROUNDS {
        run.pass_up_to_seconds(3)?;
        let (id, key) = make(run, &["read *", "export"], &json!({}))?;
        until_all(run, &nodes, &key, 200)?;
        match run.chance.below(3) {
            0 => revoked_while_cut_off(run, &nodes, (&id, &key))?,
            1 => revoked_as_the_leader_dies(run, &nodes, (&id, &key))?,
            _ => revoked_before_a_restart(run, &nodes, (&id, &key))?,
        }
        run.until_ready(SCENARIO.liveness_max)?;
        run.pass(RECONNECTED_WITHIN)?;
        must_refuse(run, &nodes, &key)?;
    }
    Ok(())
}

fn revoke(run: &mut SimRun, nodes: &[usize], id: &str) -> Result<(), RunFailure> {
    let path = "/v1/admin/keys/revoke";
    decide(run, nodes, path, &json!({"id": id})).map(drop)
}

fn revoked_while_cut_off(
    run: &mut SimRun,
    nodes: &[usize],
    (id, key): (&str, &str),
) -> Result<(), RunFailure> {
    let (alone, _) = run.two_nodes();
    let others: Vec<_> = nodes
        .iter()
        .copied()
        .filter(|node| *node != alone)
        .collect();
    let sites: Vec<_> = others.iter().copied().map(ClusterSite::Node).collect();
    run.trouble();
    run.cluster.partition(&[ClusterSite::Node(alone)], &sites);
    revoke(run, &others, id)?;
    run.pass(COUNTS_WITHIN)?;
    must_refuse(run, &others, key)?;
    if run.chance.below(2) == 0 {
        run.pass(CUT_OFF)?;
        // This request uses the clients' shared key, which is still valid.
        let answer = run.ask(alone, HttpRequest::get(EXPORT))?;
        let status = answer.map(|answer| answer.status).ok();
        held(&SCENARIO, status == Some(503), || {
            format!("node {alone} is cut off and answers an export with {status:?}")
        })?;
    }
    run.cluster.heal();
    Ok(())
}

fn revoked_as_the_leader_dies(
    run: &mut SimRun,
    nodes: &[usize],
    (id, key): (&str, &str),
) -> Result<(), RunFailure> {
    let leader = run.leader()?.unwrap_or_default();
    run.cluster.kill(leader);
    run.fault();
    let others: Vec<_> = nodes
        .iter()
        .copied()
        .filter(|node| *node != leader)
        .collect();
    revoke(run, &others, id)?;
    run.pass(COUNTS_WITHIN)?;
    must_refuse(run, &others, key)?;
    run.cluster.start(leader);
    Ok(())
}

fn revoked_before_a_restart(
    run: &mut SimRun,
    nodes: &[usize],
    (id, key): (&str, &str),
) -> Result<(), RunFailure> {
    revoke(run, nodes, id)?;
    run.pass(COUNTS_WITHIN)?;
    must_refuse(run, nodes, key)?;
    let node = run.any_node();
    run.cluster.power_loss(node);
    run.fault();
    run.pass_up_to_seconds(2)?;
    run.cluster.start(node);
    Ok(())
}

/// Checks that each of `nodes` that responds refuses `key` with 401.
fn must_refuse(run: &mut SimRun, nodes: &[usize], key: &str) -> Result<(), RunFailure> {
    let said = statuses(run, nodes, key)?;
    let is_refused = said
        .iter()
        .all(|said| said.is_none_or(|status| status == 401));
    held(&SCENARIO, is_refused, || {
        format!("nodes {nodes:?} answer a request with a revoked key with {said:?}")
    })
}
