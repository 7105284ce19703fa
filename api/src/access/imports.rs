//! Decides which imports a key sees in their history, and which of their records it exports.
//!
//! The history shows a key only the tables that lie within its prefixes. An export also has the
//! wider editions of a source that has claims within them, since these decide which claims count.

use super::guard::GuardedDatabase;
use crate::database::{ClaimFilter, ImportsPlan, NextImportPlan, QueryPlan, RecordError, ValidAt};
use crate::problem::RequestFault;
use api_types::access::SubjectScope;
use api_types::answer::{ImportList, NextImport};
use model::lens::Rule;
use model::record::{Import, KeyLink, Subject, TableEdition};
use model::{AgentId, RecordBody, RecordId};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

/// A retraction of a retraction has an effect, and a retraction of that has none.
const RETRACTIONS_IN_A_CHAIN_MAX: usize = 2;

impl<'a> GuardedDatabase<'a> {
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

    /// Removes the records that an export of `scope` does not have.
    pub(super) async fn retain_exported<Item: Send + Sync>(
        self,
        scope: &'a SubjectScope,
        records: &mut Vec<Item>,
        body_of: fn(&Item) -> &RecordBody,
    ) -> Result<(), RequestFault> {
        if *scope == SubjectScope::Every {
            return Ok(());
        }
        let mut export = ConfinedExport {
            guard: self,
            scope,
            has_claims: BTreeMap::new(),
        };
        for record in std::mem::take(records) {
            let body = body_of(&record);
            if scope.lists(body) || Box::pin(export.needs(body)).await? {
                records.push(record);
            }
        }
        Ok(())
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

/// One page of an export by a key with prefixes.
struct ConfinedExport<'a> {
    guard: GuardedDatabase<'a>,
    scope: &'a SubjectScope,
    /// Whether each source that was looked up has a claim in the scope.
    has_claims: BTreeMap<AgentId, bool>,
}

impl ConfinedExport<'_> {
    /// Whether a record is an import, an edition or a key link that decides claims in the scope,
    /// or retracts one.
    async fn needs(&mut self, body: &RecordBody) -> Result<bool, RequestFault> {
        if let Some(link) = KeyLink::of(body) {
            let is_of_source = self.has_claims_of(link.identity).await?;
            return Ok(is_of_source || self.has_claims_of(link.key).await?);
        }
        let mut judged = None;
        for _ in 0..RETRACTIONS_IN_A_CHAIN_MAX {
            let RecordBody::Retraction(retraction) = judged.as_ref().unwrap_or(body) else {
                break;
            };
            if retraction.subject().is_some() {
                return Ok(false);
            }
            let target = retraction.target;
            judged = match self.guard.database.record(target, None).await {
                Ok(stored) => Some(stored.envelope.into_parts().0),
                Err(RecordError::NotFound | RecordError::Erased) => return Ok(false),
                Err(RecordError::Read(error)) => return Err(error.into()),
            };
        }
        let body = judged.as_ref().unwrap_or(body);
        let prefixes = if let Some(edition) = body.view::<TableEdition>() {
            edition.prefixes
        } else if body.view::<Import>().is_some() {
            let id = model::canonical::id_of(&model::canonical::canonical_bytes(body));
            self.prefixes_of(id).await?
        } else {
            return Ok(body.is_of_an_import() && self.scope.lists(body));
        };
        let is_inside = self.scope.contains_table(&prefixes);
        match body.authors().as_slice() {
            [source] if !is_inside && self.scope.meets_table(&prefixes) => {
                self.has_claims_of(*source).await
            }
            _ => Ok(is_inside),
        }
    }

    /// The prefixes of an import's edition; none, which stands for all subjects, if it has no
    /// edition.
    async fn prefixes_of(&self, import: RecordId) -> Result<BTreeSet<Subject>, RequestFault> {
        let plan = ImportsPlan {
            id: Some(import),
            limit: 1,
            ..ImportsPlan::default()
        };
        let listed = self.guard.database.imports(plan).await?.imports;
        let id = import.to_string();
        let shares = listed.into_iter().flat_map(|it| it.sources);
        let prefixes = shares.filter(|it| it.id == id).flat_map(|it| it.prefixes);
        Ok(prefixes.filter_map(|it| Subject::new(it).ok()).collect())
    }

    async fn has_claims_of(&mut self, source: AgentId) -> Result<bool, RequestFault> {
        if let Some(known) = self.has_claims.get(&source) {
            return Ok(*known);
        }
        let mut after = None;
        loop {
            let plan = QueryPlan {
                filter: ClaimFilter {
                    agent: Some(source),
                    ..ClaimFilter::default()
                },
                valid_at: ValidAt::Any,
                limit: NonZeroUsize::MIN,
                after,
                ..QueryPlan::every(Rule::None.into())
            };
            let page = self.guard.query(plan).await?;
            let is_found = !page.answers.is_empty();
            after = page.next;
            if is_found || after.is_none() {
                self.has_claims.insert(source, is_found);
                return Ok(is_found);
            }
        }
    }
}
