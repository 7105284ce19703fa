//! Access control for the list of claims that lack a vector.

use super::guard::GuardedDatabase;
use crate::database::{UnembeddedPage, UnembeddedPlan};
use crate::problem::RequestFault;
use model::search::SubjectPart;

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
        let writes = self.writes();
        if plan.is_writable_only
            && let Some(writable) = writes.parts(None)
        {
            let narrowed = |part: &SubjectPart| match part {
                SubjectPart::One(subject) => {
                    Vec::from_iter(writes.contains(subject).then(|| part.clone()))
                }
                SubjectPart::Beginning(prefix) => writes.parts(Some(prefix)).unwrap_or_default(),
            };
            plan.search.subjects = match plan.search.subjects.as_slice() {
                [] => writable,
                readable => readable.iter().flat_map(narrowed).collect(),
            };
            if plan.search.subjects.is_empty() {
                return Ok(UnembeddedPage::default());
            }
        }
        Ok(self.database.unembedded(plan).await?)
    }
}
