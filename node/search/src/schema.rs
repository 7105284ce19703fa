//! The fields of the index.

use crate::words;
use model::{AgentId, RecordId};
use tantivy::schema::{
    FAST, Field, IndexRecordOption, NumericOptions, STORED, Schema, TextFieldIndexing, TextOptions,
};

/// The index format version. Raise it when the fields, the tokenisation or the fingerprints change;
/// an index of another version is rebuilt.
pub(crate) const VERSION: &str = "4";

/// Names of the columns (fast fields), which are opened by name.
pub(crate) const KEY: &str = "key";
pub(crate) const SUBJECT: &str = "subject";
pub(crate) const PREDICATE: &str = "predicate";
pub(crate) const FINGERPRINT: &str = "fingerprint";
pub(crate) const AGENT: &str = "agent";
pub(crate) const SOURCE: &str = "source";
pub(crate) const HOME: &str = "home";
pub(crate) const ACCEPTED: &str = "accepted";
pub(crate) const STATED: &str = "stated";

/// The fields of a document, which is a claim or a source. A source has only `key`, `source_key`,
/// `agent` and `source_words`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fields {
    /// The first 8 bytes of the record id.
    pub(crate) key: Field,
    /// The key of a source as a term, so that replacing a source needs no pass over all keys.
    pub(crate) source_key: Field,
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
    /// The fingerprint of the claim's value.
    pub(crate) fingerprint: Field,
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
    /// Each vector of the claim: the key of its model, then one byte per element.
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
    /// The claim that has the vector of this embedding record.
    Embedding(&'a RecordId),
    /// Claims that must get no vector.
    KeptFromModels,
}

impl ClaimLink<'_> {
    pub(crate) fn hash(self) -> u64 {
        match self {
            Self::Subject(subject) => shortened(blake3::hash(subject.as_bytes()).as_bytes()),
            Self::Source(source) => key(source),
            Self::Citation(source, author) => {
                let mut hash = blake3::Hasher::new();
                shortened(
                    hash.update(&key(source).to_be_bytes())
                        .update(&author.0)
                        .finalize()
                        .as_bytes(),
                )
            }
            Self::Likeness => 0,
            Self::KeptFromModels => 1,
            // A claim may cite any id as its source, so the two hashes must differ.
            Self::Embedding(id) => !key(id),
        }
    }
}

/// Returns a record's key in the index: the first 8 bytes of its id.
pub(crate) fn key(id: &RecordId) -> u64 {
    shortened(&id.0)
}

/// Returns an id as the index knows it: its first 8 bytes, followed by zeros.
pub fn short_id(id: &RecordId) -> RecordId {
    id_of_key(key(id))
}

pub(crate) fn id_of_key(key: u64) -> RecordId {
    let mut id = [0; RecordId::LENGTH];
    if let Some(first) = id.first_chunk_mut() {
        *first = key.to_be_bytes();
    }
    RecordId(id)
}

/// Returns the key under which the vectors of a model are kept; 0 for vectors without a model.
pub(crate) fn model_key(model: Option<&str>) -> u64 {
    model.map_or(0, |name| {
        shortened(blake3::hash(name.as_bytes()).as_bytes())
    })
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
    let whole = TextFieldIndexing::default()
        .set_tokenizer("raw")
        .set_fieldnorms(false);
    let name = TextOptions::default()
        .set_indexing_options(whole)
        .set_fast("raw");
    let hash = NumericOptions::default().set_indexed();
    let fields = Fields {
        key: schema.add_u64_field(KEY, FAST),
        source_key: schema.add_u64_field("source_key", hash.clone()),
        words: schema.add_text_field("words", text),
        notes: schema.add_text_field("notes", other_text.clone()),
        label: schema.add_text_field("label", other_text.clone()),
        links: schema.add_u64_field("links", hash),
        subject: schema.add_text_field(SUBJECT, TextOptions::default().set_fast("raw")),
        predicate: schema.add_text_field(PREDICATE, name.clone()),
        fingerprint: schema.add_u64_field(FINGERPRINT, FAST),
        agent: schema.add_text_field(AGENT, name),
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
