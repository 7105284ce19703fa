//! Explains JSON syntax errors in terms of common mistakes.

/// Describes the likely cause of a JSON error in `text`, with its line and column.
pub fn json_fault(text: &[u8], error: &serde_json::Error) -> String {
    let line = error.line();
    let column = error.column();
    let mut lines = text.split(|byte| *byte == b'\n');
    let rest = lines.nth(line.saturating_sub(1)).unwrap_or_default();
    let (before, rest) = rest
        .split_at_checked(column.saturating_sub(1))
        .unwrap_or_default();
    let begins = |words: &[&str]| words.iter().any(|word| rest.starts_with(word.as_bytes()));
    let cause = if !error.is_syntax() || before.ends_with(b"\\") {
        None
    } else if begins(&["NaN", "Infinity"]) {
        Some("JSON has no NaN or Infinity: leave out fields without a value")
    } else if begins(&["True", "False", "None"]) {
        Some("JSON has true, false and null, in lower case")
    } else if begins(&["'", "\u{201c}", "\u{201e}"]) {
        Some("JSON strings need straight double quotation marks")
    } else if begins(&["#", "//", "/*"]) {
        Some("JSON has no comments")
    } else {
        None
    };
    match cause {
        Some(cause) => format!("{cause}; at line {line} column {column}"),
        None if error.is_eof() => {
            format!("unexpected end of input, at line {line} column {column}")
        }
        None => error.to_string(),
    }
}

#[test]
fn text_that_resembles_json_is_refused_with_the_cause() {
    for (text, expected) in [
        (
            "{\"a\":NaN}",
            "JSON has no NaN or Infinity: leave out fields without a value; at line 1 column 6",
        ),
        (
            "[1,\n -Infinity]",
            "JSON has no NaN or Infinity: leave out fields without a value; at line 2 column 3",
        ),
        (
            "{\"a\":True}",
            "JSON has true, false and null, in lower case; at line 1 column 6",
        ),
        (
            "{'a':1}",
            "JSON strings need straight double quotation marks; at line 1 column 2",
        ),
        ("# doses", "JSON has no comments; at line 1 column 1"),
        ("{\"a\":", "unexpected end of input, at line 1 column 5"),
        ("\"it\\'s\"", "invalid escape at line 1 column 5"),
        ("[1,]", "trailing comma at line 1 column 4"),
    ] {
        let error = serde_json::from_str::<serde_json::Value>(text).unwrap_err();
        assert_eq!(json_fault(text.as_bytes(), &error), expected);
    }
}
