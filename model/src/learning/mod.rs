//! Learns the reliability of authors from their agreement and from gold standards.
//!
//! A [`ReliabilityLearner`] reads questions and makes a [`ReliabilityModel`]; [`weigh`] applies the
//! model to one question. Both work in whole numbers, so the same questions give the same bytes on
//! every machine. `docs/internals/learning.md` has the method.

mod arithmetic;
mod blocs;
mod calibration;
mod crowds;
mod format;
mod learner;
mod method;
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
pub use crowds::CROWD_AUTHORS_MIN;
pub use learner::{LearningOutcome, ReliabilityLearner};
pub use method::LearningMethod;
pub use question::{ObservedQuestion, VoiceTestimony};
pub use reliability::{AuthorRecord, GoldRecord, ReliabilityModel};
pub(crate) use weighing::weigh_alone;
pub use weighing::{WeighedValues, stands, weigh};
