//! Checks whether the cluster is still open (has no access keys) after this node was away.
//! [`cluster::control::OpennessLease`] defines the rule.
//!
//! A node that starts without a control state confirms its keys in the same way. Until then it
//! knows only the keys from its files, or from the old states that it passes while replaying the
//! control log.

use crate::access::ClientAccess;
use ::cluster::NodeId;
use ::cluster::control::{OpennessLease, witness_all_decisions};
use ::cluster::timing::CONTROL_STATE_DEADLINE;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use host::lock;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Initial delay before asking other nodes again whether access keys exist. It doubles up to the
/// lease's renewal interval.
const RETRY_MIN: Duration = Duration::from_millis(10);

/// Keeps checking with other nodes that the cluster still has no access keys. Returns once keys
/// exist and this node has them.
pub(crate) async fn confirm_while_open(this: Arc<ClientAccess>) {
    this.node.first_table().await;
    let mut retry = RETRY_MIN;
    while this.key_ring().is_open() || !this.has_cluster_keys.load(Ordering::Acquire) {
        let renew_every = Duration::from_millis(OpennessLease::RENEW_EVERY.0);
        let pause = if this.renew_lease() || this.confirm().await {
            retry = RETRY_MIN;
            renew_every
        } else {
            retry = renew_every.min(retry * 2);
            retry
        };
        tokio::time::sleep(pause).await;
    }
    std::future::pending().await
}

impl ClientAccess {
    /// Whether this node has ever had the current keys of its cluster.
    pub(crate) fn has_cluster_keys(&self) -> bool {
        self.has_cluster_keys.load(Ordering::Acquire) || self.node.is_alone()
    }

    /// Trusts the keys in the control state loaded from disk, so that a restarted member can serve
    /// without a majority.
    pub(crate) fn trust_kept_keys(&self) {
        let is_member = self.node.member_ids().contains(&self.node.id);
        self.has_cluster_keys.fetch_or(is_member, Ordering::Release);
    }

    /// Whether this node's keys may be incomplete: it is in a cluster, and has never had the
    /// cluster's keys, or knows none and may have missed the first.
    pub(crate) fn may_miss_keys(&self) -> bool {
        let is_confirmed = lock(&self.openness).holds(self.node.now());
        !is_confirmed
            && self.node.control_state().table().is_some()
            && (!self.node.is_alone() || self.consensus.has_undecided_entry())
            && (self.key_ring().is_open() || !self.has_cluster_keys())
    }

    /// Whether the first key may be in this node's control log but not yet applied. If so, its
    /// control state must not convince another node that the cluster is open.
    pub(crate) fn may_hide_a_key(&self) -> bool {
        self.consensus.has_undecided_entry() && self.key_ring().is_open()
    }

    /// Tries to renew the lease during which this node may assume that the cluster has no access
    /// keys. Returns whether the lease is valid.
    fn renew_lease(&self) -> bool {
        let mut alive: BTreeSet<_> = self.node.view.borrow().alive.keys().copied().collect();
        alive.insert(self.node.id);
        let sees_majority = self.are_witnesses(&alive);
        let mut lease = lock(&self.openness);
        let now = self.node.now();
        lease.renew(now, sees_majority);
        lease.holds(now)
    }

    /// Fetches the control states of other nodes. Returns whether enough of them responded.
    async fn confirm(&self) -> bool {
        if self.consensus.has_undecided_entry() {
            return false;
        }
        let ask = |other: NodeId| {
            let node = Arc::clone(&self.node);
            // Let calls finish: HTTP/2 closes a connection on which many are cancelled.
            tokio::spawn(async move {
                let has_answered = node.learn_from(other, CONTROL_STATE_DEADLINE).await;
                has_answered.then_some(other)
            })
        };
        let voters: BTreeSet<_> = self.quorums_of().into_iter().flatten().collect();
        let asked = match voters.is_empty() {
            true => self.node.member_ids(),
            false => voters,
        };
        let others = asked.into_iter().filter(|other| *other != self.node.id);
        let mut answers: FuturesUnordered<_> = others.map(ask).collect();
        let mut heard = BTreeSet::from([self.node.id]);
        // Poll, since the voters may become known while we wait for a node that is down.
        while !self.are_witnesses(&heard) {
            match tokio::time::timeout(RETRY_MIN * 5, answers.next()).await {
                Ok(Some(answer)) => heard.extend(answer.ok().flatten()),
                Ok(None) => return false,
                Err(_elapsed) => {}
            }
        }
        self.has_cluster_keys.store(true, Ordering::Release);
        *lock(&self.openness) = OpennessLease::confirmed(self.node.now());
        true
    }

    fn are_witnesses(&self, nodes: &BTreeSet<NodeId>) -> bool {
        witness_all_decisions(nodes, &self.node.member_ids(), &self.quorums_of())
    }

    fn quorums_of(&self) -> Vec<BTreeSet<NodeId>> {
        let control = self.consensus.control();
        control.map_or_else(Vec::new, |control| control.metrics().quorums_of)
    }
}
