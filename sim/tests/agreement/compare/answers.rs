//! Compares the reads that show present answers: queries, the table and disputes.

use super::Comparison;
use crate::agreement::history::{PREDICATES, Team};
use crate::agreement::json::{items, question, set, text};
use crate::agreement::reference::{by_question, verdicts};
use serde_json::{Value, json};
use sim::client::HttpRequest;
use std::collections::BTreeMap;

impl Comparison<'_> {
    /// The reference is as of the present and has every stored claim, and its default lens saw the
    /// same candidates.
    pub(super) fn reference_has_all_claims(&mut self) {
        let stored = set(self.script.claims().map(|(id, _)| id.to_string()));
        for (aliases, right) in self.right.by_mode() {
            let [seen, present] = [right.as_of_ms, self.right.as_of_ms].map(Value::from);
            self.found.expect("the present", "`as_of`", &seen, &present);
            let listed = set(right.verdicts.keys().cloned());
            self.found.expect("all claims", aliases, &listed, &stored);
            let seen = BTreeMap::from_iter(right.answers.values().flat_map(verdicts));
            for (id, verdict) in &right.verdicts {
                // An answer leaves out old claims that are excluded.
                if verdict.exclusion.is_none() || seen.contains_key(id) {
                    let [seen, right] = [seen.get(id), Some(verdict)].map(|it| format!("{it:?}"));
                    let asked = format!("the verdict on {id} with aliases={aliases}");
                    (self.found).expect("skipped claims", &asked, &seen.into(), &right.into());
                }
            }
        }
    }

    /// Every node gives the right answers one by one, in pages, and for several prefixes.
    pub(super) fn queries(&mut self) {
        for (aliases, right) in self.right.by_mode() {
            let single = |it| HttpRequest::get(format!("/v1/query?{it}&aliases={aliases}"));
            let requests = Vec::from_iter(right.answers.keys().map(single));
            let pages = self.running.ask_all(&requests);
            for ((request, page), right) in requests.iter().zip(pages).zip(right.answers.values()) {
                let seen = &page["result"]["answers"][0];
                self.found.expect("query", &request.path, seen, right);
            }
        }
        let right = json!(self.right.plain().answers);
        for node in 0..self.running.nodes() {
            let path = "/v1/query?aliases=ignore";
            let request = HttpRequest::get(format!("{path}&limit=1"));
            let first = self.running.get_at(node, request);
            let mut paged = by_question(&first);
            if let Some(cursor) = first["meta"]["cursor"].as_str() {
                let request = HttpRequest::get(format!("{path}&limit=1000&cursor={cursor}"));
                paged.extend(by_question(&self.running.get_at(node, request)));
            }
            let asked = format!("{path} at node {node}");
            self.found.expect("pages", &asked, &json!(paged), &right);
            let request = HttpRequest::get(format!("{path}&limit=1000"));
            let request = request.with_key(&self.running.keys.both);
            let parts = by_question(&self.running.get_at(node, request));
            self.found.expect("prefixes", &asked, &json!(parts), &right);
        }
        // The first prefix has subjects below it, and the second is one.
        let ours = Team::Ours.prefix();
        for prefix in [ours.to_owned(), format!("{ours}/1")] {
            let path = format!("/v1/query?aliases=ignore&limit=1000&prefix={prefix}&segments=true");
            let mut right = self.right.plain().answers.clone();
            right.retain(|question, _| {
                let rest = question.strip_prefix(&format!("subject={prefix}"));
                rest.is_some_and(|it| it.starts_with(['/', '&']))
            });
            let seen = by_question(&self.running.get(&path));
            (self.found).expect("segments", &path, &json!(seen), &json!(right));
        }
    }

    /// Every node has the latest constraints, which it reads with several queries.
    pub(super) fn constraints(&mut self) {
        let forbidding = self
            .script
            .claims()
            .filter(|(_, it)| it.predicate.as_str() == "forbidden");
        let Some((_, claim)) = forbidding.max_by_key(|(_, it)| it.timestamp) else {
            return;
        };
        let path = format!("/v1/constraints?context={}", claim.subject);
        let right = self.restarted.get(&path);
        for node in 0..self.running.nodes() {
            let seen = self.running.get_at(node, HttpRequest::get(&path));
            let asked = format!("{path} at node {node}");
            self.found.expect("constraints", &asked, &seen, &right);
        }
    }

    /// The table's cells have the values of the answers.
    pub(super) fn table(&mut self) {
        for (aliases, right) in self.right.by_mode() {
            let path = format!("/v1/table?valid_at=now&aliases={aliases}");
            let page = self.running.get(&path);
            let mut cells = BTreeMap::new();
            for row in items(&page["result"]["rows"]) {
                for predicate in PREDICATES {
                    let cell = &row["cells"][predicate];
                    let values = match &cell["value"] {
                        Value::Null => continue,
                        Value::Array(values) => set(values.clone()),
                        one @ (Value::Bool(_)
                        | Value::Number(_)
                        | Value::String(_)
                        | Value::Object(_)) => json!([one]),
                    };
                    let subject = text(&row["subject"]);
                    cells.insert(format!("subject={subject}&predicate={predicate}"), values);
                }
            }
            (self.found).expect("table", &path, &json!(cells), &json!(right.holding()));
        }
    }

    /// The list of disputes and their ranking have the questions that `skeptic` finds contested.
    pub(super) fn disputes(&mut self) {
        let path = "/v1/contested?limit=100&wait_ms=4000";
        let seen = self.running.get(path);
        let ranking = "/v1/skeptic?open=questions&valid_at=each&aliases=follow&ranked=true";
        let ranked = self.running.get(ranking);
        let scan = "/v1/skeptic?open=questions&valid_at=each&aliases=follow&limit=1000";
        let right = self.restarted.get(scan);
        let lists = [
            &seen["result"]["questions"],
            &ranked["result"]["answers"],
            &right["result"]["answers"],
        ];
        let [seen, ranked, right] = lists.map(|it| set(items(it).iter().map(question)));
        self.found.expect("disputes", path, &seen, &right);
        self.found.expect("disputes", ranking, &ranked, &right);
    }
}
