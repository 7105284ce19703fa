//! The planner: derives the next placement table from the current one and the list of nodes.
//!
//! It never looks at load or at which nodes are alive, and it moves nothing; an executor carries
//! out the plan.
//!
//! A plan is the minimum-cost flow from partitions to nodes, where keeping a copy costs nothing and
//! moving one costs 1:
//!
//! ```text
//! partition --copies--> (partition, zone) --at most what the spread allows--> node --share--> end
//! ```

use super::flow::{Edge, FlowNetwork, Vertex};
use super::route::by_preference;
use super::{PlacementTable, homes};
use crate::id::{NodeId, TableEpoch};
use model::Home;
use std::collections::BTreeMap;
use std::num::NonZeroU8;

/// Maximum number of copies of a partition.
pub const COPIES_MAX: u8 = 15;

/// Maximum number of nodes in a placement table.
pub const NODES_MAX: usize = 1_024;

/// A node that can store partitions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct StorageNode {
    /// The node's id.
    pub id: NodeId,
    /// The node's failure domain, such as a rack or a building. Nodes with the same value share a
    /// zone.
    pub zone: String,
}

/// Why no placement can be planned.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// There is no node that could own a partition.
    #[error("there is no node to place partitions on")]
    NoNodes,
    /// A node id was given twice.
    #[error("node {0} is listed twice")]
    Twice(NodeId),
    /// The plan was requested for more than [`NODES_MAX`] nodes.
    #[error("{0} nodes, but one table holds at most {NODES_MAX}")]
    Nodes(usize),
    /// The replication factor exceeds [`COPIES_MAX`].
    #[error("{0} copies, but a partition has at most {COPIES_MAX}")]
    Copies(u8),
}

/// Plans which nodes store which partition.
///
/// The first goal is to put as few copies of a partition in one zone as the zones allow. The second
/// is balance: two nodes of one zone differ by at most one partition, and so do two nodes whose
/// zones do not limit them. The third is to move the fewest copies from `current`. Owners that stay
/// keep their order. A fresh plan follows each partition's preference order, so that each node
/// shares partitions with all the others. The plan's epoch is the next one after `current`, or 1.
///
/// `nodes` may be in any order; `copies` is the replication factor. Each partition gets
/// `min(copies, nodes.len())` distinct nodes. Ties go to the node that the partition prefers (see
/// [`super::stand_ins`]), then to the lower id. Cost: about 257 times the number of nodes for each
/// copy that moves; three nodes take a few milliseconds.
///
/// # Errors
///
/// [`PlanError`] if there are no nodes, too many nodes or copies, or one node twice.
pub fn plan(
    current: Option<&PlacementTable>,
    nodes: &[StorageNode],
    copies: NonZeroU8,
) -> Result<PlacementTable, PlanError> {
    if copies.get() > COPIES_MAX {
        return Err(PlanError::Copies(copies.get()));
    }
    let copies = usize::from(copies.get()).min(nodes.len());
    let mut layout = PlanLayout::new(current, &zones(nodes, copies)?, copies);
    layout.keep();
    layout.fill();
    Ok(layout.table(TableEpoch(current.map_or(0, |table| table.epoch().0) + 1)))
}

/// A zone's nodes, ascending, and the maximum number of copies of one partition that it may hold.
struct ZoneNodes {
    nodes: Vec<NodeId>,
    copies_max: usize,
}

fn zones(nodes: &[StorageNode], copies: usize) -> Result<Vec<ZoneNodes>, PlanError> {
    let mut seen = BTreeMap::new();
    for node in nodes {
        if seen.insert(node.id, &node.zone).is_some() {
            return Err(PlanError::Twice(node.id));
        }
    }
    match seen.len() {
        0 => return Err(PlanError::NoNodes),
        1..=NODES_MAX => {}
        many => return Err(PlanError::Nodes(many)),
    }
    let mut zones = BTreeMap::<_, Vec<_>>::new();
    seen.into_iter()
        .for_each(|(id, zone)| zones.entry(zone).or_default().push(id));
    let most = spread(zones.values().map(Vec::len), copies);
    Ok(zones
        .into_values()
        .map(|nodes| ZoneNodes {
            copies_max: nodes.len().min(most),
            nodes,
        })
        .collect())
}

/// The smallest per-zone limit on a partition's copies that still leaves room for all `copies`.
fn spread(sizes: impl Iterator<Item = usize> + Clone, copies: usize) -> usize {
    let room = |most: usize| sizes.clone().map(|size| size.min(most)).sum::<usize>();
    (1..copies)
        .find(|most| room(*most) >= copies)
        .unwrap_or(copies)
}

/// Nodes that share a number of copies evenly: every node has `each` copies, and `more` nodes have
/// one extra.
struct EvenShare {
    nodes: Vec<NodeId>,
    each: usize,
    more: usize,
}

/// Divides all partition copies evenly among the nodes. Nodes get fewer if an even share would
/// exceed their zone's limit.
fn shares(zones: &[ZoneNodes], copies: usize) -> Vec<EvenShare> {
    let homes = usize::from(Home::COUNT);
    let mut left = copies * homes;
    let mut open: Vec<_> = zones.iter().collect();
    let mut shares = Vec::new();
    loop {
        let nodes = open.iter().map(|zone| zone.nodes.len()).sum::<usize>();
        let is_full = |zone: &&ZoneNodes| zone.nodes.len() * left > zone.copies_max * homes * nodes;
        let (full, rest) = open
            .iter()
            .partition::<Vec<&ZoneNodes>, _>(|zone| is_full(zone));
        if full.is_empty() {
            shares.push(share(open.iter().flat_map(|zone| &zone.nodes), left));
            return shares;
        }
        for zone in full {
            shares.push(share(zone.nodes.iter(), zone.copies_max * homes));
            left -= zone.copies_max * homes;
        }
        open = rest;
    }
}

fn share<'a>(nodes: impl Iterator<Item = &'a NodeId>, copies: usize) -> EvenShare {
    let nodes: Vec<_> = nodes.copied().collect();
    EvenShare {
        each: copies.checked_div(nodes.len()).unwrap_or(0),
        more: copies.checked_rem(nodes.len()).unwrap_or(0),
        nodes,
    }
}

/// A possible location for a partition's copy: the node, and the edges from the partition to that
/// node.
struct CopyChoice {
    node: NodeId,
    path: Vec<Edge>,
}

/// The flow network of a plan.
struct PlanLayout<'a> {
    current: Option<&'a PlacementTable>,
    copies: usize,
    network: FlowNetwork,
    end: Vertex,
    /// Each node's edges to the sink of the flow network: one path for its even share of copies,
    /// and one for an extra copy from the remainder.
    shares: BTreeMap<NodeId, [Vec<Edge>; 2]>,
    sources: Vec<Vertex>,
    /// For each partition, all nodes in order of preference.
    choices: Vec<Vec<CopyChoice>>,
}

impl<'a> PlanLayout<'a> {
    fn new(current: Option<&'a PlacementTable>, zones: &[ZoneNodes], copies: usize) -> Self {
        let mut network = FlowNetwork::default();
        let end = network.vertex();
        let mut vertices = BTreeMap::new();
        let mut ends = BTreeMap::new();
        for share in shares(zones, copies) {
            let rest = network.vertex();
            let rest_to_end = network.edge(rest, end, share.more, 0);
            for node in share.nodes {
                let vertex = network.vertex();
                let direct = network.edge(vertex, end, share.each, 0);
                let over = network.edge(vertex, rest, 1, 0);
                vertices.insert(node, vertex);
                ends.insert(node, [vec![direct], vec![over, rest_to_end]]);
            }
        }
        let mut layout = Self {
            current,
            copies,
            network,
            end,
            shares: ends,
            sources: Vec::new(),
            choices: Vec::new(),
        };
        homes().for_each(|home| layout.add_home(home, zones, &vertices));
        layout
    }

    fn add_home(&mut self, home: Home, zones: &[ZoneNodes], vertices: &BTreeMap<NodeId, Vertex>) {
        let source = self.network.vertex();
        let zone_of = |node: &NodeId| {
            zones
                .iter()
                .position(|zone| zone.nodes.binary_search(node).is_ok())
        };
        let mut entries = BTreeMap::new();
        let mut choices = Vec::new();
        for node in by_preference(home, vertices.keys().copied()) {
            let Some((zone, vertex)) = zone_of(&node).zip(vertices.get(&node)) else {
                continue;
            };
            let (entry, into) = *entries.entry(zone).or_insert_with(|| {
                let entry = self.network.vertex();
                let copies_max = zones.get(zone).map_or(0, |zone| zone.copies_max);
                (entry, self.network.edge(source, entry, copies_max, 0))
            });
            let moves = self.current.is_some_and(|table| !table.owns(node, home));
            let edge = self.network.edge(entry, *vertex, 1, i64::from(moves));
            choices.push(CopyChoice {
                node,
                path: vec![into, edge],
            });
        }
        self.sources.push(source);
        self.choices.push(choices);
    }

    /// Keeps every copy that can stay in place at no cost, as far as shares and zones have room.
    fn keep(&mut self) {
        let Some(current) = self.current else { return };
        for (home, choices) in homes().zip(&self.choices) {
            let owned = current
                .owners(home)
                .iter()
                .filter_map(|owner| choices.iter().find(|c| c.node == *owner));
            let network = &mut self.network;
            let ends = |choice: &CopyChoice| self.shares.get(&choice.node).into_iter().flatten();
            let mut send = |choice: &CopyChoice| {
                ends(choice).any(|end| network.send_along(&[&choice.path[..], end].concat()))
            };
            owned
                .filter(|choice| send(choice))
                .take(self.copies)
                .for_each(drop);
        }
    }

    /// Gives every partition the copies that it still lacks.
    fn fill(&mut self) {
        for (source, choices) in self.sources.iter().zip(&self.choices) {
            for _ in self.taken(choices).count()..self.copies {
                assert!(
                    self.network.send(*source, self.end),
                    "shares and zones have room for every copy"
                );
            }
        }
    }

    fn table(&self, epoch: TableEpoch) -> PlacementTable {
        let owners = homes()
            .zip(&self.choices)
            .map(|(home, choices)| self.owners(home, choices))
            .collect();
        #[expect(
            clippy::expect_used,
            reason = "the flow gives every partition its copies, on distinct nodes"
        )]
        PlacementTable::new(epoch, owners).expect("a plan is a table")
    }

    fn taken<'b>(&self, choices: &'b [CopyChoice]) -> impl Iterator<Item = NodeId> {
        let is_taken = |choice: &&'b CopyChoice| {
            choice
                .path
                .last()
                .is_some_and(|edge| self.network.flows(*edge))
        };
        choices.iter().filter(is_taken).map(|choice| choice.node)
    }

    /// Returns the owners that stay, in their old order, then the new ones in the partition's order
    /// of preference.
    fn owners(&self, home: Home, choices: &[CopyChoice]) -> Vec<NodeId> {
        let before = self.current.map_or(&[][..], |table| table.owners(home));
        let place = |node: &NodeId| {
            before
                .iter()
                .position(|owner| owner == node)
                .unwrap_or(usize::MAX)
        };
        let mut owners: Vec<_> = self.taken(choices).collect();
        owners.sort_by_key(place);
        owners
    }
}

#[cfg(test)]
mod tests;
