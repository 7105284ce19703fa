//! Errors of cluster changes and logins.

use super::ReadError;
use api_types::admin::NodeName;

/// Why a change to the cluster failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChangeError {
    /// The joining node is unknown. Start it with `seeds` in this cluster and the cluster's key.
    #[error("node {:016x} is not known", .0.0)]
    UnknownNode(NodeName),
    /// The cluster's state does not allow the change; the text says why and what to do.
    #[error("{0}")]
    Refused(String),
    /// The change could not be completed now, but may still take effect. Retrying is safe.
    #[error(transparent)]
    Read(ReadError),
}

/// Why a login failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LoginError {
    /// The token has expired, or does not come from the issuer for this cluster.
    Refused(&'static str),
    /// The person who tried to log in, named here, has been granted no rights.
    NothingGranted(String),
    /// The issuer's signing keys could not be fetched.
    Unreachable(String),
    /// The access key could not be created.
    Change(ChangeError),
}
