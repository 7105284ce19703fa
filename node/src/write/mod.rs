//! The write path: the coordinator, the routing table, the count of replies, and signed receipts.
//!
//! [`cluster::replication::write`] decides which nodes a write waits for.

pub(crate) mod coordinator;
mod durability;
mod fan_out;
mod global_copies;
mod group_commit;
pub(crate) mod receipt;
pub(crate) mod replies;
pub(crate) mod routing;
mod token;

use crate::membership::LocalNode;
use crate::read::gather::ClaimGatherer;
use crate::replica::LocalReplica;
use crate::write::group_commit::GroupCommit;
use crate::write::routing::RoutingTable;
use ::cluster::replication::adaptive_timeout::AdaptiveTimeout;
use api_types::admin::AckLevel;
use node_transport::identity::NodeSecret;
use std::sync::{Arc, Mutex};
use tokio::sync::Semaphore;

/// Coordinates clients' writes, storing each on as many nodes as its `ack` level requires.
#[derive(Debug)]
pub(crate) struct WriteCoordinator {
    node: Arc<LocalNode>,
    replica: Arc<LocalReplica>,
    /// Looks up the targets of votes, and for dry runs the records themselves.
    gatherer: Arc<ClaimGatherer>,
    /// This node's private key, which signs the receipts for writes.
    secret: NodeSecret,
    /// The cached routing table, from the newest control state at the time of the last write.
    routing: Mutex<Arc<RoutingTable>>,
    /// The timeout for owners, adapted to their recent sync times.
    owner_timeout: Mutex<AdaptiveTimeout>,
    /// One write batcher for each acknowledgement level.
    group_commits: [GroupCommit; AckLevel::ALL.len()],
    /// Limits the number of writes being resent to a second zone at once.
    resends: Semaphore,
}

impl WriteCoordinator {
    pub(crate) fn new(
        node: Arc<LocalNode>,
        replica: Arc<LocalReplica>,
        gatherer: Arc<ClaimGatherer>,
        secret: NodeSecret,
    ) -> Self {
        Self {
            node,
            replica,
            gatherer,
            secret,
            routing: Mutex::new(Arc::new(RoutingTable::of(Arc::default()))),
            owner_timeout: Mutex::default(),
            group_commits: Default::default(),
            resends: Semaphore::new(durability::RESENDS_MAX),
        }
    }
}
