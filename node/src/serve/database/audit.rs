//! Writes and searches the audit log.

use super::{NodeDatabase, SharedDatabase};
use crate::audit::{AuditEntry, search};
use api::database::{
    AskedQuestion, AuditPage, AuditPlan, DatabaseAudit, DatabaseFuture, ReadError, ServedRequest,
};
use api_types::admin::AuditedRequest;
use std::path::Path;

#[deny(clippy::missing_trait_methods)]
impl DatabaseAudit for SharedDatabase {
    fn note_asked(&self, asked: AskedQuestion) {
        self.0.audit.note(asked, self.0.state.clock.wall_ms());
    }

    fn audit(&self, plan: AuditPlan) -> DatabaseFuture<'_, Result<AuditPage, ReadError>> {
        self.read(move |database| database.audited(&database.audit.folder, &plan))
    }

    fn note_request(&self, served: ServedRequest) {
        let now = self.0.state.clock.wall_ms();
        self.0.audit.note_request(served, now);
    }

    fn audited_requests(
        &self,
        plan: AuditPlan,
    ) -> DatabaseFuture<'_, Result<AuditPage<AuditedRequest>, ReadError>> {
        self.read(move |database| {
            let folder = database.audit.request_folder();
            database.audited(&folder, &plan)
        })
    }
}

impl NodeDatabase {
    fn audited<Entry: AuditEntry>(
        &self,
        folder: &Path,
        plan: &AuditPlan,
    ) -> Result<AuditPage<Entry>, ReadError> {
        search(self.audit.disk.as_ref(), folder, plan).map_err(|error| {
            tracing::error!(%error, "the audit log cannot be read");
            ReadError::Fault
        })
    }
}
