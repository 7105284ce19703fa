//! A node never stores a record as an owner if it knows that it does not own the partition.
//!
//! This is checked for every record that a disk ever held as an owner's record, even if it was
//! dropped since. The node must own the partition in the table that was on its disk [`SLACK`]
//! before the record became durable, or in a later table.
//!
//! A node may lag behind the others, and use an old table together with other nodes that lag. It
//! must not use a table that it knows to be replaced. Hints are not checked, and neither is the
//! global partition, which every node stores.
//!
//! This holds because every data message carries its table's epoch, and a node that is behind
//! fetches the newer table first.

use super::control_log::GrownControlLogs;
use super::standing::PlacedNodes;
use super::{Invariant, InvariantVerdict};
use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use cluster::NodeId;
use cluster::control::ControlState;
use cluster::placement::PlacementTable;
use model::Home;
use std::collections::BTreeMap;
use std::time::Duration;

/// How often the control logs are checked.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// Time allowed between a node's last check of the placement table and the end of a record's sync.
const SLACK: Duration = Duration::from_millis(500);

/// Checks that nodes store records as owners only in partitions that they own.
#[derive(Debug, Default)]
pub struct NoNodeTakesWhatIsNotItsOwn {
    next: Duration,
    grown: GrownControlLogs,
    tables: BTreeMap<u64, PlacementTable>,
    /// For each node the epochs that its disk knew, and when each was seen there first.
    known: BTreeMap<usize, Vec<(Duration, u64)>>,
}

impl Invariant for NoNodeTakesWhatIsNotItsOwn {
    fn name(&self) -> &'static str {
        "no_node_takes_what_is_not_its_own"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        if cluster.elapsed() < self.next {
            return Ok(());
        }
        self.next = cluster.elapsed() + LOOK_EVERY;
        self.look(cluster)
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        let cluster = &run.cluster;
        let looked = self.look(cluster);
        let checked = looked.and_then(|()| {
            let placed = PlacedNodes::of(cluster, &run.staying())?;
            placed
                .nodes
                .iter()
                .try_for_each(|(id, node)| self.check_disk(cluster, *node, *id))
        });
        Ok(checked)
    }
}

impl NoNodeTakesWhatIsNotItsOwn {
    fn look(&mut self, cluster: &SimCluster) -> InvariantVerdict {
        for (node, view) in self.grown.look(cluster)? {
            for table in view.states.iter().filter_map(ControlState::table) {
                self.tables
                    .entry(table.epoch().0)
                    .or_insert_with(|| table.clone());
            }
            let newest = view
                .states
                .last()
                .and_then(ControlState::table)
                .map_or(0, |table| table.epoch().0);
            let known = self.known.entry(node).or_default();
            if known.last().is_none_or(|(_, epoch)| *epoch < newest) {
                // A node acts on a table only once the sync of its control log has returned.
                let since = cluster.elapsed().max(cluster.disk(node).hung_until());
                known.push((since, newest));
            }
        }
        Ok(())
    }

    fn check_disk(&self, cluster: &SimCluster, node: usize, id: NodeId) -> InvariantVerdict {
        let taken = cluster
            .disk(node)
            .taken()
            .into_iter()
            .filter(|(_, home, _)| *home != Home::GLOBAL);
        for (record, home, since) in taken {
            let known = self.known_at(node, since.saturating_sub(SLACK));
            if !self.may_take(id, home, known) {
                return Err(format!(
                    "node {node} stored {record} as an owner at {since:?}, but did not own \
                     partition {home:?} in epoch {known}"
                ));
            }
        }
        Ok(())
    }

    /// The newest placement epoch on a node's disk at `time`.
    fn known_at(&self, node: usize, time: Duration) -> u64 {
        let known = self.known.get(&node).into_iter().flatten();
        known
            .filter(|(since, _)| *since <= time)
            .map(|(_, epoch)| *epoch)
            .max()
            .unwrap_or(0)
    }

    /// Whether a node holds the partition in the table of `epoch` or in a later one.
    fn may_take(&self, id: NodeId, home: Home, epoch: u64) -> bool {
        self.tables
            .range(epoch..)
            .any(|(_, table)| table.holds(id, home))
    }
}

#[test]
fn a_node_takes_records_only_of_homes_that_it_owns_now_or_later() {
    use cluster::TableEpoch;
    use cluster::placement::homes;
    let me = NodeId(1);
    let home = Home::from_number(7).unwrap();
    let table = |epoch, owner| {
        PlacementTable::new(
            TableEpoch(epoch),
            homes().map(|_| vec![NodeId(owner)]).collect(),
        )
        .unwrap()
    };
    let known = vec![(Duration::from_secs(1), 1), (Duration::from_secs(9), 2)];
    let mut invariant = NoNodeTakesWhatIsNotItsOwn {
        grown: GrownControlLogs::default(),
        next: Duration::ZERO,
        tables: [(1, table(1, 1)), (2, table(2, 2))].into(),
        known: [(0, known)].into(),
    };
    let may =
        |second| invariant.may_take(me, home, invariant.known_at(0, Duration::from_secs(second)));
    assert_eq!([0, 8, 9].map(may), [true, true, false]);
    invariant.tables.insert(3, table(3, 1));
    assert!(invariant.may_take(me, home, 2));
}
