//! The common case: state a claim, and ask a question.

use crate::reply::problem_error;
use crate::typed::understood;
use crate::whole_answer::whole_query;
use crate::{ClientError, NodeClient, in_turn};
use api_types::answer::{Answer, QueryAnswer, Receipt};
use api_types::json::{envelope_json, submit_path};
use ed25519_dalek::SigningKey;
use model::record::{
    Assertion, Authors, Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject,
    Validity, Vector,
};
use model::{AgentId, InputRefusal, Record, RecordBody, Timestamp, acceptance};
use serde::Deserialize as _;
use serde_json::Value;

/// The route that takes records of any kind, one in each line.
const RECORDS: &str = "/v1/records";
/// The most records of one request.
const BATCH_RECORDS_MAX: usize = 512;

/// An unsigned claim by the holder of `key`, with the defaults of `stemedb assert`: the tier
/// `community` and a confidence of 0.5. Change its fields as needed.
///
/// # Errors
///
/// [`InputRefusal`] if the subject or the predicate breaks a rule.
pub fn claim(
    key: &SigningKey,
    subject: &str,
    predicate: &str,
    object: Object,
    timestamp: Timestamp,
) -> Result<Assertion, InputRefusal> {
    Ok(Assertion {
        authors: Authors::new(vec![AgentId(key.verifying_key().to_bytes())])?,
        timestamp,
        subject: Subject::new(subject)?,
        predicate: Predicate::new(predicate)?,
        object,
        confidence: Confidence::new(model::acts::CONFIDENCE_DEFAULT)?,
        source_class: SourceClass::Community,
        lifecycle: Lifecycle::Proposed,
        source_hash: None,
        parent_hash: None,
        epoch: None,
        visual_hash: None,
        vector: Vector::default(),
        validity: Validity::default(),
        meta: Meta::default(),
    })
}

/// Signs a claim, or a record of any other kind, as its only author.
///
/// # Errors
///
/// [`InputRefusal`] if the body breaks a rule as a whole, or has another author.
pub fn sign(body: impl Into<RecordBody>, key: &SigningKey) -> Result<Record, InputRefusal> {
    acceptance::sign(body.into(), std::slice::from_ref(key))
}

impl NodeClient {
    /// The format version that is active in the node's cluster, for [`RecordBody::for_format`].
    ///
    /// # Errors
    ///
    /// [`ClientError`] if the node refuses or does not answer.
    pub fn format_version(&self) -> Result<u16, ClientError> {
        let health = self.get("/v1/health", &[])?.taken()?;
        let active: Option<u16> =
            understood(health.get("active_version").cloned().unwrap_or_default())?;
        Ok(active.unwrap_or(1))
    }

    /// Stores a signed record, and returns once it is durable. A claim's receipt tells its effect.
    ///
    /// # Errors
    ///
    /// [`ClientError`] if the node refuses or does not answer. Sending it again is always safe.
    pub fn submit(&self, record: &Record) -> Result<Receipt, ClientError> {
        let body = envelope_json(record.envelope());
        let path = record.envelope().body().kind().map(submit_path);
        let Some(path) = path.filter(|path| *path != RECORDS) else {
            return self.submit_line(&body);
        };
        let parameters = [("effect", "true".to_owned())];
        let reply = in_turn(|| self.post(path, &parameters, "application/json", &body))?;
        understood(reply.taken()?)
    }

    /// For kinds without a route of their own. A refusal comes in the line, under the status 200.
    fn submit_line(&self, line: &[u8]) -> Result<Receipt, ClientError> {
        let reply = in_turn(|| self.post(RECORDS, &[], "application/x-ndjson", line))?;
        line_receipt(reply.taken()?)
    }

    /// Stores records batch by batch, in their order, and fails unless the node takes all.
    pub(crate) fn submit_all(&self, records: &[Record]) -> Result<(), ClientError> {
        for batch in records.chunks(BATCH_RECORDS_MAX) {
            let lines: Vec<_> = batch
                .iter()
                .map(|it| envelope_json(it.envelope()))
                .collect();
            let lines = lines.join(&b'\n');
            let reply = in_turn(|| self.post(RECORDS, &[], "application/x-ndjson", &lines))?;
            let mut results = serde_json::Deserializer::from_slice(reply.accepted()?);
            for _ in batch {
                line_receipt(
                    Value::deserialize(&mut results).map_err(ClientError::NotUnderstood)?,
                )?;
            }
        }
        Ok(())
    }

    /// The answers to a question under all its names: one for each period, in their order.
    ///
    /// # Errors
    ///
    /// [`ClientError`] if the node refuses or does not answer.
    pub fn periods(&self, subject: &str, predicate: &str) -> Result<Vec<Answer>, ClientError> {
        let mut answers = Vec::new();
        let mut cursor = None::<String>;
        loop {
            let mut terms = vec![("subject", subject), ("predicate", predicate)];
            terms.extend([("valid_at", "each"), ("aliases", "follow")]);
            terms.push(("statements", "true"));
            terms.extend(cursor.as_deref().map(|cursor| ("cursor", cursor)));
            let page = self.query(&terms)?;
            answers.extend(page.result.answers);
            cursor = page.meta.cursor;
            if cursor.is_none() {
                return Ok(answers);
            }
        }
    }

    /// One page of `GET /v1/query`, with all claims of each answer. `meta.cursor` leads to the
    /// next.
    ///
    /// # Errors
    ///
    /// [`ClientError`] if the node refuses or does not answer.
    pub fn query(&self, parameters: &[(&str, &str)]) -> Result<QueryAnswer, ClientError> {
        let owned = parameters.iter().map(|&(name, value)| (name, value.into()));
        whole_query(self, &owned.collect::<Vec<_>>())
    }
}

fn line_receipt(result: Value) -> Result<Receipt, ClientError> {
    match result.get("status").and_then(Value::as_str) {
        Some("refused") => Err(problem_error(422, &result)),
        Some("failed") => Err(problem_error(503, &result)),
        _ => understood(result),
    }
}
