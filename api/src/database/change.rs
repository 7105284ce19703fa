//! Why a change of the cluster, or a login, did not happen.

use super::ReadError;
use api_types::admin::NodeName;

/// Why a change is not made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// The node that is to join has not been heard of. Start it with `seeds` in this cluster and
    /// the cluster's key.
    #[error("node {:016x} is not known", .0.0)]
    UnknownNode(NodeName),
    /// The cluster as it is does not allow it; the text says why and what to do.
    #[error("{0}")]
    Refused(String),
    /// It cannot be made now. It may still be made; asking again is harmless.
    #[error(transparent)]
    Read(ReadError),
}

/// Why somebody did not get a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoginError {
    /// The token is not one of the issuer for this cluster, or has expired.
    Refused(&'static str),
    /// No grant is about this person.
    NothingGranted(String),
    /// The issuer does not say which keys it signs with.
    Unreachable(String),
    /// The key was not made.
    Change(ChangeError),
}
