//! Truncates responses to a length that an agent can read, and marks each truncation.

use terminal::escaping::harmless;
use terminal::text::grouped;

/// Maximum size of a response, since an agent has to read all of it.
pub(super) const BYTES_MAX: usize = 12 << 10;
/// Maximum size of the values in a line that only mentions them.
pub(super) const MENTION_BYTES_MAX: usize = 200;
/// The marker at the end of a truncated line or value.
const CUT: &str = "[…]";

/// Truncates a response to `BYTES_MAX`, and notes how many bytes were omitted.
pub(super) fn bounded(mut text: String) -> String {
    let end = text.floor_char_boundary(BYTES_MAX);
    let left_out = text.len() - end;
    if left_out > 0 {
        text.truncate(end);
        let left_out = grouped(left_out as u64);
        text.push_str(&format!(
            "…\n{left_out} more bytes are left out: narrow the request"
        ));
    }
    text
}

/// Calls `write` with a shrinking size limit for values until its lines fit. A long value thus
/// cannot crowd out its author or the values that it overruled.
pub(super) fn fitted(write: impl Fn(usize) -> Vec<String>) -> String {
    let mut value_bytes_max = BYTES_MAX;
    loop {
        let text = joined(&write(value_bytes_max));
        if text.len() <= BYTES_MAX || value_bytes_max < MENTION_BYTES_MAX {
            return bounded(text);
        }
        value_bytes_max = value_bytes_max * 3 / 4;
    }
}

/// Joins one line per question. Long lines are truncated but never dropped, since the cursor
/// continues after the last one.
pub(super) fn page(mut lines: Vec<String>) -> String {
    if lines.iter().map(String::len).sum::<usize>() > BYTES_MAX {
        let share = BYTES_MAX / lines.len();
        for line in lines.iter_mut().filter(|line| line.len() > share) {
            line.truncate(line.floor_char_boundary(share.saturating_sub(CUT.len())));
            line.push_str(CUT);
        }
        lines.push(format!(
            "Lines with {CUT} are cut: ask for that property only"
        ));
    }
    joined(&lines)
}

/// Joins lines, escaping control characters so that a name or reason cannot inject a line.
pub(super) fn joined(lines: &[String]) -> String {
    let lines: Vec<_> = lines.iter().map(|line| harmless(line)).collect();
    lines.join("\n")
}

/// Truncates a value to about `bytes_max`, appending its full length if it was truncated.
pub(super) fn cut(mut value: String, bytes_max: usize) -> String {
    if value.len() > bytes_max {
        let whole = grouped(value.len() as u64);
        value.truncate(value.floor_char_boundary(bytes_max));
        value.push_str(&format!("{CUT} of {whole} bytes"));
    }
    value
}

#[test]
fn a_long_answer_says_how_much_it_leaves_out() {
    let long = bounded("é".repeat(10_000));
    assert!(long.len() < BYTES_MAX + 100);
    assert!(
        long.ends_with("é…\n7,712 more bytes are left out: narrow the request"),
        "{long}"
    );
    assert_eq!(bounded("a".to_owned()), "a");
}
