//! Access control for identities: a key restricted to prefixes sees only the names of the sources
//! that it may read. Links have no subject, so any reader may look up a key.

use super::guard::GuardedDatabase;
use crate::database::{IdentityPage, IdentityPlan};
use crate::problem::RequestFault;
use model::AgentId;

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseReads::identities`] with the key's rights. For a key
    /// restricted to prefixes each source costs a search, so it cannot list all identities.
    pub(crate) async fn identities(self, plan: IdentityPlan) -> Result<IdentityPage, RequestFault> {
        self.reads()?;
        if self.confined_key().is_none() {
            return Ok(self.database.identities(plan).await?);
        }
        if plan == IdentityPlan::default() {
            return Ok(IdentityPage {
                is_cut: true,
                ..IdentityPage::default()
            });
        }
        let key = plan.key;
        let mut page = self.database.identities(plan).await?;
        for identity in &mut page.identities {
            for source in std::mem::take(&mut identity.sources) {
                let is_known = identity.sources.iter().any(|it| {
                    (&it.title, &it.url, it.source_class)
                        == (&source.title, &source.url, source.source_class)
                });
                let about = (source.id, source.signers.as_slice());
                if !is_known && Box::pin(self.may_read_source(about, &[])).await? {
                    identity.sources.push(source);
                }
            }
        }
        (page.identities)
            .retain(|it| !it.sources.is_empty() || key.is_some_and(|key| it.has_key(&key)));
        Ok(page)
    }

    /// Returns the keys of the identity of `key`, which needs no search for readable sources.
    pub(crate) async fn linked_keys(self, key: AgentId) -> Result<Vec<AgentId>, RequestFault> {
        self.reads()?;
        let page = self.database.identities(IdentityPlan::of_key(key)).await?;
        let keys = page.identities.into_iter().flat_map(|it| it.keys);
        Ok(keys.map(|(key, _)| key).collect())
    }
}
