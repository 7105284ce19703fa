//! Guesses the meaning of a table's columns.

use crate::mapping::Mapping;
use crate::table::{Row, Table};
use crate::template::{Template, cell, plain};
use serde_json::Value;
use std::collections::BTreeSet;

const SUBJECTS: [&str; 8] = [
    "subject", "entity", "item", "name", "title", "id", "key", "label",
];
const PREDICATES: [&str; 6] = [
    "predicate",
    "property",
    "attribute",
    "field",
    "relation",
    "variable",
];
const VALUES: [&str; 3] = ["value", "object", "observation"];
const SOURCES: [&str; 5] = ["source", "reference", "citation", "origin", "publisher"];
const DATES: [&str; 5] = ["date", "published", "as of", "updated", "timestamp"];

/// A first column without a name.
const UNNAMED: &str = "column 1";

impl Mapping {
    /// What a table seems to mean; `file` is what its file is called, without the ending.
    ///
    /// A person may correct it, before [`Mapping::name_columns`] and [`Mapping::read_conventions`]
    /// complete it.
    pub fn guess(table: &Table, file: &str) -> Self {
        let find = |names: &[&str]| {
            let is = |wanted: &str| {
                table
                    .columns
                    .iter()
                    .find(|column| column.trim().eq_ignore_ascii_case(wanted))
            };
            names
                .iter()
                .find_map(|name| is(name))
                .map(|column| column.to_string())
        };
        let predicate = find(&PREDICATES);
        let value = find(&VALUES);
        let is_long = predicate.is_some() && value.is_some();
        let subject = find(&SUBJECTS)
            .or_else(|| distinct(table))
            .unwrap_or_else(|| UNNAMED.to_owned());
        let has_scheme = |row: &Row| {
            let cell = cell(row, &subject).and_then(Value::as_str);
            cell.is_some_and(|text| text.contains("://"))
        };
        let subject = match table.first.iter().any(has_scheme) {
            true => format!("{{{subject}}}"),
            false => format!("{}://{{{subject}}}", scheme(file)),
        };
        let column = |name: String| format!("{{{name}}}");
        let template = |text: String| {
            Template::parse(&text).unwrap_or_else(|| unreachable!("braces are closed: {text}"))
        };
        let mut mapping = Self {
            subject: template(subject),
            predicate: predicate
                .filter(|_| is_long)
                .map(|name| template(column(name))),
            value: value.filter(|_| is_long),
            source: template(find(&SOURCES).map_or_else(|| file.replace(['{', '}'], ""), column)),
            date: find(&DATES).map(|name| template(column(name))),
            confidence: None,
            decimal_comma: None,
            date_order: None,
            columns: std::collections::BTreeMap::new(),
        };
        if counts_rows(table) {
            mapping.columns.entry(UNNAMED.to_owned()).or_default().skip = true;
        }
        mapping
    }
}

/// Whether the first column has no name and only numbers the rows, as data frames write it.
fn counts_rows(table: &Table) -> bool {
    let numbers = || table.first.iter().map(|row| cell(row, UNNAMED).map(plain));
    [0, 1].into_iter().any(|first: u32| {
        numbers()
            .zip(first..)
            .all(|(cell, number)| cell == Some(number.to_string()))
    })
}

/// The first column with a text of its own in each row.
fn distinct(table: &Table) -> Option<String> {
    let is_distinct = |column: &&std::sync::Arc<str>| {
        let texts = table
            .sample()
            .map(|row| cell(row, column).and_then(Value::as_str));
        let texts: Option<Vec<_>> = texts.collect();
        texts.is_some_and(|texts| texts.iter().collect::<BTreeSet<_>>().len() == texts.len())
    };
    let found = table
        .columns
        .iter()
        .skip(usize::from(counts_rows(table)))
        .find(is_distinct)
        .or(table.columns.first());
    found.map(|column| column.to_string())
}

/// What subjects begin with that have no scheme: the name of the file.
fn scheme(file: &str) -> String {
    let letters = file.chars().map(|letter| match letter {
        letter if letter.is_ascii_alphanumeric() => letter.to_ascii_lowercase(),
        _ => '-',
    });
    let scheme: String = letters.collect();
    match scheme.trim_matches('-') {
        "" => "table".to_owned(),
        scheme => scheme.to_owned(),
    }
}
