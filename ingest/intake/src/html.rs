//! The tables of an HTML page. End tags may be missing, as HTML allows.

use crate::table::{Table, TableError, TableLayout};
use crate::{DEPTH_MAX, ReadBudget, delimited, whole_text};
use html5gum::{StartTag, State, Token, Tokenizer};
use std::io::{Cursor, Read};

/// Maximum columns that a cell spans, as in browsers.
const COLUMN_SPAN_MAX: usize = 1000;
/// Stands on both sides of text that is struck out, as in Markdown. An old and a new price would
/// otherwise be read as one number.
const STRUCK_OUT: &str = "~~";
/// Separates the cells of a table within a cell. With a space, 1 and 200 would be read as 1200.
const INNER_CELL_SEPARATOR: &str = "; ";
/// The elements that have no end tag.
const VOID_ELEMENTS: [&[u8]; 13] = [
    b"area", b"base", b"br", b"col", b"embed", b"hr", b"img", b"input", b"link", b"meta",
    b"source", b"track", b"wbr",
];

/// Removes the marks of struck-out text, unless they separate it from other text.
fn without_idle_marks(text: String) -> String {
    let parts = || text.split(STRUCK_OUT);
    let is_paired = parts().count() % 2 == 1;
    match is_paired && parts().filter(|it| !it.trim().is_empty()).count() < 2 {
        true => String::from_iter(parts()).trim().to_owned(),
        false => text,
    }
}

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
    /// The texts of the filled cells, each once, if the table is shown within another.
    inner_texts: Option<Vec<String>>,
    /// The open cell: its text, and how many columns and rows it spans.
    cell: Option<(String, usize, usize)>,
    /// For each column, the text of a `rowspan` cell above and the number of rows it still covers.
    spanning: Vec<(String, usize)>,
    /// The open elements within the open cell, each with its name, from the outermost.
    elements: Vec<(Vec<u8>, TextLook)>,
}

/// How a browser shows a text. An element passes its look on, unless an inner one has a later look.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum TextLook {
    Plain,
    StruckOut,
    Hidden,
}

impl HtmlTable {
    fn open(&mut self, tag: &StartTag<()>, budget: &mut ReadBudget) -> Result<(), TableError> {
        match tag.name.as_slice() {
            b"tr" => {
                budget.spend(ReadBudget::LIST_BYTES)?;
                self.close_row(budget)?;
                self.rows.push(Vec::new());
            }
            b"td" | b"th" => {
                self.close_cell(budget)?;
                self.rows.extend(self.rows.is_empty().then(Vec::new));
                let columns = span(tag, "colspan").clamp(1, COLUMN_SPAN_MAX);
                let rows = match span(tag, "rowspan") {
                    0 => usize::MAX, // to the end of the row group
                    rows => rows,
                };
                self.cell = Some((String::new(), columns, rows));
            }
            b"thead" | b"tbody" | b"tfoot" => self.close_group(budget)?,
            _ if self.cell.is_some() => {
                budget.spend(ReadBudget::VALUE_BYTES)?;
                self.open_element(tag);
            }
            _ => {}
        }
        Ok(())
    }

    fn open_element(&mut self, tag: &StartTag<()>) {
        let name = tag.name.as_slice();
        let follows_its_like = self.elements.last().is_some_and(|(open, _)| open == name);
        if follows_its_like && matches!(name, b"p" | b"li") {
            self.close_element(name);
        }
        if !tag.self_closing && !VOID_ELEMENTS.contains(&name) {
            let look = look(tag).max(self.look());
            if (self.look(), look) == (TextLook::Plain, TextLook::StruckOut) {
                self.add_text(STRUCK_OUT);
            }
            self.elements.push((name.to_vec(), look));
        }
        match name {
            b"br" | b"p" | b"div" | b"li" => self.add_text(" "),
            b"sup" => self.add_text("^"), // 10³ is not 103
            _ => {}
        }
    }

    /// Closes the innermost element of this name, and all within it.
    fn close_element(&mut self, name: &[u8]) {
        if matches!(name, b"p" | b"div" | b"li") {
            self.add_text(" ");
        }
        let mut innermost = self.elements.iter().rev().take(DEPTH_MAX);
        if let Some(within) = innermost.position(|(open, _)| open == name) {
            self.keep_elements(self.elements.len() - within - 1);
        }
    }

    /// Closes all but the outermost `count` elements.
    fn keep_elements(&mut self, count: usize) {
        let is_struck_out = self
            .elements
            .drain(count..)
            .any(|(_, look)| look == TextLook::StruckOut);
        if is_struck_out && self.look() == TextLook::Plain {
            self.add_text(STRUCK_OUT);
        }
    }

    fn look(&self) -> TextLook {
        self.elements
            .last()
            .map_or(TextLook::Plain, |(_, look)| *look)
    }

    fn add_text(&mut self, text: &str) {
        let is_shown = self.look() != TextLook::Hidden;
        if let Some((cell, ..)) = self.cell.as_mut().filter(|_| is_shown) {
            cell.push_str(text);
        }
    }

    /// Adds the cells of a table that lies within the open cell.
    fn add_table(&mut self, texts: &[String]) {
        let is_filled = self
            .cell
            .as_ref()
            .is_some_and(|(text, ..)| !text.trim_end().is_empty());
        if is_filled && !texts.is_empty() {
            self.add_text(INNER_CELL_SEPARATOR);
        }
        self.add_text(&texts.join(INNER_CELL_SEPARATOR));
        self.add_text(" ");
    }

    fn close_cell(&mut self, budget: &mut ReadBudget) -> Result<(), TableError> {
        self.keep_elements(0);
        let Some((text, columns, rows)) = self.cell.take() else {
            return Ok(());
        };
        let text = text.split_ascii_whitespace().collect::<Vec<_>>().join(" ");
        let text = without_idle_marks(text);
        self.fill_spanned(false, budget)?;
        // The text is copied twice more on its way to the rows.
        budget.spend(columns * 3 * (ReadBudget::VALUE_BYTES + text.len()))?;
        if let Some(texts) = self.inner_texts.as_mut().filter(|_| !text.is_empty()) {
            budget.spend(ReadBudget::VALUE_BYTES + text.len())?;
            texts.push(text.clone());
        }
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

    fn close_group(&mut self, budget: &mut ReadBudget) -> Result<(), TableError> {
        self.close_row(budget)?;
        self.spanning.clear();
        Ok(())
    }
}

/// All tables of a page, in the order in which they end.
fn tables(page: &str) -> Result<Vec<HtmlTable>, TableError> {
    let mut budget = ReadBudget::of_file(page.len());
    let mut open: Vec<HtmlTable> = Vec::new();
    let mut closed = Vec::new();
    let mut tokens = Tokenizer::new(page);
    while let Some(Ok(token)) = tokens.next() {
        match (token, open.last_mut()) {
            (Token::StartTag(tag), _)
                if tag.self_closing
                    && matches!(tag.name.as_slice(), b"script" | b"style" | b"span") => {}
            (Token::StartTag(tag), _) if matches!(tag.name.as_slice(), b"script" | b"style") => {
                tokens.set_state(State::ScriptData);
                tokens.find(|token| matches!(token, Ok(Token::EndTag(_))));
            }
            (Token::StartTag(tag), _) if tag.name.as_slice() == b"table" => {
                budget.spend(ReadBudget::OBJECT_BYTES)?;
                let is_shown = look(&tag) != TextLook::Hidden;
                let inner_texts = open.last().filter(|_| is_shown).map(|_| Vec::new());
                open.push(HtmlTable {
                    inner_texts,
                    ..HtmlTable::default()
                });
            }
            (Token::StartTag(tag), Some(table)) => table.open(&tag, &mut budget)?,
            (Token::EndTag(tag), Some(table)) => match tag.name.as_slice() {
                b"table" => {
                    table.close_row(&mut budget)?;
                    let texts = table.inner_texts.take();
                    closed.extend(open.pop());
                    if let Some((outer, texts)) = open.last_mut().zip(texts) {
                        outer.add_table(&texts);
                    }
                }
                b"td" | b"th" | b"tr" => table.close_cell(&mut budget)?,
                b"thead" | b"tbody" | b"tfoot" => table.close_group(&mut budget)?,
                name => table.close_element(name),
            },
            (Token::String(text), Some(table)) => table.add_text(&String::from_utf8_lossy(&text)),
            _ => {}
        }
    }
    if !open.is_empty() {
        let why = "the HTML page ends inside a table, so rows may be missing";
        return Err(TableError::Malformed(why.to_owned()));
    }
    Ok(closed)
}

/// The look that an element has by its own name and attributes.
fn look(tag: &StartTag<()>) -> TextLook {
    let style = tag.attributes.get(b"style".as_slice());
    let style = style.map_or_else(String::new, |it| String::from_utf8_lossy(it).to_lowercase());
    let is_set = |property: &str, value: &str| {
        let mut declarations = style.split(';').filter_map(|it| it.split_once(':'));
        let last = declarations.rfind(|(name, _)| name.trim() == property);
        last.is_some_and(|(_, set)| {
            set.split([' ', '\t', '\n', '\r', '!'])
                .any(|it| it == value)
        })
    };
    if tag.attributes.contains_key(b"hidden".as_slice())
        || is_set("display", "none")
        || is_set("visibility", "hidden")
    {
        TextLook::Hidden
    } else if matches!(tag.name.as_slice(), b"del" | b"s" | b"strike")
        || is_set("text-decoration", "line-through")
        || is_set("text-decoration-line", "line-through")
    {
        TextLook::StruckOut
    } else {
        TextLook::Plain
    }
}

/// The number of columns or rows that a cell spans, by the attribute `name`.
fn span(tag: &StartTag<()>, name: &str) -> usize {
    let value = tag.attributes.get(name.as_bytes());
    let number = value.and_then(|it| str::from_utf8(it).ok()?.trim().parse().ok());
    number.unwrap_or(1)
}
