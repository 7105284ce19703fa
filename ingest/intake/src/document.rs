//! Reads JSON: either one document that contains records, or one record per line.

use crate::json_fault::json_fault;
use crate::lines::numbered;
use crate::members::MemberTable;
use crate::rdf::json_ld::{self, CONTEXT};
use crate::table::{Row, Table, TableError, TableLayout, some_of};
use crate::wikidata::{self, EntityClaims};
use crate::{ReadBudget, whole};
use serde::de::IgnoredAny;
use serde_json::{Map, Value, json};
use std::io::{Cursor, Read};

/// The path that selects a document's root.
pub(crate) const WHOLE: &str = ".";
/// An object with a longer path is not split into columns, each of which would repeat the path.
pub(crate) const PATH_BYTES_MAX: usize = 256;
/// The smallest magnitude at which an `f64` may be a rounded integer.
const INEXACT_FROM: u64 = 1 << 53;

/// Reads records from a text that begins with `head`.
pub(crate) fn table(
    head: &[u8],
    text: impl Read + 'static,
    layout: &TableLayout,
) -> Result<Table, TableError> {
    if is_by_line(head) {
        return lines(text, layout.is_mapped);
    }
    let text = whole(text)?;
    let fits = fits_into_memory(&text);
    let error = match fits.map(|()| parse(&text)) {
        Ok(Ok(document)) => {
            drop(text);
            return of_value(document, layout);
        }
        Ok(Err(error)) => TableError::Malformed(json_fault(&text, &error)),
        Err(error) => error,
    };
    // Check again for JSON Lines: the first line may be longer than `head`.
    match is_by_line(&text) {
        true => lines(Cursor::new(text), layout.is_mapped),
        false => Err(error),
    }
}

/// Reads the records of a parsed document.
pub(crate) fn of_value(mut document: Value, layout: &TableLayout) -> Result<Table, TableError> {
    if let Some(entities) = entities(&document) {
        let without_value = entities.iter().map(|entity| entity.without_value).sum();
        let claims = entities.into_iter().flat_map(|entity| entity.claims);
        let rows = (1..)
            .zip(claims)
            .map(|(place, claim)| Ok(Row::of_claim(place, claim)));
        let mut table = Table::of(Box::new(rows))?;
        table
            .left_out
            .extend(wikidata::note_on_missing_values(without_value));
        return Ok(table);
    }
    let mut not_rdf = None;
    if !layout.is_mapped && layout.sheet.is_none() && json_ld::is_json_ld(&document) {
        match json_ld::table(&document, layout)? {
            Ok(table) => return Ok(table),
            Err(why) => not_rdf = Some(format!("this JSON-LD is read as plain JSON: {why}")),
        }
    }
    clear_contexts(&mut document, layout.is_mapped);
    let (records, left_out) = records(document, layout)?;
    let rows = (1..).zip(records);
    let mut table = Table::of(Box::new(rows.map(|(place, record)| Ok(row(place, record)))))?;
    table.left_out.extend(not_rdf.into_iter().chain(left_out));
    Ok(table)
}

/// A whole number, as text if a claim would round it.
pub(crate) fn whole_number(number: i64) -> Value {
    match number.unsigned_abs() < INEXACT_FROM {
        true => number.into(),
        false => number.to_string().into(),
    }
}

/// Parses JSON. A whole number that would be rounded becomes text.
fn parse(text: &[u8]) -> serde_json::Result<Value> {
    let value = serde_json::from_slice(text)?;
    if !has_long_number(&value) {
        return Ok(value);
    }
    drop(value);
    let mut marked = marked_strings(text).peekable();
    let mut exact = Vec::with_capacity(text.len());
    let is_of_number = |(byte, is_in_string): &(u8, bool)| {
        !is_in_string && matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E')
    };
    while marked.peek().is_some() {
        let number = std::iter::from_fn(|| marked.next_if(is_of_number));
        let number: String = number.map(|(byte, _)| char::from(byte)).collect();
        let digits = number.trim_start_matches('-');
        let is_whole = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        let is_long = is_whole && !digits.parse().is_ok_and(|whole: u64| whole < INEXACT_FROM);
        let quote = is_long.then_some(b'"');
        exact.extend(quote.into_iter().chain(number.bytes()).chain(quote));
        exact.extend(marked.next().map(|(byte, _)| byte));
    }
    serde_json::from_slice(&exact)
}

fn has_long_number(value: &Value) -> bool {
    match value {
        Value::Number(number) => number
            .as_f64()
            .is_some_and(|n| n.abs() >= INEXACT_FROM as f64),
        Value::Array(all) => all.iter().any(has_long_number),
        Value::Object(fields) => fields.values().any(has_long_number),
        Value::Null | Value::Bool(_) | Value::String(_) => false,
    }
}

/// Each byte of JSON, and whether it belongs to a string.
fn marked_strings(text: &[u8]) -> impl Iterator<Item = (u8, bool)> {
    let mut is_in_string = false;
    let mut is_escaped = false;
    text.iter().map(move |&byte| {
        is_in_string ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        (byte, is_in_string)
    })
}

fn fits_into_memory(text: &[u8]) -> Result<(), TableError> {
    let bytes = marked_strings(text).map(|marked| match marked {
        (b'{', false) => ReadBudget::OBJECT_BYTES,
        (b'[', false) => ReadBudget::LIST_BYTES,
        (b',', false) => ReadBudget::VALUE_BYTES,
        _ => 1,
    });
    ReadBudget::of_file(text.len()).spend(bytes.sum())
}

/// Removes every `@context`, which is metadata. With `keeps_columns`, only sets its values to null,
/// since a saved mapping may name its columns to skip them.
fn clear_contexts(value: &mut Value, keeps_columns: bool) {
    fn blank(value: &mut Value) {
        match value.as_object_mut() {
            Some(fields) => fields.values_mut().for_each(blank),
            None => *value = Value::Null,
        }
    }
    let clear = |inner| clear_contexts(inner, keeps_columns);
    if let Value::Array(all) = value {
        all.iter_mut().for_each(clear);
    } else if let Value::Object(fields) = value {
        if keeps_columns {
            fields.get_mut(CONTEXT).into_iter().for_each(blank);
        } else {
            fields.remove(CONTEXT);
        }
        fields.values_mut().for_each(clear);
    }
}

/// Whether the text is JSON Lines. That takes a second line, since a document may also be one line.
fn is_by_line(text: &[u8]) -> bool {
    let lines = text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let mut lines = lines.filter(|line| !line.is_empty());
    let is_braced = |line: &[u8]| line.starts_with(b"{") && line.ends_with(b"}");
    let is_record =
        |line: &[u8]| is_braced(line) && serde_json::from_slice::<IgnoredAny>(line).is_ok();
    match (lines.next(), lines.next()) {
        // Allow a malformed first record, so that only that line is refused.
        (Some(first), Some(second)) => is_record(first) || is_braced(first) && is_braced(second),
        _ => false,
    }
}

/// Extracts the claims of a document's Wikidata entities; `None` if it is not such a document.
fn entities(document: &Value) -> Option<Vec<EntityClaims>> {
    let all: Vec<_> = match (
        document.get("entities").and_then(Value::as_object),
        document,
    ) {
        (Some(by_id), _) => by_id.values().collect(),
        (None, Value::Array(all)) => all.iter().collect(),
        (None, one) => vec![one],
    };
    let claims: Option<Vec<_>> = all.into_iter().map(wikidata::entity).collect();
    claims.filter(|claims| !claims.is_empty())
}

/// Reads JSON Lines: one record per line.
fn lines(text: impl Read + 'static, is_mapped: bool) -> Result<Table, TableError> {
    let rows = numbered(text).flat_map(move |line| match line {
        Ok((_, line)) if line.trim().is_empty() => Vec::new(),
        Ok((place, line)) => match parse(line.trim_end().as_bytes()) {
            Ok(record) if !is_mapped && let Some(entity) = wikidata::entity(&record) => {
                let note = wikidata::note_on_missing_values(entity.without_value);
                let note = note.map(|note| Row::of_note(place, format!("line {place}: {note}")));
                let claims = entity.claims.into_iter();
                let rows = claims.map(|claim| Row::of_claim(place, claim));
                rows.chain(note).map(Ok).collect()
            }
            Ok(mut record) => {
                clear_contexts(&mut record, is_mapped);
                let records = remembered(&record).unwrap_or_else(|| vec![record]);
                records
                    .into_iter()
                    .map(|record| Ok(row(place, record)))
                    .collect()
            }
            Err(error) => {
                let found = json_fault(line.as_bytes(), &error).replace("line 1 ", "");
                let found = format!("this line: {found}");
                vec![Ok(Row::broken(place, "a JSON object", found))]
            }
        },
        Err(error) => vec![Err(error)],
    });
    Table::of(Box::new(rows))
}

/// Returns the records in the list at the path `layout.sheet`, or else in the longest list, and a
/// note on what is left out. An object with similar members counts as a list. If there is no list,
/// the document is the only record.
fn records(
    document: Value,
    layout: &TableLayout,
) -> Result<(Vec<Value>, Option<String>), TableError> {
    let wanted = layout.sheet.as_deref();
    let mut fields = match document {
        Value::Array(mut all) => {
            // Some APIs respond with paging metadata followed by the records.
            if let [Value::Object(_), Value::Array(records)] = all.as_mut_slice()
                && records.iter().any(Value::is_object)
            {
                let note = "reading records from the second item; skipping the first";
                return Ok((std::mem::take(records), Some(note.to_owned())));
            }
            return Ok((all, None));
        }
        Value::Object(fields) if wanted != Some(WHOLE) => fields,
        one @ (Value::Null
        | Value::Bool(_)
        | Value::Number(_)
        | Value::String(_)
        | Value::Object(_)) => return Ok((vec![one], None)),
    };
    let keyed = MemberTable::find(&fields, layout);
    let mut members = Vec::new();
    leaves("", &mut fields, &mut members);
    let length = |value: &Value| {
        let list = value
            .as_array()
            .filter(|all| all.iter().any(Value::is_object));
        list.map(Vec::len)
    };
    let lists = members.iter().enumerate();
    let mut lists = lists.filter_map(|(at, (path, value))| Some((length(value)?, at, path)));
    let longest = lists.clone().map(|(length, ..)| length).max();
    if let Some(keyed) = keyed.filter(|keyed| wanted.is_some() || keyed.outweighs(longest)) {
        return Ok(keyed.records(fields));
    }
    let chosen = match wanted {
        None => lists.max(),
        Some(wanted) => {
            let paths = lists.clone().map(|(.., path)| path.clone()).collect();
            let named = lists.find(|(.., path)| *path == wanted);
            Some(named.ok_or(TableError::NoSheet(paths))?)
        }
    };
    let Some((_, at, _)) = chosen else {
        return Ok((vec![fields.into()], None));
    };
    let (path, list) = members.remove(at);
    let others: Vec<_> = members.iter().map(|(path, _)| path.as_str()).collect();
    let note = (wanted.is_none() && !others.is_empty()).then(|| {
        format!(
            "reading records from `{path}`; skipped: {}; --records names another \
             list, or `{WHOLE}` for the document itself",
            some_of(&others)
        )
    });
    let Value::Array(records) = list.take() else {
        unreachable!("only lists have a length")
    };
    Ok((records, note))
}

/// Flattens nested objects into their non-object values, each with its dotted path.
fn leaves<'a>(
    path: &str,
    fields: &'a mut Map<String, Value>,
    found: &mut Vec<(String, &'a mut Value)>,
) {
    for (name, value) in fields {
        let name = format!("{path}{name}");
        if !value.is_object() || name.len() > PATH_BYTES_MAX {
            found.push((name, value));
        } else if let Value::Object(inner) = value {
            leaves(&format!("{name}."), inner, found);
        }
    }
}

/// Converts a line of the MCP reference memory server (an entity with observations, or a relation)
/// to records; `None` for other lines.
fn remembered(line: &Value) -> Option<Vec<Value>> {
    let text = |name: &str| line.get(name)?.as_str();
    let said = |subject: &str, predicate: &str, value: &Value| {
        json!({
            "subject": subject,
            "predicate": predicate,
            "value": value,
        })
    };
    match text("type")? {
        "entity" => {
            let name = text("name")?;
            let observations = line.get("observations")?.as_array()?;
            let kind = text("entityType").map(|kind| said(name, "type", &kind.into()));
            let observed = observations
                .iter()
                .map(|value| said(name, "observation", value));
            Some(kind.into_iter().chain(observed).collect())
        }
        "relation" => {
            let relation = text("relationType")?;
            Some(vec![said(text("from")?, relation, &text("to")?.into())])
        }
        _ => None,
    }
}

/// The fields that identify a JSON record as a claim.
const OF_CLAIMS: [&str; 3] = ["subject", "predicate", "object"];

pub(crate) fn row(place: u64, mut record: Value) -> Row {
    let is_claim = OF_CLAIMS.iter().all(|name| record.get(name).is_some())
        && record.get("object").is_some_and(Value::is_object);
    let claim = is_claim.then(|| record.clone());
    let mut found = Vec::new();
    match &mut record {
        Value::Object(fields) => leaves("", fields, &mut found),
        other @ (Value::Null
        | Value::Bool(_)
        | Value::Number(_)
        | Value::String(_)
        | Value::Array(_)) => found.push(("value".to_owned(), other)),
    }
    let cells = found.into_iter();
    let cells = cells.map(|(path, value)| (path.into(), value.take()));
    Row {
        claim,
        is_typed: true,
        ..Row::of_cells(place, cells.collect())
    }
}
