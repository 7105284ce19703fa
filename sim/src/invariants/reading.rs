//! Reads that an invariant makes while the simulation runs, one at a time. As for a client, the
//! request is sent between two steps, and the answer comes some steps later.

use crate::client::HttpRequest;
use crate::cluster::{OpenQuestion, ProcessState, SimCluster};
use model::{Record, RecordId};
use std::collections::BTreeSet;
use std::time::Duration;

/// Timeout of a read.
const DEADLINE: Duration = Duration::from_secs(2);

/// The interval between reads is at least the elapsed time divided by this. Otherwise reads would
/// dominate the cost of long runs.
const PAUSE_PART: u32 = 6_000;

/// A node's response to a read that an invariant made.
#[derive(Debug)]
pub(super) struct AnsweredRead {
    /// The node that was asked.
    pub(super) node: usize,
    /// The subject of the read.
    pub(super) subject: String,
    /// When the read was sent, in time since the simulation began.
    pub(super) began: Duration,
    /// The claims in the answer.
    pub(super) claims: BTreeSet<RecordId>,
    /// The `freshness_ms` of the answer; `None` if it has none.
    pub(super) freshness: Option<Duration>,
}

/// A client that sends reads at intervals.
#[derive(Debug)]
pub(super) struct PeriodicReader {
    consistency: &'static str,
    every: Duration,
    next: Duration,
    asked: usize,
    under_way: Option<(AnsweredRead, OpenQuestion)>,
}

impl PeriodicReader {
    /// Creates a reader that uses `consistency`, with at least `every` between reads.
    pub(super) fn new(consistency: &'static str, every: Duration) -> Self {
        Self {
            consistency,
            every,
            next: Duration::ZERO,
            asked: 0,
            under_way: None,
        }
    }

    /// Polls the pending read, and returns it once it has succeeded. If none is pending and the
    /// next is due, queries one of `subjects` on a node that is up.
    pub(super) fn go_on<'a>(
        &mut self,
        cluster: &SimCluster,
        mut subjects: impl ExactSizeIterator<Item = &'a String>,
    ) -> Option<AnsweredRead> {
        if let Some((read, asking)) = self.under_way.take() {
            let Some(answer) = asking.answer() else {
                self.under_way = Some((read, asking));
                return None;
            };
            let answer = answer.ok().filter(|answer| answer.status == 200)?.json();
            let freshness = answer
                .pointer("/meta/freshness_ms")
                .and_then(serde_json::Value::as_u64);
            return Some(AnsweredRead {
                claims: claims(&answer),
                freshness: freshness.map(Duration::from_millis),
                ..read
            });
        }
        let nodes: Vec<_> = (0..cluster.nodes())
            .filter(|node| cluster.process(*node) == ProcessState::Up)
            .collect();
        if cluster.elapsed() < self.next || nodes.is_empty() || subjects.len() == 0 {
            return None;
        }
        self.next = cluster.elapsed() + self.every.max(cluster.elapsed() / PAUSE_PART);
        self.asked += 1;
        let node = nodes.get(self.asked % nodes.len()).copied()?;
        let count = subjects.len();
        let began = cluster.elapsed();
        let subject = subjects.nth(self.asked * 7 % count)?.clone();
        let path = format!(
            "/v1/query?subject={subject}&lens=none&consistency={}",
            self.consistency
        );
        let read = AnsweredRead {
            node,
            subject,
            began,
            claims: BTreeSet::new(),
            freshness: None,
        };
        self.under_way = Some((read, cluster.put(node, HttpRequest::get(path), DEADLINE)));
        None
    }
}

/// The subject of a claim; `None` for any other record.
pub(super) fn subject_of(record: &Record) -> Option<String> {
    record
        .body()
        .assertion()
        .map(|assertion| assertion.subject.as_str().to_owned())
}

/// Extracts all claim ids from a query response, including those of excluded claims.
fn claims(answer: &serde_json::Value) -> BTreeSet<RecordId> {
    let list = |value: &serde_json::Value, field: &str| {
        let list = value.get(field).and_then(serde_json::Value::as_array);
        list.cloned().unwrap_or_default()
    };
    let answers = list(answer.get("result").unwrap_or_default(), "answers");
    let excluded = |answer| {
        list(answer, "excluded")
            .into_iter()
            .filter_map(|excluded| excluded.get("claim").cloned())
    };
    let claims = answers.iter().flat_map(|answer| {
        list(answer, "candidates")
            .into_iter()
            .chain(excluded(answer))
    });
    claims
        .filter_map(|claim| RecordId::from_hex(claim.get("id")?.as_str()?))
        .collect()
}
