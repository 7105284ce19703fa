//! The claims of a row share a frame, and are still erased and repaired one by one.

use super::super::{IdLookup, StoreReader, StoreWriter};
use super::erasure::log_holds;
use super::world::{TestStore, agent, copy_of_index, key, record};
use crate::disk::Disk;
use crate::log::{FIRST_VERSION, ROWS_SINCE};
use model::editions::EDITION_META_KEY;
use model::record::{Meta, Object, Predicate, Subject, Text};
use model::{QuestionSelector, Record, RecordBody, RecordId, Timestamp, acceptance};
use std::ops::ControlFlow;
use std::path::Path;

/// Ten claims by one author, on one subject, with one time and source.
pub(super) fn row(subject: &str) -> Vec<Record> {
    let cell = |column: u8| {
        let RecordBody::Assertion(mut claim) = record(3).envelope().body().clone() else {
            panic!("the first records are claims")
        };
        claim.subject = Subject::new(subject).unwrap();
        claim.predicate = Predicate::new(format!("{column}th")).unwrap();
        claim.object = Object::Text(Text::new(value(column)).unwrap());
        acceptance::sign(RecordBody::Assertion(claim), &[key(0)]).unwrap()
    };
    (0..10).map(cell).collect()
}

/// Eight letters that no other cell of the row has.
fn value(column: u8) -> String {
    char::from(b'a' + column).to_string().repeat(8)
}

fn open(world: &TestStore, version: u16) -> (StoreWriter, StoreReader) {
    let (mut writer, reader, _) = world.open();
    writer.raise_version(version).unwrap();
    (writer, reader)
}

pub(super) fn check_served(reader: &StoreReader, claims: &[Record]) {
    for claim in claims {
        let IdLookup::Found(found) = reader.get(&claim.id()).unwrap() else {
            panic!("{} is not served", claim.id())
        };
        assert_eq!(&found.to_envelope().unwrap(), claim.envelope());
    }
    let verified = reader.verify(&mut |_| {}).unwrap();
    assert!(verified.is_sound(), "{verified:?}");
}

#[test]
fn a_claim_in_a_row_takes_little_more_than_its_id_and_signature() {
    let bytes_a_claim = |version, cells: u8| {
        let world = TestStore::new();
        let (mut writer, reader) = open(&world, version);
        writer.append(vec![record(0)], world.wall_ms).unwrap();
        let before = reader.log_bytes();
        let claims = row("item://i0000001")[..cells.into()].to_vec();
        writer.append(claims, world.wall_ms).unwrap();
        (reader.log_bytes() - before) / u64::from(cells)
    };
    let versions = [FIRST_VERSION, ROWS_SINCE.into()];
    let bytes = [10, 1].map(|cells| versions.map(|version| bytes_a_claim(version, cells)));
    expect_test::expect!["[[372, 136], [407, 308]]"].assert_eq(&format!("{bytes:?}"));
}

#[test]
fn erasing_one_claim_leaves_the_rest_of_its_row() {
    let world = TestStore::new();
    let (mut writer, reader) = open(&world, ROWS_SINCE.into());
    let subject = "person://ada";
    let claims = row(subject);
    writer.append(claims.clone(), world.wall_ms).unwrap();
    for (column, claim) in (0..).zip(&claims) {
        let secret = value(column);
        assert!(log_holds(&world.disk, secret.as_bytes()));
        let at = Timestamp::from_ms(9).unwrap();
        writer.erase(claim.id(), agent(5), at).unwrap();
        while writer.maintenance().compact().unwrap().is_some() {}
        assert!(!log_holds(&world.disk, secret.as_bytes()));
        check_served(&reader, &claims[usize::from(column) + 1..]);
    }
    assert!(!log_holds(&world.disk, subject.as_bytes()));
}

#[test]
fn each_claim_of_a_damaged_row_stays_known_through_a_rebuild_and_is_repaired() {
    let world = TestStore::new();
    let (mut writer, reader) = open(&world, ROWS_SINCE.into());
    let claims = Vec::from_iter((0..9).flat_map(|n| row(&format!("item://{n}"))));
    writer.append(claims.clone(), world.wall_ms).unwrap();
    let hit = &claims[10..20];
    let entry = reader.shared.id_entry(&hit[4].id()).unwrap().unwrap();
    let file = world.disk.open(Path::new("/wal/0000000001-0000.log"));
    file.unwrap()
        .write_all_at(b"damage", entry.position.at.into())
        .unwrap();

    let mut maintenance = writer.maintenance();
    let damages = maintenance.scrub(u64::MAX).unwrap().damages;
    let mut expected = Vec::from_iter(hit.iter().map(|claim| (claim.home(), claim.id())));
    expected.sort();
    assert_eq!(maintenance.unreadable_in(&damages[0]).unwrap(), expected);
    maintenance.mend(&damages[0]);
    maintenance.compact().unwrap().unwrap();
    drop((writer, reader, maintenance));

    let (mut writer, reader, _) = world.open();
    for claim in hit {
        assert!(matches!(reader.get(&claim.id()), Ok(IdLookup::Damaged(_))));
    }
    writer.append(hit.to_vec(), world.wall_ms).unwrap();
    writer.maintenance().mend(&damages[0]);
    writer.maintenance().compact().unwrap().unwrap();
    check_served(&reader, &claims);
}

#[test]
fn old_segments_are_converted_once_the_version_has_rows_unless_compaction_is_off() {
    for (garbage_percent_max, converts) in [(50, true), (100, false)] {
        let mut world = TestStore::new();
        world.settings.garbage_percent_max = garbage_percent_max;
        let (mut writer, reader) = open(&world, FIRST_VERSION);
        let claims = Vec::from_iter((0..20).flat_map(|n| row(&format!("item://{n}"))));
        writer.append(claims.clone(), world.wall_ms).unwrap();
        assert_eq!(writer.maintenance().compact().unwrap(), None);
        let before = reader.log_bytes();
        writer.raise_version(ROWS_SINCE.into()).unwrap();
        for _ in writer.sealed_segments() {
            assert_eq!(writer.maintenance().compact().unwrap().is_some(), converts);
        }
        assert_eq!(writer.maintenance().compact().unwrap(), None);
        assert_eq!(reader.log_bytes() < before * 3 / 5, converts);
        check_served(&reader, &claims);
        drop((writer, reader));
        check_served(&world.open().1, &claims);
    }
}

/// The cells that the edition of `day` signs: all on the first day, and later the even columns.
fn edition(day: u8) -> Vec<Record> {
    let marked = |cell: Record| {
        let mut claim = cell.envelope().body().assertion().unwrap().clone();
        claim.timestamp = Timestamp::from_ms(day.into()).unwrap();
        claim.source_hash = Some(RecordId([day; 32]));
        let mark = (EDITION_META_KEY.to_owned(), format!("{day}.00000000"));
        claim.meta = Meta::new([mark].into()).unwrap();
        acceptance::sign(claim.into(), &[key(0)]).unwrap()
    };
    let cells = ["a", "b"].into_iter().flat_map(row);
    cells
        .step_by(if day == 1 { 1 } else { 2 })
        .map(marked)
        .collect()
}

#[test]
fn the_cells_of_a_row_share_the_entries_of_their_author_and_source() {
    let world = TestStore::new();
    let (mut writer, reader) = open(&world, ROWS_SINCE.into());
    for day in 1..=40 {
        writer.append(edition(day), world.wall_ms).unwrap();
    }
    let entries = |table: &[u8]| {
        let mut count = 0;
        let visit = &mut |_: &[u8], _: &[u8]| {
            count += 1;
            ControlFlow::Continue(())
        };
        copy_of_index(&reader).scan(table, &[], visit).unwrap();
        count
    };
    let listed = |origin| {
        let selector = QuestionSelector::Origin(origin);
        let mut all = Vec::new();
        while let page @ [_, ..] = &reader.questions(&selector, all.last(), 3).unwrap()[..] {
            all.extend_from_slice(page);
        }
        all.len()
    };
    assert_eq!([entries(b"a"), entries(b"e")], [40 * 2 * 2, 0]);
    assert_eq!(
        [agent(0).0, [1; 32], [20; 32], [99; 32]].map(listed),
        [20, 20, 10, 0]
    );
    for (erased, cell) in (1..).zip(edition(20)) {
        let at = Timestamp::from_ms(99).unwrap();
        writer.erase(cell.id(), agent(5), at).unwrap();
        assert_eq!(listed([20; 32]), 10 - erased);
        assert_eq!(entries(b"a"), 2 * (80 - erased / 5));
    }
    check_served(&reader, &edition(1));
}
