//! The entries of the audit log, as operators read them.

use model::RecordId;
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use std::fmt::Write as _;
use std::sync::Arc;
use utoipa::ToSchema;

/// Maximum number of claim ids logged per answer. Further claims are only counted.
pub const AUDITED_IDS_MAX: usize = 64;
/// Bytes per id in a JSON array: 64 digits, two quotes, and a comma or the closing bracket.
const PRINTED_ID_BYTES: usize = 67;

/// Record ids, stored as a serialised JSON array of hex strings.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PrintedIds(Arc<RawValue>);

impl PrintedIds {
    /// Serialises the given ids.
    pub fn of(ids: &[RecordId]) -> Self {
        let mut list = String::with_capacity(1 + ids.len() * PRINTED_ID_BYTES);
        list.push('[');
        for (position, id) in ids.iter().enumerate() {
            let comma = if position == 0 { "" } else { "," };
            write!(list, "{comma}\"{id}\"").unwrap_or_default(); // cannot fail for a String
        }
        list.push(']');
        Self(
            RawValue::from_string(list)
                .unwrap_or_else(|error| unreachable!("a list of words is JSON: {error}"))
                .into(),
        )
    }

    /// Returns the ids as hex strings.
    pub fn printed(&self) -> Vec<String> {
        serde_json::from_str(self.0.get()).unwrap_or_default()
    }

    /// Whether the list contains `id`.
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
    /// When the query was answered, in milliseconds since the Unix epoch.
    #[schema(examples(1_785_000_000_000_u64))]
    pub at: u64,
    /// The address of the client, or of the proxy in front of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples("10.0.0.7"))]
    pub address: Option<String>,
    /// The client's self-reported name, from `X-Agent` or else `User-Agent`. It is not verified.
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
    /// The name of the lens that resolved the query.
    #[schema(examples("authority"))]
    pub lens: String,
    /// The query saw the records accepted up to this time.
    #[schema(examples("1785000000000.0"))]
    pub as_of: String,
    /// How many claims were in the answer.
    pub claims: u64,
    /// The ids of the first 64 claims.
    #[schema(value_type = Vec<String>)]
    pub ids: PrintedIds,
    /// The BLAKE3 hash of `result`, exactly as it was sent, in hex. It is `*` if the answer is
    /// withheld, since it may be about subjects that the key may not read: `claims` is then 0.
    pub digest: String,
    /// The version of the answer's rules and fields; absent if an earlier release answered. The
    /// same claims have a different digest under another version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, examples(5))]
    pub lens_version: Option<u32>,
    /// Whether the answer used aliases of its subjects; absent if an earlier release answered, or
    /// if the answer is withheld.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub aliased: Option<bool>,
}

impl AuditedAnswer {
    /// Whether the answer's details are hidden, so that the entry shows only the client and query.
    pub fn is_withheld(&self) -> bool {
        self.digest == HIDDEN
    }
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
    /// The client's self-reported name, from `X-Agent` or else `User-Agent`. It is not verified.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub agent: Option<String>,
    /// The name of the client's key, or `(this machine)` for the operator's key on the node's own
    /// machine; absent if the cluster has no keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub key: Option<String>,
    /// The request's HTTP method, path and query parameters.
    #[schema(examples("POST /v1/admin/keys/revoke"))]
    pub request: String,
    /// The first 1 KiB of the request body, for operators' requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub body: Option<String>,
    /// The response status; 499 if the client disconnected first.
    #[schema(examples(200))]
    pub status: u16,
    /// The number of identical requests that this audit entry stands for; 0 if it only continues
    /// another entry's list of record ids.
    pub count: u64,
    /// The ids of the records that the requests sent and that may have been stored, or that they
    /// erased with a subject. When the audit log is full, the oldest ids are dropped before their
    /// entries are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub records: Vec<String>,
}

/// A page of questions that a node answered.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Questions)]
pub struct AuditedQuestions {
    /// The node that answered the queries.
    pub node_id: String,
    /// The answered queries, newest first.
    pub questions: Vec<AuditedAnswer>,
    /// Where the next page begins, if there may be one.
    pub cursor: Option<String>,
}

/// A page of requests, other than questions, that a node answered.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Requests)]
pub struct AuditedRequests {
    /// The node that handled the requests.
    pub node_id: String,
    /// The requests, newest first.
    pub requests: Vec<AuditedRequest>,
    /// Where the next page begins, if there may be one.
    pub cursor: Option<String>,
}

/// Placeholder for a value that the audit log omits.
pub const HIDDEN: &str = "*";
