//! Anti-entropy brings differing copies back in sync. It consists of sessions with other owners,
//! hint delivery, the handover of moved partitions, the salvage of a removed node's records, and
//! the repair of locally damaged records.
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
    /// Creates the service. It stores repaired records at no more than `bytes_per_second`.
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

    /// Pauses after a step that started at `began`, to leave time for clients. An idle node does
    /// not pause.
    async fn rest(&self, work: BackgroundWork, began: Duration) {
        if self.node.store.state.is_idle() {
            return;
        }
        let took = self.node.clock.monotonic().saturating_sub(began);
        tokio::time::sleep(work.rest_after(took)).await;
    }
}

/// Converts a local failure to a call error.
fn broken(error: impl std::fmt::Display) -> CallError {
    CallError::Refused(error.to_string())
}
