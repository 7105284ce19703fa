//! The response of `GET /v1/statements`.

use super::{CellValue, TableMeta};
use model::RecordId;
use model::editions::{ContentDigest, DatedDigest, StoredCell};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One page of the authors' latest statements.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StatementList {
    /// The authors' latest statements on this page.
    pub result: StatementsResult,
    /// The time of the read, and the cursor for the next page.
    pub meta: TableMeta,
}

impl StatementList {
    /// Maximum number of keys in the parameter `agents`. The request then passes any proxy.
    pub const AGENTS_MAX: usize = 32;
}

/// The statements on consecutive subjects.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct StatementsResult {
    /// The statements, sorted by subject.
    pub statements: Vec<ListedStatement>,
    /// Whether an importer may use this list to confirm unchanged claims with an edition record:
    /// editions are enabled, and no subject is hidden.
    pub takes_editions: bool,
}

/// The cells of a subject in which one author's latest claims have the same dates and sources.
#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ListedStatement {
    /// The subject that the author's claims are about.
    pub subject: String,
    /// The sole author of the claims.
    pub author: String,
    /// The claims' signed timestamp.
    pub timestamp: u64,
    /// The claims' effective date, which an edition may have changed.
    pub date: u64,
    /// The claims' effective source, which an edition may have changed.
    pub source_hash: Option<String>,
    /// Whether the claims, as signed, cite a source other than `source_hash`.
    pub names_other_source: bool,
    /// With `table`: the author's latest edition of that table, which the next one follows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub follows: Option<String>,
    /// Summaries of the author's claims, one per predicate and period.
    pub cells: Vec<ListedCell>,
}

impl ListedStatement {
    /// Yields each cell, together with the form in which an import compares it with a file.
    pub fn stored_cells(&self) -> impl Iterator<Item = (&ListedCell, StoredCell)> {
        let source = self.source_hash.as_deref().and_then(RecordId::from_hex);
        self.cells.iter().map(move |cell| {
            let stored = StoredCell {
                digest: cell.digest.as_deref().and_then(ContentDigest::from_hex),
                timestamp_ms: self.timestamp,
                date_ms: self.date,
                source,
                is_overruled: cell.overruled > 0,
                is_as_signed: self.date == self.timestamp && !self.names_other_source,
            };
            (cell, stored)
        })
    }
}

/// A summary of an author's claims on one predicate, for one named period or for none.
#[derive(Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ListedCell {
    /// The predicate of the summarised claims.
    pub predicate: String,
    /// The name of the period.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub period: String,
    /// How many of the author's claims in this cell count, or would count without its later claims.
    /// Of a long history, only the newest statements are counted.
    pub claims: u64,
    /// How many of the author's latest claims a curator has retracted, quarantined or superseded.
    pub overruled: u64,
    /// A digest of the author's latest claims; null unless they are the author's only claims
    /// for their period, and share one date and source. With `table`: null unless the next edition
    /// can keep them.
    pub digest: Option<String>,
    /// With `table`: true if the next edition keeps the cell only by listing it, and need not say
    /// that it lacks the cell.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outside_table: bool,
    /// With `table`: true if another table of the author was the last to state the cell.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub other_table: bool,
    /// With `table`: the latest timestamp of the author's claims that name no edition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub loose_until: Option<u64>,
    /// With `table`: a short hash of each value that the author states.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub value_keys: Vec<String>,
    /// With `table`: the claims behind `digest`, if they have several dates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub series: Vec<ListedClaim>,
    /// With `table`: the author's claims that a curator has retracted, quarantined or superseded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overruled_claims: Vec<ListedClaim>,
    /// With `values=true`: the claim's text, number or Boolean.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Value)]
    pub value: Option<CellValue>,
    /// With `values=true`: the unit that the claim states, if any.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub unit: String,
    /// With `values=true`: true if the claim is marked as a decision.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub decision: bool,
    /// With `values=true`: the start of the claim's validity, if any, in milliseconds since the
    /// Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_from: Option<i64>,
    /// With `values=true`: the exclusive end of the claim's validity, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub valid_to: Option<i64>,
}

/// The content and the date of one claim.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ListedClaim {
    /// A digest of the claim's content.
    pub digest: String,
    /// The claim's date, in milliseconds since the Unix epoch.
    pub date: u64,
}

impl ListedClaim {
    /// Parses the claim's digest; `None` if it is malformed.
    pub fn parsed(&self) -> Option<DatedDigest> {
        Some(DatedDigest {
            digest: ContentDigest::from_hex(&self.digest)?,
            date_ms: self.date,
        })
    }
}

impl From<&DatedDigest> for ListedClaim {
    fn from(claim: &DatedDigest) -> Self {
        Self {
            digest: claim.digest.to_string(),
            date: claim.date_ms,
        }
    }
}
