//! The request for the history of a merge, and its answer.

use model::editions::ContentDigest;
use model::record::{MergeRun, Subject};
use model::{AgentId, RecordId};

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
    /// One page of the ids of the aliases in force that the merge made, sorted.
    pub aliases: Vec<RecordId>,
}

impl Default for StoredMerge {
    fn default() -> Self {
        Self {
            sources: Vec::new(),
            editions: ContentDigest::of_set(&mut []),
            last_run: None,
            aliases: Vec::new(),
        }
    }
}
