//! No second cluster is ever founded.
//!
//! Every promise and every founded cluster on any disk names the same list of nodes, whatever
//! faults happened, and the disk's own node is on it. The disks of all founders may be lost in
//! time. Then the nodes that joined have all joined the same cluster.
//!
//! This holds because a node promises only one list, and a cluster is founded only once every node
//! on the list has promised it.

use super::standing::{kept_on, node_on};
use super::{Invariant, InvariantVerdict};
use crate::run::{RunFailure, SimRun};
use cluster::founding::FoundingPromise;
use std::collections::BTreeSet;

/// Checks that all disks belong to the same cluster.
#[derive(Debug, Default)]
pub struct OneClusterOnly;

impl Invariant for OneClusterOnly {
    fn name(&self) -> &'static str {
        "one_cluster_only"
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        Ok(look(run))
    }
}

fn look(run: &SimRun) -> InvariantVerdict {
    let mut first = None;
    let mut joined = BTreeSet::new();
    for node in 0..run.cluster.nodes() {
        let disk = run.cluster.disk(node);
        let kept = kept_on(disk).map_err(|error| format!("node {node}: {error}"))?;
        if let FoundingPromise::Joined(cluster) = kept {
            joined.insert(cluster);
        }
        let Some(list) = kept.list().cloned() else {
            continue;
        };
        if !node_on(disk).is_some_and(|id| list.nodes().any(|member| member == id)) {
            return Err(format!(
                "node {node} is not on its own list of founders: {kept:?}"
            ));
        }
        let (other, known) = first.get_or_insert((node, list.clone()));
        if *known != list {
            return Err(format!(
                "node {other} keeps {known:?}, node {node} keeps {list:?}"
            ));
        }
    }
    match (first, joined.len()) {
        (_, 2..) => Err(format!("nodes have joined several clusters: {joined:?}")),
        (None, 0) => Err("no disk has a promise or a cluster".to_owned()),
        (Some(_), _) | (None, _) => Ok(()),
    }
}
