//! Decides which rows are compared next, for one subscriber.
//!
//! A **step** advances the subscriber's copy to the next stable time, one slice of subjects at a
//! time. It compares either the subjects that received records or, in a **pass**, all subjects.
//! Between slices, the newest changes are sent early: before their time is stable.

use super::absent::AbsentPredicates;
use super::copy::{RowComparison, TableCopy};
use super::cursor::{self, TableBasis};
use super::news::TableNews;
use super::source::TableSource;
use crate::feed::FeedRelays;
use crate::read::gather::ClaimGatherer;
use crate::read::views::table::{RowsBySubject, SliceSubjects, TableSlice};
use api::database::{
    DatabaseFuture, Feed, FeedError, FeedItem, FeedStart, ReadError, TableFeedPlan,
};
use api_types::answer::TableChanges;
use model::Stamp;
use model::record::Subject;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;

/// How long records are collected before their subjects are read.
const TICK: Duration = Duration::from_millis(200);
/// How often a subscriber gets a cursor if nothing changes.
const CURSOR_EVERY: Duration = Duration::from_secs(5);
/// How many listed subjects are compared at a time.
const SLICE_SUBJECTS: usize = 64;
/// The pause between full passes, as a multiple of the last pass's duration.
const REST_FACTOR: u32 = 4;
/// If the stable time stalls for this long, as when a node is down, full passes stop waiting for
/// it.
const STALLED_AFTER: Duration = Duration::from_secs(6);
/// Time allowed for nodes to apply an erasure before the whole table is sent again.
const ERASED_AFTER: Duration = Duration::from_secs(3);
/// This long after a stable time, any serving node is assumed to have all records up to it, even if
/// it cannot confirm that.
const EVERYWHERE_AFTER_MS: u64 = 10_000;

/// Subscribes to the changes of a table.
pub(crate) async fn follow_table(
    gatherer: Arc<ClaimGatherer>,
    relays: FeedRelays,
    plan: TableFeedPlan,
) -> Result<Box<dyn Feed>, FeedError> {
    gatherer.replica.must_answer()?;
    let slot = Arc::clone(&gatherer.table_feed_slots)
        .try_acquire_owned()
        .or(Err(ReadError::Overloaded))?;
    let source = Arc::new(TableSource {
        gatherer,
        relays,
        plan,
    });
    let basis = source.basis();
    // Expiry 0 forces a full pass, which finds when the rows really expire.
    let as_of = |time: Stamp| TableCopy {
        settled: time.min(source.gatherer.now()),
        expires_ms: Some(0),
        ..TableCopy::default()
    };
    let copy = match &source.plan.from {
        FeedStart::Now => Some(as_of(Stamp::MAX)),
        FeedStart::After(time) => (*time > Stamp::ZERO).then(|| as_of(*time)),
        FeedStart::Cursor(text) => cursor::parse(text, basis, source.present())?,
    };
    let follower = Box::pin(TableFollower::new(source, basis, copy)).await?;
    Ok(Box::new(TableFeed {
        follower: Some(follower),
        _slot: slot,
    }))
}

#[derive(Debug)]
struct TableFeed {
    /// Computes the table changes to send to the subscriber; `None` once the feed has ended.
    follower: Option<TableFollower>,
    _slot: OwnedSemaphorePermit,
}

#[derive(Debug)]
struct TableFollower {
    source: Arc<TableSource>,
    basis: TableBasis,
    /// A changed basis (after an erasure, say) that will reset the copy, and when it was noticed.
    next_basis: Option<(TableBasis, Duration)>,
    /// The state that the subscriber's copy will have once it receives `unsent`.
    copy: TableCopy,
    unsent: TableChanges,
    absent: AbsentPredicates,
    news: TableNews,
    step: Option<CopyStep>,
    /// Changed subjects to read once more, since their owner may have lacked the record the first
    /// time.
    read_once: BTreeSet<Subject>,
    /// How long the next iteration listens to the feed before it compares rows.
    pause: Duration,
    /// How long the last full pass took.
    pass_time: Duration,
    passed_at: Duration,
    /// The start of the subscription. The copy is current once it has all writes up to this time.
    began: Stamp,
    /// Number of operators' rulings at the start of the last full table read that did not wait for
    /// the stable time.
    early_rulings: Option<usize>,
    is_current: bool,
}

/// The remaining work to advance a subscriber's copy to a later time.
#[derive(Debug)]
struct CopyStep {
    /// The target stable time; `None` for a pass that reads the present without waiting for
    /// stability.
    to: Option<Stamp>,
    subjects: SliceSubjects,
}

/// The result of comparing one slice of a table at two times.
enum SliceOutcome {
    /// The nodes that were read have not confirmed that the time is stable. Retry later.
    TooEarly,
    /// The slice was compared. Holds its last subject, if more may follow.
    Compared(Option<Subject>),
}

impl Feed for TableFeed {
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>> {
        Box::pin(async {
            let follower = self.follower.as_mut()?;
            let changes = follower.next_changes().await;
            if changes.error.is_some() || (changes.current && !follower.source.plan.follow) {
                self.follower = None;
            }
            Some(vec![FeedItem::Changes(Arc::new(changes))])
        })
    }
}

impl TableFollower {
    /// Creates a follower. If `copy` is `None`, it starts by sending the whole table.
    async fn new(
        source: Arc<TableSource>,
        basis: TableBasis,
        copy: Option<TableCopy>,
    ) -> Result<Self, FeedError> {
        let copy = copy.filter(|it| it.settled > Stamp::ZERO || it.partway.is_some());
        let reset = copy.is_none();
        let copy = copy.unwrap_or_default();
        let (after, mut to) = copy.partway.clone().unzip();
        if reset {
            let unknown = || ReadError::NotReady {
                what: "the stable time is not known yet".to_owned(),
            };
            to = Some(source.stable_time().await?.ok_or_else(unknown)?);
        }
        Ok(Self {
            news: TableNews::since(&source, to.unwrap_or(copy.settled)).await?,
            step: to.is_some().then_some(CopyStep {
                to,
                subjects: SliceSubjects::After(after),
            }),
            read_once: copy.early.keys().cloned().collect(),
            began: source.present(),
            source,
            basis,
            next_basis: None,
            copy,
            unsent: TableChanges {
                reset,
                ..TableChanges::default()
            },
            absent: AbsentPredicates::default(),
            pause: Duration::ZERO,
            pass_time: Duration::ZERO,
            passed_at: Duration::ZERO,
            early_rulings: None,
            is_current: false,
        })
    }

    async fn next_changes(&mut self) -> TableChanges {
        let deadline = self.source.monotonic() + CURSOR_EVERY;
        let was_current = self.is_current;
        let mut error = None;
        while error.is_none()
            && self.unsent.changes.is_empty()
            && self.is_current == was_current
            && self.source.monotonic() < deadline
        {
            error = Box::pin(self.turn()).await.err().map(|it| it.to_string());
        }
        // Until the copy is current, it may lack a predicate written just before the request.
        if self.is_current {
            self.unsent.absent = self.absent.of_whole_table();
        }
        TableChanges {
            cursor: cursor::print(&self.copy, self.basis),
            stable_at: self.copy.settled.to_string(),
            current: self.is_current,
            error,
            ..std::mem::take(&mut self.unsent)
        }
    }

    /// Listens to the feed, then performs one bounded step of comparing rows.
    async fn turn(&mut self) -> Result<(), FeedError> {
        let pause = std::mem::replace(&mut self.pause, TICK);
        self.news.listen(&self.source, pause).await?;
        let now = self.source.monotonic();
        match self.next_basis {
            Some((basis, seen_at)) if now >= seen_at + ERASED_AFTER => {
                *self = Box::pin(Self::new(Arc::clone(&self.source), basis, None)).await?;
            }
            Some(_) => {}
            None => {
                self.next_basis =
                    Some((self.source.basis(), now)).filter(|(it, _)| *it != self.basis)
            }
        }
        if self.source.plan.follow && self.copy.has_room() {
            self.send_early().await?;
        }
        if self.step.is_none() {
            self.step = self.next_step().await?.or_else(|| self.early_pass());
        }
        if let Some(step) = self.step.take() {
            self.step = self.advance(step).await?;
        }
        self.is_current |= self.copy.settled >= self.began;
        Ok(())
    }

    async fn send_early(&mut self) -> Result<(), ReadError> {
        let unread = std::iter::from_fn(|| self.news.unread.pop_first())
            .take(SLICE_SUBJECTS)
            .collect();
        let mut subjects = std::mem::replace(&mut self.read_once, unread);
        subjects.extend(self.read_once.iter().cloned());
        if !self.news.unread.is_empty() {
            self.pause = Duration::ZERO;
        }
        let timed = Vec::from_iter(subjects.into_iter().map(|it| (self.copy.time_of(&it), it)));
        for same in timed.chunk_by(|one, next| one.0 == next.0) {
            let from = same.first().map_or(Stamp::ZERO, |(time, _)| *time);
            let subjects = SliceSubjects::Listed(same.iter().map(|(_, it)| it.clone()).collect());
            self.compare(&subjects, from, None).await?;
        }
        Ok(())
    }

    async fn next_step(&mut self) -> Result<Option<CopyStep>, FeedError> {
        let settled = self.copy.settled;
        let reached = self.news.reached;
        let needs_pass = self.news.pass_due.is_some()
            || self.copy.expires_ms.is_some_and(|ms| ms <= reached.ms())
            || self.source.rulings(settled) != self.source.rulings(reached);
        if !needs_pass {
            return Ok(self.step_over_touched());
        }
        if !self.has_rested() {
            return Ok(None);
        }
        let to = self
            .source
            .stable_time()
            .await?
            .map_or(reached, |it| it.max(reached));
        if to <= settled || Some(to) < self.news.pass_due {
            return Ok(None);
        }
        self.news = TableNews::since(&self.source, to).await?;
        self.pass_time = Duration::ZERO;
        Ok(Some(CopyStep {
            to: Some(to),
            subjects: SliceSubjects::After(None),
        }))
    }

    fn step_over_touched(&mut self) -> Option<CopyStep> {
        // The node knows all rulings only up to its own stable time.
        let to = self
            .source
            .gatherer
            .replica
            .global_stable_at()?
            .min(self.news.reached);
        if to <= self.copy.settled {
            return None;
        }
        // Include subjects whose records are later than `to`: the feed's stamps are provisional.
        let subjects: BTreeSet<_> = self
            .news
            .touched
            .keys()
            .chain(self.copy.early.keys())
            .cloned()
            .collect();
        self.news.touched.retain(|_, latest| *latest > to);
        Some(CopyStep {
            to: Some(to),
            subjects: SliceSubjects::Listed(Vec::from_iter(subjects)),
        })
    }

    fn early_pass(&mut self) -> Option<CopyStep> {
        let rulings = Some(self.source.rulings(Stamp::MAX));
        let is_due = self.news.is_all_unread
            || !self.is_current
            || rulings != self.early_rulings
            || self
                .copy
                .expires_ms
                .is_some_and(|ms| ms <= self.source.present().ms());
        let is_stalled = self.source.monotonic() >= self.news.reached_at + STALLED_AFTER;
        (is_due && is_stalled && self.has_rested() && self.copy.has_room()).then(|| {
            self.news.is_all_unread = false;
            self.early_rulings = rulings;
            self.pass_time = Duration::ZERO;
            CopyStep {
                to: None,
                subjects: SliceSubjects::After(None),
            }
        })
    }

    fn has_rested(&self) -> bool {
        !self.is_current || self.source.monotonic() >= self.passed_at + self.pass_time * REST_FACTOR
    }

    /// Queues the changes in the next batch of subjects for the subscriber. Returns the remaining
    /// work of `step`, if any.
    async fn advance(&mut self, step: CopyStep) -> Result<Option<CopyStep>, ReadError> {
        let slice = match &step.subjects {
            SliceSubjects::After(after) => SliceSubjects::After(after.clone()),
            SliceSubjects::Listed(all) => {
                SliceSubjects::Listed(all.iter().take(SLICE_SUBJECTS).cloned().collect())
            }
        };
        let began = self.source.monotonic();
        let SliceOutcome::Compared(mut last) =
            self.compare(&slice, self.copy.settled, step.to).await?
        else {
            return Ok(Some(step));
        };
        let subjects = match step.subjects {
            SliceSubjects::After(_) => {
                self.passed_at = self.source.monotonic();
                self.pass_time += self.passed_at.saturating_sub(began);
                SliceSubjects::After(last.clone())
            }
            SliceSubjects::Listed(mut all) => {
                let rest = all.split_off(SLICE_SUBJECTS.min(all.len()));
                last = all.pop().filter(|_| !rest.is_empty());
                SliceSubjects::Listed(rest)
            }
        };
        match step.to {
            Some(to) => self.copy.settle(to, last.clone()),
            None if last.is_none() => self.is_current = true,
            None if self.copy.has_room() => {}
            None => return Ok(None),
        }
        Ok(last.map(|_| {
            self.pause = Duration::ZERO;
            CopyStep {
                to: step.to,
                subjects,
            }
        }))
    }

    /// Queues the changes to `subjects` between `from` and the stable time `to` (`None`: the
    /// present).
    async fn compare(
        &mut self,
        subjects: &SliceSubjects,
        from: Stamp,
        to: Option<Stamp>,
    ) -> Result<SliceOutcome, ReadError> {
        let later = self
            .source
            .slice(subjects, to.unwrap_or(Stamp::MAX))
            .await?;
        let as_of = later.reading.page.as_of;
        if to.is_some_and(|to| self.may_change(&later, to)) {
            return Ok(SliceOutcome::TooEarly);
        }
        let mut end = later.end;
        let mut earlier = RowsBySubject::new();
        if from > Stamp::ZERO {
            let slice = self.source.slice(subjects, from).await?;
            // This read may have gone to different owners.
            if to.is_some() && self.may_change(&slice, from) {
                return Ok(SliceOutcome::TooEarly);
            }
            end = end.into_iter().chain(slice.end).min();
            earlier = slice.rows;
        }
        if to.is_some() && matches!(subjects, SliceSubjects::After(None)) {
            self.copy.expires_ms = None; // a full pass recomputes it
        }
        self.copy.expires_ms = self
            .copy
            .expires_ms
            .into_iter()
            .chain(later.expires_ms)
            .min();
        let covers = |subject: &Subject| match subjects {
            SliceSubjects::Listed(all) => all.binary_search(subject).is_ok(),
            SliceSubjects::After(after) => {
                Some(subject) > after.as_ref() && end.as_ref().is_none_or(|end| subject <= end)
            }
        };
        let changes = self.copy.update(RowComparison {
            covers: &covers,
            earlier,
            later: later.rows,
            as_of,
            is_stable: to.is_some(),
        });
        self.unsent.changes.extend(changes);
        self.absent.note_slice(&later.reading.absent);
        if let SliceSubjects::After(after) = subjects {
            self.absent.note_pass(after.is_none(), end.is_none());
        }
        self.unsent.note(later.reading.into_meta(None));
        Ok(SliceOutcome::Compared(end))
    }

    /// Whether the rows in `slice` may still change, because the nodes that supplied them may have
    /// lacked records stamped up to `time`.
    fn may_change(&self, slice: &TableSlice, time: Stamp) -> bool {
        let page = &slice.reading.page;
        page.stable_at < Some(time)
            && self.source.present().ms() < page.as_of.ms() + EVERYWHERE_AFTER_MS
    }
}
