use super::*;
use crate::lens::ExclusionReason;
use Cardinality::{Many, One};

/// The effect of the claim that was stored as number `at`, with the values that it replaces.
fn effect(lines: &str, at: usize) -> (ClaimEffect, Vec<String>) {
    let scene = ActScene::after(One, lines);
    let effect = scene.ask(|it| it.effect_of(scene.archives[at].0)).unwrap();
    let replaced = effect.replaced.listed.iter();
    let values = replaced.map(|it| lens::ClaimValue::from(&it.claim.object).typed());
    let values = values.collect();
    (effect, values)
}

#[test]
fn a_claim_replaces_what_counted_anywhere_in_its_period() {
    let lines = "say old @10; say a @10; say b @12; say c @20; say x @10 by2; say d @10-15";
    let (effect, replaced) = effect(lines, 5);
    assert_eq!(effect.exclusion, None);
    assert_eq!(replaced, ["a", "b"]);
}

#[test]
fn a_claim_counts_while_a_part_of_its_period_is_left_to_it() {
    assert_eq!(effect("say a @10-15; say b @10", 0).0.exclusion, None);
    let (outdated, _) = effect("say a @10; say b @10-15", 0);
    assert!(matches!(
        outdated.exclusion,
        Some(ExclusionReason::Outdated(_))
    ));
}

#[test]
fn the_first_value_of_a_list_replaces_and_the_next_stands_beside_it() {
    assert_eq!(effect("say a b; say c d", 2).1, ["a", "b"]);
    let (second, replaced) = effect("say a b; say c d", 3);
    assert!(second.is_beside_others && replaced.is_empty());
}

#[test]
fn an_agent_without_a_list_adopts_what_holds_if_it_asks_to() {
    let said = |lines, year| ActScene::after(One, lines).said(1, year);
    assert_eq!(said("say b a:kg by2; add c adopting", 50), "b a c");
    let amounts = "say 5:kg by2; add 6 5000:g 5 adopting";
    assert_eq!(said(amounts, 50), "5kg 6kg");
    assert_eq!(said("say 1 1 by2; add 2 adopting", 50), "1 1 2");
    assert_eq!(said("say a @10 by2; add c adopting", 50), "c");
    let two_years = ActScene::after(One, "say a @10 by2; say b @11 by2");
    let refusal = two_years.draft(&act("add c @10-12 adopting")).unwrap_err();
    assert!(matches!(refusal, ActRefusal::AmbiguousPeriod(_)));
    assert_eq!(said("say b a by2; add c", 50), "c");
    assert_eq!(said("say b a by2; say x; add c adopting", 50), "x c");
    let by_year = "say a @10 by2; say b @20 by2; add c @10 adopting";
    assert_eq!(said(by_year, 10), "a c");

    let scene = ActScene::after(One, "say a by2");
    let adopting = scene.draft(&act("add c adopting")).unwrap();
    let refusal = act("add c").verify(&adopting, &OtherNames::default());
    assert_eq!(refusal.unwrap_err().field, "adopted");
}

#[test]
fn a_correction_of_many_values_takes_rounds_and_stays_a_decision() {
    let mut scene = ActScene::after(Many, "decide a; say b c d e");
    scene.room_bytes = 1;
    let first = scene.draft(&act("correct x")).unwrap();
    assert_eq!((first.claims.len(), first.retractions.len()), (0, 1));
    assert!(first.is_cut);
    scene.run(act("correct x")).unwrap();
    assert_eq!(scene.said(1, 10), "x!");
}
