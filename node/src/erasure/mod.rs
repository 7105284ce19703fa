//! Erases records on every node of the cluster, and in the backups of every node.
//!
//! Orders to erase are entries of the control plane, so a node that is down follows them later.

pub(crate) mod backups;
pub(crate) mod records;

use crate::consensus::ConsensusMember;
use crate::membership::LocalNode;
use model::AgentId;
use std::sync::Arc;

/// Gives orders to erase, and carries out those of all nodes.
#[derive(Debug)]
pub(crate) struct Erasures {
    node: Arc<LocalNode>,
    consensus: Arc<ConsensusMember>,
    /// This node's public key, which its orders name as the eraser.
    agent: AgentId,
}

impl Erasures {
    /// The erasures of a node whose public key is `agent`.
    pub(crate) fn new(
        node: Arc<LocalNode>,
        consensus: Arc<ConsensusMember>,
        agent: AgentId,
    ) -> Self {
        Self {
            node,
            consensus,
            agent,
        }
    }
}
