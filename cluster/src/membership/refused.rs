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
    /// Of a version that this release does not speak.
    OtherVersion,
    /// It cannot be decrypted: sealed with another cluster key, or changed on the way.
    OtherKey,
    /// Of another founded cluster that has the same key.
    OtherCluster,
    /// It was decrypted, but its content is malformed.
    Malformed,
    /// It came from this node itself.
    Ourselves,
    /// It mentions more nodes than this one keeps.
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
            Self::Full => "that name more nodes than are kept",
        })
    }
}

/// The packets dropped for one reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DroppedPackets {
    /// How many since the node started.
    pub packets: u64,
    /// Where the last one claimed to come from.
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

    /// All of them.
    pub(super) fn all(&self) -> &BTreeMap<DropReason, DroppedPackets> {
        &self.0
    }
}
