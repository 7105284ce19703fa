//! Streams a table of an SQLite database. The database is never written to, and all rows come from
//! one snapshot.

use crate::ReadBudget;
use crate::document::whole_number;
use crate::lines::LINE_BYTES_MAX;
use crate::table::{Row, Table, TableError, TableLayout, some_of};
use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, ErrorCode, InterruptHandle, OpenFlags};
use serde_json::{Number, Value};
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::time::{Duration, Instant, SystemTime};
use tempfile::NamedTempFile;

const MAGIC: &[u8; 16] = b"SQLite format 3\0";
/// Maximum size of a streamed database, which has to be copied to a temporary file.
const COPY_BYTES_MAX: u64 = 4 << 30;
/// A batch of rows is sent on once it has this many bytes.
const BATCH_BYTES: usize = 64 << 10;
/// SQLite's heap limit, which bounds the memory for computing views and generated columns.
const HEAP_BYTES_MAX: usize = 256 << 20;

type RowBatch = Result<Vec<Row>, TableError>;

pub(crate) fn is_sqlite(head: &[u8]) -> bool {
    head.starts_with(MAGIC)
}

/// Reads the table that `layout` names, or else the first one with rows.
pub(crate) fn table(file: impl Read, layout: &TableLayout) -> Result<Table, TableError> {
    table_within(file, layout, ReadBudget::time)
}

fn table_within(
    file: impl Read,
    layout: &TableLayout,
    time: fn(usize) -> Duration,
) -> Result<Table, TableError> {
    let (database, copy) = match layout.file.as_deref().filter(|path| is_database(path)) {
        Some(path) => {
            // Closing any descriptor of a file releases all locks of the process on it.
            drop(file);
            (OpenDatabase::open(path)?, None)
        }
        None => {
            let copy = copied(file)?;
            (OpenDatabase::open(copy.path())?, Some(copy))
        }
    };
    let chosen = choose(&database.connection, layout.sheet.as_deref());
    database.check_unchanged()?;
    let (name, note) = chosen?;
    // A statement borrows its connection, so both live on a thread of their own.
    let (sender, batches) = sync_channel(1);
    let mut rows = ComputedRows {
        batches: Some(batches),
        interrupt: database.connection.get_interrupt_handle(),
        time_max: time(database.bytes),
        waited: Duration::ZERO,
        _copy: copy,
    };
    let read = move || {
        if let Err(error) = database.send_rows(&name, &sender) {
            let cause = database.check_unchanged().err().unwrap_or(error);
            sender.send(Err(cause)).ok();
        }
    };
    std::thread::Builder::new()
        .name("sqlite".to_owned())
        .spawn(read)?;
    let rows = std::iter::from_fn(move || rows.next_batch()).flat_map(|batch| match batch {
        Ok(rows) => rows.into_iter().map(Ok).collect(),
        Err(error) => vec![Err(error)],
    });
    let mut table = Table::of(Box::new(rows))?;
    table.left_out.extend(note);
    Ok(table)
}

/// Receives rows from the SQLite thread. Dropping it stops that thread.
struct ComputedRows {
    batches: Option<Receiver<RowBatch>>,
    interrupt: InterruptHandle,
    time_max: Duration,
    waited: Duration,
    _copy: Option<NamedTempFile>,
}

impl ComputedRows {
    fn next_batch(&mut self) -> Option<RowBatch> {
        #[expect(clippy::disallowed_methods, reason = "it limits real work, in no node")]
        let began = Instant::now();
        let left = self.time_max.saturating_sub(self.waited);
        let batch = self.batches.as_ref()?.recv_timeout(left);
        self.waited += began.elapsed();
        match batch {
            Ok(batch) => Some(batch),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => {
                self.batches = None;
                self.interrupt.interrupt();
                Some(Err(TableError::OverBudget(format!(
                    "its rows take more than {} s to compute, the limit for a file of its size",
                    self.time_max.as_secs()
                ))))
            }
        }
    }
}

impl Drop for ComputedRows {
    fn drop(&mut self) {
        self.interrupt.interrupt();
    }
}

fn is_database(path: &Path) -> bool {
    let mut head = [0; MAGIC.len()];
    path.is_file()
        && File::open(path)
            .and_then(|mut file| file.read_exact(&mut head))
            .is_ok()
        && is_sqlite(&head)
}

fn copied(file: impl Read) -> Result<NamedTempFile, TableError> {
    let mut copy = NamedTempFile::new()?;
    if io::copy(&mut file.take(COPY_BYTES_MAX + 1), &mut copy)? > COPY_BYTES_MAX {
        return Err(TableError::Malformed(format!(
            "the SQLite database has more than {} GiB: import it from an uncompressed file",
            COPY_BYTES_MAX >> 30
        )));
    }
    Ok(copy)
}

struct OpenDatabase {
    connection: Connection,
    /// The database's size, including its write-ahead log.
    bytes: usize,
    /// If the database is read without locks: its path and initial state, for detecting changes.
    unlocked: Option<(PathBuf, FileState)>,
}

/// The size of a file, and when it was written.
type FileState = (u64, SystemTime);

fn file_state(path: &Path) -> io::Result<FileState> {
    let metadata = fs::metadata(path)?;
    Ok((metadata.len(), metadata.modified()?))
}

impl OpenDatabase {
    fn open(path: &Path) -> Result<Self, TableError> {
        let path = fs::canonicalize(path)?;
        let state = file_state(&path)?;
        let mut header = [0; 20];
        File::open(&path)?.read_exact(&mut header).ok();
        let mut log = path.clone().into_os_string();
        log.push("-wal");
        let log_bytes = fs::metadata(log).ok().map(|log| log.len());
        // Locking a database in WAL mode that nobody has open would leave two files beside it.
        let is_at_rest = header.last() == Some(&2) && log_bytes.is_none();
        let mut uri = "file:".to_owned();
        for byte in path.as_os_str().as_encoded_bytes() {
            write!(uri, "%{byte:02x}").ok();
        }
        uri.push_str(if is_at_rest { "?immutable=1" } else { "" });
        let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI;
        let connection = Connection::open_with_flags(uri, flags).map_err(failed)?;
        let cell_bytes_max = i32::try_from(LINE_BYTES_MAX).unwrap_or(i32::MAX);
        connection
            .set_limit(Limit::SQLITE_LIMIT_LENGTH, cell_bytes_max)
            .map_err(failed)?;
        connection
            .pragma_update_and_check(None, "hard_heap_limit", HEAP_BYTES_MAX as i64, |_| Ok(()))
            .map_err(failed)?;
        let settings = "PRAGMA trusted_schema = OFF; PRAGMA cell_size_check = ON; BEGIN";
        connection.execute_batch(settings).map_err(failed)?;
        Ok(Self {
            connection,
            bytes: usize::try_from(state.0 + log_bytes.unwrap_or(0)).unwrap_or(usize::MAX),
            unlocked: is_at_rest.then_some((path, state)),
        })
    }

    /// Fails if the database was opened without locks and has changed since.
    fn check_unchanged(&self) -> Result<(), TableError> {
        match &self.unlocked {
            Some((path, state)) if file_state(path)? != *state => Err(TableError::Changed),
            Some(_) | None => Ok(()),
        }
    }

    /// Sends batches of rows until the table ends or the receiver is dropped.
    fn send_rows(&self, table: &str, sender: &SyncSender<RowBatch>) -> Result<(), TableError> {
        // `rusqlite` panics on a column name that is not UTF-8; this query returns an error
        // instead.
        let listing = "SELECT name FROM pragma_table_xinfo(?) WHERE hidden != 1";
        let mut names = self.connection.prepare(listing).map_err(failed)?;
        let names = names.query_map([table], |row| row.get::<_, Arc<str>>(0));
        let names: Vec<_> = names.and_then(Iterator::collect).map_err(failed)?;
        let statement = self.connection.prepare(&select("*", table));
        let mut statement = statement.map_err(failed)?;
        let mut rows = statement.query([]).map_err(failed)?;
        let mut budget = ReadBudget::of_streamed_file(self.bytes);
        let mut batch = Vec::new();
        let mut batch_bytes = 0;
        let mut place = 0;
        while let Some(found) = rows.next().map_err(failed)? {
            place += 1;
            let (row, bytes) = row(place, &names, found).map_err(failed)?;
            budget.spend(bytes)?;
            batch.push(row);
            batch_bytes += bytes;
            if batch_bytes >= BATCH_BYTES {
                self.check_unchanged()?;
                if sender.send(Ok(std::mem::take(&mut batch))).is_err() {
                    return Ok(());
                }
                batch_bytes = 0;
            }
        }
        self.check_unchanged()?;
        sender.send(Ok(batch)).ok();
        Ok(())
    }
}

/// The table to read, and a note on the others. A view is read only if it is named.
fn choose(
    database: &Connection,
    wanted: Option<&str>,
) -> Result<(String, Option<String>), TableError> {
    let listing = "SELECT name, rootpage > 0 FROM sqlite_schema \
        WHERE type IN ('table', 'view') AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY rowid";
    let mut listing = database.prepare(listing).map_err(failed)?;
    let all = listing.query_map([], |row| Ok((row.get(0)?, row.get(1)?)));
    let all: Vec<(String, bool)> = all.and_then(Iterator::collect).map_err(failed)?;
    let names = all.iter().map(|(name, _)| name);
    if let Some(wanted) = wanted {
        let named = names.clone().find(|name| name.eq_ignore_ascii_case(wanted));
        let named = named.ok_or_else(|| TableError::NoSheet(names.cloned().collect()))?;
        return Ok((named.clone(), None));
    }
    for (name, _) in all.iter().filter(|(_, is_stored)| *is_stored) {
        let mut any_row = database.prepare(&select("1", name)).map_err(failed)?;
        if any_row.exists([]).map_err(failed)? {
            let others = names.filter(|other| *other != name);
            let others: Vec<_> = others.map(String::as_str).collect();
            let note = (!others.is_empty()).then(|| {
                let others = some_of(&others);
                format!("the table `{name}` is read, and not {others}; --sheet names another")
            });
            return Ok((name.clone(), note));
        }
    }
    Err(TableError::Malformed(
        "no table of this SQLite database has a row".to_owned(),
    ))
}

fn select(columns: &str, table: &str) -> String {
    format!("SELECT {columns} FROM \"{}\"", table.replace('"', "\"\""))
}

/// Converts an SQLite row, and returns it with its estimated size in bytes.
fn row(
    place: u64,
    names: &[Arc<str>],
    found: &rusqlite::Row<'_>,
) -> rusqlite::Result<(Row, usize)> {
    let mut cells = Vec::with_capacity(names.len());
    let mut bytes = names.len() * ReadBudget::VALUE_BYTES;
    for (at, name) in names.iter().enumerate() {
        let value = found.get_ref(at)?;
        bytes += value.as_bytes().map_or(0, <[u8]>::len);
        let Some(cell) = cell(value).filter(|_| bytes as u64 <= LINE_BYTES_MAX) else {
            let expected = "UTF-8 text, and at most 16 MiB in a row";
            let found = format!("invalid text or too much data in the column {name}");
            return Ok((Row::broken(place, expected, found), bytes));
        };
        cells.push((Arc::clone(name), cell));
    }
    let row = Row {
        is_typed: true,
        ..Row::of_cells(place, cells)
    };
    Ok((row, bytes))
}

/// Converts an SQLite value to a cell; `None` for text that is not UTF-8.
fn cell(value: ValueRef<'_>) -> Option<Value> {
    Some(match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(whole) => whole_number(whole),
        ValueRef::Real(real) => {
            Number::from_f64(real).map_or_else(|| real.to_string().into(), Value::Number)
        }
        ValueRef::Text(text) => std::str::from_utf8(text).ok()?.into(),
        ValueRef::Blob(bytes) => {
            let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
            let digits = digits.filter_map(|digit| char::from_digit(digit.into(), 16));
            digits.collect::<String>().into()
        }
    })
}

fn failed(error: rusqlite::Error) -> TableError {
    if error.sqlite_error_code() == Some(ErrorCode::OutOfMemory) {
        let heap = HEAP_BYTES_MAX >> 20;
        return TableError::OverBudget(format!("its rows take more than {heap} MiB to compute"));
    }
    TableError::Malformed(format!("cannot read the SQLite database: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const STOCK: &str = "CREATE TABLE stock (id INTEGER PRIMARY KEY, count);
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 12000)
        INSERT INTO stock SELECT i, 1 FROM n";

    fn database(folder: &Path, setup: &str) -> TableLayout {
        let path = folder.join("a.db");
        let connection = Connection::open(&path).unwrap();
        connection.execute_batch(setup).unwrap();
        TableLayout {
            file: Some(path),
            sheet: Some("stock".to_owned()),
            ..TableLayout::default()
        }
    }

    #[test]
    fn no_row_of_a_later_moment_comes_from_a_database_that_is_read_without_locks() {
        let folder = tempfile::tempdir().unwrap();
        let layout = database(folder.path(), &format!("PRAGMA journal_mode=WAL; {STOCK}"));
        let file = File::options().write(true).open(folder.path().join("a.db"));
        file.unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let table = table(io::empty(), &layout).unwrap();
        database(folder.path(), "UPDATE stock SET count = 2");
        let mut rows: Vec<_> = table.rows().collect();
        assert!(matches!(rows.pop(), Some(Err(TableError::Changed))));
        assert!(rows.into_iter().all(|row| row.unwrap().cells[1].1 == 1));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_database_stays_locked_while_it_is_read() {
        use std::os::unix::fs::MetadataExt as _;
        let folder = tempfile::tempdir().unwrap();
        let layout = database(folder.path(), STOCK);
        let file = File::open(folder.path().join("a.db")).unwrap();
        let inode = format!(":{} ", file.metadata().unwrap().ino());
        let table = crate::read(file, &layout).unwrap();
        assert!(fs::read_to_string("/proc/locks").unwrap().contains(&inode));
        assert_eq!(table.rows().flatten().count(), 12_000);
    }

    #[test]
    fn a_database_that_computes_without_bounds_is_refused() {
        let endless = "CREATE VIEW stock AS
            WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT";
        let refusal = |setup: &str, time| {
            let folder = tempfile::tempdir().unwrap();
            let table = table_within(io::empty(), &database(folder.path(), setup), time);
            let read = table.and_then(|table| table.rows().try_for_each(|row| row.map(drop)));
            read.unwrap_err().to_string()
        };
        let silent = refusal(&format!("{endless} i FROM n WHERE i < 0"), |_| {
            Duration::ZERO
        });
        assert!(silent.contains("0 s to compute"), "{silent}");
        let long = format!("{endless} hex(zeroblob(200000)) FROM n");
        let long = refusal(&long, |_| Duration::from_secs(600));
        assert!(long.contains("the limit for a file of its size"), "{long}");
    }
}
