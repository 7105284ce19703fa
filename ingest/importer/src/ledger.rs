//! Remembers when each undated claim was first imported, so that a re-import creates no records.
//!
//! An append-only file of `<BLAKE3 of the claim's content> <ms>` lines; the last line for a hash
//! wins. Older ledgers hash the agent and the bytes of a line; such entries are found, too. An
//! entry that was not synced counts as never written: entries are synced before the claims they
//! date are sent, so a claim that a node has is always in the ledger.

use super::ledger_index::{LedgerIndex, parse_line};
use model::{AgentId, Timestamp, hex};
use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use terminal::failure::CommandFailure;

const FILE: &str = "timestamps.ledger";
const INDEX_FILE: &str = "timestamps.index";
/// Maximum cached timestamps carried over from entries in the older format.
const CARRIED_MAX: usize = 20_000;

/// The persistent map from claim content to the timestamp that an import assigned it.
#[derive(Debug)]
pub struct ImportLedger {
    path: PathBuf,
    /// Index of the entries that existed when `load` ran.
    index: Option<LedgerIndex>,
    /// Claim timestamps found under the ledger's older keys (line hashes), keyed here by content
    /// hash.
    carried: BTreeMap<[u8; 32], Timestamp>,
    /// Results of the last `look_up`; `None` for a key that is not in the ledger.
    looked_up: BTreeMap<[u8; 32], Option<Timestamp>>,
    is_loaded: bool,
    unsynced: Vec<u8>,
    /// The locked ledger file; `None` in a dry run or a read-only folder.
    file: Option<File>,
}

impl ImportLedger {
    /// Opens the ledger in `folder`, creating both; in a dry run or a read-only folder, reads what
    /// is there and never writes.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the ledger cannot be read or written, or if another import has
    /// it open.
    pub fn open(folder: &Path, dry_run: bool) -> Result<Self, CommandFailure> {
        let path = folder.join(FILE);
        let failed =
            |error: io::Error| CommandFailure::of(format!("cannot use {}", path.display()), &error);
        let file = match (!dry_run).then(|| open_locked(folder, &path)) {
            Some(Err(error)) if is_read_only(&error) => None,
            opened => opened.transpose().map_err(failed)?,
        };
        if let Some(file) = &file {
            cut_torn_tail(file).map_err(failed)?;
        }
        Ok(Self {
            index: None,
            carried: BTreeMap::new(),
            looked_up: BTreeMap::new(),
            is_loaded: false,
            unsynced: Vec::new(),
            file,
            path,
        })
    }

    /// Whether new timestamps are persisted. If not, the import writes no journal or resume marker
    /// either.
    pub fn is_kept(&self) -> bool {
        self.file.is_some()
    }

    /// Opens and updates the index on the first call. Until then, only entries from `look_up` are
    /// found. Imports from new sources can skip this.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the ledger or its index cannot be read.
    pub fn load(&mut self) -> Result<(), CommandFailure> {
        if std::mem::replace(&mut self.is_loaded, true) {
            return Ok(());
        }
        self.index = self.indexed().map_err(|error| self.unreadable(&error))?;
        Ok(())
    }

    /// Looks up `keys` in one scan of the ledger, which is much faster than updating the index.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the ledger cannot be read.
    pub fn look_up(&mut self, keys: Vec<[u8; 32]>) -> Result<(), CommandFailure> {
        self.looked_up = self
            .scanned(keys)
            .map_err(|error| self.unreadable(&error))?;
        Ok(())
    }

    /// Whether the last [`ImportLedger::look_up`] included `key`.
    pub fn has_looked_up(&self, key: &[u8; 32]) -> bool {
        self.looked_up.contains_key(key)
    }

    fn scanned(&self, keys: Vec<[u8; 32]>) -> io::Result<BTreeMap<[u8; 32], Option<Timestamp>>> {
        // A filter on the first four hex digits skips most lines without parsing them.
        let mut is_sought = vec![false; 1 << 16];
        for [high, low, ..] in &keys {
            let beginning = usize::from(u16::from_be_bytes([*high, *low]));
            is_sought
                .get_mut(beginning)
                .into_iter()
                .for_each(|it| *it = true);
        }
        let mut found = BTreeMap::from_iter(keys.into_iter().map(|key| (key, None)));
        let mut ledger = match File::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(found),
            opened => BufReader::with_capacity(1 << 18, opened?),
        };
        let mut line = Vec::new();
        while !found.is_empty() && ledger.read_until(b'\n', &mut line)? > 0 {
            let digits = line.get(..4).and_then(|it| str::from_utf8(it).ok());
            let beginning = digits.and_then(|it| usize::from_str_radix(it, 16).ok());
            if beginning.and_then(|it| is_sought.get(it)) == Some(&true)
                && let Some((key, time)) = parse_line(&line)
                && let Some(known) = found.get_mut(&key)
            {
                *known = Some(time);
            }
            line.clear();
        }
        Ok(found)
    }

    /// Opens an up-to-date index; `None` if there is no ledger. A dry run builds a temporary index
    /// if the stored one is stale.
    fn indexed(&self) -> io::Result<Option<LedgerIndex>> {
        let ledger = match File::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let path = self.path.with_file_name(INDEX_FILE);
        let table = if self.file.is_some() {
            let mut options = OpenOptions::new();
            options.read(true).write(true).create(true).mode(0o600);
            let table = options.open(path)?;
            table.lock()?;
            table
        } else {
            // The shared lock keeps a concurrent import from changing the index.
            if let Ok(table) = File::open(path)
                && table.try_lock_shared().is_ok()
            {
                let kept = LedgerIndex::open(ledger.try_clone()?, table);
                if kept.is_current()? {
                    return Ok(Some(kept));
                }
            }
            tempfile::tempfile()?
        };
        let mut index = LedgerIndex::open(ledger, table);
        index.catch_up()?;
        Ok(Some(index))
    }

    fn unreadable(&self, error: &io::Error) -> CommandFailure {
        let ledger = self.path.display();
        let index = INDEX_FILE;
        let what = format!("cannot look up times in {ledger} ({index} beside it may be deleted)");
        CommandFailure::of(what, error)
    }

    /// Returns the timestamp that an import assigned to this content hash, if any.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the ledger or its index cannot be read.
    pub fn known_time(&self, saying: &[u8; 32]) -> Result<Option<Timestamp>, CommandFailure> {
        let carried = self.carried.get(saying).map(|time| Some(*time));
        match (carried.or(self.looked_up.get(saying).copied()), &self.index) {
            (None, Some(index)) => index.get(saying).map_err(|error| self.unreadable(&error)),
            (known, _) => Ok(known.flatten()),
        }
    }

    /// Returns the timestamp for an undated claim: the one stored under `saying` or its older
    /// [`line_key`], or else `now`, which is then stored. `now` must be the same throughout an
    /// import.
    ///
    /// # Errors
    ///
    /// Fails if [`ImportLedger::known_time`] does.
    pub fn time_of(
        &mut self,
        saying: [u8; 32],
        line_key: &[u8; 32],
        now: Timestamp,
    ) -> Result<Timestamp, CommandFailure> {
        if let Some(known) = self.known_time(&saying)? {
            return Ok(known);
        }
        match self.known_time(line_key)? {
            Some(time) => {
                if self.carried.len() == CARRIED_MAX {
                    self.carried.clear();
                }
                self.carried.insert(saying, time);
                self.set_time(&saying, time);
                Ok(time)
            }
            // A repeat of the claim in this import gets the same time, so it need not be kept in
            // memory.
            None => {
                self.set_time(&saying, now);
                Ok(now)
            }
        }
    }

    /// Records the timestamp for a content hash, for use by later imports.
    pub fn set_time(&mut self, saying: &[u8; 32], time: Timestamp) {
        hex::push(saying, &mut self.unsynced);
        self.unsynced
            .extend_from_slice(format!(" {}\n", time.ms()).as_bytes());
    }

    /// Makes all recorded timestamps durable. Costs one `fdatasync`, or nothing if none is new.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Failed`] if the ledger cannot be written. Claims with the new timestamps
    /// must then not be sent.
    pub fn sync(&mut self) -> Result<(), CommandFailure> {
        let unsynced = std::mem::take(&mut self.unsynced);
        let Some(file) = self.file.as_mut().filter(|_| !unsynced.is_empty()) else {
            return Ok(());
        };
        file.write_all(&unsynced)
            .and_then(|()| file.sync_data())
            .map_err(|error| {
                CommandFailure::of(format!("cannot write {}", self.path.display()), &error)
            })
    }
}

/// Computes the ledger key of the older format: a hash of the agent and the raw input line.
pub fn line_key(agent: AgentId, line: &[u8]) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new();
    *hasher
        .update(agent.as_ref())
        .update(line)
        .finalize()
        .as_bytes()
}

fn is_read_only(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::PermissionDenied
    )
}

fn open_locked(folder: &Path, path: &Path) -> io::Result<File> {
    if !folder.is_dir() {
        use std::os::unix::fs::DirBuilderExt as _;
        fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(folder)?;
    }
    let file = OpenOptions::new()
        .read(true)
        .append(true)
        .create(true)
        .mode(0o600)
        .open(path)?;
    file.try_lock().map_err(|error| match error {
        fs::TryLockError::WouldBlock => {
            io::Error::other("another import is using it: wait until it finishes")
        }
        fs::TryLockError::Error(error) => error,
    })?;
    File::open(folder)?.sync_all()?;
    Ok(file)
}

/// Truncates the file after its last complete line.
fn cut_torn_tail(file: &File) -> io::Result<()> {
    let mut whole = file.metadata()?.len();
    while let Some(before) = whole.checked_sub(1) {
        let mut last = [0];
        file.read_exact_at(&mut last, before)?;
        if last == *b"\n" {
            break;
        }
        whole = before;
    }
    file.set_len(whole)
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: AgentId = AgentId([1; 32]);
    const ONE: [u8; 32] = [1; 32];
    const TWO: [u8; 32] = [2; 32];

    fn loaded(folder: &Path, dry_run: bool) -> Result<ImportLedger, CommandFailure> {
        let mut ledger = ImportLedger::open(folder, dry_run)?;
        ledger.load().map(|()| ledger)
    }

    fn at(ms: u64) -> Timestamp {
        Timestamp::from_ms(ms).unwrap()
    }

    #[test]
    fn a_synced_time_is_given_again() {
        let folder = tempfile::tempdir().unwrap();
        let keys = folder.path().join("keys");
        let mut first = loaded(&keys, false).unwrap();
        assert_eq!(
            first.time_of(ONE, &line_key(A, b"line"), at(5)).unwrap(),
            at(5)
        );
        assert_eq!(
            first
                .time_of(ONE, &line_key(A, b"the same"), at(5))
                .unwrap(),
            at(5)
        );
        first.sync().unwrap();
        first
            .time_of(TWO, &line_key(A, b"never synced"), at(6))
            .unwrap();
        drop(first);
        let mut again = loaded(&keys, false).unwrap();
        assert_eq!(
            again.time_of(ONE, &line_key(A, b"line"), at(7)).unwrap(),
            at(5)
        );
        assert_eq!(
            again
                .time_of(TWO, &line_key(A, b"never synced"), at(7))
                .unwrap(),
            at(7)
        );
        again.set_time(&ONE, at(8));
        again.sync().unwrap();
        drop(again);
        let last = loaded(&keys, true).unwrap();
        assert_eq!(
            last.known_time(&ONE).unwrap(),
            Some(at(8)),
            "the last time counts"
        );
        let mut unindexed = ImportLedger::open(&keys, true).unwrap();
        unindexed.look_up(vec![ONE, [3; 32]]).unwrap();
        let times = [ONE, [3; 32]].map(|key| unindexed.known_time(&key).unwrap());
        assert_eq!(times, [Some(at(8)), None]);
    }

    #[test]
    fn a_line_is_found_in_an_older_ledger() {
        let folder = tempfile::tempdir().unwrap();
        let mut hasher = blake3::Hasher::new();
        let key = hasher
            .update(A.as_ref())
            .update(b"line")
            .finalize()
            .to_hex();
        fs::write(folder.path().join(FILE), format!("{key} 5\n")).unwrap();
        let mut ledger = loaded(folder.path(), false).unwrap();
        assert_eq!(
            ledger.time_of(ONE, &line_key(A, b"line"), at(7)).unwrap(),
            at(5)
        );
        assert_eq!(
            ledger
                .time_of(ONE, &line_key(A, b"line saved again"), at(7))
                .unwrap(),
            at(5)
        );
        assert_eq!(
            ledger
                .time_of(TWO, &line_key(A, b"another"), at(7))
                .unwrap(),
            at(7)
        );
    }

    #[test]
    fn a_torn_tail_is_cut_and_written_over() {
        let folder = tempfile::tempdir().unwrap();
        let mut ledger = loaded(folder.path(), false).unwrap();
        for (saying, ms) in [(ONE, 1), (TWO, 2)] {
            ledger.set_time(&saying, at(ms));
        }
        ledger.sync().unwrap();
        drop(ledger);
        let path = folder.path().join(FILE);
        let whole = fs::read(&path).unwrap();
        for cut in whole.len() / 2..whole.len() {
            fs::write(&path, &whole[..cut]).unwrap();
            let mut ledger = loaded(folder.path(), false).unwrap();
            assert_eq!(
                ledger.time_of(ONE, &line_key(A, b"1"), at(9)).unwrap(),
                at(1),
                "cut at {cut}"
            );
            assert_eq!(
                ledger.time_of(TWO, &line_key(A, b"2"), at(9)).unwrap(),
                at(9),
                "cut at {cut}"
            );
            ledger.sync().unwrap();
            drop(ledger);
            let again = loaded(folder.path(), true).unwrap();
            let times = [ONE, TWO].map(|saying| again.known_time(&saying).unwrap());
            assert_eq!(times, [Some(at(1)), Some(at(9))]);
        }
    }

    #[test]
    fn two_imports_at_a_time_are_told_apart() {
        let folder = tempfile::tempdir().unwrap();
        let _first = loaded(folder.path(), false).unwrap();
        let refusal = loaded(folder.path(), false).unwrap_err().to_string();
        assert!(refusal.contains("another import is using it"), "{refusal}");
    }

    #[test]
    fn a_dry_run_leaves_no_trace() {
        let folder = tempfile::tempdir().unwrap();
        let keys = folder.path().join("keys");
        let mut ledger = loaded(&keys, true).unwrap();
        ledger.set_time(&ONE, at(5));
        ledger.sync().unwrap();
        assert!(!keys.exists());
    }
}
