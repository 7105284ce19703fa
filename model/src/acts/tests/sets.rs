//! Lists under the marks of format version 4.

use super::*;
use crate::lens::{ConflictVerdict, DecidingReason};
use proptest::prelude::*;
use proptest::sample::select;
use std::collections::{BTreeMap, BTreeSet};

const DECIDING_RULES: [Rule; 7] = [
    Rule::Evidence,
    Rule::Recency,
    Rule::Confidence,
    Rule::Consensus,
    Rule::VoteAwareConsensus,
    Rule::Authority,
    Rule::TrustAwareAuthority,
];

/// Asserts that every lens gives the `expected` list, and that nobody disputes it.
#[track_caller]
fn check(lines: &str, expected: &str) {
    let scene = ActScene::marked(lines);
    for rule in DECIDING_RULES {
        assert_eq!(scene.held(rule, 50), expected, "{rule:?}");
    }
    let undisputed = [ConflictVerdict::Unanimous, ConflictVerdict::Silent];
    assert!(undisputed.contains(&verdict(&scene)));
}

fn verdict(scene: &ActScene) -> ConflictVerdict {
    let LensOutcome::Conflict(conflict) = scene.resolved(Rule::Skeptic, 50).outcome else {
        unreachable!("the lens `skeptic` measures the conflict");
    };
    conflict.verdict
}

fn items(list: &str) -> BTreeSet<String> {
    list.split_whitespace().map(str::to_owned).collect()
}

#[test]
fn concurrent_additions_to_a_new_list_all_stay() {
    check("add nuts | add milk | add eggs", "eggs milk nuts");
    check("add nuts | add nuts milk", "nuts milk");
    check("say z y; add 2 | add 1", "z y 1 2");
}

#[test]
fn the_additions_of_several_agents_hold_together() {
    check("say peanuts; add penicillin by2", "peanuts penicillin");
    check("add a; add a by2; add a by3; add a by4; add b by5", "a b");
    check("say 1 2; say 1 2 by2; add 3; add 4 by2", "1 2 3 4");
    check("say a; add b; say a b by2", "a b");
    check("say 1 2; add 1 3 by2", "1 2 3");
    check("say 5:kg; add 6 by2", "5kg 6kg");
}

#[test]
fn an_agent_removes_its_item_after_another_has_added() {
    check("say a b; add c adopting by2; remove a", "b c");
    check("add a; add a by2; remove a", "a");
}

#[test]
fn an_addition_survives_a_removal_that_has_not_seen_it() {
    check("add a b; remove a | add a", "b a");
    check("say a b; remove a | add a", "b a");
    check("add a b; add a", "a b");
    check("add a b; add a; remove a", "b");
    check("add Milk | add milk; remove milk", "");
}

#[test]
fn a_whole_list_replaces_earlier_additions_for_good() {
    check("add a; say b; add c", "b c");
    check("add a; say b; add c; remove b", "c");
    check("say a; say b; add c; forget b", "c");
}

#[test]
fn two_statements_of_one_millisecond_do_not_mix() {
    check("say c d | say a b", "a b");
    check("say b | say a", "a");
    check("say b | say a; forget a", "");
}

#[test]
fn replaced_values_stay_gone_when_a_predicate_gets_many_values() {
    let mut scene = ActScene::marked("say a b; say a c");
    scene.context.cardinality = Cardinality::Many;
    assert_eq!(scene.held(Rule::Evidence, 50), "a c");
    for line in ["say d", "forget a c"] {
        scene.run(act(line)).unwrap();
    }
    assert_eq!(scene.held(Rule::Evidence, 50), "d");
}

#[test]
fn one_writer_cannot_extend_what_many_state_or_a_curator_decided() {
    let scene = ActScene::marked("say a; say a by2; say a by3; add b by4");
    for rule in DECIDING_RULES {
        assert_eq!(scene.held(rule, 50), "a");
    }
    let LensOutcome::Decision(Some(decision)) = scene.resolved(Rule::Evidence, 50).outcome else {
        panic!("no value wins");
    };
    assert_eq!(decision.reason, DecidingReason::WeakAddition);
    assert_ne!(verdict(&scene), ConflictVerdict::Unanimous);
    let decided = ActScene::marked("decide a; add b by2; add c");
    assert_eq!(decided.held(Rule::Evidence, 50), "a c");
}

#[test]
fn an_addition_hides_no_dispute() {
    for added in ["a", "b", "c d e"] {
        let scene = ActScene::marked(&format!("say a; say b by2; add {added} by3"));
        assert_eq!(verdict(&scene), ConflictVerdict::Contested);
    }
}

#[test]
fn released_clients_and_marked_lists_mix() {
    check("say a b released; add c released; add d", "a b c d");
    check("say a; add b; add c released", "a c b");
    check("add a; add b; add c released", "c a b");
    check("add a by2; add b; add c adopting released", "a b c");
    check("add a; say b released", "b");
}

#[test]
fn equal_lists_merge_alike_on_every_subject() {
    for lines in ["say a; say b c by2; say c a d by3", "say a b; say c d by2"] {
        let merged = (0..20).map(|number| {
            let mut scene = ActScene::marked("");
            for line in lines.split(';') {
                let subject = Subject::new(format!("a://{number}")).unwrap();
                scene
                    .run(Act {
                        subject,
                        ..act(line)
                    })
                    .unwrap();
            }
            DECIDING_RULES.map(|rule| scene.held(rule, 50))
        });
        assert_eq!(BTreeSet::from_iter(merged).len(), 1, "{lines}");
    }
}

/// The textbook observed-remove set, with a step's number as the tag of its addition.
#[derive(Clone, Default)]
struct ReferenceSet {
    added: BTreeMap<u64, (u8, &'static str)>,
    removed: BTreeSet<u64>,
}

#[derive(Clone)]
struct SetReplica {
    scene: ActScene,
    drafts: Vec<ActDraft>,
    reference: ReferenceSet,
}

impl SetReplica {
    fn run(&mut self, step: u64, kind: &str, item: (u8, &'static str)) {
        // Clocks differ, so a later step may have an earlier time.
        let now = Timestamp::from_ms(NOW_MS + step * 7 % 31 * 100).unwrap();
        let act = Act {
            now,
            ..act(&format!("{kind} {} by{}", item.1, item.0))
        };
        let draft = self.scene.draft(&act).unwrap();
        act.verify(&draft, &OtherNames::default()).unwrap();
        self.scene.store(&draft);
        self.drafts.push(draft);
        let ReferenceSet { added, removed } = &mut self.reference;
        match act.kind == ActKind::Add {
            true => added.extend([(step, item)]),
            false => removed.extend(added.keys().filter(|tag| added[tag] == item)),
        }
    }

    fn receive(&mut self, other: Self) {
        for draft in other.drafts {
            if !self.drafts.contains(&draft) {
                self.scene.store(&draft);
                self.drafts.push(draft);
            }
        }
        self.reference.added.extend(other.reference.added);
        self.reference.removed.extend(other.reference.removed);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn additions_and_removals_form_an_observed_remove_set(
        steps in prop::collection::vec(
            (
                0_usize..3,
                select(vec!["add", "add", "remove", "receive"]),
                (1_u8..=2, select(vec!["a", "b"])),
            ),
            1..30,
        ),
    ) {
        let empty = SetReplica {
            scene: ActScene::marked(""),
            drafts: Vec::new(),
            reference: ReferenceSet::default(),
        };
        let mut replicas = vec![empty; 3];
        let healing = [1, 0, 2, 1].map(|at| (at, "receive", (0, "")));
        for (step, (at, kind, item)) in (0..).zip(steps.into_iter().chain(healing)) {
            let neighbour = replicas[(at + 1) % 3].clone();
            match kind {
                "receive" => replicas[at].receive(neighbour),
                _ => replicas[at].run(step, kind, item),
            }
            let ReferenceSet { added, removed } = &replicas[at].reference;
            let live = added.iter().filter(|(tag, _)| !removed.contains(tag));
            let expected = BTreeSet::from_iter(live.map(|(_, (_, item))| (*item).to_owned()));
            assert_eq!(items(&replicas[at].scene.held(Rule::Evidence, 50)), expected);
        }
        let lists = replicas.iter().map(|it| it.scene.held(Rule::Evidence, 50));
        assert_eq!(BTreeSet::from_iter(lists).len(), 1);
    }

    #[test]
    fn an_addition_takes_no_value_out_of_an_answer(
        lines in prop::collection::vec(
            (
                select(vec!["say", "add"]),
                select(vec!["a", "b", "c", "a b", "b a", "a c d", "1", "1 2", "1 3"]),
                1..=AGENTS,
            ),
            1..8,
        ),
    ) {
        let mut scene = ActScene::marked("");
        for (kind, values, by) in lines {
            let before = DECIDING_RULES.map(|rule| items(&scene.held(rule, 50)));
            scene.run(act(&format!("{kind} {values} by{by}"))).unwrap();
            for (rule, before) in DECIDING_RULES.into_iter().zip(before) {
                let after = scene.held(rule, 50);
                assert_eq!(items(&after).len(), after.split(' ').count(), "{after}");
                let has_lost = kind == "add" && !before.is_subset(&items(&after));
                assert!(!has_lost, "{rule:?}: {before:?} became {after}");
            }
        }
    }
}

#[test]
fn forgetting_a_period_in_rounds_takes_an_addition_that_a_wider_claim_repeats() {
    let mut scene = ActScene::marked("say b @11-60; say a @11; add b @11");
    scene.room_bytes = 0;
    scene.run(act("forget @10-12")).unwrap();
    assert_eq!(scene.context.retractions.len(), 2);
    assert_eq!(scene.said(1, 11), "b");
}

#[test]
fn a_round_retracts_replaced_claims_first_and_then_the_list_in_its_order() {
    let scene = ActScene::marked("say x; say old @10; say a @10; add b c @10");
    let retractions = scene.draft(&act("forget @10")).unwrap().retractions;
    let values = retractions
        .iter()
        .map(|it| lens::ClaimValue::from(&it.target.object).typed());
    assert_eq!(Vec::from_iter(values), ["old", "a", "b", "c"]);
}
