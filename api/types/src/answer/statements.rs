//! The answer of `GET /v1/statements`.

use super::{CellValue, TableMeta};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One page of what authors say last.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StatementList {
    /// The statements.
    pub result: StatementsResult,
    /// Their time, and where the next page begins.
    pub meta: TableMeta,
}

/// The statements on consecutive subjects.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StatementsResult {
    /// In the order of their subjects.
    pub statements: Vec<ListedStatement>,
    /// Whether an edition can be made from this list: editions count, and it hides no subject.
    pub takes_editions: bool,
}

/// The cells of a subject in which one author's last claims have the same dates and sources.
#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ListedStatement {
    /// The subject.
    pub subject: String,
    /// Who signed the claims, alone.
    pub author: String,
    /// The timestamp that they sign.
    pub timestamp: u64,
    /// Their date, which an edition may have changed.
    pub date: u64,
    /// The source that they rest on, likewise.
    pub source_hash: Option<String>,
    /// Whether they name another one.
    pub names_other_source: bool,
    /// The cells.
    pub cells: Vec<ListedCell>,
}

/// What an author says on one predicate, for one named period or for none.
#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ListedCell {
    /// The predicate.
    pub predicate: String,
    /// The name of the period.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub period: String,
    /// How many of the author's claims there count, or would without its later ones.
    pub claims: u64,
    /// How many of its last ones a curator has retracted, quarantined or superseded.
    pub overruled: u64,
    /// A digest of what its last ones say; null unless they are all that it says for their time.
    pub digest: Option<String>,
    /// With `values=true`: the claim's text, number or Boolean.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Value)]
    pub value: Option<CellValue>,
    /// With `values=true`: the unit that the claim states, if any.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unit: String,
    /// With `values=true`: true if the claim calls itself a decision.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub decision: bool,
    /// With `values=true`: its first moment, in milliseconds since the Unix epoch, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_from: Option<i64>,
    /// Likewise, the first moment after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_to: Option<i64>,
}
