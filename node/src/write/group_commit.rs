//! Group commit for single writes: those of several clients are verified, stamped, sent and synced
//! as one batch, and each is acknowledged as soon as the owners of its own record have it.

use crate::store::local::WritePermit;
use crate::write::WriteCoordinator;
use api::database::{SubmitError, WriteReceipt};
use api_types::admin::AckLevel;
use futures_util::StreamExt as _;
use model::Envelope;
use node_transport::batching::{BatchPace, OpenBatch, RequestBatcher};
use node_transport::traces::TraceParents;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;

/// Maximum number of writes in a batch.
pub(super) const BATCH_WRITES_MAX: usize = 32;
/// Maximum time that a batch waits for the previous batch, whose owners may be slow.
const TURN_WAIT_MAX: Duration = Duration::from_millis(20);

type SingleWrite = (Envelope, WritePermit, TraceParents);
type WriteResult = Result<WriteReceipt, SubmitError>;

/// Batches the single-record writes of one acknowledgement level.
#[derive(Debug)]
pub(super) struct GroupCommit {
    batcher: RequestBatcher<SingleWrite, WriteResult, BATCH_WRITES_MAX>,
    pace: BatchPace,
}

impl Default for GroupCommit {
    fn default() -> Self {
        Self {
            batcher: RequestBatcher::default(),
            pace: BatchPace::new(TURN_WAIT_MAX),
        }
    }
}

impl WriteCoordinator {
    /// Writes one record, batched with concurrent writes from other clients.
    pub(super) async fn write_in_group(
        self: &Arc<Self>,
        (envelope, permit): (Envelope, WritePermit),
        ack: AckLevel,
    ) -> WriteResult {
        let group = self.group_commit(ack);
        let serve = |batch| Arc::clone(self).commit_in_turn(batch, ack);
        let write = (envelope, permit, TraceParents::current());
        let written = group.batcher.call(write, serve);
        let _in_progress = group.pace.note_arrival();
        written.await.unwrap_or(Err(SubmitError::Fault))
    }

    fn group_commit(&self, ack: AckLevel) -> &GroupCommit {
        let [default, one, all, zones, local] = &self.group_commits;
        match ack {
            AckLevel::Default => default,
            AckLevel::One => one,
            AckLevel::All => all,
            AckLevel::Zones => zones,
            AckLevel::Local => local,
        }
    }

    async fn commit_in_turn(
        self: Arc<Self>,
        batch: OpenBatch<SingleWrite, WriteResult>,
        ack: AckLevel,
    ) {
        let (batch, turn) = self.group_commit(ack).pace.close(batch).await;
        // With remote zones a batch mostly waits for the network, so let the next one start.
        let _turn = turn.filter(|_| !self.node.zones().topology.may_be_remote());
        let batch = batch.into_iter().map(|(write, reply)| (write, Some(reply)));
        let (writes, mut replies): (Vec<_>, Vec<_>) = batch.unzip();
        if let Err(error) = self.commit(writes, ack, &mut replies).await {
            for reply in replies.into_iter().flatten() {
                reply.send(Err(error.clone())).ok(); // the client may have left
            }
        }
    }

    /// Verifies and writes a batch, taking each sender from `replies` as it responds. A returned
    /// error applies to the senders that are left.
    async fn commit(
        self: &Arc<Self>,
        writes: Vec<SingleWrite>,
        ack: AckLevel,
        replies: &mut [Option<oneshot::Sender<WriteResult>>],
    ) -> Result<(), SubmitError> {
        let mut answer = |place: usize, result| {
            if let Some(reply) = replies.get_mut(place).and_then(Option::take) {
                reply.send(result).ok(); // the write stands, even if no client waits
            }
        };
        let traces = writes.iter().map(|(_, _, traces)| traces.clone());
        let traced: Vec<_> = (traces.enumerate().filter(|(_, it)| !it.is_empty())).collect();
        let traces_of = |places: &[usize]| {
            let among = traced.iter().filter(|(place, _)| places.contains(place));
            TraceParents::merged(among.map(|(_, traces)| traces))
        };
        let writes = (writes.into_iter()).map(|(envelope, permit, _)| (envelope, permit));
        let (envelopes, permits): (Vec<_>, Vec<_>) = writes.unzip();
        let verified = self.node.store.verify(envelopes).await?;
        let mut records = Vec::with_capacity(verified.len());
        for (place, verdict) in verified.into_iter().enumerate() {
            match verdict {
                Ok(record) => records.push((place, record)),
                Err(refusal) => answer(place, Err(refusal.into())),
            }
        }
        let mut groups = (self.write_all(records, ack, permits.into(), &traces_of)).await?;
        while let Some(results) = groups.next().await {
            results.for_each(|(place, result)| answer(place, result));
        }
        Ok(())
    }
}
