//! The fields of a record that the index receives.

use crate::dates;
use crate::schema::{Fields, key, question_hash};
use model::{AgentId, Home, RecordId, Stamp};
use tantivy::TantivyDocument;

/// The value of a claim.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum TextValue<'a> {
    /// A text, or another subject.
    Text(&'a str),
    /// A number.
    Number(f64),
    /// True or false.
    Boolean(bool),
}

/// A claim, as far as it can be searched.
#[derive(Clone, Debug, PartialEq)]
pub struct ClaimText<'a> {
    /// Its id.
    pub id: RecordId,
    /// The home of its subject.
    pub home: Home,
    /// When it was accepted.
    pub accepted: Stamp,
    /// What it is about.
    pub subject: &'a str,
    /// Which property.
    pub predicate: &'a str,
    /// The value.
    pub value: TextValue<'a>,
    /// Names and texts of its notes.
    pub notes: Vec<(&'a str, &'a str)>,
    /// Its authors.
    pub agents: Vec<AgentId>,
    /// What it rests on.
    pub source: Option<RecordId>,
}

/// A source, as far as it can be searched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SourceText<'a> {
    /// Its id.
    pub id: RecordId,
    /// Its title.
    pub title: &'a str,
    /// Where it was found.
    pub address: &'a str,
    /// What it says: as much as is to be found.
    pub content: &'a str,
    /// Its authors.
    pub agents: &'a [AgentId],
}

impl ClaimText<'_> {
    pub(crate) fn document(&self, fields: &Fields) -> TantivyDocument {
        let mut document = TantivyDocument::new();
        document.add_bytes(fields.id, &self.id.0);
        document.add_u64(fields.key, key(&self.id));
        document.add_text(fields.words, self.subject);
        document.add_text(fields.words, self.predicate);
        match self.value {
            TextValue::Text(text) => {
                document.add_text(fields.words, text);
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
        document.add_u64(fields.question, question_hash(self.subject, self.predicate));
        for agent in &self.agents {
            document.add_text(fields.agent, agent.to_string());
        }
        if let Some(source) = self.source {
            document.add_text(fields.source, source.to_string());
        }
        document.add_u64(fields.home, self.home.number().into());
        document.add_u64(fields.accepted, self.accepted.to_bits());
        document
    }
}

impl SourceText<'_> {
    pub(crate) fn document(&self, fields: &Fields) -> TantivyDocument {
        let mut document = TantivyDocument::new();
        document.add_bytes(fields.id, &self.id.0);
        document.add_u64(fields.key, key(&self.id));
        document.add_text(fields.source, self.id.to_string());
        for agent in self.agents {
            document.add_text(fields.agent, agent.to_string());
        }
        for text in [self.title, self.address, self.content] {
            document.add_text(fields.source_words, text);
        }
        document
    }
}
