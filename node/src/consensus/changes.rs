//! Plans and executes the cluster changes that operators request.
//!
//! [`cluster::control`] decides what a change means. The leader then carries it out, step by step.

use crate::consensus::ConsensusMember;
use crate::consensus::duties::member;
use ::cluster::NodeId;
use ::cluster::control::{
    ClusterMember, ClusterSetting, CommandOutcome, CommandRefusal, ControlCommand, ControlState,
    FormatVersion, TYPED_SINCE,
};
use ::cluster::placement::PlacementTable;
use ::cluster::timing::{DECISION_KNOWN_DEADLINE, KNOWN_BY_GREETING_DEADLINE};
use api::database::ChangeError;
use api_types::admin::{
    Addresses, Candidate, ChangeReceipt, MembershipChange, NodeName, NodeShare, PendingMoves,
    Speaks,
};
use proto::NodeGreeting;
use std::collections::BTreeSet;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::Duration;

/// Polling interval while waiting for a joining node's greeting.
const LOOK_EVERY: Duration = Duration::from_millis(100);

impl ConsensusMember {
    /// Makes a membership change, or only returns its plan if `plan_only` is set.
    ///
    /// # Errors
    ///
    /// [`ChangeError`] if the change is refused or not committed. Without a leader, it may still be
    /// committed later; retrying is harmless.
    pub(crate) async fn change(
        &self,
        change: MembershipChange,
        plan_only: bool,
    ) -> Result<ChangeReceipt, ChangeError> {
        if !self.has_key
            && matches!(
                change,
                MembershipChange::Join(_) | MembershipChange::Replace { .. }
            )
        {
            let what = "this node is alone: give it a cluster key (`stemedb cluster keygen`, \
                        cluster_key_file) and start it again before others join";
            return Err(ChangeError::Refused(what.to_owned()));
        }
        if let MembershipChange::Replace { old, .. } = change {
            self.must_hide_no_loss(NodeId(old.0))?;
        }
        if let MembershipChange::Drain(node) = change {
            self.must_hide_no_restore_gaps(NodeId(node.0))?;
        }
        let command = self.command(change).await?;
        let mut state = self.node.control_state();
        if let ControlCommand::Activate(version) = command
            && state.active_version() < Some(version)
            && let Some(mute) = self.node.mute(version, &self.node.ask_members().await)
        {
            return Err(ChangeError::Refused(mute));
        }
        let skipped = skipped_activations(&state, &command);
        for before in skipped.into_iter().chain(self.due_before_others(&command)) {
            if !plan_only {
                self.carry_out_in_time(&before)
                    .await
                    .map_err(ChangeError::Read)?;
            }
            state = state.what_if(&before).map_or(state, Arc::new);
        }
        let refuse = |refusal: CommandRefusal| ChangeError::Refused(refusal.to_string());
        let then = state.what_if(&command).map_err(refuse)?;
        let changed = changed(&state, &then, !plan_only);
        if plan_only {
            return Ok(changed);
        }
        match self
            .carry_out_in_time(&command)
            .await
            .map_err(ChangeError::Read)?
        {
            CommandOutcome::Changed | CommandOutcome::Unchanged => {}
            CommandOutcome::Refused(refusal) => return Err(refuse(refusal)),
        }
        // A client that asks this node for progress next must not see the state before the change.
        let mut newest = self.node.control_states();
        let known = newest.wait_for(|state| state.has_done(&command));
        tokio::time::timeout(DECISION_KNOWN_DEADLINE, known)
            .await
            .ok();
        if matches!(command, ControlCommand::Activate(version) if version >= TYPED_SINCE) {
            Box::pin(self.adapt_lens_version()).await?;
            self.node.reach_rulings().await;
        }
        Ok(changed)
    }

    /// Returns the command that raises the replication factor from one to the configured value, if
    /// `command` admits a second node. It must be committed first.
    fn due_before_others(&self, command: &ControlCommand) -> Option<ControlCommand> {
        let wanted = self.node.settings.copies;
        let has_one = self
            .node
            .control_state()
            .settings()
            .is_some_and(|set| set.replication_factor == NonZeroU8::MIN);
        let is_due = matches!(command, ControlCommand::Admit { .. })
            && self.node.is_alone()
            && has_one
            && wanted > NonZeroU8::MIN;
        is_due.then_some(ControlCommand::SetSetting(
            ClusterSetting::ReplicationFactor(wanted),
        ))
    }

    async fn command(&self, change: MembershipChange) -> Result<ControlCommand, ChangeError> {
        let id = |name: NodeName| NodeId(name.0);
        Ok(match change {
            MembershipChange::Join(node) => ControlCommand::Admit {
                node: id(node),
                member: self.joining_member(node).await?,
            },
            MembershipChange::Drain(node) => ControlCommand::Drain {
                node: id(node),
                leaves: true,
            },
            MembershipChange::Keep(node) => ControlCommand::Drain {
                node: id(node),
                leaves: false,
            },
            MembershipChange::Remove(node) => ControlCommand::Remove { node: id(node) },
            MembershipChange::Replace { old, new } => ControlCommand::Replace {
                old: id(old),
                node: id(new),
                member: self.joining_member(new).await?,
            },
            MembershipChange::Pause => ControlCommand::Pause(true),
            MembershipChange::Resume => ControlCommand::Pause(false),
            // A setup script may ask for a version older than the one that the cluster started
            // with.
            MembershipChange::Activate(version) => {
                let active = self.node.control_state().active_version();
                let later = active.filter(|active| (1..active.0).contains(&version));
                ControlCommand::Activate(later.unwrap_or(FormatVersion(version)))
            }
        })
    }

    /// Returns the member entry of a joining node or existing member, waiting briefly for its
    /// greeting.
    async fn joining_member(&self, name: NodeName) -> Result<ClusterMember, ChangeError> {
        let node = NodeId(name.0);
        let looked = || {
            let state = self.node.control_state();
            if state.was_removed(node) {
                return Some(Err(ChangeError::Refused(
                    CommandRefusal::Removed(node).to_string(),
                )));
            }
            let known = state
                .members()
                .and_then(|members| members.get(&node).cloned());
            let waits = || {
                self.node
                    .candidates()
                    .iter()
                    .find(|greeting| greeting.node == name.0)
                    .map(member)
            };
            known.or_else(waits).map(Ok)
        };
        let found_later = async {
            loop {
                if let Some(found) = looked() {
                    return found;
                }
                tokio::time::sleep(LOOK_EVERY).await;
            }
        };
        tokio::time::timeout(KNOWN_BY_GREETING_DEADLINE, found_later)
            .await
            .unwrap_or(Err(ChangeError::UnknownNode(name)))
    }

    /// Reports how many partitions still have to move.
    pub(crate) fn moves(&self) -> PendingMoves {
        let state = self.node.control_state();
        let in_transit = state.table().map_or(0, |table| table.moves().len());
        PendingMoves {
            homes_left: number(state.homes_to_move()),
            homes_in_transit: number(in_transit),
            is_paused: state.is_paused(),
        }
    }

    /// Lists the nodes that are waiting to be admitted.
    pub(crate) fn waiting_nodes(&self) -> Vec<Candidate> {
        let state = self.node.control_state();
        let candidate = |greeting: NodeGreeting| {
            let members = state.members().into_iter().flatten();
            let mut before = members
                .filter(|(_, member)| member.rpc == greeting.rpc || member.api == greeting.clients);
            Candidate {
                node_id: NodeId(greeting.node).to_string(),
                addresses: Addresses {
                    client: Some(greeting.clients.to_string()),
                    rpc: Some(greeting.rpc.to_string()),
                    gossip: Some(greeting.gossip.to_string()),
                },
                zone: Some(greeting.zone).filter(|zone| !zone.is_empty()),
                in_place_of: before.next().map(|(node, _)| node.to_string()),
            }
        };
        self.node.candidates().into_iter().map(candidate).collect()
    }
}

/// Builds a change's receipt, with each node's partition count before and after.
fn changed(now: &ControlState, then: &ControlState, is_made: bool) -> ChangeReceipt {
    let homes = |table: Option<&PlacementTable>, node| {
        number(table.map_or(0, |table| table.homes_of(node).count()))
    };
    let members = |state: &ControlState| {
        state
            .members()
            .into_iter()
            .flatten()
            .map(|(node, _)| *node)
            .collect::<BTreeSet<_>>()
    };
    let speaks = |state: &ControlState, node| {
        let versions = state.members()?.get(&node)?.versions;
        Some(Speaks {
            min: versions.min.0,
            max: versions.max.0,
        })
    };
    let nodes = &members(now) | &members(then);
    let share = |node: NodeId| NodeShare {
        node_id: node.to_string(),
        homes_now: homes(now.table(), node),
        homes_then: homes(then.goal(), node),
        speaks: speaks(then, node).or_else(|| speaks(now, node)),
    };
    ChangeReceipt {
        pin: None,
        pin_incomplete: None,
        is_made,
        homes_to_move: number(then.homes_to_move()),
        active_version: then.active_version().map_or(0, |version| version.0),
        nodes: nodes.into_iter().map(share).collect(),
    }
}

fn number(count: usize) -> u16 {
    u16::try_from(count).unwrap_or(u16::MAX)
}

/// Returns the activations of the versions between the active and the requested one. The control
/// plane advances one version at a time.
fn skipped_activations(state: &ControlState, command: &ControlCommand) -> Vec<ControlCommand> {
    let (Some(active), ControlCommand::Activate(wanted)) = (state.active_version(), command) else {
        return Vec::new();
    };
    (active.0..wanted.0)
        .skip(1)
        .map(FormatVersion)
        .map(ControlCommand::Activate)
        .collect()
}
