//! Delivers hints to the owners that they are kept for.
//!
//! [`cluster::replication::hint_delivery`] decides, and this module does the I/O. A hint is deleted
//! only on its instruction.

use crate::anti_entropy::{AntiEntropy, broken};
use ::cluster::replication::hint_delivery::{HintDelivery, HintPlace, Input, Output, Settings};
use ::cluster::throttle::BackgroundWork;
use ::cluster::timing::HINT_CALL_DEADLINE;
use ::cluster::{Millis, NodeId, TableEpoch};
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use model::{Home, RecordId};
use node_transport::rpc::{CallError, encoding};
use proto::StoreReply;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use storage::store::ReadError;

/// How many hints are stored in one step. The write of a client may have to wait for one step.
const STORED_AT_ONCE: usize = 16;
/// How many hints are deleted in one step. Each deletion makes several index changes, on nodes that
/// are also serving all clients.
const FORGOTTEN_AT_ONCE: usize = 32;
/// Maximum number of hinted records that an owner is asked to confirm it holds in one step. The
/// owner reads each record.
const CONFIRMED_AT_ONCE: usize = 128;
/// How often to check for a newer placement table, and for nodes that are back.
const LOOK_EVERY: Millis = Millis(200);

const SETTINGS: Settings = Settings {
    window: 256,
    confirm_ids: CONFIRMED_AT_ONCE,
    store_records: STORED_AT_ONCE,
    timeout: Millis(3_000),
    silent_after: Millis(500),
    pause_min: Millis(100),
    pause_max: Millis(2_000),
    rest: Millis(250),
    revisit: Millis(2_000),
    revisited_per_second: 5_000,
    left_to_owners: Millis(10_000),
};

/// Calls in progress, each with its result for the state machine.
type DeliveryCalls = FuturesUnordered<BoxFuture<'static, Input>>;

/// Delivers the records kept for unreachable owners (hints), until the node stops.
pub(crate) async fn run(this: Arc<AntiEntropy>) {
    let table = this.node.first_table().await;
    let mut out = Vec::new();
    let mut work = DeliveryCalls::new();
    let mut alive = BTreeSet::new();
    let mut same = BTreeSet::new();
    let mut machine = HintDelivery::start(SETTINGS, table, this.node.now(), &mut out);
    loop {
        for output in std::mem::take(&mut out) {
            work.push(carry_out(&this, machine.epoch(), output));
        }
        let look_at = this.node.now() + LOOK_EVERY;
        let wake = machine.wake_at().map_or(look_at, |at| at.min(look_at));
        let input = tokio::select! {
            biased;
            Some(input) = work.next() => Some(input),
            () = this.node.sleep_until(Some(wake)) => None,
        };
        machine.handle(input.unwrap_or(Input::Tick), this.node.now(), &mut out);
        if let Some(table) = this
            .node
            .table()
            .filter(|table| table.epoch() > machine.epoch())
        {
            machine.retable(table, this.node.now(), &mut out);
        }
        let up: BTreeSet<NodeId> = this.node.view.borrow().alive.keys().copied().collect();
        for node in up.difference(&alive) {
            machine.handle(Input::Up(*node), this.node.now(), &mut out);
        }
        alive = up;
        let equal = this.replica.sync_progress.equal(this.node.now());
        for node in equal.difference(&same) {
            machine.handle(Input::Same(*node), this.node.now(), &mut out);
        }
        same = equal;
    }
}

fn carry_out(
    this: &Arc<AntiEntropy>,
    epoch: TableEpoch,
    output: Output,
) -> BoxFuture<'static, Input> {
    let this = Arc::clone(this);
    match output {
        Output::Read { after, limit, but } => {
            Box::pin(async move { this.held(after, limit, but).await })
        }
        Output::Confirm { call, to, places } => Box::pin(async move {
            let began = this.work_begins_at(to);
            let ids = Vec::from_iter(places.into_iter().map(|(_, id)| id));
            let confirmed = this.replica.confirm_at(to, &ids).await;
            this.rest(BackgroundWork::Comparison, began).await;
            confirmed.map_or(Input::Failed { call, by: to }, |synced| Input::Confirmed {
                call,
                by: to,
                synced,
            })
        }),
        Output::Store { call, to, places } => Box::pin(async move {
            match this.replay_to(to, epoch, places).await {
                Ok((synced, takes_next)) => Input::Stored {
                    call,
                    by: to,
                    synced,
                    takes_next,
                },
                Err(_) => Input::Failed { call, by: to },
            }
        }),
        Output::Discharge(places) => Box::pin(async move {
            let places: Vec<_> = places.into_iter().collect();
            let at_once = match this.node.store.state.is_idle() {
                true => SETTINGS.window,
                false => FORGOTTEN_AT_ONCE,
            };
            for some in places.chunks(at_once) {
                let began = this.node.clock.monotonic();
                if let Err(error) = this.node.store.discharge(some.to_vec()).await {
                    tracing::warn!(%error, "delivered hints could not be dropped; trying again");
                }
                this.rest(BackgroundWork::Comparison, began).await;
            }
            Input::Discharged
        }),
    }
}

impl AntiEntropy {
    /// Returns the start time for throttling a call that begins now. It excludes the network round
    /// trip, which is not work.
    fn work_begins_at(&self, to: NodeId) -> Duration {
        self.node.clock.monotonic() + Duration::from(self.node.peers.round_trip(to).distance())
    }

    /// Lists up to `limit` hints after `after`, skipping the partitions in `but`.
    async fn held(&self, after: Option<HintPlace>, limit: usize, but: BTreeSet<Home>) -> Input {
        let held = self
            .node
            .store
            .read(move |reader| reader.hint_places(after, limit, &but))
            .await;
        let (places, more) = held.ok().and_then(Result::ok).unwrap_or_default();
        Input::Held {
            places,
            last: !more,
        }
    }

    /// Sends hints to an owner under the placement table of `epoch`. Returns the ids that the owner
    /// stored durably, and how many records it accepts in the next call.
    async fn replay_to(
        &self,
        node: NodeId,
        epoch: TableEpoch,
        places: BTreeSet<HintPlace>,
    ) -> Result<(BTreeSet<RecordId>, usize), CallError> {
        let hints = self.node.store.read(move |reader| {
            let hint =
                |(_, id): &HintPlace| Ok(reader.hint(id)?.map(|record| encoding::to_wire(&record)));
            places
                .iter()
                .map(hint)
                .collect::<Result<Vec<_>, ReadError>>()
        });
        let records: Vec<_> = hints
            .await
            .map_err(broken)?
            .map_err(broken)?
            .into_iter()
            .flatten()
            .collect();
        if records.is_empty() {
            return Ok((BTreeSet::new(), 1));
        }
        let ids: Vec<_> = records.iter().map(|record| record.id).collect();
        let began = self.work_begins_at(node);
        let StoreReply {
            verdicts,
            takes_next,
        } = self
            .replica
            .store_at_owner(node, epoch, records, HINT_CALL_DEADLINE)
            .await?;
        self.rest(BackgroundWork::Repair, began).await;
        let synced = ids
            .into_iter()
            .zip(verdicts)
            .filter(|(_, verdict)| verdict.is_synced())
            .map(|(id, _)| id)
            .collect();
        Ok((synced, usize::try_from(takes_next).unwrap_or(usize::MAX)))
    }
}
