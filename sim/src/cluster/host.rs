//! The host of a node: the state that outlives its processes, and the life of each process from
//! start to end.

use super::byzantine_peer::{StolenNode, lie};
use super::stall::stall;
use crate::chance::SimRng;
use crate::world::{HostEnvironment, NetworkCuts};
use ::cluster::control::VersionRange;
use ::host::chain;
use node::cluster_key::ClusterKeyFile;
use node::serve::RunningNode;
use node::settings::{SeedAddresses, Settings, ZoneName};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Notify;

/// The state of a node's process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProcessState {
    /// No process: never started, killed, or without power.
    Off,
    /// The process has started but is not listening yet.
    Starting,
    /// The process is listening.
    Up,
    /// The process failed to start or to continue, with this error.
    Ended(String),
    /// The process shut down gracefully on request.
    Stopped,
}

/// A host, shared by the cluster and the processes that run on the host.
#[derive(Debug)]
pub(super) struct SimHost {
    pub(super) address: IpAddr,
    pub(super) environment: HostEnvironment,
    settings: Settings,
    /// Whether the first process gets no seeds or cluster key, and so founds a cluster alone.
    begins_alone: bool,
    cuts: NetworkCuts,
    state: Mutex<HostState>,
    /// Wakes the process when it is asked to stop, stall or reload its key.
    asked: Notify,
}

#[derive(Debug)]
struct HostState {
    process: ProcessState,
    /// Number of processes started on this host so far.
    lives: u64,
    stop: bool,
    stall: Duration,
    /// Whether the process is started with `--accept-clock-jump`.
    accepts_clock: bool,
    /// Overrides the zone in the node's settings, if set.
    zone: Option<ZoneName>,
    /// Contents of the cluster key file.
    keys: String,
    /// Whether the process should reload the cluster key file.
    reread: bool,
    /// The format versions that the next process supports.
    speaks: VersionRange,
    /// If set, the next process is a Byzantine peer instead of a real node.
    stolen: Option<StolenNode>,
    /// Whether a Byzantine peer has ever taken over this host.
    was_stolen: bool,
}

impl SimHost {
    pub(super) fn new(
        address: IpAddr,
        environment: HostEnvironment,
        (settings, begins_alone): (Settings, bool),
        cuts: NetworkCuts,
        keys: &ClusterKeyFile,
    ) -> Self {
        let state = HostState {
            process: ProcessState::Off,
            lives: 0,
            stop: false,
            stall: Duration::ZERO,
            accepts_clock: false,
            zone: None,
            keys: keys.print(),
            reread: false,
            speaks: VersionRange::SHIPPED,
            stolen: None,
            was_stolen: false,
        };
        Self {
            address,
            environment,
            settings,
            begins_alone,
            cuts,
            state: Mutex::new(state),
            asked: Notify::new(),
        }
    }

    pub(super) fn settings(&self) -> &Settings {
        &self.settings
    }

    pub(super) fn process(&self) -> ProcessState {
        self.state().process.clone()
    }

    /// Sets the process state, and clears pending requests to stop, stall or reload.
    pub(super) fn set(&self, process: ProcessState) {
        let mut state = self.state();
        (state.process, state.stop, state.stall, state.reread) =
            (process, false, Duration::ZERO, false);
    }

    /// Makes the next process start with `--accept-clock-jump`.
    pub(super) fn accept_clock(&self) {
        self.state().accepts_clock = true;
    }

    /// Makes the next processes start in a zone.
    pub(super) fn set_zone(&self, zone: ZoneName) {
        self.state().zone = Some(zone);
    }

    /// Installs a build that supports the versions `speaks`, from the next start.
    pub(super) fn install(&self, speaks: VersionRange) {
        self.state().speaks = speaks;
    }

    /// Makes the next process a Byzantine peer that impersonates the node.
    pub(super) fn steal(&self, stolen: StolenNode) {
        let mut state = self.state();
        (state.stolen, state.was_stolen) = (Some(stolen), true);
    }

    pub(super) fn was_stolen(&self) -> bool {
        self.state().was_stolen
    }

    /// Asks the process to shut down gracefully.
    pub(super) fn ask_to_stop(&self) {
        self.state().stop = true;
        self.asked.notify_one();
    }

    /// Replaces the cluster key file, and asks the process to reload it.
    pub(super) fn give_keys(&self, keys: &ClusterKeyFile) {
        let mut state = self.state();
        (state.keys, state.reread) = (keys.print(), true);
        self.asked.notify_one();
    }

    /// Asks the node's process to execute nothing for `time`.
    pub(super) fn ask_to_stall(&self, time: Duration) {
        self.state().stall = time;
        self.asked.notify_one();
    }

    /// Runs one process from start to exit. Returns immediately if the host is off.
    pub(super) async fn live(self: Arc<Self>) {
        let (life, accept_clock_jump, zone, speaks, stolen) = {
            let mut state = self.state();
            if state.process != ProcessState::Starting {
                return;
            }
            state.lives += 1;
            let accepts = std::mem::take(&mut state.accepts_clock);
            (
                state.lives,
                accepts,
                state.zone.clone(),
                state.speaks,
                state.stolen.take(),
            )
        };
        let zone = zone.or_else(|| self.settings.zone.clone());
        let mut settings = Settings {
            accept_clock_jump,
            zone,
            ..self.settings.clone()
        };
        if self.begins_alone && life == 1 {
            (settings.cluster_key_file, settings.seeds) = (None, SeedAddresses::default());
        }
        self.install_keys();
        let world = self
            .environment
            .world(self.address, &self.cuts, life, speaks);
        if let (Some(stolen), Some(keys)) = (stolen, &self.settings.cluster_key_file) {
            self.state().process = ProcessState::Up;
            if let Ok(keys) = ClusterKeyFile::read(world.disk.as_ref(), keys) {
                // The label seeds the random stream, so renaming it would change every seed's run.
                lie(stolen, &keys, &world, SimRng::of(life).branch("liar", 0)).await;
            }
            return self.set(ProcessState::Stopped);
        }
        let end = match RunningNode::start_in(&settings, world).await {
            Err(error) => ProcessState::Ended(chain(&error)),
            Ok(mut node) => {
                self.state().process = ProcessState::Up;
                tokio::select! {
                    biased;
                    () = node.failed() => {}
                    () = self.obey(&node) => {}
                }
                let failed = node.failed();
                tokio::select! {
                    biased;
                    () = failed => {}
                    () = node.prepare_to_stop(|| ()) => {}
                }
                node.shutdown()
                    .await
                    .map_or(ProcessState::Stopped, ProcessState::Ended)
            }
        };
        tracing::info!(target: "sim", ?end, "the process ended");
        self.set(end);
    }

    /// Handles stall and key-reload requests until the process is asked to stop.
    async fn obey(&self, node: &RunningNode) {
        loop {
            self.asked.notified().await;
            let (stop, time, reread) = {
                let mut state = self.state();
                (
                    state.stop,
                    std::mem::take(&mut state.stall),
                    std::mem::take(&mut state.reread),
                )
            };
            if stop {
                return;
            }
            if reread {
                self.install_keys();
                let kept = node
                    .reread_cluster_key()
                    .await
                    .err()
                    .map(|error| chain(&error));
                tracing::info!(target: "sim", kept, "the cluster key was read again");
            }
            stall(time);
        }
    }

    fn install_keys(&self) {
        let keys = self.state().keys.clone();
        self.settings.cluster_key_file.iter().for_each(|file| {
            // An error shows later: a node without its key does not start.
            self.environment.disk.install(file, keys.as_bytes()).ok();
        });
    }

    fn state(&self) -> MutexGuard<'_, HostState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
