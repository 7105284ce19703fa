//! Whole reviews of generated tables, and proposals from given judgements.

use super::draw::lot;
use super::*;
use crate::{AgentId, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// A table of five predicates, whose answers differ in how often they are right.
struct GeneratedTable {
    contested: u64,
    uncontested: u64,
    /// The accuracy on contested questions of the middle predicate, in per cent.
    contested_right: u64,
    uncontested_right: u64,
}

struct GeneratedQuestion {
    predicate: &'static str,
    is_right: bool,
}

impl GeneratedTable {
    fn stratum(&self, stratum: Stratum, seed: u64) -> QuestionLottery<GeneratedQuestion> {
        let (count, right, step) = match stratum {
            Stratum::Contested => (self.contested, self.contested_right, 4),
            Stratum::Uncontested => (self.uncontested, self.uncontested_right, 0),
        };
        let mut lottery = QuestionLottery::new(seed, usize::MAX);
        for number in 0..count {
            let name = format!("{stratum:?} {number}");
            let column = (number % 9).min(4);
            lottery.offer(&[&name], || GeneratedQuestion {
                predicate: ["a", "b", "c", "d", "e"][usize::try_from(column).unwrap()],
                is_right: lot(!seed, &[&name]) % 100 < right + step * column - step * 2,
            });
        }
        lottery
    }

    /// Runs a review until `stops`, and returns whether its interval contains the true accuracy.
    fn is_covered(&self, seed: u64, stops: impl Fn(ReviewTally) -> bool) -> bool {
        let strata = [Stratum::Contested, Stratum::Uncontested];
        let lotteries = strata.map(|it| self.stratum(it, seed));
        let mut queues = (lotteries.each_ref())
            .map(|it| spread_over_predicates(it, |it| it.predicate, &BTreeMap::new()).into_iter());
        let mut tally = ReviewTally::default();
        (tally.contested.open, tally.uncontested.open) = (self.contested, self.uncontested);
        while !stops(tally) {
            let stratum = tally.next_strata().next().unwrap();
            let question = queues[stratum as usize].next().unwrap();
            let own = tally.of(stratum);
            (own.open, own.judged) = (own.open - 1, own.judged + 1);
            own.right += u64::from(question.is_right);
            tally.decided += 1;
        }
        let wrong = queues
            .into_iter()
            .flatten()
            .filter(|it| !it.is_right)
            .count();
        let truth = 1.0 - wrong as f64 / (self.contested + self.uncontested) as f64;
        let said = tally.accuracy().unwrap();
        (said.low - 1e-9..=said.high + 1e-9).contains(&truth)
    }
}

#[test]
fn the_interval_has_the_true_accuracy_in_95_of_100_reviews() {
    const REVIEWS: usize = 400;
    let tables = [
        (300, 0, 50, 0),
        (300, 100, 80, 90),
        (100, 400, 60, 97),
        (60, 600, 40, 80),
        (400, 300, 90, 99),
    ];
    let stops: [fn(ReviewTally) -> bool; 2] = [
        |tally| tally.decided == 15,
        |tally| tally.advice() != ReviewAdvice::JudgeMore,
    ];
    let mut rates = Vec::new();
    for (contested, uncontested, contested_right, uncontested_right) in tables {
        let table = GeneratedTable {
            contested,
            uncontested,
            contested_right,
            uncontested_right,
        };
        for stops in stops {
            let covered = (0..REVIEWS as u64).filter(|seed| table.is_covered(*seed, stops));
            rates.push(covered.count() as f64 / REVIEWS as f64);
        }
    }
    // Over 400 reviews, the coverage varies by about one percentage point.
    assert!(rates.iter().all(|rate| *rate >= 0.925), "{rates:?}");
    let mean = rates.iter().sum::<f64>() / rates.len() as f64;
    assert!((0.95..0.985).contains(&mean), "{rates:?}");
}

fn tally(contested: [u64; 3], uncontested: [u64; 3]) -> ReviewTally {
    let stratum = |[open, judged, right]: [u64; 3]| StratumTally {
        open,
        judged,
        right,
    };
    ReviewTally {
        contested: stratum(contested),
        uncontested: stratum(uncontested),
        decided: contested[1] + uncontested[1],
    }
}

#[test]
fn a_large_stratum_has_wilsons_interval() {
    let said = tally([1 << 40, 30, 21], [0; 3]).accuracy().unwrap();
    let per_mille = [said.low, said.estimate, said.high].map(|it| (it * 1e3).round());
    assert_eq!(per_mille, [521.0, 700.0, 833.0]);
}

#[test]
fn nothing_is_said_of_a_stratum_that_nobody_has_judged() {
    assert_eq!(tally([100, 30, 21], [5, 0, 0]).accuracy(), None);
    assert_eq!(tally([0; 3], [0; 3]).accuracy(), None);
}

#[test]
fn disputes_come_first_and_then_the_stratum_that_tells_most() {
    let next = |tally: ReviewTally| {
        let letter = |it| if it == Stratum::Contested { 'c' } else { 'u' };
        String::from_iter(tally.next_strata().take(10).map(letter))
    };
    assert_eq!(next(tally([50, 0, 0], [50, 0, 0])), "ccuccccucc");
    assert_eq!(next(tally([2, 0, 0], [3, 0, 0])), "ccuuu");
    assert_eq!(next(tally([50, 30, 20], [5_000, 8, 8])), "uuuuuuuuuu");
}

#[test]
fn judging_is_enough_once_the_interval_hardly_narrows() {
    let advice = |contested, uncontested| tally(contested, uncontested).advice();
    assert_eq!(advice([500, 10, 10], [0; 3]), ReviewAdvice::JudgeMore);
    assert_eq!(advice([500, 30, 20], [0; 3]), ReviewAdvice::JudgeMore);
    assert_eq!(advice([500, 70, 47], [0; 3]), ReviewAdvice::Enough);
    assert_eq!(advice([0, 3, 2], [0, 1, 1]), ReviewAdvice::NothingLeft);
}

#[test]
fn a_few_questions_cover_the_predicates_in_proportion() {
    for seed in 0..20 {
        let mut lottery = QuestionLottery::new(seed, 1_000);
        for number in 0..400 {
            lottery.offer(&[&number.to_string()], || ["a", "b", "c", "c"][number % 4]);
        }
        let first = |judged: &BTreeMap<&str, u32>, count| {
            let mut first = spread_over_predicates(&lottery, |it| *it, judged);
            first.truncate(count);
            first.sort();
            String::from_iter(first.into_iter().copied())
        };
        assert_eq!(first(&BTreeMap::new(), 4), "abcc");
        assert_eq!(first(&[("a", 3), ("c", 6)].into(), 2), "bb");
    }
}

/// Each dispute has a letter for each source: upper case if it is right, `l` if its value leads.
fn order(disputes: &[(&str, usize)], predicate: &str) -> Option<(Vec<u8>, bool)> {
    let mut records = SourceRecords::default();
    for (letters, count) in disputes {
        let (predicate, letters) = letters.split_once(' ').unwrap();
        let sources = (0..)
            .zip(letters.chars())
            .map(|(at, letter)| SourceVerdict {
                author: AgentId([at; 32]),
                is_right: letter.is_uppercase(),
                leads: letter.eq_ignore_ascii_case(&'l'),
            });
        let dispute = JudgedAnswer {
            stratum: Stratum::Contested,
            judgement: RecordId([0; 32]),
            judged_at: Stamp::ZERO,
            is_right: letters.contains('L'),
            sources: sources.collect(),
        };
        (0..*count).for_each(|_| records.add(predicate, dispute.clone()));
    }
    let authors = BTreeSet::from_iter((0..3).map(|at| AgentId([at; 32])));
    let order = records.order(predicate, &authors)?;
    let sources = order.sources.iter().map(|it| it.0[0]);
    Some((sources.collect(), order.is_strict))
}

#[test]
fn an_order_is_strict_only_where_its_best_source_beats_the_evidence() {
    let outvoted = [("p llX", 8), ("p LLx", 1), ("p xLL", 2)];
    assert_eq!(order(&outvoted, "p"), Some((vec![2, 1, 0], true)));
    let tied = [("p llL", 6), ("p LLx", 3), ("p xLL", 2)];
    assert_eq!(order(&tied, "p"), Some((vec![2, 1, 0], false)));
}

#[test]
fn a_predicate_has_the_order_of_the_others_until_its_own_judgements_differ() {
    let disputes = [("p Lll", 12), ("p lLl", 2), ("q llL", 8)];
    assert_eq!(order(&disputes, "r"), Some((vec![0, 2, 1], false)));
    assert_eq!(order(&disputes, "q"), Some((vec![2, 0, 1], false)));
}

#[test]
fn few_or_even_judgements_propose_nothing() {
    assert_eq!(order(&[("p Lll", 9)], "p"), None);
    assert_eq!(order(&[("p Lll", 6), ("p lLl", 6)], "p"), None);
    assert_eq!(order(&[("p Lll", 10)], "p"), Some((vec![0], false)));
}
