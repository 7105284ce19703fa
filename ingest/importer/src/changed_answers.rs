//! How many answers changed while an import ran, on its subjects.

use crate::edition::narrow_prefix;
use api_types::answer::{ChangeCounts, CountedChanges};
use std::collections::BTreeSet;
use std::time::Duration;
use stemedb_client::NodeClient;
use terminal::text::{counted, grouped};

/// Up to so many subjects are compared one by one, and more by their prefix.
const SUBJECTS_MAX: usize = 16;
/// The count may take as long as the import did, and at least so long.
const TIME_MIN: Duration = Duration::from_secs(2);
/// Fewer ties than these are sooner decided one by one.
const TIES_WORTH_A_REVIEW: u64 = 10;

/// The subjects of the claims that an import signs.
#[derive(Debug, Default)]
pub(super) struct ImportedSubjects {
    /// One more than the limit, if there are more.
    first: BTreeSet<String>,
    prefix: Option<String>,
    /// Whether answers may have changed on questions that got no claim.
    pub(super) reach_further: bool,
}

/// What was counted.
#[derive(Debug)]
pub(super) struct ChangedAnswers {
    /// The time with which answers were compared.
    since: String,
    counts: ChangeCounts,
    /// Whether the time ran out, or the node failed.
    is_partial: bool,
}

/// The time of the cluster, unless the key may not read.
pub(super) fn cluster_time(client: &NodeClient) -> Option<String> {
    let nothing = client.count_rows(&[("subject", "agent://".to_owned())]);
    Some(nothing.ok()?.meta.as_of)
}

impl ImportedSubjects {
    pub(super) fn note(&mut self, subject: &str) {
        narrow_prefix(&mut self.prefix, subject);
        if self.first.len() <= SUBJECTS_MAX && !self.first.contains(subject) {
            self.first.insert(subject.to_owned());
        }
    }

    /// The changes since a time; nothing if there are no subjects, or the node does not count.
    /// `elapsed` tells how long the import has run.
    pub(super) fn count_changes(
        &self,
        client: &NodeClient,
        since: String,
        elapsed: impl Fn() -> Duration,
    ) -> Option<ChangedAnswers> {
        let deadline = elapsed() + elapsed().max(TIME_MIN);
        let prefix = self.prefix.clone()?;
        let parts = match self.first.len() <= SUBJECTS_MAX && !self.reach_further {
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
    /// For a program.
    pub(super) fn json(&self) -> serde_json::Value {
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

    /// For a person.
    pub(super) fn note(&self) -> String {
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
        let since = &self.since;
        let ChangeCounts {
            new, changed, gone, ..
        } = self.counts;
        let line = match (new + changed + gone, self.is_partial) {
            (0, false) => return "no answer changed".to_owned(),
            (0, true) => "the changed answers were not counted to the end".to_owned(),
            (all, is_partial) => format!(
                "{}{} changed: {} new, {} with another value, {} gone",
                if is_partial { "at least " } else { "" },
                counted(all, "answer"),
                grouped(new),
                grouped(changed),
                grouped(gone),
            ),
        };
        format!("{line}; `stemedb show changes --from {since}` lists them")
    }
}
