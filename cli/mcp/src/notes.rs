//! The lines that follow an answer: how to go on, and how far it can be relied on.

use api_types::answer::Meta;
use terminal::escaping::harmless;

/// What an agent reads if an answer is marked `may_be_incomplete`.
pub(super) const INCOMPLETE: &str = "This may be incomplete: records are lost or out of reach.";
/// What an agent reads if the text index lacks acknowledged writes.
pub(super) const INDEX_BEHIND: &str =
    "The index is behind, so the latest claims may be missing: `ask` has them.";

/// How to get the next page.
pub(super) fn more(cursor: Option<&str>) -> Option<String> {
    cursor.map(|cursor| format!("There is more: ask again with the cursor {cursor}"))
}

/// What else there is to know of a page.
pub(super) fn warnings(meta: &Meta) -> impl Iterator<Item = String> {
    let warnings = [
        (meta.may_be_incomplete, INCOMPLETE),
        (
            meta.stale,
            "The latest claims may be missing: a zone is cut off.",
        ),
        (
            !meta.damaged.is_empty(),
            "Some claims are left out because they are damaged.",
        ),
        (
            !meta.abridged.is_empty(),
            "Only the newest claims are looked at.",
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

/// An answer, and the notes that follow it however long it is.
pub(super) fn with_notes(answer: String, notes: impl IntoIterator<Item = String>) -> String {
    let notes = notes.into_iter().map(|note| harmless(&note));
    std::iter::once(answer)
        .chain(notes)
        .collect::<Vec<_>>()
        .join("\n")
}
