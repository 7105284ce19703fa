//! Types of a review.

use super::{TablePlan, TableReading};
use api_types::answer::ReviewQuestion;
use model::comparison::Tolerance;
use model::record::{PredicateDefinition, PredicateRule};
use model::review::{ProposedOrder, ReviewTally};

/// What is wanted of a review.
#[derive(Clone, Debug)]
pub struct ReviewPlan {
    /// The cells that are reviewed, with their marks.
    pub table: TablePlan,
    /// Fixes the order in which questions are drawn.
    pub seed: u64,
    /// How many are drawn.
    pub questions: usize,
    /// Whether rules and tolerances are proposed.
    pub proposes: bool,
}

/// The state of a review.
#[derive(Debug)]
pub struct ReviewState {
    /// The next ones to judge.
    pub questions: Vec<ReviewQuestion>,
    /// How many more were drawn, and cannot be judged.
    pub questions_left_out: u64,
    /// The table, and the judgements that count for its estimate.
    pub tally: ReviewTally,
    /// How many decided cells were not read.
    pub decided_left_out: u64,
    /// How many judgements came before the present rules or weights.
    pub earlier_judgements: u64,
    /// By predicate.
    pub rules: Vec<ProposedRule>,
    /// By predicate.
    pub tolerances: Vec<ProposedDefinition>,
    /// How the table was read.
    pub reading: TableReading,
}

/// An order of sources for a predicate.
#[derive(Debug)]
pub struct ProposedRule {
    /// The present rule with that order. Its authors and its time mean nothing.
    pub rule: PredicateRule,
    /// The order, and how it does.
    pub order: ProposedOrder,
    /// What its sources are called.
    pub names: Vec<String>,
}

/// A tolerance for a predicate.
#[derive(Debug)]
pub struct ProposedDefinition {
    /// The present definition with that tolerance. Its authors and its time mean nothing.
    pub definition: PredicateDefinition,
    /// The tolerance.
    pub tolerance: Tolerance,
}
