//! The fields of the index.

use crate::words;
use model::{AgentId, RecordId};
use tantivy::schema::{
    FAST, Field, INDEXED, IndexRecordOption, STORED, STRING, Schema, TextFieldIndexing, TextOptions,
};

/// Changes with the fields and with what a word is. An index of another version is made anew.
pub(crate) const VERSION: &str = "2";

/// Names of columns, by which they are read.
pub(crate) const ID_PARTS: [&str; 4] = ["id_0", "id_1", "id_2", "id_3"];
pub(crate) const SUBJECT: &str = "subject";
pub(crate) const PREDICATE: &str = "predicate";
pub(crate) const QUESTION: &str = "question";
pub(crate) const AGENT: &str = "agent";
pub(crate) const SOURCE: &str = "source";
pub(crate) const HOME: &str = "home";
pub(crate) const ACCEPTED: &str = "accepted";
pub(crate) const STATED: &str = "stated";

/// A document is a claim, or a source: that has only `id`, `key`, `agent` and `source_words`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fields {
    /// The id of the record, eight bytes in each.
    pub(crate) id: [Field; 4],
    /// Its first 8 bytes, by which records are removed: whole ids cost three times as much.
    pub(crate) key: Field,
    /// Subject, predicate and value, as words.
    pub(crate) words: Field,
    /// What else the claim says, as words.
    pub(crate) notes: Field,
    /// A value that names the subject, as words.
    pub(crate) label: Field,
    /// Each [`ClaimLink`] of the claim.
    pub(crate) links: Field,
    /// The whole subject.
    pub(crate) subject: Field,
    /// The whole predicate.
    pub(crate) predicate: Field,
    /// A hash of both, by which claims are collapsed.
    pub(crate) question: Field,
    /// The id of each author.
    pub(crate) agent: Field,
    /// The id of the source.
    pub(crate) source: Field,
    /// What a source is called, where it is and what it says, as words.
    pub(crate) source_words: Field,
    /// The home of the subject.
    pub(crate) home: Field,
    /// The stamp of the record.
    pub(crate) accepted: Field,
    /// The time that the claim gives itself.
    pub(crate) stated: Field,
    /// A value that is a number.
    pub(crate) number: Field,
    /// When a value that is a day or a time begins.
    pub(crate) date: Field,
    /// A small copy of the vector.
    pub(crate) vector: Field,
    /// The hash of the image.
    pub(crate) image: Field,
}

/// What claims have in common, and are looked up by.
#[derive(Clone, Copy)]
pub(crate) enum ClaimLink<'a> {
    /// They are about this subject.
    Subject(&'a str),
    /// They cite this source.
    Source(&'a RecordId),
    /// They cite it, and have this author.
    Citation(&'a RecordId, &'a AgentId),
    /// They have a vector or an image.
    Likeness,
}

impl ClaimLink<'_> {
    pub(crate) fn hash(self) -> u64 {
        match self {
            Self::Subject(subject) => question_hash(subject, ""),
            Self::Source(source) => key(source),
            Self::Citation(source, author) => {
                let mut hash = blake3::Hasher::new();
                shortened(
                    hash.update(&source.0)
                        .update(&author.0)
                        .finalize()
                        .as_bytes(),
                )
            }
            Self::Likeness => 0,
        }
    }
}

/// The key of a record.
pub(crate) fn key(id: &RecordId) -> u64 {
    shortened(&id.0)
}

/// The hash of a question.
pub(crate) fn question_hash(subject: &str, predicate: &str) -> u64 {
    let mut hash = blake3::Hasher::new();
    // No subject has a control character.
    hash.update(subject.as_bytes()).update(&[0]);
    shortened(hash.update(predicate.as_bytes()).finalize().as_bytes())
}

fn shortened(hash: &[u8; 32]) -> u64 {
    hash.first_chunk().copied().map_or(0, u64::from_be_bytes)
}

pub(crate) fn schema() -> (Schema, Fields) {
    let mut schema = Schema::builder();
    let indexing = TextFieldIndexing::default()
        .set_tokenizer(words::NAME)
        .set_index_option(IndexRecordOption::WithFreqs);
    let text = TextOptions::default().set_indexing_options(indexing.clone());
    // Only the length of `words` counts for a score.
    let other_text = TextOptions::default().set_indexing_options(indexing.set_fieldnorms(false));
    let fields = Fields {
        id: ID_PARTS.map(|name| schema.add_u64_field(name, FAST)),
        key: schema.add_u64_field("key", INDEXED),
        words: schema.add_text_field("words", text),
        notes: schema.add_text_field("notes", other_text.clone()),
        label: schema.add_text_field("label", other_text.clone()),
        links: schema.add_u64_field("links", INDEXED),
        subject: schema.add_text_field(SUBJECT, TextOptions::default().set_fast("raw")),
        predicate: schema.add_text_field(PREDICATE, STRING | FAST),
        question: schema.add_u64_field(QUESTION, FAST),
        agent: schema.add_text_field(AGENT, STRING | FAST),
        source: schema.add_text_field(SOURCE, TextOptions::default().set_fast("raw")),
        source_words: schema.add_text_field("source_words", other_text),
        home: schema.add_u64_field(HOME, FAST),
        accepted: schema.add_u64_field(ACCEPTED, FAST),
        stated: schema.add_u64_field(STATED, FAST),
        number: schema.add_f64_field("number", FAST),
        date: schema.add_i64_field("date", FAST),
        vector: schema.add_bytes_field("vector", STORED),
        image: schema.add_bytes_field("image", STORED),
    };
    (schema.build(), fields)
}
