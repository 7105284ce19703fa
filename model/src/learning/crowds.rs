//! Finds the questions on which agreement says something about an author.
//!
//! Among a few sources, two that share their mistakes look better than the one that is right. Only
//! many authors are independent enough for their agreement to stand in for the truth.

use super::sample::{QuestionSample, SampledQuestion};
use std::collections::BTreeMap;

/// Minimum effective number of authors for their agreement to show who is reliable. Authors with
/// few claims count fractionally.
pub const CROWD_AUTHORS_MIN: usize = 6;

/// Marks each question that has enough connected authors to weigh them by agreement, on its
/// predicate or over all predicates.
pub(super) fn mark(sample: &mut QuestionSample) {
    let overall = AuthorCircles::of(sample.questions());
    for predicate in sample.predicates.values_mut() {
        let own = AuthorCircles::of(&predicate.questions);
        for question in &mut predicate.questions {
            question.is_of_crowd = own.has_crowd_on(question) || overall.has_crowd_on(question);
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
    fn of<'q>(questions: impl IntoIterator<Item = &'q SampledQuestion>) -> Self {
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
            let root = circles.flatten(author);
            let size = circles.sizes.entry(root).or_default();
            size.sum += count;
            size.squares += count * count;
        }
        circles
    }

    /// Whether the question's authors belong to a crowd. The effective number of authors is the
    /// inverse Simpson index, `sum² / squares`. It is rounded to the nearest integer, so that one
    /// stray claim does not turn five sources into a crowd.
    fn has_crowd_on(&self, question: &SampledQuestion) -> bool {
        let first = question.claims.first();
        let size = first.and_then(|claim| self.sizes.get(&self.root(claim.author)));
        let halves_min = 2 * CROWD_AUTHORS_MIN as u128 - 1;
        size.is_some_and(|it| 2 * it.sum * it.sum >= halves_min * it.squares)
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
