//! Cells that have a unit beside their number: `2.4 mg`, `5%`, `$5.2 million`.

/// Tests whether a text is a unit or a scale. The caller supplies it, since this crate has no list
/// of units.
pub type UnitTest = fn(&str) -> bool;

/// Maximum length of a cell that is checked for a unit. A longer one is prose.
const CELL_BYTES_MAX: usize = 64;

/// Splits a cell into a possible number and a known unit, which may precede it, follow it, or both.
pub fn split_unit(text: &str, is_unit: UnitTest) -> Option<(&str, String)> {
    let start = text.find(|letter: char| letter.is_ascii_digit() || "-\u{2212}".contains(letter));
    let (before, rest) = text.split_at_checked(start.filter(|_| text.len() <= CELL_BYTES_MAX)?)?;
    let is_in_number = |letter: char| {
        letter.is_ascii_digit() || letter.is_whitespace() || "-\u{2212}.,'’".contains(letter)
    };
    let behind = rest.trim_start_matches(is_in_number);
    let number = rest.strip_suffix(behind)?;
    // `5G`, `4K` and `A4` are names.
    let is_name = behind.len() == 1
        && behind.starts_with(|letter: char| letter.is_ascii_uppercase())
        && number == number.trim_end()
        && before.is_empty();
    let is_currency = before.contains(|letter: char| !letter.is_ascii() || letter == '$')
        || before.len() == "USD ".len() && before.ends_with(' ');
    let unit = [before.trim(), behind].join(" ").trim().to_owned();
    let is_placed = !is_name && (before.is_empty() || is_currency);
    (is_placed && !unit.is_empty() && is_unit(&unit)).then(|| (number.trim_end(), unit))
}
