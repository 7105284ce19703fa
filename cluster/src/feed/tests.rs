//! Runs random histories of small clusters: whatever fails, moves or is late, every reader has
//! every record in the end, and its cursor is never ahead of its records.

use super::{
    FeedEntry, FeedMarks, FeedWindow, Output, OwnerFollower, WindowReader, WindowStep, cursor,
};
use crate::id::{ClusterId, Millis, NodeId, TableEpoch};
use crate::placement::{PlacementTable, homes};
use model::{Home, RecordId, Stamp};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const NODES: u64 = 3;
/// The number of partitions with records.
const HOMES: u16 = 3;
/// So small that a few records leave a slow reader behind.
const WINDOW_BYTES: usize = 16_000;
/// More than a record or marks take up in the window.
const ENTRY_BYTES: usize = 3_000;

type FeedPlace = (Home, Stamp);

#[derive(Clone, Debug)]
enum FeedEvent {
    /// One of the owners of a partition accepts a record.
    Write { home: u16, owner: usize },
    /// The owners of a partition make their sets equal.
    Sync { home: u16 },
    /// The owners also close the time: no record at or below it arrives any more.
    Settle { home: u16 },
    /// A partition moves to two of the nodes, and its former owner drops it.
    Move { home: u16, away_from: u64 },
    /// Each owner that is followed sends entries.
    Say { count: usize },
    /// A node goes away or comes back.
    Toggle { node: u64 },
    /// A reader reads all entries that there are.
    Read { reader: usize },
    /// A reader continues at another node, from the text of its cursor. That node opens new
    /// streams.
    FailOver { reader: usize },
}

fn event() -> impl Strategy<Value = FeedEvent> {
    let home = 0..HOMES;
    let node = 1..=NODES;
    let reader = 0..3_usize;
    prop_oneof![
        8 => (home.clone(), 0..2_usize).prop_map(|(home, owner)| FeedEvent::Write { home, owner }),
        3 => home.clone().prop_map(|home| FeedEvent::Sync { home }),
        4 => home.clone().prop_map(|home| FeedEvent::Settle { home }),
        1 => (home, node.clone()).prop_map(|(home, away_from)| FeedEvent::Move { home, away_from }),
        12 => (1..9_usize).prop_map(|count| FeedEvent::Say { count }),
        1 => node.prop_map(|node| FeedEvent::Toggle { node }),
        6 => reader.clone().prop_map(|reader| FeedEvent::Read { reader }),
        1 => reader.prop_map(|reader| FeedEvent::FailOver { reader }),
    ]
}

/// The owner's side of one stream, as the protocol promises it.
struct OwnerFeed {
    node: NodeId,
    homes: BTreeSet<Home>,
    /// The records above the marks that the owner had at the beginning and has yet to send.
    had: Vec<(RecordId, FeedPlace)>,
    /// How much of the node's log was read.
    read: usize,
    /// Stable times, and how much of the log must be sent before they are reached.
    promise: Option<(BTreeMap<Home, Stamp>, usize)>,
}

struct FeedRelay {
    following: OwnerFollower,
    window: FeedWindow<()>,
    tellers: BTreeMap<u64, OwnerFeed>,
}

struct FeedSubscriber {
    relay: usize,
    reading: WindowReader,
    has: BTreeSet<RecordId>,
}

struct FeedWorld {
    table: PlacementTable,
    /// The records that each node has accepted, in this order.
    logs: BTreeMap<NodeId, Vec<(RecordId, FeedPlace)>>,
    stable: BTreeMap<Home, Stamp>,
    down: BTreeSet<NodeId>,
    relays: Vec<FeedRelay>,
    readers: Vec<FeedSubscriber>,
    written: Vec<(RecordId, FeedPlace)>,
    now: Millis,
}

fn home(number: u16) -> Home {
    Home::from_number(number).unwrap()
}

/// The partitions that readers subscribe to.
fn few() -> BTreeSet<Home> {
    (0..HOMES).map(home).collect()
}

fn table(epoch: u64, away: &BTreeMap<Home, u64>) -> PlacementTable {
    let owners = |home: Home| {
        let away = away
            .get(&home)
            .copied()
            .unwrap_or(u64::from(home.number()) % NODES + 1);
        (1..=NODES)
            .filter(|node| *node != away)
            .map(NodeId)
            .collect()
    };
    PlacementTable::new(TableEpoch(epoch), homes().map(owners).collect()).unwrap()
}

impl FeedWorld {
    fn new() -> Self {
        let logs = (1..=NODES).map(|node| (NodeId(node), Vec::new())).collect();
        let mut world = Self {
            table: table(1, &BTreeMap::new()),
            logs,
            stable: BTreeMap::new(),
            down: BTreeSet::new(),
            relays: Vec::new(),
            readers: Vec::new(),
            written: Vec::new(),
            now: Millis(0),
        };
        let start = FeedMarks::at(Stamp::ZERO);
        for number in 0..3 {
            let reader = world.reader(number, &start, BTreeSet::new());
            world.readers.push(reader);
        }
        world
    }

    /// A reader in a window that has everything above its cursor, or in a new one.
    fn reader(
        &mut self,
        number: u64,
        cursor: &FeedMarks,
        has: BTreeSet<RecordId>,
    ) -> FeedSubscriber {
        let all = few();
        let found = self.relays.iter().enumerate().find_map(|(number, relay)| {
            WindowReader::from(cursor.clone(), &relay.window, &all).map(|reading| (number, reading))
        });
        let (relay, reading) = found.unwrap_or_else(|| {
            let window = FeedWindow::new(cursor.clone(), WINDOW_BYTES);
            let reading = WindowReader::from(cursor.clone(), &window, &all).unwrap();
            self.relays.push(FeedRelay {
                following: OwnerFollower::new(all, cursor),
                window,
                tellers: BTreeMap::new(),
            });
            (self.relays.len() - 1, reading)
        });
        self.relays[relay].window.reads(number, reading.next());
        FeedSubscriber {
            relay,
            reading,
            has,
        }
    }

    fn take(&mut self, node: NodeId, record: (RecordId, FeedPlace)) {
        let log = self.logs.get_mut(&node).unwrap();
        if !log.contains(&record) {
            log.push(record);
        }
    }

    fn sync(&mut self, home: Home) {
        let owners = self.table.owners(home).to_vec();
        let held = owners
            .iter()
            .flat_map(|owner| &self.logs[owner])
            .filter(|(_, (at, _))| *at == home);
        for record in held.copied().collect::<Vec<_>>() {
            owners.iter().for_each(|owner| self.take(*owner, record));
        }
    }

    fn plan(&mut self) {
        let down = &self.down;
        let logs = &self.logs;
        for relay in &mut self.relays {
            let mut out = Vec::new();
            let eligibility = |node, _| (!down.contains(&node)).then_some(true);
            relay
                .following
                .plan(&self.table, eligibility, |node| node.0, self.now, &mut out);
            for output in out {
                match output {
                    Output::Leave(number) => drop(relay.tellers.remove(&number)),
                    Output::Follow {
                        number,
                        node,
                        homes,
                        from,
                    } => {
                        let log = &logs[&node];
                        let above = |(_, (home, stamp)): &&(RecordId, FeedPlace)| {
                            homes.contains(home) && *stamp > from.of(*home)
                        };
                        let mut had: Vec<_> = log.iter().filter(above).copied().collect();
                        had.sort_by_key(|(_, (_, stamp))| std::cmp::Reverse(*stamp));
                        relay.tellers.insert(
                            number,
                            OwnerFeed {
                                node,
                                homes,
                                had,
                                read: log.len(),
                                promise: None,
                            },
                        );
                    }
                }
            }
        }
    }

    /// Each owner that is followed sends up to `count` entries.
    fn say(&mut self, count: usize) {
        for relay in &mut self.relays {
            for (number, teller) in &mut relay.tellers {
                let log = &self.logs[&teller.node];
                for _ in 0..count {
                    // A stream that is still catching up waits for its readers.
                    if !relay.following.is_level() && relay.window.is_in_the_way(ENTRY_BYTES) {
                        break;
                    }
                    let next = teller.had.pop().or_else(|| {
                        let next = log.get(teller.read).copied();
                        teller.read += usize::from(next.is_some());
                        next
                    });
                    if let Some((id, (home, stamp))) =
                        next.filter(|(_, (home, _))| teller.homes.contains(home))
                    {
                        relay.window.record((id, home, stamp), (), 300);
                    }
                }
                if teller.had.is_empty() {
                    relay.following.has_levelled(*number);
                    match &teller.promise {
                        Some((stable, end))
                            if teller.read >= *end && !relay.window.is_in_the_way(ENTRY_BYTES) =>
                        {
                            for (home, stamp) in stable {
                                relay.following.has_reached(*number, *stamp, [*home]);
                            }
                            relay
                                .window
                                .reached(Arc::new(relay.following.reached().clone()));
                            teller.promise = None;
                        }
                        Some(_) => {}
                        None => teller.promise = Some((self.stable.clone(), log.len())),
                    }
                }
            }
        }
    }

    fn read(&mut self, number: usize) {
        loop {
            let reader = &mut self.readers[number];
            let window = &mut self.relays[reader.relay].window;
            let is_behind = match reader.reading.step(window) {
                WindowStep::New(FeedEntry::Record { id, .. }) => {
                    reader.has.insert(*id);
                    false
                }
                WindowStep::New(_) => false,
                WindowStep::Nothing => return,
                WindowStep::Behind => true,
            };
            window.reads(number as u64, reader.reading.next());
            if is_behind {
                window.leaves(number as u64);
                let cursor = reader.reading.cursor().clone();
                let has = std::mem::take(&mut reader.has);
                self.readers[number] = self.reader(number as u64, &cursor, has);
            }
        }
    }

    fn step(&mut self, event: &FeedEvent) {
        self.now = self.now + Millis(300);
        match event {
            FeedEvent::Write { home: at, owner } => {
                let home = home(*at);
                let number = self.written.len() as u64 + 1;
                let mut id = RecordId([0; 32]);
                id.0[..8].copy_from_slice(&number.to_be_bytes());
                let record = (id, (home, Stamp::new(number * 1_000, 0).unwrap()));
                self.written.push(record);
                let owner = self.table.owners(home)[*owner];
                self.take(owner, record);
            }
            FeedEvent::Sync { home: at } => self.sync(home(*at)),
            FeedEvent::Settle { home: at } => {
                self.sync(home(*at));
                self.stable.insert(
                    home(*at),
                    Stamp::new(self.written.len() as u64 * 1_000, 0).unwrap(),
                );
            }
            FeedEvent::Move {
                home: at,
                away_from,
            } => {
                let at = home(*at);
                self.sync(at);
                let held: Vec<_> = self.logs[&self.table.owners(at)[0]]
                    .iter()
                    .filter(|(_, (home, _))| *home == at)
                    .copied()
                    .collect();
                let mut away: BTreeMap<_, _> = homes()
                    .map(|home| {
                        (
                            home,
                            (1..=NODES)
                                .find(|node| !self.table.owns(NodeId(*node), home))
                                .unwrap(),
                        )
                    })
                    .collect();
                away.insert(at, *away_from);
                self.table = table(self.table.epoch().0 + 1, &away);
                for owner in self.table.owners(at).to_vec() {
                    held.iter().for_each(|record| self.take(owner, *record));
                }
                self.plan();
            }
            FeedEvent::Say { count } => self.say(*count),
            FeedEvent::Toggle { node } => {
                let node = NodeId(*node);
                if !self.down.remove(&node) && self.down.is_empty() {
                    self.down.insert(node);
                    for relay in &mut self.relays {
                        for (number, _) in relay
                            .tellers
                            .extract_if(.., |_, teller| teller.node == node)
                        {
                            relay.following.broke_off(number, self.now);
                        }
                    }
                }
            }
            FeedEvent::Read { reader } => self.read(*reader),
            FeedEvent::FailOver { reader } => {
                let text =
                    cursor::print(ClusterId([1; 16]), self.readers[*reader].reading.cursor());
                let marks = cursor::parse(&text).unwrap().marks;
                let has = std::mem::take(&mut self.readers[*reader].has);
                // The other readers of its node stay where they are.
                let old = self.readers[*reader].relay;
                self.relays[old].window.leaves(*reader as u64);
                let relays = std::mem::take(&mut self.relays);
                let moved = self.reader(*reader as u64, &marks, has);
                let moved = FeedSubscriber {
                    relay: moved.relay + relays.len(),
                    ..moved
                };
                self.relays.splice(0..0, relays);
                self.readers[*reader] = moved;
            }
        }
        self.plan();
    }

    /// A record at or below the reader's cursor that the reader lacks.
    fn lacks(&self, reader: &FeedSubscriber) -> Option<RecordId> {
        let below = |(_, (home, stamp)): &&(RecordId, FeedPlace)| {
            *stamp <= reader.reading.cursor().of(*home)
        };
        self.written
            .iter()
            .filter(below)
            .map(|(id, _)| *id)
            .find(|id| !reader.has.contains(id))
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 256, ..ProptestConfig::default() })]

    #[test]
    fn every_reader_has_every_record_in_the_end_and_its_cursor_is_never_ahead(
        events in prop::collection::vec(event(), 1..150),
    ) {
        let mut world = FeedWorld::new();
        world.plan();
        for event in &events {
            world.step(event);
            for reader in &world.readers {
                prop_assert_eq!(world.lacks(reader), None, "after {:?}", event);
            }
        }
        world.down.clear();
        for number in 0..HOMES {
            world.step(&FeedEvent::Settle { home: number });
        }
        for _ in 0..40 {
            world.step(&FeedEvent::Say { count: 9 });
            (0..world.readers.len()).for_each(|reader| world.read(reader));
        }
        let all: BTreeSet<_> = world.written.iter().map(|(id, _)| *id).collect();
        for reader in &world.readers {
            prop_assert_eq!(&reader.has, &all);
            let end = world.stable.values().max().copied().unwrap_or_default();
            prop_assert!((0..HOMES).all(|number| reader.reading.cursor().of(home(number)) == end));
        }
    }
}

#[test]
fn a_node_whose_stream_broke_off_is_followed_again_after_a_while_if_there_is_no_other() {
    let all: BTreeSet<_> = homes().collect();
    let table =
        PlacementTable::new(TableEpoch(1), homes().map(|_| vec![NodeId(1)]).collect()).unwrap();
    let mut following = OwnerFollower::new(all.clone(), &FeedMarks::at(Stamp::ZERO));
    let mut out = Vec::new();
    let plan = |following: &mut OwnerFollower, now, out: &mut Vec<_>| {
        following.plan(&table, |_, _| Some(true), |_| 0, Millis(now), out);
    };
    let follow = |number| Output::Follow {
        number,
        node: NodeId(1),
        homes: all.clone(),
        from: FeedMarks::at(Stamp::ZERO),
    };
    plan(&mut following, 0, &mut out);
    assert_eq!(
        (out.pop(), following.unanswered(), following.is_level()),
        (Some(follow(1)), 0, false)
    );
    following.has_levelled(1);
    assert!(following.is_level());
    following.broke_off(1, Millis(10));
    assert_eq!(
        (following.wake_at(), following.unanswered()),
        (Some(Millis(10)), 257)
    );
    plan(&mut following, 10, &mut out);
    assert_eq!(
        (out.as_slice(), following.wake_at()),
        (&[][..], Some(Millis(1_010)))
    );
    plan(&mut following, 1_010, &mut out);
    assert_eq!(out, [follow(2)]);
}

#[test]
fn a_node_that_is_down_is_left_although_its_stream_is_open() {
    let owners = homes().map(|_| vec![NodeId(1), NodeId(2)]).collect();
    let table = PlacementTable::new(TableEpoch(1), owners).unwrap();
    let mut following = OwnerFollower::new(few(), &FeedMarks::at(Stamp::ZERO));
    let mut out = Vec::new();
    for up in [NodeId(1), NodeId(2)] {
        let eligibility = |node, _| (node == up).then_some(true);
        following.plan(&table, eligibility, |_| 0, Millis(0), &mut out);
    }
    let follow = |number| Output::Follow {
        number,
        node: NodeId(number),
        homes: few(),
        from: FeedMarks::at(Stamp::ZERO),
    };
    assert_eq!(out, [follow(1), Output::Leave(1), follow(2)]);
}

#[test]
fn an_erased_record_is_removed_and_a_repeated_one_is_sent_once() {
    let id = RecordId([1; 32]);
    let other = RecordId([2; 32]);
    let mut window = FeedWindow::new(FeedMarks::at(Stamp::ZERO), 100_000);
    let place = |id| (id, home(0), Stamp::MAX);
    window.record(place(id), "one", 10);
    window.record(place(id), "again", 10);
    window.record(place(other), "two", 10);
    window.erased(id);
    let mut reading =
        WindowReader::from(FeedMarks::at(Stamp::ZERO), &window, &homes().collect()).unwrap();
    let WindowStep::New(FeedEntry::Record {
        what: Some("two"), ..
    }) = reading.step(&window)
    else {
        panic!()
    };
    let WindowStep::New(FeedEntry::Erased(erased)) = reading.step(&window) else {
        panic!()
    };
    assert_eq!(*erased, id);
    assert!(matches!(reading.step(&window), WindowStep::Nothing));
}
