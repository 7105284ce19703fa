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
use crate::database::{ClaimFilter, CountPlan, Database, QuestionSelection, ReadError};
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
        let citations = |agent| Citations {
            database: self.database.as_ref(),
            source,
            agent,
            pages_max: PAGES_MAX,
        };
        let everywhere = QuestionSelection::default();
        let readable = QuestionSelection {
            within: scope.clone(),
            ..QuestionSelection::default()
        };
        let mut is_cited_elsewhere = authors.len() > AUTHORS_MAX;
        for author in authors.iter().take(AUTHORS_MAX) {
            if self.index_has_citation(source, *author).await {
                return Ok(true);
            }
            let by_author = citations(Some(*author));
            if by_author.any(&everywhere, |_| true).await? != Some(false) {
                if by_author.any(&readable, |_| true).await? == Some(true) {
                    return Ok(true);
                }
                is_cited_elsewhere = true;
            }
        }
        if is_cited_elsewhere || grant.write.includes(scope) {
            return Ok(false);
        }
        let is_by_others = |subject: &Subject| !grant.write.contains(subject);
        Ok(citations(None).any(&readable, is_by_others).await? == Some(true))
    }

    fn owns(self, grant: &KeyGrant, agent: &AgentId) -> bool {
        grant.signers.as_ref().is_some_and(|signers| {
            let enrolled_by = (self.database.key_ring()).key_of(agent, self.database.wall_ms());
            signers.named.contains(agent) || enrolled_by == Some(grant.family)
        })
    }

    /// Whether the text index has a readable claim by `author` that cites `source`. The index is
    /// fast however many claims there are, but may lag or be disabled.
    async fn index_has_citation(self, source: RecordId, author: AgentId) -> bool {
        let search = ClaimSearch {
            source: Some(source),
            agent: Some(author),
            ..ClaimSearch::default()
        };
        let counted = self.count_claims(citations_in_index(search, false)).await;
        counted.is_ok_and(|counted| !counted.names.is_empty())
    }
}

/// A count that is empty unless the text index has a claim that matches `search`.
pub(super) fn citations_in_index(search: ClaimSearch, waits: bool) -> CountPlan {
    CountPlan {
        search,
        field: CountedField::Source,
        after: String::new(),
        limit: NonZeroUsize::MIN,
        waits,
    }
}

/// A search for the claims that cite a source.
pub(super) struct Citations<'a> {
    pub(super) database: &'a dyn Database,
    pub(super) source: RecordId,
    /// The author of the claims; `None` for anybody.
    pub(super) agent: Option<AgentId>,
    pub(super) pages_max: usize,
}

impl Citations<'_> {
    /// Whether such a claim is selected, and its subject passes `counts`. `None` if there are too
    /// many claims to tell.
    pub(super) async fn any(
        &self,
        selection: &QuestionSelection,
        counts: impl Fn(&Subject) -> bool,
    ) -> Result<Option<bool>, ReadError> {
        let citing = ClaimFilter {
            source: Some(self.source),
            agent: self.agent,
            ..ClaimFilter::default()
        };
        let mut plan = every_claim(selection, citing);
        plan.limit = QUESTIONS_A_PAGE;
        for _ in 0..self.pages_max {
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
