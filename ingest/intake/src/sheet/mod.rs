//! Workbooks: xlsx, xlsb, xls and ods. This chooses the sheet, and makes a table of its cells.

mod excel;
mod excel_95;
mod expansion;
mod grid;
mod open_document;

use self::excel::ExcelBook;
use self::grid::SheetGrid;
use crate::contained::contained;
use crate::table::{Table, TableError, TableLayout, some_of};
use crate::{ReadBudget, WHOLE_BYTES_MAX};
use bytes::Bytes;
use std::io::{Cursor, Read as _};

/// Maximum uncompressed size of a workbook, in bytes.
const UNPACKED_BYTES_MAX: u64 = 1 << 30;
/// Size limits, by name suffix, for archive parts that take many times their size in memory.
const PART_BYTES_MAX: [(&str, u64); 3] = [
    ("sharedstrings.xml", WHOLE_BYTES_MAX),
    ("sharedstrings.bin", WHOLE_BYTES_MAX),
    ("styles.xml", 32 << 20),
];
/// How many sheets are searched for a table.
const SHEETS_TRIED_MAX: usize = 100;
const ZIP: &[u8] = b"PK\x03\x04";
/// The magic bytes of Office 97 to 2003 files, and of later password-protected ones.
const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1";
const OPEN_SPREADSHEET: &str = "application/vnd.oasis.opendocument.spreadsheet";

type Archive = zip::ZipArchive<Cursor<Bytes>>;

/// A worksheet's name and visibility. Chart sheets are not listed.
struct SheetEntry {
    name: String,
    is_hidden: bool,
}

enum Workbook {
    Excel(Box<ExcelBook>),
    Open(Archive),
}

/// Whether a file begins like a workbook: a zip archive or a compound file.
pub(crate) fn is_workbook(head: &[u8]) -> bool {
    head.starts_with(ZIP) || head.starts_with(COMPOUND_FILE)
}

/// Reads one sheet: the one that is named, or else the first visible one with a table.
pub(crate) fn table(file: Vec<u8>, layout: &TableLayout) -> Result<Table, TableError> {
    let budget = ReadBudget::of_file(file.len());
    let mut book = contained(|| Workbook::open(file.into()))?;
    let sheets = book.sheets()?;
    let mut read = |name: &str| {
        let empty = SheetGrid::new(budget.clone());
        contained(|| book.grid(name, empty))?.into_table(layout)
    };
    if let Some(wanted) = &layout.sheet {
        return match sheets.iter().any(|sheet| sheet.name == *wanted) {
            true => read(wanted),
            false => Err(TableError::NoSheet(labels(&sheets, None))),
        };
    }
    let mut chosen = None;
    let visible = sheets.iter().filter(|sheet| !sheet.is_hidden);
    for SheetEntry { name, .. } in visible.take(SHEETS_TRIED_MAX) {
        match read(name) {
            Err(TableError::Empty) => {}
            Ok(table) if table.columns.len() > 1 => {
                chosen = Some((name, Ok(table)));
                break;
            }
            // A cover sheet counts only if no table follows it.
            cover @ (Ok(_) | Err(TableError::NoRows(_))) => {
                chosen.get_or_insert((name, cover));
            }
            Err(error) => return Err(error),
        }
    }
    let others = labels(&sheets, chosen.as_ref().map(|(name, _)| name.as_str()));
    let others = some_of(&others.iter().map(String::as_str).collect::<Vec<_>>());
    let Some((name, table)) = chosen else {
        return Err(match sheets.iter().any(|sheet| sheet.is_hidden) {
            true => TableError::Malformed(format!(
                "its visible sheets are empty; --sheet names another: {others}"
            )),
            false => TableError::Empty,
        });
    };
    let mut table = table?;
    if !others.is_empty() {
        let note = format!("the sheet `{name}` is read; --sheet names another: {others}");
        table.left_out.push(note);
    }
    Ok(table)
}

/// The names of all sheets but one, for a message.
fn labels(sheets: &[SheetEntry], except: Option<&str>) -> Vec<String> {
    let others = sheets.iter().filter(|sheet| Some(&*sheet.name) != except);
    let label = |sheet: &SheetEntry| match sheet.is_hidden {
        true => format!("{} (hidden)", sheet.name),
        false => sheet.name.clone(),
    };
    others.map(label).collect()
}

impl Workbook {
    fn open(file: Bytes) -> Result<Self, TableError> {
        if file.starts_with(COMPOUND_FILE) {
            return Ok(Self::Excel(Box::new(ExcelBook::compound(file)?)));
        }
        let mut archive = Archive::new(Cursor::new(file.clone())).map_err(TableError::damaged)?;
        check_size(&mut archive)?;
        let other = |what: &str| TableError::Malformed(format!("it is {what}, not a workbook"));
        if let Some(kind) = part(&mut archive, "mimetype") {
            if !kind.starts_with(OPEN_SPREADSHEET) {
                let kind: String = kind.trim().chars().take(80).collect();
                return Err(other(&format!("a document of the type {kind}")));
            }
            let manifest = part(&mut archive, "META-INF/manifest.xml").unwrap_or_default();
            return match manifest.contains(":encryption-data") {
                true => Err(has_password()),
                false => Ok(Self::Open(archive)),
            };
        }
        let has = |name| archive.index_for_name(name).is_some();
        let book = if has("word/document.xml") {
            return Err(other("a Word document"));
        } else if has("ppt/presentation.xml") {
            return Err(other("a PowerPoint presentation"));
        } else if has("xl/workbook.bin") {
            ExcelBook::binary(file)?
        } else {
            let settings = part(&mut archive, "xl/workbook.xml").unwrap_or_default();
            ExcelBook::xml(file, &settings)?
        };
        Ok(Self::Excel(Box::new(book)))
    }

    fn sheets(&mut self) -> Result<Vec<SheetEntry>, TableError> {
        match self {
            Self::Excel(book) => Ok(book.sheets()),
            Self::Open(archive) => open_document::sheets(archive),
        }
    }

    fn grid(&mut self, name: &str, empty: SheetGrid) -> Result<SheetGrid, TableError> {
        match self {
            Self::Excel(book) => book.grid(name, empty),
            Self::Open(archive) => open_document::grid(archive, name, empty),
        }
    }
}

fn has_password() -> TableError {
    let why = "it is protected by a password; save a copy without one";
    TableError::Malformed(why.to_owned())
}

/// The text of a small part of an archive, up to 1 MiB.
fn part(archive: &mut Archive, name: &str) -> Option<String> {
    let mut text = Vec::new();
    let part = archive.by_name(name).ok()?;
    part.take(1 << 20).read_to_end(&mut text).ok()?;
    Some(String::from_utf8_lossy(&text).into_owned())
}

/// Refuses a zipped workbook that is too large when unpacked. The declared sizes suffice, since the
/// library never unpacks beyond them.
fn check_size(archive: &mut Archive) -> Result<(), TableError> {
    // Sum the sizes here: the library has no total for an archive that was written as a stream.
    let mut unpacked = 0_u64;
    for number in 0..archive.len() {
        let part = archive.by_index_raw(number).map_err(TableError::damaged)?;
        unpacked = unpacked.saturating_add(part.size());
        let name = String::from_utf8_lossy(part.name_raw()).to_lowercase();
        for (ending, max) in PART_BYTES_MAX {
            if name.ends_with(ending) && part.size() > max {
                let why = format!("its part {name} has more than {} MiB", max >> 20);
                return Err(TableError::Malformed(why + "; save the sheet as CSV"));
            }
        }
    }
    if unpacked > UNPACKED_BYTES_MAX {
        return Err(TableError::TooLarge(UNPACKED_BYTES_MAX));
    }
    Ok(())
}

#[cfg(test)]
mod tests;
