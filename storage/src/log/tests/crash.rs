//! Crashes at random moments: nothing acknowledged is missing, and nothing wrong is served.

use super::*;
use proptest::prelude::*;

/// An operation or a fault in a crash test.
#[derive(Clone, Debug)]
enum CrashStep {
    Append(u64),
    CleanStop,
    Reopen,
    Crash(DiskCrash),
    /// Fails a disk call after the given number of calls, and then simulates a power failure.
    FailThenCrash(u64, u64),
    Spare,
    Compact,
    /// Raises the format version, so that appends and compactions write rows.
    Raise,
}

fn step() -> impl Strategy<Value = CrashStep> {
    prop_oneof![
        12 => (1..6_u64).prop_map(CrashStep::Append),
        1 => Just(CrashStep::CleanStop),
        1 => Just(CrashStep::Reopen),
        1 => any::<u64>().prop_map(|seed| CrashStep::Crash(DiskCrash::Torn(seed))),
        1 => prop_oneof![Just(DiskCrash::KeepAll), Just(DiskCrash::DropUnsynced)]
            .prop_map(CrashStep::Crash),
        2 => (1..12_u64, any::<u64>())
            .prop_map(|(call, seed)| CrashStep::FailThenCrash(call, seed)),
        1 => Just(CrashStep::Spare),
        1 => Just(CrashStep::Compact),
        2 => Just(CrashStep::Raise),
    ]
}

/// Runs the steps against a map of what was acknowledged. Records are numbered from `next`.
fn run(steps: &[CrashStep], mut next: u64) {
    let disk = MemoryDisk::new();
    let (mut log, _) = open(&disk).unwrap();
    let mut expected = BTreeMap::new();
    for step in steps {
        match step {
            CrashStep::Append(count) => {
                let numbers = next..next + count;
                next += count;
                expected.extend(numbers.clone().zip(append(&mut log, numbers).unwrap()));
            }
            CrashStep::CleanStop => {
                log.seal(Stamp::ZERO).unwrap();
                drop(log);
                let (reopened, recovery) = open(&disk).unwrap();
                assert!(recovery.clean && recovery.damages.is_empty(), "{recovery}");
                log = reopened;
            }
            CrashStep::Reopen => {
                drop(log);
                log = reopen(&disk);
            }
            CrashStep::Crash(crash) => {
                disk.crash(*crash);
                log = reopen(&disk);
            }
            CrashStep::FailThenCrash(call, seed) => {
                disk.fail_at(*call, crate::disk::DiskFault::ForEver);
                loop {
                    let numbers = next..next + 2;
                    next += 2;
                    match append(&mut log, numbers.clone()) {
                        Ok(positions) => expected.extend(numbers.zip(positions)),
                        Err(_) => break,
                    }
                }
                disk.crash(DiskCrash::Torn(*seed));
                log = reopen(&disk);
            }
            CrashStep::Raise => log.raise(WITH_ROWS).unwrap(),
            CrashStep::Spare => log
                .wants_spare()
                .into_iter()
                .for_each(|job| job.run().unwrap()),
            CrashStep::Compact => {
                if let Some(segment) = log.sealed_segments().last() {
                    let mut keep = |_: LogPosition, _: &Frame<'_>| true;
                    assert!(
                        log.compactor()
                            .compact(*segment, Stamp::ZERO, &mut keep)
                            .unwrap()
                            .damages
                            .is_empty()
                    );
                }
            }
        }
    }
    check_all(&log, &expected);
    let mut damages = Vec::new();
    log.reader()
        .verify(&mut |item| {
            if let ScanItem::Damage(damage) = item {
                damages.push(damage)
            }
        })
        .unwrap();
    assert_eq!(damages, [], "torn ends are no damage");
}

/// Opens the log after a crash: only a torn end may be reported.
fn reopen(disk: &MemoryDisk) -> LogWriter {
    let (log, recovery) = open(disk).unwrap();
    for damage in &recovery.damages {
        assert_eq!(damage.kind, DamageKind::Tail, "{recovery}");
        let copy = Path::new(DIR)
            .join("damaged")
            .join(damage.copy.as_ref().unwrap());
        assert_eq!(
            disk.file_length(&copy).unwrap(),
            u64::from(damage.to - damage.from)
        );
    }
    log
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn nothing_acknowledged_is_ever_missing(steps in prop::collection::vec(step(), 1..60)) {
        run(&steps, 0);
        run(&steps, ALIKE_FROM);
    }
}
