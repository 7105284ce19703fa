use super::*;
use Cardinality::{Many, One};

/// Asserts agent 1's values for the years 10 and 20 after the acts in `lines`.
#[track_caller]
fn check(cardinality: Cardinality, lines: &str, expected: [&str; 2]) {
    for format in [3, 4] {
        let scene = ActScene::in_format(format, cardinality, lines);
        let said = [10, 20].map(|year| scene.said(1, year));
        assert_eq!(said, expected, "in format version {format}");
    }
}

#[track_caller]
fn choices(lines: &str, line: &str) -> Vec<String> {
    let refusal = ActScene::after(One, lines).draft(&act(line)).unwrap_err();
    let (ActRefusal::AmbiguousPeriod(choices) | ActRefusal::WiderClaim(choices)) = refusal else {
        panic!("{refusal}");
    };
    choices
        .listed
        .into_iter()
        .filter_map(|it| it.name)
        .collect()
}

#[test]
fn a_replaced_statement_does_not_return() {
    check(One, "say Paris; say Rome; forget Rome", ["", ""]);
    check(One, "say a; say b c; remove b; remove c", ["", ""]);
    check(One, "say a @10; say b @20; say c @20; forget c", ["a", ""]);
    check(Many, "say a; say b; say b; forget b", ["a", "a"]);
}

#[test]
fn forgetting_a_claim_on_all_time_restores_the_years_and_says_so() {
    let mut scene = ActScene::after(One, "say a @10; say b @20; say c @all");
    let effect = scene.run(act("forget c")).unwrap();
    assert_eq!((effect.ended.count, effect.restored.count), (1, 2));
}

#[test]
fn a_list_keeps_its_order_its_unit_and_its_period() {
    check(
        One,
        "say Rome; add y ROME Oslo oslo; remove y; add y",
        ["Rome Oslo y"; 2],
    );
    check(One, "say 5:kg; add 5000:g 6", ["5kg 6kg"; 2]);
    check(One, "say a @20-60; add b", ["", "a b"]);
    check(One, "say a @10; say a b @20-60; remove a", ["a", "b"]);
    check(One, "say a; add b @20", ["a", "a b"]);
}

#[test]
fn concurrent_additions_all_stay() {
    let mut scene = ActScene::after(One, "say a");
    for draft in ["add b", "add c"].map(|line| scene.draft(&act(line)).unwrap()) {
        scene.store(&draft);
    }
    assert!(["a b c", "a c b"].contains(&scene.said(1, 10).as_str()));
}

#[test]
fn a_value_is_found_by_its_very_spelling_and_else_by_any() {
    check(One, "say Rome ROME; remove ROME", ["Rome"; 2]);
    check(One, "say Rome \"7\" x; remove ROME 7", ["x"; 2]);
    check(One, "say 5:kg 5:g; remove 5000:g", ["5g"; 2]);
    check(One, "say 5:kg 5:g; remove 5:g", ["5kg"; 2]);
}

#[test]
fn a_text_with_a_unit_is_found_as_its_amount() {
    check(One, "say 5:kg 30s x; remove 5000g 0.5:min", ["x"; 2]);
    check(One, "say 30seconds; forget 30s", [""; 2]);
    check(One, "say 30seconds; add 30s 31s", ["30seconds 31s"; 2]);
}

#[test]
fn a_decision_is_later_than_that_of_a_curator_whose_clock_is_ahead() {
    let mut scene = ActScene::after(One, "");
    scene.context.standing.curators.insert(agent(2));
    let ahead = Act {
        now: Timestamp::from_ms(NOW_MS + 30_000).unwrap(),
        ..act("decide a by2")
    };
    scene.run(ahead).unwrap();
    let draft = scene.draft(&act("decide b")).unwrap();
    assert_eq!(draft.claims[0].claim.timestamp.ms(), NOW_MS + 30_001);
}

#[test]
fn a_decided_number_keeps_the_unit_that_the_claims_had() {
    check(One, "say 4:kg by2; decide 5; say 4:g by2", ["5kg!"; 2]);
    check(One, "say 4:kg by2; decide 5; correct 6", ["6kg!"; 2]);
    check(One, "say 4:kg by2; decide 5:g", ["5g!"; 2]);
    check(One, "say 4:kg 4:g by2; decide 5", ["5!"; 2]);
    check(One, "say 4:kg by2; say 5", ["5"; 2]);
}

#[test]
fn a_corrected_decision_stays_a_decision() {
    check(One, "decide a; correct b", ["b!"; 2]);
    check(One, "decide a; say b; add c", ["b! c!"; 2]);
    check(One, "decide a @20; correct b @10", ["b", "a!"]);
    check(Many, "decide a b; correct c", ["c!"; 2]);
}

#[test]
fn of_many_values_a_correction_replaces_all_and_a_decision_the_decided() {
    check(Many, "say a; say b", ["a b"; 2]);
    check(Many, "say a; say b; correct b c", ["b c"; 2]);
    check(Many, "say a; decide b c; decide d", ["a d!"; 2]);
}

#[test]
fn an_act_that_could_mean_several_periods_is_refused_with_them() {
    for line in [
        "say c",
        "correct c",
        "decide c",
        "add c",
        "remove a by2",
        "add c @all by2",
    ] {
        assert_eq!(choices("say a @10 by2; say a @20 by2", line), ["10", "20"]);
    }
    assert_eq!(choices("say a @10 by2", "decide b"), ["10"]);
    assert_eq!(choices("say a @10-30", "forget a @20"), ["10-30"]);
    assert_eq!(choices("say a; say b @11", "add c @10-12"), ["11"]);
    check(One, "say a; say b @10; forget @10-30", ["a"; 2]);
    check(One, "say a @10; say b released", ["b"; 2]);
    check(One, "say a @10-60 by2; decide b", ["b!"; 2]);
    check(One, "say a @10; say a @20; forget a", [""; 2]);
}

#[test]
fn a_period_ends_where_the_claims_of_that_name_end() {
    let mut scene = ActScene::after(One, "say a @10-20 by2");
    let period = ActPeriod::Named {
        name: "10-20".to_owned(),
        calendar: Some(years(10, 21)),
    };
    scene
        .run(Act {
            period,
            ..act("decide b")
        })
        .unwrap();
    assert_eq!([19, 20].map(|year| scene.said(1, year)), ["b!", ""]);
}

#[test]
fn a_decision_that_would_not_count_is_refused() {
    let scene = ActScene::after(One, "say a");
    assert_eq!(
        scene.draft(&act("decide b by2")),
        Err(ActRefusal::NotCurator(agent(2)))
    );
    let early = Act {
        timestamp: Some(Timestamp::EPOCH),
        ..act("decide b")
    };
    assert_eq!(scene.draft(&early), Err(ActRefusal::WithoutEffect));
}

#[test]
fn an_act_with_a_timestamp_can_be_repeated() {
    let mut scene = ActScene::after(Many, "");
    for _ in 0..2 {
        scene
            .run(Act {
                timestamp: Some(Timestamp::EPOCH),
                ..act("decide a b")
            })
            .unwrap();
        assert_eq!(scene.said(1, 10), "a! b!");
    }
}

#[test]
fn a_retraction_restores_the_replaced_statement() {
    check(One, "say Paris; say Rome; retract Rome", ["Paris"; 2]);
    check(One, "say Paris; say Rome; retract", [""; 2]);
}

#[test]
fn concurrent_removals_restore_no_earlier_list() {
    let mut scene = ActScene::after(One, "say a; say b c");
    for draft in ["remove b", "remove c"].map(|line| scene.draft(&act(line)).unwrap()) {
        scene.store(&draft);
    }
    assert_eq!(scene.said(1, 10), "");
}

#[test]
fn a_value_is_found_as_answers_show_it() {
    check(One, "say 5:kg by2; decide 6; forget 6:kg", [""; 2]);
    let mut scene = ActScene::after(One, "say in/bombay in/delhi");
    for name in ["in/bombay", "in/mumbai"] {
        scene
            .context
            .referents
            .insert(name.to_owned(), "in/bombay".to_owned());
    }
    for (line, expected) in [
        ("add in/mumbai", "in/bombay in/delhi"),
        ("remove in/mumbai", "in/delhi"),
    ] {
        scene.run(act(line)).unwrap();
        assert_eq!(scene.said(1, 10), expected);
    }
}
