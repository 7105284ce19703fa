//! A table of an SQLite database, row by row. The database is never written to.

use crate::document::whole_number;
use crate::lines::LINE_BYTES_MAX;
use crate::table::{Row, Table, TableError, TableLayout, some_of};
use rusqlite::limits::Limit;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags};
use serde_json::{Number, Value};
use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use tempfile::NamedTempFile;

const MAGIC: &[u8; 16] = b"SQLite format 3\0";
/// The largest database that is copied into a temporary file, because it comes as a stream.
const COPY_BYTES_MAX: u64 = 4 << 30;
/// How many rows are read ahead.
const ROWS_AHEAD: usize = 16;

pub(crate) fn is_sqlite(head: &[u8]) -> bool {
    head.starts_with(MAGIC)
}

/// Reads the table that `layout` names, or else the first one with rows.
pub(crate) fn table(file: impl Read, layout: &TableLayout) -> Result<Table, TableError> {
    let (database, copy) = match layout.file.as_deref().filter(|path| is_database(path)) {
        Some(path) => (open(path)?, None),
        None => {
            let copy = copied(file)?;
            (open(copy.path())?, Some(copy))
        }
    };
    let (name, note) = choose(&database, layout.sheet.as_deref())?;
    // A statement borrows its connection, so both live on a thread of their own.
    let (sender, rows) = sync_channel(ROWS_AHEAD);
    let read = move || {
        if let Err(error) = send_rows(&database, &name, &sender) {
            sender.send(Err(failed(error))).ok();
        }
    };
    std::thread::Builder::new()
        .name("sqlite".to_owned())
        .spawn(read)?;
    let rows = std::iter::from_fn(move || {
        let _kept_until_the_end = &copy;
        rows.recv().ok()
    });
    let mut table = Table::of(Box::new(rows))?;
    table.left_out.extend(note);
    Ok(table)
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

fn open(path: &Path) -> Result<Connection, TableError> {
    let path = std::fs::canonicalize(path)?;
    let mut header = [0; 20];
    File::open(&path)?.read_exact(&mut header).ok();
    let mut log = path.clone().into_os_string();
    log.push("-wal");
    // Without this, reading a database in WAL mode leaves two files beside it.
    let is_at_rest = header.last() == Some(&2) && !Path::new(&log).exists();
    let mut uri = "file:".to_owned();
    for byte in path.as_os_str().as_encoded_bytes() {
        write!(uri, "%{byte:02x}").ok();
    }
    uri.push_str(if is_at_rest { "?immutable=1" } else { "" });
    let flags = OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI;
    let database = Connection::open_with_flags(uri, flags).map_err(failed)?;
    let cell_bytes_max = i32::try_from(LINE_BYTES_MAX).unwrap_or(i32::MAX);
    database
        .set_limit(Limit::SQLITE_LIMIT_LENGTH, cell_bytes_max)
        .map_err(failed)?;
    let distrust = "PRAGMA trusted_schema = OFF; PRAGMA cell_size_check = ON";
    database.execute_batch(distrust).map_err(failed)?;
    Ok(database)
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
        let mut any_row = database.prepare(&select(name)).map_err(failed)?;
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

fn select(table: &str) -> String {
    format!("SELECT * FROM \"{}\"", table.replace('"', "\"\""))
}

/// Sends rows until there are no more, or nobody takes them.
fn send_rows(
    database: &Connection,
    table: &str,
    sender: &SyncSender<Result<Row, TableError>>,
) -> rusqlite::Result<()> {
    // The library panics at a column name that is not UTF-8, which this query refuses.
    let mut names = database.prepare("SELECT name FROM pragma_table_xinfo(?) WHERE hidden != 1")?;
    let names = names.query_map([table], |row| row.get::<_, Arc<str>>(0))?;
    let names: Vec<_> = names.collect::<Result<_, _>>()?;
    let mut statement = database.prepare(&select(table))?;
    let mut rows = statement.query([])?;
    let mut place = 0;
    while let Some(row) = rows.next()? {
        place += 1;
        let mut cells = Vec::with_capacity(names.len());
        let mut bytes = 0;
        let mut fault = None;
        for (at, name) in names.iter().enumerate() {
            let value = row.get_ref(at)?;
            bytes += value.as_bytes().map_or(0, <[u8]>::len) as u64;
            match cell(value).filter(|_| bytes <= LINE_BYTES_MAX) {
                Some(cell) => cells.push((Arc::clone(name), cell)),
                None => {
                    fault = Some(format!("something else in the column {name}"));
                    break;
                }
            }
        }
        let row = match fault {
            Some(found) => Row::broken(place, "UTF-8 text, and at most 16 MiB in a row", found),
            None => Row {
                is_typed: true,
                ..Row::of_cells(place, cells)
            },
        };
        if sender.send(Ok(row)).is_err() {
            break;
        }
    }
    Ok(())
}

/// Nothing for text that is not UTF-8.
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
    TableError::Malformed(format!("cannot read the SQLite database: {error}"))
}
