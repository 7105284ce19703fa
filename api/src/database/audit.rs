//! Types of the audit log: each question with its client and answer, and other requests with their
//! clients.

use api_types::access::SubjectScope;
use api_types::admin::{AuditedAnswer, PrintedIds};
use axum::body::Bytes;
use model::{RecordId, Stamp, Timestamp};
use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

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
    /// The claims in the answer, the first `AUDITED_IDS_MAX` of them.
    pub ids: Vec<RecordId>,
    /// How many claims there are in it.
    pub claims: u64,
    /// Whether it drew on other names of its subjects.
    pub is_aliased: bool,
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
    /// Only questions that a reader of these subjects [may see](AuditPlan::shows).
    pub within: SubjectScope,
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
