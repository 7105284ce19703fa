//! `stemedb merge`: turns several files into one table. `docs/reference/merge.md` describes it for
//! users.
//!
//! | step | module | job |
//! |---|---|---|
//! | profile | `profile` | maps each file's rows to cells, and profiles its columns |
//! | plan | `plan`, `consent` | guesses keys, columns and types, and keeps them in the plan |
//! | match | `rows` | gives each row its lasting subject, and joins the rows |
//! | publish | `publish`, [`aliases`] | stores what differs from the last run |
//!
//! Each file is read once. Only the last step needs a node.

#![expect(
    clippy::missing_errors_doc,
    reason = "callers only print an error, which names the next step"
)]

pub mod aliases;
mod consent;
pub mod past;
mod plan;
mod profile;
mod publish;
mod rows;
#[cfg(test)]
mod testing;

pub use consent::PlanConsent;
pub use plan::file::{MergeRequest, PlanFile, replace_file};
pub use plan::rivals::SeparateColumn;
pub use plan::{MergePlan, MergeSettings, PlannedFile, TablePlace, short_digest};
pub use publish::{JOURNAL_FOLDER, MergeHistory, MergeTarget, PublishedRows};
pub use rows::{
    FileRowCounts, KeptSubjects, KnownRows, LookedUpRows, MatchOutcome, MatchedRows, ResolvedRow,
    TakenRow,
};

/// Minimum score at which rows are joined by default, and a review skips the pair.
pub const SCORE_SURE: f64 = 0.8;
/// Minimum match score at which a pair is worth showing to a reviewer.
pub const SCORE_DOUBTFUL: f64 = 0.1;
/// The minimum score in a plan whose files are stacked. No pair reaches it.
const SCORE_STACKING: f64 = 2.0;
