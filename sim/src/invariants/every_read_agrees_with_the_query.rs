//! The table, a search, a history and a list of changes show what a query shows as of the same
//! stable time. An export has every record that was acknowledged before it began.
//!
//! One node after the other is asked while the faults last. A node may refuse, but must not answer
//! wrongly. The answers are judged at rest, since the stable past does not change. The disputes
//! have no past: nodes keep their summaries up to date during the faults, and must end with the
//! disputes that a scan finds.

use super::shop_reads::{ShopRead, disputes_differ};
use super::tables::eventually;
use super::{Invariant, InvariantVerdict};
use crate::client::{HttpAnswer, HttpRequest};
use crate::cluster::{OpenQuestion, SimCluster};
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};
use model::RecordId;
use model::canonical::canonical_bytes;
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

/// Pause between two rounds of reads.
const PAUSE: Duration = Duration::from_millis(300);
const DEADLINE: Duration = Duration::from_secs(3);
const STABLE_TIME: &str = "/v1/table?subject=none&limit=1";
const DISPUTES: &str = "/v1/contested?limit=1";
const EXPORT: &str = "/v1/records?scope=cluster";

/// Checks the reads of the imported shops against queries. Nodes need a text index.
#[derive(Debug, Default)]
pub struct EveryReadAgreesWithTheQuery {
    rounds: usize,
    next: Duration,
    under_way: Vec<(Purpose, OpenQuestion)>,
    /// The stable time of the previous round, from which changes are asked.
    stable_before: Option<String>,
    answered: Vec<(ShopRead, Value)>,
    /// Number of exports that were found complete.
    exports: usize,
    is_checked: bool,
}

/// Why a request was sent.
#[derive(Debug)]
enum Purpose {
    /// To learn the stable time of this node, as of which it is asked next.
    StableTime(usize),
    Read(ShopRead),
    /// To keep the node's summary of disputes in use.
    Disputes,
    /// To see that the export has this many of the first acknowledged writes.
    Export(usize),
}

impl Invariant for EveryReadAgreesWithTheQuery {
    fn name(&self) -> &'static str {
        "every_read_agrees_with_the_query"
    }

    fn watch(&mut self, cluster: &SimCluster, _: &[WrittenRecord]) -> InvariantVerdict {
        if self.under_way.is_empty() && cluster.elapsed() >= self.next && !self.is_checked {
            self.rounds += 1;
            let node = self.rounds % cluster.nodes();
            self.ask(cluster, node, STABLE_TIME, Purpose::StableTime(node));
        }
        for (purpose, question) in std::mem::take(&mut self.under_way) {
            self.next = cluster.elapsed() + PAUSE;
            match question.answer() {
                None => self.under_way.push((purpose, question)),
                Some(Ok(answer)) if answer.status == 200 => self.take(cluster, purpose, &answer)?,
                Some(_) => {}
            }
        }
        Ok(())
    }

    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure> {
        self.is_checked = true;
        let mut telling = BTreeSet::new();
        for (read, page) in std::mem::take(&mut self.answered) {
            let seen = read.shown(&page);
            let right = read.expected(run)?;
            if seen != right {
                let (node, path) = (read.node, read.path());
                return Ok(Err(format!(
                    "node {node} answered {path} with {seen:?}, but queries give {right:?}"
                )));
            }
            telling.extend((!seen.is_empty()).then_some(read.kind));
        }
        if telling.len() < ShopRead::KINDS.len() || self.exports == 0 {
            let exports = self.exports;
            return Ok(Err(format!(
                "too few reads had results: {telling:?}, and {exports} exports"
            )));
        }
        eventually(run, disputes_differ)
    }
}

impl EveryReadAgreesWithTheQuery {
    fn ask(&mut self, cluster: &SimCluster, node: usize, path: &str, purpose: Purpose) {
        let question = cluster.put(node, HttpRequest::get(path), DEADLINE);
        self.under_way.push((purpose, question));
    }

    fn take(
        &mut self,
        cluster: &SimCluster,
        purpose: Purpose,
        answer: &HttpAnswer,
    ) -> InvariantVerdict {
        match purpose {
            Purpose::StableTime(node) => self.ask_round(cluster, node, &answer.json()),
            Purpose::Read(read) => {
                let page = answer.json();
                if ShopRead::is_whole(&page) {
                    self.answered.push((read, page));
                }
            }
            Purpose::Disputes => {}
            Purpose::Export(due) => {
                if let Some(id) = missing_from(answer, cluster, due) {
                    return Err(format!("an export lacks the acknowledged record {id}"));
                }
                self.exports += 1;
            }
        }
        Ok(())
    }

    fn ask_round(&mut self, cluster: &SimCluster, node: usize, page: &Value) {
        self.ask(cluster, node, DISPUTES, Purpose::Disputes);
        let due = cluster.history().acknowledgements();
        self.ask(cluster, node, EXPORT, Purpose::Export(due));
        let Some(as_of) = page.pointer("/meta/stable_at").and_then(Value::as_str) else {
            return;
        };
        let before = self.stable_before.replace(as_of.to_owned());
        let from = before.filter(|it| it.as_str() < as_of);
        for kind in ShopRead::KINDS {
            let read = ShopRead {
                kind,
                node,
                from: from.clone().unwrap_or_else(|| as_of.to_owned()),
                as_of: as_of.to_owned(),
                town: self.rounds % 2,
            };
            self.ask(cluster, node, &read.path(), Purpose::Read(read));
        }
    }
}

/// Finds one of the first `due` acknowledged records that an export does not have.
fn missing_from(export: &HttpAnswer, cluster: &SimCluster, due: usize) -> Option<RecordId> {
    let unsigned = |json: &[u8]| {
        let mut record: Value = serde_json::from_slice(json).ok()?;
        record.as_object_mut()?.remove("signatures");
        record.sort_all_objects();
        Some(record.to_string())
    };
    let lines = export.body.split(|byte| *byte == b'\n');
    let exported = BTreeSet::from_iter(lines.map(unsigned));
    let acknowledged = cluster.history().acknowledged(0).into_iter().take(due);
    acknowledged
        .map(|write| write.record)
        .find(|it| !exported.contains(&unsigned(&canonical_bytes(it.body()))))
        .map(|it| it.id())
}
