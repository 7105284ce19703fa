//! Guards against slowdowns: compares a node's hot paths with well-known work of the same kind, in
//! one run.
//!
//! `cargo run --release -p bench --example guard`. Machines differ and have
//! other load, so no figure is a time. Each is the cost of our work divided by that of the
//! reference, run right after it: the median of many rounds. It fails if one has become a quarter
//! worse than `GUARDED` says, three times in a row. After a speed-up, write the new figure there.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on stops")]

mod claims;

use api_types::json::{envelope_json, parse_envelope};
use claims::{NOW_MS, rival};
use model::acceptance::{SignatureItem, verify_batch};
use model::canonical::signing_message;
use model::lens::{LensContext, LensTerms, Rule, StoredClaim, resolve};
use model::set::SetKey;
use model::{Record, Stamp};
use std::hint::black_box;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};
use storage::disk::MemoryDisk;
use storage::index::IndexEngine;
use storage::log;
use storage::store::{Store, StoreReader, StoreSettings, StoreSetup, StoreWriter};

/// What each kind of work cost when it was looked at last, over the work beside it.
const GUARDED: [(&str, f64); 6] = [
    ("authority over 100 rivals, over decoding their JSON", 0.14),
    ("evidence over 100 rivals, over authority", 1.1),
    ("skeptic over 100 rivals, over decoding their JSON", 0.17),
    ("a claim read strictly, over decoding its JSON", 1.06),
    ("64 signatures together, over one by one", 0.55),
    (
        "100 records stored and indexed, over decoding their JSON",
        2.2,
    ),
];
/// So much worse is too much.
const WORSE_MAX: f64 = 1.25;
/// A busy machine may spoil a whole attempt.
const ATTEMPTS: usize = 3;
const ROUNDS: usize = 20;
/// The first run finds caches that hold other things, and that cost differs more between
/// machines than the work does.
const IN_A_ROW: usize = 10;
const RIVALS: u8 = 100;
const BATCH: usize = 64;

fn main() -> ExitCode {
    let work = Work::new();
    for attempt in 1..=ATTEMPTS {
        let found = work.measure();
        let worse = GUARDED
            .iter()
            .zip(found)
            .filter(|((_, guarded), found)| *found > guarded * WORSE_MAX)
            .count();
        for ((what, guarded), found) in GUARDED.iter().zip(found) {
            say(&format!(
                "{what}: {found:.3}, guarded: {guarded}, {:+.0} %",
                (found / guarded - 1.0) * 100.0
            ));
        }
        if worse == 0 {
            return ExitCode::SUCCESS;
        }
        say(&format!(
            "{worse} are more than {:.0} % worse, attempt {attempt} of {ATTEMPTS}",
            (WORSE_MAX - 1.0) * 100.0
        ));
    }
    ExitCode::FAILURE
}

#[expect(clippy::print_stdout, reason = "a benchmark reports to a person")]
fn say(what: &str) {
    println!("{what}");
}

/// The same claims in every form that is needed.
struct Work {
    records: Vec<Record>,
    lines: Vec<Vec<u8>>,
    reader: StoreReader,
    _appender: StoreWriter,
}

impl Work {
    fn new() -> Self {
        let records: Vec<_> = (0..RIVALS)
            .map(|number| rival(number, "geo://country/BO", "capital"))
            .collect();
        let (mut appender, reader) = open();
        appender.append(records.clone(), NOW_MS).unwrap();
        let lines = records
            .iter()
            .map(|record| envelope_json(record.envelope()))
            .collect();
        Self {
            records,
            lines,
            reader,
            _appender: appender,
        }
    }

    /// What each kind of work costs over the one beside it, in the order of [`GUARDED`].
    fn measure(&self) -> [f64; GUARDED.len()] {
        let assertion = self.records.first().unwrap().body().assertion().unwrap();
        let found = self
            .reader
            .claims(
                &assertion.subject,
                &assertion.predicate,
                Stamp::MAX,
                1_000,
                u64::MAX,
            )
            .unwrap();
        let claims: Vec<_> = found
            .records
            .iter()
            .map(|record| StoredClaim::of(record.id(), record.stamp(), record.assertion().unwrap()))
            .collect();
        let terms = LensTerms::at(Stamp::MAX);
        let messages: Vec<_> = self
            .records
            .iter()
            .map(|record| signing_message(record.id()))
            .collect();
        let items: Vec<_> = self
            .records
            .iter()
            .zip(&messages)
            .take(BATCH)
            .map(|(record, message)| {
                let signature = *record.envelope().signatures().first().unwrap();
                SignatureItem {
                    agent: *record.body().authors().as_slice().first().unwrap(),
                    message,
                    signature,
                }
            })
            .collect();
        let lens = |rule: Rule| {
            drop(black_box(resolve(
                rule.into(),
                black_box(&claims),
                &terms,
                &LensContext::default(),
            )))
        };
        let decode = || {
            self.lines
                .iter()
                .for_each(|line| drop(black_box(serde_json::from_slice::<serde_json::Value>(line))))
        };
        let parse = || {
            self.lines
                .iter()
                .for_each(|line| drop(black_box(parse_envelope(line, None))))
        };
        let together = || assert!(verify_batch(black_box(&items)).into_iter().all(|good| good));
        let one_by_one = || {
            items.iter().for_each(|item| {
                assert_eq!(verify_batch(std::slice::from_ref(black_box(item))), [true])
            })
        };
        let stored = || {
            let (mut appender, _reader) = open();
            let records = self.records.clone();
            timed(|| drop(black_box(appender.append(records, NOW_MS))))
        };
        [
            ratio(|| timed(|| lens(Rule::Authority)), || timed(decode)),
            ratio(
                || timed(|| lens(Rule::Evidence)),
                || timed(|| lens(Rule::Authority)),
            ),
            ratio(|| timed(|| lens(Rule::Skeptic)), || timed(decode)),
            ratio(|| timed(parse), || timed(decode)),
            ratio(|| timed(together), || timed(one_by_one)),
            ratio(stored, || timed(decode)),
        ]
    }
}

/// What `ours` costs over `theirs`: the median of many rounds, in each of which one runs right
/// after the other. A processor that is slowed down, or shared, for a while is so for both.
fn ratio(ours: impl Fn() -> Duration, theirs: impl Fn() -> Duration) -> f64 {
    let mut rounds: Vec<_> = (0..ROUNDS)
        .map(|_| least(&ours).as_secs_f64() / least(&theirs).as_secs_f64())
        .collect();
    rounds.sort_by(f64::total_cmp);
    rounds.get(ROUNDS / 2).copied().unwrap_or(f64::INFINITY)
}

/// The quickest of some runs, one right after the other.
fn least(run: impl Fn() -> Duration) -> Duration {
    (0..IN_A_ROW).map(|_| run()).min().unwrap_or(Duration::MAX)
}

#[expect(clippy::disallowed_methods, reason = "a benchmark measures time")]
fn timed(work: impl FnOnce()) -> Duration {
    let begun = Instant::now();
    work();
    begun.elapsed()
}

/// An empty store without a disk.
fn open() -> (StoreWriter, StoreReader) {
    let setup = StoreSetup {
        disk: Arc::new(MemoryDisk::new()),
        wal_dir: "/wal".into(),
        db_dir: "/db".into(),
        engine: IndexEngine::Memory,
        settings: StoreSettings::with_log(log::LogSettings {
            segment_bytes_max: 1 << 20,
            batch_bytes_max: 256 << 10,
            version_max: log::FIRST_VERSION,
        }),
        store_id_seed: [7; 16],
        had_log: false,
        set_key: SetKey::new([0; 32]),
        wall_ms: NOW_MS,
    };
    let (appender, reader, _) = Store::open(setup).unwrap();
    (appender, reader)
}
