//! A rule hides its records at once, and a sweep erases them without changing the store's sets.

use super::super::{CompactionScope, IdLookup, StoreReader, StoreWriter};
use super::erasure::log_holds;
use super::world::{CLAIMS, TestStore, agent, record, records, settle};
use crate::index::IndexEngine;
use model::erasure::{ErasureNote, ErasureRule, RULES_SINCE};
use model::record::Subject;
use model::{ErasedRecord, Stamp, Timestamp};

/// Whether the claim with this number is about `b` or `b/c/d`.
fn is_covered(number: usize) -> bool {
    number % 4 >= 2
}

fn with_rules(mut world: TestStore) -> TestStore {
    world.settings.log.version_max = RULES_SINCE;
    world
}

/// Opens a store that has the first `count` claims.
fn filled(world: &TestStore, count: usize) -> (StoreWriter, StoreReader) {
    let (mut writer, reader, _) = world.open();
    writer.raise_version(RULES_SINCE).unwrap();
    writer.append(records(0..count), world.wall_ms).unwrap();
    (writer, reader)
}

fn rule_for_b(until: Stamp) -> ErasedRecord {
    let rule = ErasureRule::of_prefix(&Subject::new("b").unwrap(), until);
    ErasureNote::Rule(rule).tombstone(until, agent(5), Timestamp::EPOCH)
}

fn tombstone(reader: &StoreReader, number: usize) -> Option<ErasedRecord> {
    match reader.get(&record(number).id()).unwrap() {
        IdLookup::Erased(tombstone) => Some(tombstone),
        IdLookup::Found(_) => None,
        other @ (IdLookup::Absent | IdLookup::Damaged(_)) => panic!("{number}: {other:?}"),
    }
}

fn must_hide_the_covered(reader: &StoreReader) {
    for number in 0..CLAIMS {
        assert_eq!(tombstone(reader, number).is_some(), is_covered(number));
    }
}

fn sweep(writer: &mut StoreWriter) {
    while writer.sweep().unwrap() {}
    writer.roll(CompactionScope::Routine).unwrap();
    while writer.maintenance().compact().unwrap().is_some() {}
}

#[test]
fn a_rule_survives_a_restart_before_its_sweep_and_leaves_no_body() {
    for engine in IndexEngine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let world = with_rules(TestStore::on(*engine, dir.path()));
        let (mut writer, reader) = filled(&world, CLAIMS);
        let home = record(3).home();
        let elements = |reader: &StoreReader| {
            let all = reader.elements(home, None, Stamp::MAX, CLAIMS).unwrap();
            Vec::from_iter(all.iter().map(|it| (it.id, it.stamp, it.leaf)))
        };
        let before = elements(&reader);
        let rule = rule_for_b(Stamp::end_of_ms(world.wall_ms));
        writer.take_erasures(&[rule]).unwrap();
        must_hide_the_covered(&reader);
        writer.seal().unwrap();
        drop(reader);

        let (mut writer, reader, _) = world.open();
        settle(&mut writer.maintenance());
        must_hide_the_covered(&reader);
        assert!(reader.has_erased_bodies().unwrap());
        sweep(&mut writer);
        assert!(!reader.has_erased_bodies().unwrap());
        must_hide_the_covered(&reader);
        for number in 0..CLAIMS {
            let signature = record(number).envelope().signatures()[0].0;
            assert_eq!(log_holds(&world.disk, &signature), !is_covered(number));
        }
        assert_eq!(elements(&reader), before);
        assert!(reader.verify(&mut |_| {}).unwrap().is_sound());
    }
}

#[test]
fn a_record_that_is_accepted_after_a_rule_stays_although_the_clock_lags() {
    let world = with_rules(TestStore::new());
    let (mut writer, reader) = filled(&world, 4);
    let rule = rule_for_b(Stamp::end_of_ms(world.wall_ms + 200));
    writer.take_erasures(&[rule]).unwrap();
    writer.append(records(4..8), world.wall_ms).unwrap();
    sweep(&mut writer);
    let erased = (0..8).filter(|number| tombstone(&reader, *number).is_some());
    assert_eq!(Vec::from_iter(erased), [2, 3]);
}

#[test]
fn owners_that_swept_a_record_at_different_stamps_keep_the_same_tombstone() {
    let mut owners = [0, 7].map(|later_ms| {
        let mut world = with_rules(TestStore::new());
        let rule = rule_for_b(Stamp::end_of_ms(world.wall_ms + 100));
        world.wall_ms += later_ms;
        let (mut writer, reader) = filled(&world, 4);
        writer.take_erasures(&[rule]).unwrap();
        sweep(&mut writer);
        (writer, reader)
    });
    let both = owners.each_ref().map(|(_, it)| tombstone(it, 3).unwrap());
    assert_ne!(both[0], both[1]);
    for (writer, reader) in &mut owners {
        both.iter()
            .for_each(|it| writer.take_erasures(&[*it]).unwrap());
        assert_eq!(tombstone(reader, 3), Some(both[0]));
        assert!(reader.verify(&mut |_| {}).unwrap().is_sound());
    }
}

#[test]
fn a_short_tombstone_erases_no_record_that_no_rule_covers() {
    let world = with_rules(TestStore::new());
    let (mut writer, reader) = filled(&world, 1);
    let forged = ErasedRecord {
        id: record(0).id(),
        home: record(0).home(),
        ..rule_for_b(Stamp::end_of_ms(world.wall_ms))
    };
    writer.take_erasures(&[forged.shortened()]).unwrap();
    assert_eq!(tombstone(&reader, 0), None);
}

#[test]
fn a_purge_waits_until_a_dropped_partition_has_left_the_index() {
    let world = with_rules(TestStore::new());
    let (mut writer, reader) = filled(&world, CLAIMS);
    let home = record(3).home();
    let held = reader.root(home, Stamp::MAX).unwrap();
    assert!(writer.drop_home(home, 7, held).unwrap());
    let rule = ErasureRule::of_subject(
        &Subject::new("b/c/d").unwrap(),
        Stamp::end_of_ms(world.wall_ms),
    );
    let note = ErasureNote::Rule(rule).tombstone(Stamp::from_bits(1), agent(5), Timestamp::EPOCH);
    writer.take_erasures(&[note]).unwrap();
    assert!(!writer.maintenance().purge(&mut || {}).unwrap());
    settle(&mut writer.maintenance());
    sweep(&mut writer);
    assert!(!reader.is_purged().unwrap());
    assert!(writer.maintenance().purge(&mut || {}).unwrap());
    assert!(reader.is_purged().unwrap());
}
