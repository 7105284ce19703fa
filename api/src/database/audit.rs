//! Types of the audit log: each question with its client and answer, and other requests with their
//! clients.

use axum::body::Bytes;
use model::{RecordId, Stamp, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use utoipa::ToSchema;

/// How many ids of an answer are kept; of more only the number.
pub const AUDITED_IDS_MAX: usize = 64;

/// A question that was answered just now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AskedQuestion {
    /// Where it came from.
    pub address: Option<IpAddr>,
    /// What the client calls itself.
    pub agent: Option<String>,
    /// The name of the key that it has.
    pub key: Option<String>,
    /// Path and parameters: repeating this request gives the same answer, as far as it was stable.
    pub question: String,
    /// The subject of the query, if it named one.
    pub subject: Option<String>,
    /// The lens.
    pub lens: &'static str,
    /// The version of its rules; none for a search that found nothing.
    pub lens_version: Option<u32>,
    /// Up to when accepted records were seen.
    pub as_of: Stamp,
    /// The claims in the answer, the first [`AUDITED_IDS_MAX`] of them.
    pub ids: Vec<RecordId>,
    /// How many claims there are in it.
    pub claims: u64,
    /// `result` as it was sent, piece by piece.
    pub result: Vec<Bytes>,
    /// What is kept of that.
    pub digest: ResultDigest,
}

/// The digest of a result: computed for the first audit entry that is written, and shared by all
/// requests that got the same result.
#[derive(Clone, Debug, Default)]
pub struct ResultDigest(Arc<OnceLock<DigestedResult>>);

/// A result in short.
#[derive(Clone, Debug)]
pub struct DigestedResult {
    /// The BLAKE3 of it, in hex.
    pub hash: String,
    /// The ids of the claims in it.
    pub ids: PrintedIds,
}

impl ResultDigest {
    /// The digest, computed now if no caller has done so yet.
    pub fn get_or_reckon(&self, reckon: impl FnOnce() -> DigestedResult) -> &DigestedResult {
        self.0.get_or_init(reckon)
    }
}

/// It follows from the result.
impl PartialEq for ResultDigest {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for ResultDigest {}

/// Ids of records, kept as the JSON that they are printed as: a list of hex.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PrintedIds(Arc<RawValue>);

impl PrintedIds {
    /// These.
    pub fn of(ids: &[RecordId]) -> Self {
        let hex: Vec<_> = ids.iter().map(ToString::to_string).collect();
        Self(
            to_raw_value(&hex)
                .unwrap_or_else(|error| unreachable!("a list of words is JSON: {error}"))
                .into(),
        )
    }

    /// Each in hex.
    pub fn printed(&self) -> Vec<String> {
        serde_json::from_str(self.0.get()).unwrap_or_default()
    }

    /// Whether this one is among them.
    pub fn contains(&self, id: &RecordId) -> bool {
        self.0.get().contains(&id.to_string())
    }
}

impl PartialEq for PrintedIds {
    fn eq(&self, other: &Self) -> bool {
        self.0.get() == other.0.get()
    }
}

impl Eq for PrintedIds {}

/// An answered question, as the audit log records it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Audited)]
pub struct AuditedAnswer {
    /// When, in milliseconds since the Unix epoch.
    #[schema(examples(1_785_000_000_000_u64))]
    pub at: u64,
    /// The address of the client, or of the proxy in front of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("10.0.0.7"))]
    pub address: Option<String>,
    /// What the client calls itself, in `X-Agent` or else `User-Agent`; the node does not verify
    /// it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub agent: Option<String>,
    /// The name of the client's key; absent if the cluster had no keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub key: Option<String>,
    /// The path and sorted parameters, including those that the node filled in. Repeating this
    /// request gives the same digest if `as_of` is at or before its `stable_at`. `*` replaces what
    /// is not recorded: search words, and all parameters of a question about an erased subject.
    #[schema(examples(
        "/v1/query?as_of=1785000000000.0&lens=authority&limit=100&subject=Tesla_Inc"
    ))]
    pub question: String,
    /// The subject of the query, if it named one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub subject: Option<String>,
    /// The lens.
    #[schema(examples("authority"))]
    pub lens: String,
    /// Up to when accepted records were seen.
    #[schema(examples("1785000000000.0"))]
    pub as_of: String,
    /// How many claims were in the answer.
    pub claims: u64,
    /// The ids of the first 64 claims.
    #[schema(value_type = Vec<String>)]
    pub ids: PrintedIds,
    /// The BLAKE3 hash of `result`, exactly as it was sent, in hex.
    pub digest: String,
    /// The version of the answer's rules and fields; absent if an earlier release answered. The
    /// same claims have a different digest under another version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples(5))]
    pub lens_version: Option<u32>,
}

/// A request that was answered and is no question: a write, an export, a feed, a record by its id,
/// a change by an operator, or one that was refused for who sent it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServedRequest {
    /// Where it came from.
    pub address: Option<IpAddr>,
    /// What the client calls itself.
    pub agent: Option<String>,
    /// The name of the key that it has.
    pub key: Option<String>,
    /// Method, path and parameters.
    pub request: String,
    /// Its body, if an operator sent it.
    pub body: Option<String>,
    /// The status of the answer.
    pub status: u16,
    /// 1, or 0 where this only names more records of a request.
    pub count: u64,
    /// The records that it sent or erased.
    pub records: Vec<RecordId>,
}

/// A request, as the audit log records it. Identical requests within a second are logged once, with
/// a count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = AuditedRequest)]
pub struct AuditedRequest {
    /// When the first of these requests arrived, in milliseconds since the Unix epoch.
    #[schema(examples(1_785_000_000_000_u64))]
    pub at: u64,
    /// The address of the client, or of the proxy in front of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("10.0.0.7"))]
    pub address: Option<String>,
    /// What the client calls itself, in `X-Agent` or else `User-Agent`; the node does not verify
    /// it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub agent: Option<String>,
    /// The name of the client's key, or `(this machine)` for the operator's key on the node's own
    /// machine; absent if the cluster has no keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub key: Option<String>,
    /// Method, path and parameters.
    #[schema(examples("POST /v1/admin/keys/revoke"))]
    pub request: String,
    /// Its body, if an operator sent it, up to 1 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub body: Option<String>,
    /// The response status; 499 if the client disconnected first.
    #[schema(examples(200))]
    pub status: u16,
    /// The number of requests; 0 in an entry that only lists more of their records.
    pub count: u64,
    /// The ids of the records that the requests sent and that may have been stored, or that they
    /// erased with a subject. When the audit log is full, the oldest ids are dropped before their
    /// entries are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub records: Vec<String>,
}

/// Which questions or other requests somebody wants to see.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AuditPlan {
    /// Asked at that time or later.
    pub since: Option<Timestamp>,
    /// Asked before.
    pub until: Option<Timestamp>,
    /// About this subject.
    pub subject: Option<String>,
    /// Asked by a client that gives this agent name.
    pub agent: Option<String>,
    /// With the key of this name.
    pub key: Option<String>,
    /// With this claim in the answer, or with this record in the request.
    pub id: Option<RecordId>,
    /// The most to return.
    pub limit: usize,
    /// Only what was asked before this place.
    pub before: Option<AuditPosition>,
}

/// A place in the order in which questions were asked. Opaque; only the node that gave it can read
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AuditPosition(pub u64);

/// Some questions, or other requests; the last first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditPage<Entry = AuditedAnswer> {
    /// They.
    pub entries: Vec<Entry>,
    /// Where to go on, if there may be more; there may be also where none was found.
    pub next: Option<AuditPosition>,
}

/// A page of questions that a node answered.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Questions)]
pub struct AuditedQuestions {
    /// The node that answered them.
    pub node_id: String,
    /// Newest first.
    pub questions: Vec<AuditedAnswer>,
    /// Where the next page begins, if there may be one.
    pub cursor: Option<String>,
}

/// A page of requests, other than questions, that a node answered.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Requests)]
pub struct AuditedRequests {
    /// The node that answered them.
    pub node_id: String,
    /// Newest first.
    pub requests: Vec<AuditedRequest>,
    /// Where the next page begins, if there may be one.
    pub cursor: Option<String>,
}
