//! Why a call to another node failed.

use cluster::{ClusterId, NodeId, TableEpoch};
use std::time::Duration;

/// Why a call failed, and what to do next.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The node cannot be reached, or the connection broke. Retry elsewhere; the request may still
    /// have been carried out.
    #[error("cannot be reached: {0}")]
    Unreachable(String),
    /// The call timed out. Retry elsewhere; the request may still have been carried out.
    #[error("no response in time")]
    Deadline,
    /// This node's placement table is older than the receiver's. Fetch the newer one, then send
    /// again.
    #[error("this node's placement table is older than epoch {}", theirs.0)]
    StaleEpoch {
        /// The epoch of the receiver's placement table.
        theirs: TableEpoch,
    },
    /// The receiver's placement table is older than this node's, and it could not fetch the newer
    /// one. Retry elsewhere.
    #[error("the receiver's placement table is still at epoch {}", theirs.0)]
    BehindEpoch {
        /// The epoch of the receiver's placement table.
        theirs: TableEpoch,
    },
    /// The receiver is in another cluster, or in none yet. An address or `cluster.id` is wrong, or
    /// the call came too early.
    #[error(
        "the receiver is in {}",
        theirs.map_or_else(|| "no cluster yet".to_owned(), |id| format!("the cluster {id}"))
    )]
    WrongCluster {
        /// The receiver's cluster; `None` if it has not joined one.
        theirs: Option<ClusterId>,
    },
    /// The receiver holds a different cluster key. The `cluster_key_file` is wrong on one of the
    /// two nodes.
    #[error(
        "the receiver holds another cluster key: compare the files that cluster_key_file names"
    )]
    WrongKey,
    /// Another node listens at the address. Look up the address again.
    #[error("node {theirs} listens at the address, instead of the node that was called")]
    WrongNode {
        /// The node that actually listens at the address.
        theirs: NodeId,
    },
    /// The two nodes have no format and protocol version in common. Upgrade one of them.
    #[error(
        "the receiver accepts versions {min} to {max} of the protocol: run a release that speaks \
         one of them"
    )]
    WrongProtocol {
        /// The oldest version that the receiver accepts.
        min: u32,
        /// The newest version that the receiver accepts.
        max: u32,
    },
    /// The receiver is overloaded and did nothing. Retry later, or elsewhere.
    #[error("overloaded; try again in {} ms", retry_after.as_millis())]
    Overloaded {
        /// How long to wait before retrying.
        retry_after: Duration,
    },
    /// The receiver cannot serve the request in its current state, and did nothing.
    #[error("refused: {0}")]
    Refused(String),
    /// One node sent a message that the other does not understand. This is a bug; do not retry.
    #[error("not understood: {0}")]
    Malformed(String),
}

impl CallError {
    /// Returns the error's name, for use in traces.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Unreachable(_) => "unreachable",
            Self::Deadline => "deadline",
            Self::StaleEpoch { .. } => "stale_epoch",
            Self::BehindEpoch { .. } => "behind_epoch",
            Self::WrongCluster { .. } => "wrong_cluster",
            Self::WrongKey => "wrong_key",
            Self::WrongNode { .. } => "wrong_node",
            Self::WrongProtocol { .. } => "wrong_protocol",
            Self::Overloaded { .. } => "overloaded",
            Self::Refused(_) => "refused",
            Self::Malformed(_) => "malformed",
        }
    }

    /// Creates a `WrongCluster` error from the receiver's cluster id. An all-zero id means no
    /// cluster.
    pub(super) fn of_cluster(theirs: [u8; 16]) -> Self {
        Self::WrongCluster {
            theirs: (theirs != [0; 16]).then_some(ClusterId(theirs)),
        }
    }
}
