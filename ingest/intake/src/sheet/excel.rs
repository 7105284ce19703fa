//! The formats of Excel: xlsx, xlsb and xls.

use super::excel_95::with_padded_formats;
use super::expansion::check_expansion;
use super::grid::{CellPosition, SheetGrid, number};
use super::{SheetEntry, has_password};
use crate::moment::{at_time, clock, written_time};
use crate::percent::is_percent_format;
use crate::table::TableError;
use bytes::Bytes;
use calamine::{
    CellErrorType, Data, DataRef, Dimensions, ExcelDateTime, Reader as _, SheetType, SheetVisible,
    Sheets, Xls, XlsError, XlsOptions, Xlsb, Xlsx, XlsxError,
};
use serde_json::Value;
use std::io::Cursor;

/// Maximum cells in an xls file, including empty ones, which `calamine` also keeps in memory. One
/// sheet has at most 16,777,216.
const XLS_CELLS_MAX: usize = 20_000_000;
/// Excel's serial number for the day after 9999-12-31.
const DAYS_END: f64 = 2_958_466.0;

type BookBytes = Cursor<Bytes>;

pub(super) struct ExcelBook {
    sheets: Sheets<BookBytes>,
    /// Whether the workbook asks Excel to recalculate its formulas on load.
    awaits_calculation: bool,
}

impl ExcelBook {
    /// Opens an xlsx workbook. `settings` is the text of its `workbook.xml`.
    pub(super) fn xml(file: Bytes, settings: &str) -> Result<Self, TableError> {
        let book = Xlsx::new(Cursor::new(file)).map_err(TableError::damaged)?;
        let requests = ["fullCalcOnLoad=\"1\"", "fullCalcOnLoad=\"true\""];
        Ok(Self {
            sheets: Sheets::Xlsx(book),
            awaits_calculation: requests.iter().any(|request| settings.contains(request)),
        })
    }

    /// Opens a workbook in Excel's binary xlsb format.
    pub(super) fn binary(file: Bytes) -> Result<Self, TableError> {
        let book = Xlsb::new(Cursor::new(file)).map_err(TableError::damaged)?;
        Ok(Self {
            sheets: Sheets::Xlsb(book),
            awaits_calculation: false,
        })
    }

    /// Opens an xls file. For other compound files, such as Word documents, the error names the
    /// format.
    pub(super) fn compound(file: Bytes) -> Result<Self, TableError> {
        check_expansion(&file)?;
        let file = with_padded_formats(file);
        let mut options = XlsOptions::default();
        options.max_cells = XLS_CELLS_MAX;
        let has_stream = |name: &str| {
            let name: Vec<_> = name.encode_utf16().flat_map(u16::to_le_bytes).collect();
            file.chunks(128).any(|entry| entry.starts_with(&name))
        };
        let other = |what: &str| TableError::Malformed(format!("it is {what}, not a workbook"));
        match Xls::new_with_options(Cursor::new(file.clone()), options) {
            Ok(book) => Ok(Self {
                sheets: Sheets::Xls(book),
                awaits_calculation: false,
            }),
            Err(XlsError::Password) => Err(has_password()),
            Err(XlsError::CellLimitExceeded { .. }) => {
                Err(TableError::TooManyCells(XLS_CELLS_MAX as u64))
            }
            Err(_) if has_stream("EncryptedPackage") => Err(has_password()),
            Err(_) if has_stream("WordDocument") => Err(other("a Word document")),
            Err(_) if has_stream("PowerPoint Document") => Err(other("a PowerPoint presentation")),
            Err(error) => Err(TableError::Malformed(format!(
                "it is a damaged xls workbook, or another compound file: {error}"
            ))),
        }
    }

    pub(super) fn sheets(&self) -> Vec<SheetEntry> {
        let sheets = self.sheets.sheets_metadata().iter();
        let sheets = sheets.filter(|sheet| sheet.typ == SheetType::WorkSheet);
        let entries = sheets.map(|sheet| SheetEntry {
            name: sheet.name.clone(),
            is_hidden: sheet.visible != SheetVisible::Visible,
        });
        entries.collect()
    }

    pub(super) fn grid(
        &mut self,
        name: &str,
        mut grid: SheetGrid,
    ) -> Result<SheetGrid, TableError> {
        grid.lacks_formats = !matches!(self.sheets, Sheets::Xlsx(_));
        let merged = match &mut self.sheets {
            Sheets::Xlsx(book) => read_xlsx(book, name, self.awaits_calculation, &mut grid)?,
            Sheets::Xlsb(book) => read_xlsb(book, name, &mut grid)?,
            Sheets::Xls(book) => read_xls(book, name, &mut grid)?,
            Sheets::Ods(_) => unreachable!("it has a reader of its own"),
        };
        for area in merged {
            grid.merge(area.start, area.end)?;
        }
        Ok(grid)
    }
}

/// Reads the cells of an xlsx sheet into `grid`, and returns its merged areas.
fn read_xlsx(
    book: &mut Xlsx<BookBytes>,
    name: &str,
    awaits_calculation: bool,
    grid: &mut SheetGrid,
) -> Result<Vec<Dimensions>, TableError> {
    // XlsxWriter, and so pandas, saves 0 as the result of every formula.
    let mut are_placeholders = awaits_calculation;
    let mut zeros: Vec<CellPosition> = Vec::new();
    let mut cells = match book.worksheet_cells_reader(name) {
        Err(XlsxError::NotAWorksheet(_)) => return Ok(Vec::new()),
        cells => cells.map_err(TableError::damaged)?,
    };
    while let Some(next) = cells.next_cell_with_formula_metadata().transpose() {
        let next = next.map_err(TableError::damaged)?;
        let is_formula = next.formula.is_some();
        if is_formula && next.value == DataRef::Empty {
            grid.lacks_results(next.pos, 1);
        } else if is_formula && next.value == DataRef::Float(0.0) {
            zeros.push(next.pos);
        } else {
            are_placeholders &= !is_formula;
            grid.set(next.pos, cell(&next.value.into()))?;
        }
    }
    drop(cells);
    for position in zeros {
        match are_placeholders {
            true => grid.lacks_results(position, 1),
            false => grid.set(position, 0.into())?,
        }
    }
    read_percent_formats(book, name, grid).map_err(TableError::damaged)?;
    let merged = book.merge_cells_by_sheet_name(name);
    merged.map_err(TableError::damaged)
}

/// Notes the cells that are shown as percentages. That takes a second pass, since `calamine` gives
/// either the formula of a cell or its style.
fn read_percent_formats(
    book: &mut Xlsx<BookBytes>,
    name: &str,
    grid: &mut SheetGrid,
) -> Result<(), XlsxError> {
    let mut cells = book.worksheet_cells_reader(name)?;
    let formats = cells.styles().iter().map(|it| it.number_format.as_ref());
    let are_percent = formats.map(|it| it.is_some_and(|it| is_percent_format(&it.format_code)));
    let are_percent: Vec<_> = are_percent.collect();
    if !are_percent.contains(&true) {
        return Ok(());
    }
    while let Some((row, column, style)) = cells.next_style_id()? {
        if are_percent.get(style) == Some(&true) {
            grid.show_as_percent((row, column));
        }
    }
    Ok(())
}

fn read_xlsb(
    book: &mut Xlsb<BookBytes>,
    name: &str,
    grid: &mut SheetGrid,
) -> Result<Vec<Dimensions>, TableError> {
    let cells = book.worksheet_cells_reader(name);
    let mut cells = cells.map_err(TableError::damaged)?;
    while let Some(next) = cells.next_cell().map_err(TableError::damaged)? {
        grid.set(next.get_position(), cell(&next.get_value().clone().into()))?;
    }
    drop(cells);
    let merged = book.merge_cells_by_sheet_name(name);
    merged.map_err(TableError::damaged)
}

fn read_xls(
    book: &mut Xls<BookBytes>,
    name: &str,
    grid: &mut SheetGrid,
) -> Result<Vec<Dimensions>, TableError> {
    let values = book.worksheet_range(name).map_err(TableError::damaged)?;
    let formulas = book.worksheet_formula(name).map_err(TableError::damaged)?;
    let position = |start: Option<CellPosition>, row: usize, column: usize| {
        let (top, left) = start.unwrap_or_default();
        let offset = |offset| u32::try_from(offset).unwrap_or_default();
        (top + offset(row), left + offset(column))
    };
    for (row, column, value) in values.used_cells() {
        grid.set(position(values.start(), row, column), cell(value))?;
    }
    // Libraries that calculate nothing save an empty text for every formula.
    let places = || {
        let used = formulas.used_cells();
        used.map(|(row, column, _)| position(formulas.start(), row, column))
    };
    let is_blank = |place| {
        values
            .get_value(place)
            .is_none_or(|one| one.to_string().is_empty())
    };
    if places().all(is_blank) {
        places().for_each(|place| grid.lacks_results(place, 1));
    }
    let merged = book.merge_cells_by_sheet_name(name);
    merged.map_err(TableError::damaged)
}

fn cell(cell: &Data) -> Value {
    match cell {
        Data::Int(whole) => Value::from(*whole),
        Data::Float(value) => number(*value),
        Data::String(text) => text.trim().into(),
        Data::DateTimeIso(text) | Data::DurationIso(text) => written_time(text).into(),
        Data::Bool(switch) => Value::from(*switch),
        Data::DateTime(moment) => date(moment),
        Data::Error(error) => error_mark(error).into(),
        Data::Empty => Value::Null,
    }
}

/// Converts a cell error to a missing-value marker such as `#N/A`.
fn error_mark(error: &CellErrorType) -> String {
    use CellErrorType::{Div0, NA, Name, Null, Num, Ref, Value};
    match [Div0, NA, Name, Null, Num, Ref, Value].contains(error) {
        true => error.to_string(),
        false => "#ERROR!".to_owned(),
    }
}

/// Formats an Excel date as in 2026-07-14, with the time if there is one, and a duration or a time
/// of day as in 01:30:00. A number outside Excel's calendar stays a number.
fn date(moment: &ExcelDateTime) -> Value {
    let days = moment.as_f64();
    #[expect(
        clippy::cast_possible_truncation,
        reason = "it is used within the calendar"
    )]
    let ns = (days * 86_400_000.0).round() as i128 * 1_000_000;
    if days.abs() < DAYS_END && moment.is_duration() || (0.0..1.0).contains(&days) {
        return clock(ns).into();
    }
    if !(0.0..DAYS_END).contains(&days) {
        return number(days);
    }
    let (year, month, day, hour, minute, second, milli) = moment.to_ymd_hms_milli();
    let seconds = (i128::from(hour) * 60 + i128::from(minute)) * 60 + i128::from(second);
    let time_ns = (seconds * 1_000 + i128::from(milli)) * 1_000_000;
    // Excel has a 29 February 1900, so the day is printed as it is.
    at_time(format!("{year:04}-{month:02}-{day:02}"), time_ns).into()
}

#[test]
fn a_time_without_a_day_is_no_day_of_1900() {
    use calamine::ExcelDateTimeType::{DateTime, TimeDelta};
    let printed = |days, kind| date(&ExcelDateTime::new(days, kind, false));
    assert_eq!(printed(0.0625, DateTime), "01:30:00");
    assert_eq!(printed(1.5, TimeDelta), "36:00:00");
    assert_eq!(printed(44_351.0, DateTime), "2021-06-04");
    assert_eq!(printed(44_351.75, DateTime), "2021-06-04T18:00:00Z");
    assert_eq!(printed(-3.0, DateTime), -3);
    assert_eq!(printed(20_210_604.0, DateTime), 20_210_604);
}
