//! Sends requests and reads answers as the types of `api`.

use crate::client::NodeClient;
use crate::failure::CommandFailure;
use api_types::admin::{ReadinessPart, ReportedFinding};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// What the answer of `/v1/ready` has in common with its problem.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct ReadyAnswer {
    #[serde(default)]
    pub(crate) parts: Vec<ReadinessPart>,
    /// What is not well with the node; none if its release does not tell.
    pub(crate) findings: Option<Vec<ReportedFinding>>,
}

/// Gets an answer and reads it.
pub(crate) fn get<T: DeserializeOwned>(node: &NodeClient, path: &str) -> Result<T, CommandFailure> {
    understood(node.get(path, &[])?.taken()?)
}

/// Sends a request. The answer is whole, with the fields of later releases, for `--json`.
pub(crate) fn post(
    node: &NodeClient,
    path: &str,
    request: &impl Serialize,
) -> Result<Value, CommandFailure> {
    let body = json!(request).to_string();
    node.post(path, &[], "application/json", body.as_bytes())?
        .taken()
}

/// Reads the fields of an answer that this release knows.
pub(crate) fn understood<T: DeserializeOwned>(answer: Value) -> Result<T, CommandFailure> {
    serde_json::from_value(answer).map_err(|error| {
        CommandFailure::Failed(format!(
            "the node's answer is not understood ({error}): is it of another release? Try --json"
        ))
    })
}
