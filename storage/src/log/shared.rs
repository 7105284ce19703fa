//! The state that the writer, the readers and the compactor of one log share.
//!
//! A segment enters the table only once it is complete on disk, and readers may keep using the
//! generation that it replaces. Locks are held only for a lookup or a swap; only the manifest's
//! lock is held across a sync.

use super::LogSettings;
use super::batch::BatchOwner;
use super::bytes::narrow;
use super::density::FrameDensity;
use super::error::LogError;
use super::frame::{Frame, ROWS_SINCE, TOMBSTONES_SINCE};
use super::manifest::LogManifest;
use super::offsets::{FrameOffset, SegmentOffsets};
use super::position::LogPosition;
use super::row::{self, PackedFrame};
use super::walk::{BatchPiece, SegmentWalk, listed_pieces, pieces};
use crate::disk::{Disk, DiskFile, DiskLock, is_full};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU16, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, RwLock};

/// The log's subfolder for copies of damaged bytes that recovery or compaction removed.
pub(super) const DAMAGED: &str = "damaged";

/// A segment as readers see it.
#[derive(Debug)]
pub(super) struct SharedSegment {
    pub(super) owner: BatchOwner,
    pub(super) generation: u32,
    /// The number of the segment's first batch, if known.
    pub(super) first: Option<u64>,
    pub(super) file: Box<dyn DiskFile>,
    /// The end offset of the last durable batch.
    end: AtomicU32,
    /// The offset table of a compacted segment, loaded on the first read.
    offsets: OnceLock<SegmentOffsets>,
    /// The segment's file path, set when the first batch is written.
    pub(super) path: OnceLock<PathBuf>,
    /// The offset of a sealed segment's last batch. In a compacted segment, that batch holds the
    /// offset table.
    pub(super) last_at: u32,
    /// Whether this sealed segment was written before the log had rows, once that is known.
    pub(super) predates_rows: OnceLock<bool>,
    /// How densely the frames are packed, once appends can no longer change the sample.
    pub(super) density: OnceLock<FrameDensity>,
}

impl SharedSegment {
    pub(super) fn new(
        (owner, generation): (BatchOwner, u32),
        first: Option<u64>,
        file: Box<dyn DiskFile>,
        end: u32,
        last_at: u32,
    ) -> Self {
        Self {
            owner,
            generation,
            first,
            file,
            end: AtomicU32::new(end),
            offsets: OnceLock::new(),
            path: OnceLock::new(),
            last_at,
            predates_rows: OnceLock::new(),
            density: OnceLock::new(),
        }
    }

    pub(super) fn number(&self) -> u32 {
        self.owner.segment
    }

    pub(super) fn is_compacted(&self) -> bool {
        self.generation > 0
    }

    /// The end offset of the last durable batch.
    pub(super) fn end(&self) -> u32 {
        self.end.load(Ordering::Acquire)
    }

    /// The segment's end as an offset that is comparable with log positions. It is `u32::MAX` for a
    /// compacted segment, whose positions may exceed its file length.
    fn end_position(&self) -> u32 {
        if self.is_compacted() {
            u32::MAX
        } else {
            self.end()
        }
    }

    /// Publishes a new durable end offset. The writer calls this after a sync.
    pub(super) fn set_end(&self, end: u32) {
        self.end.store(end, Ordering::Release);
    }

    /// The offset of the frame that was at `at` before any compaction.
    pub(super) fn offset_of(&self, at: u32) -> io::Result<FrameOffset> {
        if !self.is_compacted() {
            return Ok(FrameOffset::At(at));
        }
        self.offsets()?.find(self, at)
    }

    fn offsets(&self) -> io::Result<&SegmentOffsets> {
        if let Some(offsets) = self.offsets.get() {
            return Ok(offsets);
        }
        let loaded = SegmentOffsets::load(self)?;
        Ok(self.offsets.get_or_init(|| loaded))
    }

    /// Splits `bytes`, read at offset `base`, into frames and damaged ranges. For a damaged range
    /// of a compacted segment it uses the offset table if readable, since only the table says where
    /// frames belong.
    pub(super) fn pieces<'a>(
        &self,
        (bytes, base): (&'a [u8], u32),
        is_damaged: bool,
        visit: &mut dyn FnMut(BatchPiece<'a>),
    ) -> io::Result<()> {
        if is_damaged
            && self.is_compacted()
            && let Some(table) = self.offsets()?.table(self)?
        {
            listed_pieces(bytes, base, &table, visit);
        } else {
            pieces(bytes, base, self.is_compacted(), visit);
        }
        Ok(())
    }

    /// Starts a walk that reads only the headers of most batches before the position `at`.
    pub(super) fn walk_from(&self, at: u32) -> io::Result<SegmentWalk<'_>> {
        let offset = match self.is_compacted() && at > 0 {
            true => self.offsets()?.offset_before(at),
            false => at,
        };
        Ok(self.walk().skipping_to(offset))
    }

    /// Starts a walk through the segment's durable batches.
    pub(super) fn walk(&self) -> SegmentWalk<'_> {
        SegmentWalk::new(
            self.file.as_ref(),
            self.owner,
            self.is_compacted(),
            self.first,
            self.end(),
        )
    }
}

/// The state of the preallocated file for the next segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SpareSegment {
    Absent,
    BeingMade,
    /// The file is complete, with this length in bytes.
    Ready(u32),
}

/// The state shared by a log's writer, readers and compactor.
#[derive(Debug)]
pub(super) struct SharedLog {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) settings: LogSettings,
    pub(super) store: [u8; 16],
    table: RwLock<BTreeMap<u32, Arc<SharedSegment>>>,
    manifest: Mutex<LogManifest>,
    /// A copy of the manifest's format version, so that appends need not wait for its lock.
    version: AtomicU16,
    spare: Mutex<SpareSegment>,
    /// Held during a compaction, so that only one runs at a time.
    pub(super) compacting: Mutex<()>,
    _lock: DiskLock,
}

impl SharedLog {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        settings: LogSettings,
        manifest: LogManifest,
        table: BTreeMap<u32, Arc<SharedSegment>>,
        lock: DiskLock,
    ) -> Self {
        Self {
            disk,
            dir,
            settings,
            store: manifest.store,
            table: RwLock::new(table),
            version: AtomicU16::new(manifest.version),
            manifest: Mutex::new(manifest),
            spare: Mutex::new(SpareSegment::Absent),
            compacting: Mutex::new(()),
            _lock: lock,
        }
    }

    pub(super) fn manifest(&self) -> MutexGuard<'_, LogManifest> {
        self.manifest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes the manifest, durably; on an error the change is forgotten, although a restart may
    /// find it.
    pub(super) fn switch(&self, change: impl FnOnce(&mut LogManifest)) -> io::Result<()> {
        let mut current = self.manifest();
        let mut next = current.clone();
        change(&mut next);
        next.store(self.disk.as_ref(), &self.dir)?;
        self.version.store(next.version, Ordering::Release);
        *current = next;
        Ok(())
    }

    /// Whether the log's format version has rows.
    pub(super) fn has_rows(&self) -> bool {
        self.version.load(Ordering::Acquire) >= ROWS_SINCE.into()
    }

    /// Gives `frames` the form that the log's format version has on disk; see [`row::pack`].
    pub(super) fn pack<'a>(
        &self,
        frames: &'a [Frame<'a>],
        gap: &dyn Fn(usize) -> u32,
    ) -> Vec<PackedFrame<'a>> {
        if self.has_rows() {
            let takes_tombstones = self.version.load(Ordering::Acquire) >= TOMBSTONES_SINCE.into();
            row::pack(
                frames,
                self.settings.frame_bytes_max(),
                takes_tombstones,
                gap,
            )
        } else {
            row::plain(frames)
        }
    }

    /// The bytes of log before `position`; an estimate within a compacted segment.
    pub(super) fn bytes_before(&self, position: LogPosition) -> u64 {
        let table = self.table.read().unwrap_or_else(PoisonError::into_inner);
        let earlier = table.range(..position.segment).map(|(_, it)| it.end());
        let own = table.get(&position.segment);
        let own = own.map(|segment| segment.end().min(position.at));
        earlier.chain(own).map(u64::from).sum()
    }

    /// The length that the next segment should have.
    pub(super) fn next_segment_bytes(&self) -> u32 {
        (self.settings).segment_bytes_after(self.bytes_before(self.end()))
    }

    pub(super) fn spare(&self) -> MutexGuard<'_, SpareSegment> {
        self.spare.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a segment to the table, replacing any other generation of it.
    pub(super) fn put(&self, segment: Arc<SharedSegment>) {
        self.table
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(segment.number(), segment);
    }

    pub(super) fn segment(&self, number: u32) -> Option<Arc<SharedSegment>> {
        self.table
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&number)
            .cloned()
    }

    /// The segments numbered `number` or higher, in order.
    pub(super) fn segments_from(&self, number: u32) -> Vec<Arc<SharedSegment>> {
        self.table
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .range(number..)
            .map(|(_, it)| it.clone())
            .collect()
    }

    /// The numbers of the segments that the manifest lists but that are missing.
    pub(super) fn missing(&self) -> Vec<u32> {
        let known: Vec<_> = self.manifest().segments.keys().copied().collect();
        known
            .into_iter()
            .filter(|number| self.segment(*number).is_none())
            .collect()
    }

    /// The position after the last durable frame.
    pub(super) fn end(&self) -> LogPosition {
        let table = self.table.read().unwrap_or_else(PoisonError::into_inner);
        let last = table.last_key_value();
        last.map_or(LogPosition::START, |(number, segment)| LogPosition {
            segment: *number,
            at: segment.end_position(),
        })
    }

    /// The numbers of the segments that are sealed.
    pub(super) fn sealed(&self) -> Vec<u32> {
        let manifest = self.manifest();
        let sealed = manifest
            .segments
            .iter()
            .filter(|(_, entry)| entry.sealed.is_some());
        sealed.map(|(number, _)| *number).collect()
    }

    /// Copies bytes of a segment to `damaged/`, durably, and returns the name of the copy.
    pub(super) fn copy_aside(
        &self,
        number: u32,
        generation: u32,
        from: u32,
        bytes: &[u8],
    ) -> io::Result<String> {
        copy_aside(
            self.disk.as_ref(),
            &self.dir.join(DAMAGED),
            (number, generation, from),
            bytes,
        )
    }

    /// Removes all files in `damaged/` that were copied from any generation of a segment.
    pub(super) fn remove_copies(&self, number: u32) -> io::Result<()> {
        let dir = self.dir.join(DAMAGED);
        for name in self.copies(number)? {
            self.disk.remove(&dir.join(name))?;
        }
        self.disk.sync_dir(&dir)
    }

    /// The names of the files in `damaged/` that were copied from a segment.
    pub(super) fn copies(&self, number: u32) -> io::Result<Vec<String>> {
        let stem = format!("{number:010}-");
        let mut names = self.disk.list(&self.dir.join(DAMAGED))?;
        names.retain(|name| name.starts_with(&stem));
        Ok(names)
    }
}

/// Durably writes `bytes` to a file in `dir` named after the segment, generation and offset, and
/// returns its name. Never overwrites an existing copy.
pub(super) fn copy_aside(
    disk: &dyn Disk,
    dir: &Path,
    (number, generation, from): (u32, u32, u32),
    bytes: &[u8],
) -> io::Result<String> {
    let stem = format!("{number:010}-{generation:04}-{from:010}");
    let there = disk.list(dir)?;
    for copy in 0.. {
        let name = format!("{stem}-{copy}.bytes");
        let path = dir.join(&name);
        if !there.contains(&name) {
            let file = disk.create(&path)?;
            file.write_all_at(bytes, 0)?;
            file.sync_all()?;
            disk.sync_dir(dir)?;
            return Ok(name);
        }
        let file = disk.open(&path)?;
        let mut old = vec![0; bytes.len()];
        if narrow(bytes.len()) == u32::try_from(file.length()?).unwrap_or(u32::MAX) {
            file.read_exact_at(&mut old, 0)?;
            if old == bytes {
                return Ok(name);
            }
        }
    }
    Err(io::ErrorKind::AlreadyExists.into())
}

/// Converts the I/O error of an operation on which no acknowledgement depends; `what` names the
/// operation.
pub(super) fn failed(what: &'static str) -> impl FnOnce(io::Error) -> LogError {
    move |source| {
        if is_full(&source) {
            LogError::DiskFull(source)
        } else {
            LogError::Io { what, source }
        }
    }
}
