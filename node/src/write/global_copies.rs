//! Sends accepted records of the global partition to all live nodes, since each reads its own copy.
//!
//! The client waits only for nearby, responsive nodes. Its write token names the others, and
//! anti-entropy delivers any records that do not arrive.

use crate::write::WriteCoordinator;
use crate::write::replies::latest_stamp;
use crate::write::token::AnsweredWrite;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use model::StoreRole;
use node_transport::rpc::encoding::{EncodedRecords, StampedRecord};
use node_transport::traces::TraceParents;
use proto::StoreVerdict;
use std::sync::Arc;
use tokio::time::{Instant, timeout_at};

impl WriteCoordinator {
    /// Spawns a task that copies global records to all nodes and then replies to the client. It
    /// does not block the write, which may have more owners to contact.
    pub(super) fn copy_and_reply(self: &Arc<Self>, mut write: AnsweredWrite) {
        let this = Arc::clone(self);
        tokio::spawn(TraceParents::current().scope(async move {
            if let Some(batch) = accepted(&write) {
                this.copy_to_all(Arc::new(batch), &mut write).await;
            }
            this.reply(write);
        }));
    }

    async fn copy_to_all(&self, batch: Arc<EncodedRecords>, write: &mut AnsweredWrite) {
        // Hints do not count: they are dropped once the owners have the record, even if others lack
        // it.
        let mut holders = write.holders.clone();
        holders.retain(|(_, role)| *role == StoreRole::Owned);
        let mut lacking = self.replica.live_members();
        lacking.retain(|node| !holders.contains(&(*node, StoreRole::Owned)));
        let topology = &self.node.zones().topology;
        let epoch = write.routing.epoch();
        let deadline = self.node.settings.write_deadline;
        let mut awaited = FuturesUnordered::new();
        for node in lacking {
            let replica = Arc::clone(&self.replica);
            let batch = Arc::clone(&batch);
            let call = tokio::spawn(TraceParents::current().scope(async move {
                let stored = replica.store_at((node, StoreRole::Owned), epoch, &batch, deadline);
                (node, stored.await)
            }));
            let is_prompt = !topology.is_remote(node) && self.node.straggler() != Some(node);
            if is_prompt || write.holders.contains(&(node, StoreRole::Hint)) {
                awaited.push(call);
            }
        }
        let began = Instant::now();
        let owner_deadline = self.node.settings.owner_deadline;
        // Wait longer while there are fewer copies than the receipt states: the token would not
        // survive a node failure.
        let reply_by = |copies: usize| match copies < write.holders.len() {
            true => began + owner_deadline.max(deadline / 4),
            false => began + owner_deadline,
        };
        while let Ok(Some(answer)) = timeout_at(reply_by(holders.len()), awaited.next()).await {
            if let Ok((node, Ok(verdicts))) = answer
                && verdicts.iter().all(StoreVerdict::is_synced)
            {
                holders.push((node, StoreRole::Owned));
                write.latest = write.latest.max(latest_stamp(&verdicts));
            }
        }
        if !holders.is_empty() {
            write.holders = holders;
        }
    }
}

/// The records that were accepted, under the stamps in their receipts.
fn accepted(write: &AnsweredWrite) -> Option<EncodedRecords> {
    let results = write.batch.records().iter().zip(&write.results);
    let stamped = results.filter_map(|(sent, result)| {
        Some(StampedRecord {
            stamp: result.as_ref().ok()?.stamp()?,
            record: sent.record.clone(),
        })
    });
    EncodedRecords::pack(stamped.collect()).filter(|batch| !batch.records().is_empty())
}
