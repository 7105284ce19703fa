//! The client side of calls to the other nodes.
//!
//! It knows addresses, connections and deadlines. Its callers decide which node to call, and what a
//! failure leads to.
//!
//! Large futures are boxed: the body of an `async fn` is compiled into each crate that awaits it.

mod paths;
mod relay;
mod stores;

use super::certificate::ShownKey;
use super::conversation::SyncStream;
use super::credentials::{CallDemand, Credentials};
use super::error::CallError;
use super::latency::PeerLatency;
use super::pages::PageStream;
use crate::rpc::channels::{FOLLOWED_MAX, KeepAlive, PeerChannels, STREAMS_MAX, channel};
use crate::rpc::client::RpcClient;
use crate::rpc::scan_stream::ScanStream;
use cluster::{NodeId, NodeKey, TableEpoch};
use futures_util::future::BoxFuture;
use node_world::World;
use proto::limits::MESSAGE_BYTES_MAX;
use proto::wire::control_client::ControlClient;
use proto::wire::data_client::DataClient;
use proto::wire::raft_client::RaftClient;
use proto::{
    BequeathReply, BequeathRequest, BodiesPage, BodiesRequest, CompareRequest, ConfirmReply,
    ConfirmRequest, FetchReply, FetchRequest, FindReply, FindRequest, FollowPage, FollowRequest,
    GreetReply, GreetRequest, Message, NodeReport, ProposeReply, ProposeRequest, RaftReply,
    RaftRequest, ReportRequest, RowsReply, RowsRequest, SalvagedRecords, ScanPage, ScanRequest,
    SupplyReply, SupplyRequest, TableReply, TableRequest, wire,
};
use std::collections::BTreeMap;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore, mpsc, watch};
use tokio::time::{Instant, timeout_at};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};

/// The clients for the other nodes. Clones share them.
#[derive(Clone, Debug)]
pub struct RpcPeers(Arc<SharedPeers>);

#[derive(Debug)]
struct SharedPeers {
    world: World,
    credentials: Arc<Credentials>,
    known: RwLock<BTreeMap<NodeId, Arc<RpcPeer>>>,
    newer_table: watch::Sender<Option<(TableEpoch, NodeId)>>,
    refused: Arc<Notify>,
}

#[derive(Debug)]
struct RpcPeer {
    client: RpcClient,
    channels: PeerChannels,
    streams: Arc<Semaphore>,
    followed: Arc<Semaphore>,
    stores: stores::PeerStores,
    is_in_other_zone: bool,
    questions: relay::RelayedQuestions,
    latency: PeerLatency,
}

impl RpcPeers {
    /// Knows no node yet. Calls are made through `world`, under `credentials`.
    pub fn new(world: &World, credentials: Arc<Credentials>) -> Self {
        let (newer_table, _) = watch::channel(None);
        let known = RwLock::default();
        let refused = Arc::default();
        Self(Arc::new(SharedPeers {
            world: world.clone(),
            credentials,
            known,
            newer_table,
            refused,
        }))
    }

    /// Sets the address at which a node is called from now on. Calls in progress go on at the old
    /// one.
    ///
    /// # Panics
    ///
    /// Outside a tokio runtime.
    pub fn set_address(&self, node: NodeId, address: SocketAddr) {
        let mut known = self.0.known.write().unwrap_or_else(PoisonError::into_inner);
        if known
            .get(&node)
            .is_none_or(|peer| peer.client.address != address)
        {
            let peer = RpcPeer::at(self.client(address, Some(node)), &self.0.world, false);
            known.insert(node, Arc::new(peer));
        }
    }

    /// Forgets a node: it is not called any more.
    pub fn forget(&self, node: NodeId) {
        self.0
            .known
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&node);
    }

    /// The address at which a node is called.
    pub fn address(&self, node: NodeId) -> Option<SocketAddr> {
        self.peer(node).ok().map(|peer| peer.client.address)
    }

    /// Moving average of a node's response time to reads; none if it was not asked in the last ten
    /// seconds. A call that fails counts with the time that it took.
    pub fn latency(&self, node: NodeId) -> Option<Duration> {
        self.peer(node)
            .ok()?
            .latency
            .at(self.0.world.clock.monotonic())
    }

    /// How many calls of any kind a node has answered at its present address.
    pub fn answers(&self, node: NodeId) -> u64 {
        self.peer(node)
            .map_or(0, |peer| peer.client.answers.load(Ordering::Relaxed))
    }

    /// The newest placement table that a peer named, and that peer, if the table was newer than
    /// what this node knew then.
    pub fn newer_table(&self) -> watch::Receiver<Option<(TableEpoch, NodeId)>> {
        self.0.newer_table.subscribe()
    }

    /// Returns when a peer refuses a call with [`CallError::Refused`], or has refused one since
    /// this was last called.
    pub async fn refused(&self) {
        self.0.refused.notified().await;
    }

    /// Asks which node listens at `address`, on a connection of its own.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn greet(
        &self,
        address: SocketAddr,
        request: GreetRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<GreetReply, CallError>> {
        Box::pin(async move {
            let client = self.client(address, None);
            let shown = client.shown.clone();
            let channel = connect(&client, &self.0.world, KeepAlive::Never);
            let send = |wire| {
                let mut stub = control(&channel);
                async move { stub.greet(wire).await }
            };
            let reply: GreetReply = client
                .ask("greet", CallDemand::Greeting, deadline, request, send)
                .await?;
            let id = NodeId(reply.greeting.node);
            let key = NodeKey(reply.greeting.key);
            // A node must answer for itself: under its own key, and under no other node's id.
            if key.node() == id && shown.key().is_none_or(|shown| shown == key) {
                Ok(reply)
            } else {
                Err(CallError::WrongNode {
                    theirs: shown.key().map_or(id, |shown| shown.node()),
                })
            }
        })
    }

    /// Sends a message to a node's Raft.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn raft(
        &self,
        to: NodeId,
        request: RaftRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<RaftReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = RaftClient::new(peer.channels.raft.clone())
                    .max_decoding_message_size(MESSAGE_BYTES_MAX);
                async move { stub.call(wire).await }
            };
            let ask = (peer.client).ask("raft", CallDemand::Member, deadline, request, send);
            self.sampled(&peer, ask).await
        })
    }

    /// Asks for the control state.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn table(
        &self,
        to: NodeId,
        request: TableRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<TableReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = control(&peer.channels.control);
                async move { stub.table(wire).await }
            };
            peer.client
                .ask("table", CallDemand::Member, deadline, request, send)
                .await
        })
    }

    /// Asks a node to propose a command to the control plane.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn propose(
        &self,
        to: NodeId,
        request: ProposeRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<ProposeReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = control(&peer.channels.control);
                async move { stub.propose(wire).await }
            };
            peer.client
                .ask("propose", CallDemand::Member, deadline, request, send)
                .await
        })
    }

    /// Asks for a node's report.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn report(
        &self,
        to: NodeId,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<NodeReport, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = control(&peer.channels.control);
                async move { stub.report(wire).await }
            };
            let ask =
                (peer.client).ask("report", CallDemand::Member, deadline, ReportRequest, send);
            self.sampled(&peer, ask).await
        })
    }

    /// Sends a member the ids of records that this node holds, or the records; this node was
    /// removed. The answer has an entry for each of them.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn bequeath(
        &self,
        to: NodeId,
        request: BequeathRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<BequeathReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let asked = match &request.what {
                SalvagedRecords::Ids(ids) => ids.len(),
                SalvagedRecords::Records(records) => records.len(),
            };
            let send = |wire| {
                let mut stub = control(&peer.channels.control);
                async move { stub.bequeath(wire).await }
            };
            let reply: BequeathReply = peer
                .client
                .ask("bequeath", CallDemand::Removed, deadline, request, send)
                .await?;
            match reply.safe.len() {
                found if found == asked => Ok(reply),
                found => Err(CallError::Malformed(format!(
                    "{found} answers on {asked} records"
                ))),
            }
        })
    }

    /// Asks which of these records a node has synced as an owner. The answer has an entry for each
    /// id.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn confirm(
        &self,
        to: NodeId,
        request: ConfirmRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<ConfirmReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let asked = request.ids.len();
            let send = |wire| {
                let mut stub = data(&peer.channels.control);
                async move { stub.confirm(wire).await }
            };
            let ask = peer
                .client
                .ask("confirm", CallDemand::Member, deadline, request, send);
            let reply: ConfirmReply = self.measured(&peer, ask).await?;
            match reply.synced.len() {
                found if found == asked => Ok(reply),
                found => Err(CallError::Malformed(format!(
                    "{found} confirmations of {asked} ids"
                ))),
            }
        })
    }

    /// Asks for records by id. The answer covers the first of the ids, at least one.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn fetch(
        &self,
        to: NodeId,
        request: FetchRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<FetchReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let ids = request.ids.clone();
            let send = |wire| {
                let mut stub = data(&peer.channels.bulk);
                async move { stub.fetch(wire).await }
            };
            let ask = peer
                .client
                .ask("fetch", CallDemand::Member, deadline, request, send);
            let reply: FetchReply = self.measured(&peer, ask).await?;
            let in_order = reply.found.len() <= ids.len()
                && reply
                    .found
                    .iter()
                    .zip(&ids)
                    .all(|(found, id)| found.id == *id);
            if in_order {
                Ok(reply)
            } else {
                Err(CallError::Malformed(
                    "the records found are not the ones asked for".to_owned(),
                ))
            }
        })
    }

    /// Has a node find claims in some of its homes.
    ///
    /// # Errors
    ///
    /// [`CallError`]; also from a node whose release does not have this call.
    pub fn find(
        &self,
        to: NodeId,
        request: FindRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<FindReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = data(&peer.channels.bulk);
                async move { stub.find(wire).await }
            };
            let ask = peer
                .client
                .ask("find", CallDemand::Member, deadline, request, send);
            Box::pin(self.measured(&peer, ask)).await
        })
    }

    /// Has a node resolve a stretch of the table.
    ///
    /// # Errors
    ///
    /// [`CallError`]; [`CallError::Malformed`] at a node of an earlier release.
    pub fn rows(
        &self,
        to: NodeId,
        request: RowsRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<RowsReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = data(&peer.channels.bulk);
                async move { stub.rows(wire).await }
            };
            Box::pin(
                peer.client
                    .ask("rows", CallDemand::Member, deadline, request, send),
            )
            .await
        })
    }

    /// Has a node send another one the records that it lacks.
    ///
    /// # Errors
    ///
    /// [`CallError`]; [`CallError::Malformed`] at a node of an earlier release.
    pub fn supply(
        &self,
        to: NodeId,
        request: SupplyRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<SupplyReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = data(&peer.channels.bulk);
                async move { stub.supply(wire).await }
            };
            (peer
                .client
                .ask("supply", CallDemand::Member, deadline, request, send))
            .await
        })
    }

    /// Opens a stream for comparing the homes that this node and another one keep.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn converse(
        &self,
        to: NodeId,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<SyncStream, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let epoch = self.0.credentials.epoch();
            let client = RpcClient {
                routed_by: Some(epoch),
                ..peer.client.clone()
            };
            // The stream stays open, and would have a shared connection pinged all the time.
            let channel = match peer.is_in_other_zone {
                true => connect(&client, &self.0.world, KeepAlive::Never),
                false => peer.channels.bulk.clone(),
            };
            let send = |first: Request<wire::Ask>| {
                let mut stub = data(&channel);
                async move {
                    let (asks, questions) = mpsc::channel(1);
                    asks.try_send(first.into_inner())
                        .or(Err(Status::internal("a new queue is full")))?;
                    let answer = stub.compare(ReceiverStream::new(questions)).await?;
                    Ok((asks, answer.into_inner()))
                }
            };
            let begin = async {
                let (asks, answers) = client
                    .send("compare", deadline, CompareRequest, send)
                    .await?;
                SyncStream::begin(client.clone(), epoch, asks, answers, deadline).await
            };
            self.measured(&peer, begin).await
        })
    }

    /// Asks for questions with all records about each. The deadline counts for the start, and again
    /// for every page.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn scan(
        &self,
        to: NodeId,
        request: ScanRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<ScanStream, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = data(&peer.channels.bulk);
                async move { stub.scan(wire).await }
            };
            let open =
                peer.stream::<_, ScanPage, _>("scan", &peer.streams, deadline, request, send);
            self.measured(&peer, open).await.map(ScanStream::new)
        })
    }

    /// Asks for records to repair damaged ones. The deadline counts for the start, and again for
    /// every page.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn bodies(
        &self,
        to: NodeId,
        request: BodiesRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<PageStream<BodiesPage>, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = data(&peer.channels.bulk);
                async move { stub.bodies(wire).await }
            };
            peer.stream("bodies", &peer.streams, deadline, request, send)
                .await
        })
    }

    /// Follows what a node stores. The deadline counts for the start, and again for every page.
    ///
    /// # Errors
    ///
    /// [`CallError`].
    pub fn follow(
        &self,
        to: NodeId,
        request: FollowRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<PageStream<FollowPage>, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = |wire| {
                let mut stub = data(&peer.channels.feed);
                async move { stub.follow(wire).await }
            };
            peer.stream("follow", &peer.followed, deadline, request, send)
                .await
        })
    }

    /// Adds the time that a node took to answer a question in a comparison; see
    /// [`RpcPeers::latency`].
    pub fn took(&self, node: NodeId, time: Duration) {
        if let Ok(peer) = self.peer(node) {
            peer.latency.measured(time, self.0.world.clock.monotonic());
        }
    }

    fn peer(&self, node: NodeId) -> Result<Arc<RpcPeer>, CallError> {
        let known = self.0.known.read().unwrap_or_else(PoisonError::into_inner);
        known
            .get(&node)
            .cloned()
            .ok_or_else(|| CallError::Unreachable(format!("node {node} has no known address")))
    }

    fn client(&self, address: SocketAddr, to: Option<NodeId>) -> RpcClient {
        RpcClient {
            credentials: Arc::clone(&self.0.credentials),
            rpc_faults: Arc::clone(&self.0.world.rpc_faults),
            address,
            to,
            routed_by: None,
            shown: ShownKey::default(),
            newer_table: self.0.newer_table.clone(),
            refused: Arc::clone(&self.0.refused),
            answers: Arc::default(),
            link: Arc::default(),
        }
    }

    /// Measures the duration of a call.
    async fn measured<T>(
        &self,
        peer: &RpcPeer,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let clock = &self.0.world.clock;
        let began = clock.monotonic();
        let answer = call.await;
        let now = clock.monotonic();
        peer.latency.measured(now.saturating_sub(began), now);
        answer
    }
}

impl RpcPeer {
    fn at(client: RpcClient, world: &World, is_in_other_zone: bool) -> Self {
        let keep_alive = match is_in_other_zone {
            true => KeepAlive::DuringCalls,
            false => KeepAlive::Always,
        };
        let channels = PeerChannels::of(|| connect(&client, world, keep_alive));
        let stores = stores::PeerStores::start(&client, &channels.bulk, world);
        let places = |max: u32| Arc::new(Semaphore::new(max as usize));
        let streams = places(STREAMS_MAX);
        let followed = places(FOLLOWED_MAX);
        Self {
            client,
            channels,
            streams,
            followed,
            stores,
            is_in_other_zone,
            questions: relay::RelayedQuestions::default(),
            latency: PeerLatency::default(),
        }
    }

    /// Opens a stream, once there is a place for it.
    async fn stream<Q, P, F>(
        &self,
        name: &'static str,
        places: &Arc<Semaphore>,
        deadline: Duration,
        request: Q,
        send: impl Fn(Request<Q::Wire>) -> F + Sync,
    ) -> Result<PageStream<P>, CallError>
    where
        Q: Message + Clone + Sync,
        P: Message,
        F: Future<Output = Result<Response<Streaming<P::Wire>>, Status>> + Send,
    {
        let until = Instant::now() + deadline;
        let place = timeout_at(until, Arc::clone(places).acquire_owned())
            .await
            .or(Err(CallError::Deadline))?;
        let place = place.or(Err(CallError::Deadline))?;
        let left = until.saturating_duration_since(Instant::now());
        let stream = self.client.send(name, left, request, send).await?;
        Ok(PageStream::new(
            stream.into_inner(),
            self.client.clone(),
            deadline,
            place,
        ))
    }
}

fn connect(client: &RpcClient, world: &World, keep_alive: KeepAlive) -> Channel {
    let seal = client.credentials.seal(client.to, client.shown.clone());
    channel(
        (client.address, &client.link),
        &world.network,
        seal.as_ref(),
        keep_alive,
    )
}

fn control(channel: &Channel) -> ControlClient<Channel> {
    ControlClient::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

fn data(channel: &Channel) -> DataClient<Channel> {
    DataClient::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX)
}
