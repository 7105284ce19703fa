//! The role [`DatabaseControl`].

use crate::database::{ChangeError, DatabaseFuture, ReadError};
use api_types::admin::{
    AcceptedLoss, AckChange, ChangeReceipt, Cluster, CurrentAuthorities, DatedRuling,
    MembershipChange, NodeView, OperatorRuling, StopAdvice,
};
use model::lens::{AuthorStanding, Lens};
use std::num::NonZeroU8;
use std::sync::Arc;

/// Reads and changes the members, settings and authorities of the cluster.
pub trait DatabaseControl: Send + Sync {
    /// Returns this node's view of the cluster, without asking other nodes.
    fn cluster(&self) -> DatabaseFuture<'_, Result<Cluster, ReadError>>;

    /// Sets the number of copies of each record, one of `REPLICATION_FACTORS`. The change is
    /// committed when this returns; the placement table and the data follow automatically.
    fn set_replication_factor(
        &self,
        copies: NonZeroU8,
    ) -> DatabaseFuture<'_, Result<(), ReadError>>;

    /// Sets the cluster's default lens, which must pick a winner. It applies on this node when this
    /// returns, and on others soon after.
    fn set_default_lens(&self, lens: Lens) -> DatabaseFuture<'_, Result<(), ChangeError>>;

    /// Changes how writes are acknowledged: at this node when this returns, and at others soon
    /// after.
    fn set_ack(&self, change: AckChange) -> DatabaseFuture<'_, Result<(), ChangeError>>;

    /// Changes the cluster's membership or rebalancing, or with `plan_only` previews the change.
    /// The change is committed when this returns; the data moves automatically.
    fn change(
        &self,
        change: MembershipChange,
        plan_only: bool,
    ) -> DatabaseFuture<'_, Result<ChangeReceipt, ChangeError>>;

    /// Returns the curators, granted tiers and other rulings that this node knows, without asking
    /// other nodes. It lists every ruling ever made, so other requests use [`Self::standing`].
    fn authorities(&self) -> CurrentAuthorities;

    /// Returns the result of all rulings that this node knows, in constant time. The default is a
    /// database without rulings.
    fn standing(&self) -> Arc<AuthorStanding> {
        Arc::default()
    }

    /// Commits an operator's ruling. It applies on this node when this returns, and on others soon
    /// after.
    fn rule(&self, ruling: OperatorRuling) -> DatabaseFuture<'_, Result<DatedRuling, ChangeError>>;

    /// Returns the status of every node, sorted by name. All are asked in parallel; a node that
    /// does not respond soon is listed without figures.
    fn nodes(&self) -> DatabaseFuture<'_, Result<Vec<NodeView>, ReadError>>;

    /// Whether the cluster can spare this node now. All other nodes are asked.
    fn ok_to_stop(&self) -> DatabaseFuture<'_, Result<StopAdvice, ReadError>> {
        let what = "cluster: its members are not known".to_owned();
        Box::pin(async { Err(ReadError::NotReady { what }) })
    }

    /// Accepts the reported losses of records, and returns them. They no longer mark answers as
    /// incomplete: on this node when this returns, and on others soon after.
    fn accept_losses(&self) -> DatabaseFuture<'_, Result<Vec<AcceptedLoss>, ChangeError>> {
        Box::pin(async { Ok(Vec::new()) })
    }
}
