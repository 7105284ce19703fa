//! Watches the roster, and decides whether this node must leave the cluster, rejoin as a new node,
//! or restore the cluster. The daemon acts on that; the leader changes the membership.

use super::start_order::StartOrder;
use crate::membership::LocalNode;
use crate::roster::RosterSource;
use crate::settings::Settings;
use ::cluster::Millis;
use ::cluster::control::automatic::Roster;
use ::cluster::findings::Code;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How often the list of desired members (the roster) is reread.
const READ_EVERY: Duration = Duration::from_secs(1);
/// For how long the roster may be unreadable before operators are told.
const UNREADABLE_MAX: Millis = Millis(15_000);
/// How long a new node listens for an existing cluster before it concludes that there is none.
const LISTEN_MIN: Millis = Millis(3_000);

/// Why the roster requires this node to stop or restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RosterVerdict {
    /// The roster omits this node, and its drain has begun.
    Leave,
    /// This node began to leave, but the roster has changed again since.
    Stay,
    /// This node was removed and all its records are safe, but the roster lists it.
    Rejoin,
    /// This node is the first on a roster of only new nodes, and there are backups to restore.
    Restore,
    /// This node is still waiting to found a cluster, and the roster's size has changed.
    FoundWithOthers,
}

impl RosterVerdict {
    /// Returns the reason for a restart and any work for the next start; `None` if the node should
    /// stay stopped.
    pub(super) fn restart(self) -> Option<(&'static str, Option<StartOrder>)> {
        match self {
            Self::Leave => None,
            Self::Stay => Some((
                "since the roster changed and no longer requires this node to \
                leave the cluster",
                None,
            )),
            Self::Rejoin => Some((
                "to join as a new node: this node was removed, and the other nodes have all its \
                 records",
                Some(StartOrder::BeginAnew),
            )),
            Self::Restore => Some((
                "to restore the cluster from restore.from",
                Some(StartOrder::Restore),
            )),
            Self::FoundWithOthers => Some(("to found a cluster with the changed roster", None)),
        }
    }
}

/// Returns the number of founders for a new node, or `None` if it only joins.
pub(super) fn founders(roster: &Roster, settings: &Settings) -> Option<u64> {
    let founds = roster.lists(settings.automatic_name()?) && settings.restore_from.is_empty();
    founds.then_some(roster.names().len() as u64)
}

/// Watches the roster of a running node.
#[derive(Debug)]
pub(super) struct RosterWatch {
    node: Arc<LocalNode>,
    source: RosterSource,
    settings: Settings,
    /// The current roster; `None` while it is unreadable or has just changed.
    roster: watch::Sender<Option<Roster>>,
    verdict: watch::Sender<Option<RosterVerdict>>,
}

impl RosterWatch {
    pub(super) fn new(node: Arc<LocalNode>, source: RosterSource, settings: &Settings) -> Self {
        Self {
            node,
            source,
            settings: settings.clone(),
            roster: watch::Sender::default(),
            verdict: watch::Sender::default(),
        }
    }

    /// Subscribes to changes in the list of desired members (the roster).
    pub(super) fn rosters(&self) -> watch::Receiver<Option<Roster>> {
        self.roster.subscribe()
    }

    /// Polls the roster until the node stops. A roster takes effect only after two identical reads,
    /// so that a half-written file drains no node.
    pub(super) async fn follow(self: Arc<Self>) {
        let started = self.node.now();
        let mut read_at = started;
        let mut before = None;
        loop {
            let read = self.source.read().await;
            let now = self.node.now();
            read_at = if read.is_ok() { now } else { read_at };
            let trouble = read
                .as_ref()
                .err()
                .filter(|_| now - read_at > UNREADABLE_MAX);
            (self.node.store).notice(Code::RosterUnreadable, trouble.map(ToString::to_string));
            let read = read.ok();
            let steady = read.clone().filter(|_| read == before);
            if let Some(roster) = &steady {
                self.node
                    .defer_removal(roster.leaves_out(&self.node.info.name));
                let verdict = self.judge(roster, now - started >= LISTEN_MIN);
                self.verdict.send_replace(verdict);
            }
            self.roster.send_replace(steady);
            before = read;
            tokio::time::sleep(READ_EVERY).await;
        }
    }

    fn judge(&self, roster: &Roster, has_listened: bool) -> Option<RosterVerdict> {
        let node = &self.node;
        let name = &node.info.name;
        if node.removed().is_some() {
            return (roster.lists(name) && node.is_salvaged()).then_some(RosterVerdict::Rejoin);
        }
        if roster.leaves_out(name) && node.is_draining() {
            return Some(RosterVerdict::Leave);
        }
        if !has_listened || !node.knows_no_cluster() {
            return None;
        }
        if founders(roster, &self.settings) != self.settings.bootstrap_expect {
            return Some(RosterVerdict::FoundWithOthers);
        }
        // As for a founding, no node on the roster may belong to a cluster yet.
        let (first, others) = roster.names().split_first()?;
        let new = node.candidates();
        let are_new = (others.iter()).all(|other| new.iter().any(|it| it.name == *other));
        let is_empty = node.store.reader().counts().records() == 0;
        (first == name && are_new && is_empty && !self.settings.restore_from.is_empty())
            .then_some(RosterVerdict::Restore)
    }

    /// Waits until the roster requires this node to stop or restart.
    pub(super) async fn verdict(&self) -> RosterVerdict {
        let mut verdicts = self.verdict.subscribe();
        let verdict = verdicts
            .wait_for(Option::is_some)
            .await
            .ok()
            .and_then(|it| *it);
        match verdict {
            Some(verdict) => verdict,
            None => std::future::pending().await,
        }
    }

    /// Whether this node is a member that the roster omits; `None` if the roster is unreadable.
    /// Rereads the roster, since Kubernetes stops a pod as soon as it changes.
    pub(super) async fn is_leaving(&self) -> Option<bool> {
        let node = &self.node;
        if node.removed().is_some() || !node.member_ids().contains(&node.id) {
            return Some(false);
        }
        let is_left_out = self.source.read().await.ok()?.leaves_out(&node.info.name);
        node.defer_removal(is_left_out);
        Some(is_left_out)
    }

    /// Whether the roster is empty now; `None` if it cannot be read.
    pub(super) async fn is_empty(&self) -> Option<bool> {
        Some(self.source.read().await.ok()?.names().is_empty())
    }

    /// Waits until this node, which has no clients any more, is removed or on the roster again. It
    /// gives up if the roster and most members are gone, as when everything is uninstalled.
    pub(super) async fn until_left(&self, mut on_progress: impl FnMut()) {
        self.node.note_clients_gone();
        while (self.is_leaving().await).unwrap_or_else(|| self.sees_most_members()) {
            on_progress();
            tokio::time::sleep(READ_EVERY).await;
        }
    }

    /// Decides whether a node that began to leave without a signal must restart after all. A
    /// service manager would not restart it after exit code 0.
    pub(super) async fn after_leaving(&self) -> RosterVerdict {
        let roster = self.source.read().await;
        let is_listed = roster.is_ok_and(|roster| roster.lists(&self.node.info.name));
        match self.node.removed().is_some() && !is_listed {
            true => RosterVerdict::Leave,
            false => RosterVerdict::Stay,
        }
    }

    fn sees_most_members(&self) -> bool {
        let members = self.node.member_ids();
        let view = self.node.view.borrow();
        let others = members.iter().filter(|node| view.alive.contains_key(node));
        others.filter(|node| **node != self.node.id).count() + 1 > members.len() / 2
    }
}
