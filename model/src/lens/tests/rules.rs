//! Curators' rules: orders of sources, fallbacks and synonyms.

use super::evidence::{answer, gold, summary};
use super::scene::{LensScene, agent};
use crate::comparison::{ConflictKind, Tolerance};
use crate::id::AgentId;
use crate::lens::*;
use crate::record::{Authors, Brief, Predicate, PredicateRule, RuleFallback, RuleTerms};
use crate::time::{Stamp, Timestamp};
use proptest::prelude::*;
use std::sync::Arc;

/// A scene under a rule. Each of its words is `strict`, a fallback, synonyms as `a=b`, or a source.
pub(super) fn ruled(rule: &str, lines: &str) -> LensScene {
    let mut terms = RuleTerms::default();
    for word in rule.split(' ') {
        if let Some(fallback) = RuleFallback::from_word(word) {
            terms.fallback = Some(fallback);
        } else if word == "strict" {
            terms.is_strict = true;
        } else if word.contains('=') {
            let set = word.split('=').map(|value| Brief::new(value).unwrap());
            terms.synonyms.push(set.collect());
        } else {
            terms.sources.push(AgentId::from(&agent(word)));
        }
    }
    let mut scene = LensScene::parse(&format!("version 6\n{}", lines.replace("; ", "\n")));
    scene.context.rule = Some(Arc::new(KnownRule::new(PredicateRule {
        authors: Authors::new(vec![AgentId([9; 32])]).unwrap(),
        timestamp: Timestamp::EPOCH,
        predicate: Predicate::new("p").unwrap(),
        prefix: None,
        terms,
    })));
    scene
}

#[track_caller]
fn check(rule: &str, lines: &str, expected: &str) {
    assert_eq!(answer(&ruled(rule, lines), Rule::Evidence), expected);
}

fn support(rule: &str, lines: &str) -> WinnerSupport {
    summary(&ruled(rule, lines), Rule::Evidence)
        .support
        .unwrap()
}

const TIE: &str = "a@10 ann red 0.5; b@20 bob blue 0.5";
const OUTVOTED: &str = "a@10 ann red 0.5; b@20 bob blue 0.5; c@20 cyd blue 0.5";

#[test]
fn an_order_for_ties_breaks_them_and_yields_to_evidence() {
    check("ann bob", TIE, "red: preferred_source");
    check("dan ann", TIE, "red: preferred_source");
    check("ann", OUTVOTED, "blue: most_evidence");
    check("dan", TIE, "blue: tie_newer");
    assert!(!support("ann", TIE).is_tie() && support("dan", TIE).is_tie());
    assert!(support("ann", TIE).rule.is_some() && support("ann", OUTVOTED).rule.is_none());
}

#[test]
fn a_strict_order_goes_before_votes_and_tiers_and_yields_to_a_curator() {
    check("strict dan ann bob", OUTVOTED, "red: preferred_source");
    check("strict dan", OUTVOTED, "blue: most_evidence");
    let outranked = "a@10 ann red 0.5; b@20 bob blue 0.5 expert";
    check("strict ann", outranked, "red: preferred_source");
    check("strict dan", outranked, "blue: higher_tier");
    let shares = support("strict ann", OUTVOTED).rows.into_iter();
    let shares = Vec::from_iter(shares.map(|row| row.weight.unwrap().share.unwrap()));
    assert_eq!(shares, [333_333, 666_666]);

    let retracted = format!("{OUTVOTED}; retraction r of a by ann");
    check("strict ann", &retracted, "blue: unanimous");
    let mut decided = ruled("strict ann", &format!("curator cat; {OUTVOTED}"));
    decided.context.gold.push(gold("blue", 30));
    assert_eq!(answer(&decided, Rule::Evidence), "blue: decided");
}

#[test]
fn a_strict_order_takes_the_whole_list_of_its_source_in_its_spelling() {
    let lists = "a@10 ann red 0.5; b@10 ann green 0.5; c@20 bob Red 0.5; d@20 bob blue 0.5; \
                 e@20 cyd Red 0.5; f@20 cyd blue 0.5";
    check("strict ann", lists, "red green: preferred_source");
    let many = format!("many values; {lists}");
    check("strict ann", &many, "red green: preferred_source");
    let coarser = "a@10 ann 1999 0.5; b@10 bob 1999-03-04 0.5";
    check("strict ann", coarser, "1999: preferred_source");
}

#[test]
fn a_fallback_compares_amounts_dates_lengths_and_times() {
    let amounts = "a@10 ann 2 0.5 unit=kg; b@20 bob 500 0.5 unit=g; c@15 cyd heavy 0.5";
    check("largest", amounts, "2: rule_fallback");
    check("smallest", amounts, "500: rule_fallback");
    check("longest", amounts, "heavy: rule_fallback");
    check("newest", amounts, "500: rule_fallback");
    check("cyd largest", amounts, "heavy: preferred_source");
    let dates = "a@10 ann 1998-12-30 0.5; b@10 bob 1999 0.5; c@10 cyd 1998-02-01 0.5";
    check("largest", dates, "1999: rule_fallback");
    check("smallest", dates, "1998-02-01: rule_fallback");
    let unlike = "a@10 ann 9 0.5 unit=EUR; b@20 bob 5 0.5 unit=USD";
    check("largest", unlike, "5: tie_newer");
    check(
        "newest",
        "a@10 ann 1 0.5; b@10 bob 2 0.5",
        "1: tie_smaller_id",
    );
    let instants = "a@10 ann 1999-02-01T10:00Z 0.5; b@20 bob 1999-02-01T10:30+02:00 0.5";
    check("largest", instants, "1999-02-01T10:00Z: rule_fallback");
}

#[test]
fn no_stray_value_wins_or_hinders_a_fallback() {
    let with_year = "a@10 ann 1999-02-01 0.5; b@10 bob 1999-12-30 0.9; c@10 cyd 1999 0.5";
    check("strict smallest", with_year, "1999-02-01: rule_fallback");
    let with_date = "a@10 ann 100 0.5; b@10 bob 200 0.5; c@20 cyd 2019-12 0.5";
    check("largest", with_date, "200: rule_fallback");
    check("smallest", with_date, "100: rule_fallback");
    let outvoted = "a@10 ann 9 0.5 unit=EUR; b@20 bob 5 0.5 unit=EUR; \
                    c@20 cyd 20 0.1 unit=USD; d@20 dan 21 0.1 unit=USD";
    check("largest", outvoted, "9: rule_fallback");
    let numbers = "median; a@10 ann 1 0.5; b@10 bob 2 0.5; c@10 cyd 9 0.5";
    check("strict longest", numbers, "2: weighted_median");
    check("strict largest", numbers, "9: rule_fallback");
}

#[test]
fn only_the_values_that_no_rule_and_no_count_puts_behind_are_tied() {
    let lengths = "a@10 ann red 0.5; b@10 bob tan 0.5; c@10 cyd ox 0.5";
    assert_eq!(support("longest", lengths).tied, 1);
    assert_eq!(support("dan", lengths).tied, 2);
    let counted = ruled(
        "dan",
        &format!("{lengths}; d@10 dan red 0.5; e@10 eve tan 0.5"),
    );
    assert_eq!(summary(&counted, Rule::Consensus).support.unwrap().tied, 1);
}

#[test]
fn a_strict_fallback_goes_before_votes_but_not_before_tiers() {
    let outvoted = "a@10 ann 9 0.5; b@20 bob 5 0.5; c@20 cyd 5 0.5; d@20 dan 99 0.5 anecdotal";
    check("largest", outvoted, "5: most_evidence");
    check("strict largest", outvoted, "9: rule_fallback");
    let resolution =
        ruled("strict largest", outvoted).resolve(Rule::Evidence, &LensTerms::at(Stamp::MAX));
    let LensOutcome::Decision(Some(decision)) = resolution.outcome else {
        panic!("{resolution:?}")
    };
    assert_eq!(decision.confidence, 333_333);
}

#[test]
fn synonyms_agree_under_every_lens_and_with_gold_unless_values_are_compared_exactly() {
    let rule = "Switzerland=CH yes=true=1";
    let names = "a@10 ann CH 0.9; b@10 bob switzerland 0.5; c@10 cyd Switzerland 0.1";
    check(rule, names, "Switzerland: unanimous");
    for lens in [Rule::Evidence, Rule::Consensus, Rule::Skeptic] {
        let kind = summary(&ruled(rule, names), lens).kind;
        assert_eq!(kind, Some(ConflictKind::Spelling));
    }
    assert!(support(rule, names).rule.unwrap().joins_synonyms);
    check(rule, &format!("exact; {names}"), "CH: most_evidence");
    let typed = "a@10 ann true 0.5; b@10 bob 1 0.5; c@10 cyd no 0.9; d@10 dan 1 0.5 unit=kg";
    assert_eq!(support(rule, typed).rows[0].voices, 2);

    let mut checked = ruled(rule, "curator cat; a@10 ann CH 0.5; b@10 bob Sweden 0.9");
    checked.context.gold.push(gold("Switzerland", 30));
    assert_eq!(answer(&checked, Rule::Evidence), "CH: decided");
}

#[test]
fn a_rule_that_chooses_asks_for_evidence_where_the_default_is_another_lens() {
    let lens_under = |rule| {
        let mut scene = ruled(rule, TIE);
        scene.context.standing.lenses.default_lens = Rule::Authority.into();
        let claims = Vec::from_iter(scene.owned.iter().map(|it| it.claim()));
        let terms = LensTerms::at(Stamp::MAX);
        (resolve_by_default(&claims, &terms, &scene.context, &|_| true).lens).rule
    };
    assert_eq!(
        ["ann", "a=b"].map(lens_under),
        [Rule::Evidence, Rule::Authority]
    );
}

proptest! {
    #[test]
    fn under_an_order_of_all_sources_no_time_and_no_id_decides(
        said in prop::collection::vec((0..3_u8, 1..9_u8, 1..9_u8), 1..6),
        is_strict: bool,
    ) {
        let rule = format!("s3 s0 s4 s1 s2{}", if is_strict { " strict" } else { "" });
        let answer_with = |is_later: bool| {
            let lines = said.iter().zip(0..).map(|((value, first, second), source)| {
                let name = if is_later { b'k' - source } else { b'a' + source };
                let time = if is_later { second } else { first };
                format!("{}@{time} s{source} v{value} 0.5; ", char::from(name))
            });
            answer(&ruled(&rule, &lines.collect::<String>()), Rule::Evidence)
        };
        prop_assert_eq!(answer_with(false), answer_with(true));
        prop_assert!(!answer_with(false).contains("tie"));
    }
}

#[test]
fn the_confidence_of_a_strict_fallback_is_the_share_of_its_own_value() {
    let lines = "a@20 ann red 0.5; b@20 bob blue 0.5; c@10 cyd green 0.5; d@10 dan green 0.5";
    let resolution =
        ruled("strict newest", lines).resolve(Rule::Evidence, &LensTerms::at(Stamp::MAX));
    let LensOutcome::Decision(Some(decision)) = &resolution.outcome else {
        panic!("{resolution:?}")
    };
    assert!(resolution.support().unwrap().is_tie());
    assert_eq!(decision.confidence, 250_000);
}

#[test]
fn of_near_numbers_that_weigh_the_same_the_preferred_source_has_the_one_shown() {
    let shown = |rule| {
        let mut scene = ruled(rule, "a@10 ann 100 0.5; b@20 bob 101 0.5; c@30 cyd 102 0.5");
        scene.context.policy.comparison.tolerance = Tolerance::from_word("5%");
        answer(&scene, Rule::Evidence)
    };
    let expected = ["100: unanimous", "101: unanimous", "102: unanimous"];
    assert_eq!(["ann bob", "dan bob", "cyd ann"].map(shown), expected);
}

fn tie_ruled(sources: &str, lines: &str) -> LensScene {
    let mut scene = ruled(sources, lines);
    scene.context.standing.lenses.version = LensVersion::V7;
    scene.context.tie_rule = scene.context.rule.take();
    scene
}

#[test]
fn a_rule_for_ties_orders_equally_new_claims_under_every_lens_and_leaves_them_a_tie() {
    let level = "a@10 ann red 0.5; b@10 bob blue 0.5";
    for lens in Rule::ALL.iter().copied().filter(|it| it.picks_winner()) {
        let scene = tie_ruled("bob ann", level);
        assert_eq!(answer(&scene, lens), "blue: tie_first_source", "{lens:?}");
        let support = summary(&scene, lens).support.unwrap();
        assert!(support.is_tie() && support.rule.is_some(), "{lens:?}");
    }
    let evidence = |sources, lines| answer(&tie_ruled(sources, lines), Rule::Evidence);
    assert_eq!(evidence("ann bob", TIE), "blue: tie_newer");
    assert_eq!(evidence("ann bob", OUTVOTED), "blue: most_evidence");
    assert_eq!(evidence("dan", level), "red: tie_smaller_id");
}

#[test]
fn a_rule_for_ties_passes_over_an_outlier() {
    let winner = |[one, two, three]: [&str; 3]| {
        let lines = format!("a@10 ann {one} 0.5; b@10 bob {two} 0.5; c@10 cyd {three} 0.5");
        answer(&tie_ruled("ann bob cyd", &lines), Rule::Evidence)
    };
    assert_eq!(winner(["254", "29", "30"]), "29: tie_first_source");
    assert_eq!(winner(["-254", "30", "29"]), "30: tie_first_source");
    assert_eq!(winner(["34", "29", "30"]), "34: tie_first_source");
    assert_eq!(winner(["254", "29", "many"]), "254: tie_first_source");
    let camps = "a@10 ann 254 0.5; b@10 bob 254 0.5; c@10 cyd 30 0.5; d@10 dan 30 0.5; \
                 e@10 eve 29 0.5";
    let scene = tie_ruled("ann bob cyd", camps);
    assert_eq!(answer(&scene, Rule::Evidence), "30: tie_no_outlier");
}

#[test]
fn joined_rows_of_one_author_compete_and_count_once_where_they_agree() {
    let answers = |lines| {
        let scene = tie_ruled("nobody", lines);
        [Rule::Evidence, Rule::Consensus, Rule::Authority].map(|lens| answer(&scene, lens))
    };
    let differing = "a@10 ann 120 0.5 row=one; b@10 ann 870 0.5 row=two";
    assert_eq!(answers(differing), ["120: tie_smaller_id"; 3]);
    let agreeing = "a@10 ann 120 0.5 row=one; b@10 ann 120 0.5 row=two; c@20 bob 870 0.5";
    assert_eq!(answers(agreeing), ["870: tie_newer"; 3]);
    let renamed = "a@10 ann 120 0.5 row=one; b@20 ann 870 0.5 row=two";
    assert_eq!(answers(renamed), ["870: only_candidate"; 3]);
    let list = "a@10 ann x 0.5 row=one; b@10 ann x 0.5 row=two; c@10 ann y 0.5 row=two";
    assert!(
        !summary(&tie_ruled("nobody", list), Rule::Evidence)
            .support
            .unwrap()
            .is_tie()
    );
}
