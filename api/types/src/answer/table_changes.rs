//! The changes of a resolved table.

use super::{ResolvedRow, TableMeta};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::Not;
use utoipa::ToSchema;

/// One batch of changes. Apply them in order, and store the cursor in the same transaction.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct TableChanges {
    /// True if the copy must be emptied first. The whole table follows.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reset: bool,
    /// There may be none.
    pub changes: Vec<ChangedSubject>,
    /// Where to go on, at any node.
    pub cursor: String,
    /// No row of the copy is older than this.
    pub stable_at: String,
    /// True once the copy has all that was written before the request, or before the last reset.
    pub current: bool,
    /// The reasons of the gaps in the rows that were compared, as on a page of the table; also
    /// `may_be_incomplete`.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub gaps: BTreeSet<String>,
    /// The predicates of the request for which the stream has met no value, once it is current and
    /// has read the whole table. They may be misspelt.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub absent: BTreeSet<String>,
    /// Why the stream ends here. Go on from the cursor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub error: Option<String>,
}

/// The rows that replace all those of a subject.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct ChangedSubject {
    /// As in its rows.
    pub subject: String,
    /// None if it has left the table.
    pub rows: Vec<ResolvedRow>,
    /// Those that the copy had. Null if the subject changed just before the stream was resumed:
    /// its rows may then be a repeat.
    pub before: Option<Vec<ResolvedRow>>,
}

impl TableChanges {
    /// Takes in what some rows lack.
    pub fn note(&mut self, meta: TableMeta) {
        self.gaps
            .extend(meta.gaps.into_iter().map(|gap| gap.reason));
        self.gaps.extend(
            meta.may_be_incomplete
                .then(|| "may_be_incomplete".to_owned()),
        );
    }
}
