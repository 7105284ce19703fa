//! Workbooks: xlsx and ods.

use crate::WHOLE_BYTES_MAX;
use crate::header::headed;
use crate::table::{Table, TableError, TableLayout, some_of};
use calamine::{Data, Reader as _, open_workbook_auto_from_rs};
use serde_json::Value;
use std::io::Cursor;

/// How much larger than its file a workbook may be: they are packed.
const UNPACKED_TIMES: u64 = 4;

/// Reads one sheet.
pub(crate) fn table(file: Vec<u8>, layout: &TableLayout) -> Result<Table, TableError> {
    check_size(&file)?;
    let malformed = |error: calamine::Error| TableError::Malformed(error.to_string());
    let mut book = open_workbook_auto_from_rs(Cursor::new(file)).map_err(malformed)?;
    let names = book.sheet_names();
    let chosen: Vec<_> = match &layout.sheet {
        Some(wanted) => names
            .iter()
            .filter(|name| *name == wanted)
            .cloned()
            .collect(),
        None => names.clone(),
    };
    if chosen.is_empty() {
        return Err(TableError::NoSheet(names));
    }
    for name in chosen {
        let range = book.worksheet_range(&name).map_err(malformed)?;
        let Some((top, _)) = range.start() else {
            continue;
        };
        let rows: Vec<_> = range.rows().map(<[Data]>::to_vec).collect();
        let places = u64::from(top) + 1..;
        let lines = places.zip(rows);
        let lines = lines.map(|(place, cells)| Ok((place, cells.iter().map(cell).collect())));
        let mut table = headed(lines, layout.header)?;
        let others = names.iter().map(String::as_str);
        let others: Vec<_> = others.filter(|other| *other != name).collect();
        if layout.sheet.is_none() && !others.is_empty() {
            let others = some_of(&others);
            let note = format!("the sheet `{name}` is read; --sheet names another: {others}");
            table.left_out.push(note);
        }
        return Ok(table);
    }
    Err(TableError::Empty)
}

/// Refuses a file that would fill the memory.
fn check_size(file: &[u8]) -> Result<(), TableError> {
    let max = WHOLE_BYTES_MAX * UNPACKED_TIMES;
    let malformed = |error: zip::result::ZipError| TableError::Malformed(error.to_string());
    let mut archive = zip::ZipArchive::new(Cursor::new(file)).map_err(malformed)?;
    // The library knows no sum of an archive that was written as a stream.
    let mut unpacked = 0_u64;
    for number in 0..archive.len() {
        let size = archive.by_index_raw(number).map_err(malformed)?.size();
        unpacked = unpacked.saturating_add(size);
    }
    if unpacked > max {
        return Err(TableError::TooLarge(max));
    }
    Ok(())
}

fn cell(cell: &Data) -> Value {
    match cell {
        Data::Int(number) => Value::from(*number),
        // A sheet has one kind of numbers.
        Data::Float(number) if number.fract() == 0.0 && number.abs() < 9e15 => {
            format!("{number:.0}")
                .parse::<i64>()
                .map_or(Value::Null, Value::from)
        }
        Data::Float(number) => Value::from(*number),
        Data::String(text) | Data::DateTimeIso(text) | Data::DurationIso(text) => {
            Value::from(text.trim())
        }
        Data::Bool(switch) => Value::from(*switch),
        Data::DateTime(moment) => Value::from(date(moment)),
        Data::Error(_) | Data::Empty => Value::Null,
    }
}

/// As in 2026-07-14, with the time if there is one. A duration, or a time without a day, as in
/// 01:30:00.
fn date(moment: &calamine::ExcelDateTime) -> String {
    let days = moment.as_f64();
    if moment.is_duration() || (0.0..1.0).contains(&days) {
        let seconds = (days.abs() * 86_400.0).round();
        let sign = if days < 0.0 { "-" } else { "" };
        let hours = (seconds / 3_600.0).floor();
        let minutes = (seconds % 3_600.0 / 60.0).floor();
        return format!("{sign}{hours:02}:{minutes:02}:{:02}", seconds % 60.0);
    }
    let (year, month, day, hour, minute, second, _) = moment.to_ymd_hms_milli();
    let day = format!("{year:04}-{month:02}-{day:02}");
    match (hour, minute, second) {
        (0, 0, 0) => day,
        _ => format!("{day}T{hour:02}:{minute:02}:{second:02}Z"),
    }
}

#[test]
fn a_time_without_a_day_is_no_day_of_1900() {
    use calamine::ExcelDateTimeType::{DateTime, TimeDelta};
    let printed = |days, kind| date(&calamine::ExcelDateTime::new(days, kind, false));
    assert_eq!(printed(0.0625, DateTime), "01:30:00");
    assert_eq!(printed(1.5, TimeDelta), "36:00:00");
    assert_eq!(printed(44_351.0, DateTime), "2021-06-04");
}
