//! The files of the audit log: lines of JSON. A file is only appended to, until room is made in it
//! or an erasure changes it.
//!
//! `audit/NNNNNNNNNN-MMMMMMMMMMMMM.ndjson`: the number of the file, from 1, and when it was begun,
//! in milliseconds since the Unix epoch. Each start of a node begins a new one, so no file ever
//! needs repair. A crash may leave an incomplete line or a gap of zeros at the end of a file;
//! readers skip both.
//!
//! A file is closed after an eighth of the retention time. Invariants: all files together stay
//! within the size limit; a file that is older than the retention time and an eighth of it is
//! removed by the next write or sweep.
//!
//! When the size limit is reached, keys with more than their [share](super::shares) lose their
//! oldest entries. The rest of a file then replaces it, or joins the file before. A crash in
//! between leaves some entries twice. A client that pages through the log meanwhile may also see
//! some twice.

use crate::audit::AuditLimits;
use crate::audit::search::contents;
use crate::audit::shares::{KeyBytes, add, bytes_by_key, excess, thinned};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::disk::{Disk, DiskFile};

/// How many files share the size limit, at least. Room is made for a whole file at a time, so up to
/// an eighth of the limit may go earlier than necessary.
const FILES: u64 = 8;
/// The longest file: one is held in memory to search it, and to make room in it.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// What is left of a file, until it takes its place.
const UNFINISHED: &str = "thinned.tmp";

/// An audit file, as described by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AuditFile {
    pub(crate) number: u64,
    /// When it was begun.
    pub(crate) begun_ms: u64,
}

/// Writes the audit files, and removes old ones.
#[derive(Debug)]
pub(crate) struct AuditFiles {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    limits: AuditLimits,
    /// A file without which no new one is begun.
    required_file: Option<PathBuf>,
    open: Option<OpenAuditFile>,
    /// How much each key has in each file, as far as that is known; files of earlier starts are
    /// read for it, and all after an error.
    shares: BTreeMap<AuditFile, KeyBytes>,
}

/// The file that is being written.
#[derive(Debug)]
struct OpenAuditFile {
    sheet: AuditFile,
    file: Box<dyn DiskFile>,
    length: u64,
}

impl AuditFile {
    fn name(self) -> String {
        format!("{:010}-{:013}.ndjson", self.number, self.begun_ms)
    }

    fn parse(name: &str) -> Option<Self> {
        let (number, begun_ms) = name.strip_suffix(".ndjson")?.split_once('-')?;
        Some(Self {
            number: number.parse().ok()?,
            begun_ms: begun_ms.parse().ok()?,
        })
    }

    /// Its path.
    pub(crate) fn path(self, folder: &Path) -> PathBuf {
        folder.join(self.name())
    }
}

/// All audit files, the oldest first; none if the folder does not exist yet.
pub(crate) fn sheets(disk: &dyn Disk, folder: &Path) -> io::Result<Vec<AuditFile>> {
    let names = match disk.list(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        names => names?,
    };
    let mut sheets: Vec<_> = names
        .iter()
        .filter_map(|name| AuditFile::parse(name))
        .collect();
    sheets.sort_unstable();
    Ok(sheets)
}

impl AuditFiles {
    /// Does not touch the disk before the first write.
    pub(crate) fn new(disk: Arc<dyn Disk>, folder: PathBuf, limits: AuditLimits) -> Self {
        Self {
            disk,
            folder,
            limits,
            required_file: None,
            open: None,
            shares: BTreeMap::new(),
        }
    }

    /// Begins no file once `file` is gone, if it exists now. Else the audit would go on in the bare
    /// mount point of an unmounted disk, which may have been the encrypted one.
    pub(crate) fn requiring(self, file: &Path) -> Self {
        let exists = self.disk.file_length(file).is_ok();
        Self {
            required_file: exists.then(|| file.to_owned()),
            ..self
        }
    }

    /// Appends whole lines, and removes files that exceed the limits.
    ///
    /// # Errors
    ///
    /// The error of the disk; the next write then begins a new file.
    pub(crate) fn write(&mut self, mut lines: &[u8], now_ms: u64) -> io::Result<()> {
        // Room for more than a file would be taken from every share.
        let length_max = usize::try_from(self.file_bytes_max()).unwrap_or(usize::MAX);
        while !lines.is_empty() {
            let is_end = |byte: &u8| *byte == b'\n';
            let fitting = lines.get(..length_max).unwrap_or(lines);
            let end = fitting.iter().rposition(is_end);
            let end = end.or_else(|| lines.iter().position(is_end));
            let (some, rest) = lines.split_at(end.map_or(lines.len(), |end| end + 1));
            self.append(some, now_ms)?;
            lines = rest;
        }
        Ok(())
    }

    fn append(&mut self, lines: &[u8], now_ms: u64) -> io::Result<()> {
        let length_max = self.file_bytes_max();
        let span_ms = self.keep_ms() / FILES;
        let is_done = |open: &OpenAuditFile| {
            let age_ms = now_ms.saturating_sub(open.sheet.begun_ms);
            open.length + lines.len() as u64 > length_max || age_ms > span_ms
        };
        let mut open = match self.open.take().filter(|open| !is_done(open)) {
            Some(open) => open,
            None => self.begin(lines.len() as u64, now_ms)?,
        };
        let written = open.file.write_all_at(lines, open.length);
        written.inspect_err(|_| self.shares.clear())?;
        self.count(open.sheet, lines);
        open.length += lines.len() as u64;
        self.open = Some(open);
        Ok(())
    }

    /// Removes files that are too old, also while no queries arrive.
    ///
    /// # Errors
    ///
    /// The error of the disk.
    pub(crate) fn sweep(&mut self, now_ms: u64) -> io::Result<()> {
        let sheets = sheets(self.disk.as_ref(), &self.folder)?;
        self.open = None; // it may be among the removed files
        let made = self.make_room(sheets, 0, now_ms);
        made.inspect_err(|_| self.shares.clear())
    }

    /// The files for [`AuditFiles::rewrite`], the newest first: room may be made meanwhile, and
    /// that moves lines only into earlier files. Removes what a crash has left beside them.
    ///
    /// # Errors
    ///
    /// The error of the disk.
    pub(super) fn to_rewrite(&self) -> io::Result<Vec<AuditFile>> {
        match self.disk.remove(&self.folder.join(UNFINISHED)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let sheets = sheets(self.disk.as_ref(), &self.folder)?;
        Ok(sheets.into_iter().rev().collect())
    }

    /// Replaces the lines of a file, durably, if `change` makes others of them.
    ///
    /// # Errors
    ///
    /// The error of the disk.
    pub(super) fn rewrite(
        &mut self,
        sheet: AuditFile,
        change: impl FnOnce(&[u8]) -> Option<Vec<u8>>,
    ) -> io::Result<()> {
        let lines = match contents(self.disk.as_ref(), &sheet.path(&self.folder)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            lines => lines?,
        };
        let Some(changed) = change(&lines) else {
            return Ok(());
        };
        self.open.take_if(|open| open.sheet == sheet);
        self.replace(sheet, changed, None)?;
        self.disk.sync_dir(&self.folder)
    }

    pub(super) fn file_bytes_max(&self) -> u64 {
        FILE_BYTES_MAX.min(self.limits.bytes_max / FILES)
    }

    fn keep_ms(&self) -> u64 {
        u64::try_from(self.limits.keep.as_millis()).unwrap_or(u64::MAX)
    }

    /// Makes room for a file, and begins it.
    fn begin(&mut self, bytes: u64, now_ms: u64) -> io::Result<OpenAuditFile> {
        if let Some(file) = &self.required_file {
            self.disk.file_length(file)?;
        }
        self.disk.make_dirs(&self.folder)?;
        let sheets = sheets(self.disk.as_ref(), &self.folder)?;
        let sheet = AuditFile {
            number: sheets.last().map_or(0, |last| last.number) + 1,
            begun_ms: now_ms,
        };
        let made = self.make_room(sheets, bytes, now_ms);
        made.inspect_err(|_| self.shares.clear())?;
        let file = self.disk.create(&sheet.path(&self.folder))?;
        Ok(OpenAuditFile {
            sheet,
            file,
            length: 0,
        })
    }

    /// Removes files that are too old, and what keys have beyond their share until one more full
    /// file fits.
    fn make_room(&mut self, mut sheets: Vec<AuditFile>, bytes: u64, now_ms: u64) -> io::Result<()> {
        let keep_ms = self.keep_ms();
        let span_ms = keep_ms / FILES;
        let oldest_ms = now_ms.saturating_sub(keep_ms);
        let is_kept = |sheet: &AuditFile| sheet.begun_ms.saturating_add(span_ms) >= oldest_ms;
        let old = sheets.iter().rposition(|sheet| !is_kept(sheet));
        for sheet in sheets.drain(..old.map_or(0, |last| last + 1)) {
            self.disk.remove(&sheet.path(&self.folder))?;
        }
        self.shares.retain(|sheet, _| sheets.contains(sheet));
        let room = self.limits.bytes_max;
        let room = room.saturating_sub(bytes.max(self.file_bytes_max()));
        let lengths = sheets.iter().map(|sheet| {
            let path = sheet.path(&self.folder);
            self.disk.file_length(&path)
        });
        if lengths.sum::<io::Result<u64>>()? <= room {
            return Ok(());
        }
        let mut excess = excess(self.used(&sheets)?, room);
        let ends = sheets.iter().skip(1).map(|next| next.begun_ms);
        let ends: Vec<_> = ends.chain([now_ms]).collect();
        let mut before = None;
        for (sheet, end_ms) in sheets.into_iter().zip(ends) {
            if excess.is_empty() {
                break;
            }
            let has_too_much =
                |shares: &KeyBytes| shares.keys().any(|key| excess.contains_key(key));
            if self.shares.get(&sheet).is_some_and(has_too_much) {
                let lines = contents(self.disk.as_ref(), &sheet.path(&self.folder))?;
                let left = thinned(&lines, &mut excess);
                // Together they grow no older than one file does.
                let is_near = |before: &AuditFile| end_ms <= before.begun_ms + span_ms;
                before = self.replace(sheet, left, before.filter(is_near))?;
            } else {
                before = Some(sheet);
            }
        }
        Ok(())
    }

    /// Counts lines that are in a file now.
    fn count(&mut self, sheet: AuditFile, lines: &[u8]) {
        add(self.shares.entry(sheet).or_default(), bytes_by_key(lines));
    }

    /// How much each key has in all of these files.
    fn used(&mut self, sheets: &[AuditFile]) -> io::Result<KeyBytes> {
        let mut used = KeyBytes::new();
        for sheet in sheets {
            if !self.shares.contains_key(sheet) {
                let lines = contents(self.disk.as_ref(), &sheet.path(&self.folder))?;
                self.count(*sheet, &lines);
            }
            add(
                &mut used,
                self.shares.get(sheet).cloned().unwrap_or_default(),
            );
        }
        Ok(used)
    }

    /// Puts what is left of a file in its place, or at the end of the one before if it fits there.
    /// Returns the last file that there is then.
    fn replace(
        &mut self,
        sheet: AuditFile,
        left: Vec<u8>,
        before: Option<AuditFile>,
    ) -> io::Result<Option<AuditFile>> {
        let path = sheet.path(&self.folder);
        self.shares.remove(&sheet);
        if left.is_empty() {
            self.disk.remove(&path)?;
            return Ok(before);
        }
        if let Some(before) = before {
            let file = self.disk.open(&before.path(&self.folder))?;
            let length = file.length()?;
            if length + (left.len() as u64) < self.file_bytes_max() {
                // It may end with what a crash has cut off.
                let lines = [b"\n", left.as_slice()].concat();
                file.write_all_at(&lines, length)?;
                file.sync_data()?;
                self.count(before, &lines);
                self.disk.remove(&path)?;
                return Ok(Some(before));
            }
        }
        let unfinished = self.folder.join(UNFINISHED);
        let file = self.disk.create(&unfinished)?;
        file.write_all_at(&left, 0)?;
        file.sync_data()?; // a power failure would take more than the last seconds
        self.disk.rename(&unfinished, &path)?;
        self.count(sheet, &left);
        Ok(Some(sheet))
    }
}
