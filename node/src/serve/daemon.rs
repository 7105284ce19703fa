//! `stemedb serve`: a node with a runtime of its own, logging, signals and the two addresses on
//! standard output.
//!
//! It decides when the process ends, and nothing else.

use super::{KeepKeys, RunningNode, StartError};
use crate::address_file::AddressFile;
use crate::failure::NodeFailure;
use crate::serve::logging::start_logging;
use crate::serve::preparation::prepare;
use crate::serve::roster_watch::RosterVerdict;
use crate::serve::supervisor::{self, NodePulse, NotifyState};
use crate::settings::data_folder::{link_from_default, must_be_mounted};
use crate::settings::{LogFormat, Settings};
use host::stop::HeededSignals;
use node_world::World;
use std::error::Error;
use std::fs::File;
use std::io::{self, Write as _};
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// A node and the runtime that it runs on.
#[derive(Debug)]
pub struct Daemon {
    runtime: Runtime,
    node: RunningNode,
}

impl Daemon {
    /// Starts a node on this machine and returns once it listens; see [`RunningNode::start_in`].
    ///
    /// # Errors
    ///
    /// [`StartError`] if the node cannot start. Nothing is left running.
    pub fn start(settings: &Settings) -> Result<Self, StartError> {
        Self::start_in(settings, World::machine())
    }

    /// [`Daemon::start`] in another world, for example on another disk.
    ///
    /// # Errors
    ///
    /// As [`Daemon::start`].
    pub fn start_in(settings: &Settings, world: World) -> Result<Self, StartError> {
        let runtime = new_runtime()?;
        let node = runtime.block_on(RunningNode::start_in(settings, world))?;
        Ok(Self { runtime, node })
    }

    /// Starts a node that handles signals. Until it serves, SIGTERM and SIGINT end the process at
    /// once; afterwards they trigger a graceful shutdown.
    fn start_with_signals(
        settings: &Settings,
        world: World,
    ) -> Result<(Self, DaemonSignals), StartError> {
        let runtime = new_runtime()?;
        let (node, signals) = runtime.block_on(async {
            // A SIGHUP that comes while the node starts reloads the key afterwards.
            let hung_up = listen(SignalKind::hangup())?;
            RunningNode::start_with(settings, world, || DaemonSignals::with(hung_up)).await
        })?;
        Ok((Self { runtime, node }, signals))
    }

    /// The node's name.
    pub fn name(&self) -> &str {
        self.node.name()
    }

    /// Returns the address on which the node listens for client requests.
    pub fn client_addr(&self) -> SocketAddr {
        self.node.client_addr()
    }

    /// Returns the address on which the node serves the admin API.
    pub fn admin_addr(&self) -> SocketAddr {
        self.node.admin_addr()
    }

    /// Waits until the node is to stop: by a signal, by a failure, or by its roster, whose verdict
    /// it returns. Each SIGHUP reloads the cluster key and the certificate for clients.
    fn wait_for_the_end(&self, signals: &mut DaemonSignals) -> Option<RosterVerdict> {
        let verdict = async {
            match &self.node.roster {
                Some(roster) => roster.verdict().await,
                None => std::future::pending().await,
            }
        };
        self.runtime.block_on(async {
            let failed = self.node.failed();
            tokio::pin!(failed, verdict);
            loop {
                tokio::select! {
                    biased;
                    () = &mut failed => return None,
                    _ = signals.terminated.recv() => return None,
                    _ = signals.interrupted.recv() => {
                        signals.was_interrupted = true;
                        return None;
                    }
                    verdict = &mut verdict => return Some(verdict),
                    Some(()) = signals.hung_up.recv() => self.reload().await,
                }
            }
        })
    }

    /// Runs [`RunningNode::prepare_to_stop`]. A failure or SIGINT cuts it short. SIGTERM does not,
    /// since the first one may arrive only now.
    fn prepare_to_stop(&mut self, signals: &mut DaemonSignals) {
        let failed = self.node.failed();
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = failed => {}
                _ = signals.interrupted.recv() => {}
                () = self.node.prepare_to_stop(supervisor::ask_for_time) => {}
            }
        });
    }

    async fn reload(&self) {
        if let Err(error) = self.node.reread_certificate() {
            tracing::error!(
                error = &error as &dyn Error,
                "the certificate for clients was not reloaded; nothing was changed"
            );
        }
        match self.node.reread_cluster_key().await {
            Ok(()) => {}
            // Not an error: the signal was meant to reload the certificate.
            Err(KeepKeys::Alone) if self.node.speaks_tls() => {}
            Err(error) => tracing::error!(
                error = &error as &dyn Error,
                "the cluster key was not reloaded; nothing was changed"
            ),
        }
    }

    fn scheme(&self) -> &'static str {
        if self.node.speaks_tls() {
            "https"
        } else {
            "http"
        }
    }

    /// Lets commands find the node by its data folder.
    fn publish(&self, settings: &Settings) -> Option<AddressFile> {
        AddressFile::publish(
            &settings.data_dir,
            self.scheme(),
            self.client_addr(),
            self.admin_addr(),
        )
        .inspect_err(|error| tracing::warn!(%error, "cannot write the addresses to data_dir"))
        .ok()
    }

    /// Prints the node's name, addresses and data folder.
    fn introduce(&self, settings: &Settings) -> io::Result<()> {
        let scheme = self.scheme();
        // Log shippers expect JSON lines on both of a pod's streams, and on the audit stream.
        let is_shipped = settings.audit_stdout || settings.kubernetes_stateful_set.is_some();
        if is_shipped && settings.logging_format == LogFormat::Json {
            tracing::info!(
                release = crate::release::describe(),
                node = self.name(),
                clients = format!("{scheme}://{}", self.client_addr()),
                admin = format!("{scheme}://{}", self.admin_addr()),
                "the node listens"
            );
            return Ok(());
        }
        let lines = [
            format!("StemeDB {} node {}", crate::release::VERSION, self.name()),
            format!(
                "  clients  {scheme}://{}  (dashboard at /, API at /docs)",
                self.client_addr()
            ),
            format!("  admin    {scheme}://{}", self.admin_addr()),
            format!(
                "  data     {} ({} index)\n",
                settings.data_dir.display(),
                settings.index_engine.as_str()
            ),
        ];
        // Bypass the stdout buffer: bytes that it could not write would fail again at exit.
        let out = match settings.audit_stdout {
            true => io::stderr().as_fd().try_clone_to_owned(),
            false => io::stdout().as_fd().try_clone_to_owned(),
        };
        File::from(out?).write_all(lines.join("\n").as_bytes())
    }

    /// Stops the node, as [`RunningNode::shutdown`] does, and then the runtime. Returns the error
    /// that made the node stop, if there was one.
    pub fn stop(self) -> Option<String> {
        let Self { runtime, node } = self;
        let blocking_calls_max = node.drain / 3;
        let why = runtime.block_on(node.shutdown());
        runtime.shutdown_timeout(blocking_calls_max);
        why
    }
}

/// The signals that a daemon handles.
struct DaemonSignals {
    hung_up: Signal,
    terminated: Signal,
    interrupted: Signal,
    was_interrupted: bool,
    _heeded: HeededSignals,
}

impl DaemonSignals {
    /// Installs the signal handlers, so that SIGTERM and SIGINT no longer end the process.
    fn with(hung_up: Signal) -> Result<Self, StartError> {
        Ok(Self {
            hung_up,
            terminated: listen(SignalKind::terminate())?,
            interrupted: listen(SignalKind::interrupt())?,
            was_interrupted: false,
            _heeded: HeededSignals::from_now_on(),
        })
    }
}

fn listen(kind: SignalKind) -> Result<Signal, StartError> {
    signal(kind).map_err(|source| StartError::System {
        what: "signals",
        source,
    })
}

fn new_runtime() -> Result<Runtime, StartError> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build();
    runtime.map_err(|source| StartError::System {
        what: "runtime",
        source,
    })
}

/// Runs a node until a signal or an error stops it. Its two addresses go to standard output, the
/// log to standard error.
///
/// # Errors
///
/// [`NodeFailure::Failed`] if it could not start, or had to stop because its disk failed;
/// [`NodeFailure::Restart`] if its roster asks for work that only a start can do.
pub fn serve(settings: Settings) -> Result<(), NodeFailure> {
    let world = World::machine();
    let _telemetry = start_logging(&settings)?;
    must_be_mounted(&settings)?;
    crate::private_files::restrict_node(&settings);
    let settings = crate::serve::open_files::fit(settings);
    let settings = prepare(settings, &world)?;
    let disk = Arc::clone(&world.disk);
    let (mut node, mut signals) = Daemon::start_with_signals(&settings, world)
        .map_err(|error| NodeFailure::of("the node did not start", &error))?;
    link_from_default(&settings);
    let addresses = node.publish(&settings);
    if let Err(error) = node.introduce(&settings) {
        tracing::warn!(
            error = &error as &dyn Error,
            "cannot print the addresses; the node runs anyway"
        );
    }
    let informer = node
        .runtime
        .spawn(supervisor::inform(NodePulse(node.node.database.clone())));
    let mut verdict = node.wait_for_the_end(&mut signals);
    tracing::info!("stopping");
    drop(addresses);
    informer.abort();
    supervisor::notify(&[NotifyState::Stopping]);
    if signals.was_interrupted {
        node.node.stop_wait = Duration::ZERO;
    }
    node.prepare_to_stop(&mut signals);
    if let (Some(RosterVerdict::Leave), Some(roster)) = (verdict, &node.node.roster) {
        verdict = Some(node.runtime.block_on(roster.after_leaving()));
    }
    let restart = verdict.and_then(RosterVerdict::restart);
    if restart.is_some() {
        node.node.notice = Duration::ZERO; // it has no clients
    }
    if let Some((_, Some(order))) = restart {
        (order.keep(disk.as_ref(), &settings.data_dir, node.name()))
            .map_err(|error| NodeFailure::of("the node had to stop", &error))?;
    }
    end_at_the_deadline(&settings)?;
    match node.stop() {
        None => restart.map_or(Ok(()), |(why, _)| {
            Err(NodeFailure::Restart(format!(
                "start this node again, {why}"
            )))
        }),
        // This exit code keeps a service manager from restarting it as a new, empty node.
        Some(why)
            if !settings
                .data_dir
                .join(node_transport::identity::FILE)
                .exists() =>
        {
            Err(NodeFailure::Usage(format!(
                "the node had to stop: {why}; put its data folder back before you start it again"
            )))
        }
        Some(why) => Err(NodeFailure::Failed(format!("the node had to stop: {why}"))),
    }
}

/// Ends the process once the notice period and the shutdown deadline have passed, even if the node
/// is still writing. Everything acknowledged is on disk, and the next start checks the index.
fn end_at_the_deadline(settings: &Settings) -> Result<(), NodeFailure> {
    let deadline =
        Duration::from_millis(settings.shutdown_notice_ms + settings.shutdown_deadline_ms);
    let watchdog = std::thread::Builder::new()
        .name("deadline".to_owned())
        .spawn(move || {
            std::thread::park_timeout(deadline);
            tracing::warn!("the shutdown deadline has passed; the next start finishes the work");
            std::process::exit(0);
        });
    watchdog
        .map(drop)
        .map_err(|error| NodeFailure::of("cannot start a thread", &error))
}
