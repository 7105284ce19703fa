//! The interface for serving calls from other nodes.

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

/// An authenticated caller: it holds the cluster key and uses its own node id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallingNode {
    /// The caller's node id.
    pub node: NodeId,
    /// The epoch of the caller's placement table.
    pub epoch: TableEpoch,
    /// The key that the caller presented; `None` if TLS is not used.
    pub key: Option<NodeKey>,
}

/// Serves calls from other nodes.
///
/// Every request here is well-formed and addressed to this node. It comes from a member of this
/// cluster, with two exceptions: a greeting may come from any node that holds the cluster's key,
/// and salvaged records come from a removed node. For data calls, both sides know the same
/// placement table.
///
/// Any returned future is dropped if the caller cancels or disconnects. Work that must not be left
/// half done needs its own task.
#[tonic::async_trait]
pub trait RpcService: Send + Sync + 'static {
    /// Tries to fetch a placement table as new as the caller's, and updates the
    /// [`Credentials`](super::Credentials). The call is admitted if they then agree with the
    /// caller.
    ///
    /// Only known members are asked, since the caller may not be one. A node that knows no member
    /// yet asks the caller.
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

    /// Returns this node's copy of the control state, which includes the placement table.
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

    /// Returns this node's status report.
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

    /// Stores records durably, then returns a verdict for each.
    async fn store(
        &self,
        caller: CallingNode,
        request: StoreRequest,
    ) -> Result<StoreReply, CallRefusal>;

    /// Stores records as an owner, and responds once all other owners in this node's zone have
    /// synced them too.
    async fn store_in_zone(
        &self,
        _caller: CallingNode,
        _request: StoreRequest,
    ) -> Result<StoreReply, CallRefusal> {
        Err(CallRefusal::Refused(
            "this node does not forward records".to_owned(),
        ))
    }

    /// Reports which of the given records this node has stored durably as an owner.
    async fn confirm(
        &self,
        caller: CallingNode,
        request: ConfirmRequest,
    ) -> Result<ConfirmReply, CallRefusal>;

    /// Sends the node named in the request the records that it lacks. A read on the calling node is
    /// waiting for this.
    async fn supply(
        &self,
        _caller: CallingNode,
        _request: SupplyRequest,
    ) -> Result<SupplyReply, CallRefusal> {
        Err(CallRefusal::Refused(
            "this node does not supply records".to_owned(),
        ))
    }

    /// Resolves a range of table rows.
    async fn rows(
        &self,
        _caller: CallingNode,
        _request: RowsRequest,
    ) -> Result<RowsReply, CallRefusal> {
        Err(CallRefusal::Refused(
            "this node does not resolve rows".to_owned(),
        ))
    }

    /// Returns records by id, for a pending read.
    async fn fetch(
        &self,
        caller: CallingNode,
        request: FetchRequest,
    ) -> Result<FetchReply, CallRefusal>;

    /// Resolves relayed questions as it would for its own clients, where this node can do so
    /// without other nodes.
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

    /// Streams questions, each with all its records. Implementations must call [`PageSink::end`]
    /// before returning `Ok`.
    async fn scan(
        &self,
        caller: CallingNode,
        request: ScanRequest,
        pages: PageSink<ScanPage>,
    ) -> Result<(), CallRefusal>;

    /// Serves one anti-entropy request: describes the partitions that both nodes hold, or exchanges
    /// records with the caller. No state is kept between requests.
    async fn compare(
        &self,
        caller: CallingNode,
        ask: SyncRequest,
    ) -> Result<SyncReply, CallRefusal>;

    /// Streams this node's stored records, and then new ones as they arrive, until the caller
    /// disconnects.
    async fn follow(
        &self,
        caller: CallingNode,
        request: FollowRequest,
        pages: PageSink<FollowPage>,
    ) -> Result<(), CallRefusal>;

    /// Streams copies of records, so that the caller can repair its damaged ones.
    async fn bodies(
        &self,
        caller: CallingNode,
        request: BodiesRequest,
        pages: PageSink<BodiesPage>,
    ) -> Result<(), CallRefusal>;
}
