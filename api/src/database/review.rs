//! Types of a review, and of the list of decisions.

use super::{ClaimView, ResolvedQuestion, TablePlan, TableReading};
use api_types::answer::{ReviewQuestion, ShownPeriod};
use model::comparison::Tolerance;
use model::record::{PredicateDefinition, PredicateRule};
use model::review::{ProposedOrder, ReviewTally};

/// A request for the state of a review, and its next questions.
#[derive(Clone, Debug)]
pub struct ReviewPlan {
    /// The table under review, with its contested and decided cells marked.
    pub table: TablePlan,
    /// Fixes the order in which questions are drawn.
    pub seed: u64,
    /// The number of questions to draw at random for a curator to judge.
    pub questions: usize,
    /// Whether rules and tolerances are proposed.
    pub proposes: bool,
}

/// The progress of a curator's review of sampled questions, with the questions to judge next.
#[derive(Debug)]
pub struct ReviewState {
    /// The next questions to judge.
    pub questions: Vec<ReviewQuestion>,
    /// The number of drawn questions that were omitted because they cannot be judged.
    pub questions_left_out: u64,
    /// The table's cell counts, and the judgements used to estimate its accuracy.
    pub tally: ReviewTally,
    /// How many judged cells the review skipped, because there are too many.
    pub decided_left_out: u64,
    /// How many curator judgements the accuracy estimate ignores, because they predate the current
    /// rules or weights, or were sampled from other cells.
    pub earlier_judgements: u64,
    /// How many cells are open again, because their sources have changed since a review.
    pub lapsed_judgements: u64,
    /// The proposed rules, ordered by predicate.
    pub rules: Vec<ProposedRule>,
    /// The proposed tolerances, ordered by predicate.
    pub tolerances: Vec<ProposedDefinition>,
    /// The time, freshness and gaps of the table read.
    pub reading: TableReading,
}

/// A proposed order of preference among the sources of a predicate.
#[derive(Debug)]
pub struct ProposedRule {
    /// The current rule with the proposed order applied. Its authors and timestamp are
    /// placeholders.
    pub rule: PredicateRule,
    /// The proposed order, and how well it performs.
    pub order: ProposedOrder,
    /// The names of the sources in the proposed order.
    pub names: Vec<String>,
}

/// A proposed numeric tolerance for a predicate.
#[derive(Debug)]
pub struct ProposedDefinition {
    /// The current definition with the proposed tolerance applied. Its authors and timestamp are
    /// placeholders.
    pub definition: PredicateDefinition,
    /// How far the predicate's numbers may differ and still agree.
    pub tolerance: Tolerance,
}

/// A page of the cells that curators have decided, newest first.
#[derive(Debug)]
pub struct DecisionPage {
    /// The decided cells on this page, each a question in one period.
    pub cells: Vec<DecidedCell>,
    /// The number of decided cells across all pages.
    pub total: u64,
    /// The opaque position at which this page ends, if more follow.
    pub next: Option<Vec<u8>>,
    /// The time, freshness and gaps of the table read.
    pub reading: TableReading,
}

/// A question that is decided in one period.
#[derive(Debug)]
pub struct DecidedCell {
    /// The period of the decision; `None` means all time.
    pub period: Option<ShownPeriod>,
    /// The question's answer in the period that the curator decided.
    pub answer: ResolvedQuestion,
    /// The decisions and gold standards in force on this cell, by any curator.
    pub statements: Vec<ClaimView>,
}
