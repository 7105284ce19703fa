//! The role [`DatabaseAudit`].

use crate::database::{
    AskedQuestion, AuditPage, AuditPlan, DatabaseFuture, ReadError, ServedRequest,
};
use api_types::admin::AuditedRequest;

/// Writes and searches the audit log.
pub trait DatabaseAudit: Send + Sync {
    /// Notes who was answered what. Never waits: an entry for which there is no room is counted,
    /// and not kept.
    fn note_asked(&self, asked: AskedQuestion);

    /// Which questions this node was asked, the last first.
    fn audit(&self, plan: AuditPlan) -> DatabaseFuture<'_, Result<AuditPage, ReadError>>;

    /// Has a request noted that is no question; never waits.
    fn note_request(&self, served: ServedRequest);

    /// Who did what else at this node.
    fn audited_requests(
        &self,
        plan: AuditPlan,
    ) -> DatabaseFuture<'_, Result<AuditPage<AuditedRequest>, ReadError>>;
}
