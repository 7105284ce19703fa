//! The request for the history of a merge, and its answer.

use model::editions::ContentDigest;
use model::record::{MergeRun, Subject};
use model::{AgentId, RecordId, Stamp, Timestamp};

/// A request for the history of the merge under a prefix.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MergeQuestion {
    /// The prefix of the merge's subjects.
    pub prefix: Subject,
    /// Lists only aliases with a greater id than this.
    pub after: Option<RecordId>,
    /// The maximum number of aliases to list.
    pub limit: usize,
}

/// The state in which earlier runs have left a merge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredMerge {
    /// The keys of each source that has rows in the merge.
    pub sources: Vec<Vec<AgentId>>,
    /// A digest of the latest edition of each source's table.
    pub editions: ContentDigest,
    /// The newest run that left these editions.
    pub last_run: Option<MergeRun>,
    /// The start of the latest run that changed anything.
    pub last_start: Option<LastMergeStart>,
    /// One page of the ids of the aliases in force that the merge made, sorted.
    pub aliases: Vec<RecordId>,
}

/// The record with which the latest run of a merge began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastMergeStart {
    /// The id of the record.
    pub id: RecordId,
    /// Its signed time.
    pub timestamp: Timestamp,
    /// When a node accepted it.
    pub received_at: Stamp,
    /// Whether the run is still going on, or was interrupted.
    pub is_unfinished: bool,
}

impl Default for StoredMerge {
    fn default() -> Self {
        Self {
            sources: Vec::new(),
            editions: ContentDigest::of_set(&mut []),
            last_run: None,
            last_start: None,
            aliases: Vec::new(),
        }
    }
}
