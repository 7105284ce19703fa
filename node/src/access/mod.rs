//! Client access: keys, quotas and storage use.
//!
//! [`api::access`] checks each request. This module keeps the keys and counters for those checks in
//! sync across the cluster.

pub(crate) mod client_keys;
mod enrolments;
pub(crate) mod key_files;
pub(crate) mod key_findings;
pub(crate) mod openness;
mod quotas;
pub(crate) mod stored_bytes;

use crate::access::client_keys::ClientKeys;
use crate::access::stored_bytes::StoredBytesUpdate;
use crate::consensus::ConsensusMember;
use crate::membership::LocalNode;
use crate::membership::newest_state::ControlStateObserver;
use ::cluster::control::{ControlState, OpennessLease};
use ::cluster::{Millis, NodeId};
use api::access::QuotaMeter;
use api_types::access::{ClientKey, MachineToken};
use proto::KeyUse;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};

/// Issues and revokes keys, enrols agents, and publishes stored bytes, through the control plane.
#[derive(Debug)]
pub(crate) struct ClientAccess {
    node: Arc<LocalNode>,
    consensus: Arc<ConsensusMember>,
    state: Arc<AccessState>,
    /// A lock that makes this node enrol one agent at a time, before format version 4.
    enrolling: tokio::sync::Mutex<()>,
    openness: Mutex<OpennessLease>,
    /// Whether this node has obtained a control state from a majority or from its own disk.
    has_cluster_keys: AtomicBool,
}

impl ClientAccess {
    /// Creates the access service. `state` must be an observer of `node`.
    pub(crate) fn new(
        node: Arc<LocalNode>,
        consensus: Arc<ConsensusMember>,
        state: Arc<AccessState>,
    ) -> Self {
        Self {
            node,
            consensus,
            state,
            enrolling: tokio::sync::Mutex::default(),
            openness: Mutex::default(),
            has_cluster_keys: AtomicBool::new(false),
        }
    }

    /// Returns the meter that counts quota use on this node.
    pub(crate) fn meter(&self) -> Arc<QuotaMeter> {
        Arc::clone(&self.state.meter)
    }

    /// Notes the number of members, which share each quota.
    pub(crate) fn note_member_count(&self, members: usize) {
        self.state.meter.set_nodes(members);
    }

    /// Notes the use of quotas from another member's report.
    pub(crate) fn note_key_use(&self, node: NodeId, used: &[KeyUse], now: Millis) {
        quotas::note_use(&self.state.meter, node, used, now);
    }

    /// The use of quotas for this node's own report.
    pub(crate) fn own_key_use(&self, now: Millis) -> Vec<KeyUse> {
        quotas::own_use(&self.state.meter, now)
    }
}

/// This node's access keys and usage counters. [`LocalNode`] notifies it of each control state.
#[derive(Debug)]
pub(crate) struct AccessState {
    id: NodeId,
    keys: ClientKeys,
    meter: Arc<QuotaMeter>,
    /// The update of this node's stored bytes whose outcome is not known yet.
    pending_update: Mutex<Option<StoredBytesUpdate>>,
}

impl AccessState {
    /// Creates the initial state of node `id`. `machine_token` authenticates operators on the same
    /// machine.
    pub(crate) fn new(id: NodeId, machine_token: MachineToken, of_files: Vec<ClientKey>) -> Self {
        Self {
            id,
            keys: ClientKeys::new(machine_token, of_files),
            meter: Arc::default(),
            pending_update: Mutex::default(),
        }
    }
}

impl ControlStateObserver for AccessState {
    /// Updates the key ring first, since a command returns as soon as its key change is published.
    fn before_publishing(&self, state: &ControlState) {
        self.keys.learn(state);
    }

    fn after_publishing(&self, state: &ControlState) {
        self.learn_stored_bytes(state);
    }
}
