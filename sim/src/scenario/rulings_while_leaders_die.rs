//! Operators dismiss a curator and appoint it again, several times. At about that moment the leader
//! of the control plane is killed, or the node that got the request is cut off for some seconds.
//!
//! So a ruling may be committed without an answer, or long after it was requested. It must not
//! change anything that was reported as stable meanwhile.

use super::change::{CHANGE_MAX, until_found};
use super::late_hints::keeper;
use super::{Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::cluster::ClusterSite;
use crate::invariants::{Invariant, NoNodeRulesOnThePast, of_a_cluster_with_rulings};
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

/// How many rulings an operator makes.
const RULINGS: u32 = 4;
/// The admin API endpoint for rulings on curators and tiers.
const PATH: &str = "/v1/admin/authorities";
/// The longest time between the request and the death of the leader. By then a ruling is committed.
const DIES_WITHIN: Duration = Duration::from_millis(30);
/// Minimum and maximum isolation of the node that received the operator's request. Both are below
/// the 5 s for which it waits for a leader.
const DEAF: (Duration, Duration) = (Duration::from_millis(3_000), Duration::from_millis(4_500));
/// How long an operator waits for an answer.
const DEADLINE: Duration = Duration::from_secs(8);
/// The public key of the agent that is appointed and dismissed.
const AGENT: &str = "3b6a27bcceb6a42d62a3a8d02a6f0d73653215771de243a63ac048a18b59da29";

pub(super) const SCENARIO: Scenario = Scenario {
    name: "rulings_while_leaders_die",
    about: "a curator is dismissed and appointed while the leader dies, or while the node that \
            was asked is cut off",
    shape: three_nodes,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants,
};

fn invariants() -> Vec<Box<dyn Invariant>> {
    let rulings: [Box<dyn Invariant>; 1] = [Box::new(NoNodeRulesOnThePast::default())];
    rulings
        .into_iter()
        .chain(of_a_cluster_with_rulings())
        .collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    for number in 0..RULINGS {
        run.pass_up_to_seconds(4)?;
        let ruling = if number % 2 == 0 {
            "dismiss"
        } else {
            "appoint"
        };
        let body = json!({"ruling": ruling, "agent_id": AGENT})
            .to_string()
            .into_bytes();
        if run.chance.below(2) == 0 {
            leader_dies(run, &body)?
        } else {
            ask_a_cut_off_node(run, &body)?
        }
        // The request is repeated until the ruling is committed for certain.
        let nodes = run.cluster.running();
        let mut nodes = nodes.iter().cycle();
        until_found(run, "the ruling is committed", CHANGE_MAX, |run| {
            let Some(node) = nodes.next() else {
                return Ok(Ok(()));
            };
            Ok(
                match run.ask_admin(*node, HttpRequest::post(PATH, body.clone()))? {
                    Ok(answer) if answer.status == 200 => Ok(()),
                    Ok(answer) => Err(answer.text()),
                    Err(lost) => Err(lost.to_string()),
                },
            )
        })?;
    }
    Ok(())
}

fn leader_dies(run: &mut SimRun, body: &[u8]) -> Result<(), RunFailure> {
    let asked = run.any_node();
    let leader = run.leader()?.unwrap_or_default();
    let asking = run
        .cluster
        .put_admin(asked, HttpRequest::post(PATH, body.to_vec()), DEADLINE);
    let lives = run.chance.between(Duration::ZERO, DIES_WITHIN);
    run.pass(lives)?;
    run.cluster.kill(leader);
    run.fault();
    run.pass_while(DEADLINE, |_| asking.answer().is_none())?;
    run.cluster.start(leader);
    Ok(())
}

/// Cuts off the node that does not own the global partition, and sends it the request. The others
/// can still advance the stable time meanwhile.
fn ask_a_cut_off_node(run: &mut SimRun, body: &[u8]) -> Result<(), RunFailure> {
    let asked = keeper(run);
    let others: Vec<_> = (0..run.cluster.nodes())
        .filter(|node| *node != asked)
        .map(ClusterSite::Node)
        .collect();
    run.trouble();
    run.cluster.partition(&[ClusterSite::Node(asked)], &others);
    let asking = run
        .cluster
        .put_admin(asked, HttpRequest::post(PATH, body.to_vec()), DEADLINE);
    let deaf = run.chance.between(DEAF.0, DEAF.1);
    run.pass(deaf)?;
    run.cluster.heal();
    run.pass_while(DEADLINE, |_| asking.answer().is_none())
}
