//! Picks a random node for a client to ask, like a load balancer with health checks. A node that
//! failed the client is skipped until it reports that it is ready.
//!
//! The choice depends only on the results of the client's own attempts and health checks.

use super::http::{HttpClient, HttpRequest};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Interval between readiness checks of a node after a request to it failed.
pub const CHECK_EVERY: Duration = Duration::from_millis(500);
/// Timeout of a readiness check.
pub const CHECK_DEADLINE: Duration = Duration::from_millis(250);

/// One client's view of node health: the time of each node's last failure, or `None` if the node is
/// usable. Clones share their state.
#[derive(Clone, Debug)]
pub struct NodeChoice(Arc<Mutex<Vec<Option<Duration>>>>);

impl NodeChoice {
    /// Creates a choice among `nodes` nodes, all considered healthy.
    pub fn among(nodes: usize) -> Self {
        Self(Arc::new(Mutex::new(vec![None; nodes])))
    }

    /// Picks the first healthy node from index `start`, wrapping around. If none is healthy, picks
    /// the node that failed longest ago.
    pub fn from(&self, start: usize) -> usize {
        let failed = self.failed();
        let circle = (0..failed.len()).map(|step| (start + step) % failed.len());
        circle
            .min_by_key(|node| failed.get(*node).copied().flatten())
            .unwrap_or(start)
    }

    /// Marks `node` as healthy if `well`, and otherwise as having failed at `now`.
    pub fn note(&self, node: usize, well: bool, now: Duration) {
        if let Some(failed) = self.failed().get_mut(node) {
            *failed = (!well).then_some(now);
        }
    }

    /// Polls failed nodes, and marks them healthy once they are ready. Never returns.
    pub async fn check(self, http: HttpClient, nodes: Arc<[SocketAddr]>) {
        loop {
            tokio::time::sleep(CHECK_EVERY).await;
            for (node, to) in nodes.iter().enumerate() {
                if self.failed().get(node).copied().flatten().is_some() {
                    let answer = http
                        .ask(*to, HttpRequest::get("/v1/ready"), CHECK_DEADLINE)
                        .await;
                    if answer.is_ok_and(|answer| answer.status == 200) {
                        self.note(node, true, Duration::ZERO);
                    }
                }
            }
        }
    }

    fn failed(&self) -> MutexGuard<'_, Vec<Option<Duration>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[test]
fn a_failed_node_is_avoided_until_it_is_ready_unless_all_nodes_failed() {
    let choice = NodeChoice::among(3);
    let second = Duration::from_secs(1);
    assert_eq!([0, 1, 2].map(|start| choice.from(start)), [0, 1, 2]);
    choice.note(1, false, second);
    assert_eq!([0, 1, 2].map(|start| choice.from(start)), [0, 2, 2]);
    choice.note(2, false, second * 2);
    choice.note(0, false, second * 3);
    assert_eq!([0, 1, 2].map(|start| choice.from(start)), [1, 1, 1]);
    choice.note(2, true, second * 4);
    assert_eq!(choice.from(0), 2);
}
