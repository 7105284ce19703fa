//! Three nodes get the build of the next version, one after the other, while clients write.
//! Meanwhile one node is killed, and one goes back to the old build. Then the next version is
//! activated, and claims before 1970 are written and read on all nodes.
//!
//! Before the activation a node that goes back starts and serves: its disk holds only formats of
//! the former version, and no node accepts or sends anything new. As soon as that node is back,
//! every node refuses to activate the next version. After the activation the old build does not
//! start, and changes nothing on the disk. At the end, the nodes get the newest build and activate
//! its version.

use super::change::ask_for;
use super::upgrade::{
    FORMER, NEXT, STOP_MAX, begin_with_the_former_build, early_claims_everywhere,
    refuses_activation, refuses_an_early_claim, replace_build, the_old_build_does_not_start,
    until_all_go_by,
};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::cluster::{ClusterShape, ProcessState};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use cluster::control::VersionRange;
use serde_json::json;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "rolling_upgrade",
    about: "three nodes get the next build one by one, one is rolled back, then the next version \
            is activated and used",
    shape,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

fn shape() -> ClusterShape {
    ClusterShape {
        settings: |settings, _| settings.bootstrap_compatible = true,
        ..three_nodes()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let nodes = run.staying();
    begin_with_the_former_build(run, &nodes)?;
    let first = run.any_node();
    let killed = run.chance.index(nodes.len());
    let back = run.chance.index(nodes.len());
    for step in 0..nodes.len() {
        let node = (first + step) % nodes.len();
        run.pass_up_to_seconds(2)?;
        refuses_an_early_claim(run, node, step)?;
        refuses_activation(run, node)?;
        replace_and_count(run, node, NEXT)?;
        if step == killed {
            let node = run.any_node();
            run.cluster.kill(node);
            run.trouble();
            run.pass_up_to_seconds(3)?;
            run.cluster.start(node);
        }
        run.until_ready(SCENARIO.liveness_max)?;
        if step == back {
            run.pass_up_to_seconds(2)?;
            go_back(run, &nodes, node)?;
            replace_and_count(run, node, NEXT)?;
            run.until_ready(SCENARIO.liveness_max)?;
        }
    }
    for node in &nodes {
        refuses_an_early_claim(run, *node, nodes.len())?;
    }
    let away = activate(run, &nodes)?;
    run.until_ready(SCENARIO.liveness_max)?;
    until_all_go_by(run, &nodes, NEXT)?;
    early_claims_everywhere(run, &nodes)?;
    run.fault();
    the_old_build_does_not_start(run, away)?;
    run.until_ready(SCENARIO.liveness_max)?;
    go_on_to_the_newest(run, &nodes)
}

/// Upgrades all nodes to the newest build, and activates its version.
fn go_on_to_the_newest(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    let newest = VersionRange::SHIPPED.max.0;
    for node in nodes {
        replace_and_count(run, *node, newest)?;
        run.until_ready(SCENARIO.liveness_max)?;
    }
    let activate = json!({"change": "activate", "version": newest});
    ask_for(run, nodes, &activate)?;
    until_all_go_by(run, nodes, newest)
}

/// Gives a node the old build. As soon as it is up, and before the control plane can know, every
/// node must refuse to activate the next version, even if all other nodes speak it.
fn go_back(run: &mut SimRun, nodes: &[usize], node: usize) -> Result<(), RunFailure> {
    replace_and_count(run, node, FORMER)?;
    run.until("the node is back", STOP_MAX, |run| {
        run.cluster.process(node) == ProcessState::Up
    })?;
    nodes
        .iter()
        .try_for_each(|asked| refuses_activation(run, *asked))?;
    run.until_ready(SCENARIO.liveness_max)
}

/// Activates the next version, sometimes while a node is down and does not hear of it. Returns that
/// node, or any other one.
fn activate(run: &mut SimRun, nodes: &[usize]) -> Result<usize, RunFailure> {
    let away = run.any_node();
    let is_away = run.chance.below(2) == 0;
    if is_away {
        // The control plane must know first which versions that node speaks: a version that a
        // member may not speak is never activated.
        ask_for(
            run,
            nodes,
            &json!({"change": "activate", "version": NEXT, "plan": true}),
        )?;
        run.cluster.kill(away);
        run.trouble();
    }
    let present: Vec<_> = nodes
        .iter()
        .copied()
        .filter(|node| !is_away || *node != away)
        .collect();
    ask_for(
        run,
        &present,
        &json!({"change": "activate", "version": NEXT}),
    )?;
    run.pass_up_to_seconds(2)?;
    if is_away {
        run.cluster.start(away);
    }
    Ok(away)
}

/// Stops a node cleanly and starts it with another build. Clients must recover from it.
fn replace_and_count(run: &mut SimRun, node: usize, version: u16) -> Result<(), RunFailure> {
    run.fault();
    replace_build(run, node, version)
}
