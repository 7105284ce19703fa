//! Opens a log: finds its segments, and repairs the tail of the last one.
//!
//! Nothing that was acknowledged is dropped, and nothing is cut before a copy of it is durable in
//! `damaged/`. Only the open segment is read; scrubbing finds damage in sealed ones.
//!
//! A damaged tail is replaced by zeros and the log continues after it, so a position is never
//! reused. Intact frames in the tail are first appended again, in one batch or in a new segment, so
//! a crash leaves at least one copy. Source for rewriting the kept frames: Rebello et al., "Can
//! applications recover from fsync failures?", USENIX ATC 2020.

use super::LogSettings;
use super::batch::BatchOwner;
use super::bytes::{align, is_zero, narrow, wide};
use super::error::LogError;
use super::frame::{Frame, SealReason};
use super::manifest::{LogManifest, ManifestEntry, ManifestError};
use super::position::LogPosition;
use super::reader::OwnedFrame;
use super::report::{DamageKind, LogDamage, LogRecovery};
use super::row::FrameContents;
use super::segment::{HeaderError, SEGMENT_HEADER, SegmentHeader, file_name, parse_name};
use super::shared::{DAMAGED, SharedLog, SharedSegment, copy_aside, failed};
use super::survey::SegmentSurvey;
use super::walk::{BatchPiece, SegmentWalk, WalkItem, pieces};
use super::writer::{ActiveSegment, LogWriter, RESERVE};
use crate::disk::{Disk, DiskFile};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;

/// The name of the file whose lock keeps other processes out.
const LOCK: &str = "LOCK";
/// File name suffix of unfinished files.
const UNFINISHED: &str = ".tmp";

/// Opens and recovers the claim log in `dir`, for [`LogWriter::open`].
pub(super) fn open(
    disk: Arc<dyn Disk>,
    dir: &Path,
    settings: LogSettings,
    new_store_id: [u8; 16],
) -> Result<(LogWriter, LogRecovery), LogError> {
    settings.check()?;
    disk.make_dirs(dir)
        .and_then(|()| disk.make_dirs(&dir.join(DAMAGED)))
        .map_err(failed("make the log's folder"))?;
    let lock = match disk.lock(&dir.join(LOCK)) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(LogError::Locked),
        other => other.map_err(failed("lock the log"))?,
    };
    let mut opening = LogOpening::begin(disk.as_ref(), dir, new_store_id, settings.version_max)?;
    let mut segments = opening.find_segments()?;
    let open = opening.mend(&mut segments)?;
    opening.store_manifest()?;
    let LogOpening {
        manifest, recovery, ..
    } = opening;
    let table = segments
        .into_iter()
        .map(|segment| (segment.number(), segment))
        .collect();
    let shared = Arc::new(SharedLog::new(
        Arc::clone(&disk),
        dir.to_owned(),
        settings,
        manifest,
        table,
        lock,
    ));
    let mut log = LogWriter {
        shared,
        active: open.active,
        next_number: open.next_number,
        ceiling: recovery.ceiling,
        greatest_stamp: recovery.greatest_stamp,
        stopped: false,
        buffer: Vec::new(),
    };
    let recovery = finish(&mut log, recovery, open.cut)?;
    Ok((log, recovery))
}

/// The state of the log's end during recovery, including any tail still to be cut.
struct OpenLogEnd {
    active: Option<ActiveSegment>,
    next_number: u64,
    cut: Option<SegmentCut>,
}

/// A damaged tail to cut from a segment.
struct SegmentCut {
    segment: Arc<SharedSegment>,
    from: u32,
    /// The offset at which the tail's first frame is expected.
    frames_at: u32,
    bytes: Vec<u8>,
}

/// Re-appends the intact frames of a damaged tail, cuts the tail, and ensures that a segment is
/// open.
fn finish(
    log: &mut LogWriter,
    mut recovery: LogRecovery,
    cut: Option<SegmentCut>,
) -> Result<LogRecovery, LogError> {
    if let Some(SegmentCut {
        segment,
        from,
        frames_at,
        bytes,
    }) = cut
    {
        let salvaged = salvage(
            &segment,
            frames_at,
            bytes.get(wide(frames_at - from)..).unwrap_or_default(),
        )?;
        let frames = Vec::from_iter(salvaged.iter().map(OwnedFrame::frame));
        recovery.salvaged = u64::try_from(frames.len()).unwrap_or(u64::MAX);
        if log.fits_in_one_batch(&frames) {
            log.append(&frames)?;
            let zeros = vec![0; bytes.len()];
            let cut = segment
                .file
                .write_all_at(&zeros, u64::from(from))
                .and_then(|()| segment.file.sync_data());
            cut.map_err(failed("cut the damaged end of the log"))?;
        } else {
            go_on_in_a_new_segment(log, &frames)?;
        }
    }
    if log.active.is_none() {
        match log
            .prepared(0)
            .and_then(|prepared| log.begin_segment(prepared))
        {
            Ok(()) | Err(LogError::DiskFull(_)) => {}
            Err(error) => return Err(error),
        }
    }
    recovery.ceiling = log.ceiling;
    recovery.greatest_stamp = log.greatest_stamp;
    recovery.end = log.end();
    Ok(recovery)
}

/// Appends salvaged `frames` that do not fit in the current segment to a new one, and then cuts the
/// damaged tail.
///
/// A crash in between leaves the tail in the old segment, where its frames stay readable.
fn go_on_in_a_new_segment(log: &mut LogWriter, frames: &[Frame<'_>]) -> Result<(), LogError> {
    let left = log.active.take();
    match log
        .prepared(narrow(frames.iter().map(Frame::length).sum()))
        .and_then(|prepared| log.begin_segment(prepared))
    {
        // Leaving the tail in place loses nothing; the next start retries.
        Err(LogError::DiskFull(_)) if frames.is_empty() => return Ok(()),
        begun => begun?,
    }
    log.append(frames)?;
    left.map_or(Ok(()), |left| log.finish_segment(left))
}

/// Returns the intact frames in `bytes`, except seals and offset tables.
fn salvage(segment: &SharedSegment, from: u32, bytes: &[u8]) -> Result<Vec<OwnedFrame>, LogError> {
    let mut frames = Ok(Vec::new());
    pieces(bytes, from, segment.is_compacted(), &mut |piece| {
        let BatchPiece::Frame(_, frame) = piece else {
            return;
        };
        let at = LogPosition {
            segment: segment.number(),
            at: frame.header.at,
        };
        match (FrameContents::of(frame), &mut frames) {
            (_, Err(_)) => {}
            (Ok(contents), Ok(frames)) => contents.each(|own, frame| {
                if !matches!(frame, Frame::Seal { .. } | Frame::Offsets { .. }) {
                    frames.push(OwnedFrame::new(LogPosition { at: own, ..at }, &frame));
                }
            }),
            (Err(source), _) => frames = Err(LogError::Upgrade { at, source }),
        }
    });
    frames
}

/// A log that is being opened.
struct LogOpening<'d> {
    disk: &'d dyn Disk,
    dir: &'d Path,
    manifest: LogManifest,
    /// The manifest as stored on disk; `None` if it is missing or damaged.
    loaded: Option<LogManifest>,
    /// The generations found on disk, by segment number.
    files: BTreeMap<u32, BTreeSet<u32>>,
    recovery: LogRecovery,
    version_max: u16,
}

impl<'d> LogOpening<'d> {
    /// Lists the folder and reads the manifest, or starts a new manifest.
    ///
    /// A log with a version above `version_max` is left untouched.
    fn begin(
        disk: &'d dyn Disk,
        dir: &'d Path,
        new_store_id: [u8; 16],
        version_max: u16,
    ) -> Result<Self, LogError> {
        let loaded = match LogManifest::load(disk, dir, version_max) {
            Err(error @ ManifestError::Version(_)) => return Err(error.into()),
            loaded => loaded,
        };
        let mut files: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
        for name in disk.list(dir).map_err(failed("list the log's folder"))? {
            if let Some((number, generation)) = parse_name(&name) {
                files.entry(number).or_default().insert(generation);
            } else if name.ends_with(UNFINISHED) {
                disk.remove(&dir.join(name))
                    .map_err(failed("remove an unfinished file"))?;
            }
        }
        let created = matches!(loaded, Err(ManifestError::Missing)) && files.is_empty();
        let lost =
            matches!(loaded, Err(ManifestError::Missing | ManifestError::Damaged)) && !created;
        let manifest = match loaded {
            Err(ManifestError::Missing | ManifestError::Damaged) => {
                LogManifest::new(store_of(disk, dir, &files, new_store_id)?)
            }
            other => other?,
        };
        if created {
            manifest
                .store(disk, dir)
                .map_err(failed("write the manifest"))?;
        }
        let recovery = LogRecovery {
            store: manifest.store,
            created,
            clean: created,
            damages: Vec::new(),
            cut_bytes: 0,
            salvaged: 0,
            ceiling: manifest.ceiling,
            greatest_stamp: manifest.greatest_stamp,
            batches: 0,
            frames: 0,
            end: LogPosition::START,
        };
        let loaded = (!lost).then(|| manifest.clone());
        let mut opening = Self {
            disk,
            dir,
            manifest,
            loaded,
            files,
            recovery,
            version_max,
        };
        if lost {
            opening.damage(DamageKind::Manifest, (0, 0), 0, 0);
        }
        Ok(opening)
    }

    /// Writes the manifest if it changed. A full disk is ignored, since the next start derives the
    /// same manifest.
    fn store_manifest(&self) -> Result<(), LogError> {
        if self.loaded.as_ref() == Some(&self.manifest) {
            return Ok(());
        }
        match self
            .manifest
            .store(self.disk, self.dir)
            .map_err(failed("write the manifest"))
        {
            Err(LogError::DiskFull(_)) => Ok(()),
            other => other,
        }
    }

    fn damage(&mut self, kind: DamageKind, (segment, generation): (u32, u32), from: u32, to: u32) {
        self.recovery.damages.push(LogDamage {
            kind,
            segment,
            generation,
            from,
            to,
            copy: None,
        });
    }

    /// Opens one generation of every segment and removes the others.
    fn find_segments(&mut self) -> Result<Vec<Arc<SharedSegment>>, LogError> {
        let numbers: BTreeSet<u32> = self
            .manifest
            .segments
            .keys()
            .chain(self.files.keys())
            .copied()
            .collect();
        let mut segments = Vec::new();
        let mut removed = false;
        for number in numbers {
            let entry = self.manifest.segments.get(&number).copied();
            let there = self.files.get(&number).cloned().unwrap_or_default();
            let listed = entry
                .map(|entry| entry.generation)
                .filter(|listed| there.contains(listed));
            let Some(generation) = listed.or(there.last().copied()) else {
                self.recovery.damages.push(LogDamage::missing(number));
                continue;
            };
            if listed.is_none() {
                self.manifest.segments.remove(&number);
            }
            for other in there.iter().filter(|other| **other != generation) {
                let path = self.dir.join(file_name(number, *other));
                self.disk
                    .remove(&path)
                    .map_err(failed("remove a superseded segment"))?;
                removed = true;
            }
            segments.push(Arc::new(self.open_segment(number, generation)?));
        }
        if removed {
            self.disk
                .sync_dir(self.dir)
                .map_err(failed("sync the log's folder"))?;
        }
        self.find_gaps(&segments);
        Ok(segments)
    }

    /// Reports missing segments that the manifest does not list. Segment numbers are consecutive,
    /// so any gap is a missing segment.
    fn find_gaps(&mut self, segments: &[Arc<SharedSegment>]) {
        let last = segments.last().map_or(0, |segment| segment.number());
        for number in 1..last {
            let there = segments
                .binary_search_by_key(&number, |segment| segment.number())
                .is_ok();
            if !there && !self.manifest.segments.contains_key(&number) {
                self.manifest
                    .segments
                    .insert(number, ManifestEntry::UNKNOWN);
                self.recovery.damages.push(LogDamage::missing(number));
            }
        }
        self.recovery.damages.sort_by_key(|damage| damage.segment);
    }

    fn open_segment(&mut self, number: u32, generation: u32) -> Result<SharedSegment, LogError> {
        let name = file_name(number, generation);
        let file = self
            .disk
            .open(&self.dir.join(&name))
            .map_err(failed("open a segment"))?;
        let length =
            u32::try_from(file.length().map_err(failed("open a segment"))?).unwrap_or(u32::MAX);
        match read_header(file.as_ref())? {
            Err(HeaderError::Version(version)) => {
                return Err(LogError::Version {
                    what: name,
                    version: version.into(),
                });
            }
            Ok(header) if header.store != self.manifest.store => {
                return Err(LogError::ForeignSegment { file: name });
            }
            Ok(header) if (header.number, header.generation) == (number, generation) => {
                self.recovery.ceiling = self.recovery.ceiling.max(header.ceiling);
            }
            Ok(_) | Err(HeaderError::Damaged) => {
                self.damage(
                    DamageKind::SegmentHeader,
                    (number, generation),
                    0,
                    SEGMENT_HEADER,
                );
            }
        }
        let entry = self.manifest.segments.get(&number);
        let sealed = entry.and_then(|entry| entry.sealed);
        if let Some(sealed) = sealed.filter(|sealed| sealed.length != length) {
            self.damage(
                DamageKind::Frames,
                (number, generation),
                length.min(sealed.length),
                length.max(sealed.length),
            );
        }
        let owner = BatchOwner {
            store: self.manifest.store,
            segment: number,
        };
        let first = self.manifest.segments.get(&number).map(|entry| entry.first);
        Ok(SharedSegment::new(
            (owner, generation),
            first,
            file,
            length,
            sealed.map_or(0, |sealed| sealed.last_at),
        ))
    }

    /// Scans the segments that the manifest does not list as sealed, and repairs the last one.
    fn mend(&mut self, segments: &mut [Arc<SharedSegment>]) -> Result<OpenLogEnd, LogError> {
        let mut next_number = 1;
        let mut before = 0;
        let last = segments.last().map(|segment| segment.number());
        for segment in segments {
            let number = segment.number();
            let follows = number == before + 1;
            before = number;
            if let Some(sealed) = self
                .manifest
                .segments
                .get(&number)
                .and_then(|entry| entry.sealed)
            {
                next_number = sealed.last.saturating_add(1);
                continue;
            }
            let survey = survey(segment, follows.then_some(next_number), self.version_max)?;
            self.manifest.version = self.manifest.version.max(survey.version);
            self.recovery.ceiling = self.recovery.ceiling.max(survey.ceiling);
            self.recovery.greatest_stamp = self.recovery.greatest_stamp.max(survey.greatest_stamp);
            next_number = survey.next_number(segment);
            let is_open = last == Some(number)
                && segment.generation == 0
                && survey.seal != Some(SealReason::Full);
            if is_open {
                return self.mend_end(segment, survey);
            }
            self.recovery.damages.extend(survey.damages.iter().cloned());
            let entry = survey.sealed_entry(segment, segment.end());
            self.manifest.segments.insert(number, entry);
        }
        self.manifest.ceiling = self.recovery.ceiling;
        self.manifest.greatest_stamp = self.recovery.greatest_stamp;
        // Do not reuse the batch numbers of missing segments at the end of the log.
        let used = self
            .manifest
            .segments
            .values()
            .map(|entry| entry.sealed.map_or(entry.first, |sealed| sealed.last));
        let next_number = used
            .max()
            .map_or(1, |used| used.saturating_add(1))
            .max(next_number);
        Ok(OpenLogEnd {
            active: None,
            next_number,
            cut: None,
        })
    }

    /// Copies the open segment's damaged ranges aside, and makes its intact data durable.
    fn mend_end(
        &mut self,
        segment: &Arc<SharedSegment>,
        mut survey: SegmentSurvey,
    ) -> Result<OpenLogEnd, LogError> {
        let capacity = segment.end();
        let next_number = survey.next_number(segment);
        self.recovery.batches = survey.batches;
        self.recovery.frames = survey.frames;
        self.recovery.clean =
            self.recovery.created || survey.seal.is_some() && survey.tail.is_none();
        for mut damage in std::mem::take(&mut survey.damages) {
            let bytes = read(segment, damage.from, damage.to)?;
            if !is_zero(&bytes) {
                damage.copy = Some(self.copy_aside(segment, damage.from, &bytes)?);
            }
            self.recovery.damages.push(damage);
        }
        let mut next = align(survey.end);
        let cut = match survey.tail.take() {
            None => None,
            Some((from, frames_at, to)) => {
                let bytes = read(segment, from, to)?;
                let copy = Some(self.copy_aside(segment, from, &bytes)?);
                let mut damage = LogDamage::new(DamageKind::Tail, segment, from, to);
                damage.copy = copy;
                self.recovery.damages.push(damage);
                self.recovery.cut_bytes = u64::from(to - from);
                next = align(to);
                Some(SegmentCut {
                    segment: Arc::clone(segment),
                    from,
                    frames_at,
                    bytes,
                })
            }
        };
        if survey.seal.is_none() {
            rewrite_last(segment, &survey).map_err(failed("make the end of the log durable"))?;
        }
        let capacity = match cut {
            Some(_) => capacity,
            None => extend(segment.file.as_ref(), capacity, next)
                .map_err(failed("extend the open segment"))?,
        };
        segment.set_end(survey.end);
        let number = segment.number();
        let first = segment.first.or(survey.first).unwrap_or(next_number);
        let entry = ManifestEntry {
            generation: segment.generation,
            first,
            sealed: None,
        };
        self.manifest.segments.insert(number, entry);
        let active = ActiveSegment {
            segment: Arc::clone(segment),
            end: survey.end,
            next,
            capacity,
            last: survey.last,
            is_sealed: survey.seal.is_some() && cut.is_none(),
        };
        Ok(OpenLogEnd {
            active: Some(active),
            next_number,
            cut,
        })
    }

    fn copy_aside(
        &self,
        segment: &SharedSegment,
        from: u32,
        bytes: &[u8],
    ) -> Result<String, LogError> {
        let place = (segment.number(), segment.generation, from);
        copy_aside(self.disk, &self.dir.join(DAMAGED), place, bytes)
            .map_err(failed("copy damaged bytes aside"))
    }
}

fn read(segment: &SharedSegment, from: u32, to: u32) -> Result<Vec<u8>, LogError> {
    let mut bytes = vec![0; wide(to.saturating_sub(from))];
    segment
        .file
        .read_exact_at(&mut bytes, u64::from(from))
        .map_err(failed("read a segment"))?;
    Ok(bytes)
}

/// Surveys a segment that is not shared yet; `first` is the number that its first batch must have,
/// if known.
fn survey(
    segment: &mut Arc<SharedSegment>,
    first: Option<u64>,
    version_max: u16,
) -> Result<SegmentSurvey, LogError> {
    if let Some(own) = Arc::get_mut(segment) {
        own.first = own.first.or(first);
    }
    let survey = SegmentSurvey::of(segment, version_max)?;
    if let Some(own) = Arc::get_mut(segment) {
        own.first = own.first.or(survey.first);
        // Without an intact batch, look for the offset table where the new manifest will point.
        let fallback = if own.is_compacted() {
            SEGMENT_HEADER
        } else {
            0
        };
        own.last_at = survey.last.map_or(fallback, |(at, _)| at);
    }
    Ok(survey)
}

/// Reads the store id from the first readable segment header. Falls back to `expected` if there are
/// no segments, or if a batch's CRC matches that id.
fn store_of(
    disk: &dyn Disk,
    dir: &Path,
    files: &BTreeMap<u32, BTreeSet<u32>>,
    expected: [u8; 16],
) -> Result<[u8; 16], LogError> {
    let mut is_expected = files.is_empty();
    for (number, generations) in files {
        for generation in generations {
            let file = disk
                .open(&dir.join(file_name(*number, *generation)))
                .map_err(failed("open a segment"))?;
            if let Ok(header) = read_header(file.as_ref())? {
                return Ok(header.store);
            }
            is_expected = is_expected
                || has_batches(
                    file.as_ref(),
                    BatchOwner {
                        store: expected,
                        segment: *number,
                    },
                )?;
        }
    }
    if is_expected {
        Ok(expected)
    } else {
        Err(LogError::Unnamed)
    }
}

/// Whether a file holds a batch of this segment of this store.
fn has_batches(file: &dyn DiskFile, owner: BatchOwner) -> Result<bool, LogError> {
    let length =
        u32::try_from(file.length().map_err(failed("open a segment"))?).unwrap_or(u32::MAX);
    let found = SegmentWalk::new(file, owner, false, None, length)
        .step()
        .map_err(failed("read a segment"))?;
    Ok(!matches!(found, WalkItem::End | WalkItem::Tail { .. }))
}

fn read_header(file: &dyn DiskFile) -> Result<Result<SegmentHeader, HeaderError>, LogError> {
    let mut bytes = [0; 64];
    match file.read_exact_at(&mut bytes, 0) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => {
            return Ok(Err(HeaderError::Damaged));
        }
        other => other.map_err(failed("read the header of a segment"))?,
    }
    Ok(SegmentHeader::read(&bytes))
}

/// Rewrites and syncs the last intact batch, which may exist only in the page cache.
fn rewrite_last(segment: &SharedSegment, survey: &SegmentSurvey) -> io::Result<()> {
    #[cfg(feature = "planted")]
    if planted::is(planted::PlantedBug::UnsealedTailTrusted) {
        return Ok(());
    }
    let from = survey.last.map_or(0, |(at, _)| at);
    let mut bytes = vec![0; wide(survey.end.saturating_sub(from))];
    if u64::from(survey.end) <= segment.file.length()? {
        segment.file.read_exact_at(&mut bytes, u64::from(from))?;
        segment.file.write_all_at(&bytes, u64::from(from))?;
    }
    segment.file.sync_data()
}

/// Extends the open segment if it has no space for its seals, and returns its length.
fn extend(file: &dyn DiskFile, length: u32, next: u32) -> io::Result<u32> {
    let needed = next.saturating_add(RESERVE);
    if needed > length {
        file.set_length(u64::from(needed))?;
        file.sync_all()?;
    }
    Ok(length.max(needed))
}
