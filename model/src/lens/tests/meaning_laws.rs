//! Property tests for lens version 6, over values that nearly agree in various ways.

use super::meaning::{resolved, stating, support};
use super::scene::LensScene;
use crate::lens::*;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::{Index, select};

/// Families of related values. Each scene draws its statements from one family.
const FAMILIES: [&str; 7] = [
    "98.5 99.2 100 100.8 101.5 250",
    "1999 2000 1999-03 1999-03-04 1999-03-05 1999-07-01 1999-03-04T10:00Z",
    "40:km2 39.9:km2 15.4:mi2 15:mi2 39.89:km2|written=15.4:mi2 4000:ha 40~km2 40:kg",
    ">bombay >mumbai >delhi Delhi DELHI",
    "[a;b] [b;a] {a;b} [a;b;a] [a;b;c] [b;a]|order=any a",
    "[1;2] [2;1] {1;2} {1;3} [1;3] [1;1] 1",
    "sucre|source=s sucre|source=t Sucre|source=s sucre oruro|source=s oruro",
];
const RULES: [&str; 6] = [
    "",
    "tolerance 1%",
    "tolerance 1",
    "many values",
    "median",
    "alias bombay of mumbai",
];
const CONFIDENCES: [&str; 4] = ["0.1", "0.3", "0.5", "1"];

/// A value of a family, with its confidence.
type DrawnStatement = (Index, &'static str);

fn drawn() -> impl Strategy<Value = DrawnStatement> {
    (any::<Index>(), select(&CONFIDENCES[..]))
}

fn told(family: &str, drawn: &[DrawnStatement], tier: &str) -> String {
    let values: Vec<_> = family.split(' ').collect();
    let statement =
        |(value, sure): &DrawnStatement| format!("{}|{sure}|{tier} ", value.get(&values));
    drawn.iter().map(statement).collect()
}

/// The weight of each claim's value.
fn weights(scene: &LensScene) -> Vec<Option<Millionths>> {
    let WinnerSupport { rows, row_of, .. } = support(scene);
    row_of
        .iter()
        .map(|row| Some(rows[(*row)?].weight?.weight))
        .collect()
}

/// The answer of the strongest tier under `layered`.
fn strongest(scene: &LensScene) -> TierAnswer {
    let LensOutcome::Layers(mut layers) = resolved(scene, Rule::Layered).outcome else {
        panic!("{scene:?}")
    };
    layers.tiers.swap_remove(0)
}

fn many_cases() -> ProptestConfig {
    let usual = ProptestConfig::default();
    ProptestConfig {
        cases: usual.cases.max(1_000),
        failure_persistence: None,
        ..usual
    }
}

proptest! {
    #![proptest_config(many_cases())]

    #[test]
    fn a_weaker_tier_changes_nothing_in_a_stronger_one(
        family in select(&FAMILIES[..]),
        rule in select(&RULES[..]),
        strong in vec(drawn(), 1..6),
        weak in vec(drawn(), 1..6),
        is_older in any::<bool>(),
    ) {
        let strong = told(family, &strong, "expert");
        let claims = stating(&strong, rule).owned.len();
        let mut all = stating(&(strong + &told(family, &weak, "anecdotal")), rule);
        for claim in &mut all.owned[..claims] {
            claim.timestamp += 100 * u64::from(is_older);
        }
        let mut alone = all.clone();
        alone.owned.truncate(claims);
        prop_assert_eq!(&weights(&all)[..claims], &weights(&alone)[..]);
        prop_assert_eq!(strongest(&all), strongest(&alone));
        let [all, alone] = [all, alone].map(|scene| resolved(&scene, Rule::Evidence));
        prop_assert_eq!((all.held(), all.is_ordered()), (alone.held(), alone.is_ordered()));
    }

    #[test]
    fn agreement_never_weakens_a_value(
        family in select(&FAMILIES[..]),
        rule in select(&RULES[..]),
        stated in vec(drawn(), 1..8),
        confidence in select(&CONFIDENCES[..]),
        is_first in any::<bool>(),
    ) {
        let before = told(family, &stated, "expert");
        let agreeing = told(family, &[(stated[0].0, confidence)], "expert");
        let mut after = stating(&format!("{before} {agreeing}"), rule);
        let before = stating(&before, rule);
        for claim in &mut after.owned[..before.owned.len()] {
            claim.received_at += 100 * u64::from(is_first);
        }
        prop_assert!(weights(&after)[0] >= weights(&before)[0]);
    }

    #[test]
    fn no_group_depends_on_the_order_of_arrival(
        family in select(&FAMILIES[..]),
        rule in select(&RULES[..]),
        stated in vec(drawn(), 1..8),
        lens in select(Rule::ALL),
    ) {
        let scene = stating(&told(family, &stated, "expert"), rule);
        let mut reversed = scene.clone();
        reversed.owned.reverse();
        let terms = LensTerms::at(crate::Stamp::MAX);
        prop_assert_eq!(scene.answer(lens, &terms), reversed.answer(lens, &terms));
    }
}
