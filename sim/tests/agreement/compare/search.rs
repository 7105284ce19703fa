//! Compares the reads that use the text index.

use super::Comparison;
use crate::agreement::history::{Team, WORDS};
use crate::agreement::json::{items, question, set, text};
use crate::agreement::reference::values;
use model::Assertion;
use model::lens::ClaimValue;
use model::record::Embedding;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

impl Comparison<'_> {
    /// A word finds each question with a candidate that has the word as its value, or as a name of
    /// its subject. A hit shows the question's present answer.
    pub(super) fn searches(&mut self) {
        for word in WORDS {
            let has_word = |it: &Assertion| ClaimValue::from(&it.object) == ClaimValue::Text(word);
            let names = self.script.claims().filter(|(id, claim)| {
                claim.predicate.as_str() == "name" && has_word(claim) && !self.is_void(id)
            });
            let named = BTreeSet::from_iter(names.map(|(_, claim)| &claim.subject));
            let matches = self.script.claims();
            let matches = matches.filter(|(_, it)| has_word(it) || named.contains(&it.subject));
            let matches = Vec::from_iter(matches.map(|(id, _)| id.to_string()));
            for (aliases, right) in self.right.by_mode() {
                let verdicts = matches.iter().filter_map(|id| right.verdicts.get(id));
                let candidates = verdicts.filter(|it| it.exclusion.is_none());
                let questions = candidates.map(|it| &it.question);
                let hits =
                    BTreeMap::from_iter(questions.map(|it| (it, values(&right.answers[it]))));
                let path = format!("/v1/search?q={word}&aliases={aliases}&limit=100&detail=brief");
                let page = self.running.get(&path);
                let answers = items(&page["result"]["hits"])
                    .iter()
                    .map(|it| &it["answer"]);
                let seen = BTreeMap::from_iter(answers.map(|it| (question(it), values(it))));
                (self.found).expect("search", &path, &json!(seen), &json!(hits));
            }
        }
    }

    /// The claims without a vector are listed, unless they are void.
    pub(super) fn missing_vectors(&mut self) {
        let records = [Team::Ours, Team::Theirs].map(|it| self.script.records(it));
        let embeddings = (records.into_iter().flatten()).filter_map(|it| it.body().view());
        let embedded = BTreeSet::from_iter(embeddings.map(|it: Embedding| it.target));
        let ids = self.script.claims().map(|(id, _)| id);
        let missing = ids.filter(|id| !embedded.contains(id) && !self.is_void(id));
        let right = BTreeMap::from_iter(missing.map(|id| (id.to_string(), "listed")));
        let path = "/v1/unembedded?model=m&limit=256";
        let page = self.running.get(path);
        let seen = items(&page["claims"]).iter();
        let seen = BTreeMap::from_iter(seen.map(|it| (text(&it["id"]), "listed")));
        (self.found).expect("missing vectors", path, &json!(seen), &json!(right));
    }

    /// All stored claims are counted, whatever their verdict.
    pub(super) fn counts(&mut self) {
        let mut counts = BTreeMap::<_, u64>::new();
        for (_, claim) in self.script.claims() {
            *counts.entry(claim.subject.as_str()).or_default() += 1;
        }
        let term = |(name, claims)| json!({"name": name, "claims": claims});
        let right = set(counts.into_iter().map(term));
        let path = "/v1/terms?by=subject";
        let seen = set(items(&self.running.get(path)["terms"]).to_vec());
        self.found.expect("counts", path, &seen, &right);
    }

    fn is_void(&self, claim: &model::RecordId) -> bool {
        let verdict = self.right.plain().verdicts.get(&claim.to_string());
        verdict.is_none_or(|it| it.is_void())
    }
}
