//! Types of a review, and of the list of decisions.

use super::{ClaimView, ResolvedQuestion, TablePlan, TableReading};
use api_types::answer::{ReviewQuestion, ShownPeriod};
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
    /// How many judgements came before the present rules or weights, or were drawn from other
    /// cells.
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

/// Some of the cells that curators have decided, the newest first.
#[derive(Debug)]
pub struct DecisionPage {
    /// The cells.
    pub cells: Vec<DecidedCell>,
    /// How many there are on all pages.
    pub total: u64,
    /// The place at which they end, if more follow. Only a node can read it.
    pub next: Option<Vec<u8>>,
    /// How the table was read.
    pub reading: TableReading,
}

/// A question that is decided in one period.
#[derive(Debug)]
pub struct DecidedCell {
    /// None for all time.
    pub period: Option<ShownPeriod>,
    /// The answer then.
    pub answer: ResolvedQuestion,
    /// The decisions and gold standards on it that stand, by any curator.
    pub statements: Vec<ClaimView>,
}
