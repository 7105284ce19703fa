//! Tests of the routes for load balancers, Prometheus and readers of the documentation.

use crate::TestHttp;
use api_types::admin::ReadinessPart;
use axum::body::Body;
use axum::http::{Request, StatusCode};
use expect_test::{expect, expect_file};

#[tokio::test]
async fn readiness_names_every_failing_part() {
    let http = TestHttp::new();
    assert_eq!(http.get("/v1/ready").await.json()["status"], "ready");
    let part = |name: &str, ok| ReadinessPart {
        name: name.into(),
        ok,
        detail: "so so".into(),
    };
    *http.fake.parts.lock().unwrap() = vec![
        part("log", true),
        part("index", false),
        part("clock", false),
    ];
    let reply = http.get("/v1/ready").await;
    assert_eq!(reply.problem(), "503 not_ready -");
    assert_eq!(reply.json()["detail"], "index: so so; clock: so so");
    assert_eq!(reply.json()["parts"][1]["name"], "index");
}

#[tokio::test]
async fn requests_are_counted_by_route_and_never_by_path() {
    let http = TestHttp::new();
    http.get("/v1/health").await;
    http.get("/v1/records/xyz").await;
    http.get("/elsewhere").await;
    let requests = http.fake.requests.lock().unwrap().clone();
    let seen: Vec<_> = requests
        .iter()
        .map(|(route, status)| (route.as_str(), *status))
        .collect();
    assert_eq!(
        seen,
        [
            ("/v1/health", 200),
            ("/v1/records/{id}", 400),
            ("unmatched", 404)
        ]
    );
}

#[tokio::test]
async fn the_document_describes_every_route_and_the_docs_need_no_network() {
    let http = TestHttp::new();
    let document = http.get("/v1/openapi.json").await.json();
    assert!(document["openapi"].as_str().unwrap().starts_with("3.1"));
    let mut calls = String::new();
    for (path, item) in document["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let statuses: Vec<_> = operation["responses"]
                .as_object()
                .unwrap()
                .keys()
                .cloned()
                .collect();
            calls += &format!("{method} {path}: {}\n", statuses.join(" "));
        }
    }
    expect![[r#"
        get /metrics: 200 400 401 403 414 431
        get /v1/access: 200 400 401 403 414 429 431 500 503
        post /v1/acts: 200 400 401 403 408 409 413 414 415 422 429 431 500 503
        get /v1/aliases: 200 400 401 403 414 422 429 431 500 503
        post /v1/aliases: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        post /v1/assert: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        get /v1/audit: 200 400 401 403 414 429 431 500 503
        get /v1/audit/requests: 200 400 401 403 414 429 431 500 503
        get /v1/authors: 200 400 401 403 414 422 429 431 500 503
        get /v1/authors/{id}: 200 400 401 403 404 410 414 429 431 500 503
        get /v1/changes: 200 400 401 403 414 422 429 431 500 503
        get /v1/changes/count: 200 400 401 403 414 422 429 431 500 503
        get /v1/cluster: 200 400 401 403 414 431 500 503
        get /v1/constraints: 200 400 401 403 414 422 429 431 500 503
        get /v1/contested: 200 400 401 403 414 422 429 431 500 503
        get /v1/decisions: 200 400 401 403 414 422 429 431 500 503
        post /v1/epoch: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        get /v1/feed: 200 400 401 403 414 429 431 500 503
        get /v1/gold: 200 400 401 403 414 422 429 431 500 503
        post /v1/gold: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        get /v1/health: 200 400 414 431
        get /v1/history: 200 400 401 403 414 422 429 431 500 503
        get /v1/identities: 200 400 401 403 414 422 429 431 500 503
        get /v1/imports: 200 400 401 403 414 422 429 431 500 503
        get /v1/imports/next: 200 400 401 403 414 422 429 431 500 503
        get /v1/layered: 200 400 401 403 414 422 429 431 500 503
        get /v1/login: 200 400 401 403 404 408 409 413 414 415 422 429 431 500 503
        post /v1/login: 200 400 401 403 404 408 409 413 414 415 422 429 431 500 503
        post /v1/logout: 204 400 401 403 408 409 413 414 415 422 431 500 503
        get /v1/merges: 200 400 401 403 414 422 429 431 500 503
        get /v1/openapi.json: 200 400 414 431
        post /v1/outcomes: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        get /v1/predicates: 200 400 401 403 414 422 429 431 500 503
        post /v1/predicates: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        get /v1/query: 200 400 401 403 414 422 429 431 500 503
        post /v1/query: 200 400 401 403 408 413 414 415 422 429 431 500 503
        get /v1/ready: 200 400 414 431 503
        get /v1/records: 200 400 401 403 414 429 431 500 503
        post /v1/records: 200 400 401 403 414 415 429 431 500 503 507
        get /v1/records/{id}: 200 400 401 403 404 410 414 429 431 500 503
        post /v1/retract: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        get /v1/review: 200 400 401 403 414 422 429 431 500 503
        get /v1/rules: 200 400 401 403 414 422 429 431 500 503
        post /v1/rules: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        post /v1/rules/preview: 200 400 401 403 408 413 414 415 422 429 431 500 503
        get /v1/search: 200 400 401 403 414 422 429 431 500 503
        post /v1/search: 200 400 401 403 408 413 414 415 422 429 431 500 503
        get /v1/skeptic: 200 400 401 403 414 422 429 431 500 503
        post /v1/sources: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
        get /v1/sources/{id}/impact: 200 400 401 403 414 422 429 431 500 503
        get /v1/statements: 200 400 401 403 414 422 429 431 500 503
        get /v1/table: 200 400 401 403 414 422 429 431 500 503
        get /v1/table.csv: 200 206 304 400 401 403 412 414 416 422 429 431 500 503
        get /v1/table.parquet: 200 206 304 400 401 403 412 414 416 422 429 431 500 503
        get /v1/table/changes: 200 400 401 403 414 429 431 500 503
        get /v1/table/count: 200 400 401 403 414 422 429 431 500 503
        get /v1/terms: 200 400 401 403 414 422 429 431 500 503
        get /v1/trace/{id}: 200 400 401 403 404 410 414 429 431 500 503
        get /v1/unembedded: 200 400 401 403 414 422 429 431 500 503
        post /v1/vote: 200 201 400 401 403 408 410 413 414 415 422 429 431 500 503 507
    "#]]
    .assert_eq(&calls);
    for path in ["/v1/feed", "/v1/table/changes"] {
        let content = &document["paths"][path]["get"]["responses"]["200"]["content"];
        let events = &content["text/event-stream"]["schema"]["$ref"];
        assert_eq!(events, "#/components/schemas/EventStream");
        assert!(content["application/x-ndjson"].is_object(), "{path}");
    }
    let admin = http
        .send(
            &http.admin,
            Request::get("/v1/openapi.json")
                .body(Body::empty())
                .unwrap(),
        )
        .await
        .json();
    for document in [&document, &admin] {
        let text = document.to_string();
        for reference in text
            .split("\"#/components/schemas/")
            .skip(1)
            .map(|rest| rest.split('"').next().unwrap())
        {
            assert!(
                document["components"]["schemas"][reference].is_object(),
                "{reference}"
            );
        }
    }
    let admin: Vec<_> = admin["paths"]
        .as_object()
        .unwrap()
        .keys()
        .filter(|path| path.contains("admin"))
        .collect();
    expect_file!["snapshots/admin_paths.txt"].assert_eq(&format!("{admin:?}"));
    let docs = http.get("/docs/").await;
    assert_eq!(docs.status, 200);
    assert!(!docs.text.contains("https://"), "{}", docs.text);
    assert!(
        http.get("/docs/swagger-initializer.js")
            .await
            .text
            .contains("/v1/openapi.json")
    );
}

#[tokio::test]
async fn health_and_metrics_are_on_both_listeners() {
    let http = TestHttp::new();
    for router in [&http.client, &http.admin] {
        let health = http
            .send(
                router,
                Request::get("/v1/health").body(Body::empty()).unwrap(),
            )
            .await;
        assert_eq!(
            health.json(),
            serde_json::json!({
                "status": "healthy", "version": "0.1.0", "node_id": "fake",
                "cluster_id": "0f".repeat(16), "started_at": 7,
                "speaks": {"min": 1, "max": 1}, "active_version": 1,
            })
        );
        let metrics = http
            .send(
                router,
                Request::get("/metrics").body(Body::empty()).unwrap(),
            )
            .await;
        assert!(
            metrics
                .header("content-type")
                .starts_with("text/plain; version=0.0.4")
        );
        assert_eq!(metrics.status, StatusCode::OK.as_u16());
    }
}
