//! Current reads: a request sees every write that was acknowledged before it began, or fails.
//!
//! Before a node is read, the other members send it the records that it lacks. Some members may
//! stay silent, as long as they cannot hold all copies of a write.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::ask::AskError;
use crate::read::gather::catch_up::{is_earlier_release, unavailable};
use crate::read::gather::owners::{ATTEMPTS_MAX, GatheredAnswers};
use ::cluster::placement::PlacementTable;
use ::cluster::replication::token::WriteGap;
use ::cluster::zones::Durability;
use ::cluster::{Millis, NodeId, TableEpoch};
use api::database::ReadError;
use host::lock;
use model::{Home, Stamp};
use node_transport::rpc::CallError;
use proto::{HomeSet, SupplyRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

/// Suppliers get this many times the deadline of a read, since they may have to check the records
/// of a long outage.
const SUPPLY_DEADLINE_FACTOR: u32 = 4;
/// How long current reads avoid a node that could not catch up. The next pages of a read then do
/// not wait for it, nor miss the records that it has since stamped after their `as_of`.
const AVOIDED_FOR: Millis = Millis(15_000);

/// The progress of one request whose reads must be current.
#[derive(Debug, Default)]
pub(super) struct CurrentRead {
    /// The partitions that each node has caught up with.
    caught_up: BTreeSet<(NodeId, Home)>,
    /// The nodes that could not catch up, and are not tried again.
    failed: BTreeMap<NodeId, ReadError>,
    /// Whether a node that lags behind was left out in favour of other readers.
    has_left_out_laggard: bool,
    /// The highest stamp on the nodes that have caught up.
    pub(super) latest: Stamp,
}

impl ClaimGatherer {
    /// Returns a gatherer for one request, whose reads reflect all acknowledged writes. Call
    /// [`Self::prepare_to_read`] before the first read.
    pub(crate) fn current(&self) -> Self {
        let current = Some(Arc::default());
        #[cfg(feature = "planted")]
        let current =
            current.filter(|_| !planted::is(planted::PlantedBug::CurrentReadSkipsCatchUp));
        Self {
            current,
            // Only the client's token can tell where a write with `ack=1` is.
            own_writes: self.own_writes.clone().filter(|own| own.token.is_some()),
            ..self.clone()
        }
    }

    /// Whether this gatherer's reads reflect all acknowledged writes.
    pub(crate) fn is_current(&self) -> bool {
        self.current.is_some()
    }

    /// Whether this node may lack more than the last seconds of writes.
    pub(crate) fn may_be_stale(&self) -> bool {
        self.node.zone_silence().is_some() || (!self.is_current() && self.node.may_be_left_behind())
    }

    /// Marks the answers of a current read as fresh, even if their owners are not in sync with any
    /// other. `epoch` is the placement under which they caught up.
    pub(super) fn fresh_if_current(
        &self,
        mut gathered: GatheredAnswers,
        epoch: TableEpoch,
    ) -> GatheredAnswers {
        if self.is_current() && self.node.epoch() == epoch {
            gathered.freshness_ms = Some(0);
        }
        gathered
    }

    /// Whether a current read can do without these members, because every write that met the
    /// cluster's policy has a copy elsewhere.
    pub(super) fn can_spare(&self, mut silent: BTreeSet<NodeId>) -> bool {
        let zones = self.node.zones();
        let durability = zones.spans_zones.then_some(zones.policy.durability);
        // These policies let a zone go on by itself. Its answers are then marked as stale.
        if matches!(
            durability,
            Some(Durability::Local | Durability::PreferZones)
        ) {
            let is_cut_off = self.node.zone_silence().is_some();
            let down = self.node.down();
            let is_lost = |node| is_cut_off || down.contains(&node);
            silent.retain(|node| !zones.topology.is_in_other_zone(*node) || !is_lost(*node));
        }
        let state = self.node.control_state();
        let kept = state.settings().map_or(1, |it| it.replication_factor.get());
        let is_in_two_zones = durability == Some(Durability::Zones);
        WriteGap::of_all_writes(zones.policy.copies.min(kept), is_in_two_zones)
            .survives(&silent, &zones.topology)
    }

    /// Waits until `target` has all acknowledged writes in the `wanted` partitions that it serves,
    /// and in the global one. Retries if the placement table changes.
    pub(super) async fn make_current(
        &self,
        read: &Mutex<CurrentRead>,
        target: NodeId,
        wanted: HomeSet,
    ) -> Result<(), ReadError> {
        for _ in 0..ATTEMPTS_MAX {
            let table = self.node.table().ok_or_else(|| self.node.no_cluster())?;
            let homes = wanted.iter().filter(|home| table.reads(target, *home));
            let homes = lock(read).still_open(target, homes.chain([Home::GLOBAL]))?;
            if homes.is_empty() || self.node.is_alone() {
                return Ok(());
            }
            // The coordinator needs its own copy of the global partition in any case.
            if !wanted.is_empty() && self.has_better_readers(&table, target, homes) {
                lock(read).has_left_out_laggard = true;
                let why = CallError::Refused("it lags behind".to_owned());
                return Err(unavailable(&[(target, why)].into()));
            }
            let began = self.node.stamp_now();
            match self.supply_from_all(target, homes).await {
                _ if self.node.epoch() != table.epoch() => {}
                Ok(latest) => {
                    if target == self.node.id && homes.contains(Home::GLOBAL) {
                        self.replica.note_global_cutoff(began);
                    }
                    lock(read).note_caught_up(target, homes, latest);
                    return Ok(());
                }
                Err(error) => {
                    let now = self.node.now();
                    let mut avoided = lock(&self.avoided_until);
                    avoided.retain(|_, until| now < *until);
                    avoided.insert(target, now + AVOIDED_FOR);
                    lock(read).failed.insert(target, error.clone());
                    return Err(error);
                }
            }
        }
        Err(ReadError::Overloaded)
    }

    /// Runs a read that chooses among the readers of partitions. Repeats it if it left out a node
    /// that lags behind, and another node then failed to catch up. That one is avoided from now on
    /// too, so the lagging node gets its turn.
    pub(super) async fn falling_back_to_laggards<T, F: Future<Output = Result<T, ReadError>>>(
        &self,
        read: impl Fn() -> F,
    ) -> Result<T, ReadError> {
        let may_need_laggard = |progress: &Arc<Mutex<CurrentRead>>| {
            let progress = lock(progress);
            progress.has_left_out_laggard && !progress.failed.is_empty()
        };
        match Box::pin(read()).await {
            Err(_) if self.current.as_ref().is_some_and(may_need_laggard) => Box::pin(read()).await,
            result => result,
        }
    }

    /// Whether `target` lags behind, and each of these partitions has a live reader that does not.
    fn has_better_readers(&self, table: &PlacementTable, target: NodeId, homes: HomeSet) -> bool {
        let now = self.node.now();
        let down = self.node.down();
        let avoided = lock(&self.avoided_until);
        let lags = |node| self.node.is_laggard(node) || avoided.get(&node) > Some(&now);
        let is_better = |node| !lags(node) && !down.contains(&node);
        lags(target) && homes.iter().all(|home| table.readers(home).any(is_better))
    }

    /// Has the members send `target` the records that it lacks. Returns its highest stamp after
    /// that: an owner gives a late record a new stamp.
    async fn supply_from_all(&self, target: NodeId, homes: HomeSet) -> Result<Stamp, ReadError> {
        let down = &self.node.down() & &self.node.member_ids();
        let is_down = CallError::Unreachable("it is down".to_owned());
        if down.contains(&target) {
            return Err(AskError::Call(is_down).into_read_error(target));
        }
        let before = self.apply_own_hints(target, homes).await?;
        let request = SupplyRequest {
            target: target.0,
            homes,
            after: before.stable_at.unwrap_or(Stamp::ZERO),
            until: Stamp::MAX,
        };
        let mut suppliers = &self.node.member_ids() - &down;
        suppliers.remove(&target);
        let deadline = self.node.settings.read_deadline * SUPPLY_DEADLINE_FACTOR;
        let asked = self.ask_suppliers(suppliers, request, deadline, |it| {
            self.can_spare(it | &down)
        });
        let mut silent = asked.await;
        silent.retain(|_, why| !is_earlier_release(why));
        silent.extend(down.iter().map(|node| (*node, is_down.clone())));
        if !self.can_spare(silent.keys().copied().collect()) {
            return Err(unavailable(&silent));
        }
        let latest = self.apply_own_hints(target, homes).await?.latest;
        // No read includes such stamps, so the node's copies of recent writes would be invisible.
        if target != self.node.id && latest > self.node.ahead_of(self.now()) {
            let why = CallError::Refused("its stamps lie in the future".to_owned());
            return Err(unavailable(&[(target, why)].into()));
        }
        Ok(latest)
    }
}

impl CurrentRead {
    /// Returns the partitions among `homes` with which `target` has yet to catch up.
    fn still_open(
        &self,
        target: NodeId,
        homes: impl Iterator<Item = Home>,
    ) -> Result<HomeSet, ReadError> {
        let is_open = |home: &Home| !self.caught_up.contains(&(target, *home));
        let open: HomeSet = homes.filter(is_open).collect();
        match self.failed.get(&target) {
            Some(error) if !open.is_empty() => Err(error.clone()),
            Some(_) | None => Ok(open),
        }
    }

    fn note_caught_up(&mut self, target: NodeId, homes: HomeSet, latest: Stamp) {
        self.caught_up
            .extend(homes.iter().map(|home| (target, home)));
        self.latest = self.latest.max(latest);
    }
}
