//! Tests of quotas: which clients get a 429, and for how long.

use crate::{TestHttp, TestReply, envelope_of, envelopes, page};
use api::ApiSettings;
use api_types::access::{AccessToken, KeyLimits};
use axum::body::Body;
use axum::http::Request;
use futures_util::StreamExt as _;
use serde_json::{Value, json};
use std::time::Duration;

/// A client whose key has limits.
struct LimitedClient {
    http: TestHttp,
    token: String,
}

impl LimitedClient {
    async fn new(limits: Value) -> Self {
        let http = TestHttp::new();
        *http.fake.page.lock().unwrap() = Some(Ok(page()));
        let body = json!({"name": "a key", "scopes": ["root"], "limits": limits}).to_string();
        let machine = AccessToken::Machine(crate::fake::MACHINE).print();
        let request = Request::post("/v1/admin/keys").header("authorization", bearer(&machine));
        let made = http.send(&http.admin, request.body(body.into()).unwrap());
        let token = made.await.json()["token"].as_str().unwrap().to_owned();
        Self { http, token }
    }

    /// Sends these records, and returns the status or error code of each.
    async fn store(&self, path: &str, envelopes: &[String]) -> String {
        let lines = envelopes.iter().map(|envelope| format!("{envelope}\n"));
        let request = Request::post(path).header("authorization", bearer(&self.token));
        let request = request.body(lines.collect::<String>().into()).unwrap();
        let reply = self.http.send(&self.http.client, request).await;
        let said = reply.text.lines().map(|line| {
            let line: Value = serde_json::from_str(line).unwrap();
            let what = line.get("code").unwrap_or(&line["status"]);
            what.as_str().unwrap().to_owned()
        });
        said.collect::<Vec<_>>().join(" ")
    }

    async fn ask(&self, path: &str) -> TestReply {
        let request = Request::get(path).header("authorization", bearer(&self.token));
        let request = request.body(Body::empty()).unwrap();
        self.http.send(&self.http.client, request).await
    }

    async fn upload(&self, body: Body) -> TestReply {
        let request = Request::post("/v1/records").header("authorization", bearer(&self.token));
        let request = request.body(body).unwrap();
        self.http.send(&self.http.client, request).await
    }
}

fn bearer(token: &str) -> String {
    format!("Bearer {token}")
}

fn standing(reply: &TestReply) -> [&str; 3] {
    ["x-quota-limit", "x-quota-remaining", "x-quota-reset"].map(|name| reply.header(name))
}

#[tokio::test(start_paused = true)]
async fn a_client_over_its_limit_learns_when_to_come_back() {
    let client = LimitedClient::new(json!({"requests": 2})).await;
    assert_eq!(standing(&client.ask("/v1/query").await), ["2", "1", "1"]);
    assert_eq!(standing(&client.ask("/v1/query").await), ["2", "0", "1"]);
    let over = client.ask("/v1/query").await;
    assert_eq!(over.problem(), "429 quota_exceeded -");
    assert_eq!(over.header("retry-after"), "1");
    assert_eq!(standing(&over), ["2", "0", "1"]);
    for free in ["/v1/health", "/metrics"] {
        assert_eq!(client.ask(free).await.status, 200, "{free}");
    }
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_eq!(client.ask("/v1/query").await.status, 200);
    let totals = client.http.fake.meter.totals();
    assert_eq!((totals[0].used.requests, totals[0].refused), (3, 1));
}

#[tokio::test(start_paused = true)]
async fn short_lines_after_a_large_claim_count_with_its_size() {
    let cell = json!(["p", {"type": "Number", "value": 1}, "00".repeat(64)]);
    for (value_bytes, seconds) in [(10, 0.0..1.0), (30_000, 4.0..30.0)] {
        let client = LimitedClient::new(json!({"bytes": 65536})).await;
        let mut claim: Value = serde_json::from_str(&envelope_of("assertion")).unwrap();
        claim["object"] = json!({"type": "Text", "value": "x".repeat(value_bytes)});
        let lines = format!("{claim}\n{}", format!("{cell}\n").repeat(20));
        let begun = tokio::time::Instant::now();
        assert_eq!(client.upload(lines.into()).await.text.lines().count(), 21);
        let took = begun.elapsed().as_secs_f64();
        assert!(seconds.contains(&took), "{took} s");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_goes_on_more_slowly_and_breaks_never() {
    let client = LimitedClient::new(json!({"bytes": 65536})).await;
    let line = format!("{}\n", envelope_of("assertion"));
    let lines = 10 * 65536 / line.len();
    let pieces = futures_util::stream::iter(vec![line; lines]);
    let begun = tokio::time::Instant::now();
    let pieces = pieces.map(Ok::<_, std::io::Error>);
    let sent = client.upload(Body::from_stream(pieces)).await;
    assert_eq!(sent.text.lines().count(), lines);
    assert!(!sent.text.contains("\"code\""), "{}", sent.text);
    let took = begun.elapsed().as_secs_f64();
    assert!((8.0..30.0).contains(&took), "{took} s for the bytes of ten");
}

#[tokio::test]
async fn a_key_at_its_storage_limit_still_reads_and_gets_its_receipts() {
    let client = LimitedClient::new(json!({"storage_bytes": 1000})).await;
    let stored = async || {
        let request = Request::get("/v1/admin/keys").header("authorization", bearer(&client.token));
        let request = request.body(Body::empty()).unwrap();
        let keys = client.http.send(&client.http.admin, request).await.json();
        keys["keys"][0]["stored_bytes"].as_u64().unwrap()
    };
    let path = "/v1/records";
    let dry = "/v1/records?dry_run=true";
    assert_eq!(
        client.store(dry, &["assertion"].map(envelope_of)).await,
        "would_create"
    );
    assert_eq!(stored().await, 0);
    assert_eq!(
        client.store(path, &["assertion"].map(envelope_of)).await,
        "created"
    );
    let first = stored().await;
    assert!((200..1000).contains(&first), "{first}");
    assert_eq!(
        client.store(path, &["assertion"].map(envelope_of)).await,
        "exists"
    );
    assert_eq!(stored().await, first, "a stored record costs nothing");

    // A batch that starts below the storage limit may exceed it.
    assert_eq!(
        client
            .store(path, &["source", "epoch", "alias"].map(envelope_of))
            .await,
        "created created created"
    );
    assert!(stored().await > 1000);
    let over = ["vote", "assertion", "gold_standard"];
    let expected = "storage_exceeded exists storage_exceeded";
    assert_eq!(client.store(path, &over.map(envelope_of)).await, expected);
    assert_eq!(client.store(dry, &over.map(envelope_of)).await, expected);
    assert_eq!(client.ask("/v1/query").await.status, 200);
}

#[tokio::test]
async fn a_key_at_its_storage_limit_retracts_within_a_bound() {
    let client = LimitedClient::new(json!({"storage_bytes": 1})).await;
    let path = "/v1/records";
    let claim = [envelope_of("assertion")];
    assert_eq!(client.store(path, &claim).await, "created");
    let retraction = |timestamp: u64| {
        let mut envelope: Value = serde_json::from_str(&envelope_of("retraction")).unwrap();
        envelope["timestamp"] = timestamp.into();
        let agent = model::AgentId(signer().verifying_key().to_bytes()).to_string();
        envelope["authors"] = json!([agent]);
        envelope["signatures"] = json!([{"agent_id": agent, "signature": "0".repeat(128)}]);
        let unsigned =
            api_types::json::parse_envelope(envelope.to_string().as_bytes(), None).unwrap();
        let record = model::acceptance::sign(unsigned.into_parts().0, &[signer()]).unwrap();
        String::from_utf8(api_types::json::envelope_json(record.envelope())).unwrap()
    };
    let mixed = [retraction(1), envelope_of("vote")];
    assert_eq!(client.store(path, &mixed).await, "created storage_exceeded");
    let flood: Vec<_> = (2..60).map(retraction).collect();
    let outcomes = client.store(path, &flood).await;
    assert!(
        outcomes.starts_with("created") && outcomes.ends_with("exceeded"),
        "{outcomes}"
    );
    let last = [retraction(1), retraction(60)];
    assert_eq!(client.store(path, &last).await, "exists storage_exceeded");
}

fn signer() -> ed25519_dalek::SigningKey {
    ed25519_dalek::SigningKey::from_bytes(&[7; 32])
}

#[tokio::test(start_paused = true)]
async fn an_agent_that_sends_too_much_leaves_the_others_their_records() {
    let client = LimitedClient::new(json!({"agent_records": 2})).await;
    let path = "/v1/records";
    let claim = envelope_of("assertion");
    let runaway = [(); 4].map(|()| claim.clone());
    let expected = "created exists quota_exceeded quota_exceeded";
    assert_eq!(client.store(path, &runaway).await, expected);
    let of_other = |envelope: &String| envelope.contains("\"agent_id\":\"813977");
    let other = envelopes().into_iter().find(of_other).unwrap();
    let both = [claim.clone(), other, claim.clone()];
    let expected = "quota_exceeded created quota_exceeded";
    assert_eq!(client.store(path, &both).await, expected);
    let alone = Request::post("/v1/assert").header("authorization", bearer(&client.token));
    let alone = alone.body(claim.into()).unwrap();
    let alone = client.http.send(&client.http.client, alone).await;
    assert_eq!(alone.problem(), "429 quota_exceeded -");
    assert_eq!(standing(&alone), ["2", "0", "1"]);
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_eq!(client.store(path, &both).await, "exists exists exists");
}

#[tokio::test]
async fn a_client_that_sends_only_refused_requests_is_held_off() {
    let client = LimitedClient::new(json!({})).await;
    for _ in 0..100 {
        assert_eq!(client.ask("/v1/query?what=1").await.status, 400);
    }
    let held_off = client.ask("/v1/query").await;
    assert_eq!(held_off.problem(), "429 quota_exceeded -");
    assert_eq!(held_off.header("retry-after"), "10");
}

#[tokio::test]
async fn without_keys_addresses_are_counted_if_the_operator_wants_it() {
    let ask_twice = async |meter| {
        let http = TestHttp::with(ApiSettings {
            meter,
            ..ApiSettings::default()
        });
        *http.fake.page.lock().unwrap() = Some(Ok(page()));
        let ask = async |client: [u8; 4]| {
            let mut request = Request::get("/v1/query").body(Body::empty()).unwrap();
            let from = std::net::SocketAddr::from((client, 4_000));
            let from = axum::extract::ConnectInfo(from);
            request.extensions_mut().insert(from);
            http.send(&http.client, request).await.status
        };
        let one = [10, 0, 0, 1];
        let other = [10, 0, 0, 2];
        [ask(one).await, ask(one).await, ask(other).await]
    };
    assert_eq!(ask_twice(None).await, [200, 200, 200]);
    let one = KeyLimits {
        requests: Some(1),
        ..KeyLimits::default()
    };
    assert_eq!(ask_twice(Some(one)).await, [200, 429, 200]);
}

#[tokio::test(start_paused = true)]
async fn an_agent_has_bytes_of_its_own() {
    let client = LimitedClient::new(json!({"agent_bytes": 65_536})).await;
    let claim = envelope_of("assertion");
    let outcomes = client.store("/v1/records", &vec![claim.clone(); 400]).await;
    let body = api_types::json::parse_envelope(claim.as_bytes(), None).unwrap();
    let bytes = model::canonical::canonical_bytes(body.body()).len();
    let fit = 65_536_usize.div_ceil(bytes + size_of_val(body.signatures()));
    assert_eq!(outcomes.matches("quota_exceeded").count(), 400 - fit);
    let of_other = |envelope: &String| envelope.contains("\"agent_id\":\"813977");
    let both = [claim, envelopes().into_iter().find(of_other).unwrap()];
    let path = "/v1/records";
    assert_eq!(client.store(path, &both).await, "quota_exceeded created");
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_eq!(client.store(path, &both).await, "exists exists");
}
