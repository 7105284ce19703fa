//! A running node: how it starts, listens, and shuts down gracefully.
//!
//! [`RunningNode`] joins the store, its loops and the HTTP interface; it holds no rule of the
//! database. [`serve`] adds what `stemedb serve` needs around it: a runtime, logging, signals and
//! the two addresses on standard output.
//!
//! The runtime's tasks answer requests; the verifier's loops check signatures; one writer changes
//! the store; one maintenance worker does the background work. On a machine each loop has a thread
//! of its own. A stop ends them from the outside in: new requests are refused, those in flight are
//! answered, the verifier finishes its queue, the writer makes its last commit, and the log is
//! sealed.

mod backup_location;
mod certificate_expiry;
mod certificate_renewal;
mod daemon;
mod database;
mod https;
mod init;
mod joining;
mod key_reload;
mod lifecycle;
mod listen;
mod log_output;
mod logging;
mod open_files;
mod opening;
mod peer_service;
mod preparation;
mod regular_learning;
mod restore;
mod roster_watch;
mod start_order;
mod stopping;
mod supervisor;
mod trace_export;
mod undo;
mod verify;

pub use backup_location::BackupLocation;
pub use daemon::{Daemon, serve};
pub use init::init;
pub use preparation::has_other_members;
pub use restore::{RestoreOrder, RestoreReport, restore, restore_records};
pub use undo::undo_init;
pub use verify::{VerifyReport, verify};

use crate::access::client_keys::warn_if_open;
pub use crate::access::key_files::KeyFileError;
use crate::access::{ClientAccess, key_files};
use crate::advertise::UnknownHost;
use crate::audit::{self, AuditSender};
pub use crate::backup::points::RestorePoint;
use crate::backup::{self, BackupTerms, NodeBackups};
pub use crate::backup::{BackupKeyError, BackupKeys, BackupPin};
use crate::cluster_key::ClusterKeyError;
use crate::consensus::{ConsensusMember, automatic};
use crate::crashes;
use crate::disputes::DisputeSurveys;
use crate::erasure;
use crate::feed::FeedRelays;
pub use crate::founding_file::KeptError;
use crate::login::ClientLogins;
use crate::metrics::NodeMetrics;
use crate::roster::RosterSource;
pub use crate::roster::UnreadableRoster;
pub use crate::serve::https::CertificateError;
use crate::serve::https::HttpsCertificate;
pub use crate::serve::key_reload::KeepKeys;
use crate::serve::key_reload::KeyReload;
use crate::services::NodeServices;
use crate::set_aside::SetAsideData;
use crate::settings::Settings;
use crate::status::StatusReporter;
use crate::store::compaction::Compactor;
use crate::store::loops::{start_loops, start_text_index};
use crate::store::state::{ClockReport, NodeState};
use crate::store::tally::TallyFile;
use crate::store::writer::millis;
use ::cluster::{ClusterId, Millis};
use database::{KeptBackups, NodeDatabase, SharedDatabase};
use futures_util::future::LocalBoxFuture;
use joining::{ClusterHandle, ClusterIdentity, ClusterListeners, NodeParts};
use listen::HttpListeners;
use node_transport::identity::{IdentityError, NodeSecret};
use node_transport::rpc::NoCertificate;
use node_world::{BlockingLoop, BlockingWorkers, World};
use roster_watch::RosterWatch;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;
use storage::store::{Store, StoreError};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

/// Capacity of the queue of backup requests.
const BACKUPS_ORDERED_MAX: usize = 8;
/// Timeout for publishing the final stored-bytes counts at shutdown.
const LAST_PUBLISH_DEADLINE: Duration = Duration::from_secs(1);

/// Why a node did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// An address cannot be listened on.
    #[error("cannot listen on {address} ({setting}): {}", listen::advice(.source))]
    Listen {
        /// The setting that names the address on which the node could not listen.
        setting: &'static str,
        /// The address that could not be bound.
        address: SocketAddr,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// The node's identity cannot be read or created.
    #[error("cannot load the node's identity")]
    Identity(#[from] IdentityError),
    /// The store cannot be opened.
    #[error("the store cannot be opened")]
    Store(#[from] StoreError),
    /// The OS could not provide a resource, such as a thread or random bytes. Check its limits.
    #[error("cannot get {what} from the system")]
    System {
        /// The resource that the OS could not provide, such as a thread.
        what: &'static str,
        /// The underlying I/O error.
        #[source]
        source: io::Error,
    },
    /// The cluster key cannot be read.
    #[error("cannot load the cluster key")]
    Key(#[from] ClusterKeyError),
    /// An access key file cannot be read.
    #[error("cannot load an access key")]
    AccessKey(#[from] KeyFileError),
    /// The list of desired members (the roster) cannot be read.
    #[error("cannot load the roster")]
    Roster(#[from] UnreadableRoster),
    /// The backup key cannot be read.
    #[error("the node cannot encrypt its backups")]
    BackupKey(#[from] BackupKeyError),
    /// The HTTPS certificate cannot be used.
    #[error("cannot load the HTTPS certificate")]
    Https(#[from] CertificateError),
    /// `advertise_host` cannot be resolved.
    #[error("the node cannot determine its advertised address")]
    Advertise(#[from] UnknownHost),
    /// The node cannot create its certificate for connections to other nodes.
    #[error("cannot create the certificate for connections between nodes")]
    Certificate(#[from] NoCertificate),
    /// The founding state cannot be read or written.
    #[error("cannot determine the node's cluster")]
    Kept(#[from] KeptError),
    /// The node belongs to another cluster than the setting says. Correct the setting, or the
    /// folder.
    #[error("cluster.id: the node in this data_dir belongs to cluster {is}, not to {wanted}")]
    OtherCluster {
        /// The id of the cluster that the settings expect this node to belong to.
        wanted: ClusterId,
        /// The cluster that the node belongs to.
        is: ClusterId,
    },
    /// The node belongs to a cluster of several nodes, and was started without its key.
    #[error(
        "cluster_key_file: the node in this data_dir belongs to a cluster of several nodes; name \
         the file with its key"
    )]
    NeedsKey,
    /// A new node has a cluster key but no seeds. It founds no cluster by itself, since it may have
    /// lost its disk while its cluster still exists.
    #[error(
        "seeds: this node has a cluster key and belongs to no cluster yet; name nodes of the \
         cluster that it is to join, or the other founders of a new one (bootstrap_expect). To \
         begin with one node, run `stemedb node init` first"
    )]
    NothingToJoin,
    /// The folder of the log is empty, though the node had a log there. Mount its disk, or replace
    /// the node.
    #[error(
        "wal_dir: {0} is empty, and this node had a log there. Mount its disk and start again. If \
         the disk is lost, replace the node by a new one (`stemedb node replace`); restore a \
         standalone node from a backup (`stemedb restore`)"
    )]
    NoLog(PathBuf),
    /// Two metrics share a name: a fault in this program.
    #[error("cannot register the metrics")]
    Metrics(#[from] prometheus::Error),
}

/// A running node, on the runtime in which it was started.
///
/// Dropped without [`RunningNode::shutdown`], it goes on until the runtime ends.
#[derive(Debug)]
pub struct RunningNode {
    /// Ends the listeners for clients and operators, and the feeds.
    closing: watch::Sender<bool>,
    /// Ends the calls of other nodes, and the text index.
    stopping: watch::Sender<bool>,
    /// The listeners for clients and operators, until they have ended.
    servers: Option<tokio::task::JoinHandle<()>>,
    roster: Option<Arc<RosterWatch>>,
    tasks: JoinSet<()>,
    loops: Vec<BlockingLoop>,
    lock: Option<KeyReload>,
    certificate: Option<HttpsCertificate>,
    state: Arc<NodeState>,
    /// A weak reference, so that it does not keep the store's writer running: the writer ends once
    /// all senders to its queue are dropped.
    database: Weak<NodeDatabase>,
    consensus: Weak<ConsensusMember>,
    access: Weak<ClientAccess>,
    status: Weak<StatusReporter>,
    /// Maximum time that a shutdown waits until the cluster can safely do without this node.
    stop_wait: Duration,
    notice: Duration,
    drain: Duration,
    name: String,
    client_addr: SocketAddr,
    admin_addr: SocketAddr,
}

impl RunningNode {
    /// Starts a node in this world, on the runtime of the caller, and returns once it listens. It
    /// may still be rebuilding its index; `/v1/ready` says when that is done. Opening the store
    /// blocks the calling thread for as long as recovery takes.
    ///
    /// # Errors
    ///
    /// [`StartError`] if the node cannot start. Nothing is left running.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime with timers.
    #[inline(never)] // and boxed: else each crate that calls it compiles the whole node again
    pub fn start_in(
        settings: &Settings,
        world: World,
    ) -> LocalBoxFuture<'_, Result<Self, StartError>> {
        Box::pin(async {
            let (node, ()) = Self::start_with(settings, world, || Ok(())).await?;
            Ok(node)
        })
    }

    /// Like [`RunningNode::start_in`], but calls `before_serving` before it serves any request.
    async fn start_with<T>(
        settings: &Settings,
        world: World,
        before_serving: impl FnOnce() -> Result<T, StartError>,
    ) -> Result<(Self, T), StartError> {
        let system = |what| move |source| StartError::System { what, source };
        let cluster_identity = ClusterIdentity::read(settings, &world)?;
        let backup_terms = backup_terms(settings, &world)?;
        let keys_of_files = key_files::read(settings, world.disk.as_ref(), world.clock.wall_ms())?;
        let roster = RosterSource::of(settings, &world)?;
        let certificate = HttpsCertificate::of(settings, &world.disk)?;
        let listeners = HttpListeners::bind(settings, world.network.as_ref()).await?;
        let (client_addr, admin_addr) = listeners.addresses().map_err(system("address"))?;

        let cluster_listeners = match cluster_identity {
            Some(cluster_identity) => {
                Some(ClusterListeners::open(cluster_identity, settings, &world, client_addr).await?)
            }
            None => None,
        };
        let World {
            disk,
            clock,
            workers,
            ..
        } = &world;
        let state = new_state(&world)?;
        let wal_dir = settings.wal_folder();
        let db_dir = settings.db_folder();
        let mut secret = [0; 32];
        world
            .entropy
            .fill(&mut secret)
            .map_err(system("randomness"))?;
        let identity =
            NodeSecret::load_or_create(disk.as_ref(), &settings.data_dir, &wal_dir, secret)?;
        let set_key = opening::set_key(
            &identity,
            cluster_listeners
                .as_ref()
                .map(|cluster_listeners| &cluster_listeners.key),
        );
        let setup = opening::setup(settings, &world, &state, set_key)?;
        let engine = setup.engine;
        let (appender, reader, report) = Store::open(setup)?;
        opening::log_report(&report);
        state.damaged.note_lost(&report);
        let has_crashed = !report.recovery.clean;
        state.note_crashes(crashes::note(
            disk.as_ref(),
            &settings.data_dir,
            has_crashed,
            clock.wall_ms(),
        ));
        if settings.accept_clock_jump {
            appender
                .clock()
                .accept_jump(clock.wall_ms(), millis(clock.monotonic()));
            state.set_clock_word(ClockReport::Right);
        }
        workers.settle().await;

        let for_compactions = appender.maintenance();
        let (mut loops, local) = start_loops(
            settings,
            &world,
            &state,
            identity.agent(),
            (appender, TallyFile::open(disk.as_ref(), &settings.data_dir)),
            report,
        )
        .map_err(system("thread"))?;
        let (audit, audit_loop) =
            start_audit(settings, &world, &state).map_err(system("thread"))?;
        loops.push(audit_loop);
        let (stopping, stop) = watch::channel(false);
        let text_index = start_text_index(settings, &world, &local, stop.clone());
        loops.extend(text_index.map_err(system("thread"))?);
        let parts = NodeParts {
            settings,
            world: &world,
            identity: &identity,
            local: local.clone(),
            audit: audit.clone(),
            keys_of_files,
        };
        let ClusterHandle {
            services,
            mut tasks,
            lock,
        } = match cluster_listeners {
            Some(cluster_listeners) => {
                cluster_listeners.join(parts, &state.metrics, stop.clone())?
            }
            None => joining::alone(parts, client_addr).await?,
        };
        let backups = keep_backups(backup_terms, &world, &services, &mut tasks);
        let compactor = Arc::new(Compactor::new(for_compactions, &local, workers));
        let replica = Arc::clone(&services.replica);
        let compaction = Arc::clone(&compactor).run(move || replica.has_partitions_moving());
        tasks.spawn(world.tasks.watch_job("compaction", compaction));
        let decisions = Arc::clone(&services.node).follow_loss_decisions();
        tasks.spawn(world.tasks.watch("losses", decisions));
        let keys = key_files::add(Arc::clone(&services.access));
        tasks.spawn(world.tasks.watch_part("key files", keys));
        warn_if_reachable(settings, &world, &services, &mut tasks);
        keep_renewing(certificate.as_ref(), &world, &state, &mut tasks);
        let readers_max = usize::try_from(settings.feed_readers_max).unwrap_or(usize::MAX);
        let (closing, close) = watch::channel(false);
        let relays = FeedRelays::new(services.clone(), readers_max, close.clone());
        let roster = keep_members(settings, roster, &world, &services, &mut tasks);
        keep_learning(settings, &world, (&services, &relays), &mut tasks);
        let database = Arc::new(NodeDatabase {
            surveys: DisputeSurveys::default(),
            identity: identity_at_start(&identity),
            engine: engine.as_str(),
            audit,
            relays,
            services,
            reader,
            writer: local.writer,
            blocking_pool: local.blocking_pool,
            compactor,
            backups,
            started: clock.monotonic(),
            write_deadline: Duration::from_millis(settings.write_deadline_ms),
            state: Arc::clone(&state),
            entropy: Arc::clone(&world.entropy),
            login: ClientLogins::new(settings),
            disk: Arc::clone(disk),
            wal_dir,
            db_dir,
        });
        let weak = Arc::downgrade(&database);
        let consensus = Arc::downgrade(&database.services.consensus);
        let access = Arc::downgrade(&database.services.access);
        let status = Arc::downgrade(&database.services.status);
        let prepared = before_serving()?;
        let database = Arc::new(SharedDatabase::new(database));
        let (tls, leaving) = (certificate.as_ref(), Arc::clone(&state));
        let servers = listeners.serve(database, settings, tls, leaving, close);
        // The HTTP servers end before the node does if it leaves its cluster.
        let servers = tokio::spawn(world.tasks.watch_part("http", servers));
        // The last quarter of the deadline is for the last commit and the seal.
        let drain = Duration::from_millis(settings.shutdown_deadline_ms / 4 * 3);
        let node = Self {
            closing,
            stopping,
            servers: Some(servers),
            roster,
            tasks,
            loops,
            lock,
            certificate,
            state,
            database: weak,
            consensus,
            access,
            status,
            stop_wait: Duration::from_millis(settings.shutdown_wait_ms),
            notice: Duration::from_millis(settings.shutdown_notice_ms),
            drain,
            name: identity.name(),
            client_addr,
            admin_addr,
        };
        Ok((node, prepared))
    }

    /// The node's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the address on which the node listens for client requests.
    pub fn client_addr(&self) -> SocketAddr {
        self.client_addr
    }

    /// Returns the address on which the node serves the admin API.
    pub fn admin_addr(&self) -> SocketAddr {
        self.admin_addr
    }

    /// Reads the file with the cluster's key again, and applies it. Calls and packets under way are
    /// not disturbed.
    ///
    /// # Errors
    ///
    /// [`KeepKeys`]: nothing has changed.
    pub async fn reread_cluster_key(&self) -> Result<(), KeepKeys> {
        self.lock.as_ref().ok_or(KeepKeys::Alone)?.change().await
    }

    /// Reads the certificate for clients again, if there is one. Open connections are not
    /// disturbed.
    ///
    /// # Errors
    ///
    /// [`CertificateError`]: nothing has changed.
    pub fn reread_certificate(&self) -> Result<(), CertificateError> {
        if let Some(certificate) = &self.certificate {
            certificate.reread()?;
            self.state
                .metrics
                .set_certificate_expiry(certificate.expiry_s());
        }
        Ok(())
    }

    /// Whether the client and admin listeners use TLS.
    pub fn speaks_tls(&self) -> bool {
        self.certificate.is_some()
    }

    /// Waits until an error stops the node, for example of its disk. The caller must still call
    /// [`RunningNode::shutdown`] then.
    pub fn failed(&self) -> impl Future<Output = ()> + Send + use<> {
        let mut fatal = self.state.watch_fatal();
        async move {
            if fatal.wait_for(Option::is_some).await.is_err() {
                std::future::pending::<()>().await; // the node has stopped without an error
            }
        }
    }

    /// Stops the node: requests in flight are answered, and the log is sealed. Returns the error
    /// that made the node stop, if there was one. Without one, the node first goes on serving for
    /// `shutdown_notice_ms` while it reports that it is not ready.
    ///
    /// Requests that are unanswered after three quarters of `shutdown_deadline_ms` are cut off. How
    /// long the loops then take to finish depends on the disk.
    pub async fn shutdown(mut self) -> Option<String> {
        self.give_notice().await;
        self.stopping.send_replace(true);
        let control = (self.consensus.upgrade()).and_then(|consensus| consensus.control());
        let access = self.access.upgrade();
        self.close_listeners().await;
        let Self {
            mut tasks,
            loops,
            state,
            roster,
            ..
        } = self;
        drop(roster); // it holds a sender that keeps the writer alive
        if let Some(access) = access {
            let published =
                tokio::time::timeout(LAST_PUBLISH_DEADLINE, access.publish_stored_bytes());
            published.await.ok(); // on timeout the last counts are lost, as after a crash
        }
        tasks.shutdown().await;
        if let Some(control) = control {
            control.shutdown().await;
        }
        for worker in loops {
            worker.ended().await;
        }
        state.fatal()
    }

    /// Reports this node as not ready, and keeps serving until load balancers have noticed.
    async fn give_notice(&mut self) {
        self.state.leave();
        let notice = std::mem::take(&mut self.notice);
        if !notice.is_zero() && self.state.fatal().is_none() {
            tokio::time::sleep(notice).await;
        }
    }

    /// Stops accepting client and admin requests, and finishes those in flight.
    async fn close_listeners(&mut self) {
        self.closing.send_replace(true);
        let Some(servers) = &mut self.servers else {
            return;
        };
        let ended = tokio::time::timeout(self.drain, &mut *servers).await;
        if ended.is_err() {
            tracing::warn!(
                "requests were still in flight at the shutdown deadline and are cut off"
            );
            servers.abort();
            servers.await.ok(); // it was cancelled, as asked
        }
        self.servers = None;
    }
}

/// Starts the expiry of set-aside files and, if configured, automatic membership. Returns the
/// roster watch, if there is a roster.
fn keep_members(
    settings: &Settings,
    source: Option<RosterSource>,
    world: &World,
    services: &NodeServices,
    tasks: &mut JoinSet<()>,
) -> Option<Arc<RosterWatch>> {
    if let Some(data) = SetAsideData::find(settings, &world.disk) {
        let expiry = Arc::clone(&services.erasures).expire_set_aside(data);
        tasks.spawn(world.tasks.watch_part("set aside", expiry));
    }
    settings.automatic_name()?;
    let node = || Arc::clone(&services.node);
    let roster = source.map(|source| Arc::new(RosterWatch::new(node(), source, settings)));
    let mut rosters = watch::channel(None).1;
    if let Some(roster) = &roster {
        rosters = roster.rosters();
        tasks.spawn(world.tasks.watch_job("roster", Arc::clone(roster).follow()));
    }
    let shrink_delay = Millis(settings.cluster_shrink_delay_ms);
    let changes = automatic::run(Arc::clone(&services.consensus), rosters, shrink_delay);
    let changes = joining::member_only(node(), changes);
    tasks.spawn(world.tasks.watch_job("automatic membership", changes));
    roster
}

/// Starts the loop that writes the audit log.
fn start_audit(
    settings: &Settings,
    world: &World,
    state: &NodeState,
) -> io::Result<(AuditSender, BlockingLoop)> {
    let limits = audit::AuditLimits::of(settings);
    let (audit, writer) = AuditSender::new(world, &settings.data_dir, limits, &state.metrics);
    let work = world.tasks.watch_job("audit", writer.work());
    let panicked = || tracing::error!("the audit log has stopped; queries are still answered");
    Ok((audit, world.workers.start("audit", work, panicked)?))
}

/// Warns if the cluster has no access keys and other machines can reach the node.
fn warn_if_reachable(
    settings: &Settings,
    world: &World,
    services: &NodeServices,
    tasks: &mut JoinSet<()>,
) {
    let addresses = [settings.bind_addr, settings.admin_addr];
    if addresses.iter().any(|address| !address.ip().is_loopback()) {
        let warning = warn_if_open(Arc::clone(&services.access));
        tasks.spawn(world.tasks.watch_part("open access", warning));
    }
}

/// Starts the task that reloads the HTTPS certificate, if there is one.
fn keep_renewing(
    certificate: Option<&HttpsCertificate>,
    world: &World,
    state: &Arc<NodeState>,
    tasks: &mut JoinSet<()>,
) {
    if let Some(certificate) = certificate {
        let workers = world.workers.clone();
        let renewal = certificate_renewal::run(certificate.clone(), workers, Arc::clone(state));
        tasks.spawn(world.tasks.watch_job("certificate", renewal));
    }
}

/// Starts periodic learning, if `learn.every_ms` is set.
fn keep_learning(
    settings: &Settings,
    world: &World,
    (services, relays): (&NodeServices, &FeedRelays),
    tasks: &mut JoinSet<()>,
) {
    if settings.learn_every_ms > 0 {
        let every = Duration::from_millis(settings.learn_every_ms);
        let runs = regular_learning::run(services.clone(), relays.clone(), every);
        tasks.spawn(world.tasks.watch_job("learning", runs));
    }
}

/// The identity that a node reports. Its cluster and its start are looked up on request.
fn identity_at_start(secret: &NodeSecret) -> api::database::NodeIdentity {
    api::database::NodeIdentity {
        version: crate::release::VERSION.to_owned(),
        node_id: secret.name(),
        cluster_id: None,
        started_at_ms: 0,
    }
}

/// Creates the node's shared state. Process metrics are added only if the node runs on real
/// threads.
fn new_state(world: &World) -> Result<Arc<NodeState>, StartError> {
    let metrics = NodeMetrics::new()?;
    let state = NodeState::new(Arc::clone(&world.clock), world.tasks.clone(), metrics);
    if matches!(world.workers, BlockingWorkers::Threads) {
        state.metrics.add_process()?;
    }
    Ok(Arc::new(state))
}

/// Reads the backup configuration. Returns `None` if backups are off.
fn backup_terms(settings: &Settings, world: &World) -> Result<Option<BackupTerms>, StartError> {
    if settings.backup_address.is_empty() {
        return Ok(None);
    }
    let disk = world.disk.as_ref();
    Ok(Some(BackupTerms {
        address: settings.backup_address.clone(),
        keys: BackupKeys::read(disk, settings.backup_key_file.as_deref())?,
        every: Duration::from_millis(settings.backup_every_ms),
        keep_days: settings.backup_keep_days,
        ancestors: crate::founding_file::load_ancestors(disk, &settings.data_dir)?,
        data_dir: settings.data_dir.clone(),
    }))
}

/// Starts the backup task, if configured, and the tasks that erase from backups, the audit log and
/// embeddings. Returns the queue for backup requests.
fn keep_backups(
    terms: Option<BackupTerms>,
    world: &World,
    services: &NodeServices,
    tasks: &mut JoinSet<()>,
) -> Option<KeptBackups> {
    let keep_days = terms.as_ref().map(|terms| terms.keep_days);
    let backups = terms.map(|terms| make_backups(terms, world, services, tasks));
    // A node without backups must still acknowledge erasure orders, since others wait for it.
    let erasures = erasure::backups::carry_out(Arc::clone(&services.erasures), backups.clone());
    let erasures = joining::member_only(Arc::clone(&services.node), erasures);
    tasks.spawn(world.tasks.watch_job("erasures in backups", erasures));
    let subjects =
        erasure::subject_orders::carry_out(Arc::clone(&services.erasures), backups.clone());
    let subjects = joining::member_only(Arc::clone(&services.node), subjects);
    tasks.spawn(world.tasks.watch_job("erasures of subjects", subjects));
    let orphans = erasure::embeddings::erase_orphans(Arc::clone(&services.erasures));
    let orphans = joining::member_only(Arc::clone(&services.node), orphans);
    tasks.spawn(world.tasks.watch_job("erasures of embeddings", orphans));
    Some(KeptBackups {
        orders: backups?,
        keep_days: keep_days?,
    })
}

fn make_backups(
    terms: BackupTerms,
    world: &World,
    services: &NodeServices,
    tasks: &mut JoinSet<()>,
) -> mpsc::Sender<backup::BackupOrder> {
    let (orders, ordered) = mpsc::channel(BACKUPS_ORDERED_MAX);
    let archive = NodeBackups {
        node: services.node.id,
        terms,
        local: services.node.store.clone(),
        world: world.clone(),
        coverage: services.status.clone(),
        newest: services.node.control_states(),
    };
    tasks.spawn(
        world
            .tasks
            .watch_job("backup", backup::run(archive, ordered)),
    );
    orders
}
