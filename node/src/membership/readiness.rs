//! Whether this node may take the queries and writes of clients, and the reason if not.

use super::LocalNode;
use api::database::ReadError;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// How long the first reads after a start wait for the erasures that the node has missed.
const ERASURES_WAIT_MAX: Duration = Duration::from_secs(1);

/// The error that clients get before the cluster is founded.
const NO_CLUSTER: &str = "cluster: not founded yet";
/// The error that clients get from a single node that lost records, since any answer may be
/// incomplete.
const LOG_INCOMPLETE: &str = "log: a part of it is missing, and no other node has it";
/// The error that clients get from a node that has withdrawn because of its disk.
const DISK_STALLED: &str = "disk: stalled, so this node may lack recent writes; ask another node";

/// A node that another one must replace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SupersededNode {
    /// Why the node must be replaced, and what the operator should do.
    pub(crate) why: String,
    /// Whether the node still serves its records to other nodes.
    pub(crate) serves_others: bool,
}

impl LocalNode {
    /// Records that another node must replace this one. Only the first reason is kept.
    pub(crate) fn supersede(&self, superseded: SupersededNode) {
        self.superseded.set(superseded).ok();
    }

    /// Sets whether this node refuses clients because its disk is stalled.
    pub(crate) fn set_withdrawn(&self, is_withdrawn: bool) {
        self.is_withdrawn.store(is_withdrawn, Ordering::Relaxed);
    }

    /// The reason for clients, if this node has withdrawn because of its disk.
    pub(crate) fn withdrawal(&self) -> Option<String> {
        (self.is_withdrawn.load(Ordering::Relaxed)).then(|| DISK_STALLED.to_owned())
    }

    /// Records that this node has carried out the erasures that it missed, or cannot learn of them.
    pub(crate) fn note_erasures_known(&self) {
        self.knows_erasures.set(()).ok();
    }

    /// Waits after a start, so that no read shows a record that was erased while this node was
    /// down.
    pub(crate) async fn until_erasures_known(&self) {
        if !self.knows_erasures.initialized() && self.store.reader().counts().records() > 0 {
            let known = tokio::time::timeout(ERASURES_WAIT_MAX, self.knows_erasures.wait());
            Box::pin(known).await.ok();
            self.note_erasures_known();
        }
    }

    pub(crate) fn must_be_in_a_cluster(&self) -> Result<(), ReadError> {
        if let Some(what) = self.out_of_service().or_else(|| self.withdrawal()) {
            return Err(ReadError::NotReady { what });
        }
        if self.newest.borrow().table().is_some() {
            Ok(())
        } else {
            Err(self.no_cluster())
        }
    }

    /// Why another node must replace this one, if it must.
    pub(crate) fn barred(&self) -> Option<String> {
        self.superseded.get().map(|barred| barred.why.clone())
    }

    /// The error for readers before there is a cluster.
    pub(crate) fn no_cluster(&self) -> ReadError {
        ReadError::NotReady {
            what: NO_CLUSTER.to_owned(),
        }
    }

    /// How many segments of this node's log are missing, if no other node has them.
    pub(crate) fn lost_for_good(&self) -> Option<usize> {
        let lost = self.store.damaged().lost().filter(|_| self.is_alone());
        lost.map(|lost| lost.missing)
    }

    /// Checks that this node may coordinate queries and writes; the error is a message for users.
    ///
    /// A wrong clock is one reason: writes would get wrong stamps, and queries would see too
    /// little.
    pub(crate) fn must_coordinate(&self) -> Result<(), String> {
        // A node that is excluded from the control plane would answer from stale decisions.
        if let Some(why) = self.out_of_service().or_else(|| self.barred()) {
            return Err(why);
        }
        if self.newest.borrow().table().is_none() {
            return Err(NO_CLUSTER.to_owned());
        }
        if let Some(why) = self.withdrawal() {
            return Err(why);
        }
        if let Some(why) = self.cut_off() {
            return Err(format!("cluster: {why}"));
        }
        if self.lost_for_good().is_some() {
            return Err(LOG_INCOMPLETE.to_owned());
        }
        self.clock_found_wrong()
            .map_or(Ok(()), |trouble| Err(format!("clock: {trouble}")))
    }
}
