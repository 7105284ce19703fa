//! The right answers: those of the lens over all records, on nodes that have cached nothing.
//!
//! The lens `none` reads every claim, and gives each its verdict. The reference is accepted only if
//! it has exactly the claims that the history stored, and if each winner was chosen among the same
//! candidates. So it relies on no shortcut that skips old claims.

use super::database::TestDatabase;
use super::json::{items, question, set, text};
use serde_json::Value;
use std::collections::BTreeMap;

/// The two ways to treat aliases.
pub(super) const ALIAS_MODES: [&str; 2] = ["ignore", "follow"];

/// The answers to all questions at one time, under one way to treat aliases.
#[derive(Debug, Default)]
pub(super) struct RightAnswers {
    /// The time for which the node answered, in milliseconds since the Unix epoch.
    pub(super) as_of_ms: u64,
    /// The answer of the default lens to each question.
    pub(super) answers: BTreeMap<String, Value>,
    /// The verdict on each claim, by its id.
    pub(super) verdicts: BTreeMap<String, ClaimVerdict>,
}

/// Where a claim is listed, and whether it counts there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ClaimVerdict {
    pub(super) question: String,
    /// The reason why the claim is excluded; `None` for a candidate.
    pub(super) exclusion: Option<String>,
}

impl RightAnswers {
    pub(super) fn read(database: &mut TestDatabase, aliases: &str, as_of_ms: u64) -> Self {
        let path = format!("/v1/query?limit=1000&aliases={aliases}&as_of={as_of_ms}.0");
        let all = database.get(&format!("{path}&lens=none"));
        Self {
            verdicts: items(&all["result"]["answers"])
                .iter()
                .flat_map(verdicts)
                .collect(),
            ..Self::of_page(&database.get(&path))
        }
    }

    /// Takes the answers of a page, without verdicts.
    pub(super) fn of_page(page: &Value) -> Self {
        let (as_of_ms, _) = text(&page["meta"]["as_of"]).split_once('.').unwrap();
        Self {
            as_of_ms: as_of_ms.parse().unwrap(),
            answers: by_question(page),
            verdicts: BTreeMap::new(),
        }
    }

    /// The values that hold on each question that has any.
    pub(super) fn holding(&self) -> BTreeMap<String, Value> {
        let answers = self
            .answers
            .iter()
            .filter(|(_, it)| !it["winner"].is_null());
        answers
            .map(|(question, it)| (question.clone(), values(it)))
            .collect()
    }
}

impl ClaimVerdict {
    /// Whether the claim was taken back or never counted, unlike one that has merely been replaced.
    /// Such a claim names no subject in a search, and needs no vector.
    pub(super) fn is_void(&self) -> bool {
        match self.exclusion.as_deref() {
            Some(
                "blocked" | "not_admitted" | "retracted" | "quarantined" | "source_withdrawn"
                | "dropped" | "not_curator",
            ) => true,
            None
            | Some(
                "superseded" | "superseded_epoch" | "lapsed" | "inactive" | "not_valid"
                | "outdated" | "repeated",
            ) => false,
            Some(other) => panic!("decide whether `{other}` makes a claim void"),
        }
    }
}

/// The answers of a page.
pub(super) fn by_question(page: &Value) -> BTreeMap<String, Value> {
    let answers = items(&page["result"]["answers"]).iter();
    answers.map(|it| (question(it), it.clone())).collect()
}

/// The values that hold in an answer, as a set.
pub(super) fn values(answer: &Value) -> Value {
    let winner = Some(&answer["winner"]).filter(|it| !it.is_null());
    let held = winner.into_iter().chain(items(&answer["beside"]));
    set(held.map(|it| it["object"]["value"].clone()))
}

/// The verdicts on the claims that an answer of any lens lists.
pub(super) fn verdicts(answer: &Value) -> BTreeMap<String, ClaimVerdict> {
    let verdict = |claim: &Value, reason: &Value| {
        let verdict = ClaimVerdict {
            question: question(answer),
            exclusion: reason.as_str().map(str::to_owned),
        };
        (text(&claim["id"]).to_owned(), verdict)
    };
    let winner = Some(&answer["winner"]).filter(|it| !it.is_null());
    let lists = ["candidates", "beside", "runners_up"].map(|it| items(&answer[it]));
    let candidates = lists.into_iter().flatten().chain(winner);
    let excluded = items(&answer["excluded"]).iter();
    candidates
        .map(|it| verdict(it, &Value::Null))
        .chain(excluded.map(|it| verdict(&it["claim"], &it["reason"])))
        .collect()
}
