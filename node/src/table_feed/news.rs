//! Which subjects of a table got records since a stable time.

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

/// With more subjects, all rows are compared instead.
const SUBJECTS_MAX: usize = 4_096;

/// What the feed has told. It is opened anew for each pass over all rows.
#[derive(Debug)]
pub(super) struct TableNews {
    feed: Box<dyn Feed>,
    /// Those of its beginning: any change of them calls for a pass.
    aliases: FollowedAliases,
    standing: Arc<AuthorStanding>,
    /// All records up to this stable time were told.
    pub(super) reached: Stamp,
    /// When that last moved, by the monotonic clock.
    pub(super) reached_at: Duration,
    /// Each subject with the stamp of its latest record.
    pub(super) touched: BTreeMap<Subject, Stamp>,
    /// Those that were not yet read early.
    pub(super) unread: BTreeSet<Subject>,
    /// The stamp of a record that `touched` does not account for.
    pub(super) pass_due: Option<Stamp>,
    /// Whether there is one that `unread` does not.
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

    /// Takes in what comes for so long.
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
