//! Anti-entropy brings differing copies back in sync. It consists of sessions with other owners,
//! the delivery of hints, the handover of homes that moved, the salvage of a removed node's
//! records, and the repair of records that are damaged here.
//!
//! [`cluster::anti_entropy`] decides what is compared and sent. This module carries it out.

pub(crate) mod corruption_repair;
pub(crate) mod handover;
pub(crate) mod hint_delivery;
mod own_zone;
pub(crate) mod salvage;
pub(crate) mod server;
pub(crate) mod sessions;
pub(crate) mod steering;
pub(crate) mod transfer;

use crate::anti_entropy::sessions::SyncSessions;
use crate::membership::LocalNode;
use crate::replica::LocalReplica;
use ::cluster::throttle::BackgroundWork;
use node_transport::rpc::CallError;
use std::sync::Arc;
use std::time::Duration;

/// Keeps this node's copies equal to those of the other owners.
#[derive(Debug)]
pub(crate) struct AntiEntropy {
    node: Arc<LocalNode>,
    replica: Arc<LocalReplica>,
    sessions: SyncSessions,
}

impl AntiEntropy {
    /// Anti-entropy of a node that stores at most `bytes_per_second` of it.
    pub(crate) fn new(
        node: Arc<LocalNode>,
        replica: Arc<LocalReplica>,
        bytes_per_second: u64,
    ) -> Self {
        Self {
            node,
            replica,
            sessions: SyncSessions::new(bytes_per_second),
        }
    }

    /// Rests after the step that began at `began`, so that any clients get their turn.
    async fn rest(&self, work: BackgroundWork, began: Duration) {
        if self.node.store.state.is_idle() {
            return;
        }
        let took = self.node.clock.monotonic().saturating_sub(began);
        tokio::time::sleep(work.rest_after(took)).await;
    }
}

/// Converts a failure on this node to the error of a call.
fn broken(error: impl std::fmt::Display) -> CallError {
    CallError::Refused(error.to_string())
}
