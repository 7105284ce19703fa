//! Access of clients: their keys, their quotas, and the bytes that they have stored.
//!
//! [`api::access`] checks each request. This module keeps the keys and counts for those checks
//! equal across the cluster.

pub(crate) mod client_keys;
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
    /// Held while an agent is enrolled.
    enrolling: tokio::sync::Mutex<()>,
    openness: Mutex<OpennessLease>,
    /// Whether a majority, or this node's own disk, has given it a control state.
    has_cluster_keys: AtomicBool,
}

impl ClientAccess {
    /// `state` must be an observer of `node`.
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

    /// Counts the use of quotas at this node.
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

/// The keys and counts that this node knows. [`LocalNode`] updates them as their observer.
#[derive(Debug)]
pub(crate) struct AccessState {
    id: NodeId,
    keys: ClientKeys,
    meter: Arc<QuotaMeter>,
    /// The update of this node's stored bytes whose outcome is not known yet.
    pending_update: Mutex<Option<StoredBytesUpdate>>,
}

impl AccessState {
    /// The state of node `id` at its start. `machine_token` admits operators on its own machine.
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
    /// A command that has seen its key made or revoked returns, so the key ring comes first.
    fn before_publishing(&self, state: &ControlState) {
        self.keys.learn(state);
    }

    fn after_publishing(&self, state: &ControlState) {
        self.learn_stored_bytes(state);
    }
}
