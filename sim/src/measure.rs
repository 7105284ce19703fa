//! Measures how long the surviving nodes need to notice a fault, by their reports to operators.

use crate::client::{HttpAnswer, HttpRequest, NoAnswer};
use crate::invariants::node_on;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

/// Interval between polls of the surviving nodes.
const ASK_EVERY: Duration = Duration::from_millis(10);
/// Route at which a node reports the leader, without contacting other nodes.
pub(crate) const CLUSTER: &str = "/v1/admin/cluster";
/// Route at which a node reports how many nodes it considers down, without contacting them.
/// `MEMBERS_DOWN` is the prefix of that metric's line.
const METRICS: &str = "/metrics";
const MEMBERS_DOWN: &str = "stemedb_members{state=\"down\"} ";

impl SimRun {
    /// The control plane's leader according to the first running node; `None` if it reports none.
    ///
    /// # Errors
    ///
    /// If [`SimRun::step`] fails.
    pub fn leader(&mut self) -> Result<Option<usize>, RunFailure> {
        let first: Vec<_> = self.cluster.running().into_iter().take(1).collect();
        let answers = self.ask_operators(&first, &HttpRequest::get(CLUSTER))?;
        let leader = answers.first().and_then(leader_in);
        Ok((0..self.cluster.nodes())
            .find(|node| leader.is_some() && Some(self.name(*node)) == leader))
    }

    /// Waits until every running node reports `node` as down and, if `node` was the leader (`led`),
    /// until one reports a new leader. Records the detection and failover times. No other node may
    /// be down.
    ///
    /// # Errors
    ///
    /// [`RunFailure::Stuck`] if the wait exceeds `limit`, or any error of [`SimRun::step`].
    pub fn until_noticed(
        &mut self,
        node: usize,
        led: bool,
        limit: Duration,
    ) -> Result<(), RunFailure> {
        let begun = self.cluster.elapsed();
        let name = self.name(node);
        let mut unaware = self.cluster.running();
        let mut leaderless = led;
        while !unaware.is_empty() || leaderless {
            let survivors = self.cluster.running();
            let metrics = self.ask_operators(&survivors, &HttpRequest::get(METRICS))?;
            let at = self.cluster.elapsed() - begun;
            for (survivor, _) in survivors
                .iter()
                .zip(&metrics)
                .filter(|(_, answer)| knows_of_one_down(answer))
            {
                if unaware.contains(survivor) {
                    unaware.retain(|node| node != survivor);
                    self.figures.detection.push(at);
                }
            }
            if leaderless {
                let answers = self.ask_operators(&survivors, &HttpRequest::get(CLUSTER))?;
                if answers
                    .iter()
                    .filter_map(leader_in)
                    .any(|leader| leader != name)
                {
                    leaderless = false;
                    self.figures.failover.push(self.cluster.elapsed() - begun);
                }
            }
            if at >= limit {
                let what = format!(
                    "nodes {unaware:?} detect that node {node} is down (has a leader: {})",
                    !leaderless
                );
                return Err(RunFailure::Stuck { what, limit });
            }
            self.pass(ASK_EVERY)?;
        }
        Ok(())
    }

    /// Reads a node's id from its disk.
    fn name(&self, node: usize) -> String {
        node_on(self.cluster.disk(node))
            .map(|id| id.to_string())
            .unwrap_or_default()
    }
}

/// The leader that a node names in its answer to [`CLUSTER`].
pub(crate) fn leader_in(answer: &Result<HttpAnswer, NoAnswer>) -> Option<String> {
    Some(
        answer
            .as_ref()
            .ok()?
            .json()
            .get("leader")?
            .as_str()?
            .to_owned(),
    )
}

/// Whether a metrics response reports at least one member as down.
fn knows_of_one_down(answer: &Result<HttpAnswer, NoAnswer>) -> bool {
    let text = answer.as_ref().map(HttpAnswer::text).unwrap_or_default();
    let down = text
        .lines()
        .find_map(|line| line.strip_prefix(MEMBERS_DOWN));
    down.is_some_and(|count| count.trim() != "0")
}
