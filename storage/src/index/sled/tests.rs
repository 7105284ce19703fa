use super::*;
use crate::index::conformance::{SMALL, copy_folder, everything, scanned};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU16, Ordering};

/// Sets thirty keys to one value.
fn all_to(value: u8) -> IndexBatch {
    let mut batch = IndexBatch::default();
    (0..30).for_each(|key| batch.put(vec![key], vec![value; 1 + usize::from(value % 7)]));
    batch
}

fn first_bytes(index: &SledIndex) -> Vec<u8> {
    everything(index).values().map(|value| value[0]).collect()
}

#[test]
fn a_closed_index_can_be_opened_again_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let settings = IndexSettings {
        sled_flush_ms: Some(1),
        ..SMALL
    };
    for n in 0..60 {
        let index = SledIndex::open(dir.path(), &settings).unwrap();
        index.apply(all_to(n)).unwrap();
    }
}

#[test]
fn a_kill_leaves_only_whole_batches() {
    let dir = tempfile::tempdir().unwrap();
    let live = dir.path().join("live");
    let index = SledIndex::open(&live, &SMALL).unwrap();
    for n in 0..60 {
        index.apply(all_to(n)).unwrap();
        if n % 10 == 0 {
            index.flush().unwrap();
        }
        let copy = dir.path().join(n.to_string());
        copy_folder(&live, &copy);
        let found = first_bytes(&SledIndex::open(&copy, &SMALL).unwrap());
        assert_eq!(found, [found[0]; 30]);
        assert!((n / 10 * 10..=n).contains(&found[0]), "{n}: {found:?}");
    }
}

#[test]
fn a_batch_without_its_end_is_left_out_for_good() {
    let dir = tempfile::tempdir().unwrap();
    let settings = IndexSettings {
        sled_memtable_entries: 1_000,
        ..SMALL
    };
    let open = || SledIndex::open(dir.path(), &settings).unwrap();
    let index = open();
    index.apply(all_to(1)).unwrap();
    let records = index.tree.len();
    index.apply(all_to(6)).unwrap();
    index.tree.pop_max().unwrap();
    assert!(index.tree.len() > records, "a part of the batch is left");
    drop(index);
    open().apply(IndexBatch::default()).unwrap();
    assert_eq!(first_bytes(&open()), [1; 30]);
}

#[test]
fn the_journal_stays_short_while_the_same_keys_change() {
    let dir = tempfile::tempdir().unwrap();
    let settings = IndexSettings {
        sled_memtable_entries: 200,
        ..SMALL
    };
    let index = SledIndex::open(dir.path(), &settings).unwrap();
    (0..=250).for_each(|n| index.apply(all_to(n)).unwrap());
    assert!(index.tree.scan_prefix("J").count() < 100);
    assert_eq!(first_bytes(&index), [250; 30]);
}

#[test]
fn the_memtable_grows_with_the_pages_up_to_its_limit() {
    let dir = tempfile::tempdir().unwrap();
    let mut index = SledIndex::open(dir.path(), &SMALL).unwrap();
    let capacity = |index: &SledIndex| index.writer.lock().unwrap().memtable_capacity;
    assert_eq!(capacity(&index), 24);
    let mut keys = (0_u16..).map(|n| n.wrapping_mul(40_503).to_be_bytes());
    let mut add_ten = || {
        let mut batch = IndexBatch::default();
        (keys.by_ref().take(10)).for_each(|key| batch.set(&key, Some(&[])));
        index.apply(batch).unwrap();
        index.memtable().len()
    };
    let mut sizes = (0..400).map(|_| add_ten()).enumerate();
    let (_, entries) = sizes.find(|(n, size)| *n >= 200 && *size > 48).unwrap();
    assert_eq!(capacity(&index), 96);

    // A restart must not make the first write wait until the memtable is small again.
    index.flush().unwrap();
    drop(index);
    index = SledIndex::open(dir.path(), &SMALL).unwrap();
    assert_eq!(capacity(&index), entries);
}

#[test]
fn the_file_stays_within_twice_its_contents() {
    // sled reuses a segment only once every reader in the process has moved on, so a stalled thread
    // of another test can enlarge a file. Without the cleaner, every ratio is above 2.5.
    let mut ratios = Vec::new();
    for _ in 0..3 {
        match file_bytes_per_content_byte() {
            ..2.0 => return,
            ratio => ratios.push(ratio),
        }
    }
    panic!("the files were {ratios:.2?} times as large as their contents");
}

fn file_bytes_per_content_byte() -> f64 {
    let dir = tempfile::tempdir().unwrap();
    let settings = IndexSettings {
        sled_segment_bytes: 64 << 10,
        sled_memtable_entries: 1_000,
        ..SMALL
    };
    let index = SledIndex::open(dir.path(), &settings).unwrap();
    for numbers in Vec::from_iter(0..100_000_u32).chunks(500) {
        let mut batch = IndexBatch::default();
        for number in numbers {
            let hash = blake3::hash(&number.to_le_bytes());
            let partition = [hash.as_bytes()[0] % 8];
            let key = [&partition[..], &number.to_be_bytes()].concat();
            batch.set(&key, Some(hash.as_bytes()));
        }
        index.apply(batch).unwrap();
        // A segment is freed only after later ones are synced, so a busy disk must not fall behind.
        index.flush().unwrap();
    }
    let values = index.tree.iter().values();
    let contents: usize = values.map(|it| it.unwrap().len()).sum();
    let file = dir.path().join(FILE).metadata().unwrap().len();
    file as f64 / contents as f64
}

#[test]
fn a_reader_misses_no_entry_while_pages_split() {
    let dir = tempfile::tempdir().unwrap();
    let index = SledIndex::open(dir.path(), &SMALL).unwrap();
    let key = |n: u16| n.wrapping_mul(40_503).to_be_bytes().to_vec();
    let written = AtomicU16::new(0);
    std::thread::scope(|threads| {
        let writer = threads.spawn(|| {
            for n in 0..2_000 {
                let mut batch = IndexBatch::default();
                batch.put(key(n), Vec::new());
                index.apply(batch).unwrap();
                written.store(n + 1, Ordering::Release);
            }
        });
        while !writer.is_finished() {
            let count = written.load(Ordering::Acquire);
            let found = scanned(&index, &[], &[], usize::MAX);
            assert!(found.is_sorted_by(|one, next| one < next));
            assert!((0..count).all(|n| found.binary_search(&(key(n), Vec::new())).is_ok()));
        }
    });
}

fn keys(length_min: usize) -> impl Strategy<Value = Vec<u8>> {
    prop::collection::vec(prop::sample::select(vec![0, 1, 2, 9, 255]), length_min..7)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn reads_agree_with_a_map_wherever_the_sweep_is(
        sled_memtable_entries in prop::sample::select(vec![0, 40, 200, 5_000]),
        steps in prop::collection::vec(
            (
                prop::collection::vec((keys(1), prop::option::weighted(0.7, keys(0))), 0..200),
                (keys(0), 0..3_usize, keys(0)),
                prop::bool::weighted(0.2),
            ),
            1..30,
        ),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let settings = IndexSettings { sled_memtable_entries, ..SMALL };
        let mut index = SledIndex::open(dir.path(), &settings).unwrap();
        let mut map = BTreeMap::new();
        for (changes, (mut prefix, prefix_length, from), reopens) in steps {
            let mut batch = IndexBatch::default();
            for (key, value) in changes {
                prop_assert!(
                    batch.change(&key).is_some() || index.get(&key)?.as_ref() == map.get(&key)
                );
                batch.set(&key, value.as_deref());
                match value {
                    Some(value) => map.insert(key, value),
                    None => map.remove(&key),
                };
            }
            index.apply(batch)?;
            if reopens {
                index.flush()?;
                drop(index);
                index = SledIndex::open(dir.path(), &settings)?;
            }
            prop_assert!(index.memtable().len() <= sled_memtable_entries * MEMTABLE_GROWTH_MAX);
            prop_assert_eq!(&everything(&index), &map);
            prefix.truncate(prefix_length);
            let mut wanted = Vec::from_iter(map.clone());
            wanted.retain(|(key, _)| key.starts_with(&prefix) && *key >= from);
            prop_assert_eq!(scanned(&index, &prefix, &from, usize::MAX), wanted);
        }
    }
}

#[test]
fn an_index_that_is_extended_in_order_has_all_entries_and_no_journal() {
    let dir = tempfile::tempdir().unwrap();
    let index = SledIndex::open(dir.path(), &SMALL).unwrap();
    let mut expected = BTreeMap::new();
    for first in (0..250_u8).step_by(10) {
        let mut batch = IndexBatch::default();
        for key in first..first + 10 {
            batch.put(vec![key], vec![key; 9]);
            expected.insert(vec![key], vec![key; 9]);
        }
        index.extend(batch).unwrap();
        assert_eq!(everything(&index), expected);
    }
    assert_eq!(index.tree.scan_prefix(b"J").count(), 0);
    index.flush().unwrap();
    drop(index);
    let reopened = SledIndex::open(dir.path(), &SMALL).unwrap();
    assert_eq!(everything(&reopened), expected);
}
