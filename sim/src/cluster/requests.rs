//! Controls the clients and subscribers, and sends the requests of the simulation itself to nodes.

use super::probe::ProbeAnswer;
use super::{ADMIN_PORT, CLIENT_PORT, DATA_DIR, SimCluster};
use crate::client::{HttpAnswer, HttpRequest, ListLog, NoAnswer, OperationLog, Subscription};
use crate::history::RunHistory;
use api_types::access::AccessToken;
use node_transport::identity::NodeSecret;
use std::net::SocketAddr;
use std::sync::PoisonError;
use std::sync::atomic::Ordering;
use std::time::Duration;

impl SimCluster {
    /// The history of the clients' writes.
    pub fn history(&self) -> &RunHistory {
        &self.history
    }

    /// The imports, aliases and rules of the first client.
    pub fn operations(&self) -> &OperationLog {
        &self.operations
    }

    /// The clients' additions to lists and removals from them.
    pub fn lists(&self) -> &ListLog {
        &self.lists
    }

    /// Sets whether clients start new writes.
    pub fn set_writing(&self, writing: bool) {
        self.writing.store(writing, Ordering::Relaxed);
    }

    /// Adds a subscriber that follows the feed from its beginning, initially from `node`. Network
    /// faults never cut the subscriber off.
    pub fn subscribe(&mut self, node: usize) {
        tracing::info!(target: "sim", node, "a subscriber starts");
        let subscription = self.probe.subscribe(Subscription::default(), node);
        self.subscriptions.push(subscription);
    }

    /// Adds a feed subscriber that also keeps a copy of the resolved table.
    pub fn subscribe_with_copy(&mut self, node: usize) {
        tracing::info!(target: "sim", node, "a subscriber starts, and copies the table");
        let subscription = self.probe.subscribe(Subscription::with_copy(), node);
        self.subscriptions.push(subscription);
    }

    /// The subscribers of the feed, with the records that they received.
    pub fn subscriptions(&self) -> &[Subscription] {
        &self.subscriptions
    }

    /// Has all clients send this access key from now on.
    pub fn set_access_key(&self, key: &str) {
        let mut shared = self
            .access_key
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        *shared = Some(key.to_owned());
    }

    /// The access key of an operator on the node's own machine; `None` before its first start.
    pub fn machine_key(&self, node: usize) -> Option<String> {
        let identity = NodeSecret::load(self.disk(node), DATA_DIR.as_ref()).ok()??;
        Some(AccessToken::Machine(identity.machine_secret()).print())
    }

    /// Sends a request to a node's client port, without waiting for the response.
    pub(crate) fn put(
        &self,
        node: usize,
        request: HttpRequest,
        deadline: Duration,
    ) -> OpenQuestion {
        OpenQuestion(self.probe.put(
            SocketAddr::new(self.address(node), CLIENT_PORT),
            request,
            deadline,
        ))
    }

    /// Sends a request to a node's admin port, without waiting for the response.
    pub(crate) fn put_admin(
        &self,
        node: usize,
        request: HttpRequest,
        deadline: Duration,
    ) -> OpenQuestion {
        OpenQuestion(self.probe.put(
            SocketAddr::new(self.address(node), ADMIN_PORT),
            request,
            deadline,
        ))
    }
}

/// Handle to a request that was sent to a node.
#[derive(Clone, Debug)]
pub(crate) struct OpenQuestion(ProbeAnswer);

impl OpenQuestion {
    /// The response, or `None` while the request is pending.
    pub(crate) fn answer(&self) -> Option<Result<HttpAnswer, NoAnswer>> {
        self.0.answer()
    }
}
