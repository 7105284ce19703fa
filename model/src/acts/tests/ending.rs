//! Values that stop holding, and keep their past.

use super::*;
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
        ("say a; say b @65; end", "a,a,a,a,a,,b"),
        ("say a; end @40; say b", "a,a,a,a,b,b,b"),
        ("say a; end other @40", "a,a,a,a,a,a,a"),
    ] {
        assert_eq!(
            timeline(&ActScene::marked(lines)).join(","),
            expected,
            "{lines}"
        );
    }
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
fn a_client_signs_only_copies_of_its_own_claims() {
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
        lines in vec("(say|say|add) (a|b|c|a b)( @10-30| @20-99| @35||)", 1..6),
        value in "[abc]",
        is_cut: bool,
    ) {
        let mut scene = ActScene::marked(&lines.join(";"));
        let before = YEARS.map(|year| scene.said(1, year));
        scene.room_bytes = if is_cut { 0 } else { usize::MAX };
        scene.run(act(&format!("end {value} @45"))).unwrap();
        let after = YEARS.map(|year| scene.said(1, year));
        prop_assert_eq!(&after[..4], &before[..4]);
        let staying = before[4].split(' ').filter(|it| *it != value);
        prop_assert_eq!(&after[4], &Vec::from_iter(staying).join(" "));
    }
}
