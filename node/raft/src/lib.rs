//! The control plane of a node: openraft 0.9 around [`ControlState`]. Only this module knows
//! openraft.
//!
//! [`cluster::control`] decides what a command means. Clients never wait for the control plane:
//! without a leader, reads and writes go on with the last state that each node knew.
//!
//! - **Elections** are off until [`ControlPlane::allow_elections`] says that this node sees a
//!   quorum and misses its leader. openraft 0.9 has no pre-vote. A node that is cut off or paused
//!   would stand for election again and again, and its high term would depose a healthy leader. A
//!   cut that is too short for membership to notice still costs one such election, about half a
//!   second without a leader.
//! - **A leader is identified by its vote**, the pair of term and node. openraft draws the election
//!   timeout once per process. Two nodes that drew nearly the same one would split the votes for
//!   ever. So within a term, a candidate with a higher id may still win after another one has. At
//!   most one node leads under one vote, and a later vote outranks an earlier one.
//! - **A former leader** may believe for a moment that it still leads. [`ControlPlane::state`] is
//!   what this node knows; [`ControlPlane::confirmed_state`] asks a quorum first.
//! - **Voters** are at first the first five nodes of a founding list, and later those that
//!   [`cluster::control::voters`] names. The other members follow without a vote, and removed nodes
//!   receive nothing any more.
//!
//! Large futures are boxed: the body of an `async fn` is compiled into each crate that awaits it.

mod failure;
mod kept;
#[expect(clippy::result_large_err, reason = "the error is openraft's")]
mod machine;
mod network;
mod pace;
mod runtime;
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

use cluster::NodeId;
use cluster::control::{CommandOutcome, ControlCommand, ControlState, HighWater, VOTERS_MAX};
use failure::FirstFailure;
use futures_util::future::BoxFuture;
use host::lock;
use machine::ControlStateMachine;
use network::RaftChannels;
use node_world::{BrokenWork, World};
use openraft::ServerState;
use openraft::error::{ClientWriteError, Fatal, InitializeError, InstallSnapshotError, RaftError};
use proto::RaftKind;
use std::collections::BTreeSet;
use std::future::{Future, pending};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::control::{ControlLog, ControlLogError};
use store::{ControlStore, SnapshotKeeper};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use types::Raft;
use wire::{decode, encode};

/// The open control log of a node that takes no part in Raft yet.
#[derive(Debug)]
pub struct OpenedControlLog {
    settings: RaftSettings,
    /// How long a sync took.
    sync: Duration,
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
    /// The log, until this node stops taking part.
    store: Arc<Mutex<Option<ControlStore>>>,
    state: watch::Receiver<Arc<ControlState>>,
    failures: FirstFailure,
    released: Arc<watch::Sender<()>>,
    /// The heartbeat interval on an ordinary disk, and how many times longer it is here.
    heartbeat: Duration,
    slowness: u32,
}

/// How many syncs it takes to open the log: one for its new file, one for the folder.
const SYNCS_OF_AN_OPENING: u32 = 2;
/// How often to check whether syncs take as long as they did at the start.
const PACE_EVERY: Duration = Duration::from_secs(5);
/// How long a stop waits for calls of other nodes that are in progress.
const STOP_DEADLINE: Duration = Duration::from_secs(5);

impl std::fmt::Debug for ControlPlane {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Control")
            .field("id", &self.id)
            .field("metrics", &self.metrics())
            .finish()
    }
}

/// Why the control plane does not start.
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

/// Why a command was not carried out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Another node leads, or none does. Nothing was done. Ask that node, or try again later.
    #[error(
        "this node does not lead: {}",
        .0.map_or_else(|| "no node does".to_owned(), |leader| format!("{leader} does"))
    )]
    NotLeader(Option<NodeId>),
    /// The command is longer than [`COMMAND_BYTES_MAX`]. Nothing was done. Refuse it.
    #[error("a command of {0} bytes, but {COMMAND_BYTES_MAX} is the limit")]
    TooLarge(usize),
    /// No quorum agreed in time. The command may still be carried out; asking again is harmless.
    #[error("no quorum in time: it may still be carried out")]
    Deadline,
    /// The control plane of this node has stopped. The command may still be carried out.
    #[error("the control plane of this node has stopped")]
    Stopped,
}

/// Why a message of Raft gets no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HandleError {
    /// The bytes are no message of Raft, or one of a release that this one does not know.
    #[error("not a Raft message")]
    Malformed(#[from] WireError),
    /// The message is for the node and not for its Raft. This is a bug of the caller.
    #[error("an unknown Raft message")]
    NotRaft,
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
    /// Whether this node believes that it leads.
    pub is_leader: bool,
    /// The index of the last entry in its log.
    pub last_index: Option<u64>,
    /// The index of the last entry that its state includes.
    pub applied_index: Option<u64>,
    /// The index of the last entry that its snapshot includes.
    pub snapshot_index: Option<u64>,
    /// The nodes with a vote.
    pub voters: BTreeSet<NodeId>,
    /// Sets of voters: a decision needs more than half of each. There are two sets during a change
    /// of voters, and none before the founding.
    pub quorums_of: Vec<BTreeSet<NodeId>>,
    /// The nodes that follow without a vote.
    pub learners: BTreeSet<NodeId>,
}

impl OpenedControlLog {
    /// Opens the log, or creates one.
    ///
    /// # Errors
    ///
    /// [`StartError`].
    pub fn open(world: &World, settings: RaftSettings) -> BoxFuture<'_, Result<Self, StartError>> {
        Box::pin(async move {
            let disk = Arc::clone(&world.disk);
            let dir = settings.dir.clone();
            let began = Instant::now();
            let (log, recovered) = world
                .workers
                .run(move || ControlLog::open(disk, &dir))
                .await??;
            let sync = began.elapsed() / SYNCS_OF_AN_OPENING;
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
                sync,
                store,
                snapshots,
                released,
                failures,
                kept,
            })
        })
    }

    /// The contents of the log.
    pub fn kept(&self) -> &KeptControlLog {
        &self.kept
    }

    /// Starts to take part in Raft, as node `id`.
    ///
    /// # Errors
    ///
    /// [`StartError`].
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime.
    pub fn start(
        self,
        world: &World,
        id: NodeId,
        peers: Arc<dyn RaftPeers>,
    ) -> BoxFuture<'_, Result<ControlPlane, StartError>> {
        Box::pin(async move {
            let Self {
                settings,
                sync,
                store,
                snapshots,
                released,
                failures,
                ..
            } = self;
            let heartbeat = settings.heartbeat;
            let slowness = pace::slowness(settings.sync.unwrap_or(sync), heartbeat);
            let settings = settings.slowed(slowness);
            let config = settings
                .config()
                .validate()
                .map_err(|error| StartError::Settings(Box::new(error)))?;
            let (publisher, state) = watch::channel(Arc::default());
            let starting = async {
                let machine = ControlStateMachine::open(
                    store.clone(),
                    snapshots,
                    failures.clone(),
                    publisher,
                )
                .await?;
                let channels = RaftChannels {
                    peers,
                    pause: settings.heartbeat,
                };
                Raft::new(id.0, Arc::new(config), channels, store.clone(), machine).await
            };
            let started = runtime::with_entropy(Arc::clone(&world.entropy), starting).await;
            let raft =
                started.map_err(|fatal: Fatal<u64>| StartError::Failed(failures.cause(&fatal)))?;
            tokio::spawn(
                world
                    .tasks
                    .watch_part("voters", voters::keep(raft.clone(), state.clone())),
            );
            let store = Arc::new(Mutex::new(Some(store)));
            let released = Arc::new(released);
            Ok(ControlPlane {
                id,
                raft,
                store,
                state,
                failures,
                released,
                heartbeat,
                slowness,
            })
        })
    }
}

impl ControlPlane {
    /// Starts the control plane of node `id` from its log.
    ///
    /// # Errors
    ///
    /// [`StartError`].
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime.
    #[inline(never)] // and boxed: else each crate that calls it compiles openraft again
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

    /// The high-water mark of this node's log, all of it durable. `None` if the log can no longer
    /// be read.
    pub async fn high_water(&self) -> Option<HighWater> {
        self.store()?.high_water().await.ok()
    }

    fn store(&self) -> Option<ControlStore> {
        lock(&self.store).clone()
    }

    /// Waits until the log's disk has become so much slower or faster that other timeouts fit it.
    /// Then restart the control plane with the returned time as [`RaftSettings::sync`].
    pub async fn paced_wrongly(&self) -> Duration {
        loop {
            tokio::time::sleep(PACE_EVERY).await;
            let typical = self.store().and_then(|store| store.typical_write());
            let is_alone = self.metrics().voters.len() < 2; // a single voter waits for no other
            if let Some(write) = typical.filter(|_| !is_alone)
                && pace::is_off(self.slowness, pace::slowness(write, self.heartbeat))
            {
                return write;
            }
        }
    }

    /// Founds the Raft group of exactly `members`. Every founder may call it, any number of times,
    /// and all must give the same list. Once the group exists, nothing happens.
    ///
    /// # Errors
    ///
    /// [`ProposeError::Stopped`].
    pub async fn initialize(&self, members: &BTreeSet<NodeId>) -> Result<(), ProposeError> {
        let voters: BTreeSet<u64> = members.iter().take(VOTERS_MAX).map(|node| node.0).collect();
        if !voters.contains(&self.id.0) {
            return Ok(()); // the leader adds it without a vote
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

    /// Has the cluster carry out a command, and waits until this node has applied it.
    ///
    /// # Errors
    ///
    /// [`ProposeError`].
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

    /// The control state as this node knows it. It never goes back while the node runs.
    pub fn state(&self) -> watch::Receiver<Arc<ControlState>> {
        self.state.clone()
    }

    /// The control state with every command that was carried out before the call. Only the leader
    /// can tell.
    ///
    /// # Errors
    ///
    /// [`ProposeError`]; nothing was done.
    pub fn confirmed_state(
        &self,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<Arc<ControlState>, ProposeError>> {
        Box::pin(async move {
            match timeout(deadline, self.raft.ensure_linearizable()).await {
                Err(_elapsed) => Err(ProposeError::Deadline),
                Ok(Ok(_)) => Ok(Arc::clone(&self.state.borrow())),
                Ok(Err(RaftError::APIError(_))) => Err(ProposeError::NotLeader(
                    self.leader().filter(|leader| *leader != self.id),
                )),
                Ok(Err(RaftError::Fatal(_))) => Err(ProposeError::Stopped),
            }
        })
    }

    /// The leader, as far as this node knows.
    pub fn leader(&self) -> Option<NodeId> {
        self.metrics().leader
    }

    /// The interval of a leader's heartbeats, as it fits the disk.
    pub fn heartbeat(&self) -> Duration {
        self.heartbeat * self.slowness
    }

    /// How long ago a quorum last answered this node; `None` unless it leads and one did.
    pub fn since_quorum_answered(&self) -> Option<Duration> {
        let millis = self.raft.metrics().borrow().millis_since_quorum_ack;
        millis.map(Duration::from_millis)
    }

    /// Sets whether a leader sends heartbeats by itself, or only by [`ControlPlane::beat`].
    pub fn beat_by_itself(&self, by_itself: bool) {
        self.raft.runtime_config().heartbeat(by_itself);
    }

    /// Sends a heartbeat now, if this node leads.
    pub async fn beat(&self) {
        self.raft.trigger().heartbeat().await.ok(); // `failed` tells why it has stopped
    }

    /// Sets whether this node may stand for election. Off at the start.
    pub fn allow_elections(&self, allowed: bool) {
        self.raft.runtime_config().elect(allowed);
    }

    /// Answers a message of another node's Raft. The answer waits for this node's disk.
    ///
    /// # Errors
    ///
    /// [`HandleError`].
    pub fn handle_raft<'a>(
        &'a self,
        kind: RaftKind,
        message: &'a [u8],
    ) -> BoxFuture<'a, Result<Vec<u8>, HandleError>> {
        Box::pin(async move {
            match kind {
                RaftKind::Append => answer(self.raft.append_entries(decode(message)?)).await,
                RaftKind::Vote => answer(self.raft.vote(decode(message)?)).await,
                RaftKind::Snapshot => match self.raft.install_snapshot(decode(message)?).await {
                    Ok(installed) => Ok(encode(&Ok::<_, InstallSnapshotError>(installed))),
                    Err(RaftError::APIError(error)) => {
                        Ok(encode(&Err::<InstalledSnapshot, _>(error)))
                    }
                    Err(RaftError::Fatal(_)) => Err(HandleError::Stopped),
                },
                RaftKind::HighWater => Err(HandleError::NotRaft),
            }
        })
    }

    /// The present state of Raft on this node.
    pub fn metrics(&self) -> RaftMetrics {
        let metrics = self.raft.metrics().borrow().clone();
        let membership = metrics.membership_config.membership();
        RaftMetrics {
            term: metrics.current_term,
            leader: metrics.current_leader.map(NodeId),
            is_leader: metrics.state == ServerState::Leader,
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

    /// Waits until this node believes that it leads.
    pub async fn leads(&self) {
        let mut raft = self.raft.metrics();
        if raft
            .wait_for(|metrics| metrics.state == ServerState::Leader)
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
        lock(&self.store).take();
        if timeout(STOP_DEADLINE, self.released.closed())
            .await
            .is_err()
        {
            tracing::warn!("control log is still in use after the control plane stopped");
        }
    }
}

type InstalledSnapshot = openraft::raft::InstallSnapshotResponse<u64>;

async fn answer<A: serde::Serialize>(
    call: impl Future<Output = Result<A, RaftError<u64>>>,
) -> Result<Vec<u8>, HandleError> {
    call.await
        .map(|answer| encode(&answer))
        .map_err(|_stopped| HandleError::Stopped)
}
