//! Tests each lens's answer as a reader sees it: resolved by the real rules, shown by the real
//! interface.

use crate::fake::{FakeDatabase, SCAN_TIME_MS};
use api::database::{AnswerPage, ClaimView, PrintedAnswer, ResolvedQuestion};
use api::{ApiSettings, routers};
use axum::body::Body;
use axum::http::Request;
use expect_test::{expect, expect_file};
use model::id::ArchivedAgentId;
use model::lens::{
    ClaimRetraction, ClaimValue, KnownSource, Lens, LensContext, LensTerms, StoredClaim, VotePoll,
    resolve,
};
use model::record::{
    Assertion, Authors, Confidence, Lifecycle, Meta, Object, Predicate, SourceClass, Subject, Text,
    Validity, Vector,
};
use model::{AgentId, Question, RecordId, Stamp, Timestamp};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::sync::Arc;
use tower::ServiceExt;

const AS_OF_MS: u64 = 1_785_000_000_000;

/// Builds a claim by one author. `id` is both the repeated byte of its id and its time offset in
/// milliseconds.
fn claim(
    id: u8,
    author: u8,
    (subject, predicate, value): (&str, &str, &str),
    class: SourceClass,
) -> ClaimView {
    ClaimView {
        confirmed: None,
        signed_by: Vec::new(),
        ends_at: None,
        likeness: None,
        id: RecordId([id; 32]),
        received_at: Stamp::new(AS_OF_MS, 0).unwrap(),
        assertion: Assertion {
            authors: Authors::new(vec![AgentId([author; 32])]).unwrap(),
            timestamp: Timestamp::from_ms(AS_OF_MS - 1000 + u64::from(id)).unwrap(),
            subject: Subject::new(subject).unwrap(),
            predicate: Predicate::new(predicate).unwrap(),
            object: Object::Text(Text::new(value).unwrap()),
            confidence: Confidence::new(0.8).unwrap(),
            source_class: class,
            lifecycle: Lifecycle::Approved,
            source_hash: (id == 9).then_some(RecordId([0xf0; 32])),
            parent_hash: None,
            epoch: (id == 8).then_some(RecordId([0xe0; 32])),
            visual_hash: None,
            vector: Vector::default(),
            validity: Validity::default(),
            meta: Meta::default(),
        },
    }
}

/// Resolves the claims as a node would, into one answer per question.
fn page(lens: Lens, mut claims: Vec<ClaimView>, context: &LensContext) -> AnswerPage {
    let question = |view: &ClaimView| Question {
        subject: view.assertion.subject.clone(),
        predicate: view.assertion.predicate.clone(),
    };
    claims.sort_by_key(question);
    let as_of = Stamp::end_of_ms(AS_OF_MS);
    let answer = |claims: &[ClaimView]| {
        let archived = |view: &ClaimView| [ArchivedAgentId(view.assertion.authors.as_slice()[0].0)];
        let authors: Vec<_> = claims.iter().map(archived).collect();
        let seen = claims
            .iter()
            .zip(&authors)
            .map(|(view, authors)| StoredClaim {
                end: None,
                id: view.id,
                received_at: view.received_at,
                authors,
                timestamp: view.assertion.timestamp,
                value: ClaimValue::from(&view.assertion.object),
                unit: "",
                written: None,
                position: None,
                added: None,
                subject: "",
                restated_at: Stamp::ZERO,
                linked_signers: None,
                is_of_a_set: false,
                marks: model::record::ClaimMarks::default(),
                confidence: view.assertion.confidence.millionths().unsigned_abs(),
                source_class: view.assertion.source_class,
                lifecycle: view.assertion.lifecycle,
                parent: view.assertion.parent_hash,
                source: view.assertion.source_hash,
                epoch: view.assertion.epoch,
                validity: view.assertion.validity,
            });
        let resolution = resolve(
            lens,
            &seen.collect::<Vec<_>>(),
            &LensTerms {
                valid_at: Some(as_of.into()),
                ..LensTerms::at(as_of)
            },
            context,
        );
        Arc::new(ResolvedQuestion {
            period: None,
            question: question(&claims[0]),
            claims: claims.to_vec(),
            resolution,
            retraction_reasons: BTreeMap::new(),
            winning_source: None,
            unlisted: Default::default(),
            other_periods: 0,
            printed: PrintedAnswer::default(),
        })
    };
    AnswerPage {
        answers: claims
            .chunk_by(|a, b| question(a) == question(b))
            .map(answer)
            .collect(),
        next: None,
        as_of,
        lenses: context.standing.lenses,
        placement_epoch: 1,
        copies_consulted: 2,
        freshness_ms: Some(7),
        stable_at: None,
        damaged: Vec::new(),
        may_be_incomplete: false,
        is_stale: false,
        abridged: Vec::new(),
        names: Vec::new(),
        too_many_names: std::collections::BTreeSet::new(),
        relayed: None,
        next_period: None,
    }
}

async fn get(fake: &Arc<FakeDatabase>, path: &str) -> Json {
    let request = Request::get(path).body(Body::empty()).unwrap();
    let response = routers(fake.clone(), ApiSettings::default())
        .client
        .oneshot(request)
        .await
        .unwrap();
    let bytes = axum::body::to_bytes(response.into_body(), usize::MAX)
        .await
        .unwrap();
    serde_json::from_slice(&bytes).unwrap()
}

/// A dispute: two authors for `blue`, and one for `red` who declares a higher tier than was
/// granted. It also has votes, a retraction, a withdrawn source and a superseded epoch.
fn disputed() -> (Vec<ClaimView>, LensContext) {
    let about = |value| ("sky", "colour", value);
    let claims = vec![
        claim(1, 1, about("blue"), SourceClass::Expert),
        claim(2, 2, about("blue"), SourceClass::Community),
        claim(3, 3, about("red"), SourceClass::Regulatory),
        claim(4, 4, about("green"), SourceClass::Regulatory),
        claim(8, 5, about("black"), SourceClass::Clinical),
        claim(9, 6, about("white"), SourceClass::Clinical),
    ];
    let mut context = LensContext::default();
    context
        .standing
        .tiers
        .insert(AgentId([3; 32]), SourceClass::Anecdotal);
    context.trust.insert(AgentId([2; 32]), 900_000);
    context.polls.insert(
        RecordId([3; 32]),
        VotePoll {
            weight: 2_500_000,
            voters: 4,
        },
    );
    let retracted = ClaimRetraction {
        target: RecordId([4; 32]),
        by: RecordId([0xa0; 32]),
        signers: vec![AgentId([4; 32])],
        received_at: Stamp::ZERO,
        is_quarantine: false,
    };
    context.retractions.push(retracted);
    let withdrawn = KnownSource {
        class: SourceClass::Clinical,
        identity: model::lens::SourceIdentity([0xf0; 32]),
        withdrawn_by: Some(RecordId([0xa1; 32])),
    };
    context.sources.insert(RecordId([0xf0; 32]), withdrawn);
    context
        .superseded_epochs
        .insert(RecordId([0xe0; 32]), RecordId([0xe1; 32]));
    (claims, context)
}

#[tokio::test]
async fn every_lens_says_why_with_the_numbers_it_compared() {
    let (claims, context) = disputed();
    let fake = Arc::new(FakeDatabase::default());
    let mut output = String::new();
    for lens in Lens::all().filter(|lens| lens.epoch_aware) {
        *fake.page.lock().unwrap() = Some(Ok(page(lens, claims.clone(), &context)));
        let answer = get(&fake, &format!("/v1/query?lens={}", lens.as_str())).await;
        assert_eq!(answer["meta"]["lens"], lens.as_str());
        let answer = &answer["result"]["answers"][0];
        assert_eq!(answer["excluded"].as_array().unwrap().len(), 3);
        let weight = answer["winner"]
            .get("weight")
            .map_or("none".to_owned(), Json::to_string);
        let explained = ["explanation", "conflict", "tiers", "constraints"]
            .iter()
            .find_map(|key| answer.get(key));
        let explained = match explained {
            Some(Json::Array(rows)) => rows
                .iter()
                .map(|row| row["explanation"].to_string())
                .collect::<Vec<_>>()
                .join(" "),
            Some(Json::Object(conflict)) => conflict["explanation"].to_string(),
            Some(sentence) => sentence.to_string(),
            None => "no explanation".to_owned(),
        };
        output += &format!("{}: weight {weight}, {explained}\n", lens.as_str());
    }
    expect_file!["snapshots/lens_explanations.txt"].assert_eq(&output);
}

#[tokio::test]
async fn a_claim_shows_its_content_and_its_appraisal() {
    let (claims, context) = disputed();
    let fake = Arc::new(FakeDatabase::default());
    let lens = Lens::from_word("epoch_aware:none").unwrap();
    *fake.page.lock().unwrap() = Some(Ok(page(lens, claims, &context)));
    let answer =
        get(&fake, "/v1/query?lens=epoch_aware:none").await["result"]["answers"][0].clone();
    let mut output = String::new();
    for claim in answer["candidates"].as_array().unwrap() {
        let of = |key: &str| claim.get(key).map_or("-".to_owned(), Json::to_string);
        let numbers = [
            "source_class",
            "granted_tier",
            "effective_tier",
            "trust",
            "votes",
        ]
        .map(of);
        output += &format!("{}: {}\n", claim["object"]["value"], numbers.join(" "));
    }
    for excluded in answer["excluded"].as_array().unwrap() {
        let by = excluded
            .get("retracted_by")
            .or(excluded.get("superseded_by"))
            .unwrap()
            .as_str()
            .unwrap();
        let reason = excluded["reason"].as_str().unwrap();
        let value = &excluded["claim"]["object"]["value"];
        output += &format!("{value}: {reason} by {}\n", &by[..2]);
    }
    expect![[r#"
        "red": "regulatory" "anecdotal" "anecdotal" 0.5 {"voters":4,"weight":2.5}
        "blue": "community" - "community" 0.9 -
        "blue": "expert" - "expert" 0.5 -
        "green": retracted by a0
        "black": superseded_epoch by e1
        "white": source_withdrawn by a1
    "#]]
    .assert_eq(&output);
}

#[tokio::test]
async fn rules_for_a_context_are_those_on_it_and_above_it() {
    let rule =
        |id, subject, predicate, value, class| claim(id, id, (subject, predicate, value), class);
    let claims = vec![
        rule(
            1,
            "code://api/login",
            "must_use",
            "argon2",
            SourceClass::Expert,
        ),
        rule(
            2,
            "code://api",
            "must_use",
            "tls 1.3",
            SourceClass::Regulatory,
        ),
        rule(3, "code://", "forbidden", "md5", SourceClass::Regulatory),
        rule(
            4,
            "code://api/login",
            "forbidden",
            "md5",
            SourceClass::Community,
        ),
        rule(
            5,
            "code://api",
            "forbidden",
            "argon2",
            SourceClass::Anecdotal,
        ),
        rule(
            6,
            "code://api/logout",
            "forbidden",
            "redirects",
            SourceClass::Regulatory,
        ),
        rule(
            7,
            "code://api/login",
            "colour",
            "blue",
            SourceClass::Regulatory,
        ),
        rule(
            8,
            "code://api",
            "must_use",
            "tls 1.2",
            SourceClass::Regulatory,
        ),
    ];
    let mut context = LensContext::default();
    context
        .superseded_epochs
        .insert(RecordId([0xe0; 32]), RecordId([0xe1; 32]));
    let fake = Arc::new(FakeDatabase::default());
    let lens = Lens::from_word("epoch_aware:constraints").unwrap();
    *fake.page.lock().unwrap() = Some(Ok(page(lens, claims, &context)));
    let answer = get(&fake, "/v1/constraints?context=code://api/login").await;
    let mut output = String::new();
    for binding in ["must_use", "forbidden"] {
        for rule in answer["result"][binding].as_array().unwrap() {
            let [tier, subject] = ["tier", "subject"].map(|key| rule[key].as_str().unwrap());
            let conflict = if rule["is_conflicting"] == true {
                ", in conflict"
            } else {
                ""
            };
            output += &format!(
                "{binding} {}: {tier}, of {subject}{conflict}\n",
                rule["object"]["value"]
            );
        }
    }
    let excluded = &answer["result"]["excluded"][0];
    let [subject, predicate, reason] =
        ["subject", "predicate", "reason"].map(|key| excluded[key].as_str().unwrap());
    output += &format!(
        "{predicate} {}: {reason}, of {subject}\n",
        excluded["claim"]["object"]["value"]
    );
    expect![[r#"
        must_use "tls 1.3": regulatory, of code://api
        must_use "argon2": expert, of code://api/login, in conflict
        forbidden "md5": regulatory, of code://
        forbidden "md5": community, of code://api/login
        forbidden "argon2": anecdotal, of code://api, in conflict
        must_use "tls 1.2": superseded_epoch, of code://api
    "#]]
    .assert_eq(&output);
    assert_eq!(
        (&answer["meta"]["lens"], &answer["meta"]["freshness_ms"]),
        (&lens.as_str().into(), &7.into())
    );
    let plans = fake.plans.lock().unwrap();
    assert_eq!(
        (plans.len(), plans[0].as_of),
        (8, Some(Stamp::end_of_ms(SCAN_TIME_MS)))
    );
    assert!(
        plans
            .iter()
            .skip(1)
            .all(|plan| plan.as_of == Some(Stamp::end_of_ms(AS_OF_MS)))
    );
}

#[test]
fn a_brief_answer_counts_the_excluded_claims_that_it_leaves_out() {
    let excluded = |version, validity| {
        let mut context = LensContext::default();
        context.standing.lenses.version = version;
        let claims = (20..50).map(|id| {
            let mut view = claim(id, 1, ("sky", "colour", "blue"), SourceClass::Expert);
            view.assertion.validity = validity;
            view
        });
        let page = page(
            model::lens::Rule::Evidence.into(),
            claims.collect(),
            &context,
        );
        let text = api::answer_text(&page.answers[0], api::database::AnswerDetail::Brief);
        let excluded = &serde_json::from_str::<Json>(text.get()).unwrap()["excluded"];
        (
            excluded.as_array().unwrap().len(),
            excluded[0]["older_left_out"].as_u64(),
        )
    };
    let always = Validity::default();
    let past = Validity::new(None, model::ValidTime::from_ms(AS_OF_MS.cast_signed() - 1)).unwrap();
    assert_eq!(excluded(model::lens::LensVersion::V5, always), (29, None));
    assert_eq!(
        excluded(model::lens::LensVersion::V6, always),
        (10, Some(19))
    );
    assert_eq!(excluded(model::lens::LensVersion::V6, past), (10, Some(20)));
}

#[tokio::test]
async fn the_shortcut_of_a_query_responds_like_the_router() {
    let routers = routers(Arc::new(FakeDatabase::default()), ApiSettings::default());
    for (query, token) in [("subject=a", ""), ("lens=odd", ""), ("subject=a", "odd")] {
        let request = || {
            let mut request = Request::get(format!("/v1/query?{query}"));
            if !token.is_empty() {
                request = request.header("stemedb-write-token", token);
            }
            request.body(Body::empty()).unwrap()
        };
        let routed = routers.client.clone().oneshot(request()).await.unwrap();
        let direct = routers.query.serve(request()).await;
        assert_eq!(direct.status(), routed.status());
        let [direct, routed] =
            [direct, routed].map(|it| axum::body::to_bytes(it.into_body(), 1 << 20));
        assert_eq!(direct.await.unwrap(), routed.await.unwrap(), "{query}");
    }
}
