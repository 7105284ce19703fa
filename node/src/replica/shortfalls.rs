//! Counts under-replicated records, and how far each owner lags behind.

use crate::replica::LocalReplica;
use ::cluster::accounting::{ClusterView, CopyAccounting, CopyShortfall};
use ::cluster::anti_entropy::HomeDifference;
use ::cluster::anti_entropy::peer_sync::SyncState;
use ::cluster::anti_entropy::session::SessionSummary;
use ::cluster::{Millis, NodeId};
use model::{Home, Stamp};
use proto::{HomeHints, HomeShortfall, PeerLag};
use std::collections::{BTreeMap, BTreeSet};

impl LocalReplica {
    /// Notes the result of a comparison that began at `began`.
    pub(crate) fn compared(&self, summary: &SessionSummary, began: Millis) {
        self.health.lock().accounting.compared(summary, began);
    }

    /// Notes that a peer lacks records in these partitions, and that they are being sent to it.
    pub(crate) fn found_lacking(
        &self,
        peer: NodeId,
        cutoff: Stamp,
        homes: BTreeMap<Home, HomeDifference>,
    ) {
        let summary = SessionSummary {
            homes,
            ..SessionSummary::of_none(peer, cutoff)
        };
        self.health
            .lock()
            .accounting
            .compared(&summary, self.node.now());
    }

    /// Notes that records were stored in these partitions on this node.
    pub(crate) fn changed(&self, homes: impl IntoIterator<Item = Home>) {
        self.health
            .lock()
            .accounting
            .changed(homes, self.node.now());
    }

    /// Notes how many hints a member, or this node, holds.
    pub(crate) fn note_hints(&self, node: NodeId, hints: &[HomeHints], at: Stamp) {
        let by_home = hints
            .iter()
            .map(|hints| (hints.home, hints.hints))
            .collect();
        self.health.lock().accounting.hints(node, by_home, at);
    }

    /// Returns the missing copies in the partitions that this node counts, and each other owner's
    /// lag. It never waits for the disk.
    pub(crate) fn shortfalls_and_lags(&self) -> (Vec<HomeShortfall>, Vec<PeerLag>) {
        let stamp = self.node.stamp_now();
        let counted = self.account(|accounting, view| {
            (accounting.shortfalls(view), accounting.lags(view, stamp))
        });
        let (shortfalls, lags) = counted.unwrap_or_default();
        let shortfall = |(home, CopyShortfall { records, exact })| HomeShortfall {
            home,
            records,
            exact,
        };
        let lag = |(node, lag): (NodeId, Millis)| PeerLag {
            node: node.0,
            lag_ms: lag.0,
        };
        (
            shortfalls.into_iter().map(shortfall).collect(),
            lags.into_iter().map(lag).collect(),
        )
    }

    /// Calls `add_up` with the copy accounting and the current cluster view. Returns `None` before
    /// there is a cluster, and on a single node.
    pub(super) fn account<T>(
        &self,
        add_up: impl FnOnce(&CopyAccounting, ClusterView<'_>) -> T,
    ) -> Option<T> {
        if self.node.is_alone() {
            return None;
        }
        let table = self.node.table()?;
        let members = self.node.member_ids();
        let live: BTreeSet<_> = self
            .node
            .view
            .borrow()
            .alive
            .keys()
            .copied()
            .chain([self.node.id])
            .collect();
        let cutoffs = self.health.lock().accounting.cutoffs(&table);
        let newest = self.newest(&cutoffs);
        let in_contact: BTreeSet<_> = live
            .iter()
            .copied()
            .filter(|node| self.is_in_contact(*node))
            .collect();
        let state = self.node.control_state();
        let copies = state
            .settings()
            .map_or(1, |settings| usize::from(settings.replication_factor.get()));
        let copies = copies.min(members.len().saturating_sub(state.draining().count()));
        let view = ClusterView {
            table: &table,
            members: &members,
            live: &live,
            in_contact: &in_contact,
            newest: &newest,
            copies,
        };
        Some(add_up(&self.health.lock().accounting, view))
    }

    /// Whether a node is this one, or was compared with it lately.
    pub(super) fn is_in_contact(&self, node: NodeId) -> bool {
        let now = self.node.now();
        node == self.node.id
            || self
                .sync_progress
                .exchange(node, |exchange| exchange.progress(now).state)
                != SyncState::Unknown
    }

    /// Estimates each partition's newest stamp: the cutoff of its last comparison if no record is
    /// newer, or else now.
    pub(super) fn newest(&self, cutoffs: &BTreeMap<Home, Stamp>) -> BTreeMap<Home, Stamp> {
        let reader = self.node.store.reader();
        let now = self
            .node
            .stamp_now()
            .max(cutoffs.values().max().copied().unwrap_or(Stamp::ZERO));
        let newest = |(home, _)| {
            let cutoff = cutoffs.get(&home).copied();
            let older = cutoff.filter(|cutoff| !reader.may_hold_after(home, *cutoff));
            (home, older.unwrap_or(now))
        };
        let held = reader.homes().unwrap_or_default().into_iter().map(newest);
        held.chain(reader.going().into_iter().map(|home| (home, now)))
            .collect()
    }
}
