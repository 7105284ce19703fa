//! The history that the database holds of one merge.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The state in which earlier runs have left a merge. Pages differ only in `aliases`.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MergeState {
    /// The sources that have rows in the merge, sorted by their first key.
    pub sources: Vec<MergedSource>,
    /// A digest of the latest edition of each source's table, as 32 hex digits.
    pub editions: String,
    /// The newest run that left these editions; null if no run did.
    pub last_run: Option<MergeRunShape>,
    /// The start of the latest run that changed anything; null if there was none.
    pub last_start: Option<MergeStartShape>,
    /// The ids of the aliases in force that the merge made, sorted.
    pub aliases: Vec<String>,
    /// Where the next page of `aliases` begins; null on the last page.
    pub cursor: Option<String>,
}

/// A source that has rows in a merge.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MergedSource {
    /// The source's keys, the first key first.
    pub keys: Vec<String>,
}

/// The record with which a run of a merge began.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = MergeBeginning)]
pub struct MergeStartShape {
    /// The id of the record. The run retracts it when the rows are complete.
    pub id: String,
    /// Its signed time, in Unix milliseconds.
    pub timestamp: u64,
    /// When a node accepted it. The table as of an earlier time has nothing of this run.
    pub received_at: String,
    /// Whether the run is still going on, or was interrupted.
    pub unfinished: bool,
}

/// The result of a finished run of a merge.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = MergeResult)]
pub struct MergeRunShape {
    /// A digest of the plan and of its files' contents; null if a file is a folder or a URL.
    pub fingerprint: Option<String>,
    /// The timestamp of the run's claims, in Unix milliseconds.
    pub claim_time: u64,
    /// A digest of the corrections that were in force after the run.
    pub basis: String,
    /// For each file, the number of its rows that an alias joins to another row.
    pub joined: Vec<u64>,
    /// Number of rows that a shared key joins.
    pub keyed: u64,
    /// Number of pairs of rows that were left for a review.
    pub doubtful: u64,
    /// The likeliest of those pairs, each with the preferred subject last.
    pub pairs: Vec<Vec<String>>,
    /// The predicates with which the merged table begins.
    pub columns: Vec<String>,
}
