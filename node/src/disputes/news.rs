//! Tracks newly accepted records that a survey has not processed yet.

use super::SurveyReads;
use super::ledger::DisputeLedger;
use crate::feed::RecordReach;
use api::database::{FeedItem, FeedRecord, FeedStart, ReadError};
use api_types::access::SubjectScope;
use model::lens::AuthorStanding;
use model::record::Subject;
use model::{RecordId, Stamp};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum number of subjects to revisit individually; more start a full pass. Also bounds the set
/// of records already seen.
const RECORDS_MAX: usize = 10_000;
/// Maximum time that one request spends reading the feed.
const READING_MAX: Duration = Duration::from_secs(1);
/// Time after its stamp by which a record on a subject is visible on every node.
const READABLE_AFTER_MS: u64 = 1_000;
/// Time after its stamp by which a global record, such as an alias, has reached every node.
const EVERYWHERE_AFTER_MS: u64 = 3_000;
/// The feed's cursor stops with the stable time. Records older than this are not read again.
const REREAD_MS_MAX: u64 = 20_000;

/// The subjects that got records, and whether all questions must be read again.
#[derive(Debug, Default)]
pub(super) struct SurveyNews {
    from: FeedStart,
    /// When the last pass began, in milliseconds since the Unix epoch.
    began_ms: u64,
    subjects: BTreeSet<Subject>,
    /// Records already processed, since each read of the feed repeats the latest ones. The flag is
    /// `true` for an erasure.
    seen: BTreeSet<(RecordId, bool)>,
    needs_pass: bool,
    /// When to scan all questions again, because the last scan may have begun before a record was
    /// visible.
    repeat_at_ms: Option<u64>,
    /// The time up to which the feed was skipped although it was not stable. Once it is, a pass
    /// finds the records that an absent node has brought back.
    skipped_to: Option<Stamp>,
}

impl SurveyNews {
    /// Processes the available feed items. Returns whether it reached the end of the feed.
    pub(super) async fn read(
        &mut self,
        reads: SurveyReads<'_>,
        now: Stamp,
        ledger: &DisputeLedger,
    ) -> Result<bool, ReadError> {
        self.needs_pass |= self.repeat_at_ms.take_if(|at| *at <= now.ms()).is_some();
        let stable = reads.gatherer.replica.all_stable_at();
        self.needs_pass |= self.skipped_to.take_if(|to| Some(*to) <= stable).is_some();
        if reads.gatherer.has_recent_gaps() || reads.gatherer.is_current() {
            // Process the records again: an earlier request may have queried a node that lacked
            // them.
            self.seen.retain(|(_, is_erasure)| *is_erasure);
        }
        let scope = reads.within;
        let standing = reads.view()?.rulings(Stamp::MAX);
        let overdue = Stamp::end_of_ms(now.ms().saturating_sub(REREAD_MS_MAX));
        let mut has_stalled = false;
        let reading = async {
            if self.needs_pass {
                return Some(true);
            }
            let mut feed = reads.all_records(self.from.clone()).await?;
            while let Some(items) = feed.next().await {
                for item in items {
                    has_stalled |= matches!(&item, FeedItem::Record(it)
                        if stable < Some(it.received_at) && it.received_at <= overdue);
                    self.take(item, scope, &standing, ledger);
                }
                if self.needs_pass {
                    return Some(true);
                }
            }
            Some(feed.is_complete())
        };
        let is_complete = timeout(READING_MAX, reading).await == Ok(Some(true));
        if has_stalled {
            self.skip_to(overdue, is_complete);
        }
        Ok(is_complete || has_stalled)
    }

    /// Makes the next read of the feed begin at `time`. A pass covers any records that were unread.
    fn skip_to(&mut self, time: Stamp, has_read_all: bool) {
        self.from = FeedStart::After(time);
        self.skipped_to = Some(time);
        self.needs_pass |= !has_read_all;
    }

    fn take(
        &mut self,
        item: FeedItem,
        scope: &SubjectScope,
        standing: &AuthorStanding,
        ledger: &DisputeLedger,
    ) {
        match item {
            FeedItem::Record(record) => self.take_record(&record, scope, standing, ledger),
            FeedItem::Cursor(cursor) => self.from = FeedStart::Cursor(cursor),
            FeedItem::Erased(id) => self.needs_pass |= self.is_new((id, true)),
            FeedItem::Context(_)
            | FeedItem::Missing(_)
            | FeedItem::Notice(_)
            | FeedItem::Changes(_) => {}
        }
    }

    fn take_record(
        &mut self,
        record: &FeedRecord,
        scope: &SubjectScope,
        standing: &AuthorStanding,
        ledger: &DisputeLedger,
    ) {
        let subject = match RecordReach::of(record.envelope.body(), scope, standing) {
            RecordReach::Subject(subject) => Some(subject),
            RecordReach::Everything => None,
            // A source usually comes before its claims, and then changes no answer.
            RecordReach::Citations if ledger.awaits(&record.id) => None,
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

    /// Clears the dispute survey's pending work, which the full scan starting at `now` will cover.
    pub(super) fn begin_pass(&mut self, now: Stamp) {
        let from_ms = now.ms().saturating_sub(EVERYWHERE_AFTER_MS);
        self.from = FeedStart::After(Stamp::end_of_ms(from_ms));
        self.began_ms = now.ms();
        self.subjects.clear();
        self.needs_pass = false;
        self.repeat_at_ms.take_if(|at| *at <= now.ms());
    }

    /// Whether the dispute survey is out of date: all questions, or some subjects, must be read
    /// again.
    pub(super) fn has_any(&self) -> bool {
        self.needs_pass || !self.subjects.is_empty()
    }

    /// Whether the dispute survey must read some subjects again, and no full scan is due that would
    /// cover them.
    pub(super) fn has_subjects(&self) -> bool {
        !self.needs_pass && !self.subjects.is_empty()
    }

    /// Returns the first `count` subjects that have new records.
    pub(super) fn subjects(&self, count: usize) -> Vec<Subject> {
        self.subjects.iter().take(count).cloned().collect()
    }

    /// Removes a subject from those that the dispute survey must read again.
    pub(super) fn forget(&mut self, subject: &Subject) {
        self.subjects.remove(subject);
    }
}
