//! OpenDocument spreadsheets (ods), read as a stream.
//!
//! `calamine` is not used for this format: it ignores merged cells, and expands repeated ones in
//! memory before our limits apply.

use super::grid::{SheetGrid, number};
use super::{Archive, SheetEntry};
use crate::lines::LINE_BYTES_MAX;
use crate::moment::written_time;
use crate::table::{COLUMNS_MAX, TableError};
use quick_xml::XmlVersion;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufReader, Read};

/// Maximum sheets in a workbook.
const SHEETS_MAX: usize = 100_000;

pub(super) fn sheets(archive: &mut Archive) -> Result<Vec<SheetEntry>, TableError> {
    let mut content = SheetXml::open(archive)?;
    let mut style = None;
    let mut hidden_styles = BTreeSet::new();
    let mut sheets = Vec::new();
    while let Some(mut element) = content.next_child_of("")? {
        match element.name.as_str() {
            "style" => style = element.attributes.remove("name"),
            "table-properties" if element.get("display") == Some("false") => {
                hidden_styles.extend(style.take());
            }
            "table" => {
                let style = element.get("style-name").unwrap_or_default();
                sheets.push(SheetEntry {
                    name: element.get("name").unwrap_or_default().to_owned(),
                    is_hidden: hidden_styles.contains(style),
                });
                content.skip(&element.tag)?;
            }
            _ => {}
        }
        if sheets.len().max(hidden_styles.len()) > SHEETS_MAX {
            let why = format!("it has more than {SHEETS_MAX} sheets");
            return Err(TableError::Malformed(why));
        }
    }
    Ok(sheets)
}

pub(super) fn grid(
    archive: &mut Archive,
    name: &str,
    mut grid: SheetGrid,
) -> Result<SheetGrid, TableError> {
    let mut content = SheetXml::open(archive)?;
    while let Some(element) = content.next_child_of("")? {
        match element.name.as_str() {
            "table" if element.get("name").unwrap_or_default() == name => break,
            "table" => content.skip(&element.tag)?,
            _ => {}
        }
    }
    let mut row = 0_u32;
    while let Some(element) = content.next_child_of("table")? {
        match element.name.as_str() {
            "table-row" => {
                let end = row.saturating_add(element.count("number-rows-repeated")?);
                read_row(&mut content, row..end, &mut grid)?;
                row = end;
            }
            // Charts and text boxes may have tables of their own.
            "shapes" => content.skip(&element.tag)?,
            _ => {}
        }
    }
    Ok(grid)
}

/// Reads one row element, and repeats it in each of `rows`.
fn read_row(
    content: &mut SheetXml<'_>,
    rows: std::ops::Range<u32>,
    grid: &mut SheetGrid,
) -> Result<(), TableError> {
    let mut next_column = 0_u32;
    while let Some(element) = content.next_child_of("table-row")? {
        let value = cell(&element, content.text()?)?;
        let repeats = element.count("number-columns-repeated")?;
        let columns = next_column..next_column.saturating_add(repeats);
        next_column = columns.end;
        let count = rows.len() as u64 * columns.len() as u64;
        let first = (rows.start, columns.start);
        if value.is_null() && element.get("formula").is_some() {
            grid.lacks_results(first, count);
        }
        if value.is_null() || value == "" {
            continue;
        }
        if columns.len() > COLUMNS_MAX {
            return Err(TableError::TooWide);
        }
        grid.check_room(count, &value)?;
        let height = element.count("number-rows-spanned")?;
        let width = element.count("number-columns-spanned")?;
        for row in rows.clone() {
            for column in columns.clone() {
                grid.set((row, column), value.clone())?;
                if element.get("value-type") == Some("percentage") {
                    grid.show_as_percent((row, column));
                }
                if height > 1 || width > 1 {
                    let last = (
                        row.saturating_add(height - 1),
                        column.saturating_add(width - 1),
                    );
                    grid.merge((row, column), last)?;
                }
            }
        }
    }
    Ok(())
}

/// The value of a cell that shows `text`.
fn cell(element: &XmlElement, text: String) -> Result<Value, TableError> {
    let text = text.trim();
    if element.is_error {
        let known = ["#DIV/0!", "#N/A", "#NAME?", "#NUM!", "#REF!", "#VALUE!"];
        let mark = known.into_iter().find(|mark| *mark == text);
        return Ok(mark.unwrap_or("#ERROR!").into());
    }
    let time = || element.get("date-value").or(element.get("time-value"));
    Ok(if element.get("value-type") == Some("string") {
        element.get("string-value").map_or(text, str::trim).into()
    } else if let Some(value) = element.get("value") {
        number(value.trim().parse().map_err(TableError::damaged)?)
    } else if let Some(time) = time() {
        written_time(time).into()
    } else if let Some(switch) = element.get("boolean-value") {
        (switch == "1" || switch.eq_ignore_ascii_case("true")).into()
    } else {
        Some(text).filter(|text| !text.is_empty()).into()
    })
}

/// An XML start tag. `name` and the attribute names have no namespace prefix.
struct XmlElement {
    name: String,
    /// The element's name, including its namespace prefix.
    tag: String,
    attributes: BTreeMap<String, String>,
    /// Whether the cell holds an error, which LibreOffice marks with a second `value-type`.
    is_error: bool,
}

impl XmlElement {
    fn of(start: &BytesStart<'_>) -> Result<Self, TableError> {
        let mut attributes = BTreeMap::new();
        let mut is_error = false;
        for attribute in start.attributes().with_checks(false) {
            let attribute = attribute.map_err(TableError::damaged)?;
            let value = attribute.normalized_value(XmlVersion::Implicit1_0);
            let value = value.map_err(TableError::damaged)?;
            let name = attribute.key.local_name().as_ref().to_owned();
            is_error |= name == "value-type" && value == "error";
            attributes.entry(name).or_insert_with(|| value.into_owned());
        }
        Ok(Self {
            name: start.local_name().as_ref().to_owned(),
            tag: start.name().as_ref().to_owned(),
            attributes,
            is_error,
        })
    }

    fn get(&self, attribute: &str) -> Option<&str> {
        self.attributes.get(attribute).map(String::as_str)
    }

    /// Parses an attribute that gives a number of rows, columns or spaces. The minimum and default
    /// is 1.
    fn count(&self, attribute: &str) -> Result<u32, TableError> {
        let count = self.get(attribute).map_or(Ok(1), str::parse::<u64>);
        let count = count.map_err(|error| TableError::damaged(format!("{attribute}: {error}")))?;
        Ok(u32::try_from(count).unwrap_or(u32::MAX).max(1))
    }
}

/// A streaming reader of `content.xml`, which holds the sheets.
struct SheetXml<'a> {
    xml: quick_xml::Reader<BufReader<Box<dyn Read + 'a>>>,
    buffer: Vec<u8>,
}

impl<'a> SheetXml<'a> {
    fn open(archive: &'a mut Archive) -> Result<Self, TableError> {
        let part = archive
            .by_name("content.xml")
            .map_err(TableError::damaged)?;
        let part: Box<dyn Read> = Box::new(part);
        let mut xml = quick_xml::Reader::from_reader(BufReader::new(part));
        xml.config_mut().expand_empty_elements = true;
        Ok(Self {
            xml,
            buffer: Vec::new(),
        })
    }

    fn next(&mut self) -> Result<Event<'_>, TableError> {
        self.buffer.clear();
        let event = self.xml.read_event_into(&mut self.buffer);
        event.map_err(TableError::damaged)
    }

    /// Returns the next element at any depth until `parent` ends. An empty `parent` means the whole
    /// document.
    fn next_child_of(&mut self, parent: &str) -> Result<Option<XmlElement>, TableError> {
        loop {
            match self.next()? {
                Event::Start(start) => return XmlElement::of(&start).map(Some),
                Event::End(end) if end.local_name().as_ref() == parent => return Ok(None),
                Event::Eof if parent.is_empty() => return Ok(None),
                Event::Eof => return Err(TableError::damaged("the file ends inside a sheet")),
                Event::End(_)
                | Event::Empty(_)
                | Event::Text(_)
                | Event::CData(_)
                | Event::Comment(_)
                | Event::Decl(_)
                | Event::PI(_)
                | Event::DocType(_)
                | Event::GeneralRef(_) => {}
            }
        }
    }

    /// Skips the rest of the element that was just opened.
    fn skip(&mut self, tag: &str) -> Result<(), TableError> {
        let name = quick_xml::name::QName(tag);
        let skipped = self.xml.read_to_end_into(name, &mut self.buffer);
        skipped.map(drop).map_err(TableError::damaged)
    }

    /// The paragraphs of the cell that has just begun, without its comments and drawings.
    fn text(&mut self) -> Result<String, TableError> {
        let mut text = String::new();
        let mut depth = 0_usize;
        loop {
            match self.next()? {
                Event::Start(start) => {
                    let element = XmlElement::of(&start)?;
                    match element.name.as_str() {
                        "p" | "h" | "line-break" => text.push('\n'),
                        _ if depth == 0 => {
                            self.skip(&element.tag)?;
                            continue;
                        }
                        "s" => {
                            let spaces = element.count("c")?.min(u16::MAX.into());
                            text.extend((0..spaces).map(|_| ' '));
                        }
                        "tab" => text.push('\t'),
                        _ => {}
                    }
                    depth += 1;
                }
                Event::End(_) if depth == 0 => return Ok(text),
                Event::End(_) => depth -= 1,
                Event::Text(part) if depth > 0 => text.push_str(&part.xml10_content()),
                Event::CData(part) => text.push_str(&part.xml10_content()),
                Event::GeneralRef(name) => {
                    let reference = format!("&{};", name.xml10_content());
                    text.push_str(&unescape(&reference).map_err(TableError::damaged)?);
                }
                Event::Eof => return Err(TableError::damaged("the file ends inside a cell")),
                Event::Text(_)
                | Event::Empty(_)
                | Event::Comment(_)
                | Event::Decl(_)
                | Event::PI(_)
                | Event::DocType(_) => {}
            }
            if text.len() as u64 > LINE_BYTES_MAX {
                let why = format!("a cell has more than {} MiB", LINE_BYTES_MAX >> 20);
                return Err(TableError::Malformed(why));
            }
        }
    }
}
