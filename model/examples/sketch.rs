//! Measures sketches: the cost of adding an element, the cost of sending and decoding a difference,
//! and how often a large difference does not fit. The figures are in the documentation of
//! `model::sketch`.
//!
//! ```text
//! cargo run --release -p model --example sketch
//! ```

#![expect(clippy::print_stdout, reason = "this program is for people to read")]
#![expect(clippy::disallowed_methods, reason = "it measures time")]

use model::set::{SetKey, SetLeaf};
use model::sketch::{
    DecoderState, SYMBOLS_KEPT, SetSketch, SketchDecoder, SketchItem, SketchKey, SketchSymbol,
};
use model::{Home, Stamp};
use std::hint::black_box;
use std::time::Instant;

/// Number of elements added, spread over the sketches of all partitions.
const ADDED: u64 = 1_000_000;
/// Approximate total number of differences to decode for each output row.
const DECODED: usize = 400_000;

fn main() {
    let key = SketchKey::of(&SetKey::new([7; 32]), 1);
    println!(
        "memory: {} B per partition, {} B for {} partitions",
        SYMBOLS_KEPT * size_of::<SketchSymbol>(),
        SYMBOLS_KEPT * size_of::<SketchSymbol>() * usize::from(Home::COUNT),
        Home::COUNT
    );
    insert(&key);
    println!(
        "differences  rounds  decoded  symbols each: mean  least  most   bytes each   us to decode"
    );
    for differences in [1, 2, 4, 10, 30, 100, 300, 600, 650, 700, 725, 750] {
        decode(&key, differences);
    }
}

/// Builds a set element without the cost of hashing its leaf.
fn element(number: u64) -> (Home, Stamp, SetLeaf) {
    let [low, high, ..] = number.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_be_bytes();
    let home =
        Home::from_number(u16::from_le_bytes([low, high]) % Home::COUNT).expect("a partition");
    let leaf = SetLeaf((u128::from(number) << 64 | u128::from(number)).to_le_bytes());
    (
        home,
        Stamp::new(1_785_000_000_000 + number / 8, 0).expect("a stamp"),
        leaf,
    )
}

fn insert(key: &SketchKey) {
    let mut sketches = vec![SetSketch::new(); usize::from(Home::COUNT)];
    let ns_each = |started: Instant| started.elapsed().as_nanos() / u128::from(ADDED);
    let mut started = Instant::now();
    for (home, stamp, leaf) in (0..ADDED).map(element) {
        black_box(SketchItem::of(key, home, stamp, leaf));
    }
    println!("item: {} ns", ns_each(started));
    for (name, homes) in [
        ("one partition", 1),
        ("all partitions in turn", Home::COUNT),
    ] {
        started = Instant::now();
        for (home, stamp, leaf) in (0..ADDED).map(element) {
            let item = SketchItem::of(key, home, stamp, leaf);
            if let Some(sketch) = sketches.get_mut(usize::from(home.number() % homes)) {
                sketch.add(key, item);
            }
        }
        println!("item and add, {name}: {} ns", ns_each(started));
    }
    let mut sum = SetSketch::new();
    started = Instant::now();
    sketches.iter().for_each(|sketch| sum += sketch);
    println!(
        "sum of all partitions: {} us",
        started.elapsed().as_micros()
    );
    black_box(sum);
}

fn decode(key: &SketchKey, differences: usize) {
    let rounds = (DECODED / differences).min(10_000);
    let mut needed = Vec::new();
    let mut spent_us = 0.0;
    for round in 0..rounds {
        let [mut own, mut other] = [SetSketch::new(), SetSketch::new()];
        for number in 0..differences {
            let (home, stamp, leaf) = element((round << 20 | number) as u64);
            if number % 2 == 0 {
                &mut own
            } else {
                &mut other
            }
            .add(key, SketchItem::of(key, home, stamp, leaf));
        }
        let mut decoder = SketchDecoder::new(*key, own);
        let started = Instant::now();
        for symbol in other.symbols() {
            if decoder.feed(std::slice::from_ref(symbol)) != DecoderState::Open {
                break;
            }
        }
        if decoder.state() == DecoderState::Decoded {
            spent_us += started.elapsed().as_secs_f64() * 1e6;
            needed.push(decoder.received());
        }
    }
    let decoded = needed.len().max(1) as f64;
    let each = |symbols: usize| symbols as f64 / differences as f64;
    let mean = each(needed.iter().sum()) / decoded;
    println!(
        "{differences:11}  {rounds:6}  {:5.1} %  {mean:19.3}  {:5.2}  {:4.2}  {:11.1}  {:13.1}",
        needed.len() as f64 * 100.0 / rounds as f64,
        each(needed.iter().min().copied().unwrap_or(0)),
        each(needed.iter().max().copied().unwrap_or(0)),
        mean * SketchSymbol::LENGTH as f64,
        spent_us / decoded,
    );
}
