//! Decides what an erasure removes from audit entries; [`super::files`] rewrites them.
//!
//! No entry is removed: who asked, when, and the ids in the answer stay.

use api::{named_subjects, without_cursor, without_words};
use api_types::admin::{AuditedAnswer, AuditedRequest, HIDDEN};
use host::text_input::composed;
use model::record::{Edition, TableEdition};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;

/// The context for deriving the digest of a subject.
const DIGEST_CONTEXT: &str = "stemedb-v1 a subject that is to be erased";
/// Characters that separate a subject from the names nested under it.
const SEPARATORS: [char; 4] = ['/', '#', ':', '.'];

/// A hash that identifies a subject whose name must not be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SubjectDigest(pub(crate) [u8; 32]);

/// The subjects whose names must be scrubbed.
pub(crate) type ErasedSubjects = BTreeSet<SubjectDigest>;

/// An entry that an erasure may change.
pub(super) trait ScrubbedEntry: Serialize + DeserializeOwned {
    /// Removes search terms and these subjects' names. Returns whether the entry changed.
    fn scrub(&mut self, subjects: &ErasedSubjects) -> bool;
}

impl SubjectDigest {
    pub(crate) fn of(subject: &str) -> Self {
        Self(blake3::derive_key(DIGEST_CONTEXT, subject.as_bytes()))
    }

    /// The digest that stands for all subjects under `prefix`. No subject contains a zero byte.
    pub(crate) fn of_prefix(prefix: &str) -> Self {
        Self::of(&format!("{prefix}\0"))
    }
}

/// Returns a file's lines after scrubbing, or `None` if nothing changes. A line truncated by a
/// crash is dropped, since it may name any subject.
pub(super) fn scrubbed<Entry: ScrubbedEntry>(
    lines: &[u8],
    subjects: &ErasedSubjects,
) -> Option<Vec<u8>> {
    let mut left = Vec::with_capacity(lines.len());
    for line in lines.split_inclusive(|byte| *byte == b'\n') {
        let Ok(mut entry) = serde_json::from_slice::<Entry>(line) else {
            continue;
        };
        if !entry.scrub(subjects) {
            left.extend_from_slice(line);
        } else if serde_json::to_writer(&mut left, &entry).is_ok() {
            left.push(b'\n');
        }
    }
    (left != lines).then_some(left)
}

impl ScrubbedEntry for AuditedAnswer {
    fn scrub(&mut self, subjects: &ErasedSubjects) -> bool {
        let named = self.subject.take_if(|name| is_among(name, subjects));
        scrub_request(&mut self.question, subjects) || named.is_some()
    }
}

impl ScrubbedEntry for AuditedRequest {
    fn scrub(&mut self, subjects: &ErasedSubjects) -> bool {
        let names_one = |body: &mut String| {
            let body: Value = serde_json::from_str(body).unwrap_or_default();
            let members = body.as_object().into_iter().flat_map(|body| body.values());
            let mut texts = members.filter_map(Value::as_str);
            texts.any(|text| is_among(text, subjects))
        };
        let named = self.body.take_if(names_one);
        scrub_request(&mut self.request, subjects) || named.is_some()
    }
}

/// Redacts a request, of which an earlier release may have kept more. Returns whether it changed.
///
/// A request about an erased subject loses all its parameters, since they also hold its predicates.
/// It stays a valid request, for programs that replay every query.
fn scrub_request(request: &mut String, subjects: &ErasedSubjects) -> bool {
    let mut redacted = without_words(request);
    if !subjects.is_empty() && named_subjects(&redacted).is_none() {
        redacted = without_cursor(&redacted).into(); // it is opaque, and may hold any subject
    }
    let is_named = !subjects.is_empty()
        && named_subjects(&redacted)
            .is_none_or(|names| names.iter().any(|name| is_among(name, subjects)));
    let left = match request.split_once('?') {
        Some((path @ "/v1/constraints", _)) if is_named => format!("{path}?context={HIDDEN}"),
        Some((path, _)) if is_named => format!("{path}?subject={HIDDEN}"),
        Some(_) | None => redacted.into_owned(),
    };
    std::mem::replace(request, left) != *request
}

/// Whether `text` names an erased subject. Also matches a trailing separator or decomposed Unicode
/// letters, as a query does.
fn is_among(text: &str, subjects: &ErasedSubjects) -> bool {
    let is_erased = |name: &str| {
        let separators = name.match_indices(Edition::SEPARATORS);
        let ends = separators
            .flat_map(|(at, _)| [at, at + 1])
            .chain([name.len()]);
        let prefixes = ends.filter_map(|end| name.get(..end));
        let covering = prefixes.filter(|prefix| TableEdition::prefix_covers(prefix, name));
        let mut digests = (covering.map(SubjectDigest::of_prefix)).chain([SubjectDigest::of(name)]);
        digests.any(|digest| subjects.contains(&digest))
    };
    let mut names = [text].into_iter().chain(text.strip_suffix(SEPARATORS));
    !subjects.is_empty()
        && names.any(|name| is_erased(name) || (!name.is_ascii() && is_erased(&composed(name))))
}

#[test]
fn a_subject_is_taken_out_as_a_prefix_and_in_another_spelling() {
    let erased = [SubjectDigest::of("hr://zoë")].into();
    for (parameter, is_scrubbed) in [
        ("prefix=hr%3A%2F%2Fzo%C3%AB%2F", true),
        ("prefix=hr://zo%C3%AB%23", true),
        ("subject=hr://zoe%CC%88", true),
        ("prefix=hr://zo%C3%ABy/", false),
        ("prefix=hr://", false),
    ] {
        let mut request = format!("/v1/query?{parameter}");
        scrub_request(&mut request, &erased);
        assert_eq!(request == "/v1/query?subject=*", is_scrubbed, "{parameter}");
    }
}

#[test]
fn stored_conditions_and_cursors_do_not_outlive_an_erasure() {
    let erased = [SubjectDigest::of("ada")].into();
    for (stored, left) in [
        (
            "GET /v1/table/changes?prefix=a&where=subject+%3D+ada&from=t1YWRh",
            "GET /v1/table/changes?prefix=a&where=*&from=*",
        ),
        (
            "GET /v1/statements?cursor=04616461",
            "GET /v1/statements?cursor=*",
        ),
        (
            "/v1/statements?prefix=a&cursor=04616461",
            "/v1/statements?prefix=a&cursor=*",
        ),
        ("/v1/table?cursor=*&prefix=a", "/v1/table?cursor=*&prefix=a"),
    ] {
        let mut request = stored.to_owned();
        scrub_request(&mut request, &erased);
        assert_eq!(request, left);
    }
}
