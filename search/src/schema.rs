//! The fields of the index.

use crate::words;
use model::RecordId;
use tantivy::schema::{
    FAST, Field, INDEXED, IndexRecordOption, STORED, STRING, Schema, TextFieldIndexing, TextOptions,
};

/// Names of columns, by which they are read.
pub(crate) const SUBJECT: &str = "subject";
pub(crate) const PREDICATE: &str = "predicate";
pub(crate) const QUESTION: &str = "question";
pub(crate) const AGENT: &str = "agent";
pub(crate) const SOURCE: &str = "source";
pub(crate) const HOME: &str = "home";
pub(crate) const ACCEPTED: &str = "accepted";

/// A document is a claim, or a source: that has only `id`, `source`, `agent` and `source_words`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fields {
    /// The id of the record.
    pub(crate) id: Field,
    /// Its first 8 bytes, by which records are removed: whole ids cost three times as much.
    pub(crate) key: Field,
    /// Subject, predicate and value, as words.
    pub(crate) words: Field,
    /// What else the claim says, as words.
    pub(crate) notes: Field,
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
    /// A value that is a number.
    pub(crate) number: Field,
    /// When a value that is a day or a time begins.
    pub(crate) date: Field,
}

impl Fields {
    /// The fields in which words are looked for.
    pub(crate) fn of_words(&self) -> [Field; 3] {
        [self.words, self.notes, self.source_words]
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
    let text = TextOptions::default().set_indexing_options(indexing);
    let fields = Fields {
        id: schema.add_bytes_field("id", STORED),
        key: schema.add_u64_field("key", INDEXED),
        words: schema.add_text_field("words", text.clone()),
        notes: schema.add_text_field("notes", text.clone()),
        subject: schema.add_text_field(SUBJECT, TextOptions::default().set_fast("raw")),
        predicate: schema.add_text_field(PREDICATE, STRING | FAST),
        question: schema.add_u64_field(QUESTION, FAST),
        agent: schema.add_text_field(AGENT, STRING | FAST),
        source: schema.add_text_field(SOURCE, STRING | FAST),
        source_words: schema.add_text_field("source_words", text),
        home: schema.add_u64_field(HOME, FAST),
        accepted: schema.add_u64_field(ACCEPTED, FAST),
        number: schema.add_f64_field("number", FAST),
        date: schema.add_i64_field("date", FAST),
    };
    (schema.build(), fields)
}
