//! A review: a curator judges questions that were drawn at random, which tells how often the
//! answers are right and which sources to believe.
//!
//! A **judgement** is a decision that is marked with [`SAMPLE_META_KEY`], or a gold standard. Other
//! decisions are corrections. People make those where an answer is wrong, so they would bias the
//! sample. A review's decision lapses when its [basis](crate::basis) changes, and then leaves the
//! sample.
//!
//! Nothing of a review is stored but its judgements. `docs/reference/review.md` has the method.

mod draw;
mod estimate;
mod proposals;
mod question;
#[cfg(test)]
mod tests;

pub use draw::{QuestionLottery, spread_over_predicates};
pub use estimate::{AccuracyInterval, ReviewAdvice, ReviewTally, Stratum, StratumTally};
pub use proposals::{ProposedOrder, SourceRecords};
pub use question::{CellJudgement, JudgedAnswer, ReviewedQuestion, SourceVerdict};

/// The meta key that marks a curator's decision as part of a random review sample. Its value names
/// the table cells from which the sample was drawn.
pub const SAMPLE_META_KEY: &str = "sample";
