//! Fetches the control state from other nodes, when this node needs a placement table that Raft has
//! not brought yet.
//!
//! A state with many rulings comes in parts. Requests fetch it with short deadlines, and give up.
//! The background tasks persist: they keep the parts that have arrived, and lengthen their deadline
//! until a slow link meets it. While they receive parts, requests leave the link to them.

use super::LocalNode;
use ::cluster::control::{StateTransfer, TransferProgress};
use ::cluster::timing::{CONTROL_STATE_DEADLINE, FETCH_TABLE_EVERY};
use ::cluster::{NodeId, TableEpoch};
use proto::TableRequest;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

/// The result of asking a node for the next part of its control state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FetchedPart {
    /// A part has arrived, and more follow.
    Partial,
    /// This node's state is now at least as new as the sender's.
    Last,
    /// The node sent nothing usable in time.
    Missing,
}

impl LocalNode {
    /// Fetches the first control state from any live node. A node that has just joined knows no
    /// member that would send it one.
    pub(crate) async fn fetch_first_table(&self) {
        let alive = || self.view.borrow().alive.keys().copied().collect();
        self.fetch_until(TableEpoch(1), alive).await;
    }

    /// Fetches every newer placement table that another node names.
    pub(crate) async fn follow_tables(&self) {
        let mut named = self.peers.newer_table();
        loop {
            let newer = *named.borrow_and_update();
            if let Some((epoch, node)) = newer {
                self.fetch_until(epoch, || self.table_sources(Some(node)))
                    .await;
            }
            if named.changed().await.is_err() {
                return;
            }
        }
    }

    /// Fetches a placement table of `epoch` or later, from `first` or else from the other members.
    /// Returns whether this node has one now.
    pub(crate) async fn refetch(&self, epoch: TableEpoch, first: Option<NodeId>) -> bool {
        for node in self.table_sources(first) {
            if self.epoch() >= epoch {
                return true;
            }
            self.fetch_table(node, self.settings.owner_deadline).await;
        }
        self.epoch() >= epoch
    }

    /// Fetches the placement table of `epoch`, so that an incoming call under that epoch can be
    /// served. `caller` is the calling node, if it may be asked.
    ///
    /// If no node responds promptly, asks the caller again with the write deadline. The caller is
    /// up, has the table, and may have no other node to turn to. It need not wait that long itself.
    pub(crate) async fn catch_up(&self, epoch: TableEpoch, caller: Option<NodeId>) {
        let has_it = self.refetch(epoch, caller).await;
        if !has_it && let Some(caller) = caller {
            tokio::select! {
                biased;
                () = self.until_epoch(Some(epoch)) => {}
                () = self.fetch_table(caller, self.settings.write_deadline) => {}
            }
        }
        self.finish_learning();
    }

    /// Fetches a node's control state, and adopts it if it is newer. Returns whether the node sent
    /// one in time. `deadline` applies to each part.
    pub(crate) async fn learn_from(&self, node: NodeId, deadline: Duration) -> bool {
        let mut transfer = self.begin_transfer();
        loop {
            let part = self.fetch_part(&mut transfer, node, TableEpoch(0), deadline);
            match part.await {
                FetchedPart::Partial => {}
                FetchedPart::Last => return true,
                FetchedPart::Missing => return false,
            }
        }
    }

    /// The nodes to ask for a placement table: `first`, and then the other members.
    fn table_sources(&self, first: Option<NodeId>) -> Vec<NodeId> {
        let others = self.member_ids().into_iter();
        let others = others.filter(|node| *node != self.id && Some(*node) != first);
        first.into_iter().chain(others).collect()
    }

    /// Asks `sources` in turn until this node has a placement table of `epoch` or later.
    async fn fetch_until(&self, epoch: TableEpoch, sources: impl Fn() -> Vec<NodeId>) {
        let mut transfer = self.begin_transfer();
        let mut deadline = self.settings.owner_deadline;
        loop {
            for node in sources() {
                let mut turn = None;
                while self.epoch() < epoch {
                    let part = self.fetch_part(&mut transfer, node, self.epoch(), deadline);
                    if part.await != FetchedPart::Partial {
                        break;
                    }
                    if turn.is_none() {
                        turn = Some(self.long_fetch.write().await);
                    }
                }
            }
            if self.epoch() >= epoch {
                return;
            }
            deadline = (deadline * 2).min(CONTROL_STATE_DEADLINE).max(deadline);
            tokio::time::sleep(FETCH_TABLE_EVERY).await;
        }
    }

    /// Adopts a node's control state, if that node has a newer placement table and responds in
    /// time. Gives way to a background task that is receiving parts.
    async fn fetch_table(&self, node: NodeId, deadline: Duration) {
        let mut transfer = self.begin_transfer();
        while self.long_fetch.try_read().is_ok() {
            let part = self.fetch_part(&mut transfer, node, self.epoch(), deadline);
            if part.await != FetchedPart::Partial {
                return;
            }
        }
    }

    fn begin_transfer(&self) -> Box<StateTransfer> {
        Box::new(StateTransfer::to(&self.control_state()))
    }

    /// Asks a node for the next part of its state, and adopts the state once it is complete. The
    /// parts may come from different nodes, since all have the same rulings.
    async fn fetch_part(
        &self,
        transfer: &mut StateTransfer,
        node: NodeId,
        newer_than: TableEpoch,
        deadline: Duration,
    ) -> FetchedPart {
        let request = TableRequest {
            newer_than: newer_than.0,
            known_rulings: transfer.known_rulings(),
        };
        let reply = self.peers.table(node, request, deadline).await;
        let Some(bytes) = reply.ok().and_then(|reply| reply.state) else {
            return FetchedPart::Missing;
        };
        match transfer.take(&bytes) {
            Ok(TransferProgress::Partial) => FetchedPart::Partial,
            Ok(TransferProgress::Older) => FetchedPart::Last,
            Ok(TransferProgress::Complete(state)) => {
                self.learn(Arc::from(state));
                FetchedPart::Last
            }
            Err(error) => {
                tracing::warn!(%node, error = &error as &dyn Error, "unreadable control state");
                *transfer = StateTransfer::to(&self.control_state());
                FetchedPart::Missing
            }
        }
    }
}
