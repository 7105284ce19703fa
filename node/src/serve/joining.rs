//! Starts a node's part in its cluster, by the settings: the cluster key, the sockets for other
//! nodes, the record of the founding, and the tasks.
//!
//! A node without a cluster key is a cluster of one and opens no socket for others. Its control
//! plane is that of any cluster, so its decisions remain valid when it gets a key and others join.

use super::{StartError, has_other_members};
use crate::access::{openness, stored_bytes};
use crate::advertise::Advertiser;
use crate::anti_entropy::{corruption_repair, handover, hint_delivery, salvage, sessions};
use crate::audit::AuditSender;
use crate::cluster_key::ClusterKeyFile;
use crate::consensus::founder::{self, ClusterBelonging};
use crate::erasure;
use crate::founding_file;
use crate::gossip::{AdvertisedAddresses, GossipHandle, GossipWatch};
use crate::membership::handshake::{NodeInfo, ReceivedGreeting};
use crate::membership::reachability::{MembershipView, detect_failures};
use crate::membership::versions::follow_active_version;
use crate::membership::{CoordinatorSettings, LocalNode, NodeComponents};
use crate::metrics::NodeMetrics;
use crate::replica::stable_time;
use crate::serve::key_reload::KeyReload;
use crate::serve::lifecycle::ClusterLife;
use crate::serve::peer_service::PeerService;
use crate::services::NodeServices;
use crate::settings::{Settings, ZoneName};
use crate::store::local::LocalStore;
use ::cluster::ClusterId;
use ::cluster::founding::{FoundingList, FoundingPromise, FoundingState};
use ::cluster::membership::{self, ClusterKey, Membership};
use api_types::access::ClientKey;
use node_transport::identity::NodeSecret;
use node_transport::rpc::{Credentials, NodeCertificate, RpcPeers, RpcServer};
use node_world::{DatagramSocket, World};
use std::io;
use std::net::SocketAddr;
use std::num::NonZeroU8;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

/// Capacity of the queue of received greetings.
const GREETINGS_MAX: usize = 64;
/// How long a node without a cluster key waits at its start for its control state.
const KNOWN_DEADLINE: Duration = Duration::from_secs(10);
/// How long a node without a cluster key waits for the new lens version at its first start after an
/// upgrade.
const UPGRADE_DEADLINE: Duration = Duration::from_secs(3);

/// The cluster key and the founding state, which a node reads before it opens anything else.
#[derive(Debug)]
pub(super) struct ClusterIdentity {
    key: ClusterKeyFile,
    kept: FoundingPromise,
}

/// The sockets for other nodes, which open before the store does.
#[derive(Debug)]
pub(super) struct ClusterListeners {
    pub(super) key: ClusterKeyFile,
    kept: FoundingPromise,
    server: RpcServer,
    socket: Arc<dyn DatagramSocket>,
    addresses: AdvertisedAddresses,
    advertiser: Advertiser,
}

/// A node's part in its cluster, with its tasks. Dropping it ends them.
#[derive(Debug)]
pub(super) struct ClusterHandle {
    pub(super) services: NodeServices,
    pub(super) tasks: JoinSet<()>,
    /// Reloads the cluster key; `None` for a node that has none.
    pub(super) lock: Option<KeyReload>,
}

/// The parts that every node has, with or without a cluster key.
#[derive(Debug)]
pub(super) struct NodeParts<'a> {
    pub(super) settings: &'a Settings,
    pub(super) world: &'a World,
    pub(super) identity: &'a NodeSecret,
    pub(super) local: LocalStore,
    pub(super) audit: AuditSender,
    pub(super) keys_of_files: Vec<ClientKey>,
}

impl ClusterIdentity {
    /// Reads the cluster key and the founding state. Returns `None` for a node without a cluster
    /// key.
    pub(super) fn read(settings: &Settings, world: &World) -> Result<Option<Self>, StartError> {
        let kept = founding_file::load(world.disk.as_ref(), &settings.data_dir)?;
        let Some(file) = &settings.cluster_key_file else {
            let is_alone = match &kept {
                FoundingPromise::Nothing => true,
                FoundingPromise::Promise(list) | FoundingPromise::Founded(list) => {
                    list.nodes().count() == 1
                        && !has_other_members(world.disk.as_ref(), &settings.data_dir)
                }
                FoundingPromise::Joined(_) => false,
            };
            return if is_alone {
                Ok(None)
            } else {
                Err(StartError::NeedsKey)
            };
        };
        let key = ClusterKeyFile::read(world.disk.as_ref(), file)?;
        if let Some((wanted, is)) = settings
            .cluster_id
            .zip(kept.cluster())
            .filter(|(wanted, is)| wanted != is)
        {
            return Err(StartError::OtherCluster { wanted, is });
        }
        if kept == FoundingPromise::Nothing && settings.seeds.0.is_empty() {
            return Err(StartError::NothingToJoin);
        }
        Ok(Some(Self { key, kept }))
    }
}

impl ClusterListeners {
    /// Opens the sockets for other nodes.
    pub(super) async fn open(
        ClusterIdentity { key, kept }: ClusterIdentity,
        settings: &Settings,
        world: &World,
        clients: SocketAddr,
    ) -> Result<Self, StartError> {
        let listen = |setting, address| {
            move |source| StartError::Listen {
                setting,
                address,
                source,
            }
        };
        let server = RpcServer::bind(world.network.as_ref(), settings.rpc_addr).await;
        let server = server.map_err(listen("rpc_addr", settings.rpc_addr))?;
        let socket = world.network.datagrams(settings.gossip_addr).await;
        let socket = socket.map_err(listen("gossip_addr", settings.gossip_addr))?;
        let unknown = |source| StartError::System {
            what: "address",
            source,
        };
        let rpc = server.address().map_err(unknown)?;
        let gossip = socket.local_address().map_err(unknown)?;
        let bound = AdvertisedAddresses {
            clients,
            rpc,
            gossip,
        };
        let advertiser = Advertiser::new(settings, &world.network, bound);
        let addresses = advertiser.find(None, &[]).await?;
        Ok(Self {
            key,
            kept,
            server,
            socket,
            addresses,
            advertiser,
        })
    }

    /// Starts the tasks that join the cluster and take part in it.
    pub(super) fn join(
        self,
        parts: NodeParts<'_>,
        metrics: &NodeMetrics,
        stop: watch::Receiver<bool>,
    ) -> Result<ClusterHandle, StartError> {
        let Self {
            key,
            kept,
            server,
            socket,
            addresses,
            advertiser,
        } = self;
        let NodeParts {
            settings,
            world,
            identity,
            ..
        } = parts;
        let me = identity.node_key().node();
        let founded = kept.cluster();
        let keys = key.keys();
        let mut credentials = Credentials::new(me, keys.clone(), founded)
            .with_sets(&key.set_key())
            .speaking(world.speaks);
        if world.network.is_open() {
            credentials = credentials.sealed(NodeCertificate::of(identity, &world.clock)?);
        }
        credentials.set_other_sets(key.set_keys().also.as_ref());
        let credentials = Arc::new(credentials);
        let info = info(addresses, settings);
        let (publisher, view) = watch::channel(Arc::new(MembershipView::default()));
        let (received, greetings) = mpsc::channel(GREETINGS_MAX);
        let peers = RpcPeers::new(world, Arc::clone(&credentials));
        let server_credentials = Arc::clone(&credentials);
        let services = assemble(parts, info, (peers, credentials), view, received);

        let mut seed = [0; 32];
        world.entropy.fill(&mut seed).map_err(randomness)?;
        let own = membership::MemberIdentity {
            id: me,
            generation: services.node.generation(),
            gossip: addresses.gossip,
            rpc: addresses.rpc,
            api: addresses.clients,
        };
        let membership = Membership::new(
            own,
            membership::Settings::default(),
            &keys,
            founded,
            &seed,
            services.node.now(),
        );
        let membership = membership.map_err(|error| StartError::System {
            what: "membership",
            source: io::Error::other(error),
        })?;
        let advertised = services.node.info.addresses.clone();
        let control = services.node.control_states();
        let known = GossipWatch {
            seeds: settings.seeds.clone(),
            control,
            own: advertised.subscribe(),
        };
        let gossip = GossipHandle::start(world, socket, membership, known, metrics);

        let lock = KeyReload::new(
            world,
            settings,
            &key,
            Arc::clone(&services.node.credentials),
            gossip.keys(),
            metrics,
        );
        let refused = metrics.connections_refused.clone();
        let mut tasks = JoinSet::new();
        let watch = &world.tasks;
        let node = || Arc::clone(&services.node);
        let repair = || Arc::clone(&services.repair);
        let service = Arc::new(PeerService(services.clone()));
        let calls = server.serve(service, server_credentials, refused, stop);
        tasks.spawn(watch.watch("calls", calls));
        let members = detect_failures(node(), gossip.view(), publisher);
        tasks.spawn(watch.watch("failure-detector", members));
        tasks.spawn(watch.watch("stalls", node().watch_for_stalls()));
        tasks.spawn(watch.watch("disk", Arc::clone(&services.status).watch_disk()));
        tasks.spawn(watch.watch("address", advertiser.follow(advertised, gossip.view())));
        tasks.spawn(watch.watch("version", follow_active_version(node())));
        let erasures = erasure::records::carry_out(Arc::clone(&services.erasures));
        tasks.spawn(watch.watch("erasures", member_only(node(), erasures)));
        let storage = member_only(node(), stored_bytes::run(Arc::clone(&services.access)));
        tasks.spawn(watch.watch("stored bytes", storage));
        let confirming = openness::confirm_while_open(Arc::clone(&services.access));
        tasks.spawn(watch.watch("openness", member_only(node(), confirming)));
        let stable_time = stable_time::run(Arc::clone(&services.replica));
        let sync = sessions::run(repair(), jitter(world)?);
        tasks.spawn(watch.watch("stable time", member_only(node(), stable_time)));
        tasks.spawn(watch.watch("repair", member_only(node(), sync)));
        tasks.spawn(watch.watch("hints", member_only(node(), hint_delivery::run(repair()))));
        tasks.spawn(watch.watch(
            "damage",
            member_only(node(), corruption_repair::run(repair())),
        ));
        tasks.spawn(watch.watch("handover", member_only(node(), handover::run(repair()))));
        tasks.spawn(watch.watch("salvage", salvage::run(repair())));
        let expect = settings
            .bootstrap_expect
            .map_or(0, |expect| usize::try_from(expect).unwrap_or(usize::MAX));
        let life = ClusterLife {
            services: services.clone(),
            world: world.clone(),
            gossip,
            received: greetings,
            data_dir: settings.data_dir.clone(),
            founding: founder::settings(expect),
            kept,
        };
        tasks.spawn(watch.watch("membership", life.live()));
        Ok(ClusterHandle {
            services,
            tasks,
            lock: Some(lock),
        })
    }
}

/// Runs `work` until the node is removed from its cluster, and then waits for ever.
pub(super) async fn member_only(node: Arc<LocalNode>, work: impl Future<Output = ()>) {
    tokio::select! {
        biased;
        () = node.until_removed() => std::future::pending().await,
        () = work => {}
    }
}

/// Starts a node that is a cluster by itself. It is recorded as the founder, so that it can get a
/// key and the cluster can grow. Returns once the node has its control state, or has failed, or
/// after [`KNOWN_DEADLINE`], for example on a full disk.
pub(super) async fn alone(
    parts: NodeParts<'_>,
    clients: SocketAddr,
) -> Result<ClusterHandle, StartError> {
    let settings = parts.settings;
    let world = parts.world.clone();
    let me = parts.identity.node_key().node();
    let mut fatal = parts.local.state.watch_fatal();
    let data_dir = settings.data_dir.clone();
    let founder = FoundingList::new([me].into());
    let kept = FoundingPromise::Founded(founder.clone());
    if founding_file::load(world.disk.as_ref(), &data_dir)? != kept {
        founding_file::keep(world.disk.as_ref(), &data_dir, &kept)?;
        world.workers.settle().await;
    }
    let addresses = AdvertisedAddresses {
        clients,
        rpc: settings.rpc_addr,
        gossip: settings.gossip_addr,
    };
    let info = info(addresses, settings);
    // There are no other nodes to call, so any key will do.
    let credentials = Arc::new(Credentials::new(
        me,
        &ClusterKey([0; 32]),
        Some(ClusterId::of([me])),
    ));
    let peers = RpcPeers::new(&world, Arc::clone(&credentials));
    let (_, view) = watch::channel(Arc::new(MembershipView::default()));
    let (received, _) = mpsc::channel(GREETINGS_MAX);
    let services = assemble(parts, info, (peers, credentials), view, received);
    let node = Arc::clone(&services.node);
    node.set_founding(FoundingState::Founded(founder.cluster()));
    let mut tasks = JoinSet::new();
    let watch = world.tasks.clone();
    tasks.spawn(watch.watch("version", follow_active_version(Arc::clone(&node))));
    tasks.spawn(watch.watch(
        "stable time",
        stable_time::run(Arc::clone(&services.replica)),
    ));
    let storage = stored_bytes::run(Arc::clone(&services.access));
    tasks.spawn(watch.watch("stored bytes", storage));
    // A restored node may have inherited erasure orders.
    let erasures = erasure::records::carry_out(Arc::clone(&services.erasures));
    tasks.spawn(watch.watch("erasures", erasures));
    let consensus = Arc::clone(&services.consensus);
    let takes_part = async move {
        consensus
            .take_part(&world, &data_dir, &ClusterBelonging::Founder(founder))
            .await
    };
    tasks.spawn(watch.watch("membership", takes_part));
    let is_known = async {
        tokio::select! {
            biased;
            _ = node.first_table() => {}
            _ = fatal.wait_for(Option::is_some) => {}
        }
    };
    tokio::time::timeout(KNOWN_DEADLINE, is_known).await.ok(); // on timeout, start unready
    if node.table().is_some() && node.store.is_indexed() {
        let upgraded = node.until_newest_lenses();
        tokio::time::timeout(UPGRADE_DEADLINE, upgraded).await.ok(); // on timeout, upgrade later
    }
    Ok(ClusterHandle {
        services,
        tasks,
        lock: None,
    })
}

fn assemble(
    NodeParts {
        settings,
        world,
        identity,
        local,
        audit,
        keys_of_files,
    }: NodeParts<'_>,
    info: NodeInfo,
    (peers, credentials): (RpcPeers, Arc<Credentials>),
    view: watch::Receiver<Arc<MembershipView>>,
    received: mpsc::Sender<ReceivedGreeting>,
) -> NodeServices {
    let components = NodeComponents {
        key: identity.node_key(),
        speaks: world.speaks,
        store: local,
        peers,
        credentials,
        clock: Arc::clone(&world.clock),
        settings: CoordinatorSettings {
            owner_deadline: Duration::from_millis(settings.write_owner_deadline_ms),
            write_deadline: Duration::from_millis(settings.write_deadline_ms),
            answer_cache_bytes: usize::try_from(settings.read_cache_bytes).unwrap_or(usize::MAX),
            read_hedge: Duration::from_millis(settings.read_hedge_ms),
            read_deadline: Duration::from_millis(settings.read_deadline_ms),
            makes_backups: !settings.backup_address.is_empty(),
            clock_offset_max: Duration::from_millis(settings.clock_offset_max_ms),
            cluster_id: settings.cluster_id,
            copies: copies(settings),
            founds_compatible: settings.bootstrap_compatible,
            founds_with_keys: settings.access_root_key_file.is_some(),
        },
        view,
        info,
        received,
    };
    NodeServices::new(components, audit, identity, settings, keys_of_files)
}

/// Random numbers up to a limit, good enough to keep nodes out of step. Only the seed comes from
/// the world's entropy.
fn jitter(world: &World) -> Result<impl FnMut(u64) -> u64 + Send + 'static, StartError> {
    let mut seed = [0; 32];
    world.entropy.fill(&mut seed).map_err(randomness)?;
    let mut numbers = blake3::Hasher::new_keyed(&seed).finalize_xof();
    Ok(move |max: u64| {
        let mut bytes = [0; 8];
        numbers.fill(&mut bytes);
        u64::from_le_bytes(bytes) % (max + 1)
    })
}

fn randomness(source: io::Error) -> StartError {
    StartError::System {
        what: "randomness",
        source,
    }
}

fn info(addresses: AdvertisedAddresses, settings: &Settings) -> NodeInfo {
    let zone = settings.zone.as_ref().map_or("", ZoneName::as_str);
    let name = settings.automatic_name().unwrap_or_default();
    NodeInfo::new(addresses, zone.to_owned(), name.to_owned())
}

/// The number of copies in a cluster that this node founds.
fn copies(settings: &Settings) -> NonZeroU8 {
    u8::try_from(settings.replication_factor)
        .ok()
        .and_then(NonZeroU8::new)
        .unwrap_or(NonZeroU8::MIN)
}
