//! Access control for identities: a key restricted to prefixes sees only the names of the sources
//! that it may read, or that have a table where it writes. Links have no subject, so any reader
//! may look up a key.

use super::guard::GuardedDatabase;
use crate::database::{Database, IdentityPage, IdentityPlan, ImportsPlan, ReadError};
use crate::problem::RequestFault;
use model::AgentId;

/// The number of a source's latest imports among which a finished one is looked for.
const IMPORTS_MAX: usize = 64;

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseReads::identities`] with the key's rights. For a key
    /// restricted to prefixes each source costs a search, so it cannot list all identities.
    pub(crate) async fn identities(self, plan: IdentityPlan) -> Result<IdentityPage, RequestFault> {
        // An importer must learn that a name is taken, even if it may not read.
        let checks_name = plan.name.is_some() && !self.writes().is_empty();
        let may_read = match self.reads() {
            Err(_) if checks_name => false,
            reads => reads.map(|_| true)?,
        };
        if may_read && self.confined_key().is_none() {
            return Ok(self.database.identities(plan).await?);
        }
        if plan.name.is_none() && plan.key.is_none() {
            return Ok(IdentityPage {
                is_cut: true,
                ..IdentityPage::default()
            });
        }
        let key = plan.key;
        let mut page = self.database.identities(plan).await?;
        for importer in std::mem::take(&mut page.erased_importers) {
            if checks_name && Box::pin(self.may_write_table_of(importer)).await? {
                page.erased_importers.push(importer);
            }
        }
        for identity in &mut page.identities {
            if checks_name && Box::pin(self.may_write_table_of(identity.id)).await? {
                continue;
            }
            for source in std::mem::take(&mut identity.sources) {
                let is_known = identity.sources.iter().any(|it| {
                    (&it.title, &it.url, it.source_class)
                        == (&source.title, &source.url, source.source_class)
                });
                let about = (source.id, source.signers.as_slice());
                if may_read && !is_known && Box::pin(self.may_read_source(about, &[])).await? {
                    identity.sources.push(source);
                }
            }
        }
        (page.identities)
            .retain(|it| !it.sources.is_empty() || key.is_some_and(|key| it.has_key(&key)));
        Ok(page)
    }

    /// Whether `source` has imported a table that lies within the subjects that the key writes.
    async fn may_write_table_of(self, source: AgentId) -> Result<bool, RequestFault> {
        let plan = ImportsPlan {
            agent: Some(source),
            within: self.writes().clone(),
            limit: IMPORTS_MAX,
            ..ImportsPlan::default()
        };
        let listed = self.database.imports(plan).await?.imports;
        Ok(listed.iter().any(|import| import.is_finished))
    }

    /// Returns the keys of the identity of `key`, which needs no search for readable sources.
    pub(crate) async fn linked_keys(self, key: AgentId) -> Result<Vec<AgentId>, RequestFault> {
        self.reads()?;
        Ok(keys_of(self.database.as_ref(), key).await?)
    }
}

/// The key, and the others of its identity.
pub(super) async fn keys_of(
    database: &dyn Database,
    key: AgentId,
) -> Result<Vec<AgentId>, ReadError> {
    let page = database.identities(IdentityPlan::of_key(key)).await?;
    let linked = page.identities.into_iter().flat_map(|it| it.keys);
    let others = linked.map(|(linked, _)| linked).filter(|it| *it != key);
    Ok(others.chain([key]).collect())
}
