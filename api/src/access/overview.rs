//! General information for a client: its own rights, and the database's current time and lenses.

use super::guard::{GuardedDatabase, NOBODY};
use crate::database::{AnswerPage, QueryPlan};
use crate::problem::RequestFault;
use api_types::access::{KeyScope, SubjectScope};
use api_types::answer::AgentLimit;
use model::lens::Rule;
use model::record::{Predicate, Subject};
use model::{AgentId, Question};
use serde::Serialize;

use utoipa::ToSchema;

/// The rights of the requesting client. In a list of prefixes, `*` stands for all subjects.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct OwnRights {
    /// Whether the cluster has no keys.
    open: bool,
    /// The name of the key; null without one.
    key: Option<String>,
    /// The subject prefixes that the client may read.
    read: Vec<String>,
    /// The subject prefixes on which the client may write.
    write: Vec<String>,
    /// The client's other scopes, among `feed`, `export`, `audit`, `metrics`, `operate` and `root`.
    rights: Vec<String>,
    /// The prefixes of which `agent` is a curator, among those that the key may read or write.
    curates: Vec<String>,
    /// The limit on the claims of `agent`. Absent if there is none, or if the key may not write.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    limit: Option<AgentLimit>,
}

impl GuardedDatabase<'_> {
    /// Returns the rights of the request, the prefixes that `agent` curates, and its limit.
    pub(crate) async fn rights(self, agent: Option<AgentId>) -> OwnRights {
        let limit = match agent.filter(|_| !self.writes().is_empty()) {
            Some(agent) => self.limit_of(agent).await,
            None => None,
        };
        let nothing = SubjectScope::of([]);
        let reads = self.reads().unwrap_or(&nothing);
        let curators = self.curators();
        let reach = curators.of(agent.as_slice()).next();
        let reach = reach.as_ref().unwrap_or(&nothing);
        let curated = [reads, self.writes()].into_iter().flat_map(|own| {
            let within = |outer: &SubjectScope, inner: &SubjectScope| match inner.prefixes() {
                Some(all) => (all.iter())
                    .filter(|one| outer.includes(&SubjectScope::of([*one])))
                    .map(ToString::to_string)
                    .collect(),
                None if outer == inner => printed(inner),
                None => Vec::new(),
            };
            [within(own, reach), within(reach, own)].concat()
        });
        let mut curates: Vec<_> = curated.collect();
        curates.sort();
        curates.dedup();
        let rights = [
            KeyScope::Feed,
            KeyScope::Export,
            KeyScope::Audit,
            KeyScope::Metrics,
            KeyScope::Operate,
            KeyScope::Root,
        ];
        let rights = rights.iter().filter(|right| self.access.has(right));
        OwnRights {
            open: self.database.key_ring().is_open(),
            key: self.key_name(),
            read: printed(reads),
            write: printed(self.writes()),
            rights: rights.map(ToString::to_string).collect(),
            curates,
            limit,
        }
    }

    /// Whether the request has no key.
    pub(crate) fn is_anonymous(self) -> bool {
        self.access.is_anybody()
    }

    /// Runs an empty query, to learn the current `as_of` time and lens settings.
    pub(crate) async fn present(self) -> Result<AnswerPage, RequestFault> {
        let question = Question {
            subject: Subject::new(NOBODY).or(Err(RequestFault::Internal))?,
            predicate: Predicate::new(NOBODY).or(Err(RequestFault::Internal))?,
        };
        let plan = QueryPlan::about(question, Rule::None.into()).unrelayed();
        Box::pin(self.query(plan)).await
    }
}

fn printed(scope: &SubjectScope) -> Vec<String> {
    match scope.prefixes() {
        Some(prefixes) => prefixes.iter().map(ToString::to_string).collect(),
        None => vec!["*".to_owned()],
    }
}
