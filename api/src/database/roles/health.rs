//! The role [`DatabaseHealth`].

use crate::database::{DatabaseFuture, HttpObservation, NodeIdentity, ReadError};
use api_types::admin::{
    NodeGauges, NodeJudgement, NodeStatus, ReadinessPart, ReportedFinding, Versions,
};
use std::time::Duration;

/// Reports the state, the metrics and the time of the node.
pub trait DatabaseHealth: Send + Sync {
    /// Figures for an operator.
    fn status(&self) -> DatabaseFuture<'_, Result<NodeStatus, ReadError>>;

    /// Whether this node's zone reaches no other one, so that its answers may be stale. Cheap.
    fn is_zone_cut_off(&self) -> bool {
        false
    }

    /// Whether a node has lost records that no other has sent back, and no operator has accepted
    /// that. Cheap.
    fn has_lost_records(&self) -> bool {
        false
    }

    /// Who this node is. Cheap, never fails.
    fn identity(&self) -> NodeIdentity;

    /// Which versions of formats and protocol it speaks, and which one it goes by. Cheap, never
    /// fails.
    fn versions(&self) -> Versions;

    /// Everything that must hold before the node should get traffic, each part by name. Cheap.
    fn readiness(&self) -> Vec<ReadinessPart>;

    /// What is not well with this node, the worst first. Cheap.
    fn findings(&self) -> Vec<ReportedFinding>;

    /// What is not well with the cluster and its nodes, and what works, as far as this node knows.
    /// No other node is asked. Cheap.
    fn judgement(&self) -> NodeJudgement;

    /// All metrics in Prometheus' text format, version 0.0.4.
    fn metrics(&self) -> String;

    /// Those of the metrics that an overview shows. Cheap.
    fn gauges(&self) -> NodeGauges {
        NodeGauges::default()
    }

    /// Monotonic time since some fixed moment: with it requests are timed, since this crate has no
    /// clock.
    fn monotonic(&self) -> Duration;

    /// The wall clock, in milliseconds since the Unix epoch: it dates answers.
    fn wall_ms(&self) -> u64;

    /// Counts something that the HTTP interface saw.
    fn observe(&self, observation: HttpObservation<'_>);
}
