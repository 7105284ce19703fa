//! A read of all owners repairs them.
//!
//! While every node is up and the network works, a read with `consistency=all` returns only after
//! each of its claims is on the disk of every owner of the partition, even an owner that lacked it.
//!
//! The check runs only occasionally, because it reads the owners' logs.

use super::reading::{AnsweredRead, PeriodicReader, subject_of};
use super::standing::PlacedNodes;
use super::{Invariant, InvariantVerdict};
use crate::cluster::{ProcessState, SimCluster};
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use model::Home;
use model::record::Subject;
use std::collections::BTreeSet;
use std::time::Duration;
use storage::store::IdLookup;

/// Minimum interval between reads.
const EVERY: Duration = Duration::from_millis(200);

/// Checks read repair under `consistency=all`. Only for scenarios without network faults.
#[derive(Debug)]
pub struct AReadOfAllRepairsItsOwners {
    reading: PeriodicReader,
    subjects: BTreeSet<String>,
}

impl Default for AReadOfAllRepairsItsOwners {
    fn default() -> Self {
        Self {
            reading: PeriodicReader::new("all", EVERY),
            subjects: BTreeSet::new(),
        }
    }
}

impl Invariant for AReadOfAllRepairsItsOwners {
    fn name(&self) -> &'static str {
        "a_read_of_all_repairs_its_owners"
    }

    fn watch(&mut self, cluster: &SimCluster, news: &[WrittenRecord]) -> InvariantVerdict {
        self.subjects
            .extend(news.iter().filter_map(|write| subject_of(&write.record)));
        let read = self.reading.go_on(cluster, self.subjects.iter());
        let all_listen = (0..cluster.nodes()).all(|node| cluster.process(node) == ProcessState::Up);
        read.filter(|_| all_listen)
            .map_or(Ok(()), |read| is_on_all_owners(cluster, &read))
    }

    fn check(&mut self, _: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        Ok(Ok(()))
    }
}

fn is_on_all_owners(cluster: &SimCluster, read: &AnsweredRead) -> InvariantVerdict {
    let nodes: Vec<_> = (0..cluster.nodes()).collect();
    let placed = PlacedNodes::of(cluster, &nodes)?;
    let home = Subject::new(&read.subject)
        .as_ref()
        .map(Home::of)
        .ok()
        .ok_or("an invalid subject")?;
    for owner in placed.table.owners(home) {
        let Some(node) = placed.nodes.get(owner) else {
            continue;
        };
        let disk = cluster
            .on_disk(*node)
            .map_err(|error| format!("node {node}: {error}"))?;
        for id in &read.claims {
            if !matches!(disk.get(id), Ok(IdLookup::Found(_))) {
                let AnsweredRead {
                    node: asked,
                    subject,
                    ..
                } = read;
                return Err(format!(
                    "node {asked} answered for {subject} with {id}, which node {node} does not have"
                ));
            }
        }
    }
    Ok(())
}
