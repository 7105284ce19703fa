//! Detects that this node runs on a copy of another node's data folder. A cloned machine has the
//! same node key.
//!
//! Two processes with one id undo each other's votes and each other's copies of records. So one of
//! them stops, and always the same one: the process that finds another one at the address where the
//! cluster knows the node. A node that moved registers its new address only after the old one was
//! silent for a while.

use crate::membership::LocalNode;
use ::cluster::control::ClusterMember;
use ::cluster::{Millis, NodeId};
use host::lock;
use std::net::SocketAddr;
use std::sync::Mutex;

/// How long the registered address of a node must be silent before the node may register another
/// one. So two processes that start at once both get to answer.
const SILENT_MIN: Millis = Millis(10_000);

/// This process runs on a copy of a data folder. Give the machine a folder of its own: it joins as
/// a new node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "data_dir: it is a copy of the folder of node {node}, which runs at {address} and has this \
     node's id. This node stays out of the cluster: start it with an empty data_dir, and it joins \
     as a new node"
)]
pub(crate) struct RunsOnDiskCopy {
    node: NodeId,
    address: SocketAddr,
}

/// This node's registered address, if it differs from the current one, and since when no process
/// has responded there as this node.
#[derive(Debug, Default)]
pub(crate) struct FormerAddress(Mutex<Option<(SocketAddr, Millis)>>);

impl LocalNode {
    /// Checks whether another process with this node's id answers, at the address that the cluster
    /// knows or at this node's own.
    ///
    /// # Errors
    ///
    /// [`RunsOnDiskCopy`]: this process must stop.
    pub(crate) async fn must_be_the_original(
        &self,
        known: Option<&ClusterMember>,
    ) -> Result<(), RunsOnDiskCopy> {
        let own = self.info.rpc();
        let registered = known.map(|member| member.rpc);
        if let Some(address) =
            registered.filter(|address| *address != own && is_usable(*address, own))
        {
            self.must_be_nobody_else_at(address).await?;
            let now = self.now();
            let mut place = lock(&self.former_place.0);
            let since = place
                .filter(|(silent, _)| *silent == address)
                .map_or(now, |(_, since)| since);
            *place = Some((address, since));
        }
        self.must_be_nobody_else_at(own).await
    }

    async fn must_be_nobody_else_at(&self, address: SocketAddr) -> Result<(), RunsOnDiskCopy> {
        let Ok(reply) = self.handshake(address, false).await else {
            return Ok(());
        };
        let is_me =
            (reply.greeting.generation, reply.greeting.rpc) == (self.generation.0, self.info.rpc());
        if reply.greeting.node == self.id.0 && !is_me {
            return Err(RunsOnDiskCopy {
                node: self.id,
                address,
            });
        }
        Ok(())
    }

    /// Whether this node may register its own address with the cluster in place of the `known` one.
    pub(crate) fn may_move_from(&self, known: SocketAddr) -> bool {
        let place = *lock(&self.former_place.0);
        let own = self.info.rpc();
        known == own
            || !is_usable(known, own)
            || place
                .is_some_and(|(silent, since)| silent == known && self.now() - since >= SILENT_MIN)
    }

    /// Whether the cluster knows this node at the address that it advertises.
    pub(crate) fn is_where_known(&self) -> bool {
        let state = self.control_state();
        let known = state.members().and_then(|members| members.get(&self.id));
        known.is_some_and(|member| member.rpc == self.info.rpc())
    }

    /// Stops this node if it runs on a copy of a data folder.
    pub(crate) async fn keep_out_if_copied(&self) {
        let known = self
            .control_state()
            .members()
            .and_then(|members| members.get(&self.id).cloned());
        if let Err(copy) = self.must_be_the_original(known.as_ref()).await {
            self.store.stop_for_good(&copy);
        }
    }
}

/// Whether other nodes can ever have used a registered address. A node that was a cluster by itself
/// registered the address on which it listened, which may be a loopback address.
fn is_usable(known: SocketAddr, own: SocketAddr) -> bool {
    !known.ip().is_unspecified() && (own.ip().is_loopback() || !known.ip().is_loopback())
}
