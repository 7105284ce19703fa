//! Estimates an xls file's size in memory before opening it: `calamine` copies each shared string
//! and formula into every cell that refers to it.
//!
//! Whatever is damaged is left for the library to report. Sources: \[MS-CFB\] and \[MS-XLS\].

use crate::ReadBudget;
use crate::table::TableError;

const FORMULA: u16 = 0x0006;
const END: u16 = 0x000a;
const CONTINUE: u16 = 0x003c;
const SHEET: u16 = 0x0085;
const SHARED_TEXTS: u16 = 0x00fc;
const SHARED_TEXT_CELL: u16 = 0x00fd;
const ARRAY_FORMULA: u16 = 0x0221;
const SHARED_FORMULA: u16 = 0x04bc;
const BEGIN: u16 = 0x0809;
/// How many copies of each cell are in memory: the spreadsheet library's, the one that it returns,
/// and the grid's.
const COPIES: usize = 3;
/// Minimum size of a stream in regular sectors. Shorter ones are in the mini stream, and cannot
/// expand much.
const STREAM_BYTES_MIN: usize = 4096;

/// Refuses a compound file whose cells would exceed its budget.
pub(super) fn check_expansion(file: &[u8]) -> Result<(), TableError> {
    let mut budget = ReadBudget::of_file(file.len());
    let streams = CompoundFile::open(file).map(|file| file.workbooks());
    let mut streams = streams.into_iter().flatten();
    streams.try_for_each(|stream| spend_on_workbook(&stream, &mut budget))
}

fn spend_on_workbook(stream: &[u8], budget: &mut ReadBudget) -> Result<(), TableError> {
    let globals = || records(stream).take_while(|(kind, _)| *kind != END);
    let mut parts = Vec::new();
    let mut is_in_texts = false;
    for (kind, body) in globals() {
        if kind == SHARED_TEXTS {
            parts.clear();
        }
        is_in_texts = kind == SHARED_TEXTS || is_in_texts && kind == CONTINUE;
        parts.extend(is_in_texts.then_some(body));
    }
    let text_bytes = SharedTexts::sizes(&parts);
    for (_, sheet) in globals().filter(|(kind, _)| *kind == SHEET) {
        let start = number::<4>(sheet, 0).and_then(|start| stream.get(start..));
        let mut depth = 0_usize;
        let mut formula_bytes = 0;
        for (kind, body) in records(start.unwrap_or_default()) {
            let shared = match kind {
                SHARED_TEXT_CELL => number::<4>(body, 6).and_then(|at| text_bytes.get(at).copied()),
                // The cell's only token refers to a shared or array formula.
                FORMULA if body.get(22) == Some(&1) => Some(formula_bytes),
                _ => None,
            };
            budget.spend(COPIES * (4 + body.len() + shared.unwrap_or(0)))?;
            match kind {
                SHARED_FORMULA | ARRAY_FORMULA => formula_bytes = formula_bytes.max(body.len()),
                BEGIN => depth += 1,
                END if depth <= 1 => break,
                END => depth -= 1,
                _ => {}
            }
        }
    }
    Ok(())
}

/// Iterates over the BIFF records of an xls stream, yielding each record's type and body.
fn records(mut stream: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let (&[a, b, c, d], rest) = stream.split_first_chunk()?;
        let (body, rest) = rest.split_at_checked(u16::from_le_bytes([c, d]).into())?;
        stream = rest;
        Some((u16::from_le_bytes([a, b]), body))
    })
}

/// The little-endian number of `N` bytes at an offset.
fn number<const N: usize>(bytes: &[u8], at: usize) -> Option<usize> {
    let digits = bytes.get(at..)?.first_chunk::<N>()?.iter().rev();
    Some(digits.fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
}

/// A reader of the shared string table, which may span several records.
struct SharedTexts<'a> {
    part: &'a [u8],
    later: std::slice::Iter<'a, &'a [u8]>,
}

impl<'a> SharedTexts<'a> {
    /// Estimates the UTF-8 size of each shared string.
    fn sizes(parts: &'a [&'a [u8]]) -> Vec<usize> {
        let mut texts = Self {
            part: &[],
            later: parts.iter(),
        };
        texts.skip(8);
        std::iter::from_fn(|| texts.next_size()).collect()
    }

    fn next_size(&mut self) -> Option<usize> {
        let mut letters = self.number(2)?;
        let mut flags = self.number(1)?;
        let runs = self.number(if flags & 8 == 0 { 0 } else { 2 })?;
        let phonetic_bytes = self.number(if flags & 4 == 0 { 0 } else { 4 })?;
        let mut size = 0;
        loop {
            let width = 1 + (flags & 1);
            let here = letters.min(self.part.len() / width);
            self.part = self.part.get(here * width..)?;
            size += here * (2 * width - 1);
            letters -= here;
            if letters == 0 {
                break;
            }
            // A continuation record starts with a new flag for the character width.
            self.part = self.later.next()?;
            flags = self.number(1)?;
        }
        self.skip(4 * runs + phonetic_bytes);
        Some(size)
    }

    fn number(&mut self, bytes: usize) -> Option<usize> {
        (0..bytes).try_fold(0, |sum, place| {
            while self.part.is_empty() {
                self.part = self.later.next()?;
            }
            Some(sum | usize::from(*self.part.split_off_first()?) << (8 * place))
        })
    }

    fn skip(&mut self, mut bytes: usize) {
        while bytes > self.part.len()
            && let Some(next) = self.later.next()
        {
            bytes -= self.part.len();
            self.part = next;
        }
        self.part = self.part.get(bytes..).unwrap_or_default();
    }
}

/// A minimal reader of compound files (MS-CFB), whose streams are chains of sectors.
struct CompoundFile<'a> {
    file: &'a [u8],
    sector_bytes: usize,
    /// The sectors of the allocation table, which gives each sector's successor.
    table: Vec<usize>,
}

impl<'a> CompoundFile<'a> {
    fn open(file: &'a [u8]) -> Option<Self> {
        let shift = number::<2>(file, 30).filter(|shift| [9, 12].contains(shift))?;
        let mut this = Self {
            file,
            sector_bytes: 1 << shift,
            table: Vec::new(),
        };
        let mut listed = file.get(76..512)?;
        let mut next = number::<4>(file, 68)?;
        loop {
            let sectors = listed.chunks(4).filter_map(|one| number::<4>(one, 0));
            this.table.extend(sectors);
            let more = this
                .sector(next)
                .filter(|_| this.table.len() < this.sectors());
            let Some((list, link)) = more.and_then(<[u8]>::split_last_chunk::<4>) else {
                return Some(this);
            };
            listed = list;
            next = number::<4>(link, 0)?;
        }
    }

    /// Yields the compound file's streams that `calamine` might read as the workbook.
    fn workbooks(self) -> impl Iterator<Item = Vec<u8>> {
        const STREAMS_MAX: usize = 16;
        let first = number::<4>(self.file, 48);
        let directory = first.map(|first| self.chain(first)).unwrap_or_default();
        let starts = directory.chunks(128).filter_map(|entry| {
            let name: Vec<_> = entry
                .iter()
                .step_by(2)
                .map(u8::to_ascii_lowercase)
                .collect();
            let is_workbook = name.starts_with(b"workbook\0") || name.starts_with(b"book\0");
            let is_long = number::<4>(entry, 120)? >= STREAM_BYTES_MIN;
            number::<4>(entry, 116).filter(|_| is_workbook && is_long)
        });
        let starts: Vec<_> = starts.take(STREAMS_MAX).collect();
        starts.into_iter().map(move |start| self.chain(start))
    }

    fn chain(&self, first: usize) -> Vec<u8> {
        let per_sector = self.sector_bytes / 4;
        let successor = |sector: &usize| {
            let part = self.sector(*self.table.get(sector / per_sector)?)?;
            number::<4>(part, sector % per_sector * 4)
        };
        let sectors = std::iter::successors(Some(first), successor).take(self.sectors());
        let sectors: Vec<_> = sectors.map_while(|sector| self.sector(sector)).collect();
        sectors.concat()
    }

    fn sector(&self, number: usize) -> Option<&'a [u8]> {
        let mut sectors = self.file.chunks(self.sector_bytes);
        sectors.nth(number.checked_add(1)?)
    }

    fn sectors(&self) -> usize {
        self.file.len() / self.sector_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(kind: u16, body: &[u8]) -> Vec<u8> {
        let length = u16::try_from(body.len()).unwrap();
        [&kind.to_le_bytes()[..], &length.to_le_bytes(), body].concat()
    }

    /// Builds a workbook whose cells all refer to a shared string of 16,000 letters that spans two
    /// records.
    fn workbook(cells: usize) -> Vec<u8> {
        let begin = [&[0; 8][..], b"\x02\0\x09\x01\0a\0b\0runs", b"\x80\x3e\0"].concat();
        let mut stream = record(SHARED_TEXTS, &[&begin[..], &[b'x'; 8000]].concat());
        stream.extend(record(CONTINUE, &[&[0][..], &[b'x'; 8000]].concat()));
        let sheet = u32::try_from(stream.len() + 12).unwrap();
        stream.extend(record(SHEET, &sheet.to_le_bytes()));
        stream.extend([record(END, &[]), record(BEGIN, &[])].concat());
        stream.extend(record(SHARED_TEXT_CELL, b"\0\0\0\0\0\0\x01\0\0\0").repeat(cells));
        stream
    }

    #[test]
    fn a_shared_text_counts_for_each_cell_that_has_it() {
        let spend = |cells| spend_on_workbook(&workbook(cells), &mut ReadBudget::of_file(0));
        assert!(spend(2_700).is_ok());
        assert!(matches!(spend(2_900), Err(TableError::OverBudget(_))));
    }

    #[test]
    fn the_workbook_is_found_in_its_compound_file() {
        let file = CompoundFile::open(include_bytes!("../../samples/towns.xls")).unwrap();
        let streams: Vec<_> = file.workbooks().collect();
        let kinds = || records(&streams[0]).map(|(kind, _)| kind);
        assert_eq!(kinds().next(), Some(BEGIN));
        assert!(kinds().any(|kind| kind == SHARED_TEXT_CELL));
    }
}
