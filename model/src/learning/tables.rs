//! Confusion tables for predicates with few values (labels): how likely each author is to state
//! each label, given the true one.
//!
//! This is the model of Dawid and Skene with a prior. Probabilities are kept as costs, `-log2` in
//! 256ths, so that weighing only adds.

use super::arithmetic::{BIT, add_at, entry, logarithm, narrow, power, scaled};
use super::pools::{AuthorFooting, CountedTestimony, pool};
use super::sample::{SampledPredicate, SampledQuestion};
use super::vote::{count, footing};
use crate::lens::{Millionths, WHOLE};

/// Maximum number of distinct values in a predicate with confusion tables.
pub(super) const LABELS_MAX: usize = 16;
/// Minimum number of compared questions per label for a predicate to get confusion tables.
const QUESTIONS_PER_LABEL_MIN: usize = 10;
/// A predicate gets no confusion tables if they would have more cells per claim than this.
const CELLS_PER_CLAIM_MAX: usize = 16;
const ROUNDS: usize = 10;
const GOLD_ROUNDS: usize = 3;
/// Weight of a question with a gold standard, relative to one without.
const GOLD_WEIGHT: u64 = 5;
/// Strength, in claims per table row, of the prior derived from the author's overall accuracy.
const PRIOR_ROW: u64 = 3;
/// Strength, in claims, of the prior that an author has the average accuracy.
const PRIOR_ACCURACY: u64 = 4;
/// Softmax temperature for shares. Authors' errors are correlated, so the plain product of their
/// probabilities is overconfident.
const TEMPERATURE: u64 = 2;

/// One number for each label (possible value) of a predicate.
type LabelNumbers = [u64; LABELS_MAX];

/// The confusion tables of one predicate's authors.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ConfusionTables {
    /// The comparison keys of the values.
    pub(super) labels: Vec<String>,
    /// The prior of each label, as a cost: `-log2` of its probability.
    pub(super) prior: Vec<u16>,
    /// The ascending numbers of the authors that have a table.
    pub(super) authors: Vec<u32>,
    /// One table per author, then a default table. Each holds costs by stated label, then true
    /// label.
    pub(super) costs: Vec<u16>,
}

/// Learns each author's confusion table for one predicate: how likely it is to state each label,
/// given the true one.
#[derive(Debug)]
pub(super) struct TableLearner<'a> {
    pub(super) tables: ConfusionTables,
    questions: Vec<&'a SampledQuestion>,
    footings: &'a [AuthorFooting],
    /// The author, question and label of each claim, sorted.
    claims: Vec<(u32, u32, u8)>,
    /// How often each label is stated, plus one for smoothing.
    said: LabelNumbers,
    /// For each question, the probability that each label is true.
    beliefs: Vec<LabelNumbers>,
}

impl ConfusionTables {
    /// Computes each label's cost (negative log probability), scaled by a million.
    ///
    /// In each testimony, `value` is a label and `weight` a confidence; `authors` yields its
    /// author's number. Only the ratios of confidences matter.
    pub(super) fn costs(
        &self,
        testimonies: &mut [CountedTestimony],
        authors: impl Iterator<Item = Option<u32>>,
    ) -> LabelNumbers {
        let surest = testimonies.iter().map(|t| t.weight).max().unwrap_or(0);
        for testimony in &mut *testimonies {
            testimony.weight = scaled(testimony.weight, testimony.footing.maturity(), surest);
        }
        pool(testimonies);
        let mut sums = LabelNumbers::default();
        let mut add = |row: &[u16], weight: Millionths| {
            for (sum, cost) in sums.iter_mut().zip(row) {
                *sum += u64::from(*cost) * weight;
            }
        };
        add(&self.prior, WHOLE);
        let labels = self.labels.len();
        for (testimony, author) in testimonies.iter().zip(authors) {
            let table = author.and_then(|author| self.authors.binary_search(&author).ok());
            let start = (table.unwrap_or(self.authors.len()) * labels + testimony.value) * labels;
            let row = self.costs.get(start..start + labels);
            add(row.unwrap_or_default(), testimony.weight);
        }
        sums
    }

    /// The support of each value, and the odds of the best in 256ths of a bit.
    ///
    /// A value that nobody states has no label here, and no support.
    pub(super) fn supports(
        &self,
        costs: &LabelNumbers,
        labels: &[Option<usize>],
    ) -> (Vec<Millionths>, i64) {
        let stated = || labels.iter().flatten().map(|label| entry(costs, *label));
        let least = stated().min().unwrap_or(0);
        let likelihood = |cost: u64, least: u64| power((cost - least) / (TEMPERATURE * WHOLE));
        let total = stated().map(|cost| likelihood(cost, least)).sum();
        // Rounding must not make a tie, so each value gains a millionth for each that it beats.
        let support = |label: usize| {
            let cost = entry(costs, label);
            let beaten = stated().filter(|other| *other > cost).count() as u64;
            scaled(likelihood(cost, least), WHOLE, total) + beaten
        };
        let supports = labels.iter().map(|label| label.map_or(0, support));
        let all = || costs.iter().take(self.labels.len());
        let least_of_all = all().copied().min().unwrap_or(0).min(least);
        let best = likelihood(least, least_of_all);
        let total: u64 = all().map(|cost| likelihood(*cost, least_of_all)).sum();
        (supports.collect(), odds(best, total.saturating_sub(best)))
    }
}

/// `log2(pro / contra)` in 256ths.
pub(super) fn odds(pro: u64, contra: u64) -> i64 {
    i64::from(narrow(logarithm(pro))) - i64::from(narrow(logarithm(contra)))
}

impl<'a> TableLearner<'a> {
    /// Learns confusion tables from agreement alone; `None` if the predicate is unsuitable.
    pub(super) fn learn(
        predicate: &'a SampledPredicate,
        footings: &'a [AuthorFooting],
    ) -> Option<Self> {
        let labels = predicate.labels.len();
        let questions: Vec<_> = predicate.questions.iter().filter(|q| q.compared).collect();
        if labels < 2 || questions.len() < QUESTIONS_PER_LABEL_MIN * labels {
            return None;
        }
        let mut claims = Vec::new();
        let mut said = [1; LABELS_MAX];
        let mut beliefs = Vec::new();
        for (place, question) in questions.iter().enumerate() {
            let mut votes = LabelNumbers::default();
            let mature = |author| footing(footings, author).maturity();
            let counted = count(question, footings, mature);
            for (claim, counted) in question.claims.iter().zip(counted) {
                let label = *question.labels.get(claim.value as usize)?;
                claims.push((claim.author, narrow(place), label));
                add_at(&mut said, label.into(), 1);
                add_at(&mut votes, label.into(), counted.weight);
            }
            beliefs.push(normalised(votes));
        }
        claims.sort_unstable();
        let mut authors: Vec<_> = claims.iter().map(|claim| claim.0).collect();
        authors.dedup();
        authors.shrink_to_fit();
        if authors.len() * labels * labels > CELLS_PER_CLAIM_MAX * claims.len() {
            return None;
        }
        let mut learner = Self {
            tables: ConfusionTables {
                labels: predicate.labels.clone(),
                authors,
                ..ConfusionTables::default()
            },
            questions,
            footings,
            claims,
            said,
            beliefs,
        };
        learner.estimate();
        for _ in 1..ROUNDS {
            learner.believe(false);
            learner.estimate();
        }
        Some(learner)
    }

    /// Runs further rounds in which gold standards replace the beliefs about their questions.
    pub(super) fn heed_gold(&mut self) {
        if self.questions.iter().any(|q| !q.gold.is_empty()) {
            for _ in 0..GOLD_ROUNDS {
                self.believe(true);
                self.estimate();
            }
        }
    }

    /// Computes [`ConfusionTables::supports`] for a sampled question.
    pub(super) fn supports(&self, question: &SampledQuestion) -> (Vec<Millionths>, i64) {
        let mut labels = vec![None; question.values];
        for claim in &question.claims {
            if let Some(label) = labels.get_mut(claim.value as usize) {
                *label = Some(label_of(question, claim.value as usize));
            }
        }
        self.tables.supports(&self.costs(question), &labels)
    }

    fn costs(&self, question: &SampledQuestion) -> LabelNumbers {
        let testimonies = question.claims.iter().map(|claim| CountedTestimony {
            value: label_of(question, claim.value as usize),
            footing: footing(self.footings, claim.author),
            weight: claim.confidence.into(),
        });
        let authors = question.claims.iter().map(|claim| Some(claim.author));
        (self.tables).costs(&mut testimonies.collect::<Vec<_>>(), authors)
    }

    fn believe(&mut self, with_gold: bool) {
        let mut beliefs = std::mem::take(&mut self.beliefs);
        for (belief, question) in beliefs.iter_mut().zip(&self.questions) {
            *belief = LabelNumbers::default();
            if with_gold && !question.gold.is_empty() {
                let each = GOLD_WEIGHT * WHOLE / question.gold.len() as u64;
                for value in &question.gold {
                    add_at(belief, label_of(question, *value), each);
                }
                continue;
            }
            let costs = self.costs(question);
            let costs = || costs.iter().take(self.tables.labels.len());
            let least = costs().min().copied().unwrap_or(0);
            for (belief, cost) in belief.iter_mut().zip(costs()) {
                *belief = power((cost - least) / WHOLE);
            }
            *belief = normalised(*belief);
        }
        self.beliefs = beliefs;
    }

    /// Re-estimates the tables from the current beliefs (the M step of EM).
    fn estimate(&mut self) {
        let labels = self.tables.labels.len();
        let mut common = [WHOLE; LABELS_MAX];
        for belief in &self.beliefs {
            add_all(&mut common, belief);
        }
        let total = common.iter().take(labels).sum();
        let prior = common.iter().take(labels).map(|part| cost(*part, total));
        self.tables.prior = prior.collect();
        let mut right = 0;
        let mut all = 0;
        for (_, question, label) in &self.claims {
            if let Some(belief) = self.beliefs.get(*question as usize) {
                right += entry(belief, *label);
                all += belief.iter().sum::<u64>();
            }
        }
        let mean = scaled(right + WHOLE, WHOLE, all + 2 * WHOLE);
        let mut costs = std::mem::take(&mut self.tables.costs);
        costs.clear();
        let nobody: &[_] = &[];
        for claims in self.claims.chunk_by(|a, b| a.0 == b.0).chain([nobody]) {
            self.table(claims, mean, &mut costs);
        }
        self.tables.costs = costs;
    }

    /// Appends to `costs` the confusion table of the author who made `claims`.
    fn table(&self, claims: &[(u32, u32, u8)], mean: Millionths, costs: &mut Vec<u16>) {
        let labels = self.tables.labels.len();
        let mut counts = vec![LabelNumbers::default(); labels];
        let mut totals = LabelNumbers::default();
        let mut right = 0;
        for (_, question, label) in claims {
            let row = counts.get_mut(usize::from(*label));
            if let Some((row, belief)) = row.zip(self.beliefs.get(*question as usize)) {
                add_all(row, belief);
                add_all(&mut totals, belief);
                right += entry(belief, *label);
            }
        }
        let all = totals.iter().sum::<u64>() + PRIOR_ACCURACY * WHOLE;
        let accuracy = scaled(right + PRIOR_ACCURACY * mean, WHOLE, all);
        let all_said: u64 = self.said.iter().take(labels).sum();
        for (said, row) in counts.iter().enumerate() {
            for (truth, (seen, total)) in row.iter().zip(totals).take(labels).enumerate() {
                let others = all_said - entry(&self.said, truth);
                let expected = if said == truth {
                    accuracy
                } else {
                    scaled(WHOLE - accuracy, entry(&self.said, said), others)
                };
                let part = seen + PRIOR_ROW * expected;
                costs.push(cost(part, total + PRIOR_ROW * WHOLE));
            }
        }
    }
}

fn label_of(question: &SampledQuestion, value: usize) -> usize {
    question.labels.get(value).copied().map_or(0, usize::from)
}

fn add_all(sums: &mut LabelNumbers, more: &LabelNumbers) {
    for (sum, more) in sums.iter_mut().zip(more) {
        *sum += more;
    }
}

fn normalised(numbers: LabelNumbers) -> LabelNumbers {
    let total = numbers.iter().sum();
    numbers.map(|part| {
        if part == 0 {
            0
        } else {
            scaled(part, WHOLE, total)
        }
    })
}

/// `-log2(part / total)` in 256ths of a bit, capped at 20 bits.
fn cost(part: u64, total: u64) -> u16 {
    let cost = logarithm(total).saturating_sub(logarithm(part));
    u16::try_from(cost.min(20 * BIT)).unwrap_or(u16::MAX)
}
