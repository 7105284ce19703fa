//! Finds the records of imports and merges whose texts may name an erased subject.
//!
//! They hold no subject and no value, but a file, a table or a prefix can be named after a person.
//! Such records are reported and not erased, since a similar name proves nothing.

use crate::erasure::Erasures;
use api::database::EraseError;
use api_types::admin::{HistoryMention, HistoryMentions};
use model::record::{
    Edition, Import, ImportedRecords, MergeAliases, MergeRun, MergeStart, OpaqueKind as _, Subject,
    TableEdition,
};
use model::{RecordKind, Stamp};
use std::collections::BTreeMap;
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::stored::StoredRecord;

/// Maximum number of records that a report lists. The others are only counted.
const MENTIONS_MAX: usize = 1_000;
/// A subject's last segment needs this many letters to be searched for, so row numbers are not.
const LETTERS_MIN: usize = 3;

/// The kinds of records that form the history, each with its index list.
const HISTORY: [(RecordKind, Option<u8>); 6] = [
    (RecordKind::Import, Import::LIST),
    (RecordKind::TableEdition, TableEdition::LIST),
    (RecordKind::ImportedRecords, ImportedRecords::LIST),
    (RecordKind::MergeAliases, MergeAliases::LIST),
    (RecordKind::MergeRun, MergeRun::LIST),
    (RecordKind::MergeStart, MergeStart::LIST),
];

/// The forms in which a text may name one subject.
struct SoughtName {
    /// The subject without the separators at its end.
    bare: String,
    /// The [`words`] of its last segment; `None` if they are too short to mean anything.
    words: Option<String>,
}

impl Erasures {
    /// Lists the records of the history that may name one of these subjects. Reads them all.
    pub(super) async fn mentions_in_history(
        &self,
        names: &[Subject],
    ) -> Result<HistoryMentions, EraseError> {
        let sought = Vec::from_iter(names.iter().map(|it| SoughtName::of(it.as_str())));
        let found = self.read(move |reader| {
            let mut listed = BTreeMap::new();
            let mut unlisted = 0;
            let mut take = |kind: RecordKind, record: &StoredRecord| {
                let mut texts = texts_of(record).into_iter();
                let text = texts.find(|text| sought.iter().any(|it| it.is_in(text)))?;
                if listed.len() == MENTIONS_MAX {
                    unlisted += 1;
                    return None;
                }
                let mention = HistoryMention {
                    id: record.id().to_string(),
                    kind: kind.as_str().to_owned(),
                    text,
                };
                listed.insert((kind, record.id()), mention);
                Some(record.id())
            };
            let from = LogPosition::START;
            let mut imports = Vec::new();
            for (kind, list) in HISTORY {
                let visit = &mut |record| {
                    imports.extend(take(kind, &record).filter(|_| kind == RecordKind::Import));
                };
                if let Some(list) = list.map(ReferenceAnchor::list) {
                    reader.visit_referring(list, ReferenceKind::Opaque, from, Stamp::MAX, visit)?;
                }
            }
            // Earlier releases put the name of an import into the reason of its undo.
            for import in &imports {
                let visit = &mut |record| _ = take(RecordKind::Retraction, &record);
                let relation = ReferenceKind::Retraction;
                reader.visit_referring(import.into(), relation, from, Stamp::MAX, visit)?;
            }
            Ok(HistoryMentions {
                records: listed.into_values().collect(),
                unlisted,
            })
        });
        found.await
    }
}

impl SoughtName {
    fn of(subject: &str) -> Self {
        let bare = subject.trim_end_matches(Edition::SEPARATORS);
        let segment = bare.rsplit(Edition::SEPARATORS).next().unwrap_or(bare);
        let letters = segment.chars().filter(|it| it.is_alphabetic());
        // Scripts without letter case, such as Chinese, have names of two characters.
        let is_long = !segment.is_ascii() || letters.count() >= LETTERS_MIN;
        Self {
            bare: bare.to_owned(),
            words: is_long.then(|| words(segment)),
        }
    }

    fn is_in(&self, text: &str) -> bool {
        let rest = text.strip_prefix(&self.bare);
        rest.is_some_and(|it| it.is_empty() || it.starts_with(Edition::SEPARATORS))
            || (self.words.as_ref()).is_some_and(|name| words(text).contains(name.as_str()))
    }
}

/// The words of a text in lower case, with a space before and after each.
fn words(text: &str) -> String {
    let lower = text.to_lowercase();
    let words = lower.split(|it: char| !it.is_alphanumeric());
    let words = Vec::from_iter(words.filter(|word| !word.is_empty()));
    format!(" {} ", words.join(" "))
}

/// The texts of a record of the history that a user chose.
fn texts_of(record: &StoredRecord) -> Vec<String> {
    let mut texts = Vec::new();
    if let Some(undo) = record.retraction() {
        texts.push(undo.body.reason.as_str().to_owned());
    } else if let Some(import) = record.view::<Import>() {
        texts.extend([import.file, import.name].map(|it| it.to_string()));
    } else if let Some(edition) = record.view::<TableEdition>() {
        texts.push(edition.table.to_string());
        texts.extend(edition.prefixes.iter().map(ToString::to_string));
    } else if let Some(list) = record.view::<ImportedRecords>() {
        texts.extend(list.prefixes.iter().map(ToString::to_string));
    } else if let Some(list) = record.view::<MergeAliases>() {
        texts.push(list.prefix.to_string());
    } else if let Some(run) = record.view::<MergeRun>() {
        texts.push(run.prefix.to_string());
    } else if let Some(start) = record.view::<MergeStart>() {
        texts.push(start.prefix.to_string());
    }
    texts
}

#[test]
fn a_text_names_a_subject_by_its_prefix_or_by_the_words_of_its_last_segment() {
    for (subject, text, expected) in [
        ("hr://a/Ada King", "cv/ada_king-2026.csv", true),
        ("merged://club/Ada King/", "Ada.King", true),
        ("hr://a/ada", "canada.csv", false),
        ("hr://a/ada", "hr://a/", false),
        ("hr://a/17", "hr://a/17/", true),
        ("hr://a/17", "hr://a/170/", false),
        ("hr://", "hr://ada/", true),
        ("hr://a/17", "staff-17", false),
        ("hr://a/李明", "李明.csv", true),
    ] {
        let found = SoughtName::of(subject).is_in(text);
        assert_eq!(found, expected, "{subject} in {text}");
    }
}
