//! Access control for the history of a merge.

use super::guard::GuardedDatabase;
use crate::database::{MergeQuestion, StoredMerge};
use crate::problem::RequestFault;

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseReads::merge`] if the key may read the merge's whole
    /// prefix. Otherwise it refuses, since an empty answer would make a merge keep stale rows.
    pub(crate) async fn merge(self, question: MergeQuestion) -> Result<StoredMerge, RequestFault> {
        if !self.reads()?.contains(&question.prefix) {
            return Err(self.lacks(&format!("read {}", question.prefix)));
        }
        Ok(self.database.merge(question).await?)
    }
}
