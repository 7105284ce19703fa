//! The id of an edition, and the mark by which a claim names the edition that signed it.

use crate::record::ArchivedAssertion;
use crate::{Assertion, RecordId, hex};
use std::fmt;

/// The meta key under which a claim carries its [`EditionMark`].
pub const EDITION_META_KEY: &str = "stemedb.edition";

/// Identifies an edition among those of its source, and orders them. Written like
/// `1798761600000.3fa9c2d1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EditionId {
    /// The `sequence` of the edition's [`Import`](crate::record::Import) record.
    pub sequence: u64,
    /// The first bytes of that record's id, which tell concurrent imports apart.
    pub tag: [u8; 4],
}

/// How an edition's claims in a cell relate to the source's earlier claims there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClaimRole {
    /// They take the place of the earlier claims.
    Replaces,
    /// They continue a series of dated claims, which the edition keeps.
    Extends,
    /// They join the source's previous statement (`--add`).
    Adds,
}

/// The edition that signed a claim, and the claim's role in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EditionMark {
    /// The edition to which the claim belongs.
    pub edition: EditionId,
    /// How the claim relates to earlier ones.
    pub role: ClaimRole,
}

impl EditionId {
    /// The largest sequence, which JSON numbers still hold exactly.
    pub const SEQUENCE_MAX: u64 = (1 << 53) - 1;

    /// The id of the edition that begins with the record `import`, whose sequence is `sequence`.
    pub fn of(import: RecordId, sequence: u64) -> Self {
        let [first, second, third, fourth, ..] = import.0;
        let tag = [first, second, third, fourth];
        Self { sequence, tag }
    }

    /// Parses the `Display` form.
    pub fn parse(text: &str) -> Option<Self> {
        let (sequence, tag) = text.split_once('.')?;
        Some(Self {
            sequence: sequence.parse().ok()?,
            tag: hex::parse(tag)?,
        })
    }
}

impl EditionMark {
    /// Reads a claim's mark; `None` if it has none, or a malformed one.
    pub fn of(claim: &ArchivedAssertion) -> Option<Self> {
        Self::parse(Self::text_of(claim)?)
    }

    /// A claim's mark as it was signed, if it has one.
    pub fn text_of(claim: &ArchivedAssertion) -> Option<&str> {
        let mut pairs = claim.meta.pairs();
        pairs.find_map(|(key, text)| (key == EDITION_META_KEY).then_some(text))
    }

    /// Like [`Self::of`], for a decoded claim.
    pub fn of_claim(claim: &Assertion) -> Option<Self> {
        Self::parse(claim.meta.get(EDITION_META_KEY)?)
    }

    /// Parses the `Display` form.
    pub fn parse(text: &str) -> Option<Self> {
        let (id, role) = match text.split_once(' ') {
            None => (text, ClaimRole::Replaces),
            Some((id, "extends")) => (id, ClaimRole::Extends),
            Some((id, "adds")) => (id, ClaimRole::Adds),
            Some(_) => return None,
        };
        let edition = EditionId::parse(id)?;
        Some(Self { edition, role })
    }
}

impl fmt::Display for EditionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.", self.sequence)?;
        hex::write(&self.tag, f)
    }
}

impl fmt::Display for EditionMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = match self.role {
            ClaimRole::Replaces => "",
            ClaimRole::Extends => " extends",
            ClaimRole::Adds => " adds",
        };
        write!(f, "{}{role}", self.edition)
    }
}

#[test]
fn a_mark_reads_back_and_a_malformed_one_is_no_mark() {
    for text in ["17.0a0b0c0d", "17.0a0b0c0d extends", "17.0a0b0c0d adds"] {
        assert_eq!(EditionMark::parse(text).unwrap().to_string(), text);
    }
    for wrong in ["", "17", "17.0a", "x.0a0b0c0d", "17.0a0b0c0d removes"] {
        assert_eq!(EditionMark::parse(wrong), None, "{wrong}");
    }
}
