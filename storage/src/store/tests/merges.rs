//! Merged records and hints: every order of arrival ends in the same sets, and no acknowledged
//! record is lost.

use super::super::CompactionScope;
use super::super::{
    EraseError, IdLookup, IncomingRecord, MergeOutcome, RecordSource, StoreError, StoreReader,
    StoreWriter,
};
use super::crashes::{every_call_fails, go_on};
use super::expected::check_sets;
use super::records::{RECORDS, VARIANTS, variant};
use super::world::{ExpectedStore, START_MS, TestStore, agent, record, settle};
use crate::disk::{DiskCrash, DiskFault};
use crate::index::IndexEngine;
use crate::stored::RecordArchive;
use model::{Home, Stamp, StoreRole, Timestamp};
use proptest::prelude::*;

/// Number, variant, stamp and role of a record that comes in.
pub(super) type MergeEntry = (usize, usize, Stamp, StoreRole);

fn at(ms: u64) -> Stamp {
    Stamp::new(START_MS + ms, 0).unwrap()
}

pub(super) fn incoming(entries: &[MergeEntry]) -> Vec<IncomingRecord> {
    let one = |(n, v, stamp, role): &MergeEntry| IncomingRecord {
        record: variant(*n, *v),
        archive: None,
        stamp: *stamp,
        role: *role,
        source: RecordSource::Owner { settled: None },
    };
    entries.iter().map(one).collect()
}

pub(super) fn entry() -> impl Strategy<Value = MergeEntry> {
    let role = prop_oneof![2 => Just(StoreRole::Owned), 1 => Just(StoreRole::Hint)];
    // Some records arrive hours late.
    let back = prop_oneof![6 => Just(0), 1 => 0..12_000_000_u64];
    (0..RECORDS, 0..VARIANTS, 0..5_000_u64, back, 0..3_u16, role).prop_map(
        |(n, v, ms, back, counter, role)| {
            (
                n,
                v,
                Stamp::new(START_MS - 3_000 + ms - back, counter).unwrap(),
                role,
            )
        },
    )
}

#[derive(Clone, Debug)]
enum MergeStep {
    Append(usize, usize),
    Merge(Vec<MergeEntry>),
    Discharge(Vec<usize>),
    DropHome(usize),
    Maintain,
    Erase(usize),
    Compact,
    Roll,
    Reload,
    Restart,
    Crash(DiskCrash),
}

fn step() -> impl Strategy<Value = MergeStep> {
    prop_oneof![
        3 => (0..RECORDS, 1..4_usize).prop_map(|(first, count)| MergeStep::Append(first, count)),
        8 => prop::collection::vec(entry(), 1..8).prop_map(MergeStep::Merge),
        3 => prop::collection::vec(0..RECORDS, 1..8).prop_map(MergeStep::Discharge),
        2 => (0..RECORDS).prop_map(MergeStep::DropHome),
        4 => Just(MergeStep::Maintain),
        1 => (0..RECORDS).prop_map(MergeStep::Erase),
        2 => Just(MergeStep::Compact),
        1 => Just(MergeStep::Roll),
        2 => Just(MergeStep::Reload),
        1 => Just(MergeStep::Restart),
        1 => prop_oneof![
            Just(DiskCrash::KeepAll),
            Just(DiskCrash::DropUnsynced),
            any::<u64>().prop_map(DiskCrash::Torn)
        ].prop_map(MergeStep::Crash),
    ]
}

fn cases() -> u32 {
    std::env::var("STORE_CASES")
        .ok()
        .and_then(|cases| cases.parse().ok())
        .unwrap_or(24)
}

fn merge(
    appender: &mut StoreWriter,
    entries: &[MergeEntry],
    wall_ms: u64,
    expected: &mut ExpectedStore,
) {
    let answers = appender.merge(incoming(entries), wall_ms).unwrap();
    expected.note_merge(entries, &answers);
}

fn discharge(appender: &mut StoreWriter, numbers: &[usize], expected: &mut ExpectedStore) {
    let places = numbers
        .iter()
        .map(|n| (record(*n).home(), record(*n).id()))
        .collect();
    let before = expected.hints.len();
    let discharged = appender.discharge(places).unwrap();
    expected.hints.retain(|n, _| !numbers.contains(n));
    assert_eq!(discharged, (before - expected.hints.len()) as u64);
}

/// Drops the partition of record `n`. Expects a refusal for the global partition.
pub(super) fn drop_home(
    appender: &mut StoreWriter,
    reader: &StoreReader,
    n: usize,
    expected: &mut ExpectedStore,
) {
    let home = record(n).home();
    let held = reader.root(home, Stamp::MAX).unwrap();
    assert_eq!(
        appender.drop_home(home, 7, held).unwrap(),
        home != Home::GLOBAL
    );
    if home != Home::GLOBAL {
        expected.drop_home(home);
    }
}

fn erase(appender: &mut StoreWriter, n: usize, expected: &mut ExpectedStore) {
    let known = expected.kept.contains_key(&n)
        || expected.hints.contains_key(&n)
        || expected.erased.contains(&n);
    match appender.erase(record(n).id(), agent(0), Timestamp::from_ms(5).unwrap()) {
        // Unknown, or a delivered hint whose body is still in the log.
        Ok(_) => expected.erase(n),
        Err(EraseError::NotFound) => assert!(!known, "{n} is known"),
        Err(error) => panic!("{n}: {error}"),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(cases()))]

    #[test]
    fn the_store_matches_its_model_after_merges_hints_drops_and_erasures(
        steps in prop::collection::vec(step(), 1..40),
    ) {
        let mut world = TestStore::new();
        let mut expected = ExpectedStore::default();
        let (mut appender, mut reader, _) = world.open();
        for step in steps {
            world.wall_ms += 7;
            match step {
                MergeStep::Append(first, count) => {
                    let numbers: Vec<usize> = (first..RECORDS.min(first + count)).collect();
                    let answers = appender
                        .append(numbers.iter().map(|n| record(*n)).collect(), world.wall_ms)
                        .unwrap();
                    expected.note(&numbers, &answers);
                }
                MergeStep::Merge(entries) => {
                    merge(&mut appender, &entries, world.wall_ms, &mut expected)
                }
                MergeStep::Discharge(numbers) => discharge(&mut appender, &numbers, &mut expected),
                MergeStep::DropHome(n) => drop_home(&mut appender, &reader, n, &mut expected),
                MergeStep::Maintain => drop(appender.maintenance().step().unwrap()),
                MergeStep::Erase(n) => erase(&mut appender, n, &mut expected),
                MergeStep::Compact => drop(appender.maintenance().compact().unwrap()),
                MergeStep::Roll => appender.roll(CompactionScope::AllGarbage).unwrap(),
                // Reload the sums as if starting with an existing index. A real restart always
                // rebuilds the in-memory engine.
                MergeStep::Reload => {
                    reader
                        .shared
                        .with_index(|index| Ok(reader.shared.load_sums(index, Stamp::ZERO)?))
                        .unwrap();
                }
                MergeStep::Restart => {
                    appender.seal().unwrap();
                    drop(reader);
                    (appender, reader, _) = world.open();
                    expected.closed = reader.closed();
                }
                MergeStep::Crash(crash) => {
                    drop((appender, reader));
                    world.disk.crash(crash);
                    (appender, reader, _) = world.open();
                    expected.closed = reader.closed();
                }
            }
            expected.check(&reader);
            prop_assert_eq!(
                reader
                    .shared
                    .check_all(&mut |_| {})
                    .map_err(|error| error.to_string()),
                Ok(())
            );
        }
        settle(&mut appender.maintenance());
        expected.check(&reader);
        let homes = expected
            .elements(&reader)
            .into_iter()
            .map(|(home, _)| home)
            .collect();
        prop_assert!(reader.sketch(&homes, Stamp::MAX).unwrap().is_some());
    }

    #[test]
    fn the_order_in_which_records_come_does_not_matter(
        (one, other) in prop::collection::vec(entry(), 1..60)
            .prop_flat_map(|entries| (Just(entries.clone()), Just(entries).prop_shuffle())),
        chunks in (1..9_usize, 1..9_usize),
    ) {
        let merged = |entries: &[MergeEntry], chunk: usize| {
            let world = TestStore::new();
            let (mut appender, reader, _) = world.open();
            let mut expected = ExpectedStore::default();
            entries
                .chunks(chunk)
                .for_each(|chunk| merge(&mut appender, chunk, world.wall_ms, &mut expected));
            expected.check(&reader);
            (reader, expected)
        };
        let (one, expected) = merged(&one, chunks.0);
        let (other, same) = merged(&other, chunks.1);
        prop_assert_eq!(&expected, &same);
        check_sets(&other, &expected.elements(&one));
        prop_assert_eq!(one.homes().unwrap(), other.homes().unwrap());
    }
}

/// Failed calls are skipped, acknowledged ones are recorded; a discharge or an erasure that failed
/// may have happened.
fn run_script(world: &TestStore, acknowledged: &mut ExpectedStore) -> Result<(), StoreError> {
    let (mut appender, _, _) = world.try_open()?;
    let mut maintenance = appender.maintenance();
    for round in 0..8 {
        let entry = |n: usize| {
            let role = if n.is_multiple_of(3) {
                StoreRole::Owned
            } else {
                StoreRole::Hint
            };
            (
                (round * 5 + n) % RECORDS,
                (round + n) % VARIANTS,
                at(40 - n as u64),
                role,
            )
        };
        let entries: Vec<MergeEntry> = (0..9).map(entry).collect();
        if let Ok(answers) = appender.merge(incoming(&entries), world.wall_ms) {
            acknowledged.note_merge(&entries, &answers);
        }
        let delivered: Vec<usize> = (round * 5..round * 5 + 4).collect();
        let places = delivered
            .iter()
            .map(|n| (record(*n).home(), record(*n).id()))
            .collect();
        acknowledged.hints.retain(|n, _| !delivered.contains(n));
        drop(appender.discharge(places));
        if appender
            .erase(
                record(round * 4).id(),
                agent(0),
                Timestamp::from_ms(5).unwrap(),
            )
            .is_ok()
        {
            acknowledged.erase(round * 4);
        }
        drop(appender.reserve(world.wall_ms + 700 * round as u64));
        go_on(&mut maintenance);
    }
    appender.seal()
}

#[test]
fn a_disk_that_fails_once_at_any_call_loses_nothing_merged_or_hinted() {
    every_call_fails(run_script, DiskFault::Once, |_| DiskCrash::DropUnsynced);
}

#[test]
fn a_disk_that_fails_for_ever_from_any_call_on_loses_nothing_merged_or_hinted() {
    every_call_fails(run_script, DiskFault::ForEver, DiskCrash::Torn);
}

#[test]
fn a_disk_that_returns_a_wrong_bit_at_any_read_loses_nothing_merged_or_hinted() {
    every_call_fails(run_script, DiskFault::FlipRead, |_| DiskCrash::KeepAll);
}

#[test]
fn a_stamp_too_far_ahead_is_not_adopted() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    let last = appender.clock().last();
    let ahead = at(world.settings.clock_offset_ms_max + 1);
    for role in [StoreRole::Owned, StoreRole::Hint] {
        let answers = appender
            .merge(incoming(&[(0, 0, ahead, role)]), world.wall_ms)
            .unwrap();
        assert_eq!(
            (answers, appender.clock().last()),
            (vec![MergeOutcome::Ahead], last)
        );
    }
    ExpectedStore::default().check(&reader);
    let just_so = at(world.settings.clock_offset_ms_max);
    let answers = appender
        .merge(
            incoming(&[(0, 0, just_so, StoreRole::Owned)]),
            world.wall_ms,
        )
        .unwrap();
    assert_eq!(answers, [MergeOutcome::Created { stamp: just_so }]);
    let appended = appender.append(vec![record(1)], world.wall_ms).unwrap();
    assert!(
        matches!(appended[..], [super::super::AppendOutcome::Created { stamp }] if stamp > just_so),
        "{appended:?}"
    );
}

#[test]
fn a_known_record_costs_no_sync_and_a_lower_stamp_only_a_small_frame() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    let entries: Vec<MergeEntry> = (0..20)
        .map(|n| (n, 0, at(n as u64), StoreRole::Owned))
        .collect();
    appender
        .merge(incoming(&entries), world.wall_ms + 100)
        .unwrap();
    let end = reader.applied();
    let syncs = world.disk.syncs();
    appender
        .merge(incoming(&entries), world.wall_ms + 100)
        .unwrap();
    assert_eq!((reader.applied(), world.disk.syncs()), (end, syncs));
    let answers = appender
        .merge(
            incoming(&[(19, 0, at(3), StoreRole::Owned)]),
            world.wall_ms + 100,
        )
        .unwrap();
    assert_eq!(answers, [MergeOutcome::Exists { stamp: at(3) }]);
    assert_eq!(world.disk.syncs(), syncs + 1);
    assert!(
        reader.applied().at - end.at < 100,
        "{end} {}",
        reader.applied()
    );
}

/// Whether the log's files still contain variant `v` of record `n`.
fn held(world: &TestStore, n: usize, v: usize) -> bool {
    super::erasure::log_holds(&world.disk, &variant(n, v).envelope().signatures()[0].0)
}

fn compact_all(appender: &mut StoreWriter) {
    while appender.maintenance().compact().unwrap().is_some() {}
}

#[test]
fn delivered_hints_leave_the_log_and_others_do_not() {
    for engine in IndexEngine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let world = TestStore::on(*engine, dir.path());
        let (mut appender, reader, _) = world.open();
        let mut expected = ExpectedStore::default();
        let entries: Vec<MergeEntry> = (0..40)
            .map(|n| (n, 0, at(n as u64), StoreRole::Hint))
            .collect();
        entries
            .chunks(4)
            .for_each(|chunk| merge(&mut appender, chunk, world.wall_ms, &mut expected));
        let delivered: Vec<usize> = (0..40).filter(|n| n % 8 != 0).collect();
        discharge(&mut appender, &delivered, &mut expected);
        expected.check(&reader);
        appender.roll(CompactionScope::AllGarbage).unwrap();
        compact_all(&mut appender);
        expected.check(&reader);
        for n in 0..40 {
            assert_eq!(
                held(&world, n, 0),
                expected.hints.contains_key(&n),
                "{engine}: {n}"
            );
        }
        let left = |prefix: Vec<u8>| {
            let mut keys = 0;
            let mut count = |_: &[u8], _: &[u8]| {
                keys += 1;
                std::ops::ControlFlow::Continue(())
            };
            reader
                .shared
                .with_index(|index| Ok(index.scan(&prefix, &[], &mut count)?))
                .unwrap();
            keys
        };
        assert_eq!(
            left(super::super::entries::summary::all_superseded()),
            0,
            "{engine}: nothing is remembered of what is gone"
        );
        appender.seal().unwrap();
        drop(reader);
        for engine in [*engine, IndexEngine::Memory] {
            let (_appender, reader, _) = TestStore {
                engine,
                ..world.clone()
            }
            .open();
            expected.check(&reader);
            assert!(reader.verify(&mut |_| {}).unwrap().is_sound());
        }
    }
}

#[test]
fn an_erasure_reaches_every_body_that_was_ever_kept_for_others() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    let mut expected = ExpectedStore::default();
    // Hint 0 is delivered, 1 is not, 2 is superseded, and 3 is also an owned
    // record.
    let first = [(0, 0), (1, 0), (2, 0), (3, 0)];
    let second = [(2, 1), (2, 2), (3, 1)];
    let entry = |(n, v): (usize, usize)| (n, v, at(1), StoreRole::Hint);
    merge(
        &mut appender,
        &first.map(entry),
        world.wall_ms,
        &mut expected,
    );
    merge(
        &mut appender,
        &[(3, 2, at(1), StoreRole::Owned)],
        world.wall_ms,
        &mut expected,
    );
    discharge(&mut appender, &[0], &mut expected);
    for n in 20..40 {
        merge(
            &mut appender,
            &[(n, 0, at(2), StoreRole::Owned)],
            world.wall_ms,
            &mut expected,
        );
    }
    second
        .into_iter()
        .for_each(|place| merge(&mut appender, &[entry(place)], world.wall_ms, &mut expected));
    expected.check(&reader);
    for n in 0..4 {
        erase(&mut appender, n, &mut expected);
        expected.check(&reader);
    }
    compact_all(&mut appender);
    expected.check(&reader);
    for (n, v) in (0..4).flat_map(|n| (0..VARIANTS).map(move |v| (n, v))) {
        assert!(
            !held(&world, n, v),
            "variant {v} of {n} is still in the log"
        );
    }
    for role in [StoreRole::Owned, StoreRole::Hint] {
        let again: Vec<MergeEntry> = (0..4).map(|n| (n, 0, at(0), role)).collect();
        assert_eq!(
            appender.merge(incoming(&again), world.wall_ms).unwrap(),
            [MergeOutcome::Erased; 4]
        );
    }
    drop((appender, reader));
    world.disk.crash(DiskCrash::DropUnsynced);
    let (_appender, reader, _) = world.open();
    expected.check(&reader);
}

/// A record stamped ahead of the wall clock becomes visible once the clock passes it, and never
/// pushes the read timestamp ahead.
#[test]
fn the_query_time_covers_merged_records_and_stays_behind_the_wall_clock() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    let now = |reader: &StoreReader, ms: u64| reader.now(START_MS + ms);
    let entries = [
        (0, 0, at(5), StoreRole::Owned),
        (1, 0, at(10), StoreRole::Owned),
        (2, 0, at(3_000), StoreRole::Owned),
    ];
    appender.merge(incoming(&entries), START_MS + 10).unwrap();
    let first = now(&reader, 10);
    assert!(first >= at(10) && first.ms() <= START_MS + 10, "{first}");
    assert!(now(&reader, 2_999) < at(3_000));
    assert!(now(&reader, 3_001) >= at(3_000), "without another write");
    let before = now(&reader, 3_001);
    drop((appender, reader));
    world.disk.crash(DiskCrash::DropUnsynced);
    let (mut appender, reader, _) = world.open();
    assert!(now(&reader, 0) >= before);
    let appended = appender.append(vec![record(7)], START_MS).unwrap();
    assert!(
        matches!(appended[..], [super::super::AppendOutcome::Created { stamp }] if stamp > before)
    );
}

#[test]
fn an_archive_that_comes_with_a_record_is_stored_as_it_is() {
    let mut offered = incoming(&[(0, 0, at(1), StoreRole::Owned)]);
    let record = offered[0].record.clone();
    // An archive is read from its end, so this one holds the same record in other bytes.
    let made = RecordArchive::of(record.envelope()).unwrap();
    let bytes = [&[0; 16], &made.bytes[..]].concat();
    offered[0].archive = Some(RecordArchive {
        bytes: bytes.clone().into(),
        ..made
    });
    let store = TestStore::new();
    let (mut writer, reader, _) = store.open();
    writer.merge(offered, START_MS).unwrap();
    let IdLookup::Found(stored) = reader.get(&record.id()).unwrap() else {
        panic!("the record is missing")
    };
    assert_eq!(stored.archive(), bytes);
    assert_eq!(stored.to_envelope().as_ref(), Some(record.envelope()));
}
