//! Asks a node for the units of predicates.

use super::plan::PredicateUnit;
use api_types::answer::{Answer, Claim, Predicates, QueryAnswer};
use common::failure::CommandFailure;
use model::comparison::UNIT_META_KEY;
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;
use stemedb_client::NodeClient;
use stemedb_client::retry::RetryPolicy;
use stemedb_client::typed::understood;

/// The lens of queries that sample stored claims. Unlike `none`, it does not list their history.
pub(crate) const SAMPLING_LENS: &str = "recency";
/// Number of stored questions sampled to find a predicate's units.
const QUESTIONS_ASKED: usize = 20;
const RETRIES: RetryPolicy = RetryPolicy {
    attempts_max: 6,
    wait_min: Duration::from_millis(200),
    wait_max: Duration::from_secs(5),
};

/// Fetches predicates' units from a node, lazily: only once a number has a unit.
pub(super) struct StoredUnits {
    client: NodeClient,
    defined: Option<BTreeMap<String, String>>,
    /// Whether the node refused a lookup, as it does for a write-only access key.
    pub was_refused: bool,
}

impl StoredUnits {
    pub(super) fn new(client: NodeClient) -> Self {
        Self {
            client,
            defined: None,
            was_refused: false,
        }
    }

    /// The unit that the definition of a predicate names.
    pub(super) fn defined(
        &mut self,
        predicate: &str,
    ) -> Result<Option<PredicateUnit>, CommandFailure> {
        if self.defined.is_none() {
            let answer = self
                .get("/v1/predicates", &[])?
                .map(understood::<Predicates>);
            let all = answer
                .transpose()?
                .into_iter()
                .flat_map(|all| all.predicates);
            let units = all.map(|one| (one.predicate, one.unit.trim().to_owned()));
            self.defined = Some(units.filter(|(_, unit)| !unit.is_empty()).collect());
        }
        let unit = self.defined.as_ref().and_then(|all| all.get(predicate));
        Ok(unit.cloned().map(PredicateUnit::Defined))
    }

    /// Samples the units of a predicate's stored numbers, most common first.
    pub(super) fn in_use(&mut self, predicate: &str) -> Result<PredicateUnit, CommandFailure> {
        let terms = [
            ("predicate", predicate.to_owned()),
            ("lens", SAMPLING_LENS.to_owned()),
            // Include figures for past years, which are not valid now.
            ("valid_at", "any".to_owned()),
            ("limit", QUESTIONS_ASKED.to_string()),
        ];
        let page = self
            .get("/v1/query", &terms)?
            .map(understood::<QueryAnswer>)
            .transpose()?;
        let answers = page.iter().flat_map(|page| &page.result.answers);
        let mut counts = BTreeMap::<&str, usize>::new();
        for claim in answers.flat_map(counting_claims) {
            if claim.object.number().is_some() {
                let unit = claim.meta.get(UNIT_META_KEY).map_or("", |unit| unit.trim());
                *counts.entry(unit).or_default() += 1;
            }
        }
        let mut counts: Vec<_> = counts.into_iter().collect();
        counts.sort_by_key(|(_, count)| Reverse(*count));
        let units = counts.into_iter().take(super::plan::UNITS_MAX);
        Ok(PredicateUnit::InUse(
            units.map(|(unit, _)| unit.to_owned()).collect(),
        ))
    }

    fn get(
        &mut self,
        path: &str,
        terms: &[(&str, String)],
    ) -> Result<Option<Value>, CommandFailure> {
        let answer = ask(&self.client, path, terms)?;
        self.was_refused |= answer.is_none();
        Ok(answer)
    }
}

/// Yields all claims that count in an answer under [`SAMPLING_LENS`].
pub(crate) fn counting_claims(answer: &Answer) -> impl Iterator<Item = &Claim> {
    let decided = answer.decided().into_iter();
    decided.flat_map(|it| it.winner.iter().chain(&it.beside).chain(&it.runners_up))
}

/// Sends a GET request with retries; `None` if the node refuses it. Persistent failure is an error,
/// since going on could store different values than a repeated import would.
pub(crate) fn ask(
    client: &NodeClient,
    path: &str,
    terms: &[(&str, String)],
) -> Result<Option<Value>, CommandFailure> {
    let reply = client.persistently(RETRIES, || client.get_in_turn(path, terms))?;
    if !reply.is_success() && !reply.is_worth_retrying() {
        return Ok(None);
    }
    Ok(reply.taken().map(Some)?)
}
