//! Shows the columns of a table, and the claims that its first rows would become.

use importer::{FirstRows, TablePreview, cell_summary};
use intake::Table;
use serde_json::{Value, json};
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::harmless;

/// Maximum example values shown per column, and maximum refusals shown.
const EXAMPLES: usize = 3;
/// Maximum characters shown of a value.
const VALUE_CHARS_MAX: usize = 40;

/// The preview's claim columns: heading, JSON pointer, and whether to show the column even if it is
/// empty.
const FIELDS: [(&str, &str, bool); 8] = [
    ("subject", "/subject", true),
    ("predicate", "/predicate", true),
    ("value", "/object/value", true),
    ("unit", "/meta/unit", false),
    ("flag", "/meta/flag", false),
    ("period", "/meta/period", false),
    ("source", "/source", true),
    ("date", "/published", true),
];

/// Shows a table as the mapping reads it.
pub(super) fn show(
    preview: TablePreview<'_>,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let TablePreview {
        file,
        table,
        mapping,
        mut mapper,
    } = preview;
    if !console.is_json {
        console.line(console.paint(TextTone::Strong, &harmless(&file.to_string_lossy())))?;
    }
    let names: Vec<_> = table.columns.iter().map(ToString::to_string).collect();
    let examples: Vec<_> = names.iter().map(|name| examples(&table, name)).collect();
    let types = table.columns.iter().map(|name| mapper.type_name(name));
    let types: Vec<_> = types.collect();
    // Read errors in later rows are left for the import to report.
    let first = FirstRows::read(table.rows().map_while(Result::ok), &mut mapper);
    let counts = mapper.counts();
    if console.is_json {
        let typed = names.iter().zip(types);
        let types: Value = typed.filter_map(|(name, it)| Some((name, it?))).collect();
        return Ok(console.json(&json!({
            "columns": names,
            "types": types,
            "mapping": mapping,
            "claims": first.claims,
            "refused": first.refused,
            "cells": counts,
            "stored": false,
        }))?);
    }
    let is_decided = mapping.types.as_ref().is_some_and(|all| !all.is_empty());
    let shows_types = is_decided || types.iter().flatten().any(|name| *name != "text");
    let headings = [
        Some("column"),
        shows_types.then_some("type"),
        Some("for example"),
    ];
    let mut columns = console.table(&Vec::from_iter(headings.into_iter().flatten()));
    for ((name, examples), type_name) in names.iter().zip(examples).zip(types) {
        let type_name = shows_types.then(|| type_name.unwrap_or_default().to_owned());
        let cells = [Some(harmless(name)), type_name, Some(examples)];
        columns.add_row(Vec::from_iter(cells.into_iter().flatten()));
    }
    console.line(columns)?;
    let unchosen = (first.chosen == 0).then(|| "none of the first rows meets --where".to_owned());
    if let Some(why) = first.why_silent(mapping).or(unchosen) {
        let why = format!("\nNothing is stored: {why}.");
        return Ok(console.line(console.paint(TextTone::Warning, &why))?);
    }
    console.line("\nThe first rows would become these claims:\n")?;
    let is_filled = |path| {
        first
            .claims
            .iter()
            .any(|claim| claim.pointer(path).is_some())
    };
    let fields = FIELDS
        .iter()
        .filter(|(_, path, is_always)| *is_always || is_filled(path));
    let (headings, paths): (Vec<_>, Vec<_>) = fields.map(|(name, path, _)| (*name, *path)).unzip();
    let mut shown = console.table(&headings);
    for claim in &first.claims {
        let cells = paths.iter().map(|path| claim.pointer(path).map(text));
        shown.add_row(cells.map(Option::unwrap_or_default).collect::<Vec<_>>());
    }
    console.line(shown)?;
    if !first.refused.is_empty() {
        console.line("\nThese lines would be refused:")?;
    }
    for refused in first.refused.iter().take(EXAMPLES) {
        console.line(console.paint(TextTone::Warning, &refused.text()))?;
    }
    let is_plain = counts.missing.is_empty() && counts.texts_among_numbers.is_empty();
    if !is_plain {
        console.line("\nIn the first rows:")?;
        for line in cell_summary::lines(&counts) {
            console.line(line)?;
        }
    }
    let hint = "\nNothing is stored yet. --yes imports it as shown; --subject, --source, --column \
        and others in --help correct it.";
    Ok(console.line(console.paint(TextTone::Strong, hint))?)
}

/// The first values of a column.
fn examples(table: &Table, name: &str) -> String {
    let cells = table.first.iter().flat_map(|row| &row.cells);
    let values = cells.filter(|(column, value)| &**column == name && !value.is_null());
    let values = values.map(|(_, value)| text(value));
    let examples: Vec<_> = values
        .filter(|text| !text.is_empty())
        .take(EXAMPLES)
        .collect();
    examples.join(", ")
}

/// Formats a value, truncated to fit a table cell.
fn text(value: &Value) -> String {
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned);
    harmless(&text).chars().take(VALUE_CHARS_MAX).collect()
}
