//! Tests of what learning may conclude when there are only a few sources.

use super::*;

fn is_tie(model: &ReliabilityModel, one: u32, other: u32) -> bool {
    let split = MadeQuestion::new(0, 0, [(one, 0), (other, 1)]);
    let supports = weigh(Some(model), &split.observed()).supports;
    supports[0] == supports[1]
}

/// The weight of the first author as a multiple of the second's, in per cent.
fn lead(method: LearningMethod, questions: &[MadeQuestion]) -> u64 {
    let model = learn_by(method, usize::MAX, questions).model;
    let weight = |author| model.record(&id(author), "value").unwrap().weight;
    100 * weight(0) / weight(1)
}

#[test]
fn agreement_counts_for_more_with_each_source_beyond_the_third() {
    let skills = [95, 40, 70, 70, 70, 70];
    let leads = |method| [3, 4, 5, 6].map(|all| lead(method, &sources(1, 300, &skills[..all])));
    let gradual = leads(LearningMethod::Agreement4);
    assert!(
        gradual[0] == 100 && gradual.is_sorted_by(|a, b| a < b),
        "{gradual:?}"
    );
    assert_eq!(
        leads(LearningMethod::Agreement3),
        [100, 100, 100, gradual[3]]
    );
    let among_few = |all| learn_within(usize::MAX, &sources(1, 300, &skills[..all])).among_few;
    assert_eq!([3, 4].map(among_few), [300, 0]);
}

#[test]
fn five_small_sources_tell_two_large_ones_apart() {
    let mut questions = sources(5, 3000, &[90, 60, 75, 75, 75, 75, 75]);
    for (number, question) in (0..).zip(&mut questions) {
        (question.said).retain(|(author, _)| *author < 2 || number % 10 == *author);
    }
    assert_eq!(lead(LearningMethod::Agreement3, &questions), 100);
    assert!(lead(LearningMethod::Agreement4, &questions) > 200);
}

#[test]
fn neither_other_teams_nor_passing_remarks_make_a_crowd() {
    let mut questions = Vec::new();
    for team in 0..10 {
        for mut question in sources(team.into(), 100, &[95, 40, 70]) {
            question.subject += &team.to_string();
            for (author, _) in &mut question.said {
                *author += 3 * team;
            }
            questions.push(question);
        }
    }
    for (passer, question) in (100..120).zip(&mut questions) {
        question.said.push((passer, question.truth[0]));
    }
    assert!(is_tie(&learn(&questions), 0, 1));
}

#[test]
fn a_crowd_is_found_beside_a_few_large_sources_and_across_small_predicates() {
    let crowd = sources(2, 100, &[95, 40, 70, 70, 70, 70, 70]);
    let mut beside = sources(3, 3000, &[80, 80, 80]);
    beside.extend(crowd.iter().map(|question| MadeQuestion {
        predicate: "other",
        ..question.clone()
    }));
    assert_eq!(learn_within(usize::MAX, &beside).among_few, 3000);

    let mut scattered = crowd;
    for (number, question) in scattered.iter_mut().enumerate() {
        question.predicate = number.to_string().leak();
        question.said.rotate_left(number % 7);
        question.said.truncate(3);
    }
    assert_eq!(learn_within(usize::MAX, &scattered).among_few, 0);
}

#[test]
fn a_tie_is_nobodys_win_and_one_gold_standard_does_not_break_it() {
    // Each source is wrong in a quarter of the questions.
    let question = |number| {
        let said = (0..2).map(|author| (author, number * 10 + u32::from(number % 4 == author)));
        MadeQuestion::new(number, number * 10, said)
    };
    let mut questions: Vec<_> = (0..200).map(question).collect();
    let record = |model: &ReliabilityModel, author| {
        let record = model.record(&id(author), "value").unwrap();
        (record.agrees, record.checked.map(|it| (it.right, it.of)))
    };
    assert_eq!(record(&learn(&questions), 0), (100, None));

    questions[1].gold = true;
    let model = learn(&questions);
    assert!(is_tie(&model, 0, 1));
    let records = [record(&model, 0), record(&model, 1)];
    assert_eq!(records, [(101, Some((1, 1))), (100, Some((0, 1)))]);

    for number in [2, 3, 5, 6] {
        questions[number].gold = true;
    }
    let model = learn(&questions);
    assert!(!is_tie(&model, 0, 1));
    assert_eq!(record(&model, 0), (102, Some((5, 5))));
}

#[test]
fn corrections_change_nothing_that_is_learned() {
    for skills in [&[90, 70, 45][..], &[90, 70, 45, 60, 60, 60]] {
        let questions = sources(4, 400, skills);
        let uncorrected = learn(&questions);
        let mut learner = ReliabilityLearner::new(LearningMethod::Agreement4, usize::MAX);
        for mut question in questions {
            question.gold = !question.is_right(Some(&uncorrected));
            learner.add(&ObservedQuestion {
                is_correction: true,
                ..question.observed()
            });
        }
        assert_eq!(learner.finish().model, uncorrected);
    }
}

#[test]
fn the_probability_of_a_lone_source_is_near_its_accuracy() {
    let lone = |number: u32| {
        let author = number % 2;
        let is_right = [!number.is_multiple_of(40), number % 10 == 1][author as usize];
        let said = [(author, number * 10 + u32::from(!is_right))];
        MadeQuestion::new(number, number * 10, said)
    };
    let model = learn(&with_gold((0..200).map(lone).collect(), 1));
    for (number, accuracy) in [(300, 950_000), (301, 200_000)] {
        let said = weigh(Some(&model), &lone(number).observed()).probability;
        assert!(said.unwrap().abs_diff(accuracy) < 50_000, "{said:?}");
    }
}
