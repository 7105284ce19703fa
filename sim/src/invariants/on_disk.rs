//! Reads the records on the disk of a node, with the storage code of the node itself, on a copy.
//!
//! The copy holds what a power loss would leave now: only what was synced. The node is not
//! affected.

use crate::cluster::{LOG_SEGMENT_BYTES, WAL_DIR};
use crate::world::HostDisk;
use model::set::SetKey;
use model::{Home, RecordId, Stamp};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::disk::{Disk as _, DiskCrash, MemoryDisk};
use storage::index::IndexEngine;
use storage::log::{self, CELL_STRIDE, FRAME_HEADER, Frame, LogPosition, LogWriter, ScanItem};
use storage::store::{
    HomeElement, IdLookup, OpenReport, Store, StoreReader, StoreSettings, StoreSetup,
};
use storage::stored::StoredRecord;

/// The settings of the nodes' logs.
const LOG: log::LogSettings = log::LogSettings {
    segment_bytes_max: LOG_SEGMENT_BYTES,
    batch_bytes_max: 8 << 20,
    version_max: u16::MAX,
};
/// How many hints are read at once.
const HINTS_A_PAGE: usize = 1024;

/// The log on a disk cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("the log of the disk cannot be read: {0}")]
pub struct UnreadableLog(pub(super) String);

/// The records on a disk.
#[derive(Debug)]
pub struct OnDisk {
    reader: StoreReader,
    report: OpenReport,
    is_rotten: bool,
}

impl OnDisk {
    /// Reads what is durable on the disk of a node. Cost: reads the whole log.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the store cannot be opened.
    pub fn read(disk: &HostDisk) -> Result<Self, UnreadableLog> {
        let copy = disk.fork();
        copy.crash(DiskCrash::DropUnsynced);
        let opened = Store::open(StoreSetup {
            disk: Arc::new(copy),
            wal_dir: WAL_DIR.into(),
            db_dir: "/nowhere".into(), // not touched by an index in memory
            engine: IndexEngine::Memory,
            settings: StoreSettings {
                open_frames_max: u64::MAX,
                ..StoreSettings::with_log(LOG)
            },
            store_id_seed: [0; 16],
            had_log: false,
            set_key: SetKey::new([0; 32]), // sums are not looked at
            wall_ms: 0,
        });
        let (_, reader, report) = opened.map_err(|error| UnreadableLog(error.to_string()))?;
        Ok(Self {
            reader,
            report,
            is_rotten: disk.is_rotten(),
        })
    }

    /// A counter that increases whenever the result of [`OnDisk::read`] may have changed.
    pub(crate) fn changes(disk: &HostDisk) -> u64 {
        disk.changes(WAL_DIR.as_ref())
    }

    /// Looks up a record by its id.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the store cannot be read.
    pub fn get(&self, id: &RecordId) -> Result<IdLookup, UnreadableLog> {
        self.reader
            .get(id)
            .map_err(|error| UnreadableLog(error.to_string()))
    }

    /// Whether the disk holds the record `id` as a hint.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the store cannot be read.
    pub fn hint(&self, id: &RecordId) -> Result<bool, UnreadableLog> {
        self.reader
            .hint(id)
            .map(|hint| hint.is_some())
            .map_err(|error| UnreadableLog(error.to_string()))
    }

    /// All records that can be read, in the order of the log.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the log cannot be read, or is damaged although no corruption was
    /// injected.
    pub fn records(&self) -> Result<Vec<StoredRecord>, UnreadableLog> {
        let mut records = Vec::new();
        let exported = self.reader.export(LogPosition::START, &mut |record| {
            records.push(record);
            ControlFlow::Continue(())
        });
        let exported = exported.map_err(|error| UnreadableLog(error.to_string()))?;
        match exported.damages.first() {
            None => Ok(records),
            Some(_) if self.is_rotten => Ok(records),
            Some(damage) => Err(UnreadableLog(damage.to_string())),
        }
    }

    /// The elements of a partition's record set, ordered by stamp and id.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the store cannot be read.
    pub fn elements(&self, home: Home) -> Result<Vec<HomeElement>, UnreadableLog> {
        self.reader
            .elements(home, None, Stamp::MAX, usize::MAX)
            .map_err(|error| UnreadableLog(error.to_string()))
    }

    /// The hints kept for the owners of a partition.
    ///
    /// # Errors
    ///
    /// [`UnreadableLog`] if the store cannot be read or a hint is damaged.
    pub fn hints(&self, home: Home) -> Result<Vec<StoredRecord>, UnreadableLog> {
        let mut records = Vec::new();
        let mut after = None;
        loop {
            let page = self
                .reader
                .hinted(home, after, HINTS_A_PAGE)
                .map_err(|error| UnreadableLog(error.to_string()))?;
            if let Some((_, id)) = page.damaged.first() {
                return Err(UnreadableLog(format!("the hint {id} is damaged")));
            }
            records.extend(page.hints.into_iter().map(|hint| hint.record));
            match page.next {
                Some((_, id)) => after = Some(id),
                None => return Ok(records),
            }
        }
    }

    /// The report from opening the store.
    pub fn report(&self) -> &OpenReport {
        &self.report
    }
}

/// Hands every durable frame in the log of a disk to `visit`, in order; none if there is no log
/// yet. Cheaper than [`OnDisk::read`], since no index is built.
///
/// # Errors
///
/// [`UnreadableLog`] if the log cannot be read, or is damaged although no corruption was injected.
pub(super) fn frames_on(
    disk: &HostDisk,
    visit: &mut dyn FnMut(Frame<'_>),
) -> Result<(), UnreadableLog> {
    frames_with_places(disk, &mut |_, frame| visit(frame))
}

/// Locates a disk's durable records, in log order: for each, its id, its file and the offset of one
/// of its bytes. Compacted segments are not covered.
///
/// # Errors
///
/// If the log cannot be read, like [`OnDisk::read`].
pub fn places_on(disk: &HostDisk) -> Result<Vec<(RecordId, PathBuf, usize)>, UnreadableLog> {
    places(disk, |frame| {
        if let Frame::Record(record) = frame {
            Some(record.id)
        } else {
            None
        }
    })
}

/// One frame on a disk, with a single record or a row of claims. Damage to it takes them all.
#[derive(Clone, Debug)]
pub struct StoredRow {
    /// The records in the frame.
    pub ids: Vec<RecordId>,
    /// The segment's file.
    pub file: PathBuf,
    /// The offset of one of the frame's bytes.
    pub offset: usize,
}

/// Locates the frames of a disk's durable records, in log order. Compacted segments are left out.
///
/// # Errors
///
/// If the log cannot be read, like [`OnDisk::read`].
pub fn rows_on(disk: &HostDisk) -> Result<Vec<StoredRow>, UnreadableLog> {
    let files = disk.fork_folder(WAL_DIR.as_ref());
    let mut places = places_on(disk)?;
    places.retain(|(_, file, _)| files.file_length(file).is_ok());
    let rows = places.chunk_by(|(.., one), (.., next)| *next == one + CELL_STRIDE as usize);
    let row = |cells: &[(RecordId, PathBuf, usize)]| {
        let (_, file, offset) = cells.last()?.clone();
        let ids = cells.iter().map(|(id, ..)| *id).collect();
        Some(StoredRow { ids, file, offset })
    };
    Ok(rows.filter_map(row).collect())
}

/// Locates a disk's durable hints, in log order: for each, its id, its file and the offset of one
/// of its bytes.
///
/// # Errors
///
/// If the log cannot be read, like [`OnDisk::read`].
pub fn hint_places_on(disk: &HostDisk) -> Result<Vec<(RecordId, PathBuf, usize)>, UnreadableLog> {
    places(disk, |frame| {
        if let Frame::Hint(record) = frame {
            Some(record.id)
        } else {
            None
        }
    })
}

fn places(
    disk: &HostDisk,
    wanted: impl Fn(&Frame<'_>) -> Option<RecordId>,
) -> Result<Vec<(RecordId, PathBuf, usize)>, UnreadableLog> {
    let mut places = Vec::new();
    frames_with_places(disk, &mut |position, frame| {
        if let Some(id) = wanted(&frame) {
            let LogPosition { segment, at } = position;
            let file = Path::new(WAL_DIR).join(format!("{segment:010}-0000.log"));
            places.push((id, file, at as usize + FRAME_HEADER));
        }
    })?;
    Ok(places)
}

fn frames_with_places(
    disk: &HostDisk,
    visit: &mut dyn FnMut(LogPosition, Frame<'_>),
) -> Result<(), UnreadableLog> {
    frames_in(disk.fork(), disk.is_rotten(), visit)
}

/// Hands every durable frame on `copy`, a disk that no node uses, to `visit`. Damage is an error
/// unless the disk `is_rotten`.
pub(super) fn frames_in(
    copy: MemoryDisk,
    is_rotten: bool,
    visit: &mut dyn FnMut(LogPosition, Frame<'_>),
) -> Result<(), UnreadableLog> {
    copy.crash(DiskCrash::DropUnsynced);
    if copy
        .list(WAL_DIR.as_ref())
        .map_or(true, |names| names.is_empty())
    {
        return Ok(());
    }
    let opened = LogWriter::open(Arc::new(copy), WAL_DIR.as_ref(), LOG, [0; 16]);
    let (log, _) = opened.map_err(|error| UnreadableLog(error.to_string()))?;
    let mut damaged = None;
    let scanned = log.reader().scan(LogPosition::START, &mut |item| {
        match item {
            ScanItem::Frame(position, frame) => visit(position, frame),
            ScanItem::Damage(damage) => damaged = damaged.take().or(Some(damage.to_string())),
        }
        ControlFlow::Continue(())
    });
    scanned.map_err(|error| UnreadableLog(error.to_string()))?;
    match damaged {
        Some(damage) if !is_rotten => Err(UnreadableLog(damage)),
        _ => Ok(()),
    }
}
