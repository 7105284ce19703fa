//! The kinds of records.

use super::{
    DistinctPredicates, DistinctSubjects, Edition, Embedding, Import, ImportedRecords, KeyLink,
    LearnedPart, LearnedRun, MergeAliases, MergeRun, MergeStart, OpaqueKind as _, PredicateAlias,
    PredicateDefinition, PredicateRule, TableEdition,
};

/// The kinds of records that this release knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RecordKind {
    /// A claim, which gives a value to a subject and predicate.
    Assertion,
    /// An agent's rating of a claim.
    Vote,
    /// Two subjects that name one thing.
    Alias,
    /// The withdrawal of a claim or a source.
    Retraction,
    /// A document or data set that claims cite.
    Source,
    /// A named revision that claims can belong to, such as a version of a standard.
    Epoch,
    /// A known true value, against which claims are judged.
    GoldStandard,
    /// A record of whether a claim agrees with a gold standard.
    Outcome,
    /// The definition of a predicate: its meaning and cardinality.
    Predicate,
    /// A chunk of an encoded model of author reliability.
    LearnedPart,
    /// One run of learning authors' reliability. It lists the records that store the resulting
    /// model.
    LearnedRun,
    /// Two predicates that have the same meaning.
    PredicateAlias,
    /// A new edition of a source, which confirms its earlier claims at a new date without repeating
    /// them.
    Edition,
    /// Which source to believe on a predicate, and which of its values mean the same.
    PredicateRule,
    /// Two subjects that name different things.
    DistinctSubjects,
    /// Two predicates that have different meanings.
    DistinctPredicates,
    /// A change to the keys that speak as one source or agent.
    KeyLink,
    /// The beginning of one source's import.
    Import,
    /// The table that an import was an edition of, and the cells that it has.
    TableEdition,
    /// The records that an import created before format version 4.
    ImportedRecords,
    /// The aliases that a merge made.
    MergeAliases,
    /// The result of a run of a merge.
    MergeRun,
    /// The beginning of a run of a merge.
    MergeStart,
    /// A vector that was added to a claim later.
    Embedding,
}

impl RecordKind {
    /// The kinds that have a typed archive in the log. The others are stored as canonical bytes.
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

    /// The value of a body's `kind` field.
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
            Self::KeyLink => KeyLink::KIND,
            Self::Import => Import::KIND,
            Self::TableEdition => TableEdition::KIND,
            Self::ImportedRecords => ImportedRecords::KIND,
            Self::MergeAliases => MergeAliases::KIND,
            Self::MergeRun => MergeRun::KIND,
            Self::MergeStart => MergeStart::KIND,
            Self::Embedding => Embedding::KIND,
        }
    }

    /// Parses the value of a body's `kind` field.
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
                Self::KeyLink,
                Self::Import,
                Self::TableEdition,
                Self::ImportedRecords,
                Self::MergeAliases,
                Self::MergeRun,
                Self::MergeStart,
                Self::Embedding,
            ])
            .find(|kind| kind.as_str() == word)
    }
}
