//! The notes that follow an answer: the next page's cursor, and warnings.

use api_types::answer::Meta;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use stemedb_client::{AnswerMark, NodeClient};
use terminal::connection::STALE_TABLE;
use terminal::escaping::harmless;

/// The note for an answer that is marked `may_be_incomplete`.
pub(super) const INCOMPLETE: &str = "This may be incomplete: records are lost or out of reach.";
/// The note for when the text index lacks acknowledged writes.
pub(super) const INDEX_BEHIND: &str =
    "The index is behind, so the latest claims may be missing: `ask` has them.";

/// The notes for the marks on all responses of one tool call.
#[derive(Clone, Default)]
pub(super) struct MarkNotes(Arc<Mutex<BTreeSet<&'static str>>>);

impl MarkNotes {
    /// Makes `client` report its marks here.
    pub(super) fn collect_from(&self, client: NodeClient) -> NodeClient {
        let notes = Arc::clone(&self.0);
        client.on_mark(move |mark| {
            host::lock(&notes).insert(match mark {
                AnswerMark::MayBeIncomplete => INCOMPLETE,
                AnswerMark::Stale => STALE_TABLE,
            });
        })
    }

    /// Appends the notes that `answer` does not have yet.
    pub(super) fn append_to(&self, answer: String) -> String {
        let mut notes = host::lock(&self.0).clone();
        notes.retain(|note| answer.lines().all(|line| line != *note));
        with_notes(answer, notes.into_iter().map(str::to_owned))
    }
}

/// The note that explains how to get the next page, if there is one.
pub(super) fn more(cursor: Option<&str>) -> Option<String> {
    cursor.map(|cursor| format!("There is more: ask again with the cursor {cursor}"))
}

/// Returns a page's notes: its cursor, and warnings about missing claims.
pub(super) fn warnings(meta: &Meta) -> impl Iterator<Item = String> {
    let warnings = [
        (meta.may_be_incomplete, INCOMPLETE),
        (
            !meta.damaged.is_empty(),
            "Some claims are left out because they are damaged.",
        ),
        (
            !meta.abridged.is_empty(),
            "Only the newest claims were considered.",
        ),
        (
            !meta.more_claims.is_empty(),
            "Only the strongest claims are listed.",
        ),
    ];
    let warnings = warnings.into_iter().filter(|(applies, _)| *applies);
    more(meta.cursor.as_deref())
        .into_iter()
        .chain(warnings.map(|(_, it)| it.to_owned()))
}

/// Appends notes to an answer. They are never truncated, however long the answer is.
pub(super) fn with_notes(answer: String, notes: impl IntoIterator<Item = String>) -> String {
    let notes = notes.into_iter().map(|note| harmless(&note));
    std::iter::once(answer)
        .chain(notes)
        .collect::<Vec<_>>()
        .join("\n")
}
