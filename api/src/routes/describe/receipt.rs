//! OpenAPI schemas of the responses to bulk writes, subscriptions and probes.

use crate::problem::Problem;
use api_types::admin::{ReadinessPart, ReportedFinding, Speaks};
use api_types::answer::Receipt;
use serde::Serialize;
use utoipa::ToSchema;

/// Signed records as JSON, one per line.
#[derive(Serialize, ToSchema)]
#[schema(format = Binary)]
pub(crate) struct EnvelopeLines(String);

/// Server-sent events. OpenAPI 3.1 has no schema for the items of a stream, so some tools apply
/// this schema to the whole body, and others to each event.
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
#[expect(dead_code, reason = "it only describes a response")]
pub(crate) enum EventStream {
    /// The whole stream of server-sent events, as text.
    Text(String),
    /// One parsed event.
    Event {
        /// The kind of event; absent for a record.
        event: Option<String>,
        /// The cursor from which to resume.
        id: Option<String>,
        /// One JSON object, as in a line of NDJSON.
        data: String,
    },
}

/// An accepted line. It has a schema of its own because client generators need a name.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct TakenLine {
    /// The number of the line, from 1.
    line: u64,
    /// The receipt for the line.
    #[serde(flatten)]
    receipt: Receipt,
}

/// Whether the record on one line of a bulk write was accepted.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
pub(crate) enum LineResult {
    /// The line was accepted.
    Taken(TakenLine),
    /// The line was not accepted.
    NotTaken {
        /// The number of the line, from 1.
        line: u64,
        /// `refused`: the line will never be accepted as it is. `failed`: sending it again may
        /// help.
        #[schema(value_type = String, examples("refused"))]
        status: &'static str,
        /// The error code for programs, as in problem details.
        #[schema(value_type = String, examples("bad_hex"))]
        code: &'static str,
        /// A human-readable description of the error.
        detail: String,
        /// The field that made the uploaded line invalid.
        #[serde(skip_serializing_if = "Option::is_none")]
        field: Option<String>,
        /// A description of the input that would have been accepted.
        #[serde(skip_serializing_if = "Option::is_none")]
        expected: Option<String>,
    },
}

impl LineResult {
    pub(crate) fn taken(line: u64, receipt: Receipt) -> Self {
        Self::Taken(TakenLine { line, receipt })
    }

    pub(crate) fn refused(line: u64, problem: &Problem) -> Self {
        Self::not_taken(line, "refused", problem)
    }

    pub(crate) fn failed(line: u64, problem: &Problem) -> Self {
        Self::not_taken(line, "failed", problem)
    }

    fn not_taken(line: u64, status: &'static str, problem: &Problem) -> Self {
        let (code, detail, field, expected) = problem.parts();
        let owned = |text: Option<&str>| text.map(str::to_owned);
        Self::NotTaken {
            line,
            status,
            code,
            detail: detail.to_owned(),
            field: owned(field),
            expected: owned(expected),
        }
    }
}

/// The response to a liveness probe: the node is running.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Health {
    /// Always `healthy`.
    #[schema(value_type = String, examples("healthy"))]
    pub(crate) status: &'static str,
    /// The version of the program.
    #[schema(examples("0.1.0"))]
    pub(crate) version: String,
    /// The node's permanent id.
    pub(crate) node_id: String,
    /// The permanent id of the node's cluster; null until the node has founded or joined one.
    pub(crate) cluster_id: Option<String>,
    /// When the node started, in milliseconds since 1970. It tells apart two nodes that run on
    /// copies of one data folder, and so have the same id.
    pub(crate) started_at: u64,
    /// The format and protocol versions that the node supports.
    pub(crate) speaks: Speaks,
    /// The version that the node uses; null before there is a cluster, and while the node does not
    /// support the active version.
    pub(crate) active_version: Option<u16>,
}

/// The response to a readiness probe: the node can serve requests.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct Readiness {
    /// Always `ready`.
    #[schema(value_type = String, examples("ready"))]
    pub(crate) status: &'static str,
    /// Every readiness check.
    pub(crate) parts: Vec<ReadinessPart>,
    /// Problems that do not affect readiness, the worst first.
    pub(crate) findings: Vec<ReportedFinding>,
}
