//! Tracks which subjects of a table have received records since a stable time.

use super::source::TableSource;
use crate::feed::RecordReach;
use crate::read::curation::aliases::FollowedAliases;
use ::cluster::feed::cursor;
use api::database::{Feed, FeedError, FeedItem, FeedRecord, ReadError};
use model::Stamp;
use model::lens::AuthorStanding;
use model::record::Subject;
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
    /// The feed has delivered all records up to this stable time.
    pub(super) reached: Stamp,
    /// The monotonic time at which `reached` last advanced.
    pub(super) reached_at: Duration,
    /// Each changed subject, with the stamp of its latest record.
    pub(super) touched: BTreeMap<Subject, Stamp>,
    /// The changed subjects whose current rows have not been read yet.
    pub(super) unread: BTreeSet<Subject>,
    /// The stamp of a record that needs a full pass, because `touched` does not cover its effects.
    pub(super) pass_due: Option<Stamp>,
    /// Whether a record may have changed subjects that are not in `unread`.
    pub(super) is_all_unread: bool,
}

impl TableNews {
    pub(super) async fn since(source: &TableSource, time: Stamp) -> Result<Self, FeedError> {
        let within = &source.plan.table.terms.selection.within;
        Ok(Self {
            feed: source.records_after(time).await?,
            aliases: source.gatherer.aliases_within(within, time).await?,
            standing: source.gatherer.node.standing(time),
            reached: time,
            reached_at: source.monotonic(),
            touched: BTreeMap::new(),
            unread: BTreeSet::new(),
            pass_due: None,
            is_all_unread: false,
        })
    }

    /// Processes feed items for the duration `time`.
    pub(super) async fn listen(
        &mut self,
        source: &TableSource,
        time: Duration,
    ) -> Result<(), ReadError> {
        let listening = async {
            while let Some(items) = self.feed.next().await {
                for item in items {
                    self.take(source, &item);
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

    fn take(&mut self, source: &TableSource, item: &FeedItem) {
        if let FeedItem::Record(record) = item {
            self.take_record(source, record);
        } else if let FeedItem::Cursor(text) = item
            && let Some(least) =
                cursor::parse(text).and_then(|it| it.marks.groups().into_keys().next())
            && least > self.reached
        {
            self.reached = least;
            self.reached_at = source.monotonic();
        }
    }

    fn take_record(&mut self, source: &TableSource, record: &FeedRecord) {
        let selection = &source.plan.table.terms.selection;
        let stamp = record.received_at;
        let names = match RecordReach::of(record.envelope.body(), &selection.within, &self.standing)
        {
            RecordReach::Subject(subject) => self.aliases.subjects(subject),
            RecordReach::Nothing => return,
            RecordReach::Citations | RecordReach::Everything => {
                self.pass_due.get_or_insert(stamp);
                self.is_all_unread = true;
                return;
            }
        };
        let prefix = selection
            .prefix
            .as_ref()
            .or(selection.subject.as_ref())
            .map_or("", Subject::as_str);
        for name in names
            .into_iter()
            .filter(|it| it.as_str().starts_with(prefix))
        {
            if self.unread.len() < SUBJECTS_MAX {
                self.unread.insert(name.clone());
            } else {
                self.is_all_unread = true;
            }
            if self.touched.len() < SUBJECTS_MAX {
                let latest = self.touched.entry(name).or_default();
                *latest = stamp.max(*latest);
            } else {
                self.pass_due.get_or_insert(stamp);
            }
        }
    }
}
