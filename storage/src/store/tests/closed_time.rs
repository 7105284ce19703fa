//! Tests the closed time: only records from other owners change the set at or below it, despite
//! crashes and failures.

use super::super::CompactionScope;
use super::super::{
    IdLookup, IncomingRecord, MergeOutcome, RecordSource, StoreError, StoreReader, StoreState,
    StoreWriter,
};
use super::records::{RECORDS, VARIANTS, variant};
use super::world::{START_MS, TestStore, agent, copy_of_index, record};
use crate::disk::{DiskCrash, DiskFault};
use crate::index::{EntryVisitor, Index, IndexBatch, IndexError};
use model::set::SetLeaf;
use model::{Home, Record, RecordId, Stamp, StoreRole, Timestamp};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, mpsc};
use std::time::Duration;

/// The elements at or below a time, erased or not.
type ClosedElements = BTreeMap<(Home, RecordId), (Stamp, SetLeaf)>;

fn at(ms: u64) -> Stamp {
    Stamp::new(START_MS + ms, 0).unwrap()
}

fn homes() -> BTreeSet<Home> {
    (0..RECORDS).map(|n| record(n).home()).collect()
}

fn below(reader: &StoreReader, until: Stamp) -> ClosedElements {
    let list = |home| {
        reader
            .elements(home, None, until, usize::MAX)
            .unwrap()
            .into_iter()
            .map(move |e| (home, e))
    };
    homes()
        .into_iter()
        .flat_map(list)
        .map(|(home, e)| ((home, e.id), (e.stamp, e.leaf)))
        .collect()
}

fn incoming(n: usize, v: usize, stamp: Stamp, source: RecordSource) -> IncomingRecord {
    IncomingRecord {
        record: variant(n, v),
        archive: None,
        stamp,
        role: StoreRole::Owned,
        source,
    }
}

#[derive(Clone, Debug)]
enum CloseStep {
    /// Merges records, each given by number, variant and milliseconds after the start.
    Merge(Vec<(usize, usize, u64)>),
    Hint(usize, u64),
    Append(usize),
    Erase(usize),
    Close(u64),
    Raise(u64),
    Pass(u64),
    Tidy,
    Restart,
    Fail(u64),
    Crash(DiskCrash),
}

fn step() -> impl Strategy<Value = CloseStep> {
    let crash = prop_oneof![
        Just(DiskCrash::KeepAll),
        Just(DiskCrash::DropUnsynced),
        any::<u64>().prop_map(DiskCrash::Torn)
    ];
    prop_oneof![
        8 => prop::collection::vec((0..RECORDS, 0..VARIANTS, 0..9_000_u64), 1..6)
            .prop_map(CloseStep::Merge),
        1 => (0..RECORDS, 0..9_000_u64).prop_map(|(n, ms)| CloseStep::Hint(n, ms)),
        3 => (0..RECORDS).prop_map(CloseStep::Append),
        1 => (0..RECORDS).prop_map(CloseStep::Erase),
        6 => (0..9_000_u64).prop_map(CloseStep::Close),
        2 => (0..9_000_u64).prop_map(CloseStep::Raise),
        4 => (0..1_500_u64).prop_map(CloseStep::Pass),
        1 => Just(CloseStep::Tidy),
        1 => Just(CloseStep::Restart),
        1 => (1..9_u64).prop_map(CloseStep::Fail),
        2 => crash.prop_map(CloseStep::Crash),
    ]
}

proptest! {
    #[test]
    fn nothing_at_or_below_a_closed_time_is_added_moved_or_signed_anew(
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let mut world = TestStore::new();
        let (mut appender, mut reader, _) = world.open();
        let mut closed = Stamp::ZERO;
        let mut frozen = ClosedElements::new();
        for step in steps {
            match step {
                CloseStep::Merge(entries) => {
                    let other = |(n, v, ms): (usize, usize, u64)| {
                        incoming(n, v, at(ms), RecordSource::Other)
                    };
                    let entries: Vec<_> = entries.into_iter().map(other).collect();
                    if let Ok(answers) = appender.merge(entries.clone(), world.wall_ms) {
                        for (answer, entry) in answers.iter().zip(entries) {
                            let is_new = matches!(
                                answer,
                                MergeOutcome::Created { stamp } if *stamp > closed
                            );
                            prop_assert!(
                                is_new || !matches!(answer, MergeOutcome::Created { .. }),
                                "{:?} of {:?}",
                                answer,
                                entry
                            );
                        }
                    }
                }
                CloseStep::Hint(n, ms) => {
                    let hint = IncomingRecord {
                        role: StoreRole::Hint,
                        ..incoming(n, 0, at(ms), RecordSource::Other)
                    };
                    if let Ok(answers) = appender.merge(vec![hint], world.wall_ms) {
                        let kept = |answer| {
                            !matches!(answer, MergeOutcome::Created { stamp } if stamp != at(ms))
                        };
                        prop_assert!(answers.into_iter().all(kept), "a hint keeps its stamp");
                    }
                }
                CloseStep::Append(n) => drop(appender.append(vec![record(n)], world.wall_ms)),
                // Skip records held only as hints: erasing one adds it to the set with its old
                // stamp.
                CloseStep::Erase(n)
                    if matches!(reader.get(&record(n).id()), Ok(IdLookup::Absent) | Err(_)) => {}
                CloseStep::Erase(n) => {
                    drop(appender.erase(record(n).id(), agent(0), Timestamp::from_ms(5).unwrap()))
                }
                // An index that lags behind the log cannot serve as the baseline for later checks.
                CloseStep::Close(_) if reader.state() != StoreState::Ready => {}
                CloseStep::Close(ms) => {
                    let reported = reader.close(at(ms));
                    prop_assert!(reported >= closed && reported <= reader.closed());
                    (closed, frozen) = (reported, below(&reader, reported));
                }
                CloseStep::Raise(ms) => drop(appender.raise_ceiling(at(ms), world.wall_ms)),
                CloseStep::Pass(ms) => world.wall_ms += ms,
                CloseStep::Tidy => {
                    drop(appender.roll(CompactionScope::AllGarbage));
                    drop(appender.maintenance().compact());
                }
                CloseStep::Restart => {
                    drop(appender.seal());
                    drop(reader);
                    world.disk.crash(DiskCrash::KeepAll); // clears any pending fault
                    (appender, reader, _) = world.open();
                }
                CloseStep::Fail(call) => world.disk.fail_at(call, DiskFault::Once),
                CloseStep::Crash(crash) => {
                    drop((appender, reader));
                    world.disk.crash(crash);
                    (appender, reader, _) = world.open();
                }
            }
            prop_assert!(reader.closed() >= closed);
            if reader.state() == StoreState::Ready {
                prop_assert_eq!(below(&reader, closed), frozen.clone());
            }
        }
    }
}

const OWNER: RecordSource = RecordSource::Owner { settled: None };

/// Two stores that own the same partitions.
struct StorePair {
    worlds: [TestStore; 2],
    stores: [Option<(StoreWriter, StoreReader)>; 2],
    /// The closed times at which both stores had equal sets, each with that set.
    stable: Vec<(Stamp, ClosedElements)>,
}

impl StorePair {
    fn new() -> Self {
        let worlds = [TestStore::new(), TestStore::new()];
        let stores = [0, 1].map(|side: usize| worlds.get(side).map(open));
        Self {
            worlds,
            stores,
            stable: Vec::new(),
        }
    }

    fn store(&mut self, side: usize) -> &mut (StoreWriter, StoreReader) {
        self.stores[side].as_mut().unwrap()
    }

    fn merge(&mut self, side: usize, entries: Vec<IncomingRecord>) {
        let wall_ms = self.worlds[side].wall_ms;
        self.store(side).0.merge(entries, wall_ms).unwrap();
    }

    fn crash(&mut self, side: usize, crash: DiskCrash) {
        self.stores[side] = None;
        self.worlds[side].disk.crash(crash);
        self.stores[side] = Some(open(&self.worlds[side]));
    }

    /// Merges into store `side` up to `limit` records that differ in the other store, as coming
    /// from `source`.
    fn take(&mut self, side: usize, limit: usize, source: RecordSource) {
        let own: BTreeSet<_> = below(&self.store(side).1, Stamp::MAX).into_iter().collect();
        let reader = self.store(1 - side).1.clone();
        let differ = below(&reader, Stamp::MAX)
            .into_iter()
            .filter(|element| !own.contains(element))
            .take(limit);
        let incoming = differ.map(|((_, id), (stamp, _))| {
            let IdLookup::Found(found) = reader.get(&id).unwrap() else {
                panic!("{id}")
            };
            let (body, signatures) = found.to_envelope().unwrap().into_parts();
            let record = (0..RECORDS).flat_map(|n| (0..VARIANTS).map(move |v| variant(n, v)));
            let is_it = |record: &Record| {
                record.id() == id && record.envelope().signatures() == signatures.as_slice()
            };
            drop(body);
            IncomingRecord {
                record: record.into_iter().find(is_it).unwrap(),
                archive: None,
                stamp,
                role: StoreRole::Owned,
                source,
            }
        });
        let incoming: Vec<_> = incoming.collect();
        self.merge(side, incoming);
    }

    /// Records the common closed time as stable, if both sets are equal up to it.
    fn compare(&mut self) {
        let closed = self
            .stores
            .iter()
            .flatten()
            .map(|(_, reader)| reader.closed())
            .min()
            .unwrap();
        let [one, other] = [0, 1].map(|side| below(&self.store(side).1.clone(), closed));
        if one == other {
            self.stable.push((closed, one));
        }
    }
}

fn open(world: &TestStore) -> (StoreWriter, StoreReader) {
    let (appender, reader, _) = world.open();
    (appender, reader)
}

#[derive(Clone, Debug)]
enum CloseMove {
    /// Delivers a record from a non-owner: number, variant, milliseconds, and bits that select the
    /// receiving stores.
    Bring(usize, usize, u64, u8),
    Close(usize, u64),
    Take(usize, usize),
    Pass(u64),
    Crash(usize, DiskCrash),
}

fn moves() -> impl Strategy<Value = Vec<CloseMove>> {
    let crash = prop_oneof![
        Just(DiskCrash::DropUnsynced),
        any::<u64>().prop_map(DiskCrash::Torn)
    ];
    let one = prop_oneof![
        8 => (0..12_usize, 0..VARIANTS, 0..6_000_u64, 1..4_u8)
            .prop_map(|(n, v, ms, to)| CloseMove::Bring(n, v, ms, to)),
        4 => (0..2_usize, 0..6_000_u64).prop_map(|(side, ms)| CloseMove::Close(side, ms)),
        6 => (0..2_usize, 1..20_usize).prop_map(|(side, limit)| CloseMove::Take(side, limit)),
        3 => (0..1_500_u64).prop_map(CloseMove::Pass),
        1 => (0..2_usize, crash).prop_map(|(side, crash)| CloseMove::Crash(side, crash)),
    ];
    prop::collection::vec(one, 1..60)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_closed_set_that_two_owners_share_never_changes_at_either(moves in moves()) {
        let mut pair = StorePair::new();
        for step in moves {
            match step {
                CloseMove::Bring(n, v, ms, to) => {
                    for side in (0..2).filter(|side| to >> side & 1 == 1) {
                        pair.merge(side, vec![incoming(n, v, at(ms), RecordSource::Other)]);
                    }
                }
                CloseMove::Close(side, ms) => drop(pair.store(side).1.close(at(ms))),
                CloseMove::Take(side, limit) => pair.take(side, limit, OWNER),
                CloseMove::Pass(ms) => pair.worlds.iter_mut().for_each(|world| world.wall_ms += ms),
                CloseMove::Crash(side, crash) => pair.crash(side, crash),
            }
            for (until, was) in pair.stable.clone() {
                for side in 0..2 {
                    prop_assert_eq!(
                        &below(&pair.store(side).1.clone(), until),
                        &was,
                        "owner {} at {}",
                        side,
                        until
                    );
                }
            }
            pair.compare();
        }
        pair.worlds
            .iter_mut()
            .for_each(|world| world.wall_ms += 20_000);
        for side in [0, 1, 0] {
            pair.take(side, usize::MAX, OWNER);
        }
        let [one, other] = [0, 1].map(|side| below(&pair.store(side).1.clone(), Stamp::MAX));
        prop_assert_eq!(one, other);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_follower_gets_all_that_its_owner_has_and_changes_no_closed_time(moves in moves()) {
        let mut pair = StorePair::new();
        let mut closed = Stamp::ZERO;
        let mut frozen = ClosedElements::new();
        let follow = |pair: &mut StorePair, side, limit| {
            let until = pair.store(0).1.closed();
            pair.take(
                side,
                limit,
                if side == 0 {
                    RecordSource::Other
                } else {
                    RecordSource::Followed { until }
                },
            );
        };
        for step in moves {
            match step {
                CloseMove::Bring(n, v, ms, to) => {
                    for side in (0..2).filter(|side| to >> side & 1 == 1) {
                        pair.merge(side, vec![incoming(n, v, at(ms), RecordSource::Other)]);
                    }
                }
                CloseMove::Close(side, ms) => drop(pair.store(side).1.close(at(ms))),
                CloseMove::Take(side, limit) => follow(&mut pair, side, limit),
                CloseMove::Pass(ms) => pair.worlds.iter_mut().for_each(|world| world.wall_ms += ms),
                CloseMove::Crash(side, crash) => pair.crash(side, crash),
            }
            let reader = pair.store(0).1.clone();
            prop_assert_eq!(&below(&reader, closed), &frozen);
            (closed, frozen) = (reader.closed(), below(&reader, reader.closed()));
        }
        pair.worlds
            .iter_mut()
            .for_each(|world| world.wall_ms += 20_000);
        for side in [0, 1, 0, 1] {
            follow(&mut pair, side, usize::MAX);
        }
        let [one, other] = [0, 1].map(|side| below(&pair.store(side).1.clone(), Stamp::MAX));
        prop_assert_eq!(one, other);
        pair.crash(1, DiskCrash::DropUnsynced);
        let [one, other] = [0, 1].map(|side| below(&pair.store(side).1.clone(), Stamp::MAX));
        prop_assert_eq!(one, other);
    }
}

/// Each reported closed time, with the elements at or below it when it was reported.
type ClosedTime = Vec<(Stamp, ClosedElements)>;

fn run_script(world: &TestStore, reported: &mut ClosedTime) -> Result<(), StoreError> {
    let (mut appender, reader, _) = world.try_open()?;
    for (round, number) in (0..8_u64).zip(0_usize..) {
        let wall_ms = world.wall_ms + 1_000 * round;
        let entry = |n: usize| {
            let ms = 1_000 * round + 400 - 300 * (n as u64 % 4).min(round);
            incoming(
                (number * 5 + n * 3) % RECORDS,
                n % VARIANTS,
                at(ms),
                RecordSource::Other,
            )
        };
        drop(appender.merge((0..6).map(entry).collect(), wall_ms));
        drop(appender.raise_ceiling(at(1_000 * round), wall_ms));
        let closed = reader.close(at(1_000 * round));
        if reader.state() == StoreState::Ready {
            reported.push((closed, below(&reader, closed)));
        }
    }
    appender.seal()
}

#[test]
fn a_reported_closed_time_and_its_set_survive_a_failure_at_any_call() {
    let calls = {
        let world = TestStore::new();
        let mut reported = ClosedTime::new();
        run_script(&world, &mut reported).unwrap();
        assert_eq!(reported.last().map(|(closed, _)| *closed), Some(at(7_000)));
        world.disk.calls()
    };
    for fault in [DiskFault::Once, DiskFault::ForEver] {
        for call in 1..=calls {
            for crash in [
                DiskCrash::DropUnsynced,
                DiskCrash::KeepAll,
                DiskCrash::Torn(call),
            ] {
                let world = TestStore::new();
                let mut reported = ClosedTime::new();
                world.disk.fail_at(call, fault);
                drop(run_script(&world, &mut reported));
                world.disk.crash(crash);
                let (_appender, reader, _) = world.open();
                for (closed, elements) in reported {
                    assert!(reader.closed() >= closed, "call {call}");
                    assert_eq!(
                        below(&reader, closed),
                        elements,
                        "call {call}, {fault:?}, closed {closed}"
                    );
                }
            }
        }
    }
}

#[test]
fn a_record_below_the_closed_time_is_stamped_anew_unless_from_an_owner() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    appender
        .merge(
            vec![incoming(0, 1, at(5), RecordSource::Other)],
            START_MS + 10,
        )
        .unwrap();
    let closed = reader.close(at(500));
    assert_eq!(closed, at(500), "the ceiling of the merge lies above it");
    let merge = |appender: &mut StoreWriter, n, v, ms, source| {
        appender
            .merge(vec![incoming(n, v, at(ms), source)], START_MS + 600)
            .unwrap()
            .remove(0)
    };
    // A retry, with smaller signatures and a smaller stamp: nothing changes.
    assert_eq!(
        merge(&mut appender, 0, 0, 1, RecordSource::Other),
        MergeOutcome::Exists { stamp: at(5) }
    );
    let known = below(&reader, closed);
    let late = merge(&mut appender, 1, 0, 500, RecordSource::Other);
    assert!(
        matches!(late, MergeOutcome::Created { stamp } if stamp > closed),
        "{late:?}"
    );
    assert_eq!(
        merge(&mut appender, 2, 0, 501, RecordSource::Other),
        MergeOutcome::Created { stamp: at(501) }
    );
    assert_eq!(below(&reader, closed), known);
    // The record now comes from another owner, so its smaller stamp wins.
    assert_eq!(
        merge(
            &mut appender,
            1,
            0,
            400,
            RecordSource::Owner { settled: None }
        ),
        MergeOutcome::Exists { stamp: at(400) }
    );
    // A followed node's copy is adopted unchanged, although its stamp is greater.
    assert_eq!(
        merge(
            &mut appender,
            1,
            2,
            450,
            RecordSource::Followed { until: at(450) }
        ),
        MergeOutcome::Exists { stamp: at(450) }
    );
    let IdLookup::Found(found) = reader.get(&record(1).id()).unwrap() else {
        panic!("it is there")
    };
    assert_eq!(found.signatures(), variant(1, 2).envelope().signatures());
    assert_eq!(
        reader
            .shared
            .check_all(&mut |_| {})
            .map_err(|error| error.to_string()),
        Ok(())
    );
    drop((appender, reader));
    let (_appender, reader, _) = world.open();
    let IdLookup::Found(again) = reader.get(&record(1).id()).unwrap() else {
        panic!("it is there")
    };
    assert_eq!(
        (again.stamp(), again.signatures()),
        (at(450), found.signatures())
    );
}

#[test]
fn closing_costs_no_write_and_goes_as_far_as_the_ceiling() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    assert_eq!(reader.close(at(0)), Stamp::ZERO, "nothing is reserved yet");
    appender.reserve(START_MS).unwrap();
    let syncs = world.disk.syncs();
    let ceiling = appender.clock().ceiling();
    assert_eq!(reader.close(at(60_000)), ceiling);
    assert_eq!(reader.close(at(0)), ceiling, "it only rises");
    assert_eq!(world.disk.syncs(), syncs);
    appender
        .raise_ceiling(at(60_000), START_MS + 59_999)
        .unwrap();
    assert_eq!(
        (reader.close(at(60_000)), world.disk.syncs()),
        (ceiling, syncs),
        "not ahead of the wall clock"
    );
    appender
        .raise_ceiling(at(60_000), START_MS + 60_000)
        .unwrap();
    assert_eq!(
        (reader.close(at(60_000)), world.disk.syncs()),
        (at(60_000), syncs + 1)
    );
}

/// An in-memory index that triggers `close` in the middle of a write, and checks that the call
/// waits.
#[derive(Debug)]
struct HalfwayIndex {
    inner: Box<dyn Index>,
    begin: mpsc::Sender<()>,
    /// Receives a message when `close` returns.
    closed: Mutex<mpsc::Receiver<()>>,
}

impl Index for HalfwayIndex {
    fn apply(&self, batch: IndexBatch) -> Result<(), IndexError> {
        if self.begin.send(()).is_ok() {
            // A close that did not wait for the merge would be done by then.
            let closed = self
                .closed
                .lock()
                .unwrap()
                .recv_timeout(Duration::from_millis(200));
            assert!(
                closed.is_err(),
                "a time was closed while a merge was under way"
            );
        }
        self.inner.apply(batch)
    }

    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, IndexError> {
        self.inner.get(key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: &[u8],
        visit: &mut EntryVisitor<'_>,
    ) -> Result<(), IndexError> {
        self.inner.scan(prefix, from, visit)
    }

    fn flush(&self) -> Result<(), IndexError> {
        self.inner.flush()
    }
}

#[test]
fn closing_waits_for_a_running_merge_so_the_reported_sum_includes_it() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    appender.append(vec![record(0)], world.wall_ms).unwrap();
    let until = at(500);
    let late = record(1);
    let (begin, begun) = mpsc::channel();
    let (done, closed) = mpsc::channel();
    let inner = copy_of_index(&reader);
    reader.shared.put(Box::new(HalfwayIndex {
        inner,
        begin,
        closed: Mutex::new(closed),
    }));
    let root_at_close = std::thread::scope(|threads| {
        let closing = threads.spawn(|| {
            begun.recv().unwrap();
            drop(begun);
            assert_eq!(reader.close(until), until);
            done.send(()).ok(); // it is awaited only while the merge is under way
            reader.root(late.home(), until).unwrap()
        });
        let source = RecordSource::Owner { settled: None };
        let entry = IncomingRecord {
            record: late.clone(),
            archive: None,
            stamp: at(100),
            role: StoreRole::Owned,
            source,
        };
        appender.merge(vec![entry], world.wall_ms).unwrap();
        closing.join().unwrap()
    });
    assert_eq!(root_at_close, reader.root(late.home(), until).unwrap());
}
