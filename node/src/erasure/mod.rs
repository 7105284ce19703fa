//! Erases records on every node of the cluster: in its store, its other files and its backups.
//!
//! Erasure orders are control-plane entries, so a node that is down executes them later.

pub(crate) mod backups;
mod bulk;
mod claim;
mod effects;
pub(crate) mod embeddings;
mod files;
mod gold;
mod history;
mod import_effects;
pub(crate) mod mark;
mod models;
mod notes;
mod questions;
pub(crate) mod records;
mod replaced;
mod retractions;
mod rules;
mod set_aside;
mod stand_in;
pub(crate) mod subject;
pub(crate) mod subject_orders;

use crate::audit::AuditSender;
use crate::consensus::ConsensusMember;
use crate::membership::LocalNode;
use crate::read::gather::ClaimGatherer;
use crate::set_aside::SetAsideData;
use crate::write::WriteCoordinator;
use api::database::EraseError;
use ed25519_dalek::SigningKey;
use model::AgentId;
use node_transport::identity::NodeSecret;
use records::not_ready;
use std::sync::{Arc, Mutex};
use storage::store::{ReadError, StoreReader};

/// The context from which a node derives its key for stand-ins.
const KEY_CONTEXT: &str = "stemedb key for the stand-ins of erased editions";

/// Issues erasure orders, and executes those issued by any node.
#[derive(Debug)]
pub(crate) struct Erasures {
    node: Arc<LocalNode>,
    consensus: Arc<ConsensusMember>,
    gatherer: Arc<ClaimGatherer>,
    writes: Arc<WriteCoordinator>,
    audit: AuditSender,
    /// The key with which this node signs the stand-ins for erased editions.
    key: SigningKey,
    /// This node's public key, which its orders name as the eraser.
    agent: AgentId,
    /// The files of the previous node in this data folder, until they are deleted.
    set_aside: Mutex<Option<SetAsideData>>,
}

impl Erasures {
    /// Creates the erasure service of the node with this `secret`.
    pub(crate) fn new(
        node: Arc<LocalNode>,
        consensus: Arc<ConsensusMember>,
        gatherer: Arc<ClaimGatherer>,
        writes: Arc<WriteCoordinator>,
        audit: AuditSender,
        secret: &NodeSecret,
    ) -> Self {
        Self {
            node,
            consensus,
            gatherer,
            writes,
            audit,
            key: SigningKey::from_bytes(&secret.derived_key(KEY_CONTEXT)),
            agent: secret.agent(),
            set_aside: Mutex::default(),
        }
    }

    /// Runs `read` on this node's store, and reports any failure as "not ready".
    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&StoreReader) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<T, EraseError> {
        let read = self.node.store.read(read).await;
        let read = read.map_err(|error| not_ready(format!("erasure: {error}")))?;
        read.map_err(|error| not_ready(format!("erasure: {error}")))
    }
}
