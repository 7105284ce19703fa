//! Reports how the cells of the imported tables were used.

use common::text::{counted, grouped, harmless};
use intake::{CellCounts, ValueKinds};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Maximum missing-value markers, flags or predicates listed by name.
const NAMED_MAX: usize = 8;

/// Formats the cell counts as lines of text; empty if no cell was read.
pub fn lines(counts: &CellCounts) -> Vec<String> {
    let missing = format!("marked as missing ({})", by_name(&counts.missing));
    let parts = [
        (counts.values, "claimed"),
        (counts.used, "used as subject, source, time or the like"),
        (counts.notes, "kept as notes"),
        (counts.empty, "empty"),
        (counts.missing.values().sum(), &missing),
        (counts.unused, "in rows without a value"),
        (counts.skipped, "in skipped columns"),
        (counts.filtered, "in filtered rows"),
        (counts.refused, "in refused rows"),
    ];
    let parts = parts.iter().filter(|(count, _)| *count > 0);
    let parts: Vec<_> = parts
        .map(|(count, what)| format!("{} {what}", grouped(*count)))
        .collect();
    let cells = format!("{}: {}", counted(counts.total, "cell"), parts.join(", "));
    let flags = format!("flags, kept in `meta.flag`: {}", by_name(&counts.flags));
    let periods = counts.periods.as_ref().map(|span| {
        let [first, last] = [&span.first, &span.last].map(|text| harmless(text));
        let asked = match last.contains(' ') {
            true => format!("'{last}'"),
            false => last.clone(),
        };
        let periods = match first == last {
            true => first,
            false => format!("{first} to {last}"),
        };
        format!("values count only in their period ({periods}): query with --valid-at {asked}")
    });
    let lines = [
        (counts.total > 0).then_some(cells),
        (!counts.flags.is_empty()).then_some(flags),
        periods,
    ];
    lines
        .into_iter()
        .flatten()
        .chain(warnings(counts))
        .collect()
}

/// Adds `cells` to the JSON summary of an import, if any cells were read.
pub fn added(mut summary: Value, counts: &CellCounts) -> Value {
    if let Some(fields) = summary.as_object_mut().filter(|_| counts.total > 0) {
        fields.insert("cells".to_owned(), json!(counts));
    }
    summary
}

/// Returns a warning for each numeric predicate that also has text values, and for a day that
/// is not read.
pub(super) fn warnings(counts: &CellCounts) -> Vec<String> {
    let mixed = &counts.texts_among_numbers;
    let line = |(predicate, kinds): (&String, &ValueKinds)| {
        let examples: Vec<_> = kinds.examples.iter().map(|text| quoted(text)).collect();
        format!(
            "{}: {} imported among {}, first in line {}: {}",
            harmless(predicate),
            counted(kinds.texts, "text"),
            counted(kinds.numbers, "number"),
            kinds.line,
            examples.join(", ")
        )
    };
    let more = mixed.len().saturating_sub(NAMED_MAX) as u64;
    let more = (more > 0).then(|| format!("and {}", counted(more, "more such predicate")));
    let hint = "if such a text stands for a missing value, undo the import and repeat it with \
                --missing TEXT; --keep TEXT accepts it as a value, and --scale COLUMN=1 reads \
                digits as a number";
    let hint = (!mixed.is_empty()).then(|| hint.to_owned());
    let lines = mixed.iter().take(NAMED_MAX).map(line);
    lines
        .chain(more)
        .chain(hint)
        .chain(cut_day(counts))
        .collect()
}

/// Says that only a part of the day in a column's name is read as its period, if that is so.
pub fn cut_day(counts: &CellCounts) -> Option<String> {
    Some(format!(
        "the day in the column name {} could be read in two ways, so its second number is taken \
         as the month, and its first goes into the predicate: write such days like 2026-02-01",
        quoted(counts.cut_day.as_deref()?)
    ))
}

/// Lists the most frequent missing-value markers or flags, each with its count.
fn by_name(counts: &BTreeMap<String, u64>) -> String {
    let mut counts: Vec<_> = counts.iter().collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    let others: u64 = counts
        .iter()
        .skip(NAMED_MAX)
        .map(|(_, count)| **count)
        .sum();
    let named = counts.iter().take(NAMED_MAX);
    let named = named.map(|(name, count)| format!("{} {}", grouped(**count), quoted(name)));
    let others = (others > 0).then(|| format!("{} others", grouped(others)));
    named.chain(others).collect::<Vec<_>>().join(", ")
}

fn quoted(text: &str) -> String {
    format!("\"{}\"", harmless(text))
}
