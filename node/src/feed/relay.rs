//! A relay follows the owners of some partitions, and forwards their records to all its readers.
//!
//! It keeps the records in one window. Until it has caught up with the owners it waits for slow
//! readers, up to a limit; after that it waits for none.

use super::{to_wire, wire_homes};
use crate::feed::change_source::{FeedListener, SILENCE_MAX, send_changes};
use crate::membership::reachability::MembershipView;
use crate::read::gather::lookup::{KnownRecord, look_up};
use crate::services::NodeServices;
use ::cluster::NodeId;
use ::cluster::control::ControlState;
use ::cluster::feed::{FeedMarks, FeedWindow, MARKS_BYTES, Output, OwnerFollower};
use api::database::FeedRecord;
use host::lock;
use model::{Home, RecordId, Stamp};
use node_transport::rpc::{CallError, ReaderGone, encoding};
use proto::{FollowPage, FollowRequest, FoundRecord, FoundState, WireRecord};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinSet;

/// Size of a relay's record buffer: enough for a few seconds on a busy cluster.
pub(super) const WINDOW_BYTES: usize = 32 << 20;
/// Capacity of the queue of pages received from owners.
const PAGES_WAITING_MAX: usize = 4;
/// How long the slowest reader may delay the others, per full window of records, while a relay
/// catches up.
const READER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long partitions may lack a responding owner before readers are notified.
const UNANSWERED_MAX: Duration = Duration::from_secs(3);
/// Maximum number of attempts to follow a node that rejects this node's placement table as stale.
const TABLES_MAX: usize = 3;

/// Buffers the records streamed by the owners of some partitions, for the feed's subscribers.
#[derive(Debug)]
pub(super) struct OwnerRelay {
    /// The partitions that the relay covers.
    pub(super) homes: BTreeSet<Home>,
    kind: RelayKind,
    state: Mutex<RelayedHome>,
    /// Signals that there is something to read.
    pub(super) updates: watch::Sender<()>,
    /// Signals that a reader has consumed entries.
    pub(super) taken: Notify,
}

/// Whether a relay is shared between readers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RelayKind {
    /// Serves every reader whose cursor the relay covers.
    Shared,
    /// Serves one reader that must see its own writes, and does not wait for new records. A shared
    /// relay cannot ensure that: it counts as caught up while records are still in flight.
    Private {
        /// The nodes that may lack the reader's writes.
        avoided: BTreeSet<NodeId>,
    },
}

/// The state of a relay, shared with its readers.
#[derive(Debug)]
pub(super) struct RelayedHome {
    pub(super) window: FeedWindow<Arc<FeedRecord>>,
    /// For each partition, the stamp up to which the relay has received all records.
    pub(super) reached: FeedMarks,
    /// Whether the relay has received everything that the owners had when it started.
    pub(super) is_level: bool,
    /// Number of partitions that have had no responding owner for `UNANSWERED_MAX`.
    pub(super) unanswered: u16,
    /// Set when the relay ends: the ids that its readers have seen, and skip in their next relay.
    pub(super) over: Option<Arc<BTreeSet<RecordId>>>,
}

impl OwnerRelay {
    /// A relay for all records of `homes` above `from`.
    pub(super) fn new(homes: BTreeSet<Home>, from: &FeedMarks, kind: RelayKind) -> Self {
        let held = RelayedHome {
            window: FeedWindow::new(from.clone(), WINDOW_BYTES),
            reached: from.clone(),
            is_level: false,
            unanswered: 0,
            over: None,
        };
        Self {
            homes,
            kind,
            state: Mutex::new(held),
            updates: watch::channel(()).0,
            taken: Notify::new(),
        }
    }

    pub(super) fn held(&self) -> MutexGuard<'_, RelayedHome> {
        lock(&self.state)
    }

    /// Removes a reader. This also ends a private relay.
    pub(super) fn leave(&self, reader: u64) {
        self.held().window.leaves(reader);
        self.taken.notify_waiters();
        if self.kind != RelayKind::Shared {
            self.end();
        }
    }

    /// Returns once the relay has ended.
    pub(super) async fn ended(&self) {
        let mut updates = self.updates.subscribe();
        while self.held().over.is_none() && updates.changed().await.is_ok() {}
    }

    /// Ends the relay and wakes its readers.
    pub(super) fn end(&self) {
        let mut held = self.held();
        let known = Arc::new(held.window.ids().clone());
        held.over.get_or_insert(known);
        drop(held);
        self.updates.send_replace(());
    }
}

/// The task that follows owners and fills a relay's window.
pub(super) struct RelayRun {
    pub(super) cluster: NodeServices,
    pub(super) relay: Arc<OwnerRelay>,
    following: OwnerFollower,
    followed: BTreeMap<u64, JoinSet<()>>,
    said: mpsc::Sender<(u64, Option<FollowPage>)>,
    pages: mpsc::Receiver<(u64, Option<FollowPage>)>,
    /// For each partition, the latest stamp above `reached` that was forwarded.
    above: BTreeMap<Home, Stamp>,
    unanswered_since: Option<Duration>,
    /// How much longer the slowest feed subscriber may delay the others, and after how many bytes
    /// of records this allowance is renewed.
    reader_timeout: (Duration, usize),
    newest: watch::Receiver<Arc<ControlState>>,
    view: watch::Receiver<Arc<MembershipView>>,
}

impl RelayRun {
    pub(super) fn new(cluster: NodeServices, relay: Arc<OwnerRelay>) -> Self {
        let following = OwnerFollower::new(relay.homes.clone(), &relay.held().reached);
        let (said, pages) = mpsc::channel(PAGES_WAITING_MAX);
        let newest = cluster.node.control_states();
        let view = cluster.node.view.clone();
        Self {
            cluster,
            relay,
            following,
            followed: BTreeMap::new(),
            said,
            pages,
            above: BTreeMap::new(),
            unanswered_since: None,
            reader_timeout: (READER_TIMEOUT, WINDOW_BYTES),
            newest,
            view,
        }
    }

    /// Follows owners and passes on their records, for ever.
    pub(super) async fn run(mut self) {
        loop {
            self.newest.borrow_and_update();
            self.view.borrow_and_update();
            self.plan();
            while let Some((number, page)) = self.next_page().await {
                match page {
                    Some(page) => self.hand_on(number, page).await,
                    None => {
                        self.followed.remove(&number);
                        self.following.broke_off(number, self.cluster.node.now());
                        break;
                    }
                }
            }
        }
    }

    /// The next page from a followed owner; `None` if it is time to choose owners again.
    async fn next_page(&mut self) -> Option<(u64, Option<FollowPage>)> {
        // Choose owners again periodically while some partitions have none that responds.
        let wake_at = self.following.wake_at();
        tokio::select! {
            biased;
            said = self.pages.recv() => said,
            Ok(()) = self.newest.changed() => None,
            Ok(()) = self.view.changed() => None,
            () = self.cluster.node.sleep_until(wake_at) => None,
        }
    }

    /// Chooses the owner from which the relay streams each partition's records.
    fn plan(&mut self) {
        let cluster = &self.cluster;
        let mut out = Vec::new();
        if let Some(table) = cluster.node.table() {
            let mut down = cluster.node.down();
            if let RelayKind::Private { avoided } = &self.relay.kind {
                down.extend(avoided);
            }
            let eligibility = |node, home| {
                (!down.contains(&node)).then(|| cluster.replica.is_eligible(node, home))
            };
            self.following.plan(
                &table,
                eligibility,
                |node| cluster.node.latency_us(node),
                cluster.node.now(),
                &mut out,
            );
        }
        for output in out {
            match output {
                Output::Leave(number) => drop(self.followed.remove(&number)),
                Output::Follow {
                    number,
                    node,
                    homes,
                    from,
                } => {
                    let request = FollowRequest {
                        homes: wire_homes(&homes),
                        from: to_wire(&from, &homes),
                        until: None,
                    };
                    let mut task = JoinSet::new();
                    task.spawn(follow(
                        self.cluster.clone(),
                        node,
                        request,
                        (number, self.said.clone()),
                    ));
                    self.followed.insert(number, task);
                }
            }
        }
        self.note_unanswered();
    }

    /// Tells readers how many partitions have no responding owner, once that has lasted a while.
    fn note_unanswered(&mut self) {
        let now = self.cluster.node.clock.monotonic();
        let homes = u16::try_from(self.following.unanswered()).unwrap_or(Home::COUNT);
        let lasts = match (homes, self.unanswered_since) {
            (0, _) => {
                self.unanswered_since = None;
                true
            }
            (_, None) => {
                self.unanswered_since = Some(now);
                false
            }
            (_, Some(since)) => now.saturating_sub(since) >= UNANSWERED_MAX,
        };
        let mut held = self.relay.held();
        if lasts && held.unanswered != homes {
            held.unanswered = homes;
            drop(held);
            self.relay.updates.send_replace(());
        }
    }

    /// Passes on a page from a followed owner.
    async fn hand_on(&mut self, number: u64, page: FollowPage) {
        let FollowPage {
            found,
            reached,
            level,
        } = page;
        for FoundRecord { id, state } in found {
            match state {
                FoundState::Held(held) => self.record(number, held.record).await,
                FoundState::Erased(_) => {
                    self.wait_for_readers(0).await;
                    self.relay.held().window.erased(id);
                }
                FoundState::Damaged => match look_up(&self.cluster.gatherer, id, None).await {
                    KnownRecord::Record(record) => self.record(number, record).await,
                    KnownRecord::Erased | KnownRecord::Absent => {}
                    KnownRecord::Unsure(_) => {
                        self.wait_for_readers(0).await;
                        self.relay.held().window.missing(id);
                    }
                },
                FoundState::Absent => {}
            }
        }
        let mut is_new = false;
        for mark in &reached {
            is_new |= self
                .following
                .has_reached(number, mark.stamp, mark.homes.iter());
        }
        if level {
            self.following.has_levelled(number);
        }
        if is_new {
            self.wait_for_readers(MARKS_BYTES).await;
        }
        let mut held = self.relay.held();
        held.is_level |= self.following.is_level();
        if is_new {
            held.reached = self.following.reached().clone();
            // If there are no new records, an earlier cursor is as good.
            if !self.above.is_empty() || !held.is_level {
                let marks = Arc::new(held.reached.clone());
                self.above.retain(|home, stamp| *stamp > marks.of(*home));
                held.window.reached(marks);
            }
        }
        drop(held);
        self.relay.updates.send_replace(());
    }

    async fn record(&mut self, number: u64, record: WireRecord) {
        if !self.following.speaks_for(number, record.home) {
            return; // the owner now followed for this partition also sends the record
        }
        let Some(envelope) = encoding::from_wire(&record)
            .ok()
            .and_then(|stored| stored.to_envelope())
        else {
            tracing::warn!(id = %record.id, "a node sent an invalid record");
            return self.relay.held().window.missing(record.id);
        };
        let length = record.archive.len();
        // Allow for the decoded envelope and its rendered line.
        let bytes = length * 3;
        self.wait_for_readers(bytes).await;
        let latest = self.above.entry(record.home).or_default();
        *latest = record.stamp.max(*latest);
        let entry = Arc::new(FeedRecord::new(record.id, record.stamp, envelope, length));
        self.relay
            .held()
            .window
            .record((record.id, record.home, record.stamp), entry, bytes);
    }

    /// While the relay catches up, gives slow readers time to take the records that would be
    /// dropped next. This time is limited only if other readers wait. A reader that is even slower
    /// starts again from its cursor.
    async fn wait_for_readers(&mut self, bytes: usize) {
        let (reader_timeout, left) = self.reader_timeout;
        self.reader_timeout = match left.checked_sub(bytes) {
            Some(left) => (reader_timeout, left),
            None => (READER_TIMEOUT, WINDOW_BYTES),
        };
        loop {
            let taken = self.relay.taken.notified();
            let is_awaited = {
                let held = self.relay.held();
                if held.is_level || !held.window.is_in_the_way(bytes) {
                    return;
                }
                held.window.is_awaited()
            };
            self.relay.updates.send_replace(());
            if !is_awaited {
                taken.await;
                continue;
            }
            let began = self.cluster.node.clock.monotonic();
            let is_taken = tokio::time::timeout(self.reader_timeout.0, taken)
                .await
                .is_ok();
            self.reader_timeout.0 = self
                .reader_timeout
                .0
                .saturating_sub(self.cluster.node.clock.monotonic().saturating_sub(began));
            if !is_taken {
                return;
            }
        }
    }
}

/// Receives the pages of a node for the relay.
struct RelayInput((u64, mpsc::Sender<(u64, Option<FollowPage>)>));

impl FeedListener for RelayInput {
    async fn receive(&mut self, page: FollowPage) -> Result<(), ReaderGone> {
        let (number, said) = &self.0;
        said.send((*number, Some(page))).await.or(Err(ReaderGone))
    }
}

/// Follows one node until its stream ends, or the node falls behind the other owners.
async fn follow(
    cluster: NodeServices,
    node: NodeId,
    request: FollowRequest,
    (number, said): (u64, mpsc::Sender<(u64, Option<FollowPage>)>),
) {
    let to = RelayInput((number, said.clone()));
    let streamed = stream_from(&cluster, node, request, to);
    let why = tokio::select! {
        biased;
        () = cluster.node.until_it_falls_behind(node) => Some("it lags behind".to_owned()),
        why = streamed => why,
    };
    tracing::debug!(%node, why, "the feed stopped streaming records from a node");
    said.send((number, None)).await.ok(); // the relay has ended
}

/// Passes a node's pages to `to` until its stream ends. Returns the failure that ended it, if any.
pub(super) async fn stream_from(
    cluster: &NodeServices,
    node: NodeId,
    request: FollowRequest,
    to: impl FeedListener,
) -> Option<String> {
    if node == cluster.node.id {
        let sent = send_changes(cluster, request, to).await;
        sent.err().map(|over| over.to_string())
    } else {
        let followed = follow_there(cluster, node, request, to).await;
        followed.err().map(|error| error.to_string())
    }
}

async fn follow_there(
    cluster: &NodeServices,
    node: NodeId,
    request: FollowRequest,
    mut to: impl FeedListener,
) -> Result<(), CallError> {
    let mut pages = Err(CallError::Deadline);
    for _ in 0..TABLES_MAX {
        pages = cluster
            .node
            .peers
            .follow(node, request.clone(), SILENCE_MAX)
            .await;
        let Err(CallError::StaleEpoch { theirs }) = &pages else {
            break;
        };
        cluster.node.refetch(*theirs, Some(node)).await;
    }
    let mut pages = pages?;
    while let Some(page) = pages.next().await? {
        if to.receive(page).await.is_err() {
            break;
        }
    }
    Ok(())
}
