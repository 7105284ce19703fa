//! Tests of answers to questions: the winner, the claims that it overruled, and the reason.

use crate::{TestHttp, envelope_of, page};
use api::ApiSettings;
use axum::body::Body;
use axum::http::Request;
use expect_test::expect;
use model::search::FoundClaim;
use model::{RecordId, Stamp};
use serde_json::Value;

#[tokio::test]
async fn a_trace_returns_the_signed_records_and_says_which_count() {
    let http = TestHttp::new();
    let claim = envelope_of("assertion");
    let id = http.post("/v1/assert", claim.clone()).await.json()["id"]
        .as_str()
        .unwrap()
        .to_owned();
    let reply = http.get(&format!("/v1/trace/{id}")).await;
    assert_eq!(reply.status, 200, "{}", reply.text);
    let trace = reply.json();
    assert_eq!(
        trace["record"]["envelope"],
        serde_json::from_str::<Value>(&claim).unwrap()
    );
    assert_eq!(
        (
            &trace["retractions"][0]["counts"],
            &trace["retractions"][0]["id"]
        ),
        (&true.into(), &id.clone().into())
    );
    assert_eq!(
        (&trace["beyond"], &trace["beyond_id"]),
        (&"unknown".into(), &id.into())
    );
    assert_eq!(
        (&trace["votes_in_all"], &trace["epoch"]),
        (&7.into(), &Value::Null)
    );
    assert_eq!(
        (
            &trace["source"]["record"],
            &trace["source"]["judgements"][0]["counts"]
        ),
        (&Value::Null, &false.into())
    );
    assert_eq!(
        http.get(&format!("/v1/trace/{}", "0".repeat(64)))
            .await
            .status,
        404
    );
    assert_eq!(http.get("/v1/trace/short").await.json()["code"], "bad_hex");
}

#[tokio::test]
async fn gold_standards_are_listed_as_they_were_signed() {
    let http = TestHttp::new();
    assert_eq!(
        http.get("/v1/gold").await.json(),
        serde_json::json!({ "gold_standards": [], "cursor": null })
    );
    let gold = envelope_of("gold_standard");
    assert_eq!(http.post("/v1/gold", gold.clone()).await.status, 201);
    let listed = http.get("/v1/gold").await.json();
    assert_eq!(
        listed["gold_standards"][0]["envelope"],
        serde_json::from_str::<Value>(&gold).unwrap()
    );
    assert_eq!(listed["cursor"], Value::Null);
    let first = http.get("/v1/gold?limit=1").await.json();
    assert_eq!(first["gold_standards"], listed["gold_standards"]);
    let next = http
        .get(&format!(
            "/v1/gold?limit=1&cursor={}",
            first["cursor"].as_str().unwrap()
        ))
        .await
        .json();
    assert_eq!(
        next,
        serde_json::json!({ "gold_standards": [], "cursor": null })
    );
    assert_eq!(http.get("/v1/gold?cursor=x").await.status, 400);
}

#[tokio::test]
async fn claims_on_a_source_are_queried_by_its_id_without_a_lens() {
    let http = TestHttp::new();
    *http.fake.page.lock().unwrap() = Some(Ok(page()));
    let id = "ab".repeat(32);
    let reply = http.get(&format!("/v1/sources/{id}/impact?limit=7")).await;
    assert_eq!(reply.status, 200, "{}", reply.text);
    let plan = http.fake.plans.lock().unwrap().remove(0);
    assert_eq!(plan.filter.source, RecordId::from_hex(&id));
    assert_eq!(
        (plan.limit.get(), plan.rule()),
        (7, Some(model::lens::Rule::None))
    );
    let foreign = http
        .get(&format!("/v1/sources/{id}/impact?subject=x"))
        .await;
    assert_eq!(
        (foreign.status, &foreign.json()["field"]),
        (400, &"subject".into())
    );
}

#[tokio::test]
async fn an_answer_shows_the_winner_the_reason_and_the_overruled_claims() {
    let http = TestHttp::new();
    *http.fake.page.lock().unwrap() = Some(Ok(page()));
    let reply = http.get("/v1/query?limit=1").await;
    assert_eq!(reply.status, 200);
    let answer = &reply.json()["result"]["answers"][0];
    assert_eq!(
        (&answer["confidence"], &answer["reason"]),
        (&0.9.into(), &"higher_weight_in_tier".into())
    );
    assert_eq!(answer["winner"]["weight"], 0.45);
    assert_eq!(
        (
            &answer["runners_up"][0]["weight"],
            &answer["excluded"][0]["reason"]
        ),
        (&0.25.into(), &"inactive".into())
    );
    let votes = serde_json::json!({ "weight": -1.5, "voters": 3 });
    assert_eq!(
        (
            &answer["winner"]["trust"],
            &answer["winner"]["votes"],
            &answer["excluded"][0]["claim"]["effective_tier"]
        ),
        (&0.5.into(), &votes, &"expert".into())
    );
    expect![
        "“96.7 billion” won because of all that count as expert it weighs most: confidence times \
         trust 0.45 against 0.25."
    ]
    .assert_eq(answer["explanation"].as_str().unwrap());
    let meta = &reply.json()["meta"];
    assert_eq!(
        (&meta["lens"], &meta["as_of"]),
        (&"authority".into(), &"1785000000000.9".into())
    );
    let cursor = meta["cursor"].as_str().unwrap();
    assert_eq!(
        http.get(&format!("/v1/query?cursor={cursor}")).await.status,
        200
    );
    let plan = http.fake.plans.lock().unwrap().last().cloned().unwrap();
    assert_eq!(
        (plan.as_of, plan.after),
        (Stamp::new(1_785_000_000_000, 9), page().next)
    );
    assert_eq!(
        http.get(&format!("/v1/query?lens=none&cursor={cursor}"))
            .await
            .problem(),
        "400 bad_cursor cursor"
    );
}

#[tokio::test]
async fn a_brief_answer_says_all_of_the_winner_and_little_of_the_others() {
    let http = TestHttp::new();
    *http.fake.page.lock().unwrap() = Some(Ok(page()));
    let [full, brief] = [
        http.get("/v1/query").await,
        http.get("/v1/query?detail=brief").await,
    ]
    .map(|reply| {
        let answer = &reply.json()["result"]["answers"][0];
        (
            answer["winner"].clone(),
            answer["runners_up"][0].clone(),
            answer["excluded"][0]["claim"].clone(),
        )
    });
    assert_eq!(brief.0, full.0);
    for (brief, full) in [(brief.1, full.1), (brief.2, full.2)] {
        let brief = brief.as_object().unwrap();
        let full = full.as_object().unwrap();
        let kept = [
            "id",
            "object",
            "confidence",
            "effective_tier",
            "weight",
            "authors",
            "timestamp",
        ];
        let expected: Vec<_> = full
            .iter()
            .filter(|(name, _)| kept.contains(&name.as_str()))
            .collect();
        assert_eq!(brief.iter().collect::<Vec<_>>(), expected);
        assert!(brief.len() < full.len());
    }
    assert_eq!(
        http.get("/v1/query?detail=none").await.problem(),
        "400 unknown_value detail"
    );
}

#[tokio::test]
async fn a_question_may_stand_in_the_body() {
    let http = TestHttp::new();
    *http.fake.page.lock().unwrap() = Some(Ok(page()));
    let vector = vec!["0.25"; 4096].join(",");
    let asked = http
        .get(&format!("/v1/query?vector={vector}&limit=7&lens=recency"))
        .await;
    let in_json = http
        .post(
            "/v1/query",
            format!(r#"{{"vector":[{vector}],"limit":7,"lens":"recency"}}"#),
        )
        .await;
    let as_form = http
        .post("/v1/query", format!("lens=recency&limit=7&vector={vector}"))
        .await;
    assert_eq!(
        (asked.status, &in_json.text, &as_form.text),
        (200, &asked.text, &asked.text)
    );
    let plans = http.fake.plans.lock().unwrap().clone();
    assert_eq!((&plans[1], &plans[2]), (&plans[0], &plans[0]));
    for (path, body, expected) in [
        ("/v1/query", r#"{"lens":"best"}"#, "400 unknown_value lens"),
        (
            "/v1/query",
            r#"{"vectors":[1]}"#,
            "400 unknown_field vectors",
        ),
        (
            "/v1/query",
            r#"{"limit":1,"limit":1}"#,
            "400 duplicate_key limit",
        ),
        ("/v1/query", r#"{"limit":true}"#, "422 wrong_type limit"),
        ("/v1/query?limit=1", "{}", "400 unknown_field query"),
    ] {
        assert_eq!(
            http.post(path, body).await.problem(),
            expected,
            "{path} {body}"
        );
    }
}

#[tokio::test]
async fn pages_of_named_origins_may_ask() {
    const PAGE: &str = "https://app.example.com";
    let ask = async |named: &[&str], method: &str, origin: &str| {
        let http = TestHttp::with(ApiSettings {
            cors_origins: named.iter().map(|origin| (*origin).to_owned()).collect(),
            ..ApiSettings::default()
        });
        let request = Request::builder()
            .method(method)
            .uri("/v1/health")
            .header("origin", origin);
        let request = request.header("access-control-request-method", "GET");
        http.send(&http.client, request.body(Body::empty()).unwrap())
            .await
    };
    for (named, origin, allowed) in [
        (vec![], PAGE, ""),
        (vec![PAGE], PAGE, PAGE),
        (vec!["https://other.example.com", PAGE], PAGE, PAGE),
        (vec!["*"], PAGE, PAGE),
        (vec![PAGE], "https://app.example.com.example.org", ""),
    ] {
        let answer = ask(&named, "GET", origin).await;
        assert_eq!(
            (answer.status, answer.header("access-control-allow-origin")),
            (200, allowed),
            "{named:?} {origin}"
        );
        let asked_before = ask(&named, "OPTIONS", origin).await;
        assert_eq!(asked_before.header("access-control-allow-origin"), allowed);
        assert_eq!(
            asked_before.status,
            if allowed.is_empty() { 405 } else { 204 }
        );
    }
}

#[tokio::test]
async fn a_hit_has_its_score_its_claim_and_its_answer() {
    let http = TestHttp::new();
    let page = page();
    let question = page.answers[0].question.clone();
    let answered = page.answers[0].claims[0].id;
    *http.fake.page.lock().unwrap() = Some(Ok(page));
    let find = |id, score: f32| {
        let found = FoundClaim {
            question: question.clone(),
            rank: model::search::SearchRank {
                is_whole: true,
                score_bits: score.to_bits(),
                time: 0,
                id,
            },
            accepted: Stamp::ZERO,
            is_guess: false,
            similarity: None,
        };
        *http.fake.found.lock().unwrap() = vec![found];
    };
    find(answered, 1.23456);
    let found = http.get("/v1/search?q=la+paz").await.json();
    let hit = &found["result"]["hits"][0];
    assert_eq!(
        (&hit["score"], &hit["all_words"]),
        (&1.235.into(), &true.into())
    );
    assert_eq!(hit["claim"], answered.to_string());
    assert_eq!(hit["answer"]["subject"], question.subject.as_str());
    assert_eq!(
        found["meta"],
        serde_json::json!({"lens": "recency", "cursor": null})
    );
}

#[tokio::test]
async fn names_are_counted_page_by_page() {
    let http = TestHttp::new();
    let first = http.get("/v1/terms?limit=1").await.json();
    let expected = serde_json::json!({
        "by": "predicate", "terms": [{"name": "capital", "claims": 4}], "cursor": "capital",
    });
    assert_eq!(first, expected);
    let rest = http.get("/v1/terms?after=capital").await.json();
    assert_eq!(rest["terms"][0]["name"], "population");
    assert_eq!(rest["cursor"], Value::Null);
}
