//! The reasons why a founding is blocked, worded for operators.

use super::FoundingList;
use crate::id::{ClusterId, NodeId};
use std::collections::BTreeSet;
use std::fmt;

/// Why no cluster is founded. Each text says what the node sees; the runbook on founding says what
/// to do.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FoundingTrouble {
    /// Fewer fresh nodes than expected, for too long. Start the others, or check seeds and ports.
    TooFew {
        /// The number of founders that this node expects (`bootstrap_expect`).
        expect: usize,
        /// The visible fresh nodes, this one included.
        fresh: BTreeSet<NodeId>,
    },
    /// More fresh nodes than expected. Stop some, or raise `bootstrap_expect` on all.
    TooMany {
        /// The number of founders that this node expects (`bootstrap_expect`).
        expect: usize,
        /// The visible fresh nodes, this one included.
        fresh: BTreeSet<NodeId>,
    },
    /// A visible fresh node expects another number of founders. Give all nodes the same
    /// `bootstrap_expect`.
    Expectations {
        /// The number of founders that this node expects or has promised.
        expect: usize,
        /// The node that expects a different number of founders.
        node: NodeId,
        /// The number that the other node expects.
        theirs: usize,
    },
    /// Others have promised a list that this node cannot promise. This node can join their cluster,
    /// or must be kept apart.
    LeftOut {
        /// The number of founders that this node expects (`bootstrap_expect`).
        expect: usize,
        /// The list that the other nodes promised.
        list: FoundingList,
    },
    /// Two lists were promised among nodes that see each other. Wipe the nodes of one list and
    /// start them again.
    TwoLists(FoundingList),
    /// There is a cluster already. This node can only join it, once an operator admits it there.
    Exists {
        /// The id of the cluster that already exists.
        cluster: ClusterId,
        /// The id of this node, which an operator must admit.
        me: NodeId,
    },
    /// This node only joins, and sees no cluster. Check `seeds`, the key and the ports.
    NoCluster,
    /// A node on the promised list is silent. Bring it back; if its disk is lost, wipe all nodes on
    /// the list.
    Missing {
        /// The nodes with which this node promised to found a cluster.
        list: FoundingList,
        /// The listed founders that do not respond.
        missing: BTreeSet<NodeId>,
    },
    /// A node on the promised list answers, but does not promise. Its own message says why.
    Unpromised {
        /// The nodes with which this node promised to found a cluster.
        list: FoundingList,
        /// The nodes that have not promised it.
        fresh: BTreeSet<NodeId>,
    },
}

impl fmt::Display for FoundingTrouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooFew { expect, fresh } | Self::TooMany { expect, fresh } => {
                let noun = if fresh.len() == 1 { "node" } else { "nodes" };
                write!(
                    f,
                    "{} fresh {noun}, bootstrap_expect is {expect}: ",
                    fresh.len()
                )?;
                names(fresh, f)
            }
            Self::Expectations {
                expect,
                node,
                theirs,
            } => {
                write!(
                    f,
                    "bootstrap_expect is {expect} here and {theirs} on node {node}"
                )
            }
            Self::LeftOut { expect, list } => {
                write!(
                    f,
                    "other nodes chose a list of founders that this node cannot accept \
                     (bootstrap_expect is {expect}): {list}"
                )
            }
            Self::TwoLists(list) => {
                write!(f, "nodes disagree on the founders; one list is: {list}")
            }
            Self::Exists { cluster, me } => {
                write!(
                    f,
                    "cluster {cluster} exists already: this node joins it once it is admitted \
                     there, by "
                )?;
                write!(f, "`stemedb node join {me}`")
            }
            Self::NoCluster => f.write_str(
                "no cluster was found, and this node is set to join an existing one: check seeds, \
                 key and ports",
            ),
            Self::Missing { list, missing } => {
                f.write_str("some nodes on the list of founders do not respond: ")?;
                names(missing, f)?;
                write!(f, "; the list is {list}")
            }
            Self::Unpromised { list, fresh } => {
                f.write_str("the list of founders has not been accepted by ")?;
                names(fresh, f)?;
                write!(f, "; the list is {list}")
            }
        }
    }
}

/// Writes comma-separated node ids.
pub(super) fn names(nodes: &BTreeSet<NodeId>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    nodes
        .iter()
        .enumerate()
        .try_for_each(|(at, node)| write!(f, "{}{node}", if at == 0 { "" } else { ", " }))
}
