//! Decides which rows are compared next, for one subscriber.
//!
//! A **step** brings the copy to the next stable time. It compares the subjects that got records,
//! or as a **pass** all subjects. Between its slices, the newest changes are sent early.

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
/// After a pass, the next one waits so many times as long as that took.
const REST_FACTOR: u32 = 4;
/// If the stable time stands still for so long, as while a node is down, passes run early too.
const STALLED_AFTER: Duration = Duration::from_secs(6);
/// How long nodes get to carry out an erasure, before the table is sent anew.
const ERASED_AFTER: Duration = Duration::from_secs(3);
/// By so long after a stable time, a node that answers has its records, even if it cannot tell.
const EVERYWHERE_AFTER_MS: u64 = 10_000;

/// Opens the changes of a table.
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
    // When its rows expire is found by a pass.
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
    /// None once it has ended.
    follower: Option<TableFollower>,
    _slot: OwnedSemaphorePermit,
}

#[derive(Debug)]
struct TableFollower {
    source: Arc<TableSource>,
    basis: TableBasis,
    /// Another one, and when it was seen.
    next_basis: Option<(TableBasis, Duration)>,
    /// As it is once the subscriber has `unsent`.
    copy: TableCopy,
    unsent: TableChanges,
    absent: AbsentPredicates,
    news: TableNews,
    step: Option<CopyStep>,
    /// The subjects that are read early a second time: their owner may have lacked the record.
    read_once: BTreeSet<Subject>,
    /// How long the next turn listens first.
    pause: Duration,
    /// How long the last pass took, and when it ended.
    pass_time: Duration,
    passed_at: Duration,
    /// The copy is current once it has what was written until then.
    began: Stamp,
    /// Under how many rulings the last early pass began.
    early_rulings: Option<usize>,
    is_current: bool,
}

/// What is left of a step.
#[derive(Debug)]
struct CopyStep {
    /// None for a pass that runs early.
    to: Option<Stamp>,
    subjects: SliceSubjects,
}

/// How far a comparison came.
enum SliceOutcome {
    /// Its time is not yet known to be stable where it was read.
    TooEarly,
    /// With its last subject, if more may follow.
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
    /// Without a copy, it begins with the whole table.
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
                what: "no time is known to be stable yet".to_owned(),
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
        // Until then it may have yet to meet a predicate that was written just before the request.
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

    /// Does a bounded part of the work.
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
        // Up to the node's own stable time, it knows all rulings.
        let to = self
            .source
            .gatherer
            .replica
            .global_stable_at()?
            .min(self.news.reached);
        if to <= self.copy.settled {
            return None;
        }
        // Those with later records too: the feed's stamps are provisional.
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

    /// Compares one slice, and returns the rest.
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

    /// Brings some subjects from one time to a stable one, or else early to the present.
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
            // Other owners may have answered this time.
            if to.is_some() && self.may_change(&slice, from) {
                return Ok(SliceOutcome::TooEarly);
            }
            end = end.into_iter().chain(slice.end).min();
            earlier = slice.rows;
        }
        if to.is_some() && matches!(subjects, SliceSubjects::After(None)) {
            self.copy.expires_ms = None; // a pass finds it anew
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

    /// Whether the nodes that read a slice may have lacked records from before a stable time.
    fn may_change(&self, slice: &TableSlice, time: Stamp) -> bool {
        let page = &slice.reading.page;
        page.stable_at < Some(time)
            && self.source.present().ms() < page.as_of.ms() + EVERYWHERE_AFTER_MS
    }
}
