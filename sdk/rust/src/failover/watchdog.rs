//! Tells a slow request from a failed node, by probing `/v1/ready` while a response is overdue.
//!
//! A ready node keeps its request, however slow it is. Probes never carry a key.

use super::known_nodes::FailoverTarget;
use crate::NodeClient;
use crate::error::Cause;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// The silence after which a node is probed, and the timeout of the first probe.
pub(crate) const PROBE_WAIT: Duration = Duration::from_secs(2);
/// The number of consecutive unanswered probes that end any wait. Their timeouts double, so that a
/// congested link is not mistaken for a paused node; together they take about a minute.
const UNANSWERED_PROBES_MAX: u32 = 5;

/// A wait for data from one node.
#[derive(Clone, Debug)]
pub(crate) struct NodeWait {
    pub(crate) url: String,
    /// Completes the notice "Waiting for NODE to …".
    pub(crate) awaited: String,
    /// Whether the silence of a ready node is normal, as in an idle feed.
    pub(crate) may_idle: bool,
    /// The nodes that cannot take over, including this one; `None` if no node can.
    pub(crate) tried: Option<Vec<String>>,
}

/// The result of a failed probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum ProbeFailure {
    #[error("the node does not respond")]
    Silent,
    #[error("the node is not ready")]
    NotReady,
}

impl NodeClient {
    /// Runs `step`, reports its delay, and fails if the node should be given up.
    pub(crate) async fn watched<T>(
        &self,
        wait: &NodeWait,
        step: impl Future<Output = Result<T, Cause>>,
    ) -> Result<T, Cause> {
        tokio::select! {
            biased;
            outcome = step => outcome,
            failure = Box::pin(self.until_given_up(wait)) => Err(failure.into()),
        }
    }

    /// Finds a ready node that is not in `tried`. All are probed at once, and the fastest wins.
    pub(super) async fn ready_node(&self, tried: &[String]) -> Option<String> {
        if self.nodes.others(tried).is_empty() {
            self.refresh_members().await;
        }
        let mut probes = JoinSet::new();
        for node in self.nodes.others(tried) {
            let client = self.clone();
            probes.spawn(async move { client.can_take_over(&node).await.then_some(node.url) });
        }
        loop {
            if let Ok(Some(url)) = probes.join_next().await? {
                return Some(url);
            }
        }
    }

    pub(super) async fn probe(&self, url: &str, wait_max: Duration) -> Result<(), ProbeFailure> {
        let request = self.transport.http.get(format!("{url}/v1/ready"));
        match request.timeout(wait_max).send().await {
            // A proxy may refuse or hide the route, which says nothing against the node.
            Ok(response) if !response.status().is_server_error() => Ok(()),
            Err(error) if error.is_timeout() => Err(ProbeFailure::Silent),
            Ok(_) | Err(_) => Err(ProbeFailure::NotReady),
        }
    }

    async fn until_given_up(&self, wait: &NodeWait) -> ProbeFailure {
        let mut unanswered = 0_u32;
        let mut is_overdue = false;
        loop {
            sleep(self.probe_wait).await;
            let patience = self.probe_wait * 2_u32.pow(unanswered);
            let failure = self.probe(&wait.url, patience).await.err();
            let is_silent = failure == Some(ProbeFailure::Silent);
            unanswered = if is_silent { unanswered + 1 } else { 0 };
            if is_overdue || is_silent {
                self.report_delay(wait, failure);
            }
            is_overdue = true;
            let Some(failure) = failure else { continue };
            let has_successor = match &wait.tried {
                Some(tried) => self.ready_node(tried).await.is_some(),
                None => false,
            };
            if has_successor || unanswered == UNANSWERED_PROBES_MAX {
                return failure;
            }
        }
    }

    fn report_delay(&self, wait: &NodeWait, failure: Option<ProbeFailure>) {
        match failure {
            Some(failure) => self.report_wait(&wait.url, format!("{}: {failure}", wait.awaited)),
            None if wait.may_idle => {}
            None => self.report_wait(&wait.url, wait.awaited.clone()),
        }
    }

    /// On the client's network, a member's address may lead elsewhere, so its id is checked.
    async fn can_take_over(&self, node: &FailoverTarget) -> bool {
        (node.node_id.is_none() || self.node_id(&node.url).await == node.node_id)
            && self.probe(&node.url, self.probe_wait).await.is_ok()
    }
}
