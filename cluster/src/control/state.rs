//! The state that every node of a cluster shares, and the one way to change it.

use super::authorities::rulings_max;
use super::authority_log::AuthorityLog;
use super::entries::{ENTRIES_SINCE, Entries};
use super::{
    AuthorityRuling, ChosenSettings, ClusterMember, ClusterSetting, ClusterSettings,
    ControlCommand, CuratorTenure, EARLY_RULINGS_MAX, ENROLMENT_ENTRIES, Enrolments, FormatVersion,
    KeyFamily, LIFELONG_SINCE, PastRulings, RULINGS_MAX, TYPED_SINCE, TimedRuling, ZONE_BYTES_MAX,
    steps,
};
use crate::id::{ClusterId, NodeId, TableEpoch};
use crate::placement::{self, COPIES_MAX, NODES_MAX, PlacementTable, PlanError, homes, plan};
use crate::wire::{self, WireError};
use model::lens::AuthorStanding;
use model::{AgentId, Home, SharedMap, Stamp};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU8;

/// The first byte of an encoded state.
const VERSION: u8 = 1;
/// The first byte of an encoded state that is followed by its named entries.
const VERSION_WITH_ENTRIES: u8 = 2;

/// Members, placement, settings, and rulings on curators and tiers. It is empty before the
/// founding.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControlState {
    founded: Option<FoundedCluster>,
    history: CommandHistory,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct FoundedCluster {
    cluster: ClusterId,
    members: BTreeMap<NodeId, ClusterMember>,
    settings: ClusterSettings,
    table: PlacementTable,
    goal: PlacementTable,
    /// The members and the setting that the goal was planned for.
    planned_for: PlanBasis,
    /// Members that are being drained.
    draining: BTreeSet<NodeId>,
    /// The ids of removed members, which never come back.
    removed: BTreeSet<NodeId>,
    paused: bool,
    /// The active version of the formats.
    active: FormatVersion,
    authorities: AuthorityLog,
    /// Encoded after the other fields; see [`ControlState::encode`].
    #[serde(skip)]
    entries: Entries,
}

/// The inputs of the placement planner, other than the previous plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct PlanBasis {
    /// The nodes that may own partitions, with their zones.
    zones: BTreeMap<NodeId, String>,
    copies: NonZeroU8,
}

/// Counts of the applied commands by outcome, including the founding command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommandHistory {
    /// Number of commands that changed the state.
    pub changed: u64,
    /// Number of commands whose result was already in place.
    pub unchanged: u64,
    /// Number of refused commands.
    pub refused: u64,
}

impl CommandHistory {
    /// Total number of applied commands. Within one cluster, the state with the higher number is
    /// newer.
    pub fn applied(self) -> u64 {
        self.changed
            .saturating_add(self.unchanged)
            .saturating_add(self.refused)
    }
}

/// The outcome of a command. It is the same on every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommandOutcome {
    /// The command was applied, and changed the control state.
    Changed,
    /// The state was like this already: repeating a command is harmless.
    Unchanged,
    /// Nothing changed, and repeating the same command will not help.
    Refused(CommandRefusal),
}

/// Why a control command was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum CommandRefusal {
    /// No cluster has been founded yet.
    #[error("there is no cluster yet")]
    NotFounded,
    /// Other nodes founded a cluster here. Join it.
    #[error("cluster {0} exists already, with other founders")]
    OtherCluster(ClusterId),
    /// The cluster would have no members, or more than [`NODES_MAX`].
    #[error("a cluster has 1 to {NODES_MAX} members, not {0}")]
    Members(usize),
    /// The node's key does not match its id, its zone name is too long, or its version range is
    /// empty. Correct its settings.
    #[error(
        "node {0} has another node's key, a zone longer than {ZONE_BYTES_MAX} bytes, or a reversed \
         range of versions"
    )]
    Member(NodeId),
    /// The node is not a member.
    #[error("node {0} is not a member")]
    Stranger(NodeId),
    /// More copies than a table can hold.
    #[error("{0} copies, but a partition has at most {COPIES_MAX}")]
    Copies(u8),
    /// The table was made from an older one. Plan again from the present one.
    #[error("the placement table has epoch {given}, expected {next}", given = .0.0, next = .1.0)]
    Epoch(TableEpoch, TableEpoch),
    /// An id is never used again. Start the node with an empty data folder: it gets a new one.
    #[error("node {0} was removed from this cluster, and its id cannot be used again")]
    Removed(NodeId),
    /// At least one member must be able to own partitions. Admit another node first.
    #[error("node {0} is the last member that may own partitions")]
    Last(NodeId),
    /// The node has the only complete copy of a partition. Bring the node back, or restore its
    /// records from a backup.
    #[error(
        "node {0} has the only complete copy of one of its partitions; if its disk is lost or \
         reverted, see docs/runbooks/lost-quorum.md"
    )]
    OnlyCopy(NodeId),
    /// Members were drained or removed since the goal was planned, or the goal has partitions in
    /// transit. Plan again.
    #[error("the target placement assigns partitions to nodes that may not own any")]
    Goal,
    /// The node does not support this format version. Run a release on it that does, or found the
    /// cluster with builds that have a version in common.
    #[error("node {0} does not speak version {1}")]
    Mute(NodeId, FormatVersion),
    /// Versions are activated one after the other, and there is no way back. Ask for the next one.
    #[error(
        "version {active} is active; the next is {next}, and there is no way back",
        active = .0,
        next = .1
    )]
    Order(FormatVersion, FormatVersion),
    /// The list of rulings is as long as formats 1 to 3 allow. Activate version 4. Rights can
    /// still be revoked.
    #[error(
        "there are {EARLY_RULINGS_MAX} rulings on curators, tiers and agents, the most that this \
         format version can hold: run `stemedb node activate {LIFELONG_SINCE}`, then try again"
    )]
    EarlyRulings,
    /// Rulings must have increasing times, but the maximum time is already marked, or a new
    /// cluster's initial rulings are out of order.
    #[error("the ruling cannot be given a later time than the previous rulings")]
    Time,
    /// The command needs this format version. Activate it first.
    #[error("this needs format version {0}: run `stemedb node activate {0}`, then try again")]
    Early(FormatVersion),
    /// A concurrent change came first. Read the current state and retry.
    #[error("the command conflicts with a concurrent change")]
    Overtaken,
    /// The named entries would exceed their size limit. Remove those that are no longer needed.
    #[error("the control plane has no room for this entry")]
    Room,
    /// The list of rulings is full, and rulings are never deleted. Rights can still be revoked,
    /// and agents blocked.
    #[error(
        "there are {RULINGS_MAX} rulings on curators, tiers and agents, so no further right can be \
         granted: docs/reference/limits.md"
    )]
    Rulings,
}

impl CommandOutcome {
    /// Encodes the outcome for a response to another node: a version byte, then postcard.
    pub fn encode(&self) -> Vec<u8> {
        wire::encode(VERSION, self)
    }

    /// Decodes an outcome from the bytes that [`CommandOutcome::encode`] wrote.
    ///
    /// # Errors
    ///
    /// [`WireError`] if the bytes are malformed or have an unknown version.
    pub fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        wire::decode(VERSION, bytes)
    }
}

impl ControlState {
    /// The id of the cluster; `None` before the founding.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.founded.as_ref().map(|founded| founded.cluster)
    }

    /// The cluster's members by id; `None` before the founding.
    pub fn members(&self) -> Option<&BTreeMap<NodeId, ClusterMember>> {
        self.founded.as_ref().map(|founded| &founded.members)
    }

    /// The placement table in force; `None` before the founding.
    pub fn table(&self) -> Option<&PlacementTable> {
        self.founded.as_ref().map(|founded| &founded.table)
    }

    /// The settings of the whole cluster; `None` before the founding.
    pub fn settings(&self) -> Option<ClusterSettings> {
        self.founded.as_ref().map(|founded| founded.settings)
    }

    /// How many commands were applied so far, by outcome.
    pub fn history(&self) -> CommandHistory {
        self.history
    }

    /// The target placement table, which has its own sequence of epochs; `None` before the
    /// founding.
    pub fn goal(&self) -> Option<&PlacementTable> {
        self.founded.as_ref().map(|founded| &founded.goal)
    }

    /// The active version of the formats; `None` before the founding.
    pub fn active_version(&self) -> Option<FormatVersion> {
        self.founded.as_ref().map(|founded| founded.active)
    }

    /// The curators, tiers and lens settings that count as of a time. They never change again if
    /// that time is at or before [`ControlState::marked`].
    ///
    /// Cost: constant for a time after the last ruling; otherwise it replays the rulings since a
    /// checkpoint.
    pub fn standing(&self, as_of: Stamp) -> AuthorStanding {
        let effects = self.authorities().map(|log| log.effects(as_of));
        effects.unwrap_or_default().standing()
    }

    /// The rulings that count as of a time. An equal number of rulings means an equal standing.
    pub fn rulings(&self, as_of: Stamp) -> PastRulings<'_> {
        let rulings = self.authorities().map(|log| log.until(as_of));
        rulings.unwrap_or_default()
    }

    /// The time of the last ruling up to `as_of` that may have changed an answer.
    pub fn answers_ruled_at(&self, as_of: Stamp) -> Option<Stamp> {
        self.authorities()?.effects(as_of).changed_at()
    }

    /// The last ruling that decides the same thing as `ruling`, such as one agent's tier.
    pub fn last_ruling_on(&self, ruling: &AuthorityRuling) -> Option<&TimedRuling> {
        self.authorities()?.last_on(ruling)
    }

    /// The total weight of the rulings, and the weight at which no further right is granted.
    pub fn rulings_used(&self) -> Option<(usize, usize)> {
        let founded = self.founded.as_ref()?;
        Some((founded.authorities.weight(), rulings_max(founded.active)))
    }

    /// The settings that operators have chosen by rulings.
    pub fn chosen(&self) -> ChosenSettings {
        let effects = self.authorities().map(|log| log.effects(Stamp::MAX));
        effects.unwrap_or_default().chosen()
    }

    /// The curators who are in office or have retired.
    pub fn tenures(&self) -> SharedMap<AgentId, CuratorTenure> {
        let effects = self.authorities().map(|log| log.effects(Stamp::MAX));
        effects.unwrap_or_default().tenures().clone()
    }

    /// The agents that access keys have enrolled. Before format version 4, this reads all their
    /// entries.
    pub fn enrolments(&self) -> Enrolments {
        match &self.founded {
            Some(it) if it.active >= LIFELONG_SINCE => it.authorities.enrolments().clone(),
            Some(it) => Enrolments::of_entries(&it.entries),
            None => Enrolments::default(),
        }
    }

    pub(super) fn authorities(&self) -> Option<&AuthorityLog> {
        Some(&self.founded.as_ref()?.authorities)
    }

    /// Returns this state with the rulings of `log`, and its own time mark.
    pub(super) fn with_rulings_of(&self, mut log: AuthorityLog) -> Self {
        log.set_mark(self.marked().unwrap_or(Stamp::ZERO));
        let mut state = self.clone();
        if let Some(founded) = &mut state.founded {
            founded.authorities = log;
        }
        state
    }

    /// The last time mark: no later ruling counts at or before it. `None` before the first mark.
    pub fn marked(&self) -> Option<Stamp> {
        self.founded.as_ref()?.authorities.marked()
    }

    /// Looks up `name` in the control plane's key-value pairs; `None` if it is not set.
    pub fn entry(&self, name: &str) -> Option<&[u8]> {
        self.founded.as_ref()?.entries.get(name)
    }

    /// Iterates in name order over the entries whose names start with `beginning`.
    pub fn entries<'a>(&'a self, beginning: &'a str) -> impl Iterator<Item = (&'a str, &'a [u8])> {
        self.founded
            .iter()
            .flat_map(move |founded| founded.entries.beginning(beginning))
    }

    /// The total size of all entries' names and values.
    pub fn entries_bytes(&self) -> usize {
        (self.founded.as_ref()).map_or(0, |founded| founded.entries.bytes())
    }

    /// The members that are being drained.
    pub fn draining(&self) -> impl Iterator<Item = NodeId> {
        self.founded
            .iter()
            .flat_map(|founded| &founded.draining)
            .copied()
    }

    /// Whether this member is draining, and has no partition in either the current table or the
    /// goal.
    pub fn is_spare(&self, node: NodeId) -> bool {
        self.founded
            .as_ref()
            .is_some_and(|founded| founded.draining.contains(&node) && !founded.is_needed(node))
    }

    /// The ids of removed members, which never come back.
    pub fn removed(&self) -> impl Iterator<Item = NodeId> {
        self.founded
            .iter()
            .flat_map(|founded| &founded.removed)
            .copied()
    }

    /// Whether this node was removed from the cluster, which is for ever.
    pub fn was_removed(&self, node: NodeId) -> bool {
        self.founded
            .as_ref()
            .is_some_and(|founded| founded.removed.contains(&node))
    }

    /// Whether rebalancing is paused, so that no further partition starts to move.
    pub fn is_paused(&self) -> bool {
        self.founded.as_ref().is_some_and(|founded| founded.paused)
    }

    /// Returns the next command towards the placement that the settings and members require; `None`
    /// if there is nothing to do now. Only the leader proposes it; the epoch check refuses a stale
    /// proposal from another node.
    ///
    /// The arguments are reports of members that use the present table:
    ///
    /// - `taken`: the partitions in transit in which every owner has all records of every reader;
    /// - `there`: the members that use the present table;
    /// - `empty`: the members in `there` that hold no hint, and no record of a partition that is
    ///   not theirs.
    ///
    /// This runs the placement planner if members or settings have changed.
    ///
    /// # Errors
    ///
    /// [`PlanError`] if no placement can be planned for the members and settings.
    pub fn next(
        &self,
        taken: &BTreeSet<Home>,
        there: &BTreeSet<NodeId>,
        empty: &BTreeSet<NodeId>,
    ) -> Result<Option<ControlCommand>, PlanError> {
        let Some(founded) = &self.founded else {
            return Ok(None);
        };
        if let Some(goal) = founded.next_goal()? {
            return Ok(Some(ControlCommand::SetGoal(goal)));
        }
        if let Ok(Some(table)) =
            steps::next(&founded.table, &founded.goal, taken, there, founded.paused)
        {
            return Ok(Some(ControlCommand::SetTable(table)));
        }
        let mut gone = founded
            .draining
            .iter()
            .filter(|node| empty.contains(node) && !founded.is_needed(**node));
        Ok(gone
            .next()
            .map(|node| ControlCommand::Remove { node: *node }))
    }

    /// The state after a command, with the goal that is planned then. Operators see it as a
    /// preview.
    ///
    /// # Errors
    ///
    /// The [`CommandRefusal`] that the command would get now.
    pub fn what_if(&self, command: &ControlCommand) -> Result<Self, CommandRefusal> {
        let mut then = self.clone();
        if let CommandOutcome::Refused(refusal) = then.apply(command) {
            return Err(refusal);
        }
        then.set_out();
        Ok(then)
    }

    /// Number of partitions that still have to move for the present members and settings, even if
    /// that goal is not planned yet.
    pub fn homes_to_move(&self) -> usize {
        let Some(founded) = &self.founded else {
            return 0;
        };
        let next = founded.next_goal().ok().flatten();
        steps::left(&founded.table, next.as_ref().unwrap_or(&founded.goal))
    }

    /// Whether a command is already carried out, so that applying it again changes nothing.
    pub fn has_done(&self, command: &ControlCommand) -> bool {
        self.changed(command)
            .is_ok_and(|next| Some(&next) == self.founded.as_ref())
    }

    /// Computes and applies the target placement table, unless it is up to date.
    fn set_out(&mut self) {
        let nobody = BTreeSet::new();
        if let Ok(Some(goal @ ControlCommand::SetGoal(_))) =
            self.next(&BTreeSet::new(), &nobody, &nobody)
        {
            self.apply(&goal);
        }
    }

    /// Applies one command. Deterministic, total, and independent of everything but its arguments.
    pub fn apply(&mut self, command: &ControlCommand) -> CommandOutcome {
        let outcome = match self.changed(command) {
            Ok(next) if Some(&next) == self.founded.as_ref() => CommandOutcome::Unchanged,
            Ok(next) => {
                self.founded = Some(next);
                CommandOutcome::Changed
            }
            Err(refusal) => CommandOutcome::Refused(refusal),
        };
        match outcome {
            CommandOutcome::Changed => self.history.changed += 1,
            CommandOutcome::Unchanged => self.history.unchanged += 1,
            CommandOutcome::Refused(_) => self.history.refused += 1,
        }
        outcome
    }

    /// Returns the cluster as it would be after `command`, or the reason to refuse the command.
    fn changed(&self, command: &ControlCommand) -> Result<FoundedCluster, CommandRefusal> {
        if let ControlCommand::Found {
            members,
            settings,
            table,
            rulings,
        } = command
        {
            return self.founding(members, *settings, table, rulings);
        }
        let mut next = self.founded.clone().ok_or(CommandRefusal::NotFounded)?;
        match command {
            ControlCommand::Found { .. } => {}
            ControlCommand::UpdateMember { node, member } => {
                check_member(*node, member)?;
                let known = next
                    .members
                    .get_mut(node)
                    .ok_or(CommandRefusal::Stranger(*node))?;
                if known.key != member.key {
                    return Err(CommandRefusal::Member(*node));
                }
                *known = member.clone();
                next.must_speak(*node, member)?;
            }
            ControlCommand::SetSetting(ClusterSetting::ReplicationFactor(copies)) => {
                next.settings.replication_factor = *copies
            }
            ControlCommand::SetTable(table) => next.set_table(table)?,
            ControlCommand::SetGoal(goal) => next.set_goal(goal)?,
            ControlCommand::Admit { node, member } => next.admit(*node, member)?,
            ControlCommand::Drain { node, leaves } => next.drain(*node, *leaves)?,
            ControlCommand::Remove { node } => next.remove(*node)?,
            ControlCommand::Replace { old, node, member } => {
                next.admit(*node, member)?;
                next.remove(*old)?;
            }
            ControlCommand::Pause(paused) => next.paused = *paused,
            ControlCommand::Activate(version) => next.activate(*version)?,
            ControlCommand::Rule { ruling, asked } => {
                next.must_have(ruling.since())?;
                // This legacy ruling was encoded before the activation, and could be mistaken for a
                // duplicate.
                if next.active >= TYPED_SINCE && ruling.is_reserved() {
                    return Err(CommandRefusal::Overtaken);
                }
                next.authorities.rule(ruling.clone(), *asked, next.active)?;
            }
            ControlCommand::Mark(time) => next.authorities.mark(*time),
            ControlCommand::SetEntry {
                name,
                before,
                value,
            } => {
                next.must_have(ENTRIES_SINCE)?;
                // This enrolment was proposed before the activation that made it a ruling.
                if next.active >= LIFELONG_SINCE && name.starts_with(ENROLMENT_ENTRIES) {
                    return Err(CommandRefusal::Overtaken);
                }
                next.entries
                    .set(name, (before.as_deref(), value.as_deref()))?;
            }
            ControlCommand::Enrol {
                candidates,
                family,
                max,
                asked,
            } => {
                next.must_have(LIFELONG_SINCE)?;
                for candidate in candidates {
                    let enrolments = next.authorities.enrolments();
                    if enrolments.family_of(&candidate.agent) == candidate.before
                        && enrolments.count(*family) < *max
                    {
                        next.enrol(candidate.agent, *family, *asked)?;
                    }
                }
            }
            ControlCommand::Inherit(rulings) => {
                next.must_have(LIFELONG_SINCE)?;
                if next.authorities.marked().is_some() {
                    return Err(CommandRefusal::Time);
                }
                next.authorities.inherit(rulings)?;
                for version in rulings.iter().map(|it| it.ruling.since()) {
                    next.activate(version.max(next.active))?;
                }
            }
        }
        check_settings(next.settings)?;
        Ok(next)
    }

    /// The cluster as the first founder proposed it. Proposing the same list again changes nothing.
    fn founding(
        &self,
        members: &BTreeMap<NodeId, ClusterMember>,
        settings: ClusterSettings,
        table: &PlacementTable,
        rulings: &[TimedRuling],
    ) -> Result<FoundedCluster, CommandRefusal> {
        let cluster = ClusterId::of(members.keys().copied());
        if let Some(founded) = &self.founded {
            return if founded.cluster == cluster {
                Ok(founded.clone())
            } else {
                Err(CommandRefusal::OtherCluster(founded.cluster))
            };
        }
        if table.epoch() != TableEpoch(1) {
            return Err(CommandRefusal::Epoch(table.epoch(), TableEpoch(1)));
        }
        let needed = rulings.iter().map(|ruled| ruled.ruling.since());
        let mut founded = FoundedCluster {
            cluster,
            members: members.clone(),
            settings,
            table: table.clone(),
            goal: table.clone(),
            planned_for: PlanBasis {
                zones: BTreeMap::new(),
                copies: settings.replication_factor,
            },
            draining: BTreeSet::new(),
            removed: BTreeSet::new(),
            paused: false,
            // The oldest version that all founders support, unless the rulings have typed settings.
            // Version 2 rulings do not raise it, because old logs must replay to the same state.
            active: members
                .values()
                .map(|member| member.versions.min)
                .chain(needed.filter(|version| *version >= TYPED_SINCE))
                .max()
                .unwrap_or(FormatVersion(1)),
            authorities: AuthorityLog::default(),
            entries: Entries::default(),
        };
        founded.authorities.inherit(rulings)?;
        founded.planned_for = founded.basis();
        founded.check()?;
        Ok(founded)
    }

    /// Encodes the state for a snapshot: a version byte, then postcard. It takes about 100 bytes
    /// per member, 3 per partition and 40 per ruling. The named entries follow once `ENTRIES_SINCE`
    /// is active.
    pub fn encode(&self) -> Vec<u8> {
        match &self.founded {
            Some(founded) if founded.active >= ENTRIES_SINCE => {
                wire::encode(VERSION_WITH_ENTRIES, &(self, &founded.entries))
            }
            Some(_) | None => wire::encode(VERSION, self),
        }
    }

    /// Decodes the control state from the bytes that [`ControlState::encode`] wrote.
    ///
    /// # Errors
    ///
    /// [`WireError`] if the bytes are malformed, have an unknown version, or describe an invalid
    /// state.
    pub fn decode(bytes: &[u8]) -> Result<Self, WireError> {
        let mut state: Self;
        if bytes.first() == Some(&VERSION_WITH_ENTRIES) {
            let entries: Entries;
            (state, entries) = wire::decode(VERSION_WITH_ENTRIES, bytes)?;
            let founded = state.founded.as_mut().ok_or(WireError::Bytes)?;
            founded.entries = entries;
        } else {
            state = wire::decode(VERSION, bytes)?;
        }
        let is_sound = |founded: &FoundedCluster| founded.check().is_ok() && founded.entries.fit();
        let sound = state.founded.as_ref().is_none_or(is_sound);
        if sound {
            Ok(state)
        } else {
            Err(WireError::Bytes)
        }
    }
}

impl FoundedCluster {
    fn basis(&self) -> PlanBasis {
        let stay = self
            .members
            .iter()
            .filter(|(node, _)| !self.draining.contains(node));
        let zones = stay
            .map(|(node, member)| (*node, member.zone.clone()))
            .collect();
        PlanBasis {
            zones,
            copies: self.settings.replication_factor,
        }
    }

    /// The goal for the present members and settings; `None` if it is planned already.
    ///
    /// A goal may be planned before a node is admitted, and proposed after it. The state then takes
    /// it as planned for the new member, too. So a goal that leaves out a node or a copy is planned
    /// again, and stays if the new plan is the same.
    fn next_goal(&self) -> Result<Option<PlacementTable>, PlanError> {
        let basis = self.basis();
        if basis.zones.is_empty() || (basis == self.planned_for && self.has_all_at_goal(&basis)) {
            return Ok(None);
        }
        let zone = |(id, zone): (&NodeId, &String)| placement::StorageNode {
            id: *id,
            zone: zone.clone(),
        };
        let nodes: Vec<_> = basis.zones.iter().map(zone).collect();
        let goal = plan(Some(&self.goal), &nodes, basis.copies)?;
        let is_the_same = goal.moves_from(&self.goal) == 0 && self.goal.moves_from(&goal) == 0;
        Ok((basis != self.planned_for || !is_the_same).then_some(goal))
    }

    /// Whether the goal gives each node at least one partition, and each partition its full number
    /// of copies.
    fn has_all_at_goal(&self, basis: &PlanBasis) -> bool {
        let copies = usize::from(basis.copies.get()).min(basis.zones.len());
        let owners = self.goal.nodes();
        basis.zones.keys().all(|node| owners.contains(node))
            && homes().all(|home| self.goal.owners(home).len() == copies)
    }

    /// Whether a node holds a partition in the current table, or owns one in the goal.
    fn is_needed(&self, node: NodeId) -> bool {
        homes().any(|home| self.table.holds(node, home) || self.goal.owns(node, home))
    }

    fn set_goal(&mut self, goal: &PlacementTable) -> Result<(), CommandRefusal> {
        let next = TableEpoch(self.goal.epoch().0 + 1);
        let basis = self.basis();
        if *goal == self.goal && basis == self.planned_for {
            return Ok(());
        }
        if goal.epoch() != next {
            return Err(CommandRefusal::Epoch(goal.epoch(), next));
        }
        if !goal.moves().is_empty()
            || goal
                .nodes()
                .iter()
                .any(|node| !basis.zones.contains_key(node))
        {
            return Err(CommandRefusal::Goal);
        }
        (self.goal, self.planned_for) = (goal.clone(), basis);
        Ok(())
    }

    fn admit(&mut self, node: NodeId, member: &ClusterMember) -> Result<(), CommandRefusal> {
        check_member(node, member)?;
        self.must_speak(node, member)?;
        if self.removed.contains(&node) {
            return Err(CommandRefusal::Removed(node));
        }
        self.members.entry(node).or_insert_with(|| member.clone());
        if self.members.len() <= NODES_MAX {
            Ok(())
        } else {
            Err(CommandRefusal::Members(self.members.len()))
        }
    }

    fn drain(&mut self, node: NodeId, leaves: bool) -> Result<(), CommandRefusal> {
        self.must_be_member(node)?;
        if leaves {
            self.draining.insert(node);
        } else {
            self.draining.remove(&node);
        }
        if self.draining.len() < self.members.len() {
            Ok(())
        } else {
            Err(CommandRefusal::Last(node))
        }
    }

    fn remove(&mut self, node: NodeId) -> Result<(), CommandRefusal> {
        if self.removed.contains(&node) {
            return Ok(());
        }
        self.must_be_member(node)?;
        self.table = if self.table.nodes().contains(&node) {
            steps::without(&self.table, node).ok_or(CommandRefusal::OnlyCopy(node))?
        } else {
            self.table.clone()
        };
        self.members.remove(&node);
        self.draining.remove(&node);
        self.remember_removed(node);
        let stay = |home: Home| {
            self.goal
                .owners(home)
                .iter()
                .copied()
                .filter(|owner| *owner != node)
        };
        let owners =
            homes().map(|home| Some(stay(home).collect()).filter(|list: &Vec<_>| !list.is_empty()));
        let owners = homes()
            .zip(owners)
            .map(|(home, list)| list.unwrap_or_else(|| self.table.owners(home).to_vec()));
        self.goal = PlacementTable::new(TableEpoch(self.goal.epoch().0 + 1), owners.collect())
            .or(Err(CommandRefusal::Goal))?;
        if self.draining.len() < self.members.len() {
            Ok(())
        } else {
            Err(CommandRefusal::Last(node))
        }
    }

    fn remember_removed(&mut self, node: NodeId) {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::RejoinWithOldId) {
            return;
        }
        self.removed.insert(node);
    }

    fn activate(&mut self, version: FormatVersion) -> Result<(), CommandRefusal> {
        let next = FormatVersion(self.active.0.saturating_add(1));
        if version == self.active {
            return Ok(());
        }
        if version != next {
            return Err(CommandRefusal::Order(self.active, next));
        }
        self.active = version;
        self.members
            .iter()
            .try_for_each(|(node, member)| self.must_speak(*node, member))?;
        if version < LIFELONG_SINCE {
            return Ok(());
        }
        let enrolled = Enrolments::of_entries(&self.entries);
        self.entries.remove_all(ENROLMENT_ENTRIES);
        let enrolled = enrolled.by_agent().iter();
        let enrolled = enrolled.map(|(agent, id)| AuthorityRuling::Enrol(*agent, KeyFamily(*id)));
        let mut rulings = std::iter::once(AuthorityRuling::Activated(version)).chain(enrolled);
        rulings.try_for_each(|ruling| self.authorities.rule(ruling, Stamp::ZERO, version))
    }

    fn enrol(
        &mut self,
        agent: AgentId,
        family: KeyFamily,
        asked: Stamp,
    ) -> Result<(), CommandRefusal> {
        let rulings = [
            AuthorityRuling::Admit(agent),
            AuthorityRuling::Enrol(agent, family),
        ];
        (rulings.into_iter()).try_for_each(|it| self.authorities.rule(it, asked, self.active))
    }

    fn must_have(&self, version: FormatVersion) -> Result<(), CommandRefusal> {
        if self.active >= version {
            Ok(())
        } else {
            Err(CommandRefusal::Early(version))
        }
    }

    fn must_speak(&self, node: NodeId, member: &ClusterMember) -> Result<(), CommandRefusal> {
        if member.versions.speak(self.active) {
            Ok(())
        } else {
            Err(CommandRefusal::Mute(node, self.active))
        }
    }

    fn must_be_member(&self, node: NodeId) -> Result<(), CommandRefusal> {
        if self.members.contains_key(&node) {
            Ok(())
        } else {
            Err(CommandRefusal::Stranger(node))
        }
    }

    /// Accepts the next table. The present one again changes nothing.
    fn set_table(&mut self, table: &PlacementTable) -> Result<(), CommandRefusal> {
        let next = TableEpoch(self.table.epoch().0 + 1);
        if *table == self.table {
            return Ok(());
        }
        if table.epoch() != next {
            return Err(CommandRefusal::Epoch(table.epoch(), next));
        }
        self.check_owners(table)?;
        self.table = table.clone();
        Ok(())
    }

    fn check(&self) -> Result<(), CommandRefusal> {
        if !(1..=NODES_MAX).contains(&self.members.len()) {
            return Err(CommandRefusal::Members(self.members.len()));
        }
        self.members.iter().try_for_each(|(node, member)| {
            check_member(*node, member)?;
            self.must_speak(*node, member)
        })?;
        check_settings(self.settings)?;
        self.check_owners(&self.goal)?;
        self.check_owners(&self.table)
    }

    fn check_owners(&self, table: &PlacementTable) -> Result<(), CommandRefusal> {
        let stranger = table
            .nodes()
            .into_iter()
            .find(|node| !self.members.contains_key(node));
        stranger.map_or(Ok(()), |node| Err(CommandRefusal::Stranger(node)))
    }
}

fn check_member(node: NodeId, member: &ClusterMember) -> Result<(), CommandRefusal> {
    let sound = member.key.node() == node
        && member.zone.len() <= ZONE_BYTES_MAX
        && member.versions.min <= member.versions.max;
    if sound {
        Ok(())
    } else {
        Err(CommandRefusal::Member(node))
    }
}

fn check_settings(settings: ClusterSettings) -> Result<(), CommandRefusal> {
    let copies = settings.replication_factor.get();
    if copies <= COPIES_MAX {
        Ok(())
    } else {
        Err(CommandRefusal::Copies(copies))
    }
}

#[cfg(test)]
#[path = "tests.rs"]
mod tests;
