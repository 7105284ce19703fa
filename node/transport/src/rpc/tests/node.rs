//! A test node that only makes and serves calls.

use crate::rpc::{CallError, CallingNode, Credentials, PageSink, RpcPeers, RpcServer, RpcService};
use cluster::membership::ClusterKey;
use cluster::{ClusterId, NodeId, NodeKey, TableEpoch};
use model::record::{Predicate, Subject};
use model::sketch::SketchSymbol;
use model::{Home, Question, RecordId, Stamp};
use node_world::World;
use prometheus::{IntCounterVec, Opts};
use proto::{
    AnswerReply, AnswerRequest, BequeathReply, BequeathRequest, BodiesPage, BodiesRequest,
    CallBack, CallRefusal, ConfirmReply, ConfirmRequest, FetchReply, FetchRequest, FindReply,
    FindRequest, FollowPage, FollowRequest, FoundRecord, FoundState, GreetReply, GreetRequest,
    GreetedMembership, HeldRecord, NodeGreeting, NodeReport, NodeStanding, ProposeReply,
    ProposeRequest, RaftReply, RaftRequest, ReportRequest, SalvagedRecords, ScanEnd, ScanPage,
    ScanPiece, ScanRequest, StoreReply, StoreRequest, StoreVerdict, SyncQuestion, SyncReply,
    SyncRequest, TableReply, TableRequest, WireRecord,
};
use std::collections::BTreeSet;
use std::future::pending;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore, watch};
use tokio::task::JoinHandle;

pub(super) const HERE: ClusterId = ClusterId([7; 16]);
pub(super) const KEY: ClusterKey = ClusterKey([9; 32]);
/// The epoch before there is a placement table.
pub(super) const EPOCH: TableEpoch = TableEpoch(0);
/// A generous timeout for operations that are expected to finish.
pub(super) const SOON: Duration = Duration::from_secs(30);
/// Long enough to be sure that something does not happen.
pub(super) const AWHILE: Duration = Duration::from_millis(300);

/// The fake service that handles the calls to a test node.
#[derive(Debug)]
pub(super) struct FakeService {
    pub(super) credentials: Arc<Credentials>,
    pub(super) key: NodeKey,
    /// Each store request waits for a permit from this semaphore.
    pub(super) lets: Semaphore,
    /// The number of records in each store request received.
    pub(super) stores: Mutex<Vec<usize>>,
    /// How many questions were added to scans of hints.
    pub(super) pushed: AtomicUsize,
    /// How many streams are open.
    pub(super) streaming: AtomicUsize,
    /// Notified when one of the service's counters changes.
    pub(super) changed: Notify,
    /// The epoch that `catch_up` finds.
    pub(super) newest: TableEpoch,
}

/// A test node that listens.
#[derive(Debug)]
pub(super) struct RpcNode {
    pub(super) id: NodeId,
    pub(super) peers: RpcPeers,
    pub(super) fake: Arc<FakeService>,
    pub(super) address: SocketAddr,
    pub(super) refused: IntCounterVec,
    pub(super) stop: watch::Sender<bool>,
    pub(super) serving: JoinHandle<()>,
}

impl RpcNode {
    pub(super) async fn start(id: u64, key: &ClusterKey, cluster: Option<ClusterId>) -> Self {
        Self::start_in(
            World::machine(),
            ([127, 0, 0, 1], 0).into(),
            Credentials::new(NodeId(id), key, cluster),
        )
        .await
    }

    pub(super) async fn start_in(
        world: World,
        address: SocketAddr,
        credentials: Credentials,
    ) -> Self {
        let key = key(credentials.node());
        Self::start_as(key, world, address, credentials).await
    }

    pub(super) async fn start_as(
        key: NodeKey,
        world: World,
        address: SocketAddr,
        credentials: Credentials,
    ) -> Self {
        credentials.introduce([1, 2, 3].map(NodeId));
        let credentials = Arc::new(credentials);
        let fake = Arc::new(FakeService {
            credentials: Arc::clone(&credentials),
            key,
            lets: Semaphore::new(Semaphore::MAX_PERMITS),
            stores: Mutex::default(),
            pushed: AtomicUsize::new(0),
            streaming: AtomicUsize::new(0),
            changed: Notify::new(),
            newest: TableEpoch(5),
        });
        let server = RpcServer::bind(world.network.as_ref(), address)
            .await
            .unwrap();
        let address = server.address().unwrap();
        let (stop, stopped) = watch::channel(false);
        let refused = IntCounterVec::new(Opts::new("refused", "connections"), &["reason"]).unwrap();
        let serving = tokio::spawn(server.serve(
            fake.clone(),
            Arc::clone(&credentials),
            refused.clone(),
            stopped,
        ));
        let id = credentials.node();
        let peers = RpcPeers::new(&world, credentials);
        Self {
            id,
            peers,
            fake,
            address,
            refused,
            stop,
            serving,
        }
    }

    /// Starts `count` members of one cluster that know each other's addresses.
    pub(super) async fn cluster(count: u64) -> Vec<Self> {
        let mut nodes = Vec::new();
        for id in 1..=count {
            nodes.push(Self::start(id, &KEY, Some(HERE)).await);
        }
        for node in &nodes {
            nodes.iter().for_each(|other| node.knows(other));
        }
        nodes
    }

    /// Returns the number of connections rejected for `reason`.
    pub(super) fn turned_away(&self, reason: &str) -> u64 {
        self.refused.with_label_values(&[reason]).get()
    }

    pub(super) fn knows(&self, other: &Self) {
        self.peers.set_address(other.id, other.address);
    }

    pub(super) fn learn(&self, epoch: u64) {
        self.fake.credentials.learn(TableEpoch(epoch));
    }

    pub(super) async fn report_of(&self, other: &Self) -> Result<NodeReport, CallError> {
        self.peers.report(other.id, SOON).await
    }
}

impl FakeService {
    /// Waits until `is_so` holds.
    pub(super) async fn until(&self, is_so: impl Fn(&Self) -> bool) {
        loop {
            let changed = self.changed.notified();
            if is_so(self) {
                return;
            }
            changed.await;
        }
    }

    pub(super) fn messages(&self) -> usize {
        self.stores.lock().unwrap().len()
    }
}

pub(super) fn record(number: u8) -> WireRecord {
    let id = RecordId([number; 32]);
    let archive = vec![number; 1000].into();
    WireRecord {
        format: 1,
        kind: 1,
        id,
        home: Home::GLOBAL,
        stamp: Stamp::from_bits(u64::from(number)),
        archive,
    }
}

pub(super) fn question(number: u8) -> Question {
    let subject = Subject::new(format!("subject {number:03}")).unwrap();
    Question {
        subject,
        predicate: Predicate::new("is").unwrap(),
    }
}

/// A key that begins with the id of `node`.
pub(super) fn key(node: NodeId) -> NodeKey {
    let mut key = [7; 32];
    key[..8].copy_from_slice(&node.0.to_be_bytes());
    NodeKey(key)
}

pub(super) fn greeting(node: NodeId, address: SocketAddr) -> NodeGreeting {
    NodeGreeting {
        node: node.0,
        generation: 1,
        standing: NodeStanding::Fresh { expect: 3 },
        protocol_min: 1,
        protocol_max: 1,
        wall_ms: 2,
        epoch: 0,
        rpc: address,
        gossip: address,
        clients: address,
        zone: "a".to_owned(),
        release: "0".to_owned(),
        lens_version: 5,
        name: String::new(),
        key: key(node).0,
    }
}

#[tonic::async_trait]
impl RpcService for FakeService {
    async fn catch_up(&self, _: CallingNode) {
        self.credentials.learn(self.newest);
    }

    async fn raft(&self, _: CallingNode, request: RaftRequest) -> Result<RaftReply, CallRefusal> {
        Ok(RaftReply {
            payload: request.payload,
        })
    }

    async fn greet(
        &self,
        caller: CallingNode,
        request: GreetRequest,
    ) -> Result<GreetReply, CallRefusal> {
        assert_eq!(caller.node.0, request.greeting.node);
        let greeting = NodeGreeting {
            key: self.key.0,
            ..greeting(self.credentials.node(), request.greeting.rpc)
        };
        Ok(GreetReply {
            greeting,
            reachable: CallBack::NotAsked,
            membership: GreetedMembership::None,
        })
    }

    async fn table(
        &self,
        _: CallingNode,
        request: TableRequest,
    ) -> Result<TableReply, CallRefusal> {
        Ok(TableReply {
            epoch: request.newer_than + 1,
            state: Some(vec![1].into()),
        })
    }

    async fn propose(
        &self,
        _: CallingNode,
        request: ProposeRequest,
    ) -> Result<ProposeReply, CallRefusal> {
        match request.command.as_slice() {
            b"never" => pending().await,
            b"no" => Err(CallRefusal::Refused("as asked".to_owned())),
            _ => Ok(ProposeReply::NotLeader(Some(3))),
        }
    }

    async fn report(
        &self,
        caller: CallingNode,
        ReportRequest: ReportRequest,
    ) -> Result<NodeReport, CallRefusal> {
        Ok(NodeReport {
            node: self.credentials.node().0,
            generation: 1,
            release: String::new(),
            wall_ms: 0,
            uptime_ms: 0,
            epoch: 0,
            leader: Some(caller.node.0),
            term: 0,
            applied: 0,
            problems: Vec::new(),
            homes_owned: 0,
            homes_fit: 0,
            records: 0,
            hints: Vec::new(),
            shortfalls: Vec::new(),
            lags: Vec::new(),
            taken: BTreeSet::new(),
            homes_stray: 0,
            can_leave: false,
            findings: None,
            used: Vec::new(),
            loss: None,
            makes_backups: None,
            backup_at_ms: None,
        })
    }

    async fn bequeath(
        &self,
        _: CallingNode,
        request: BequeathRequest,
    ) -> Result<BequeathReply, CallRefusal> {
        let count = match request.what {
            SalvagedRecords::Ids(ids) => ids.len(),
            SalvagedRecords::Records(records) => records.len(),
        };
        Ok(BequeathReply {
            safe: vec![true; count],
        })
    }

    async fn store(
        &self,
        _: CallingNode,
        request: StoreRequest,
    ) -> Result<StoreReply, CallRefusal> {
        self.stores.lock().unwrap().push(request.records.len());
        self.changed.notify_waiters();
        self.lets.acquire().await.unwrap().forget();
        let verdicts = request
            .records
            .iter()
            .map(|record| StoreVerdict::Created(record.stamp))
            .collect();
        Ok(StoreReply {
            verdicts,
            takes_next: 100,
        })
    }

    async fn confirm(
        &self,
        _: CallingNode,
        request: ConfirmRequest,
    ) -> Result<ConfirmReply, CallRefusal> {
        Ok(ConfirmReply {
            synced: request.ids.iter().map(|id| id.0[0] % 2 == 0).collect(),
            proofs: Vec::new(),
        })
    }

    async fn fetch(
        &self,
        _: CallingNode,
        request: FetchRequest,
    ) -> Result<FetchReply, CallRefusal> {
        let found = |id: &RecordId| match id.0[0] {
            0 => FoundRecord {
                id: *id,
                state: FoundState::Absent,
            },
            number => FoundRecord {
                id: *id,
                state: FoundState::Held(HeldRecord {
                    record: record(number),
                    hint: request.hints,
                }),
            },
        };
        Ok(FetchReply {
            found: request.ids.iter().map(found).collect(),
            is_purged: None,
        })
    }

    /// Defers the second question, declines the third, and returns at most four outcomes. Each
    /// answer carries its subject as text, and the number of questions in the call.
    async fn answer(
        &self,
        _: CallingNode,
        AnswerRequest(questions): AnswerRequest,
    ) -> Result<AnswerReply, CallRefusal> {
        let outcomes = (0..4).zip(&questions).map(|(place, asked)| match place {
            1 => proto::RelayOutcome::Deferred,
            2 => proto::RelayOutcome::Declined,
            _ => proto::RelayOutcome::Answered(proto::WireAnswer {
                text: asked.question.subject.to_string().into(),
                ids: vec![RecordId([0; 32])],
                claims: questions.len() as u64,
                as_of: Stamp::ZERO,
                cutoff_age_ms: 0,
                stable_at: None,
                brief: asked.brief,
            }),
        });
        Ok(AnswerReply(outcomes.collect()))
    }

    async fn find(&self, _: CallingNode, _: FindRequest) -> Result<FindReply, CallRefusal> {
        Ok(FindReply::default())
    }

    /// Sends `limit` questions, where question n has n records. In a scan of hints, each has one
    /// record.
    async fn scan(
        &self,
        _: CallingNode,
        request: ScanRequest,
        mut pages: PageSink<ScanPage>,
    ) -> Result<(), CallRefusal> {
        if request.hints {
            let _streaming = OpenStreams::begin(self);
            for _ in 0..request.limit {
                pages
                    .question(
                        ScanPiece::about(question(1)),
                        [HeldRecord {
                            record: record(1),
                            hint: true,
                        }],
                    )
                    .await?;
                self.pushed.fetch_add(1, Ordering::SeqCst);
                self.changed.notify_waiters();
            }
        }
        for number in 0..u8::try_from(request.limit).unwrap() {
            let held = |_| HeldRecord {
                record: record(number),
                hint: false,
            };
            pages
                .question(ScanPiece::about(question(number)), (0..number).map(held))
                .await?;
        }
        Ok(pages
            .end(ScanEnd {
                more: true,
                cutoff_age_ms: Some(7),
                stable_at: None,
                loose: Vec::new(),
            })
            .await?)
    }

    /// Returns as many symbols as were asked for. A request for 77 is never answered.
    async fn compare(&self, _: CallingNode, ask: SyncRequest) -> Result<SyncReply, CallRefusal> {
        match ask.question {
            SyncQuestion::Symbols(_, _, 77) => pending().await,
            SyncQuestion::Symbols(_, _, count) => {
                Ok(SyncReply::Symbols(vec![SketchSymbol::EMPTY; count.into()]))
            }
            SyncQuestion::Sums { .. }
            | SyncQuestion::Children(..)
            | SyncQuestion::Items(..)
            | SyncQuestion::Records(_)
            | SyncQuestion::Run(..)
            | SyncQuestion::Give(..) => {
                Err(CallRefusal::Refused("it knows of symbols alone".to_owned()))
            }
        }
    }

    /// Sends a page for each mark, and then nothing, for as long as the caller listens.
    async fn follow(
        &self,
        _: CallingNode,
        request: FollowRequest,
        pages: PageSink<FollowPage>,
    ) -> Result<(), CallRefusal> {
        let _streaming = OpenStreams::begin(self);
        for mark in request.from {
            pages
                .say(FollowPage {
                    reached: vec![mark],
                    ..FollowPage::default()
                })
                .await?;
        }
        pending().await
    }

    async fn bodies(
        &self,
        _: CallingNode,
        request: BodiesRequest,
        mut pages: PageSink<BodiesPage>,
    ) -> Result<(), CallRefusal> {
        for id in request.ids {
            if id.0[0] == 255 {
                return Err(CallRefusal::Refused("as asked".to_owned()));
            }
            pages
                .push(FoundRecord {
                    id,
                    state: FoundState::Damaged,
                })
                .await?;
        }
        Ok(pages.finish().await?)
    }
}

/// Counts an open stream until it is dropped.
struct OpenStreams<'a>(&'a FakeService);

impl<'a> OpenStreams<'a> {
    fn begin(fake: &'a FakeService) -> Self {
        fake.streaming.fetch_add(1, Ordering::SeqCst);
        fake.changed.notify_waiters();
        Self(fake)
    }
}

impl Drop for OpenStreams<'_> {
    fn drop(&mut self) {
        self.0.streaming.fetch_sub(1, Ordering::SeqCst);
        self.0.changed.notify_waiters();
    }
}
