//! The services of this node: its membership, and those that are built on it.

use crate::access::{AccessState, ClientAccess};
use crate::anti_entropy::AntiEntropy;
use crate::audit::AuditSender;
use crate::consensus::ConsensusMember;
use crate::erasure::Erasures;
use crate::learning::LearningService;
use crate::membership::newest_state::ControlStateObserver;
use crate::membership::{LocalNode, NodeComponents};
use crate::read::gather::ClaimGatherer;
use crate::replica::LocalReplica;
use crate::replica::health::ReplicaHealth;
use crate::settings::Settings;
use crate::status::StatusReporter;
use crate::write::WriteCoordinator;
use api_types::access::{ClientKey, MachineToken};
use node_transport::identity::NodeSecret;
use std::sync::Arc;

/// Answers the requests of clients and the calls of other nodes.
#[derive(Clone, Debug)]
pub(crate) struct NodeServices {
    pub(crate) node: Arc<LocalNode>,
    pub(crate) replica: Arc<LocalReplica>,
    pub(crate) consensus: Arc<ConsensusMember>,
    pub(crate) access: Arc<ClientAccess>,
    pub(crate) erasures: Arc<Erasures>,
    pub(crate) repair: Arc<AntiEntropy>,
    pub(crate) gatherer: Arc<ClaimGatherer>,
    pub(crate) writes: Arc<WriteCoordinator>,
    pub(crate) learning: Arc<LearningService>,
    pub(crate) status: Arc<StatusReporter>,
}

impl NodeServices {
    /// Builds the services, each after those that it uses.
    pub(crate) fn new(
        components: NodeComponents,
        audit: AuditSender,
        secret: &NodeSecret,
        settings: &Settings,
        keys_of_files: Vec<ClientKey>,
    ) -> Self {
        let id = components.key.node();
        let access = Arc::new(AccessState::new(
            id,
            MachineToken::new(&secret.machine_secret()),
            keys_of_files,
        ));
        let held = components.store.reader().held_until();
        let health = Arc::new(ReplicaHealth::new(id, components.clock.as_ref(), held));
        let observers: Vec<Arc<dyn ControlStateObserver>> = vec![
            Arc::<AccessState>::clone(&access),
            Arc::<ReplicaHealth>::clone(&health),
        ];
        let node = Arc::new(LocalNode::new(components, observers));
        let replica = Arc::new(LocalReplica::new(Arc::clone(&node), health));
        let consensus = Arc::new(ConsensusMember::new(
            Arc::clone(&node),
            settings.cluster_key_file.is_some(),
            secret,
        ));
        let gatherer = Arc::new(ClaimGatherer::new(Arc::clone(&node), Arc::clone(&replica)));
        let access = Arc::new(ClientAccess::new(
            Arc::clone(&node),
            Arc::clone(&consensus),
            access,
        ));
        let writes = Arc::new(WriteCoordinator::new(
            Arc::clone(&node),
            Arc::clone(&replica),
            Arc::clone(&gatherer),
            secret.clone(),
        ));
        Self {
            status: Arc::new(StatusReporter {
                node: Arc::clone(&node),
                replica: Arc::clone(&replica),
                consensus: Arc::clone(&consensus),
                access: Arc::clone(&access),
                copy_wait: Default::default(),
                aliases_in_force: gatherer.caches.aliases.in_force(),
            }),
            access,
            erasures: Arc::new(Erasures::new(
                Arc::clone(&node),
                Arc::clone(&consensus),
                Arc::clone(&gatherer),
                Arc::clone(&writes),
                audit,
                secret,
            )),
            repair: Arc::new(AntiEntropy::new(
                Arc::clone(&node),
                Arc::clone(&replica),
                settings.repair_bytes_per_second,
            )),
            learning: Arc::new(LearningService::new(
                (Arc::clone(&node), Arc::clone(&consensus)),
                (Arc::clone(&gatherer), Arc::clone(&writes)),
                secret,
                settings.learn_memory_bytes_max,
            )),
            writes,
            gatherer,
            consensus,
            replica,
            node,
        }
    }
}
