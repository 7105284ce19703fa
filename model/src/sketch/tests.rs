use super::*;
use crate::home::Home;
use crate::set::{SetKey, SetLeaf};
use crate::time::Stamp;
use proptest::prelude::*;

const SETS: SetKey = SetKey::new([7; 32]);

fn key() -> SketchKey {
    SketchKey::of(&SETS, 1)
}

/// Builds test element `number`, in one of the 128 partitions starting at `first`.
fn element(key: &SketchKey, number: u64, first: u16) -> SketchItem {
    let [home, ..] = number.to_le_bytes();
    let hash = blake3::hash(&number.to_le_bytes());
    let leaf = SetLeaf(*hash.as_bytes().first_chunk().unwrap());
    let home = Home::from_number(first + u16::from(home) % 128).unwrap();
    SketchItem::of(
        key,
        home,
        Stamp::new(1_785_000_000_000 + number / 8, 0).unwrap(),
        leaf,
    )
}

fn elements(numbers: std::ops::Range<u64>) -> Vec<SketchItem> {
    numbers.map(|number| element(&key(), number, 0)).collect()
}

fn sketch(items: &[SketchItem]) -> SetSketch {
    let mut sketch = SetSketch::new();
    items.iter().for_each(|item| sketch.add(&key(), *item));
    sketch
}

/// Returns [`SetSketch::symbols`] after a round trip through the wire encoding.
fn received(sketch: &SetSketch) -> Vec<SketchSymbol> {
    sketch
        .symbols()
        .iter()
        .map(|symbol| SketchSymbol::from_bytes(&symbol.to_bytes()))
        .collect()
}

/// Feeds `theirs` in blocks until the decoder is done.
fn decode(own: SetSketch, theirs: &[SketchSymbol], block: usize) -> SketchDecoder {
    let mut decoder = SketchDecoder::new(key(), own);
    for block in theirs.chunks(block) {
        let state = decoder.feed(block);
        assert!(decoder.found() <= ITEMS_PER_SYMBOL_MAX * decoder.received());
        if state != DecoderState::Open {
            break;
        }
    }
    decoder
}

fn sorted(mut items: Vec<SketchItem>) -> Vec<SketchItem> {
    items.sort_unstable();
    items
}

fn check_difference(
    mine: Vec<SketchItem>,
    theirs: Vec<SketchItem>,
    common: &[SketchItem],
    block: usize,
) {
    let own = sketch(&[&mine[..], common].concat());
    let other = received(&sketch(&[common, &theirs[..]].concat()));
    let wanted = SketchDifference {
        mine: sorted(mine),
        theirs: sorted(theirs),
    };
    assert_eq!(decode(own, &other, block).difference(), Some(wanted));
}

fn numbers() -> impl Strategy<Value = Vec<u64>> {
    prop::collection::btree_set(0..1_000_000_u64, 0..60)
        .prop_map(Vec::from_iter)
        .prop_shuffle()
}

proptest! {
    #[test]
    fn a_sketch_is_a_function_of_the_set(numbers in numbers(), more in numbers()) {
        let items = |numbers: &[u64]| {
            numbers
                .iter()
                .map(|number| element(&key(), *number, 0))
                .collect::<Vec<_>>()
        };
        let set = items(&numbers);
        let more = items(&more);
        let mut reached = sketch(&more);
        set.iter().rev().for_each(|item| reached.add(&key(), *item));
        more.iter().for_each(|item| reached.remove(&key(), *item));
        prop_assert_eq!(&reached, &sketch(&sorted(set.clone())));
        set.iter().for_each(|item| reached.remove(&key(), *item));
        prop_assert_eq!(reached, SetSketch::new());
    }

    #[test]
    fn sketches_of_homes_add_up(one in numbers(), other in numbers()) {
        let one = one
            .iter()
            .map(|number| element(&key(), *number, 0))
            .collect::<Vec<_>>();
        let other = other
            .iter()
            .map(|number| element(&key(), *number, 128))
            .collect::<Vec<_>>();
        let mut sum = sketch(&one);
        sum += &sketch(&other);
        prop_assert_eq!(&sum, &sketch(&[&one[..], &other[..]].concat()));
        sum -= &sketch(&one);
        prop_assert_eq!(sum, sketch(&other));
    }

    #[test]
    fn an_item_reads_back_from_its_bytes(
        home in 0..Home::COUNT, stamp: u64, leaf: [u8; 16], other: u128,
    ) {
        let home = Home::from_number(home).unwrap();
        let item = SketchItem::of(&key(), home, Stamp::from_bits(stamp), SetLeaf(leaf));
        prop_assert_eq!(SketchItem::from_bits(item.to_bits()), Some(item));
        prop_assert_eq!(
            (item.home(), item.ms()),
            (home, (stamp >> 16).min(SketchItem::MS_MAX))
        );
        prop_assert_eq!(&item.to_bits().to_le_bytes()[..12], item.to_bytes());
        let other = other >> 32;
        prop_assert_eq!(
            SketchItem::from_bits(other).map_or(other, SketchItem::to_bits),
            other
        );
    }

    #[test]
    fn numbers_modulo_256_are_all_that_sums_and_questions_need(
        (a, b) in (any::<[u8; 17]>(), any::<[u8; 17]>()), times in 0..2_000_usize,
    ) {
        let a = SketchSymbol::from_bytes(&a);
        let b = SketchSymbol::from_bytes(&b);
        let sum = (0..times).fold(a, |sum, _| sum.plus(b));
        let sent = (0..times).fold(a, |sum, _| {
            SketchSymbol::from_bytes(&sum.plus(b).to_bytes())
        });
        prop_assert_eq!(sum.to_bytes(), sent.to_bytes());
        prop_assert_eq!(sum.is_empty(), sent.is_empty());
        prop_assert_eq!(b.minus(sum).to_bytes(), b.minus(sent).to_bytes());
        let [low, ..] = (times as i64 * i64::from(b.count())).to_le_bytes();
        prop_assert_eq!(sum.minus(a).count(), low.cast_signed());
        prop_assert_eq!(
            SketchSymbol::from_bytes(&sum.to_bytes()).to_bytes(),
            sum.to_bytes()
        );
    }

    #[test]
    fn any_symbols_at_all_come_to_an_end(own in numbers(), seed: u64, kind in 0..4) {
        let items: Vec<_> = own
            .iter()
            .map(|number| element(&key(), *number, 0))
            .collect();
        let random = |index: usize, part: u8| {
            let mut hash = blake3::Hasher::new_keyed(&[part; 32]);
            let hash = hash
                .update(&seed.to_le_bytes())
                .update(&index.to_le_bytes())
                .finalize();
            *hash.as_bytes()
        };
        let hostile = |index: usize| {
            let hash = random(index, 1);
            let [number, times, ..] = hash;
            let (alone, _) = key().one(element(&key(), u64::from(number) % 16, 0));
            let taken = SketchSymbol::EMPTY.minus(alone);
            match kind {
                0 => SketchSymbol::from_bytes(hash.first_chunk().unwrap()), // noise
                1 => alone, // items where they may not belong
                2 => (0..times % 4).fold(taken, |sum, _| sum.minus(alone)),
                _ if times % 2 == 0 => alone.plus(taken),
                _ => taken,
            }
        };
        let symbols: Vec<_> = (0..2 * SYMBOLS_KEPT).map(hostile).collect();
        let mut decoder = decode(sketch(&items), &symbols, 1 + usize::from(random(0, 2)[0]));
        prop_assert!(decoder.received() <= SYMBOLS_KEPT);
        let before = (decoder.state(), decoder.received());
        if before.0 != DecoderState::Decoded {
            decoder.feed(&symbols);
            prop_assert!(decoder.received() <= SYMBOLS_KEPT);
            prop_assert!(matches!(
                decoder.state(),
                DecoderState::Contradicted | DecoderState::Exhausted
            ));
            prop_assert_eq!(decoder.difference(), None);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn a_difference_is_exactly_the_items_in_only_one_set(
        start in 0..1_000_000_u64,
        count in 0..600_u64,
        parts in 0..=8_u64,
        common in 0..200_u64,
        block in 1..200_usize,
    ) {
        let mine = count * parts / 8;
        let at = |from: u64, to: u64| elements(start + from..start + to);
        check_difference(
            at(0, mine),
            at(mine, count),
            &at(count, count + common),
            block,
        );
    }
}

#[test]
fn more_than_127_on_one_side_are_told_from_one() {
    for count in [1, 2, 127, 128, 129, 255, 256, 257, 258, 511, 512, 513, 600] {
        let items = elements(0..count);
        let common = elements(1_000..1_100);
        check_difference(items.clone(), Vec::new(), &common, 1);
        check_difference(Vec::new(), items, &common, 1);
    }
}

#[test]
fn symbols_a_difference_are_as_few_as_the_paper_says() {
    for (differences, rounds, most) in [
        (1, 20, 1.0),
        (2, 100, 1.9),
        (4, 100, 2.0),
        (10, 100, 1.8),
        (100, 30, 1.5),
        (600, 4, 1.45),
    ] {
        let symbols = (0..rounds).map(|round| {
            let from = round * 1_000;
            let half = differences / 2;
            let mine = elements(from..from + half);
            let theirs = elements(from + half..from + differences);
            let decoder = decode(sketch(&mine), &received(&sketch(&theirs)), 1);
            assert_eq!(decoder.state(), DecoderState::Decoded);
            decoder.received()
        });
        let mean = symbols.sum::<usize>() as f64 / (rounds * differences) as f64;
        assert!(
            (1.0..=most).contains(&mean),
            "{differences} differences: {mean} symbols each"
        );
    }
}

#[test]
fn equal_sets_need_one_symbol_and_too_many_differences_end_as_exhausted() {
    let same = sketch(&elements(0..100));
    let decoder = decode(same.clone(), &received(&same), 1);
    assert_eq!(
        (decoder.state(), decoder.received(), decoder.found()),
        (DecoderState::Decoded, 1, 0)
    );
    let nothing = SketchDifference {
        mine: Vec::new(),
        theirs: Vec::new(),
    };
    assert_eq!(decoder.difference(), Some(nothing));
    let decoder = decode(same, &received(&sketch(&elements(0..1_500))), 64);
    assert_eq!(
        (decoder.state(), decoder.received()),
        (DecoderState::Exhausted, SYMBOLS_KEPT)
    );
    assert_eq!(
        SketchDecoder::new(key(), SetSketch::new()).feed(&[]),
        DecoderState::Open
    );
}

#[test]
fn an_item_that_stands_where_it_does_not_belong_contradicts() {
    let item = element(&key(), 1, 0);
    let (alone, indices) = key().one(item);
    let elsewhere = (0..SYMBOLS_KEPT)
        .find(|index| !indices.clone().any(|own| own == *index))
        .unwrap();
    let mut symbols = vec![SketchSymbol::EMPTY; SYMBOLS_KEPT];
    symbols[elsewhere] = alone;
    assert_eq!(
        SketchDecoder::new(key(), SetSketch::new()).feed(&[alone]),
        DecoderState::Decoded,
        "it belongs to symbol 0"
    );
    let mut decoder = SketchDecoder::new(key(), SetSketch::new());
    assert_eq!(decoder.feed(&symbols), DecoderState::Contradicted);
    assert_eq!((decoder.received(), decoder.found()), (elsewhere + 1, 0));
    assert_eq!(decoder.feed(&symbols), DecoderState::Contradicted);
    assert_eq!(decoder.received(), elsewhere + 1);
}

#[test]
fn an_item_that_two_symbols_hand_to_each_other_contradicts() {
    let (alone, mut indices) = key().one(element(&key(), 1, 0));
    let mut symbols = [SketchSymbol::EMPTY; SYMBOLS_KEPT];
    symbols[0] = SketchSymbol::EMPTY.minus(alone);
    symbols[indices.nth(1).unwrap()] = SketchSymbol::EMPTY.minus(alone).minus(alone);
    let mut decoder = SketchDecoder::new(key(), SetSketch::new());
    assert_eq!(decoder.feed(&symbols), DecoderState::Contradicted);
    assert!(decoder.found() <= ITEMS_PER_SYMBOL_MAX * decoder.received());
}

#[test]
fn symbols_under_another_key_are_of_no_set() {
    let items = elements(0..30);
    let other = SketchKey::of(&SETS, 2);
    let mut theirs = SetSketch::new();
    (0..31).for_each(|number| theirs.add(&other, element(&other, number, 0)));
    let decoder = decode(sketch(&items), &received(&theirs), 64);
    assert_eq!(decoder.difference(), None);
    assert_ne!(element(&key(), 1, 0), element(&other, 1, 0));
    assert_ne!(key(), SketchKey::of(&SetKey::new([8; 32]), 1));
    assert_eq!(format!("{other:?}"), "SketchKey(2, ..)");
}

/// An attacker can find elements that collide under a guessed key, but under the cluster's key they
/// spread like any others.
#[test]
fn elements_chosen_under_another_key_do_not_crowd() {
    let guessed = SketchKey::of(&SetKey::new([9; 32]), 1);
    let crowd = |key: &SketchKey, number: u64| {
        let item = element(key, number, 0);
        let hash = item.to_bits().to_le_bytes()[0];
        (hash, key.one(item).1.nth(1))
    };
    let chosen: Vec<_> = (0..200_000)
        .filter(|number| crowd(&guessed, *number) == (0, Some(1)))
        .collect();
    let count = chosen.len() as f64;
    assert!(
        count > 400.0,
        "a hash byte of 0, and a second index of 1: {count}"
    );
    let mut hashes = [0_u32; 256];
    chosen
        .iter()
        .for_each(|number| hashes[usize::from(crowd(&key(), *number).0)] += 1);
    assert!(
        hashes.iter().all(|hashes| *hashes < 20),
        "two a byte are wanted: {hashes:?}"
    );
    let again = chosen
        .iter()
        .filter(|number| crowd(&key(), **number).1 == Some(1))
        .count() as f64;
    assert!(
        (again - count * 2.0 / 3.0).abs() < 5.0 * count.sqrt(),
        "{again} of {count}"
    );
    let items: Vec<_> = chosen
        .iter()
        .take(500)
        .map(|number| element(&key(), *number, 0))
        .collect();
    let symbols = decode(SetSketch::new(), &received(&sketch(&items)), 1).received();
    assert!(
        symbols < items.len() * 3 / 2,
        "{symbols} symbols for {} items",
        items.len()
    );
    check_difference(items, Vec::new(), &elements(1_000_000..1_000_100), 16);
}

#[test]
fn kept_symbols_have_the_documented_size() {
    assert_eq!(size_of::<SketchSymbol>() * SYMBOLS_KEPT, 20_480);
    assert_eq!((SketchItem::LENGTH, SketchSymbol::LENGTH), (12, 17));
}
