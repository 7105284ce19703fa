//! Stamps strictly increase, whoever requests them, even across crashes.

use super::super::{AppendOutcome, IncomingRecord, RecordSource, StampError, Stamper};
use super::records::variant;
use super::world::{RECORDS, START_MS, TestStore, record};
use crate::disk::{DiskCrash, DiskFault};
use model::clock::CEILING_RESERVE_MS;
use model::{Stamp, StoreRole};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::thread;

#[derive(Clone, Debug)]
enum StampingEvent {
    Wall(i64),
    /// Request a stamp from the `Stamper`.
    Stamp,
    /// Append a record, which the writer stamps.
    Append(usize),
    /// Merge a record from a node whose clock has this offset.
    Merge(usize, i64),
    Reserve,
    KeepTime,
    Ask,
    Fail(u64, DiskFault),
    Crash(DiskCrash),
}

fn event() -> impl Strategy<Value = StampingEvent> {
    let fault = prop_oneof![Just(DiskFault::Once), Just(DiskFault::ForEver)];
    let crash = prop_oneof![
        Just(DiskCrash::KeepAll),
        Just(DiskCrash::DropUnsynced),
        any::<u64>().prop_map(DiskCrash::Torn),
    ];
    prop_oneof![
        3 => (-500_i64..1_500).prop_map(StampingEvent::Wall),
        1 => Just(StampingEvent::Wall(70_000)),
        8 => Just(StampingEvent::Stamp),
        4 => (0..RECORDS).prop_map(StampingEvent::Append),
        4 => (0..RECORDS, -5_000_i64..12_000)
            .prop_map(|(n, ahead_ms)| StampingEvent::Merge(n, ahead_ms)),
        3 => Just(StampingEvent::Reserve),
        1 => Just(StampingEvent::KeepTime),
        3 => Just(StampingEvent::Ask),
        1 => (1..12_u64, fault).prop_map(|(call, fault)| StampingEvent::Fail(call, fault)),
        2 => crash.prop_map(StampingEvent::Crash),
    ]
}

proptest! {
    #[test]
    fn stamps_only_rise_and_lie_above_every_moment_whatever_fails(
        events in prop::collection::vec(event(), 1..80),
    ) {
        let mut world = TestStore::new();
        let (mut appender, mut reader, _) = world.open();
        let mut stamper = appender.stamper();
        let mut given = Stamp::ZERO;
        let mut moment = Stamp::ZERO;
        for event in events {
            match event {
                StampingEvent::Wall(step) => {
                    world.wall_ms = world.wall_ms.saturating_add_signed(step)
                }
                StampingEvent::Stamp => match stamper.stamp(world.wall_ms) {
                    Ok(stamp) => {
                        prop_assert!(
                            stamp > given && stamp > moment && stamp.ms() >= world.wall_ms,
                            "{} after {}",
                            stamp,
                            given
                        );
                        given = stamp;
                    }
                    Err(StampError::NeedsCeiling) => prop_assert!(stamper.is_low(world.wall_ms)),
                    Err(error) => panic!("{error}"),
                },
                // A stamp of an append that failed may be durable, so it counts too; the caller
                // never learns it.
                StampingEvent::Append(n) => {
                    if let Ok(answers) = appender.append(vec![record(n)], world.wall_ms)
                        && let [AppendOutcome::Created { stamp }] = answers[..]
                    {
                        prop_assert!(
                            stamp > given && stamp > moment,
                            "{} after {} and {}",
                            stamp,
                            given,
                            moment
                        );
                        given = stamp;
                    }
                }
                StampingEvent::Merge(n, ahead_ms) => {
                    let stamp =
                        Stamp::new(world.wall_ms.saturating_add_signed(ahead_ms), 7).unwrap();
                    let incoming = IncomingRecord {
                        record: variant(n, 1),
                        archive: None,
                        stamp,
                        role: StoreRole::Owned,
                        source: RecordSource::Owner { settled: None },
                    };
                    drop(appender.merge(vec![incoming], world.wall_ms));
                }
                StampingEvent::Reserve => {
                    if appender.reserve(world.wall_ms).is_ok() {
                        let stamp = stamper.stamp(world.wall_ms);
                        prop_assert!(
                            stamp.is_ok_and(|stamp| stamp > given),
                            "{:?} after {}",
                            stamp,
                            given
                        );
                        given = stamp.unwrap();
                    }
                }
                StampingEvent::KeepTime => drop(appender.keep_time(world.wall_ms)),
                StampingEvent::Ask => {
                    let now = reader.now(world.wall_ms);
                    prop_assert!(now >= moment);
                    moment = now;
                }
                StampingEvent::Fail(call, fault) => world.disk.fail_at(call, fault),
                StampingEvent::Crash(crash) => {
                    drop((appender, reader));
                    world.disk.crash(crash);
                    (appender, reader, _) = world.open();
                    stamper = appender.stamper();
                }
            }
        }
    }
}

#[test]
fn many_stampers_beside_the_appender_give_every_stamp_once() {
    const EACH: usize = 2_000;
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    appender.reserve(START_MS).unwrap();
    let give = |stamper: Stamper| -> Vec<Stamp> {
        let given = (0..EACH).map(|n| stamper.stamp(START_MS + n as u64 / 10).unwrap());
        let given: Vec<Stamp> = given.collect();
        assert!(given.is_sorted_by(|a, b| a < b));
        given
    };
    let mut all: Vec<Stamp> = thread::scope(|scope| {
        let stampers: Vec<_> = (0..4)
            .map(|_| {
                let stamper = appender.stamper();
                scope.spawn(move || give(stamper))
            })
            .collect();
        let mut appended = Vec::new();
        for n in 0..RECORDS {
            match appender
                .append(vec![record(n)], START_MS + n as u64)
                .unwrap()[..]
            {
                [AppendOutcome::Created { stamp }] => appended.push(stamp),
                ref other => panic!("{other:?}"),
            }
            reader.now(START_MS + n as u64);
        }
        stampers
            .into_iter()
            .flat_map(|stamper| stamper.join().unwrap())
            .chain(appended)
            .collect()
    });
    let count = all.len();
    assert_eq!(
        (count, BTreeSet::from_iter(all.drain(..)).len()),
        (4 * EACH + RECORDS, count)
    );
}

#[test]
fn a_ceiling_reserved_in_time_blocks_no_stamper_and_costs_two_syncs_a_second() {
    let world = TestStore::new();
    let (mut appender, _, _) = world.open();
    let stamper = appender.stamper();
    assert_eq!(stamper.stamp(START_MS), Err(StampError::NeedsCeiling));
    appender.reserve(START_MS).unwrap();
    let syncs = world.disk.syncs();
    for ms in 0..10 * CEILING_RESERVE_MS {
        stamper.stamp(START_MS + ms).unwrap();
        if stamper.is_low(START_MS + ms) {
            appender.reserve(START_MS + ms).unwrap();
        }
    }
    let syncs = world.disk.syncs() - syncs;
    assert!((15..=25).contains(&syncs), "{syncs}");
}

#[test]
fn a_merge_brings_the_ceiling_that_the_next_stamp_needs() {
    let world = TestStore::new();
    let (mut appender, _, _) = world.open();
    let ahead = Stamp::new(START_MS + world.settings.clock_offset_ms_max, 9).unwrap();
    let incoming = IncomingRecord {
        record: record(0),
        archive: None,
        stamp: ahead,
        role: StoreRole::Hint,
        source: RecordSource::Other,
    };
    let syncs = world.disk.syncs();
    appender.merge(vec![incoming], START_MS).unwrap();
    assert_eq!(world.disk.syncs(), syncs + 1);
    assert!(appender.stamper().stamp(START_MS).unwrap() > ahead);
}
