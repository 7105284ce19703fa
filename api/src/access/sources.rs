//! Decides which sources a key restricted to prefixes may read.
//!
//! A source has no subject, and anybody can name any id as the source of a claim. So a readable
//! claim gives access to its source only if the key's holder cannot have fabricated the citation:
//!
//! - an author of the source signed the claim, or
//! - the key may not write on the claim's subject, and the source's authors cite it nowhere.
//!
//! A key may also read the sources of the agents that belong to it.

use super::extract_names::every_claim;
use super::guard::GuardedDatabase;
use super::ring::KeyGrant;
use crate::database::{ClaimFilter, CountPlan, QuestionSelection};
use crate::problem::RequestFault;
use api_types::access::{KeyId, SubjectScope};
use model::record::Subject;
use model::search::{ClaimSearch, CountedField};
use model::{AgentId, RecordId};
use std::num::NonZeroUsize;

/// The maximum number of pages that are scanned for claims citing a source.
const PAGES_MAX: usize = 16;
const QUESTIONS_A_PAGE: NonZeroUsize = NonZeroUsize::new(100).expect("it is not zero");
/// The maximum number of a source's authors whose claims are searched for citations.
const AUTHORS_MAX: usize = 8;

impl GuardedDatabase<'_> {
    /// The key's id if it is restricted to prefixes, so that some sources are hidden from it.
    pub(crate) fn confined_key(self) -> Option<KeyId> {
        let grant = self.access.grant()?;
        (grant.read != SubjectScope::Every).then_some(grant.id)
    }

    /// Whether the key may read a source with these authors. `citing` lists the authors of citing
    /// claims that the request was already shown, which can save a search.
    pub(crate) async fn may_read_source(
        self,
        (source, authors): (RecordId, &[AgentId]),
        citing: &[AgentId],
    ) -> Result<bool, RequestFault> {
        let scope = self.reads()?;
        let Some(grant) = self
            .access
            .grant()
            .filter(|_| *scope != SubjectScope::Every)
        else {
            return Ok(true);
        };
        if (authors.iter()).any(|author| citing.contains(author) || self.owns(grant, author)) {
            return Ok(true);
        }
        let mut is_cited_elsewhere = authors.len() > AUTHORS_MAX;
        for author in authors.iter().take(AUTHORS_MAX) {
            let by = (source, Some(*author));
            if self.index_has_citation(by).await {
                return Ok(true);
            }
            if self.is_cited(by, &SubjectScope::Every, |_| true).await? != Some(false) {
                if self.is_cited(by, scope, |_| true).await? == Some(true) {
                    return Ok(true);
                }
                is_cited_elsewhere = true;
            }
        }
        if is_cited_elsewhere || grant.write.includes(scope) {
            return Ok(false);
        }
        let is_by_others = |subject: &Subject| !grant.write.contains(subject);
        Ok(self.is_cited((source, None), scope, is_by_others).await? == Some(true))
    }

    fn owns(self, grant: &KeyGrant, agent: &AgentId) -> bool {
        grant.signers.as_ref().is_some_and(|signers| {
            let enrolled_by = (self.database.key_ring()).key_of(agent, self.database.wall_ms());
            signers.named.contains(agent) || enrolled_by == Some(grant.family)
        })
    }

    /// Whether the text index has a readable claim by this agent that cites this source. The index
    /// is fast however many claims there are, but may lag or be disabled.
    async fn index_has_citation(self, (source, agent): (RecordId, Option<AgentId>)) -> bool {
        let plan = CountPlan {
            search: ClaimSearch {
                source: Some(source),
                agent,
                ..ClaimSearch::default()
            },
            field: CountedField::Source,
            after: String::new(),
            limit: NonZeroUsize::MIN,
            waits: false,
        };
        let counted = self.count_claims(plan).await;
        counted.is_ok_and(|counted| !counted.names.is_empty())
    }

    /// Whether the agent cites the source in a claim whose subject is in `within` and passes
    /// `counts`. `None` if there are too many claims to tell.
    async fn is_cited(
        self,
        (source, agent): (RecordId, Option<AgentId>),
        within: &SubjectScope,
        counts: impl Fn(&Subject) -> bool,
    ) -> Result<Option<bool>, RequestFault> {
        let selection = QuestionSelection {
            within: within.clone(),
            ..QuestionSelection::default()
        };
        let citing = ClaimFilter {
            source: Some(source),
            agent,
            ..ClaimFilter::default()
        };
        let mut plan = every_claim(&selection, citing);
        plan.limit = QUESTIONS_A_PAGE;
        for _ in 0..PAGES_MAX {
            let page = self.database.query(plan.clone()).await?;
            if (page.answers.iter()).any(|answer| counts(&answer.question.subject)) {
                return Ok(Some(true));
            }
            plan.after = page.next;
            if plan.after.is_none() {
                return Ok(Some(false));
            }
        }
        Ok(None)
    }
}
