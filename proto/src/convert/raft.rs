//! Messages that carry Raft traffic as opaque bytes.

use super::headed;
use crate::field::within;
use crate::limits::RAFT_BYTES_MAX;
use crate::malformed::{FieldFault, MalformedMessage};
use crate::{Bytes, Message, MessageHeader, wire};

/// The kind of a Raft request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RaftKind {
    /// Entries for the log, or a heartbeat.
    Append,
    /// A candidate's request for a vote in a Raft leader election.
    Vote,
    /// A chunk of a Raft snapshot of the control state.
    Snapshot,
    /// Reports the position of the caller's control log. The response is the highest position that
    /// the caller ever reported. Releases that do not know this kind refuse it.
    HighWater,
}

/// A request between Raft peers, carried as opaque bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftRequest {
    /// The kind of request in `payload`.
    pub kind: RaftKind,
    /// The encoded request, at most [`RAFT_BYTES_MAX`] bytes.
    pub payload: Bytes,
}

impl Message for RaftRequest {
    headed!(RaftRequest);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        let kind = match self.kind {
            RaftKind::Append => wire::RaftKind::Append,
            RaftKind::Vote => wire::RaftKind::Vote,
            RaftKind::Snapshot => wire::RaftKind::Snapshot,
            RaftKind::HighWater => wire::RaftKind::HighWater,
        };
        wire::RaftRequest {
            header: header.into_wire(),
            kind: kind.into(),
            payload: self.payload,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.payload.len(), RAFT_BYTES_MAX, "payload")?;
        let kind = match wire::RaftKind::try_from(wire.kind) {
            Ok(wire::RaftKind::Append) => RaftKind::Append,
            Ok(wire::RaftKind::Vote) => RaftKind::Vote,
            Ok(wire::RaftKind::Snapshot) => RaftKind::Snapshot,
            Ok(wire::RaftKind::HighWater) => RaftKind::HighWater,
            Ok(wire::RaftKind::Unspecified) | Err(_) => return Err(FieldFault::Missing.of("kind")),
        };
        Ok(Self {
            kind,
            payload: wire.payload,
        })
    }
}

/// The response to a Raft request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftReply {
    /// The encoded response, at most [`RAFT_BYTES_MAX`] bytes.
    pub payload: Bytes,
}

impl Message for RaftReply {
    headed!(RaftReply);

    fn seal(self, header: &MessageHeader) -> Self::Wire {
        wire::RaftReply {
            header: header.into_wire(),
            payload: self.payload,
        }
    }

    fn open(wire: Self::Wire) -> Result<Self, MalformedMessage> {
        within(wire.payload.len(), RAFT_BYTES_MAX, "payload")?;
        Ok(Self {
            payload: wire.payload,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::RaftKind::{Append, HighWater, Snapshot, Vote};
    use super::*;
    use crate::convert::laws::{self, refusal, sealed};
    use proptest::prelude::*;

    #[test]
    fn the_laws_hold() {
        let kinds = proptest::sample::select(&[Append, Vote, Snapshot, HighWater]);
        let payloads = || laws::payloads(RAFT_BYTES_MAX);
        laws::holds((kinds, payloads()).prop_map(|(kind, payload)| RaftRequest { kind, payload }));
        laws::holds(payloads().prop_map(|payload| RaftReply { payload }));
    }

    #[test]
    fn a_message_of_unknown_kind_or_too_long_is_refused() {
        let request = RaftRequest {
            kind: Vote,
            payload: Bytes::new(),
        };
        for kind in [0, 5, -1] {
            let mut wire = sealed(request.clone());
            wire.kind = kind;
            assert_eq!(refusal::<RaftRequest>(wire), FieldFault::Missing.of("kind"));
        }
        let mut wire = sealed(request);
        wire.payload = vec![0; RAFT_BYTES_MAX + 1].into();
        assert_eq!(
            refusal::<RaftRequest>(wire),
            FieldFault::TooLong(RAFT_BYTES_MAX, RAFT_BYTES_MAX + 1).of("payload")
        );
    }
}
