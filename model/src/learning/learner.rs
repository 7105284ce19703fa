//! A run of learning, from questions to a model.

use super::arithmetic::{add_at, entry, narrow};
use super::calibration::{CalibrationCurve, GoldTrial};
use super::pools::sums;
use super::reliability::{LearnedAuthor, LearnedPredicate};
use super::sample::{QuestionSample, SampledPredicate, SampledQuestion};
use super::tables::{LABELS_MAX, TableLearner};
use super::vote::{
    AuthorTallies, StatementTally, WeightedVote, beliefs, count, credits, judge, known_truth,
};
use super::weighing::vote_odds;
use super::{
    AuthorRecord, GoldRecord, LearningMethod, ObservedQuestion, ReliabilityModel, blocs, crowds,
    tolerances,
};
use crate::comparison::Tolerance;
use crate::lens::{Millionths, WHOLE};
use std::collections::BTreeMap;

/// A predicate switches from its default method (weighted vote or confusion tables) only if the
/// other method scores more than this much higher on gold standards. The margin equals one right
/// answer.
const LEAD_MAX: Millionths = 1_000_000;
/// A predicate gets confusion tables only if labels other than the commonest win at least this
/// percentage of questions.
const OTHER_WINNERS_PER_CENT_MIN: u64 = 2;
/// Minimum number of gold questions that a predicate needs to get probabilities.
const PREDICATE_TRIALS_MIN: usize = 5;

/// The result of a learning run.
#[derive(Clone, Debug)]
pub struct LearningOutcome {
    /// The model of author reliability that the run learned.
    pub model: ReliabilityModel,
    /// Number of sampled questions. Each has a gold standard or several voices.
    pub questions: u64,
    /// Number of testimonies on the sampled questions.
    pub claims: u64,
    /// Number of sampled questions that have a gold standard.
    pub gold: u64,
    /// Number of sampled questions with too few authors for their agreement to count at all.
    pub among_few: u64,
    /// The sampling rate: one question in this many was kept.
    pub sampled_one_in: u64,
    /// Proposed tolerances for the predicates whose numbers look like measurements.
    pub tolerances: Vec<(String, Tolerance)>,
}

/// Collects the claims on many questions, and learns from them how reliable each author is.
#[derive(Debug)]
pub struct ReliabilityLearner {
    method: LearningMethod,
    memory_bytes_max: usize,
    sample: QuestionSample,
}

impl ReliabilityLearner {
    /// Creates a learner that samples the questions if they need more than `memory_bytes_max`.
    pub fn new(method: LearningMethod, memory_bytes_max: usize) -> Self {
        Self {
            method,
            memory_bytes_max,
            sample: QuestionSample::default(),
        }
    }

    /// Adds a question. Questions must be added in ascending order.
    pub fn add(&mut self, question: &ObservedQuestion<'_>) {
        let is_sampled = !question.is_correction || self.method == LearningMethod::Agreement2;
        let gold = if is_sampled { &question.gold[..] } else { &[] };
        self.sample.add(question, gold, self.memory_bytes_max);
    }

    /// Learns a model from the added questions.
    pub fn finish(self) -> LearningOutcome {
        let mut sample = self.sample;
        sample.renumber();
        let footings = blocs::footings(&mut sample);
        if self.method != LearningMethod::Agreement2 {
            crowds::mark(&mut sample, self.method);
        }
        let vote = WeightedVote::learn(&sample, &footings);
        let proposals = sample.predicates.iter().filter_map(|(name, predicate)| {
            Some((name.clone(), tolerances::propose(name, predicate)?))
        });
        LearningOutcome {
            model: model(self.method, &sample, &vote),
            questions: sample.questions().count() as u64,
            claims: sample.questions().map(|q| q.claims.len() as u64).sum(),
            gold: sample.questions().filter(|q| !q.gold.is_empty()).count() as u64,
            among_few: sample
                .questions()
                .filter(|q| q.compared && !q.weighs())
                .count() as u64,
            sampled_one_in: 1 << sample.halvings.min(63),
            tolerances: proposals.collect(),
        }
    }
}

fn model(
    method: LearningMethod,
    sample: &QuestionSample,
    vote: &WeightedVote<'_>,
) -> ReliabilityModel {
    let mut tallies = vec![StatementTally::default(); sample.authors.len()];
    let mut studied = Vec::new();
    let mut vote_trials = Vec::new();
    let mut table_trials = Vec::new();
    for (name, predicate) in &sample.predicates {
        let (learned, trials) = study(method, predicate, vote, &mut tallies);
        if learned.tables.is_some() {
            table_trials.extend(&trials);
        } else {
            vote_trials.extend(&trials);
        }
        if learned != LearnedPredicate::default() {
            studied.push((name, learned, trials.len()));
        }
    }
    // Fit shared curves, because few predicates have enough gold standards for their own.
    let of_votes = CalibrationCurve::fit(&vote_trials);
    let of_tables = CalibrationCurve::fit(&table_trials);
    let mut predicates = BTreeMap::new();
    for (name, mut learned, trials) in studied {
        if trials >= PREDICATE_TRIALS_MIN {
            learned.curve = learned.tables.as_ref().map_or(of_votes, |_| of_tables);
        }
        predicates.insert(name.clone(), learned);
    }
    let authors = sample.authors.iter().zip(tallies).zip(vote.footings);
    let authors = authors.map(|(((id, number), tally), footing)| LearnedAuthor {
        id: *id,
        record: record(
            method,
            tally,
            vote.gold.get(number),
            vote.weight(*number, None, None),
        ),
        bloc: footing.bloc,
    });
    ReliabilityModel {
        method,
        newcomer: vote.newcomer(),
        authors: authors.collect(),
        predicates,
    }
}

/// Chooses between the weighted vote and confusion tables for one predicate, and adds its authors'
/// results to `tallies`.
fn study(
    method: LearningMethod,
    predicate: &SampledPredicate,
    vote: &WeightedVote<'_>,
    tallies: &mut [StatementTally],
) -> (LearnedPredicate, Vec<GoldTrial>) {
    let gold = judge(&predicate.questions);
    let by_vote = |question: &SampledQuestion, left_out: Option<&AuthorTallies>| {
        let weight = |author| vote.weight(author, Some(&gold), left_out);
        sums(&count(question, vote.footings, weight), question.values)
    };
    let mut trials = try_gold(predicate, |question| {
        let supports = by_vote(question, Some(&judge([question])));
        let confidences = question.claims.iter().map(|claim| claim.confidence.into());
        let odds = vote_odds(method, &supports, confidences);
        (supports, odds)
    });
    let mut tables = TableLearner::learn(predicate, vote.footings)
        .filter(|_| truth_varies(predicate, |question| by_vote(question, None)));
    if let Some(learner) = &mut tables {
        let rival = try_gold(predicate, |question| learner.supports(question));
        let hits = |trials: &[GoldTrial]| trials.iter().map(|trial| trial.right).sum::<u64>();
        // Tables are learned from agreement, so with few authors they must beat the vote on gold.
        let are_better = match is_of_crowd(predicate) {
            true => hits(&trials) <= hits(&rival) + LEAD_MAX,
            false => hits(&rival) > hits(&trials) + LEAD_MAX,
        };
        if are_better {
            learner.heed_gold();
            trials = rival;
        } else {
            tables = None;
        }
    }
    let agreed = |question: &SampledQuestion| {
        let supports = match &tables {
            // Use equal weights, or the heavier of two authors would always agree with the winner.
            _ if question.is_among_few() => {
                sums(&count(question, vote.footings, |_| WHOLE), question.values)
            }
            Some(learner) => learner.supports(question).0,
            None => by_vote(question, None),
        };
        match method {
            _ if question.many => beliefs(question, supports),
            LearningMethod::Agreement2 => winners(supports),
            LearningMethod::Agreement3 | LearningMethod::Agreement4 => sole_winner(supports),
        }
    };
    let mut own = AuthorTallies::new();
    for question in predicate.questions.iter().filter(|q| q.checks()) {
        let truth = known_truth(question).unwrap_or_else(|| agreed(question));
        for (author, right) in credits(question, &truth) {
            if let Some(tally) = tallies.get_mut(author as usize) {
                tally.count(right);
            }
            if gold.contains_key(&author) {
                own.entry(author).or_default().count(right);
            }
        }
    }
    let records = own.into_iter().map(|(author, tally)| {
        let weight = vote.weight(author, Some(&gold), None);
        (author, record(method, tally, gold.get(&author), weight))
    });
    let learned = LearnedPredicate {
        records: records.collect(),
        tables: tables.map(|learner| learner.tables),
        curve: None,
    };
    (learned, trials)
}

/// Whether at least half of a predicate's compared questions belong to a crowd.
fn is_of_crowd(predicate: &SampledPredicate) -> bool {
    let questions = || predicate.questions.iter();
    questions().filter(|q| q.compared).count()
        >= 2 * questions().filter(|q| q.is_among_few()).count()
}

/// Whether labels other than the commonest win the vote often enough. If one label is nearly always
/// true, confusion tables would mistake poor authors' guesses for evidence of others.
fn truth_varies(
    predicate: &SampledPredicate,
    vote: impl Fn(&SampledQuestion) -> Vec<Millionths>,
) -> bool {
    let mut wins = [0; LABELS_MAX];
    for question in predicate.questions.iter().filter(|q| q.compared) {
        for (label, won) in question.labels.iter().zip(winners(vote(question))) {
            add_at(&mut wins, usize::from(*label), won);
        }
    }
    let all: Millionths = wins.iter().sum();
    let commonest = wins.iter().copied().max().unwrap_or(0);
    100 * (all - commonest) >= OTHER_WINNERS_PER_CENT_MIN * all
}

/// Tests `answer` on each single-valued question that has a gold standard. `answer` returns each
/// value's support and the log odds of the best value.
fn try_gold(
    predicate: &SampledPredicate,
    answer: impl Fn(&SampledQuestion) -> (Vec<Millionths>, i64),
) -> Vec<GoldTrial> {
    let trial = |question: &SampledQuestion| {
        let (supports, odds) = answer(question);
        let winners = winners(supports);
        let right = question.gold.iter().map(|value| entry(&winners, *value));
        GoldTrial {
            odds,
            right: right.sum::<u64>().min(WHOLE),
        }
    };
    let questions = predicate.questions.iter();
    let known = questions.filter(|question| !question.many && !question.gold.is_empty());
    known.map(trial).collect()
}

/// Maps supports to 1 for the best value, split evenly in a tie, and 0 for all other values.
fn winners(mut supports: Vec<Millionths>) -> Vec<Millionths> {
    let best = supports.iter().copied().max().unwrap_or(0);
    let tied = supports.iter().filter(|support| **support == best).count() as u64;
    for support in &mut supports {
        *support = u64::from(*support == best) * WHOLE / tied;
    }
    supports
}

/// Maps supports to 1 for a unique best value, and 0 for all other values.
fn sole_winner(supports: Vec<Millionths>) -> Vec<Millionths> {
    let shares = winners(supports).into_iter();
    shares.map(|share| share - share % WHOLE).collect()
}

fn record(
    method: LearningMethod,
    tally: StatementTally,
    gold: Option<&StatementTally>,
    weight: Millionths,
) -> AuthorRecord {
    let rounded = |tally: &StatementTally| narrow((tally.right + WHOLE / 2) / WHOLE);
    let checked = gold.filter(|_| method != LearningMethod::Agreement2);
    AuthorRecord {
        agrees: rounded(&tally),
        of: narrow(tally.of),
        checked: checked.map(|gold| GoldRecord {
            right: rounded(gold),
            of: narrow(gold.of),
        }),
        weight,
    }
}
