//! Sends requests and parses responses as the types of [`api_types`].

use crate::ClientError;
use crate::NodeClient;
use api_types::admin::{ReadinessPart, ReportedFinding};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The fields that successful and failed responses of `/v1/ready` share.
#[derive(Debug, Default, Deserialize)]
pub struct ReadyAnswer {
    /// The readiness checks that must pass before the node gets traffic.
    #[serde(default)]
    pub parts: Vec<ReadinessPart>,
    /// The node's health problems; `None` if its release does not report them.
    pub findings: Option<Vec<ReportedFinding>>,
}

/// Sends a GET request and deserialises the response.
///
/// # Errors
///
/// Returns a [`ClientError`] if the node rejects the request or does not respond.
pub fn get<T: DeserializeOwned>(node: &NodeClient, path: &str) -> Result<T, ClientError> {
    understood(node.get(path, &[])?.taken()?)
}

/// Posts a request as JSON. Returns untyped JSON, which keeps fields added by later releases.
///
/// # Errors
///
/// Returns a [`ClientError`] if the node rejects the request or does not respond.
pub fn post(node: &NodeClient, path: &str, request: &impl Serialize) -> Result<Value, ClientError> {
    let body = json!(request).to_string();
    node.post(path, &[], "application/json", body.as_bytes())?
        .taken()
}

/// Deserialises a response, ignoring fields that this release does not know.
///
/// # Errors
///
/// Returns [`ClientError::NotUnderstood`] if the JSON is not a `T`.
pub fn understood<T: DeserializeOwned>(answer: Value) -> Result<T, ClientError> {
    serde_json::from_value(answer).map_err(ClientError::NotUnderstood)
}
