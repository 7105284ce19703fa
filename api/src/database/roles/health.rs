//! The role [`DatabaseHealth`].

use crate::database::{DatabaseFuture, HttpObservation, NodeIdentity, ReadError};
use api_types::admin::{
    NodeGauges, NodeJudgement, NodeStatus, ReadinessPart, ReportedFinding, Versions,
};
use std::time::Duration;

/// Reports the state, the metrics and the time of the node.
pub trait DatabaseHealth: Send + Sync {
    /// Returns the node's statistics for operators.
    fn status(&self) -> DatabaseFuture<'_, Result<NodeStatus, ReadError>>;

    /// Whether this node lags behind the others, or it or its zone is cut off from them. Cheap.
    fn may_be_stale(&self) -> bool {
        false
    }

    /// Whether a node has lost records that no other has sent back, and no operator has accepted
    /// that. Cheap.
    fn has_lost_records(&self) -> bool {
        false
    }

    /// Returns the node's id and program version. Cheap, never fails.
    fn identity(&self) -> NodeIdentity;

    /// Returns the format and protocol versions that the node supports, and the active one. Cheap,
    /// never fails.
    fn versions(&self) -> Versions;

    /// Returns the named checks that must pass before the node should get traffic. Cheap.
    fn readiness(&self) -> Vec<ReadinessPart>;

    /// Returns this node's problems, worst first. Cheap.
    fn findings(&self) -> Vec<ReportedFinding>;

    /// Returns the problems of the cluster and its nodes, and which operations still work, without
    /// asking other nodes. Cheap.
    fn judgement(&self) -> NodeJudgement;

    /// All metrics in Prometheus' text format, version 0.0.4.
    fn metrics(&self) -> String;

    /// Returns the few metrics that an overview shows. Cheap.
    fn gauges(&self) -> NodeGauges {
        NodeGauges::default()
    }

    /// Monotonic time since some fixed moment, used to time requests because this crate has no
    /// clock.
    fn monotonic(&self) -> Duration;

    /// The wall clock in milliseconds since the Unix epoch, used to date responses.
    fn wall_ms(&self) -> u64;

    /// Records an HTTP event in the metrics.
    fn observe(&self, observation: HttpObservation<'_>);
}
