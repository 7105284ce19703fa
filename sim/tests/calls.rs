//! Tests calls between nodes over simulated streams: a cut in mid-stream and its repair, random
//! network faults, and determinism.

use cluster::control::VersionRange;
use cluster::membership::ClusterKey;
use cluster::{ClusterId, NodeId, TableEpoch};
use model::record::{Predicate, Subject};
use model::{Home, Question, QuestionSelector, RecordId, Stamp, StoreRole};
use node::metrics::NodeMetrics;
use node_transport::rpc::{
    CallError, CallingNode, Credentials, PageSink, RpcPeers, RpcServer, RpcService, ScanItem,
};
use node_world::World;
use proto::limits::SCAN_QUESTIONS_MAX;
use proto::{
    AnswerReply, AnswerRequest, BequeathReply, BequeathRequest, BodiesPage, BodiesRequest,
    CallRefusal, ConfirmReply, ConfirmRequest, FetchReply, FetchRequest, FindReply, FindRequest,
    FollowPage, FollowRequest, GreetReply, GreetRequest, HeldRecord, HomeSet, NodeReport,
    ProposeReply, ProposeRequest, RaftReply, RaftRequest, ReportRequest, ScanPage, ScanPiece,
    ScanRequest, ScanSelector, StoreReply, StoreRequest, StoreVerdict, SyncReply, SyncRequest,
    TableReply, TableRequest, WireRecord,
};
use sim::chance::SimRng;
use sim::world::{FaultRates, HostEnvironment, NetworkCuts};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;
use turmoil::{Builder, Sim};

const MS: Duration = Duration::from_millis(1);
const PORT: u16 = 18182;
const NODES: u64 = 3;

/// Timestamped events of a test.
type CallLog = Arc<Mutex<Vec<String>>>;

fn note(log: &CallLog, what: &str) {
    let at = turmoil::sim_elapsed().unwrap_or_default();
    log.lock()
        .unwrap()
        .push(format!("{} ms: {what}", at.as_millis()));
}

/// A stub service that implements only the RPCs that these tests use.
struct EchoService;

fn no<T>() -> Result<T, CallRefusal> {
    Err(CallRefusal::Refused("not in this test".to_owned()))
}

#[tonic::async_trait]
impl RpcService for EchoService {
    async fn catch_up(&self, _: CallingNode) {}

    async fn raft(&self, _: CallingNode, request: RaftRequest) -> Result<RaftReply, CallRefusal> {
        Ok(RaftReply {
            payload: request.payload,
        })
    }

    async fn greet(&self, _: CallingNode, _: GreetRequest) -> Result<GreetReply, CallRefusal> {
        no()
    }

    async fn table(
        &self,
        _: CallingNode,
        request: TableRequest,
    ) -> Result<TableReply, CallRefusal> {
        Ok(TableReply {
            epoch: request.newer_than,
            state: None,
        })
    }

    async fn propose(
        &self,
        _: CallingNode,
        _: ProposeRequest,
    ) -> Result<ProposeReply, CallRefusal> {
        no()
    }

    async fn report(&self, _: CallingNode, _: ReportRequest) -> Result<NodeReport, CallRefusal> {
        no()
    }

    async fn bequeath(
        &self,
        _: CallingNode,
        _: BequeathRequest,
    ) -> Result<BequeathReply, CallRefusal> {
        no()
    }

    async fn store(
        &self,
        _: CallingNode,
        request: StoreRequest,
    ) -> Result<StoreReply, CallRefusal> {
        let verdicts = request
            .records
            .iter()
            .map(|record| StoreVerdict::Created(record.stamp))
            .collect();
        Ok(StoreReply {
            verdicts,
            takes_next: 1,
        })
    }

    async fn confirm(
        &self,
        _: CallingNode,
        _: ConfirmRequest,
    ) -> Result<ConfirmReply, CallRefusal> {
        no()
    }

    async fn fetch(&self, _: CallingNode, _: FetchRequest) -> Result<FetchReply, CallRefusal> {
        no()
    }

    async fn answer(&self, _: CallingNode, _: AnswerRequest) -> Result<AnswerReply, CallRefusal> {
        no()
    }

    async fn find(&self, _: CallingNode, _: FindRequest) -> Result<FindReply, CallRefusal> {
        no()
    }

    /// Streams one question endlessly.
    async fn scan(
        &self,
        _: CallingNode,
        request: ScanRequest,
        mut pages: PageSink<ScanPage>,
    ) -> Result<(), CallRefusal> {
        let question = Question {
            subject: Subject::new("x".to_owned()).unwrap(),
            predicate: Predicate::new("is").unwrap(),
        };
        for _ in 0..request.limit {
            pages
                .question(
                    ScanPiece::about(question.clone()),
                    [HeldRecord {
                        record: record(1),
                        hint: false,
                    }],
                )
                .await?;
        }
        no()
    }

    async fn compare(&self, _: CallingNode, _: SyncRequest) -> Result<SyncReply, CallRefusal> {
        no()
    }

    async fn follow(
        &self,
        _: CallingNode,
        _: FollowRequest,
        _: PageSink<FollowPage>,
    ) -> Result<(), CallRefusal> {
        no()
    }

    async fn bodies(
        &self,
        _: CallingNode,
        _: BodiesRequest,
        _: PageSink<BodiesPage>,
    ) -> Result<(), CallRefusal> {
        no()
    }
}

fn name(number: u64) -> String {
    format!("node-{number}")
}

/// Builds a simulation of nodes that serve RPCs, and runs `task` on the first.
fn simulate<F>(
    seed: u64,
    rates: FaultRates,
    task: impl Fn(RpcPeers, CallLog) -> F + Clone + 'static,
) -> (Sim<'static>, CallLog)
where
    F: Future<Output = ()> + 'static,
{
    let chance = SimRng::of(seed);
    let mut sim = Builder::new()
        .rng_seed(seed)
        .simulation_duration(600 * 1000 * MS)
        .min_message_latency(MS)
        .max_message_latency(3 * MS)
        .tcp_capacity(4096)
        .build();
    let addresses: Vec<IpAddr> = (1..=NODES).map(|number| sim.lookup(name(number))).collect();
    let cuts = NetworkCuts::default();
    let log = CallLog::default();
    for number in 1..=NODES {
        let environment = HostEnvironment::new(&chance.branch("host", number));
        environment.network_faults.set(rates);
        let index = usize::try_from(number - 1).unwrap();
        let world = environment.world(addresses[index], &cuts, 0, VersionRange::SHIPPED);
        let addresses = addresses.clone();
        let log = Arc::clone(&log);
        let task = task.clone();
        sim.host(name(number), move || {
            let life = live(
                number,
                world.clone(),
                addresses.clone(),
                Arc::clone(&log),
                task.clone(),
            );
            async move {
                life.await;
                Ok(())
            }
        });
    }
    (sim, log)
}

async fn live<F>(
    number: u64,
    world: World,
    addresses: Vec<IpAddr>,
    log: CallLog,
    task: impl Fn(RpcPeers, CallLog) -> F,
) where
    F: Future<Output = ()> + 'static,
{
    let key = ClusterKey([9; 32]);
    let credentials = Arc::new(Credentials::new(
        NodeId(number),
        &key,
        Some(ClusterId([7; 16])),
    ));
    credentials.introduce((1..=NODES).map(NodeId));
    let everywhere = SocketAddr::from((Ipv4Addr::UNSPECIFIED, PORT));
    let server = RpcServer::bind(world.network.as_ref(), everywhere)
        .await
        .unwrap();
    let peers = RpcPeers::new(&world, Arc::clone(&credentials));
    for (number, address) in (1..).zip(addresses) {
        peers.set_address(NodeId(number), SocketAddr::new(address, PORT));
    }
    let (_stop, stopped) = watch::channel(false);
    let serving = server.serve(
        Arc::new(EchoService),
        credentials,
        NodeMetrics::new().unwrap().connections_refused,
        stopped,
    );
    if number == 1 {
        tokio::task::spawn_local(task(peers, log));
    }
    serving.await;
}

fn record(number: u64) -> WireRecord {
    let id = RecordId([1; 32]);
    let archive = vec![1; 500].into();
    WireRecord {
        format: 1,
        kind: 1,
        id,
        home: Home::GLOBAL,
        stamp: Stamp::from_bits(number),
        archive,
    }
}

fn pass(sim: &mut Sim<'static>, time: Duration) {
    let until = sim.elapsed() + time;
    while sim.elapsed() < until {
        sim.step().unwrap();
    }
}

/// Reads endless scan streams, and logs how each one fails.
async fn read_streams(peers: RpcPeers, log: CallLog) {
    let to = NodeId(2);
    loop {
        let request = ScanRequest {
            selector: ScanSelector::Indexed(QuestionSelector::All),
            after: None,
            limit: SCAN_QUESTIONS_MAX,
            homes: HomeSet::all(),
            as_of: Stamp::MAX,
            hints: false,
            votes: proto::VoteForm::None,
            abridge: false,
            is_large: false,
            only_differing: false,
            embeddings: false,
            recent_statements: u32::MAX,
            agent: None,
            valid: proto::ValidMoments::Unknown,
        };
        match peers.scan(to, request, 5000 * MS).await {
            Ok(mut pages) => {
                note(&log, "opened");
                let mut read: u32 = 0;
                let broken = loop {
                    match pages.next(1 << 20).await {
                        // Read slowly, but fast enough that the buffered items do not last for
                        // seconds.
                        Ok(ScanItem::Question { .. }) => {
                            read += 1;
                            if read.is_multiple_of(20) {
                                sleep(MS).await;
                            }
                        }
                        Ok(end) => panic!("a stream without end has ended: {end:?}"),
                        Err(error) => break error,
                    }
                };
                note(&log, &format!("broken: {}", kind(&broken)));
            }
            Err(error) => note(&log, &format!("not opened: {}", kind(&error))),
        }
        sleep(100 * MS).await;
    }
}

fn kind(error: &CallError) -> &'static str {
    match error {
        CallError::Unreachable(_) => "unreachable",
        CallError::Deadline => "deadline",
        CallError::StaleEpoch { .. }
        | CallError::BehindEpoch { .. }
        | CallError::WrongCluster { .. }
        | CallError::WrongKey
        | CallError::WrongNode { .. }
        | CallError::WrongProtocol { .. }
        | CallError::Overloaded { .. }
        | CallError::Refused(_)
        | CallError::Malformed(_) => "refused",
    }
}

#[test]
fn a_cut_in_mid_stream_is_noticed_and_the_peer_is_reached_again_afterwards() {
    for seed in 0..3 {
        let (mut sim, log) = simulate(seed, FaultRates::default(), read_streams);
        pass(&mut sim, 1000 * MS);
        assert_eq!(log.lock().unwrap().len(), 1, "{log:?}");
        sim.partition(name(1), name(2));
        pass(&mut sim, 4000 * MS);
        let noticed = log.lock().unwrap().clone();
        assert!(noticed[1].contains("broken: unreachable"), "{noticed:?}");
        let at: u64 = noticed[1].split_once(' ').unwrap().0.parse().unwrap();
        assert!(
            (1000..3500).contains(&at),
            "keep-alive notices within two seconds and a bit: {noticed:?}"
        );
        sim.repair(name(1), name(2));
        pass(&mut sim, 3000 * MS);
        assert!(
            log.lock().unwrap().last().unwrap().contains("opened"),
            "{log:?}"
        );
    }
}

/// Stores records with one RPC each, several concurrently, and logs each result.
async fn store_records(peers: RpcPeers, log: CallLog) {
    for number in 0..200 {
        let peers = peers.clone();
        let log = Arc::clone(&log);
        tokio::task::spawn_local(async move {
            let to = NodeId(2 + number % 2);
            let what = match peers
                .store(
                    to,
                    StoreRole::Owned,
                    TableEpoch(0),
                    vec![record(number)],
                    500 * MS,
                )
                .await
            {
                Ok(stored) => {
                    assert_eq!(
                        stored.verdicts,
                        [StoreVerdict::Created(Stamp::from_bits(number))]
                    );
                    "stored"
                }
                Err(error) => kind(&error),
            };
            note(&log, &format!("{number} {what}"));
        });
        sleep(3 * MS).await;
    }
}

fn bad_day(seed: u64) -> Vec<String> {
    let tenth = 100_000;
    let rates = FaultRates {
        lost_in_a_million: tenth,
        doubled_in_a_million: tenth,
        late_in_a_million: tenth,
        lateness_max: 50 * MS,
    };
    let (mut sim, log) = simulate(seed, rates, store_records);
    pass(&mut sim, 3000 * MS);
    log.lock().unwrap().clone()
}

#[test]
fn under_network_faults_every_store_succeeds_or_times_out() {
    for seed in 0..5 {
        let log = bad_day(seed);
        assert_eq!(log.len(), 200);
        assert!(
            log.iter()
                .all(|line| line.ends_with("stored") || line.ends_with("deadline")),
            "{log:?}"
        );
        assert!(
            log.iter().any(|line| line.ends_with("deadline")),
            "the network faults have an effect"
        );
        assert!(
            log.iter().filter(|line| line.ends_with("stored")).count() > 100,
            "{log:?}"
        );
    }
}

#[test]
fn the_same_seed_gives_the_same_call_results() {
    assert_eq!(bad_day(7), bad_day(7));
    assert_ne!(bad_day(7), bad_day(8));
}
