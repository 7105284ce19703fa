//! The role [`DatabaseControl`].

use crate::database::{ChangeError, DatabaseFuture, ReadError};
use api_types::admin::{
    AcceptedLoss, AckChange, ChangeReceipt, Cluster, CurrentAuthorities, DatedRuling,
    MembershipChange, NodeView, OperatorRuling, StopAdvice,
};
use model::lens::Lens;
use std::num::NonZeroU8;

/// Reads and changes the members, settings and authorities of the cluster.
pub trait DatabaseControl: Send + Sync {
    /// The cluster, as this node has it; no other node is asked.
    fn cluster(&self) -> DatabaseFuture<'_, Result<Cluster, ReadError>>;

    /// Has the cluster keep each record on so many nodes, one of `REPLICATION_FACTORS`. It is
    /// decided when this returns; the placement table and the data follow by themselves.
    fn set_replication_factor(
        &self,
        copies: NonZeroU8,
    ) -> DatabaseFuture<'_, Result<(), ReadError>>;

    /// Makes a lens that picks a winner the default of the cluster. It counts for the queries of
    /// this node when this returns, and for those of others soon after.
    fn set_default_lens(&self, lens: Lens) -> DatabaseFuture<'_, Result<(), ChangeError>>;

    /// Changes how writes are acknowledged: at this node when this returns, and at others soon
    /// after.
    fn set_ack(&self, change: AckChange) -> DatabaseFuture<'_, Result<(), ChangeError>>;

    /// Changes who is in the cluster or what moves in it, or says what that would come to. It is
    /// decided when this returns; the data follows by itself.
    fn change(
        &self,
        change: MembershipChange,
        plan_only: bool,
    ) -> DatabaseFuture<'_, Result<ChangeReceipt, ChangeError>>;

    /// Whose word counts for more, as this node knows it. No other node is asked. Never fails.
    fn authorities(&self) -> CurrentAuthorities;

    /// Has a ruling decided. It counts for the queries of this node when this returns, and for
    /// those of others soon after.
    fn rule(&self, ruling: OperatorRuling) -> DatabaseFuture<'_, Result<DatedRuling, ChangeError>>;

    /// How every node of the cluster is, ascending by name. All are asked at once; a node that does
    /// not answer soon is listed without figures.
    fn nodes(&self) -> DatabaseFuture<'_, Result<Vec<NodeView>, ReadError>>;

    /// Whether the cluster can spare this node now. All other nodes are asked.
    fn ok_to_stop(&self) -> DatabaseFuture<'_, Result<StopAdvice, ReadError>> {
        let what = "cluster: its members are not known".to_owned();
        Box::pin(async { Err(ReadError::NotReady { what }) })
    }

    /// Accepts these losses, and returns them. Answers are no longer marked for them: at this node
    /// when this returns, and at others soon after.
    fn accept_losses(&self) -> DatabaseFuture<'_, Result<Vec<AcceptedLoss>, ChangeError>> {
        Box::pin(async { Ok(Vec::new()) })
    }
}
