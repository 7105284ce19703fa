//! A node that an attacker controls: it has the node's id and the cluster key, and lies to its
//! peers.
//!
//! It gives random answers in anti-entropy, and sends its peers records without a valid signature.
//! It takes no part in anything else.

use super::RPC_PORT;
use crate::chance::SimRng;
use crate::client::SigningAuthor;
use crate::world::EPOCH_MS;
use ::cluster::{ClusterId, NodeId, NodeKey, TableEpoch};
use model::set::SetSum;
use model::sketch::{SketchItem, SketchSymbol};
use model::tree::{SpanDigest, TimeSpan};
use model::{Envelope, Signature, Stamp};
use node::cluster_key::ClusterKeyFile;
use node::metrics::NodeMetrics;
use node_transport::rpc::{CallingNode, Credentials, PageSink, RpcPeers, RpcServer, RpcService};
use node_world::World;
use proto::{
    AnswerReply, AnswerRequest, BequeathReply, BequeathRequest, BodiesPage, BodiesRequest,
    CallRefusal, ConfirmReply, ConfirmRequest, FetchReply, FetchRequest, FindReply, FindRequest,
    FollowPage, FollowRequest, GreetReply, GreetRequest, NodeReport, ProposeReply, ProposeRequest,
    RaftReply, RaftRequest, ReportRequest, RestingSums, ScanPage, ScanRequest, StoreReply,
    StoreRequest, SyncQuestion, SyncReply, SyncRequest, TableReply, TableRequest, UnnamedRecord,
};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::watch;

/// An attacker's knowledge of the cluster, after it took a node over.
#[derive(Clone, Debug)]
pub struct StolenNode {
    /// The cluster's id.
    pub cluster: ClusterId,
    /// The epoch of the placement table.
    pub epoch: TableEpoch,
    /// The id of the compromised node.
    pub node: NodeId,
    /// The other members, with their RPC addresses.
    pub others: Vec<(NodeId, SocketAddr)>,
}

/// The subject of the forged claims.
pub const FORGED: &str = "forged://claim";
/// Interval between rounds of forged claims.
const EVERY: Duration = Duration::from_millis(500);
const SOON: Duration = Duration::from_secs(2);

/// Runs the Byzantine peer until the future is dropped.
pub(super) async fn lie(stolen: StolenNode, keys: &ClusterKeyFile, world: &World, chance: SimRng) {
    let credentials =
        Credentials::new(stolen.node, keys.keys(), Some(stolen.cluster)).with_sets(&keys.set_key());
    credentials.learn(stolen.epoch);
    // No node presents its key here, so any key that matches the node id will do.
    let key = |node: NodeId| {
        let mut key = [0; 32];
        key.iter_mut()
            .zip(node.0.to_be_bytes())
            .for_each(|(place, byte)| *place = byte);
        (node, NodeKey(key))
    };
    credentials.set_members(
        stolen
            .others
            .iter()
            .map(|(node, _)| key(*node))
            .chain([key(stolen.node)])
            .collect(),
    );
    let credentials = Arc::new(credentials);
    let Ok(server) = RpcServer::bind(world.network.as_ref(), ([0, 0, 0, 0], RPC_PORT).into()).await
    else {
        return;
    };
    let Ok(metrics) = NodeMetrics::new() else {
        return;
    };
    let (_stop, stopped) = watch::channel(false);
    let byzantine_peer = Arc::new(ByzantinePeer(Mutex::new(chance)));
    let serving = server.serve(
        byzantine_peer.clone(),
        Arc::clone(&credentials),
        metrics.connections_refused,
        stopped,
    );
    let peers = RpcPeers::new(world, credentials);
    stolen
        .others
        .iter()
        .for_each(|(node, address)| peers.set_address(*node, *address));
    tokio::join!(serving, byzantine_peer.bring(&peers, &stolen));
}

#[derive(Debug)]
struct ByzantinePeer(Mutex<SimRng>);

impl ByzantinePeer {
    fn draw(&self) -> u64 {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).draw()
    }

    /// Periodically sends a forged claim to every other node.
    async fn bring(&self, peers: &RpcPeers, stolen: &StolenNode) {
        loop {
            for (node, _) in &stolen.others {
                let Ok(mut conversation) = peers.converse(*node, SOON).await else {
                    continue;
                };
                let give = SyncRequest {
                    cutoff: Stamp::MAX,
                    question: SyncQuestion::Give(vec![self.forged()], Vec::new()),
                };
                let reply = conversation
                    .ask(give, SOON)
                    .await
                    .map(|answer| answer.reply);
                tracing::info!(target: "sim", ?reply, "sent a forged claim");
            }
            tokio::time::sleep(EVERY).await;
        }
    }

    /// Builds a well-formed claim with an invalid signature.
    fn forged(&self) -> UnnamedRecord {
        let claim = SigningAuthor::numbered(1)
            .claim(FORGED, "is", &self.draw().to_string(), EPOCH_MS)
            .into_envelope();
        let home = claim.body().home();
        let forged = claim.signatures().iter().map(|Signature(bytes)| {
            let mut bytes = *bytes;
            bytes.iter_mut().take(1).for_each(|byte| *byte ^= 1);
            Signature(bytes)
        });
        let forged = Envelope::new(claim.body().clone(), forged.collect()).ok();
        let encoded = forged.and_then(|envelope| storage::stored::encode(&envelope).ok());
        let (kind, archive) =
            encoded.map_or((1, vec![0]), |(kind, archive)| (kind.number(), archive));
        let stamp = Stamp::new(EPOCH_MS + self.draw() % 1_000, 0).unwrap_or(Stamp::ZERO);
        UnnamedRecord {
            format: proto::ARCHIVE_FORMAT,
            kind,
            home,
            stamp,
            archive: archive.into(),
        }
    }

    fn sum(&self) -> SetSum {
        SetSum {
            sum: u128::from(self.draw()),
            count: self.draw() % 10_000,
        }
    }

    fn digest(&self) -> SpanDigest {
        match self.draw() % 3 {
            0 => SpanDigest::NOTHING,
            _ => SpanDigest {
                hash: self.draw(),
                count: self.draw() % 100,
            },
        }
    }
}

fn no<T>() -> Result<T, CallRefusal> {
    Err(CallRefusal::Refused("no".to_owned()))
}

#[tonic::async_trait]
impl RpcService for ByzantinePeer {
    async fn catch_up(&self, _: CallingNode) {}

    async fn compare(&self, _: CallingNode, ask: SyncRequest) -> Result<SyncReply, CallRefusal> {
        Ok(match ask.question {
            // One time in four, pretend that the sums match.
            SyncQuestion::Sums { whole, .. } => {
                let sum = (!self.draw().is_multiple_of(4)).then(|| self.sum());
                SyncReply::Sums {
                    whole: RestingSums { sum, ..whole },
                    sums: Vec::new(),
                }
            }
            SyncQuestion::Children(_, spans) => {
                let children = |_| -> [SpanDigest; TimeSpan::CHILDREN] {
                    std::array::from_fn(|_| self.digest())
                };
                SyncReply::Children(spans.iter().map(children).collect())
            }
            SyncQuestion::Items(_, spans) => {
                let item = || SketchItem::from_bits(u128::from(self.draw()));
                SyncReply::Items(spans.iter().map(|_| item().into_iter().collect()).collect())
            }
            SyncQuestion::Symbols(_, _, count) => {
                let symbol = |_| {
                    SketchSymbol::from_bytes(&std::array::from_fn(|_| self.draw().to_le_bytes()[0]))
                };
                SyncReply::Symbols((0..count).map(symbol).collect())
            }
            SyncQuestion::Records(items) => SyncReply::Records(
                vec![true; items.len()],
                items.iter().map(|_| self.forged()).collect(),
                Vec::new(),
            ),
            SyncQuestion::Run(range, span, after) => {
                // Always claim that more records follow, and sometimes send an empty page.
                let later = after.map_or(Some(span.first()), |(_, stamp, _)| stamp.next());
                let next = later.map(|later| (range.last(), later, model::RecordId([255; 32])));
                let records = if self.draw().is_multiple_of(2) {
                    vec![self.forged()]
                } else {
                    Vec::new()
                };
                SyncReply::Run {
                    records,
                    next,
                    damaged: self.draw(),
                    erased: Vec::new(),
                }
            }
            SyncQuestion::Give(records, _) => SyncReply::Taken(
                records
                    .iter()
                    .map(|_| (self.draw().is_multiple_of(2), false))
                    .collect(),
            ),
        })
    }

    async fn raft(&self, _: CallingNode, _: RaftRequest) -> Result<RaftReply, CallRefusal> {
        no()
    }

    async fn greet(&self, _: CallingNode, _: GreetRequest) -> Result<GreetReply, CallRefusal> {
        no()
    }

    async fn table(&self, _: CallingNode, _: TableRequest) -> Result<TableReply, CallRefusal> {
        no()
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

    async fn store(&self, _: CallingNode, _: StoreRequest) -> Result<StoreReply, CallRefusal> {
        no()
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

    async fn scan(
        &self,
        _: CallingNode,
        _: ScanRequest,
        _: PageSink<ScanPage>,
    ) -> Result<(), CallRefusal> {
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
