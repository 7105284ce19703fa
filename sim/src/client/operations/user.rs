//! Carries out operations, each like a new process: it has no write token, and reads at any node,
//! whether or not that node is ready. Every request is repeated until it succeeds.

use super::import::ImportedFile;
use super::{OperationLog, UserOperation};
use crate::chance::SimRng;
use crate::client::{HttpAnswer, HttpClient, HttpRequest, NodeChoice, Workload, write};
use crate::history::RunHistory;
use api_types::answer::{NextImport, StatementList};
use model::Record;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Pause before a failed read is repeated, and between two looks at whether clients write.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The part of a client that imports and curates.
#[derive(Debug)]
pub(crate) struct OperatingUser {
    pub(crate) workload: Workload,
    pub(crate) http: HttpClient,
    pub(crate) nodes: Arc<[SocketAddr]>,
    /// Writes follow the policy of the background load, so that recovery times stay comparable.
    pub(crate) choice: NodeChoice,
    pub(crate) chance: SimRng,
    /// Whether clients write.
    pub(crate) on: Arc<AtomicBool>,
    pub(crate) history: RunHistory,
    pub(crate) log: OperationLog,
    /// The sequence of the first import that the cluster stored as the edition of a table. All
    /// later ones are such editions too.
    pub(crate) tables_since: Option<u64>,
}

impl OperatingUser {
    /// Carries out the operations of the log. Never returns.
    pub(crate) async fn run(mut self) {
        loop {
            let Some(operation) = self.log.current() else {
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            };
            let is_acknowledged = self.carry_out(operation).await;
            self.log.end(is_acknowledged);
            let next = turmoil::elapsed() + self.workload.operation_pause;
            while turmoil::elapsed() < next && !self.log.is_finishing() {
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Returns false, with nothing sent, if the cluster's format is too old for the operation.
    async fn carry_out(&mut self, operation: UserOperation) -> bool {
        match operation {
            UserOperation::Import(file) => {
                if self.tables_since.is_none() && self.next_import().await.takes_editions {
                    self.tables_since = Some(file.import.sequence);
                }
                let pages = self.statements(&file).await;
                let records = match self.tables_since {
                    Some(_) => file.records(&pages),
                    None => file.earlier_records(&pages),
                };
                for record in records {
                    self.store(&record).await;
                }
            }
            UserOperation::Undo(file) => {
                if (self.tables_since).is_none_or(|first| file.import.sequence < first) {
                    return false;
                }
                self.store(&file.undo()).await;
            }
            UserOperation::Curate(record) => {
                if self.active_version().await < u64::from(record.body().since()) {
                    return false;
                }
                self.store(&record).await;
            }
        }
        true
    }

    async fn statements(&mut self, file: &ImportedFile) -> Vec<StatementList> {
        let mut pages = Vec::new();
        let mut next = Some(String::new());
        while let Some(cursor) = next {
            let path = file.listing_path(self.tables_since.is_some()) + &cursor;
            let page: StatementList = self
                .read(&path, |it| serde_json::from_slice(&it.body).ok())
                .await;
            next = page.meta.cursor.as_ref().map(|it| format!("&cursor={it}"));
            pages.push(page);
        }
        pages
    }

    async fn next_import(&mut self) -> NextImport {
        let path = "/v1/imports/next?stem=shops";
        self.read(path, |it| serde_json::from_slice(&it.body).ok())
            .await
    }

    async fn active_version(&mut self) -> u64 {
        self.read("/v1/health", |it| it.json().get("active_version")?.as_u64())
            .await
    }

    /// Asks one node after the other, until one gives an answer that `parse` accepts.
    async fn read<T>(&mut self, path: &str, parse: fn(&HttpAnswer) -> Option<T>) -> T {
        let deadline = self.workload.read_deadline();
        let first = self.chance.index(self.nodes.len());
        for to in self.nodes.iter().cycle().skip(first) {
            self.until_allowed().await;
            let answer = self.http.ask(*to, HttpRequest::get(path), deadline).await;
            let taken = answer.as_ref().ok().filter(|it| it.status == 200);
            if let Some(parsed) = taken.and_then(parse) {
                return parsed;
            }
            let answer = answer.map(|it| it.text());
            tracing::info!(target: "sim", %to, path, ?answer, "the user's read failed");
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        unreachable!("a cluster has a node")
    }

    async fn store(&mut self, record: &Record) {
        loop {
            self.until_allowed().await;
            let written = write(
                &self.http,
                &self.nodes,
                &self.choice,
                self.chance.index(self.nodes.len()),
                record.clone(),
                self.workload.attempt_deadline,
                &self.history,
            );
            if written.await {
                return;
            }
        }
    }

    /// Waits while the scenario wants a quiet cluster.
    async fn until_allowed(&self) {
        while !self.on.load(Ordering::Relaxed) && !self.log.is_finishing() {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}
