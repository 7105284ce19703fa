//! This node's health as a replica: the partitions that it may answer for, and the missing copies.
//!
//! This module holds the state. The rules are in [`cluster::anti_entropy::read_eligibility`], with
//! two additions: [`LocalReplica::eligible_homes`] returns no partition while a live member cannot
//! call this node, and [`LocalReplica::is_eligible`] uses other nodes' last reports about
//! themselves and about the [laggard](cluster::membership::laggard).

use crate::membership::ALONE_AFTER;
use crate::membership::newest_state::ControlStateObserver;
use crate::membership::reports::has_finding;
use crate::replica::LocalReplica;
use ::cluster::accounting::CopyAccounting;
use ::cluster::anti_entropy::catch_up::CatchUp;
use ::cluster::anti_entropy::drain_state::{DrainCheck, DrainState};
use ::cluster::anti_entropy::read_eligibility::{self, ReadEligibility};
use ::cluster::control::ControlState;
use ::cluster::findings::Code;
use ::cluster::frontier::{EqualHome, FrontierTracker};
use ::cluster::placement::PlacementTable;
use ::cluster::{Millis, NodeId, TableEpoch};
use api::database::ReadError;
use host::clock::NodeClock;
use host::lock;
use model::{Home, Stamp};
use proto::HomeSet;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, Weak};

const READ_ELIGIBILITY: read_eligibility::Settings = read_eligibility::Settings {
    stall_max: Millis(1_000),
    alone_after: ALONE_AFTER,
    away_max: Millis(10_000),
    behind_max: Millis(60_000),
};

/// How long a peer's report that it is not in sync stays valid: about one comparison interval.
const NOT_IN_SYNC_MS_MAX: u64 = 1_000;

/// For this long after a start or a stall, a read fetches global records if anti-entropy has not
/// compared them yet.
const RESUMING_MAX: Millis = Millis(10_000);
/// Allows for the rounding of two clocks to milliseconds, and for the time between their readings.
const CLOCK_READING_ERROR: Millis = Millis(10);

/// A node's replica health state. Its lock is held only briefly.
#[derive(Debug)]
pub(crate) struct ReplicaHealth(Mutex<HealthAccount>);

#[derive(Debug)]
pub(super) struct HealthAccount {
    me: NodeId,
    pub(super) read_eligibility: ReadEligibility,
    /// The cutoff up to which this node's copy of [`Home::GLOBAL`] has everything that a peer has.
    global_cutoff: Option<Stamp>,
    started_at: Millis,
    /// When this node last missed writes, because its process or its disk stalled.
    stalled_at: Option<Millis>,
    pub(super) frontier: FrontierTracker,
    /// Nodes that reported that they have synced with no other owner since their start, and when.
    pub(super) not_in_sync: BTreeMap<NodeId, Millis>,
    pub(super) accounting: CopyAccounting,
    pub(super) catch_up: CatchUp,
    /// The number of the store's index on which this state is based, and since when it is in use.
    /// None before the first check.
    pub(super) index: Option<(u64, Stamp)>,
    pub(super) epoch: TableEpoch,
    pub(super) drain_state: DrainState,
    /// The guard held by in-flight writes that were routed by the table of `epoch`.
    pub(super) under_way: InflightWrites,
    /// The guards of in-flight writes that were routed by earlier tables.
    pub(super) earlier: Vec<Weak<()>>,
}

/// A guard held while records are written to this node's store. They were routed by the placement
/// table that was current when the guard was taken.
pub(crate) type InflightWrites = Arc<()>;

impl HealthAccount {
    /// Replaces the guard that in-flight writes hold, so that the node can tell when all writes
    /// that began before now have finished.
    pub(super) fn begin_anew(&mut self) {
        let earlier = std::mem::take(&mut self.under_way);
        self.earlier.push(Arc::downgrade(&earlier));
    }

    fn note_missed_writes(&mut self, now: Millis, stamp: Stamp) {
        self.read_eligibility.begin_anew(now, stamp);
        self.global_cutoff = None;
        self.stalled_at = Some(now);
    }
}

impl ReplicaHealth {
    /// The health of a node that starts now, with records up to `held`.
    pub(crate) fn new(me: NodeId, clock: &dyn NodeClock, held: Stamp) -> Self {
        let now = Millis::from(clock.monotonic());
        let stamp = Stamp::new(clock.wall_ms(), 0).unwrap_or(Stamp::MAX);
        let mut read_eligibility = ReadEligibility::start(READ_ELIGIBILITY, now, stamp);
        read_eligibility.held(held);
        Self(Mutex::new(HealthAccount {
            me,
            read_eligibility,
            global_cutoff: None,
            started_at: now,
            stalled_at: None,
            frontier: FrontierTracker::new(me),
            not_in_sync: BTreeMap::new(),
            accounting: CopyAccounting::new(me),
            catch_up: CatchUp::default(),
            index: None,
            epoch: TableEpoch(0),
            drain_state: DrainState::default(),
            under_way: InflightWrites::default(),
            earlier: Vec::new(),
        }))
    }

    /// Updates and returns the drain state, given whether this node is due to leave and is empty.
    pub(super) fn note_drain(&self, is_spare: bool, is_empty: bool) -> DrainState {
        let mut account = self.lock();
        account.earlier.retain(|earlier| earlier.strong_count() > 0);
        let next = account.drain_state.after(DrainCheck {
            is_spare,
            is_empty,
            is_quiet: account.earlier.is_empty(),
        });
        if account.drain_state == DrainState::Open && next == DrainState::Shut {
            account.begin_anew();
        }
        account.drain_state = next;
        next
    }

    /// Returns this node's drain state.
    pub(crate) fn drain_state(&self) -> DrainState {
        self.lock().drain_state
    }

    /// A guard to hold until records that are routed by the present table are stored. Take it
    /// before you read the table.
    pub(crate) fn under_way(&self) -> InflightWrites {
        Arc::clone(&self.lock().under_way)
    }

    /// Reads or updates the frontiers of this node's partitions.
    pub(crate) fn frontier<T>(&self, look: impl FnOnce(&mut FrontierTracker) -> T) -> T {
        look(&mut self.lock().frontier)
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, HealthAccount> {
        lock(&self.0)
    }
}

impl ControlStateObserver for ReplicaHealth {
    /// Must run after publishing, since a write takes its guard and then reads the table. With a
    /// new table's guard it must never read the old table, or the new owners would not wait for it.
    fn after_publishing(&self, state: &ControlState) {
        let Some(table) = state.table() else { return };
        let members = state.members().into_iter().flatten();
        let members = members.map(|(node, _)| *node).collect();
        let account = &mut *self.lock();
        account.read_eligibility.retable(table, account.me);
        account.frontier.retable(table);
        account.accounting.retable(table, &members);
        account.catch_up.retable(table);
        if table.epoch() > account.epoch {
            account.epoch = table.epoch();
            account.begin_anew();
        }
    }
}

impl LocalReplica {
    /// Like [`crate::membership::LocalNode::must_coordinate`], but also fails while the global
    /// partition is catching up.
    pub(crate) fn must_answer(&self) -> Result<(), ReadError> {
        let trouble = self
            .node
            .must_coordinate()
            .err()
            .or_else(|| self.catching_up());
        trouble.map_or(Ok(()), |what| Err(ReadError::NotReady { what }))
    }

    /// Runs the periodic health checks. A node that stalled must resync before it serves reads
    /// again.
    pub(crate) fn tick(&self) {
        self.note_index();
        self.note_room();
        // A single node lacks nothing, which must be noted before others join.
        drop(self.catching_up());
        let last = self.node.store.last_stamp().max(self.node.stamp_now());
        let mut account = self.checked_account();
        account.earlier.retain(|earlier| earlier.strong_count() > 0);
        if account.earlier.is_empty() {
            account.catch_up.quiet(last);
        }
    }

    /// Locks the health state, and checks for a stall of this process. Reads must check that too:
    /// after a pause, the waiting requests may run before the periodic check does.
    fn checked_account(&self) -> MutexGuard<'_, HealthAccount> {
        let mut account = self.health.lock();
        let now = self.node.now();
        let stamp = self.node.stamp_now();
        if account.read_eligibility.tick(now, stamp) {
            account.note_missed_writes(now, stamp);
            tracing::warn!(
                "this node stalled; it syncs with other owners before it serves reads again"
            );
        }
        account
    }

    /// Notes that other nodes may have stored writes without this one until now. It must resync
    /// before it serves reads again.
    pub(crate) fn note_missed_writes(&self) {
        (self.health.lock()).note_missed_writes(self.node.now(), self.node.stamp_now());
    }

    /// Whether this node has just started or stalled, and may lack records of the global partition.
    pub(crate) fn is_resuming(&self) -> bool {
        let account = self.checked_account();
        let since = account.stalled_at.unwrap_or(account.started_at);
        let is_unsynced = account.global_cutoff.is_none();
        drop(account);
        is_unsynced && self.node.now() < since + RESUMING_MAX && self.global_age_ms().is_none()
    }

    /// Checks whether the store has rebuilt its index from the log. A rebuild drops damaged records
    /// from the sets, so this node must resync before it serves reads, and recompute its stable
    /// times.
    pub(super) fn note_index(&self) {
        let now = self.node.now();
        let stamp = self.node.stamp_now();
        let mut account = self.health.lock();
        let number = self.node.store.reader().index_number();
        match account.index {
            Some((before, _)) if before == number => {}
            None => account.index = Some((number, Stamp::ZERO)),
            Some(_) => {
                account.index = Some((number, stamp));
                account.read_eligibility.begin_anew(now, stamp);
                account.frontier.forget();
                account.catch_up.forget();
                tracing::warn!(
                    "index was rebuilt; this node syncs with others before it serves reads again"
                );
            }
        }
    }

    /// Resets read eligibility while the disk is full: this node lacks the rejected records until
    /// it has resynced.
    pub(super) fn note_room(&self) {
        if self.node.store.lacks_room() {
            self.health
                .lock()
                .read_eligibility
                .begin_anew(self.node.now(), self.node.stamp_now());
        }
    }

    /// Records that this node and `peer` had identical records in these partitions up to `cutoff`.
    /// Ignored if this node's index was rebuilt since.
    pub(crate) fn had_the_same(
        &self,
        peer: NodeId,
        cutoff: Stamp,
        closed: Stamp,
        homes: &BTreeMap<Home, EqualHome>,
    ) {
        self.note_index();
        let mut account = self.health.lock();
        if account.index.is_some_and(|(_, since)| cutoff >= since) {
            account.frontier.compared(peer, cutoff, closed, homes);
            account
                .catch_up
                .same(peer, homes.keys().copied(), cutoff, closed);
        }
    }

    /// Marks these partitions as in sync up to `cutoff`, a time before the cluster was founded.
    pub(crate) fn began(&self, homes: &BTreeSet<Home>, cutoff: Stamp) {
        self.health
            .lock()
            .read_eligibility
            .note_in_sync(homes, cutoff);
        self.note_global_cutoff(cutoff);
    }

    /// Records that this node has all of `peer`'s records in these partitions, up to `cutoff`.
    pub(crate) fn note_in_sync(&self, peer: NodeId, homes: &BTreeSet<Home>, cutoff: Stamp) {
        let state = self.node.control_state();
        let is_read = |home: &&Home| state.table().is_some_and(|table| table.reads(peer, **home));
        let read = homes.iter().filter(is_read).copied().collect();
        (self.health.lock().read_eligibility).note_in_sync(&read, cutoff);
        // Any peer counts here, since every node receives the global partition.
        if homes.contains(&Home::GLOBAL) {
            self.note_global_cutoff(cutoff);
        }
    }

    /// Notes that this node has its peers' records of [`Home::GLOBAL`], up to `cutoff`.
    pub(crate) fn note_global_cutoff(&self, cutoff: Stamp) {
        let mut account = self.checked_account();
        let age = Millis(self.node.clock.wall_ms()) - Millis(cutoff.ms());
        let is_after = |stall| self.node.now() + CLOCK_READING_ERROR >= stall + age;
        if account.stalled_at.is_none_or(is_after) {
            account.global_cutoff = Some(cutoff).max(account.global_cutoff);
        }
    }

    /// The age of the cutoff at which the global partition was last in sync, in milliseconds.
    /// `None` if it has not been since this node started or stalled.
    pub(crate) fn global_age_ms(&self) -> Option<u64> {
        let is_only_reader =
            |table: &PlacementTable| table.readers(Home::GLOBAL).eq([self.node.id]);
        if self
            .node
            .control_state()
            .table()
            .is_some_and(is_only_reader)
        {
            return Some(0);
        }
        let cutoff = self.health.lock().global_cutoff?;
        Some(self.node.clock.wall_ms().saturating_sub(cutoff.ms()))
    }

    /// Records a peer's closed time and, for each partition in transit, since when the peer has
    /// accepted no write routed by an earlier table.
    pub(crate) fn reported_since(&self, peer: NodeId, closed: Stamp, since: BTreeMap<Home, Stamp>) {
        self.health.lock().catch_up.reported(peer, closed, since);
    }

    /// Returns the stamp since which this node has accepted no write to the partition that was
    /// routed by an earlier table.
    pub(crate) fn since(&self, home: Home) -> Stamp {
        self.health.lock().catch_up.since(home)
    }

    /// The partitions in transit that this node owns and has copied from every node that holds
    /// them.
    pub(crate) fn taken(&self) -> BTreeSet<Home> {
        let state = self.node.control_state();
        state
            .table()
            .map(|table| self.health.lock().catch_up.taken(table, self.node.id))
            .unwrap_or_default()
    }

    /// Whether a comparison of these partitions at `cutoff` would be the first since this node
    /// started or stalled.
    pub(crate) fn wants_sync(&self, homes: &BTreeSet<Home>, cutoff: Stamp) -> bool {
        self.health.lock().read_eligibility.wants(homes, cutoff)
    }

    /// Records whether a node that answered a query is in sync with another owner of the queried
    /// partitions.
    pub(crate) fn note_peer_in_sync(&self, node: NodeId, in_sync: bool) {
        let now = self.node.now();
        let not_in_sync = &mut self.health.lock().not_in_sync;
        if in_sync {
            not_in_sync.remove(&node);
        } else {
            not_in_sync.insert(node, now);
        }
    }

    /// Whether a node may serve reads of a partition. A peer may, unless it recently reported that
    /// it is not in sync, or lags behind.
    pub(crate) fn is_eligible(&self, node: NodeId, home: Home) -> bool {
        if self.node.is_laggard(node) {
            return false;
        }
        if node != self.node.id {
            let not_in_sync = self.health.lock().not_in_sync.get(&node).copied();
            return not_in_sync.is_none_or(|at| (self.node.now() - at).0 > NOT_IN_SYNC_MS_MAX);
        }
        self.is_surely_eligible(home) || !self.eligible_homes([home]).is_empty()
    }

    /// The fast path of the eligibility check: true if this node is eligible regardless of which
    /// peers are reachable.
    fn is_surely_eligible(&self, home: Home) -> bool {
        self.note_index();
        self.note_room();
        let state = self.node.control_state();
        let Some(table) = state.table().filter(|_| !self.node.is_passed_by()) else {
            return false;
        };
        let account = self.health.lock();
        (account.read_eligibility).is_surely_eligible(home, table, self.node.id)
    }

    /// Returns an explanation while this node may lack records of the global partition, such as
    /// sources and aliases. `None` once it has caught up.
    pub(crate) fn catching_up(&self) -> Option<String> {
        if !self.health.lock().read_eligibility.is_behind() {
            return None; // the usual case
        }
        let reachable = self.comparable_peers();
        let state = self.node.control_state();
        let now = (self.node.now(), self.node.stamp_now());
        let knows = self.health.lock().read_eligibility.knows_global(
            state.table()?,
            self.node.id,
            &reachable,
            now,
        );
        (!knows).then(|| {
            "was away, and is fetching the sources, retractions and aliases that it missed; ask \
             another node, or retry in a few seconds"
                .to_owned()
        })
    }

    /// The live nodes with which this node can expect to get in sync.
    fn comparable_peers(&self) -> BTreeSet<NodeId> {
        let mut peers: BTreeSet<_> = self.node.view.borrow().alive.keys().copied().collect();
        peers.retain(|node| {
            !self
                .node
                .reports
                .last_says(*node, |it| has_finding(it, Code::DiskStalled))
        });
        peers
    }

    /// Filters `homes` to the partitions for which this node may serve reads.
    pub(crate) fn eligible_homes(&self, homes: impl IntoIterator<Item = Home>) -> Vec<Home> {
        self.note_index();
        self.note_room();
        let reachable = self.comparable_peers();
        let state = self.node.control_state();
        let now = self.node.now();
        let Some(table) = state.table().filter(|_| !self.node.is_passed_by()) else {
            return Vec::new();
        };
        let account = self.health.lock();
        homes
            .into_iter()
            .filter(|home| {
                account
                    .read_eligibility
                    .is_eligible(*home, table, self.node.id, &reachable, now)
            })
            .collect()
    }

    /// The longest time since any of these partitions was synced with another reader, in
    /// milliseconds. `None` if this node is not a reader of one, or has not synced it since it
    /// started or stalled, or lags behind.
    pub(crate) fn cutoff_age_ms(&self, homes: &HomeSet) -> Option<u64> {
        if self.node.is_alone() {
            return Some(0);
        }
        if self.node.is_laggard(self.node.id) {
            return None;
        }
        let table = self.node.table()?;
        let stamp = self.node.stamp_now();
        let account = self.checked_account();
        let longest =
            homes.iter().try_fold(Millis(0), |longest, home| {
                Some(longest.max(account.read_eligibility.cutoff_age(
                    home,
                    &table,
                    self.node.id,
                    stamp,
                )?))
            });
        longest.map(|age| age.0)
    }
}
