//! The changes of a resolved table.

use super::{ResolvedRow, TableMeta};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::Not;
use utoipa::ToSchema;

/// One batch of changes. Apply them in order, and store the cursor in the same transaction.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TableChanges {
    /// True if the client must clear its copy of the table first. The whole table follows.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reset: bool,
    /// The changed subjects; may be empty.
    pub changes: Vec<ChangedSubject>,
    /// The position from which to resume, valid on any node.
    pub cursor: String,
    /// Every row of the client's copy is current at least up to this time. It stops advancing while
    /// a node is down, although changes keep coming.
    pub stable_at: String,
    /// True once the client's copy includes every write from before the request, or before the last
    /// reset. False again while the node knows of changes that it has yet to send.
    pub current: bool,
    /// The reasons for gaps in the compared rows, as in a table page's `gaps`, plus
    /// `may_be_incomplete`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub gaps: BTreeSet<String>,
    /// The requested predicates that have no value, reported once the stream is current and has
    /// read the whole table. They may be misspelt.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub absent: BTreeSet<String>,
    /// The error that ends the stream. Resume from the cursor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub error: Option<String>,
}

/// A subject's new rows, which replace all its previous rows.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangedSubject {
    /// The subject, named as in its rows.
    pub subject: String,
    /// The new rows; empty if the subject has left the table.
    pub rows: Vec<ResolvedRow>,
    /// The subject's previous rows. Null if the subject changed just before the stream was resumed;
    /// `rows` may then have been sent before. If these are not the rows that the client has, the
    /// table's past has changed, and a reset will follow.
    pub before: Option<Vec<ResolvedRow>>,
}

impl TableChanges {
    /// Adds the gaps that a page of rows reports to this batch.
    pub fn note(&mut self, meta: TableMeta) {
        self.gaps
            .extend(meta.gaps.into_iter().map(|gap| gap.reason));
        self.gaps.extend(
            meta.may_be_incomplete
                .then(|| "may_be_incomplete".to_owned()),
        );
    }
}
