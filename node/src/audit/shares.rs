//! Divides the space of the audit log among keys: each key gets an equal share, and the others may
//! use its unused part. This module only decides; [`super::files`] removes the entries.

use serde::Deserialize;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Bytes of entries by the name of the key; those without one are together.
pub(super) type KeyBytes = BTreeMap<Option<String>, u64>;

/// What is read of an entry.
#[derive(Deserialize)]
struct EntryKey<'a> {
    #[serde(borrow, default)]
    key: Option<Cow<'a, str>>,
}

/// How much of these lines each key has.
pub(super) fn bytes_by_key(lines: &[u8]) -> KeyBytes {
    let mut bytes = KeyBytes::new();
    for line in lines.split_inclusive(|byte| *byte == b'\n') {
        *bytes.entry(key_of(line)).or_default() += line.len() as u64;
    }
    bytes
}

/// Adds what keys have elsewhere.
pub(super) fn add(sums: &mut KeyBytes, more: KeyBytes) {
    for (key, bytes) in more {
        *sums.entry(key).or_default() += bytes;
    }
}

/// How much each key has to give up, of those that have too much, so that all fit.
pub(super) fn excess(mut used: KeyBytes, room: u64) -> KeyBytes {
    let share = fair_share(used.values().copied().collect(), room);
    used.retain(|_, bytes| {
        *bytes = bytes.saturating_sub(share);
        *bytes > 0
    });
    used
}

/// The most bytes that one key may have so that all have room. A key that needs less than its share
/// leaves the rest to the others.
fn fair_share(mut wanted: Vec<u64>, mut room: u64) -> u64 {
    wanted.sort_unstable();
    let sharers = (1..=wanted.len() as u64).rev();
    for (wanted, sharers) in wanted.into_iter().zip(sharers) {
        let share = room / sharers;
        if wanted > share {
            return share;
        }
        room -= wanted;
    }
    u64::MAX
}

/// The lines without the first ones of keys that have too much, which is less then.
pub(super) fn thinned(lines: &[u8], excess: &mut KeyBytes) -> Vec<u8> {
    let mut left = Vec::new();
    for line in lines.split_inclusive(|byte| *byte == b'\n') {
        let key = key_of(line);
        match excess.get_mut(&key) {
            Some(bytes) if *bytes > line.len() as u64 => *bytes -= line.len() as u64,
            Some(_) => drop(excess.remove(&key)),
            // A line that a crash has cut off would spoil the next line.
            None if line.ends_with(b"\n") => left.extend_from_slice(line),
            None => {}
        }
    }
    left
}

fn key_of(line: &[u8]) -> Option<String> {
    let entry: EntryKey<'_> = serde_json::from_slice(line).ok()?;
    entry.key.map(Cow::into_owned)
}

#[test]
fn a_key_that_wants_little_gets_it_and_the_others_share_the_rest() {
    assert_eq!(fair_share(vec![50, 10, 40], 100), u64::MAX);
    assert_eq!(fair_share(vec![500, 10, 40], 100), 50);
    assert_eq!(fair_share(vec![500, 10, 400], 100), 45);
    assert_eq!(fair_share(vec![500], 100), 100);
    assert_eq!(fair_share(vec![1, 1], 0), 0);
}

#[test]
fn only_the_oldest_lines_of_a_key_over_its_share_are_removed() {
    let line = |key: &str, number: u64| format!("{{\"at\":{number},\"key\":\"{key}\"}}\n");
    let own = |key: &str| (0..4).map(|number| line(key, number)).collect::<String>();
    let lines = format!("{}{}{{\"at\":1", own("a"), line("b", 9));
    let length = line("a", 0).len() as u64;
    let mut used = bytes_by_key(lines.as_bytes());
    assert_eq!(used.remove(&None), Some(7));
    let mut excess = excess(used, 3 * length);
    assert_eq!(excess, [(Some("a".to_owned()), 2 * length)].into());
    let left = thinned(lines.as_bytes(), &mut excess);
    let expected = [line("a", 2), line("a", 3), line("b", 9)].concat();
    assert_eq!(
        (String::from_utf8(left).unwrap(), excess.len()),
        (expected, 0)
    );
}
