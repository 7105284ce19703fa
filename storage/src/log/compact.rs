//! Compaction: rewrites a sealed segment without the frames that are no longer needed.
//!
//! The segment's new generation is complete and durable before the manifest names it, and the old
//! one stays until then, so a crash at any step leaves one of them intact. Claims are packed into
//! rows anew, but the contents, positions and order of frames never change.
//! Appends and reads continue meanwhile.

use super::batch::{BATCH_HEADER, BatchHeader, BatchOwner};
use super::bytes::{align, narrow, u32_at, wide};
use super::error::{FrameReadError, LogError};
use super::frame::{Frame, LostRecord, PAIR, SealReason};
use super::manifest::{ManifestEntry, SealedSegment};
use super::position::LogPosition;
use super::reader::OwnedFrame;
use super::report::{DamageKind, LogDamage};
use super::row::FrameContents;
use super::segment::{SEGMENT_HEADER, SegmentHeader, file_name};
use super::shared::{SharedLog, SharedSegment, failed};
use super::spare::PIECE;
use super::walk::{BatchPiece, WalkItem, is_whole};
use crate::disk::DiskFile;
use model::Stamp;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, PoisonError};

/// The temporary file name of a segment that is being compacted.
const COMPACTING: &str = "compact.tmp";

/// Compacts the sealed segments of a log, one at a time. Cheap to clone.
#[derive(Clone, Debug)]
pub struct LogCompactor {
    pub(super) shared: Arc<SharedLog>,
}

/// The result of compacting one segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentCompaction {
    /// Number of frames kept, excluding seals and offset tables.
    pub frames_kept: u64,
    /// Number of frames dropped because the caller no longer needs them.
    pub frames_dropped: u64,
    /// The length of the old file in bytes.
    pub bytes_before: u64,
    /// The length of the new file in bytes.
    pub bytes_after: u64,
    /// Damage found in the old file and left out of the new one. The bytes are copied to
    /// `damaged/`, unless a record in the segment was erased.
    pub damages: Vec<LogDamage>,
}

/// Tells compaction which frames of a segment to keep, and which records were in damaged ranges.
pub trait FrameKnowledge {
    /// Whether to keep a frame. Called for every frame except seals and offset tables.
    fn needs(&mut self, position: LogPosition, frame: &Frame<'_>) -> bool;

    /// Lists the records known to be stored from `from` up to `to`. Compaction writes a `lost`
    /// frame for each one that it cannot read.
    ///
    /// # Errors
    ///
    /// Fails if the records cannot be listed, which aborts the compaction.
    fn lost(&mut self, from: LogPosition, to: LogPosition) -> io::Result<Vec<LostRecord>>;

    /// Whether a record in the segment was erased. If so, damaged bytes are not copied aside and
    /// earlier copies are deleted, because they might contain the erased body.
    fn erases(&self) -> bool;
}

/// Adapts a keep-or-drop callback to `FrameKnowledge`, reporting no lost or erased records.
struct FrameNeeds<'k>(&'k mut dyn FnMut(LogPosition, &Frame<'_>) -> bool);

impl FrameKnowledge for FrameNeeds<'_> {
    fn needs(&mut self, position: LogPosition, frame: &Frame<'_>) -> bool {
        (self.0)(position, frame)
    }

    fn lost(&mut self, _: LogPosition, _: LogPosition) -> io::Result<Vec<LostRecord>> {
        Ok(Vec::new())
    }

    fn erases(&self) -> bool {
        false
    }
}

impl LogCompactor {
    /// Whether `damaged/` holds bytes copied from any generation of `segment`.
    ///
    /// # Errors
    ///
    /// Fails if the folder cannot be listed.
    pub fn has_copies(&self, segment: u32) -> io::Result<bool> {
        Ok(!self.shared.copies(segment)?.is_empty())
    }

    /// The paths of all copies in `damaged/`.
    ///
    /// # Errors
    ///
    /// Fails if the folder cannot be listed.
    pub fn all_copies(&self) -> io::Result<Vec<std::path::PathBuf>> {
        let dir = self.shared.dir.join(super::shared::DAMAGED);
        let names = self.shared.disk.list(&dir)?;
        Ok(names.into_iter().map(|name| dir.join(name)).collect())
    }

    /// Rewrites a sealed segment with the frames for which `keep` returns true. `keep` is not
    /// called for seals and offset tables.
    ///
    /// Unlike [`LogCompactor::compact_knowing`], this leaves no `lost` frames for damaged records.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as `compact_knowing`.
    pub fn compact(
        &self,
        segment: u32,
        now: Stamp,
        keep: &mut dyn FnMut(LogPosition, &Frame<'_>) -> bool,
    ) -> Result<SegmentCompaction, LogError> {
        self.compact_knowing(segment, now, &mut FrameNeeds(keep))
    }

    /// Rewrites a sealed segment with the frames that `known` needs, plus a `lost` frame for each
    /// damaged record that it can identify.
    ///
    /// `now` goes into the frames that compaction writes itself. Cost: the segment is read, and the
    /// kept frames are written and synced. Memory: 8 bytes a kept frame and one batch.
    ///
    /// # Errors
    ///
    /// Returns [`LogError::NotSealed`] if the segment is open or missing, [`LogError::Upgrade`] for
    /// a frame from a newer release, and [`LogError::DiskFull`] or [`LogError::Io`] if the disk
    /// fails. The segment stays readable.
    pub fn compact_knowing(
        &self,
        segment: u32,
        now: Stamp,
        known: &mut dyn FrameKnowledge,
    ) -> Result<SegmentCompaction, LogError> {
        let shared = self.shared.as_ref();
        let _one_at_a_time = shared
            .compacting
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let entry = shared.manifest().segments.get(&segment).copied();
        let old = shared.segment(segment);
        let Some((entry, sealed, old)) = entry
            .zip(old)
            .and_then(|(entry, old)| Some((entry, entry.sealed?, old)))
        else {
            return Err(LogError::NotSealed(segment));
        };
        let generation = entry.generation.saturating_add(1);
        let written = self.write(&old, generation, (sealed.last, now), known);
        if written.is_err() {
            // Remove the partial file, since the disk may be full. If this fails too, the next
            // start removes it.
            drop(shared.disk.remove(&shared.dir.join(COMPACTING)));
        }
        let written = written?;
        let (new, entry) = self.publish(old.owner, entry, generation, &written)?;
        let switched = shared.switch(|manifest| {
            manifest.segments.insert(segment, entry);
        });
        switched.map_err(failed("write the manifest"))?;
        shared.put(Arc::new(new));
        let old_path = shared.dir.join(file_name(segment, old.generation));
        let removed = shared
            .disk
            .remove(&old_path)
            .and_then(|()| shared.disk.sync_dir(&shared.dir));
        removed.map_err(failed("remove a superseded segment"))?;
        if known.erases() {
            shared
                .remove_copies(segment)
                .map_err(failed("remove copies of damaged bytes"))?;
        }
        Ok(SegmentCompaction {
            frames_kept: written.kept,
            frames_dropped: written.dropped,
            bytes_before: u64::from(old.end()),
            bytes_after: u64::from(written.end),
            damages: written.damages,
        })
    }

    /// The numbers of the log segments whose files are missing, in ascending order.
    pub fn missing(&self) -> Vec<u32> {
        self.shared.missing()
    }

    /// Replaces a missing segment with an empty one, so that later starts no longer report it. Call
    /// this once none of its records is needed. Writes one short file.
    ///
    /// # Errors
    ///
    /// Returns [`LogError::DiskFull`] or [`LogError::Io`] if writing fails. The segment is then
    /// still missing.
    pub fn close_gap(&self, number: u32, now: Stamp) -> Result<(), LogError> {
        let shared = self.shared.as_ref();
        let _one_at_a_time = shared
            .compacting
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if shared.segment(number).is_some() {
            return Ok(());
        }
        let (entry, last) = shared.manifest().gap(number);
        let generation = entry.generation.saturating_add(1);
        let owner = BatchOwner {
            store: shared.store,
            segment: number,
        };
        let written = self.create(number, generation).and_then(|file| {
            let mut empty = SegmentRewrite::new(file, owner, PIECE);
            empty.close(last, now).map(|()| empty)
        });
        let written = written.map_err(failed("write a segment without frames"))?;
        let (segment, entry) = self.publish(owner, entry, generation, &written)?;
        let switched = shared.switch(|manifest| {
            manifest.segments.insert(number, entry);
        });
        switched.map_err(failed("write the manifest"))?;
        shared.put(Arc::new(segment));
        Ok(())
    }

    /// Creates the temporary file for the compacted version of a segment.
    fn create(&self, number: u32, generation: u32) -> io::Result<Box<dyn DiskFile>> {
        let shared = self.shared.as_ref();
        let file = shared.disk.create(&shared.dir.join(COMPACTING))?;
        let ceiling = shared.manifest().ceiling;
        let header = SegmentHeader {
            number,
            generation,
            store: shared.store,
            ceiling,
        };
        file.write_all_at(&header.encode(), 0)?;
        Ok(file)
    }

    /// Writes the compacted segment under a temporary name and syncs it.
    fn write(
        &self,
        old: &SharedSegment,
        generation: u32,
        (last_number, now): (u64, Stamp),
        known: &mut dyn FrameKnowledge,
    ) -> Result<SegmentRewrite, LogError> {
        let file = self
            .create(old.number(), generation)
            .map_err(failed("write a compacted segment"))?;
        let mut rewrite = SegmentRewrite::new(
            file,
            old.owner,
            self.shared.settings.batch_bytes_max.min(PIECE),
        );
        let mut walk = old.walk();
        loop {
            let (from, number) = match walk.step().map_err(failed("read a segment"))? {
                WalkItem::End => break,
                WalkItem::Missing { from, at } => {
                    rewrite
                        .damages
                        .push(LogDamage::new(DamageKind::BatchesMissing, old, from, at));
                    rewrite.expect_all(old, known)?;
                    continue;
                }
                WalkItem::Padding { from, to } => {
                    rewrite
                        .damages
                        .push(LogDamage::new(DamageKind::Padding, old, from, to));
                    continue;
                }
                WalkItem::Batch {
                    header, frames_at, ..
                } => (frames_at, Some(header.number)),
                WalkItem::Tail { frames_at, .. }
                    if is_whole(walk.bytes(), frames_at, old.is_compacted()) =>
                {
                    (frames_at, None)
                }
                WalkItem::Broken { from, to }
                | WalkItem::Tail {
                    frames_at: from,
                    to,
                    ..
                } => {
                    rewrite
                        .damages
                        .push(LogDamage::new(DamageKind::Frames, old, from, to));
                    rewrite.expect_all(old, known)?;
                    (from, None)
                }
            };
            let is_damaged = number.is_none();
            self.copy_frames(old, (walk.bytes(), from), is_damaged, &mut rewrite, known)?;
            rewrite.pack(&self.shared);
            // Reserve the last batch number for the closing batch, since the old segment's last
            // batch may hold more than a seal.
            if let Some(number) = number.filter(|number| *number < last_number) {
                rewrite
                    .flush_if_long(number)
                    .map_err(failed("write a compacted segment"))?;
            }
        }
        rewrite.pass(u32::MAX);
        rewrite.pack(&self.shared);
        rewrite
            .close(last_number, now)
            .map_err(failed("write a compacted segment"))?;
        Ok(rewrite)
    }

    /// Copies the needed frames of one batch, or of a damaged range, to the new generation.
    fn copy_frames(
        &self,
        old: &SharedSegment,
        (bytes, base): (&[u8], u32),
        is_damaged: bool,
        rewrite: &mut SegmentRewrite,
        known: &mut dyn FrameKnowledge,
    ) -> Result<(), LogError> {
        let mut outcome = Ok(());
        let read = old.pieces((bytes, base), is_damaged, &mut |piece| match piece {
            BatchPiece::Bad(from, to) if outcome.is_ok() => {
                let content = bytes
                    .get(wide(from - base)..wide(to - base))
                    .unwrap_or_default();
                outcome = self.set_aside(old, from, content, rewrite, known.erases());
            }
            BatchPiece::Bad(..) => {}
            BatchPiece::Frame(_, checked) => {
                let place = |at| LogPosition {
                    segment: old.number(),
                    at,
                };
                match FrameContents::of(checked) {
                    Ok(contents) => {
                        contents.each(|at, frame| rewrite.offer(place(at), &frame, known));
                    }
                    Err(source) => {
                        let at = place(checked.header.at);
                        outcome = Err(LogError::Upgrade { at, source });
                    }
                }
            }
        });
        read.map_err(failed("read a segment")).and(outcome)
    }

    /// Copies damaged bytes aside, unless a body in the segment was erased.
    fn set_aside(
        &self,
        old: &SharedSegment,
        from: u32,
        bad: &[u8],
        rewrite: &mut SegmentRewrite,
        erases: bool,
    ) -> Result<(), LogError> {
        if erases {
            return Ok(());
        }
        let copied = self
            .shared
            .copy_aside(old.number(), old.generation, from, bad);
        let copy = copied.map_err(failed("copy damaged bytes aside"))?;
        rewrite
            .damages
            .iter_mut()
            .last()
            .and_then(|damage| damage.copy.replace(copy));
        Ok(())
    }

    /// Renames the compacted segment's file into place and opens it.
    fn publish(
        &self,
        owner: BatchOwner,
        entry: ManifestEntry,
        generation: u32,
        written: &SegmentRewrite,
    ) -> Result<(SharedSegment, ManifestEntry), LogError> {
        let shared = self.shared.as_ref();
        let path = shared.dir.join(file_name(owner.segment, generation));
        let renamed = shared.disk.rename(&shared.dir.join(COMPACTING), &path);
        let opened = renamed
            .and_then(|()| shared.disk.sync_dir(&shared.dir))
            .and_then(|()| shared.disk.open(&path));
        let file = opened.map_err(failed("publish a compacted segment"))?;
        let (last_at, header) = written.last;
        let chain = header.crc(owner);
        let sealed = SealedSegment {
            length: written.end,
            last_at,
            last: header.number,
            chain,
        };
        let segment = SharedSegment::new(
            (owner, generation),
            Some(entry.first),
            file,
            written.end,
            last_at,
        );
        Ok((
            segment,
            ManifestEntry {
                generation,
                first: entry.first,
                sealed: Some(sealed),
            },
        ))
    }
}

/// A compacted segment file that is being written.
struct SegmentRewrite {
    file: Box<dyn DiskFile>,
    owner: BatchOwner,
    batch_bytes_max: u32,
    /// The frames that were kept of the last batch read, until they are packed.
    unpacked: Vec<OwnedFrame>,
    /// The batch being filled: space for its header, then its frames.
    buffer: Vec<u8>,
    frames: u32,
    /// The end offset of the last batch written.
    end: u32,
    /// Number of bytes written since the last sync.
    unsynced: u32,
    /// The offset table so far: each frame's original offset (`at`) and its new offset.
    pairs: Vec<u8>,
    /// The original offset and the reason of the seal frame in the segment being compacted.
    seal: (u32, SealReason),
    last: (u32, BatchHeader),
    /// The original offset of the last frame read from the segment being compacted.
    last_read: u32,
    /// The records expected in the rest of the old segment, by `at`. Loaded when damage is first
    /// found.
    expected: Option<BTreeMap<u32, LostRecord>>,
    kept: u64,
    dropped: u64,
    damages: Vec<LogDamage>,
}

impl SegmentRewrite {
    fn new(file: Box<dyn DiskFile>, owner: BatchOwner, batch_bytes_max: u32) -> Self {
        let none = BatchHeader {
            length: 0,
            frames_crc: 0,
            previous_end: 0,
            number: 0,
            frames: 0,
        };
        Self {
            file,
            owner,
            batch_bytes_max,
            unpacked: Vec::new(),
            buffer: vec![0; wide(BATCH_HEADER)],
            frames: 0,
            end: SEGMENT_HEADER,
            unsynced: 0,
            pairs: Vec::new(),
            seal: (0, SealReason::Full),
            last: (SEGMENT_HEADER, none),
            last_read: 0,
            expected: None,
            kept: 0,
            dropped: 0,
            damages: Vec::new(),
        }
    }

    /// The file offset of the next frame.
    fn offset(&self) -> u32 {
        align(self.end).saturating_add(narrow(self.buffer.len()))
    }

    /// Loads the records expected in the rest of a damaged segment. From here on, each is either
    /// found or marked as lost.
    fn expect_all(
        &mut self,
        old: &SharedSegment,
        known: &mut dyn FrameKnowledge,
    ) -> Result<(), LogError> {
        if self.expected.is_none() {
            let from = LogPosition {
                segment: old.number(),
                at: self.last_read.saturating_add(1),
            };
            let to = LogPosition {
                segment: old.number().saturating_add(1),
                at: 0,
            };
            let lost = known
                .lost(from, to)
                .map_err(failed("identify the damaged records"))?;
            self.expected = Some(
                lost.into_iter()
                    .map(|lost| (lost.position.at, lost))
                    .collect(),
            );
        }
        Ok(())
    }

    /// Writes a `lost` frame for each expected record before `at` that was not found.
    fn pass(&mut self, at: u32) {
        while let Some(first) = self
            .expected
            .as_mut()
            .and_then(|expected| expected.first_entry())
            && *first.key() < at
        {
            let lost = first.remove();
            self.take_lost(lost);
        }
    }

    /// Whether a different record was expected at `at`. If so, marks that record as lost; `frame`
    /// does not belong in this segment.
    fn is_displaced(&mut self, at: u32, frame: &Frame<'_>) -> bool {
        let expected = self
            .expected
            .as_mut()
            .and_then(|expected| expected.remove(&at));
        let lost = expected.filter(|lost| frame.record_id() != Some(lost.id));
        lost.into_iter().for_each(|lost| self.take_lost(lost));
        lost.is_some()
    }

    fn take_lost(&mut self, lost: LostRecord) {
        self.take(lost.position, &Frame::Lost(lost));
    }

    /// Keeps the next frame of the old segment, if it belongs there and is needed.
    fn offer(&mut self, position: LogPosition, frame: &Frame<'_>, known: &mut dyn FrameKnowledge) {
        self.pass(position.at);
        self.last_read = position.at;
        if self.is_displaced(position.at, frame) || matches!(frame, Frame::Offsets { .. }) {
            return;
        }
        if let Frame::Seal { reason, .. } = frame {
            self.seal = (position.at, *reason);
        } else if known.needs(position, frame) {
            self.take(position, frame);
        } else {
            self.dropped += 1;
        }
    }

    fn take(&mut self, position: LogPosition, frame: &Frame<'_>) {
        self.unpacked.push(OwnedFrame::new(position, frame));
        self.kept += 1;
    }

    /// Encodes the kept frames into the batch that is being filled. Each claim of a row gets its
    /// own entry in the offset table.
    fn pack(&mut self, log: &SharedLog) {
        let kept = std::mem::take(&mut self.unpacked);
        let frames = Vec::from_iter(kept.iter().map(OwnedFrame::frame));
        let at = |number: usize| kept.get(number).map_or(0, |frame| frame.position().at);
        let mut done = 0;
        for packed in log.pack(&frames, &|number| at(number).saturating_sub(at(number - 1))) {
            let offset = self.offset();
            packed.encode(at(done), &mut self.buffer);
            self.frames += 1;
            for _ in packed.frames {
                self.pairs.extend_from_slice(&at(done).to_le_bytes());
                self.pairs.extend_from_slice(&offset.to_le_bytes());
                done += 1;
            }
        }
    }

    /// Writes the buffered frames to the compacted file once they fill a batch, and syncs after
    /// every `PIECE` bytes. `number` identifies the last original batch that they came from.
    fn flush_if_long(&mut self, number: u64) -> io::Result<()> {
        let is_long = self.frames > 0 && narrow(self.buffer.len()) >= self.batch_bytes_max;
        if !is_long {
            return Ok(());
        }
        self.unsynced = self.unsynced.saturating_add(narrow(self.buffer.len()));
        self.flush(number)?;
        if self.unsynced >= PIECE {
            self.unsynced = 0;
            self.file.sync_data()?;
        }
        Ok(())
    }

    fn flush(&mut self, number: u64) -> io::Result<()> {
        let at = align(self.end);
        let (head, body) = self
            .buffer
            .split_at_mut_checked(wide(BATCH_HEADER))
            .unwrap_or_default();
        let header = BatchHeader {
            length: narrow(body.len()),
            frames_crc: crc32c::crc32c(body),
            previous_end: self.end,
            number,
            frames: self.frames,
        };
        head.copy_from_slice(&header.encode(self.owner));
        self.file.write_all_at(&self.buffer, u64::from(at))?;
        self.last = (at, header);
        self.end = at.saturating_add(narrow(self.buffer.len()));
        self.buffer.truncate(wide(BATCH_HEADER));
        self.frames = 0;
        Ok(())
    }

    /// Writes the remaining frames, the offset table and the seal as batch `last_number`, and syncs
    /// the file.
    fn close(&mut self, last_number: u64, now: Stamp) -> io::Result<()> {
        let (seal_at, reason) = self.seal;
        let pairs = std::mem::take(&mut self.pairs);
        // Keep positions ascending even if the old segment did not end with a seal.
        let last_at = pairs
            .last_chunk::<PAIR>()
            .and_then(|pair| u32_at(pair, 0))
            .unwrap_or_default();
        let seal_at = seal_at.max(last_at);
        Frame::Offsets { now, pairs: &pairs }.encode(seal_at, &mut self.buffer);
        Frame::Seal { now, reason }.encode(seal_at, &mut self.buffer);
        self.frames += 2;
        self.flush(last_number)?;
        self.file.sync_all()
    }
}

impl From<FrameReadError> for LogError {
    fn from(error: FrameReadError) -> Self {
        match error {
            FrameReadError::Upgrade { at, source } => Self::Upgrade { at, source },
            FrameReadError::Io { source, .. } => Self::Io {
                what: "read the log",
                source,
            },
            FrameReadError::Damaged(_) | FrameReadError::Gone(_) => Self::Io {
                what: "read the log",
                source: io::ErrorKind::InvalidData.into(),
            },
        }
    }
}
