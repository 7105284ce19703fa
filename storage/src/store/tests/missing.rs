//! Any part of the log goes missing: a start notices it, the sets show it to other nodes, and their
//! records restore the store.

use super::super::{IdLookup, IncomingRecord, RecordSource, StoreReader};
use super::world::{CLAIMS, TestStore, record, settle};
use crate::disk::Disk;
use crate::index::IndexEngine;
use model::set::SetSum;
use model::{Home, Stamp, StoreRole};
use std::collections::BTreeMap;
use std::path::Path;

/// The files to delete from a cleanly closed store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MissingPart {
    Manifest,
    Index,
    FirstSegment,
    MiddleSegment,
    LastSegment,
    Segments,
    ManifestAndMiddleSegment,
    ManifestAndLastSegment,
    ManifestAndSegments,
    Log,
    LogAndIndex,
}

impl MissingPart {
    const ALL: [Self; 11] = [
        Self::Manifest,
        Self::Index,
        Self::FirstSegment,
        Self::MiddleSegment,
        Self::LastSegment,
        Self::Segments,
        Self::ManifestAndMiddleSegment,
        Self::ManifestAndLastSegment,
        Self::ManifestAndSegments,
        Self::Log,
        Self::LogAndIndex,
    ];

    /// Whether this case deletes the file `name` from the log's folder. `segments` is in log order.
    fn takes(self, name: &str, segments: &[String]) -> bool {
        let is_manifest = name == "MANIFEST";
        let is_segment = segments.iter().any(|segment| segment == name);
        let is = |place: usize| segments.get(place).is_some_and(|segment| segment == name);
        match self {
            Self::Index => false,
            Self::Manifest => is_manifest,
            Self::FirstSegment => is(0),
            Self::MiddleSegment => is(1),
            Self::LastSegment => is(segments.len() - 1),
            Self::Segments => is_segment,
            Self::ManifestAndMiddleSegment => is_manifest || is(1),
            Self::ManifestAndLastSegment => is_manifest || is(segments.len() - 1),
            Self::ManifestAndSegments => is_manifest || is_segment,
            Self::Log | Self::LogAndIndex => true,
        }
    }

    fn takes_index(self) -> bool {
        matches!(self, Self::Index | Self::LogAndIndex)
    }

    fn takes_records(self) -> bool {
        !matches!(self, Self::Index | Self::Manifest)
    }

    /// Whether the index still lists the lost records, so that no answer silently omits them.
    fn stays_known(self) -> bool {
        matches!(
            self,
            Self::FirstSegment | Self::MiddleSegment | Self::LastSegment | Self::Segments
        ) || self == Self::ManifestAndMiddleSegment
    }

    fn remove(self, world: &TestStore) {
        let dir = Path::new("/wal");
        let names = world.disk.list(dir).unwrap();
        let segments: Vec<_> = names
            .iter()
            .filter(|name| name.ends_with(".log"))
            .cloned()
            .collect();
        assert!(segments.len() > 2, "{segments:?}");
        for name in names.iter().filter(|name| self.takes(name, &segments)) {
            world.disk.remove(&dir.join(name)).unwrap();
        }
        if self.takes_index() {
            std::fs::remove_dir_all(&world.db_dir).unwrap();
        }
    }
}

fn sums(reader: &StoreReader) -> BTreeMap<Home, SetSum> {
    reader.homes().unwrap().into_iter().collect()
}

/// How many records can be read. The sets must hold these and no others.
fn readable(reader: &StoreReader, gone: MissingPart) -> usize {
    let mut elements = 0;
    for home in (0..Home::COUNT).filter_map(Home::from_number) {
        for element in reader.elements(home, None, Stamp::MAX, usize::MAX).unwrap() {
            let found = reader.get(&element.id).unwrap();
            assert!(
                matches!(found, IdLookup::Found(_)),
                "{gone:?}: {found:?} is in the set of {home}"
            );
            elements += 1;
        }
    }
    let found = (0..CLAIMS).map(|n| reader.get(&record(n).id()).unwrap());
    let readable = found.filter(|found| match found {
        IdLookup::Found(_) => true,
        IdLookup::Damaged(_) => {
            assert!(gone.stays_known(), "{gone:?}");
            false
        }
        IdLookup::Absent => {
            assert!(
                !gone.stays_known(),
                "{gone:?}: an acknowledged record is said never to have been"
            );
            false
        }
        IdLookup::Erased(_) => panic!("nothing was erased"),
    });
    assert_eq!(readable.count(), elements, "{gone:?}");
    elements
}

fn check(engine: IndexEngine, gone: MissingPart) {
    let dir = tempfile::tempdir().unwrap();
    let mut world = TestStore::on(engine, dir.path()).filled(0..CLAIMS);
    world.had_log = true;
    let (appender, reader, report) = world.open();
    assert_eq!((report.recovery.missing().count(), report.lost), (0, 0));
    let whole = sums(&reader);
    let held = |n: usize| match reader.get(&record(n).id()).unwrap() {
        IdLookup::Found(found) => found.stamp(),
        IdLookup::Erased(_) | IdLookup::Absent | IdLookup::Damaged(_) => {
            panic!("{n} was acknowledged")
        }
    };
    let source = RecordSource::Owner { settled: None };
    let held: Vec<_> = (0..CLAIMS)
        .map(|n| IncomingRecord {
            record: record(n),
            archive: None,
            stamp: held(n),
            role: StoreRole::Owned,
            source,
        })
        .collect();
    appender.seal().unwrap();
    drop(reader);

    gone.remove(&world);
    for start in ["the first start", "a later one"] {
        let (appender, reader, report) = world.open();
        settle(&mut appender.maintenance());
        let is_reported = report.recovery.missing().next().is_some();
        assert_eq!(
            is_reported,
            gone.takes_records(),
            "{engine}, {gone:?}: {start} says {}",
            report.recovery
        );
        let readable = readable(&reader, gone);
        assert_eq!(readable < CLAIMS, gone.takes_records(), "{gone:?}");
        assert_eq!(
            report.lost > 0,
            gone.stays_known(),
            "{gone:?}: {start} knows of {}",
            report.lost
        );
        assert_eq!(
            sums(&reader) == whole,
            !gone.takes_records(),
            "{gone:?}: others are told that all is here"
        );
        reader
            .shared
            .check_all(&mut |_| {})
            .unwrap_or_else(|error| panic!("{gone:?}: {error}"));
        appender.seal().unwrap();
    }

    let (mut appender, reader, _) = world.open();
    appender.merge(held, world.wall_ms).unwrap();
    assert_eq!(sums(&reader), whole, "{engine}, {gone:?}");
    assert_eq!(readable(&reader, gone), CLAIMS);
    assert!(appender.maintenance().close_gaps().unwrap(), "{gone:?}");
    while appender.maintenance().compact().unwrap().is_some() {}
    appender.seal().unwrap();
    drop(reader);
    let (_appender, reader, report) = world.open();
    assert_eq!(report.recovery.damages, [], "{gone:?}");
    assert!(report.rebuilt.is_none(), "{gone:?}: {:?}", report.rebuilt);
    let verified = reader.verify(&mut |_| {}).unwrap();
    assert!(verified.is_sound(), "{engine}, {gone:?}: {verified:?}");
}

#[test]
fn any_loss_in_a_log_is_noticed_shown_to_peers_and_repaired_by_them() {
    for gone in MissingPart::ALL {
        check(IndexEngine::Sled, gone);
    }
    check(IndexEngine::Fjall, MissingPart::MiddleSegment);
    check(IndexEngine::Fjall, MissingPart::ManifestAndLastSegment);
}

#[test]
fn gaps_stay_open_until_every_lost_record_is_back() {
    let dir = tempfile::tempdir().unwrap();
    let world = TestStore::on(IndexEngine::Sled, dir.path()).filled(0..CLAIMS);
    MissingPart::MiddleSegment.remove(&world);
    let (appender, reader, report) = world.open();
    let missing = report.recovery.missing().collect::<Vec<_>>();
    assert!(!appender.maintenance().close_gaps().unwrap());
    let found = appender.maintenance().scrub(u64::MAX).unwrap();
    let named = found
        .damages
        .iter()
        .flat_map(|damage| appender.maintenance().unreadable_in(damage).unwrap());
    assert_eq!(
        (missing.len(), named.count() as u64),
        (1, report.lost),
        "the scrubber names each of them"
    );
    drop(reader);
}

#[test]
fn a_closed_time_stays_closed_after_the_end_of_the_log_is_lost() {
    let dir = tempfile::tempdir().unwrap();
    let mut world = TestStore::on(IndexEngine::Sled, dir.path()).filled(0..CLAIMS);
    world.wall_ms += 60_000;
    let (mut appender, reader, _) = world.open();
    let until = Stamp::new(world.wall_ms - 10, 0).unwrap();
    appender.raise_ceiling(until, world.wall_ms).unwrap();
    assert_eq!(reader.close(until), until);
    appender.seal().unwrap();
    drop(reader);
    MissingPart::LastSegment.remove(&world);
    world.wall_ms += 1;
    let (mut appender, reader, _) = world.open();
    let late = IncomingRecord {
        record: record(CLAIMS),
        archive: None,
        stamp: until,
        role: StoreRole::Owned,
        source: RecordSource::Other,
    };
    appender.merge(vec![late], world.wall_ms).unwrap();
    let IdLookup::Found(found) = reader.get(&record(CLAIMS).id()).unwrap() else {
        panic!("it was stored")
    };
    assert!(
        found.stamp() > until,
        "a late record got in under a stamp that was closed: {}",
        found.stamp()
    );
    assert!(reader.closed() >= until);
}
