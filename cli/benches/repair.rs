//! Measures the bytes that two nodes exchange to find the records that only one has. The baselines
//! are negentropy, the information-theoretic minimum, and the list of all ids.
//!
//! See `cargo bench -p stemedb --bench repair -- --help`. The nodes' repair session runs on two
//! in-memory sets. Messages are counted at their wire size, with HTTP/2 and gRPC framing; record
//! bodies are counted separately, as 1 KB each. Negentropy gets the same sets and framing. Only the
//! timings depend on the machine.

#![allow(clippy::unwrap_used, reason = "a benchmark that cannot go on stops")]
#![allow(clippy::cast_precision_loss, reason = "figures for people")]
#![allow(
    unreachable_pub,
    reason = "modules that several targets include are public in all of them"
)]
#![allow(dead_code, reason = "what the others of those targets use")]

#[path = "../../cluster/tests/support/held.rs"]
mod held;
mod load;
#[path = "../tests/support/mod.rs"]
mod support;

use clap::Parser;
use cluster::anti_entropy::question::{SetAnswer, SetQuestion, WantedRecords};
use cluster::anti_entropy::session::{CombinedRoot, Input, Output};
use held::{HeldRecords, repair, run};
use load::report::{BenchReport, FigureTarget};
use load::{BenchForm, now};
use model::sketch::SketchItem;
use model::{Home, RecordId, Stamp};
use negentropy::{Id, Negentropy, NegentropyStorageVector};
use plotters::prelude::*;
use proto::{RestingSums, SyncQuestion, SyncReply, SyncRequest, UnnamedRecord, length};
use std::path::{Path, PathBuf};

/// Framing overhead per message: 5 bytes for gRPC and 9 for HTTP/2.
const FRAME: usize = 14;
/// Assumed size of a record body, in bytes.
const BODY: usize = 1_024;
/// Number of record bodies sent per page.
const PAGE: u64 = 48;
/// The period over which the records' stamps are spread, in milliseconds.
const MONTH_MS: u64 = 30 * 24 * 3_600 * 1_000;
const START_MS: u64 = 1_785_000_000_000;
/// Numbers of missing records to measure.
const MISSING: [u64; 6] = [0, 1, 10, 100, 1_000, 10_000];

/// Measures the bytes that two nodes exchange until both have the same records
#[derive(Debug, Parser)]
struct RepairArguments {
    /// Number of records in the largest set
    #[arg(long, default_value_t = 1_000_000)]
    records: u64,
    /// Plot the bytes per missing record to this file
    #[arg(long, value_name = "SVG")]
    plot: Option<PathBuf>,
    #[command(flatten)]
    form: BenchForm,
}

fn main() {
    let RepairArguments {
        records: most,
        plot: drawn,
        form,
    } = RepairArguments::parse();
    let mut report = BenchReport::default();
    report.note(
        "bytes in both directions, excluding bodies; 14 bytes of framing per message; each side \
         lacks half of the scattered records",
    );
    let mut curves = Vec::new();
    for size in [10_000, 100_000, 1_000_000]
        .into_iter()
        .filter(|size| *size <= most)
    {
        curves = measure(&mut report, size, size == 1_000_000);
    }
    if let Some(path) = drawn {
        plot(&path, most, &curves);
    }
    report.print(form.json);
}

/// A point of the plot: each method's bytes per missing record when `missing` records differ.
struct Point {
    missing: u64,
    own: f64,
    negentropy: f64,
    floor: f64,
    list: f64,
}

/// Measures repair between sets of `size` records, and returns the points to plot.
fn measure(report: &mut BenchReport, size: u64, judged: bool) -> Vec<Point> {
    let section = match size {
        10_000 => "10K records",
        100_000 => "100K records",
        _ => "1M records",
    };
    let began = now();
    let mut me = HeldRecords::default();
    (0..size).for_each(|number| add(&mut me, number, size));
    let insert = began.elapsed().as_secs_f64() / size as f64 * 1e6;
    report.add(
        section,
        "time to add a record to the sums and sketch",
        &[insert],
        "us",
    );
    let mut peer = me.clone();
    let mut curves = Vec::new();
    for missing in MISSING.into_iter().filter(|missing| missing * 2 <= size) {
        let scattered = |count: u64| {
            (0..count).map(move |nth| (nth * 2 + 1) * (size / (2 * count.max(1))) % size)
        };
        for (side, number) in scattered(missing).enumerate() {
            let (home, id) = record(number);
            if side % 2 == 0 {
                me.lose(home, id)
            } else {
                peer.lose(home, id)
            }
        }
        let theirs = negentropy(&me, &peer);
        let began = now();
        let cost = compare(&mut me, &mut peer);
        let took = began.elapsed().as_secs_f64() * 1e3;
        assert_eq!(
            (cost.moved, cost.needless, me.len(), peer.len() as u64),
            (missing, 0, peer.len(), size)
        );
        let each = |bytes: usize| bytes as f64 / missing.max(1) as f64;
        let name = |what: &str| format!("{missing} missing, scattered: {what}");
        let (unit, bytes) = if missing == 0 {
            ("B", cost.metadata as f64)
        } else {
            ("B each", each(cost.metadata))
        };
        let target = match missing {
            0 => Some(128.0),
            1 => Some(512.0),
            100 => Some(64.0),
            _ => None,
        };
        match target.filter(|_| judged) {
            Some(target) => report.judge(
                section,
                name("metadata"),
                &[bytes],
                unit,
                FigureTarget::AtMost(target),
            ),
            None => report.add(section, name("metadata"), &[bytes], unit),
        }
        report.add(section, name("negentropy"), &[each(theirs)], unit);
        report.add(section, name("time of the comparison"), &[took], "ms");
        if missing > 0 {
            share(
                report,
                section,
                name("total traffic / bodies"),
                &cost,
                judged,
            );
            let floor = floor(size, missing) / 8.0 / missing as f64;
            report.add(section, name("theoretical minimum"), &[floor], unit);
            let list = size as f64 * 32.0 / missing as f64;
            curves.push(Point {
                missing,
                own: bytes,
                negentropy: each(theirs),
                floor,
                list,
            });
        }
    }
    let last = 10_000.min(size / 10);
    (size - last..size).for_each(|number| {
        let (home, id) = record(number);
        me.lose(home, id);
    });
    let theirs = negentropy(&me, &peer);
    let cost = compare(&mut me, &mut peer);
    assert_eq!((cost.moved, cost.needless), (last, 0));
    let name = |what: &str| format!("{last} missing, most recent: {what}");
    let each = |bytes: usize| [bytes as f64 / last as f64];
    if judged {
        report.judge(
            section,
            name("metadata"),
            &each(cost.metadata),
            "B each",
            FigureTarget::AtMost(16.0),
        );
    } else {
        report.add(section, name("metadata"), &each(cost.metadata), "B each");
    }
    report.add(section, name("negentropy"), &each(theirs), "B each");
    share(
        report,
        section,
        name("total traffic / bodies"),
        &cost,
        judged,
    );
    curves
}

fn share(report: &mut BenchReport, section: &'static str, name: String, cost: &Cost, judged: bool) {
    let bodies = cost.moved as f64 * BODY as f64;
    let all = [(bodies + (cost.metadata + cost.envelopes) as f64) / bodies];
    if judged && cost.moved >= 100 {
        report.judge(section, name, &all, "times", FigureTarget::AtMost(1.10));
    } else {
        report.add(section, name, &all, "times");
    }
}

fn record(number: u64) -> (Home, RecordId) {
    let id = RecordId(*blake3::hash(&number.to_le_bytes()).as_bytes());
    (Home::from_number(u16::from(id.0[31])).unwrap(), id)
}

fn stamp(number: u64, size: u64) -> Stamp {
    Stamp::new(START_MS + MONTH_MS / size * number, 0).unwrap()
}

fn add(held: &mut HeldRecords, number: u64, size: u64) {
    let (home, id) = record(number);
    held.merge(home, id, (stamp(number, size), 0));
}

/// The traffic of one repair session.
#[derive(Default)]
struct Cost {
    /// Bytes of all messages, excluding record bodies and per-record overhead.
    metadata: usize,
    /// Total bytes of per-record overhead, such as the partition, stamp and lengths.
    envelopes: usize,
    moved: u64,
    needless: u64,
}

fn compare(me: &mut HeldRecords, peer: &mut HeldRecords) -> Cost {
    let cutoff = Stamp::end_of_ms(START_MS + MONTH_MS);
    let mut cost = Cost::default();
    let ended = run(
        me,
        peer,
        &repair(cutoff),
        |_| false,
        &mut |output, input| {
            let (asked, replies) = messages(output, input);
            let messages = asked.into_iter().zip(replies).map(|(question, reply)| {
                length(&SyncRequest { cutoff, question }.into_wire())
                    + length(&reply.into_wire(cutoff))
                    + 2 * FRAME
            });
            cost.metadata += messages.sum::<usize>();
            if let Input::Fetched(moved) | Input::Given(moved) = input {
                cost.envelopes += usize::try_from(moved.synced).unwrap() * envelope();
            }
        },
    );
    Cost {
        moved: ended.fetched + ended.given,
        needless: ended.needless,
        ..cost
    }
}

/// Returns a record's wire overhead in bytes, excluding its body. It is derived from the sizes of
/// two messages that differ by one record.
fn envelope() -> usize {
    let home = Home::GLOBAL;
    let stamp = Stamp::MAX;
    let archive = vec![0; BODY].into();
    let record = UnnamedRecord {
        format: 1,
        kind: 1,
        home,
        stamp,
        archive,
    };
    let of = |count| {
        length(
            &SyncRequest {
                cutoff: stamp,
                question: SyncQuestion::Give(vec![record.clone(); count], Vec::new()),
            }
            .into_wire(),
        )
    };
    of(3) - of(2) - BODY
}

/// Builds the requests and responses of one session step, without the records.
fn messages(output: &Output, input: &Input) -> (Vec<SyncQuestion>, Vec<SyncReply>) {
    let compared = |whole: &CombinedRoot, with_sum: bool| RestingSums {
        sum: with_sum.then_some(whole.sum),
        closed: Stamp::end_of_ms(START_MS + MONTH_MS - 900),
        stable: Some(Stamp::end_of_ms(START_MS + MONTH_MS - 3_000)),
        global_stable: Some(Stamp::end_of_ms(START_MS + MONTH_MS - 3_000)),
    };
    let one = |asked, reply| (vec![asked], vec![reply]);
    match (output, input) {
        (Output::AskRoots(mine), Input::PeerRoots(theirs, _)) => one(
            SyncQuestion::Sums {
                whole: compared(mine, true),
                apart: Vec::new(),
            },
            SyncReply::Sums {
                whole: compared(theirs, mine.sum != theirs.sum),
                sums: Vec::new(),
            },
        ),
        (
            Output::AskBoth(SetQuestion::Children(range, spans)),
            Input::Peer(SetAnswer::Children(digests)),
        ) => one(
            SyncQuestion::Children(*range, spans.clone()),
            SyncReply::Children(digests.clone()),
        ),
        (
            Output::AskBoth(SetQuestion::Items(range, spans)),
            Input::Peer(SetAnswer::Items(items)),
        ) => one(
            SyncQuestion::Items(*range, spans.clone()),
            SyncReply::Items(items.clone()),
        ),
        (Output::AskSymbols(range, from, count), Input::PeerSymbols(symbols)) => {
            let number = |number: &usize| u16::try_from(*number).unwrap();
            one(
                SyncQuestion::Symbols(*range, number(from), number(count)),
                SyncReply::Symbols(symbols.clone()),
            )
        }
        (Output::Fetch(wants), _) => fetched(wants),
        (Output::Give(wants), _) => {
            let pages = wants
                .iter()
                .map(WantedRecords::count)
                .sum::<u64>()
                .div_ceil(PAGE);
            // The request is counted without its records. The response says of each record whether
            // it is synced and whether it already existed.
            let page = |_| {
                (
                    SyncQuestion::Give(Vec::new(), Vec::new()),
                    SyncReply::Taken(vec![(true, false); usize::try_from(PAGE).unwrap()]),
                )
            };
            (0..pages).map(page).unzip()
        }
        _ => panic!("nothing that travels: {output:?}"),
    }
}

/// Builds the requests that fetch `wants`, and their responses without the records.
fn fetched(wants: &[WantedRecords]) -> (Vec<SyncQuestion>, Vec<SyncReply>) {
    let mut messages = (Vec::new(), Vec::new());
    let items: Vec<SketchItem> = wants
        .iter()
        .filter_map(|want| {
            if let WantedRecords::One(item) = want {
                Some(*item)
            } else {
                None
            }
        })
        .collect();
    for named in items.chunks(usize::try_from(PAGE).unwrap()) {
        messages.0.push(SyncQuestion::Records(named.to_vec()));
        messages.1.push(SyncReply::Records(
            vec![false; named.len()],
            Vec::new(),
            Vec::new(),
        ));
    }
    for want in wants {
        let WantedRecords::All(range, span, count) = want else {
            continue;
        };
        for _ in 0..count.div_ceil(PAGE) {
            let place = Some((range.first(), span.first(), RecordId([1; 32])));
            messages.0.push(SyncQuestion::Run(*range, *span, place));
            messages.1.push(SyncReply::Run {
                records: Vec::new(),
                next: place,
                damaged: 0,
                erased: Vec::new(),
            });
        }
    }
    messages
}

/// Returns the bytes that negentropy exchanges to reconcile the two sets.
fn negentropy(me: &HeldRecords, peer: &HeldRecords) -> usize {
    let storage = |held: &HeldRecords| {
        let mut storage = NegentropyStorageVector::new();
        for ((_, id), (stamp, _)) in held.until(Stamp::MAX) {
            storage
                .insert(stamp.ms(), Id::from_byte_array(id.0))
                .unwrap();
        }
        storage.seal().unwrap();
        storage
    };
    let mine = storage(me);
    let theirs = storage(peer);
    let mut asks = Negentropy::borrowed(&mine, 0).unwrap();
    let mut answers = Negentropy::borrowed(&theirs, 0).unwrap();
    let mut have = Vec::new();
    let mut need = Vec::new();
    let mut bytes = 0;
    let mut next = Some(asks.initiate().unwrap());
    while let Some(question) = next {
        let answer = answers.reconcile(&question).unwrap();
        bytes += question.len() + answer.len() + 2 * FRAME;
        next = asks
            .reconcile_with_ids(&answer, &mut have, &mut need)
            .unwrap();
    }
    bytes
}

/// Returns the information-theoretic minimum in bits: log2 of `size` choose `missing`.
fn floor(size: u64, missing: u64) -> f64 {
    (0..missing)
        .map(|nth| ((size - nth) as f64 / (missing - nth) as f64).log2())
        .sum()
}

/// A curve of the plot: its label, its colour and the function that selects its value.
type Line = (&'static str, RGBColor, fn(&Point) -> f64);

fn plot(path: &Path, size: u64, curves: &[Point]) {
    let root = SVGBackend::new(path, (880, 520)).into_drawing_area();
    root.fill(&WHITE).unwrap();
    let mut chart = ChartBuilder::on(&root)
        .caption(
            format!("Bytes per missing record, {size} records"),
            ("sans-serif", 20),
        )
        .margin(24)
        .x_label_area_size(44)
        .y_label_area_size(70)
        .build_cartesian_2d(
            (1.0..10_000.0_f64).log_scale(),
            (1.0..100_000_000.0_f64).log_scale(),
        )
        .unwrap();
    let whole = |value: &f64| format!("{value:.0}");
    chart
        .configure_mesh()
        .x_label_formatter(&whole)
        .y_label_formatter(&whole)
        .x_desc("records missing, scattered")
        .y_desc("bytes on the wire for each")
        .draw()
        .unwrap();
    let lines: [Line; 4] = [
        ("all ids", RGBColor(150, 150, 150), |point| point.list),
        ("negentropy", RGBColor(200, 90, 40), |point| {
            point.negentropy
        }),
        ("StemeDB", RGBColor(20, 90, 180), |point| point.own),
        ("log2 C(N, d) / 8", RGBColor(60, 140, 70), |point| {
            point.floor
        }),
    ];
    for (name, color, of) in lines {
        let points = curves.iter().map(|point| (point.missing as f64, of(point)));
        let line = LineSeries::new(points, color.stroke_width(2));
        let drawn = chart.draw_series(line).unwrap().label(name);
        drawn.legend(move |(x, y)| PathElement::new([(x, y), (x + 24, y)], color.stroke_width(2)));
    }
    let corner = SeriesLabelPosition::UpperRight;
    chart
        .configure_series_labels()
        .position(corner)
        .background_style(WHITE)
        .border_style(BLACK)
        .draw()
        .unwrap();
    root.present().unwrap();
}
