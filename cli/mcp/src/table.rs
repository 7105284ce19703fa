//! The tool `table`: rows of the resolved table, a line each, or their count.

use super::arguments::ToolArguments;
use super::authors::quoted;
use super::call::{RequestTerms, ToolCall};
use super::notes::{INCOMPLETE, more, with_notes};
use super::size::{MENTION_BYTES_MAX, cut, page};
use super::values::{name, period};
use api_types::answer::{CellValue, ResolvedCell, ResolvedRow, RowCountAnswer, TableMeta};
use serde_json::json;
use terminal::escaping::printable;
use terminal::failure::CommandFailure;
use terminal::text::{counted, grouped};

const ROWS_DEFAULT: usize = 20;
/// Maximum number of pages to fetch in one tool call. Each takes up to a second.
const PAGES_MAX: usize = 10;

pub(super) fn table(call: &ToolCall<'_>, given: &ToolArguments) -> Result<String, CommandFailure> {
    let mut terms = given.parameters();
    let named = |name| Some((name, given.text(name)?));
    terms.extend(["columns", "where"].into_iter().filter_map(named));
    let limit = given.limit(ROWS_DEFAULT)?;
    let group = given.text("count_by");
    if given.is_set("count")? || group.is_some() {
        terms.extend(group.map(|column| ("group", column)));
        terms.push(("limit", limit.to_string()));
        return count(call, &terms);
    }
    terms.extend(named("order"));
    terms.push(("marks", "true".to_owned()));
    terms.push(("sources", given.is_set("sources")?.to_string()));
    let mut lines = Vec::new();
    let mut meta = TableMeta::default();
    for answer in call.client.table(&terms, Some(limit)).take(PAGES_MAX) {
        let answer = answer?;
        lines.extend(answer.result.rows.iter().map(|row| line(call, row)));
        meta.append(answer.meta);
    }
    // With a cursor, the absent predicates may have had values on earlier pages.
    meta.absent.retain(|_| given.text("cursor").is_none());
    let none = if meta.cursor.is_some() {
        "Nothing so far."
    } else {
        "No row was found."
    };
    lines.extend(lines.is_empty().then(|| none.to_owned()));
    Ok(noted(lines, &meta))
}

fn count(call: &ToolCall<'_>, terms: &RequestTerms) -> Result<String, CommandFailure> {
    let RowCountAnswer { result, meta } = call.client.count_rows(terms)?;
    let mut lines = vec![counted(result.rows, "row")];
    lines.extend(result.groups.iter().map(|group| {
        let shown = group.value.as_ref().map(|it| value(it, &group.unit));
        let shown = shown.as_deref().unwrap_or("no value");
        format!("{shown}: {}", grouped(group.rows))
    }));
    let left_out = result.groups_left_out as u64;
    let dated = result.dated.unwrap_or(0);
    lines.extend((left_out > 0).then(|| format!("and {}", counted(left_out, "other value"))));
    lines.extend((dated > 0).then(|| {
        format!(
            "This includes {} with a period, which may be over. valid_at \"now\" counts what holds \
             today.",
            counted(dated, "row")
        )
    }));
    Ok(noted(lines, &meta))
}

fn noted(lines: Vec<String>, meta: &TableMeta) -> String {
    let notes = [
        more(meta.cursor.as_deref()),
        meta.may_be_incomplete.then(|| INCOMPLETE.to_owned()),
    ];
    with_notes(
        page(lines),
        notes.into_iter().flatten().chain(meta.warnings()),
    )
}

fn line(call: &ToolCall<'_>, row: &ResolvedRow) -> String {
    let cells = row
        .cells
        .iter()
        .map(|(predicate, it)| format!("{} = {}", name(predicate), cell(call, it)));
    format!(
        "{}{}: {}",
        name(&row.subject),
        period(row.period.as_ref()),
        Vec::from_iter(cells).join("; ")
    )
}

fn cell(call: &ToolCall<'_>, cell: &ResolvedCell) -> String {
    let unit = if cell.units.is_empty() {
        cell.unit.clone()
    } else {
        cell.units.join(", ")
    };
    let marks = [
        (cell.contested, "contested"),
        (cell.tie, "a tie"),
        (cell.sources_changed, "decided before the sources changed"),
    ];
    let marks = marks.into_iter().filter(|(applies, _)| *applies);
    let mut remarks = Vec::from_iter(marks.map(|(_, mark)| mark.to_owned()));
    remarks.extend(
        cell.sources
            .iter()
            .map(|name| format!("from {}", quoted(call.names.get(name).unwrap_or(name)))),
    );
    remarks.extend(
        cell.sources_left_out
            .map(|count| format!("and {count} more")),
    );
    match remarks.is_empty() {
        true => value(&cell.value, &unit),
        false => format!("{} ({})", value(&cell.value, &unit), remarks.join(", ")),
    }
}

fn value(value: &CellValue, unit: &str) -> String {
    let text = cut(
        printable(&json!(value).to_string(), false).into_owned(),
        MENTION_BYTES_MAX,
    );
    if unit.is_empty() {
        text
    } else {
        format!("{text} {}", quoted(unit))
    }
}
