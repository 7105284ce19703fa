//! Decides which imports a key sees in their history, and which it may undo.
//!
//! Both are the imports whose tables lie within its prefixes. Several teams may sign for one
//! source, so the right to sign a record is not enough.

use super::extract::retracted_by;
use super::guard::GuardedDatabase;
use crate::database::{ImportPlace, ImportsPlan, NextImportPlan, ReadError};
use crate::problem::RequestFault;
use api_types::access::SubjectScope;
use api_types::answer::{ImportList, ImportShare, NextImport};
use model::canonical::{canonical_bytes, id_of};
use model::record::{Import, KeyChange, KeyLink, Subject};
use model::{AgentId, RecordBody};

/// How many imports are read at a time to find a source's tables.
const IMPORTS_A_PAGE: usize = 1_000;

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseReads::imports`] with the key's rights.
    pub(crate) async fn imports(self, mut plan: ImportsPlan) -> Result<ImportList, RequestFault> {
        plan.within = self.reads_or_writes()?;
        Ok(self.database.imports(plan).await?)
    }

    /// Calls [`crate::database::DatabaseReads::next_import`] with the key's rights.
    pub(crate) async fn next_import(
        self,
        mut plan: NextImportPlan,
    ) -> Result<NextImport, RequestFault> {
        plan.within = self.reads_or_writes()?;
        Ok(self.database.next_import(plan).await?)
    }

    /// Whether a record without a subject would withdraw, restore or disown a table that lies
    /// outside the subjects on which the key may write.
    pub(super) async fn touches_other_tables(self, body: &RecordBody) -> Result<bool, ReadError> {
        if let Some(link) = KeyLink::of(body).filter(|it| it.change != KeyChange::Join) {
            let key = link.key.to_string();
            return self.imports_elsewhere(link.key, |it| it.agent == key).await;
        }
        let Some(target) = retracted_by(self.database.as_ref(), body).await? else {
            return Ok(false);
        };
        if target.view::<Import>().is_some() {
            let id = id_of(&canonical_bytes(&target));
            let plan = ImportsPlan {
                id: Some(id),
                within: self.writes().clone(),
                limit: 1,
                ..ImportsPlan::default()
            };
            let listed = self.database.imports(plan).await?.imports;
            let mut shares = listed.iter().flat_map(|it| &it.sources);
            return Ok(!shares.any(|it| it.id == id.to_string()));
        }
        if let RecordBody::Source(source) = &target {
            for author in source.authors.as_slice() {
                if self.imports_elsewhere(*author, |_| true).await? {
                    return Ok(true);
                }
            }
        }
        Ok(target.is_of_an_import() && !self.writes().lists(&target))
    }

    /// Whether the source of `key` has a finished import that `counts`, and whose table reaches
    /// beyond the subjects on which the access key may write.
    async fn imports_elsewhere(
        self,
        key: AgentId,
        counts: impl Fn(&ImportShare) -> bool,
    ) -> Result<bool, ReadError> {
        let is_elsewhere = |share: &ImportShare| {
            let prefixes = share
                .prefixes
                .iter()
                .flat_map(|it| Subject::new(it.as_str()));
            share.is_finished && counts(share) && !self.writes().contains_table(&prefixes.collect())
        };
        let mut plan = ImportsPlan {
            agent: Some(key),
            limit: IMPORTS_A_PAGE,
            ..ImportsPlan::default()
        };
        loop {
            let page = self.database.imports(plan.clone()).await?;
            let is_found = (page.imports.iter().flat_map(|it| &it.sources)).any(&is_elsewhere);
            plan.after = page.cursor.as_deref().and_then(ImportPlace::parse);
            if is_found || plan.after.is_none() {
                return Ok(is_found);
            }
        }
    }

    /// The subjects that the key may read or write. A key that only writes must be able to import.
    fn reads_or_writes(self) -> Result<SubjectScope, RequestFault> {
        let writes = self.writes();
        let reads = match self.reads() {
            Err(_) if !writes.is_empty() => writes,
            reads => reads?,
        };
        let both = reads.prefixes().zip(writes.prefixes());
        Ok(both.map_or(SubjectScope::Every, |(reads, writes)| {
            SubjectScope::of(reads.iter().chain(writes))
        }))
    }
}
