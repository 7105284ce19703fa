//! Makes sure that a node has a client's acknowledged writes before it serves a read.
//!
//! A "gap" is a set of writes that a node may lack. [`cluster::replication::token`] tracks the
//! gaps, and says which other nodes suffice to supply the missing writes.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::ask::AskError;
use crate::read::gather::own_writes::OwnWrites;
use crate::read::gather::owners::ATTEMPTS_MAX;
use ::cluster::NodeId;
use ::cluster::replication::token::{WriteGap, WriteToken};
use api::database::ReadError;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use host::lock;
use model::{Home, Stamp};
use node_transport::rpc::CallError;
use node_transport::traces::TraceParents;
use proto::{HomeSet, SupplyReply, SupplyRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::timeout;

/// Maximum number of entries in the cache of missed writes that nodes have since received. Beyond
/// it the cache is cleared, and nodes are checked again.
const CLOSED_GAPS_MAX: usize = 65_536;

/// For each node, write gap and partition, the stamp up to which the node is known to have caught
/// up.
#[derive(Debug, Default)]
pub(crate) struct ClosedGaps(Mutex<BTreeMap<(NodeId, WriteGap, Home), Stamp>>);

/// Writes from a write token that `target` may lack, limited to the partitions of one read.
#[derive(Clone, Copy, Debug)]
struct OpenGap {
    gap: WriteGap,
    latest: Stamp,
    target: NodeId,
    homes: HomeSet,
}

/// The result of trying to supply a node with the writes that it missed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum GapOutcome {
    ClosedForGood,
    /// The missed writes count as supplied for this request only: a later write may get an earlier
    /// stamp, and so leave the client's token unchanged.
    ClosedForNow,
    /// The nodes that hold the writes do not respond, and a prompt retry would not help.
    Unknown,
}

/// The nodes that have not supplied their records, each with the reason.
type SilentSuppliers = BTreeMap<NodeId, CallError>;

impl ClaimGatherer {
    /// Waits until `target` has the client's own writes in the given partitions and the global one,
    /// or else marks the answer as possibly missing them. Does nothing if `target` missed no write.
    /// For a [current read](super::current), it first waits for the writes of all clients.
    pub(crate) async fn catch_up(&self, target: NodeId, homes: HomeSet) -> Result<(), ReadError> {
        if let Some(read) = &self.current {
            Box::pin(self.make_current(read, target, homes)).await?;
        }
        match self.own_writes.as_deref().zip(self.token()) {
            Some((own, token)) if token.gaps_of(target).next().is_some() => {
                Box::pin(self.close_gaps(own, token, target, homes)).await
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Waits until this node has every acknowledged record of the global partition.
    pub(crate) async fn catch_up_with_all(&self) -> Result<(), ReadError> {
        self.catch_up_with_all_but(0).await
    }

    /// Fetches missing global records from other nodes. On failure, answers report the old age.
    pub(crate) async fn renew_global_age(&self, deadline: Duration) {
        // At least one other node must respond.
        let silent_max = usize::from(self.node.member_ids().len() > 2);
        if self.node.down().len() <= silent_max && self.replica.must_answer().is_ok() {
            let caught_up = self.catch_up_with_all_but(silent_max);
            timeout(deadline, caught_up).await.ok();
        }
    }

    /// Waits until this node has every acknowledged global record with more than `silent_max`
    /// copies. Up to `silent_max` nodes may fail to respond.
    async fn catch_up_with_all_but(&self, silent_max: usize) -> Result<(), ReadError> {
        let deadline = self.node.settings.read_deadline;
        let began = self.node.stamp_now();
        let homes = HomeSet::from_iter([Home::GLOBAL]);
        for _ in 0..ATTEMPTS_MAX {
            let epoch = self.node.epoch();
            let request = SupplyRequest {
                target: self.node.id.0,
                homes,
                after: self.replica.stable_at(&homes).unwrap_or(Stamp::ZERO),
                until: Stamp::MAX,
            };
            let mut silent = self
                .ask_suppliers(self.node.member_ids(), request, deadline, |it| {
                    it.len() <= silent_max
                })
                .await;
            silent.retain(|_, why| !is_earlier_release(why));
            if silent.len() <= silent_max {
                self.replica.note_global_cutoff(began);
                return Ok(());
            }
            if self.node.epoch() == epoch {
                return Err(unavailable(&silent));
            }
        }
        Err(ReadError::Overloaded)
    }

    /// Supplies `target` with the writes that it missed. Retries if the placement table changes,
    /// since nodes reject calls made under an older one.
    async fn close_gaps(
        &self,
        own: &OwnWrites,
        token: &WriteToken,
        target: NodeId,
        wanted: HomeSet,
    ) -> Result<(), ReadError> {
        for _ in 0..ATTEMPTS_MAX {
            let epoch = self.node.epoch();
            let closed = self.close_gaps_once(own, token, target, wanted).await;
            if closed.is_ok() || self.node.epoch() == epoch {
                return closed;
            }
        }
        Err(ReadError::Overloaded)
    }

    async fn close_gaps_once(
        &self,
        own: &OwnWrites,
        token: &WriteToken,
        target: NodeId,
        wanted: HomeSet,
    ) -> Result<(), ReadError> {
        let state = self.node.control_state();
        let table = state.table().ok_or_else(|| self.node.no_cluster())?;
        let is_read = |home: &Home| *home != Home::GLOBAL && table.reads(target, *home);
        for (gap, latest) in token.gaps_of(target) {
            let homes = match gap.is_global {
                true => HomeSet::from_iter([Home::GLOBAL]),
                false => wanted.iter().filter(is_read).collect(),
            };
            let mut open = OpenGap {
                gap,
                latest,
                target,
                homes,
            };
            self.closed_gaps.narrow(&mut open);
            own.closed_gaps.narrow(&mut open);
            if open.homes.is_empty() {
                continue;
            }
            match self.close_gap(token, open).await? {
                GapOutcome::ClosedForGood => self.closed_gaps.add(open),
                GapOutcome::ClosedForNow => {}
                GapOutcome::Unknown => own.may_be_missing.store(true, Ordering::Relaxed),
            }
            own.closed_gaps.add(open);
        }
        Ok(())
    }

    async fn close_gap(&self, token: &WriteToken, open: OpenGap) -> Result<GapOutcome, ReadError> {
        let closed = match open.latest <= self.settled_at() {
            true => GapOutcome::ClosedForGood,
            false => GapOutcome::ClosedForNow,
        };
        let before = self.apply_own_hints(open.target, open.homes).await?;
        let mut request = SupplyRequest {
            target: open.target.0,
            homes: open.homes,
            after: before.stable_at.unwrap_or(Stamp::ZERO),
            until: Stamp::MAX,
        };
        let mut holders = match open.gap.node {
            Some(_) if open.latest <= request.after => return Ok(GapOutcome::ClosedForGood),
            Some(_) => {
                request.until = open.latest;
                token.holders_after(request.after)
            }
            None => token.holders_after(Stamp::ZERO),
        };
        holders.remove(&open.target);

        // A holder that has left the cluster either handed its records over, or lost them.
        let former = &holders - &self.node.member_ids();
        let down = &(&holders - &former) & &self.node.down();
        let topology = &self.node.zones().topology;
        let suffices = |silent: BTreeSet<NodeId>| {
            silent.is_empty() || open.gap.survives(&(&silent | &former), topology)
        };
        let live = &(&holders - &former) - &down;
        let deadline = self.node.settings.read_deadline;
        let mut silent = self
            .ask_suppliers(live, request, deadline, |it| suffices(it | &down))
            .await;
        let is_down = CallError::Unreachable("it is down".to_owned());
        silent.extend(down.iter().map(|node| (*node, is_down.clone())));
        if suffices(silent.keys().copied().collect()) {
            return Ok(closed);
        }

        // Clients resend their tokens indefinitely, so only recent writes may make a read fail.
        let lately = self.ago(self.node.settings.write_deadline);
        let late_holders = token.holders_after(lately);
        silent.retain(|node, why| late_holders.contains(node) && !is_earlier_release(why));
        // Former members do not count here: no retry brings them back.
        let awaited = silent.keys().copied().collect();
        if open.latest <= lately || silent.is_empty() || open.gap.survives(&awaited, topology) {
            return Ok(GapOutcome::Unknown);
        }
        Err(unavailable(&silent))
    }

    /// Has `target` store its own hints for these partitions as an owner. The reply has its stable
    /// time and its highest stamp.
    pub(super) async fn apply_own_hints(
        &self,
        target: NodeId,
        homes: HomeSet,
    ) -> Result<SupplyReply, ReadError> {
        let request = SupplyRequest {
            target: target.0,
            homes,
            after: Stamp::MAX,
            until: Stamp::MAX,
        };
        let deadline = self.node.settings.read_deadline;
        match self.replica.supply_from(target, request, deadline).await {
            Ok(reply) => Ok(reply),
            Err(why) if is_earlier_release(&why) => Ok(SupplyReply {
                stable_at: None,
                latest: Stamp::ZERO,
            }),
            Err(why) => {
                if let CallError::StaleEpoch { theirs } = why {
                    self.node.refetch(theirs, Some(target)).await;
                }
                Err(AskError::Call(why).into_read_error(target))
            }
        }
    }

    /// Sends `request` to all `nodes` in parallel, and waits until all have responded or the rest
    /// `are_dispensable`. Calls are never cancelled: HTTP/2 closes a connection with many
    /// cancellations.
    pub(super) async fn ask_suppliers(
        &self,
        nodes: BTreeSet<NodeId>,
        request: SupplyRequest,
        deadline: Duration,
        are_dispensable: impl Fn(&BTreeSet<NodeId>) -> bool,
    ) -> SilentSuppliers {
        let mut silent = SilentSuppliers::new();
        let mut calls = FuturesUnordered::new();
        for node in nodes {
            let replica = Arc::clone(&self.replica);
            let call = async move { (node, replica.supply_from(node, request, deadline).await) };
            calls.push(tokio::spawn(TraceParents::current().scope(call)));
            silent.insert(node, CallError::Deadline);
        }
        while !are_dispensable(&silent.keys().copied().collect())
            && let Some(Ok((node, reply))) = calls.next().await
        {
            if let Err(CallError::StaleEpoch { theirs }) = reply {
                self.node.refetch(theirs, Some(node)).await;
            }
            match reply {
                Ok(_) => silent.remove(&node),
                Err(why) => silent.insert(node, why),
            };
        }
        silent
    }
}

impl ClosedGaps {
    /// Removes from `open` the partitions in which its target node is known to have received the
    /// writes that it missed.
    fn narrow(&self, open: &mut OpenGap) {
        let closed = lock(&self.0);
        let is_open =
            |home: &Home| closed.get(&(open.target, open.gap, *home)) < Some(&open.latest);
        open.homes = open.homes.iter().filter(is_open).collect();
    }

    fn add(&self, open: OpenGap) {
        let mut closed = lock(&self.0);
        if closed.len() > CLOSED_GAPS_MAX {
            closed.clear();
        }
        let keys = open.homes.iter().map(|home| (open.target, open.gap, home));
        closed.extend(keys.map(|key| (key, open.latest)));
    }
}

pub(super) fn is_earlier_release(why: &CallError) -> bool {
    matches!(why, CallError::Malformed(_))
}

pub(super) fn unavailable(silent: &SilentSuppliers) -> ReadError {
    let names = silent
        .iter()
        .map(|(node, why)| format!("node {node} ({why})"));
    ReadError::Unavailable {
        who: Vec::from_iter(names).join(", "),
        retry_after_s: 1,
    }
}
