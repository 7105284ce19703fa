//! The cluster state that needs consensus and so cannot be stored as claims: members, placement,
//! settings, curators and granted tiers. It is the same on every node.
//!
//! [`ControlState::apply`] is the whole state machine of the control plane. It knows no log, no
//! leader and no time, and never calls the planner: a [`ControlCommand`] brings the planned table.
//! So nodes of two releases that plan differently still agree.
//!
//! The state holds two placement tables: the one in force, and the **goal**, which was planned for
//! the present members and settings. [`steps`] leads from one to the other, a few partitions at a
//! time. So a change of the cluster is a series of small commands, and continues where it stopped
//! if a node dies.
//!
//! Other decisions of operators, such as the keys of clients, are kept in named **entries**. This
//! module does not read their values, so that a new kind of decision needs no new command.
//!
//! Operators also decide which agents are curators and which tiers agents may use. Each ruling is
//! kept with the time from which it counts ([`ControlState::standing`]). A [`RuledSetting`], such
//! as the default lens, is a ruling too, and so is the enrolment of an agent. Rulings are never
//! deleted, so no command and no query may take time in proportion to their number.
//!
//! Invariants:
//!
//! - Applying the same commands to equal states gives equal bytes.
//! - A command is applied completely or not at all.
//! - Epochs only grow, by one.
//! - A cluster's id never changes.
//! - Every owner is a member.
//! - A removed node never becomes a member again.
//! - The active version only grows, and every member has reported that it speaks it.
//! - The standing as of a marked time never changes.

mod ack_policy;
mod authorities;
mod authority_log;
pub mod automatic;
mod command;
mod compat;
mod effects;
mod enrolments;
mod entries;
#[cfg(test)]
pub(crate) mod fixture;
mod forms;
mod high_water;
#[cfg(test)]
mod lifetime_tests;
mod liveness;
mod openness;
mod redundancy;
mod ruled_settings;
mod state;
pub mod steps;
pub mod stopping;
mod transfer;
mod version;
mod voters;

pub use authorities::{AuthorityRuling, EARLY_RULINGS_MAX, RULINGS_MAX, TimedRuling};
pub use authority_log::PastRulings;
pub use command::{ClusterSetting, ControlCommand};
pub use effects::CuratorTenure;
pub use enrolments::{ENROLMENT_ENTRIES, EnrolmentCandidate, Enrolments, KeyFamily};
pub use entries::{ENTRIES_BYTES_MAX, ENTRIES_SINCE, NEW_ENTRIES_BYTES_MAX};
pub use high_water::{HighWater, HighWaters, SealedHighWater};
pub use liveness::{CommitSample, CommitWatch};
pub use openness::{OpennessLease, witness_all_decisions};
pub use redundancy::CopyWait;
pub use ruled_settings::{ChosenSettings, PrefixAppointment, RuledSetting};
pub use state::{CommandHistory, CommandOutcome, CommandRefusal, ControlState};
pub use transfer::{StateTransfer, TransferProgress};
pub use version::{FormatVersion, LIFELONG_SINCE, RULES_SINCE, TYPED_SINCE, VersionRange};
pub use voters::{VOTERS_MAX, voters};

use crate::id::NodeKey;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::num::NonZeroU8;

/// The longest name of a zone, in bytes of UTF-8.
pub const ZONE_BYTES_MAX: usize = 64;

/// A node of the cluster, as the others know it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClusterMember {
    /// The node's public key. It never changes, since the node's id is a prefix of it.
    pub key: NodeKey,
    /// The address for calls from other nodes.
    pub rpc: SocketAddr,
    /// The address for gossip packets.
    pub gossip: SocketAddr,
    /// The address for clients' requests.
    pub api: SocketAddr,
    /// The node's failure domain; see [`crate::placement::StorageNode::zone`]. At most
    /// [`ZONE_BYTES_MAX`] bytes.
    pub zone: String,
    /// The format versions that the node supports.
    pub versions: VersionRange,
}

/// Settings of the whole cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClusterSettings {
    /// How many nodes keep a copy of each record, if there are that many; at most
    /// [`crate::placement::COPIES_MAX`].
    pub replication_factor: NonZeroU8,
}
