//! Types of the list of aliases.

use api_types::access::SubjectScope;
use model::RecordId;
use model::record::{Predicate, Subject};

/// A request for a page of aliases.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AliasPlan {
    /// Lists only aliases with a greater id than this.
    pub after: Option<RecordId>,
    /// The maximum number of aliases to list.
    pub limit: usize,
    /// A subject alias is listed only if both its subjects are in this scope.
    pub within: SubjectScope,
    /// Whether to list the pairs that curators have declared distinct, instead of the aliases.
    pub are_refused: bool,
    /// Lists only the aliases that name this subject.
    pub subject: Option<Subject>,
}

/// An alias that is in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountingAlias {
    /// The id of the alias record.
    pub id: RecordId,
    /// The two names that the alias links.
    pub names: AliasedNames,
}

/// Two names of one thing; the second is the preferred one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AliasedNames {
    /// Two names of one subject.
    Subjects(Subject, Subject),
    /// Two names of one predicate.
    Predicates(Predicate, Predicate),
}

impl AliasPlan {
    /// Whether an alias with these names is in the plan's scope.
    pub fn shows(&self, names: &AliasedNames) -> bool {
        match names {
            AliasedNames::Subjects(from, to) => {
                self.within.contains(from)
                    && self.within.contains(to)
                    && self
                        .subject
                        .as_ref()
                        .is_none_or(|it| it == from || it == to)
            }
            AliasedNames::Predicates(..) => self.subject.is_none(),
        }
    }
}
