//! The audit log's files, which hold JSON lines. They are append-only, except when entries are
//! evicted or scrubbed by an erasure.
//!
//! A file is named `audit/NNNNNNNNNN-MMMMMMMMMMMMM.ndjson`: its number, from 1, and its creation
//! time in Unix milliseconds. A node creates a new file after each start, so no file ever needs
//! repair. A crash may leave an incomplete line or a gap of zeros at the end of a file; readers
//! skip both.
//!
//! A file is closed after an eighth of the retention time. Invariants: all files together stay
//! within the size limit; a file that is older than the retention time and an eighth of it is
//! removed by the next write or sweep.
//!
//! At the size limit, access keys that exceed their [share](super::shares) lose their oldest
//! entries. A file's remaining lines then replace it, or are appended to the previous file. A crash
//! in between duplicates some entries. A client that pages through the log meanwhile may also see
//! duplicates.

use crate::audit::AuditLimits;
use crate::audit::search::contents;
use crate::audit::shares::{KeyBytes, add, bytes_by_key, excess, thinned};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::disk::{Disk, DiskFile};

/// Minimum number of files that share the size limit. Space is freed for a whole file at a time, so
/// up to an eighth of the limit may be evicted early.
const FILES: u64 = 8;
/// Maximum size of an audit file. Searches and eviction load a whole file into memory.
const FILE_BYTES_MAX: u64 = 16 << 20;
/// Name of the temporary file used while an audit file is rewritten.
const UNFINISHED: &str = "thinned.tmp";

/// An audit file, as described by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AuditFile {
    pub(crate) number: u64,
    /// The file's creation time, in Unix milliseconds.
    pub(crate) begun_ms: u64,
}

/// Writes the audit files, and removes old ones.
#[derive(Debug)]
pub(crate) struct AuditFiles {
    disk: Arc<dyn Disk>,
    folder: PathBuf,
    limits: AuditLimits,
    /// A file that must still exist for a new audit file to be created.
    required_file: Option<PathBuf>,
    open: Option<OpenAuditFile>,
    /// Cache of the bytes that each access key uses in each file. Files from earlier runs are read
    /// on demand, and an error clears the cache.
    shares: BTreeMap<AuditFile, KeyBytes>,
}

/// The audit log file to which entries are being appended.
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

    /// Returns the file's path in `folder`.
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
    /// Creates the writer. It does not touch the disk before the first write.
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

    /// Stops creating audit files once `file` disappears, provided it exists now. Otherwise the log
    /// would continue in the bare mount point of an unmounted, possibly encrypted, disk.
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
    /// Fails on an I/O error. The next write then starts a new file.
    pub(crate) fn write(&mut self, mut lines: &[u8], now_ms: u64) -> io::Result<()> {
        // Write at most one file's worth at a time: freeing more space would shrink every share.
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
    /// Fails on an I/O error.
    pub(crate) fn sweep(&mut self, now_ms: u64) -> io::Result<()> {
        let sheets = sheets(self.disk.as_ref(), &self.folder)?;
        self.open = None; // it may be among the removed files
        let made = self.make_room(sheets, 0, now_ms);
        made.inspect_err(|_| self.shares.clear())
    }

    /// Lists the files for [`AuditFiles::rewrite`], newest first, since an eviction in between
    /// moves lines only into earlier files. Also removes a temporary file left by a crash.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub(super) fn to_rewrite(&self) -> io::Result<Vec<AuditFile>> {
        match self.disk.remove(&self.folder.join(UNFINISHED)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            Ok(()) | Err(_) => {}
        }
        let sheets = sheets(self.disk.as_ref(), &self.folder)?;
        Ok(sheets.into_iter().rev().collect())
    }

    /// Durably replaces a file's lines with the result of `change`, unless that is `None`.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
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

    /// Frees space for a new audit file, and creates it.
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

    /// Removes expired files, then evicts entries of keys that exceed their share until another
    /// full file fits.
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
                // Merge two files only if together they span no more time than one file may.
                let is_near = |before: &AuditFile| end_ms <= before.begun_ms + span_ms;
                before = self.replace(sheet, left, before.filter(is_near))?;
            } else {
                before = Some(sheet);
            }
        }
        Ok(())
    }

    /// Adds lines that were written to a file to its per-key byte counts.
    fn count(&mut self, sheet: AuditFile, lines: &[u8]) {
        add(self.shares.entry(sheet).or_default(), bytes_by_key(lines));
    }

    /// Returns the total bytes that each access key uses in these files.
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

    /// Replaces a file with its remaining lines `left`, or appends them to the file `before` if
    /// they fit. Returns the file that the next one may be appended to.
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
                // The previous file may end in a line that a crash truncated.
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
        file.sync_data()?; // or a power failure could lose old entries
        self.disk.rename(&unfinished, &path)?;
        self.count(sheet, &left);
        Ok(Some(sheet))
    }
}
