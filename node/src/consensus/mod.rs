//! This node's part in the control plane: the founding, its duties in Raft, and the changes that
//! operators ask for. [`node_raft`] is Raft itself.
//!
//! Reads and writes never wait for the control plane: they use the newest placement table that this
//! node knows. A single node is a Raft group of one, with or without a cluster key.

mod ack_policy;
pub(crate) mod automatic;
mod changes;
mod curators;
mod duties;
pub(crate) mod entries;
pub(crate) mod founder;
mod high_water;
mod leader_contact;
mod lenses;
mod liveness;
pub(crate) mod log_folder;
mod losses;
pub(crate) mod progress;
mod proposals;
mod rulings;

use crate::consensus::leader_contact::LeaderContact;
use crate::consensus::progress::MemberProgress;
use crate::membership::LocalNode;
use ::cluster::NodeId;
use ::cluster::control::HighWaters;
use host::lock;
use node_raft::ControlPlane;
use node_transport::identity::NodeSecret;
use proto::CallRefusal;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

/// This node's member of the Raft group, through which commands are proposed.
#[derive(Debug)]
pub(crate) struct ConsensusMember {
    node: Arc<LocalNode>,
    /// Whether this node has a cluster key. Without one, no other node can join it.
    has_key: bool,
    /// The control plane, while this node takes part in it.
    control: Mutex<Option<ControlPlane>>,
    /// The high-water marks of other nodes' control logs, kept on their behalf.
    high_waters: Mutex<HighWaters>,
    /// The secret that seals the high-water mark of this node's control log.
    high_water_secret: [u8; 32],
    /// The index of the last `SetEntry` command that was not known to be committed when the control
    /// log was opened.
    undecided_entry: Mutex<Option<u64>>,
    pub(crate) leader_contact: LeaderContact,
    pub(crate) progress: MemberProgress,
}

impl ConsensusMember {
    /// A member that does not run Raft yet, see [`ConsensusMember::take_part`].
    pub(crate) fn new(node: Arc<LocalNode>, has_key: bool, secret: &NodeSecret) -> Self {
        Self {
            has_key,
            control: Mutex::default(),
            high_waters: Mutex::default(),
            high_water_secret: secret.derived_key(high_water::KEY_CONTEXT),
            undecided_entry: Mutex::default(),
            leader_contact: LeaderContact::new(node.now()),
            progress: MemberProgress::default(),
            node,
        }
    }

    /// The control plane, while this node takes part in it.
    pub(crate) fn control(&self) -> Option<ControlPlane> {
        lock(&self.control).clone()
    }

    /// The voters of the control plane; empty while this node takes no part in it.
    pub(crate) fn voters(&self) -> BTreeSet<NodeId> {
        (self.control().map(|control| control.metrics().voters)).unwrap_or_default()
    }

    /// The leader of the control plane, if this node knows one.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.control()?.leader()
    }
}

fn not_running() -> CallRefusal {
    CallRefusal::Refused("the control plane is not running".to_owned())
}
