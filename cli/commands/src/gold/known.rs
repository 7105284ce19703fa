//! The gold standards and definitions that a node has.

use crate::predicate::get_for_curator;
use api_types::answer::{ClaimObject, Predicates, SignedRecord};
use model::comparison::{Tolerance, ValueComparison};
use model::{AgentId, RecordId, Timestamp};
use serde::Deserialize;
use std::collections::BTreeMap;
use stemedb_client::NodeClient;
use stemedb_client::typed::understood;
use terminal::failure::CommandFailure;

/// The subject and predicate that identify a question.
pub(super) type QuestionName = (String, String);

/// A gold standard or a claim: who states which value.
pub(super) struct ListedStatement {
    pub id: RecordId,
    pub authors: Vec<AgentId>,
    pub timestamp: Timestamp,
    pub object: ClaimObject,
    /// The unit of a numeric claim; otherwise empty.
    pub unit: String,
}

/// The fields of a gold standard's envelope that claims are judged by.
#[derive(Deserialize)]
struct GoldFields {
    subject: String,
    predicate: String,
    authors: Vec<String>,
    timestamp: u64,
    object: ClaimObject,
}

impl ListedStatement {
    /// Builds a gold standard or claim from the fields of a node's response. Fails if an id or the
    /// timestamp is invalid.
    pub(super) fn new(
        id: &str,
        authors: &[String],
        timestamp: u64,
        object: ClaimObject,
    ) -> Result<Self, CommandFailure> {
        let authors = authors.iter().map(|author| AgentId::from_hex(author));
        Ok(Self {
            id: RecordId::from_hex(id).ok_or_else(strange)?,
            authors: authors.collect::<Option<_>>().ok_or_else(strange)?,
            timestamp: Timestamp::from_ms(timestamp).ok_or_else(strange)?,
            object,
            unit: String::new(),
        })
    }
}

/// The cardinality, unit and comparison rule from a predicate's definition.
#[derive(Clone, Default)]
pub(super) struct ValueRules {
    pub many: bool,
    pub unit: String,
    pub comparison: ValueComparison,
}

/// The gold standards of each question, oldest first.
pub(super) fn gold_by_question(
    client: &NodeClient,
    judge: Option<AgentId>,
) -> Result<BTreeMap<QuestionName, Vec<ListedStatement>>, CommandFailure> {
    let mut questions = BTreeMap::<_, Vec<_>>::new();
    for gold in super::all(client, judge)? {
        let SignedRecord { id, envelope, .. } = understood(gold)?;
        let gold: GoldFields = understood(envelope)?;
        let statement = ListedStatement::new(&id, &gold.authors, gold.timestamp, gold.object)?;
        let question = (gold.subject, gold.predicate);
        questions.entry(question).or_default().push(statement);
    }
    Ok(questions)
}

/// Fetches the value rules of each predicate, as defined for the subjects of `curator`.
pub(super) fn rules_by_predicate(
    client: &NodeClient,
    curator: Option<AgentId>,
) -> Result<BTreeMap<String, ValueRules>, CommandFailure> {
    let answer = get_for_curator(client, "/v1/predicates", &[], curator)?;
    let Predicates { predicates } = understood(answer)?;
    let rules = predicates.into_iter().map(|definition| {
        let rules = ValueRules {
            many: definition.cardinality == "many",
            unit: definition.unit,
            comparison: ValueComparison {
                exact: definition.compare.as_deref() == Some("exact"),
                tolerance: definition
                    .tolerance
                    .as_deref()
                    .and_then(Tolerance::from_word),
            },
        };
        (definition.predicate, rules)
    });
    Ok(rules.collect())
}

fn strange() -> CommandFailure {
    CommandFailure::Failed("the node answered in a form that this release does not know".to_owned())
}
