//! Encodes refusals as gRPC statuses: the structured reason goes in the details, alongside a code
//! and a readable message.

use super::credentials::Credentials;
use super::error::CallError;
use cluster::{NodeId, TableEpoch};
use proto::{CallRefusal, MessageHeader};
use std::time::Duration;
use tonic::{Code, Status};

/// Converts a refusal to a gRPC status whose details carry `header`.
pub(super) fn status(refusal: CallRefusal, header: &MessageHeader) -> Status {
    let (code, text) = match &refusal {
        CallRefusal::StaleEpoch(epoch) => (
            Code::FailedPrecondition,
            format!("stale epoch: the placement table is at epoch {epoch}"),
        ),
        CallRefusal::BehindEpoch(epoch) => (
            Code::FailedPrecondition,
            format!("this node's placement table is still at epoch {epoch}"),
        ),
        CallRefusal::WrongCluster(_) => (
            Code::PermissionDenied,
            "this node is in another cluster, or in none".to_owned(),
        ),
        CallRefusal::WrongKey => {
            let text = "wrong cluster key: the file that cluster_key_file names is not the same \
                        on both nodes";
            (Code::PermissionDenied, text.to_owned())
        }
        CallRefusal::WrongReceiver(node) => (
            Code::FailedPrecondition,
            format!("this is node {}", NodeId(*node)),
        ),
        CallRefusal::WrongProtocol(min, max) => (
            Code::Unimplemented,
            format!(
                "this node accepts versions {min} to {max} of the protocol: run a release that \
                 speaks one of them"
            ),
        ),
        CallRefusal::Overloaded(ms) => (
            Code::ResourceExhausted,
            format!("overloaded: try again in {ms} ms"),
        ),
        CallRefusal::Refused(text) => (Code::FailedPrecondition, text.clone()),
        CallRefusal::Malformed(text) => (Code::InvalidArgument, text.clone()),
    };
    Status::with_details(code, text, refusal.encode(header))
}

/// Converts the status of a failed call to an error. Refusals that are issued after authentication
/// are trusted only if their sender proves that it holds the cluster key.
pub(super) fn error(status: &Status, credentials: &Credentials) -> CallError {
    if status.details().is_empty() {
        return unexplained(status);
    }
    let (header, refusal) = match CallRefusal::decode(status.details()) {
        Ok(refusal) => refusal,
        Err(malformed) => return CallError::Malformed(format!("invalid refusal: {malformed}")),
    };
    match refusal {
        CallRefusal::WrongKey => CallError::WrongKey,
        CallRefusal::WrongProtocol(min, max) => CallError::WrongProtocol { min, max },
        CallRefusal::Malformed(text) => CallError::Malformed(text),
        _ if !credentials.vouches_for(&header) => CallError::WrongKey,
        CallRefusal::StaleEpoch(epoch) => CallError::StaleEpoch {
            theirs: TableEpoch(epoch),
        },
        CallRefusal::BehindEpoch(epoch) => CallError::BehindEpoch {
            theirs: TableEpoch(epoch),
        },
        CallRefusal::WrongCluster(theirs) => CallError::of_cluster(theirs),
        CallRefusal::WrongReceiver(node) => CallError::WrongNode {
            theirs: NodeId(node),
        },
        CallRefusal::Overloaded(ms) => CallError::Overloaded {
            retry_after: Duration::from_millis(ms),
        },
        CallRefusal::Refused(text) => CallError::Refused(text),
    }
}

/// Converts a status without details, which comes from the connection or from gRPC itself, to an
/// error.
fn unexplained(status: &Status) -> CallError {
    let text = || status.message().to_owned();
    match status.code() {
        Code::Unimplemented => CallError::Malformed(format!("no such call: {}", text())),
        Code::OutOfRange | Code::InvalidArgument | Code::DataLoss => CallError::Malformed(text()),
        Code::Ok
        | Code::Cancelled
        | Code::Unknown
        | Code::DeadlineExceeded
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::ResourceExhausted
        | Code::FailedPrecondition
        | Code::Aborted
        | Code::Internal
        | Code::Unavailable
        | Code::Unauthenticated => CallError::Unreachable(text()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::ClusterId;
    use cluster::membership::ClusterKey;

    fn credentials(node: u64, key: u8) -> Credentials {
        Credentials::new(
            NodeId(node),
            &ClusterKey([key; 32]),
            Some(ClusterId([7; 16])),
        )
    }

    #[test]
    fn refusal_arrives_as_the_matching_error() {
        let here = credentials(1, 9);
        let there = credentials(2, 9);
        for (refusal, expected) in [
            (
                CallRefusal::StaleEpoch(4),
                CallError::StaleEpoch {
                    theirs: TableEpoch(4),
                },
            ),
            (
                CallRefusal::BehindEpoch(4),
                CallError::BehindEpoch {
                    theirs: TableEpoch(4),
                },
            ),
            (
                CallRefusal::WrongCluster([3; 16]),
                CallError::WrongCluster {
                    theirs: Some(ClusterId([3; 16])),
                },
            ),
            (
                CallRefusal::WrongCluster([0; 16]),
                CallError::WrongCluster { theirs: None },
            ),
            (CallRefusal::WrongKey, CallError::WrongKey),
            (
                CallRefusal::WrongReceiver(3),
                CallError::WrongNode { theirs: NodeId(3) },
            ),
            (
                CallRefusal::WrongProtocol(1, 2),
                CallError::WrongProtocol { min: 1, max: 2 },
            ),
            (
                CallRefusal::Overloaded(50),
                CallError::Overloaded {
                    retry_after: Duration::from_millis(50),
                },
            ),
            (
                CallRefusal::Refused("no".into()),
                CallError::Refused("no".into()),
            ),
            (
                CallRefusal::Malformed("field".into()),
                CallError::Malformed("field".into()),
            ),
        ] {
            assert_eq!(
                error(&status(refusal, &there.header(Some(here.node()))), &here),
                expected
            );
        }
    }

    #[test]
    fn refusal_from_a_stranger_is_not_believed() {
        let here = credentials(1, 9);
        let stranger = credentials(2, 8);
        let lie = status(
            CallRefusal::StaleEpoch(u64::MAX),
            &stranger.header(Some(here.node())),
        );
        assert_eq!(error(&lie, &here), CallError::WrongKey);
        let blank = status(CallRefusal::WrongKey, &stranger.blank_header());
        assert_eq!(error(&blank, &here), CallError::WrongKey);
        assert!(blank.message().contains("cluster_key_file"));
    }
}
