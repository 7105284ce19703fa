//! The services of this node: its membership, and those that are built on it.

use crate::access::{AccessState, ClientAccess};
use crate::anti_entropy::AntiEntropy;
use crate::erasure::Erasures;
use crate::identity::NodeSecret;
use crate::membership::{LocalNode, NodeComponents};
use crate::read::QueryCoordinator;
use crate::status::StatusReporter;
use crate::write::WriteCoordinator;
use api::access::MachineToken;
use std::sync::Arc;

/// Answers the requests of clients and the calls of other nodes.
#[derive(Clone, Debug)]
pub(crate) struct NodeServices {
    pub(crate) node: Arc<LocalNode>,
    pub(crate) access: Arc<ClientAccess>,
    pub(crate) erasures: Arc<Erasures>,
    pub(crate) repair: Arc<AntiEntropy>,
    pub(crate) queries: Arc<QueryCoordinator>,
    pub(crate) writes: Arc<WriteCoordinator>,
    pub(crate) status: Arc<StatusReporter>,
}

impl NodeServices {
    /// Builds the services. Anti-entropy stores at most `repair_bytes_per_second`.
    pub(crate) fn new(
        components: NodeComponents,
        secret: &NodeSecret,
        repair_bytes_per_second: u64,
    ) -> Self {
        let machine_token = MachineToken::new(&secret.machine_secret());
        let access = Arc::new(AccessState::new(components.key.node(), machine_token));
        let node = Arc::new(LocalNode::new(
            components,
            Arc::<AccessState>::clone(&access),
        ));
        let queries = Arc::new(QueryCoordinator::new(Arc::clone(&node)));
        let access = Arc::new(ClientAccess::new(Arc::clone(&node), access));
        Self {
            status: Arc::new(StatusReporter {
                node: Arc::clone(&node),
                access: Arc::clone(&access),
            }),
            access,
            erasures: Arc::new(Erasures::new(Arc::clone(&node), secret.agent())),
            repair: Arc::new(AntiEntropy::new(Arc::clone(&node), repair_bytes_per_second)),
            writes: Arc::new(WriteCoordinator::new(
                Arc::clone(&node),
                Arc::clone(&queries),
                secret.clone(),
            )),
            queries,
            node,
        }
    }
}
