//! Sends requests and reads answers as the types of [`api_types`].

use crate::ClientError;
use crate::NodeClient;
use api_types::admin::{ReadinessPart, ReportedFinding};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// What the answer of `/v1/ready` has in common with its problem.
#[derive(Debug, Default, Deserialize)]
pub struct ReadyAnswer {
    /// What must hold before the node gets traffic.
    #[serde(default)]
    pub parts: Vec<ReadinessPart>,
    /// What is not well with the node; none if its release does not tell.
    pub findings: Option<Vec<ReportedFinding>>,
}

/// Gets an answer and reads it.
///
/// # Errors
///
/// [`ClientError`] if the node refuses or does not answer.
pub fn get<T: DeserializeOwned>(node: &NodeClient, path: &str) -> Result<T, ClientError> {
    understood(node.get(path, &[])?.taken()?)
}

/// Sends a request. The answer is whole, with the fields of later releases.
///
/// # Errors
///
/// [`ClientError`] if the node refuses or does not answer.
pub fn post(node: &NodeClient, path: &str, request: &impl Serialize) -> Result<Value, ClientError> {
    let body = json!(request).to_string();
    node.post(path, &[], "application/json", body.as_bytes())?
        .taken()
}

/// Reads the fields of an answer that this release knows.
///
/// # Errors
///
/// [`ClientError::NotUnderstood`].
pub fn understood<T: DeserializeOwned>(answer: Value) -> Result<T, ClientError> {
    serde_json::from_value(answer).map_err(ClientError::NotUnderstood)
}
