//! Types of the list of aliases.

use api_types::access::SubjectScope;
use model::RecordId;
use model::record::{Predicate, Subject};

/// Which aliases are listed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AliasPlan {
    /// Only those with a greater id.
    pub after: Option<RecordId>,
    /// The most that are listed.
    pub limit: usize,
    /// Of aliases of subjects only those between two such subjects.
    pub within: SubjectScope,
    /// The pairs that curators have stated to be distinct, in place of the aliases.
    pub are_refused: bool,
}

/// An alias that counts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountingAlias {
    /// The record that states it.
    pub id: RecordId,
    /// What it states.
    pub names: AliasedNames,
}

/// Two names of one thing; the second is the preferred one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AliasedNames {
    /// Of a subject.
    Subjects(Subject, Subject),
    /// Of a predicate.
    Predicates(Predicate, Predicate),
}

impl AliasPlan {
    /// Whether these names are `within` it.
    pub fn shows(&self, names: &AliasedNames) -> bool {
        match names {
            AliasedNames::Subjects(from, to) => {
                self.within.contains(from) && self.within.contains(to)
            }
            AliasedNames::Predicates(..) => true,
        }
    }
}
