//! Names the features that each lens version added.
//!
//! Code asks whether a version [has](LensVersion::has) a feature, and never compares versions. The
//! paths without a feature serve clusters in an upgrade, and every answer as of a time before it,
//! so they stay for as long as such answers must be repeatable.

use super::{AuthorStanding, LensVersion};

/// A behaviour that earlier lens versions lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LensFeature {
    /// Spellings of a value agree, numbers in different units do not, and answers have a summary of
    /// their values.
    ValueGroups,
    /// A curator's decision applies although the default lens is another than `evidence`.
    Decisions,
    /// Operators can choose the default lens, and limit curators to prefixes.
    RuledSettings,
    /// A vote or a retraction counts only under its target's subject, not merely its partition.
    JudgementsBySubject,
    /// Lenses use learned models.
    Learning,
    /// A predicate's definition may say how to resolve it.
    PredicatePolicies,
    /// All nodes know of zones.
    Zones,

    /// Values agree despite different units, aliases, synonyms or precision.
    EquivalentValues,
    /// A decision without a unit has that of the claims before it, and answers show it.
    ImpliedUnits,
    /// Claims in a weaker tier never affect the outcome in a stronger one.
    SeparateTiers,
    /// The items of a list do not compete, lists in different orders do, and answers show lists.
    Lists,
    /// A voice of several authors speaks through one of them for each value.
    SharedVoices,
    /// Curators' rules for predicates apply.
    Rules,
    /// An edition confirms its source's claims.
    Confirmations,
    /// A definition applies under every name of its predicate.
    AliasedDefinitions,
    /// A brief answer lists only the newest claims of a long history.
    BriefExclusions,
    /// Explanations count all ties, tell gold standards from agreement, and quote units.
    ExactExplanations,
    /// All nodes report the lengths of their vectors to a search.
    VectorLengths,

    /// The editions of a table exclude claims, when they are pruned or undone.
    TableEditions,
    /// A decision is compared with the sources that it judged, and may lapse.
    DecisionBases,
    /// The joined rows of one author compete with each other.
    JoinedRows,
    /// A rule for all predicates orders ties.
    TieRules,
    /// A rule that takes several predicates from one source yields to tiers and to strict rules.
    JointPrecedence,
    /// An answer lists only each author's recent claims, so that older ones need not be read.
    RecentClaims,
    /// A signer's newest judgements are read instead of its oldest, and all gold standards.
    NewestJudgements,
    /// Sources of one title are told apart, and the names of agents are no rows of the table.
    SourceNames,
    /// All nodes pace their heartbeats alike.
    CommonHeartbeats,
}

impl LensFeature {
    /// The first version that has this feature.
    pub const fn since(self) -> LensVersion {
        match self {
            Self::ValueGroups
            | Self::Decisions
            | Self::RuledSettings
            | Self::JudgementsBySubject
            | Self::Learning
            | Self::PredicatePolicies
            | Self::Zones => LensVersion::V5,
            Self::EquivalentValues
            | Self::ImpliedUnits
            | Self::SeparateTiers
            | Self::Lists
            | Self::SharedVoices
            | Self::Rules
            | Self::Confirmations
            | Self::AliasedDefinitions
            | Self::BriefExclusions
            | Self::ExactExplanations
            | Self::VectorLengths => LensVersion::V6,
            Self::TableEditions
            | Self::DecisionBases
            | Self::JoinedRows
            | Self::TieRules
            | Self::JointPrecedence
            | Self::RecentClaims
            | Self::NewestJudgements
            | Self::SourceNames
            | Self::CommonHeartbeats => LensVersion::V7,
        }
    }
}

impl LensVersion {
    /// Whether this version has a feature.
    pub const fn has(self, feature: LensFeature) -> bool {
        self.number() >= feature.since().number()
    }

    /// This version or, if it lacks `feature`, the first one that has it.
    #[must_use]
    pub fn with(self, feature: LensFeature) -> Self {
        self.max(feature.since())
    }
}

impl AuthorStanding {
    /// Whether the lens version in force has a feature.
    pub const fn has(&self, feature: LensFeature) -> bool {
        self.lenses.version.has(feature)
    }
}
