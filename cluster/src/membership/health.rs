//! The health of this node, so that a node in trouble doubts itself before it suspects others.
//!
//! It never judges another node. Source: Dadgar, Phillips and Currey, *Lifeguard: Local Health
//! Awareness for More Accurate Failure Detection*, 2018. Lifeguard asks the helpers of an indirect
//! probe for a negative acknowledgement. Here each helper gets a greeting beside the request, and
//! any packet from it counts. A probe that failed while a helper was heard says nothing against
//! this node; one that failed while no helper was heard does.

use crate::NodeId;

/// The health score of this node; 0 is healthy.
#[derive(Debug)]
pub(super) struct LocalHealth {
    score: u8,
    score_max: u8,
    /// The node that is being probed.
    probed: Option<NodeId>,
    /// Whether the probe was repeated indirectly, through other nodes.
    helped: bool,
    /// Whether any other node was heard during the probe.
    others_received: bool,
}

impl LocalHealth {
    /// Starts with a score of 0 (healthy), which can rise to `score_max`.
    pub(super) fn new(score_max: u8) -> Self {
        Self {
            score: 0,
            score_max,
            probed: None,
            helped: false,
            others_received: false,
        }
    }

    /// This node's health score, from 0 (healthy) to `score_max` (worst).
    pub(super) fn score(&self) -> u8 {
        self.score
    }

    /// The factor by which a suspected node gets more time to answer. One bad sign alone changes
    /// nothing, since a single lost packet can cause it.
    pub(super) fn timeout_factor(&self) -> u64 {
        u64::from(self.score.max(1))
    }

    /// Notes that this node stalled. That counts twice, since packet loss cannot explain it.
    pub(super) fn stood_still(&mut self) {
        self.worsen(2);
    }

    /// Notes that this node had to refute a suspicion.
    pub(super) fn was_suspected(&mut self) {
        self.worsen(1);
    }

    fn worsen(&mut self, by: u8) {
        self.score = self.score.saturating_add(by).min(self.score_max);
    }

    /// Notes that the probe is being repeated indirectly, through other nodes.
    pub(super) fn goes_round(&mut self) {
        self.helped = true;
    }

    /// Notes that a packet from `node` arrived.
    pub(super) fn received(&mut self, node: NodeId) {
        self.others_received |= self.probed != Some(node);
    }

    /// Scores the probe that has just ended, and starts tracking the probe of `next`.
    pub(super) fn probed(&mut self, failed: bool, next: NodeId) {
        if !failed {
            self.score = self.score.saturating_sub(1);
        } else if self.helped && !self.others_received {
            self.worsen(1);
        }
        *self = Self {
            probed: Some(next),
            helped: false,
            others_received: false,
            ..*self
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROBED: NodeId = NodeId(2);
    const HELPER: NodeId = NodeId(3);

    fn failed_probe(health: &mut LocalHealth, helper_replied: bool) {
        health.probed(false, PROBED);
        health.goes_round();
        health.received(PROBED);
        if helper_replied {
            health.received(HELPER);
        }
        health.probed(true, HELPER);
    }

    #[test]
    fn a_probe_that_failed_while_a_helper_replied_says_nothing_against_this_node() {
        let mut health = LocalHealth::new(2);
        failed_probe(&mut health, true);
        assert_eq!(health.score(), 0);
    }

    #[test]
    fn probes_that_fail_in_silence_worsen_the_score_up_to_the_limit() {
        let mut health = LocalHealth::new(2);
        for expected in [1, 2, 2] {
            health.goes_round();
            health.probed(true, PROBED);
            assert_eq!(health.score(), expected);
        }
    }

    #[test]
    fn a_successful_probe_makes_up_for_a_failed_one() {
        let mut health = LocalHealth::new(2);
        failed_probe(&mut health, false);
        health.probed(false, PROBED);
        assert_eq!(health.score(), 0);
    }

    #[test]
    fn a_failed_probe_without_helpers_does_not_count() {
        let mut health = LocalHealth::new(2);
        health.probed(true, PROBED);
        assert_eq!(health.score(), 0);
    }
}
