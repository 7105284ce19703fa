//! The kinds of records.

use super::{
    DistinctPredicates, DistinctSubjects, Edition, Embedding, Import, ImportedRecords, KeyLink,
    LearnedPart, LearnedRun, MergeAliases, MergeRun, MergeStart, OpaqueKind as _, PredicateAlias,
    PredicateDefinition, PredicateRule, TableEdition,
};

crate::named_enum! {
    /// The kinds of records that this release knows.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum RecordKind {
        /// A claim, which gives a value to a subject and predicate.
        Assertion = "assertion",
        /// An agent's rating of a claim.
        Vote = "vote",
        /// Two subjects that name one thing.
        Alias = "alias",
        /// The withdrawal of a claim or a source.
        Retraction = "retraction",
        /// A document or data set that claims cite.
        Source = "source",
        /// A named revision that claims can belong to, such as a version of a standard.
        Epoch = "epoch",
        /// A known true value, against which claims are judged.
        GoldStandard = "gold_standard",
        /// A record of whether a claim agrees with a gold standard.
        Outcome = "outcome",
        /// The definition of a predicate: its meaning and cardinality.
        Predicate = PredicateDefinition::KIND,
        /// A chunk of an encoded model of author reliability.
        LearnedPart = LearnedPart::KIND,
        /// One run of learning authors' reliability. It lists the records that store the resulting
        /// model.
        LearnedRun = LearnedRun::KIND,
        /// Two predicates that have the same meaning.
        PredicateAlias = PredicateAlias::KIND,
        /// A new edition of a source, which confirms its earlier claims at a new date without
        /// repeating them.
        Edition = Edition::KIND,
        /// Which source to believe on a predicate, and which of its values mean the same.
        PredicateRule = PredicateRule::KIND,
        /// Two subjects that name different things.
        DistinctSubjects = DistinctSubjects::KIND,
        /// Two predicates that have different meanings.
        DistinctPredicates = DistinctPredicates::KIND,
        /// A change to the keys that speak as one source or agent.
        KeyLink = KeyLink::KIND,
        /// The beginning of one source's import.
        Import = Import::KIND,
        /// The table that an import was an edition of, and the cells that it has.
        TableEdition = TableEdition::KIND,
        /// The records that an import created before format version 4.
        ImportedRecords = ImportedRecords::KIND,
        /// The aliases that a merge made.
        MergeAliases = MergeAliases::KIND,
        /// The result of a run of a merge.
        MergeRun = MergeRun::KIND,
        /// The beginning of a run of a merge.
        MergeStart = MergeStart::KIND,
        /// A vector that was added to a claim later.
        Embedding = Embedding::KIND,
    }
}

impl RecordKind {
    /// The kinds that have a typed archive in the log. The others are stored as canonical bytes.
    pub const TYPED: [Self; 8] = [
        Self::Assertion,
        Self::Vote,
        Self::Alias,
        Self::Retraction,
        Self::Source,
        Self::Epoch,
        Self::GoldStandard,
        Self::Outcome,
    ];
}
