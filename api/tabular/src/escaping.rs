//! Escapes untrusted text for a terminal, a spreadsheet, Markdown or HTML.
//!
//! The functions are pure. Apply each at most once to a text.

use std::borrow::Cow;
use std::fmt::Write as _;

/// The visible replacement for a control character.
const REPLACEMENT: char = '␣';
const ESCAPE: char = '\u{1b}';

/// Sanitises text for one line or cell of a terminal, so that it cannot move the cursor, start a
/// line or change the text direction.
pub fn harmless(text: &str) -> String {
    let shown = |c| if acts(c) { REPLACEMENT } else { c };
    text.chars().map(shown).collect()
}

/// Escapes control characters in lines of output, as in `\u202e`, so JSON keeps its meaning. Keeps
/// line feeds and tabs, and colour codes if `is_colored`.
pub fn printable(text: &str, is_colored: bool) -> Cow<'_, str> {
    let is_suspect = |c| acts(c) && !matches!(c, '\n' | '\t');
    if !text.contains(is_suspect) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        if !is_suspect(c) || (is_colored && text.get(at..).is_some_and(begins_with_color)) {
            out.push(c);
        } else {
            write!(out, "\\u{:04x}", u32::from(c)).ok(); // writing to a string cannot fail
        }
    }
    Cow::Owned(out)
}

/// Escapes a cell for spreadsheets: text that looks like a formula gets a leading apostrophe.
/// Control characters are replaced, except line endings and tabs.
pub fn csv_cell(text: &str) -> String {
    const FORMULA_STARTS: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];
    let mut cell = String::with_capacity(text.len() + 1);
    if text.starts_with(['\t', '\r', '\n']) || text.trim_start().starts_with(FORMULA_STARTS) {
        cell.push('\'');
    }
    let mut rest = text.chars().peekable();
    while let Some(c) = rest.next() {
        let is_layout = matches!(c, '\n' | '\t') || (c == '\r' && rest.peek() == Some(&'\n'));
        cell.push(if acts(c) && !is_layout {
            REPLACEMENT
        } else {
            c
        });
    }
    cell
}

/// Escapes text for an HTML element or a quoted attribute.
pub fn html_text(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in harmless(text).chars() {
        match c {
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&#39;"),
            other => push_without_tags(other, &mut out),
        }
    }
    out
}

/// Escapes Markdown and HTML syntax in text for a line or a table cell.
pub fn markdown_text(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let text = harmless(text);
    let mut rest = text.chars().peekable();
    while let Some(c) = rest.next() {
        let is_in_word = out.ends_with(char::is_alphanumeric)
            && rest.peek().is_some_and(|next| next.is_alphanumeric());
        if "\\`*[]{}|#~$".contains(c) || (c == '_' && !is_in_word) {
            out.push('\\');
        }
        push_without_tags(c, &mut out);
    }
    out
}

/// Percent-encodes a URL so that it cannot break out of a link. Returns `None` unless it is HTTP or
/// HTTPS.
pub fn web_address(url: &str) -> Option<String> {
    if !url.starts_with("http://") && !url.starts_with("https://") {
        return None;
    }
    let mut out = String::with_capacity(url.len());
    for byte in url.bytes() {
        if byte.is_ascii_graphic() && !b"<>\"'`\\|{}".contains(&byte) {
            out.push(char::from(byte));
        } else {
            write!(out, "%{byte:02X}").ok(); // writing to a string cannot fail
        }
    }
    Some(out)
}

/// Whether a character controls the display: a control character, a line or paragraph separator, or
/// one of Unicode's `Bidi_Control`.
fn acts(c: char) -> bool {
    c.is_control()
        || matches!(
            c,
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        )
}

fn begins_with_color(text: &str) -> bool {
    let numbers = text.strip_prefix(ESCAPE).and_then(|c| c.strip_prefix('['));
    numbers.is_some_and(|numbers| {
        let rest = numbers.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
        rest.starts_with('m')
    })
}

fn push_without_tags(c: char, out: &mut String) {
    match c {
        '&' => out.push_str("&amp;"),
        '<' => out.push_str("&lt;"),
        '>' => out.push_str("&gt;"),
        other => out.push(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value;

    #[test]
    fn a_claim_cannot_move_the_cursor_or_turn_a_line() {
        assert_eq!(harmless("a\u{1b}[2Jb\nc\u{202e}d"), "a␣[2Jb␣c␣d");
        assert_eq!(harmless("שלום می‌خواهم 👩‍🔬"), "שלום می‌خواهم 👩‍🔬");
    }

    #[test]
    fn only_colours_pass_and_only_where_they_are_on() {
        let text = "\u{1b}[1;31ma\u{1b}[2J\n";
        assert_eq!(printable(text, true), "\u{1b}[1;31ma\\u001b[2J\n");
        assert_eq!(printable(text, false), "\\u001b[1;31ma\\u001b[2J\n");
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = Value::from("\\\u{9b}2J\u{7f}\u{202e}\u{1b}[1m");
        let json = value.to_string();
        let printed = printable(&json, true);
        assert!(printed.is_ascii(), "{printed}");
        assert_eq!(serde_json::from_str::<Value>(&printed).unwrap(), value);
    }

    #[test]
    fn a_cell_is_no_formula() {
        for (text, cell) in [
            ("=1+1", "'=1+1"),
            (" @SUM(1)", "' @SUM(1)"),
            ("-5", "'-5"),
            ("＋1", "'＋1"),
            ("\t1", "'\t1"),
            ("a = b", "a = b"),
            ("one\r\n- two\rthree\u{1b}", "one\r\n- two␣three␣"),
        ] {
            assert_eq!(csv_cell(text), cell);
        }
    }

    #[test]
    fn markup_is_shown_and_links_lead_to_the_web() {
        assert_eq!(
            markdown_text("![a](b)\\|<i>"),
            "!\\[a\\](b)\\\\\\|&lt;i&gt;"
        );
        assert_eq!(markdown_text("_must_use_"), "\\_must_use\\_");
        assert_eq!(html_text("<a b=\"&\">"), "&lt;a b=&quot;&amp;&quot;&gt;");
        assert_eq!(web_address("javascript:alert(1)"), None);
        assert_eq!(
            web_address("https://x.org/é?a=b>) <i>").as_deref(),
            Some("https://x.org/%C3%A9?a=b%3E)%20%3Ci%3E")
        );
    }
}
