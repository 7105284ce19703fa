//! A vote weighted by each author's track record, iterated so that the weights settle.

use super::arithmetic::{entry, scaled, times};
use super::crowds::FULL_CREDENCE;
use super::pools::{AuthorFooting, CountedTestimony, pool, sums};
use super::sample::{QuestionSample, SampledClaim, SampledQuestion};
use super::stands;
use crate::lens::{Millionths, WHOLE};
use std::collections::{BTreeMap, BTreeSet};

const ROUNDS: usize = 10;
/// Strength, in statements, of the prior that an author has the mean error rate.
const PRIOR_STATEMENTS: u64 = 10;
/// Strength, in statements, of the previous error estimate when gold standards update it.
const PRIOR_GOLD: u64 = 4;
/// Minimum number of an author's statements checked against gold standards before they affect its
/// weight, where there are too few authors to weigh by agreement.
const GOLD_STATEMENTS_MIN: u64 = 5;
/// Error rates are clamped to stay at least this far from 0 and from 1.
const ERROR_MIN: Millionths = 1000;

/// A count of statements, and of how many were right.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StatementTally {
    pub(super) right: Millionths,
    pub(super) of: u64,
}

/// The tally of each author's statements, keyed by the author's index.
pub(super) type AuthorTallies = BTreeMap<u32, StatementTally>;

/// The error rates of all authors.
#[derive(Debug)]
pub(super) struct WeightedVote<'a> {
    pub(super) footings: &'a [AuthorFooting],
    /// Each author's error rate, estimated from agreement alone.
    errors: Vec<Millionths>,
    mean_error: Millionths,
    /// Each author's results against the gold standards of all predicates.
    pub(super) gold: AuthorTallies,
    /// The authors with too few peers and too few gold standards to estimate their reliability.
    /// They all weigh the same.
    unranked: BTreeSet<u32>,
}

impl StatementTally {
    pub(super) fn count(&mut self, right: Millionths) {
        self.right += right;
        self.of += 1;
    }

    /// The error rate, smoothed towards `prior` with a pseudo-count of `statements`.
    fn error(self, prior: Millionths, statements: u64) -> Millionths {
        ((self.of * WHOLE).saturating_sub(self.right) + statements * prior) / (self.of + statements)
    }

    fn without(self, part: Self) -> Self {
        Self {
            right: self.right.saturating_sub(part.right),
            of: self.of.saturating_sub(part.of),
        }
    }
}

impl<'a> WeightedVote<'a> {
    pub(super) fn learn(sample: &QuestionSample, footings: &'a [AuthorFooting]) -> Self {
        let gold = judge(sample.questions());
        let mut vote = Self {
            unranked: unranked(sample, &gold),
            footings,
            errors: vec![WHOLE / 2; footings.len()],
            mean_error: WHOLE / 2,
            gold,
        };
        for _ in 0..ROUNDS {
            vote.round(sample);
        }
        vote
    }

    /// The weight of an author of whom nothing is known.
    pub(super) fn newcomer(&self) -> Millionths {
        weight(self.mean_error, AuthorFooting::default())
    }

    /// An author's weight. `predicate` adds its gold results on one predicate, and `left_out`
    /// subtracts held-out results.
    pub(super) fn weight(
        &self,
        author: u32,
        predicate: Option<&AuthorTallies>,
        left_out: Option<&AuthorTallies>,
    ) -> Millionths {
        let of = |tallies: Option<&AuthorTallies>| {
            let tally = tallies.and_then(|tallies| tallies.get(&author));
            tally.copied().unwrap_or_default()
        };
        let mut error = entry(&self.errors, author);
        if !self.unranked.contains(&author) {
            for gold in [Some(&self.gold), predicate] {
                error = of(gold).without(of(left_out)).error(error, PRIOR_GOLD);
            }
        }
        weight(error, footing(self.footings, author))
    }

    fn round(&mut self, sample: &QuestionSample) {
        let authors = self.errors.iter().zip(self.footings);
        let weights: Vec<_> = authors.map(|(error, of)| weight(*error, *of)).collect();
        let mut tallies = vec![StatementTally::default(); weights.len()];
        let mut all = StatementTally::default();
        for question in sample.questions().filter(|question| question.weighs()) {
            let counted = count(question, self.footings, |author| entry(&weights, author));
            let truth = beliefs(question, sums(&counted, question.values));
            for (author, right) in credits(question, &truth) {
                all.count(right);
                if let Some(tally) = tallies.get_mut(author as usize) {
                    tally.count(tempered(right, WHOLE - self.mean_error, question.credence));
                }
            }
        }
        self.mean_error = all.error(WHOLE / 2, 1);
        let error = |tally: &StatementTally| tally.error(self.mean_error, PRIOR_STATEMENTS);
        self.errors = tallies.iter().map(error).collect();
    }
}

/// Moves a statement's score towards the `usual` one, the more the less agreement counts.
fn tempered(right: Millionths, usual: Millionths, credence: u8) -> Millionths {
    let (credence, full) = (u64::from(credence), u64::from(FULL_CREDENCE));
    (right * credence + usual * (full - credence)) / full
}

/// Finds the authors with too few peers and too few gold-checked statements to estimate their
/// reliability.
fn unranked(sample: &QuestionSample, gold: &AuthorTallies) -> BTreeSet<u32> {
    let authors_of = |is_wanted: fn(&SampledQuestion) -> bool| {
        let questions = sample
            .questions()
            .filter(move |question| is_wanted(question));
        questions.flat_map(|question| question.claims.iter().map(|claim| claim.author))
    };
    let mut authors: BTreeSet<_> = authors_of(SampledQuestion::is_among_few).collect();
    for author in authors_of(SampledQuestion::weighs) {
        authors.remove(&author);
    }
    authors.retain(|author| (gold.get(author)).is_none_or(|it| it.of < GOLD_STATEMENTS_MIN));
    authors
}

/// Weighs a question's testimonies by confidence times author weight, and pools dependent authors.
pub(super) fn count(
    question: &SampledQuestion,
    footings: &[AuthorFooting],
    weight: impl Fn(u32) -> Millionths,
) -> Vec<CountedTestimony> {
    let counted = question.claims.iter().map(|claim| CountedTestimony {
        value: claim.value as usize,
        footing: footing(footings, claim.author),
        weight: times(weight(claim.author), claim.confidence.into()),
    });
    let mut counted: Vec<_> = counted.collect();
    pool(&mut counted);
    counted
}

/// Tallies each author's results against the gold standards of these questions.
pub(super) fn judge<'q>(questions: impl IntoIterator<Item = &'q SampledQuestion>) -> AuthorTallies {
    let mut tallies = AuthorTallies::new();
    for question in questions {
        if let Some(truth) = known_truth(question) {
            for (author, right) in credits(question, &truth) {
                tallies.entry(author).or_default().count(right);
            }
        }
    }
    tallies
}

/// Returns 1 for each gold value and 0 for the others; `None` if the question has no gold.
pub(super) fn known_truth(question: &SampledQuestion) -> Option<Vec<Millionths>> {
    let truth = |value| WHOLE * u64::from(question.gold.contains(&value));
    (!question.gold.is_empty()).then(|| (0..question.values).map(truth).collect())
}

/// Converts weight sums to beliefs: each value's share or, for a list, 1 if the value is included
/// and 0 if not.
pub(super) fn beliefs(question: &SampledQuestion, mut sums: Vec<Millionths>) -> Vec<Millionths> {
    let best = sums.iter().copied().max().unwrap_or(0);
    let total = sums.iter().sum();
    for sum in &mut sums {
        *sum = if question.many {
            WHOLE * u64::from(stands(*sum, best))
        } else {
            scaled(*sum, WHOLE, total)
        };
    }
    sums
}

/// Yields each statement's author and score. A list is scored by its overlap with the true list.
pub(super) fn credits(
    question: &SampledQuestion,
    truth: &[Millionths],
) -> impl Iterator<Item = (u32, Millionths)> {
    let all: u64 = truth.iter().sum();
    question.statements().filter_map(move |claims| {
        let belief = |claim: &SampledClaim| entry(truth, claim.value);
        let mut right = claims.iter().map(belief).sum();
        if question.many {
            let either = claims.len() as u64 * WHOLE + all - right;
            right = scaled(right, WHOLE, either).min(WHOLE);
        }
        Some((claims.first()?.author, right))
    })
}

pub(super) fn footing(footings: &[AuthorFooting], author: u32) -> AuthorFooting {
    footings.get(author as usize).copied().unwrap_or_default()
}

fn weight(error: Millionths, footing: AuthorFooting) -> Millionths {
    let error = error.clamp(ERROR_MIN, WHOLE - ERROR_MIN);
    scaled(WHOLE - error, footing.maturity(), error)
}
