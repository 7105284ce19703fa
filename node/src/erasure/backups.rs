//! Erasing records in the backups of every node.
//!
//! An **order** is a control-plane entry with the record's tombstone and the nodes whose backups
//! may still hold its body. Each node rewrites its own backups once the body has left its log, then
//! removes itself from the order. A node that is down does so when it returns. The leader acts for
//! removed nodes, and deletes an order some time after the last node has finished.
//!
//! Without an order, backups hold the body until they expire.

use crate::backup::erasure::ErasedFrames;
use crate::backup::{BackupOrder, kept_for_ms};
use crate::consensus::entries::EntryChange;
use crate::erasure::Erasures;
use crate::erasure::records::{
    OPERATOR_TIMEOUT, PROGRESS_EVERY, decode, encode, last_gone, names, not_decided, not_ready,
};
use ::cluster::control::ControlState;
use ::cluster::{Millis, NodeId};
use api::database::EraseError;
use model::{ErasedRecord, RecordId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::log::Frame;
use storage::store::StoreReader;
use tokio::sync::{mpsc, oneshot};

/// Name prefix of the control-plane entries that hold backup erasure orders.
const ENTRIES: &str = "backup-erasure/";
/// The length of a tombstone, as [`encode`] writes it.
const ERASURE_BYTES: usize = 83;
/// How often a node works on pending backup erasure orders.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Delay before retrying a failed rewrite of backups.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// How long a completed order is kept, so that a caller that polls can see the result.
const DONE_FOR: Millis = Millis(30_000);
/// Maximum attempts to remove a node from an order that others are updating concurrently.
const ATTEMPTS: usize = 16;
/// Time allowed for an erased body to leave the log, and for an expired backup to be removed.
const LATE_MS: u64 = 60 * 60 * 1_000;

/// An order to erase one record from the backups of all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
struct BackupErasureOrder {
    erasure: ErasedRecord,
    /// The nodes whose backups may still hold the body.
    left: BTreeSet<NodeId>,
}

impl Erasures {
    /// Orders an erased record's body removed from all backups, and waits briefly. Returns the
    /// nodes whose backups may still hold it. Call again to poll progress.
    ///
    /// # Errors
    ///
    /// [`EraseError::NotFound`] if no node knows the record.
    pub(crate) async fn erase_in_backups(&self, id: RecordId) -> Result<Vec<String>, EraseError> {
        let name = entry(&id);
        self.order_in_backups(id).await?;
        let until = self.node.now() + OPERATOR_TIMEOUT.into();
        loop {
            let state = self.node.control_state();
            let order = state.entry(&name);
            let order = order.and_then(|value| BackupErasureOrder::decode(id, value));
            let left = order.map(|order| order.left).unwrap_or_default();
            if left.is_empty() || self.node.now() >= until {
                return Ok(left.iter().map(ToString::to_string).collect());
            }
            tokio::time::sleep(PROGRESS_EVERY).await;
        }
    }

    /// Creates the backup erasure order for a record, unless one exists.
    pub(super) async fn order_in_backups(&self, id: RecordId) -> Result<(), EraseError> {
        let name = entry(&id);
        if self.node.control_state().entry(&name).is_none() {
            let known = self.holders(id, false).await;
            let Some(erasure) = known.remains else {
                return Err(match known.silent.is_empty() {
                    true => EraseError::NotFound,
                    false => not_ready(format!(
                        "erasure: no reachable node has the record, but it may be on {}",
                        names(&known.silent)
                    )),
                });
            };
            let state = self.node.control_state();
            let left = self.node.member_ids().into_iter().chain(state.removed());
            let order = BackupErasureOrder {
                erasure,
                left: left.collect(),
            };
            let ordered = self
                .consensus
                .set_entry(name.clone(), None, Some(order.encode()));
            ordered.await.map_err(not_decided)?;
        }
        Ok(())
    }

    /// Returns the number of backup erasure orders in the control state.
    pub(super) fn standing_backup_orders(&self) -> usize {
        self.node.control_state().entries(ENTRIES).count()
    }

    /// Returns the nodes with an unfinished backup erasure order.
    pub(super) fn backups_left(&self) -> BTreeSet<NodeId> {
        let state = self.node.control_state();
        orders(&state).flat_map(|order| order.left).collect()
    }

    /// Returns the Unix millisecond until which backups kept for `keep_days` may hold a record
    /// erased now.
    pub(crate) fn backups_expire_ms(&self, keep_days: u64) -> u64 {
        self.node.clock.wall_ms() + kept_for_ms(keep_days) + LATE_MS
    }

    /// Returns the Unix millisecond until which backups kept for `keep_days` may hold an erased
    /// record's body, or `None` if that time has passed.
    pub(crate) async fn in_backups_until(&self, id: RecordId, keep_days: u64) -> Option<u64> {
        let state = self.node.control_state();
        let now_ms = self.node.clock.wall_ms();
        let erased = self.holders(id, false).await.remains;
        let gone_ms = match last_gone(&state) {
            _ if self.is_being_erased(&id) => now_ms,
            Some(gone_ms) => gone_ms,
            None if self.node.is_alone() => 0,
            None => now_ms,
        };
        let erased_ms = erased.map_or(now_ms, |erased| erased.at.ms());
        let until = gone_ms.max(erased_ms).min(now_ms) + kept_for_ms(keep_days) + LATE_MS;
        (until > now_ms).then_some(until)
    }

    /// Removes the `ordered` records from the backups of `node`, and all others that this node
    /// knows to be erased. Returns `false` if it must be retried because this node's log holds
    /// erased bodies.
    pub(super) async fn rewrite_backups(
        &self,
        node: NodeId,
        ordered: Vec<ErasedRecord>,
        backups: &mpsc::Sender<BackupOrder>,
    ) -> Result<bool, String> {
        if self
            .carry_out_orders(&self.node.control_state())
            .await
            .is_none()
        {
            return Ok(false);
        }
        if node == self.node.id {
            let erasures = ordered
                .iter()
                .map(|erasure| (*erasure, self.stores_tombstones_of(erasure.home)));
            let carried_out = self.node.store.carry_out_erasures(erasures.collect()).await;
            carried_out.map_err(|error| error.to_string())?;
            let holds_some = self.read(StoreReader::has_erased_bodies).await;
            if holds_some.map_err(|error| error.to_string())? {
                self.node.store.state.compaction_due.notify_one();
                return Ok(false);
            }
        }
        // A node that does not own a partition knows its erasures only from their orders.
        let state = self.node.control_state();
        let ordered = ordered.into_iter().chain(super::records::orders(&state));
        let erased = ErasedFrames {
            ordered: ordered.map(|it| (it.id, Frame::from(&it))).collect(),
            store: Some(self.node.store.reader().clone()),
        };
        let (reply, done) = oneshot::channel();
        let order = BackupOrder::Erase {
            node,
            erased: Arc::new(erased),
            reply,
        };
        backups
            .send(order)
            .await
            .map_err(|error| error.to_string())?;
        done.await.map_err(|error| error.to_string())??;
        Ok(true)
    }

    /// Marks `node` as finished in the backup erasure order for record `id`.
    async fn strike(&self, id: RecordId, node: NodeId) {
        for _ in 0..ATTEMPTS {
            let name = entry(&id);
            let state = self.node.control_state();
            let Some(before) = state.entry(&name) else {
                return;
            };
            let Some(mut order) = BackupErasureOrder::decode(id, before) else {
                return;
            };
            if !order.left.remove(&node) {
                return;
            }
            let changed =
                self.consensus
                    .set_entry(name, Some(before.to_vec()), Some(order.encode()));
            match changed.await {
                Ok(EntryChange::Made) => return,
                Ok(EntryChange::Overtaken) => tokio::time::sleep(PROGRESS_EVERY).await,
                Err(error) => {
                    tracing::debug!(%id, ?error, "cannot report the backup erasure as done yet");
                    return; // the next round retries
                }
            }
        }
    }

    /// Deletes the orders that have been complete for `DONE_FOR`.
    async fn withdraw_done(&self, state: &ControlState, done: &mut BTreeMap<RecordId, Millis>) {
        let now = self.node.now();
        let mut before = std::mem::take(done);
        for order in orders(state).filter(|order| order.left.is_empty()) {
            let id = order.erasure.id;
            let since = before.remove(&id).unwrap_or(now);
            done.insert(id, since);
            if now < since + DONE_FOR {
                continue;
            }
            let withdrawn = self
                .consensus
                .set_entry(entry(&id), Some(order.encode()), None)
                .await;
            if let Err(error) = withdrawn {
                tracing::debug!(%id, ?error, "cannot delete a finished backup erasure order yet");
            }
        }
    }
}

/// Executes backup erasure orders until the node stops. `backups` is `None` if this node makes no
/// backups.
pub(crate) async fn carry_out(this: Arc<Erasures>, backups: Option<mpsc::Sender<BackupOrder>>) {
    let mut newest = this.node.control_states();
    let mut done = BTreeMap::new();
    loop {
        let any = newest.wait_for(|state| orders(state).next().is_some());
        if any.await.is_err() {
            return;
        }
        let state = this.node.control_state();
        let mut pause = LOOK_EVERY;
        for (node, orders) in this.due_here(&state) {
            let rewritten = match &backups {
                Some(backups) => {
                    let erased = orders.iter().map(|order| order.erasure).collect();
                    this.rewrite_backups(node, erased, backups).await
                }
                None => Ok(true),
            };
            match rewritten {
                Ok(true) => {
                    for order in &orders {
                        this.strike(order.erasure.id, node).await;
                    }
                }
                Ok(false) => {}
                Err(why) => {
                    tracing::warn!(%node, why, "backups still hold erased records; trying again");
                    pause = RETRY_AFTER;
                }
            }
        }
        if this.consensus.leader() == Some(this.node.id) {
            this.withdraw_done(&state, &mut done).await;
        }
        tokio::time::sleep(pause).await;
    }
}

impl Erasures {
    /// Returns the orders that this node must execute, grouped by the node whose backups they
    /// affect.
    fn due_here(&self, state: &ControlState) -> BTreeMap<NodeId, Vec<BackupErasureOrder>> {
        let members = self.node.member_ids();
        let leads = self.consensus.leader() == Some(self.node.id);
        let mut due: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for order in orders(state) {
            let here = order.left.iter().copied();
            let here =
                here.filter(|node| *node == self.node.id || leads && !members.contains(node));
            for node in here {
                due.entry(node).or_default().push(order.clone());
            }
        }
        due
    }
}

impl BackupErasureOrder {
    /// Encodes the tombstone as in an erasure order, then the node ids (8 bytes each,
    /// little-endian).
    fn encode(&self) -> Vec<u8> {
        let nodes = self.left.iter().flat_map(|node| node.0.to_le_bytes());
        encode(&self.erasure).into_iter().chain(nodes).collect()
    }

    fn decode(id: RecordId, bytes: &[u8]) -> Option<Self> {
        let (erasure, nodes) = bytes.split_at_checked(ERASURE_BYTES)?;
        let (nodes, rest) = nodes.as_chunks();
        rest.is_empty().then_some(())?;
        let left = nodes.iter().map(|node| NodeId(u64::from_le_bytes(*node)));
        Some(Self {
            erasure: decode(id, erasure)?,
            left: left.collect(),
        })
    }
}

fn entry(id: &RecordId) -> String {
    format!("{ENTRIES}{id}")
}

/// Lists the backup erasure orders in `state`. Undecodable ones are left to the later release that
/// wrote them.
fn orders(state: &ControlState) -> impl Iterator<Item = BackupErasureOrder> {
    state.entries(ENTRIES).filter_map(|(name, value)| {
        let id = RecordId::from_hex(name.strip_prefix(ENTRIES)?)?;
        BackupErasureOrder::decode(id, value)
    })
}

#[test]
fn an_order_reads_back() {
    let erasure = ErasedRecord {
        id: RecordId([1; 32]),
        home: model::Home::GLOBAL,
        stamp: model::Stamp::from_bits(7),
        signatures: [2; 32],
        eraser: model::AgentId([3; 32]),
        at: model::Timestamp::from_ms(9).unwrap(),
    };
    for left in [BTreeSet::new(), [NodeId(4), NodeId(u64::MAX)].into()] {
        let order = BackupErasureOrder { erasure, left };
        let bytes = order.encode();
        let read = |bytes: &[u8]| BackupErasureOrder::decode(erasure.id, bytes);
        assert_eq!(read(&bytes), Some(order));
        assert_eq!(read(&bytes[..bytes.len() - 1]), None);
    }
}
