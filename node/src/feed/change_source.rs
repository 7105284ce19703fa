//! The sending side of a feed: an owner streams to its follower the records above the requested
//! marks (one stamp per partition), and then each new record that it stores.
//!
//! The owner reports marks as reached only after it has sent everything up to them: the records it
//! had when it knew the marks to be stable, and everything in its log at that time. If it can no
//! longer guarantee this, it ends the stream, and the follower starts again.

use crate::feed::backlog::{FeedBacklog, QueuePortion};
use crate::feed::{from_wire, to_wire};
use crate::services::NodeServices;
use ::cluster::feed::FeedMarks;
use model::{Home, Stamp};
use node_transport::rpc::{PageSink, ReaderGone, encoding};
use node_world::BrokenWork;
use proto::limits::{PAGE_BYTES_FULL, PAGE_RECORDS_MAX};
use proto::{FollowPage, FollowRequest, FoundRecord, FoundState, HeldRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::time::Duration;
use storage::log::LogPosition;
use storage::store::{ReadError, StoreChange, StoreReader, StoreTail, TailError};

/// Once a pass over the backlog sends at most this many records, the source starts tailing the log.
/// It may take several passes, since the stable time advances during each.
const BACKLOG_SHORT: usize = 4_096;
/// How often to check the stable time, if records above it were sent.
const SETTLE_EVERY: Duration = Duration::from_millis(250);
/// Interval between heartbeats (empty pages) when there are no records. A follower drops a source
/// that is silent for [`SILENCE_MAX`].
const WORD_EVERY: Duration = Duration::from_secs(3);
/// How long a node that streams feed records may be silent before the receiving node drops the
/// stream.
pub(crate) const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Receives the pages of records that a node streams to a feed.
pub(crate) trait FeedListener: Send {
    /// Accepts a page, waiting while the receiver's buffer is full.
    fn receive(&mut self, page: FollowPage) -> impl Future<Output = Result<(), ReaderGone>> + Send;
}

impl FeedListener for PageSink<FollowPage> {
    async fn receive(&mut self, page: FollowPage) -> Result<(), ReaderGone> {
        self.say(page).await
    }
}

/// Why an owner stopped streaming records to a follower.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FeedEnd {
    /// The follower has disconnected.
    #[error("the follower has disconnected")]
    Gone,
    /// Continuing might skip records, or the store cannot be read.
    #[error("the log cannot be followed without a gap: {0}")]
    Tail(#[from] TailError),
    /// This node has stopped storing new records, so the follower must ask another owner.
    #[error("{0}")]
    Withdrawn(String),
    /// The node is stopping.
    #[error("the node is stopping")]
    Broken(#[from] BrokenWork),
}

impl From<ReaderGone> for FeedEnd {
    fn from(ReaderGone: ReaderGone) -> Self {
        Self::Gone
    }
}

impl From<ReadError> for FeedEnd {
    fn from(error: ReadError) -> Self {
        Self::Tail(error.into())
    }
}

/// Streams this node's records of the requested partitions, then each new one, until the follower
/// disconnects. A request with `until` gets only the stored records.
///
/// # Errors
///
/// A [`FeedEnd`] says why the stream stopped. Only a request with `until` can end without one.
pub(crate) async fn send_changes(
    cluster: &NodeServices,
    request: FollowRequest,
    to: impl FeedListener,
) -> Result<(), FeedEnd> {
    let homes = request.homes.iter().collect();
    let reached = from_wire(&request.from);
    let mut telling = ChangeSource {
        cluster,
        homes,
        reached,
        above: BTreeMap::new(),
        to,
    };
    telling.must_be_in_service()?;
    if let Some(until) = request.until {
        return telling.say_until(until).await;
    }
    while telling.say_settled().await? > BACKLOG_SHORT {}
    let log_tail = telling.say_the_rest().await?;
    telling.say_changes(log_tail).await
}

struct ChangeSource<'a, L> {
    cluster: &'a NodeServices,
    homes: BTreeSet<Home>,
    /// For each partition, the stamp up to which all records were sent to the following node.
    reached: FeedMarks,
    /// For each partition, the latest stamp above `reached` that was sent.
    above: BTreeMap<Home, Stamp>,
    to: L,
}

impl<L: FeedListener> ChangeSource<'_, L> {
    /// Sends the stored records up to `until` in one pass, so that they are sorted by stamp.
    async fn say_until(&mut self, until: Stamp) -> Result<(), FeedEnd> {
        let guard = self.reader().log_tail()?;
        let mut backlog = FeedBacklog::between(&self.reached, FeedMarks::at(until), &self.homes);
        loop {
            let portion;
            (backlog, portion) = self.portion(backlog).await?;
            guard.vouch(&|home| self.homes.contains(&home))?;
            let level = portion.is_last;
            let page = FollowPage {
                found: portion.found,
                reached: Vec::new(),
                level,
            };
            self.to.receive(page).await?;
            if level {
                return Ok(());
            }
        }
    }

    /// Sends the records up to the current stable time, and returns their number. That set cannot
    /// change, however long sending takes.
    async fn say_settled(&mut self) -> Result<usize, FeedEnd> {
        let stable = self.stable();
        let guard = self.reader().log_tail()?;
        let mut backlog = FeedBacklog::between(&self.reached, stable.clone(), &self.homes);
        let mut said = 0;
        loop {
            let portion;
            (backlog, portion) = self.portion(backlog).await?;
            guard.vouch(&|home| self.homes.contains(&home))?;
            said += portion.found.len();
            let reached = match portion.last {
                _ if portion.is_last => stable.clone(),
                // Other records may have the same stamp.
                Some((_, last)) => {
                    stable.capped(Stamp::from_bits(last.to_bits().saturating_sub(1)))
                }
                None => self.reached.clone(),
            };
            self.say(portion.found, reached).await?;
            if portion.is_last {
                return Ok(said);
            }
        }
    }

    /// Sends the records above `reached`. Returns a log tail positioned at the start of this call.
    async fn say_the_rest(&mut self) -> Result<StoreTail, FeedEnd> {
        let log_tail = self.reader().log_tail()?;
        let mut backlog =
            FeedBacklog::between(&self.reached, FeedMarks::at(Stamp::MAX), &self.homes);
        loop {
            let portion;
            (backlog, portion) = self.portion(backlog).await?;
            self.note_above(&portion.found);
            let level = portion.is_last;
            self.to
                .receive(FollowPage {
                    found: portion.found,
                    reached: Vec::new(),
                    level,
                })
                .await?;
            if level {
                return Ok(log_tail);
            }
        }
    }

    /// Sends each record when this node stores it.
    async fn say_changes(&mut self, mut log_tail: StoreTail) -> Result<(), FeedEnd> {
        let mut stored = self.cluster.node.store.stored();
        let mut looked = self.cluster.node.clock.monotonic();
        let mut spoke = self.cluster.node.clock.monotonic();
        loop {
            self.must_be_in_service()?;
            stored.borrow_and_update();
            let now = self.cluster.node.clock.monotonic();
            let is_due = !self.above.is_empty() && now.saturating_sub(looked) >= SETTLE_EVERY;
            // Every record that is stable now is already in the log.
            let stable = is_due.then(|| self.stable());
            let end = log_tail.end()?;
            loop {
                let found;
                (log_tail, found) = self.changes(log_tail, end).await?;
                let Some(found) = found else { break };
                for found in paged(found) {
                    self.note_above(&found);
                    self.to
                        .receive(FollowPage {
                            found,
                            ..FollowPage::default()
                        })
                        .await?;
                    spoke = now;
                }
            }
            if let Some(stable) = stable {
                looked = now;
                log_tail.vouch(&|home| self.homes.contains(&home))?;
                if !self.reached.cover(&stable, &self.homes) {
                    self.say(Vec::new(), stable).await?;
                    spoke = now;
                }
            }
            if now.saturating_sub(spoke) >= WORD_EVERY {
                self.to.receive(FollowPage::default()).await?;
                spoke = now;
            }
            let pause = if self.above.is_empty() {
                WORD_EVERY
            } else {
                SETTLE_EVERY
            };
            tokio::select! {
                biased;
                changed = stored.changed() => changed.or(Err(BrokenWork))?,
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    /// Sends these records, and reports that everything up to `reached` was sent.
    async fn say(&mut self, found: Vec<FoundRecord>, reached: FeedMarks) -> Result<(), FeedEnd> {
        self.reached.raise_all(&reached);
        let marks = &self.reached;
        self.above.retain(|home, stamp| *stamp > marks.of(*home));
        let reached = to_wire(&self.reached, &self.homes);
        Ok(self
            .to
            .receive(FollowPage {
                found,
                reached,
                level: false,
            })
            .await?)
    }

    fn note_above(&mut self, found: &[FoundRecord]) {
        for found in found {
            if let FoundState::Held(HeldRecord { record, .. }) = &found.state
                && record.stamp > self.reached.of(record.home)
            {
                let latest = self.above.entry(record.home).or_default();
                *latest = record.stamp.max(*latest);
            }
        }
    }

    /// Returns each partition's stable time or, where that is unknown, the mark already reached.
    fn stable(&self) -> FeedMarks {
        let mut stable = self.reached.clone();
        for (home, stamp) in self.cluster.replica.stable_by_home(&self.homes) {
            stable.raise(home, stamp);
        }
        stable
    }

    /// Fails if this node's disk has stalled. Heartbeats would then hide that records are missing.
    fn must_be_in_service(&self) -> Result<(), FeedEnd> {
        let withdrawal = self.cluster.node.withdrawal();
        withdrawal.map_or(Ok(()), |why| Err(FeedEnd::Withdrawn(why)))
    }

    fn reader(&self) -> &StoreReader {
        self.cluster.node.store.reader()
    }

    async fn portion(
        &self,
        mut backlog: FeedBacklog,
    ) -> Result<(FeedBacklog, QueuePortion), FeedEnd> {
        let read = self.cluster.node.store.read(move |reader| {
            let portion = backlog.page(reader);
            (backlog, portion)
        });
        let (backlog, portion) = read.await?;
        Ok((backlog, portion?))
    }

    /// The changes in the next batch of the log, if there is one before `end`.
    async fn changes(
        &self,
        mut log_tail: StoreTail,
        end: LogPosition,
    ) -> Result<(StoreTail, Option<Vec<FoundRecord>>), FeedEnd> {
        let homes = self.homes.clone();
        let read = self.cluster.node.store.read(move |_| {
            let changes = log_tail.next(end, &|home| homes.contains(&home));
            (log_tail, changes)
        });
        let (log_tail, changes) = read.await?;
        Ok((
            log_tail,
            changes?.map(|changes| changes.into_iter().map(found).collect()),
        ))
    }
}

fn found(change: StoreChange) -> FoundRecord {
    match change {
        StoreChange::Record(record) => FoundRecord {
            id: record.id(),
            state: FoundState::Held(HeldRecord {
                record: encoding::to_wire(&record),
                hint: false,
            }),
        },
        StoreChange::Erased(erasure) => FoundRecord {
            id: erasure.id,
            state: FoundState::Erased(erasure),
        },
    }
}

/// Splits records into feed pages, limited by both record count and size.
fn paged(found: Vec<FoundRecord>) -> Vec<Vec<FoundRecord>> {
    let mut pages = Vec::new();
    let mut bytes = PAGE_BYTES_FULL;
    for found in found {
        let weight = found.weight();
        let is_full = |page: &Vec<FoundRecord>| {
            page.len() == PAGE_RECORDS_MAX || bytes + weight > PAGE_BYTES_FULL
        };
        match pages.last_mut().filter(|page| !is_full(page)) {
            Some(page) => page.push(found),
            None => {
                bytes = 0;
                pages.push(vec![found]);
            }
        }
        bytes += weight;
    }
    pages
}
