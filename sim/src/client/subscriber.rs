//! A client that follows the feed: when its node goes away, or is silent for too long, it goes on
//! at the next one from its last cursor, as `stemedb show feed --follow` does.

use super::copied_table::{CopiedTable, TABLE_TERMS};
use super::http::HttpClient;
use model::RecordId;
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How long a node may say nothing: it says something every ten seconds at least.
const SILENCE_MAX: Duration = Duration::from_secs(15);
/// How long to wait before the next node is asked.
const PAUSE: Duration = Duration::from_millis(200);

/// The records that a subscriber received. Clones are the same.
#[derive(Clone, Debug, Default)]
pub struct Subscription(Arc<Mutex<ReceivedRecords>>);

/// See [`Subscription`].
#[derive(Debug, Default)]
pub struct ReceivedRecords {
    /// How often it received each record.
    pub records: BTreeMap<RecordId, u64>,
    /// Its copy of the resolved table, if it keeps one.
    pub table: Option<CopiedTable>,
    /// How often it went on at another node.
    pub moves: u64,
}

impl Subscription {
    /// One that also keeps a copy of the table. Its node compares the table again and again, which
    /// costs more than all else in a scenario.
    pub fn with_copy() -> Self {
        let subscription = Self::default();
        subscription.received().table = Some(CopiedTable::default());
        subscription
    }

    /// The records that it received so far.
    pub fn received(&self) -> MutexGuard<'_, ReceivedRecords> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Follows its streams for ever, beginning at the node with that number.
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
