//! The client side of calls to the other nodes.
//!
//! This module manages addresses, connections and timeouts. Its callers decide which node to call
//! and how to handle failures.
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
use crate::rpc::channels::{
    FOLLOWED_MAX, KeepAlive, PeerChannels, RAFT_LARGE_BYTES, STREAMS_MAX, channel,
};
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

/// A function that sends a message to a gRPC method, through a new stub for each attempt.
macro_rules! method {
    ($stub:expr, $method:ident) => {
        |wire| {
            let mut stub = $stub;
            async move { stub.$method(wire).await }
        }
    };
}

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
    /// Creates a client set with no known peers. Calls go through `world` and are authenticated
    /// with `credentials`.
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

    /// Sets a node's address for future calls. Calls in flight continue to use the old address.
    ///
    /// # Panics
    ///
    /// Panics if called outside a tokio runtime.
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

    /// Removes a node's address and client, so that further calls to it fail.
    pub fn forget(&self, node: NodeId) {
        self.0
            .known
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .remove(&node);
    }

    /// Returns a node's address, or `None` if the node is unknown.
    pub fn address(&self, node: NodeId) -> Option<SocketAddr> {
        self.peer(node).ok().map(|peer| peer.client.address)
    }

    /// Returns the moving average of a node's read latency, or `None` if there was no read in the
    /// last ten seconds. Failed calls are included.
    pub fn latency(&self, node: NodeId) -> Option<Duration> {
        self.peer(node)
            .ok()?
            .latency
            .at(self.0.world.clock.monotonic())
    }

    /// Returns the number of responses received from a node at its current address.
    pub fn answers(&self, node: NodeId) -> u64 {
        self.peer(node)
            .map_or(0, |peer| peer.client.answers.load(Ordering::Relaxed))
    }

    /// Subscribes to the highest placement epoch that a peer reported while ahead of this node,
    /// together with that peer's id.
    pub fn newer_table(&self) -> watch::Receiver<Option<(TableEpoch, NodeId)>> {
        self.0.newer_table.subscribe()
    }

    /// Returns when a peer refuses a call with [`CallError::Refused`], or has refused one since
    /// this was last called.
    pub async fn refused(&self) {
        self.0.refused.notified().await;
    }

    /// Asks which node listens at `address`, using a dedicated connection.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, or the id and key in the response are not the responding
    /// node's own.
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
            let send = method!(control(&channel), greet);
            let reply: GreetReply = client
                .ask("greet", CallDemand::Greeting, deadline, request, send)
                .await?;
            let id = NodeId(reply.greeting.node);
            let key = NodeKey(reply.greeting.key);
            // The greeting must carry the key that the node presented, and the id that belongs to
            // that key.
            if key.node() == id && shown.key().is_none_or(|shown| shown == key) {
                Ok(reply)
            } else {
                Err(CallError::WrongNode {
                    theirs: shown.key().map_or(id, |shown| shown.node()),
                })
            }
        })
    }

    /// Sends a Raft message to a node.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, times out or is refused.
    pub fn raft(
        &self,
        to: NodeId,
        request: RaftRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<RaftReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let channel = match request.payload.len() < RAFT_LARGE_BYTES {
                true => &peer.channels.raft,
                false => &peer.channels.raft_large,
            };
            let send = |wire| {
                let mut stub =
                    RaftClient::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
                async move { stub.call(wire).await }
            };
            let ask = (peer.client).ask("raft", CallDemand::Member, deadline, request, send);
            self.sampled(&peer, ask).await
        })
    }

    /// Fetches a node's control state.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, times out or is refused.
    pub fn table(
        &self,
        to: NodeId,
        request: TableRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<TableReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(control(&peer.channels.control), table);
            peer.client
                .ask("table", CallDemand::Member, deadline, request, send)
                .await
        })
    }

    /// Asks a node to propose a command to the control plane.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, times out or is refused.
    pub fn propose(
        &self,
        to: NodeId,
        request: ProposeRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<ProposeReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(control(&peer.channels.control), propose);
            peer.client
                .ask("propose", CallDemand::Member, deadline, request, send)
                .await
        })
    }

    /// Fetches a node's status report.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, times out or is refused.
    pub fn report(
        &self,
        to: NodeId,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<NodeReport, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(control(&peer.channels.control), report);
            let ask =
                (peer.client).ask("report", CallDemand::Member, deadline, ReportRequest, send);
            self.sampled(&peer, ask).await
        })
    }

    /// Offers record ids or records to a member for salvage, after this node was removed from the
    /// cluster. The response has one entry for each.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, or the response has the wrong number of entries.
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
            let send = method!(control(&peer.channels.control), bequeath);
            let reply: BequeathReply = peer
                .client
                .ask("bequeath", CallDemand::Removed, deadline, request, send)
                .await?;
            match reply.safe.len() {
                found if found == asked => Ok(reply),
                found => Err(CallError::Malformed(format!(
                    "got {found} results for {asked} records"
                ))),
            }
        })
    }

    /// Asks which of the given records a node has stored durably as an owner. The response has one
    /// entry per id.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, or the response has the wrong number of entries.
    pub fn confirm(
        &self,
        to: NodeId,
        request: ConfirmRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<ConfirmReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let asked = request.ids.len();
            let send = method!(data(&peer.channels.control), confirm);
            let ask = peer
                .client
                .ask("confirm", CallDemand::Member, deadline, request, send);
            let reply: ConfirmReply = self.measured(&peer, ask).await?;
            match reply.synced.len() {
                found if found == asked => Ok(reply),
                found => Err(CallError::Malformed(format!(
                    "got {found} confirmations for {asked} ids"
                ))),
            }
        })
    }

    /// Fetches records by id. The response covers a non-empty prefix of the requested ids.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, or the response does not match the requested ids.
    pub fn fetch(
        &self,
        to: NodeId,
        request: FetchRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<FetchReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let ids = request.ids.clone();
            let send = method!(data(&peer.channels.bulk), fetch);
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
                    "the peer returned records other than those requested".to_owned(),
                ))
            }
        })
    }

    /// Asks a node to search for claims in some of its partitions.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, or the node's release does not support it.
    pub fn find(
        &self,
        to: NodeId,
        request: FindRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<FindReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(data(&peer.channels.bulk), find);
            let ask = peer
                .client
                .ask("find", CallDemand::Member, deadline, request, send);
            Box::pin(self.measured(&peer, ask)).await
        })
    }

    /// Asks a node to resolve a range of table rows.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails; [`CallError::Malformed`] if the node's release does not
    /// support it.
    pub fn rows(
        &self,
        to: NodeId,
        request: RowsRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<RowsReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(data(&peer.channels.bulk), rows);
            Box::pin(
                peer.client
                    .ask("rows", CallDemand::Member, deadline, request, send),
            )
            .await
        })
    }

    /// Asks node `to` to send another node the records that the latter lacks.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails; [`CallError::Malformed`] if the node's release does not
    /// support it.
    pub fn supply(
        &self,
        to: NodeId,
        request: SupplyRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<SupplyReply, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(data(&peer.channels.bulk), supply);
            (peer
                .client
                .ask("supply", CallDemand::Member, deadline, request, send))
            .await
        })
    }

    /// Opens an anti-entropy stream for comparing the partitions that both nodes hold.
    ///
    /// # Errors
    ///
    /// [`CallError`] if the call fails, or the peer uses a different set key.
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
            // Across zones, use a dedicated connection: the stream stays open, so a shared
            // connection would be pinged constantly.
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

    /// Streams questions from a node, each with all its records. The timeout applies to opening the
    /// stream, and again to each page.
    ///
    /// # Errors
    ///
    /// [`CallError`] if opening the stream fails, times out or is refused.
    pub fn scan(
        &self,
        to: NodeId,
        request: ScanRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<ScanStream, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(data(&peer.channels.bulk), scan);
            let open =
                peer.stream::<_, ScanPage, _>("scan", &peer.streams, deadline, request, send);
            self.measured(&peer, open).await.map(ScanStream::new)
        })
    }

    /// Streams copies of records from a node, to repair damaged ones. The timeout applies to
    /// opening the stream, and again to each page.
    ///
    /// # Errors
    ///
    /// [`CallError`] if opening the stream fails, times out or is refused.
    pub fn bodies(
        &self,
        to: NodeId,
        request: BodiesRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<PageStream<BodiesPage>, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(data(&peer.channels.bulk), bodies);
            peer.stream("bodies", &peer.streams, deadline, request, send)
                .await
        })
    }

    /// Subscribes to the records that a node stores. The timeout applies to opening the stream, and
    /// again to each page.
    ///
    /// # Errors
    ///
    /// [`CallError`] if opening the stream fails, times out or is refused.
    pub fn follow(
        &self,
        to: NodeId,
        request: FollowRequest,
        deadline: Duration,
    ) -> BoxFuture<'_, Result<PageStream<FollowPage>, CallError>> {
        Box::pin(async move {
            let peer = self.peer(to)?;
            let send = method!(data(&peer.channels.feed), follow);
            peer.stream("follow", &peer.followed, deadline, request, send)
                .await
        })
    }

    /// Records a node's response time to an anti-entropy request; see [`RpcPeers::latency`].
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

    /// Runs a call and adds its duration to the peer's average latency.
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
        let stores = stores::PeerStores::start(&client, &channels.bulk, world, is_in_other_zone);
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

    /// Waits for a free slot in `places`, then opens a stream.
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
