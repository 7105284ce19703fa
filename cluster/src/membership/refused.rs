//! Packets that were dropped: why, how many, and where the last one came from.
//!
//! The sender's address is the one that the datagram claims, which anybody can forge. It only
//! informs operators.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;

/// Why a packet was dropped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DropReason {
    /// Too short to be a packet.
    NoPacket,
    /// Longer than a packet may be.
    TooLong,
    /// The packet has a version that this release does not support.
    OtherVersion,
    /// The packet cannot be decrypted: it was sealed with another cluster key, or modified in
    /// transit.
    OtherKey,
    /// The packet comes from another cluster that has the same key.
    OtherCluster,
    /// The packet was decrypted, but its content is malformed.
    Malformed,
    /// The packet carries this node's own id as its sender.
    Ourselves,
    /// The packet would raise the number of known nodes above `members_max`.
    Full,
}

impl fmt::Display for DropReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoPacket => "too short to be packets",
            Self::TooLong => "longer than packets may be",
            Self::OtherVersion => "of another version",
            Self::OtherKey => "sealed with another cluster key",
            Self::OtherCluster => "of another cluster with the same key",
            Self::Malformed => "that are malformed",
            Self::Ourselves => "that this node sent itself",
            Self::Full => "that name more nodes than this node can track",
        })
    }
}

/// The packets dropped for one reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DroppedPackets {
    /// Number of packets dropped since the node started.
    pub packets: u64,
    /// The unverified source address of the last dropped packet.
    pub last_from: SocketAddr,
}

/// Counts dropped packets by reason.
#[derive(Debug, Default)]
pub(super) struct DropCounts(BTreeMap<DropReason, DroppedPackets>);

impl DropCounts {
    /// Counts one more dropped packet.
    pub(super) fn count(&mut self, reason: DropReason, from: SocketAddr) {
        let refused = self.0.entry(reason).or_insert(DroppedPackets {
            packets: 0,
            last_from: from,
        });
        refused.packets += 1;
        refused.last_from = from;
    }

    /// The dropped packets, by reason.
    pub(super) fn all(&self) -> &BTreeMap<DropReason, DroppedPackets> {
        &self.0
    }
}
