//! Erases all records about a subject.
//!
//! Requests are stateless: each lists the records through the feed, and erases a batch of them in
//! the usual way. The subject is erased once a request finds none, and no node has work left.

use crate::erasure::Erasures;
use crate::erasure::models::{ErasedClaims, ModelText, statement};
use crate::erasure::records::{OPERATOR_TIMEOUT, not_ready};
use crate::read::curation::aliases::composed_name;
use ::cluster::NodeId;
use api::database::{
    EraseError, Feed, FeedItem, FeedNotice, FeedPlan, FeedRecord, FeedStart, QuestionSelection,
};
use api_types::admin::{SubjectErasure, SubjectErasureOrder, SubjectErasureStatus};
use futures_util::future::join_all;
use model::record::Subject;
use model::{RecordId, RecordKind, Stamp};
use std::collections::BTreeSet;

/// Maximum number of records that one request handles, and of predicates that it reports.
const LISTED_MAX: usize = 1_000;
/// Maximum number of pending erasure orders. They share control-plane space with access keys.
const ORDERS_MAX: usize = 256;
/// How many erasure orders are proposed together, so that they share disk syncs.
const ORDERED_AT_ONCE: usize = 32;

/// A summary of the records found about a subject that is to be erased.
#[derive(Debug, Default)]
struct SubjectListing {
    report: SubjectErasure,
    /// The ids of the first `LISTED_MAX` records.
    ids: Vec<RecordId>,
    /// The texts from those records that learned models may hold.
    texts: BTreeSet<ModelText>,
    /// The ids seen so far, since a feed may deliver a record twice.
    seen: BTreeSet<RecordId>,
}

/// Returns the feed plans that together list all records about a subject.
pub(crate) fn feed_plans(subject: &Subject) -> Vec<FeedPlan> {
    let plan = |name| FeedPlan {
        selection: QuestionSelection {
            subject: Some(name),
            ..QuestionSelection::default()
        },
        from: FeedStart::After(Stamp::ZERO),
        ..FeedPlan::default()
    };
    names_of(subject).into_iter().map(plan).collect()
}

/// Returns the spellings that a query for this subject matches.
fn names_of(subject: &Subject) -> Vec<Subject> {
    let names = [Some(subject.clone()), composed_name(subject)];
    names.into_iter().flatten().collect()
}

impl Erasures {
    /// Advances a subject's erasure for a few seconds. `feeds` must be opened from [`feed_plans`].
    ///
    /// # Errors
    ///
    /// [`EraseError`] if the records cannot be listed or erased now. Retrying is harmless.
    pub(crate) async fn erase_subject(
        &self,
        order: &SubjectErasureOrder,
        feeds: Vec<Box<dyn Feed>>,
    ) -> Result<SubjectErasure, EraseError> {
        let names = names_of(&order.subject);
        let mut listing = SubjectListing::default();
        for feed in feeds {
            listing.read(feed).await?;
        }
        let learned = self.learned_from(listing.texts, ErasedClaims::About(&names));
        let learned = learned.await?;
        let mut report = SubjectErasure {
            ids: listing.ids.iter().map(ToString::to_string).collect(),
            learned_records: learned.len(),
            ..listing.report
        };
        if order.dry_run {
            return Ok(report);
        }
        // Models go first: once the claims are erased, their texts can no longer be looked up.
        for id in &learned {
            self.order(*id).await?;
        }
        let ordered = self.order_some(&listing.ids, order.backups).await?;
        report.ordered = learned.into_iter().chain(ordered).collect();
        let mut left = BTreeSet::new();
        for name in &names {
            let is_changed = !report.ordered.is_empty();
            left.extend(self.forget_subject(name, order.backups, is_changed).await?);
        }
        let printed = |nodes: BTreeSet<NodeId>| nodes.iter().map(ToString::to_string).collect();
        report.still_at = printed(self.holders_of_ordered().await);
        if order.backups {
            report.in_backups_of = printed(self.backups_left());
        }
        // Purge only after the last record, so that each index is rewritten once.
        if report.records == 0 && report.still_at.is_empty() {
            let files = self.purge_everywhere().await;
            let left = left.iter().map(ToString::to_string).chain(files.nodes);
            let left = left.filter(|node| !files.earlier_release.contains(node));
            report.in_files_of = left.collect::<BTreeSet<_>>().into_iter().collect();
            report.not_purged_at = files.earlier_release;
        }
        let places = [&report.still_at, &report.in_files_of, &report.in_backups_of];
        let is_done = report.records == 0 && places.iter().all(|nodes| nodes.is_empty());
        report.status = match is_done {
            true => SubjectErasureStatus::Erased,
            false => SubjectErasureStatus::UnderWay,
        };
        Ok(report)
    }

    /// Orders records erased until `ORDERS_MAX` or the timeout is reached. Returns the newly
    /// ordered ids.
    async fn order_some(
        &self,
        ids: &[RecordId],
        backups: bool,
    ) -> Result<Vec<RecordId>, EraseError> {
        let until = self.node.now() + OPERATOR_TIMEOUT.into();
        let mut ordered = Vec::new();
        let ids = ids.iter().filter(|id| !self.is_being_erased(id));
        let ids: Vec<_> = ids.copied().collect();
        for some in ids.chunks(ORDERED_AT_ONCE) {
            let standing = self.standing_orders().max(self.standing_backup_orders());
            if standing + some.len() > ORDERS_MAX || self.node.now() >= until {
                break;
            }
            let orders = some.iter().map(|id| self.order_with_backups(*id, backups));
            for outcome in join_all(orders.collect::<Vec<_>>()).await {
                outcome?;
            }
            ordered.extend_from_slice(some);
        }
        Ok(ordered)
    }

    async fn order_with_backups(&self, id: RecordId, backups: bool) -> Result<(), EraseError> {
        // A node that only held a hint may have the record in a backup without knowing it.
        if backups && !self.node.is_alone() {
            self.order_in_backups(id).await?;
        }
        self.order(id).await.map(drop)
    }
}

impl SubjectListing {
    async fn read(&mut self, mut feed: Box<dyn Feed>) -> Result<(), EraseError> {
        let incomplete = |why| not_ready(format!("erasure: not all records can be listed: {why}"));
        while let Some(items) = feed.next().await {
            for item in items {
                match item {
                    FeedItem::Record(record) => self.take(&record),
                    FeedItem::Missing(id) if self.report.unreadable.len() < LISTED_MAX => {
                        self.report.unreadable.push(id.to_string());
                    }
                    FeedItem::Notice(FeedNotice::Waiting(1..)) => {
                        return Err(incomplete("some partitions have no reachable owner"));
                    }
                    FeedItem::Missing(_)
                    | FeedItem::Notice(_)
                    | FeedItem::Cursor(_)
                    | FeedItem::Changes(_)
                    | FeedItem::Erased(_) => {}
                }
            }
        }
        match feed.is_complete() {
            true => Ok(()),
            false => Err(incomplete("the feed ended early")),
        }
    }

    fn take(&mut self, record: &FeedRecord) {
        if !self.seen.insert(record.id) {
            return;
        }
        let body = record.envelope.body();
        let report = &mut self.report;
        report.records += 1;
        let kind = body.kind().map_or("opaque", RecordKind::as_str);
        *report.kinds.entry(kind.to_owned()).or_default() += 1;
        if let Some(name) = statement(body).map(|(predicate, _)| predicate.as_str())
            && (report.predicates.len() < LISTED_MAX || report.predicates.contains_key(name))
        {
            *report.predicates.entry(name.to_owned()).or_default() += 1;
        }
        if self.ids.len() < LISTED_MAX {
            self.ids.push(record.id);
            self.texts.extend(ModelText::of(body));
        }
    }
}
