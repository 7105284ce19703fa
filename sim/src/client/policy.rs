//! The clients' write policy: each attempt has a timeout, and failures are retried on other nodes.
//! Recovery times and failed writes are always measured under this policy.

use super::choice::NodeChoice;
use super::http::{HttpClient, HttpRequest};
use crate::history::{Acknowledgement, AttemptEnding, RunHistory, WriteAttempt};
use api_types::json::{envelope_json, submit_path};
use model::{Record, RecordKind};
use std::net::SocketAddr;
use std::time::Duration;

/// Timeout of one write attempt on a LAN.
pub const ATTEMPT_DEADLINE: Duration = Duration::from_millis(250);
/// Backoff before each of the three retries of a write. Each retry goes to another node.
pub const PAUSES: [Duration; 3] = [
    Duration::from_millis(100),
    Duration::from_millis(200),
    Duration::from_millis(400),
];

/// Writes a record to one of `nodes`, and logs each attempt in `history`. `choice` picks the first
/// node from index `start`; each retry starts after the node that just failed. Returns whether
/// the write was acknowledged.
pub async fn write(
    http: &HttpClient,
    nodes: &[SocketAddr],
    choice: &NodeChoice,
    start: usize,
    record: Record,
    attempt_deadline: Duration,
    history: &RunHistory,
) -> bool {
    let kind = record.body().kind_word().and_then(RecordKind::from_word);
    let path = submit_path(kind.unwrap_or(RecordKind::Assertion));
    let body = envelope_json(record.envelope());
    let number = history.begin(record);
    let mut start = start;
    let mut done = false;
    for pause in std::iter::once(Duration::ZERO).chain(PAUSES) {
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        let began = now();
        let node = choice.from(start);
        let Some(to) = nodes.get(node) else { break };
        start = (node + 1) % nodes.len();
        let answer = http
            .ask(*to, HttpRequest::post(path, body.clone()), attempt_deadline)
            .await;
        let ending = answer.map_or(AttemptEnding::Silence, |answer| {
            ending(answer.status, &answer.json())
        });
        done = matches!(ending, AttemptEnding::Acknowledged(_));
        choice.note(node, done, now());
        history.attempted(
            number,
            WriteAttempt {
                node,
                began,
                ended: now(),
                ending,
            },
        );
        if done {
            break;
        }
    }
    history.finished(number);
    done
}

/// Classifies the response to a write as acknowledged or refused. `POST /v1/records` answers 200
/// in either case, with the outcome in the body.
pub(crate) fn ending(status: u16, body: &serde_json::Value) -> AttemptEnding {
    let text = |field: &str| {
        body.get(field)
            .and_then(serde_json::Value::as_str)
            .unwrap_or_default()
            .to_owned()
    };
    match status {
        200 | 201 if body.get("code").is_none() => AttemptEnding::Acknowledged(Acknowledgement {
            created: text("status") == "created",
            copies: body
                .get("copies")
                .and_then(serde_json::Value::as_u64)
                .unwrap_or_default(),
            received_at: text("received_at"),
            write_token: text("write_token"),
        }),
        status => AttemptEnding::Refused(status, text("code")),
    }
}

/// The time since the start of the simulation.
pub(super) fn now() -> Duration {
    turmoil::sim_elapsed().unwrap_or_default()
}
