//! The role [`DatabaseAudit`].

use crate::database::{
    AskedQuestion, AuditPage, AuditPlan, DatabaseFuture, ReadError, ServedRequest,
};
use api_types::admin::AuditedRequest;

/// Writes and searches the audit log.
pub trait DatabaseAudit: Send + Sync {
    /// Logs an answered query. Never waits: if there is no room, the entry is dropped and counted.
    fn note_asked(&self, asked: AskedQuestion);

    /// Searches the queries that this node answered, newest first.
    fn audit(&self, plan: AuditPlan) -> DatabaseFuture<'_, Result<AuditPage, ReadError>>;

    /// Logs a request other than a query. Never waits.
    fn note_request(&self, served: ServedRequest);

    /// Searches this node's log of requests other than queries.
    fn audited_requests(
        &self,
        plan: AuditPlan,
    ) -> DatabaseFuture<'_, Result<AuditPage<AuditedRequest>, ReadError>>;
}
