//! Tracks this node's removal from its cluster, and the handover of its records.

use crate::membership::LocalNode;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// A removed node's progress in handing over its records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SalvageState {
    /// The node has not listed its records yet.
    Unknown,
    /// The number of partitions whose owners have not yet confirmed that they hold this removed
    /// node's records.
    Left(usize),
    /// The owners have all of this node's records.
    All,
}

/// Delays a roster-driven removal while the node still has clients, since a removed node refuses
/// their requests.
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
            tracing::error!("this node was removed from its cluster; it no longer serves requests");
        }
    }

    /// Returns once this node was removed from its cluster.
    pub(crate) async fn until_removed(&self) {
        let mut removed = self.removed.subscribe();
        if removed.wait_for(Option::is_some).await.is_err() {
            std::future::pending().await // the node has stopped
        }
    }

    /// Records this removed node's progress in handing over its records.
    pub(crate) fn note_salvaged(&self, salvaged: SalvageState) {
        self.removed.send_replace(Some(salvaged));
    }

    /// Returns the message with which a removed node refuses requests; `None` if it was not
    /// removed.
    pub(crate) fn removed(&self) -> Option<String> {
        let salvaged = *self.removed.borrow();
        let done = match salvaged? {
            SalvageState::Unknown => "record handover is pending".to_owned(),
            SalvageState::Left(homes) => {
                format!("record handover is in progress, {homes} partitions are left")
            }
            SalvageState::All => "all its records are stored on other nodes".to_owned(),
        };
        Some(format!(
            "this node was removed from its cluster, and its id cannot be reused; {done}. After \
             the handover, stop the node; to join again, start it with an empty data folder"
        ))
    }
}
