//! Reads YAML 1.2 with merge keys, by converting it to JSON values.

use crate::document;
use crate::table::{Table, TableError, TableLayout};
use crate::{DEPTH_MAX, HEAD_BYTES, ReadBudget, whole_text};
use saphyr_parser::{Event, Parser, ScalarStyle, StrInput};
use serde_json::{Map, Number, Value};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::Read;

const ENDINGS: [&str; 2] = ["yaml", "yml"];
const MERGE_KEY: &str = "<<";

/// Whether a file's name says that it is YAML.
pub(crate) fn is_named(layout: &TableLayout) -> bool {
    layout.has_ending(&ENDINGS)
}

/// Whether `head` parses as the start of a YAML mapping, or of a list of mappings.
pub(crate) fn is_yaml(head: &[u8]) -> bool {
    let text = String::from_utf8_lossy(head);
    let is_cut = head.len() as u64 >= HEAD_BYTES;
    let last_line = text.lines().count();
    let mut events = Parser::new_from_str(&text);
    let mut depth = 0_usize;
    let mut has_mapping = false;
    loop {
        match events.next() {
            Some(Ok((Event::MappingStart(..), _))) => {
                has_mapping = true;
                depth += 1;
            }
            Some(Ok((Event::SequenceStart(..), _))) => depth += 1,
            Some(Ok((Event::MappingEnd | Event::SequenceEnd, _))) => depth -= 1,
            // Any prose or CSV is one long scalar.
            Some(Ok((Event::Scalar(text, ..), _))) if depth == 0 && !text.is_empty() => {
                return false;
            }
            Some(Ok(_)) => {}
            Some(Err(error)) => {
                return has_mapping && is_cut && error.marker().line() + 100 >= last_line;
            }
            None => return has_mapping,
        }
    }
}

/// Reads the records of a YAML file. If it has several documents, each is a record or a list of
/// records.
pub(crate) fn table(text: impl Read, layout: &TableLayout) -> Result<Table, TableError> {
    let text = whole_text(text)?;
    let mut reader = YamlReader {
        events: Parser::new_from_str(&text),
        anchors: BTreeMap::new(),
        budget: ReadBudget::of_file(text.len()),
        line: 1,
    };
    let mut documents = Vec::new();
    loop {
        let event = reader.next()?;
        if event == Event::StreamEnd {
            break;
        }
        if matches!(event, Event::DocumentStart(_)) {
            let first = reader.next()?;
            documents.push(reader.value(first, 0)?);
        }
    }
    documents.retain(|document| !document.is_null());
    let document = match <[Value; 1]>::try_from(documents) {
        Ok([only]) => only,
        Err(all) => all.into_iter().flat_map(items).collect(),
    };
    if !document.is_object() && !document.is_array() {
        return Err(reader.invalid("it is a single value, and has no records"));
    }
    document::of_value(document, layout)
}

struct YamlReader<'a> {
    events: Parser<'a, StrInput<'a>>,
    anchors: BTreeMap<usize, Value>,
    budget: ReadBudget,
    line: usize,
}

impl<'a> YamlReader<'a> {
    fn next(&mut self) -> Result<Event<'a>, TableError> {
        match self.events.next() {
            Some(Ok((event, span))) => {
                self.line = span.start.line();
                Ok(event)
            }
            Some(Err(error)) => {
                self.line = error.marker().line();
                Err(self.invalid(error.info()))
            }
            None => Err(self.invalid("unexpected end of input")),
        }
    }

    /// Parses the YAML value that starts with the event `first`, and converts it to JSON.
    fn value(&mut self, first: Event<'a>, depth: usize) -> Result<Value, TableError> {
        if depth > DEPTH_MAX {
            return Err(self.too_deep());
        }
        let (value, anchor) = match first {
            Event::Scalar(text, style, anchor, tag) => {
                let is_text = tag.is_some_and(|tag| {
                    let types = ["int", "float", "bool", "null"];
                    !tag.is_yaml_core_schema() || !types.contains(&tag.suffix.as_str())
                });
                let typed = (style == ScalarStyle::Plain && !is_text).then(|| scalar(&text));
                self.budget.spend(ReadBudget::VALUE_BYTES + text.len())?;
                (typed.flatten().unwrap_or_else(|| text.into()), anchor)
            }
            Event::SequenceStart(anchor, _) => (self.sequence(depth)?, anchor),
            Event::MappingStart(anchor, _) => (self.mapping(depth)?, anchor),
            Event::Alias(anchor) => {
                let value = self.anchors.get(&anchor);
                let value = value.ok_or_else(|| self.invalid("a value contains itself"))?;
                let (bytes, height) = measure(value);
                if depth + height > DEPTH_MAX {
                    return Err(self.too_deep());
                }
                self.budget.spend(bytes)?;
                return Ok(value.clone());
            }
            Event::Nothing
            | Event::StreamStart
            | Event::StreamEnd
            | Event::DocumentStart(_)
            | Event::DocumentEnd
            | Event::SequenceEnd
            | Event::MappingEnd => return Err(self.invalid("a value is missing")),
        };
        if anchor > 0 {
            self.budget.spend(measure(&value).0)?;
            self.anchors.insert(anchor, value.clone());
        }
        Ok(value)
    }

    fn sequence(&mut self, depth: usize) -> Result<Value, TableError> {
        self.budget.spend(ReadBudget::LIST_BYTES)?;
        let mut all = Vec::new();
        loop {
            let event = self.next()?;
            if event == Event::SequenceEnd {
                return Ok(all.into());
            }
            all.push(self.value(event, depth + 1)?);
        }
    }

    fn mapping(&mut self, depth: usize) -> Result<Value, TableError> {
        self.budget.spend(ReadBudget::OBJECT_BYTES)?;
        let mut fields = Map::new();
        let mut merged = Vec::new();
        loop {
            let event = self.next()?;
            if event == Event::MappingEnd {
                break;
            }
            // Keep keys as written: 1.10 must not become 1.1.
            let written = if let Event::Scalar(text, ..) = &event {
                Some(text.to_string())
            } else {
                None
            };
            let key = self.value(event, depth + 1)?;
            let key = written.or_else(|| key.as_str().map(str::to_owned));
            let key = key.ok_or_else(|| self.invalid("a key is not text"))?;
            if fields.contains_key(&key) {
                return Err(self.invalid(format!("the key {key:?} occurs twice")));
            }
            let event = self.next()?;
            let value = self.value(event, depth + 1)?;
            if key == MERGE_KEY {
                merged.extend(items(value));
            } else {
                fields.insert(key, value);
            }
        }
        for other in merged {
            let Value::Object(other) = other else {
                return Err(self.invalid("only mappings can be merged with <<"));
            };
            for (key, value) in other {
                fields.entry(key).or_insert(value);
            }
        }
        Ok(fields.into())
    }

    fn too_deep(&self) -> TableError {
        self.invalid(format!("it is nested more than {DEPTH_MAX} levels deep"))
    }

    fn invalid(&self, why: impl Display) -> TableError {
        TableError::Malformed(format!("YAML at line {}: {why}", self.line))
    }
}

/// The items of a list, or else the one value.
fn items(value: Value) -> Vec<Value> {
    if let Value::Array(all) = value {
        all
    } else {
        vec![value]
    }
}

/// Roughly how many bytes a value takes, and how deep it is nested.
fn measure(value: &Value) -> (usize, usize) {
    let add = |(bytes, height): (usize, usize), (more, below): (usize, usize)| {
        (bytes + more, height.max(below + 1))
    };
    match value {
        Value::Array(all) => all
            .iter()
            .map(measure)
            .fold((ReadBudget::LIST_BYTES, 1), add),
        Value::Object(fields) => {
            let keys = fields.keys().map(|key| ReadBudget::VALUE_BYTES + key.len());
            let own = ReadBudget::OBJECT_BYTES + keys.sum::<usize>();
            fields.values().map(measure).fold((own, 1), add)
        }
        Value::String(text) => (ReadBudget::VALUE_BYTES + text.len(), 0),
        Value::Null | Value::Bool(_) | Value::Number(_) => (ReadBudget::VALUE_BYTES, 0),
    }
}

/// Parses an unquoted scalar by the YAML core schema; `None` for text. `007` stays text, since YAML
/// versions read it differently.
fn scalar(text: &str) -> Option<Value> {
    match text {
        "" | "~" | "null" | "Null" | "NULL" => return Some(Value::Null),
        "true" | "True" | "TRUE" => return Some(true.into()),
        "false" | "False" | "FALSE" => return Some(false.into()),
        _ => {}
    }
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let whole = match digits.as_bytes() {
        [b'0', b'0'..=b'9', ..] => return None,
        [b'0', b'x', ..] => i64::from_str_radix(text.strip_prefix("0x")?, 16),
        [b'0', b'o', ..] => i64::from_str_radix(text.strip_prefix("0o")?, 8),
        all if all.iter().all(u8::is_ascii_digit) => text.parse(),
        _ => return Number::from_f64(text.parse().ok()?).map(Value::Number),
    };
    whole.ok().map(document::whole_number)
}
