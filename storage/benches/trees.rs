//! Measures the costs and the savings of trees and sketches.
//!
//! Run with `cargo bench -p storage --bench trees -- [--records 100000,1000000] [--engine
//! sled,fjall]`. For each engine and size, it measures an insert, the share of it that updates sums
//! and sketches, memory, and building the sketches at startup. It also compares the requests of
//! anti-entropy with a scan of all elements, and prints a table.
//!
//! Figures "on a processor" are the CPU time of their thread: other load on the machine counts
//! little, and waits for the disk do not count. The rest is the median of [`ROUNDS`] rounds.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on stops")]
#![expect(clippy::print_stdout, reason = "a benchmark reports to a person")]

use criterion::measurement::{Measurement, WallTime};
use ed25519_dalek::SigningKey;
use model::record::{
    Assertion, Authors, Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text,
    Validity, Vector,
};
use model::set::SetSum;
use model::sketch::{SetSketch, SketchItem};
use model::tree::TimeSpan;
use model::{
    AgentId, Envelope, Home, Record, RecordBody, Signature, Stamp, Timestamp, acceptance, canonical,
};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, LazyLock};
use storage::disk::StdDisk;
use storage::index::IndexEngine;
use storage::log::{Frame, LogWriter, RecordFrame};
use storage::store::{HomeElement, OpenReport, Store, StoreReader, StoreSetup, StoreWriter};

/// Number of records per insert batch, as in a node.
const BATCH: usize = 512;
/// How many inserts are timed.
const INSERTS: u64 = 20 * BATCH as u64;
/// Number of repetitions when a short operation is timed.
const ROUNDS: usize = 21;
/// Interval between the stamps of the preloaded records: a million of them span a day.
const APART_MS: u64 = 86;
/// The first stamp.
const START_MS: u64 = 1_780_000_000_000;
/// The length of a value in bytes.
const VALUE_BYTES: usize = 250;

fn main() {
    if let Some(folder) = argument("--make") {
        let records = argument("--records").unwrap().parse().unwrap();
        write_log(Path::new(&folder), records);
        let engine = argument("--engine").unwrap().parse().unwrap();
        return open(Path::new(&folder), engine, after(records))
            .0
            .seal()
            .unwrap();
    }
    let sizes = argument("--records").unwrap_or_else(|| "100000,1000000".to_owned());
    let engines = argument("--engine").unwrap_or_else(|| "sled,fjall".to_owned());
    let mut columns = Vec::new();
    for size in sizes.split(',') {
        for engine in engines.split(',') {
            columns.push((
                format!("{engine}, {size}"),
                measure(engine.parse().unwrap(), size.parse().unwrap()),
            ));
        }
    }
    let heads: Vec<_> = columns
        .iter()
        .map(|(head, _)| format!("{head:>16}"))
        .collect();
    println!("{:<56}{}", "", heads.concat());
    for (row, (name, _)) in columns
        .first()
        .map(|(_, figures)| figures.clone())
        .into_iter()
        .flatten()
        .enumerate()
    {
        let values = columns.iter().filter_map(|(_, figures)| figures.get(row));
        let values: Vec<_> = values.map(|(_, value)| format!("{value:>16.3}")).collect();
        println!("{name:<56}{}", values.concat());
    }
}

fn argument(name: &str) -> Option<String> {
    let mut arguments = std::env::args().skip_while(|argument| argument != name);
    arguments.next().and_then(|_| arguments.next())
}

type Figures = Vec<(&'static str, f64)>;

fn measure(engine: IndexEngine, records: u64) -> Figures {
    let folder = tempfile::tempdir().unwrap();
    // Preload in a child process, so that this process cannot reuse the memory freed afterwards.
    let mut make = Command::new(std::env::current_exe().unwrap());
    make.args([
        "--engine",
        &engine.to_string(),
        "--records",
        &records.to_string(),
        "--make",
    ])
    .arg(folder.path());
    assert!(make.status().unwrap().success());
    let now_ms = after(records);
    let (mut appender, reader, report) = open(folder.path(), engine, now_ms);
    assert!(report.rebuilt.is_none(), "{:?}", report.rebuilt);
    let mut figures = made_after_a_start(&appender);
    figures.extend(inserted(&mut appender, &reader, records, now_ms));
    figures.extend(compared(&reader));
    figures
}

/// A time later than the stamps of all preloaded records.
fn after(records: u64) -> u64 {
    START_MS + records * APART_MS
}

/// Builds the sketches as a node does at startup, but without pauses.
fn made_after_a_start(appender: &StoreWriter) -> Figures {
    let mut maintenance = appender.maintenance();
    let before = resident_mib();
    let mut steps = Vec::new();
    let (making, ()) = on_processor(|| {
        let mut is_more = true;
        while is_more {
            let (took, more) = timed(|| maintenance.step().unwrap());
            steps.push(took);
            is_more = more;
        }
    });
    vec![
        ("sketches made after a start, ms on a processor", making),
        ("a step of it, ms", median(steps)),
        (
            "resident memory more than before, MiB",
            resident_mib() - before,
        ),
    ]
}

fn inserted(
    appender: &mut StoreWriter,
    reader: &StoreReader,
    records: u64,
    now_ms: u64,
) -> Figures {
    let claims: Vec<Record> = (records..records + INSERTS).map(signed).collect();
    let mut inserting = 0.0;
    for (batch, wall_ms) in claims.chunks(BATCH).zip((now_ms + 1_000..).step_by(500)) {
        let batch = batch.to_vec();
        inserting += on_processor(|| appender.append(batch, wall_ms).unwrap()).0;
    }
    let after = Stamp::new(now_ms, 0).unwrap();
    let elements = all_elements(reader)
        .into_iter()
        .filter(|(_, element)| element.stamp > after);
    let mut elements: Vec<(Home, HomeElement)> = elements.collect();
    assert_eq!(elements.len() as u64, INSERTS);
    elements.sort_by_key(|(_, element)| element.stamp);
    let batches: Vec<f64> = keep_current(reader, &elements);
    let keeping = median(batches) * (INSERTS / BATCH as u64) as f64;
    let each = |all_ms: f64| all_ms * 1e3 / INSERTS as f64;
    vec![
        ("an insert, us on a processor", each(inserting)),
        (
            "its element into sums, hours and sketches, us",
            each(keeping),
        ),
        (
            "as a share of the insert, percent",
            keeping / inserting * 100.0,
        ),
    ]
}

/// Updates sums and sketches with the inserted elements, as the store does, and returns the
/// milliseconds per batch. The store takes about twice as long, because the rest of an insert
/// evicts the sketches from the CPU cache.
fn keep_current(reader: &StoreReader, elements: &[(Home, HomeElement)]) -> Vec<f64> {
    let sums_key = reader.set_key();
    let key = reader.sketch_key();
    let mut hours = Sums::new();
    let mut recent = BTreeMap::<_, SetSum>::new();
    let mut latest = BTreeSet::new();
    let (_, mut sketches) = made_of(reader, &all_elements(reader));
    let batches = elements.chunks(BATCH).map(|batch| {
        let keep = || {
            for (home, HomeElement { stamp, leaf, .. }) in batch {
                let item = SketchItem::of(&key, *home, *stamp, *leaf);
                let mut sum = SetSum::ZERO;
                sum.add(&sums_key, *leaf);
                let second = recent.entry((*home, stamp.ms() / 1_000)).or_default();
                let hour = hours
                    .entry((*home, TimeSpan::of(*stamp, TimeSpan::HOUR_DEPTH)))
                    .or_default();
                (*second, *hour) = (second.plus(sum), hour.plus(sum));
                sketches.entry(*home).or_default().add(&key, item);
                latest.insert((*stamp, item));
            }
        };
        timed(keep).0
    });
    batches.collect()
}

/// Times the requests of an anti-entropy comparison, and a scan of all elements as a baseline.
fn compared(reader: &StoreReader) -> Figures {
    let homes: BTreeSet<Home> = reader
        .homes()
        .unwrap()
        .into_iter()
        .map(|(home, _)| home)
        .collect();
    let newest = all_elements(reader)
        .into_iter()
        .map(|(_, element)| element.stamp)
        .max()
        .unwrap();
    let cutoff = Stamp::end_of_ms(newest.ms() / 1_000 * 1_000 - 3_001);
    let long: Vec<TimeSpan> = (0..TimeSpan::HOUR_DEPTH)
        .map(|depth| TimeSpan::of(cutoff, depth))
        .collect();
    let short: Vec<TimeSpan> = (TimeSpan::HOUR_DEPTH..TimeSpan::DEPTH_MAX)
        .map(|depth| TimeSpan::of(cutoff, depth))
        .collect();
    let (rooting, roots) = often(|| {
        homes
            .iter()
            .map(|home| reader.root(*home, cutoff).unwrap().count)
            .sum::<u64>()
    });
    let (sketching, sketch) = often(|| reader.sketch(&homes, cutoff).unwrap().unwrap());
    let (adding, above) = often(|| reader.children(&homes, &long, cutoff).unwrap());
    let (scanning, _) = often(|| reader.children(&homes, &short, cutoff).unwrap());
    let day = TimeSpan::of(cutoff, TimeSpan::HOUR_DEPTH - 1);
    let long_ago = Stamp::end_of_ms((cutoff.ms() - 1_800_000).max(day.first().ms()));
    let (further_back, _) = often(|| {
        homes
            .iter()
            .map(|home| reader.root(*home, long_ago).unwrap().count)
            .sum::<u64>()
    });
    let (rebuilding, made) = on_processor(|| {
        let mut elements = all_elements(reader);
        elements.retain(|(_, element)| element.stamp <= cutoff);
        made_of(reader, &elements)
    });
    let mut all = SetSketch::new();
    made.1.values().for_each(|sketch| all += sketch);
    assert!(all == sketch, "what is kept is not what a reading finds");
    assert_eq!(
        above
            .first()
            .unwrap()
            .iter()
            .map(|sum| sum.count)
            .sum::<u64>(),
        roots
    );
    vec![
        ("sums of all partitions at a cutoff 3 s back, ms", rooting),
        ("sums half an hour back, ms", further_back),
        ("sketch of all partitions 3 s back, ms", sketching),
        ("children longer than an hour, seven levels, ms", adding),
        ("children within the hour, five levels, ms", scanning),
        (
            "sums and sketch by reading all elements, ms on a processor",
            rebuilding,
        ),
    ]
}

fn all_elements(reader: &StoreReader) -> Vec<(Home, HomeElement)> {
    let homes = reader.homes().unwrap().into_iter().map(|(home, _)| home);
    let elements = homes.flat_map(|home| {
        let elements = reader.elements(home, None, Stamp::MAX, usize::MAX).unwrap();
        elements.into_iter().map(move |element| (home, element))
    });
    elements.collect()
}

type Sums = BTreeMap<(Home, TimeSpan), SetSum>;

/// Computes the sums per partition and hour, and the sketch of each partition.
fn made_of(
    reader: &StoreReader,
    elements: &[(Home, HomeElement)],
) -> (Sums, BTreeMap<Home, SetSketch>) {
    let sums_key = reader.set_key();
    let key = reader.sketch_key();
    let mut sums = Sums::new();
    let mut sketches = BTreeMap::<Home, SetSketch>::new();
    for (home, HomeElement { stamp, leaf, .. }) in elements {
        sums.entry((*home, TimeSpan::of(*stamp, TimeSpan::HOUR_DEPTH)))
            .or_default()
            .add(&sums_key, *leaf);
        sketches
            .entry(*home)
            .or_default()
            .add(&key, SketchItem::of(&key, *home, *stamp, *leaf));
    }
    (sums, sketches)
}

fn open(
    folder: &Path,
    engine: IndexEngine,
    wall_ms: u64,
) -> (StoreWriter, StoreReader, OpenReport) {
    let mut settings =
        storage::store::StoreSettings::with_log(storage::log::LogSettings::default());
    settings.open_frames_max = u64::MAX;
    let opened = Store::open(StoreSetup {
        disk: Arc::new(StdDisk),
        wal_dir: folder.join("wal"),
        db_dir: folder.join("db"),
        engine,
        settings,
        store_id_seed: [7; 16],
        had_log: false,
        set_key: model::set::SetKey::new([7; 32]),
        wall_ms,
    });
    opened.unwrap()
}

/// Writes the log that all indexes are made from; a rebuild does not look at signatures.
fn write_log(folder: &Path, records: u64) {
    let settings = storage::log::LogSettings::default();
    let (mut log, _) =
        LogWriter::open(Arc::new(StdDisk), &folder.join("wal"), settings, [7; 16]).unwrap();
    let stamp = |number: u64| Stamp::new(START_MS + number * APART_MS, 0).unwrap();
    for first in (0..records).step_by(BATCH) {
        let numbers = first..(first + BATCH as u64).min(records);
        let made: Vec<_> = numbers
            .map(|number| {
                let body = claim(number);
                let home = body.home();
                let id = canonical::id_of(&canonical::canonical_bytes(&body));
                let (kind, archive) = storage::stored::encode(
                    &Envelope::new(body, vec![Signature([1; 64])]).unwrap(),
                )
                .unwrap();
                (home, stamp(number), kind, id, archive)
            })
            .collect();
        let frame = |(home, stamp, kind, id, archive)| {
            Frame::Record(RecordFrame {
                home,
                stamp,
                kind,
                id,
                archive,
            })
        };
        let frames: Vec<_> = made
            .iter()
            .map(|(home, stamp, kind, id, archive)| frame((*home, *stamp, *kind, *id, archive)))
            .collect();
        log.append(&frames).unwrap();
    }
    log.seal(stamp(records)).unwrap();
}

static KEY: LazyLock<SigningKey> = LazyLock::new(|| SigningKey::from_bytes(&[1; 32]));

fn signed(number: u64) -> Record {
    acceptance::sign(claim(number), std::slice::from_ref(&*KEY)).unwrap()
}

fn claim(number: u64) -> RecordBody {
    let noise = blake3::hash(&number.to_be_bytes()).to_hex();
    let value: String = noise.chars().cycle().take(VALUE_BYTES).collect();
    RecordBody::Assertion(Box::new(Assertion {
        authors: Authors::new(vec![AgentId(KEY.verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::from_ms(START_MS).unwrap(),
        subject: Subject::new(format!("thing://{:07}", number / 2)).unwrap(),
        predicate: Predicate::new("summary").unwrap(),
        object: Object::Text(Text::new(value).unwrap()),
        confidence: Confidence::new(0.9).unwrap(),
        source_class: SourceClass::Expert,
        lifecycle: Lifecycle::Proposed,
        source_hash: None,
        parent_hash: None,
        epoch: None,
        visual_hash: None,
        vector: Vector::default(),
        validity: Validity::default(),
        meta: Meta::default(),
    }))
}

/// Returns the duration of `call` in milliseconds, and its result.
fn timed<T>(call: impl FnOnce() -> T) -> (f64, T) {
    let start = WallTime.start();
    let value = call();
    (WallTime.end(start).as_secs_f64() * 1e3, value)
}

/// Returns the median duration of [`ROUNDS`] calls in milliseconds, and the result of one call.
fn often<T>(call: impl Fn() -> T) -> (f64, T) {
    let times = (0..ROUNDS).map(|_| timed(&call).0).collect();
    (median(times), call())
}

fn median(mut times: Vec<f64>) -> f64 {
    times.sort_by(f64::total_cmp);
    *times.get(times.len() / 2).unwrap()
}

/// Returns this thread's CPU time during `call` in milliseconds (accurate to about 4 ms), and the
/// call's result.
fn on_processor<T>(call: impl FnOnce() -> T) -> (f64, T) {
    let spent = || {
        let spent = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap();
        spent.split(' ').next().unwrap().parse::<f64>().unwrap() / 1e6
    };
    let before = spent();
    let value = call();
    (spent() - before, value)
}

fn resident_mib() -> f64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix("VmRSS:"))
        .unwrap();
    line.trim().trim_end_matches(" kB").parse::<f64>().unwrap() / 1024.0
}
