//! Compares the reads that explain how answers came about: changes, histories and traces.

use super::Comparison;
use crate::agreement::json::{items, question, set};
use crate::agreement::reference::{RightAnswers, values};
use serde_json::{Value, json};
use sim::client::HttpRequest;
use std::collections::BTreeMap;

impl Comparison<'_> {
    /// At every node, the changes since the previous comparison lead from its answers to the
    /// present ones.
    pub(super) fn changes(&mut self) {
        let Some(from) = self.earlier.map(|it| format!("{}.0", it.as_of_ms)) else {
            return;
        };
        // An erasure changes the past too, so the earlier answers are read again.
        let path = format!("/v1/query?limit=1000&aliases=ignore&as_of={from}");
        let before = RightAnswers::of_page(&self.restarted.get(&path)).holding();
        let after = self.right.plain().holding();
        let mut right = BTreeMap::new();
        for question in before.keys().chain(after.keys()) {
            let [old, new] = [&before, &after].map(|it| it.get(question).cloned());
            if old != new {
                right.insert(question, [old, new].map(|it| it.unwrap_or(json!([]))));
            }
        }
        let path = format!("/v1/changes?from={from}&aliases=ignore&limit=100");
        for node in 0..self.running.nodes() {
            let page = self.running.get_at(node, HttpRequest::get(&path));
            let change = |it: &Value| (question(it), [held(&it["before"]), held(&it["after"])]);
            let seen = BTreeMap::from_iter(items(&page["result"]["changes"]).iter().map(change));
            let asked = format!("{path} at node {node}");
            (self.found).expect("changes", &asked, &json!(seen), &json!(right));
        }
    }

    /// The latest step of a question's history has its present answer. Only the questions whose
    /// values have changed are asked.
    pub(super) fn histories(&mut self) {
        for (mode, (aliases, right)) in self.right.by_mode().enumerate() {
            for (question, answer) in &right.answers {
                let earlier = self
                    .earlier
                    .and_then(|it| it.modes[mode].answers.get(question));
                if earlier.map(values) != Some(values(answer)) {
                    let path = format!("/v1/history?{question}&aliases={aliases}&limit=1");
                    let seen = held(&self.running.get(&path)["result"]["steps"][0]["holds"]);
                    self.found.expect("history", &path, &seen, &values(answer));
                }
            }
        }
    }

    /// A claim's trace has the lens's verdict. Only the claims whose verdict has changed are asked.
    pub(super) fn traces(&mut self) {
        let earlier = self.earlier.map(|it| &it.plain().verdicts);
        let mut changed = self.right.plain().verdicts.clone();
        changed.retain(|id, verdict| earlier.and_then(|it| it.get(id)) != Some(verdict));
        let trace = |id| HttpRequest::get(format!("/v1/trace/{id}"));
        let requests = Vec::from_iter(changed.keys().map(trace));
        let traces = self.running.ask_all(&requests);
        for ((request, trace), verdict) in requests.iter().zip(traces).zip(changed.values()) {
            let seen = &trace["excluded"]["reason"];
            (self.found).expect("trace", &request.path, seen, &json!(verdict.exclusion));
        }
    }
}

/// The values of a past answer, as a set.
fn held(answer: &Value) -> Value {
    set(items(&answer["values"])
        .iter()
        .map(|it| it["value"].clone()))
}
