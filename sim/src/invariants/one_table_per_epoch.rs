//! Two nodes never use different placement tables of one epoch.
//!
//! Throughout the run, the control logs on all disks yield one table per epoch, and epochs rise by
//! one along a log.
//!
//! Nodes are also polled in turn for the epoch of their table and the number of partitions that it
//! gives each member. These reports must match that epoch's table.

use super::control_log::GrownControlLogs;
use super::standing::node_on;
use super::{Invariant, InvariantVerdict};
use crate::client::HttpRequest;
use crate::cluster::{OpenQuestion, ProcessState, SimCluster};
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use cluster::control::ControlState;
use cluster::placement::{PlacementTable, homes};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// Minimum interval between checks of the disks, and between requests to nodes. The interval grows
/// with the length of the run.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// The interval between checks is the elapsed time divided by this, but at least [`LOOK_EVERY`].
const PAUSE_PART: u32 = 512;
/// Timeout of a request.
const DEADLINE: Duration = Duration::from_secs(2);

/// Number of partitions that each node owns, by node id.
type HomeShares = BTreeMap<String, u64>;

/// Checks that all nodes agree on the placement table of each epoch.
#[derive(Debug, Default)]
pub struct OneTablePerEpoch {
    next: Duration,
    grown: GrownControlLogs,
    /// The table of each epoch, and the node on whose disk it was seen first.
    tables: BTreeMap<u64, (usize, PlacementTable)>,
    /// For each epoch, the first node that reported it, and the partition counts in that report.
    reported: BTreeMap<u64, (usize, HomeShares)>,
    asked: usize,
    under_way: Option<(usize, OpenQuestion)>,
}

impl Invariant for OneTablePerEpoch {
    fn name(&self) -> &'static str {
        "one_table_per_epoch"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        if let Some((node, asking)) = self.under_way.take() {
            match asking.answer() {
                Some(answer) => {
                    let report = answer.map(|answer| answer.json()).unwrap_or_default();
                    // A node that knows of its removal no longer lists itself, whatever its epoch.
                    let id = node_on(cluster.disk(node));
                    if id.is_none_or(|id| report.to_string().contains(&id.to_string())) {
                        self.receive(node, &report)?;
                    }
                }
                None => self.under_way = Some((node, asking)),
            }
        }
        if cluster.elapsed() < self.next {
            return Ok(());
        }
        self.next = cluster.elapsed() + LOOK_EVERY.max(cluster.elapsed() / PAUSE_PART);
        self.look(cluster)?;
        let up: Vec<_> = (0..cluster.nodes())
            .filter(|node| cluster.process(*node) == ProcessState::Up)
            .filter(|node| !cluster.is_restored(*node))
            .collect();
        if self.under_way.is_none() && !up.is_empty() {
            self.asked += 1;
            let node = up.get(self.asked % up.len()).copied().unwrap_or_default();
            self.under_way = Some((
                node,
                cluster.put_admin(node, HttpRequest::get("/v1/admin/cluster"), DEADLINE),
            ));
        }
        Ok(())
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let nodes = run.staying();
        let answers = run.ask_operators(&nodes, &HttpRequest::get("/v1/admin/cluster"))?;
        let mut answers = nodes.into_iter().zip(answers);
        let received = answers.try_for_each(|(node, answer)| {
            let answer =
                answer.map_err(|lost| format!("node {node} does not report its table: {lost}"))?;
            self.receive(node, &answer.json())
        });
        Ok(received
            .and_then(|()| self.look(&run.cluster))
            .and_then(|()| self.is_true()))
    }
}

impl OneTablePerEpoch {
    fn look(&mut self, cluster: &SimCluster) -> InvariantVerdict {
        let grown = self.grown.look(cluster)?;
        grown.into_iter().try_for_each(|(node, view)| {
            self.take(node, view.states.iter().filter_map(ControlState::table))
        })
    }

    /// Checks the placement tables from one node's control log.
    fn take<'a>(
        &mut self,
        node: usize,
        tables: impl Iterator<Item = &'a PlacementTable>,
    ) -> InvariantVerdict {
        let mut last = None;
        for table in tables {
            let epoch = table.epoch().0;
            if last.is_some_and(|last| !(last..=last + 1).contains(&epoch)) {
                return Err(format!(
                    "on the disk of node {node} epoch {epoch} comes after {last:?}"
                ));
            }
            last = Some(epoch);
            let (other, known) = self
                .tables
                .entry(epoch)
                .or_insert_with(|| (node, table.clone()));
            if known != table {
                return Err(format!(
                    "the disks of nodes {other} and {node} have two tables of epoch {epoch}"
                ));
            }
        }
        Ok(())
    }

    /// Checks the report of a node. A report without a table is ignored.
    fn receive(&mut self, node: usize, answer: &Value) -> InvariantVerdict {
        let Some(epoch) = answer
            .get("epoch")
            .and_then(Value::as_u64)
            .filter(|epoch| *epoch > 0)
        else {
            return Ok(());
        };
        let members = answer
            .get("members")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        let share = |member: &Value| {
            Some((
                member.get("node_id")?.as_str()?.to_owned(),
                member.get("homes")?.as_u64()?,
            ))
        };
        // Skip nodes without partitions: a table does not say whether they are members.
        let shares: HomeShares = members
            .filter_map(share)
            .filter(|(_, homes)| *homes > 0)
            .collect();
        let (other, known) = self
            .reported
            .entry(epoch)
            .or_insert_with(|| (node, shares.clone()));
        if *known == shares {
            Ok(())
        } else {
            Err(format!(
                "reports of epoch {epoch} differ: {known:?} from node {other}, {shares:?} from \
                 node {node}"
            ))
        }
    }

    /// Checks that each placement table that a node reported matches the table of the same epoch on
    /// disk.
    fn is_true(&self) -> InvariantVerdict {
        if self.reported.is_empty() {
            return Err("no node reported a table".to_owned());
        }
        self.reported
            .iter()
            .try_for_each(|(epoch, (node, reported))| {
                let (_, table) = self.tables.get(epoch).ok_or_else(|| {
                    format!("node {node} acts on epoch {epoch}, which no disk has")
                })?;
                let share = |name: &String| {
                    let owned = |home: &_| {
                        table
                            .owners(*home)
                            .iter()
                            .any(|owner| owner.to_string() == *name)
                    };
                    (name.clone(), homes().filter(owned).count() as u64)
                };
                let shares: HomeShares = reported.keys().map(share).collect();
                let all: u64 = homes().map(|home| table.owners(home).len() as u64).sum();
                if shares == *reported && reported.values().sum::<u64>() == all {
                    Ok(())
                } else {
                    Err(format!(
                        "node {node} reported {reported:?}, but the table of epoch {epoch} on disk \
                         has {shares:?}"
                    ))
                }
            })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::{NodeId, TableEpoch};
    use serde_json::json;

    fn table(epoch: u64, owner: u64) -> PlacementTable {
        PlacementTable::new(
            TableEpoch(epoch),
            homes().map(|_| vec![NodeId(owner)]).collect(),
        )
        .unwrap()
    }

    #[test]
    fn two_tables_of_one_epoch_and_a_skipped_epoch_are_found() {
        let mut invariant = OneTablePerEpoch::default();
        assert_eq!(
            invariant.take(0, [table(1, 1), table(1, 1), table(2, 2)].iter()),
            Ok(())
        );
        assert!(
            invariant
                .take(1, [table(2, 1)].iter())
                .unwrap_err()
                .contains("two tables of epoch 2")
        );
        assert!(
            invariant
                .take(2, [table(1, 1), table(3, 1)].iter())
                .unwrap_err()
                .contains("comes after")
        );
    }

    #[test]
    fn a_node_that_uses_another_table_is_found() {
        let reported = |epoch: u64, homes: u64| {
            let member = json!({"node_id": NodeId(1).to_string(), "homes": homes});
            json!({"epoch": epoch, "members": [member]})
        };
        let mut invariant = OneTablePerEpoch::default();
        invariant.take(0, [table(1, 1)].iter()).unwrap();
        invariant.receive(0, &reported(1, 257)).unwrap();
        assert_eq!(invariant.is_true(), Ok(()));
        assert!(
            invariant
                .receive(1, &reported(1, 256))
                .unwrap_err()
                .contains("of epoch 1")
        );
        invariant.receive(1, &reported(2, 257)).unwrap();
        assert!(invariant.is_true().unwrap_err().contains("no disk has"));
    }
}
