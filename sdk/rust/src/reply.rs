//! A node's raw HTTP response.

use crate::ClientError;
use crate::error::is_transient;
use serde::Deserialize;
use serde_json::Value;
use std::time::Duration;

/// Advice appended to the error for a route or a parameter that the node does not know.
const OLDER_NODE: &str = ". The node may run an earlier release than this client: upgrade it, or \
                          use a client of the same release";

/// A warning that a node attaches to a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AnswerMark {
    /// The response may be missing lost records, or this client's writes on unreachable nodes.
    MayBeIncomplete,
    /// The response may lack recent writes: a replica lags, or the node's zone is cut off.
    Stale,
}

/// An HTTP response with any status.
#[derive(Debug)]
pub struct NodeReply {
    /// The HTTP status code of the node's response.
    pub status: u16,
    /// The `Retry-After` header: how long to wait before retrying.
    pub retry_after: Option<Duration>,
    /// The raw bytes of the HTTP response body.
    pub body: Vec<u8>,
}

impl NodeReply {
    /// Whether the response is an error about this field or parameter, which an older node may not
    /// know.
    pub fn refuses(&self, field: &str) -> bool {
        let names_it = |problem: Value| problem.get("field").is_some_and(|named| named == field);
        !self.is_success() && serde_json::from_slice(&self.body).is_ok_and(names_it)
    }

    /// Parses a successful response as JSON.
    ///
    /// # Errors
    ///
    /// Returns [`ClientError::Problem`] unless the status is 2xx, or [`ClientError::NotJson`] if
    /// the body is malformed.
    pub fn taken(&self) -> Result<Value, ClientError> {
        serde_json::from_slice(self.accepted()?).or(Err(ClientError::NotJson("answer")))
    }

    /// Deserialises a successful response directly into `T`.
    ///
    /// # Errors
    ///
    /// Returns [`ClientError::Problem`] unless the status is 2xx, or [`ClientError::NotUnderstood`]
    /// if the body is not a `T`.
    pub fn parsed<T: serde::de::DeserializeOwned>(&self) -> Result<T, ClientError> {
        serde_json::from_slice(self.accepted()?).map_err(ClientError::NotUnderstood)
    }

    /// Extracts the cursor of the next page, if any. This is faster than parsing the whole page.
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

    /// Returns the body of a successful response, or else the node's error.
    pub(crate) fn accepted(&self) -> Result<&[u8], ClientError> {
        self.is_success()
            .then_some(&*self.body)
            .ok_or_else(|| self.refusal())
    }

    /// Whether the status is 2xx.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether the status is transient, so that a retry may succeed.
    pub fn is_worth_retrying(&self) -> bool {
        is_transient(self.status)
    }

    /// Converts an unsuccessful response to an error.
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
    // Clients have no fallbacks for older nodes, so the version mismatch is explained here.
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

/// Summarises a problem document (RFC 9457) in one line; `None` if it has no `code`.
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
