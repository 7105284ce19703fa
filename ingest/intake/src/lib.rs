//! Converts everyday tables and documents into claims for `stemedb import`.
//!
//! [`TextReader`] decodes a file to UTF-8, [`read`] finds the [`Table`] in it,
//! [`Table::read_ahead`] buffers the rows for inspection, [`Mapping::guess`] proposes what the
//! columns mean, and a [`RowMapper`] turns each row into claims. This crate neither signs claims
//! nor contacts a node.

mod budget;
mod cell;
mod cell_counts;
mod column_survey;
mod columnar;
mod contained;
mod conventions;
mod delimited;
mod document;
mod encoding;
mod filter;
mod foreign;
mod guess;
mod header;
mod heading;
mod held_rows;
mod html;
mod json_fault;
mod lines;
mod mapper;
mod mapping;
mod markdown;
mod marks;
mod members;
mod merged_table;
mod moment;
mod partition;
mod pattern;
mod percent;
mod plan;
mod quantity;
mod rdf;
mod readings;
mod row_key;
mod row_numbers;
mod row_time;
mod scale;
mod sheet;
mod sqlite;
mod standard_form;
mod table;
mod template;
mod text;
mod unique_key;
mod unit_suffix;
mod value;
mod wikidata;
mod xml;
mod yaml;

pub use cell_counts::{CellCounts, PeriodSpan};
pub use column_survey::{ClaimedColumn, ColumnSurvey, PREDICATES_SURVEYED_MAX, PredicateOrigin};
pub use columnar::{is_parquet, read_parquet};
pub use dates::{DateOrder, ReadDay, day as read_day, day_start_ms};
pub use encoding::LegacyEncoding;
pub use json_fault::json_fault;
pub use mapper::{ColumnProfile, RowClaim, RowMapper, TextProposal, TextReason};
pub use mapping::{
    ColumnRule, ColumnType, MappedClaim, Mapping, MappingFault, PeriodRule, RowRefusal,
};
pub use marks::{ValueKinds, may_be_missing};
pub use merged_table::{DUMPED_NULL, RowNaming};
pub use moment::standard_time;
pub use quantity::{UnitTest, split_unit};
pub use rdf::RenamedPredicate;
pub use readings::{TextReading, WrittenCell, all_readings};
pub use row_key::{RepeatedSubjects, SubjectChoice, is_id};
pub use row_numbers::RowCounter;
pub use row_time::{PERIOD_META_KEY, TableRanges};
pub use scale::ScaleFactor;
pub use standard_form::{bare_phone_number, compact_day, spelled_boolean};
pub use table::{Row, Table, TableError, TableLayout, is_same_name};
pub use template::Template;
pub use text::{TextReader, from_windows_1252};
pub use unit_suffix::NamedUnit;
pub use value::parsed_text;

use budget::ReadBudget;
use std::io::{Cursor, Read};

/// The longest file that is read as a whole, in bytes: a workbook, or one JSON document.
const WHOLE_BYTES_MAX: u64 = 256 << 20;
/// How deep the values of a document may be nested.
const DEPTH_MAX: usize = 127;
/// Number of leading bytes used to detect a file's format.
const HEAD_BYTES: u64 = 64 * 1024;

/// Detects a file's format from its content, and opens the file as a table.
///
/// # Errors
///
/// [`TableError`] if the file has no table, or exceeds the limits.
pub fn read(mut file: impl Read + 'static, layout: &TableLayout) -> Result<Table, TableError> {
    let head = head(&mut file)?;
    let file = Cursor::new(head.clone()).chain(file);
    if sheet::is_workbook(&head) {
        let file = whole(file)?;
        foreign::refuse_zipped(&file)?;
        return sheet::table(file, layout);
    }
    if is_parquet(&head) {
        return columnar::table(file);
    }
    if sqlite::is_sqlite(&head) {
        return sqlite::table(file, layout);
    }
    foreign::refuse_by_signature(&head)?;
    let mut text = TextReader::new(file, layout.encoding);
    text.is_western = layout.is_western || encoding::has_western_name(&head, &layout.named);
    let guessed = std::rc::Rc::clone(&text.guessed);
    let has_replaced = std::rc::Rc::clone(&text.has_replaced);
    let table = match self::head(&mut text) {
        Ok(head) => read_text(&head, Cursor::new(head.clone()).chain(text), layout),
        Err(_) if foreign::is_binary(&head) => Err(foreign::binary()),
        Err(error) => Err(error),
    };
    let table = table?.with_last_note(move || Some(Row::of_note(0, guessed.take()?.note())));
    let replaced = "it has cut or invalid characters of UTF-16, which are read as U+FFFD";
    Ok(table.with_last_note(move || {
        has_replaced
            .take()
            .then(|| Row::of_note(0, replaced.to_owned()))
    }))
}

/// Reads the table in a text that begins with `head`.
fn read_text(
    head: &[u8],
    text: impl Read + 'static,
    layout: &TableLayout,
) -> Result<Table, TableError> {
    let may_be_yaml = || !layout.is_named_as_table() && yaml::is_yaml(head);
    match head.trim_ascii_start().first() {
        None => Err(TableError::Empty),
        Some(_) if layout.separator.is_some() => delimited::table(head, text, layout),
        Some(_) if rdf::is_valid(head) => rdf::table(head, text, layout),
        Some(_) if foreign::is_binary(head) => Err(foreign::binary()),
        Some(_) if html::is_html(head, layout) => html::table(text, layout),
        Some(_) if xml::is_xml(head, layout) => xml::table(text, layout),
        Some(_) if rdf::is_meant(head, layout) => rdf::table(head, text, layout),
        Some(_) if yaml::is_named(layout) => yaml::table(text, layout),
        Some(_) if is_wrapped(head) => document_in(text, layout),
        Some(b'{' | b'[') => document::table(head, text, layout),
        Some(b'|') => markdown::table(text, layout),
        Some(_) if wikidata::is_quick(head) => wikidata::quick(text),
        Some(_) if markdown::has_table(head) => markdown::table(text, layout),
        Some(_) if may_be_yaml() => yaml::table(text, layout),
        Some(_) => delimited::table(head, text, layout),
    }
}

/// Whether the text is JSON preceded by comments or a Markdown code fence, as language models write
/// it.
fn is_wrapped(head: &[u8]) -> bool {
    let mut lines = head.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let first = lines.clone().next().unwrap_or_default();
    let is_around = |line: &&[u8]| line.is_empty() || is_around_json(line);
    is_around_json(first) && lines.find(|line| !is_around(line)).is_some_and(begins_json)
}

fn is_around_json(line: &[u8]) -> bool {
    [&b"```"[..], b"//", b"#"]
        .iter()
        .any(|mark| line.starts_with(mark))
}

/// Whether a line starts a JSON object or array, rather than a Markdown link or a `{name}`.
fn begins_json(line: &[u8]) -> bool {
    let (Some(b'{' | b'['), inside) = (line.first(), line.get(1..).unwrap_or_default()) else {
        return false;
    };
    let next = inside.trim_ascii_start().first();
    matches!(
        next,
        None | Some(b'{' | b'[' | b'"' | b'}' | b']' | b'-' | b'0'..=b'9')
    )
}

/// Reads JSON, ignoring comment lines and Markdown code fences.
fn document_in(text: impl Read, layout: &TableLayout) -> Result<Table, TableError> {
    let whole = whole(text)?;
    let lines = whole.split_inclusive(|byte| *byte == b'\n');
    // Blank the ignored lines instead of removing them, to preserve line numbers.
    let inside: Vec<u8> = lines
        .flat_map(|line| match is_around_json(line.trim_ascii()) {
            true => b"\n",
            false => line,
        })
        .copied()
        .collect();
    document::table(&inside, Cursor::new(inside.clone()), layout)
}

/// Reads up to `HEAD_BYTES` from the start of a file.
fn head(file: &mut impl Read) -> Result<Vec<u8>, TableError> {
    let mut head = Vec::new();
    file.take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok(head)
}

/// Reads a whole file into memory, failing if it exceeds `WHOLE_BYTES_MAX`.
fn whole(file: impl Read) -> Result<Vec<u8>, TableError> {
    let mut whole = Vec::new();
    file.take(WHOLE_BYTES_MAX + 1).read_to_end(&mut whole)?;
    if whole.len() as u64 > WHOLE_BYTES_MAX {
        return Err(TableError::TooLarge(WHOLE_BYTES_MAX));
    }
    Ok(whole)
}

/// Reads the whole output of a [`TextReader`] into a string.
fn whole_text(text: impl Read) -> Result<String, TableError> {
    String::from_utf8(whole(text)?).map_err(|error| TableError::Malformed(error.to_string()))
}

#[cfg(test)]
mod document_tests;
#[cfg(test)]
mod tests;
