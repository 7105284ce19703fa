//! A byte is corrupted in the control logs of two of five nodes while they are down. Both restart
//! without knowing their cluster or their partitions, and two new nodes replace them.
//!
//! They must not vote any more, since they may have forgotten earlier votes. They have the only
//! copies of some records. So a node that does not know its partitions must not drop any record as
//! a leftover, and must keep serving its records to the others.

use super::change::{ask_for, name_of, until_found, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::client::HttpRequest;
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::path::Path;
use std::time::Duration;

/// The file of a control log, and the offset of a byte that is always in use.
const DAMAGED: (&str, usize) = ("/data/control/LOG", 40);
/// How soon a node must say that it has to be replaced.
const NOTICED_MAX: Duration = Duration::from_secs(20);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "control_logs_rot",
    about: "two of five nodes have damaged control logs when they start, keep their records, and \
            are replaced",
    shape: || ClusterShape {
        nodes: 7,
        founders: 5,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(4)?;
    let one = run.chance.index(5);
    let other = run.chance.index(4);
    let damaged = [one, (one + 1 + other) % 5];
    let mut names = Vec::new();
    for node in damaged {
        names.push(name_of(run, node)?);
    }
    run.trouble();
    for node in damaged {
        run.cluster.kill(node);
        run.forget(node);
        let is_damaged = run.cluster.disk(node).rot(Path::new(DAMAGED.0), DAMAGED.1);
        if !is_damaged {
            return Err(RunFailure::Broken(format!(
                "node {node} has no control log to damage"
            )));
        }
    }
    run.pass_up_to_seconds(2)?;
    damaged.iter().for_each(|node| run.cluster.start(*node));
    for (node, name) in damaged.iter().zip(&names) {
        until_found(
            run,
            "the node says that it has to be replaced",
            NOTICED_MAX,
            |run| {
                let answer = run.ask(*node, HttpRequest::get("/v1/ready"))?;
                let said = answer.map_or_else(|lost| lost.to_string(), |answer| answer.text());
                Ok(if said.contains(&format!("stemedb node replace {name}")) {
                    Ok(())
                } else {
                    Err(said)
                })
            },
        )?;
    }
    run.pass_up_to_seconds(5)?;
    for (fresh, old) in [5, 6].into_iter().zip(names) {
        run.cluster.start(fresh);
        let new = name_of(run, fresh)?;
        let stay = run.staying();
        ask_for(
            run,
            &stay,
            &json!({"change": "replace", "node": old, "by": new}),
        )?;
        run.welcome(fresh);
        let here = run.staying();
        until_settled(run, &here)?;
    }
    Ok(())
}
