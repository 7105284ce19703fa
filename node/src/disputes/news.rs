//! What a survey has yet to take in of the records that the cluster accepted.

use super::SurveyReads;
use crate::feed::RecordReach;
use api::database::{FeedItem, FeedRecord, FeedStart, ReadError};
use api_types::access::SubjectScope;
use model::lens::AuthorStanding;
use model::record::Subject;
use model::{RecordId, Stamp};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// With more subjects to revisit, or more records since the last cursor, a pass is begun instead.
const RECORDS_MAX: usize = 10_000;
/// How long one request reads the feed.
const READING_MAX: Duration = Duration::from_secs(1);
/// A record is in the answers of every node so long after its stamp: one on a subject,
const READABLE_AFTER_MS: u64 = 1_000;
/// and one that each node reads from its own copy, like an alias.
const EVERYWHERE_AFTER_MS: u64 = 3_000;

/// The subjects that got records, and whether all questions must be read again.
#[derive(Debug, Default)]
pub(super) struct SurveyNews {
    from: FeedStart,
    /// When the last pass began, in milliseconds since the Unix epoch.
    began_ms: u64,
    subjects: BTreeSet<Subject>,
    /// The latest records come again at each reading. `true` for the erasure of one.
    seen: BTreeSet<(RecordId, bool)>,
    needs_pass: bool,
    /// When another pass is due, since the last may have begun too early for a record.
    repeat_at_ms: Option<u64>,
}

impl SurveyNews {
    /// Takes in what the feed has. Returns whether that was all.
    pub(super) async fn read(
        &mut self,
        reads: SurveyReads<'_>,
        now: Stamp,
    ) -> Result<bool, ReadError> {
        self.needs_pass |= self.repeat_at_ms.take_if(|at| *at <= now.ms()).is_some();
        if reads.queries.gatherer.has_recent_gaps() {
            // Another request may have revisited their subjects at a node that lacked them.
            self.seen.retain(|(_, is_erasure)| *is_erasure);
        }
        let scope = reads.within;
        let standing = reads.queries.gatherer.node.standing(Stamp::MAX);
        let reading = async {
            if self.needs_pass {
                return Some(true);
            }
            let mut feed = reads.all_records(self.from.clone()).await?;
            while let Some(items) = feed.next().await {
                for item in items {
                    self.take(item, scope, &standing);
                }
                if self.needs_pass {
                    return Some(true);
                }
            }
            Some(feed.is_complete())
        };
        Ok(timeout(READING_MAX, reading).await == Ok(Some(true)))
    }

    fn take(&mut self, item: FeedItem, scope: &SubjectScope, standing: &AuthorStanding) {
        match item {
            FeedItem::Record(record) => self.take_record(&record, scope, standing),
            FeedItem::Cursor(cursor) => self.from = FeedStart::Cursor(cursor),
            FeedItem::Erased(id) => self.needs_pass |= self.is_new((id, true)),
            FeedItem::Missing(_) | FeedItem::Notice(_) | FeedItem::Changes(_) => {}
        }
    }

    fn take_record(
        &mut self,
        record: &FeedRecord,
        scope: &SubjectScope,
        standing: &AuthorStanding,
    ) {
        let subject = match RecordReach::of(record.envelope.body(), scope, standing) {
            RecordReach::Subject(subject) => Some(subject),
            RecordReach::Everything => None,
            RecordReach::Nothing | RecordReach::Citations => return,
        };
        let accepted_ms = record.received_at.ms();
        match subject {
            Some(subject) => {
                let is_due = accepted_ms + READABLE_AFTER_MS >= self.began_ms
                    && self.is_new((record.id, false));
                if is_due {
                    self.subjects.insert(subject.clone());
                }
                self.needs_pass |= self.subjects.len() > RECORDS_MAX;
            }
            None if self.is_new((record.id, false)) => {
                self.needs_pass |= accepted_ms >= self.began_ms;
                let everywhere_ms = Some(accepted_ms + EVERYWHERE_AFTER_MS);
                self.repeat_at_ms = self.repeat_at_ms.max(everywhere_ms);
            }
            None => {}
        }
    }

    fn is_new(&mut self, record: (RecordId, bool)) -> bool {
        if self.seen.len() >= 2 * RECORDS_MAX {
            self.seen.clear();
        }
        self.seen.insert(record)
    }

    /// Notes that all questions must be read again.
    pub(super) fn call_for_a_pass(&mut self) {
        self.needs_pass = true;
    }

    /// Forgets what a pass that begins now will find.
    pub(super) fn begin_pass(&mut self, now: Stamp) {
        let from_ms = now.ms().saturating_sub(EVERYWHERE_AFTER_MS);
        self.from = FeedStart::After(Stamp::end_of_ms(from_ms));
        self.began_ms = now.ms();
        self.subjects.clear();
        self.needs_pass = false;
        self.repeat_at_ms.take_if(|at| *at <= now.ms());
    }

    /// Whether there is anything to do.
    pub(super) fn has_any(&self) -> bool {
        self.needs_pass || !self.subjects.is_empty()
    }

    /// Whether there are subjects that no pass is going to find.
    pub(super) fn has_subjects(&self) -> bool {
        !self.needs_pass && !self.subjects.is_empty()
    }

    /// The first so many subjects that got a record.
    pub(super) fn subjects(&self, count: usize) -> Vec<Subject> {
        self.subjects.iter().take(count).cloned().collect()
    }

    /// Notes that a subject was revisited.
    pub(super) fn forget(&mut self, subject: &Subject) {
        self.subjects.remove(subject);
    }
}
