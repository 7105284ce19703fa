//! A source's statement that it still stands by its earlier claims, at a new date.
//!
//! It is stored and sent as an [`OpaqueBody`] in the global partition. [`crate::editions`]
//! implements its effect.

use super::field::{Authors, Predicate, Subject};
use super::opaque_kind::members;
use super::{OpaqueKind, OpaqueTopic};
use crate::compat::TYPED_SINCE;
use crate::id::RecordId;
use crate::time::Timestamp;
use std::collections::BTreeSet;

/// An edition of a source's table. Not signed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edition {
    /// The publishers. The edition confirms claims that one of them signed alone.
    pub authors: Authors,
    /// When the authors signed the edition.
    pub timestamp: Timestamp,
    /// The date that the confirmed claims get.
    pub date: Timestamp,
    /// The new source of the confirmed claims; `None` keeps their own.
    pub source_hash: Option<RecordId>,
    /// The subject prefix covered, ending in one of [`Edition::SEPARATORS`]; `None` for all
    /// subjects.
    pub prefix: Option<Subject>,
    /// The predicates covered; at least one.
    pub predicates: BTreeSet<Predicate>,
    /// The period names covered; at least one. The empty name covers claims without a named period.
    pub periods: BTreeSet<String>,
    /// The covered cells that the edition does not confirm; at most [`Edition::EXCEPTIONS_MAX`].
    pub except: BTreeSet<CellKey>,
}

/// A cell of an author's table: a subject, a predicate and an optional period name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClaimCell<'a> {
    /// The subject, as it is signed.
    pub subject: &'a str,
    /// The predicate, as it is signed.
    pub predicate: &'a str,
    /// The name of the period; empty for claims that have no validity, or no name for it.
    pub period: &'a str,
}

/// A cell's hash: the first 8 bytes of the BLAKE3 of its three texts, joined by zero bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CellKey(pub [u8; 8]);

impl ClaimCell<'_> {
    /// The hash by which an edition lists this cell as an exception.
    pub fn key(self) -> CellKey {
        let texts = [self.subject, self.predicate, self.period].join("\0");
        let mut key = [0; 8];
        let mut hasher = blake3::Hasher::new();
        hasher
            .update(texts.as_bytes())
            .finalize_xof()
            .fill(&mut key);
        CellKey(key)
    }
}

impl CellKey {
    /// Parses 16 lower-case hex digits.
    pub fn from_hex(text: &str) -> Option<Self> {
        crate::hex::parse(text).map(Self)
    }
}

impl Edition {
    /// Maximum number of cells in `except`.
    pub const EXCEPTIONS_MAX: usize = 4096;
    /// The characters with which an edition's prefix may end.
    pub const SEPARATORS: [char; 3] = ['/', ':', '#'];

    /// Whether the edition's prefix and predicates cover this question.
    pub fn has_question(&self, subject: &str, predicate: &str) -> bool {
        subject.starts_with(self.prefix.as_ref().map_or("", Subject::as_str))
            && self.predicates.contains(predicate)
    }

    /// Whether the edition confirms claims with this subject, predicate and period name.
    pub fn has_cell(&self, cell: ClaimCell<'_>) -> bool {
        self.has_question(cell.subject, cell.predicate)
            && self.periods.contains(cell.period)
            && (self.except.is_empty() || !self.except.contains(&cell.key()))
    }
}

impl OpaqueKind for Edition {
    const KIND: &str = "edition";
    const SINCE: u16 = TYPED_SINCE;
    const LIST: Option<u8> = Some(6);

    members!(
        timestamp,
        date,
        source_hash,
        prefix,
        predicates,
        periods,
        except
    );

    /// Whether the edition's fields are within their limits.
    fn is_well_formed(&self) -> bool {
        let is_separated = |prefix: &Subject| prefix.as_str().ends_with(Self::SEPARATORS);
        !self.predicates.is_empty()
            && !self.periods.is_empty()
            && self.except.len() <= Self::EXCEPTIONS_MAX
            && self.prefix.as_ref().is_none_or(is_separated)
    }

    /// Uses the edition's subject prefix for access checks, so an access key must cover all of its
    /// subjects.
    fn topic(self) -> OpaqueTopic {
        OpaqueTopic {
            subject: self.prefix,
            predicate: None,
        }
    }
}

#[test]
fn an_edition_reads_back_from_its_one_spelling() {
    let cell = |subject| ClaimCell {
        subject,
        predicate: "size",
        period: "",
    };
    let edition = Edition {
        authors: Authors::new(vec![crate::AgentId([10; 32])]).unwrap(),
        timestamp: Timestamp::from_ms(17).unwrap(),
        date: Timestamp::from_ms(9).unwrap(),
        source_hash: Some(RecordId([11; 32])),
        prefix: Subject::new("town://").ok(),
        predicates: ["size", "na\"mé"]
            .map(|it| Predicate::new(it).unwrap())
            .into(),
        periods: ["", "2019"].map(str::to_owned).into(),
        except: [cell("town://Gone").key()].into(),
    };
    assert!(edition.has_cell(cell("town://Ulm")));
    assert!(!edition.has_cell(cell("town://Gone")) && !edition.has_cell(cell("lake://Ulm")));
    let canonical = edition.canonical();
    let json: serde_json::Value = serde_json::from_slice(&canonical).unwrap();
    assert_eq!(serde_jcs::to_vec(&json).unwrap(), canonical);
    assert_eq!(Edition::from_canonical(&canonical), Some(edition));
    let text = String::from_utf8(canonical).unwrap();
    for (part, wrong) in [("town://", "town"), (r#""","2019""#, r#""2019","""#)] {
        assert_eq!(
            Edition::from_canonical(text.replace(part, wrong).as_bytes()),
            None
        );
    }
}
