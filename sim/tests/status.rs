//! Checks what nodes tell operators about blocked ports and drains.

use node::settings::{HostAddress, MembershipMode};
use serde_json::{Value, json};
use sim::client::HttpRequest;
use sim::cluster::{ClusterShape, PortDirection};
use sim::run::SimRun;
use sim::trace::SimTime;
use sim::world::{DiskTiming, FirewallPort};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);
const LIMIT: Duration = Duration::from_secs(60);

fn start(seed: u64, shape: ClusterShape) -> SimRun {
    let mut run = SimRun::new(shape, Vec::new(), seed, SimTime::default());
    run.start_all(LIMIT).unwrap();
    run
}

fn of_nodes(nodes: usize) -> ClusterShape {
    ClusterShape {
        nodes,
        ..ClusterShape::default()
    }
}

/// Node 2 or, if that is the leader, node 1; with its id.
fn a_follower(run: &mut SimRun) -> (usize, Value) {
    let leader = get(run, 0, "/v1/admin/cluster")["leader"].clone();
    let nodes = [2, 1].map(|node| (node, get(run, node, "/v1/health")["node_id"].clone()));
    nodes.into_iter().find(|(_, id)| *id != leader).unwrap()
}

fn get(run: &mut SimRun, node: usize, path: &str) -> Value {
    let answer = run.ask_admin(node, HttpRequest::get(path)).unwrap();
    answer.unwrap().json()
}

fn change(run: &mut SimRun, change: &Value) {
    let request = HttpRequest::post("/v1/admin/changes", change.to_string().into_bytes());
    let answer = run.ask_admin(0, request).unwrap().unwrap();
    assert_eq!(answer.status, 200, "{}", answer.text());
}

/// The entries of a list in a response that concern the node `id`.
fn about(list: &Value, id: &Value) -> Vec<Value> {
    let all = list.as_array().unwrap().iter();
    all.filter(|it| it["node_id"] == *id).cloned().collect()
}

/// The sentence of the finding with this code that node `asked` has about the node `id`.
fn finding(run: &mut SimRun, asked: usize, id: &Value, code: &str) -> Option<String> {
    let findings = about(&get(run, asked, "/v1/admin/status")["findings"], id);
    let found = findings.iter().find(|it| it["code"] == code)?;
    found["what"].as_str().map(str::to_owned)
}

fn state(run: &mut SimRun, asked: usize, id: &Value) -> Value {
    about(&get(run, asked, "/v1/admin/nodes")["nodes"], id)[0]["state"].clone()
}

fn until(run: &mut SimRun, what: &str, mut holds: impl FnMut(&mut SimRun) -> bool) {
    let began = run.cluster.elapsed();
    while !holds(run) {
        assert!(run.cluster.elapsed() - began < LIMIT, "{what}");
        run.pass(SECOND / 2).unwrap();
    }
}

#[test]
fn a_node_behind_blocked_ports_is_not_reported_as_down_until_it_dies() {
    let mut run = start(1, of_nodes(3));
    let (node, id) = a_follower(&mut run);
    for port in [FirewallPort::Calls, FirewallPort::Gossip] {
        run.cluster.close_port(node, port, PortDirection::In);
        run.pass(12 * SECOND).unwrap();
        assert_eq!(state(&mut run, 0, &id), "suspect");
        assert_eq!(finding(&mut run, 0, &id, "node_down"), None);
        let unreached = finding(&mut run, 0, &id, "node_unreached").unwrap();
        assert!(unreached.ends_with(":18182"), "{unreached}");
        assert!(finding(&mut run, node, &id, "calls_blocked").is_some());
    }
    run.cluster.kill(node);
    until(&mut run, "a dead node is down", |run| {
        state(run, 0, &id) == "down" && finding(run, 0, &id, "node_down").is_some()
    });
}

#[test]
fn a_node_behind_a_blocked_port_is_replaced_automatically_only_once_it_dies() {
    let shape = ClusterShape {
        founders: 3,
        settings: |settings, node| {
            settings.cluster_membership = MembershipMode::Automatic;
            settings.node_name = HostAddress::parse(&format!("db-{}", node.min(2)));
        },
        ..of_nodes(4)
    };
    let mut run = start(4, shape);
    let id = get(&mut run, 2, "/v1/health")["node_id"].clone();
    let is_member =
        |run: &mut SimRun| !about(&get(run, 0, "/v1/admin/cluster")["members"], &id).is_empty();
    run.pass(2 * SECOND).unwrap();
    for direction in [PortDirection::In, PortDirection::Out] {
        run.cluster.close_port(2, FirewallPort::Calls, direction);
    }
    run.cluster.start(3);
    run.pass(15 * SECOND).unwrap();
    assert!(is_member(&mut run));
    run.cluster.kill(2);
    until(&mut run, "its namesake replaces it", |run| !is_member(run));
}

#[test]
fn blocked_gossip_is_reported_until_it_passes_again() {
    let mut run = start(2, of_nodes(3));
    let (node, id) = a_follower(&mut run);
    (run.cluster).close_port(node, FirewallPort::Gossip, PortDirection::Out);
    let is_reported = |run: &mut SimRun| finding(run, 0, &id, "gossip_blocked").is_some();
    until(&mut run, "it is reported", is_reported);
    assert_eq!(state(&mut run, 0, &id), "alive");
    run.cluster.heal();
    until(&mut run, "it is over", |run| !is_reported(run));
}

#[test]
fn a_drain_names_what_it_waits_for_and_ends_on_a_node_that_misses_its_own_removal() {
    let mut run = start(3, of_nodes(4));
    let (node, id) = a_follower(&mut run);
    let waits_for = |run: &mut SimRun, words: &str| {
        until(run, words, |run| {
            finding(run, 0, &id, "drain_waits").is_some_and(|what| what.contains(words))
        });
    };
    change(&mut run, &json!({"change": "pause"}));
    change(&mut run, &json!({"change": "drain", "node": id}));
    waits_for(&mut run, "rebalancing is paused");

    // The node is still syncing the entry that removes it when the leader stops sending to it.
    let slow = DiskTiming {
        sync_min: SECOND / 10,
        sync_max: SECOND / 10,
        ..DiskTiming::ORDINARY
    };
    run.cluster.set_timing(node, slow);
    change(&mut run, &json!({"change": "resume"}));
    waits_for(&mut run, "partitions to move");
    until(&mut run, "the node knows that it was removed", |run| {
        finding(run, node, &id, "removed").is_some()
    });
    let members = &get(&mut run, node, "/v1/admin/cluster")["members"];
    assert_eq!(about(members, &id), [] as [Value; 0]);
    let findings = &get(&mut run, node, "/v1/admin/status")["findings"];
    assert_eq!(findings.as_array().unwrap().len(), 1, "{findings}");
}
