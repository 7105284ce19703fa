//! The names of agents: each agent can claim a name for itself, on the subject `agent://` with its
//! id.
//!
//! Like the titles of sources, names go in an answer's `meta`, so that its `result` is the same on
//! every node. Anybody may take any name: only the key identifies an agent.

use super::looked_up::LookedUp;
use crate::database::{ClaimFilter, Database, DatabaseReads, QueryPlan, ValidAt};
use futures_util::{StreamExt as _, stream};
use model::lens::{LensOutcome, Rule};
use model::record::{Object, Predicate, Subject};
use model::{AgentId, Question};
use serde_json::value::RawValue;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The maximum number of agent names in one response.
const NAMED_MAX: usize = 100;
/// The maximum number of concurrent name lookups.
const IN_FLIGHT_MAX: usize = 8;
/// How many bytes of each answer are scanned for author ids.
const LOOKED_AT_MAX: usize = 1 << 20;
/// The JSON text that precedes author ids. It cannot occur inside a claim's text, where quotation
/// marks are escaped.
const FIELD: &str = "\"authors\":[";
/// The length of a hex id, including its quotation marks.
const QUOTED_ID_CHARS: usize = 66;

/// A cache of agent names.
#[derive(Debug, Default)]
pub(crate) struct KnownAgents(LookedUp<AgentId, String>);

impl KnownAgents {
    /// Returns the self-declared names of the authors in these answers, by agent id.
    pub(crate) async fn of(
        &self,
        database: &dyn Database,
        answers: &[Arc<RawValue>],
    ) -> BTreeMap<String, String> {
        let agents: BTreeSet<_> = answers
            .iter()
            .flat_map(|answer| authors(answer.get()))
            .collect();
        let look_up = |agent: AgentId| async move {
            Some((agent.to_string(), self.one(database, agent).await?))
        };
        let asked = stream::iter(agents.into_iter().take(NAMED_MAX).map(look_up));
        let named = asked.buffered(IN_FLIGHT_MAX).collect::<Vec<_>>().await;
        named.into_iter().flatten().collect()
    }

    /// Returns one agent's self-declared name.
    pub(crate) async fn one(&self, database: &dyn Database, agent: AgentId) -> Option<String> {
        let found = look_up(database, agent);
        let name = self.0.get(agent, database.monotonic(), found).await?;
        Some(name.as_ref().clone())
    }
}

fn authors(answer: &str) -> impl Iterator<Item = AgentId> {
    let length = answer.floor_char_boundary(LOOKED_AT_MAX);
    let answer = answer.get(..length).unwrap_or_default();
    answer.match_indices(FIELD).flat_map(move |(at, _)| {
        let mut next = at + FIELD.len();
        std::iter::from_fn(move || {
            let quoted = answer.get(next..next + QUOTED_ID_CHARS)?;
            next += QUOTED_ID_CHARS + ",".len();
            AgentId::from_hex(quoted.trim_matches('"'))
        })
    })
}

/// Looks up an agent's latest claim of its own name, which must have no co-author.
pub(super) async fn look_up(database: &dyn DatabaseReads, agent: AgentId) -> Option<String> {
    let question = Question {
        subject: Subject::new(format!("{}{agent}", Question::AGENT_SCHEME)).ok()?,
        predicate: Predicate::new(Question::AGENT_NAME).ok()?,
    };
    let plan = QueryPlan {
        filter: ClaimFilter {
            agent: Some(agent),
            ..ClaimFilter::default()
        },
        valid_at: ValidAt::AsOf,
        ..QueryPlan::about(question, Rule::Recency.into())
    };
    let page = database.query(plan).await.ok()?;
    let answer = page.answers.first()?;
    let LensOutcome::Decision(decision) = &answer.resolution.outcome else {
        return None;
    };
    let winner = answer.claims.get(decision.as_ref()?.winner.claim)?;
    match &winner.assertion.object {
        Object::Text(name) if winner.assertion.authors.as_slice() == [agent] => {
            Some(name.as_str().to_owned())
        }
        Object::Text(_) | Object::Number(_) | Object::Boolean(_) | Object::Reference(_) => None,
    }
}

#[test]
fn the_authors_of_an_answer_are_found_and_lookalike_text_is_ignored() {
    let [one, other] = ["0a".repeat(32), "0b".repeat(32)];
    let answer = format!(
        concat!(
            r#"{{"value":"\"authors\":[\"{one}\"]","#,
            r#""authors":["{one}","{other}"],"x":{{"authors":[]}}}}"#,
        ),
        one = one,
        other = other
    );
    let found: Vec<_> = authors(&answer).map(|agent| agent.to_string()).collect();
    assert_eq!(found, [one, other]);
    assert_eq!(authors(r#""authors":["é"#).count(), 0);
}
