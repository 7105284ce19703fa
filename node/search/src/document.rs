//! The fields of a record that the index receives.

use crate::dates;
use crate::schema::{ClaimLink, Fields, key};
use crate::vectors;
use model::lens::ClaimValue;
use model::record::Embedding;
use model::table::ValueFingerprint;
use model::{AgentId, Home, RecordId, Stamp};
use tantivy::TantivyDocument;

/// Predicates whose value is a name of the subject. Matching ignores case, namespace, language
/// suffix and `_`.
const LABELS: [&str; 11] = [
    "name",
    "label",
    "title",
    "preflabel",
    "altlabel",
    "fullname",
    "displayname",
    "commonname",
    "officialname",
    "nickname",
    "alsoknownas",
];
/// Maximum length of a value that is indexed as a name of its subject.
const LABEL_BYTES_MAX: usize = 200;

/// The value of a claim.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum TextValue<'a> {
    /// Text, or a reference to another subject.
    Text(&'a str),
    /// The value of a numeric claim.
    Number(f64),
    /// The value of a boolean claim.
    Boolean(bool),
}

/// The searchable parts of a claim.
#[derive(Clone, Debug, PartialEq)]
pub struct ClaimText<'a> {
    /// The claim's id.
    pub id: RecordId,
    /// The partition of the claim's subject.
    pub home: Home,
    /// When the claim was accepted.
    pub accepted: Stamp,
    /// The timestamp that the claim itself states, in milliseconds.
    pub stated_ms: u64,
    /// The claim's subject.
    pub subject: &'a str,
    /// The claim's predicate.
    pub predicate: &'a str,
    /// The claim's value.
    pub value: TextValue<'a>,
    /// The claim's notes, as pairs of name and text.
    pub notes: Vec<(&'a str, &'a str)>,
    /// The claim's authors.
    pub agents: Vec<AgentId>,
    /// The source that the claim cites, if any.
    pub source: Option<RecordId>,
    /// The claim's embedding vector; empty if it has none.
    pub vector: Vec<f32>,
    /// The model of `vector`, if the claim names one.
    pub model: Option<&'a str>,
    /// The vectors that were added to the claim, with their ids. Each has another model or length.
    pub embeddings: Vec<(RecordId, Embedding)>,
    /// The perceptual hash of the claim's image, if any.
    pub image: Option<[u8; 8]>,
}

/// The searchable parts of a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceText<'a> {
    /// The source's id.
    pub id: RecordId,
    /// The source's title.
    pub title: &'a str,
    /// The address at which the source was found.
    pub address: &'a str,
    /// The part of the source's content to index.
    pub content: &'a str,
    /// The agents that signed the source record.
    pub agents: &'a [AgentId],
}

impl ClaimText<'_> {
    pub(crate) fn document(&self, fields: &Fields) -> TantivyDocument {
        let mut document = document_of(&self.id, fields);
        document.add_text(fields.words, self.subject);
        document.add_text(fields.words, self.predicate);
        match self.value {
            TextValue::Text(text) => {
                document.add_text(fields.words, text);
                if text.len() <= LABEL_BYTES_MAX && is_label(self.predicate) {
                    document.add_text(fields.label, text);
                }
                if let Some(begins_at) = dates::begins_at(text) {
                    document.add_i64(fields.date, begins_at);
                }
            }
            TextValue::Number(number) => {
                document.add_text(fields.words, number.to_string());
                document.add_f64(fields.number, number);
            }
            TextValue::Boolean(boolean) => document.add_text(fields.words, boolean.to_string()),
        }
        for (name, text) in &self.notes {
            document.add_text(fields.notes, name);
            document.add_text(fields.notes, text);
        }
        document.add_text(fields.subject, self.subject);
        document.add_text(fields.predicate, self.predicate);
        let fingerprint = ValueFingerprint::of(match self.value {
            TextValue::Text(text) => ClaimValue::Text(text),
            TextValue::Number(number) => ClaimValue::Number(number),
            TextValue::Boolean(boolean) => ClaimValue::Boolean(boolean),
        });
        document.add_u64(fields.fingerprint, fingerprint.0.into());
        for agent in &self.agents {
            document.add_text(fields.agent, agent.to_string());
        }
        let mut links = vec![ClaimLink::Subject(self.subject)];
        if let Some(source) = &self.source {
            document.add_text(fields.source, source.to_string());
            links.push(ClaimLink::Source(source));
            links.extend(
                self.agents
                    .iter()
                    .map(|author| ClaimLink::Citation(source, author)),
            );
        }
        let is_kept = model::claim_text::is_kept_from_models(self.model, &self.vector);
        links.extend(is_kept.then_some(ClaimLink::KeptFromModels));
        let mut stored = vec![
            (fields.vector, vectors::stored(self.model, &self.vector)),
            (fields.image, self.image.map(Vec::from)),
        ];
        for (id, added) in &self.embeddings {
            let bytes = vectors::stored(Some(added.model.as_str()), added.vector.as_slice());
            stored.push((fields.vector, bytes));
            links.push(ClaimLink::Embedding(id));
        }
        for (field, bytes) in stored {
            if let Some(bytes) = bytes {
                document.add_bytes(field, &bytes);
                links.push(ClaimLink::Likeness);
            }
        }
        for link in links {
            document.add_u64(fields.links, link.hash());
        }
        document.add_u64(fields.stated, self.stated_ms);
        document.add_u64(fields.home, self.home.number().into());
        document.add_u64(fields.accepted, self.accepted.to_bits());
        document
    }
}

impl SourceText<'_> {
    pub(crate) fn document(&self, fields: &Fields) -> TantivyDocument {
        let mut document = document_of(&self.id, fields);
        document.add_u64(fields.source_key, key(&self.id));
        for agent in self.agents {
            document.add_text(fields.agent, agent.to_string());
        }
        for text in [self.title, self.address, self.content] {
            document.add_text(fields.source_words, text);
        }
        document
    }
}

fn document_of(id: &RecordId, fields: &Fields) -> TantivyDocument {
    let mut document = TantivyDocument::new();
    document.add_u64(fields.key, key(id));
    document
}

/// Whether a predicate is like `name`, `rdfs:label`, `full_name` or `label_de`.
fn is_label(predicate: &str) -> bool {
    let name = predicate.rsplit([':', '/', '#']).next().unwrap_or_default();
    let language = name
        .rsplit_once(['_', '@', '-'])
        .filter(|(_, code)| code.len() == 2);
    let name = language.map_or(name, |(name, _)| name);
    let letters = || {
        name.bytes()
            .filter(|byte| *byte != b'_')
            .map(|byte| byte.to_ascii_lowercase())
    };
    LABELS.iter().any(|label| letters().eq(label.bytes()))
}
