//! Silent disk faults: log blocks that are stale, misplaced or missing, possibly with valid
//! checksums.
//!
//! Every acknowledged record must be served unchanged, reported as damaged and repairable, or
//! covered by a loss reported on opening. It is never silently omitted or replaced. The tests run
//! on both the in-memory and the real disk, and with the frames of rows.

use ed25519_dalek::SigningKey;
use model::record::{
    Assertion, Authors, Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text,
    Validity, Vector,
};
use model::set::SetKey;
use model::{AgentId, Record, RecordBody, RecordId, Timestamp, acceptance};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use storage::disk::{Disk, DiskCrash, MemoryDisk, StdDisk};
use storage::index::IndexEngine;
use storage::log::{self, DamageKind, FIRST_VERSION, LogDamage, ROWS_SINCE};
use storage::store::{
    CompactionScope, IdLookup, OpenReport, Store, StoreReader, StoreSettings, StoreSetup,
    StoreWriter,
};

const WALL_MS: u64 = 1_785_000_000_000;
/// How many records are written, each in a batch of its own.
const RECORDS: usize = 150;
/// The segment size in bytes, enough for about thirty records.
const SEGMENT: u32 = 16 << 10;
/// Size of the blocks that the disk loses or misplaces, in bytes. Like the segments, they are
/// smaller than real ones.
const BLOCK: usize = 1 << 10;
/// Offset of the record's id within its frame. In a row, the number of cells comes before it too.
const BEFORE_ID: usize = log::FRAME_HEADER + 1;

/// Claims whose frames are all of the same length.
fn records() -> &'static [Record] {
    static RECORDS_SIGNED: LazyLock<Vec<Record>> =
        LazyLock::new(|| (0..RECORDS).map(claim).collect());
    &RECORDS_SIGNED
}

fn claim(number: usize) -> Record {
    let key = SigningKey::from_bytes(&[7; 32]);
    let assertion = Assertion {
        authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::from_ms(1_000).unwrap(),
        subject: Subject::new(format!("thing/{:03}", number / 3)).unwrap(),
        predicate: Predicate::new("is").unwrap(),
        object: Object::Text(Text::new(format!("value {number:03}")).unwrap()),
        confidence: Confidence::new(0.5).unwrap(),
        source_class: SourceClass::Expert,
        lifecycle: Lifecycle::Approved,
        source_hash: None,
        parent_hash: None,
        epoch: None,
        visual_hash: None,
        vector: Vector::default(),
        validity: Validity::default(),
        meta: Meta::default(),
    };
    acceptance::sign(RecordBody::Assertion(Box::new(assertion)), &[key]).unwrap()
}

/// A node's data folder, on the in-memory or the real disk.
struct BlockWorld {
    disk: Arc<dyn Disk>,
    /// `disk` as its concrete type, if it is the in-memory disk.
    memory: Option<MemoryDisk>,
    dir: tempfile::TempDir,
    version: u16,
}

type OpenedStore = (StoreWriter, StoreReader, OpenReport);

impl BlockWorld {
    fn on_each_disk() -> [Self; 3] {
        let in_memory = |version| {
            let memory = MemoryDisk::new();
            Self {
                disk: Arc::new(memory.clone()),
                memory: Some(memory),
                dir: tempfile::tempdir().unwrap(),
                version,
            }
        };
        let real = Self {
            disk: Arc::new(StdDisk),
            memory: None,
            ..in_memory(FIRST_VERSION)
        };
        [in_memory(FIRST_VERSION), real, in_memory(ROWS_SINCE.into())]
    }

    fn open(&self) -> OpenedStore {
        let segments = log::LogSettings {
            segment_bytes_max: SEGMENT,
            batch_bytes_max: 4 << 10,
            version_max: self.version,
        };
        let mut settings = StoreSettings::with_log(segments);
        settings.open_frames_max = u64::MAX;
        let setup = StoreSetup {
            disk: Arc::clone(&self.disk),
            wal_dir: self.wal(),
            db_dir: self.dir.path().join("db"),
            engine: IndexEngine::Sled,
            settings,
            store_id_seed: [7; 16],
            had_log: false,
            set_key: SetKey::new([7; 32]),
            wall_ms: WALL_MS,
        };
        let mut opened = Store::open(setup).unwrap();
        opened.0.raise_version(self.version).unwrap();
        opened
    }

    fn wal(&self) -> PathBuf {
        self.dir.path().join("wal")
    }

    /// Appends all records, and closes the store cleanly.
    fn fill(&self) {
        let (mut appender, _, _) = self.open();
        append(&mut appender, 0..RECORDS);
        appender.seal().unwrap();
    }

    /// Simulates killing the process: drops the store without sealing it.
    fn kill(&self, (appender, reader): (StoreWriter, StoreReader)) {
        drop((appender, reader));
        self.memory
            .iter()
            .for_each(|memory| memory.crash(DiskCrash::KeepAll));
    }

    fn segments(&self) -> Vec<PathBuf> {
        let names = self.disk.list(&self.wal()).unwrap();
        names
            .iter()
            .filter(|name| name.ends_with(".log"))
            .map(|name| self.wal().join(name))
            .collect()
    }

    fn read(&self, path: &Path) -> Vec<u8> {
        let file = self.disk.open(path).unwrap();
        let mut bytes = vec![0; usize::try_from(file.length().unwrap()).unwrap()];
        file.read_exact_at(&mut bytes, 0).unwrap();
        bytes
    }

    fn write(&self, path: &Path, offset: usize, bytes: &[u8]) {
        self.disk
            .open(path)
            .unwrap()
            .write_all_at(bytes, offset as u64)
            .unwrap();
    }
}

fn append(appender: &mut StoreWriter, numbers: std::ops::Range<usize>) {
    for record in &records()[numbers] {
        appender.append(vec![record.clone()], WALL_MS).unwrap();
    }
}

/// The records whose frames are in a file: number, offset and length.
fn frames(bytes: &[u8]) -> Vec<(usize, usize, usize)> {
    let place = |(number, record): (usize, &Record)| {
        let id = record.id();
        let start = bytes
            .windows(id.0.len())
            .position(|window| window == id.0)?
            .checked_sub(BEFORE_ID)?;
        let is_row = bytes[start + 7..][..2] == [ROWS_SINCE, 13];
        let start = start - usize::from(is_row);
        let payload = u32::from_le_bytes(bytes[start..start + 4].try_into().unwrap());
        Some((
            number,
            start,
            log::FRAME_HEADER + usize::try_from(payload).unwrap(),
        ))
    };
    records().iter().enumerate().filter_map(place).collect()
}

/// The records that a store reports as damaged or lost after a disk fault.
#[derive(Debug, Default)]
struct StoreStatement {
    /// The damaged records, which the scrubber has identified.
    damaged: BTreeSet<usize>,
    /// The absent records, for which opening the log reported a loss.
    lost: BTreeSet<usize>,
}

/// Opens the store, and checks that each record is served correctly or reported as damaged or lost.
fn ask(world: &BlockWorld) -> (OpenedStore, StoreStatement) {
    let (appender, reader, report) = world.open();
    let mut maintenance = appender.maintenance();
    while maintenance.step().unwrap() {}
    let mut named: BTreeSet<RecordId> = BTreeSet::new();
    loop {
        let found = maintenance.scrub(u64::MAX).unwrap();
        named.extend(found.misnamed.iter().map(|(_, _, id)| *id));
        for damage in &found.damages {
            named.extend(
                maintenance
                    .unreadable_in(damage)
                    .unwrap()
                    .into_iter()
                    .map(|(_, id)| id),
            );
        }
        if found.finished {
            break;
        }
    }
    let mut said = StoreStatement::default();
    for (number, record) in records().iter().enumerate() {
        match reader.get(&record.id()).unwrap() {
            IdLookup::Found(found) => {
                assert_eq!(&found.to_envelope().unwrap(), record.envelope(), "{number}")
            }
            IdLookup::Damaged(position) => {
                assert!(
                    named.contains(&record.id()),
                    "no repair is requested for {number}, which is damaged at {position}"
                );
                said.damaged.insert(number);
            }
            IdLookup::Absent => {
                assert!(
                    !report.recovery.damages.is_empty(),
                    "{number} is lost, and nothing says so: {report:?}"
                );
                said.lost.insert(number);
            }
            IdLookup::Erased(_) => panic!("{number} was never erased"),
        }
        let RecordBody::Assertion(claim) = record.envelope().body() else {
            panic!("it is a claim")
        };
        let on = reader
            .claims(
                &claim.subject,
                &claim.predicate,
                model::Stamp::MAX,
                99,
                1 << 20,
            )
            .unwrap();
        let is_served = on.records.iter().any(|found| found.id() == record.id());
        assert!(
            is_served || !on.damaged.is_empty() || said.lost.contains(&number),
            "an answer lacks {number}"
        );
    }
    ((appender, reader, report), said)
}

/// Resends the damaged and lost records, and checks that the store is permanently repaired.
fn heal(world: &BlockWorld, (mut appender, reader, _): OpenedStore, said: &StoreStatement) {
    for number in said.damaged.union(&said.lost) {
        appender
            .append(vec![records()[*number].clone()], WALL_MS)
            .unwrap();
    }
    let mut maintenance = appender.maintenance();
    for round in 0.. {
        let damages = reader.verify(&mut |_| {}).unwrap().damages;
        if damages.is_empty() {
            break;
        }
        assert!(round < 3, "it stays damaged: {damages:?}");
        damages.iter().for_each(|damage| maintenance.mend(damage));
        maintenance.close_gaps().unwrap();
        appender.roll(CompactionScope::AllGarbage).unwrap();
        while maintenance.compact().unwrap().is_some() {}
    }
    appender.seal().unwrap();
    drop((reader, maintenance));
    let (open, said) = ask(world);
    assert!(said.damaged.is_empty() && said.lost.is_empty(), "{said:?}");
    let verified = open.1.verify(&mut |_| {}).unwrap();
    assert!(verified.is_sound(), "{verified:?}");
}

/// Compacts a segment, which keeps only the frames that a scan finds.
fn rewrite(appender: &StoreWriter, segment: u32) {
    let mut maintenance = appender.maintenance();
    while maintenance.step().unwrap() {}
    maintenance.mend(&LogDamage {
        kind: DamageKind::Frames,
        ..LogDamage::missing(segment)
    });
    assert!(maintenance.compact().unwrap().is_some());
}

#[test]
fn a_whole_frame_in_the_place_of_another_of_its_segment_is_not_served() {
    for world in BlockWorld::on_each_disk() {
        world.fill();
        let path = &world.segments()[1];
        let bytes = world.read(path);
        let frames = frames(&world.read(path));
        let (_, from, length) = frames[3];
        let (hit, to, _) = frames[9];
        world.write(path, to, &bytes[from..from + length]);
        let (open, said) = ask(&world);
        assert_eq!(said.damaged, [hit].into());
        heal(&world, open, &said);
    }
}

#[test]
fn a_whole_frame_from_the_same_place_of_another_segment_is_not_served() {
    for world in BlockWorld::on_each_disk() {
        world.fill();
        let [from, path] = [&world.segments()[1], &world.segments()[2]];
        let source = world.read(from);
        let theirs = frames(&world.read(from));
        let own = frames(&world.read(path));
        let is_alike = |frame: &&(usize, usize, usize)| {
            theirs
                .iter()
                .any(|other| (other.1, other.2) == (frame.1, frame.2))
        };
        let (hit, at, length) = *own
            .iter()
            .filter(is_alike)
            .nth(5)
            .expect("segments that are filled alike");
        world.write(path, at, &source[at..at + length]);
        let (open, said) = ask(&world);
        assert_eq!(said.damaged, [hit].into());
        assert!(open.2.rebuilt.is_none(), "the index was right");
        heal(&world, open, &said);
    }
}

#[test]
fn old_blocks_of_a_live_log_that_come_back_are_noticed() {
    // Select the blocks that revert to their old contents: all, the last few, or one in the middle.
    let which: [fn(usize, usize) -> bool; 3] = [
        |_, _| true,
        |block, blocks| block + 3 >= blocks,
        |block, blocks| block == blocks / 2 + 1,
    ];
    for comes_back in which {
        for world in BlockWorld::on_each_disk() {
            let (mut appender, reader, _) = world.open();
            append(&mut appender, 0..10);
            let path = world.segments()[0].clone();
            let old = world.read(&path);
            append(&mut appender, 10..25);
            let end = reader.applied().at as usize;
            assert_eq!(
                world.segments().len(),
                1,
                "all of it is in the segment that is written"
            );
            world.kill((appender, reader));
            let blocks = end.div_ceil(BLOCK);
            for block in (0..blocks).filter(|block| comes_back(*block, blocks)) {
                world.write(&path, block * BLOCK, &old[block * BLOCK..][..BLOCK]);
            }
            let (open, said) = ask(&world);
            assert!(
                said.damaged
                    .union(&said.lost)
                    .any(|number| (10..25).contains(number)),
                "{said:?}"
            );
            heal(&world, open, &said);
        }
    }
}

#[test]
fn blocks_of_a_sealed_segment_that_are_copies_of_others_are_not_served() {
    for shift in 1..5 {
        for world in BlockWorld::on_each_disk() {
            world.fill();
            let path = &world.segments()[1];
            let bytes = world.read(path);
            let whole = bytes.len() / BLOCK;
            for block in (0..whole).step_by(5) {
                let from = (block + shift) % whole;
                world.write(path, block * BLOCK, &bytes[from * BLOCK..][..BLOCK]);
            }
            let (open, said) = ask(&world);
            assert!(said.damaged.len() > 3 && said.lost.is_empty(), "{said:?}");
            heal(&world, open, &said);
        }
    }
}

#[test]
fn misplaced_blocks_hide_no_whole_record_from_a_compaction() {
    let cases = (1..14).flat_map(|shift| [(shift, false), (shift, true)]);
    let cases = cases.flat_map(|case| {
        let [plain, _, with_rows] = BlockWorld::on_each_disk();
        [(plain, case), (with_rows, case)]
    });
    for (world, (shift, is_compacted)) in cases {
        world.fill();
        if is_compacted {
            rewrite(&world.open().0, 2);
        }
        let path = &world.segments()[1];
        let bytes = world.read(path);
        let whole = bytes.len() / BLOCK;
        for block in (0..whole).step_by(5) {
            let from = (block + whole - shift) % whole;
            world.write(path, block * BLOCK, &bytes[from * BLOCK..][..BLOCK]);
        }
        let (open, before) = ask(&world);
        rewrite(&open.0, 2);
        drop(open);
        let (_, after) = ask(&world);
        assert!(!before.damaged.is_empty() && after.lost.is_empty());
        assert_eq!(after.damaged, before.damaged, "{shift}, {is_compacted}");
    }
}

#[test]
fn nodes_that_lose_different_blocks_heal_each_other() {
    for nodes in [2, 3] {
        let mut worlds: Vec<BlockWorld> = (0..nodes)
            .flat_map(|_| BlockWorld::on_each_disk())
            .collect();
        // The nodes of a cluster must be alike, so that a record is in the same block on each.
        worlds.sort_by_key(|world| (world.memory.is_none(), world.version));
        for worlds in worlds.chunks(nodes) {
            for (node, world) in worlds.iter().enumerate() {
                world.fill();
                for path in world.segments() {
                    let length = world.read(&path).len();
                    for block in (node..length.div_ceil(BLOCK)).step_by(nodes) {
                        let gone = BLOCK.min(length - block * BLOCK);
                        world.write(&path, block * BLOCK, &vec![0; gone]);
                    }
                }
            }
            let asked: Vec<_> = worlds.iter().map(ask).collect();
            let lacks = |said: &StoreStatement, number: &usize| {
                said.damaged.contains(number) || said.lost.contains(number)
            };
            let nowhere = (0..RECORDS)
                .filter(|number| asked.iter().all(|(_, said)| lacks(said, number)))
                .count();
            // A record on the border of two blocks is hit on two nodes.
            assert_eq!(
                nowhere > 0,
                nodes == 2,
                "{nowhere} records are whole on none of {nodes} nodes"
            );
            assert!(nowhere < RECORDS / 2, "{nowhere}");
            for (world, (open, said)) in worlds.iter().zip(asked) {
                heal(world, open, &said);
            }
        }
    }
}
