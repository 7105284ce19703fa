//! The health of this node as a replica: the homes that it may answer for, and the copies that
//! are missing.
//!
//! It keeps the state. The rules are those of [`cluster::anti_entropy::read_eligibility`], and two
//! more: [`LocalReplica::eligible_homes`] names no home while live members do not call this node,
//! and [`LocalReplica::is_eligible`] uses the last reports of other nodes about themselves.

use crate::membership::ALONE_AFTER;
use crate::membership::newest_state::ControlStateObserver;
use crate::replica::LocalReplica;
use ::cluster::accounting::CopyAccounting;
use ::cluster::anti_entropy::catch_up::CatchUp;
use ::cluster::anti_entropy::drain_state::{DrainCheck, DrainState};
use ::cluster::anti_entropy::read_eligibility::{self, ReadEligibility};
use ::cluster::control::ControlState;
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

/// How long the report of a node counts that it has synced with no other owner: about the time from
/// one comparison to the next.
const NOT_IN_SYNC_MS_MAX: u64 = 1_000;

/// The health state of one node. It is locked for moments only.
#[derive(Debug)]
pub(crate) struct ReplicaHealth(Mutex<HealthAccount>);

#[derive(Debug)]
pub(super) struct HealthAccount {
    me: NodeId,
    pub(super) read_eligibility: ReadEligibility,
    /// Up to when this node's copy of [`Home::GLOBAL`] is known to lack nothing that a peer has.
    global_cutoff: Option<Stamp>,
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
    /// Held while records are stored that were routed by the table of `epoch`.
    pub(super) under_way: InflightWrites,
    /// The same for earlier tables.
    pub(super) earlier: Vec<Weak<()>>,
}

/// A guard for records on their way into this node's store. They were routed by the table that
/// counted when the guard was taken.
pub(crate) type InflightWrites = Arc<()>;

impl HealthAccount {
    /// Starts a new guard, so that later writes can be told from those in progress.
    pub(super) fn begin_anew(&mut self) {
        let earlier = std::mem::take(&mut self.under_way);
        self.earlier.push(Arc::downgrade(&earlier));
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

    /// Notes whether this node is to leave and whether it is empty. Returns how far its drain is.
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

    /// How far the drain of this node is.
    pub(crate) fn drain_state(&self) -> DrainState {
        self.lock().drain_state
    }

    /// A guard to hold until records that are routed by the present table are stored. Take it
    /// before you read the table.
    pub(crate) fn under_way(&self) -> InflightWrites {
        Arc::clone(&self.lock().under_way)
    }

    /// Reads or updates the frontiers of this node's homes.
    pub(crate) fn frontier<T>(&self, look: impl FnOnce(&mut FrontierTracker) -> T) -> T {
        look(&mut self.lock().frontier)
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, HealthAccount> {
        lock(&self.0)
    }
}

impl ControlStateObserver for ReplicaHealth {
    /// Not earlier: a write takes its guard and then reads the table. With the guard of a new table
    /// it must never read the old one, or the new owners would not wait for it.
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
    /// As [`crate::membership::LocalNode::must_coordinate`], for answers that depend on what every
    /// node keeps.
    pub(crate) fn must_answer(&self) -> Result<(), ReadError> {
        let trouble = self
            .node
            .must_coordinate()
            .err()
            .or_else(|| self.catching_up());
        trouble.map_or(Ok(()), |what| Err(ReadError::NotReady { what }))
    }

    /// Runs regularly. A node that stalled has to sync with others before it may serve reads again.
    pub(crate) fn tick(&self) {
        self.note_index();
        self.note_room();
        // A single node lacks nothing, which must be noted before others join.
        drop(self.catching_up());
        let last = self.node.store.last_stamp().max(self.node.stamp_now());
        let mut account = self.health.lock();
        if account
            .read_eligibility
            .tick(self.node.now(), self.node.stamp_now())
        {
            tracing::warn!(
                "this node stalled; it syncs with other owners before it serves reads again"
            );
        }
        account.earlier.retain(|earlier| earlier.strong_count() > 0);
        if account.earlier.is_empty() {
            account.catch_up.quiet(last);
        }
    }

    /// Checks whether the store has rebuilt its index from the log. Records that are damaged there
    /// are then no longer in its sets. So this node has to sync with others before it may serve
    /// reads again, and to find out anew what is stable.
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

    /// After a full disk turned records away, this node lacks them until it has compared its copies
    /// again.
    pub(super) fn note_room(&self) {
        if self.node.store.lacks_room() {
            self.health
                .lock()
                .read_eligibility
                .begin_anew(self.node.now(), self.node.stamp_now());
        }
    }

    /// Notes that this node and `peer` had the same records of these homes up to the cutoff
    /// `cutoff`. It does not count if this node's index was rebuilt since.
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

    /// Notes that this node has all records of these homes from before there was a cluster, up to
    /// `cutoff`.
    pub(crate) fn began(&self, homes: &BTreeSet<Home>, cutoff: Stamp) {
        self.health
            .lock()
            .read_eligibility
            .note_in_sync(homes, cutoff);
        self.note_global_cutoff(cutoff);
    }

    /// Notes that this node has all records of these homes that `peer` has, up to `cutoff`.
    pub(crate) fn note_in_sync(&self, peer: NodeId, homes: &BTreeSet<Home>, cutoff: Stamp) {
        let state = self.node.control_state();
        let is_read = |home: &&Home| state.table().is_some_and(|table| table.reads(peer, **home));
        let read = homes.iter().filter(is_read).copied().collect();
        (self.health.lock().read_eligibility).note_in_sync(&read, cutoff);
        // Any peer counts here: all of them are sent these records.
        if homes.contains(&Home::GLOBAL) {
            self.note_global_cutoff(cutoff);
        }
    }

    /// Notes that this node has its peers' records of [`Home::GLOBAL`], up to `cutoff`.
    pub(crate) fn note_global_cutoff(&self, cutoff: Stamp) {
        let known = &mut self.health.lock().global_cutoff;
        *known = Some(cutoff).max(*known);
    }

    /// The age of that cutoff, in milliseconds. None if there was none since this node started.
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

    /// Notes since when a peer has taken nothing for homes in transit by an earlier table, and the
    /// time that it has closed.
    pub(crate) fn reported_since(&self, peer: NodeId, closed: Stamp, since: BTreeMap<Home, Stamp>) {
        self.health.lock().catch_up.reported(peer, closed, since);
    }

    /// Since when this node has taken nothing for a home by an earlier table.
    pub(crate) fn since(&self, home: Home) -> Stamp {
        self.health.lock().catch_up.since(home)
    }

    /// The homes in transit that this node owns and has copied from every node that holds them.
    pub(crate) fn taken(&self) -> BTreeSet<Home> {
        let state = self.node.control_state();
        state
            .table()
            .map(|table| self.health.lock().catch_up.taken(table, self.node.id))
            .unwrap_or_default()
    }

    /// Whether a comparison of these homes at `cutoff` would be the first since this node started
    /// or stalled.
    pub(crate) fn wants_sync(&self, homes: &BTreeSet<Home>, cutoff: Stamp) -> bool {
        self.health.lock().read_eligibility.wants(homes, cutoff)
    }

    /// Notes whether a node that answered a query has synced with another owner of the homes in
    /// question.
    pub(crate) fn note_peer_in_sync(&self, node: NodeId, in_sync: bool) {
        let now = self.node.now();
        let not_in_sync = &mut self.health.lock().not_in_sync;
        if in_sync {
            not_in_sync.remove(&node);
        } else {
            not_in_sync.insert(node, now);
        }
    }

    /// Whether a node may be asked about a home. Other nodes may, unless they reported lately that
    /// they have synced with no other owner.
    pub(crate) fn is_eligible(&self, node: NodeId, home: Home) -> bool {
        if node != self.node.id {
            let not_in_sync = self.health.lock().not_in_sync.get(&node).copied();
            return not_in_sync.is_none_or(|at| (self.node.now() - at).0 > NOT_IN_SYNC_MS_MAX);
        }
        self.is_surely_eligible(home) || !self.eligible_homes([home]).is_empty()
    }

    /// The usual case, for which it does not matter who is reachable.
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

    /// Why this node's answers may be wrong: it may lack some of the sources, rulings and aliases
    /// that every node keeps. None if its answers count.
    pub(crate) fn catching_up(&self) -> Option<String> {
        if !self.health.lock().read_eligibility.is_behind() {
            return None; // as for all but the first queries
        }
        let reachable: BTreeSet<_> = self.node.view.borrow().alive.keys().copied().collect();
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

    /// Those of these homes for which this node may serve reads.
    pub(crate) fn eligible_homes(&self, homes: impl IntoIterator<Item = Home>) -> Vec<Home> {
        self.note_index();
        self.note_room();
        let reachable: BTreeSet<_> = self.node.view.borrow().alive.keys().copied().collect();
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

    /// How long ago this node last synced with another reader of these homes, in milliseconds: the
    /// longest such time. None if it does not read one of them, or has not synced it since it
    /// started or stalled.
    pub(crate) fn cutoff_age_ms(&self, homes: &HomeSet) -> Option<u64> {
        if self.node.is_alone() {
            return Some(0);
        }
        let table = self.node.table()?;
        let stamp = self.node.stamp_now();
        let account = self.health.lock();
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
