//! The reads that a table subscription makes from the cluster.

use super::cursor::TableBasis;
use crate::erasure::mark::ErasureMark;
use crate::feed::{FeedRelays, RelayKind};
use crate::read::gather::ClaimGatherer;
use crate::read::view::ReadView;
use crate::read::views::merges::unfinished_merges;
use crate::read::views::table::{SliceSubjects, TableSlice, table_slice};
use api::database::{
    Feed, FeedError, FeedItem, FeedPlan, FeedRecord, FeedStart, ReadError, TableFeedPlan,
};
use model::Stamp;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Time limit for listing the records that owners have after some time.
const LISTING_DEADLINE: Duration = Duration::from_secs(3);
/// How far the time in a cursor may have been ahead of the clock when its node stopped.
const START_MARGIN_MS: u64 = 2_000;

/// Reads the rows and new records of the table that one subscriber follows.
#[derive(Debug)]
pub(super) struct TableSource {
    pub(super) gatherer: Arc<ClaimGatherer>,
    pub(super) relays: FeedRelays,
    pub(super) plan: TableFeedPlan,
}

impl TableSource {
    /// Opens a view for one read. A subscription lasts too long for a single view.
    pub(super) fn view(&self) -> Result<ReadView, ReadError> {
        ReadView::as_is(&self.gatherer)
    }

    pub(super) async fn slice(
        &self,
        subjects: &SliceSubjects,
        as_of: Stamp,
    ) -> Result<TableSlice, ReadError> {
        let view = self.view()?;
        Box::pin(table_slice(&view, &self.plan.table, subjects, as_of)).await
    }

    /// Whether a merge into the table is running or was interrupted.
    pub(super) async fn is_merging(&self) -> Result<bool, ReadError> {
        let view = self.view()?;
        let count = Box::pin(unfinished_merges(&view, &self.plan.table, Stamp::MAX));
        Ok(count.await? > 0)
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

    /// Visits the records after `time` that the live owners have now. Returns false if it may have
    /// missed some.
    pub(super) async fn list_records_after(
        &self,
        time: Stamp,
        mut visit: impl FnMut(&FeedRecord),
    ) -> bool {
        let plan = FeedPlan {
            from: FeedStart::After(time),
            client: self.plan.client,
            ..FeedPlan::default()
        };
        let avoided = BTreeSet::new();
        let listing = async {
            let kind = RelayKind::Private { avoided };
            let Ok(mut feed) = self.relays.subscribe_in(plan, kind).await else {
                return false;
            };
            while let Some(items) = feed.next().await {
                for item in items {
                    if let FeedItem::Record(record) = item {
                        visit(&record);
                    }
                }
            }
            feed.is_complete()
        };
        timeout(LISTING_DEADLINE, listing).await == Ok(true)
    }

    /// Returns an upper bound on the stamps of all acknowledged writes and rulings.
    pub(super) async fn present(&self, view: &ReadView) -> Stamp {
        let node = &self.gatherer.node;
        let now = view.now();
        if node.is_alone() {
            return now;
        }
        // Other nodes' clocks may be ahead.
        let mut latest = now.max(node.stamp_now()).max(self.last_ruling_at());
        let listing = self.list_records_after(latest, |it| latest = latest.max(it.received_at));
        match listing.await {
            true => latest,
            false => view.latest(),
        }
    }

    /// Whether this node may have started after `time`. If not, the cluster's data cannot have been
    /// replaced by an older copy since then.
    pub(super) fn may_have_started_after(&self, time: Stamp) -> bool {
        let uptime = Duration::from_millis(self.gatherer.node.uptime().0);
        time.ms() < self.gatherer.ago(uptime).ms() + START_MARGIN_MS
    }

    /// Returns the time of the ruling that follows the first `count` rulings.
    pub(super) fn next_ruling_at(&self, count: usize) -> Option<Stamp> {
        let state = self.gatherer.node.control_state();
        state.rulings(Stamp::MAX).get(count).map(|it| it.at)
    }

    pub(super) fn last_ruling_at(&self) -> Stamp {
        let state = self.gatherer.node.control_state();
        state
            .rulings(Stamp::MAX)
            .last()
            .map_or(Stamp::ZERO, |it| it.at)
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
