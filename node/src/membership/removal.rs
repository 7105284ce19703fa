//! A node that was removed from its cluster, and how far it is with handing over its records.

use crate::membership::LocalNode;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// How far a removed node is with handing over its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SalvageState {
    /// It does not know yet which records it holds.
    Unknown,
    /// This many homes are not known to be safe.
    Left(usize),
    /// Every owner has all its records.
    All,
}

/// Keeps a node that leaves by its roster in the cluster while it has clients: a removed node would
/// refuse their requests.
#[derive(Debug, Default)]
pub(crate) struct RemovalDelay {
    is_asked: AtomicBool,
    are_clients_gone: AtomicBool,
}

impl LocalNode {
    /// Sets whether the end of this node's drain waits for [`LocalNode::note_clients_gone`].
    pub(crate) fn defer_removal(&self, defers: bool) {
        self.removal_delay.is_asked.store(defers, Relaxed);
    }

    /// Notes that this node has closed its listeners for clients.
    pub(crate) fn note_clients_gone(&self) {
        self.removal_delay.are_clients_gone.store(true, Relaxed);
    }

    /// Whether the end of this node's drain still waits for its clients.
    pub(crate) fn is_removal_deferred(&self) -> bool {
        let delay = &self.removal_delay;
        delay.is_asked.load(Relaxed) && !delay.are_clients_gone.load(Relaxed)
    }

    /// Whether this node was removed, and every owner has all its records.
    pub(crate) fn is_salvaged(&self) -> bool {
        *self.removed.borrow() == Some(SalvageState::All)
    }

    /// Notes that this node was removed from its cluster. From now on it serves nothing.
    pub(crate) fn note_removed(&self) {
        let is_new = self.removed.send_if_modified(|removed| {
            let is_new = removed.is_none();
            removed.get_or_insert(SalvageState::Unknown);
            is_new
        });
        if is_new && self.removal_delay.are_clients_gone.load(Relaxed) {
            tracing::info!("this node has left its cluster");
        } else if is_new {
            tracing::error!("this node was removed from its cluster; it serves nothing any more");
        }
    }

    /// Returns once this node was removed from its cluster.
    pub(crate) async fn until_removed(&self) {
        let mut removed = self.removed.subscribe();
        if removed.wait_for(Option::is_some).await.is_err() {
            std::future::pending().await // the node has stopped
        }
    }

    /// Sets how far this removed node is with handing over its records.
    pub(crate) fn note_salvaged(&self, salvaged: SalvageState) {
        self.removed.send_replace(Some(salvaged));
    }

    /// The reason for which a removed node refuses every request.
    pub(crate) fn removed(&self) -> Option<String> {
        let salvaged = *self.removed.borrow();
        let done = match salvaged? {
            SalvageState::Unknown => "its records are not handed over yet".to_owned(),
            SalvageState::Left(homes) => {
                format!("it is handing over its records, {homes} partitions are left")
            }
            SalvageState::All => "all that it holds is safe with the others".to_owned(),
        };
        Some(format!(
            "this node was removed from its cluster, and its id never comes back; {done}: then \
             stop it, and start it with an empty data folder if it is to join again"
        ))
    }
}
