//! The commands in the control plane's log. Each is one change to the state.

use super::{AuthorityRuling, ClusterMember, ClusterSettings, FormatVersion, TimedRuling, forms};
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

/// One change to the state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ControlCommand {
    /// Founds a cluster of exactly these members. Each founder may propose it; the first one
    /// applied counts.
    Found {
        /// The founding list.
        members: BTreeMap<NodeId, ClusterMember>,
        /// The settings at the start.
        settings: ClusterSettings,
        /// The first table, of epoch 1.
        table: PlacementTable,
        /// The rulings of the cluster that this one was restored from, or else
        /// [`TimedRuling::founded`].
        rulings: Vec<TimedRuling>,
    },
    /// A member reports its addresses, zone and versions when it starts. This never adds a member.
    UpdateMember {
        /// The member.
        node: NodeId,
        /// Its addresses, zone and versions from now on.
        member: ClusterMember,
    },
    /// Changes a setting. This moves no home: only a new table does.
    SetSetting(ClusterSetting),
    /// Replaces the placement table, if the new one has the next epoch.
    SetTable(PlacementTable),
    /// Replaces the goal, if the new one has the next epoch of goals. This moves no home either:
    /// tables follow, step by step.
    SetGoal(PlacementTable),
    /// Makes a node a member. It owns no home yet.
    Admit {
        /// The node. An id that was removed never comes back.
        node: NodeId,
        /// Its addresses, zone and versions.
        member: ClusterMember,
    },
    /// Starts or stops draining a member: the other nodes take over all its homes.
    Drain {
        /// The member.
        node: NodeId,
        /// Whether to drain it; `false` stops the drain.
        leaves: bool,
    },
    /// Removes a member at once and for ever: a dead one, or one that has been drained.
    Remove {
        /// The member.
        node: NodeId,
    },
    /// Removes a member and admits another one in a single step, so that the new member gets the
    /// homes of the old one.
    Replace {
        /// The member that is removed, for ever.
        old: NodeId,
        /// The node that replaces it.
        node: NodeId,
        /// Its addresses, zone and versions.
        member: ClusterMember,
    },
    /// Pauses or resumes the moves towards the goal. Homes in transit arrive all the same.
    Pause(bool),
    /// Activates a format version. Only the next one can be activated, never an earlier one.
    Activate(FormatVersion),
    /// Adds a ruling on agents, or on a setting.
    Rule {
        /// The decision.
        ruling: AuthorityRuling,
        /// When the operator asked for it. The ruling counts from then or later, never from a time
        /// at or before the last time mark.
        #[serde(with = "forms::stamp")]
        asked: Stamp,
    },
    /// Sets a time mark: no later ruling counts at or before this time. The leader marks the time
    /// that it has closed.
    Mark(#[serde(with = "forms::stamp")] Stamp),
    /// Changes a named entry, see [`super::ENTRIES_SINCE`]. `None` stands for no entry. The
    /// proposer has seen `before`: if another change came first, this one is refused.
    SetEntry {
        /// The name of the entry.
        name: String,
        /// Its present value.
        before: Option<Vec<u8>>,
        /// Its new value.
        value: Option<Vec<u8>>,
    },
}

/// A setting and its new value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClusterSetting {
    /// See [`ClusterSettings::replication_factor`].
    ReplicationFactor(NonZeroU8),
}

impl ControlCommand {
    /// The founding of a cluster of `members`. It plans the first table, and brings no rulings.
    ///
    /// # Errors
    ///
    /// [`PlanError`] if there is no plan for them.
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

    /// Its bytes: a version, then postcard.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(VERSION, self)
    }

    /// The inverse of [`ControlCommand::encode`].
    ///
    /// # Errors
    ///
    /// [`WireError`] for bytes that `encode` of this release cannot have made.
    pub fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        wire::decode(VERSION, bytes)
    }
}
