//! A client that follows the feed: when its node goes away, or is silent for too long, it goes on
//! at the next one from its last cursor, as `stemedb show feed --follow` does.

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
    /// The last cursor.
    pub cursor: Option<String>,
    /// How often it went on at another node.
    pub moves: u64,
}

impl Subscription {
    /// The records that it received so far.
    pub fn received(&self) -> MutexGuard<'_, ReceivedRecords> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Follows the feed for ever, beginning at the node with that number.
    pub async fn run(self, http: HttpClient, nodes: Arc<[SocketAddr]>, first: usize) {
        for node in (0..nodes.len()).cycle().skip(first) {
            let Some(to) = nodes.get(node).copied() else {
                return;
            };
            self.listen(&http, to).await;
            self.received().moves += 1;
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Takes what one node says, until it says no more.
    async fn listen(&self, http: &HttpClient, to: SocketAddr) {
        let from = self
            .received()
            .cursor
            .clone()
            .unwrap_or_else(|| "start".to_owned());
        let path = format!("/v1/feed?format=ndjson&from={from}");
        let Ok(Ok(mut lines)) = tokio::time::timeout(SILENCE_MAX, http.listen(to, path)).await
        else {
            return;
        };
        while let Ok(Ok(Some(line))) = tokio::time::timeout(SILENCE_MAX, lines.next()).await {
            self.take(&serde_json::from_slice(&line).unwrap_or_default());
        }
    }

    fn take(&self, line: &Value) {
        let text = |name: &str| line.get(name).and_then(Value::as_str);
        let mut received = self.received();
        if let Some(id) = text("id").and_then(RecordId::from_hex) {
            *received.records.entry(id).or_default() += 1;
        }
        if let Some(cursor) = text("cursor") {
            received.cursor = Some(cursor.to_owned());
        }
    }
}
