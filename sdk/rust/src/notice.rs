//! Notices that explain why a call takes long.

use std::fmt;
use std::sync::Arc;

/// A delay or a failover that a client reports while a call is in progress. A notice may recur
/// while its cause lasts.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClientNotice {
    /// The client has waited some seconds for a node.
    Waiting {
        /// The node's URL, or the name of a transient node.
        node: String,
        /// A description of the awaited event, and of the obstacle if that is known.
        awaited: String,
    },
    /// Requests have followed each other for some seconds, though none of them was slow.
    LongSeries {
        /// The node's URL, or the name of a transient node.
        node: String,
        /// The method and path of the latest request.
        request: String,
    },
    /// The client has moved to another node, which gets all further requests.
    FailedOver {
        /// The URL of the node that is now in use.
        node: String,
        /// The failure of the former node, with its URL.
        reason: String,
    },
}

impl fmt::Display for ClientNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Waiting { node, awaited } => write!(f, "Waiting for {node} to {awaited}"),
            Self::LongSeries { node, request } => write!(
                f,
                "Waiting for {node} to answer a series of requests, now {request}"
            ),
            Self::FailedOver { node, reason } => write!(f, "Continuing at {node}: {reason}"),
        }
    }
}

/// A caller's function that receives a client's notices or marks.
#[derive(Clone)]
pub(crate) struct ClientCallback<T>(Arc<dyn Fn(T) + Send + Sync>);

impl<T> ClientCallback<T> {
    pub(crate) fn new(function: impl Fn(T) + Send + Sync + 'static) -> Self {
        Self(Arc::new(function))
    }

    pub(crate) fn call(&self, event: T) {
        (self.0)(event);
    }
}

impl<T> fmt::Debug for ClientCallback<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientCallback")
    }
}
