//! A claim of a row, which can be read and serialised without building a JSON tree for each cell.

use crate::readings::WrittenCell;
use serde::Serialize;
use serde_json::{Map, Value};

/// One claim of a row. It serialises as a [`MappedClaim`](crate::MappedClaim).
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub struct RowClaim(pub(super) RowClaimForm);

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(super) enum RowClaimForm {
    /// The file has the claim itself, as a graph does.
    ReadyMade(Value),
    Cell(Box<CellClaimFields>),
}

/// The claim of a cell. The fields are in alphabetical order, like those of a JSON tree.
#[derive(Debug, Serialize)]
pub(super) struct CellClaimFields {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) confidence: Option<f64>,
    #[serde(skip_serializing_if = "Map::is_empty")]
    pub(super) meta: Map<String, Value>,
    pub(super) object: CellObject,
    pub(super) predicate: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) published: Option<String>,
    pub(super) source: String,
    pub(super) subject: String,
    #[serde(rename = "v", skip_serializing_if = "Option::is_none")]
    pub(super) body_version: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) valid_from: Option<i64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) valid_to: Option<i64>,
    #[serde(skip)]
    pub(super) written: WrittenCell,
}

#[derive(Debug, Serialize)]
pub(super) struct CellObject {
    #[serde(rename = "type")]
    type_name: &'static str,
    value: Value,
}

impl RowClaim {
    /// The claim's subject; `None` if a ready-made claim lacks it.
    pub fn subject(&self) -> Option<&str> {
        match &self.0 {
            RowClaimForm::ReadyMade(claim) => claim.get("subject")?.as_str(),
            RowClaimForm::Cell(claim) => Some(&claim.subject),
        }
    }

    /// Replaces the claim's subject, if it has one.
    pub fn set_subject(&mut self, subject: &str) {
        match &mut self.0 {
            RowClaimForm::ReadyMade(claim) => {
                if let Some(field) = claim.get_mut("subject") {
                    *field = subject.into();
                }
            }
            RowClaimForm::Cell(claim) => subject.clone_into(&mut claim.subject),
        }
    }

    /// The claim's predicate; `None` if a ready-made claim lacks it.
    pub fn predicate(&self) -> Option<&str> {
        match &self.0 {
            RowClaimForm::ReadyMade(claim) => claim.get("predicate")?.as_str(),
            RowClaimForm::Cell(claim) => Some(&claim.predicate),
        }
    }

    /// The claimed value; `None` if a ready-made claim lacks it.
    pub fn value(&self) -> Option<&Value> {
        match &self.0 {
            RowClaimForm::ReadyMade(claim) => claim.get("object")?.get("value"),
            RowClaimForm::Cell(claim) => Some(&claim.object.value),
        }
    }

    /// How the file has written the value.
    pub fn written(&self) -> WrittenCell {
        match &self.0 {
            RowClaimForm::ReadyMade(_) => WrittenCell::default(),
            RowClaimForm::Cell(claim) => claim.written.clone(),
        }
    }

    /// The start and the end of the claim's period, in milliseconds since the Unix epoch.
    pub fn period(&self) -> [Option<i64>; 2] {
        match &self.0 {
            RowClaimForm::ReadyMade(claim) => {
                ["valid_from", "valid_to"].map(|end| claim.get(end)?.as_i64())
            }
            RowClaimForm::Cell(claim) => [claim.valid_from, claim.valid_to],
        }
    }

    /// An entry of the claim's `meta`.
    pub fn meta(&self, key: &str) -> Option<&Value> {
        match &self.0 {
            RowClaimForm::ReadyMade(claim) => claim.get("meta")?.get(key),
            RowClaimForm::Cell(claim) => claim.meta.get(key),
        }
    }
}

impl CellObject {
    pub(super) fn of(value: Value) -> Self {
        let type_name = match value {
            Value::Bool(_) => "Boolean",
            Value::Number(_) => "Number",
            Value::Null | Value::String(_) | Value::Array(_) | Value::Object(_) => "Text",
        };
        Self { type_name, value }
    }
}
