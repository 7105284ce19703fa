//! Undated claims beside the claims for certain periods.

use super::*;
use crate::timeline::{QuestionTimeline, TimelineTerms};

/// Asserts the answers for a past year, for now and for a future year: of a query for that moment,
/// and of the timeline.
#[track_caller]
fn check_scene(scene: &ActScene, expected: [&str; 3]) {
    let (claims, _) = scene.claims();
    let how = TimelineTerms {
        lens: None,
        terms: LensTerms::at(Stamp::end_of_ms(NOW_MS)),
        chosen: &|_| true,
    };
    let timeline = QuestionTimeline::new(&claims, &scene.context, how);
    for (year, expected) in [10, 50, 60].into_iter().zip(expected) {
        assert_eq!(scene.held(Rule::Evidence, year), expected, "in {year}");
        let period = timeline
            .periods_within(years(year, year + 1))
            .next()
            .unwrap();
        let held = timeline.resolve(&period.claims).held().into_iter();
        let held = Vec::from_iter(held.map(|at| claims[period.claims[at]].value.typed()));
        assert_eq!(held.join(" "), expected, "on the timeline in {year}");
    }
}

#[track_caller]
fn check(lines: &str, expected: [&str; 3]) {
    check_scene(&ActScene::marked(lines), expected);
}

#[test]
fn an_undated_fact_leaves_closed_periods_alone() {
    check("say helio @10; say acme", ["helio", "acme", "acme"]);
    check("say a; say b @10; say c; correct d; say e", ["b", "e", "e"]);
    check("say a @10; say b @60; say c", ["a", "c", "b"]);
    check("say a @10 by2; say b; say b by3", ["a", "b", "b"]);
    check("say a @10; add b; add c", ["a", "b c", "b c"]);
    let lines = "say a @10; say b; correct c";
    let of_many = ActScene::in_format(ClaimMarks::SINCE, Cardinality::Many, lines);
    check_scene(&of_many, ["a", "c", "c"]);
}

#[test]
fn an_item_is_added_to_a_period_in_which_it_was_hidden() {
    check("say a @10; say b; add b @10-70", ["a b", "b", "b"]);
    check("add a @10; say b; add b @10-70", ["a b", "b", "b"]);
}

#[test]
fn an_addition_for_a_past_period_takes_no_value_out_of_it() {
    check("say a @9; say b; add c @10", ["b c", "b", "b"]);
    check("say a @9; add b; add c @10", ["b c", "b", "b"]);
    check(
        "say a @9; say old @all; say b; add c @10",
        ["b c", "b", "b"],
    );
    check("add a @10; say b; add c @10", ["a c", "b", "b"]);
    check("add a @10; add c @5-55; say b", ["a c", "b", "b"]);
}

#[test]
fn it_replaces_what_holds_now_and_all_periods_if_it_says_so() {
    check("say a @10-70; say b", ["b"; 3]);
    check("say a @10; say b @all", ["b"; 3]);
    check("say a @10; say b @all; say c", ["c"; 3]);
    check("say a @10; say b; forget a", ["b"; 3]);
}

#[test]
fn it_does_not_give_way_to_a_weaker_tier() {
    let mut scene = ActScene::marked("say a @10 by2");
    let source_class = Some(SourceClass::Expert);
    scene
        .run(Act {
            source_class,
            ..act("say b")
        })
        .unwrap();
    check_scene(&scene, ["b"; 3]);
}

#[test]
fn an_agent_that_cannot_read_leaves_the_past_alone() {
    let mut scene = ActScene::marked("say a @10");
    let now = Timestamp::from_ms(NOW_MS + 1).unwrap();
    let act = Act {
        now,
        ..act("say b")
    };
    let draft = act.draft_unread(ClaimMarks::SINCE).unwrap();
    act.verify(&draft, &OtherNames::default()).unwrap();
    scene.store(&draft);
    check_scene(&scene, ["a", "b", "b"]);
}

#[test]
fn a_correction_of_several_periods_must_name_one() {
    let refusal = ActScene::marked("say a @10; say b @20").draft(&act("correct c"));
    assert!(matches!(refusal, Err(ActRefusal::AmbiguousPeriod(_))));
}

#[test]
fn the_period_of_an_added_item_is_not_that_of_its_list() {
    check("say a; add b @50; add c", ["a c", "a b c", "a c"]);
    check("say a; add b @60; add c", ["a c", "a c", "a b c"]);
    check("say a @50; add b @all; add c", ["b", "a b c", "b"]);
}

#[test]
fn forgetting_a_value_does_not_restore_one_that_was_left_to_a_closed_period() {
    let start = "say older; say old; add c @10; say a b";
    for (last, expected) in [
        ("remove a", ["old c", "b"]),
        ("remove a b", ["c", ""]),
        ("forget a b", ["c", ""]),
        ("retract a b", ["old c", "old"]),
    ] {
        let scene = ActScene::marked(&format!("{start}; {last}"));
        assert_eq!([10, 50].map(|year| scene.said(1, year)), expected, "{last}");
    }
}
