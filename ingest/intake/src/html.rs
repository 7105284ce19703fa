//! The tables of an HTML page. End tags may be missing, as HTML allows.

use crate::table::{Table, TableError, TableLayout};
use crate::{ReadBudget, delimited, whole_text};
use quick_xml::events::attributes::Attributes;
use std::io::{Cursor, Read};

/// Maximum columns or rows that a cell spans, as in browsers.
const SPAN_MAX: usize = 1000;
/// The entities for U+00A0 to U+00FF, in that order.
const LATIN_1: &str = "nbsp iexcl cent pound curren yen brvbar sect uml copy ordf laquo not shy \
    reg macr deg plusmn sup2 sup3 acute micro para middot cedil sup1 ordm raquo frac14 frac12 \
    frac34 iquest Agrave Aacute Acirc Atilde Auml Aring AElig Ccedil Egrave Eacute Ecirc Euml \
    Igrave Iacute Icirc Iuml ETH Ntilde Ograve Oacute Ocirc Otilde Ouml times Oslash Ugrave \
    Uacute Ucirc Uuml Yacute THORN szlig agrave aacute acirc atilde auml aring aelig ccedil \
    egrave eacute ecirc euml igrave iacute icirc iuml eth ntilde ograve oacute ocirc otilde ouml \
    divide oslash ugrave uacute ucirc uuml yacute thorn yuml";
/// Other common entities, each with its character in front.
const SYMBOLS: &str = "&amp <lt >gt \"quot 'apos –ndash —mdash −minus …hellip €euro ‘lsquo ’rsquo \
    “ldquo ”rdquo ≤le ≥ge ‰permil μmu";

/// Whether a text is an HTML page, or an HTML fragment with a table.
pub(crate) fn is_html(head: &[u8], layout: &TableLayout) -> bool {
    let head = String::from_utf8_lossy(head).to_ascii_lowercase();
    let mut tags = head.split('<').skip(1);
    let first = tags.find(|tag| !tag.starts_with("?xml") && !tag.starts_with("!--"));
    let begins = |name: &&str| {
        let rest = first.and_then(|tag| tag.strip_prefix(*name));
        rest.is_some_and(|rest| rest.starts_with(['>', ' ', '\r', '\n']))
    };
    let has_cells = || head.contains("<tr") && (head.contains("<td") || head.contains("<th"));
    head.trim_start().starts_with('<')
        && (layout.has_ending(&["html", "htm"])
            || ["!doctype html", "html", "head", "body"].iter().any(begins)
            || (["table", "div", "meta", "style"].iter().any(begins) && has_cells()))
}

/// Reads the table whose number `layout` gives, or else the one with the most cells.
pub(crate) fn table(text: impl Read, layout: &TableLayout) -> Result<Table, TableError> {
    let mut tables = tables(&whole_text(text)?)?;
    tables.retain(|table| table.rows.len() > 1);
    let count = tables.len();
    let mut numbered = (1..count + 1).zip(tables);
    let chosen = match layout.sheet.as_deref().filter(|_| count > 0) {
        None => numbered
            .rev()
            .max_by_key(|(_, table)| table.rows.iter().flatten().count()),
        Some(wanted) => {
            let numbers = || TableError::NoSheet(vec![format!("the tables 1 to {count}")]);
            Some(
                numbered
                    .find(|(number, _)| number.to_string() == wanted)
                    .ok_or_else(numbers)?,
            )
        }
    };
    let none = || TableError::Malformed("it is an HTML page without a table".to_owned());
    let (number, chosen) = chosen.ok_or_else(none)?;
    // Convert to TSV, to reuse its detection of headers and footnotes.
    let mut text = String::new();
    for row in chosen.rows {
        let cells = row
            .iter()
            .map(|cell| format!("\"{}\"", cell.replace('"', "\"\"")));
        text += &(cells.collect::<Vec<_>>().join("\t") + "\n");
    }
    let as_text = TableLayout {
        separator: Some(b'\t'),
        ..layout.clone()
    };
    let mut table = delimited::table(&[], Cursor::new(text), &as_text)?;
    table
        .left_out
        .extend((count > 1 && layout.sheet.is_none()).then(|| {
            format!(
                "reading table {number} of {count}, the largest; --sheet selects another by \
                 number"
            )
        }));
    Ok(table)
}

#[derive(Debug, Default)]
struct HtmlTable {
    rows: Vec<Vec<String>>,
    /// The open cell: its text, and how many columns and rows it spans.
    cell: Option<(String, usize, usize)>,
    /// For each column, the text of a `rowspan` cell above and the number of rows it still covers.
    spanning: Vec<(String, usize)>,
}

impl HtmlTable {
    fn close_cell(&mut self, budget: &mut ReadBudget) -> Result<(), TableError> {
        let Some((text, columns, rows)) = self.cell.take() else {
            return Ok(());
        };
        let text = text.split_ascii_whitespace().collect::<Vec<_>>().join(" ");
        self.fill_spanned(false, budget)?;
        // The text is copied twice more on its way to the rows.
        budget.spend(columns * 3 * (ReadBudget::VALUE_BYTES + text.len()))?;
        if let Some(row) = self.rows.last_mut() {
            let start = row.len();
            row.resize(start + columns, text.clone());
            self.spanning
                .resize(self.spanning.len().max(row.len()), (String::new(), 0));
            for below in self.spanning.iter_mut().skip(start).take(columns) {
                *below = (
                    if rows > 1 {
                        text.clone()
                    } else {
                        String::new()
                    },
                    rows - 1,
                );
            }
        }
        Ok(())
    }

    /// Appends cells that span down into the last row: the adjacent ones, or all if `is_end`.
    fn fill_spanned(&mut self, is_end: bool, budget: &mut ReadBudget) -> Result<(), TableError> {
        let Some(row) = self.rows.last_mut() else {
            return Ok(());
        };
        let rest = self.spanning.iter_mut().skip(row.len());
        for (text, rows_left) in rest.take_while(|(_, rows_left)| is_end || *rows_left > 0) {
            budget.spend(ReadBudget::VALUE_BYTES + 2 * text.len())?;
            row.push(if *rows_left > 0 {
                text.clone()
            } else {
                String::new()
            });
            *rows_left = rows_left.saturating_sub(1);
        }
        Ok(())
    }

    fn close_row(&mut self, budget: &mut ReadBudget) -> Result<(), TableError> {
        self.close_cell(budget)?;
        self.fill_spanned(true, budget)
    }
}

/// All tables of a page, in the order in which they end.
fn tables(page: &str) -> Result<Vec<HtmlTable>, TableError> {
    let mut budget = ReadBudget::of_file(page.len());
    let mut open: Vec<HtmlTable> = Vec::new();
    let mut closed = Vec::new();
    let mut rest = page;
    while let Some((text, tag, after)) = next_tag(rest) {
        rest = after;
        let name_end = tag
            .find(|letter: char| letter.is_whitespace())
            .unwrap_or(tag.len());
        let (name, attributes) = tag.split_at(name_end);
        let name = name.trim_end_matches('/').to_ascii_lowercase();
        if let Some((cell, ..)) = open.last_mut().and_then(|table| table.cell.as_mut()) {
            cell.push_str(&decoded(text));
            cell.push_str(match name.as_str() {
                "br" | "p" | "div" | "li" => " ",
                "sup" => "^", // 10³ is not 103
                _ => "",
            });
        }
        match (name.as_str(), open.last_mut()) {
            ("script" | "style", _) => {
                let is_end = |(at, _): &(usize, &str)| {
                    let found = rest.get(at + 2..at + 2 + name.len());
                    found.is_some_and(|found| found.eq_ignore_ascii_case(&name))
                };
                let end = rest.match_indices("</").find(is_end);
                rest = end.and_then(|(at, _)| rest.get(at..)).unwrap_or_default();
            }
            ("table", _) => {
                budget.spend(ReadBudget::OBJECT_BYTES)?;
                open.push(HtmlTable::default());
            }
            ("/table", Some(table)) => {
                table.close_row(&mut budget)?;
                closed.extend(open.pop());
            }
            ("tr", Some(table)) => {
                budget.spend(ReadBudget::LIST_BYTES)?;
                table.close_row(&mut budget)?;
                table.rows.push(Vec::new());
            }
            ("td" | "th", Some(table)) => {
                table.close_cell(&mut budget)?;
                table.rows.extend(table.rows.is_empty().then(Vec::new));
                let span = |name| span(attributes, name).clamp(1, SPAN_MAX);
                table.cell = Some((String::new(), span("colspan"), span("rowspan")));
            }
            ("/td" | "/th" | "/tr", Some(table)) => table.close_cell(&mut budget)?,
            _ => {}
        }
    }
    if !open.is_empty() {
        let why = "the HTML page ends inside a table, so rows may be missing";
        return Err(TableError::Malformed(why.to_owned()));
    }
    Ok(closed)
}

/// The text before the next tag, the inside of that tag, and what follows it.
fn next_tag(text: &str) -> Option<(&str, &str, &str)> {
    let is_tag = |rest: &str| {
        rest.starts_with(|next: char| next.is_ascii_alphabetic() || "/!?".contains(next))
    };
    let mut starts = text.match_indices('<').map(|(at, _)| at);
    let start = starts.find(|at| text.get(at + 1..).is_some_and(is_tag))?;
    let (before, rest) = (text.get(..start)?, text.get(start + 1..)?);
    if rest.starts_with("!--") {
        return Some((before, "", rest.split_once("-->")?.1));
    }
    let mut quote = None;
    let mut previous = ' ';
    let end = rest.find(|letter| {
        match quote {
            Some(open) if letter == open => quote = None,
            None if previous == '=' && matches!(letter, '"' | '\'') => quote = Some(letter),
            Some(_) | None => {}
        }
        previous = letter;
        quote.is_none() && letter == '>'
    })?;
    Some((before, rest.get(..end)?, rest.get(end + 1..)?))
}

fn span(attributes: &str, name: &str) -> usize {
    let mut all = Attributes::html(attributes, 0).map_while(Result::ok);
    let found = all.find(|attribute| attribute.key.into_inner().eq_ignore_ascii_case(name));
    found
        .and_then(|attribute| attribute.value.trim().parse().ok())
        .unwrap_or(1)
}

/// A text with its character references resolved. An unknown one stays as it is written.
fn decoded(text: &str) -> String {
    let mut parts = text.split('&');
    let mut decoded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let known = part
            .split_once(';')
            .and_then(|(name, rest)| Some((character(name)?, rest)));
        let (letter, rest) = known.unwrap_or(('&', part));
        decoded.push(letter);
        decoded.push_str(rest);
    }
    decoded
}

fn character(name: &str) -> Option<char> {
    if let Some(number) = name.strip_prefix('#') {
        let (digits, radix) = number
            .strip_prefix(['x', 'X'])
            .map_or((number, 10), |hex| (hex, 16));
        return char::from_u32(u32::from_str_radix(digits, radix).ok()?);
    }
    let mut latin = LATIN_1.split(' ').zip('\u{a0}'..);
    let latin = latin.find_map(|(known, letter)| (known == name).then_some(letter));
    latin.or_else(|| {
        SYMBOLS.split(' ').find_map(|entry| {
            let mut letters = entry.chars();
            letters.next().filter(|_| letters.as_str() == name)
        })
    })
}
