//! Admission of incoming RPCs: checks the header, decodes the request, calls the service and
//! encodes the response.
//!
//! Every header is checked here, and nothing else is decided here.

use crate::rpc::call_streams::{CallReplies, serve_each};
use crate::rpc::credentials::{CallDemand, Credentials};
use crate::rpc::refusal::status;
use crate::rpc::service::{CallingNode, RpcService};
use crate::rpc::sink::{PageSink, StreamPage};
use cluster::timing::COMPARISON_OPENING_DEADLINE;
use cluster::{NodeId, NodeKey};
use proto::wire::{control_server::Control, data_server::Data, raft_server::Raft};
use proto::{
    CallRefusal, CompareReply, CompareRequest, MalformedMessage, Message, MessageHeader,
    SyncRequest, wire,
};
use std::cmp::Ordering;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_stream::Stream;
use tonic::{Request, Response, Status, Streaming};

/// Maximum number of concurrent Raft calls.
const RAFT_CALLS_MAX: usize = 64;
/// Maximum number of concurrent control calls.
const CONTROL_CALLS_MAX: usize = 128;
/// Maximum number of concurrent data calls. Together with the message size limit, this bounds their
/// memory.
const DATA_CALLS_MAX: usize = 256;
/// Maximum number of concurrent `scan`, `bodies` and `rows` calls.
const STREAMS_MAX: usize = 64;
/// Maximum number of open anti-entropy comparison streams. Each peer uses one or two.
const CONVERSATIONS_MAX: usize = 512;
/// Maximum number of streams that follow this node's newly stored records. Each node uses a few.
const FOLLOWERS_MAX: usize = 256;
/// Maximum number of concurrent calls in which removed nodes hand over their records.
const SALVAGES_MAX: usize = 2;
/// Maximum number of unknown callers for which this node fetches a newer control state
/// concurrently.
const STRANGERS_MAX: usize = 4;
/// The retry delay sent to callers when this node is overloaded, in milliseconds.
const RETRY_AFTER_MS: u64 = 50;

/// Authenticates and limits a node's incoming calls. Clones share the limits.
#[derive(Clone)]
pub(crate) struct CallAdmission(Arc<AdmittedCalls>);

struct AdmittedCalls {
    service: Arc<dyn RpcService>,
    credentials: Arc<Credentials>,
    raft: Arc<Semaphore>,
    control: Arc<Semaphore>,
    data: Arc<Semaphore>,
    supplies: Arc<Semaphore>,
    streams: Arc<Semaphore>,
    conversations: Arc<Semaphore>,
    followers: Arc<Semaphore>,
    salvages: Arc<Semaphore>,
    strangers: Semaphore,
    /// Set when the node stops. This ends the streams of comparisons and of calls, which their
    /// callers would keep open indefinitely.
    stop: watch::Receiver<bool>,
}

/// An incoming RPC that has passed the admission checks.
struct AdmittedCall<Q> {
    caller: CallingNode,
    request: Q,
    /// The header to send with the response.
    header: MessageHeader,
    place: OwnedSemaphorePermit,
}

impl CallAdmission {
    pub(crate) fn new(
        service: Arc<dyn RpcService>,
        credentials: Arc<Credentials>,
        stop: watch::Receiver<bool>,
    ) -> Self {
        let places = |max| Arc::new(Semaphore::new(max));
        Self(Arc::new(AdmittedCalls {
            service,
            credentials,
            raft: places(RAFT_CALLS_MAX),
            control: places(CONTROL_CALLS_MAX),
            data: places(DATA_CALLS_MAX),
            supplies: places(DATA_CALLS_MAX),
            streams: places(STREAMS_MAX),
            conversations: places(CONVERSATIONS_MAX),
            followers: places(FOLLOWERS_MAX),
            salvages: places(SALVAGES_MAX),
            strangers: Semaphore::new(STRANGERS_MAX),
            stop,
        }))
    }

    /// Authorises a request, takes a concurrency slot from `places`, and decodes the request.
    async fn admit<Q: Message>(
        &self,
        request: Request<Q::Wire>,
        demand: CallDemand,
        places: &Arc<Semaphore>,
    ) -> Result<AdmittedCall<Q>, Status> {
        let credentials = &self.0.credentials;
        let malformed = |malformed: MalformedMessage| CallRefusal::Malformed(malformed.to_string());
        let key = request.extensions().get::<NodeKey>().copied();
        let request = request.into_inner();
        let header = Q::header(&request).map_err(malformed);
        let from = match header.and_then(|header| credentials.admit(&header, demand, key)) {
            Ok(caller) => caller,
            // A caller that has not proved that it holds the cluster key gets a blank header: a
            // real one would give it a valid proof.
            Err(
                refusal @ (CallRefusal::Malformed(_)
                | CallRefusal::WrongKey
                | CallRefusal::WrongProtocol(..)),
            ) => {
                return Err(status(refusal, &credentials.blank_header()));
            }
            Err(refusal) => {
                return Err(status(refusal, &credentials.header(sender::<Q>(&request))));
            }
        };
        let answer = credentials.header(Some(from.node));
        let refused = |refusal| status(refusal, &answer);
        if demand == CallDemand::Removed && !credentials.was_removed(from.node) {
            return Err(refused(CallRefusal::Refused(format!(
                "node {} was not removed from this cluster",
                from.node
            ))));
        }
        if demand == CallDemand::Member && !self.knows(from).await {
            let text = format!(
                "node {} is not a member of this cluster: it was removed, or has not joined",
                from.node
            );
            return Err(refused(CallRefusal::Refused(text)));
        }
        let place = Arc::clone(places).try_acquire_owned();
        let place = place
            .ok()
            .ok_or_else(|| refused(CallRefusal::Overloaded(RETRY_AFTER_MS)))?;
        let request = Q::open(request).map_err(|wrong| refused(malformed(wrong)))?;
        Ok(AdmittedCall {
            caller: from,
            request,
            header: answer,
            place,
        })
    }

    /// Whether the caller is a member according to this node's control state. If an unknown caller
    /// has a newer epoch, first tries to fetch the newer state.
    async fn knows(&self, caller: CallingNode) -> bool {
        let credentials = &self.0.credentials;
        if !credentials.belongs(caller.node, caller.key) && caller.epoch > credentials.epoch() {
            // If too many fetches are already running, refuse this caller; it will retry.
            let Ok(_place) = self.0.strangers.try_acquire() else {
                return false;
            };
            self.0.service.catch_up(caller).await;
        }
        credentials.belongs(caller.node, caller.key)
    }

    /// Like [`CallAdmission::admit`], but also requires both nodes to use the same placement table.
    async fn admit_to_data<Q: Message>(
        &self,
        request: Request<Q::Wire>,
        places: &Arc<Semaphore>,
    ) -> Result<AdmittedCall<Q>, Status> {
        let call: AdmittedCall<Q> = self.admit(request, CallDemand::Member, places).await?;
        let credentials = &self.0.credentials;
        let refusal = match call.caller.epoch.cmp(&credentials.epoch()) {
            Ordering::Equal => return Ok(call),
            #[cfg(feature = "planted")]
            Ordering::Less if planted::is(planted::PlantedBug::StaleEpochAccepted) => {
                return Ok(call);
            }
            Ordering::Less => CallRefusal::StaleEpoch(credentials.epoch().0),
            Ordering::Greater => {
                self.0.service.catch_up(call.caller).await;
                match call.caller.epoch.cmp(&credentials.epoch()) {
                    Ordering::Equal => {
                        return Ok(AdmittedCall {
                            header: credentials.header(Some(call.caller.node)),
                            ..call
                        });
                    }
                    Ordering::Less => CallRefusal::StaleEpoch(credentials.epoch().0),
                    Ordering::Greater => CallRefusal::BehindEpoch(credentials.epoch().0),
                }
            }
        };
        Err(status(refusal, &credentials.header(Some(call.caller.node))))
    }

    /// Serves a call that has a single response.
    async fn answer<'a, Q, R, F>(
        &'a self,
        call: AdmittedCall<Q>,
        ask: impl FnOnce(&'a dyn RpcService, CallingNode, Q) -> F,
    ) -> Result<Response<R::Wire>, Status>
    where
        Q: Message,
        R: Message,
        F: Future<Output = Result<R, CallRefusal>> + Send,
    {
        let AdmittedCall {
            caller,
            request,
            header,
            place,
        } = call;
        let answer = ask(&*self.0.service, caller, request).await;
        drop(place);
        match answer {
            Ok(answer) => Ok(Response::new(answer.seal(&header))),
            Err(refusal) => Err(status(refusal, &header)),
        }
    }

    /// Serves a call with a streamed response. Dropping the stream aborts the task that produces
    /// it.
    fn stream<Q, P, F>(
        &self,
        call: AdmittedCall<Q>,
        make: impl FnOnce(Arc<dyn RpcService>, CallingNode, Q, PageSink<P>) -> F,
    ) -> Response<OutgoingMessages<P>>
    where
        Q: Message,
        P: StreamPage,
        F: Future<Output = Result<(), CallRefusal>> + Send + 'static,
    {
        let AdmittedCall {
            caller,
            request,
            header,
            place,
        } = call;
        let (sink, pages) = PageSink::new(header);
        let failure = sink.failure();
        let made = make(Arc::clone(&self.0.service), caller, request, sink);
        let mut maker = JoinSet::new();
        maker.spawn(async move {
            if let Err(refusal) = made.await {
                failure.send(refusal).await;
            }
            drop(place);
        });
        Response::new(OutgoingMessages {
            pages,
            _maker: maker,
        })
    }
}

impl CallAdmission {
    /// Serves the requests of a comparison stream in order, until the caller closes it, a request
    /// is refused or the node stops.
    async fn converse(
        self,
        call: AdmittedCall<CompareRequest>,
        mut asks: Streaming<wire::Ask>,
        replies: SyncReplies,
    ) {
        let AdmittedCall {
            caller,
            request: CompareRequest,
            header,
            place,
        } = call;
        if replies.send(Ok(CompareReply.seal(&header))).await.is_err() {
            return;
        }
        let mut stop = self.0.stop.clone();
        loop {
            let ask = tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => break,
                ask = asks.message() => ask,
            };
            let Ok(Some(ask)) = ask else { break };
            let answer = self
                .answer_one(caller, ask)
                .await
                .map_err(|refusal| status(refusal, &header));
            let is_over = answer.is_err();
            if replies.send(answer).await.is_err() || is_over {
                break;
            }
        }
        drop(place);
    }

    /// Serves one comparison request, provided that the caller is still a member and the placement
    /// table has not changed since the stream opened.
    async fn answer_one(
        &self,
        caller: CallingNode,
        ask: wire::Ask,
    ) -> Result<wire::Tell, CallRefusal> {
        let credentials = &self.0.credentials;
        if !credentials.belongs(caller.node, caller.key) {
            return Err(CallRefusal::Refused(format!(
                "node {} is no longer a member of this cluster",
                caller.node
            )));
        }
        if credentials.epoch() != caller.epoch {
            return Err(CallRefusal::StaleEpoch(credentials.epoch().0));
        }
        let ask = SyncRequest::from_wire(ask)
            .map_err(|malformed| CallRefusal::Malformed(malformed.to_string()))?;
        let cutoff = ask.cutoff;
        Ok(self.0.service.compare(caller, ask).await?.into_wire(cutoff))
    }
}

/// The channel for the responses on a comparison stream.
type SyncReplies = mpsc::Sender<Result<wire::Tell, Status>>;

/// Returns the sender named in a request's header, or `None` if the header is malformed.
fn sender<Q: Message>(request: &Q::Wire) -> Option<NodeId> {
    Q::header(request).ok().map(|header| NodeId(header.from))
}

/// An outgoing stream of messages. Dropping it aborts the task that produces them.
pub(crate) struct OutgoingMessages<M: Message> {
    pages: mpsc::Receiver<Result<M::Wire, Status>>,
    _maker: JoinSet<()>,
}

impl<M: Message> Stream for OutgoingMessages<M> {
    type Item = Result<M::Wire, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.pages.poll_recv(cx)
    }
}

type CallResponse<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl Raft for CallAdmission {
    async fn call(&self, request: Request<wire::RaftRequest>) -> CallResponse<wire::RaftReply> {
        let call = self
            .admit(request, CallDemand::Member, &self.0.raft)
            .await?;
        self.answer(call, RpcService::raft).await
    }
}

#[tonic::async_trait]
impl Control for CallAdmission {
    async fn greet(&self, request: Request<wire::GreetRequest>) -> CallResponse<wire::GreetReply> {
        let call = self
            .admit(request, CallDemand::Greeting, &self.0.control)
            .await?;
        self.answer(call, RpcService::greet).await
    }

    async fn table(&self, request: Request<wire::TableRequest>) -> CallResponse<wire::TableReply> {
        let call = self
            .admit(request, CallDemand::Member, &self.0.control)
            .await?;
        self.answer(call, RpcService::table).await
    }

    async fn propose(
        &self,
        request: Request<wire::ProposeRequest>,
    ) -> CallResponse<wire::ProposeReply> {
        let call = self
            .admit(request, CallDemand::Member, &self.0.control)
            .await?;
        self.answer(call, RpcService::propose).await
    }

    async fn report(
        &self,
        request: Request<wire::ReportRequest>,
    ) -> CallResponse<wire::ReportReply> {
        let call = self
            .admit(request, CallDemand::Member, &self.0.control)
            .await?;
        self.answer(call, RpcService::report).await
    }

    async fn bequeath(
        &self,
        request: Request<wire::BequeathRequest>,
    ) -> CallResponse<wire::BequeathReply> {
        let call = self
            .admit(request, CallDemand::Removed, &self.0.salvages)
            .await?;
        self.answer(call, RpcService::bequeath).await
    }
}

#[tonic::async_trait]
impl Data for CallAdmission {
    type StoreEachStream = CallReplies<wire::StoreReply>;
    type AnswerEachStream = CallReplies<wire::AnswerReply>;
    type ScanStream = OutgoingMessages<proto::ScanPage>;
    type CompareStream = OutgoingMessages<CompareReply>;
    type BodiesStream = OutgoingMessages<proto::BodiesPage>;
    type FollowStream = OutgoingMessages<proto::FollowPage>;

    async fn store(&self, request: Request<wire::StoreRequest>) -> CallResponse<wire::StoreReply> {
        let call = self.admit_to_data(request, &self.0.data).await?;
        self.answer(call, RpcService::store).await
    }

    async fn store_each(
        &self,
        request: Request<Streaming<wire::StoreRequest>>,
    ) -> CallResponse<Self::StoreEachStream> {
        let this = self.clone();
        let serve = move |request| {
            let this = this.clone();
            async move { Data::store(&this, request).await }
        };
        serve_each(request, self.0.stop.clone(), serve).await
    }

    async fn store_in_zone(
        &self,
        request: Request<wire::StoreRequest>,
    ) -> CallResponse<wire::StoreReply> {
        let call = self.admit_to_data(request, &self.0.data).await?;
        self.answer(call, RpcService::store_in_zone).await
    }

    async fn confirm(
        &self,
        request: Request<wire::ConfirmRequest>,
    ) -> CallResponse<wire::ConfirmReply> {
        let call = self.admit_to_data(request, &self.0.data).await?;
        self.answer(call, RpcService::confirm).await
    }

    async fn supply(
        &self,
        request: Request<wire::SupplyRequest>,
    ) -> CallResponse<wire::SupplyReply> {
        // `supply` waits for `confirm` and `store` calls, so it must not share their slots.
        let call = self.admit_to_data(request, &self.0.supplies).await?;
        self.answer(call, RpcService::supply).await
    }

    async fn fetch(&self, request: Request<wire::FetchRequest>) -> CallResponse<wire::FetchReply> {
        let call = self.admit_to_data(request, &self.0.data).await?;
        self.answer(call, RpcService::fetch).await
    }

    async fn answer(
        &self,
        request: Request<wire::AnswerRequest>,
    ) -> CallResponse<wire::AnswerReply> {
        let call = self.admit_to_data(request, &self.0.data).await?;
        self.answer(call, RpcService::answer).await
    }

    async fn answer_each(
        &self,
        request: Request<Streaming<wire::AnswerRequest>>,
    ) -> CallResponse<Self::AnswerEachStream> {
        let this = self.clone();
        let serve = move |request| {
            let this = this.clone();
            async move { Data::answer(&this, request).await }
        };
        serve_each(request, self.0.stop.clone(), serve).await
    }

    async fn find(&self, request: Request<wire::FindRequest>) -> CallResponse<wire::FindReply> {
        let call = self.admit_to_data(request, &self.0.data).await?;
        self.answer(call, RpcService::find).await
    }

    async fn rows(&self, request: Request<wire::RowsRequest>) -> CallResponse<wire::RowsReply> {
        let call = self.admit_to_data(request, &self.0.streams).await?;
        self.answer(call, RpcService::rows).await
    }

    async fn scan(&self, request: Request<wire::ScanRequest>) -> CallResponse<Self::ScanStream> {
        let call = self.admit_to_data(request, &self.0.streams).await?;
        Ok(
            self.stream(call, |service, caller, request, pages| async move {
                service.scan(caller, request, pages).await
            }),
        )
    }

    async fn compare(
        &self,
        request: Request<Streaming<wire::Ask>>,
    ) -> CallResponse<Self::CompareStream> {
        let (metadata, extensions, mut asks) = request.into_parts();
        let first = timeout(COMPARISON_OPENING_DEADLINE, asks.message())
            .await
            .or(Err(Status::deadline_exceeded("no first message")))?;
        let first = first?.ok_or_else(|| Status::invalid_argument("no first message"))?;
        let first = Request::from_parts(metadata, extensions, first);
        let call: AdmittedCall<CompareRequest> =
            self.admit_to_data(first, &self.0.conversations).await?;
        let (replies, pages) = mpsc::channel(1);
        let mut maker = JoinSet::new();
        maker.spawn(self.clone().converse(call, asks, replies));
        Ok(Response::new(OutgoingMessages {
            pages,
            _maker: maker,
        }))
    }

    async fn bodies(
        &self,
        request: Request<wire::BodiesRequest>,
    ) -> CallResponse<Self::BodiesStream> {
        let call = self.admit_to_data(request, &self.0.streams).await?;
        Ok(
            self.stream(call, |service, caller, request, pages| async move {
                service.bodies(caller, request, pages).await
            }),
        )
    }

    async fn follow(
        &self,
        request: Request<wire::FollowRequest>,
    ) -> CallResponse<Self::FollowStream> {
        let call = self.admit_to_data(request, &self.0.followers).await?;
        Ok(
            self.stream(call, |service, caller, request, pages| async move {
                service.follow(caller, request, pages).await
            }),
        )
    }
}
