//! Read-your-writes: a request with a write token sees the token's writes, or is told that it may
//! not.
//!
//! Such a request gets its own [`ClaimGatherer`], which chooses nodes as usual but makes each one
//! [catch up](super::catch_up) before reading from it.

use crate::read::gather::ClaimGatherer;
use crate::read::gather::ask::AskError;
use crate::read::gather::catch_up::ClosedGaps;
use ::cluster::placement::homes;
use ::cluster::replication::token::WriteToken;
use ::cluster::{Millis, NodeId};
use api::database::ReadError;
use api_types::write_tokens::JoinedTokens;
use futures_util::future::join_all;
use host::lock;
use model::Stamp;
use node_transport::rpc::CallError;
use proto::HomeSet;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The writes that the answers to one request must show.
#[derive(Debug)]
pub(crate) struct OwnWrites {
    /// The client's write token. `None` if it is from another cluster, such as the one this cluster
    /// was restored from.
    pub(crate) token: Option<WriteToken>,
    /// The token's gaps (writes that a node missed) already handled during this request.
    pub(crate) closed_gaps: ClosedGaps,
    pub(crate) may_be_missing: AtomicBool,
}

impl ClaimGatherer {
    /// Returns a gatherer for one request, whose reads reflect the writes in `tokens`.
    pub(crate) fn after_writes(&self, tokens: &JoinedTokens) -> Self {
        let cluster = self.node.credentials.cluster();
        let token = cluster.and_then(|cluster| WriteToken::from_parts(cluster, tokens.parts()));
        let own_writes = OwnWrites {
            may_be_missing: token.is_none().into(),
            closed_gaps: ClosedGaps::default(),
            token,
        };
        Self {
            own_writes: Some(Arc::new(own_writes)),
            ..self.clone()
        }
    }

    /// Waits until this node has the write token's placement table and global records, on which
    /// every answer depends. After a start or a stall, it also fetches the other global records.
    /// Fails while the node is withdrawn.
    pub(crate) async fn prepare_to_read(&self) -> Result<(), ReadError> {
        if let Some(what) = self.node.withdrawal() {
            return Err(ReadError::NotReady { what });
        }
        self.node.until_erasures_known().await;
        if self.is_current() {
            self.replica.must_answer()?;
        } else if self.replica.is_resuming() {
            Box::pin(self.renew_global_age(self.node.settings.owner_deadline)).await;
        }
        if let Some(token) = self.token()
            && self.node.epoch() < token.epoch
            && !Box::pin(self.node.refetch(token.epoch, None)).await
        {
            let what = "cluster: the write token names a newer placement table than this node has";
            return Err(ReadError::NotReady { what: what.into() });
        }
        self.catch_up(self.node.id, HomeSet::NONE).await
    }

    /// Waits until this node has the write token's records in all partitions that it serves.
    pub(crate) async fn prepare_to_read_here(&self) -> Result<(), ReadError> {
        self.prepare_to_read().await?;
        self.catch_up(self.node.id, HomeSet::all()).await
    }

    /// Makes every member catch up, for a read that chooses its nodes later. Returns the members
    /// that could not. Fails if those include all readers of some partition.
    pub(crate) async fn catch_up_everywhere(&self) -> Result<BTreeSet<NodeId>, ReadError> {
        self.falling_back_to_laggards(|| self.catch_up_members())
            .await
    }

    async fn catch_up_members(&self) -> Result<BTreeSet<NodeId>, ReadError> {
        let down = &self.node.down();
        let has_gap = |node| {
            self.token()
                .is_some_and(|it| it.gaps_of(node).next().is_some())
        };
        let failure_at = |node| async move {
            if down.contains(&node) && has_gap(node) {
                let why = CallError::Unreachable("it is down".to_owned());
                return Some((node, AskError::Call(why).into_read_error(node)));
            }
            Some((node, self.catch_up(node, HomeSet::all()).await.err()?))
        };
        let failures = join_all(self.node.member_ids().into_iter().map(failure_at)).await;
        let (behind, mut errors): (BTreeSet<_>, Vec<_>) = failures.into_iter().flatten().unzip();
        let table = self.node.table().ok_or_else(|| self.node.no_cluster())?;
        let is_unread = |home| table.readers(home).all(|node| behind.contains(&node));
        match errors.pop() {
            Some(error) if homes().any(is_unread) => Err(error),
            Some(_) | None => Ok(behind),
        }
    }

    /// Whether any read so far may have missed one of the token's writes.
    pub(crate) fn may_miss_writes(&self) -> bool {
        (self.own_writes.as_ref()).is_some_and(|own| own.may_be_missing.load(Ordering::Relaxed))
    }

    /// Whether reads must reflect a write so recent that a text index or feed may still lack it.
    pub(crate) fn has_recent_writes(&self) -> bool {
        self.is_current() || self.token().is_some_and(|it| it.latest > self.settled_at())
    }

    /// Whether any node missed one of the token's writes.
    pub(crate) fn has_gaps(&self) -> bool {
        self.token().is_some_and(|it| !it.gaps.is_empty())
    }

    /// Whether any node missed one of the token's recent writes.
    pub(crate) fn has_recent_gaps(&self) -> bool {
        let mut stamps = self.token().into_iter().flat_map(|it| it.gaps.values());
        stamps.any(|stamp| *stamp > self.settled_at())
    }

    /// Returns `now`, or the stamp of the last write to reflect if a faster clock issued it.
    pub(crate) fn not_before_own_writes(&self, now: Stamp) -> Stamp {
        let latest = self.current.as_ref().map(|read| lock(read).latest);
        let latest = latest.max(self.token().map(|token| token.latest));
        match latest.filter(|_| !self.node.is_alone()) {
            Some(latest) => latest.min(self.node.ahead_of(now)).max(now),
            None => now,
        }
    }

    /// Returns a stamp at or below which no write can still await acknowledgement, on any node's
    /// clock.
    pub(crate) fn settled_at(&self) -> Stamp {
        self.ago(self.node.settings.clock_offset_max + self.node.settings.write_deadline)
    }

    pub(crate) fn ago(&self, time: Duration) -> Stamp {
        Stamp::end_of_ms((self.node.clock.wall_ms()).saturating_sub(Millis::from(time).0))
    }

    pub(crate) fn token(&self) -> Option<&WriteToken> {
        self.own_writes.as_ref()?.token.as_ref()
    }
}
