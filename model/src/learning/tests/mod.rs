mod few_sources;

use super::*;
use crate::AgentId;
use crate::lens::{ClaimValue, TRUST_AT_START, WHOLE};
use expect_test::expect;
use std::ops::Range;

/// A test question with numeric values, and the value that each author states.
#[derive(Clone)]
struct MadeQuestion {
    subject: String,
    predicate: &'static str,
    many: bool,
    said: Vec<(u32, u32)>,
    truth: Vec<u32>,
    gold: bool,
}

/// SplitMix64.
struct SeededDice(u64);

impl SeededDice {
    fn below(&mut self, bound: u32) -> u32 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        u32::try_from((mixed ^ (mixed >> 31)) % u64::from(bound)).unwrap()
    }

    fn chance(&mut self, per_cent: u32) -> bool {
        self.below(100) < per_cent
    }
}

impl MadeQuestion {
    fn new(number: u32, truth: u32, said: impl IntoIterator<Item = (u32, u32)>) -> Self {
        Self {
            subject: format!("t://{number:06}"),
            predicate: "value",
            many: false,
            said: said.into_iter().collect(),
            truth: vec![truth],
            gold: false,
        }
    }

    fn observed(&self) -> ObservedQuestion<'_> {
        let gold = if self.gold { &self.truth[..] } else { &[] };
        let said = self.said.iter().map(|(_, value)| value);
        let mut values: Vec<u32> = said.chain(gold).copied().collect();
        values.sort_unstable();
        values.dedup();
        let place = |value: &u32| values.binary_search(value).unwrap();
        let testimonies = self.said.iter().map(|(author, value)| VoiceTestimony {
            voice: *author as usize,
            author: id(*author),
            value: place(value),
            confidence: WHOLE / 2,
            trust: TRUST_AT_START,
        });
        let mut testimonies: Vec<_> = testimonies.collect();
        testimonies.sort_by_key(|testimony| (testimony.voice, testimony.value));
        let number = |value: &u32| ClaimValue::Number((*value).into());
        ObservedQuestion {
            subject: &self.subject,
            predicate: self.predicate,
            many: self.many,
            values: values.iter().map(number).collect(),
            testimonies,
            gold: gold.iter().map(place).collect(),
            is_correction: false,
        }
    }

    /// Whether the model picks the true values. A tie counts as wrong.
    fn is_right(&self, model: Option<&ReliabilityModel>) -> bool {
        let question = self.observed();
        let supports = weigh(model, &question).supports;
        let best = *supports.iter().max().unwrap();
        let wins = |support| support == best || (self.many && stands(support, best));
        let values = question.values.iter().zip(supports);
        let winners = values.filter(|(_, support)| wins(*support));
        let truth = self.truth.iter().map(|v| ClaimValue::Number((*v).into()));
        winners.map(|(value, _)| *value).eq(truth)
    }
}

fn id(author: u32) -> AgentId {
    AgentId(*blake3::hash(&author.to_le_bytes()).as_bytes())
}

fn learn_within(bytes: usize, questions: &[MadeQuestion]) -> LearningOutcome {
    learn_by(LearningMethod::Agreement4, bytes, questions)
}

fn learn_by(method: LearningMethod, bytes: usize, questions: &[MadeQuestion]) -> LearningOutcome {
    let mut learner = ReliabilityLearner::new(method, bytes);
    for question in questions {
        learner.add(&question.observed());
    }
    learner.finish()
}

fn learn(questions: &[MadeQuestion]) -> ReliabilityModel {
    learn_within(usize::MAX, questions).model
}

/// Percentage of the questions without gold that the model answers correctly.
fn accuracy(model: Option<&ReliabilityModel>, questions: &[MadeQuestion]) -> usize {
    let scored = || questions.iter().filter(|question| !question.gold);
    100 * scored().filter(|q| q.is_right(model)).count() / scored().count()
}

/// Generates questions on which author `n` is right `skills[n]` per cent of the time, and otherwise
/// states one of three wrong values.
fn sources(seed: u64, questions: u32, skills: &[u32]) -> Vec<MadeQuestion> {
    let mut dice = SeededDice(seed);
    let question = |number| {
        let truth = number * 10;
        let say = |(author, skill): (u32, &u32)| {
            let miss = u32::from(!dice.chance(*skill)) * (1 + dice.below(3));
            (author, truth + miss)
        };
        MadeQuestion::new(number, truth, (0..).zip(skills).map(say))
    };
    (0..questions).map(question).collect()
}

/// Generates yes/no questions. Three authors are 85 % accurate; six say no even to most true ones.
fn labellers(seed: u64, questions: u32) -> Vec<MadeQuestion> {
    let mut dice = SeededDice(seed);
    let question = |number| {
        let truth = dice.below(2);
        let say = |author| {
            let skill = if author < 3 {
                85
            } else {
                [97, 30][truth as usize]
            };
            (author, if dice.chance(skill) { truth } else { 1 - truth })
        };
        MadeQuestion::new(number, truth, (0..9).map(say))
    };
    (0..questions).map(question).collect()
}

fn with_gold(mut questions: Vec<MadeQuestion>, one_in: usize) -> Vec<MadeQuestion> {
    for question in questions.iter_mut().step_by(one_in) {
        question.gold = true;
    }
    questions
}

fn all_say(authors: Range<u32>, value: u32) -> impl Iterator<Item = (u32, u32)> {
    authors.map(move |author| (author, value))
}

#[test]
fn without_a_model_confidence_and_trust_add_up() {
    let made = MadeQuestion::new(0, 0, [(0, 7), (1, 7), (2, 8)]);
    let mut question = made.observed();
    question.testimonies[1].trust = WHOLE;
    question.testimonies[2].confidence = WHOLE;
    let expected = WeighedValues {
        supports: vec![1_500_000, 1_000_000],
        weights: vec![500_000, 1_000_000, 1_000_000],
        share: 600_000,
        probability: None,
    };
    assert_eq!(weigh(None, &question), expected);
}

#[test]
fn learning_beats_counting_heads_on_open_values() {
    let questions = sources(1, 1000, &[95, 85, 50, 40, 40, 30, 30]);
    let model = learn(&questions);
    assert!(accuracy(None, &questions) <= 80);
    assert!(accuracy(Some(&model), &questions) >= 90);
    let record = model.record(&id(0), "value").unwrap();
    assert_eq!(record.of, 1000);
    assert!((900..=980).contains(&record.agrees), "{record:?}");
    assert_eq!(model.record(&id(99), "value"), None);
}

#[test]
fn tables_see_through_authors_who_lean_to_one_label() {
    let questions = labellers(2, 1000);
    let model = learn(&questions);
    assert!(accuracy(None, &questions) <= 78);
    assert!(accuracy(Some(&model), &questions) >= 94);
}

#[test]
fn guesses_do_not_overturn_a_label_that_is_always_true() {
    for seed in 0..10 {
        let mut dice = SeededDice(seed);
        let mut say = |author| (author, u32::from(author >= 3) * dice.below(5));
        let guessed = (0..80).map(|number| MadeQuestion::new(number, 0, (0..7).map(&mut say)));
        let mut questions: Vec<_> = guessed.collect();
        questions.push(MadeQuestion::new(80, 0, [(0, 0), (3, 5), (4, 5)]));
        let model = learn(&questions);
        assert_eq!(accuracy(Some(&model), &questions), 100, "seed {seed}");
    }
}

#[test]
fn tables_tie_only_where_the_evidence_is_equal_and_yield_to_a_new_value() {
    let model = learn(&labellers(2, 200));
    let against = |value| MadeQuestion::new(0, 0, [(0, 1), (1, 1), (50, value)]);
    let labelled = weigh(Some(&model), &against(0).observed());
    assert!(labelled.supports[1] > labelled.supports[0]);
    assert!(labelled.supports.iter().sum::<u64>().abs_diff(WHOLE) <= 2);
    let voted = weigh(Some(&model), &against(2).observed());
    let weights = &voted.weights;
    assert_eq!(voted.supports, [weights[0] + weights[1], weights[2]]);

    let mirrored = |number| {
        let label = number % 2;
        let first = number / 2 % 8;
        MadeQuestion::new(number, label, (first..first + 3).map(|it| (it % 8, label)))
    };
    let model = learn(&(0..48).map(mirrored).collect::<Vec<_>>());
    assert!(model.predicates["value"].tables.is_some());
    let split = MadeQuestion::new(0, 0, [(0, 0), (1, 1)]);
    let supports = weigh(Some(&model), &split.observed()).supports;
    assert_eq!(supports, [WHOLE / 2; 2]);
}

#[test]
fn gold_finds_the_expert_of_each_predicate() {
    let mut questions = sources(3, 400, &[98, 40, 40, 40, 40]);
    for mut question in sources(4, 400, &[40, 98, 40, 40, 40]) {
        question.predicate = "other";
        questions.push(question);
    }
    let questions = with_gold(questions, 10);
    let model = learn(&questions);
    assert!(accuracy(Some(&model), &questions) >= 95);
    let weight = |predicate| model.record(&id(0), predicate).unwrap().weight;
    assert!(weight("value") > 5 * weight("other"));
}

#[test]
fn gold_overturns_tables_that_believed_a_wrong_majority() {
    let mut dice = SeededDice(5);
    let question = |number| {
        let truth = number / 7 % 2;
        let say = |author| {
            let skill = if author == 0 { 99 } else { 25 };
            (author, if dice.chance(skill) { truth } else { 1 - truth })
        };
        MadeQuestion::new(number, truth, (0..7).map(say))
    };
    let questions: Vec<_> = (0..600).map(question).collect();
    assert!(accuracy(Some(&learn(&questions)), &questions) <= 20);
    let questions = with_gold(questions, 20);
    assert!(accuracy(Some(&learn(&questions)), &questions) >= 95);
}

#[test]
fn each_value_of_a_list_stands_or_falls_by_its_own_support() {
    let mut dice = SeededDice(6);
    let question = |number| {
        let truth: Vec<u32> = (number * 10..number * 10 + 3).collect();
        let mut said = Vec::new();
        for (author, skill) in (0..).zip([99, 99, 99, 50, 50, 50]) {
            let kept = truth.iter().filter(|_| dice.chance(skill));
            said.extend(kept.map(|value| (author, *value)));
            if !dice.chance(skill) {
                said.push((author, number * 10 + 3 + dice.below(3)));
            }
        }
        MadeQuestion {
            many: true,
            truth,
            ..MadeQuestion::new(number, 0, said)
        }
    };
    let questions: Vec<_> = (0..500).map(question).collect();
    let learned = accuracy(Some(&learn(&questions)), &questions);
    assert!(learned >= 90, "{learned}");
    let plain = accuracy(None, &questions);
    assert!(learned >= plain + 5, "{learned} against {plain}");
    assert!(stands(2, 5) && !stands(1, 3));
}

#[test]
fn a_probability_needs_gold_and_is_near_the_truth() {
    for questions in [sources(7, 4000, &[70, 60, 50, 40]), labellers(8, 4000)] {
        let first = questions[1].clone();
        let scarce = learn(&with_gold(questions.clone(), 500));
        assert_eq!(weigh(Some(&scarce), &first.observed()).probability, None);

        let questions = with_gold(questions, 10);
        let model = learn(&questions);
        let mut bins = [(0, 0); 10];
        for question in questions.iter().filter(|question| !question.gold) {
            let probability = weigh(Some(&model), &question.observed()).probability;
            let probability = probability.unwrap();
            let bin = &mut bins[usize::try_from(probability / 100_000).unwrap()];
            bin.0 += probability;
            bin.1 += WHOLE * u64::from(question.is_right(Some(&model)));
        }
        let gaps = bins.iter().map(|(said, was)| said.abs_diff(*was));
        let gap = gaps.sum::<u64>() / 3600;
        assert!(gap <= 60_000, "{gap}");

        let elsewhere = MadeQuestion {
            predicate: "other",
            ..first
        };
        assert_eq!(weigh(Some(&model), &elsewhere.observed()).probability, None);
    }
}

#[test]
fn fifty_fresh_keys_weigh_little_before_and_after_learning() {
    let honest = sources(9, 500, &[85; 5]);
    let attack = |number| {
        let said = all_say(0..2, number * 10).chain(all_say(100..150, number * 10 + 1));
        MadeQuestion::new(number, number * 10, said)
    };
    // The attackers' support, as a percentage of one proven author's weight.
    let gain = |model: &ReliabilityModel| {
        let supports = weigh(Some(model), &attack(500).observed()).supports;
        200 * supports[1] / supports[0]
    };
    let after = |repeats: u32| {
        let attacks = (500..500 + repeats).map(attack);
        gain(&learn(
            &honest.iter().cloned().chain(attacks).collect::<Vec<_>>(),
        ))
    };
    let gains = [0, 1, 4, 5, 20, 100].map(after);
    expect!["[47, 53, 68, 73, 17, 1]"].assert_eq(&format!("{gains:?}"));
    assert!(gains.iter().all(|gain| *gain < 200));
}

#[test]
fn keys_that_each_earn_a_record_of_their_own_count_one_by_one() {
    let attack = MadeQuestion::new(500, 0, all_say(0..5, 0).chain(all_say(100..150, 1)));
    let holds = |right_answers: usize| {
        let mut questions = sources(9, 500, &[85; 5]);
        for (key, own) in (100..150).zip(questions.chunks_mut(right_answers)) {
            for question in own {
                question.said.push((key, question.truth[0]));
            }
        }
        questions.push(attack.clone());
        attack.is_right(Some(&learn(&questions)))
    };
    assert_eq!([holds(3), holds(4)], [true, false]);
}

#[test]
fn fresh_keys_do_not_outvote_the_tables_of_proven_authors() {
    let mut questions = labellers(10, 500);
    let attack = MadeQuestion::new(500, 1, all_say(0..2, 1).chain(all_say(100..150, 0)));
    assert!(attack.is_right(Some(&learn(&questions))));
    questions.push(attack.clone());
    assert!(attack.is_right(Some(&learn(&questions))));
}

#[test]
fn among_fresh_keys_the_majority_wins() {
    let model = learn(&sources(11, 50, &[85; 5]));
    for count in [1, 2, 50, 200] {
        let said = all_say(100..100 + count, 0).chain(all_say(1000..1001 + count, 1));
        assert!(MadeQuestion::new(0, 1, said).is_right(Some(&model)));
    }
}

#[test]
fn keys_earn_no_record_by_agreeing_among_themselves() {
    let mut questions = sources(12, 100, &[85; 5]);
    questions.extend((100..200).map(|n| MadeQuestion::new(n, n, all_say(100..150, n * 10))));
    let model = learn(&questions);
    assert_eq!(model.record(&id(120), "value").unwrap().of, 0);
    assert_eq!(model.bloc(&id(120)), model.bloc(&id(121)));
    assert!(model.bloc(&id(120)).is_some() && model.bloc(&id(0)).is_none());
}

#[test]
fn copiers_gain_little_unless_they_hide() {
    // Copiers repeat author 5, except in `departures` per cent of their claims.
    let run = |copiers: u32, departures: u32| {
        let mut dice = SeededDice(13);
        let mut questions = sources(14, 500, &[80, 80, 80, 80, 80, 40]);
        for question in &mut questions {
            let (_, copied) = question.said[5];
            for copier in 100..100 + copiers {
                let own = question.truth[0] + dice.below(4);
                let value = if dice.chance(departures) { own } else { copied };
                question.said.push((copier, value));
            }
        }
        let learned = accuracy(Some(&learn(&questions)), &questions);
        let taught = with_gold(questions.clone(), 20);
        let taught = accuracy(Some(&learn(&taught)), &taught);
        (accuracy(None, &questions), learned, taught)
    };
    let runs = [run(0, 0), run(20, 0), run(20, 3), run(20, 20)];
    expect!["[(93, 96, 95), (38, 96, 95), (38, 92, 95), (38, 38, 90)]"]
        .assert_eq(&format!("{runs:?}"));
}

#[test]
fn beyond_its_memory_the_learner_keeps_a_sample_and_the_gold() {
    let questions = with_gold(sources(15, 4000, &[95, 85, 50, 40, 40, 30, 30]), 100);
    let whole = learn_within(usize::MAX, &questions);
    let counts = (whole.questions, whole.claims, whole.sampled_one_in);
    assert_eq!(counts, (4000, 28_000, 1));
    let part = learn_within(500_000, &questions);
    assert_eq!((part.sampled_one_in, part.gold), (8, 40));
    assert!((450..630).contains(&part.questions), "{}", part.questions);
    assert!(accuracy(Some(&part.model), &questions) >= 90);
    let reversed: Vec<_> = questions.iter().rev().cloned().collect();
    assert_eq!(learn_within(500_000, &reversed).model, part.model);
    assert_eq!(learn_within(0, &questions).model, learn(&[]));
}

#[test]
fn tolerances_are_proposed_for_measurements_only() {
    let proposal = |predicate, pair: fn(u32) -> (u32, u32)| {
        let question = |number| {
            let (one, other) = pair(number);
            MadeQuestion {
                predicate,
                ..MadeQuestion::new(number, one, [(0, one), (1, other)])
            }
        };
        let questions: Vec<_> = (1..60).map(question).collect();
        let proposed = learn_within(usize::MAX, &questions).tolerances.pop();
        proposed.map(|(name, tolerance)| format!("{name} {tolerance}"))
    };
    let measured = |n: u32| (n * n * 1000, n * n * 1003);
    assert_eq!(proposal("area", measured).as_deref(), Some("area 0.5%"));
    let counted = |n: u32| (2_000_000 + n * 9_000, 2_001_500 + n * 9_000);
    assert_eq!(proposal("people", counted).as_deref(), Some("people 0.1%"));
    assert_eq!(proposal("order_id", measured), None);
    assert_eq!(proposal("founded", |n| (1900 + n, 1903 + n)), None);
    assert_eq!(
        proposal("post", |n| (10_000 + n * 900, 10_001 + n * 900)),
        None
    );
    assert_eq!(proposal("grade", |n| (100 + n % 3, 101 + n % 3)), None);
    assert_eq!(proposal("guess", |n| (n * 100, n * 170)), None);
}

#[test]
fn a_model_has_fixed_bytes_and_no_others_are_read() {
    let mut questions = with_gold(labellers(16, 60), 4);
    for mut question in with_gold(sources(17, 30, &[90, 60, 40]), 2) {
        question.predicate = "other";
        questions.push(question);
    }
    let [first, second, model] =
        LearningMethod::ALL.map(|it| learn_by(it, usize::MAX, &questions).model);
    assert!(model.predicates["value"].tables.is_some());
    assert!(model.predicates["other"].curve.is_some());
    let bytes = model.encode();
    // A changed hash means that a method or its format changed. Add a new method instead.
    expect!["6fa10ac88b1ff7f5eec242c68c4c4d3a68a346085892e0030874dcd041ed860e"]
        .assert_eq(&blake3::hash(&first.encode()).to_hex());
    expect!["2f2868833a2b29f0d3fb5ca84757d68632ea55062699764b8cfd4276819f8929"]
        .assert_eq(&blake3::hash(&second.encode()).to_hex());
    expect!["f3b57cd9803305d3818fe92abad70eddd160c63a19821ac5921acc618d3fb7ff"]
        .assert_eq(&blake3::hash(&bytes).to_hex());
    for released in [first, second] {
        assert_eq!(ReliabilityModel::decode(&released.encode()), Some(released));
    }
    assert_eq!(ReliabilityModel::decode(&bytes), Some(model));
    assert_eq!(ReliabilityModel::decode(&[&bytes[..], &[0]].concat()), None);
    for place in 0..bytes.len() {
        assert_eq!(ReliabilityModel::decode(&bytes[..place]), None);
        let mut damaged = bytes.clone();
        damaged[place] ^= 0x55;
        if let Some(other) = ReliabilityModel::decode(&damaged) {
            assert_eq!(other.encode(), damaged);
            for question in [&questions[1], &questions[61]] {
                assert!(weigh(Some(&other), &question.observed()).share <= WHOLE);
            }
        }
    }
}
