//! The fields of the index.

use crate::words;
use model::{AgentId, RecordId};
use tantivy::schema::{
    FAST, Field, INDEXED, IndexRecordOption, STORED, STRING, Schema, TextFieldIndexing, TextOptions,
};

/// The index format version. Raise it when the fields or the tokenisation change; an index of
/// another version is rebuilt.
pub(crate) const VERSION: &str = "2";

/// Names of the columns (fast fields), which are opened by name.
pub(crate) const ID_PARTS: [&str; 4] = ["id_0", "id_1", "id_2", "id_3"];
pub(crate) const SUBJECT: &str = "subject";
pub(crate) const PREDICATE: &str = "predicate";
pub(crate) const QUESTION: &str = "question";
pub(crate) const AGENT: &str = "agent";
pub(crate) const SOURCE: &str = "source";
pub(crate) const HOME: &str = "home";
pub(crate) const ACCEPTED: &str = "accepted";
pub(crate) const STATED: &str = "stated";

/// The fields of a document, which is a claim or a source. A source has only `id`, `key`, `agent`
/// and `source_words`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fields {
    /// The record id, split over four fields of eight bytes.
    pub(crate) id: [Field; 4],
    /// The first 8 bytes of the record id, used to remove records. Indexing whole ids costs three
    /// times as much.
    pub(crate) key: Field,
    /// The subject, predicate and value, tokenised.
    pub(crate) words: Field,
    /// The claim's notes, tokenised.
    pub(crate) notes: Field,
    /// The tokenised value, if it is a name of the subject.
    pub(crate) label: Field,
    /// The hash of each [`ClaimLink`] of the claim.
    pub(crate) links: Field,
    /// The subject, untokenised.
    pub(crate) subject: Field,
    /// The predicate, untokenised.
    pub(crate) predicate: Field,
    /// The hash of subject and predicate, used to collapse claims by question.
    pub(crate) question: Field,
    /// The id of each author.
    pub(crate) agent: Field,
    /// The id of the source that the claim cites.
    pub(crate) source: Field,
    /// A source's title, address and content, tokenised.
    pub(crate) source_words: Field,
    /// The partition of the subject.
    pub(crate) home: Field,
    /// The time at which a node accepted the claim.
    pub(crate) accepted: Field,
    /// The timestamp that the claim itself states.
    pub(crate) stated: Field,
    /// The claim's value, if it is a number.
    pub(crate) number: Field,
    /// The claim's value in Unix milliseconds, if it is a date or a time.
    pub(crate) date: Field,
    /// The claim's vector, quantised to one byte per element.
    pub(crate) vector: Field,
    /// The claim's image hash, for similarity search.
    pub(crate) image: Field,
}

/// A key for looking up all claims that share an attribute.
#[derive(Clone, Copy)]
pub(crate) enum ClaimLink<'a> {
    /// Claims about this subject.
    Subject(&'a str),
    /// Claims that cite this source.
    Source(&'a RecordId),
    /// Claims that cite this source and have this author.
    Citation(&'a RecordId, &'a AgentId),
    /// Claims that have a vector or an image hash.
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

/// Returns a record's key in the index: the first 8 bytes of its id.
pub(crate) fn key(id: &RecordId) -> u64 {
    shortened(&id.0)
}

/// Hashes a subject and a predicate to 64 bits.
pub(crate) fn question_hash(subject: &str, predicate: &str) -> u64 {
    let mut hash = blake3::Hasher::new();
    // NUL is a safe separator: subjects contain no control characters.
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
    // Only the length of `words` affects scores, so the other fields need no field norms.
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
