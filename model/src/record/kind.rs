//! The one list of the kinds of records.

use super::{
    DistinctPredicates, DistinctSubjects, Edition, LearnedPart, LearnedRun, OpaqueKind as _,
    PredicateAlias, PredicateDefinition, PredicateRule,
};

/// The kinds of records that this release knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordKind {
    /// A claim.
    Assertion,
    /// A verdict on a claim.
    Vote,
    /// Two subjects that name one thing.
    Alias,
    /// A claim or a source no longer stands.
    Retraction,
    /// What claims rest on.
    Source,
    /// A state of knowledge that claims belong to.
    Epoch,
    /// Known truth.
    GoldStandard,
    /// A verdict on a claim by a gold standard.
    Outcome,
    /// What a predicate means, and how many values it has.
    Predicate,
    /// A piece of a learned model.
    LearnedPart,
    /// A run of learning, which names the pieces of its model.
    LearnedRun,
    /// Two predicates that name one property.
    PredicateAlias,
    /// A source still stands by its claims, at a new date.
    Edition,
    /// Which source to believe on a predicate, and which of its values mean the same.
    PredicateRule,
    /// Two subjects that name different things.
    DistinctSubjects,
    /// Two predicates that name different properties.
    DistinctPredicates,
}

impl RecordKind {
    /// All that have a form of their own in the log; the others are kept as they were signed.
    pub const ALL: [Self; 8] = [
        Self::Assertion,
        Self::Vote,
        Self::Alias,
        Self::Retraction,
        Self::Source,
        Self::Epoch,
        Self::GoldStandard,
        Self::Outcome,
    ];

    /// The word that stands in `kind`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Assertion => "assertion",
            Self::Vote => "vote",
            Self::Alias => "alias",
            Self::Retraction => "retraction",
            Self::Source => "source",
            Self::Epoch => "epoch",
            Self::GoldStandard => "gold_standard",
            Self::Outcome => "outcome",
            Self::Predicate => PredicateDefinition::KIND,
            Self::LearnedPart => LearnedPart::KIND,
            Self::LearnedRun => LearnedRun::KIND,
            Self::PredicateAlias => PredicateAlias::KIND,
            Self::Edition => Edition::KIND,
            Self::PredicateRule => PredicateRule::KIND,
            Self::DistinctSubjects => DistinctSubjects::KIND,
            Self::DistinctPredicates => DistinctPredicates::KIND,
        }
    }

    /// The kind that this word stands for.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .chain([
                Self::Predicate,
                Self::LearnedPart,
                Self::LearnedRun,
                Self::PredicateAlias,
                Self::Edition,
                Self::PredicateRule,
                Self::DistinctSubjects,
                Self::DistinctPredicates,
            ])
            .find(|kind| kind.as_str() == word)
    }
}
