//! Any three of many nodes may found a cluster, but only one cluster is founded, and it serves
//! clients.
//!
//! All founded clusters that were ever durable on any disk have the same list of founders. Promises
//! may differ, since a promise founds nothing. Once all faults are over, the nodes on that list
//! become ready within [`READY_MAX`].
//!
//! This holds because each node durably promises one exact list before the cluster starts, and
//! never promises two.

use super::standing::{kept_on, node_on};
use super::{Invariant, InvariantVerdict};
use crate::client::HttpRequest;
use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use cluster::founding::{FoundingList, FoundingPromise};
use std::time::Duration;

/// How often the disks are checked.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How long the founders may take until they are ready.
const READY_MAX: Duration = Duration::from_secs(30);

/// Checks that only one cluster is ever founded, and that its founders become ready.
#[derive(Debug, Default)]
pub struct NoSecondFounding {
    next: Duration,
    /// The cluster that was founded, and the node on whose disk it was seen first.
    founded: Option<(usize, FoundingList)>,
}

impl Invariant for NoSecondFounding {
    fn name(&self) -> &'static str {
        "no_second_founding"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        if cluster.elapsed() < self.next {
            return Ok(());
        }
        self.next = cluster.elapsed() + LOOK_EVERY;
        (0..cluster.nodes()).try_for_each(|node| self.look(cluster, node))
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let begun = run.cluster.elapsed();
        while let Some(list) = self.founded.as_ref().map(|(_, list)| list.clone()) {
            let is_founder = |node: &usize| {
                node_on(run.cluster.disk(*node))
                    .is_some_and(|id| list.nodes().any(|founder| founder == id))
            };
            let founders: Vec<_> = run.staying().into_iter().filter(is_founder).collect();
            let questions = founders
                .iter()
                .map(|node| (*node, HttpRequest::get("/v1/ready")))
                .collect();
            let answers = run.ask_all(questions)?;
            if answers
                .iter()
                .all(|answer| answer.as_ref().is_ok_and(|answer| answer.status == 200))
            {
                break;
            }
            if run.cluster.elapsed() - begun >= READY_MAX {
                return Ok(Err(format!(
                    "after {READY_MAX:?} the founders {founders:?} are not all ready"
                )));
            }
            run.pass(LOOK_EVERY)?;
        }
        Ok((0..run.cluster.nodes()).try_for_each(|node| self.look(&run.cluster, node)))
    }
}

impl NoSecondFounding {
    fn look(&mut self, cluster: &SimCluster, node: usize) -> InvariantVerdict {
        let kept = kept_on(cluster.disk(node)).map_err(|error| format!("node {node}: {error}"))?;
        let FoundingPromise::Founded(list) = kept else {
            return Ok(());
        };
        let (first, known) = self.founded.get_or_insert_with(|| (node, list.clone()));
        if *known != list {
            return Err(format!(
                "node {first} is in the cluster of {known:?}, node {node} in that of {list:?}"
            ));
        }
        Ok(())
    }
}
