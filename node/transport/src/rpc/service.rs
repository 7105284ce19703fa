//! The service that answers the calls of other nodes.

use super::sink::PageSink;
use cluster::{NodeId, NodeKey, TableEpoch};
use proto::{
    AnswerReply, AnswerRequest, BequeathReply, BequeathRequest, BodiesPage, BodiesRequest,
    CallRefusal, ConfirmReply, ConfirmRequest, FetchReply, FetchRequest, FindReply, FindRequest,
    FollowPage, FollowRequest, GreetReply, GreetRequest, NodeReport, ProposeReply, ProposeRequest,
    RaftReply, RaftRequest, ReportRequest, ScanPage, ScanRequest, StoreReply, StoreRequest,
    SyncReply, SyncRequest, TableReply, TableRequest,
};
use std::future::Future;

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
pub trait RpcService: Send + Sync + 'static {
    /// Tries to fetch a placement table as new as the caller's. It asks only members, since the
    /// caller may not be one; only a node that knows no member yet asks the caller. The
    /// [`Credentials`](super::Credentials) get the result, and the call is admitted if they then
    /// agree with the caller.
    fn catch_up(&self, caller: CallingNode) -> impl Future<Output = ()> + Send;

    /// Passes a message to Raft.
    fn raft(
        &self,
        caller: CallingNode,
        request: RaftRequest,
    ) -> impl Future<Output = Result<RaftReply, CallRefusal>> + Send;

    /// Returns this node's greeting. The caller may be this very process.
    fn greet(
        &self,
        caller: CallingNode,
        request: GreetRequest,
    ) -> impl Future<Output = Result<GreetReply, CallRefusal>> + Send;

    /// Returns the control state.
    fn table(
        &self,
        caller: CallingNode,
        request: TableRequest,
    ) -> impl Future<Output = Result<TableReply, CallRefusal>> + Send;

    /// Proposes a command to the control plane.
    fn propose(
        &self,
        caller: CallingNode,
        request: ProposeRequest,
    ) -> impl Future<Output = Result<ProposeReply, CallRefusal>> + Send;

    /// Returns this node's report.
    fn report(
        &self,
        caller: CallingNode,
        request: ReportRequest,
    ) -> impl Future<Output = Result<NodeReport, CallRefusal>> + Send;

    /// Takes over the records of a removed node.
    fn bequeath(
        &self,
        caller: CallingNode,
        request: BequeathRequest,
    ) -> impl Future<Output = Result<BequeathReply, CallRefusal>> + Send;

    /// Returns the version that this node's log was raised to.
    #[cfg(feature = "next")]
    fn raised(
        &self,
        caller: CallingNode,
        request: proto::RaisedRequest,
    ) -> impl Future<Output = Result<proto::RaisedReply, CallRefusal>> + Send;

    /// Syncs records, and then answers with a verdict for each.
    fn store(
        &self,
        caller: CallingNode,
        request: StoreRequest,
    ) -> impl Future<Output = Result<StoreReply, CallRefusal>> + Send;

    /// The same as an owner, once all other owners in this node's zone have synced them too.
    fn store_in_zone(
        &self,
        _caller: CallingNode,
        _request: StoreRequest,
    ) -> impl Future<Output = Result<StoreReply, CallRefusal>> + Send {
        async { Err(CallRefusal::Refused("it passes no records on".to_owned())) }
    }

    /// Says which of these records this node has synced as an owner.
    fn confirm(
        &self,
        caller: CallingNode,
        request: ConfirmRequest,
    ) -> impl Future<Output = Result<ConfirmReply, CallRefusal>> + Send;

    /// Returns records for a reader who waits.
    fn fetch(
        &self,
        caller: CallingNode,
        request: FetchRequest,
    ) -> impl Future<Output = Result<FetchReply, CallRefusal>> + Send;

    /// Answers questions as for its clients, as far as it can do so by itself.
    fn answer(
        &self,
        caller: CallingNode,
        request: AnswerRequest,
    ) -> impl Future<Output = Result<AnswerReply, CallRefusal>> + Send;

    /// Finds claims by their words, or counts them.
    fn find(
        &self,
        caller: CallingNode,
        request: FindRequest,
    ) -> impl Future<Output = Result<FindReply, CallRefusal>> + Send;

    /// Sends questions with all records about each. `Ok` without [`PageSink::end`] is a bug of the
    /// service.
    fn scan(
        &self,
        caller: CallingNode,
        request: ScanRequest,
        pages: PageSink<ScanPage>,
    ) -> impl Future<Output = Result<(), CallRefusal>> + Send;

    /// Answers a question about the homes that this node and the caller keep, or takes records from
    /// the caller. No state is kept from one question to the next.
    fn compare(
        &self,
        caller: CallingNode,
        ask: SyncRequest,
    ) -> impl Future<Output = Result<SyncReply, CallRefusal>> + Send;

    /// Sends what this node has stored, and then what it stores, for as long as the caller listens.
    fn follow(
        &self,
        caller: CallingNode,
        request: FollowRequest,
        pages: PageSink<FollowPage>,
    ) -> impl Future<Output = Result<(), CallRefusal>> + Send;

    /// Sends records to repair damaged ones.
    fn bodies(
        &self,
        caller: CallingNode,
        request: BodiesRequest,
        pages: PageSink<BodiesPage>,
    ) -> impl Future<Output = Result<(), CallRefusal>> + Send;
}
