//! Checks `vectors/together.json`, whose cases span several predicates and are edited in the file.

use super::{claims, list, text};
use model::id::AgentId;
use model::lens::{JointRule, KnownRule, LensContext, LensVersion, Rule};
use model::record::{Authors, Predicate, PredicateRule, RuleFallback, RuleTerms};
use model::time::Timestamp;
use model::timeline::{QuestionTimeline, TimelineTerms, choose_joint_sources};
use serde_json::Value as Json;
use std::sync::Arc;

#[test]
fn predicates_are_taken_together_as_the_vector_file_says() {
    let file: Json = include_str!("../../vectors/together.json").parse().unwrap();
    let how = TimelineTerms {
        lens: Some(Rule::Evidence.into()),
        terms: claims::terms(&file["terms"]),
        chosen: &|_| true,
    };
    for case in file["cases"].as_array().unwrap() {
        for version in [LensVersion::V6, LensVersion::V7] {
            let expected = &case["expected"][version.number().to_string()];
            let name = text(case, "name");
            assert_eq!(
                winners(case, how, version),
                *expected,
                "{name}, {version:?}"
            );
        }
    }
}

/// The winning values of the case's two predicates.
fn winners(case: &Json, how: TimelineTerms<'_>, version: LensVersion) -> Json {
    let stated = |at: usize| &case["predicates"][at];
    let archives = [0, 1].map(|at| Vec::from_iter(list(stated(at)).map(claims::archive)));
    let claims =
        [0, 1].map(|at| Vec::from_iter(list(stated(at)).zip(&archives[at]).map(claims::view)));
    let known = rule(&case["rule"]);
    let mut contexts = [Some(Arc::clone(&known)), None].map(|rule| {
        let mut context = LensContext {
            rule,
            ..LensContext::default()
        };
        context.standing.lenses.version = version;
        context.standing.tiers_open = true;
        context
    });
    let choices = choose_joint_sources(
        &[0, 1].map(|at: usize| QuestionTimeline::new(&claims[at], &contexts[at], how)),
    );
    let joint = JointRule { known, choices };
    Json::from_iter([0, 1].map(|at: usize| {
        contexts[at].joint = Some(joint.clone());
        let winner = how.resolve(&claims[at], &contexts[at]).held()[0];
        stated(at)[winner]["object"]["value"].clone()
    }))
}

fn rule(json: &Json) -> Arc<KnownRule> {
    let sources = list(&json["sources"]).map(|id| AgentId::from_hex(id.as_str().unwrap()).unwrap());
    Arc::new(KnownRule::new(PredicateRule {
        authors: Authors::new(vec![AgentId([9; 32])]).unwrap(),
        timestamp: Timestamp::EPOCH,
        predicate: Predicate::new("first").unwrap(),
        prefix: None,
        terms: RuleTerms {
            sources: sources.collect(),
            is_strict: json["strict"] == true,
            fallback: json["fallback"].as_str().and_then(RuleFallback::from_word),
            together: vec![Predicate::new("second").unwrap()],
            ..RuleTerms::default()
        },
    }))
}
