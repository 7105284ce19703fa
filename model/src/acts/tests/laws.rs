use super::*;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

const YEARS: [i64; 4] = [9, 10, 11, 50];

fn line() -> impl Strategy<Value = String> {
    let kinds = select(vec!["say", "correct", "decide", "add", "remove", "forget"]);
    let values = subsequence(vec!["a", "b", "c"], 1..3).prop_shuffle();
    let periods = select(vec!["", "@all", "@10", "@11", "@10-12", "@11-60"]);
    (kinds, values, periods)
        .prop_map(|(kind, values, period)| format!("{kind} {} {period}", values.join(" ")))
}

fn scene(format: u16, is_many: bool) -> ActScene {
    ActScene::in_format(
        format,
        if is_many {
            Cardinality::Many
        } else {
            Cardinality::One
        },
        "say a by2",
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn an_act_does_what_it_says_in_its_period_and_nothing_else(
        format in 3_u16..=4,
        is_many: bool,
        lines in prop::collection::vec(line(), 1..10),
    ) {
        let mut scene = scene(format, is_many);
        for act in lines.iter().map(|line| act(line)) {
            let Ok(draft) = scene.draft(&act) else { continue };
            let is_about_now = matches!(act.kind, ActKind::Add | ActKind::Remove)
                && act.period == ActPeriod::Unnamed;
            let mut marks = draft.claims.iter().map(|it| ClaimMarks::of(it.claim.meta.pairs()));
            let is_about_now = is_about_now || marks.any(|it| it.spares.is_some());
            let before = YEARS.map(|year| scene.said(1, year));
            scene.run(act.clone()).unwrap();
            for (year, before) in YEARS.into_iter().zip(before) {
                let after = scene.said(1, year);
                match draft.period.validity.covers(years(year, year + 1)) {
                    true if is_about_now && year != 50 => {}
                    true => assert_done(&act, &draft.effect, &before, &after),
                    false => assert_eq!(before, after),
                }
                assert_eq!(scene.said(2, year), "a");
            }
        }
    }

    #[test]
    fn the_size_of_a_round_changes_nothing(
        format in 3_u16..=4,
        is_many: bool,
        lines in prop::collection::vec(line(), 1..10),
    ) {
        assert_rounds_agree(&scene(format, is_many), &lines.join(";"));
    }
}

#[test]
fn a_claim_that_one_round_restores_does_not_change_the_next() {
    for (format, is_many, lines) in [
        (3, true, "say a @10; decide a c @all; decide b"),
        (3, true, "say a; decide b @10; say b; correct b"),
        (4, true, "say c; decide b @10; say b @all; correct b"),
        (4, true, "say b @11; decide b c @11-60; correct a"),
        (4, false, "say b @11-60; say a @11; add b @11"),
        (4, false, "say b; say a @11; add b @11"),
        (4, false, "add c @10; say a b; add b @10"),
        (4, true, "decide a @10; say a @all; say c; correct a @all"),
        (4, true, "say b @11; decide a @11-60; say a; correct c @all"),
        (
            4,
            true,
            "decide c @10-12; say a b; add b @10; correct c @all",
        ),
        (
            4,
            false,
            "say c @10; say c @all; say b; remove b c @all; say c",
        ),
    ] {
        assert_rounds_agree(&scene(format, is_many), lines);
    }
}

/// Asserts that the smallest rounds accept the same acts, and store the same records, as one round.
fn assert_rounds_agree(start: &ActScene, lines: &str) {
    let [small, large] = [0, usize::MAX].map(|room_bytes| {
        let mut scene = ActScene {
            room_bytes,
            ..start.clone()
        };
        let lines = lines.split(';').chain(["forget @10-12"]);
        let accepted = Vec::from_iter(lines.map(|line| scene.run(act(line)).is_ok()));
        let claims = Vec::from_iter(scene.archives.iter().map(|(id, _)| *id));
        scene.context.retractions.sort_by_key(|it| it.target);
        (accepted, claims, scene.context.retractions)
    });
    assert_eq!(small, large, "{lines}");
}

fn assert_done(act: &Act, effect: &ActEffect, before: &str, after: &str) {
    let values = act
        .values
        .iter()
        .map(|it| lens::ClaimValue::from(&it.object).typed());
    let values: Vec<_> = values.collect();
    let has_all = values.iter().all(|value| after.contains(value));
    let is_done = match act.kind {
        ActKind::Say => has_all,
        ActKind::Correct => after.replace('!', "") == values.join(" "),
        ActKind::Decide => after.ends_with(&(values.join("! ") + "!")),
        ActKind::Add => has_all && before.split([' ', '!']).all(|value| after.contains(value)),
        ActKind::Remove | ActKind::Forget | ActKind::Retract | ActKind::End => {
            let stays = |value: &String| before.contains(value) && after.contains(value);
            effect.restored.count > 0 || !values.iter().any(stays)
        }
    };
    assert!(is_done, "{act:?} made {after:?} of {before:?}");
}
