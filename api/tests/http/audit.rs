//! Tests that the audit log records every answered query in a repeatable form, with its client and
//! answer.

use crate::{TestHttp, page};
use api::database::AuditPosition;
use api::{ApiSettings, ProxyNetworks};
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::Request;
use model::record::Subject;
use std::net::SocketAddr;
use std::sync::Arc;

#[tokio::test]
async fn every_answer_is_noted_with_its_client() {
    let http = TestHttp::new();
    let mut answer_page = page();
    Arc::make_mut(&mut answer_page.answers[0]).question.subject = Subject::new("a b").unwrap();
    *http.fake.page.lock().unwrap() = Some(Ok(answer_page));
    let from: SocketAddr = ([10, 0, 0, 7], 4711).into();
    let request = Request::get("/v1/query?subject=a+b&lens=recency")
        .header("user-agent", "curl")
        .header("x-agent", "ann");
    let request = request
        .extension(ConnectInfo(from))
        .body(Body::empty())
        .unwrap();
    let reply = http.send(&http.client, request).await;
    let asked = http.fake.asked.lock().unwrap().pop().unwrap();
    assert_eq!(
        (asked.address, asked.agent.as_deref()),
        (Some(from.ip()), Some("ann"))
    );
    assert_eq!(
        asked.question,
        "/v1/query?as_of=1785000000000.9&lens=recency&limit=100&subject=a%20b"
    );
    assert_eq!(
        (asked.lens, asked.subject.as_deref()),
        ("recency", Some("a b"))
    );
    assert_eq!(
        (asked.claims, asked.ids),
        (
            3,
            page().answers[0]
                .claims
                .iter()
                .map(|claim| claim.id)
                .collect()
        )
    );
    let result = String::from_utf8(asked.result.concat()).unwrap();
    assert!(
        reply
            .text
            .starts_with(&format!("{{\"result\":{result},\"meta\":{{")),
        "{}",
        reply.text
    );
    assert_eq!(reply.json()["meta"]["lens"], "recency");
    assert_eq!(
        http.get(&asked.question).await.json()["result"],
        reply.json()["result"]
    );
    assert_eq!(
        http.fake.asked.lock().unwrap().pop().unwrap().question,
        asked.question,
        "one form for one question"
    );
    assert_eq!(http.get("/v1/skeptic?subject=x").await.status, 200);
    let skeptic = http.fake.asked.lock().unwrap().pop().unwrap();
    assert_eq!(
        skeptic.question,
        "/v1/skeptic?as_of=1785000000000.9&limit=100&subject=x"
    );
    assert_eq!((skeptic.address, skeptic.agent), (None, None));
}

#[tokio::test]
async fn questions_are_shown_page_by_page() {
    let http = TestHttp::new();
    let found = http
        .get("/v1/audit?subject=a&limit=3&cursor=9&since=5")
        .await
        .json();
    assert_eq!(
        (found["node_id"].as_str(), found["cursor"].as_str()),
        (Some("fake"), Some("7"))
    );
    let plan = http.fake.audits.lock().unwrap().pop().unwrap();
    assert_eq!(
        (plan.subject.as_deref(), plan.limit, plan.before),
        (Some("a"), 3, Some(AuditPosition(9)))
    );
    assert_eq!(http.get("/v1/audit?id=x").await.problem(), "400 bad_hex id");
}

#[tokio::test]
async fn all_else_that_is_done_is_noted_with_its_status() {
    let http = TestHttp::new();
    *http.fake.page.lock().unwrap() = Some(Ok(page()));
    for path in ["/v1/health", "/v1/query", "/metrics", "/v1/records"] {
        assert_eq!(http.get(path).await.status, 200, "{path}");
    }
    http.post("/v1/assert", crate::envelope_of("assertion"))
        .await;
    let order = r#"{"replication_factor":3}"#;
    for (path, body) in [("/v1/admin/cluster", ""), ("/v1/admin/settings", order)] {
        let method = if body.is_empty() { "GET" } else { "POST" };
        let request = Request::builder().uri(path).method(method);
        let request = request.header("x-agent", "ann");
        http.send(&http.admin, request.body(Body::from(body)).unwrap())
            .await;
    }
    let keys = Request::get("/v1/admin/keys").body(Body::empty()).unwrap();
    assert_eq!(http.send(&http.admin, keys).await.status, 403);
    http.get("/v1/terms?q=secret").await;
    let line = [crate::envelope_of("assertion").into(), b"\n{}\n".to_vec()];
    let upload = Request::post("/v1/records").body(Body::from(line.concat()));
    http.send(&http.client, upload.unwrap()).await;
    let served = http.fake.served.lock().unwrap();
    let sent = served.iter().filter(|served| !served.records.is_empty());
    let sent: Vec<_> = sent.map(|it| (it.request.as_str(), &it.records)).collect();
    assert_eq!(sent[0].1.len(), 1);
    let both = ["POST /v1/assert", "POST /v1/records"];
    assert_eq!(sent, both.map(|request| (request, sent[0].1)));
    let served = served.iter().filter(|served| served.count > 0);
    let entries = served.map(|served| {
        let body = served.body.as_deref().unwrap_or("-");
        let agent = served.agent.as_deref().unwrap_or("-");
        format!("{} {} {agent} {body}", served.request, served.status)
    });
    assert_eq!(
        entries.collect::<Vec<_>>(),
        [
            "GET /v1/records 200 - -",
            "POST /v1/assert 201 - -",
            r#"POST /v1/admin/settings 200 ann {"replication_factor":3}"#,
            "GET /v1/admin/keys 403 - -",
            "GET /v1/terms?q=* 200 - -",
            "POST /v1/records 200 - -",
        ]
    );
}

#[tokio::test]
async fn a_client_behind_a_known_proxy_has_its_own_address() {
    let asked_from = async |proxies| {
        let http = TestHttp::with(ApiSettings {
            proxies: ProxyNetworks::parse(proxies).unwrap(),
            ..ApiSettings::default()
        });
        *http.fake.page.lock().unwrap() = Some(Ok(page()));
        let proxy: SocketAddr = ([10, 0, 0, 7], 4711).into();
        let request = Request::get("/v1/query").header("x-forwarded-for", "203.0.113.9");
        let request = request.extension(ConnectInfo(proxy)).body(Body::empty());
        http.send(&http.client, request.unwrap()).await;
        let asked = http.fake.asked.lock().unwrap().pop().unwrap();
        asked.address.unwrap().to_string()
    };
    assert_eq!(asked_from("").await, "10.0.0.7");
    assert_eq!(asked_from("10.0.0.0/24").await, "203.0.113.9");
}
