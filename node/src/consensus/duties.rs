//! Runs Raft on this node, publishes the cluster's decisions, and proposes what is due.
//!
//! The leader proposes the founding, the tables that follow from the settings, and time marks. A
//! member proposes changes of its own addresses.

use crate::consensus::founder::ClusterBelonging;
use crate::consensus::high_water::OlderDiskCopy;
use crate::consensus::log_folder::FOLDER;
use crate::consensus::{ConsensusMember, not_running};
use crate::founding_file::load_rulings;
use crate::membership::readiness::SupersededNode;
use ::cluster::control::{
    ClusterMember, ClusterSettings as Founded, CommandOutcome, ControlCommand, ControlState,
    FormatVersion, HighWater, TimedRuling, VOTERS_MAX, VersionRange,
};
use ::cluster::findings::Code;
use ::cluster::founding::FoundingList;
use ::cluster::timing::{MARK_EVERY, QUIET_COMPARE_EVERY};
use ::cluster::{NodeId, NodeKey};
use futures_util::future::join4;
use host::chain;
use host::lock;
use model::lens::LensSettings;
use node_raft::{ControlPlane, OpenedControlLog, RaftMetrics, RaftSettings};
use node_world::World;
use proto::{CallRefusal, NodeGreeting, RaftKind, RaftReply, RaftRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::num::NonZeroU8;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use storage::control::ControlLogError;

/// How often this node checks whether it has something to propose.
const DUTY_EVERY: Duration = Duration::from_millis(100);
/// How long to wait before the control plane is restarted after a full disk.
const ROOM_EVERY: Duration = Duration::from_secs(5);

/// The error that ended this node's participation in the control plane, temporarily or permanently.
type ControlPlaneEnd = Arc<dyn Error + Send + Sync>;

/// The founders of a cluster, and the rulings of the cluster that it was restored from, if any.
type Founding<'a> = (&'a FoundingList, Option<&'a [TimedRuling]>);

impl ConsensusMember {
    /// Runs this node's part of the control plane until the node stops. It pauses while the disk is
    /// full.
    pub(crate) async fn take_part(
        &self,
        world: &World,
        data_dir: &Path,
        belonging: &ClusterBelonging,
    ) {
        let settings = RaftSettings::in_dir(data_dir.join(FOLDER));
        let rulings = match load_rulings(world.disk.as_ref(), data_dir) {
            Ok(rulings) => rulings,
            Err(error) => return self.node.store.stop_for_good(&error),
        };
        let kept = match self.lacking_mark(world.disk.as_ref(), data_dir) {
            Ok(kept) => kept,
            Err(error) => return self.node.store.stop_for_good(&error),
        };
        let founding = belonging
            .founders()
            .map(|founders| (founders, rulings.as_deref()));
        loop {
            let end = match self.begin_to_take_part(world, &settings, kept).await {
                Ok(control) => {
                    lock(&self.control).replace(control.clone());
                    let end = self.take_part_in(&control, founding).await;
                    lock(&self.control).take();
                    self.node.store.notice(Code::ControlStalled, None);
                    self.node.store.notice(Code::SnapshotArriving, None);
                    control.shutdown().await;
                    end
                }
                Err(end) => end,
            };
            if let Some(older) = causes(end.as_ref()).find_map(|cause| cause.downcast_ref())
                && let Err(error) = self.keep_lacking_mark(world.disk.as_ref(), data_dir, older)
            {
                tracing::error!(
                    error = &error as &dyn Error,
                    "after a restart, this node may not know that its disk is an older copy"
                );
            }
            if is_lost(end.as_ref()) {
                return self.bar(end.as_ref());
            }
            if !is_for_want_of_room(end.as_ref()) {
                return self.node.store.stop_for_good(end.as_ref());
            }
            tracing::warn!(
                "the disk is full: this node takes no part in the control plane until there is \
                 room"
            );
            tokio::time::sleep(ROOM_EVERY).await;
        }
    }

    /// Starts Raft, unless the control log has been rolled back.
    async fn begin_to_take_part(
        &self,
        world: &World,
        settings: &RaftSettings,
        kept: Option<HighWater>,
    ) -> Result<ControlPlane, ControlPlaneEnd> {
        let opened = OpenedControlLog::open(world, settings.clone())
            .await
            .map_err(end)?;
        self.note_undecided_entries(opened.kept());
        self.node.learn(Arc::new(opened.kept().state())); // the members to ask, and their addresses
        self.must_be_newest(opened.kept().high_water(), kept)
            .await
            .map_err(end)?;
        opened
            .start(world, self.node.id, Arc::new(self.node.peers.clone()))
            .await
            .map_err(end)
    }

    /// Runs the Raft duties until Raft fails, or the disk turns out to be rolled back.
    async fn take_part_in(
        &self,
        control: &ControlPlane,
        founding: Option<Founding<'_>>,
    ) -> ControlPlaneEnd {
        if let Some((founders, _)) = founding
            && let Err(error) = control.initialize(&founders.nodes().collect()).await
        {
            tracing::error!(
                error = &error as &dyn Error,
                "control plane could not be initialized"
            );
        }
        let duties = join4(
            self.follow(control),
            self.do_duties(control, founding),
            Box::pin(self.follow_releases()),
            self.watch_leader(control, founding.map(|(founders, _)| founders)),
        );
        tokio::select! {
            biased;
            failure = control.failed() => failure as ControlPlaneEnd,
            older = self.until_older(control) => end(older),
            ((), (), (), ()) = duties => control.failed().await as ControlPlaneEnd,
        }
    }

    /// Excludes this node from its cluster permanently. The process keeps running, so that its
    /// records can be backed up and, once it has been replaced, handed over.
    fn bar(&self, end: &(dyn Error + 'static)) {
        let way_out = if self.has_key {
            format!(
                "start another node with an empty data_dir, and have it take this one's place: \
                 `stemedb node replace {} NEW`",
                self.node.id
            )
        } else {
            "back up this node's records with `stemedb backup`, and create a new node from that \
             with `stemedb restore`"
                .to_owned()
        };
        let why = format!(
            "node {} no longer participates in its cluster: {}; {way_out}",
            self.node.id,
            chain(end)
        );
        tracing::error!("{why}");
        // An older copy of the disk has old records as well. A damaged control log says nothing
        // about the records.
        let serves_others = !causes(end).any(|cause| cause.is::<OlderDiskCopy>());
        self.node.supersede(SupersededNode { why, serves_others });
    }

    /// Publishes every state that the control plane reaches.
    async fn follow(&self, control: &ControlPlane) {
        let mut state = control.state();
        loop {
            let now = Arc::clone(&state.borrow_and_update());
            self.node.learn(now);
            if state.changed().await.is_err() {
                return;
            }
        }
    }

    /// Does the regular duties of this node. It keeps its own addresses up to date. If it leads, it
    /// also founds the cluster, takes the next step that members and settings require, and sets
    /// time marks.
    async fn do_duties(&self, control: &ControlPlane, founding: Option<Founding<'_>>) {
        let mut marked_at = None;
        loop {
            let state = self.node.control_state();
            let raft = control.metrics();
            let sees_quorum = self.sees_quorum(&raft, founding.map(|(founders, _)| founders));
            // A node that waits for a snapshot hears the leader, but none of its decisions.
            if sees_quorum && control.snapshot_received().is_none() {
                self.leader_contact
                    .see_quorum(self.node.now(), raft.is_leader);
            }
            let command = match state.members() {
                None => founding
                    .filter(|_| raft.is_leader)
                    .and_then(|founding| self.founding(founding)),
                Some(members) => {
                    let correction = members
                        .get(&self.node.id)
                        .and_then(|known| self.correction(known));
                    correction.or_else(|| raft.is_leader.then(|| self.next_step(&state)).flatten())
                }
            };
            if let Some(command) = command {
                self.propose(&command).await;
            }
            let mark_every = match self.node.is_quiet() {
                true => QUIET_COMPARE_EVERY,
                false => MARK_EVERY.into(),
            };
            if marked_at.is_none_or(|at| self.node.now() - at >= mark_every)
                && let Some(mark) = self.due_mark(&control.metrics())
            {
                marked_at = Some(self.node.now());
                self.propose(&mark).await;
            }
            tokio::select! {
                biased;
                () = control.leads(), if !raft.is_leader => {}
                () = tokio::time::sleep(DUTY_EVERY) => {}
            }
        }
    }

    /// Whether enough voters are alive to elect a leader, this node included: more than half of
    /// them, and of both sets during a change of voters. Members without a vote do not count: of
    /// two members, one has the vote and leads alone.
    pub(super) fn sees_quorum(&self, raft: &RaftMetrics, founders: Option<&FoundingList>) -> bool {
        let founders = || founders.map(|list| list.nodes().take(VOTERS_MAX).collect());
        let voters = match raft.quorums_of.as_slice() {
            [] => founders().into_iter().collect(),
            voters => voters.to_vec(),
        };
        let view = self.node.view.borrow();
        let is_there = |node: &&NodeId| **node == self.node.id || view.alive.contains_key(node);
        let is_quorum =
            |voters: &BTreeSet<NodeId>| voters.iter().filter(is_there).count() > voters.len() / 2;
        !voters.is_empty() && voters.iter().all(is_quorum)
    }

    /// The founding command, once every founder has sent a greeting.
    fn founding(&self, (list, inherited): Founding<'_>) -> Option<ControlCommand> {
        let greeting = |node| {
            if node == self.node.id {
                Some(self.node.greeting())
            } else {
                self.node.neighbour(node)
            }
        };
        let members = list
            .nodes()
            .map(|node| Some((node, member(&greeting(node)?))));
        let members: BTreeMap<_, _> = members.collect::<Option<_>>()?;
        let format = match self.node.settings.founds_compatible {
            true => self.node.speaks.min,
            false => members.values().map(|member| member.versions.max).min()?,
        };
        // A single node can keep only one copy. Before others join, the configured replication
        // factor takes effect.
        let copies = if members.len() == 1 {
            NonZeroU8::MIN
        } else {
            self.node.settings.copies
        };
        let found = ControlCommand::found(
            members,
            Founded {
                replication_factor: copies,
            },
        );
        let mut found = found
            .inspect_err(|error| {
                tracing::error!(error = error as &dyn Error, "cannot plan a placement table")
            })
            .ok()?;
        if let ControlCommand::Found { rulings, .. } = &mut found {
            let announced = list.nodes().map(|node| Some(greeting(node)?.lens_version));
            let lenses = format.common_lens_version(announced)?;
            match inherited {
                Some(inherited) => rulings.extend_from_slice(inherited),
                None if lenses >= LensSettings::FOUNDED.version => {
                    *rulings = TimedRuling::founded(format, lenses);
                }
                None => {}
            }
            if self.node.settings.founds_with_keys && inherited.is_none() {
                rulings.push(TimedRuling::founded_with_keys());
            }
        }
        Some(found)
    }

    /// Returns the next command that the membership and settings require, if one is due.
    fn next_step(&self, state: &ControlState) -> Option<ControlCommand> {
        let next = state.next(
            &self.progress.taken(state, &self.node.losses()),
            &self.progress.there(state),
            &self.progress.empty(state),
        );
        next.inspect_err(|error| {
            tracing::error!(error = error as &dyn Error, "cannot plan a placement table")
        })
        .ok()
        .flatten()
    }

    /// The command that corrects the cluster's data about this node, if one is due.
    fn correction(&self, known: &ClusterMember) -> Option<ControlCommand> {
        let now = member(&self.node.greeting());
        (now != *known && self.node.may_move_from(known.rpc)).then_some(
            ControlCommand::UpdateMember {
                node: self.node.id,
                member: now,
            },
        )
    }

    /// Proposes a command and only logs failures, since the duty loop proposes it again.
    async fn propose(&self, command: &ControlCommand) {
        match self.carry_out(command).await {
            Ok(CommandOutcome::Changed | CommandOutcome::Unchanged) => {}
            Ok(CommandOutcome::Refused(why)) => {
                tracing::debug!(%why, "a command to the control plane was refused")
            }
            Err(why) => tracing::debug!(why, "a command to the control plane failed"),
        }
    }

    /// Passes another node's message to Raft.
    pub(crate) async fn raft_here(
        &self,
        from: NodeId,
        request: RaftRequest,
    ) -> Result<RaftReply, CallRefusal> {
        if request.kind == RaftKind::HighWater {
            return self.keep_high_water(from, &request.payload);
        }
        let control = self.control().ok_or_else(not_running)?;
        let is_of_a_leader = matches!(request.kind, RaftKind::Append | RaftKind::Snapshot);
        let answer = control.handle_raft(request.kind, &request.payload).await;
        if is_of_a_leader && answer.is_ok() {
            self.leader_contact.hear_leader(self.node.now());
        }
        let payload = answer
            .map_err(|error| CallRefusal::Refused(error.to_string()))?
            .into();
        Ok(RaftReply { payload })
    }
}

fn end(error: impl Error + Send + Sync + 'static) -> ControlPlaneEnd {
    Arc::new(error)
}

/// Whether the control plane stopped, or did not start, because the disk is full.
fn is_for_want_of_room(end: &(dyn Error + 'static)) -> bool {
    causes(end).any(|cause| matches!(cause.downcast_ref(), Some(ControlLogError::DiskFull(_))))
}

/// Whether the node may have forgotten a vote or a decision, so that it must never take part again.
fn is_lost(end: &(dyn Error + 'static)) -> bool {
    let is_damaged = |cause: &(dyn Error + 'static)| {
        matches!(
            cause.downcast_ref(),
            Some(ControlLogError::Damaged { .. } | ControlLogError::Missing(_))
        )
    };
    causes(end).any(|cause| cause.is::<OlderDiskCopy>() || is_damaged(cause))
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |cause| (*cause).source())
}

/// Converts a greeting to the entry of a member.
pub(crate) fn member(greeting: &NodeGreeting) -> ClusterMember {
    let version = |number| FormatVersion(u16::try_from(number).unwrap_or(u16::MAX));
    ClusterMember {
        key: NodeKey(greeting.key),
        rpc: greeting.rpc,
        gossip: greeting.gossip,
        api: greeting.clients,
        zone: greeting.zone.clone(),
        versions: VersionRange {
            min: version(greeting.protocol_min),
            max: version(greeting.protocol_max),
        },
    }
}
