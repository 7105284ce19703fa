//! Access control for aliases: a key restricted to prefixes lists only the aliases that affect
//! answers it may read.

use super::guard::GuardedDatabase;
use crate::database::{AliasPlan, AliasedNames, CountingAlias, QueryPlan, ValidAt};
use crate::problem::RequestFault;
use api_types::access::SubjectScope;
use model::lens::Rule;
use model::record::Predicate;

impl GuardedDatabase<'_> {
    /// Calls [`crate::database::DatabaseReads::aliases`] with the key's rights. For a key
    /// restricted to prefixes, this costs one query per predicate alias.
    pub(crate) async fn aliases(
        self,
        mut plan: AliasPlan,
    ) -> Result<Vec<CountingAlias>, RequestFault> {
        plan.within = self.reads()?.clone();
        let limit = plan.limit;
        if plan.within == SubjectScope::Every {
            return Ok(self.database.aliases(plan).await?);
        }
        // Fill the page, because the cursor of a short page would reveal the id of a hidden alias.
        let mut shown = Vec::new();
        loop {
            let listed = self.database.aliases(plan.clone()).await?;
            let is_last = listed.len() < limit;
            for alias in listed {
                plan.after = Some(alias.id);
                let is_shown = match &alias.names {
                    AliasedNames::Subjects(..) => true,
                    AliasedNames::Predicates(_, to) => self.reads_claims_with(to).await?,
                };
                shown.extend(is_shown.then_some(alias));
                if shown.len() == limit {
                    break;
                }
            }
            if is_last || shown.len() == limit {
                return Ok(shown);
            }
        }
    }

    /// Whether the key may read a claim with this predicate, under any of its names.
    async fn reads_claims_with(self, predicate: &Predicate) -> Result<bool, RequestFault> {
        let mut plan = QueryPlan::every(Rule::Recency.into()).unrelayed();
        plan.selection.predicate = Some(predicate.clone());
        plan.selection.follow_aliases = true;
        plan.valid_at = ValidAt::Any;
        loop {
            let page = Box::pin(self.query(plan.clone())).await?;
            if !page.answers.is_empty() || page.next.is_none() {
                return Ok(!page.answers.is_empty());
            }
            plan.after = page.next;
        }
    }
}
