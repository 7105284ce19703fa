//! Tests of keys: which requests need one, each key's rights, and the records hidden from other
//! keys.

use crate::fake::MACHINE;
use crate::{TestHttp, TestReply, envelope_of, page};
use api::database::FeedItem;
use api_types::access::{AccessToken, KeyId};
use axum::Router;
use axum::body::Body;
use axum::http::Request;
use serde_json::{Value, json};
use std::collections::VecDeque;

impl TestHttp {
    /// Sends a request with a token; a POST if there is a body.
    async fn with_token(&self, router: &Router, path: &str, token: &str, body: &str) -> TestReply {
        let request = Request::builder()
            .uri(path)
            .method(if body.is_empty() { "GET" } else { "POST" })
            .header("authorization", format!("Bearer {token}"));
        self.send(router, request.body(Body::from(body.to_owned())).unwrap())
            .await
    }

    /// Creates a key with these scopes, and returns its token.
    async fn key(&self, scopes: &[&str]) -> String {
        let name = format!("key {}", self.fake.keys.lock().unwrap().len());
        let body = json!({"name": name, "scopes": scopes}).to_string();
        let made = self.with_token(&self.admin, KEYS, &machine(), &body).await;
        made.json()["token"].as_str().unwrap().to_owned()
    }
}

const KEYS: &str = "/v1/admin/keys";

fn machine() -> String {
    AccessToken::Machine(MACHINE).print()
}

#[tokio::test]
async fn a_cluster_is_open_until_a_root_key_is_made_on_the_machine_itself() {
    let http = TestHttp::new();
    *http.fake.page.lock().unwrap() = Some(Ok(page()));
    assert_eq!(http.get("/v1/query").await.status, 200);
    let root = r#"{"name":"ops","scopes":["root"]}"#;
    let from_afar = http.with_token(&http.admin, KEYS, "x", root).await;
    assert_eq!(from_afar.problem(), "403 forbidden -");
    let other = r#"{"name":"ops","scopes":["feed"]}"#;
    let too_little = http.with_token(&http.admin, KEYS, &machine(), other).await;
    assert_eq!(too_little.problem(), "409 conflict -");
    let made = http.with_token(&http.admin, KEYS, &machine(), root).await;
    let token = made.json()["token"].as_str().unwrap().to_owned();

    let without = http.get("/v1/query").await;
    assert_eq!(without.problem(), "401 unauthorized -");
    assert_eq!(
        without.header("www-authenticate"),
        "Bearer realm=\"stemedb\""
    );
    for path in ["/v1/health", "/v1/ready", "/v1/openapi.json", "/docs/"] {
        assert_eq!(http.get(path).await.status, 200, "{path}");
    }
    let with = http.with_token(&http.client, "/v1/query", &token, "").await;
    assert_eq!(with.status, 200);
    assert_eq!(
        http.fake.asked.lock().unwrap()[1].key.as_deref(),
        Some("ops")
    );
}

#[tokio::test]
async fn a_login_needs_no_key_once_there_are_keys_and_an_issuer() {
    let http = TestHttp::new();
    let ask = async |token: &str| {
        let body = json!({"id_token": token}).to_string();
        http.post("/v1/login", body).await
    };
    assert_eq!(ask("a.b.c").await.problem(), "404 not_found -");
    assert_eq!(http.get("/v1/login").await.problem(), "404 not_found -");
    *http.fake.has_issuer.lock().unwrap() = true;
    assert_eq!(ask("a.b.c").await.problem(), "409 conflict -");
    http.key(&["root"]).await;
    let issuer = http.get("/v1/login").await.json();
    let expected = json!({"issuer": "https://login.example.com", "client_id": "db"});
    assert_eq!(issuer, expected);
    assert_eq!(ask("too.old.now").await.problem(), "401 unauthorized -");
    assert_eq!(ask("of.a.stranger").await.problem(), "403 forbidden -");
    assert_eq!(ask("a").await.problem(), "422 unknown_value id_token");

    let key = ask("a.b.c").await.json()["token"]
        .as_str()
        .unwrap()
        .to_owned();
    let logout = async |key: &str| http.with_token(&http.client, "/v1/logout", key, "{}").await;
    assert_eq!(logout(&key).await.status, 204);
    assert_eq!(logout(&key).await.problem(), "401 unauthorized -");
    let program = http.key(&["read *"]).await;
    assert_eq!(logout(&program).await.problem(), "403 forbidden -");
}

#[tokio::test]
async fn a_key_is_listed_without_its_secret_rotated_and_revoked() {
    let http = TestHttp::new();
    let root = http.key(&["root"]).await;
    let id = KeyId([0; 8]).to_string();
    let list = http.with_token(&http.admin, KEYS, &root, "").await;
    assert!(!list.text.contains(&root[21..]), "{}", list.text);
    assert_eq!(list.json()["keys"][0]["state"], "active");
    let ask = async |path: &str, token: &str, body: Value| {
        http.with_token(&http.admin, path, token, &body.to_string())
            .await
    };
    let rotate = ask("/v1/admin/keys/rotate", &root, json!({"id": id})).await;
    let next = rotate.json()["token"].as_str().unwrap().to_owned();
    let old = http.with_token(&http.admin, KEYS, &root, "").await;
    assert_eq!(old.problem(), "401 unauthorized -");
    let nobody = json!({"id": "ab".repeat(8)});
    let unknown = ask("/v1/admin/keys/revoke", &next, nobody).await;
    assert_eq!(unknown.problem(), "404 not_found -");
    let own = json!({"id": KeyId([1; 8]).to_string()});
    let revoked = ask("/v1/admin/keys/revoke", &next, own.clone()).await;
    assert_eq!(revoked.json()["state"], "revoked");
    let gone = ask("/v1/admin/keys/revoke", &next, own).await;
    assert_eq!(gone.problem(), "401 unauthorized -");
}

#[tokio::test]
async fn an_update_holds_for_all_secrets_of_a_key_and_a_rotation_may_set_a_new_end() {
    let http = TestHttp::new();
    let root = http.key(&["root"]).await;
    let change = async |what: &str, body: Value| {
        let path = format!("{KEYS}{what}");
        let body = body.to_string();
        http.with_token(&http.admin, &path, &root, &body).await
    };
    let end = 4_000_000_000_000_u64;
    let made = json!({"name": "app", "scopes": ["write *"], "expires_at": end});
    let old = change("", made).await.json();
    let new = change("/rotate", json!({"id": old["id"], "grace_ms": 60_000})).await;
    let new = new.json();
    assert_eq!(new["expires_at"], end);
    let claim = envelope_of("assertion");
    let write = async |key: &Value| {
        let token = key["token"].as_str().unwrap();
        let sent = http.with_token(&http.client, "/v1/assert", token, &claim);
        sent.await.status
    };
    assert_eq!((write(&old).await, write(&new).await), (201, 200));

    let limited = json!({"id": new["id"], "limits": {"storage_bytes": 9}});
    assert_eq!(
        change("/update", limited).await.json()["scopes"],
        json!(["write *"])
    );
    let narrow = json!({"id": new["id"], "scopes": ["write elsewhere://"]});
    assert_eq!(
        change("/update", narrow).await.json()["limits"]["storage_bytes"],
        9
    );
    assert_eq!((write(&old).await, write(&new).await), (403, 403));

    let past = change("/rotate", json!({"id": new["id"], "expires_at": 0})).await;
    assert_eq!(past.problem(), "409 conflict -");
    let later = change("/rotate", json!({"id": new["id"], "expires_at": end + 1})).await;
    assert_eq!(later.json()["expires_at"], end + 1);
    let never = change(
        "/rotate",
        json!({"id": later.json()["id"], "expires_at": null}),
    )
    .await;
    assert_eq!((never.status, never.json().get("expires_at")), (200, None));
    let ended = change("/update", json!({"id": old["id"], "scopes": ["root"]})).await;
    assert_eq!(ended.problem(), "409 conflict -");
}

#[tokio::test]
async fn each_route_asks_for_the_scope_that_it_needs() {
    let http = TestHttp::new();
    *http.fake.page.lock().unwrap() = Some(Ok(page()));
    http.key(&["root"]).await;
    let claim = envelope_of("assertion");
    let routes = [
        ("read *", false, "/v1/query", ""),
        ("read *", false, "/v1/predicates", ""),
        ("read *", false, "/v1/aliases", ""),
        ("write *", false, "/v1/assert", claim.as_str()),
        ("export", false, "/v1/records", ""),
        ("audit", false, "/v1/audit", ""),
        ("metrics", false, "/metrics", ""),
        ("operate", true, "/v1/admin/status", ""),
        ("operate", true, "/v1/admin/compact", "{}"),
        ("operate", true, "/v1/admin/repair/accept-loss", "{}"),
        ("root", true, KEYS, ""),
    ];
    let every = ["read *", "write *", "export", "audit", "metrics", "operate"];
    let tokens = [
        http.key(&every).await,
        http.key(&every[..1]).await,
        http.key(&["write *"]).await,
    ];
    for (scope, is_admin, path, body) in routes {
        let router = if is_admin { &http.admin } else { &http.client };
        let mut forbidden = Vec::new();
        for token in &tokens {
            let reply = http.with_token(router, path, token, body).await;
            forbidden.push(reply.status == 403);
        }
        let expected = match scope {
            "read *" => [false, false, true],
            "write *" => [false, true, false],
            "root" => [true; 3],
            _ => [false, true, true],
        };
        assert_eq!(forbidden, expected, "{scope} {path}");
    }
}

#[tokio::test]
async fn a_node_that_is_cut_off_shows_its_state_and_changes_nothing_by_key() {
    let http = TestHttp::new();
    let token = http.key(&["root"]).await;
    *http.fake.cut_off.lock().unwrap() = true;
    let ask = async |path, token: &str, body| {
        http.with_token(&http.admin, path, token, body).await.status
    };
    assert_eq!(ask("/v1/admin/cluster", &token, "").await, 200);
    assert_eq!(ask("/v1/admin/compact", &token, "{}").await, 503);
    assert_eq!(ask("/v1/admin/compact", &machine(), "{}").await, 200);
    let export = http
        .with_token(&http.client, "/v1/records", &token, "")
        .await;
    assert_eq!(export.problem(), "503 not_ready -");
}

#[tokio::test]
async fn a_lagging_node_refuses_only_current_reads_of_keys_and_rulings() {
    let http = TestHttp::new();
    for (lags, expected) in [(false, 200), (true, 503)] {
        *http.fake.cut_off.lock().unwrap() = lags;
        for path in [KEYS, "/v1/admin/authorities"] {
            let ordinary = http.with_token(&http.admin, path, &machine(), "").await;
            assert_eq!(ordinary.status, 200, "{path}");
            let request = Request::get(path)
                .header("authorization", format!("Bearer {}", machine()))
                .header(api_types::READ_HEADER, api_types::READ_CURRENT);
            let current = http.send(&http.admin, request.body(Body::empty()).unwrap());
            assert_eq!(current.await.status, expected, "{path}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn how_long_a_404_takes_does_not_tell_whether_there_is_a_hidden_record() {
    let http = TestHttp::new();
    http.key(&["root"]).await;
    let own = http.key(&["read *", "write *"]).await;
    let other = http.key(&["read elsewhere://"]).await;
    let claim = envelope_of("assertion");
    let stored = http.with_token(&http.client, "/v1/assert", &own, &claim);
    let hidden = stored.await.json()["id"].as_str().unwrap().to_owned();
    let mut took = Vec::new();
    for id in [hidden, "0".repeat(64)] {
        let begun = tokio::time::Instant::now();
        let path = format!("/v1/records/{id}");
        let answer = http.with_token(&http.client, &path, &other, "").await;
        assert_eq!(answer.problem(), "404 not_found -");
        took.push(begun.elapsed());
    }
    assert!(took[0] == took[1] && took[0].as_millis() >= 50, "{took:?}");
}

#[tokio::test]
async fn records_outside_a_prefix_appear_not_to_exist() {
    let http = TestHttp::new();
    *http.fake.page.lock().unwrap() = Some(Ok(page()));
    http.key(&["root"]).await;
    let claim = envelope_of("assertion");
    let subject = serde_json::from_str::<Value>(&claim).unwrap()["subject"]
        .as_str()
        .unwrap()
        .to_owned();
    let own = [format!("read {subject}"), format!("write {subject}")];
    let own = http.key(&own.each_ref().map(String::as_str)).await;
    let other = http
        .key(&["read elsewhere://", "write elsewhere://", "feed"])
        .await;
    let send = async |path: &str, token: &str, body: &str| {
        http.with_token(&http.client, path, token, body).await
    };
    assert_eq!(
        send("/v1/assert", &other, &claim).await.problem(),
        "403 forbidden -"
    );
    let line = send("/v1/records", &other, &claim).await.json();
    assert_eq!(
        (&line["status"], &line["code"]),
        (&json!("refused"), &json!("forbidden"))
    );
    let id = send("/v1/assert", &own, &claim).await.json()["id"].clone();
    for route in ["records", "trace"] {
        let path = format!("/v1/{route}/{}", id.as_str().unwrap());
        assert_eq!(send(&path, &own, "").await.status, 200);
        assert_eq!(send(&path, &other, "").await.problem(), "404 not_found -");
    }
    *http.fake.feed.lock().unwrap() = Some(VecDeque::from([vec![FeedItem::Cursor("c".into())]]));
    send("/v1/feed", &other, "").await;
    let feed = http.fake.feeds.lock().unwrap().remove(0);
    let envelope = api_types::json::parse_envelope(claim.as_bytes(), None).unwrap();
    assert!(!feed.takes(envelope.body()));

    http.fake.plans.lock().unwrap().clear();
    send("/v1/query?prefix=else", &other, "").await;
    let plans = http.fake.plans.lock().unwrap();
    let selected = &plans[0].selection.within.prefixes().unwrap()[0];
    assert_eq!(selected.as_str(), "elsewhere://");
}

#[tokio::test]
async fn a_key_sends_records_signed_by_its_own_agents() {
    let http = TestHttp::new();
    http.key(&["root"]).await;
    let claim = envelope_of("assertion");
    let signed = serde_json::from_str::<Value>(&claim).unwrap();
    let author = signed["signatures"][0]["agent_id"].as_str().unwrap();
    let status = async |scopes: &[&str]| {
        let key = http.key(scopes).await;
        http.with_token(&http.client, "/v1/assert", &key, &claim)
            .await
            .status
    };
    let own = format!("sign {author}");
    let other = format!("sign {}", "ab".repeat(32));
    assert_eq!(status(&["write *", &other]).await, 403);
    assert_eq!(status(&["write *", "enrol 0"]).await, 403);
    assert_eq!(status(&["write *", "enrol 1"]).await, 201);
    assert_eq!(
        status(&["write *", "enrol 1"]).await,
        403,
        "it belongs to another key"
    );
    assert_eq!(status(&["write *", &other, &own]).await, 200);
}

#[tokio::test]
async fn agents_stay_with_a_key_that_is_made_anew_until_it_ends() {
    let http = TestHttp::new();
    let root = http.key(&["root"]).await;
    let claim = envelope_of("assertion");
    let send = async |token: &str, path: &str| {
        let sent = http.with_token(&http.client, path, token, &claim).await;
        sent.status
    };
    let change = async |what: &str, body: Value| {
        let path = format!("{KEYS}/{what}");
        let body = body.to_string();
        http.with_token(&http.admin, &path, &root, &body).await
    };
    let first = KeyId([1; 8]).to_string();
    let old = http.key(&["write *", "enrol 1"]).await;
    let stranger = http.key(&["write *", "enrol 1"]).await;
    assert_eq!(send(&stranger, "/v1/records?dry_run=true").await, 200);
    assert_eq!(
        send(&old, "/v1/assert").await,
        201,
        "a dry run enrols no agent"
    );
    let between = change("rotate", json!({"id": first, "grace_ms": 60_000})).await;
    assert_eq!(send(&old, "/v1/assert").await, 200, "for a minute yet");
    let anew = change("rotate", json!({"id": between.json()["id"]})).await;
    assert_eq!(send(&old, "/v1/assert").await, 401, "all earlier ones end");
    let new = anew.json()["token"].as_str().unwrap().to_owned();
    assert_eq!(send(&new, "/v1/assert").await, 200);
    assert_eq!(send(&stranger, "/v1/assert").await, 403);
    let successor = anew.json()["id"].clone();
    assert_eq!(change("revoke", json!({"id": successor})).await.status, 200);
    assert_eq!(send(&stranger, "/v1/assert").await, 200, "it is free again");
}

#[tokio::test]
async fn a_node_that_does_not_know_yet_whether_there_are_keys_gives_little_away() {
    let http = TestHttp::new();
    *http.fake.cut_off.lock().unwrap() = true;
    for path in ["/v1/records", "/v1/audit", "/v1/audit/requests"] {
        let answer = http.get(path).await;
        assert_eq!(answer.problem(), "503 not_ready -", "{path}");
    }
}
