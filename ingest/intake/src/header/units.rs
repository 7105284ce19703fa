//! Detects a unit in a title or a header. Interpreting it is left to the mapping.

use super::CellLine;

/// Maximum characters of a table's title quoted in a warning.
const TITLE_CHARS_MAX: usize = 120;
/// Words that state a unit wherever they stand, in the singular and in lower case.
const UNIT_WORDS: [&str; 21] = [
    "thousand",
    "million",
    "billion",
    "trillion",
    "'000",
    "percent",
    "percentage",
    "%",
    "‰",
    "tonne",
    "hectare",
    "dollar",
    "euro",
    "usd",
    "eur",
    "gbp",
    "us$",
    "tausend",
    "millionen",
    "millier",
    "mio",
];
/// Symbols that count as a unit only on their own or before a slash.
const UNIT_SYMBOLS: [&str; 42] = [
    "mg", "g", "kg", "t", "kt", "Mt", "lb", "mm", "cm", "m", "km", "ft", "m²", "m2", "km²", "km2",
    "sq km", "ha", "m³", "m3", "ml", "mL", "l", "L", "mmol", "ms", "s", "h", "days", "years", "°C",
    "°F", "kW", "MW", "kWh", "GWh", "$", "€", "£", "000", "000s", "1000",
];

/// Returns a warning if a line above the header states a unit.
pub(super) fn note((place, cells): &CellLine) -> Option<String> {
    let texts: Vec<_> = cells.iter().filter_map(|cell| cell.as_str()).collect();
    let is_label = |text: &&str| {
        let label = text.split(':').next().unwrap_or_default().trim();
        let labels = ["unit", "units", "unit of measure"];
        labels.iter().any(|one| label.eq_ignore_ascii_case(one))
    };
    let title = match texts.iter().position(is_label) {
        Some(label) => texts.get(label..)?.join(" "),
        None => (*texts.iter().find(|text| states_unit(text))?).to_owned(),
    };
    let words: Vec<_> = title.split_whitespace().collect();
    let letters: Vec<_> = words.join(" ").chars().collect();
    // Keep the end of a long title, where the unit usually is.
    let cut = letters.len().saturating_sub(TITLE_CHARS_MAX);
    let dots = if cut > 0 { "…" } else { "" };
    let title: String = letters.iter().skip(cut).collect();
    Some(format!(
        "line {place} states a unit, which is ignored unless you pass it with --unit: {dots}{title}"
    ))
}

/// Returns the unit, if the cell contains only a unit.
pub(super) fn as_unit(text: &str) -> Option<&str> {
    let bracketed = text.strip_prefix('[').and_then(|one| one.strip_suffix(']'));
    let text = text.strip_prefix("in ").unwrap_or(text);
    let is_unit = is_symbol(text) || text.split_whitespace().all(is_unit_word);
    // Alone, `m` is as likely to mean male.
    bracketed.or((is_unit && !text.starts_with('(') && text != "m").then_some(text))
}

fn states_unit(title: &str) -> bool {
    let mut enclosed = title.split(['(', '[']).skip(1);
    let is_unit = |rest: &str| {
        let inside = rest.split([')', ']']).next().unwrap_or_default();
        is_symbol(inside.trim_start_matches("in ")) || inside.contains("per ")
    };
    let words = title.split(|one: char| one.is_whitespace() || "()[],.;:".contains(one));
    enclosed.any(is_unit) || words.into_iter().any(is_unit_word) || title.contains("per cent")
}

fn is_unit_word(word: &str) -> bool {
    let word = word.to_lowercase();
    UNIT_WORDS.contains(&word.strip_suffix('s').unwrap_or(&word))
}

fn is_symbol(text: &str) -> bool {
    let first = text.split('/').next();
    first.is_some_and(|first| UNIT_SYMBOLS.contains(&first.trim()))
}
