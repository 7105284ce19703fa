//! Buffers rows that were read ahead, so that a table is parsed once but can be scanned repeatedly.
//!
//! They are packed in memory, and beyond a limit in a temporary file. If that cannot be written,
//! fewer rows are held and none is lost.

use crate::table::{Row, TableError, cell_bytes};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, Read, Write as _};
use std::os::unix::fs::FileExt as _;
use std::rc::Rc;
use std::sync::Arc;

/// Memory limit for packed rows. The same limit applies separately to names and irregular rows.
const HELD_MEMORY_BYTES_MAX: usize = 32 << 20;
/// Maximum size of the temporary file.
const HELD_FILE_BYTES_MAX: u64 = 2 << 30;

// The tags with which a packed row begins.
const UNTYPED: u64 = 0;
const TYPED: u64 = 1;
const IRREGULAR: u64 = 2;

#[derive(Default)]
pub(crate) struct HeldRows {
    pub(crate) count: u64,
    /// The temporary file with the earliest packed rows, and its valid length in bytes.
    file: Option<(File, u64)>,
    /// The packed rows that have not been spilled to the file.
    tail: Vec<u8>,
    names: Vec<Arc<str>>,
    name_numbers: BTreeMap<Arc<str>, usize>,
    /// Rows that hold a note, a refusal or a ready-made claim. They are not packed.
    irregular: Vec<Row>,
    unpacked_bytes: usize,
}

impl HeldRows {
    /// Adds a row. Returns whether there is room for another.
    pub(crate) fn push(&mut self, row: Row) -> bool {
        self.count += 1;
        if row.left_out.is_some() || row.fault.is_some() || row.claim.is_some() {
            let found = row.fault.as_ref().and_then(|fault| fault.found.as_ref());
            let texts = found.into_iter().chain(&row.left_out).map(String::len);
            let values = row.cells.iter().map(|(_, cell)| cell).chain(&row.claim);
            self.unpacked_bytes +=
                size_of::<Row>() + texts.chain(values.map(cell_bytes)).sum::<usize>();
            self.put(IRREGULAR);
            self.put(self.irregular.len() as u64);
            self.irregular.push(Row {
                shifted: None,
                ..row
            });
        } else {
            self.pack(&row);
        }
        self.unpacked_bytes < HELD_MEMORY_BYTES_MAX
            && (self.tail.len() < HELD_MEMORY_BYTES_MAX || self.spill().is_ok())
    }

    /// Reads the buffered rows back, in their original order.
    pub(crate) fn rows(self: &Rc<Self>) -> impl Iterator<Item = Result<Row, TableError>> + use<> {
        let held = Rc::clone(self);
        let mut packed = BufReader::new(PackedRows {
            held: Rc::clone(self),
            position: 0,
        });
        (0..self.count).map(move |_| Ok(held.unpack(&mut packed)?))
    }

    fn pack(&mut self, row: &Row) {
        self.put(if row.is_typed { TYPED } else { UNTYPED });
        self.put(row.place);
        self.put(row.cells.len() as u64);
        for (at, (name, cell)) in row.cells.iter().enumerate() {
            let is_in_place = self.names.get(at) == Some(name);
            let number = if is_in_place { at } else { self.number(name) };
            self.put(number as u64);
            let json = (!cell.is_string()).then(|| cell.to_string());
            let text = json.as_deref().or(cell.as_str()).unwrap_or_default();
            self.put(text.len() as u64 * 2 + u64::from(json.is_some()));
            self.tail.extend_from_slice(text.as_bytes());
        }
    }

    fn unpack(&self, packed: &mut impl Read) -> io::Result<Row> {
        let damaged = || io::Error::other("a temporary file is damaged");
        let index = |number| usize::try_from(number).map_err(io::Error::other);
        let kind = take(packed)?;
        let place = take(packed)?;
        if kind == IRREGULAR {
            let row = self.irregular.get(index(place)?);
            return row.cloned().ok_or_else(damaged);
        }
        let cells = (0..take(packed)?).map(|_| {
            let name = self.names.get(index(take(packed)?)?).ok_or_else(damaged)?;
            let length = take(packed)?;
            let mut text = vec![0; index(length / 2)?];
            packed.read_exact(&mut text)?;
            let cell = match length % 2 {
                0 => Value::String(String::from_utf8(text).map_err(io::Error::other)?),
                _ => serde_json::from_slice(&text)?,
            };
            Ok((Arc::clone(name), cell))
        });
        Ok(Row {
            is_typed: kind == TYPED,
            ..Row::of_cells(place, cells.collect::<io::Result<_>>()?)
        })
    }

    fn number(&mut self, name: &Arc<str>) -> usize {
        *self
            .name_numbers
            .entry(Arc::clone(name))
            .or_insert_with(|| {
                self.unpacked_bytes += size_of::<Row>() + name.len();
                self.names.push(Arc::clone(name));
                self.names.len() - 1
            })
    }

    /// Appends a number as LEB128.
    fn put(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.tail.push((number & 0x7f) as u8 | 0x80);
            number >>= 7;
        }
        self.tail.push((number & 0x7f) as u8);
    }

    /// Appends `tail` to the temporary file. On error, `tail` is left unchanged.
    fn spill(&mut self) -> io::Result<()> {
        let (file, bytes) = match &mut self.file {
            Some(begun) => begun,
            none => none.insert((tempfile::tempfile()?, 0)),
        };
        if *bytes >= HELD_FILE_BYTES_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        // Truncate a partial write, so that a full disk has room for the import itself.
        let written = file.write_all(&self.tail);
        written.inspect_err(|_| drop(file.set_len(*bytes)))?;
        *bytes += self.tail.len() as u64;
        self.tail.clear();
        Ok(())
    }
}

/// Reads a number as LEB128.
fn take(packed: &mut impl Read) -> io::Result<u64> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let mut byte = 0;
        packed.read_exact(std::slice::from_mut(&mut byte))?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            break;
        }
    }
    Ok(number)
}

/// Reads the packed rows: first from the temporary file, then from memory.
struct PackedRows {
    held: Rc<HeldRows>,
    position: u64,
}

impl Read for PackedRows {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let index = |number| usize::try_from(number).unwrap_or(usize::MAX);
        let count = match &self.held.file {
            Some((file, bytes)) if self.position < *bytes => {
                let count = file.read_at(buffer, self.position)?;
                count.min(index(bytes - self.position))
            }
            file => {
                let start = self.position - file.as_ref().map_or(0, |(_, bytes)| *bytes);
                let mut rest = self.held.tail.get(index(start)..).unwrap_or_default();
                rest.read(buffer)?
            }
        };
        self.position += count as u64;
        Ok(count)
    }
}

#[test]
fn rows_come_back_as_they_were_from_the_file_and_from_memory() {
    let cells = serde_json::json!(["é", 3.0, 3, null, [{"a": true}], "x".repeat(9000)]);
    let cells = cells.as_array().unwrap().iter().cloned();
    let cells: Vec<_> = (0..).map(|at| format!("c{at}").into()).zip(cells).collect();
    let typed = Row {
        is_typed: true,
        ..Row::of_cells(u64::MAX, cells.iter().rev().cloned().collect())
    };
    let broken = Row::broken(2, "a row", "none".to_owned());
    let rows = [Row::of_cells(300, cells), broken, typed];
    let mut held = HeldRows::default();
    for row in &rows {
        held.spill().unwrap();
        assert!(held.push(row.clone()));
    }
    let held = Rc::new(held);
    for _ in 0..2 {
        assert_eq!(held.rows().map(Result::unwrap).collect::<Vec<_>>(), rows);
    }
}
