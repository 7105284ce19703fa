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
    [(1, 'a', rule), (2, 'n', "nobody")].map(|(column, first_name, rule)| {
        let lines = (first_name..).zip(10..).zip(rows.split("; "));
        let lines = lines.filter_map(|((name, time), row)| {
            let words = Vec::from_iter(row.split(' '));
            let (author, value, options) = (words[0], words[column], words[3..].join(" "));
            (value != "-").then(|| format!("{name}@{time} {author} {value} 0.5 {options}"))
        });
        let mut scene = ruled(rule, &Vec::from_iter(lines).join("; "));
        scene.context.standing.lenses.version = LensVersion::V7;
        scene
    })
}

fn under_version_6(mut scenes: [LensScene; 2]) -> [LensScene; 2] {
    for scene in &mut scenes {
        scene.context.standing.lenses.version = LensVersion::V6;
    }
    scenes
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

fn values(scenes: &[LensScene; 2]) -> [i32; 2] {
    answers(scenes).map(|it| it[..1].parse().unwrap())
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
fn tiers_and_strict_rules_come_first_from_version_7_on() {
    let cases = [
        (
            "nobody",
            "ann 1 - regulatory; bob 1 - regulatory; eve 2 8",
            [2, 8],
            [1, 8],
        ),
        ("nobody", "ann - 7 regulatory; eve 2 8", [2, 8], [2, 7]),
        ("eve", "ann 1 - regulatory; eve 2 8", [2, 8], [1, 8]),
        ("strict ann", "ann 1 -; eve 2 8", [2, 8], [1, 8]),
        ("strict ann eve", "ann 1 -; eve 2 8", [2, 8], [1, 8]),
        ("strict largest", "ann 3 -; eve 2 8", [2, 8], [3, 8]),
        // Repeating the preferred source's first value gains no say in the second.
        ("strict ann", "ann 1 7; eve 1 8; bob - 8", [1, 8], [1, 7]),
        // A weaker tier does not choose between the values of a stronger one.
        (
            "nobody",
            "ann 1 - regulatory; bob 2 - regulatory; eve 1 8",
            [1, 8],
            [2, 8],
        ),
        // A strictly preferred source supplies both values, whatever its tier.
        ("strict ann", "ann 1 7; bob 2 8 regulatory", [1, 7], [1, 7]),
        // A value that the stronger tier lacks comes from a source that agrees with that tier.
        (
            "nobody",
            "ann 1 - regulatory; bob 1 7; eve 2 8",
            [1, 7],
            [1, 7],
        ),
    ];
    for (rule, rows, former, expected) in cases {
        let scenes = columns(rule, rows);
        assert_eq!(values(&joined(scenes.clone())), expected, "{rule}: {rows}");
        assert_eq!(
            values(&joined(under_version_6(scenes))),
            former,
            "{rule}: {rows}"
        );
    }
}

#[test]
fn repeating_a_decision_overrules_neither_a_tier_nor_a_strict_rule() {
    for (rule, tier, expected) in [
        ("nobody", "regulatory", "north: higher_tier"),
        ("strict ann", "community", "north: preferred_source"),
    ] {
        let mut scenes = columns(rule, &format!("ann north east {tier}; eve south west"));
        scenes[1].context.gold.push(gold("west", 50));
        assert_eq!(answers(&joined(scenes.clone()))[0], expected);
        assert_eq!(
            answers(&joined(under_version_6(scenes)))[0],
            "south: same_source"
        );
    }
}

#[test]
fn within_a_tier_a_source_that_states_both_goes_before_one_that_states_one() {
    let rows = "ann 1 -; bob 2 8; cyd - 9";
    check("ann", rows, ["2: same_source", "8: same_source"]);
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
    let mut scenes = columns("ann", "ann north east; bob south west");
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
    let [first, _] = joined(columns("ann", rows));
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

/// Two values of a source, with 0 for none, and whether the source is an expert.
type SourceRow = (i32, i32, bool);

fn source_rows(least: i32) -> impl Strategy<Value = Vec<SourceRow>> {
    prop::collection::vec((least..4, least..4, any::<bool>()), 1..7)
}

fn rules() -> impl Strategy<Value = &'static str> {
    prop::sample::select(vec!["nobody", "s1 s0", "strict s2", "strict largest"])
}

fn table(rows: &[SourceRow]) -> String {
    let cell = |value: i32| {
        if value == 0 {
            "-".to_owned()
        } else {
            value.to_string()
        }
    };
    let lines = rows
        .iter()
        .enumerate()
        .map(|(at, (one, other, is_expert))| {
            let tier = if *is_expert { "expert" } else { "community" };
            format!("s{at} {} {} {tier}", cell(*one), cell(*other))
        });
    Vec::from_iter(lines).join("; ")
}

proptest! {
    #[test]
    fn under_version_6_the_answers_are_the_pair_of_one_source_and_stay_if_they_were(
        rows in source_rows(0),
        rule in rules(),
    ) {
        prop_assume!(rows.iter().any(|(one, other, _)| one * other > 0));
        let scenes = under_version_6(columns(rule, &table(&rows)));
        let is_stated = |pair| rows.iter().any(|(one, other, _)| [*one, *other] == pair);
        let together = values(&joined(scenes.clone()));
        prop_assert!(is_stated(together));
        if is_stated(values(&scenes)) && ties(&scenes) == [false, false] {
            prop_assert_eq!(together, values(&scenes));
        }
    }

    #[test]
    fn if_all_sources_state_both_values_the_answers_are_the_pair_of_one(
        rows in source_rows(1),
        rule in rules(),
    ) {
        let pair = values(&joined(columns(rule, &table(&rows))));
        prop_assert!(rows.iter().any(|(one, other, _)| [*one, *other] == pair));
    }

    #[test]
    fn an_unlisted_writer_in_a_weaker_tier_changes_no_answer(
        rows in source_rows(0),
        rule in rules(),
        (one, other) in (1..5, 1..5),
    ) {
        prop_assume!(rows.iter().any(|it| it.0 > 0) && rows.iter().any(|it| it.1 > 0));
        let before = table(&rows);
        let after = format!("{before}; eve {one} {other} anecdotal");
        let [before, after] = [before, after].map(|rows| values(&joined(columns(rule, &rows))));
        prop_assert_eq!(before, after);
    }
}
