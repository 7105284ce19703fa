//! The reads that a table subscription makes from the cluster.

use super::cursor::TableBasis;
use crate::erasure::mark::ErasureMark;
use crate::feed::{FeedRelays, RelayKind};
use crate::read::gather::ClaimGatherer;
use crate::read::gather::page::gather_page;
use crate::read::plan::WantedClaims;
use crate::read::views::table::{SliceSubjects, TableSlice, table_slice};
use api::database::{Feed, FeedError, FeedPlan, FeedStart, QueryPlan, ReadError, TableFeedPlan};
use model::Stamp;
use model::lens::Rule;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

/// Reads the rows and new records of the table that one subscriber follows.
#[derive(Debug)]
pub(super) struct TableSource {
    pub(super) gatherer: Arc<ClaimGatherer>,
    pub(super) relays: FeedRelays,
    pub(super) plan: TableFeedPlan,
}

impl TableSource {
    pub(super) async fn slice(
        &self,
        subjects: &SliceSubjects,
        as_of: Stamp,
    ) -> Result<TableSlice, ReadError> {
        Box::pin(table_slice(
            &self.gatherer,
            &self.plan.table,
            subjects,
            as_of,
        ))
        .await
    }

    pub(super) async fn records_after(&self, time: Stamp) -> Result<Box<dyn Feed>, FeedError> {
        let plan = FeedPlan {
            from: FeedStart::After(time),
            follow: true,
            client: self.plan.client,
            ..FeedPlan::default()
        };
        self.relays.subscribe_in(plan, RelayKind::Shared).await
    }

    /// A time that is stable in all partitions, if one is known.
    pub(super) async fn stable_time(&self) -> Result<Option<Stamp>, ReadError> {
        let plan = QueryPlan {
            limit: NonZeroUsize::MIN,
            ..QueryPlan::every(Rule::Skeptic.into())
        };
        let gathered =
            Box::pin(gather_page(&self.gatherer, &plan, WantedClaims::ThatCount)).await?;
        Ok(gathered.page.stable_at)
    }

    /// Returns an upper bound on the stamps of all acknowledged writes.
    pub(super) fn present(&self) -> Stamp {
        let node = &self.gatherer.node;
        if node.is_alone() {
            node.stamp_now().max(node.store.last_stamp())
        } else {
            node.ahead_of(self.gatherer.now())
        }
    }

    /// Returns the number of rulings that operators had made by `as_of`.
    pub(super) fn rulings(&self, as_of: Stamp) -> usize {
        self.gatherer.node.control_state().rulings(as_of).len()
    }

    /// Hashes the inputs that invalidate a cursor: the query, the key's scope, erasures (which
    /// change the past), and the cluster's id (a restored cluster has a different past).
    pub(super) fn basis(&self) -> TableBasis {
        let node = &self.gatherer.node;
        let mut hasher = blake3::Hasher::new();
        hasher.update(&ErasureMark::of(node).shared_bytes());
        hasher.update(
            &node
                .credentials
                .cluster()
                .map(::cluster::feed::cursor::tag)
                .unwrap_or_default(),
        );
        hasher.update(self.plan.identity.as_bytes());
        for prefix in self
            .plan
            .table
            .terms
            .selection
            .within
            .prefixes()
            .into_iter()
            .flatten()
        {
            hasher.update(format!("\0{prefix}").as_bytes());
        }
        let mut digest = [0; 8];
        hasher.finalize_xof().fill(&mut digest);
        TableBasis(u64::from_le_bytes(digest))
    }

    pub(super) fn monotonic(&self) -> Duration {
        self.gatherer.node.clock.monotonic()
    }
}
