//! The curators' definitions of predicates.

use super::Word;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The predicates that curators defined.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Predicates {
    /// The definitions, sorted by predicate name.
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
    /// A description of the predicate's meaning.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub description: String,
    /// The type of the predicate's values: `Text`, `Number`, `Boolean` or `Reference`.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, examples("Number"))]
    pub object_type: Option<Word>,
    /// The unit of the predicate's values.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schema(examples("mg"))]
    pub unit: String,
    /// The lens to use when a query specifies none.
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
    /// The id of the definition's record.
    pub id: String,
    /// The agents who signed the definition.
    pub authors: Vec<String>,
}
