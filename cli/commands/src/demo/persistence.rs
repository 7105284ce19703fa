//! The retry policy of the demo's writers: a timeout per attempt, and three retries, each on the
//! next node.
//!
//! It does no I/O and never sleeps: the caller passes in functions for both.

use std::time::Duration;
use stemedb_client::retry::{Attempt, RetryPolicy};

/// Timeout of one write attempt.
pub const ATTEMPT_MAX: Duration = Duration::from_millis(250);
const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: 4,
    wait_min: Duration::from_millis(100),
    wait_max: Duration::from_millis(400),
};

/// A client that keeps using one node, and fails over to the next when a write fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailoverClient {
    node: usize,
    nodes: usize,
}

impl FailoverClient {
    /// Creates a client for `nodes` nodes (at least one), starting at the zero-based index `first`.
    pub fn new(first: usize, nodes: usize) -> Self {
        Self {
            node: first % nodes.max(1),
            nodes: nodes.max(1),
        }
    }

    /// Calls `attempt` with one node after another until it succeeds. `None` if all attempts fail,
    /// or `wait` returns false.
    pub fn write<T>(
        &mut self,
        mut attempt: impl FnMut(usize) -> Option<T>,
        wait: impl FnMut(Duration) -> bool,
    ) -> Option<T> {
        RETRIES.run(wait, || match attempt(self.node) {
            None => {
                self.node = (self.node + 1) % self.nodes;
                Attempt::failed(None, None)
            }
            done => Attempt::Final(done),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a write to which only the nodes in `alive` respond. Returns the nodes tried, the
    /// waits, and whether it succeeded.
    fn tried(client: &mut FailoverClient, alive: &[usize]) -> (Vec<usize>, Vec<u128>, bool) {
        let mut nodes = Vec::new();
        let mut waits = Vec::new();
        let attempt = |node| {
            nodes.push(node);
            alive.contains(&node).then_some(())
        };
        let wait = |time: Duration| {
            waits.push(time.as_millis());
            true
        };
        let done = client.write(attempt, wait).is_some();
        (nodes, waits, done)
    }

    #[test]
    fn each_attempt_is_on_another_node_after_a_longer_wait() {
        let mut client = FailoverClient::new(1, 3);
        assert_eq!(
            tried(&mut client, &[]),
            (vec![1, 2, 0, 1], vec![100, 200, 400], false)
        );
    }

    #[test]
    fn a_client_stays_with_the_node_that_answered() {
        let mut client = FailoverClient::new(2, 3);
        assert_eq!(tried(&mut client, &[0, 1]), (vec![2, 0], vec![100], true));
        assert_eq!(tried(&mut client, &[0, 1]), (vec![0], vec![], true));
    }

    #[test]
    fn a_stop_request_ends_the_retries() {
        let mut attempts = 0;
        let attempt = |_| {
            attempts += 1;
            None::<()>
        };
        assert_eq!(FailoverClient::new(0, 3).write(attempt, |_| false), None);
        assert_eq!(attempts, 1);
    }
}
