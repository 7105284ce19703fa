//! Crashes, failing disks and full disks: nothing acknowledged is lost, nothing wrong is served.

use super::super::{
    AppendError, IdLookup, StoreError, StoreMaintenance, StoreReader, StoreState, StoreWriter,
};
use super::world::{ExpectedStore, RECORDS, TestStore, agent, record, records, settle};
use crate::disk::{DiskCrash, DiskFault};
use crate::log::LogError;
use model::Timestamp;
use proptest::prelude::*;

#[derive(Clone, Debug)]
enum CrashCall {
    Append(usize, usize),
    Erase(usize),
    Compact,
    Restart,
    Crash(DiskCrash),
}

fn step() -> impl Strategy<Value = CrashCall> {
    prop_oneof![
        8 => (0..RECORDS, 1..8usize).prop_map(|(first, count)| CrashCall::Append(first, count)),
        2 => (0..RECORDS).prop_map(CrashCall::Erase),
        2 => Just(CrashCall::Compact),
        1 => Just(CrashCall::Restart),
        1 => prop_oneof![
            Just(DiskCrash::KeepAll),
            Just(DiskCrash::DropUnsynced),
            any::<u64>().prop_map(DiskCrash::Torn)
        ].prop_map(CrashCall::Crash),
    ]
}

fn cases() -> u32 {
    std::env::var("STORE_CASES")
        .ok()
        .and_then(|cases| cases.parse().ok())
        .unwrap_or(24)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(cases()))]

    #[test]
    fn the_store_matches_its_model_after_any_history(
        steps in prop::collection::vec(step(), 1..40),
    ) {
        let mut world = TestStore::new();
        let mut expected = ExpectedStore::default();
        let (mut appender, mut reader, _) = world.open();
        for step in steps {
            world.wall_ms += 7;
            match step {
                CrashCall::Append(first, count) => {
                    let numbers: Vec<usize> = (first..RECORDS.min(first + count)).collect();
                    let answers = appender
                        .append(records(first..RECORDS.min(first + count)), world.wall_ms)
                        .unwrap();
                    expected.note(&numbers, &answers);
                }
                CrashCall::Erase(n) => erase(&mut appender, n, &mut expected),
                CrashCall::Compact => drop(appender.maintenance().compact().unwrap()),
                CrashCall::Restart => {
                    appender.seal().unwrap();
                    drop(reader);
                    (appender, reader, _) = world.open();
                }
                CrashCall::Crash(crash) => {
                    drop((appender, reader));
                    world.disk.crash(crash);
                    (appender, reader, _) = world.open();
                }
            }
            expected.check(&reader);
        }
    }
}

fn erase(appender: &mut StoreWriter, n: usize, expected: &mut ExpectedStore) {
    let at = Timestamp::from_ms(5).unwrap();
    if appender.erase(record(n).id(), agent(0), at).is_ok() {
        expected.erase(n);
    }
}

/// Runs a fixed script; failed calls are skipped, acknowledged ones are recorded.
fn run_script(world: &TestStore, acknowledged: &mut ExpectedStore) -> Result<(), StoreError> {
    let (mut appender, reader, _) = world.try_open()?;
    let mut maintenance = appender.maintenance();
    for first in (0..30).step_by(5) {
        let numbers: Vec<usize> = (first..first + 5).collect();
        if let Ok(answers) =
            appender.append(records(first..first + 5), world.wall_ms + first as u64)
        {
            acknowledged.note(&numbers, &answers);
        }
        erase(&mut appender, first, acknowledged);
        go_on(&mut maintenance);
        nothing_wrong_is_served(&reader);
    }
    if let Some(spare) = appender.spare_job() {
        drop(spare.run());
    }
    appender.seal()
}

pub(super) fn go_on(maintenance: &mut StoreMaintenance) {
    drop(maintenance.compact());
    for _ in 0..3 {
        drop(maintenance.step());
    }
}

fn nothing_wrong_is_served(reader: &StoreReader) {
    for n in (0..30).step_by(3) {
        if let Ok(IdLookup::Found(found)) = reader.get(&record(n).id()) {
            assert_eq!(&found.to_envelope().unwrap(), record(n).envelope());
        }
    }
}

/// A workload for a store, which skips failed calls and records acknowledged ones.
type CrashScript = fn(&TestStore, &mut ExpectedStore) -> Result<(), StoreError>;

/// How many calls a script makes on a disk that does not fail.
fn calls_of(script: CrashScript) -> u64 {
    let world = TestStore::new();
    let before = world.disk.calls();
    script(&world, &mut ExpectedStore::default()).unwrap();
    world.disk.calls() - before
}

/// Runs a script repeatedly with a fault at a different disk call, crashes the disk, and checks
/// that acknowledged writes survive.
pub(super) fn every_call_fails(
    script: CrashScript,
    fault: DiskFault,
    crash: impl Fn(u64) -> DiskCrash,
) {
    let stride = if std::env::var_os("STORE_EVERY_CALL").is_some() {
        1
    } else {
        3
    };
    let calls = calls_of(script);
    assert!(calls > 100, "{calls}");
    // Each kind of fault is tried on a different third of the calls.
    for call in (1..=calls).filter(|call| call % stride == fault_number(fault) % stride) {
        let world = TestStore::new();
        let mut acknowledged = ExpectedStore::default();
        world.disk.fail_at(call, fault);
        drop(script(&world, &mut acknowledged));
        world.disk.crash(crash(call));
        let (appender, reader, _) = world.open();
        settle(&mut appender.maintenance());
        assert_eq!(reader.state(), StoreState::Ready, "call {call}");
        acknowledged.check_at_least(&reader);
        let compared = reader.shared.check_all(&mut |_| {});
        assert!(compared.is_ok(), "call {call}: {compared:?}");
    }
}

#[test]
fn a_disk_that_fails_once_at_any_call_loses_nothing_acknowledged() {
    every_call_fails(run_script, DiskFault::Once, |_| DiskCrash::DropUnsynced);
}

#[test]
fn a_disk_that_fails_for_ever_from_any_call_on_loses_nothing_acknowledged() {
    every_call_fails(run_script, DiskFault::ForEver, DiskCrash::Torn);
}

#[test]
fn a_disk_that_returns_a_wrong_bit_at_any_read_loses_nothing_and_serves_nothing_wrong() {
    every_call_fails(run_script, DiskFault::FlipRead, |_| DiskCrash::KeepAll);
}

#[test]
fn a_full_disk_refuses_writes_serves_reads_and_goes_on_when_there_is_room() {
    let world = TestStore::new();
    let (mut appender, reader, _) = world.open();
    let mut expected = ExpectedStore::default();
    let mut refused = 0;
    for n in 0..RECORDS {
        if n == 10 {
            world.disk.set_capacity(Some(world.disk.used()));
        }
        if n == 40 {
            world.disk.set_capacity(None);
        }
        match appender.append(vec![record(n)], world.wall_ms) {
            Ok(answers) => expected.note(&[n], &answers),
            Err(AppendError::Log(LogError::DiskFull(_))) => refused += 1,
            Err(error) => panic!("{error}"),
        }
        expected.check(&reader);
    }
    assert!(refused > 0 && refused < 30, "{refused}");
    for n in 0..RECORDS {
        let numbers = [n];
        expected.note(
            &numbers,
            &appender.append(vec![record(n)], world.wall_ms).unwrap(),
        );
    }
    drop((appender, reader));
    world.disk.crash(DiskCrash::DropUnsynced);
    let (_appender, reader, _) = world.open();
    expected.check(&reader);
}

fn fault_number(fault: DiskFault) -> u64 {
    match fault {
        DiskFault::Once => 0,
        DiskFault::ForEver => 1,
        DiskFault::FlipRead => 2,
    }
}
