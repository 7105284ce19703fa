//! The `a` entries, which all claims of an imported row share.

use super::{END, IndexTable, StatementKey, ended, joined, take};
use crate::reference::ReferenceAnchor;
use model::record::Subject;

/// The claims that have the same subject, first author and timestamp.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimRow {
    /// The subject of the claims.
    pub subject: Subject,
    /// Their first author and their timestamp.
    pub statement: StatementKey,
}

impl ClaimRow {
    /// The key of the entry that lists this row under `origin`, an author or a cited source.
    pub fn key(&self, origin: &ReferenceAnchor) -> Vec<u8> {
        let subject = self.subject.as_str().as_bytes();
        joined(
            IndexTable::Origin,
            &[&origin.0, subject, &[END], &self.statement.0],
        )
    }

    /// The inverse of [`ClaimRow::key`]; `None` if the key is malformed.
    pub fn decode(key: &[u8]) -> Option<(ReferenceAnchor, Self)> {
        let mut rest = key.strip_prefix(b"a")?;
        let origin = ReferenceAnchor(take(&mut rest)?);
        let (subject, statement) = ended(rest)?;
        let row = Self {
            subject: Subject::new(str::from_utf8(subject).ok()?).ok()?,
            statement: StatementKey(statement.try_into().ok()?),
        };
        Some((origin, row))
    }
}

/// The prefix of the rows that are listed under `origin`.
pub fn rows_of(origin: &ReferenceAnchor) -> Vec<u8> {
    joined(IndexTable::Origin, &[&origin.0])
}

/// The prefix of the rows about `subject` that are listed under `origin`.
pub fn rows_about(origin: &ReferenceAnchor, subject: &Subject) -> Vec<u8> {
    let subject = subject.as_str().as_bytes();
    joined(IndexTable::Origin, &[&origin.0, subject, &[END]])
}
