//! The commands in the control plane's log. Each is one change to the state.

use super::{
    AuthorityRuling, ClusterMember, ClusterSettings, EnrolmentCandidate, FormatVersion, KeyFamily,
    TimedRuling, forms,
};
use crate::id::NodeId;
use crate::placement::{self, PlacementTable, PlanError, plan};
use crate::wire::{self, WireError};
use model::Stamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::num::NonZeroU8;

/// The first byte of an encoded command. Commands are added at the end of the enum and never taken
/// out.
const VERSION: u8 = 1;

/// One change to the control state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlCommand {
    /// Founds a cluster of exactly these members. Each founder may propose it; the first one
    /// applied counts.
    Found {
        /// The founding members.
        members: BTreeMap<NodeId, ClusterMember>,
        /// The initial settings of the new cluster.
        settings: ClusterSettings,
        /// The cluster's first placement table, which has epoch 1.
        table: PlacementTable,
        /// The rulings of the cluster that this one was restored from, or else
        /// [`TimedRuling::founded`].
        rulings: Vec<TimedRuling>,
    },
    /// A member reports its addresses, zone and versions when it starts. This never adds a member.
    UpdateMember {
        /// The member whose addresses, zone and versions are updated.
        node: NodeId,
        /// The member's new addresses, zone and versions.
        member: ClusterMember,
    },
    /// Changes a setting. This moves no partition: only a new placement table does.
    SetSetting(ClusterSetting),
    /// Replaces the placement table, if the new one has the next epoch.
    SetTable(PlacementTable),
    /// Replaces the goal (the target placement), if the new one has the next goal epoch. This moves
    /// no partition: new tables follow step by step.
    SetGoal(PlacementTable),
    /// Makes a node a member. It owns no partition yet.
    Admit {
        /// The node to admit. The id of a removed node is refused.
        node: NodeId,
        /// The new member's addresses, zone and versions.
        member: ClusterMember,
    },
    /// Starts or stops draining a member: the other nodes take over all its partitions.
    Drain {
        /// The member whose drain starts or is cancelled.
        node: NodeId,
        /// `true` starts the drain, `false` cancels it.
        leaves: bool,
    },
    /// Removes a member at once and for ever: a dead one, or one that has been drained.
    Remove {
        /// The member to remove from the cluster.
        node: NodeId,
    },
    /// Removes a member and admits another one in a single step, so that the new member gets the
    /// partitions of the old one.
    Replace {
        /// The member that is removed, for ever.
        old: NodeId,
        /// The node that replaces `old`.
        node: NodeId,
        /// The new member's addresses, zone and versions.
        member: ClusterMember,
    },
    /// Pauses or resumes rebalancing. Partitions already in transit still finish their move.
    Pause(bool),
    /// Activates a format version. Only the next one can be activated, never an earlier one.
    Activate(FormatVersion),
    /// Adds a ruling on agents, or on a setting.
    Rule {
        /// The operator's decision about an agent or a setting.
        ruling: AuthorityRuling,
        /// When the operator asked for it. The ruling counts from then or later, never from a time
        /// at or before the last time mark.
        #[serde(with = "forms::stamp")]
        asked: Stamp,
    },
    /// Sets a time mark: no later ruling counts at or before this time. The leader marks the time
    /// that it has closed.
    Mark(#[serde(with = "forms::stamp")] Stamp),
    /// Changes a named entry by compare-and-swap: the command is refused if the value is no longer
    /// `before`. Needs format version [`super::ENTRIES_SINCE`].
    SetEntry {
        /// The name of the entry.
        name: String,
        /// The expected current value; `None` if the entry should not exist yet.
        before: Option<Vec<u8>>,
        /// The new value; `None` deletes the entry.
        value: Option<Vec<u8>>,
    },
    // Format version 4 added the commands below.
    /// Admits agents and enrols them in a key family, in order, each by compare-and-swap. An agent
    /// is skipped if its family is not the expected one, or `family` has `max` agents.
    Enrol {
        /// The agents to enrol.
        candidates: Vec<EnrolmentCandidate>,
        /// The family of the access key that sends the agents' first records.
        family: KeyFamily,
        /// The most agents that `family` may have.
        max: u32,
        /// When the records arrived; see [`ControlCommand::Rule`].
        #[serde(with = "forms::stamp")]
        asked: Stamp,
    },
    /// Appends rulings of the cluster that this one was restored from, which did not fit in
    /// [`ControlCommand::Found`]. It is refused after the first time mark.
    Inherit(Vec<TimedRuling>),
}

/// A setting and its new value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClusterSetting {
    /// The number of copies of each partition; see [`ClusterSettings::replication_factor`].
    ReplicationFactor(NonZeroU8),
}

impl ControlCommand {
    /// Builds the command that founds a cluster of `members`, with a planned first table and no
    /// rulings.
    ///
    /// # Errors
    ///
    /// [`PlanError`] if no placement can be planned for these members and settings.
    pub fn found(
        members: BTreeMap<NodeId, ClusterMember>,
        settings: ClusterSettings,
    ) -> Result<Self, PlanError> {
        let zone = |(id, member): (&NodeId, &ClusterMember)| placement::StorageNode {
            id: *id,
            zone: member.zone.clone(),
        };
        let nodes: Vec<_> = members.iter().map(zone).collect();
        let table = plan(None, &nodes, settings.replication_factor)?;
        Ok(Self::Found {
            members,
            settings,
            table,
            rulings: Vec::new(),
        })
    }

    /// Encodes the command: a version byte, then postcard.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(VERSION, self)
    }

    /// Decodes a command from the bytes that [`ControlCommand::encode`] wrote.
    ///
    /// # Errors
    ///
    /// [`WireError`] if the bytes are malformed or have an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        wire::decode(VERSION, bytes)
    }
}
