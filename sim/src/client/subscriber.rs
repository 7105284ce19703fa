//! A client that follows the feed. If its node fails or times out, it resumes from its last cursor
//! on the next node, as `stemedb show feed --follow` does.

use super::copied_table::{CopiedTable, TABLE_TERMS};
use super::http::HttpClient;
use model::RecordId;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Read timeout of a feed. A healthy node sends a line at least every ten seconds.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// Delay before connecting to the next node.
const PAUSE: Duration = Duration::from_millis(200);

/// Shared handle to the records that a subscriber has received.
#[derive(Clone, Debug, Default)]
pub struct Subscription(Arc<Mutex<ReceivedRecords>>);

/// The data that a [`Subscription`] has received from the feed so far.
#[derive(Debug, Default)]
pub struct ReceivedRecords {
    /// Number of times that each record was received.
    pub records: BTreeMap<RecordId, u64>,
    /// The subscriber's copy of the resolved table, if it keeps one.
    pub table: Option<CopiedTable>,
    /// Number of failovers to another node.
    pub moves: u64,
}

impl Subscription {
    /// Creates a subscription that also keeps a copy of the table. The node then diffs the table
    /// repeatedly, which dominates a scenario's CPU time.
    pub fn with_copy() -> Self {
        let subscription = Self::default();
        subscription.received().table = Some(CopiedTable::default());
        subscription
    }

    /// Locks and returns the records received so far.
    pub fn received(&self) -> MutexGuard<'_, ReceivedRecords> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Follows the feed, and the table's changes if a copy is kept, starting at node `first`. Never
    /// returns.
    pub async fn run(self, http: HttpClient, nodes: Arc<[SocketAddr]>, first: usize) {
        let follow = |path| {
            self.clone()
                .follow(http.clone(), Arc::clone(&nodes), first, path)
        };
        if self.received().table.is_some() {
            tokio::spawn(follow(format!(
                "/v1/table/changes?format=ndjson&{TABLE_TERMS}"
            )));
        }
        follow("/v1/feed?format=ndjson".to_owned()).await;
    }

    async fn follow(self, http: HttpClient, nodes: Arc<[SocketAddr]>, first: usize, path: String) {
        let mut cursor = "start".to_owned();
        for to in nodes.iter().cycle().skip(first) {
            let opened = tokio::time::timeout(
                SILENCE_MAX,
                http.listen(*to, format!("{path}&from={cursor}")),
            );
            if let Ok(Ok(mut lines)) = opened.await {
                while let Ok(Ok(Some(line))) = tokio::time::timeout(SILENCE_MAX, lines.next()).await
                {
                    self.take(
                        &serde_json::from_slice(&line).unwrap_or_default(),
                        &mut cursor,
                    );
                }
            }
            self.received().moves += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn take(&self, line: &Value, cursor: &mut String) {
        let text = |name: &str| line.get(name).and_then(Value::as_str);
        let mut received = self.received();
        if let Some(id) = text("id").and_then(RecordId::from_hex) {
            *received.records.entry(id).or_default() += 1;
        }
        if let Some(table) = &mut received.table {
            table.apply(line);
        }
        if let Some(next) = text("cursor") {
            next.clone_into(cursor);
        }
    }
}
