//! Access control for the list of claims that lack a vector.

use super::guard::GuardedDatabase;
use crate::database::{UnembeddedPage, UnembeddedPlan};
use crate::problem::RequestFault;

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseReads::unembedded`] for the subjects that the key may
    /// read. A client that adds vectors asks only for those that it may also write.
    pub(crate) async fn unembedded(
        self,
        mut plan: UnembeddedPlan,
    ) -> Result<UnembeddedPage, RequestFault> {
        if plan.is_writable_only {
            self.must_write()?;
        }
        if self.narrows_to_nothing(&mut plan.search)? {
            return Ok(UnembeddedPage::default());
        }
        if plan.is_writable_only {
            let Some(writable) = self.writes().narrowed(plan.search.subjects) else {
                return Ok(UnembeddedPage::default());
            };
            plan.search.subjects = writable;
        }
        Ok(self.database.unembedded(plan).await?)
    }
}
