//! JSON: one document with records somewhere in it, or a record a line.

use crate::json_fault::json_fault;
use crate::lines::numbered;
use crate::table::{Row, Table, TableError, TableLayout, some_of};
use crate::{whole, wikidata};
use serde_json::{Map, Value, json};
use std::io::{Cursor, Read};
use std::sync::Arc;

/// The path of a document itself.
const WHOLE: &str = ".";

/// Reads records from a text that begins with `head`.
pub(crate) fn table(
    head: &[u8],
    text: impl Read + 'static,
    layout: &TableLayout,
) -> Result<Table, TableError> {
    if is_by_line(head) {
        return lines(text);
    }
    let text = whole(text)?;
    let document: Value = match serde_json::from_slice(&text) {
        Ok(document) => document,
        // Its first line is longer than `head`.
        Err(_) if is_by_line(&text) => return lines(Cursor::new(text)),
        Err(error) => return Err(TableError::Malformed(json_fault(&text, &error))),
    };
    if let Some(entities) = entities(&document) {
        let claims = entities.into_iter().flatten();
        let rows = (1..)
            .zip(claims)
            .map(|(place, claim)| Ok(Row::of_claim(place, claim)));
        return Table::of(Box::new(rows));
    }
    let (records, left_out) = records(document, layout.sheet.as_deref())?;
    let rows = (1..).zip(records);
    let mut table = Table::of(Box::new(rows.map(|(place, record)| Ok(row(place, record)))))?;
    table.left_out.extend(left_out);
    Ok(table)
}

/// Whether a text has a record on its first line, and more lines: a document may stand on one, too.
fn is_by_line(text: &[u8]) -> bool {
    let lines = text.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    let mut lines = lines.filter(|line| !line.is_empty());
    let is_braced = |line: &[u8]| line.starts_with(b"{") && line.ends_with(b"}");
    let is_record = |line: &[u8]| is_braced(line) && serde_json::from_slice::<Value>(line).is_ok();
    match (lines.next(), lines.next()) {
        // A broken first record is refused by itself.
        (Some(first), Some(second)) => is_record(first) || is_braced(first) && is_braced(second),
        _ => false,
    }
}

/// The claims of the entities of Wikidata that a document holds, if it does.
fn entities(document: &Value) -> Option<Vec<Vec<Value>>> {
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

/// Reads a record a line.
fn lines(text: impl Read + 'static) -> Result<Table, TableError> {
    let rows = numbered(text).flat_map(|line| match line {
        Ok((_, line)) if line.trim().is_empty() => Vec::new(),
        Ok((place, line)) => match serde_json::from_str(line.trim_end()) {
            Ok(record) => remembered(&record)
                .unwrap_or_else(|| vec![record])
                .into_iter()
                .map(|record| Ok(row(place, record)))
                .collect(),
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

/// The records in the list at the path `wanted`, or else in the longest one. Without a list the
/// document is the one record. A note says what is left out.
fn records(
    document: Value,
    wanted: Option<&str>,
) -> Result<(Vec<Value>, Option<String>), TableError> {
    let mut fields = match document {
        Value::Array(all) => return Ok((all, None)),
        Value::Object(fields) if wanted != Some(WHOLE) => fields,
        one @ (Value::Null
        | Value::Bool(_)
        | Value::Number(_)
        | Value::String(_)
        | Value::Object(_)) => return Ok((vec![one], None)),
    };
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
            "the records are those in `{path}`, and this is left out: {}; --records names another \
             list, or `{WHOLE}` for the document itself",
            some_of(&others)
        )
    });
    let Value::Array(records) = list.take() else {
        unreachable!("only lists have a length")
    };
    Ok((records, note))
}

/// What is no object in an object or in those below it, each with its path.
fn leaves<'a>(
    path: &str,
    fields: &'a mut Map<String, Value>,
    found: &mut Vec<(String, &'a mut Value)>,
) {
    for (name, value) in fields {
        let name = format!("{path}{name}");
        if let Value::Object(inner) = value {
            leaves(&format!("{name}."), inner, found);
        } else {
            found.push((name, value));
        }
    }
}

/// What the reference server for the memory of agents keeps on a line: an entity with observations,
/// or a relation.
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

/// What every claim has.
const OF_CLAIMS: [&str; 3] = ["subject", "predicate", "object"];

pub(crate) fn row(place: u64, mut record: Value) -> Row {
    let is_claim = OF_CLAIMS.iter().all(|name| record.get(name).is_some())
        && record.get("object").is_some_and(Value::is_object);
    let claim = is_claim.then(|| record.clone());
    let mut found = Vec::new();
    match record.as_object_mut() {
        Some(fields) => leaves("", fields, &mut found),
        None => return Row::of_cells(place, vec![(Arc::from("value"), record)]),
    }
    let cells = found.into_iter();
    let cells = cells.map(|(path, value)| (path.into(), value.take()));
    Row {
        claim,
        ..Row::of_cells(place, cells.collect())
    }
}
