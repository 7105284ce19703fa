//! A reader that starts with all records of a store and follows the tail knows every record, or is
//! told that it missed some.

use super::super::CompactionScope;
use super::super::{EraseError, StoreChange, StoreReader, StoreTail, TailError};
use super::merges::{MergeEntry, drop_home, entry, incoming};
use super::world::{ExpectedStore, RECORDS, TestStore, agent, record};
use model::{Home, RecordId, Stamp, Timestamp};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A consumer that mirrors a store by following its tail.
struct TailFollower {
    log_tail: StoreTail,
    known: BTreeMap<RecordId, (Home, Stamp)>,
}

impl TailFollower {
    fn begin(reader: &StoreReader) -> Self {
        Self {
            log_tail: reader.log_tail().unwrap(),
            known: held(reader),
        }
    }

    /// Reads all pending changes, and resynchronises if some were lost.
    fn read_on(&mut self, reader: &StoreReader) {
        while self.read_one(reader) {}
    }

    /// Reads one batch of changes, or resynchronises. Returns whether more may follow.
    fn read_one(&mut self, reader: &StoreReader) -> bool {
        match self
            .log_tail
            .end()
            .and_then(|end| self.log_tail.next(end, &|_| true))
        {
            Ok(Some(log_tail)) => log_tail.into_iter().for_each(|change| match change {
                StoreChange::Record(record) => drop(
                    self.known
                        .insert(record.id(), (record.home(), record.stamp())),
                ),
                StoreChange::Erased(erasure) => drop(self.known.remove(&erasure.id)),
            }),
            Ok(None) => return false,
            Err(TailError::Lost) => *self = Self::begin(reader),
            Err(error) => panic!("{error}"),
        }
        true
    }
}

/// The unerased records of a store, according to its partitions' sets.
fn held(reader: &StoreReader) -> BTreeMap<RecordId, (Home, Stamp)> {
    let homes = (0..Home::COUNT).filter_map(Home::from_number);
    let elements = homes.flat_map(|home| {
        let elements = reader.elements(home, None, Stamp::MAX, usize::MAX).unwrap();
        elements
            .into_iter()
            .filter(|element| !element.erased)
            .map(move |element| (element.id, (home, element.stamp)))
    });
    elements.collect()
}

#[derive(Clone, Debug)]
enum TailStep {
    Append(usize),
    Merge(Vec<MergeEntry>),
    DropHome(usize),
    Erase(usize),
    Maintain,
    Compact,
    Roll,
    ReadOn,
    /// Reads one batch, stopping within a segment that may be compacted before the next read.
    ReadOne,
    /// Starts a new follower.
    Begin,
}

fn step() -> impl Strategy<Value = TailStep> {
    prop_oneof![
        4 => (0..RECORDS).prop_map(TailStep::Append),
        6 => prop::collection::vec(entry(), 1..8).prop_map(TailStep::Merge),
        1 => (0..RECORDS).prop_map(TailStep::DropHome),
        1 => (0..RECORDS).prop_map(TailStep::Erase),
        3 => Just(TailStep::Maintain),
        2 => Just(TailStep::Compact),
        1 => Just(TailStep::Roll),
        2 => Just(TailStep::ReadOn),
        4 => Just(TailStep::ReadOne),
        1 => Just(TailStep::Begin),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn a_reader_of_the_tail_knows_every_record_of_the_store(
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let mut world = TestStore::new();
        let (mut appender, reader, _) = world.open();
        let mut follower = TailFollower::begin(&reader);
        let mut expected = ExpectedStore::default();
        for step in steps {
            world.wall_ms += 7;
            match step {
                TailStep::Append(n) => {
                    drop(appender.append(vec![record(n)], world.wall_ms).unwrap())
                }
                TailStep::Merge(entries) => {
                    drop(appender.merge(incoming(&entries), world.wall_ms).unwrap())
                }
                TailStep::DropHome(n) => drop_home(&mut appender, &reader, n, &mut expected),
                TailStep::Erase(n) => {
                    match appender.erase(record(n).id(), agent(0), Timestamp::from_ms(5).unwrap()) {
                        Ok(_) | Err(EraseError::NotFound) => {}
                        Err(error) => panic!("{error}"),
                    }
                }
                TailStep::Maintain => drop(appender.maintenance().step().unwrap()),
                TailStep::Compact => drop(appender.maintenance().compact().unwrap()),
                TailStep::Roll => appender.roll(CompactionScope::AllGarbage).unwrap(),
                TailStep::ReadOn => follower.read_on(&reader),
                TailStep::ReadOne => {
                    follower.read_one(&reader);
                }
                TailStep::Begin => follower = TailFollower::begin(&reader),
            }
        }
        follower.read_on(&reader);
        let dropped = |home: &Home| follower.log_tail.vouch(&|other| other == *home).is_err();
        let held = held(&reader);
        for (id, place) in &held {
            prop_assert!(
                follower.known.get(id) == Some(place) || dropped(&place.0),
                "{id} at {place:?}"
            );
        }
        for (id, (home, _)) in &follower.known {
            prop_assert!(
                held.contains_key(id) || dropped(home),
                "{id} is gone, and the tail did not report it"
            );
        }
    }
}

#[test]
fn records_of_an_unwanted_home_are_not_read() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    let mut log_tail = reader.log_tail().unwrap();
    let records: Vec<_> = (0..RECORDS).map(record).collect();
    let home = records[0].home();
    let wanted = records
        .iter()
        .filter(|record| record.home() == home)
        .map(model::Record::id)
        .collect::<Vec<_>>();
    appender.append(records, world.wall_ms).unwrap();
    let mut found = Vec::new();
    while let Some(some) = log_tail
        .next(log_tail.end().unwrap(), &|other| other == home)
        .unwrap()
    {
        found.extend(some.into_iter().map(|change| match change {
            StoreChange::Record(record) => record.id(),
            StoreChange::Erased(erasure) => panic!("{erasure:?}"),
        }));
    }
    assert_eq!(found, wanted);
}
