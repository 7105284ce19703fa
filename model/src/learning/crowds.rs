//! Finds the questions on which agreement says something about an author.
//!
//! Among a few sources, two that share their mistakes look better than the one that is right. Only
//! many authors are independent enough for their agreement to stand in for the truth.

use super::sample::{QuestionSample, SampledQuestion};
use std::collections::BTreeMap;

/// A crowd has at least so many authors. Those with a small part of the claims count in part.
pub const CROWD_AUTHORS_MIN: usize = 6;

/// Marks each question whose authors are of a crowd, on its predicate or over all predicates.
pub(super) fn mark(sample: &mut QuestionSample) {
    let overall = AuthorCircles::of(sample.questions());
    for predicate in sample.predicates.values_mut() {
        let own = AuthorCircles::of(&predicate.questions);
        for question in &mut predicate.questions {
            question.is_of_crowd = own.has_crowd_on(question) || overall.has_crowd_on(question);
        }
    }
}

/// Authors who share a question are in one circle: a disjoint-set forest.
#[derive(Default)]
struct AuthorCircles {
    /// For each author but the root of a circle, another author in it, with a smaller number.
    parents: BTreeMap<u32, u32>,
    /// By the root of each circle.
    sizes: BTreeMap<u32, CircleSize>,
}

/// The statements of a circle's authors: their sum, and the sum of their squares.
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

    /// The effective number of authors is the inverse Simpson index, `sum² / squares`. It is
    /// rounded, so that a passing remark does not make a crowd of five sources.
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

    /// The root of an author, which becomes the parent of all on the way to it.
    fn flatten(&mut self, mut author: u32) -> u32 {
        let root = self.root(author);
        while let Some(parent) = self.parents.get_mut(&author) {
            author = std::mem::replace(parent, root);
        }
        root
    }
}
