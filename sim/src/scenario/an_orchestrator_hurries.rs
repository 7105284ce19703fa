//! An orchestrator evicts nodes, wipes their disks, scales the cluster and upgrades it, in random
//! order. It gives no command, and goes on as soon as all nodes are ready.
//!
//! Repair is slow, as with large disks. After each wipe, every acknowledged record must still be on
//! a disk. Nodes that are told to stop at once must take turns.

use super::change::{CHANGE_MAX, until_found, until_members, until_settled};
use super::keys::held;
use super::{LIVENESS_MAX, Scenario};
use crate::client::{HttpRequest, Workload};
use crate::cluster::{ClusterShape, ProcessState};
use crate::invariants::{
    ListsAreObservedRemoveSets, NoAcknowledgedWriteIsLost, OneClusterOnly, OneTablePerEpoch,
    OwnersAgreeAtRest, TheTableEqualsThatOfOneNode,
};
use crate::run::{RunFailure, SimRun};
use cluster::control::VersionRange;
use node::settings::{HostAddress, MembershipMode};
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "an_orchestrator_hurries",
    about: "nodes are evicted, wiped, added, removed and upgraded as soon as all are ready",
    shape: || ClusterShape {
        nodes: NODES_MAX,
        founders: NODES_MIN,
        workload: Workload {
            every: Duration::from_millis(200),
            ..Workload::default()
        },
        settings: |settings, node| {
            settings.cluster_membership = MembershipMode::Automatic;
            settings.node_name = HostAddress::parse(&format!("db-{node}"));
            settings.cluster_roster_file = Some(ROSTER.into());
            settings.cluster_shrink_delay_ms = 2_000;
            settings.shutdown_wait_ms = 3_600_000;
            settings.repair_bytes_per_second = 64 << 10;
        },
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: || {
        vec![
            Box::new(NoAcknowledgedWriteIsLost),
            Box::new(OwnersAgreeAtRest),
            Box::new(OneClusterOnly),
            Box::new(OneTablePerEpoch::default()),
            Box::new(ListsAreObservedRemoveSets),
            Box::new(TheTableEqualsThatOfOneNode::default()),
        ]
    },
};

const ROSTER: &str = "/etc/stemedb/roster";
const NODES_MIN: usize = 3;
const NODES_MAX: usize = 5;

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    write_roster(run)?;
    run.pass(Duration::from_secs(3))?;
    run.trouble();
    let mut actions = vec![evict, wipe_two, scale, scale, upgrade];
    while !actions.is_empty() {
        let action = actions.swap_remove(run.chance.index(actions.len()));
        action(run)?;
        run.until_ready(CHANGE_MAX)?;
    }
    let nodes = run.staying();
    until_members(run, &nodes, nodes.len())?;
    until_settled(run, &nodes)
}

/// Stops one node, then checks that a second node delays its own stop until the first is back.
fn evict(run: &mut SimRun) -> Result<(), RunFailure> {
    let [pending, next] = any_two(run);
    stop(run, pending)?;
    run.cluster.stop(next);
    run.pass_up_to_seconds(5)?;
    let has_waited = run.cluster.process(next) == ProcessState::Up;
    held(&SCENARIO, has_waited, || {
        format!("node {next} stopped while node {pending} was away")
    })?;
    run.cluster.start(pending);
    stop(run, next)?;
    run.cluster.start(next);
    Ok(())
}

/// Wipes two disks in turn. Before each it waits for readiness, `ok-to-stop` or the process's exit,
/// chosen at random.
fn wipe_two(run: &mut SimRun) -> Result<(), RunFailure> {
    for node in any_two(run) {
        match run.chance.below(3) {
            0 => run.until_ready(CHANGE_MAX)?,
            1 => until_ok_to_stop(run, node)?,
            _ => stop(run, node)?,
        }
        wipe(run, node)?;
        run.cluster.start(node);
    }
    Ok(())
}

/// Changes the number of nodes as a StatefulSet does: the last ones get SIGTERM at once.
fn scale(run: &mut SimRun) -> Result<(), RunFailure> {
    let before = run.staying().len();
    let mut sizes: Vec<_> = (NODES_MIN..=NODES_MAX)
        .filter(|size| *size != before)
        .collect();
    let after = sizes.swap_remove(run.chance.index(sizes.len()));
    (before..after).for_each(|node| run.welcome(node));
    (after..before).for_each(|node| run.let_go(node));
    write_roster(run)?;
    (before..after).for_each(|node| run.cluster.start(node));
    (after..before).for_each(|node| run.cluster.stop(node));
    (after..before).try_for_each(|node| {
        stop(run, node)?;
        wipe(run, node)
    })
}

/// Installs the next build on all nodes, and restarts all at once, as unattended upgrades may.
fn upgrade(run: &mut SimRun) -> Result<(), RunFailure> {
    let mut waiting = run.staying();
    for node in &waiting {
        run.cluster.install(*node, VersionRange::SHIPPED.max.0 + 1);
        run.cluster.stop(*node);
    }
    while !waiting.is_empty() {
        run.until("a node takes its turn", CHANGE_MAX, |run| {
            waiting.iter().any(|node| has_stopped(run, *node))
        })?;
        run.pass(Duration::from_secs(1))?;
        let stopped: Vec<_> = waiting
            .extract_if(.., |node| has_stopped(run, *node))
            .collect();
        held(&SCENARIO, stopped.len() == 1, || {
            format!("the nodes {stopped:?} stopped at once")
        })?;
        stopped.into_iter().for_each(|node| run.cluster.start(node));
    }
    Ok(())
}

fn any_two(run: &mut SimRun) -> [usize; 2] {
    let mut nodes = run.staying();
    [(); 2].map(|()| nodes.swap_remove(run.chance.index(nodes.len())))
}

fn stop(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    run.cluster.stop(node);
    run.until(&format!("node {node} stops"), CHANGE_MAX, |run| {
        has_stopped(run, node)
    })
}

fn has_stopped(run: &SimRun, node: usize) -> bool {
    run.cluster.process(node) == ProcessState::Stopped
}

fn until_ok_to_stop(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    until_found(run, &format!("node {node} may stop"), CHANGE_MAX, |run| {
        Ok(
            match run.ask_admin(node, HttpRequest::get("/v1/admin/ok-to-stop"))? {
                Ok(answer) if answer.json().get("ok") == Some(&true.into()) => Ok(()),
                Ok(answer) => Err(answer.text()),
                Err(lost) => Err(lost.to_string()),
            },
        )
    })
}

/// Gives a node an empty disk, and checks that no acknowledged record was lost with the old one.
fn wipe(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    run.cluster.lose_disk(node);
    let mut lost = run.cluster.history().acknowledged(0);
    for disk in (0..NODES_MAX).map(|node| run.cluster.disk(node)) {
        lost.retain(|write| disk.durable(&write.record.id()).since().is_none());
    }
    held(&SCENARIO, lost.is_empty(), || {
        format!(
            "{} acknowledged records were lost with the disk of node {node}",
            lost.len()
        )
    })?;
    write_roster(run)
}

/// Puts the roster of the staying nodes on every disk.
fn write_roster(run: &SimRun) -> Result<(), RunFailure> {
    let names: Vec<_> = run
        .staying()
        .iter()
        .map(|node| format!("db-{node}"))
        .collect();
    let write = |node| {
        run.cluster
            .disk(node)
            .install(ROSTER.as_ref(), names.join("\n").as_bytes())
    };
    (0..NODES_MAX)
        .try_for_each(write)
        .map_err(|error| RunFailure::Broken(error.to_string()))
}
