//! Gold standards.

use super::assertion::Object;
use super::field::{Authors, Predicate, Subject};
use crate::time::Timestamp;
use rkyv::{Archive, Deserialize, Serialize};

/// A known true value, against which claims are judged. Well-formed, not signed.
///
/// Curators compare claims with it and sign an [`Outcome`](super::Outcome) for each. Under the
/// `evidence` lens it also decides a question that has claims. It is stored in the global
/// partition.
#[derive(Archive, Serialize, Deserialize, Clone, Debug, PartialEq)]
#[rkyv(derive(Debug))]
pub struct GoldStandard {
    /// The agents that sign the gold standard.
    pub authors: Authors,
    /// When the authors made the gold standard.
    pub timestamp: Timestamp,
    /// The entity that the gold standard is about.
    pub subject: Subject,
    /// The attribute whose true value the gold standard gives.
    pub predicate: Predicate,
    /// The true value.
    pub object: Object,
}

impl GoldStandard {
    /// The predicate of the record by which an import tests whether its key is a curator's. Up to
    /// release 0.3.0, that record has the value of the table's first row.
    pub const PROBE_PREDICATE: &str = "gold_import_probe";
}
