//! Predicates that come from one source together.

use super::evidence::{answer, gold, summary};
use super::rules::ruled;
use super::scene::LensScene;
use crate::lens::*;
use crate::time::Stamp;
use crate::timeline::{QuestionTimeline, TimelineTerms, choose_joint_sources};
use proptest::prelude::*;

/// The questions of a table whose rows are `AUTHOR VALUE VALUE OPTIONS`, the oldest first. `-`
/// stands for no value. The rule is that of the first column.
fn columns(rule: &str, rows: &str) -> [LensScene; 2] {
    [(1, rule), (2, "nobody")].map(|(column, rule)| {
        let lines = ('a'..).zip(10..).zip(rows.split("; "));
        let lines = lines.filter_map(|((name, time), row)| {
            let words = Vec::from_iter(row.split(' '));
            let (author, value, options) = (words[0], words[column], words[3..].join(" "));
            (value != "-").then(|| format!("{name}@{time} {author} {value} 0.5 {options}"))
        });
        ruled(rule, &Vec::from_iter(lines).join("; "))
    })
}

fn joined(mut scenes: [LensScene; 2]) -> [LensScene; 2] {
    let how = TimelineTerms {
        lens: Some(Rule::Evidence.into()),
        terms: LensTerms::at(Stamp::MAX),
        chosen: &|_| true,
    };
    let claims = scenes
        .each_ref()
        .map(|scene| Vec::from_iter(scene.owned.iter().map(|it| it.claim())));
    let timelines = [0, 1].map(|at| QuestionTimeline::new(&claims[at], &scenes[at].context, how));
    let joint = JointRule {
        known: scenes[0].context.rule.clone().unwrap(),
        choices: choose_joint_sources(&timelines),
    };
    for scene in &mut scenes {
        scene.context.joint = Some(joint.clone());
    }
    scenes
}

fn answers(scenes: &[LensScene; 2]) -> [String; 2] {
    scenes.each_ref().map(|it| answer(it, Rule::Evidence))
}

fn ties(scenes: &[LensScene; 2]) -> [bool; 2] {
    let is_tie = |scene| summary(scene, Rule::Evidence).support.unwrap().is_tie();
    scenes.each_ref().map(is_tie)
}

#[track_caller]
fn check(rule: &str, rows: &str, expected: [&str; 2]) {
    assert_eq!(answers(&joined(columns(rule, rows))), expected);
}

#[test]
fn two_majorities_of_different_sources_do_not_make_a_pair_that_nobody_states() {
    let rows = "ann 1 7; bob 1 8; cyd 2 9; dan 3 9";
    assert_eq!(
        answers(&columns("ann", rows)),
        ["1: most_evidence", "9: most_evidence"]
    );
    check("ann", rows, ["1: most_evidence", "8: same_source"]);
}

#[test]
fn a_source_that_states_both_goes_before_one_that_states_one() {
    let rows = "ann 1 - expert; bob 2 8; cyd - 9";
    check("strict ann", rows, ["2: same_source", "8: same_source"]);
    // A source that lacks one predicate still adds weight to the other.
    let rows = "ann 1 7; bob 2 8; cyd 1 -";
    check("nobody", rows, ["1: most_evidence", "7: same_source"]);
    let rows = "ann 1 -; bob 2 -; cyd - 8; dan - 9";
    check("nobody", rows, ["2: tie_newer", "9: tie_newer"]);
}

#[test]
fn a_later_predicate_breaks_the_tie_of_an_earlier_one_or_both_are_ties() {
    let broken = joined(columns("nobody", "ann 1 7; bob 2 8; cyd - 7"));
    assert_eq!(answers(&broken), ["1: same_source", "7: most_evidence"]);
    assert_eq!(ties(&broken), [false, false]);
    let level = joined(columns("nobody", "ann 1 7; bob 2 8"));
    assert_eq!(answers(&level), ["2: tie_newer", "8: tie_newer"]);
    assert_eq!(ties(&level), [true, true]);
    let ruled = joined(columns("ann", "ann 1 7; bob 2 8"));
    assert_eq!(answers(&ruled), ["1: preferred_source", "7: same_source"]);
    assert_eq!(ties(&ruled), [false, false]);
}

#[test]
fn the_other_predicates_follow_what_a_curator_has_decided() {
    let mut scenes = columns("strict ann", "ann north east; bob south west");
    scenes[1].context.gold.push(gold("west", 50));
    assert_eq!(
        answers(&joined(scenes.clone())),
        ["south: same_source", "west: decided"]
    );
    scenes[1].context.gold = vec![gold("elsewhere", 50)];
    assert_eq!(
        answers(&joined(scenes)),
        ["north: preferred_source", "GOLD: decided"]
    );
}

#[test]
fn each_period_has_its_own_source() {
    let rows = "ann 1 7 valid=100..200; bob 2 8 valid=100..200; \
                ann 3 - valid=200..300; bob 4 9 valid=200..300";
    let [first, _] = joined(columns("strict ann", rows));
    let at = |ms| {
        let terms = LensTerms {
            valid_at: crate::ValidTime::from_ms(ms),
            ..LensTerms::at(Stamp::MAX)
        };
        let held = first.resolve(Rule::Evidence, &terms).held();
        first.owned[held[0]].value.clone()
    };
    assert_eq!([at(150), at(250)], ["1", "4"]);
}

proptest! {
    #[test]
    fn the_answers_are_the_pair_of_one_source_and_stay_if_they_were(
        rows in prop::collection::vec((0..4, 0..4, any::<bool>()), 1..7),
        rule in prop::sample::select(vec!["nobody", "s1 s0", "strict s2", "strict largest"]),
    ) {
        prop_assume!(rows.iter().any(|(one, other, _)| one * other > 0));
        let cell = |value: i32| if value == 0 { "-".to_owned() } else { value.to_string() };
        let lines = rows.iter().enumerate().map(|(at, (one, other, is_expert))| {
            let tier = if *is_expert { "expert" } else { "community" };
            format!("s{at} {} {} {tier}", cell(*one), cell(*other))
        });
        let scenes = columns(rule, &Vec::from_iter(lines).join("; "));
        let pair = |scenes| answers(scenes).map(|it| it[..1].parse::<i32>().unwrap());
        let is_stated = |pair| rows.iter().any(|(one, other, _)| [*one, *other] == pair);
        let together = joined(scenes.clone());
        prop_assert!(is_stated(pair(&together)));
        if is_stated(pair(&scenes)) && ties(&scenes) == [false, false] {
            prop_assert_eq!(pair(&together), pair(&scenes));
        }
    }
}
