//! Tracks which subjects of a table have received records since the time of a subscriber's copy.

use super::copy::TableCopy;
use super::source::TableSource;
use crate::feed::RecordReach;
use ::cluster::feed::cursor;
use api::database::{Feed, FeedError, FeedItem, FeedNotice, FeedRecord, ReadError};
use model::Stamp;
use model::lens::AuthorStanding;
use model::record::Subject;
use resolve::curation::aliases::FollowedAliases;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum number of changed subjects tracked individually. Beyond that, all rows are compared.
const SUBJECTS_MAX: usize = 4_096;

/// The changed subjects reported by the record feed, which is reopened for each full pass.
#[derive(Debug)]
pub(super) struct TableNews {
    feed: Box<dyn Feed>,
    /// The aliases when the feed was opened. Any change to them triggers a full pass.
    aliases: FollowedAliases,
    standing: Arc<AuthorStanding>,
    /// The stable time up to which the feed has delivered all records; zero until it reports one.
    pub(super) reached: Stamp,
    /// The time after which the feed began.
    since: Stamp,
    /// The stamp of the latest record that may have changed a row.
    pub(super) latest: Stamp,
    /// Each changed subject, with the stamp of its latest record.
    pub(super) touched: BTreeMap<Subject, Stamp>,
    /// The changed subjects whose current rows have not been read yet.
    pub(super) unread: BTreeSet<Subject>,
    /// The stamp of a record that needs a full pass, because `touched` does not cover its effects.
    pub(super) pass_due: Option<Stamp>,
    /// Whether records are delayed because some partition has no responding owner.
    pub(super) is_waiting: bool,
}

impl TableNews {
    pub(super) async fn since(source: &TableSource, time: Stamp) -> Result<Self, FeedError> {
        let within = &source.plan.table.terms.selection.within;
        let view = source.view()?;
        Ok(Self {
            feed: source.records_after(time).await?,
            aliases: view.aliases_within(within, time).await?,
            standing: view.rulings(time),
            reached: Stamp::ZERO,
            since: time,
            latest: Stamp::ZERO,
            touched: BTreeMap::new(),
            unread: BTreeSet::new(),
            pass_due: None,
            is_waiting: false,
        })
    }

    /// Processes feed items for the duration `time`.
    pub(super) async fn listen(
        &mut self,
        source: &TableSource,
        copy: &TableCopy,
        time: Duration,
    ) -> Result<(), ReadError> {
        let listening = async {
            while let Some(items) = self.feed.next().await {
                for item in items {
                    self.take(source, copy, &item);
                }
            }
        };
        match timeout(time, listening).await {
            Ok(()) => Err(ReadError::NotReady {
                what: "the feed of this node has ended".to_owned(),
            }),
            Err(_elapsed) => Ok(()),
        }
    }

    /// Asks the owners for their records after `time`, for a step beyond `reached`. Calls for a
    /// full pass if that fails.
    pub(super) async fn catch_up(&mut self, source: &TableSource, time: Stamp) {
        let listing = source.list_records_after(time, |record| drop(self.touch(source, record)));
        if !listing.await {
            self.pass_due.get_or_insert(time);
        }
    }

    fn take(&mut self, source: &TableSource, copy: &TableCopy, item: &FeedItem) {
        match item {
            FeedItem::Record(record) => {
                // The rows as of a provisional time may have been read without this record.
                let is_late = copy.is_provisional() && record.received_at <= copy.furthest();
                for name in self.touch(source, record) {
                    if is_late || self.unread.len() >= SUBJECTS_MAX {
                        self.pass_due.get_or_insert(record.received_at);
                    } else {
                        self.unread.insert(name);
                    }
                }
            }
            FeedItem::Cursor(text) => {
                let least = cursor::parse(text).and_then(|it| it.marks.groups().into_keys().next());
                if let Some(least) = least.filter(|it| *it > self.since) {
                    self.reached = self.reached.max(least);
                }
            }
            FeedItem::Notice(FeedNotice::Waiting(partitions)) => self.is_waiting = *partitions > 0,
            FeedItem::Notice(_)
            | FeedItem::Context(_)
            | FeedItem::Erased(_)
            | FeedItem::Missing(_)
            | FeedItem::Changes(_) => {}
        }
    }

    /// Notes the effects of a record, and returns the subjects of the table that it is about.
    fn touch(&mut self, source: &TableSource, record: &FeedRecord) -> Vec<Subject> {
        let selection = &source.plan.table.terms.selection;
        let stamp = record.received_at;
        let reach = RecordReach::of(record.envelope.body(), &selection.within, &self.standing);
        let mut names = match reach {
            RecordReach::Subject(subject) => self.aliases.subjects(subject),
            RecordReach::Nothing => Vec::new(),
            RecordReach::Citations | RecordReach::Everything => {
                self.pass_due.get_or_insert(stamp);
                self.latest = self.latest.max(stamp);
                Vec::new()
            }
        };
        let prefix = selection
            .prefix
            .as_ref()
            .or(selection.subject.as_ref())
            .map_or("", Subject::as_str);
        names.retain(|it| it.as_str().starts_with(prefix));
        for name in &names {
            self.latest = self.latest.max(stamp);
            if self.touched.len() < SUBJECTS_MAX {
                let latest = self.touched.entry(name.clone()).or_default();
                *latest = stamp.max(*latest);
            } else {
                self.pass_due.get_or_insert(stamp);
            }
        }
        names
    }
}
