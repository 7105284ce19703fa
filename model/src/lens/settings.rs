//! A cluster's lens settings: the lens version in force, and the default lens.
//!
//! Both are histories that a query reads at its `as_of`, so no later change alters an answer.

use super::{Lens, Rule};

/// A version of the rules of all lenses, and of the fields of their answers.
///
/// A node keeps the rules of earlier releases. It applies them while such a release is in the
/// cluster, and to every query as of a time before the upgrade.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LensVersion {
    /// Values are compared exactly, and a tie goes to the newer claim, then to the smaller id.
    V4,
    /// Different spellings of a value agree, but numbers in different units do not. Ties are broken
    /// by the number of authors before the claim id. Answers group their claims by value.
    V5,
    /// Values can agree despite different units, aliases or precision. Lists in different orders
    /// disagree. Claims in a weaker tier never affect which values agree in a stronger tier.
    V6,
    /// A rule that takes several predicates from one source yields to tiers and to strict rules.
    /// A review's judgement lapses when its sources change, and other decisions are then marked.
    /// An author's joined rows compete with each other, and a rule for all predicates orders ties.
    V7,
}

impl LensVersion {
    /// The newest lens version that this release implements.
    pub const NEWEST: Self = Self::V7;

    /// The number that answers show as `lens_version`.
    pub const fn number(self) -> u32 {
        match self {
            Self::V4 => 4,
            Self::V5 => 5,
            Self::V6 => 6,
            Self::V7 => 7,
        }
    }
}

/// The lens settings of a cluster at one time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LensSettings {
    /// The lens version in force.
    pub version: LensVersion,
    /// The lens used if neither the query nor the predicate's definition names one. It must satisfy
    /// [`Rule::picks_winner`].
    pub default_lens: Lens,
}

impl LensSettings {
    /// The settings of a newly founded cluster. Later lens versions need format version 3.
    pub const FOUNDED: Self = Self::new(LensVersion::V5, Rule::Evidence);
    /// The settings of a cluster founded by an earlier release, until all its nodes are upgraded.
    pub const INHERITED: Self = Self::new(LensVersion::V4, Rule::Authority);

    const fn new(version: LensVersion, rule: Rule) -> Self {
        Self {
            version,
            default_lens: Lens {
                rule,
                epoch_aware: false,
            },
        }
    }
}
