//! Signed receipts: the nodes that have a record on their disks sign for it.

use crate::write::WriteCoordinator;
use ::cluster::{NodeId, NodeKey};
use futures_util::future::join_all;
use model::{Home, RecordId, StorageProof};
use proto::{CallRefusal, ConfirmRequest};
use storage::store::{IdLookup, ReadError, StoreReader};

impl WriteCoordinator {
    /// Collects signed proofs of storage for a record from its owners, and from stand-ins if too
    /// few owners have it. Nodes of an earlier release sign nothing.
    pub(crate) async fn proofs(&self, id: RecordId, home: Home) -> Vec<StorageProof> {
        if self.node.is_alone() {
            return self.proof_of(self.node.id, id).await.into_iter().collect();
        }
        let routing = self.newest_routing();
        let route = routing.route(home);
        let down = self.node.down();
        let mut proofs = self.proofs_of(&route.owners, id).await;
        // Ask stand-ins in the order in which a write tries them.
        for node in route.stand_ins.iter().filter(|node| !down.contains(node)) {
            if proofs.len() >= routing.copies() {
                break;
            }
            proofs.extend(self.proof_of(*node, id).await);
        }
        proofs
    }

    /// Signs a proof of storage for each of these records that this node has synced, even as a
    /// hint. Each signature takes about 20 us.
    pub(crate) async fn vouch(
        &self,
        ids: Vec<RecordId>,
    ) -> Result<Vec<(RecordId, StorageProof)>, CallRefusal> {
        let epoch = self.node.epoch().0;
        let held = self.replica.read(move |reader| {
            let held = |id| Ok(accepted_at(reader, &id)?.map(|stamp| (id, stamp)));
            ids.into_iter()
                .filter_map(|id| held(id).transpose())
                .collect::<Result<Vec<_>, ReadError>>()
        });
        let signed = |(id, stamp)| (id, self.secret.vouch(id, stamp, epoch));
        Ok(held.await?.into_iter().map(signed).collect())
    }

    async fn proofs_of(&self, nodes: &[NodeId], id: RecordId) -> Vec<StorageProof> {
        let asked = nodes.iter().map(|node| self.proof_of(*node, id));
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Requests and verifies a node's proof of storage. `None` if it lacks the record or the call
    /// fails.
    async fn proof_of(&self, node: NodeId, id: RecordId) -> Option<StorageProof> {
        let signed = if node == self.node.id {
            self.vouch(vec![id]).await.ok()?
        } else {
            let request = ConfirmRequest {
                ids: vec![id],
                is_signed: true,
            };
            // No other node can sign in its place, so wait longer for a node that is up.
            let deadline = if self.node.down().contains(&node) {
                self.node.settings.owner_deadline
            } else {
                self.node.settings.read_deadline
            };
            let confirmed = self.node.peers.confirm(node, request, deadline).await;
            confirmed.ok()?.proofs
        };
        let is_its_own =
            |proof: &StorageProof| NodeKey(proof.node.0).node() == node && proof.holds(id);
        let mut signed = signed.into_iter().map(|(_, proof)| proof);
        signed.find(is_its_own)
    }
}

fn accepted_at(reader: &StoreReader, id: &RecordId) -> Result<Option<model::Stamp>, ReadError> {
    Ok(match reader.get(id)? {
        IdLookup::Found(record) => Some(record.stamp()),
        IdLookup::Erased(_) | IdLookup::Damaged(_) => None,
        IdLookup::Absent => reader.hint(id)?.map(|record| record.stamp()),
    })
}
