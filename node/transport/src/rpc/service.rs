//! The service that answers the calls of other nodes.

use super::sink::PageSink;
use cluster::{NodeId, NodeKey, TableEpoch};
use proto::{
    AnswerReply, AnswerRequest, BequeathReply, BequeathRequest, BodiesPage, BodiesRequest,
    CallRefusal, ConfirmReply, ConfirmRequest, FetchReply, FetchRequest, FindReply, FindRequest,
    FollowPage, FollowRequest, GreetReply, GreetRequest, NodeReport, ProposeReply, ProposeRequest,
    RaftReply, RaftRequest, ReportRequest, RowsReply, RowsRequest, ScanPage, ScanRequest,
    StoreReply, StoreRequest, SupplyReply, SupplyRequest, SyncReply, SyncRequest, TableReply,
    TableRequest,
};

/// The caller. It was checked that it holds the cluster's key, and that it uses its own id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallingNode {
    /// Its id.
    pub node: NodeId,
    /// The newest placement table that it knows.
    pub epoch: TableEpoch,
    /// The key that it showed; none where nodes show no keys.
    pub key: Option<NodeKey>,
}

/// Answers the calls of other nodes.
///
/// Every request here is well-formed and addressed to this node. It comes from a member of this
/// cluster, with two exceptions: a greeting may come from any node that holds the cluster's key,
/// and salvaged records come from a removed node. For data calls, both sides know the same
/// placement table.
///
/// Any future may be dropped before its end, when the caller has gone. Work that must not be left
/// half done needs a task of its own.
#[tonic::async_trait]
pub trait RpcService: Send + Sync + 'static {
    /// Tries to fetch a placement table as new as the caller's. It asks only members, since the
    /// caller may not be one; only a node that knows no member yet asks the caller. The
    /// [`Credentials`](super::Credentials) get the result, and the call is admitted if they then
    /// agree with the caller.
    async fn catch_up(&self, caller: CallingNode);

    /// Passes a message to Raft.
    async fn raft(
        &self,
        caller: CallingNode,
        request: RaftRequest,
    ) -> Result<RaftReply, CallRefusal>;

    /// Returns this node's greeting. The caller may be this very process.
    async fn greet(
        &self,
        caller: CallingNode,
        request: GreetRequest,
    ) -> Result<GreetReply, CallRefusal>;

    /// Returns the control state.
    async fn table(
        &self,
        caller: CallingNode,
        request: TableRequest,
    ) -> Result<TableReply, CallRefusal>;

    /// Proposes a command to the control plane.
    async fn propose(
        &self,
        caller: CallingNode,
        request: ProposeRequest,
    ) -> Result<ProposeReply, CallRefusal>;

    /// Returns this node's report.
    async fn report(
        &self,
        caller: CallingNode,
        request: ReportRequest,
    ) -> Result<NodeReport, CallRefusal>;

    /// Takes over the records of a removed node.
    async fn bequeath(
        &self,
        caller: CallingNode,
        request: BequeathRequest,
    ) -> Result<BequeathReply, CallRefusal>;

    /// Syncs records, and then answers with a verdict for each.
    async fn store(
        &self,
        caller: CallingNode,
        request: StoreRequest,
    ) -> Result<StoreReply, CallRefusal>;

    /// The same as an owner, once all other owners in this node's zone have synced them too.
    async fn store_in_zone(
        &self,
        _caller: CallingNode,
        _request: StoreRequest,
    ) -> Result<StoreReply, CallRefusal> {
        Err(CallRefusal::Refused("it passes no records on".to_owned()))
    }

    /// Says which of these records this node has synced as an owner.
    async fn confirm(
        &self,
        caller: CallingNode,
        request: ConfirmRequest,
    ) -> Result<ConfirmReply, CallRefusal>;

    /// Sends a node the records that it lacks, for a reader who waits.
    async fn supply(
        &self,
        _caller: CallingNode,
        _request: SupplyRequest,
    ) -> Result<SupplyReply, CallRefusal> {
        Err(CallRefusal::Refused("it supplies no records".to_owned()))
    }

    /// Resolves a stretch of the table.
    async fn rows(
        &self,
        _caller: CallingNode,
        _request: RowsRequest,
    ) -> Result<RowsReply, CallRefusal> {
        Err(CallRefusal::Refused("it resolves no rows".to_owned()))
    }

    /// Returns records for a reader who waits.
    async fn fetch(
        &self,
        caller: CallingNode,
        request: FetchRequest,
    ) -> Result<FetchReply, CallRefusal>;

    /// Answers questions as for its clients, as far as it can do so by itself.
    async fn answer(
        &self,
        caller: CallingNode,
        request: AnswerRequest,
    ) -> Result<AnswerReply, CallRefusal>;

    /// Finds claims by their words, or counts them.
    async fn find(
        &self,
        caller: CallingNode,
        request: FindRequest,
    ) -> Result<FindReply, CallRefusal>;

    /// Sends questions with all records about each. `Ok` without [`PageSink::end`] is a bug of the
    /// service.
    async fn scan(
        &self,
        caller: CallingNode,
        request: ScanRequest,
        pages: PageSink<ScanPage>,
    ) -> Result<(), CallRefusal>;

    /// Answers a question about the homes that this node and the caller keep, or takes records from
    /// the caller. No state is kept from one question to the next.
    async fn compare(
        &self,
        caller: CallingNode,
        ask: SyncRequest,
    ) -> Result<SyncReply, CallRefusal>;

    /// Sends what this node has stored, and then what it stores, for as long as the caller listens.
    async fn follow(
        &self,
        caller: CallingNode,
        request: FollowRequest,
        pages: PageSink<FollowPage>,
    ) -> Result<(), CallRefusal>;

    /// Sends records to repair damaged ones.
    async fn bodies(
        &self,
        caller: CallingNode,
        request: BodiesRequest,
        pages: PageSink<BodiesPage>,
    ) -> Result<(), CallRefusal>;
}
