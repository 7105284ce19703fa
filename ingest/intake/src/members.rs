//! An object whose members are records, as in `{"BE": {…}, "NO": {…}}`.

use crate::document::{PATH_BYTES_MAX, WHOLE};
use crate::table::{TableLayout, is_same_name, some_of};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Candidate names for the column that holds each record's key. The first one that no record uses
/// is chosen.
const KEYS: [&str; 3] = ["key", "member", "member key"];
/// A JSON object with at least this many members is read as a table if most of them share one
/// field. Members of smaller objects must be more alike.
const MANY: usize = 20;
/// Minimum members for a JSON object to be read as the table in preference to a list. Two similar
/// members are usually just parts of one response.
const MEMBERS_BESIDE_LIST_MIN: usize = 3;

type Fields = Map<String, Value>;

/// The location in a document of an object whose members are records.
pub(crate) struct MemberTable {
    /// The keys that lead from the root to the object.
    path: Vec<String>,
    records: usize,
    key: &'static str,
}

impl MemberTable {
    /// Finds the object at the path `layout.sheet`, or else the largest one that has the columns in
    /// `layout.named`.
    pub(crate) fn find(document: &Fields, layout: &TableLayout) -> Option<Self> {
        Self::find_at(&mut Vec::new(), document, layout)
    }

    fn find_at<'d>(
        path: &mut Vec<&'d str>,
        fields: &'d Fields,
        layout: &TableLayout,
    ) -> Option<Self> {
        let records = || fields.values().filter_map(Value::as_object);
        let is_free = |key: &&str| records().all(|record| !record.contains_key(*key));
        let key = KEYS.into_iter().find(is_free);
        let has = |name: &String| {
            key.is_some_and(|key| is_same_name(key, name))
                || records().any(|record| has_column(record, name))
        };
        let is_meant = match &layout.sheet {
            Some(wanted) => !path.is_empty() && path.join(".") == *wanted,
            None => {
                let is_mapped_as_one = layout.is_mapped && layout.named.is_empty();
                let is_table = path.is_empty() && are_all_alike(fields)
                    || !is_mapped_as_one && are_mostly_alike(fields);
                is_table && layout.named.iter().all(has)
            }
        };
        if let Some(key) = key.filter(|_| is_meant && records().next().is_some()) {
            return Some(Self {
                path: path.iter().map(|name| (*name).to_owned()).collect(),
                records: records().count(),
                key,
            });
        }
        if path.iter().map(|name| name.len() + 1).sum::<usize>() > PATH_BYTES_MAX {
            return None;
        }
        let inner = fields.iter().filter_map(|(name, value)| {
            let inner = value.as_object()?;
            path.push(name);
            let found = Self::find_at(path, inner, layout);
            path.pop();
            found
        });
        inner.max_by_key(|found| found.records)
    }

    /// Whether to read this object as the table, rather than the document's longest list.
    pub(crate) fn outweighs(&self, list_length: Option<usize>) -> bool {
        list_length.is_none_or(|length| self.records > length.max(MEMBERS_BESIDE_LIST_MIN - 1))
    }

    /// Extracts the records, with a note for the user on how the document was read.
    pub(crate) fn records(self, document: Fields) -> (Vec<Value>, Option<String>) {
        let mut left_out = Vec::new();
        let mut fields = document;
        let mut prefix = String::new();
        for name in &self.path {
            let inner = fields.remove(name);
            left_out.extend(fields.keys().map(|other| format!("{prefix}{other}")));
            let Some(Value::Object(inner)) = inner else {
                unreachable!("it was found in this document")
            };
            fields = inner;
            prefix = format!("{prefix}{name}.");
        }
        let mut records = Vec::new();
        for (name, member) in fields {
            if let Value::Object(mut record) = member {
                record.insert(self.key.to_owned(), name.into());
                records.push(record.into());
            } else {
                left_out.push(format!("{prefix}{name}"));
            }
        }
        let place = match self.path.is_empty() {
            true => String::new(),
            false => format!(" of `{}`", self.path.join(".")),
        };
        let left_out = match left_out.iter().map(String::as_str).collect::<Vec<_>>() {
            names if names.is_empty() => String::new(),
            names => format!("; skipped: {}", some_of(&names)),
        };
        let note = format!(
            "each member{place} is a record, with its name as `{}`{left_out}; --records names a \
             list, or `{WHOLE}` for the document as one record",
            self.key
        );
        (records, Some(note))
    }
}

/// Whether all members of a JSON object share two fields with its first member.
fn are_all_alike(fields: &Fields) -> bool {
    let first = fields.values().next().and_then(Value::as_object);
    let is_like_first = |member: &Value| {
        let pair = member.as_object().zip(first);
        pair.is_some_and(|(record, first)| {
            let shared = record.keys().filter(|name| first.contains_key(*name));
            shared.count() >= 2
        })
    };
    fields.len() >= 2 && fields.values().all(is_like_first)
}

/// Whether a JSON object has many members, and 80 % of them share a field.
fn are_mostly_alike(fields: &Fields) -> bool {
    if fields.len() < MANY {
        return false;
    }
    let mut counts = BTreeMap::<_, usize>::new();
    for name in (fields.values().filter_map(Value::as_object)).flat_map(Map::keys) {
        *counts.entry(name).or_default() += 1;
    }
    counts.values().any(|count| count * 5 >= fields.len() * 4)
}

/// Whether a column is a field of a record, or lies within one.
fn has_column(record: &Fields, column: &str) -> bool {
    let ends = column.match_indices('.').map(|(at, _)| at);
    let mut paths = ends
        .chain([column.len()])
        .filter_map(|end| column.get(..end));
    paths.any(|path| record.keys().any(|name| is_same_name(name, path)))
}
