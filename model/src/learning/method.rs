//! The methods of learning that a node knows.

use crate::lens::LensVersion;

/// How a model is made, stored and applied. A run names its method, so that it can be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LearningMethod {
    /// The method of lens versions 4 and 5. It weighs authors by agreement however few they are,
    /// treats decisions as a sample of the truth, and gives a probability that ignores who the
    /// authors are.
    Agreement2,
    /// Weighs authors by agreement only within a crowd, and checks them only against gold
    /// standards.
    Agreement3,
}

impl LearningMethod {
    pub(super) const ALL: [Self; 2] = [Self::Agreement2, Self::Agreement3];

    /// The newest method whose models all nodes of a cluster can read.
    pub fn under(version: LensVersion) -> Self {
        match version {
            LensVersion::V4 | LensVersion::V5 => Self::Agreement2,
            LensVersion::V6 => Self::Agreement3,
        }
    }

    /// The name that is stored with a run.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Agreement2 => "agreement-2",
            Self::Agreement3 => "agreement-3",
        }
    }

    /// The inverse of [`Self::as_str`].
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|one| one.as_str() == word)
    }

    /// The first byte of the models that this method encodes.
    pub(super) fn model_version(self) -> u8 {
        match self {
            Self::Agreement2 => 1,
            Self::Agreement3 => 2,
        }
    }
}
