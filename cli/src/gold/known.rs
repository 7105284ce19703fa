//! The gold standards and definitions that a node has, read from its JSON.

use crate::client::NodeClient;
use crate::failure::CommandFailure;
use crate::predicate::get_for_curator;
use model::comparison::{Tolerance, ValueComparison};
use model::lens::ClaimValue;
use model::{AgentId, RecordId, Timestamp};
use serde_json::Value;
use std::collections::BTreeMap;

/// A subject and a predicate.
pub(super) type QuestionName = (String, String);

/// A gold standard or a claim: who states which value.
pub(super) struct ListedStatement {
    pub id: RecordId,
    pub authors: Vec<AgentId>,
    pub timestamp: Timestamp,
    pub object: Value,
}

impl ListedStatement {
    /// Reads the id in `record`, and all else in `fields`.
    pub(super) fn read(record: &Value, fields: &Value) -> Result<Self, CommandFailure> {
        let read = || {
            let authors = fields.get("authors")?.as_array()?.iter();
            let authors = authors.map(|author| AgentId::from_hex(author.as_str()?));
            Some(Self {
                id: RecordId::from_hex(record.get("id")?.as_str()?)?,
                authors: authors.collect::<Option<_>>()?,
                timestamp: Timestamp::from_ms(fields.get("timestamp")?.as_u64()?)?,
                object: fields.get("object")?.clone(),
            })
        };
        read().ok_or_else(strange)
    }

    /// What it states; nothing if that is of a type that this release does not know.
    pub(super) fn value(&self) -> Option<ClaimValue<'_>> {
        let value = self.object.get("value")?;
        match self.object.get("type")?.as_str()? {
            "Text" => value.as_str().map(ClaimValue::Text),
            "Number" => value.as_f64().map(ClaimValue::Number),
            "Boolean" => value.as_bool().map(ClaimValue::Boolean),
            "Reference" => value.as_str().map(ClaimValue::Reference),
            _ => None,
        }
    }
}

/// What a predicate's definition says of its values.
#[derive(Clone, Copy, Default)]
pub(super) struct ValueRules {
    pub many: bool,
    pub comparison: ValueComparison,
}

/// The gold standards of each question, oldest first.
pub(super) fn gold_by_question(
    client: &NodeClient,
    judge: Option<AgentId>,
) -> Result<BTreeMap<QuestionName, Vec<ListedStatement>>, CommandFailure> {
    let mut questions = BTreeMap::<_, Vec<_>>::new();
    for gold in super::all(client, judge)? {
        let envelope = gold.get("envelope").ok_or_else(strange)?;
        let text = |name| Some(envelope.get(name)?.as_str()?.to_owned());
        let question = text("subject").zip(text("predicate")).ok_or_else(strange)?;
        let statement = ListedStatement::read(&gold, envelope)?;
        questions.entry(question).or_default().push(statement);
    }
    Ok(questions)
}

/// The rules of the predicates that are defined on the subjects of a curator.
pub(super) fn rules_by_predicate(
    client: &NodeClient,
    curator: Option<AgentId>,
) -> Result<BTreeMap<String, ValueRules>, CommandFailure> {
    let answer = get_for_curator(client, "/v1/predicates", &[], curator)?;
    let definitions = answer.get("predicates").and_then(Value::as_array);
    let rules = definitions.into_iter().flatten().filter_map(|definition| {
        let text = |name: &str| definition.get(name).and_then(Value::as_str);
        let rules = ValueRules {
            many: text("cardinality") == Some("many"),
            comparison: ValueComparison {
                exact: text("compare") == Some("exact"),
                tolerance: text("tolerance").and_then(Tolerance::from_word),
            },
        };
        Some((text("predicate")?.to_owned(), rules))
    });
    Ok(rules.collect())
}

fn strange() -> CommandFailure {
    CommandFailure::Failed("the node answered in a form that this release does not know".to_owned())
}
