//! Counts the answers on an import's subjects that changed while it ran.

use crate::edition::narrow_prefix;
use api_types::answer::{Aliases, ChangeCounts, CountedChanges};
use common::text::{counted, grouped};
use model::Stamp;
use std::collections::BTreeSet;
use std::time::Duration;
use stemedb_client::NodeClient;

/// Maximum subjects queried one by one. Larger sets are queried by their common prefix.
const SUBJECTS_MAX: usize = 16;
/// Minimum timeout for counting changes. After a longer import, the timeout is the import's
/// duration.
const TIME_MIN: Duration = Duration::from_secs(2);
/// Minimum number of ties for suggesting `stemedb review`. Fewer are quicker to decide by hand.
const TIES_WORTH_A_REVIEW: u64 = 10;

/// The subjects of the claims that an import signs.
#[derive(Debug, Default)]
pub(super) struct ImportedSubjects {
    /// The first distinct subjects, up to `SUBJECTS_MAX + 1` so that overflow is detectable.
    first: BTreeSet<String>,
    prefix: Option<String>,
    /// Whether the import may also have changed answers to questions on which it made no claim.
    pub(super) reach_further: bool,
}

/// Counts of the answers that changed during an import.
#[derive(Debug)]
pub struct ChangedAnswers {
    /// The time since which changes were counted.
    since: String,
    /// The address of the database, as a word of a command.
    url: String,
    counts: ChangeCounts,
    /// True if the counts may be incomplete, for example after a timeout or a node failure.
    is_partial: bool,
}

/// Fetches the cluster's current time; `None` if that fails, as with a write-only access key.
pub(super) fn cluster_time(client: &NodeClient) -> Option<Stamp> {
    let nothing = client.count_rows(&[("subject", "agent://".to_owned())]);
    nothing.ok()?.meta.as_of.parse().ok()
}

pub(super) fn has_aliases(client: &NodeClient) -> bool {
    let reply = client.get("/v1/aliases", &[("limit", "1".to_owned())]);
    let page = reply.ok().and_then(|it| it.parsed::<Aliases>().ok());
    page.is_some_and(|it| !it.aliases.is_empty())
}

impl ImportedSubjects {
    pub(super) fn note(&mut self, subject: &str) {
        narrow_prefix(&mut self.prefix, subject);
        if self.first.len() <= SUBJECTS_MAX && !self.first.contains(subject) {
            self.first.insert(subject.to_owned());
        }
    }

    /// Extends the common prefix to one under which the import has compared its claims.
    pub(super) fn cover(&mut self, prefix: &str) {
        if self.prefix.is_some() {
            narrow_prefix(&mut self.prefix, prefix);
        }
    }

    /// Counts the answers that changed after `since`; `None` if there are no subjects or the node
    /// returns no count. `elapsed` returns how long the import has run.
    pub(super) fn count_changes(
        &self,
        client: &NodeClient,
        since: String,
        elapsed: impl Fn() -> Duration,
    ) -> Option<ChangedAnswers> {
        let deadline = elapsed() + elapsed().max(TIME_MIN);
        let prefix = self.prefix.clone()?;
        // The count for a subject is that of its whole row, which another subject may share.
        let are_few = self.first.len() <= SUBJECTS_MAX && !self.reach_further;
        let parts = match are_few && (self.first.len() == 1 || !has_aliases(client)) {
            true => Vec::from_iter(self.first.iter().map(|it| Some(("subject", it.clone())))),
            false => vec![Some(("prefix", prefix)).filter(|(_, it)| !it.is_empty())],
        };
        let mut changed = None::<ChangedAnswers>;
        for part in parts {
            let mut cursor = None;
            loop {
                let mut terms = vec![("from", since.clone())];
                terms.extend(part.clone().into_iter().chain(cursor));
                terms.extend((!self.reach_further).then(|| ("only", "claimed".to_owned())));
                let reply = (elapsed() < deadline).then(|| client.get("/v1/changes/count", &terms));
                let page = reply.and_then(|it| it.ok()?.parsed::<CountedChanges>().ok());
                let Some(CountedChanges { result, meta }) = page else {
                    return changed.map(|it| ChangedAnswers {
                        is_partial: true,
                        ..it
                    });
                };
                let so_far = changed.get_or_insert_with(|| ChangedAnswers {
                    url: common::text::shell_word(client.url()),
                    since: since.clone(),
                    counts: ChangeCounts::default(),
                    is_partial: false,
                });
                so_far.counts += result;
                so_far.is_partial |= meta.may_be_incomplete || !meta.gaps.is_empty();
                cursor = meta.cursor.map(|cursor| ("cursor", cursor));
                if cursor.is_none() {
                    break;
                }
            }
        }
        changed
    }
}

impl ChangedAnswers {
    /// Formats the counts of new, changed, removed and tied answers as JSON.
    pub fn json(&self) -> serde_json::Value {
        let ChangeCounts {
            new,
            changed,
            gone,
            ties,
        } = self.counts;
        serde_json::json!({
            "new": new,
            "changed": changed,
            "gone": gone,
            "ties": ties.unwrap_or(0),
            "complete": !self.is_partial,
            "from": self.since,
        })
    }

    /// Formats the counts as text, and suggests a review if there are many ties.
    pub fn note(&self) -> String {
        match self.counts.ties.filter(|ties| *ties >= TIES_WORTH_A_REVIEW) {
            Some(ties) => format!(
                "{}\n{} are ties, which the newer claim wins: `stemedb review` finds out which \
                 source to believe",
                self.changes(),
                counted(ties, "answer")
            ),
            None => self.changes(),
        }
    }

    fn changes(&self) -> String {
        let Self { since, url, .. } = self;
        let ChangeCounts {
            new, changed, gone, ..
        } = self.counts;
        let line = match (new + changed + gone, self.is_partial) {
            (0, false) => return "no answer changed".to_owned(),
            (0, true) => "could not finish counting the changed answers".to_owned(),
            (all, is_partial) => format!(
                "{}{} changed: {} new, {} with another value, {} gone",
                if is_partial { "at least " } else { "" },
                counted(all, "answer"),
                grouped(new),
                grouped(changed),
                grouped(gone),
            ),
        };
        format!("{line}; `stemedb show changes --from {since} --url {url}` lists them")
    }
}
