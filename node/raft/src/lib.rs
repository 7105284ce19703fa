//! The control plane of a node: [`ControlState`], replicated with openraft 0.9. Only this crate
//! uses openraft.
//!
//! [`cluster::control`] decides what a command means. Clients never wait for the control plane:
//! without a leader, reads and writes go on with the last state that each node knew.
//!
//! - **Elections** are disabled until [`ControlPlane::allow_elections`] reports that this node can
//!   reach a quorum but not its leader. openraft 0.9 has no pre-vote, so an isolated or paused node
//!   would keep standing for election, and its high term would depose a healthy leader. An outage
//!   too short for membership to notice still costs one such election: about half a second without
//!   a leader.
//! - **Timeouts are the same on every node**, whatever its disk. A leader's heartbeats continue
//!   during a slow sync or a long transfer, and calls wait for the peer's syncs.
//! - **A leader is identified by its vote**, the pair of term and node. openraft draws the election
//!   timeout once per process. Two nodes that drew nearly the same one would split the votes for
//!   ever. So within a term, a candidate with a higher id may still win after another one has. At
//!   most one node leads under one vote, and a later vote outranks an earlier one.
//! - **A former leader** may believe for a moment that it still leads. [`ControlPlane::state`] is
//!   only what this node knows.
//! - **Voters** are initially the first five nodes of the founding list, and later the nodes that
//!   [`cluster::control::voters`] selects. The other members are learners, and removed nodes
//!   receive no more entries.
//!
//! Large futures are boxed: the body of an `async fn` is compiled into each crate that awaits it.

mod activity;
mod catch_up;
mod failure;
mod heartbeats;
mod kept;
mod machine;
mod network;
mod runtime;
mod snapshot_sender;
mod snapshots;
#[expect(clippy::result_large_err, reason = "the error is openraft's")]
mod store;
mod types;
mod wire;

#[cfg(test)]
mod tests;
mod voters;

pub use failure::ControlFailure;
pub use kept::{KeptControlLog, KeptEntry, Leadership};
pub use network::{RaftAnswer, RaftPeers};
pub use types::{COMMAND_BYTES_MAX, RaftSettings};
pub use wire::WireError;

use activity::SharedActivity;
use catch_up::CatchUpProgress;
use cluster::NodeId;
use cluster::control::{CommandOutcome, ControlCommand, ControlState, HighWater, VOTERS_MAX};
use cluster::timing::VoterActivity;
use failure::FirstFailure;
use futures_util::future::BoxFuture;
use host::lock;
use machine::ControlStateMachine;
use network::RaftChannels;
use node_world::{BrokenWork, World};
use openraft::ServerState;
use openraft::error::{ClientWriteError, Fatal, InitializeError, RaftError};
use proto::RaftKind;
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::control::{ControlLog, ControlLogError};
use store::{ControlStore, SnapshotKeeper};
use tokio::sync::watch;
use tokio::time::timeout;
use types::Raft;
use wire::{decode, encode};

/// The open control log of a node that takes no part in Raft yet.
#[derive(Debug)]
pub struct OpenedControlLog {
    settings: RaftSettings,
    store: ControlStore,
    snapshots: SnapshotKeeper,
    released: watch::Sender<()>,
    failures: FirstFailure,
    kept: KeptControlLog,
}

/// The control plane of this node. Clones share it.
#[derive(Clone)]
pub struct ControlPlane {
    id: NodeId,
    raft: Raft,
    /// The log store; `None` after shutdown.
    store: Arc<Mutex<Option<ControlStore>>>,
    state: watch::Receiver<Arc<ControlState>>,
    failures: FirstFailure,
    released: Arc<watch::Sender<()>>,
    activity: SharedActivity,
    catch_up: Arc<CatchUpProgress>,
    /// Ends the calls to other nodes at shutdown: they may be waiting for a hung disk.
    stop: watch::Sender<bool>,
}

/// How long shutdown waits for in-flight calls from other nodes.
const STOP_DEADLINE: Duration = Duration::from_secs(5);

impl std::fmt::Debug for ControlPlane {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Control")
            .field("id", &self.id)
            .field("metrics", &self.metrics())
            .finish()
    }
}

/// Why the control plane failed to start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The settings contradict each other. Correct them.
    #[error("the settings of the control plane contradict each other")]
    Settings(#[source] Box<openraft::ConfigError>),
    /// The control log cannot be opened; [`ControlLogError`] says what to do.
    #[error("the control log cannot be opened")]
    Log(#[from] ControlLogError),
    /// Opening the log panicked. Stop the node.
    #[error("opening the control log panicked")]
    Broken(#[from] BrokenWork),
    /// The control log cannot be read; [`ControlFailure`] says what to do.
    #[error("the control log cannot be read")]
    Failed(#[source] Arc<ControlFailure>),
}

/// Why proposing a command failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This node is not the leader, and the command was not applied. Send it to the given leader,
    /// or retry later if none is known.
    #[error(
        "this node is not the leader: {}",
        .0.map_or_else(|| "no leader is known".to_owned(), |leader| format!("ask node {leader}"))
    )]
    NotLeader(Option<NodeId>),
    /// The command exceeds [`COMMAND_BYTES_MAX`] and was not applied. Reject the request.
    #[error("the command has {0} bytes, but the limit is {COMMAND_BYTES_MAX}")]
    TooLarge(usize),
    /// No quorum agreed before the timeout. The command may still be applied; retrying is safe.
    #[error("no quorum in time: the command may still be carried out")]
    Deadline,
    /// The control plane of this node has stopped. The command may still be applied.
    #[error("the control plane of this node has stopped")]
    Stopped,
}

/// Why an incoming Raft message could not be handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandleError {
    /// The bytes are not a Raft message, or come from an unknown release.
    #[error("not a Raft message")]
    Malformed(#[from] WireError),
    /// This kind of message must be handled by the node, not by Raft. This is a bug in the caller.
    #[error("an unknown Raft message")]
    NotRaft,
    /// A write to this node's control log is not finishing. Retry later.
    #[error("the disk of this node makes no progress")]
    Hung,
    /// The control plane of this node has stopped.
    #[error("the control plane of this node has stopped")]
    Stopped,
}

/// The state of Raft on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RaftMetrics {
    /// The newest term that this node knows.
    pub term: u64,
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// Whether this node believes that it is the leader.
    pub is_leader: bool,
    /// Index of the last entry in this node's log.
    pub last_index: Option<u64>,
    /// Index of the last entry applied to this node's state.
    pub applied_index: Option<u64>,
    /// Index of the last entry in this node's snapshot.
    pub snapshot_index: Option<u64>,
    /// The nodes that vote in Raft elections.
    pub voters: BTreeSet<NodeId>,
    /// The voter sets; a commit needs a majority of each. There are two during a change of voters,
    /// and none before the cluster is founded.
    pub quorums_of: Vec<BTreeSet<NodeId>>,
    /// The nodes that replicate the log but do not vote.
    pub learners: BTreeSet<NodeId>,
}

impl OpenedControlLog {
    /// Opens this node's Raft log in `settings.dir`, or creates an empty log there.
    ///
    /// # Errors
    ///
    /// [`StartError`] if the log cannot be opened or decoded.
    pub fn open(world: &World, settings: RaftSettings) -> BoxFuture<'_, Result<Self, StartError>> {
        Box::pin(async move {
            let disk = Arc::clone(&world.disk);
            let dir = settings.dir.clone();
            let (log, recovered) = world
                .workers
                .run(move || ControlLog::open(disk, &dir))
                .await??;
            if recovered.torn_bytes > 0 {
                tracing::warn!(
                    bytes = recovered.torn_bytes,
                    "removed an incomplete write from the end of the control log"
                );
            }
            let kept = KeptControlLog::of(log.held())
                .map_err(|failure| StartError::Failed(Arc::new(failure)))?;
            let failures = FirstFailure::default();
            let (store, snapshots, released) =
                ControlStore::new(log, world.workers.clone(), failures.clone());
            Ok(Self {
                settings,
                store,
                snapshots,
                released,
                failures,
                kept,
            })
        })
    }

    /// The decoded contents of the Raft log, as found when it was opened.
    pub fn kept(&self) -> &KeptControlLog {
        &self.kept
    }

    /// Starts to take part in Raft, as node `id`.
    ///
    /// # Errors
    ///
    /// [`StartError`] if the settings are invalid or the log cannot be read.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    pub fn start(
        self,
        world: &World,
        id: NodeId,
        peers: Arc<dyn RaftPeers>,
    ) -> BoxFuture<'_, Result<ControlPlane, StartError>> {
        Box::pin(async move {
            let Self {
                settings,
                store,
                snapshots,
                released,
                failures,
                ..
            } = self;
            let config = settings
                .config()
                .validate()
                .map_err(|error| StartError::Settings(Box::new(error)))?;
            let (publisher, state) = watch::channel(Arc::default());
            let activity = store.activity.clone();
            let (stop, stopped) = watch::channel(false);
            let catch_up = Arc::<CatchUpProgress>::default();
            let channels = RaftChannels {
                peers,
                heartbeat: settings.heartbeat,
                activity: activity.clone(),
                catch_up: Arc::clone(&catch_up),
                stopped,
            };
            let starting = async {
                let machine = ControlStateMachine::open(
                    store.clone(),
                    snapshots,
                    failures.clone(),
                    publisher,
                )
                .await?;
                Raft::new(
                    id.0,
                    Arc::new(config),
                    channels.clone(),
                    store.clone(),
                    machine,
                )
                .await
            };
            let started = runtime::with_entropy(Arc::clone(&world.entropy), starting).await;
            let raft =
                started.map_err(|fatal: Fatal<u64>| StartError::Failed(failures.cause(&fatal)))?;
            tokio::spawn(
                world
                    .tasks
                    .watch_part("voters", voters::keep(raft.clone(), state.clone())),
            );
            let taking = snapshots::take(
                raft.clone(),
                state.clone(),
                Arc::clone(&catch_up),
                settings.snapshot_every,
            );
            tokio::spawn(world.tasks.watch_part("snapshots", taking));
            let leader = raft.clone();
            tokio::spawn(world.tasks.watch_part("heartbeats", async move {
                let sending = heartbeats::send_during_writes(id, &leader, &channels);
                channels.unless_stopped(sending).await;
            }));
            let store = Arc::new(Mutex::new(Some(store)));
            let released = Arc::new(released);
            Ok(ControlPlane {
                id,
                raft,
                store,
                state,
                failures,
                released,
                activity,
                catch_up,
                stop,
            })
        })
    }
}

impl ControlPlane {
    /// Starts the control plane of node `id` from its log.
    ///
    /// # Errors
    ///
    /// [`StartError`] if the settings are invalid or the log cannot be opened or read.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
    #[inline(never)] // and boxed, so that calling crates do not compile openraft again
    pub fn start(
        world: &World,
        settings: RaftSettings,
        id: NodeId,
        peers: Arc<dyn RaftPeers>,
    ) -> BoxFuture<'_, Result<Self, StartError>> {
        Box::pin(async move {
            let log = OpenedControlLog::open(world, settings).await?;
            log.start(world, id, peers).await
        })
    }

    /// Returns the durable vote and commit index of this node's log, or `None` if the log can no
    /// longer be read.
    pub async fn high_water(&self) -> Option<HighWater> {
        self.store()?.high_water().await.ok()
    }

    fn store(&self) -> Option<ControlStore> {
        lock(&self.store).clone()
    }

    /// Creates the Raft group from `members`. Every founding node may call this any number of
    /// times, but all must pass the same list. Does nothing once the group exists.
    ///
    /// # Errors
    ///
    /// [`ProposeError::Stopped`] if the control plane has stopped.
    pub async fn initialize(&self, members: &BTreeSet<NodeId>) -> Result<(), ProposeError> {
        let voters: BTreeSet<u64> = members.iter().take(VOTERS_MAX).map(|node| node.0).collect();
        if !voters.contains(&self.id.0) {
            return Ok(()); // the leader adds this node as a learner
        }
        if self
            .raft
            .is_initialized()
            .await
            .or(Err(ProposeError::Stopped))?
        {
            return Ok(()); // openraft would report an error
        }
        match self.raft.initialize(voters).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
            Err(RaftError::APIError(InitializeError::NotInMembers(_)) | RaftError::Fatal(_)) => {
                Err(ProposeError::Stopped)
            }
        }
    }

    /// Proposes a command to the cluster, and waits until this node has applied it.
    ///
    /// # Errors
    ///
    /// [`ProposeError`] if this node is not the leader or has stopped, the command is too large, or
    /// `deadline` passes.
    pub fn propose<'a>(
        &'a self,
        command: &'a ControlCommand,
        deadline: Duration,
    ) -> BoxFuture<'a, Result<CommandOutcome, ProposeError>> {
        Box::pin(async move {
            let command = command.encode();
            if command.len() > COMMAND_BYTES_MAX {
                return Err(ProposeError::TooLarge(command.len()));
            }
            match timeout(deadline, self.raft.client_write(command)).await {
                Err(_elapsed) => Err(ProposeError::Deadline),
                Ok(Ok(written)) => written.data.ok_or(ProposeError::Stopped),
                Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(leader)))) => {
                    Err(ProposeError::NotLeader(leader.leader_id.map(NodeId)))
                }
                Ok(Err(
                    RaftError::APIError(ClientWriteError::ChangeMembershipError(_))
                    | RaftError::Fatal(_),
                )) => Err(ProposeError::Stopped),
            }
        })
    }

    /// Subscribes to this node's copy of the control state. It never reverts to an older state
    /// while the node runs.
    pub fn state(&self) -> watch::Receiver<Arc<ControlState>> {
        self.state.clone()
    }

    /// The leader, as far as this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.metrics().leader
    }

    /// This node's recent votes and log writes, which decide whether it may stand for election.
    pub fn activity(&self) -> VoterActivity {
        self.activity.borrow().summary(self.id)
    }

    /// The highest index that a leader has told this node to be committed.
    pub fn known_committed(&self) -> u64 {
        self.catch_up.committed()
    }

    /// How many bytes of a snapshot have arrived; `None` unless this node is receiving or
    /// installing one.
    pub fn snapshot_received(&self) -> Option<u64> {
        let applied = self.raft.metrics().borrow().last_applied;
        (self.catch_up).received_bytes(applied.map_or(0, |applied| applied.index))
    }

    /// The nodes to which this leader is sending a snapshot, with the bytes that have arrived.
    pub fn snapshots_sent(&self) -> BTreeMap<NodeId, u64> {
        self.catch_up.sent_bytes()
    }

    /// Resets the count of lost elections, and with it this node's backoff.
    pub fn forget_candidacies(&self) {
        self.activity.send_modify(|it| it.candidacies = 0);
    }

    /// Time since a quorum last acknowledged this leader. `None` if this node is not the leader or
    /// has not been acknowledged yet.
    pub fn since_quorum_answered(&self) -> Option<Duration> {
        let millis = self.raft.metrics().borrow().millis_since_quorum_ack;
        millis.map(Duration::from_millis)
    }

    /// Sets whether a leader sends heartbeats automatically, or only when [`ControlPlane::beat`] is
    /// called.
    pub fn beat_by_itself(&self, by_itself: bool) {
        self.raft.runtime_config().heartbeat(by_itself);
    }

    /// Sends a heartbeat now, if this node leads.
    pub async fn beat(&self) {
        self.raft.trigger().heartbeat().await.ok(); // `failed` reports why Raft has stopped
    }

    /// Sets whether this node may stand for election. Initially it may not.
    pub fn allow_elections(&self, allowed: bool) {
        self.raft.runtime_config().elect(allowed);
    }

    /// Handles a Raft message from another node and returns the encoded response. Waits for this
    /// node's disk.
    ///
    /// # Errors
    ///
    /// [`HandleError`] if the message is malformed or not meant for Raft, the disk is hung, or the
    /// control plane has stopped.
    pub fn handle_raft<'a>(
        &'a self,
        kind: RaftKind,
        message: &'a [u8],
    ) -> BoxFuture<'a, Result<Vec<u8>, HandleError>> {
        Box::pin(async move {
            if self.activity.borrow().is_hung() {
                return Err(HandleError::Hung); // openraft would queue messages without limit
            }
            match kind {
                RaftKind::Append => {
                    let append = decode(message)?;
                    self.catch_up.note_append_received(&append);
                    let response = self.raft.append_entries(append).await;
                    Ok(encode(&response.or(Err(HandleError::Stopped))?))
                }
                RaftKind::Vote => {
                    let response = self.raft.vote(decode(message)?).await;
                    let response = response.or(Err(HandleError::Stopped))?;
                    if response.vote_granted {
                        self.activity.send_modify(|it| it.grant_vote(response.vote));
                    }
                    Ok(encode(&response))
                }
                RaftKind::Snapshot => {
                    let chunk = decode(message)?;
                    self.catch_up.note_chunk_received(&chunk);
                    let response = match self.raft.install_snapshot(chunk).await {
                        Ok(taken) => Ok(taken),
                        Err(RaftError::APIError(mismatch)) => Err(mismatch),
                        Err(RaftError::Fatal(_)) => return Err(HandleError::Stopped),
                    };
                    Ok(encode(&response))
                }
                RaftKind::HighWater => Err(HandleError::NotRaft),
            }
        })
    }

    /// The present state of Raft on this node.
    pub fn metrics(&self) -> RaftMetrics {
        let metrics = self.raft.metrics().borrow().clone();
        let membership = metrics.membership_config.membership();
        // openraft's metrics stand still with its disk, while the other nodes elect a new leader.
        let is_current = self.activity.borrow().stands_by(metrics.vote);
        RaftMetrics {
            term: metrics.current_term,
            leader: metrics.current_leader.filter(|_| is_current).map(NodeId),
            is_leader: is_current && metrics.state == ServerState::Leader,
            last_index: metrics.last_log_index,
            applied_index: metrics.last_applied.map(|applied| applied.index),
            snapshot_index: metrics.snapshot.map(|snapshot| snapshot.index),
            voters: membership.voter_ids().map(NodeId).collect(),
            learners: membership.learner_ids().map(NodeId).collect(),
            quorums_of: kept::sets_of_voters(membership),
        }
    }

    /// Waits until [`ControlPlane::metrics`] differ from `seen`, and returns them. Once the control
    /// plane has stopped, it waits for ever.
    pub async fn changed(&self, seen: &RaftMetrics) -> RaftMetrics {
        let mut raft = self.raft.metrics();
        loop {
            raft.mark_unchanged();
            let now = self.metrics();
            if now != *seen {
                return now;
            }
            if raft.changed().await.is_err() {
                pending::<()>().await;
            }
        }
    }

    /// Waits until this node believes that it is the leader.
    pub async fn leads(&self) {
        let mut raft = self.raft.metrics();
        if raft
            .wait_for(|it| {
                it.state == ServerState::Leader && self.activity.borrow().stands_by(it.vote)
            })
            .await
            .is_err()
        {
            pending::<()>().await;
        }
    }

    /// Waits until the control plane fails, and returns why. It waits for ever if there is no
    /// failure.
    pub async fn failed(&self) -> Arc<ControlFailure> {
        let mut metrics = self.raft.metrics();
        let failed = |running: &Result<(), Fatal<u64>>| {
            matches!(running, Err(Fatal::StorageError(_) | Fatal::Panicked))
        };
        let fatal = metrics
            .wait_for(|metrics| failed(&metrics.running_state))
            .await;
        let fatal = fatal
            .map(|metrics| metrics.running_state.clone().err())
            .ok();
        let Some(fatal) = fatal else {
            return pending().await;
        };
        self.failures.cause(&fatal.unwrap_or(Fatal::Panicked))
    }

    /// Stops taking part in Raft. Returns once all work has ended and the log may be opened again.
    pub async fn shutdown(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::error!(%error, "control plane did not stop cleanly");
        }
        self.stop.send_replace(true);
        lock(&self.store).take();
        if timeout(STOP_DEADLINE, self.released.closed())
            .await
            .is_err()
        {
            tracing::warn!("control log is still in use after the control plane stopped");
        }
    }
}
