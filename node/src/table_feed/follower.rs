//! Decides which rows are compared next, for one subscriber.
//!
//! [Steps](super::step) advance the subscriber's copy, usually to the stable times that the record
//! feed reports. If the feed reports none, they follow the [horizon](ReadHorizon). Between the
//! slices of a step, the newest changes are sent early.

use super::copy::{RowsChecksum, TableCopy};
use super::cursor::{self, TableBasis};
use super::news::TableNews;
use super::source::TableSource;
use super::step::{CopyStep, SLICE_SUBJECTS, SlicePair, StepProgress};
use crate::feed::FeedRelays;
use crate::read::view::ReadView;
use crate::read::views::horizon::{HorizonWatch, ReadHorizon};
use crate::read::views::table::{SliceSubjects, refuse_mismatch};
use api::database::{
    DatabaseFuture, Feed, FeedError, FeedItem, FeedStart, ReadError, TableFeedPlan,
};
use api_types::answer::{CountedGap, TableChanges};
use model::Stamp;
use model::record::Subject;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// How long records are collected before their subjects are read.
const TICK: Duration = Duration::from_millis(200);
/// How often a subscriber gets a cursor if nothing changes.
const CURSOR_EVERY: Duration = Duration::from_secs(5);
/// The pause between full passes, as a multiple of the last pass's duration.
const REST_FACTOR: u32 = 4;
/// How long pending work waits for the feed to report a stable time, which costs no extra read.
const FEED_WAIT_MAX: Duration = Duration::from_secs(5);
/// The minimum interval between two polls of the horizon, once the copy has caught up.
const POLL_EVERY: Duration = Duration::from_secs(1);
/// How often a provisional copy is verified if nothing else calls for a pass.
const VERIFY_EVERY: Duration = Duration::from_secs(300);
/// Time allowed for nodes to apply an erasure before the whole table is sent again.
const ERASED_AFTER: Duration = Duration::from_secs(3);

/// Subscribes to the changes of a table.
pub(crate) async fn follow_table(
    view: ReadView,
    relays: FeedRelays,
    plan: TableFeedPlan,
) -> Result<Box<dyn Feed>, FeedError> {
    let from = plan.from.clone();
    // A stream that has begun can always be resumed, whatever its columns hold by then.
    if !matches!(from, FeedStart::Cursor(_)) {
        Box::pin(refuse_mismatch(&view, &plan.table)).await?;
    }
    let source = Arc::new(TableSource {
        gatherer: view.gatherer,
        relays,
        plan,
    });
    let basis = source.basis();
    let follower = Box::pin(TableFollower::new(source, basis, &from)).await?;
    Ok(Box::new(TableFeed(Some(follower))))
}

/// A subscription to the changes of a table. It holds no follower once it has ended.
#[derive(Debug)]
struct TableFeed(Option<TableFollower>);

#[derive(Debug)]
struct TableFollower {
    source: Arc<TableSource>,
    basis: TableBasis,
    /// A changed basis (after an erasure, say) that will reset the copy, and when it was noticed.
    next_basis: Option<(TableBasis, Duration)>,
    /// The state that the subscriber's copy will have once it receives `unsent`.
    copy: TableCopy,
    unsent: TableChanges,
    news: TableNews,
    horizon: HorizonWatch,
    step: Option<CopyStep>,
    /// Changed subjects to read once more, since their owner may have lacked the record the first
    /// time.
    read_once: BTreeSet<Subject>,
    pace: FollowerPace,
    /// An upper bound on the stamps of the writes from before the subscription, and of finished
    /// merges.
    began: Stamp,
    /// The time that the copy must reach to include the changes that were not sent early.
    held_back_until: Stamp,
    /// Whether the copy needs a pass before it can be trusted.
    is_unverified: bool,
    /// Whether the copy has included all writes up to `began`.
    has_caught_up: bool,
    /// Whether a merge into the table was unfinished in the last turn.
    was_merging: bool,
    is_current: bool,
}

/// The timers of a follower. Points in time are monotonic.
#[derive(Debug, Default)]
struct FollowerPace {
    /// How long the next turn listens to the feed before it compares rows.
    pause: Duration,
    /// How long the last full pass took.
    pass_time: Duration,
    passed_at: Duration,
    /// When the copy last advanced or had no need to.
    advanced_at: Duration,
    next_poll_at: Duration,
    next_cursor_at: Duration,
}

impl Feed for TableFeed {
    fn next(&mut self) -> DatabaseFuture<'_, Option<Vec<FeedItem>>> {
        Box::pin(async {
            let follower = self.0.as_mut()?;
            let changes = follower.next_changes().await;
            if changes.error.is_some() || (changes.current && !follower.source.plan.follow) {
                self.0 = None;
            }
            Some(vec![FeedItem::Changes(Arc::new(changes))])
        })
    }
}

impl TableFollower {
    async fn new(
        source: Arc<TableSource>,
        basis: TableBasis,
        from: &FeedStart,
    ) -> Result<Self, FeedError> {
        let view = ReadView::at_present(&source.gatherer).await?;
        let began = source.present(&view).await;
        let now = view.now();
        let copy = match from {
            FeedStart::Now => Some(TableCopy::as_of(now)),
            FeedStart::After(time) => Some(TableCopy::as_of(now.min(*time))),
            FeedStart::Cursor(text) => cursor::parse(text, basis, began)?,
        };
        let latest = source.gatherer.node.ahead_of(now);
        let copy = copy.filter(|it| it.furthest() > Stamp::ZERO && it.furthest() <= latest);
        let reset = copy.is_none();
        let mut copy = copy.unwrap_or_default();
        if reset {
            copy.checksum = Some(RowsChecksum::default());
        } else if copy.checksum.is_some() && source.may_have_started_after(copy.furthest()) {
            copy.make_provisional();
        }
        let is_unverified = reset || copy.checksum.is_none() || copy.is_provisional();
        // A pass needs none of the earlier records.
        let since = if is_unverified { now } else { copy.furthest() };
        let was_merging = source.is_merging().await?;
        let mut pace = FollowerPace::default();
        // Without a cursor, a subscriber could not resume from the same "now".
        if *from != FeedStart::Now {
            pace.next_cursor_at = source.monotonic() + CURSOR_EVERY;
        }
        Ok(Self {
            news: TableNews::since(&source, since).await?,
            horizon: HorizonWatch::default(),
            step: CopyStep::resume(&copy),
            read_once: copy.early.keys().cloned().collect(),
            source,
            basis,
            next_basis: None,
            copy,
            unsent: TableChanges {
                reset,
                ..TableChanges::default()
            },
            pace,
            began,
            held_back_until: began,
            is_unverified,
            has_caught_up: false,
            was_merging,
            is_current: false,
        })
    }

    /// Starts again with the whole table.
    async fn reset(&mut self, basis: TableBasis) -> Result<(), FeedError> {
        let start = FeedStart::After(Stamp::ZERO);
        *self = Box::pin(Self::new(Arc::clone(&self.source), basis, &start)).await?;
        Ok(())
    }

    async fn next_changes(&mut self) -> TableChanges {
        let was_current = self.is_current;
        let error = loop {
            if let Err(error) = Box::pin(self.turn()).await {
                break Some(error.to_string());
            }
            if !self.unsent.changes.is_empty()
                || self.is_current != was_current
                || self.source.monotonic() >= self.pace.next_cursor_at
            {
                break None;
            }
        };
        self.pace.next_cursor_at = self.source.monotonic() + CURSOR_EVERY;
        // Until then, the copy may lack a predicate written just before the request.
        if self.has_caught_up {
            self.unsent.absent = self.copy.absent.of_whole_table();
        }
        let stable_at = self.copy.provisional_since.unwrap_or(self.copy.settled);
        TableChanges {
            cursor: cursor::print(&self.copy, self.basis),
            stable_at: stable_at.to_string(),
            current: self.is_current && error.is_none(),
            error,
            ..std::mem::take(&mut self.unsent)
        }
    }

    /// Listens to the feed, then compares a bounded number of rows.
    async fn turn(&mut self) -> Result<(), FeedError> {
        let pause = std::mem::replace(&mut self.pace.pause, TICK);
        self.news.listen(&self.source, &self.copy, pause).await?;
        self.source.view()?; // the subscription ends if this node may no longer answer
        let now = self.source.monotonic();
        match self.next_basis {
            Some((basis, seen_at)) if now >= seen_at + ERASED_AFTER => self.reset(basis).await?,
            Some(_) => {}
            None => {
                self.next_basis =
                    Some((self.source.basis(), now)).filter(|(it, _)| *it != self.basis)
            }
        }
        // Announce a backlog before working on it, which may take long.
        if self.is_current && self.has_backlog() {
            self.is_current = false;
            self.pace.pause = Duration::ZERO;
            return Ok(());
        }
        if self.source.plan.follow && self.copy.has_room() {
            self.send_early().await?;
        } else if !self.news.unread.is_empty() {
            self.hold_back();
        }
        if self.step.is_none() {
            self.step = self.next_step().await?;
        }
        self.advance().await?;
        if self.has_caught_up {
            // Records may have arrived while the rows were read.
            let arrived = self.news.listen(&self.source, &self.copy, Duration::ZERO);
            arrived.await?;
            self.is_current = !self.has_backlog() && self.news.unread.is_empty();
        } else {
            // This is reported even with a backlog, which may never end under steady writes.
            self.has_caught_up = !self.is_unverified && self.copy.settled >= self.began;
            self.is_current = self.has_caught_up;
        }
        self.mind_merges().await
    }

    /// Keeps the copy from being called current until it has all rows of a running merge.
    async fn mind_merges(&mut self) -> Result<(), FeedError> {
        let is_merging = self.source.is_merging().await?;
        if is_merging {
            let reason = CountedGap::UNFINISHED_MERGE.to_owned();
            self.unsent.gaps.insert(reason);
        } else if self.was_merging {
            let end = self.source.gatherer.node.stamp_now();
            self.held_back_until = self.held_back_until.max(end);
            self.began = self.began.max(end);
        }
        self.is_current &= !is_merging && !self.was_merging;
        self.was_merging = is_merging;
        Ok(())
    }

    /// Whether there may be more unsent changes than the next turn sends early.
    fn has_backlog(&self) -> bool {
        self.copy.settled < self.held_back_until
            || self.news.unread.len() > SLICE_SUBJECTS
            || self.news.pass_due.is_some()
            || self.news.is_waiting
            || self.next_basis.is_some()
            || self.source.next_ruling_at(self.copy.rulings).is_some()
    }

    async fn send_early(&mut self) -> Result<(), ReadError> {
        let unread = std::iter::from_fn(|| self.news.unread.pop_first())
            .take(SLICE_SUBJECTS)
            .collect();
        let mut subjects = std::mem::replace(&mut self.read_once, unread);
        subjects.extend(self.read_once.iter().cloned());
        if !self.news.unread.is_empty() {
            self.pace.pause = Duration::ZERO;
        }
        let now = self.source.gatherer.node.stamp_now();
        let now = now.max(self.latest_known());
        let timed = Vec::from_iter(subjects.into_iter().map(|it| (self.copy.time_of(&it), it)));
        for same in timed.chunk_by(|one, next| one.0 == next.0) {
            let from = same.first().map_or(Stamp::ZERO, |(time, _)| *time);
            let subjects = SliceSubjects::Listed(same.iter().map(|(_, it)| it.clone()).collect());
            let pair = SlicePair::read(&self.source, subjects, from, now).await?;
            // Rows that overflow a slice would overflow the room for early rows, too.
            let is_cut = same.iter().any(|(_, subject)| !pair.covers(subject));
            pair.send_early(&mut self.copy, &mut self.unsent);
            if is_cut {
                self.hold_back();
            }
        }
        Ok(())
    }

    /// Leaves the changes that are known so far to the next steps, instead of sending them early.
    fn hold_back(&mut self) {
        self.held_back_until = self.latest_known();
        self.news.unread.clear();
    }

    /// Returns the latest time of any known change, and of any row that was sent.
    fn latest_known(&self) -> Stamp {
        let early = self.copy.early.values().map(|it| it.as_of);
        let times = early.chain([self.copy.furthest(), self.news.latest]);
        times.fold(self.held_back_until, Stamp::max)
    }

    async fn next_step(&mut self) -> Result<Option<CopyStep>, FeedError> {
        // The node knows all rulings only up to its own stable time.
        let own = self.source.gatherer.replica.global_stable_at();
        let reached = own.unwrap_or(Stamp::ZERO).min(self.news.reached);
        let reported = ReadHorizon::stable(reached);
        if self.is_worth_a_step(reached) && !self.needs_pass(reported) {
            return Ok(Some(self.step_over_touched(reported)));
        }
        if !self.is_behind() {
            self.pace.advanced_at = self.source.monotonic();
        }
        let Some(to) = self.poll_horizon().await? else {
            return Ok(None);
        };
        if !self.needs_pass(to) {
            let is_left_to_feed = to.is_final && self.awaits_feed();
            if !self.is_worth_a_step(to.time) || !self.is_behind() || is_left_to_feed {
                return Ok(None);
            }
            let heard = self.news.latest;
            self.news.catch_up(&self.source, self.copy.settled).await;
            if heard < self.news.latest.min(to.time) {
                self.hold_back(); // the feed lags, so these records were not sent early
            }
            if !self.needs_pass(to) {
                return Ok(Some(self.step_over_touched(to)));
            }
        }
        self.begin_pass(to).await
    }

    /// Whether to compare the touched subjects at `time`. Before `began`, they would only have to
    /// be compared again.
    fn is_worth_a_step(&self, time: Stamp) -> bool {
        time > self.copy.settled && time >= self.began
    }

    /// Whether a step to the present would change or confirm any row.
    fn is_behind(&self) -> bool {
        self.copy.settled < self.held_back_until
            || !self.news.touched.is_empty()
            || !self.copy.early.is_empty()
    }

    /// Whether the feed may still report the stable time for the next step.
    fn awaits_feed(&self) -> bool {
        self.has_caught_up && self.source.monotonic() < self.pace.advanced_at + FEED_WAIT_MAX
    }

    /// Returns the horizon, if the copy has a use for it and it is time to ask.
    async fn poll_horizon(&mut self) -> Result<Option<ReadHorizon>, ReadError> {
        let gatherer = &self.source.gatherer;
        let now = self.source.monotonic();
        let is_wanted = !self.awaits_feed()
            || self.has_backlog()
            || self.needs_pass(ReadHorizon::stable(gatherer.node.stamp_now()));
        if !is_wanted || (self.has_caught_up && now < self.pace.next_poll_at) {
            return Ok(None);
        }
        self.pace.next_poll_at = now + POLL_EVERY;
        self.horizon.poll(gatherer).await
    }

    /// Whether a step to `to` must compare all subjects.
    fn needs_pass(&self, to: ReadHorizon) -> bool {
        let is_check_due = self.source.monotonic() >= self.pace.passed_at + VERIFY_EVERY;
        self.is_unverified
            || (self.copy.is_provisional() && (to.is_final || is_check_due))
            || self.news.pass_due.is_some()
            || self.copy.expires_ms.is_some_and(|ms| ms <= to.time.ms())
            || self.source.rulings(to.time) > self.copy.rulings
    }

    /// Begins a pass, unless `to` is too early for it or the last pass was too recent.
    async fn begin_pass(&mut self, to: ReadHorizon) -> Result<Option<CopyStep>, FeedError> {
        let settled = self.copy.settled;
        let is_useful = match self.is_unverified {
            true => to.time >= settled && to.time > Stamp::ZERO,
            false => to.time > settled,
        };
        // A copy that catches up waits for no record that is later than the request.
        let due = self.news.pass_due.map(|due| match self.has_caught_up {
            true => due,
            false => due.min(self.began),
        });
        let rested_at = self.pace.passed_at + self.pace.pass_time * REST_FACTOR;
        let is_resting = self.has_caught_up && self.source.monotonic() < rested_at;
        if !is_useful || Some(to.time) < due || is_resting {
            return Ok(None);
        }
        self.hold_back();
        self.held_back_until = self.held_back_until.max(to.time);
        self.news = TableNews::since(&self.source, to.time).await?;
        self.pace.pass_time = Duration::ZERO;
        Ok(Some(CopyStep::new(to, SliceSubjects::After(None))))
    }

    fn step_over_touched(&mut self, to: ReadHorizon) -> CopyStep {
        // Include subjects whose records are later than `to`: their stamps may still fall.
        let subjects = self.news.touched.keys().chain(self.copy.early.keys());
        let subjects: BTreeSet<_> = subjects.cloned().collect();
        self.news.touched.retain(|_, latest| *latest > to.time);
        CopyStep::new(to, SliceSubjects::Listed(Vec::from_iter(subjects)))
    }

    /// Compares the next slice of the step in progress, if there is one.
    async fn advance(&mut self) -> Result<(), FeedError> {
        let Some(step) = &mut self.step else {
            return Ok(());
        };
        let began = self.source.monotonic();
        let progress = step.advance(&self.source, &mut self.copy, &mut self.unsent);
        let progress = progress.await?;
        let now = self.source.monotonic();
        self.pace.advanced_at = now;
        let took = now.saturating_sub(began);
        let listed_slices = step.listed_slices();
        if listed_slices.is_none() {
            self.pace.passed_at = now;
            self.pace.pass_time += took;
        }
        match progress {
            StepProgress::TooEarly => {}
            StepProgress::Partway => {
                self.pace.pause = Duration::ZERO;
                // Listed subjects are read one by one, so a scan is faster if they are many.
                let time_left = took * listed_slices.unwrap_or(0);
                if !self.pace.pass_time.is_zero() && time_left > 2 * self.pace.pass_time {
                    self.pace.pass_time = Duration::ZERO;
                    self.step = CopyStep::resume(&self.copy);
                }
            }
            StepProgress::Done => self.step = None,
            StepProgress::Verified => {
                self.step = None;
                self.is_unverified = false;
            }
            StepProgress::Diverged => {
                tracing::info!("the past of a followed table has changed; sending all rows again");
                self.reset(self.basis).await?;
            }
        }
        Ok(())
    }
}
