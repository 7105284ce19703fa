//! Erasing a record everywhere: on its owners, as a hint, and on nodes that are down now.
//!
//! An erasure is an **order** in the control plane: an entry with the record's tombstone. Each node
//! executes the orders that it knows, and repeats that while they exist, since a body may still be
//! in flight to it. The leader deletes an order once all members have reported for a while that
//! they hold no body.
//!
//! A record's tombstone is identical on all its owners, so that their sets remain equal.

use crate::audit::ErasedSubjects;
use crate::erasure::Erasures;
use ::cluster::control::ControlState;
use ::cluster::{Millis, NodeId};
use api::database::{ChangeError, EraseError, ErasureReceipt, ReadError, SubmitError};
use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use model::erasure::ErasureNote;
use model::{AgentId, ErasedRecord, Home, RecordId, Stamp, Timestamp};
use node_transport::rpc::encoding;
use proto::limits::FETCH_IDS_MAX;
use proto::{FetchRequest, FoundState};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use storage::store::IdLookup;
use storage::stored::StoredRecord;

/// Name prefix of the control-plane entries that hold erasure orders.
const ENTRIES: &str = "erasure/";
/// The entry with the time at which the last order was withdrawn: little-endian milliseconds.
const LAST_GONE: &str = "erased-everywhere";
/// The precision of the time in the `LAST_GONE` entry.
pub(super) const NOTED_EVERY_MS: u64 = 60_000;
/// How many erasure orders a node executes before it lets writes through again.
const ORDERS_AT_ONCE: usize = 16;
/// How long a node that starts waits for the orders of other members.
const MISSED_ORDERS_DEADLINE: Duration = Duration::from_millis(500);
/// How often a node checks whether a body with an erasure order has arrived.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// An erasure order is deleted once no node has held the body for this long. It exceeds the time
/// that a write or hint takes to arrive.
const GONE_FOR: Millis = Millis(30_000);
/// How long an erasure request waits for reachable nodes before it reports the unfinished ones.
pub(super) const OPERATOR_TIMEOUT: Duration = Duration::from_secs(5);
/// Polling interval while waiting for an erasure to finish.
pub(super) const PROGRESS_EVERY: Duration = Duration::from_millis(100);

/// A digest that changes when an erasure is ordered, and again when it is done.
pub(crate) fn erasures_digest(state: &ControlState) -> blake3::Hash {
    let mut hasher = blake3::Hasher::new();
    for (name, value) in state.entries(ENTRIES).chain(state.entries(LAST_GONE)) {
        hasher.update(name.as_bytes()).update(value);
    }
    hasher.finalize()
}

/// The members that hold, or may hold, a record's body.
#[derive(Debug, Default)]
pub(super) struct KnownHolders {
    /// The members known to hold the body of the record to be erased.
    have: BTreeSet<NodeId>,
    /// Members that did not respond, and so may hold the body.
    pub(super) silent: BTreeSet<NodeId>,
    /// Members that know nothing of the record.
    pub(super) unaware: BTreeSet<NodeId>,
    /// The record's tombstone, preferably from an owner; `None` if no member could supply one.
    pub(super) remains: Option<ErasedRecord>,
    /// Whether any member has already erased the record.
    is_erased: bool,
}

impl Erasures {
    /// Orders a record erased on all nodes, and waits briefly for the reachable ones. Call again to
    /// poll progress.
    ///
    /// # Errors
    ///
    /// [`EraseError::NotFound`] if every member answers that it does not know the record.
    pub(crate) async fn erase_everywhere(
        &self,
        id: RecordId,
    ) -> Result<ErasureReceipt, EraseError> {
        if let Some(receipt) = self.order(id).await? {
            return Ok(receipt);
        }
        let until = self.node.now() + OPERATOR_TIMEOUT.into();
        loop {
            let known = self.holders(id, true).await;
            let still_at: BTreeSet<_> = known.have.union(&known.silent).copied().collect();
            if still_at.is_empty() {
                return Ok(ErasureReceipt::Erased);
            }
            // A node that does not answer now is unlikely to answer soon.
            if known.have.is_empty() || self.node.now() >= until {
                let still_at = still_at.iter().map(ToString::to_string).collect();
                return Ok(ErasureReceipt::UnderWay { still_at });
            }
            tokio::time::sleep(PROGRESS_EVERY).await;
        }
    }

    /// Creates the erasure order for a record, unless one exists. Returns a receipt if there is
    /// nothing to wait for, as on a single node, which needs no order.
    pub(super) async fn order(&self, id: RecordId) -> Result<Option<ErasureReceipt>, EraseError> {
        if self.node.is_alone() {
            return self.node.store.erase(id).await.map(Some);
        }
        if self.is_being_erased(&id) {
            return Ok(None);
        }
        let known = self.holders(id, false).await;
        let Some(remains) = known.remains else {
            let silent = names(&known.silent);
            return match known.silent.is_empty() {
                true => Err(EraseError::NotFound),
                false => Err(not_ready(format!(
                    "erasure: no reachable node has the record, but it may be on {silent}"
                ))),
            };
        };
        if known.is_erased && known.have.is_empty() && known.silent.is_empty() {
            return Ok(Some(ErasureReceipt::AlreadyErased));
        }
        self.order_tombstone(&remains).await?;
        Ok(None)
    }

    /// Orders all nodes to store a tombstone, unless its id has an order already.
    pub(super) async fn order_tombstone(&self, remains: &ErasedRecord) -> Result<(), EraseError> {
        let ordered = self
            .consensus
            .set_entry(entry(&remains.id), None, Some(encode(remains)));
        ordered.await.map(drop).map_err(not_decided)
    }

    /// Returns the number of erasure orders in the control state.
    pub(super) fn standing_orders(&self) -> usize {
        self.node.control_state().entries(ENTRIES).count()
    }

    /// Returns the members that may still hold the body of any record with an erasure order, or
    /// that lack an ordered note.
    pub(super) async fn holders_of_ordered(&self) -> BTreeSet<NodeId> {
        let orders = Vec::from_iter(orders(&self.node.control_state()));
        let is_done = |(held, order): (&HeldBody, &ErasedRecord)| match held {
            HeldBody::Erased(_) => true,
            HeldBody::None => ErasureNote::of(order).is_none(),
            HeldBody::Damaged | HeldBody::Body(..) => false,
        };
        let mut holders = BTreeSet::new();
        for orders in orders.chunks(FETCH_IDS_MAX) {
            let ids = orders.iter().map(|order| order.id).collect();
            for (node, held) in self.ask_all_for(ids, false).await {
                if !held.is_some_and(|held| held.iter().zip(orders).all(is_done)) {
                    holders.insert(node);
                }
            }
        }
        holders
    }

    /// Executes the erasure orders in `state` on this node. Returns `None` if any failed.
    pub(super) async fn carry_out_orders(&self, state: &ControlState) -> Option<()> {
        let orders: Vec<_> = orders(state)
            .map(|order| (order, self.stores_tombstones_of(order.home)))
            .collect();
        let mut done = Some(());
        // Use small batches: each erasure costs disk syncs, and blocks writes meanwhile.
        for some in orders.chunks(ORDERS_AT_ONCE) {
            if let Err(error) = self.node.store.carry_out_erasures(some.to_vec()).await {
                tracing::warn!(?error, "an erasure has not been carried out yet");
                done = None;
            }
        }
        done
    }

    /// Executes the orders of the first other member that responds. An order lasts until all
    /// members have executed it, so those are all that this node missed while it was down.
    async fn carry_out_missed_orders(&self) {
        self.node.first_table().await;
        let others = self.node.member_ids().into_iter();
        let ask = |other| {
            let node = Arc::clone(&self.node);
            tokio::spawn(async move { node.learn_from(other, MISSED_ORDERS_DEADLINE).await })
        };
        let mut asked =
            FuturesUnordered::from_iter(others.filter(|it| *it != self.node.id).map(ask));
        while let Some(Ok(false) | Err(_)) = asked.next().await {}
        self.carry_out_orders(&self.node.control_state()).await;
        self.node.note_erasures_known();
    }

    /// Whether this node stores the tombstones of a partition's records that it does not have. A
    /// node with backups stores all, since its backups may still hold a hint that it has delivered.
    pub(super) fn stores_tombstones_of(&self, home: Home) -> bool {
        self.node.settings.makes_backups || self.node.keeps(home)
    }

    /// Whether the record has an erasure order, which lasts until shortly after its body has left
    /// all nodes.
    pub(super) fn is_being_erased(&self, id: &RecordId) -> bool {
        self.node.control_state().entry(&entry(id)).is_some()
    }

    /// Asks every member whether it holds a record. With `is_swept`, a member whose text index may
    /// still contain the record counts as a holder, and returns no tombstone.
    pub(super) async fn holders(&self, id: RecordId, is_swept: bool) -> KnownHolders {
        let found = self.ask_all_for(vec![id], is_swept).await;
        let mut known = KnownHolders::default();
        let mut best = None;
        for (node, found) in found {
            let Some(state) = found.and_then(|mut found| found.pop()) else {
                known.silent.insert(node);
                continue;
            };
            let (remains, is_hint) = match state {
                HeldBody::None => {
                    known.unaware.insert(node);
                    continue;
                }
                HeldBody::Damaged => {
                    known.have.insert(node);
                    continue;
                }
                HeldBody::Erased(erasure) => {
                    known.is_erased = true;
                    (erasure, false)
                }
                HeldBody::Body(remains, is_hint) => {
                    known.have.insert(node);
                    (remains, is_hint)
                }
            };
            // Prefer an existing tombstone, then an owner's copy, then the smaller stamp.
            let is_body = !matches!(state, HeldBody::Erased(_));
            let rank = (is_body, is_hint, remains.stamp);
            if best.as_ref().is_none_or(|(before, _)| rank < *before) {
                best = Some((rank, remains));
            }
        }
        known.remains = best.map(|(_, remains)| remains);
        known
    }

    /// Returns each member's state of these records, in the order of `ids`; `None` for a member
    /// that does not respond.
    async fn ask_all_for(
        &self,
        ids: Vec<RecordId>,
        is_swept: bool,
    ) -> Vec<(NodeId, Option<Vec<HeldBody>>)> {
        let ask = |node| {
            let ids = ids.clone();
            async move {
                if node == self.node.id {
                    return (node, self.held_here(ids, is_swept).await);
                }
                let request = FetchRequest {
                    ids: ids.clone(),
                    hints: true,
                    is_swept,
                    purge: false,
                };
                let deadline = self.node.settings.read_deadline;
                let reply = self.node.peers.fetch(node, request, deadline).await;
                let states = reply.ok().map(|reply| {
                    let found = reply
                        .found
                        .into_iter()
                        .map(|found| self.held_by(&found.state));
                    found.collect::<Vec<_>>()
                });
                // Large records may not all fit in one response; the next round asks again.
                (node, states.filter(|states| states.len() == ids.len()))
            }
        };
        join_all(self.node.member_ids().into_iter().map(ask)).await
    }

    async fn held_here(&self, ids: Vec<RecordId>, is_swept: bool) -> Option<Vec<HeldBody>> {
        let by = self.eraser();
        let read = self.node.store.read(move |reader| {
            let held = |id: &RecordId| {
                Some(match reader.get(id).ok()? {
                    IdLookup::Found(record) => HeldBody::Body(remains(&record, by), false),
                    IdLookup::Erased(erasure) => HeldBody::Erased(erasure),
                    IdLookup::Damaged(_) => HeldBody::Damaged,
                    IdLookup::Absent => match reader.hint(id).ok()? {
                        Some(record) => HeldBody::Body(remains(&record, by), true),
                        None => HeldBody::None,
                    },
                })
            };
            ids.iter().map(held).collect::<Option<Vec<_>>>()
        });
        let mut held = read.await.ok()??;
        if is_swept
            && held
                .iter()
                .any(|state| matches!(state, HeldBody::Erased(_)))
            && !self
                .node
                .store
                .text
                .has_swept(self.node.store.reader())
                .await
        {
            held.iter_mut()
                .filter(|state| matches!(state, HeldBody::Erased(_)))
                .for_each(|state| *state = HeldBody::Damaged);
        }
        Some(held)
    }

    fn held_by(&self, state: &FoundState) -> HeldBody {
        match state {
            FoundState::Absent => HeldBody::None,
            FoundState::Damaged => HeldBody::Damaged,
            FoundState::Erased(erasure) => HeldBody::Erased(*erasure),
            FoundState::Held(held) => match encoding::from_wire(&held.record) {
                Err(_) => HeldBody::Damaged,
                Ok(record) => HeldBody::Body(remains(&record, self.eraser()), held.hint),
            },
        }
    }

    /// Returns the eraser and time for a new tombstone.
    pub(super) fn eraser(&self) -> (AgentId, Timestamp) {
        let at = Timestamp::from_ms(self.node.clock.wall_ms());
        let at = at.unwrap_or_else(|| unreachable!("2^53 ms are far"));
        (self.agent, at)
    }

    /// Deletes the erasure orders whose body no node has held for `GONE_FOR`.
    async fn withdraw(&self, state: &ControlState, gone: &mut BTreeMap<RecordId, Millis>) {
        let orders: Vec<_> = orders(state).map(|order| order.id).collect();
        gone.retain(|id, _| orders.contains(id));
        for ids in orders.chunks(FETCH_IDS_MAX) {
            let held = self.ask_all_for(ids.to_vec(), true).await;
            for (at, id) in ids.iter().enumerate() {
                let is_gone = held.iter().all(|(_, states)| {
                    let state = states.as_ref().and_then(|states| states.get(at));
                    matches!(state, Some(HeldBody::None | HeldBody::Erased(_)))
                });
                if !is_gone {
                    gone.remove(id);
                    continue;
                }
                let since = *gone.entry(*id).or_insert_with(|| self.node.now());
                if self.node.now() < since + GONE_FOR {
                    continue;
                }
                self.note_gone().await;
                let name = entry(id);
                let before = state.entry(&name).map(<[u8]>::to_vec);
                if let Err(error) = self.consensus.set_entry(name, before, None).await {
                    tracing::debug!(%id, ?error, "cannot delete a finished erasure order yet");
                }
            }
        }
    }

    /// Sets the `LAST_GONE` entry to the current time, unless it was just updated.
    async fn note_gone(&self) {
        let state = self.node.control_state();
        let now_ms = self.node.clock.wall_ms();
        // This interval is shorter than an order's lifetime, so that `erasures_digest` never
        // returns to an earlier value.
        if last_gone(&state).is_some_and(|gone_ms| now_ms < gone_ms + GONE_FOR.0 / 2) {
            return;
        }
        let before = state.entry(LAST_GONE).map(<[u8]>::to_vec);
        let now = now_ms.to_le_bytes().to_vec();
        if let Err(error) = self
            .consensus
            .set_entry(LAST_GONE.to_owned(), before, Some(now))
            .await
        {
            tracing::debug!(?error, "cannot record the time of the last erasure");
        }
    }
}

/// Returns when the last erasure had finished on all nodes, in Unix milliseconds, to within
/// [`NOTED_EVERY_MS`]. Later backups do not hold the erased body.
pub(super) fn last_gone(state: &ControlState) -> Option<u64> {
    let bytes = state.entry(LAST_GONE)?;
    Some(u64::from_le_bytes(bytes.try_into().ok()?))
}

/// The state of a record on one node.
#[derive(Clone, Copy, Debug)]
enum HeldBody {
    None,
    /// The copy is unreadable or not fully purged, so it yields no tombstone.
    Damaged,
    Erased(ErasedRecord),
    /// The node holds the body: the tombstone that it would leave, and whether it is a hint.
    Body(ErasedRecord, bool),
}

/// Executes erasure orders until the node stops.
pub(crate) async fn carry_out(this: Arc<Erasures>) {
    this.carry_out_missed_orders().await;
    let mut newest = this.node.control_states();
    let mut gone = BTreeMap::new();
    loop {
        let state = Arc::clone(&newest.borrow_and_update());
        if orders(&state).next().is_none() {
            gone.clear();
            // Time marks change the state every second, so wake only for a new order.
            let any = newest.wait_for(|state| orders(state).next().is_some());
            if any.await.is_err() {
                return;
            }
            continue;
        }
        this.carry_out_orders(&state).await;
        this.audit.scrub(ErasedSubjects::new()).await;
        if this.consensus.leader() == Some(this.node.id) {
            this.withdraw(&state, &mut gone).await;
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Builds the tombstone of a record.
fn remains(record: &StoredRecord, (eraser, at): (AgentId, Timestamp)) -> ErasedRecord {
    ErasedRecord {
        id: record.id(),
        home: record.home(),
        stamp: record.stamp(),
        signatures: record.signatures_digest(),
        eraser,
        at,
    }
}

pub(crate) fn entry(id: &RecordId) -> String {
    format!("{ENTRIES}{id}")
}

/// Lists the erasure orders in `state`. Undecodable ones are left to the later release that wrote
/// them.
pub(crate) fn orders(state: &ControlState) -> impl Iterator<Item = ErasedRecord> {
    (state.entries(ENTRIES)).filter_map(|(name, value)| order_in(name, value))
}

/// The erasure order in an entry of the control state, if it is one.
pub(crate) fn order_in(name: &str, value: &[u8]) -> Option<ErasedRecord> {
    decode(RecordId::from_hex(name.strip_prefix(ENTRIES)?)?, value)
}

/// Encodes an erasure order without its record id, which is in the entry's name:
///
/// ```text
/// version 1 | partition 2 | stamp 8 | signatures 32 | eraser 32 | at 8, little-endian
/// ```
pub(crate) fn encode(order: &ErasedRecord) -> Vec<u8> {
    let mut bytes = vec![ORDER_VERSION];
    bytes.extend(order.home.number().to_le_bytes());
    bytes.extend(order.stamp.to_bits().to_le_bytes());
    bytes.extend(order.signatures);
    bytes.extend(order.eraser.0);
    bytes.extend(order.at.ms().to_le_bytes());
    bytes
}

const ORDER_VERSION: u8 = 1;

pub(super) fn decode(id: RecordId, bytes: &[u8]) -> Option<ErasedRecord> {
    let (&version, bytes) = bytes.split_first()?;
    let (home, bytes) = bytes.split_first_chunk::<2>()?;
    let (stamp, bytes) = bytes.split_first_chunk::<8>()?;
    let (signatures, bytes) = bytes.split_first_chunk::<32>()?;
    let (eraser, bytes) = bytes.split_first_chunk::<32>()?;
    let at = bytes.first_chunk::<8>().filter(|_| bytes.len() == 8)?;
    (version == ORDER_VERSION).then_some(())?;
    Some(ErasedRecord {
        id,
        home: Home::from_number(u16::from_le_bytes(*home))?,
        stamp: Stamp::from_bits(u64::from_le_bytes(*stamp)),
        signatures: *signatures,
        eraser: AgentId(*eraser),
        at: Timestamp::from_ms(u64::from_le_bytes(*at))?,
    })
}

pub(super) fn names(nodes: &BTreeSet<NodeId>) -> String {
    let names: Vec<_> = nodes.iter().map(ToString::to_string).collect();
    names.join(", ")
}

/// Converts a failure to commit an erasure order to an `EraseError`.
pub(super) fn not_decided(error: ChangeError) -> EraseError {
    match error {
        ChangeError::Read(ReadError::NotReady { what }) => not_ready(what),
        ChangeError::Read(error) => not_ready(error.to_string()),
        ChangeError::Refused(why) => not_ready(format!("erasure: {why}")),
        ChangeError::UnknownNode(node) => not_ready(format!("erasure: {node} is unreachable")),
    }
}

pub(super) fn not_ready(what: String) -> EraseError {
    EraseError::Submit(SubmitError::NotReady { what })
}

#[test]
fn an_order_reads_back() {
    let order = ErasedRecord {
        id: RecordId([1; 32]),
        home: Home::GLOBAL,
        stamp: Stamp::from_bits(7),
        signatures: [2; 32],
        eraser: AgentId([3; 32]),
        at: Timestamp::from_ms(9).unwrap(),
    };
    let bytes = encode(&order);
    assert_eq!((decode(order.id, &bytes), bytes.len()), (Some(order), 83));
    assert_eq!(decode(order.id, &bytes[..82]), None);
    assert_eq!(decode(order.id, &[bytes, vec![0]].concat()), None);
}
