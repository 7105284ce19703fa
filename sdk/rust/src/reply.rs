//! The answer of a node, before it is read as a type.

use crate::ClientError;
use crate::error::is_transient;
use serde::Deserialize;
use serde_json::Value;
use std::time::Duration;

/// What follows the refusal of a route or a parameter that the node does not know.
const OLDER_NODE: &str = ". The node may be of an earlier release than this client: upgrade it, \
                          or use the client of its release";

/// A warning that a node attaches to an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnswerMark {
    /// The answer may lack lost records, or writes of this client that are out of reach.
    MayBeIncomplete,
    /// The node's zone is cut off from the others.
    Stale,
}

/// An answer, whatever its status.
#[derive(Debug)]
pub struct NodeReply {
    /// The HTTP status.
    pub status: u16,
    /// After how long the node wants to be asked again.
    pub retry_after: Option<Duration>,
    /// The body.
    pub body: Vec<u8>,
}

impl NodeReply {
    /// Whether the node refuses this field or parameter, which it may not know yet.
    pub fn refuses(&self, field: &str) -> bool {
        let names_it = |problem: Value| problem.get("field").is_some_and(|named| named == field);
        !self.is_success() && serde_json::from_slice(&self.body).is_ok_and(names_it)
    }

    /// The JSON of an answer that is no refusal.
    ///
    /// # Errors
    ///
    /// [`ClientError::Problem`] unless the status is 2xx, or [`ClientError::NotJson`].
    pub fn taken(&self) -> Result<Value, ClientError> {
        serde_json::from_slice(self.accepted()?).or(Err(ClientError::NotJson("answer")))
    }

    /// The answer, read straight into its type.
    ///
    /// # Errors
    ///
    /// [`ClientError::Problem`] unless the status is 2xx, or [`ClientError::NotUnderstood`].
    pub fn parsed<T: serde::de::DeserializeOwned>(&self) -> Result<T, ClientError> {
        serde_json::from_slice(self.accepted()?).map_err(ClientError::NotUnderstood)
    }

    /// Where the next page begins, if there is one. This is faster than to parse the whole page.
    pub fn cursor(&self) -> Option<String> {
        #[derive(Deserialize)]
        struct SkimmedPage {
            meta: SkimmedMeta,
        }
        #[derive(Deserialize)]
        struct SkimmedMeta {
            cursor: Option<String>,
        }
        self.parsed::<SkimmedPage>().ok()?.meta.cursor
    }

    /// The body of an answer that is no refusal.
    pub(crate) fn accepted(&self) -> Result<&[u8], ClientError> {
        self.is_success()
            .then_some(&*self.body)
            .ok_or_else(|| self.refusal())
    }

    /// Whether the status is 2xx.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether sending the same again may be answered otherwise.
    pub fn is_worth_retrying(&self) -> bool {
        is_transient(self.status)
    }

    /// What an answer that is no success means.
    pub fn refusal(&self) -> ClientError {
        let problem: Value = serde_json::from_slice(&self.body).unwrap_or_default();
        problem_error(self.status, &problem)
    }
}

pub(crate) fn problem_error(status: u16, problem: &Value) -> ClientError {
    let mut description =
        describe(problem).unwrap_or_else(|| format!("the node answered with status {status}"));
    let code = problem.get("code").and_then(Value::as_str);
    if let Some(Ok(periods)) = problem.get("periods").map(Deserialize::deserialize) {
        return ClientError::AmbiguousPeriod {
            periods,
            description,
        };
    }
    // No client works around an older node: this is the one place that tells of it.
    let is_unknown = match status {
        400 => code == Some("unknown_field"),
        404 => description.starts_with("there is no such path"),
        _ => false,
    };
    if is_unknown {
        description.push_str(OLDER_NODE);
    }
    ClientError::Problem {
        status,
        code: code.map(str::to_owned),
        description,
    }
}

/// A problem document (RFC 9457) in a line.
pub fn describe(problem: &Value) -> Option<String> {
    let member = |name| {
        problem
            .get(name)
            .and_then(Value::as_str)
            .filter(|text| !text.is_empty())
    };
    let code = member("code")?;
    Some(
        match (
            member("field"),
            member("expected"),
            member("detail").or(member("title")),
        ) {
            (Some(field), Some(expected), _) => {
                // Commands do the encoding for the user.
                let expected = expected.replace(", percent-encoded", "");
                format!("{field}: expected {expected} ({code})")
            }
            (_, _, Some(detail)) => format!("{detail} ({code})"),
            _ => code.to_owned(),
        },
    )
}

#[test]
fn a_problem_is_reported_in_a_line() {
    let error_text = |json: &str, status| {
        NodeReply {
            status,
            retry_after: None,
            body: json.into(),
        }
        .refusal()
        .to_string()
    };
    assert_eq!(
        error_text(
            r#"{"code":"wrong_type","field":"object.value","expected":"a number","detail":"no"}"#,
            400
        ),
        "object.value: expected a number (wrong_type)"
    );
    assert_eq!(
        error_text(r#"{"code":"not_found","detail":"no such record"}"#, 404),
        "no such record (not_found)"
    );
    let no_route = r#"{"code":"not_found","detail":"there is no such path"}"#;
    assert!(error_text(no_route, 404).ends_with(OLDER_NODE));
    assert_eq!(
        error_text("<html>", 502),
        "the node answered with status 502"
    );
}
