//! JSON: one document with records somewhere in it, or a record a line.

use crate::table::{Row, Table, TableError};
use crate::{whole, wikidata};
use serde_json::{Map, Value, json};
use std::io::{BufRead as _, BufReader, Read};
use std::sync::Arc;

/// How deep records may lie in a document.
const DEPTH_MAX: usize = 4;

/// Reads records from a text that begins with `head`.
pub(crate) fn table(head: &[u8], text: impl Read + 'static) -> Result<Table, TableError> {
    let mut lines_of_head = head
        .split(|byte| *byte == b'\n')
        .filter(|line| !line.trim_ascii().is_empty());
    // A document may stand on one line, too.
    let is_record = |line: &[u8]| {
        line.trim_ascii().starts_with(b"{") && serde_json::from_slice::<Value>(line).is_ok()
    };
    let is_by_line = lines_of_head.next().is_some_and(is_record) && lines_of_head.next().is_some();
    if is_by_line {
        return lines(text);
    }
    let malformed = |error: serde_json::Error| TableError::Malformed(error.to_string());
    let document: Value = serde_json::from_slice(&whole(text)?).map_err(malformed)?;
    if let Some(entities) = entities(&document) {
        let claims = entities.into_iter().flatten();
        let rows = (1..)
            .zip(claims)
            .map(|(place, claim)| Ok(Row::of_claim(place, claim)));
        return Table::of(Box::new(rows));
    }
    let records = records(document, DEPTH_MAX);
    Table::of(Box::new(
        (1..)
            .zip(records)
            .map(|(place, record)| Ok(row(place, record))),
    ))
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
    let lines = (1..).zip(BufReader::new(text).lines());
    let rows = lines.filter_map(|(place, line)| {
        let line = match line {
            Ok(line) if line.trim().is_empty() => return None,
            Ok(line) => line,
            Err(error) => return Some(vec![Err(error.into())]),
        };
        let record = serde_json::from_str(&line);
        let malformed = |error| TableError::Malformed(format!("line {place}: {error}"));
        Some(match record {
            Ok(record) => remembered(&record)
                .unwrap_or_else(|| vec![record])
                .into_iter()
                .map(|record| Ok(row(place, record)))
                .collect(),
            Err(error) => vec![Err(malformed(error))],
        })
    });
    Table::of(Box::new(rows.flatten()))
}

/// The longest list of objects in a document; without one the document itself.
fn records(document: Value, depth: usize) -> Vec<Value> {
    match document {
        Value::Array(all) => all,
        Value::Object(fields) if depth > 0 => {
            let inner = fields
                .values()
                .filter(|value| has_records(value, depth - 1));
            let longest = inner
                .max_by_key(|value| value.as_array().map_or(1, Vec::len))
                .cloned();
            match longest {
                Some(inner) => records(inner, depth - 1),
                None => vec![Value::Object(fields)],
            }
        }
        other @ (Value::Null
        | Value::Bool(_)
        | Value::Number(_)
        | Value::String(_)
        | Value::Object(_)) => vec![other],
    }
}

fn has_records(value: &Value, depth: usize) -> bool {
    match value {
        Value::Array(all) => all.iter().any(Value::is_object),
        Value::Object(fields) => {
            depth > 0 && fields.values().any(|value| has_records(value, depth - 1))
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
    }
}

/// What the reference server for the memory of agents keeps on a line: an entity with observations,
/// or a relation.
fn remembered(line: &Value) -> Option<Vec<Value>> {
    let text = |name: &str| line.get(name)?.as_str();
    let said = |subject: &str, predicate: &str, value: &Value| json!({"subject": subject, "predicate": predicate, "value": value});
    match text("type")? {
        "entity" => {
            let (name, observations) = (text("name")?, line.get("observations")?.as_array()?);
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

pub(crate) fn row(place: u64, record: Value) -> Row {
    let mut cells = Vec::new();
    let is_claim = OF_CLAIMS.iter().all(|name| record.get(name).is_some())
        && record.get("object").is_some_and(Value::is_object);
    let claim = is_claim.then(|| record.clone());
    if let Value::Object(fields) = record {
        flatten("", fields, &mut cells);
    } else {
        cells.push((Arc::from("value"), record));
    }
    Row {
        place,
        cells,
        surplus: None,
        claim,
    }
}

/// The fields of an object, those of objects in it by their path.
fn flatten(path: &str, fields: Map<String, Value>, cells: &mut Vec<(Arc<str>, Value)>) {
    for (name, value) in fields {
        let name = format!("{path}{name}");
        if let Value::Object(inner) = value {
            flatten(&format!("{name}."), inner, cells);
        } else {
            cells.push((name.into(), value));
        }
    }
}
