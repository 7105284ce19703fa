//! The methods of learning that a node knows.

use crate::lens::LensVersion;

crate::named_enum! {
    /// The algorithm that learns, encodes and applies a model of author reliability. Each learning
    /// run records its method, so that it can be repeated.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum LearningMethod {
        /// The older way to learn authors' reliability, used by lens versions 4 and 5.
        ///
        /// An author gains weight by agreeing with others, even if there are too few authors for
        /// that to be meaningful. Curators' decisions are used as if they were an unbiased sample
        /// of true values. An answer's probability does not depend on which authors support it.
        Agreement2 = "agreement-2",
        /// The way to learn authors' reliability under lens version 6. Agreeing with others raises
        /// an author's weight only where enough authors answer the same questions. Accuracy is
        /// checked only against gold standards.
        Agreement3 = "agreement-3",
        /// The way to learn authors' reliability since lens version 7. Agreement counts for more
        /// with each author beyond the third, and an author of moderate size counts like a large
        /// one.
        Agreement4 = "agreement-4",
    }
}

impl LearningMethod {
    /// The newest method whose models all nodes of a cluster can read.
    pub fn under(version: LensVersion) -> Self {
        match version {
            LensVersion::V4 | LensVersion::V5 => Self::Agreement2,
            LensVersion::V6 => Self::Agreement3,
            LensVersion::V7 => Self::Agreement4,
        }
    }

    /// The first byte of the models that this method encodes.
    pub(super) fn model_version(self) -> u8 {
        match self {
            Self::Agreement2 => 1,
            Self::Agreement3 => 2,
            Self::Agreement4 => 3,
        }
    }
}
