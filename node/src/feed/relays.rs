//! A node's relays, and the assignment of readers to them.
//!
//! A reader joins a relay that has everything above its cursor; if there is none, a new relay
//! starts at that cursor. A relay that was started for catching up hands its readers over as soon
//! as another one covers their positions, so that up-to-date readers share one. Without readers
//! there are no relays.

use super::reader::FeedReader;
use super::relay::{OwnerRelay, RelayKind, RelayRun};
use crate::feed::subscriber_slots::SubscriberSlots;
use crate::feed::table_slots::TableSlots;
use crate::services::NodeServices;
use ::cluster::feed::{FeedMarks, WindowReader, cursor};
use ::cluster::placement::homes;
use api::database::{
    Feed, FeedError, FeedNotice, FeedPlan, FeedStart, QuestionSelection, ReadError,
};
use host::lock;
use model::erasure::ErasureNotes;
use model::{Home, RecordId, Stamp};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

/// Maximum number of shared relays. Each has one window, so this bounds their memory.
const RELAYS_MAX: usize = 16;
/// Maximum number of private relays, each of which serves one reader that must see its own writes.
const PRIVATE_RELAYS_MAX: usize = 8;
/// How long a subscriber waits for a private relay.
const TURN_WAIT_MAX: Duration = Duration::from_secs(5);
/// How far in the past the stamp of a newly accepted record can be, on any node: twice the default
/// limit on clock offset.
const NOW_MS: u64 = 20_000;
/// How far before its first reader's cursor a relay starts. If a node dies, its subscribers
/// reconnect together, and some of them are a little behind.
const OVERLAP_MS: u64 = 10_000;
/// A reader that lags by at most this long gets a relay for all partitions; other readers get one
/// for just the partitions that they request.
const RECENT_MS: u64 = 120_000;
/// How often to check whether a relay is still needed.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Number of consecutive checks without readers after which a relay ends. The delay lets readers
/// reconnect.
const IDLE_LOOKS: u32 = 10;
/// Maximum time that a new subscriber waits for its relay to catch up with the owners.
const LEVEL_MAX: Duration = Duration::from_secs(2);

/// The relays of a node. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct FeedRelays(Arc<SharedRelays>);

#[derive(Debug)]
struct SharedRelays {
    cluster: NodeServices,
    subscriber_slots: Arc<SubscriberSlots>,
    table_slots: TableSlots,
    private_turns: Arc<Semaphore>,
    stop: watch::Receiver<bool>,
    open: Mutex<OpenRelay>,
}

#[derive(Debug, Default)]
struct OpenRelay {
    relays: Vec<Arc<OwnerRelay>>,
    runs: JoinSet<()>,
    /// A counter from which each new reader of any relay gets its number.
    readers: u64,
}

/// The position of a reader in a relay.
#[derive(Debug)]
pub(super) struct RelayPlace {
    pub(super) relay: Arc<OwnerRelay>,
    pub(super) reading: WindowReader,
    /// Identifies the reader within the relay.
    pub(super) number: u64,
}

impl FeedRelays {
    /// Creates an empty set of relays for at most `readers_max` subscribers. `stop` ends the feed.
    pub(crate) fn new(
        cluster: NodeServices,
        readers_max: usize,
        stop: watch::Receiver<bool>,
    ) -> Self {
        Self(Arc::new(SharedRelays {
            table_slots: TableSlots::new(Arc::clone(&cluster.node.clock)),
            cluster,
            subscriber_slots: SubscriberSlots::new(readers_max),
            private_turns: Arc::new(Semaphore::new(PRIVATE_RELAYS_MAX)),
            stop,
            open: Mutex::default(),
        }))
    }

    /// Opens a feed of the records that `plan` selects, served by a shared relay.
    pub(crate) async fn subscribe(&self, plan: FeedPlan) -> Result<Box<dyn Feed>, FeedError> {
        self.subscribe_in(plan, RelayKind::Shared).await
    }

    /// Adds a subscriber to a relay of the given kind.
    pub(crate) async fn subscribe_in(
        &self,
        plan: FeedPlan,
        kind: RelayKind,
    ) -> Result<Box<dyn Feed>, FeedError> {
        let shared = &self.0;
        shared.cluster.node.must_be_in_a_cluster()?;
        let slot = shared
            .subscriber_slots
            .take(plan.client, self.monotonic())
            .ok_or(ReadError::Overloaded)?;
        let mut cursor = None;
        let mut notice = None;
        match &plan.from {
            FeedStart::Now => {}
            FeedStart::After(stamp) => {
                cursor = Some(FeedMarks::at(*stamp));
                // A key with prefixes must not learn of other teams' erasures.
                let is_whole = *stamp == Stamp::ZERO && plan.selection.within.prefixes().is_none();
                let store = shared.cluster.node.store.reader();
                let lacks_notes = is_whole && store.erasure_notes(ErasureNotes::has_effects);
                notice = lacks_notes.then_some(FeedNotice::Erasures);
            }
            FeedStart::Cursor(text) => {
                let read = cursor::parse(text).ok_or(FeedError::Cursor)?;
                let is_ours = shared
                    .cluster
                    .node
                    .credentials
                    .cluster()
                    .is_some_and(|ours| cursor::tag(ours) == read.cluster);
                cursor = Some(if is_ours {
                    read.marks
                } else {
                    FeedMarks::at(Stamp::ZERO)
                });
                notice = (!is_ours).then_some(FeedNotice::Restarted);
            }
        }
        let homes = homes_of(&plan.selection);
        let place = match cursor {
            Some(cursor) if kind == RelayKind::Shared => self.place(&cursor, &homes, None)?,
            Some(cursor) => self.place_privately(&cursor, &homes, kind).await?,
            None => self.place_now().await?,
        };
        let stop = shared.stop.clone();
        Ok(Box::new(FeedReader::new(
            self.clone(),
            (plan, homes),
            place,
            notice,
            (slot, stop),
        )))
    }

    /// Returns the slots for subscribers to table changes.
    pub(crate) fn table_slots(&self) -> &TableSlots {
        &self.0.table_slots
    }

    /// Returns the number of subscribers.
    pub(crate) fn readers(&self) -> usize {
        self.0.subscriber_slots.count()
    }

    pub(super) fn monotonic(&self) -> Duration {
        self.0.cluster.node.clock.monotonic()
    }

    /// Counts a subscriber that fell behind the oldest record in its relay's buffer.
    pub(super) fn count_behind(&self) {
        self.0
            .cluster
            .node
            .store
            .metrics()
            .readers
            .feed_behind
            .inc();
    }

    /// Encodes a cursor as the string that clients receive.
    pub(super) fn print(&self, cursor: &FeedMarks) -> String {
        self.0
            .cluster
            .node
            .credentials
            .cluster()
            .map_or_else(String::new, |cluster| cursor::print(cluster, cursor))
    }

    /// Places a reader in a shared relay at `cursor`. `known` holds the ids of the records above
    /// the cursor that the reader has already received.
    pub(super) fn place(
        &self,
        cursor: &FeedMarks,
        homes: &BTreeSet<Home>,
        known: Option<Arc<BTreeSet<RecordId>>>,
    ) -> Result<RelayPlace, ReadError> {
        let mut open = self.open();
        let is_near = cursor.back(2 * OVERLAP_MS);
        let suits = |relay: &&Arc<OwnerRelay>| {
            let held = relay.held();
            relay.homes.is_superset(homes)
                && held.over.is_none()
                && cursor.cover(held.window.floor(), homes)
                // A relay that has just begun to catch up may be far below the cursor.
                && (held.is_level || held.reached.cover(&is_near, homes))
        };
        let relay = match open.relays.iter().find(suits) {
            Some(relay) => Arc::clone(relay),
            None => self.begin(&mut open, cursor, homes)?,
        };
        open.enter(relay, cursor, homes, known)
    }

    /// Places a reader in a new private relay at `cursor`, waiting for a free slot.
    async fn place_privately(
        &self,
        cursor: &FeedMarks,
        homes: &BTreeSet<Home>,
        kind: RelayKind,
    ) -> Result<RelayPlace, ReadError> {
        let turn = Arc::clone(&self.0.private_turns).acquire_owned();
        let Ok(Ok(turn)) = tokio::time::timeout(TURN_WAIT_MAX, turn).await else {
            return Err(ReadError::Overloaded);
        };
        let relay = Arc::new(OwnerRelay::new(homes.clone(), cursor, kind));
        let mut open = self.open();
        let place = open.enter(Arc::clone(&relay), cursor, homes, None)?;
        self.run(&mut open, Arc::clone(&relay), async move {
            relay.ended().await;
            drop(turn);
        });
        Ok(place)
    }

    /// Places a reader at the present end of the feed. Returns once all records that are accepted
    /// from now on will reach it.
    async fn place_now(&self) -> Result<RelayPlace, ReadError> {
        let now = self.now().back(NOW_MS);
        let all = homes().collect();
        let is_up_to_date = |relay: &&Arc<OwnerRelay>| {
            let held = relay.held();
            relay.homes == all && held.is_level && held.over.is_none()
        };
        let found = {
            let mut open = self.open();
            let relay = open.relays.iter().find(is_up_to_date).map(Arc::clone);
            relay.map(|relay| (relay, open.next_reader()))
        };
        let (relay, number) = match found {
            Some(found) => found,
            None => {
                let RelayPlace { relay, number, .. } = self.place(&now, &all, None)?;
                let mut updates = relay.updates.subscribe();
                let level =
                    async { while !relay.held().is_level && updates.changed().await.is_ok() {} };
                // If an owner does not respond in time, its records are delivered later.
                tokio::time::timeout(LEVEL_MAX, level).await.ok();
                (relay, number)
            }
        };
        let mut held = relay.held();
        let reading = WindowReader::from_now(now, &held.window);
        held.window.reads(number, reading.next());
        drop(held);
        Ok(RelayPlace {
            relay,
            reading,
            number,
        })
    }

    /// Starts a shared relay for a reader at `cursor`.
    fn begin(
        &self,
        open: &mut OpenRelay,
        cursor: &FeedMarks,
        wanted: &BTreeSet<Home>,
    ) -> Result<Arc<OwnerRelay>, ReadError> {
        if open.relays.len() >= RELAYS_MAX {
            return Err(ReadError::Overloaded);
        }
        let mut from = cursor.back(OVERLAP_MS);
        let mut about = wanted.clone();
        if self.is_recent(cursor, wanted) {
            let recent = self.now().back(NOW_MS + OVERLAP_MS);
            homes()
                .filter(|home| !wanted.contains(home))
                .for_each(|home| from.raise(home, recent.of(home)));
            about = homes().collect();
        }
        let relay = Arc::new(OwnerRelay::new(about, &from, RelayKind::Shared));
        open.relays.push(Arc::clone(&relay));
        let relays = Arc::downgrade(&self.0);
        let over = Arc::clone(&relay);
        let needless = async move {
            let mut idle = 0;
            loop {
                tokio::time::sleep(LOOK_EVERY).await;
                let Some(relays) = relays.upgrade().map(Self) else {
                    return;
                };
                idle = if over.held().window.readers() == 0 {
                    idle + 1
                } else {
                    0
                };
                if relays.has_ended(&over, idle >= IDLE_LOOKS) {
                    return;
                }
            }
        };
        self.run(open, Arc::clone(&relay), needless);
        Ok(relay)
    }

    /// Runs a relay until the future `needless` completes, or the node stops.
    fn run(
        &self,
        open: &mut OpenRelay,
        relay: Arc<OwnerRelay>,
        needless: impl Future<Output = ()> + Send + 'static,
    ) {
        while open.runs.try_join_next().is_some() {}
        let run = RelayRun::new(self.0.cluster.clone(), Arc::clone(&relay));
        let mut stop = self.0.stop.clone();
        open.runs.spawn(async move {
            tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => {}
                () = run.run() => {}
                () = needless => {}
            }
            relay.end();
        });
    }

    /// Removes a relay that is no longer needed, and returns whether it did. Either it has no
    /// readers, or they can continue in another relay without a gap.
    fn has_ended(&self, relay: &Arc<OwnerRelay>, is_idle: bool) -> bool {
        let mut open = self.open();
        let (is_level, reached) = {
            let held = relay.held();
            (held.is_level, held.reached.clone())
        };
        let goes_on_elsewhere = || {
            if relay.homes.len() < usize::from(Home::COUNT) {
                return self.is_recent(&reached, &relay.homes); // readers move to a full relay
            }
            let covers = |other: &Arc<OwnerRelay>| {
                let held = other.held();
                held.is_level
                    && other.homes == relay.homes
                    && reached.cover(held.window.floor(), &relay.homes)
            };
            open.relays
                .iter()
                .any(|other| !Arc::ptr_eq(other, relay) && covers(other))
        };
        let is_over = is_idle || (is_level && goes_on_elsewhere());
        if is_over {
            open.relays.retain(|other| !Arc::ptr_eq(other, relay));
        }
        is_over
    }

    fn is_recent(&self, cursor: &FeedMarks, homes: &BTreeSet<Home>) -> bool {
        cursor.cover(&self.now().back(RECENT_MS), homes)
    }

    fn now(&self) -> FeedMarks {
        FeedMarks::at(self.0.cluster.node.stamp_now())
    }

    fn open(&self) -> MutexGuard<'_, OpenRelay> {
        lock(&self.0.open)
    }
}

impl OpenRelay {
    fn enter(
        &mut self,
        relay: Arc<OwnerRelay>,
        cursor: &FeedMarks,
        homes: &BTreeSet<Home>,
        known: Option<Arc<BTreeSet<RecordId>>>,
    ) -> Result<RelayPlace, ReadError> {
        let mut held = relay.held();
        let reading =
            WindowReader::from(cursor.clone(), &held.window, homes).ok_or(ReadError::Fault)?;
        let reading = match known {
            Some(known) => reading.knowing(known, &held.window),
            None => reading,
        };
        let number = self.next_reader();
        held.window.reads(number, reading.next());
        drop(held);
        Ok(RelayPlace {
            relay,
            reading,
            number,
        })
    }

    fn next_reader(&mut self) -> u64 {
        self.readers += 1;
        self.readers
    }
}

/// Returns the partitions that hold the selected records: all, unless a subject is named. Records
/// about a subject other than claims, votes and retractions are in the global partition.
fn homes_of(selection: &QuestionSelection) -> BTreeSet<Home> {
    match &selection.subject {
        Some(subject) => [Home::of(subject), Home::GLOBAL].into(),
        None => homes().collect(),
    }
}
