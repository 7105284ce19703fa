//! Runs learning periodically on the leader, if the cluster has new records.

use crate::feed::FeedRelays;
use crate::services::NodeServices;
use api::database::{FeedItem, FeedPlan, FeedStart};
use api_types::admin::{LearningMode, LearningOrder};
use model::record::{Embedding, KnownKind, LearnedPart, LearnedRun, OpaqueKind as _};
use model::{RecordBody, Stamp};
use std::time::Duration;

/// Timeout for checking the feed for new records. On a timeout, learning runs anyway.
const NEWS_DEADLINE: Duration = Duration::from_secs(30);

/// Checks for new records at intervals of `every` and learns from them, until the node stops.
pub(super) async fn run(services: NodeServices, relays: FeedRelays, every: Duration) {
    let mut learned_to = Stamp::ZERO;
    loop {
        tokio::time::sleep(every).await;
        if services.consensus.leader() != Some(services.node.id) {
            continue;
        }
        let news = tokio::time::timeout(NEWS_DEADLINE, has_news(&relays, learned_to));
        if Box::pin(news).await == Ok(false) {
            continue;
        }
        let order = LearningOrder {
            prefix: None,
            mode: LearningMode::Store,
        };
        match Box::pin(services.learning.learn(order)).await {
            Ok(report) => {
                // A provisional run may have missed records, so it is repeated.
                if !report.provisional {
                    learned_to = report.as_of.parse().unwrap_or(learned_to);
                }
                let run = report.run.as_deref();
                tracing::info!(status = ?report.status, run, claims = report.claims, "learned");
            }
            Err(error) => tracing::warn!(?error, "learning failed; trying again later"),
        }
    }
}

/// Whether any node may have accepted a record after a time, apart from derived ones.
async fn has_news(relays: &FeedRelays, after: Stamp) -> bool {
    let plan = FeedPlan {
        from: FeedStart::After(after),
        ..FeedPlan::default()
    };
    let Ok(mut feed) = relays.subscribe(plan).await else {
        return true;
    };
    let is_news = |item: &FeedItem| match item {
        FeedItem::Record(record) => {
            record.received_at > after && !is_derived(record.envelope.body())
        }
        FeedItem::Erased(_) | FeedItem::Missing(_) => true,
        FeedItem::Context(_) | FeedItem::Cursor(_) | FeedItem::Notice(_) | FeedItem::Changes(_) => {
            false
        }
    };
    while let Some(items) = feed.next().await {
        if items.iter().any(is_news) {
            return true;
        }
    }
    false
}

/// Whether a record is a vector or a result of learning, from which nothing can be learned.
fn is_derived(body: &RecordBody) -> bool {
    let RecordBody::Opaque(opaque) = body else {
        return false;
    };
    KnownKind::read(&opaque.canonical).is_some_and(|(kind, _)| {
        [Embedding::KIND, LearnedPart::KIND, LearnedRun::KIND].contains(&kind.word)
    })
}
