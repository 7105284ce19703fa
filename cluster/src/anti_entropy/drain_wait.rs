//! Tells operators what the drain of a node waits for.

use crate::id::NodeId;
use std::collections::BTreeMap;
use std::fmt;

/// The reason why a draining node is still a member. A drain passes these stages in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DrainWait {
    /// An operator has paused rebalancing, and the node still owns partitions.
    Resume,
    /// The node still owns partitions.
    Moves {
        /// How many partitions the placement table still has on the node.
        homes: usize,
        /// The other members that cannot take records now.
        hindered: BTreeMap<NodeId, OwnerHindrance>,
    },
    /// The node holds records that their owners have not confirmed.
    Confirmations {
        /// How many former partitions the node still holds.
        homes: usize,
        /// How many hints the node still holds.
        hints: u64,
        /// The owners of those records that cannot take them now.
        hindered: BTreeMap<NodeId, OwnerHindrance>,
    },
    /// The node leaves by the roster, and has not closed its listeners for clients yet.
    Clients,
    /// Writes that the node has accepted may still be on their way to its store.
    Writes,
    /// The node is ready, and this leader has to remove it.
    Removal(Option<NodeId>),
}

/// Why a node cannot take the records of a draining node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnerHindrance {
    /// The draining node's calls get no answer.
    Silent,
    /// The node's disk is full.
    DiskFull,
    /// The node's disk hangs.
    DiskStalled,
    /// An operator has paused repair on the node.
    RepairPaused,
}

impl fmt::Display for DrainWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("its drain waits for ")?;
        let hindered = match self {
            Self::Resume => return f.write_str("`stemedb node resume`: rebalancing is paused"),
            Self::Clients => return f.write_str("its clients to move to other nodes"),
            Self::Writes => return f.write_str("its last writes to finish"),
            Self::Removal(None) => return f.write_str("a leader, which has to remove it"),
            Self::Removal(Some(leader)) => {
                return write!(f, "the leader, node {leader}, to remove it");
            }
            Self::Moves { homes, hindered } => {
                write!(f, "{} to move", counted(*homes as u64, "partition"))?;
                hindered
            }
            Self::Confirmations {
                homes,
                hints,
                hindered,
            } => {
                let held = [(*homes as u64, "former partition"), (*hints, "hint")];
                let held = held.into_iter().filter(|(count, _)| *count > 0);
                let held = Vec::from_iter(held.map(|(count, noun)| counted(count, noun)));
                write!(f, "the owners to confirm {}", held.join(" and "))?;
                hindered
            }
        };
        hindered.iter().try_for_each(|(node, why)| match why {
            OwnerHindrance::Silent => write!(f, "; node {node} does not answer"),
            OwnerHindrance::DiskFull => write!(f, "; the disk of node {node} is full"),
            OwnerHindrance::DiskStalled => write!(f, "; the disk of node {node} hangs"),
            OwnerHindrance::RepairPaused => write!(f, "; repair is paused on node {node}"),
        })
    }
}

fn counted(count: u64, noun: &str) -> String {
    match count {
        1 => format!("1 {noun}"),
        _ => format!("{count} {noun}s"),
    }
}

#[test]
fn a_wait_names_what_is_left_and_the_nodes_that_hold_it_up() {
    let wait = |homes, hints| DrainWait::Confirmations {
        homes,
        hints,
        hindered: [(NodeId(10), OwnerHindrance::DiskFull)].into(),
    };
    assert_eq!(
        wait(2, 1).to_string(),
        "its drain waits for the owners to confirm 2 former partitions and 1 hint; the disk of \
         node 000000000000000a is full"
    );
    assert!(wait(0, 7).to_string().contains("to confirm 7 hints;"));
}
