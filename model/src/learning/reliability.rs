//! What was learned.

use crate::AgentId;
use crate::lens::Millionths;
use std::collections::BTreeMap;

/// How an author has done: "right in 90 of 100".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AuthorRecord {
    /// In how many questions it was right, by estimate.
    pub right: u32,
    /// How many of its questions could be checked.
    pub of: u32,
    /// What its word weighs.
    pub weight: Millionths,
}

/// The reliability of authors.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReliabilityModel {
    pub(super) authors: BTreeMap<AgentId, AuthorRecord>,
}

impl ReliabilityModel {
    /// The record of an author, on this predicate if it has one of its own there.
    pub fn record(&self, author: &AgentId, _predicate: &str) -> Option<AuthorRecord> {
        self.authors.get(author).copied()
    }

    /// Every author with its record over all predicates, in the order of their ids.
    pub fn authors(&self) -> impl Iterator<Item = (AgentId, AuthorRecord)> {
        self.authors.iter().map(|(id, record)| (*id, *record))
    }

    /// The bytes that are stored.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![0];
        for (id, record) in &self.authors {
            bytes.extend(id.0);
            bytes.extend(record.right.to_le_bytes());
            bytes.extend(record.of.to_le_bytes());
            bytes.extend(record.weight.to_le_bytes());
        }
        bytes
    }

    /// Reads what [`Self::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let author = |bytes: &[u8]| {
            let (id, bytes) = bytes.split_first_chunk()?;
            let (right, bytes) = bytes.split_first_chunk()?;
            let (of, weight) = bytes.split_first_chunk()?;
            let record = AuthorRecord {
                right: u32::from_le_bytes(*right),
                of: u32::from_le_bytes(*of),
                weight: u64::from_le_bytes(weight.try_into().ok()?),
            };
            Some((AgentId(*id), record))
        };
        let authors = bytes.strip_prefix(&[0])?.chunks(48).map(author);
        Some(Self {
            authors: authors.collect::<Option<_>>()?,
        })
    }
}
