//! Compares the reads of a running database with the [reference](super::reference).

mod answers;
mod erased;
mod past;
mod search;
mod streams;

pub(super) use streams::{PrefixCopy, TableFollower};

use super::database::TestDatabase;
use super::history::Script;
use super::json::difference;
use super::reads::{content, every_read, needs_text_index};
use super::reference::{ALIAS_MODES, RightAnswers};
use serde_json::Value;
use sim::client::HttpRequest;
use std::collections::BTreeMap;

/// The first difference that each comparison found, by the comparison's name.
#[derive(Debug, Default)]
pub(super) struct Disagreements(pub(super) BTreeMap<String, String>);

impl Disagreements {
    /// Compares two databases' responses to the same requests. Each route is a comparison of its
    /// own, whose name begins with `law`.
    pub(super) fn expect_all(
        &mut self,
        law: &str,
        asked: &[HttpRequest],
        [seen, right]: [Vec<Value>; 2],
    ) {
        for (HttpRequest { path, .. }, (seen, right)) in
            asked.iter().zip(seen.into_iter().zip(right))
        {
            let name = format!("{law} {}", path.split(['/', '?']).nth(2).unwrap());
            // Two equal failures would prove nothing. But a file needs `as_of` during a merge.
            let is_malformed = right["status"] == 400 && right["field"] != "as_of";
            if is_malformed || right["status"].as_u64() >= Some(500) {
                self.0
                    .insert(name.clone(), format!("{path} is refused: {right}"));
            }
            let [seen, right] = [seen, right].map(content);
            self.expect(&name, path, &seen, &right);
        }
    }

    /// Notes a difference between a response to `asked` and the right one.
    pub(super) fn expect(&mut self, name: &str, asked: &str, seen: &Value, right: &Value) {
        if let Some(difference) = difference(seen, right) {
            let entry = self.0.entry(name.to_owned());
            entry.or_insert_with(|| format!("in {asked}, {difference}"));
        }
    }
}

/// The right answers at one time.
#[derive(Debug)]
pub(super) struct Reference {
    as_of_ms: u64,
    /// The answers under each of [`ALIAS_MODES`].
    modes: [RightAnswers; 2],
}

impl Reference {
    fn by_mode(&self) -> impl Iterator<Item = (&'static str, &RightAnswers)> {
        ALIAS_MODES.into_iter().zip(&self.modes)
    }

    /// The answers that ignore aliases.
    fn plain(&self) -> &RightAnswers {
        &self.modes[0]
    }
}

/// One comparison of all reads, between two steps.
pub(super) struct Comparison<'a> {
    running: &'a mut TestDatabase,
    pub(super) restarted: TestDatabase,
    script: &'a Script,
    /// The reference of the previous comparison, if there was one.
    earlier: Option<&'a Reference>,
    pub(super) right: Reference,
    pub(super) found: Disagreements,
}

impl<'a> Comparison<'a> {
    /// Reads the right answers for the present.
    pub(super) fn begin(
        running: &'a mut TestDatabase,
        script: &'a Script,
        earlier: Option<&'a Reference>,
    ) -> Self {
        let as_of_ms = running.now_ms();
        let mut restarted = running.restarted_copy();
        let modes = ALIAS_MODES.map(|it| RightAnswers::read(&mut restarted, it, as_of_ms));
        Self {
            running,
            restarted,
            script,
            earlier,
            right: Reference { as_of_ms, modes },
            found: Disagreements::default(),
        }
    }

    /// Makes the comparisons that need no state of their own.
    pub(super) fn reads(&mut self) {
        self.reference_has_all_claims();
        self.erasures_revive_nothing();
        self.no_file_has_an_erased_value();
        self.queries();
        self.changes();
        self.constraints();
        self.table();
        self.histories();
        self.traces();
        self.disputes();
        self.searches();
        self.missing_vectors();
        self.counts();
        self.caches();
    }

    /// No read depends on what a node has cached.
    fn caches(&mut self) {
        let mut requests = every_read(self.script);
        // The changes of the table take long, and have a comparison of their own.
        requests.retain(|it| !needs_text_index(it) && !it.path.contains("/table/changes"));
        let seen = self.running.ask_all(&requests);
        let right = self.restarted.ask_all(&requests);
        self.found.expect_all("restart", &requests, [seen, right]);
    }
}
