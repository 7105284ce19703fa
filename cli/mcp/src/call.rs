//! One call of a tool: its requests to the node.

use super::AgentMemory;
use super::answers::AgentReply;
use super::authors::AuthorNames;
use answers::source_titles::SourceTitles;
use answers::survey::counting;
use api_types::answer::{Answer, Meta, QueryAnswer};
use host::clock::NodeClock as _;
use model::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use stemedb_client::typed::understood;
use stemedb_client::{ClientError, MeaningSearch, NodeClient, NodeReply};
use terminal::failure::CommandFailure;

/// The number of lock stripes, and so the maximum number of subjects changed concurrently.
const LOCKS: usize = 32;

/// The query parameters of a request to the node, as names and values.
pub(super) type RequestTerms = Vec<(&'static str, String)>;

/// The context of one tool call.
pub(super) struct ToolCall<'a> {
    /// A client that uses this call's access key.
    pub(super) client: NodeClient,
    /// The names of the keys on this machine, by agent id.
    pub(super) names: BTreeMap<String, String>,
    pub(super) memory: &'a AgentMemory,
}

/// Serialises changes to the same subject. Models call tools in parallel, and each change depends
/// on the agent's earlier claims.
#[derive(Default)]
pub(super) struct SubjectLocks([Mutex<()>; LOCKS]);

impl ToolCall<'_> {
    pub(super) fn now(&self) -> Timestamp {
        Timestamp::from_ms(self.memory.clock.wall_ms()).unwrap_or(Timestamp::EPOCH)
    }

    /// Waits until no other call of this server changes the subject.
    pub(super) fn lock(&self, subject: &str) -> Option<MutexGuard<'_, ()>> {
        let [first, ..] = *blake3::hash(subject.as_bytes()).as_bytes();
        let lock = self.memory.locks.0.get(usize::from(first) % LOCKS)?;
        Some(lock.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The authors that the agent's own claims have in `answer`: its key, or the identity to which
    /// that key is linked.
    pub(super) fn own_authors(&self, answer: &Answer) -> [String; 1] {
        let key = [self.memory.key.agent_id().to_string()];
        let excluded = answer.excluded().iter().map(|it| &it.claim);
        let mut claims = counting(answer).into_iter().chain(excluded);
        let linked = claims.find(|claim| claim.signed_by == key);
        let identity = linked.and_then(|claim| claim.authors.first().cloned());
        identity.map_or(key, |identity| [identity])
    }

    /// Returns a formatter for a page's answers.
    pub(super) fn reply<'a>(&'a self, meta: &'a Meta) -> AgentReply<'a> {
        AgentReply(
            AuthorNames {
                local: &self.names,
                published: &meta.agents,
                sources: &meta.sources,
            },
            self.client.zone(),
        )
    }

    /// A page of answers, with aliases followed and all sources named.
    pub(super) fn get(&self, path: &str, terms: RequestTerms) -> Result<Value, CommandFailure> {
        self.page(terms, |terms| self.client.get_with_names(path, terms))
    }

    /// Like [`ToolCall::get`], for a search that also ranks by meaning.
    pub(super) fn search_by_meaning(
        &self,
        meaning: &MeaningSearch,
        mut terms: RequestTerms,
    ) -> Result<Value, CommandFailure> {
        terms.extend(self.memory.threshold.parameter());
        self.page(terms, |terms| self.client.search_by_meaning(meaning, terms))
    }

    fn page(
        &self,
        mut terms: RequestTerms,
        send: impl FnOnce(&RequestTerms) -> Result<NodeReply, ClientError>,
    ) -> Result<Value, CommandFailure> {
        terms.push(("aliases", "follow".to_owned()));
        terms.push(("statements", "true".to_owned()));
        let mut page = send(&terms)?.taken()?;
        SourceTitles::default().complete(&self.client, &mut page)?;
        Ok(page)
    }

    pub(super) fn query(&self, terms: RequestTerms) -> Result<QueryAnswer, CommandFailure> {
        Ok(understood(self.get("/v1/query", terms)?)?)
    }

    /// Lists a page of questions with one claim each, enough to tell whether any claim counts. It
    /// reads the store, not the text index, so it sees every acknowledged write.
    pub(super) fn questions(&self, mut terms: RequestTerms) -> Result<QueryAnswer, CommandFailure> {
        let brief = [
            ("lens", "recency"),
            ("valid_at", "any"),
            ("detail", "brief"),
            ("claims", "1"),
        ];
        terms.extend(brief.map(|(name, value)| (name, value.to_owned())));
        let reply = self.client.get_in_turn("/v1/query", &terms)?;
        Ok(understood(reply.taken()?)?)
    }

    /// Makes a best-effort query to the text index, without waiting for it to catch up. Returns
    /// `None` on any failure.
    pub(super) fn glance<A: DeserializeOwned>(
        &self,
        path: &str,
        mut terms: RequestTerms,
    ) -> Option<A> {
        terms.push(("wait", "false".to_owned()));
        let reply = self.client.get(path, &terms).ok()?;
        understood(reply.taken().ok()?).ok()
    }
}

/// Builds the parameters of a query on a subject, or on one of its predicates.
pub(super) fn about(subject: &str, property: Option<&str>) -> RequestTerms {
    let mut terms = vec![("subject", subject.to_owned())];
    terms.extend(property.map(|property| ("predicate", property.to_owned())));
    terms
}

/// Returns a copy of `terms` with `name` set to `value`, or removed if `value` is `None`.
pub(super) fn with(
    terms: &RequestTerms,
    name: &'static str,
    value: Option<String>,
) -> RequestTerms {
    let others = terms.iter().filter(|(other, _)| *other != name).cloned();
    others.chain(value.map(|value| (name, value))).collect()
}

/// Whether a claim counts in an answer of [`ToolCall::questions`].
pub(super) fn has_value(answer: &Answer) -> bool {
    answer.decided().is_some_and(|it| it.winner.is_some())
}
