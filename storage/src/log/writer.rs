//! Appending to the log.
//!
//! One batch is in flight at a time, with one write and one sync, so only the last batch can be
//! torn. Nothing is acknowledged before its sync returns. A failed write or sync stops the log,
//! because the contents of the disk are then unknown; a write that hits a full disk does not. The
//! log also stops if the open segment disappears from its folder, since a restart would not find
//! the batch.

use super::batch::{BATCH_HEADER, BatchHeader};
use super::bytes::{align, narrow, wide};
use super::compact::LogCompactor;
use super::error::LogError;
use super::frame::{Frame, SealReason};
use super::manifest::{ManifestEntry, SealedSegment};
use super::position::LogPosition;
use super::reader::LogReader;
use super::recovery;
use super::report::{LogDamage, LogRecovery};
use super::row::{CELL_STRIDE, PackedFrame, plain};
use super::segment::{SEGMENT_HEADER, SegmentHeader, file_name};
use super::shared::{SharedLog, SharedSegment, SpareSegment, failed};
use super::spare::{NEXT, PreparedSegment, SPARE, SpareJob, prepare};
use super::{LogSettings, SEGMENT_OVERHEAD};
use crate::disk::{Disk, DiskFile, is_full, must_be_at};
use model::Stamp;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Aligned size of a batch that holds only a seal: a 32-byte header and a 25-byte frame.
pub(super) const SEAL_BYTES: u32 = 64;
/// Bytes reserved at the end of a segment for two seals: one for a clean stop, and one for the full
/// segment.
pub(super) const RESERVE: u32 = 2 * SEAL_BYTES;

/// The single writer of a log.
#[derive(Debug)]
pub struct LogWriter {
    pub(super) shared: Arc<SharedLog>,
    /// The open segment; `None` if the disk was too full to create it.
    pub(super) active: Option<ActiveSegment>,
    /// The number of the next batch.
    pub(super) next_number: u64,
    /// The highest upper bound on stamps that has been written to the log.
    pub(super) ceiling: Stamp,
    /// The greatest stamp of a record in the log.
    pub(super) greatest_stamp: Stamp,
    /// Whether the writer has stopped because a write or a sync failed.
    pub(super) stopped: bool,
    /// A reused buffer for encoding one batch.
    pub(super) buffer: Vec<u8>,
}

/// The open segment as its writer sees it.
#[derive(Debug)]
pub(super) struct ActiveSegment {
    pub(super) segment: Arc<SharedSegment>,
    /// The end offset of the last batch.
    pub(super) end: u32,
    /// The offset of the next batch: after any cut tail, at a multiple of 8.
    pub(super) next: u32,
    /// The allocated length of the segment's file, in bytes.
    pub(super) capacity: u32,
    /// The last batch and where it begins.
    pub(super) last: Option<(u32, BatchHeader)>,
    /// Whether the last batch is a seal.
    pub(super) is_sealed: bool,
}

impl ActiveSegment {
    /// Bytes available for the next batch's frames without using the reserve; `None` if not even an
    /// empty batch fits.
    fn room(&self) -> Option<u32> {
        self.capacity
            .checked_sub(RESERVE + BATCH_HEADER + 7)?
            .checked_sub(self.next)
    }
}

impl LogWriter {
    /// Opens the log in `dir`, recovering it if necessary, or creates one with the id
    /// `new_store_id`.
    ///
    /// Locks the folder until the writer and all its readers and compactors are dropped. Reads the
    /// open segment once, and only the headers of the others.
    ///
    /// # Errors
    ///
    /// Returns [`LogError::Locked`] if another process has the log open, [`LogError::Upgrade`] or
    /// [`LogError::Version`] if a newer release wrote it, [`LogError::ForeignSegment`] if a segment
    /// belongs to another store, [`LogError::DiskFull`] if a damaged tail cannot be copied aside,
    /// and [`LogError::Io`] on an I/O error. Damage is not an error; the [`LogRecovery`] reports
    /// it.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        settings: LogSettings,
        new_store_id: [u8; 16],
    ) -> Result<(Self, LogRecovery), LogError> {
        recovery::open(disk, dir, settings, new_store_id)
    }

    /// Appends `frames`, durably, and returns their positions in the same order.
    ///
    /// Uses one batch and one sync, unless the frames exceed [`LogSettings::batch_bytes_max`] or
    /// the open segment.
    ///
    /// # Errors
    ///
    /// [`LogError::TooLarge`]: nothing was written. [`LogError::DiskFull`]: nothing is
    /// acknowledged, and the log stays usable. [`LogError::Stopped`]: nothing is acknowledged, some
    /// frames may be present after a restart, and every later append fails too.
    pub fn append(&mut self, frames: &[Frame<'_>]) -> Result<Vec<LogPosition>, LogError> {
        let limit = self.shared.settings.frame_bytes_max();
        let too_large = frames
            .iter()
            .map(Frame::length)
            .find(|length| *length > limit);
        if let Some(bytes) = too_large {
            return Err(LogError::TooLarge {
                bytes,
                bytes_max: limit,
            });
        }
        let mut positions = Vec::with_capacity(frames.len());
        let packed = self.shared.pack(frames, &|_| CELL_STRIDE);
        let mut rest = packed.as_slice();
        while !rest.is_empty() {
            let (count, length) = self.first_batch(rest);
            let (batch, later) = rest.split_at_checked(count).unwrap_or((rest, &[]));
            self.make_room(length)?;
            self.write_batch(batch, &mut positions)?;
            rest = later;
        }
        Ok(positions)
    }

    /// Marks a clean stop; the log may still be appended to.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`LogWriter::append`].
    pub fn seal(&mut self, now: Stamp) -> Result<(), LogError> {
        match &self.active {
            Some(active) if !active.is_sealed && !self.stopped => self.write_batch(
                &plain(&[Frame::Seal {
                    now,
                    reason: SealReason::CleanStop,
                }]),
                &mut Vec::new(),
            ),
            Some(_) | None => self.check(),
        }
    }

    /// Seals the open segment early, so that it can be compacted, and starts the next one.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`LogWriter::append`].
    pub fn roll_early(&mut self) -> Result<(), LogError> {
        self.check()?;
        if self.active.is_some() {
            self.roll(0)
        } else {
            Ok(())
        }
    }

    /// The bytes that [`LogWriter::roll_early`] would allocate for the next segment.
    pub fn bytes_to_roll(&self) -> u32 {
        let spare = *self.shared.spare();
        match spare {
            SpareSegment::Ready(_) => 0,
            SpareSegment::Absent | SpareSegment::BeingMade => self.shared.next_segment_bytes(),
        }
    }

    /// The preallocated bytes at the end of the open segment, which sealing it frees.
    pub fn unused_bytes(&self) -> u32 {
        let active = self.active.as_ref();
        active.map_or(0, |active| active.capacity.saturating_sub(active.end))
    }

    /// Records a data loss that left no trace in the log's files, by skipping a segment number and
    /// continuing in a new segment. Later starts report the skipped segment as missing, until
    /// [`LogCompactor::close_gap`] is called. Returns the damage report for it.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`LogWriter::append`]. The loss is then not recorded yet.
    pub fn leave_gap(&mut self) -> Result<LogDamage, LogError> {
        self.check()?;
        let prepared = self.prepared(0)?;
        self.end_segment()?;
        let lost = ManifestEntry {
            first: self.next_number,
            ..ManifestEntry::UNKNOWN
        };
        self.next_number += 1;
        // Add the gap in memory only. It is written atomically with the manifest entry of the next
        // segment.
        let mut manifest = self.shared.manifest();
        let missing = manifest
            .segments
            .last_key_value()
            .map_or(1, |(number, _)| number.saturating_add(1));
        manifest.segments.insert(missing, lost);
        drop(manifest);
        self.begin_segment(prepared)?;
        Ok(LogDamage::missing(missing))
    }

    /// The format version that a release must support to open the log.
    pub fn version(&self) -> u16 {
        self.shared.manifest().version
    }

    /// Durably raises the log's format version, so that releases without support for it refuse to
    /// open the log. Never lowers it. A change rewrites the manifest.
    ///
    /// # Errors
    ///
    /// Returns [`LogError::DiskFull`] or [`LogError::Io`] if the manifest cannot be written. The
    /// version may still have been raised; retrying is safe.
    pub fn raise(&self, version: u16) -> Result<(), LogError> {
        if version <= self.version() {
            return Ok(());
        }
        self.shared
            .switch(|manifest| manifest.version = version)
            .map_err(failed("write the manifest"))
    }

    /// Returns a handle for reading this log's frames.
    pub fn reader(&self) -> LogReader {
        LogReader {
            shared: Arc::clone(&self.shared),
        }
    }

    /// Returns a handle for rewriting sealed segments without their obsolete frames.
    pub fn compactor(&self) -> LogCompactor {
        LogCompactor {
            shared: Arc::clone(&self.shared),
        }
    }

    /// The end of the log. The next append's frames get higher positions.
    pub fn end(&self) -> LogPosition {
        self.shared.end()
    }

    /// The greatest stamp of a record in the log.
    pub fn greatest_stamp(&self) -> Stamp {
        self.greatest_stamp
    }

    /// The maximum frame length in bytes, including the header.
    pub fn frame_bytes_max(&self) -> usize {
        self.shared.settings.frame_bytes_max()
    }

    /// Whether a write or a sync failed, so that the node must stop.
    pub fn is_stopped(&self) -> bool {
        self.stopped
    }

    /// The numbers of the sealed segments, ascending. Only these can be compacted.
    pub fn sealed_segments(&self) -> Vec<u32> {
        self.shared.sealed()
    }

    /// Returns a job that preallocates the next segment, once the open one is half full. Returns
    /// `None` before that, or if the job is already taken or done.
    pub fn wants_spare(&self) -> Option<SpareJob> {
        let active = self.active.as_ref();
        let active = active.filter(|active| active.next > active.capacity / 2)?;
        SpareJob::take(&self.shared, active.capacity.saturating_sub(active.end))
    }

    fn check(&self) -> Result<(), LogError> {
        if self.stopped {
            Err(LogError::Stopped(None))
        } else {
            Ok(())
        }
    }

    /// Returns the count (at least one) and total length of the leading `frames` that form the next
    /// batch. They fit in the open segment, or in a new one if the first frame does not.
    fn first_batch(&self, frames: &[PackedFrame<'_>]) -> (usize, u32) {
        let mut count = 0;
        let mut length = 0;
        let first = frames.first().map_or(0, PackedFrame::length);
        let room = self
            .active
            .as_ref()
            .and_then(ActiveSegment::room)
            .map(wide)
            .filter(|room| first <= *room);
        let room = room.unwrap_or_else(|| self.shared.settings.frame_bytes_max());
        let limit = wide(self.shared.settings.batch_bytes_max).min(room);
        for frame in frames {
            if count > 0 && length + frame.length() > limit {
                break;
            }
            count += 1;
            length += frame.length();
        }
        (count, narrow(length))
    }

    /// Whether all of `frames` fit in the open segment as one batch.
    pub(super) fn fits_in_one_batch(&self, frames: &[Frame<'_>]) -> bool {
        let packed = self.shared.pack(frames, &|_| CELL_STRIDE);
        let length: usize = packed.iter().map(PackedFrame::length).sum();
        let room = self.active.as_ref().and_then(ActiveSegment::room);
        room.is_some_and(|room| length <= wide(room.min(self.shared.settings.batch_bytes_max)))
    }

    /// Ensures that the open segment has space for a batch of `length` bytes, starting a new
    /// segment if needed.
    fn make_room(&mut self, length: u32) -> Result<(), LogError> {
        self.check()?;
        match &self.active {
            Some(active) if active.room().is_some_and(|room| length <= room) => Ok(()),
            Some(_) => self.roll(length),
            None => {
                let prepared = self.prepared(length)?;
                self.begin_segment(prepared)
            }
        }
    }

    /// Seals the open segment and begins the next, with room for `frame_bytes` of frames. The steps
    /// that may meet a full disk come first.
    fn roll(&mut self, frame_bytes: u32) -> Result<(), LogError> {
        let prepared = self.prepared(frame_bytes)?;
        self.end_segment()?;
        self.begin_segment(prepared)
    }

    /// Seals the open segment, if there is one.
    fn end_segment(&mut self) -> Result<(), LogError> {
        if self.active.is_some() {
            let full = Frame::Seal {
                now: self.greatest_stamp,
                reason: SealReason::Full,
            };
            self.write_batch(&plain(&[full]), &mut Vec::new())?;
        }
        self.active
            .take()
            .map_or(Ok(()), |active| self.finish_segment(active))
    }

    /// Truncates a finished segment after its last batch, and marks it as sealed.
    pub(super) fn finish_segment(&mut self, active: ActiveSegment) -> Result<(), LogError> {
        let ActiveSegment {
            segment, end, last, ..
        } = active;
        let cut = segment
            .file
            .set_length(u64::from(end))
            .and_then(|()| segment.file.sync_all());
        self.or_stop_hard(cut)?;
        let mut manifest = self.shared.manifest();
        if let Some((entry, (last_at, header))) =
            manifest.segments.get_mut(&segment.number()).zip(last)
        {
            let chain = header.crc(segment.owner);
            entry.sealed = Some(SealedSegment {
                length: end,
                last_at,
                last: header.number,
                chain,
            });
        }
        manifest.ceiling = self.ceiling;
        manifest.greatest_stamp = self.greatest_stamp;
        Ok(())
    }

    /// Returns a preallocated file for the next segment, with room for `frame_bytes` of frames if a
    /// segment may be that long. Creates the file unless such a spare is ready.
    pub(super) fn prepared(&self, frame_bytes: u32) -> Result<PreparedSegment, LogError> {
        let shared = self.shared.as_ref();
        let needed = frame_bytes.saturating_add(SEGMENT_OVERHEAD);
        let needed = needed.min(shared.settings.segment_bytes_max);
        let mut spare = shared.spare();
        if let SpareSegment::Ready(length) = *spare
            && length >= needed
        {
            *spare = SpareSegment::Absent;
            return Ok(PreparedSegment {
                name: SPARE,
                length,
            });
        }
        drop(spare);
        let length = shared.next_segment_bytes().max(needed);
        prepare(shared.disk.as_ref(), &shared.dir.join(NEXT), length)
            .map_err(failed("prepare the next segment"))?;
        Ok(PreparedSegment { name: NEXT, length })
    }

    /// Makes the prepared file the open segment.
    pub(super) fn begin_segment(&mut self, prepared: PreparedSegment) -> Result<(), LogError> {
        let last = self
            .shared
            .manifest()
            .segments
            .last_key_value()
            .map(|(number, _)| *number);
        let number = last.map_or(1, |number| number.saturating_add(1));
        let header = SegmentHeader {
            number,
            generation: 0,
            store: self.shared.store,
            ceiling: self.ceiling,
        };
        let segment = self.adopt(prepared.name, &header);
        let segment = Arc::new(self.or_stop(segment)?);
        let stored = self.shared.switch(|manifest| {
            manifest.segments.insert(
                number,
                ManifestEntry {
                    generation: 0,
                    first: self.next_number,
                    sealed: None,
                },
            );
        });
        self.or_stop(stored)?;
        self.shared.put(Arc::clone(&segment));
        self.active = Some(ActiveSegment {
            segment,
            end: SEGMENT_HEADER,
            next: SEGMENT_HEADER,
            capacity: prepared.length,
            last: None,
            is_sealed: false,
        });
        Ok(())
    }

    /// Writes the segment header to the preallocated file, and renames it into place.
    fn adopt(&self, prepared: &str, header: &SegmentHeader) -> io::Result<SharedSegment> {
        let SharedLog { disk, dir, .. } = self.shared.as_ref();
        let from = dir.join(prepared);
        let to = dir.join(file_name(header.number, header.generation));
        let file = disk.open(&from)?;
        file.write_all_at(&header.encode(), 0)?;
        file.sync_all()?;
        drop(file);
        disk.rename(&from, &to)?;
        disk.sync_dir(dir)?;
        let file = disk.open(&to)?;
        Ok(SharedSegment::new(
            (header.owner(), header.generation),
            Some(self.next_number),
            file,
            SEGMENT_HEADER,
            0,
        ))
    }

    /// Writes and syncs one batch. The caller has ensured that it fits.
    fn write_batch(
        &mut self,
        frames: &[PackedFrame<'_>],
        positions: &mut Vec<LogPosition>,
    ) -> Result<(), LogError> {
        self.check()?;
        let Some(active) = &self.active else {
            return Err(LogError::Stopped(None));
        };
        let segment = Arc::clone(&active.segment);
        let at = active.next;
        let frames_at = active.next + BATCH_HEADER;
        let header = self.encode(frames, frames_at, active.end, &segment, positions);
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::AckBeforeSync) {
            segment.file.sync_data().ok();
        }
        let written = segment.file.write_all_at(&self.buffer, u64::from(at));
        if let Err(error) = written {
            return Err(self.undo(error, &segment, at));
        }
        let synced = make_durable(segment.file.as_ref());
        self.or_stop_hard(synced)?;
        let name = || file_name(segment.number(), segment.generation);
        let path = segment.path.get_or_init(|| self.shared.dir.join(name()));
        let found = must_be_at(segment.file.as_ref(), path);
        self.or_stop_hard(found)?;
        let end = frames_at + header.length;
        segment.set_end(end);
        self.next_number += 1;
        if let Some(active) = &mut self.active {
            active.end = end;
            active.next = align(end);
            active.last = Some((at, header));
            active.is_sealed =
                matches!(frames, [only] if matches!(only.frames, [Frame::Seal { .. }]));
        }
        frames.iter().for_each(|packed| self.note(packed.frames));
        Ok(())
    }

    /// Encodes a batch into the buffer.
    fn encode(
        &mut self,
        frames: &[PackedFrame<'_>],
        frames_at: u32,
        previous_end: u32,
        segment: &SharedSegment,
        positions: &mut Vec<LogPosition>,
    ) -> BatchHeader {
        self.buffer.clear();
        self.buffer.resize(wide(BATCH_HEADER), 0);
        for frame in frames {
            let at = frames_at + narrow(self.buffer.len()) - BATCH_HEADER;
            positions.extend((0..narrow(frame.frames.len())).map(|cell| LogPosition {
                segment: segment.number(),
                at: at + cell * CELL_STRIDE,
            }));
            frame.encode(at, &mut self.buffer);
        }
        let (head, body) = self
            .buffer
            .split_at_mut_checked(wide(BATCH_HEADER))
            .unwrap_or_default();
        let header = BatchHeader {
            length: narrow(body.len()),
            frames_crc: crc32c::crc32c(body),
            previous_end,
            number: self.next_number,
            frames: narrow(frames.len()),
        };
        head.copy_from_slice(&header.encode(segment.owner));
        header
    }

    /// Updates the highest ceiling and the greatest record stamp from the written frames.
    fn note(&mut self, frames: &[Frame<'_>]) {
        for frame in frames {
            if let Frame::Ceiling { ceiling } = frame {
                self.ceiling = self.ceiling.max(*ceiling);
            }
            self.greatest_stamp = self
                .greatest_stamp
                .max(frame.record_stamp().unwrap_or(Stamp::ZERO));
        }
    }

    /// Handles a failed write: zeroes the partial batch if the disk is full, and stops the log
    /// otherwise.
    fn undo(&mut self, error: io::Error, segment: &SharedSegment, at: u32) -> LogError {
        if !is_full(&error) {
            self.stopped = true;
            return LogError::Stopped(Some(error));
        }
        self.buffer.fill(0);
        let undone = segment
            .file
            .write_all_at(&self.buffer, u64::from(at))
            .and_then(|()| segment.file.sync_data());
        match undone {
            Ok(()) => LogError::DiskFull(error),
            Err(error) => {
                self.stopped = true;
                LogError::Stopped(Some(error))
            }
        }
    }

    /// Stops the log on an error, but not on a full disk.
    fn or_stop<T>(&mut self, result: io::Result<T>) -> Result<T, LogError> {
        match result {
            Err(error) if is_full(&error) => Err(LogError::DiskFull(error)),
            other => self.or_stop_hard(other),
        }
    }

    /// Stops the log on any error, even a full disk, since the effect of a failed sync is unknown.
    pub(super) fn or_stop_hard<T>(&mut self, result: io::Result<T>) -> Result<T, LogError> {
        result.map_err(|error| {
            self.stopped = true;
            LogError::Stopped(Some(error))
        })
    }
}

/// Syncs a batch that was written.
fn make_durable(file: &dyn DiskFile) -> io::Result<()> {
    #[cfg(feature = "planted")]
    if planted::is(planted::PlantedBug::AckBeforeSync) {
        return Ok(());
    }
    let synced = file.sync_data();
    #[cfg(feature = "planted")]
    if synced.is_err() && planted::is(planted::PlantedBug::SyncTriedAgain) {
        return file.sync_data();
    }
    synced
}
