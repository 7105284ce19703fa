//! A client sends three times the rate limit of its key, at times to all nodes and at times to one.
//! One node is cut off for part of the run.
//!
//! Together the nodes grant the key's limit, plus at most two seconds' worth per node. An isolated
//! node grants only its share.

use super::keys::{close, held, make, until_all};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::cluster::ClusterSite;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "limits_hold_over_all_nodes",
    about: "a client sends more than its key allows, to all nodes, while one of them is cut off",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

/// The key's rate limit, in requests per second.
const LIMIT: u32 = 30;
/// How many requests are sent in a second, to all nodes together.
const SENT: u32 = 3 * LIMIT;
const FLOOD: Duration = Duration::from_secs(8);
/// Time for all nodes to detect which node is cut off.
const KNOWN_WITHIN: Duration = Duration::from_secs(6);
/// A request that a node serves without contacting others.
const QUESTION: &str = "/v1/audit?limit=1";

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    close(run)?;
    let nodes = run.staying();
    let (_, key) = make(run, &["read *", "audit"], &json!({"requests": LIMIT}))?;
    until_all(run, &nodes, &key, 200)?;
    flood(run, &nodes, &key, f64::from(LIMIT))?;
    let one = [run.any_node()];
    flood(run, &one, &key, f64::from(LIMIT))?;

    let (alone, _) = run.two_nodes();
    let others = nodes.iter().copied().filter(|node| *node != alone);
    let others: Vec<_> = others.collect();
    let sites: Vec<_> = others.iter().copied().map(ClusterSite::Node).collect();
    run.trouble();
    run.cluster.partition(&[ClusterSite::Node(alone)], &sites);
    run.pass(KNOWN_WITHIN)?;
    flood(run, &[alone], &key, f64::from(LIMIT) / 3.0)?;
    flood(run, &others, &key, f64::from(LIMIT))?;
    run.cluster.heal();
    run.until_ready(SCENARIO.liveness_max)?;
    run.pass(KNOWN_WITHIN)?;
    flood(run, &nodes, &key, f64::from(LIMIT))
}

/// Sends `nodes` far more requests than the key allows, and checks that about `granted` per second
/// succeed.
fn flood(run: &mut SimRun, nodes: &[usize], key: &str, granted: f64) -> Result<(), RunFailure> {
    let each = Duration::from_secs(1) * u32::try_from(nodes.len()).unwrap_or(1) / SENT;
    let begun = run.cluster.elapsed();
    let mut through = 0_u32;
    while run.cluster.elapsed() - begun < FLOOD {
        let ask = |node: &usize| (*node, HttpRequest::get(QUESTION).with_key(key));
        let answers = run.ask_all(nodes.iter().map(ask).collect())?;
        for answer in answers.into_iter().flatten() {
            held(&SCENARIO, [200, 429].contains(&answer.status), || {
                answer.text()
            })?;
            through += u32::from(answer.status == 200);
        }
        run.pass(each)?;
    }
    let took = (run.cluster.elapsed() - begun).as_secs_f64();
    let wanted = granted * took;
    let through = f64::from(through);
    // Each node starts with a one-second burst, and learns the others' usage a second later.
    let beyond = f64::from(LIMIT) * (2 * nodes.len() - 1) as f64;
    let is_held = through >= 0.7 * wanted && through <= wanted + beyond + 1.0;
    held(&SCENARIO, is_held, || {
        format!("nodes {nodes:?} let {through} requests through in {took} s, not {wanted}")
    })
}
