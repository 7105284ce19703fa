//! Which authors to believe, learned from how their claims agree and from gold standards.
//!
//! A [`ReliabilityLearner`] reads questions and makes a [`ReliabilityModel`]; [`weigh`] applies the
//! model to one question. Both work in whole numbers, so the same questions give the same bytes on
//! every machine. `docs/learning.md` has the method.

mod arithmetic;
mod blocs;
mod calibration;
mod format;
mod learner;
mod pools;
mod question;
mod reliability;
mod sample;
mod tables;
#[cfg(test)]
mod tests;
mod tolerances;
mod vote;
mod weighing;

pub(crate) use arithmetic::add_at;
pub use learner::{LearningOutcome, ReliabilityLearner};
pub use question::{ObservedQuestion, VoiceTestimony};
pub use reliability::{AuthorRecord, ReliabilityModel};
pub(crate) use weighing::weigh_alone;
pub use weighing::{WeighedValues, stands, weigh};

/// The name of the method, which is stored with what it learned.
pub const METHOD: &str = "agreement-2";
