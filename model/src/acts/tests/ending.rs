//! Values that stop holding, and keep their past.

use super::*;
use crate::timeline::{QuestionTimeline, TimelineTerms};
use proptest::collection::vec;
use proptest::prelude::*;

const YEARS: [i64; 7] = [5, 15, 25, 35, 45, 50, 65];

fn timeline(scene: &ActScene) -> [String; 7] {
    YEARS.map(|year| scene.held(Rule::Evidence, year))
}

#[test]
fn an_ended_value_holds_until_its_end_and_nothing_takes_its_place() {
    for (lines, expected) in [
        ("say a; end @40", "a,a,a,a,,,"),
        ("say old; say a; end a @40", "a,a,a,a,,,"),
        ("say a @20-99; end a @40", ",,a,a,,,"),
        ("say old @10-99; say a @20-99; end @40", ",old,a,a,,,"),
        ("say b @15; say a; end @40", "a,b,a,a,,,"),
        (
            "say a b; add c; end b @30; end c @40",
            "a b c,a b c,a b c,a c,a,a,a",
        ),
        ("say a @10-30; say a b; end a @45", "a b,a,a,a b,b,b,b"),
        ("say a; say b @65; end @50", "a,a,a,a,a,,b"),
        ("say a; end", "a,a,a,a,a,a,"),
        ("say a; end @40; say b", "a,a,a,a,b,b,b"),
        ("say a; end other @40", "a,a,a,a,a,a,a"),
        ("say a; end @40; say b; say c", "a,a,a,a,c,c,c"),
        ("decide a; end @40; say b", "a,a,a,a,b,b,b"),
        ("say a; end @30; say b; end @45; correct c", "a,a,a,b,c,c,c"),
        ("say a; end @30; say b @35-46; say c", "a,a,a,b,b,c,c"),
        ("say a; say b @60-99; end @40; say c", "a,a,a,a,c,c,b"),
        ("say a; end @40; say b; forget b", "a,a,a,a,,,"),
        ("say a; end @40; say b; say c; forget c", "a,a,a,a,,,"),
        ("say old; say a b; end b @40; forget a", "b,b,b,b,,,"),
        (
            "say old; say a b; end a @40; say c; forget c",
            "a b,a b,a b,a b,b,b,b",
        ),
        ("say a; end @40; say b; remove b", "a,a,a,a,,,"),
        ("say old; say a; end @40; forget a", ",,,,,,"),
        ("add a; end @40; remove a", "a,a,a,a,,,"),
        ("say a; end @40; add b", "a,a,a,a,b,b,b"),
        ("say a; end @40; add a @30-99", "a,a,a,a,a,a,a"),
        ("say a b; end a @40; add a", "a b,a b,a b,a b,b a,b a,b a"),
        ("add a; end @20; add a @40-99; remove a", "a,a,,,,,"),
        ("say b @60-99; say a; end @60", "a,a,a,a,a,a,"),
        ("say a; end @40; say b by2; say b by3", "a,a,a,a,b,b,b"),
        ("say a; end @40; say b released", "b,b,b,b,b,b,b"),
        ("say a; end @40; end @20", "a,a,,,,,"),
        ("say a; end @40; say b; end a @20", "a,a,b,b,b,b,b"),
        ("say a; end @20; say b; end a @40", "a,a,a,a,b,b,b"),
        ("say a; end @20; end a @40", "a,a,a,a,,,"),
        ("say a; end @20; end a @60", "a,a,a,a,a,a,"),
        ("say a; end @20; say b; end a @60", "a,a,b,b,b,b,b"),
        (
            "say a; end @20; say a @30-99; end a @40; end a @40",
            "a,a,,a,,,",
        ),
        ("say a; end @20; end a; end @40", "a,a,,,,,"),
        ("say a @10-40; say a @45-99; end @20", ",a,,,a,a,a"),
        ("say a; say a @45-46; end @30", "a,a,a,,a,,"),
        // The agent's other value for a closed period does not shield the one that ends.
        ("say old @10-20; say a; end a @15", "a,old,,,,,"),
        ("say a; end a @60; add b", "a b,a b,a b,a b,a b,a b,b"),
        ("add a; add a; end a @40", "a,a,a,a,,,"),
        ("say 5:kg; end 5000:g @20", "5kg,5kg,,,,,"),
        // The undated claims of others neither give way to the ended value, nor end with it.
        (
            "say old @5; say x; say y by2; say y by3; end x @40",
            "old,y,y,y,y,y,y",
        ),
        (
            "say old @5; say x; add y by2; end x @40",
            "old,x y,x y,x y,y,y,y",
        ),
    ] {
        assert_eq!(
            timeline(&ActScene::marked(lines)).join(","),
            expected,
            "{lines}"
        );
    }
}

#[test]
fn forgetting_a_later_value_says_that_the_rest_of_an_ended_list_holds_again() {
    for last in ["forget c", "remove c"] {
        let mut scene = ActScene::marked("say a b; end a @40; say c");
        let effect = scene.run(act(last)).unwrap();
        let counts = [effect.ended, effect.restored].map(|it| it.count);
        assert_eq!((counts, scene.said(1, 30)), ([1, 1], "a b".to_owned()));
    }
}

#[test]
fn a_later_value_says_that_it_ends_the_rest_of_an_ended_list() {
    for last in ["say c", "correct c"] {
        let mut scene = ActScene::marked("say a b; end a @40");
        let effect = scene.run(act(last)).unwrap();
        assert_eq!([effect.ended.count, effect.kept.count], [1, 1], "{last}");
        assert_eq!([30, 50].map(|it| scene.said(1, it)), ["a b", "c"], "{last}");
    }
}

#[test]
fn a_later_value_says_that_it_ends_one_that_stays_beside_a_dated_addition() {
    let mut scene = ActScene::marked("say a; add c @20");
    let effect = scene.run(act("say b")).unwrap();
    assert_eq!([effect.ended.count, effect.kept.count], [1, 1]);
    assert_eq!(scene.said(1, 50), "b");
}

#[test]
fn adding_a_value_that_will_end_counts() {
    let mut scene = ActScene::marked("say a; end a @65");
    assert_eq!(scene.said(1, 70), "");
    assert!(!scene.run(act("add a")).unwrap().is_void);
    assert_eq!(scene.said(1, 70), "a");
}

#[test]
fn a_value_counts_as_ended_although_a_later_period_has_it() {
    let draft = ActScene::marked("say a @45-99; say a").draft(&act("end @30"));
    assert_eq!(draft.unwrap().effect.ended.count, 1);
}

#[test]
fn what_could_lose_the_past_is_refused() {
    for (scene, line) in [
        (ActScene::marked("say a"), "end @20-40"),
        (ActScene::marked("say a by2; end @40 by2"), "decide b"),
        (ActScene::in_format(4, Cardinality::One, "say a"), "end"),
    ] {
        assert!(scene.draft(&act(line)).is_err(), "{line}");
    }
}

#[test]
fn a_refusal_to_forget_an_ended_value_names_a_period_that_works() {
    let scene = ActScene::marked("say a @10-90; end @40");
    let Err(ActRefusal::WiderClaim(choices)) = scene.draft(&act("forget a @10-40")) else {
        panic!("a claim is retracted only as a whole");
    };
    let named = Vec::from_iter(choices.listed.iter().map(|it| it.validity));
    assert_eq!(named, [act("forget a @10-90").period.reach()]);
    let forgotten = ActScene::marked("say a @10-90; end @40; forget a @10-90");
    assert_eq!(timeline(&forgotten).concat(), "");
}

#[test]
fn an_end_that_would_not_count_is_refused() {
    let early = Act {
        timestamp: Some(Timestamp::EPOCH),
        ..act("end @40")
    };
    let refusal = ActScene::marked("say a").draft(&early);
    assert_eq!(refusal, Err(ActRefusal::WithoutEffect));
}

#[test]
fn a_correction_of_many_values_leaves_the_past_of_an_ended_one() {
    let lines = "say a b; end a @30; correct c";
    let scene = ActScene::in_format(lens::ENDS_SINCE, Cardinality::Many, lines);
    assert_eq!([25, 35].map(|year| scene.said(1, year)), ["a", "c"]);
}

#[test]
fn the_timeline_shows_an_undated_value_only_until_its_end() {
    let scene = ActScene::marked("say a; end @40");
    let (claims, _) = scene.claims();
    let how = TimelineTerms {
        lens: None,
        terms: LensTerms::at(Stamp::end_of_ms(NOW_MS)),
        chosen: &|_| true,
    };
    let timeline = QuestionTimeline::new(&claims, &scene.context, how);
    let until = Validity::new(None, years(0, 40).to()).unwrap();
    let periods = timeline.periods().map(|it| (it.validity, it.claims));
    assert_eq!(Vec::from_iter(periods), [(until, vec![0])]);
    assert_eq!(timeline.present(), [0], "without a time, it counts");
}

#[test]
fn an_end_changes_the_basis_of_a_decision_on_its_time() {
    let basis = |lines, period| {
        let deciding = act(&format!("decide a {period}"));
        ActScene::marked(lines).draft(&deciding).unwrap().basis
    };
    let differs = |period| basis("say a by2", period) != basis("say a by2; end @40 by2", period);
    assert_eq!(["@all", "@20"].map(differs), [true, false]);
}

#[test]
fn a_period_with_an_end_names_the_claim_that_outlasts_it() {
    let outlasting = |line| {
        ActScene::marked("say a @20-99")
            .run(act(line))
            .unwrap()
            .outlasting
            .count
    };
    assert_eq!(
        ["say a @20-40", "say b @20-40", "say a @10-15"].map(outlasting),
        [1, 0, 0]
    );
}

#[test]
fn a_client_signs_only_the_requested_ends_of_its_own_claims() {
    let ending = act("end @40");
    let draft = ActScene::marked("say a @20-99").draft(&ending).unwrap();
    let foreign = ActScene::marked("say a @20-99 by2").draft(&act("end @40 by2"));
    let mut forged = [draft.clone(), draft.clone(), draft.clone(), draft];
    forged[0].claims[0].claim.object = Object::Boolean(true);
    forged[1].claims[0].claim.validity = years(10, 40);
    forged[2].originals.clear();
    forged[3].originals = foreign.unwrap().originals;
    for draft in forged {
        assert!(ending.verify(&draft, &OtherNames::default()).is_err());
    }
}

proptest! {
    #[test]
    fn an_end_changes_nothing_before_it_and_only_its_value_after_it(
        lines in vec("(say|say|add) (a|b|c|a b)( @10-30| @20-99| @35||)( by2| by3||)", 1..7),
        value in "[abc]",
        is_cut: bool,
    ) {
        let mut scene = ActScene::marked(&lines.join(";"));
        let counting = |it: &ActScene| YEARS.map(|year| [1, 2, 3].map(|by| it.said(by, year)));
        let mut expected = counting(&scene);
        let past = timeline(&scene);
        scene.room_bytes = if is_cut { 0 } else { usize::MAX };
        scene.run(act(&format!("end {value} @45"))).unwrap();
        for [own, ..] in &mut expected[4..] {
            *own = Vec::from_iter(own.split(' ').filter(|it| *it != value)).join(" ");
        }
        prop_assert_eq!(counting(&scene), expected);
        prop_assert_eq!(&timeline(&scene)[..4], &past[..4]);
    }

    #[test]
    fn later_acts_treat_an_ended_value_like_one_for_a_closed_period(
        lines in vec("(say|add|remove|forget) (b|c|b c)( @10-30| @45-99|||)( by2||)", 1..5),
    ) {
        let [ended, closed] = ["say a @20-99; end @40", "say a @20-40"].map(|start| {
            let mut scene = ActScene::marked(start);
            let done = Vec::from_iter(lines.iter().map(|it| scene.run(act(it)).is_ok()));
            (done, YEARS.map(|year| [1, 2].map(|by| scene.said(by, year))))
        });
        prop_assert_eq!(ended, closed);
    }
}
