//! The curators' definitions of predicates.

use super::Word;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The predicates that curators defined.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Predicates {
    /// In the order of their names.
    pub predicates: Vec<PredicateShape>,
}

/// A curator's definition of a predicate.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Predicate)]
pub struct PredicateShape {
    /// The name of the predicate.
    pub predicate: String,
    /// `one`: an author's new value replaces its earlier one. `many`: each value stands until it is
    /// retracted.
    #[schema(value_type = String, examples("many"))]
    pub cardinality: Word,
    /// What it means.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// The type of its values: `Text`, `Number`, `Boolean` or `Reference`.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("Number"))]
    pub object_type: Option<Word>,
    /// The unit of its values.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schema(examples("mg"))]
    pub unit: String,
    /// The lens of queries that name none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("recency"))]
    pub lens: Option<Word>,
    /// `exact`, if different spellings count as different values.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("exact"))]
    pub compare: Option<Word>,
    /// How much numbers may differ and still agree.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("0.5%"))]
    pub tolerance: Option<String>,
    /// `median`, if `evidence` answers with the weighted median.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("median"))]
    pub aggregate: Option<Word>,
    /// The record that says so.
    pub id: String,
    /// Who signed it.
    pub authors: Vec<String>,
}
