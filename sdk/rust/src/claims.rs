//! The common case: state a claim, and ask a question.

use crate::patience::TURNS;
use crate::reply::problem_error;
use crate::retry::{self, Attempt};
use crate::typed::understood;
use crate::whole_answer::whole_query;
use crate::{ClientError, NodeClient};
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
use std::time::Duration;

/// The route that takes records of any kind, one in each line.
const RECORDS: &str = "/v1/records";
/// Maximum number of records per request.
const BATCH_RECORDS_MAX: usize = 512;
/// The time in which an agent's allowance of records is renewed.
const RATE_PERIOD: Duration = Duration::from_secs(1);

/// The records of a request that exceeded their agent's rate, with the first refusal.
struct LimitedRecords<'r> {
    records: Vec<&'r Record>,
    refusal: ClientError,
}

/// An unsigned claim by the holder of `key`, with the defaults of `stemedb assert`: the tier
/// `community` and a confidence of 0.5. Change its fields as needed.
///
/// # Errors
///
/// Returns an [`InputRefusal`] if the subject or the predicate is invalid.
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
/// Returns an [`InputRefusal`] if the body is invalid, or names another author.
pub fn sign(body: impl Into<RecordBody>, key: &SigningKey) -> Result<Record, InputRefusal> {
    acceptance::sign(body.into(), std::slice::from_ref(key))
}

impl NodeClient {
    /// The format version that is active in the node's cluster, for [`RecordBody::for_format`].
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects the request or does not respond.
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
    /// Returns a [`ClientError`] if the node rejects the record or does not respond. Retrying is
    /// always safe.
    pub fn submit(&self, record: &Record) -> Result<Receipt, ClientError> {
        let body = envelope_json(record.envelope());
        let path = record.envelope().body().kind().map(submit_path);
        let Some(path) = path.filter(|path| *path != RECORDS) else {
            return self.submit_line(&body);
        };
        let parameters = [("effect", "true".to_owned())];
        let reply = self.in_turn(|| self.post(path, &parameters, "application/json", &body))?;
        understood(reply.taken()?)
    }

    /// Submits one record through the batch route, for kinds without their own route. That route
    /// reports a rejection in the response body, with status 200.
    fn submit_line(&self, line: &[u8]) -> Result<Receipt, ClientError> {
        let reply = self.in_turn(|| self.post(RECORDS, &[], "application/x-ndjson", line))?;
        line_receipt(reply.taken()?)
    }

    /// Stores records in order, in batches, and waits out a limit on their rate. Fails if the node
    /// does not accept one of them, unless the code of the refusal is among `ignored`.
    pub(crate) fn submit_all(
        &self,
        records: &[Record],
        ignored: &[&str],
    ) -> Result<(), ClientError> {
        for batch in records.chunks(BATCH_RECORDS_MAX) {
            let mut left = Vec::from_iter(batch);
            let attempt = || match self.submit_some(&left, ignored) {
                Ok(Some(LimitedRecords { records, refusal })) => Attempt::Retry {
                    outcome: Err(refusal),
                    made_progress: std::mem::replace(&mut left, records).len() > left.len(),
                    retry_after: Some(RATE_PERIOD),
                },
                done => Attempt::Final(done.map(drop)),
            };
            let reason = |it: &Result<(), ClientError>| it.as_ref().err().map(ToString::to_string);
            self.retrying(TURNS, retry::sleep, attempt, |it| {
                reason(it).unwrap_or_default()
            })?;
        }
        Ok(())
    }

    /// Sends records in one request, and returns those that exceeded their agent's rate.
    fn submit_some<'r>(
        &self,
        records: &[&'r Record],
        ignored: &[&str],
    ) -> Result<Option<LimitedRecords<'r>>, ClientError> {
        let lines = Vec::from_iter(records.iter().map(|it| envelope_json(it.envelope())));
        let lines = lines.join(&b'\n');
        let reply = self.in_turn(|| self.post(RECORDS, &[], "application/x-ndjson", &lines))?;
        let mut results = serde_json::Deserializer::from_slice(reply.accepted()?);
        let mut limited = None;
        for record in records {
            let result = Value::deserialize(&mut results).map_err(ClientError::NotUnderstood)?;
            match result.get("code").and_then(Value::as_str) {
                Some("quota_exceeded") => {
                    let first = || LimitedRecords {
                        records: Vec::new(),
                        refusal: problem_error(429, &result),
                    };
                    limited.get_or_insert_with(first).records.push(*record);
                }
                Some(code) if ignored.contains(&code) => {}
                Some(_) | None => drop(line_receipt(result)?),
            }
        }
        Ok(limited)
    }

    /// Returns a question's answer for each period, in time order, following aliases.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects the request or does not respond.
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

    /// Fetches one page of `GET /v1/query`, with all claims of each answer. Pass `meta.cursor` to
    /// get the next page.
    ///
    /// # Errors
    ///
    /// Returns a [`ClientError`] if the node rejects the request or does not respond.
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
