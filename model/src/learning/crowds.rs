//! Decides for each question how much agreement says about its authors.
//!
//! Among three sources, two that share their mistakes look better than the one that is right, and
//! nobody is left to show it. Each further author is a check on the others.

use super::LearningMethod;
use super::sample::{QuestionSample, SampledQuestion};
use std::collections::BTreeMap;

/// The effective number of authors from which their agreement counts in full. Authors with few
/// claims count fractionally.
pub const CROWD_AUTHORS_MIN: usize = 6;
/// The effective number of authors up to which their agreement does not count.
const FEW_AUTHORS_MAX: u128 = 3;
/// The credence of agreement in a crowd. It grows by one for each half of an author.
pub(super) const FULL_CREDENCE: u8 = 6;
/// An author with this many statements on a predicate checks the others as well as any larger one.
const STATEMENTS_ENOUGH: u128 = 200;

/// Gives each question the credence of its connected authors, on its predicate or over all
/// predicates.
pub(super) fn mark(sample: &mut QuestionSample, method: LearningMethod) {
    let is_gradual = method == LearningMethod::Agreement4;
    let statements_max = if is_gradual {
        STATEMENTS_ENOUGH
    } else {
        u128::MAX
    };
    // Small sources of other predicates say nothing about a few large ones.
    let overall = AuthorCircles::of(sample.questions(), u128::MAX);
    for predicate in sample.predicates.values_mut() {
        let own = AuthorCircles::of(&predicate.questions, statements_max);
        for question in &mut predicate.questions {
            let halves = own
                .half_authors(question)
                .max(overall.half_authors(question));
            question.credence = if halves >= 2 * CROWD_AUTHORS_MIN as u128 - 1 {
                FULL_CREDENCE
            } else if is_gradual {
                u8::try_from(halves.saturating_sub(2 * FEW_AUTHORS_MAX)).unwrap_or(FULL_CREDENCE)
            } else {
                0
            };
        }
    }
}

/// A disjoint-set forest of circles: groups of authors that are connected by shared questions.
#[derive(Default)]
struct AuthorCircles {
    /// Maps each non-root author to a lower-numbered author in the same circle.
    parents: BTreeMap<u32, u32>,
    /// The size of each circle, keyed by its root.
    sizes: BTreeMap<u32, CircleSize>,
}

/// The sum, and the sum of squares, of the statement counts in a group of authors connected by
/// shared questions.
#[derive(Clone, Copy, Default)]
struct CircleSize {
    sum: u128,
    squares: u128,
}

impl AuthorCircles {
    fn of<'q>(
        questions: impl IntoIterator<Item = &'q SampledQuestion>,
        statements_max: u128,
    ) -> Self {
        let mut circles = Self::default();
        let mut statements = BTreeMap::<u32, u128>::new();
        for question in questions.into_iter().filter(|question| question.compared) {
            let mut before = None;
            for claim in question.statements().filter_map(<[_]>::first) {
                *statements.entry(claim.author).or_default() += 1;
                if let Some(other) = before.replace(claim.author) {
                    circles.join(claim.author, other);
                }
            }
        }
        for (author, count) in statements {
            let count = count.min(statements_max);
            let root = circles.flatten(author);
            let size = circles.sizes.entry(root).or_default();
            size.sum += count;
            size.squares += count * count;
        }
        circles
    }

    /// The effective number of authors in the question's circle: the inverse Simpson index,
    /// `sum² / squares`. It is counted in whole halves, so that a stray claim changes nothing.
    fn half_authors(&self, question: &SampledQuestion) -> u128 {
        let first = question.claims.first();
        let size = first.and_then(|claim| self.sizes.get(&self.root(claim.author)));
        size.map_or(0, |it| 2 * it.sum * it.sum / it.squares)
    }

    fn join(&mut self, one: u32, other: u32) {
        let (one, other) = (self.flatten(one), self.flatten(other));
        if one != other {
            self.parents.insert(one.max(other), one.min(other));
        }
    }

    fn root(&self, mut author: u32) -> u32 {
        while let Some(parent) = self.parents.get(&author) {
            author = *parent;
        }
        author
    }

    /// Finds an author's root, with path compression.
    fn flatten(&mut self, mut author: u32) -> u32 {
        let root = self.root(author);
        while let Some(parent) = self.parents.get_mut(&author) {
            author = std::mem::replace(parent, root);
        }
        root
    }
}
