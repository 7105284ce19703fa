//! Sends a request to one node after another, until one of them answers.
//!
//! Each node gets a request at most once, and the node that answers gets the next request too. A
//! key goes only to nodes that the user named, and to members that their cluster named.

mod known_nodes;
mod members;
mod series;
#[cfg(test)]
mod tests;
mod watchdog;

pub(crate) use known_nodes::KnownNodes;
pub(crate) use series::RequestSeries;
pub(crate) use watchdog::{NodeWait, PROBE_WAIT};

use crate::error::Cause;
use crate::marks::marks_of;
use crate::request::{NodeRequest, RequestRouting};
use crate::transport::{unreached, within};
use crate::{AnswerMark, ClientError, ClientNotice, NodeClient, NodeReply};
use reqwest::Response;
use reqwest::header::RETRY_AFTER;
use std::time::Duration;

/// A response, with the node that sent it.
pub(crate) struct NodeResponse {
    pub(crate) url: String,
    pub(crate) reply: NodeReply,
    /// The response to a successful streamed request. `reply` then has no body.
    pub(crate) unread: Option<Response>,
    marks: Vec<AnswerMark>,
}

type NodeOutcome = Result<NodeResponse, ClientError>;

impl NodeClient {
    /// Sends a request with failover, and reports the marks of the response.
    pub(crate) fn send(&self, request: &NodeRequest) -> NodeOutcome {
        if self.transient.as_ref().is_some_and(|it| !it.is_running()) {
            return Err(self.no_answer(self.address(), "the node has stopped"));
        }
        let runtime = self.transport.runtime;
        if self.admin.is_some() && self.nodes.count_request() {
            let client = self.clone();
            runtime.spawn(async move { client.refresh_members().await });
        }
        let routing = request.routing();
        if routing == RequestRouting::AtMostOnce {
            self.leave_unless_ready();
        }
        let response = runtime.block_on(self.in_series(request, async {
            match routing {
                RequestRouting::FirstNode => self.ask(self.address(), request, None).await,
                RequestRouting::Repeatable => self.ask_each(request, true).await,
                RequestRouting::AtMostOnce => self.ask_each(request, false).await,
            }
        }))?;
        for mark in &response.marks {
            self.on_mark.call(*mark);
        }
        Ok(response)
    }

    /// Moves from the node at `url` to a ready one. Returns false if there is none.
    pub(crate) fn leave(&self, url: &str, reason: String) -> bool {
        let tried = [url.to_owned()];
        let next = self.transport.runtime.block_on(self.ready_node(&tried));
        next.map(|next| self.switch_to(next, reason)).is_some()
    }

    fn leave_unless_ready(&self) {
        let url = self.nodes.current();
        if self.nodes.others(std::slice::from_ref(&url)).is_empty() {
            return;
        }
        let probe = self.probe(&url, self.probe_wait);
        if let Err(failure) = self.transport.runtime.block_on(probe) {
            self.leave(&url, format!("{url}: {failure}"));
        }
    }

    fn switch_to(&self, node: String, reason: String) {
        if self.nodes.switch_to(&node) {
            (self.on_notice).call(ClientNotice::FailedOver { node, reason });
        }
    }

    async fn ask_each(&self, request: &NodeRequest, may_repeat: bool) -> NodeOutcome {
        let mut url = self.nodes.current();
        let mut tried = Vec::new();
        let mut reasons = Vec::new();
        let mut live_outcome = None;
        loop {
            tried.push(url.clone());
            let outcome = self
                .ask(&url, request, may_repeat.then(|| tried.clone()))
                .await;
            let Some(reason) = node_failure(&url, &outcome) else {
                if !reasons.is_empty() {
                    self.switch_to(url, reasons.join("; "));
                }
                return outcome;
            };
            if !may_repeat && !outcome.as_ref().is_err_and(ClientError::is_unsent) {
                return outcome;
            }
            reasons.push(reason);
            let next = self.next_node(&tried).await;
            if next.is_none() && tried.len() == 1 {
                return outcome;
            }
            // A live node's reason says more than the silence of a dead one.
            if outcome.is_ok() {
                live_outcome = Some(outcome);
            }
            let Some(next) = next else {
                let all_failed = || Err(self.no_answer(&tried.join(", "), &reasons.join("; ")));
                return live_outcome.unwrap_or_else(all_failed);
            };
            url = next;
        }
    }

    /// Prefers a ready node. A named node is asked even if it is not ready, since it may still
    /// serve the request.
    async fn next_node(&self, tried: &[String]) -> Option<String> {
        let named = self.nodes.named().iter().find(|url| !tried.contains(url));
        self.ready_node(tried).await.or_else(|| named.cloned())
    }

    /// Sends a request to one node. With `tried`, the node may be given up for one outside it.
    async fn ask(
        &self,
        url: &str,
        request: &NodeRequest,
        tried: Option<Vec<String>>,
    ) -> NodeOutcome {
        let wait = NodeWait {
            url: url.to_owned(),
            awaited: format!("answer {}", request.name()),
            may_idle: false,
            tried,
        };
        let response = self.watched(&wait, self.fetch(url, request)).await;
        let response = response.map_err(|cause| unreached(self.name_of(url), cause))?;
        if response.reply.status == 401 && self.key.is_some() && self.key_for(url).is_none() {
            return Err(self.no_answer(url, "the key of another node's machine is not valid there"));
        }
        Ok(response)
    }

    async fn fetch(&self, url: &str, request: &NodeRequest) -> Result<NodeResponse, Cause> {
        let mut response = within(request.wait_max, self.addressed(url, request).send()).await?;
        let headers = std::mem::take(response.headers_mut());
        let retry_after = headers.get(RETRY_AFTER);
        let seconds = retry_after.and_then(|value| value.to_str().ok()?.parse().ok());
        let mut reply = NodeReply {
            status: response.status().as_u16(),
            retry_after: seconds.map(Duration::from_secs),
            body: Vec::new(),
        };
        let unread = if request.is_streamed && reply.is_success() {
            Some(response)
        } else {
            reply.body = self.transport.read(response).await?;
            None
        };
        Ok(NodeResponse {
            url: url.to_owned(),
            marks: marks_of(&headers, &reply, self.must_be_current(request)),
            reply,
            unread,
        })
    }

    fn no_answer(&self, url: &str, why: &str) -> ClientError {
        ClientError::NoAnswer {
            url: self.name_of(url).to_owned(),
            source: why.into(),
        }
    }
}

/// Describes a failure of the node at `url`; `None` if another node would give the same outcome.
fn node_failure(url: &str, outcome: &NodeOutcome) -> Option<String> {
    match outcome {
        Ok(NodeResponse { reply, .. }) => {
            matches!(reply.status, 502..=504).then(|| format!("{url}: {}", reply.refusal()))
        }
        Err(ClientError::MalformedRequest(_) | ClientError::MalformedUrl { .. }) => None,
        Err(error) => Some(error.with_cause()),
    }
}
