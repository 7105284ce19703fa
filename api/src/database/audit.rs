//! Types of the audit log, which records queries with their clients and answers, and other requests
//! with their clients.

use super::ResultDigest;
use api_types::access::SubjectScope;
use api_types::admin::AuditedAnswer;
use axum::body::Bytes;
use model::{RecordId, Stamp, Timestamp};
use std::net::IpAddr;

/// A query that was just answered, for the audit log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AskedQuestion {
    /// The client's IP address.
    pub address: Option<IpAddr>,
    /// The client's self-declared name.
    pub agent: Option<String>,
    /// The name of the client's access key.
    pub key: Option<String>,
    /// The path and parameters. Repeating this request gives the same answer, if its time was
    /// stable.
    pub question: String,
    /// The subject of the query, if it named one.
    pub subject: Option<String>,
    /// The name of the lens that resolved the query.
    pub lens: &'static str,
    /// The lens version; `None` for a search that found nothing.
    pub lens_version: Option<u32>,
    /// The answer covers records accepted up to this time.
    pub as_of: Stamp,
    /// The ids of the first `AUDITED_IDS_MAX` claims in the answer.
    pub ids: Vec<RecordId>,
    /// The total number of claims in the answer.
    pub claims: u64,
    /// Whether the answer drew on aliases of its subjects.
    pub is_aliased: bool,
    /// The bytes of `result` as they were sent, in chunks.
    pub result: Vec<Bytes>,
    /// The digest that the audit log stores in place of `result`.
    pub digest: ResultDigest,
}

/// A request other than a query, for the audit log: a write, an export, a feed, a lookup by id, an
/// operator's change, or a request that was denied access.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServedRequest {
    /// The client's IP address.
    pub address: Option<IpAddr>,
    /// The client's self-declared name.
    pub agent: Option<String>,
    /// The name of the client's access key.
    pub key: Option<String>,
    /// The request's HTTP method, path and query parameters.
    pub request: String,
    /// The request body, kept only for an operator's requests.
    pub body: Option<String>,
    /// The HTTP status of the response.
    pub status: u16,
    /// The number of requests that this audit entry counts: 1, or 0 if it only continues another
    /// entry's list of record ids.
    pub count: u64,
    /// The records that the request sent or erased.
    pub records: Vec<RecordId>,
}

/// A search of the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct AuditPlan {
    /// Only requests made at or after this time.
    pub since: Option<Timestamp>,
    /// Only requests made before this time.
    pub until: Option<Timestamp>,
    /// Only queries about this subject.
    pub subject: Option<String>,
    /// Only requests from clients that give this agent name.
    pub agent: Option<String>,
    /// Only requests made with the key of this name.
    pub key: Option<String>,
    /// Only entries with this claim in the answer, or this record in the request.
    pub id: Option<RecordId>,
    /// Only queries that a reader of these subjects [may see](AuditPlan::shows).
    pub within: SubjectScope,
    /// The maximum number of entries to return.
    pub limit: usize,
    /// Only entries before this position in the audit log.
    pub before: Option<AuditPosition>,
}

/// An opaque position in the audit log, valid only on the node that issued it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AuditPosition(pub u64);

/// A page of audit entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditPage<Entry = AuditedAnswer> {
    /// The entries, newest first.
    pub entries: Vec<Entry>,
    /// Where to continue, if there may be more entries. It can be set even on an empty page.
    pub next: Option<AuditPosition>,
}
