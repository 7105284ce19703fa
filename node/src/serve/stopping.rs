//! The steps between SIGTERM and shutdown: a node leaves the cluster if the roster omits it, and
//! otherwise keeps serving until it is safe to stop.

use super::RunningNode;
use crate::status::StatusReporter;
use ::cluster::control::stopping::{StopObstacle, StopTurn};
use ::cluster::findings::Code;
use futures_util::future::LocalBoxFuture;
use std::sync::Arc;
use std::time::Duration;

/// How often a node that waits to stop polls the other members.
const ASK_EVERY: Duration = Duration::from_millis(500);

impl RunningNode {
    /// Returns once this node should [shut down](RunningNode::shutdown), and calls `on_progress`
    /// regularly until then. A drain has no deadline; any other wait ends after `shutdown_wait_ms`.
    #[inline(never)] // and boxed, for the same reason as `start_in`
    pub fn prepare_to_stop(&mut self, on_progress: fn()) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            self.leave_cluster(on_progress).await;
            if let Some(status) = self.status.upgrade().filter(|_| !self.stop_wait.is_zero()) {
                self.await_turn(status, on_progress).await;
            }
        })
    }

    async fn await_turn(&mut self, status: Arc<StatusReporter>, on_progress: fn()) {
        let deadline = self.state.clock.monotonic() + self.stop_wait;
        let mut turn = StopTurn::Awaited;
        while turn != StopTurn::Taken && !self.is_cluster_ending(&status).await {
            let obstacles = status.stop_verdict().await.obstacles;
            turn = turn.after(status.node.id, &obstacles);
            self.show_turn(turn, &obstacles);
            if obstacles.is_empty() {
                continue;
            }
            if self.state.clock.monotonic() >= deadline {
                tracing::warn!(
                    "shutdown_wait_ms has passed; this node stops although the cluster still \
                     needs it"
                );
                break;
            }
            on_progress();
            tokio::time::sleep(ASK_EVERY).await;
            self.leave_cluster(on_progress).await;
        }
        self.show_turn(StopTurn::Taken, &[]);
    }

    /// Publishes, as a finding that other nodes read, whether this node stops next or is waiting.
    fn show_turn(&self, turn: StopTurn, obstacles: &[StopObstacle]) {
        let reasons: Vec<_> = obstacles.iter().map(ToString::to_string).collect();
        let waits = turn == StopTurn::Awaited;
        let claim = (!waits).then(|| "it is the next node to stop".to_owned());
        let wait = waits.then(|| format!("waiting to stop: {}", reasons.join("; ")));
        self.state.notice(Code::StopsNext, claim);
        self.state.notice(Code::StopWaits, wait);
    }

    /// Whether the whole cluster is switched off or uninstalled, so that no node will come back.
    async fn is_cluster_ending(&self, status: &StatusReporter) -> bool {
        let Some(roster) = &self.roster else {
            return false;
        };
        match roster.is_empty().await {
            Some(is_empty) => is_empty,
            None => status.are_all_asked_to_stop().await,
        }
    }

    /// If the roster leaves this node out, it sends its clients away, and serves the other nodes
    /// until it is drained and removed.
    async fn leave_cluster(&mut self, on_progress: fn()) {
        let Some(roster) = self.roster.clone() else {
            return;
        };
        if roster.is_leaving().await != Some(true) {
            return;
        }
        tracing::info!("the roster does not list this node: the node stops once it is drained");
        self.state.leave_cluster();
        self.give_notice().await;
        self.close_listeners().await;
        roster.until_left(on_progress).await;
    }
}
