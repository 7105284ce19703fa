//! Reads Wikidata entities in JSON, and QuickStatements.
//!
//! An entity is named by its URL, as in Wikidata's RDF, and a Wikidata property by its id.

mod rank;

use crate::lines::numbered;
use crate::table::{Row, Table, TableError};
use crate::template::plain;
use serde_json::{Map, Value, json};
use std::io::Read;

const ENTITY: &str = "http://www.wikidata.org/entity/";
/// The Wikidata property "stated in", by which a reference names its source.
const STATED_IN: &str = "P248";
const REFERENCE_URL: &str = "P854";

/// Whether `text` is the id of a Wikidata item, property or lexeme, like `Q750`.
fn is_id(text: &str) -> bool {
    let digits = text.strip_prefix(['Q', 'P', 'L']).unwrap_or_default();
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

fn address(id: &str) -> String {
    format!("{ENTITY}{id}")
}

/// Whether a text begins with a QuickStatements command.
pub(crate) fn is_quick(head: &[u8]) -> bool {
    let line = head
        .split(|byte| *byte == b'\n')
        .map(<[u8]>::trim_ascii)
        .find(|line| !line.is_empty());
    let line = line.and_then(|line| std::str::from_utf8(line).ok());
    line.is_some_and(|line| statement(line).is_some())
}

/// Reads QuickStatements, one claim per line.
pub(crate) fn quick(text: impl Read + 'static) -> Result<Table, TableError> {
    const EXPECTED: &str = "a QuickStatements line about an existing item: Q750, P36, Q1491";
    let lines = numbered(text);
    let lines = lines.filter(|line| !matches!(line, Ok((_, line)) if line.trim().is_empty()));
    let rows = lines.map(|line| {
        let (place, line) = line?;
        let line = line.trim();
        Ok(match statement(line) {
            Some(claim) => Row::of_claim(place, claim),
            None => Row::broken(place, EXPECTED, format!("{line:.80}")),
        })
    });
    Table::of(Box::new(rows))
}

/// The claim of a line: item, property, value, and then pairs of qualifiers and sources.
fn statement(line: &str) -> Option<Value> {
    let separator = if line.contains('\t') { '\t' } else { '|' };
    let mut parts = line.split(separator).map(str::trim);
    let item = parts.next()?;
    let property = parts.next()?;
    let said = parts.next()?;
    if !is_id(item) {
        return None;
    }
    let (predicate, language) = property_of(property)?;
    let (object, unit) = quick_value(said)?;
    let mut meta = Map::new();
    let mut source = None;
    let notes = [("language", language), ("unit", unit)];
    for (name, note) in notes {
        meta.extend(note.map(|note| (name.to_owned(), Value::from(note))));
    }
    let rest: Vec<_> = parts.collect();
    for pair in rest.chunks(2) {
        let [name, value] = pair else { return None };
        let (object, _) = quick_value(value)?;
        let value = object.get("value").cloned().unwrap_or_default();
        match name.strip_prefix('S') {
            Some(number) if [STATED_IN, REFERENCE_URL].contains(&&*format!("P{number}")) => {
                source.get_or_insert(value);
            }
            Some(_) => {}
            None => drop(meta.insert((*name).to_owned(), plain(&value).into())),
        }
    }
    Some(claim(address(item), predicate, object, (source, meta)))
}

/// Parses a QuickStatements property into a predicate and a language. `Len`, `Den` and `Aen` are
/// the English label, description and alias.
fn property_of(text: &str) -> Option<(String, Option<String>)> {
    if text.starts_with('P') && is_id(text) {
        return Some((text.to_owned(), None));
    }
    let is_language = |code: &str| {
        code.len() >= 2
            && code
                .bytes()
                .all(|byte| byte.is_ascii_lowercase() || byte == b'-')
    };
    let words = [("L", "label"), ("D", "description"), ("A", "alias")];
    words.into_iter().find_map(|(letter, word)| {
        let code = text.strip_prefix(letter).filter(|code| is_language(code))?;
        Some((word.to_owned(), Some(code.to_owned())))
    })
}

/// Parses a QuickStatements value, and returns it with its unit.
fn quick_value(text: &str) -> Option<(Value, Option<String>)> {
    let quoted = |text: &str| Some(text.strip_prefix('"')?.strip_suffix('"')?.to_owned());
    if is_id(text) {
        return Some((reference(text), None));
    }
    if let Some(text) = quoted(text) {
        return Some((json!({"type": "Text", "value": text}), None));
    }
    // Monolingual text, like `en:"Bolivia"`.
    if let Some((_, said)) = text.split_once(':').filter(|(code, _)| code.len() < 12)
        && let Some(text) = quoted(said)
    {
        return Some((json!({"type": "Text", "value": text}), None));
    }
    if let Some((time, precision)) = text.rsplit_once('/')
        && time.starts_with(['+', '-'])
        && time.contains('T')
    {
        return Some((
            json!({"type": "Text", "value": day(time, precision.parse().ok()?)}),
            None,
        ));
    }
    if let Some(place) = text.strip_prefix('@') {
        return Some((json!({"type": "Text", "value": place}), None));
    }
    let (number, unit) = match text.split_once('U') {
        Some((number, unit)) => (number, Some(address(&format!("Q{unit}")))),
        None => (text, None),
    };
    let number = number.split('~').next()?.trim_start_matches('+');
    let number = number
        .parse::<f64>()
        .ok()
        .filter(|number| number.is_finite())?;
    Some((json!({"type": "Number", "value": number}), unit))
}

fn reference(id: &str) -> Value {
    json!({"type": "Reference", "value": address(id)})
}

/// Truncates a Wikidata time to its precision: 9 is a year, 10 a month, 11 a day.
fn day(time: &str, precision: u64) -> String {
    let time = time.trim_start_matches('+');
    let day = time.split('T').next().unwrap_or(time);
    // A year may have any number of digits, and a sign.
    let parts = match precision {
        0..=9 => 3,
        10 => 2,
        11 => 1,
        _ => return time.to_owned(),
    };
    day.rsplitn(parts, '-').last().unwrap_or(day).to_owned()
}

fn claim(
    subject: String,
    predicate: String,
    object: Value,
    (source, meta): (Option<Value>, Map<String, Value>),
) -> Value {
    let source = source.unwrap_or_else(|| "Wikidata".into());
    let mut claim =
        json!({"subject": subject, "predicate": predicate, "object": object, "source": source});
    if let Some(fields) = claim.as_object_mut().filter(|_| !meta.is_empty()) {
        fields.insert("meta".to_owned(), meta.into());
    }
    claim
}

/// The claims read from one Wikidata entity.
#[derive(Debug)]
pub(crate) struct EntityClaims {
    pub(crate) claims: Vec<Value>,
    /// How many statements have an unknown value, or none.
    pub(crate) without_value: usize,
}

/// The note on statements without a value, if there are any.
pub(crate) fn note_on_missing_values(count: usize) -> Option<String> {
    (count > 0).then(|| format!("statements left out for an unknown value or no value: {count}"))
}

/// Converts a Wikidata entity to claims; `None` if `record` is not an entity.
pub(crate) fn entity(record: &Value) -> Option<EntityClaims> {
    let id = record.get("id")?.as_str().filter(|id| is_id(id))?;
    // Wikidata writes an empty object as `[]`.
    let is_object = |name: &&str| record.get(name).is_some_and(Value::is_object);
    ["claims", "labels"].into_iter().find(is_object)?;
    let mut without_value = 0;
    let mut said = Vec::new();
    for (field, predicate) in [("labels", "label"), ("descriptions", "description")] {
        let texts = record.get(field).and_then(Value::as_object);
        for (language, text) in texts.into_iter().flatten() {
            let object = json!({"type": "Text", "value": text.get("value")?});
            let meta = Map::from_iter([("language".to_owned(), language.as_str().into())]);
            said.push(claim(
                address(id),
                predicate.to_owned(),
                object,
                (None, meta),
            ));
        }
    }
    let statements = record.get("claims").and_then(Value::as_object);
    for (property, statements) in statements.into_iter().flatten() {
        let statements = statements.as_array().into_iter().flatten();
        let with_claim = |statement| (statement, of_statement(&address(id), property, statement));
        let mut statements: Vec<_> = statements.map(with_claim).collect();
        rank::apply(&mut statements);
        without_value += statements
            .iter()
            .filter(|(_, claim)| claim.is_none())
            .count();
        said.extend(statements.into_iter().filter_map(|(_, claim)| claim));
    }
    Some(EntityClaims {
        claims: said,
        without_value,
    })
}

fn of_statement(subject: &str, property: &str, statement: &Value) -> Option<Value> {
    let (object, unit) = snak(statement.get("mainsnak")?)?;
    let mut meta = Map::new();
    meta.extend(unit.map(|unit| ("unit".to_owned(), Value::from(unit))));
    let qualifiers = statement.get("qualifiers").and_then(Value::as_object);
    for (name, values) in qualifiers.into_iter().flatten() {
        let values = values.as_array().into_iter().flatten().filter_map(snak);
        let values = values.filter_map(|(object, _)| object.get("value").map(plain));
        let values: Vec<_> = values.collect();
        meta.extend((!values.is_empty()).then(|| (name.clone(), values.join("; ").into())));
    }
    let references = statement.get("references").and_then(Value::as_array);
    let source = references.into_iter().flatten().find_map(|reference| {
        let snaks = reference.get("snaks")?;
        let named = [STATED_IN, REFERENCE_URL];
        let (object, _) = named
            .iter()
            .find_map(|name| snak(snaks.get(name)?.get(0)?))?;
        object.get("value").cloned()
    });
    Some(claim(
        subject.to_owned(),
        property.to_owned(),
        object,
        (source, meta),
    ))
}

/// Returns the value and unit of a snak (Wikidata's property-value pair); `None` if it has no known
/// value.
fn snak(snak: &Value) -> Option<(Value, Option<String>)> {
    let value = snak.pointer("/datavalue/value")?;
    let text = |value: &Value| json!({"type": "Text", "value": value});
    match snak.pointer("/datavalue/type")?.as_str()? {
        "wikibase-entityid" => Some((reference(value.get("id")?.as_str()?), None)),
        "quantity" => {
            let amount = value.get("amount")?.as_str()?.trim_start_matches('+');
            let amount: f64 = amount.parse().ok()?;
            let unit = value.get("unit").and_then(Value::as_str);
            let unit = unit.filter(|unit| *unit != "1").map(str::to_owned);
            Some((json!({"type": "Number", "value": amount}), unit))
        }
        "time" => {
            let time = value.get("time")?.as_str()?;
            let precision = value.get("precision")?;
            Some((text(&day(time, precision.as_u64()?).into()), None))
        }
        "monolingualtext" => Some((text(value.get("text")?), None)),
        "globecoordinate" => {
            let place = format!("{}/{}", value.get("latitude")?, value.get("longitude")?);
            Some((text(&place.into()), None))
        }
        _ => Some((text(&plain(value).into()), None)),
    }
}
