//! The placement table: the owners of every partition in one epoch.

use super::homes;
use crate::id::{NodeId, TableEpoch};
use model::Home;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The assignment of partitions to nodes.
///
/// A partition's owners are distinct and in order of preference. Equal tables have equal bytes.
/// Cloning is cheap.
///
/// A partition **in transit** has *joining* owners, *leaving* nodes, or both. Joining owners get
/// its writes, and serve no reads until they have all its other records as well. Leaving nodes have
/// a complete copy, serve reads and get writes, but do not count as copies. So a write that is
/// acknowledged during the move is on the right nodes when the move is over, and can be read at any
/// time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "TableWire", try_from = "TableWire")]
pub struct PlacementTable {
    epoch: TableEpoch,
    // Shared, since every request reads the table and a table never changes.
    owners: Arc<Vec<Vec<NodeId>>>,
    moves: Arc<BTreeMap<Home, HomeMove>>,
}

/// The nodes that join and leave a partition in transit. At least one of the sets is not empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct HomeMove {
    /// Owners that may lack records.
    pub joining: BTreeSet<NodeId>,
    /// Nodes that hold all records, and are no longer owners.
    pub leaving: BTreeSet<NodeId>,
}

/// Why a table, or its encoding, is invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TableError {
    /// The table has epoch 0, which is reserved for "no table yet".
    #[error("placement table has epoch 0")]
    Epoch,
    /// The table does not have exactly 257 partitions.
    #[error("placement table has {0} partitions, not {count}", count = Home::COUNT)]
    Homes(usize),
    /// A partition has no owner, or lists the same owner twice.
    #[error("partition {0} has no owner, or a duplicate owner")]
    Owners(Home),
    /// A partition's move is invalid: it is empty, a joining node is not an owner, a leaving node
    /// is one, or no reader remains.
    #[error("partition {0} has an invalid transit state")]
    Move(Home),
    /// The list of nodes is unsorted, or names one that owns nothing: this is not the one valid
    /// encoding of the table.
    #[error("placement table is not in its canonical form")]
    Form,
}

impl PlacementTable {
    /// Builds a table from `owners`, which has one list per partition, indexed by partition number.
    ///
    /// # Errors
    ///
    /// [`TableError`] unless the epoch is at least 1 and each of the 257 lists has at least one
    /// node and none twice.
    pub fn new(epoch: TableEpoch, owners: Vec<Vec<NodeId>>) -> Result<Self, TableError> {
        if epoch == TableEpoch(0) {
            return Err(TableError::Epoch);
        }
        if owners.len() != usize::from(Home::COUNT) {
            return Err(TableError::Homes(owners.len()));
        }
        let wrong = homes()
            .zip(&owners)
            .find(|(_, list)| list.is_empty() || distinct(list).len() < list.len());
        match wrong {
            Some((home, _)) => Err(TableError::Owners(home)),
            None => Ok(Self {
                epoch,
                owners: Arc::new(owners),
                moves: Arc::default(),
            }),
        }
    }

    /// Returns this table with the given partitions in transit.
    ///
    /// # Errors
    ///
    /// [`TableError::Move`] unless each move has a node that joins or leaves, every joining node is
    /// an owner, no leaving node is one, and some node has a complete copy of the partition.
    pub fn in_transit(mut self, moves: BTreeMap<Home, HomeMove>) -> Result<Self, TableError> {
        for (home, HomeMove { joining, leaving }) in &moves {
            let owners = self.owners(*home);
            let joins = joining.iter().all(|node| owners.contains(node));
            let leaves = leaving.iter().all(|node| !owners.contains(node));
            let is_read = !leaving.is_empty() || joining.len() < owners.len();
            if !joins || !leaves || !is_read || (joining.is_empty() && leaving.is_empty()) {
                return Err(TableError::Move(*home));
            }
        }
        self.moves = Arc::new(moves);
        Ok(self)
    }

    /// The table's epoch, which rises with each new table.
    pub fn epoch(&self) -> TableEpoch {
        self.epoch
    }

    /// The owners of `home`, the preferred first; at least one.
    pub fn owners(&self, home: Home) -> &[NodeId] {
        self.owners
            .get(usize::from(home.number()))
            .map_or(&[], Vec::as_slice)
    }

    /// The nodes that join and leave `home`; `None` if it is not in transit.
    pub fn transit(&self, home: Home) -> Option<&HomeMove> {
        self.moves.get(&home)
    }

    /// The partitions whose owners are changing, each with its joining and leaving nodes.
    pub fn moves(&self) -> &BTreeMap<Home, HomeMove> {
        &self.moves
    }

    /// Number of distinct nodes that are joining a partition.
    pub fn takers(&self) -> usize {
        self.moves
            .values()
            .flat_map(|transit| &transit.joining)
            .collect::<BTreeSet<_>>()
            .len()
    }

    /// Whether some partition in transit is short of copies until its move is over.
    pub fn lacks_copies(&self) -> bool {
        self.moves
            .values()
            .any(|transit| transit.leaving.is_empty())
    }

    /// The nodes that hold all of `home` and may be read, the preferred first: its owners except
    /// those that are joining, then the nodes that are leaving. At least one.
    pub fn readers(&self, home: Home) -> impl Iterator<Item = NodeId> {
        let transit = self.transit(home);
        let joins =
            move |node: &NodeId| transit.is_some_and(|transit| transit.joining.contains(node));
        let leaving = transit.into_iter().flat_map(|transit| &transit.leaving);
        self.owners(home)
            .iter()
            .filter(move |node| !joins(node))
            .chain(leaving)
            .copied()
    }

    /// The nodes that records of `home` are written to: its owners, then the nodes that are
    /// leaving.
    pub fn holders(&self, home: Home) -> impl Iterator<Item = NodeId> {
        let leaving = self
            .transit(home)
            .into_iter()
            .flat_map(|transit| &transit.leaving);
        self.owners(home).iter().chain(leaving).copied()
    }

    /// Whether `node` is a reader of `home`: by this table, it has a complete copy.
    pub fn reads(&self, node: NodeId, home: Home) -> bool {
        self.readers(home).any(|reader| reader == node)
    }

    /// Whether records of `home` are written to `node`, as an owner or until it has left.
    pub fn holds(&self, node: NodeId, home: Home) -> bool {
        self.holders(home).any(|holder| holder == node)
    }

    /// Whether `node` is an owner of `home`.
    pub fn owns(&self, node: NodeId, home: Home) -> bool {
        self.owners(home).contains(&node)
    }

    /// The partitions that `node` owns, in ascending order.
    pub fn homes_of(&self, node: NodeId) -> impl Iterator<Item = Home> {
        homes().filter(move |home| self.owns(node, *home))
    }

    /// The partitions whose records are written to both nodes, in ascending order.
    pub fn shared(&self, one: NodeId, other: NodeId) -> impl Iterator<Item = Home> {
        homes().filter(move |home| self.holds(one, *home) && self.holds(other, *home))
    }

    /// Every node that owns a partition or is leaving one.
    pub fn nodes(&self) -> BTreeSet<NodeId> {
        let leaving = self.moves.values().flat_map(|transit| &transit.leaving);
        self.owners
            .iter()
            .flatten()
            .chain(leaving)
            .copied()
            .collect()
    }

    /// Number of partition copies that must be transferred to get from `before` to this table.
    pub fn moves_from(&self, before: &Self) -> usize {
        homes()
            .map(|home| {
                self.owners(home)
                    .iter()
                    .filter(|node| !before.owns(**node, home))
                    .count()
            })
            .sum()
    }
}

/// An encoded table: each node once, ascending, and everything else as indexes into that list. The
/// partitions in transit are ascending, and so are the nodes that join and leave each.
#[derive(Serialize, Deserialize)]
struct TableWire {
    epoch: TableEpoch,
    nodes: Vec<NodeId>,
    owners: Vec<Vec<u16>>,
    moves: Vec<(u16, Vec<u16>, Vec<u16>)>,
}

impl From<PlacementTable> for TableWire {
    fn from(table: PlacementTable) -> Self {
        let nodes: Vec<_> = table.nodes().into_iter().collect();
        let places: BTreeMap<_, _> = nodes.iter().copied().zip(0_u16..).collect();
        let place = |node: &NodeId| places.get(node).copied();
        let owners = table
            .owners
            .iter()
            .map(|list| list.iter().filter_map(place).collect())
            .collect();
        let places = |set: &BTreeSet<NodeId>| set.iter().filter_map(place).collect();
        let moves = table
            .moves
            .iter()
            .map(|(home, HomeMove { joining, leaving })| {
                (home.number(), places(joining), places(leaving))
            });
        Self {
            epoch: table.epoch,
            owners,
            moves: moves.collect(),
            nodes,
        }
    }
}

impl TryFrom<TableWire> for PlacementTable {
    type Error = TableError;

    fn try_from(wire: TableWire) -> Result<Self, TableError> {
        let node = |place: &u16| {
            wire.nodes
                .get(usize::from(*place))
                .copied()
                .ok_or(TableError::Form)
        };
        let owners = wire
            .owners
            .iter()
            .map(|list| list.iter().map(node).collect::<Result<_, _>>());
        let set = |places: &[u16]| {
            let ascends = places.is_sorted_by(|one, next| one < next);
            if ascends {
                places.iter().map(node).collect()
            } else {
                Err(TableError::Form)
            }
        };
        let mut moves = BTreeMap::new();
        for (home, joining, leaving) in &wire.moves {
            let home = Home::from_number(*home).ok_or(TableError::Form)?;
            if moves
                .last_key_value()
                .is_some_and(|(last, _)| *last >= home)
            {
                return Err(TableError::Form);
            }
            moves.insert(
                home,
                HomeMove {
                    joining: set(joining)?,
                    leaving: set(leaving)?,
                },
            );
        }
        let table = Self::new(wire.epoch, owners.collect::<Result<_, _>>()?)?.in_transit(moves)?;
        if table.nodes().into_iter().eq(wire.nodes) {
            Ok(table)
        } else {
            Err(TableError::Form)
        }
    }
}

fn distinct(list: &[NodeId]) -> BTreeSet<NodeId> {
    list.iter().copied().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: usize = Home::COUNT as usize;

    /// Partition 3 is owned by nodes 0 and 8, partition 4 by 1 and 7, and partition 5 by 2 and 8.
    fn table() -> PlacementTable {
        let owners = (0..ALL)
            .map(|home| vec![NodeId(home as u64 % 3), NodeId(7 + home as u64 % 2)])
            .collect();
        let moves = [
            (3, transit(&[8], &[5])),
            (4, transit(&[], &[2])),
            (5, transit(&[2], &[])),
        ];
        let moves = moves.map(|(number, transit)| (home(number), transit));
        PlacementTable::new(TableEpoch(9), owners)
            .unwrap()
            .in_transit(moves.into())
            .unwrap()
    }

    fn home(number: u16) -> Home {
        Home::from_number(number).unwrap()
    }

    fn transit(joining: &[u64], leaving: &[u64]) -> HomeMove {
        let set = |ids: &[u64]| ids.iter().copied().map(NodeId).collect();
        HomeMove {
            joining: set(joining),
            leaving: set(leaving),
        }
    }

    #[test]
    fn leaving_nodes_are_read_and_written_to_and_joining_ones_only_written_to() {
        let numbers = |nodes: Vec<NodeId>| nodes.into_iter().map(|node| node.0).collect::<Vec<_>>();
        for (number, readers, holders) in [
            (2, vec![2, 7], vec![2, 7]),
            (3, vec![0, 5], vec![0, 8, 5]),
            (4, vec![1, 7, 2], vec![1, 7, 2]),
            (5, vec![8], vec![2, 8]),
        ] {
            assert_eq!(
                numbers(table().readers(home(number)).collect()),
                readers,
                "home {number}"
            );
            assert_eq!(
                numbers(table().holders(home(number)).collect()),
                holders,
                "home {number}"
            );
        }
    }

    #[test]
    fn an_impossible_move_is_refused() {
        let with = |joining: &[u64], leaving: &[u64]| {
            let settled = PlacementTable::new(TableEpoch(9), table().owners.to_vec()).unwrap();
            settled
                .in_transit([(home(3), transit(joining, leaving))].into())
                .map(drop)
        };
        assert_eq!(with(&[0, 8], &[1]), Ok(()));
        for (joining, leaving) in [
            (vec![], vec![]),
            (vec![1], vec![]),
            (vec![], vec![0]),
            (vec![0, 8], vec![]),
        ] {
            assert_eq!(
                with(&joining, &leaving),
                Err(TableError::Move(home(3))),
                "{joining:?} {leaving:?}"
            );
        }
    }

    #[test]
    fn a_table_reads_back_from_its_bytes_and_is_small() {
        let bytes = crate::wire::encode(1, &table());
        assert!(bytes.len() < 1_000, "{}", bytes.len());
        assert_eq!(crate::wire::decode(1, &bytes), Ok(table()));
    }

    #[test]
    fn a_truncated_table_is_refused() {
        let bytes = crate::wire::encode(1, &table());
        for cut in 0..bytes.len() {
            let read = crate::wire::decode::<PlacementTable>(1, &bytes[..cut]);
            assert!(read.is_err(), "cut at {cut}");
        }
    }

    #[test]
    fn a_table_lists_every_home_and_no_owner_twice() {
        let lists = |change: fn(&mut Vec<Vec<NodeId>>)| {
            let mut lists = table().owners.to_vec();
            change(&mut lists);
            PlacementTable::new(TableEpoch(1), lists)
        };
        assert_eq!(
            lists(|lists| lists[4].clear()),
            Err(TableError::Owners(home(4)))
        );
        assert_eq!(
            lists(|lists| lists[256] = vec![NodeId(1); 2]),
            Err(TableError::Owners(home(256)))
        );
        assert_eq!(
            lists(|lists| drop(lists.pop())),
            Err(TableError::Homes(256))
        );
        assert_eq!(
            PlacementTable::new(TableEpoch(0), table().owners.to_vec()),
            Err(TableError::Epoch)
        );
    }

    #[test]
    fn a_table_has_one_valid_encoding() {
        let wire = |nodes: &[u64], owner| TableWire {
            epoch: TableEpoch(1),
            nodes: nodes.iter().copied().map(NodeId).collect(),
            owners: vec![vec![owner]; ALL],
            moves: Vec::new(),
        };
        assert!(PlacementTable::try_from(wire(&[1], 0)).is_ok());
        for (nodes, owner) in [
            (vec![1, 2], 0),
            (vec![2, 1], 0),
            (vec![1, 1], 0),
            (vec![1], 1),
        ] {
            assert_eq!(
                PlacementTable::try_from(wire(&nodes, owner)),
                Err(TableError::Form),
                "{nodes:?}"
            );
        }
        let moving = |moves: &[(u16, &[u16])]| {
            let moves = moves
                .iter()
                .map(|(home, leaving)| (*home, Vec::new(), leaving.to_vec()))
                .collect();
            PlacementTable::try_from(TableWire {
                moves,
                ..wire(&[1, 2, 3], 0)
            })
        };
        assert!(moving(&[(3, &[1, 2]), (4, &[1])]).is_ok());
        for moves in [
            [(3, &[2, 1][..]), (4, &[1])],
            [(4, &[1, 2]), (3, &[1])],
            [(3, &[1, 1]), (4, &[2])],
            [(3, &[1, 2]), (257, &[1])],
        ] {
            assert_eq!(moving(&moves), Err(TableError::Form), "{moves:?}");
        }
    }
}
