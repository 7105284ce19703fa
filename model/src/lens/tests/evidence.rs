//! The lens `evidence`, and what the rules of version 5 change for the others.

use super::scene::{LensScene, agent, id};
use crate::comparison::{ConflictKind, Tolerance};
use crate::id::AgentId;
use crate::lens::*;
use crate::record::{Authors, GoldStandard, Object, Predicate, Subject, Text};
use crate::time::{Stamp, Timestamp};

/// Builds a scene with one author per value, all with equal confidence and timestamp. `a` has the
/// smallest id.
fn stating(values: &str) -> LensScene {
    let claims = ('a'..).zip(values.split(' '));
    let lines = claims.map(|(name, value)| format!("{name}@10 {name} {value} 0.5\n"));
    LensScene::parse(&lines.collect::<String>())
}

fn resolved(scene: &LensScene, rule: Rule) -> Resolution {
    scene.resolve(rule, &LensTerms::at(Stamp::MAX))
}

fn winning(resolution: &Resolution) -> &WinningClaim {
    let LensOutcome::Decision(Some(decision)) = &resolution.outcome else {
        panic!("{resolution:?}")
    };
    decision
}

/// The winner's value, those beside it, and the reason.
pub(super) fn answer(scene: &LensScene, rule: Rule) -> String {
    let resolution = resolved(scene, rule);
    let decision = winning(&resolution);
    let shown = [&decision.winner].into_iter().chain(&decision.beside);
    let value = |one: &RankedClaim| scene.owned.get(one.claim).map_or("GOLD", |one| &one.value);
    let values: Vec<_> = shown.map(value).collect();
    format!("{}: {}", values.join(" "), decision.reason.as_str())
}

pub(super) fn summary(scene: &LensScene, rule: Rule) -> ValueSummary {
    resolved(scene, rule).summary.unwrap()
}

pub(super) fn gold(value: &str, ms: u64) -> KnownGold {
    KnownGold {
        id: id('z'),
        received_at: Stamp::new(ms, 0).unwrap(),
        standard: GoldStandard {
            authors: Authors::new(vec![AgentId::from(&agent("cat"))]).unwrap(),
            timestamp: Timestamp::from_ms(ms).unwrap(),
            subject: Subject::new("s").unwrap(),
            predicate: Predicate::new("p").unwrap(),
            object: Object::Text(Text::new(value).unwrap()),
        },
    }
}

#[test]
fn the_authors_of_a_value_add_up() {
    let scene = stating("red blue blue blue");
    assert_eq!(answer(&scene, Rule::Evidence), "blue: most_evidence");
    assert_eq!(
        winning(&resolved(&scene, Rule::Evidence)).confidence,
        750_000
    );
    let support = summary(&scene, Rule::Evidence).support.unwrap();
    let rows: Vec<_> = support
        .rows
        .iter()
        .map(|row| (row.voices, row.stands))
        .collect();
    assert_eq!(rows, [(3, true), (1, false)]);
    assert_eq!(support.confidence_kind, ConfidenceKind::Share);
}

#[test]
fn confidence_and_trust_weigh_and_the_strongest_tier_decides() {
    let lines = "a@10 ann red 0.9\nb@10 bob blue 0.4\nc@10 cid blue 0.4\n";
    let with = |more: &str| answer(&LensScene::parse(&format!("{lines}{more}")), Rule::Evidence);
    assert_eq!(with(""), "red: most_evidence");
    assert_eq!(with("trust in bob is 0.8"), "blue: most_evidence");
    assert_eq!(with("d@1 dan green 0.1 expert"), "green: higher_tier");
}

#[test]
fn authors_who_repeat_one_source_add_nothing() {
    let scene = LensScene::parse(
        "a@10 ann red 0.5 source=s\nb@10 bob red 0.5 source=s\nc@10 cid red 0.5 source=s
         d@10 dan blue 0.5\ne@10 eve blue 0.5",
    );
    assert_eq!(answer(&scene, Rule::Evidence), "blue: most_evidence");
}

#[test]
fn a_tie_is_called_a_tie_and_agreement_is_none() {
    let is_tie = |values| {
        summary(&stating(values), Rule::Evidence)
            .support
            .unwrap()
            .is_tie()
    };
    assert!(is_tie("red blue blue red"));
    assert!(!is_tie("red red"));
    let newer = LensScene::parse("a@10 ann red 0.5\nb@20 bob blue 0.5");
    assert!(summary(&newer, Rule::Consensus).support.unwrap().is_tie());
    assert!(!summary(&newer, Rule::Recency).support.unwrap().is_tie());
    assert_eq!(
        answer(&stating("red red"), Rule::Evidence),
        "red: unanimous"
    );
}

#[test]
fn more_authors_decide_before_the_id_but_not_under_the_rules_of_version_4() {
    use Rule::{Authority, Confidence, Recency, TrustAwareAuthority};
    let mut scene = stating("red blue blue");
    for rule in [Authority, Confidence, Recency, TrustAwareAuthority] {
        scene.context.standing.lenses = LensSettings::FOUNDED;
        assert_eq!(answer(&scene, rule), "blue: tie_more_authors");
        scene.context.standing.lenses = LensSettings::INHERITED;
        assert_eq!(answer(&scene, rule), "red: tie_smaller_id");
        assert_eq!(resolved(&scene, rule).summary, None);
    }
}

#[test]
fn under_authority_neither_a_crowd_of_a_weaker_tier_nor_an_older_one_decides() {
    let weaker = "a@10 ann red 0.5 expert\nb@10 bob blue 0.5 expert\nc@10 cid blue 0.5";
    assert_eq!(
        answer(&LensScene::parse(weaker), Rule::Authority),
        "red: tie_smaller_id"
    );
    let older = "a@10 ann blue 0.5\nb@10 bob blue 0.5\nc@11 cid red 0.5";
    assert_eq!(
        answer(&LensScene::parse(older), Rule::Authority),
        "red: tie_newer"
    );
}

#[test]
fn spellings_agree_unless_exact_comparison_is_asked_for() {
    let mut scene = stating("Douala Douala Yaounde Yaoundé YAOUNDE Yaoundé");
    assert_eq!(answer(&scene, Rule::Evidence), "Yaoundé: most_evidence");
    let support = summary(&scene, Rule::Evidence).support.unwrap();
    assert_eq!(
        (support.rows[0].voices, support.rows[0].variants.len()),
        (4, 2)
    );
    scene.context.policy.comparison.exact = true;
    assert_eq!(answer(&scene, Rule::Evidence), "Douala: tie_smaller_id");
    let kind = summary(&stating("Yaounde Yaoundé"), Rule::Skeptic).kind;
    assert_eq!(kind, Some(ConflictKind::Spelling));
}

#[test]
fn near_numbers_agree_only_within_a_tolerance() {
    let mut scene = stating("5 5 66987244 66977107 66980000");
    assert_eq!(answer(&scene, Rule::Evidence), "5: most_evidence");
    scene.context.policy.comparison.tolerance = Tolerance::from_word("0.1%");
    assert!(answer(&scene, Rule::Evidence).starts_with("669"));
}

#[test]
fn the_weighted_median_withstands_outliers() {
    let mut scene = stating("1000000 1000000 10 11 12 13 14");
    scene.context.policy.takes_median = true;
    assert_eq!(answer(&scene, Rule::Evidence), "13: weighted_median");
    let spread = summary(&scene, Rule::Evidence)
        .support
        .unwrap()
        .spread
        .unwrap();
    assert_eq!(
        (spread.min, spread.lower_quartile, spread.max),
        (10.0, 11.0, 1e6)
    );
    scene.owned[2].confidence = 1_000_000;
    assert_eq!(answer(&scene, Rule::Evidence), "12: weighted_median");
}

#[test]
fn each_value_of_a_list_stands_or_falls_by_its_own_support() {
    let mut scene = LensScene::parse(
        "a@10 ann knuth 0.5\nb@10 bob knuth 0.5\nc@10 cid knuth 0.5\nd@10 dan knuth 0.5
         e@10 eve knuth 0.5\nf@10 ann graham 0.5\ng@10 bob graham 0.5\nh@10 eve bogus 0.5",
    );
    for cardinality in [Cardinality::One, Cardinality::Many] {
        scene.context.cardinality = cardinality;
        assert_eq!(
            answer(&scene, Rule::Evidence),
            "knuth graham: most_evidence"
        );
    }
}

#[test]
fn a_curators_decision_wins_until_and_after_a_new_claim_challenges_it() {
    let lines = "a@10 ann red 1 regulatory\nb@10 bob red 1\nc@20 cat blue 0.5\n";
    let decided = |more: &str| {
        let mut scene = LensScene::parse(&format!("{lines}{more}"));
        scene.context.decisions.insert(id('c'));
        let decision = summary(&scene, Rule::Skeptic).decision;
        (
            answer(&scene, Rule::Evidence),
            decision.map(|one| one.is_challenged),
        )
    };
    assert_eq!(decided(""), ("red: higher_tier".into(), None));
    let blue = |is_challenged| ("blue: decided".to_owned(), Some(is_challenged));
    assert_eq!(decided("curator cat"), blue(false));
    assert_eq!(decided("curator cat\nd@30 dan Blue 1"), blue(false));
    assert_eq!(decided("curator cat\nd@30 dan green 1"), blue(true));
    assert_eq!(decided("curator cat\nretraction r of c by cat").1, None);
}

#[test]
fn a_gold_standard_decides_even_for_a_value_that_nobody_claims() {
    let mut scene = stating("red red Blue");
    scene.context.gold = vec![gold("blue", 20)];
    assert_eq!(answer(&scene, Rule::Evidence), "Blue: decided");
    assert_eq!(answer(&scene, Rule::Authority), "red: tie_more_authors");
    scene.context.gold.push(gold("green", 30));
    assert_eq!(answer(&scene, Rule::Evidence), "GOLD: decided");
    scene.context.cardinality = Cardinality::Many;
    assert_eq!(answer(&scene, Rule::Evidence), "GOLD Blue: decided");
}

#[test]
fn the_default_is_the_lens_of_the_predicate_else_of_the_cluster_unless_a_curator_decided() {
    let rule = |scene: &LensScene| {
        let claims: Vec<_> = scene.owned.iter().map(|one| one.claim()).collect();
        let terms = LensTerms::at(Stamp::MAX);
        resolve_by_default(&claims, &terms, &scene.context, &|_| true)
            .lens
            .rule
    };
    let mut scene = LensScene::parse("a@10 ann red 1\nc@5 cat blue 1\ncurator cat");
    assert_eq!(rule(&scene), Rule::Evidence);
    scene.context.standing.lenses.default_lens = Rule::Authority.into();
    assert_eq!(rule(&scene), Rule::Authority);
    scene.context.policy.lens = Some(Rule::Recency.into());
    assert_eq!(rule(&scene), Rule::Recency);
    scene.context.decisions.insert(id('c'));
    assert_eq!(rule(&scene), Rule::Evidence);
}
