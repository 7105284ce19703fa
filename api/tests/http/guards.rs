//! Tries every guard on every route of both OpenAPI documents.

use crate::{TestHttp, envelope_of, page};
use api::ApiSettings;
use api::database::{AskedQuestion, AuditPlan, FeedItem};
use api_types::access::{ClientKey, KeyId, KeyLimits, KeyScope, NewKey, SubjectScope};
use axum::body::{Body, Bytes, HttpBody as _, to_bytes};
use axum::http::Request;
use axum::response::Response;
use futures_util::{StreamExt as _, stream};
use model::SubjectPrefix;
use model::lens::LensVersion;
use serde_json::{Value, json};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use tower::ServiceExt as _;

/// The guards that routes lack; `routes/policy.rs` has the reasons. In addition, no route under
/// `/v1/admin` has a quota or a slot. A route that differs between the listeners has two lines.
/// This is not a snapshot, so that `UPDATE_EXPECT` cannot add an exemption.
const EXEMPTIONS: &str = "\
GET /metrics: quota slot audit
GET /v1/admin/authorities: audit
GET /v1/admin/cluster: audit
GET /v1/admin/keys: audit
GET /v1/admin/nodes: audit
GET /v1/admin/ok-to-stop: audit
GET /v1/admin/repair: audit
GET /v1/admin/status: audit
GET /v1/audit: team
GET /v1/feed: abort slot
GET /v1/health: key pages quota slot audit
GET /v1/health: key quota slot audit
GET /v1/login: key revocation quota
GET /v1/openapi.json: key quota slot audit
GET /v1/ready: key pages quota slot audit
GET /v1/ready: key quota slot audit
GET /v1/table/changes: abort slot
POST /v1/login: key revocation quota
POST /v1/logout: revocation
POST /v1/records: revocation abort";
/// The parameters whose schema allows any text, and whose values the audit log may keep.
const KEPT_TEXTS: &str = "agent as_of columns context group key model order predicate prefix \
                          similarity since subject tail to tolerance until valid_at";
/// The ways in which a key loses access: revocation, expiry, fewer rights and a lower limit.
const LOSSES: [fn(&mut ClientKey); 4] = [
    |key| key.revoked_at = Some(0),
    |key| key.expires_at = Some(0),
    |key| key.scopes = vec!["read team/".to_owned()],
    |key| key.limits.requests = Some(9),
];
const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn every_route_has_every_guard_unless_it_is_exempt() {
    let node = GuardedNode::new(1_024).await;
    let full = GuardedNode::new(0).await;
    let mut lacking = BTreeSet::new();
    for route in &node.routes().await {
        let is_operators = route.path.starts_with("/v1/admin");
        let guards = [
            ("key", node.needs_a_key(route).await),
            ("pages", node.refuses_foreign_pages(route).await),
            ("revocation", node.ends_with_its_key(route).await),
            ("abort", node.never_looks_complete_when_cut(route).await),
            ("quota", is_operators || node.has_a_quota(route).await),
            ("slot", is_operators || full.is_overloaded(route).await),
            ("audit", node.is_audited(route).await),
            ("team", node.is_shown_to_its_team(route).await),
            ("redaction", node.is_redacted(route).await),
        ];
        let names = Vec::from_iter(guards.iter().filter(|(_, has)| !has).map(|(name, _)| *name));
        if !names.is_empty() {
            lacking.insert(format!("{}: {}", route.name(), names.join(" ")));
        }
    }
    let lacking = Vec::from_iter(lacking).join("\n");
    assert!(
        lacking == EXEMPTIONS,
        "these guards are missing:\n{lacking}"
    );
}

#[tokio::test(start_paused = true)]
async fn an_upload_with_a_revoked_key_gets_its_receipts_and_then_ends() {
    let node = GuardedNode::new(1_024).await;
    let route = node.route("POST /v1/records").await;
    let line = format!("{}\n", envelope_of("assertion"));
    let lines = stream::repeat(line).take(60).then(|line| async {
        sleep(SECOND * 4 / 5).await;
        Ok::<_, Infallible>(line)
    });
    let request = route.request(&node.new_key(), "");
    let response = node
        .send(&route, request.map(|_| Body::from_stream(lines)))
        .await;
    node.change_key(LOSSES[0]);
    let revoked = Instant::now();
    let chunks: Vec<_> = response.into_body().into_data_stream().collect().await;
    let status = |at: usize| {
        serde_json::from_slice::<Value>(chunks[at].as_ref().unwrap()).unwrap()["status"].clone()
    };
    assert_eq!([status(0), status(1)], ["exists", "refused"]);
    assert!(chunks.last().unwrap().is_err());
    assert_eq!(revoked.elapsed().as_secs(), 5);
}

#[tokio::test(start_paused = true)]
async fn the_downloads_of_one_key_hold_their_slots_and_leave_some_to_other_keys() {
    let node = GuardedNode::new(8).await;
    let route = node.route("GET /v1/records").await;
    let greedy = node.new_key();
    let mut open = Vec::new();
    for _ in 0..4 {
        open.push(node.send(&route, route.request(&greedy, "")).await);
    }
    open.push(node.call(&route, "").await);
    let statuses = Vec::from_iter(open.iter().map(|it| it.status().as_u16()));
    assert_eq!(statuses, [200, 200, 200, 503, 200]);
    assert!(node.is_overloaded(&route).await);
    drop(open);
    assert!(!node.is_overloaded(&route).await);
}

#[tokio::test(start_paused = true)]
async fn a_download_is_charged_for_the_time_of_the_node_and_not_for_that_of_its_client() {
    let node = GuardedNode::new(8).await;
    for kind in ["vote", "source"] {
        node.http.post("/v1/records", envelope_of(kind)).await;
    }
    *node.http.fake.export_time.lock().unwrap() = SECOND;
    sleep(3_600 * SECOND).await; // the fake's clock may begin later than this test's
    let response = node.call(&node.route("GET /v1/records").await, "").await;
    let mut chunks = response.into_body().into_data_stream();
    while chunks.next().await.is_some() {
        sleep(10 * SECOND).await;
    }
    assert_eq!(node.http.fake.meter.totals()[0].used.time_us / 1_000_000, 3);
}

#[tokio::test]
async fn a_page_of_a_listed_origin_may_send_and_read_every_header() {
    let http = TestHttp::with(ApiSettings {
        cors_origins: vec!["*".to_owned()],
        ..ApiSettings::default()
    });
    let send = async |method: &str| {
        let request = Request::builder()
            .method(method)
            .uri("/v1/table.csv")
            .header("origin", "https://app.example")
            .header("access-control-request-method", "GET")
            .header("access-control-request-headers", "range,stemedb-read");
        http.send(&http.client, request.body(Body::empty()).unwrap())
            .await
    };
    let preflight = send("OPTIONS").await;
    assert_eq!(
        preflight.header("access-control-allow-headers"),
        "range,stemedb-read"
    );
    let file = send("GET").await;
    let exposed = file.header("access-control-expose-headers");
    for name in ["stemedb-as-of", "stemedb-gaps", "date"] {
        assert!(exposed.split(", ").any(|it| it == name), "{exposed}");
    }
}

/// An operation of an OpenAPI document.
struct ListedRoute {
    is_admin: bool,
    method: String,
    path: String,
    /// The path with the id of a stored record.
    target: String,
    operation: Value,
}

impl ListedRoute {
    fn name(&self) -> String {
        format!("{} {}", self.method, self.path)
    }

    fn is_read(&self) -> bool {
        self.operation["tags"][0] == "read"
    }

    /// Returns the names and schemas of the query parameters.
    fn parameters(&self) -> impl Iterator<Item = (&str, &Value)> {
        let all = self.operation["parameters"]
            .as_array()
            .into_iter()
            .flatten();
        all.filter(|it| it["in"] == "query")
            .map(|it| (it["name"].as_str().unwrap(), &it["schema"]))
    }

    fn takes(&self, name: &str) -> bool {
        self.parameters().any(|(other, _)| other == name)
    }

    /// Builds a request with one parameter of the caller's, and with those that a read needs to
    /// succeed.
    fn request(&self, token: &str, parameter: &str) -> Request<Body> {
        let needed: &[&str] = match self.path.as_str() {
            "/v1/changes" | "/v1/changes/count" => &["from=1.0"],
            "/v1/constraints" => &["context=team/a"],
            "/v1/history" => &["subject=team/a", "predicate=p"],
            "/v1/unembedded" => &["model=m"],
            "/v1/merges" => &["prefix=team/"],
            "/v1/rules" if self.is_read() => &["predicate=p"],
            _ if self.takes("q") => &["q=secret"],
            _ if self.takes("where") => &["where=p%3Dsecret"],
            _ => &[],
        };
        let mut pairs = needed.to_vec();
        pairs.retain(|pair| pair.split('=').next() != parameter.split('=').next());
        pairs.push(parameter);
        Request::builder()
            .method(self.method.as_str())
            .uri(format!("{}?{}", self.target, pairs.join("&")))
            .header("authorization", format!("Bearer {token}"))
            .body(self.body().into())
            .unwrap()
    }

    fn body(&self) -> String {
        match self.name().as_str() {
            "POST /v1/query" => "subject=team/a".to_owned(),
            "POST /v1/search" => "subject=team/a&q=secret".to_owned(),
            "POST /v1/records" => envelope_of("assertion"),
            "POST /v1/acts" => json!({
                "act": "forget", "agent": "ab".repeat(32), "now": 1_785_000_000_000_u64,
                "subject": "team/a", "reason": "secret",
            })
            .to_string(),
            _ => String::new(),
        }
    }
}

/// Both listeners of a node on which every read succeeds.
struct GuardedNode {
    http: TestHttp,
    keys_made: Cell<u64>,
}

impl GuardedNode {
    async fn new(inflight_requests_max: usize) -> Self {
        let http = TestHttp::with(ApiSettings {
            inflight_requests_max,
            ..ApiSettings::default()
        });
        let mut page = page();
        page.answers.clear();
        page.next = None;
        page.lenses.version = LensVersion::V6;
        *http.fake.page.lock().unwrap() = Some(Ok(page));
        http.post("/v1/assert", envelope_of("assertion")).await;
        let keys_made = Cell::new(0);
        Self { http, keys_made }
    }

    async fn routes(&self) -> Vec<ListedRoute> {
        let id = *self
            .http
            .fake
            .records
            .lock()
            .unwrap()
            .keys()
            .next()
            .unwrap();
        let mut routes = Vec::new();
        for (is_admin, router) in [(false, &self.http.client), (true, &self.http.admin)] {
            let request = Request::get("/v1/openapi.json").body(Body::empty());
            let document = self.http.send(router, request.unwrap()).await.json();
            for (path, methods) in document["paths"].as_object().unwrap() {
                for (method, operation) in methods.as_object().unwrap() {
                    routes.push(ListedRoute {
                        is_admin,
                        method: method.to_uppercase(),
                        path: path.clone(),
                        target: path.replace("{id}", &id.to_string()),
                        operation: operation.clone(),
                    });
                }
            }
        }
        routes
    }

    async fn route(&self, name: &str) -> ListedRoute {
        let mut routes = self.routes().await.into_iter();
        routes.find(|route| route.name() == name).unwrap()
    }

    /// Replaces all keys with a new root key, and returns its token.
    fn new_key(&self) -> String {
        let new = NewKey {
            name: "key".to_owned(),
            scopes: vec![KeyScope::Root],
            limits: KeyLimits::default(),
            family: None,
            person: None,
            expires_at: None,
        };
        let number = self.keys_made.replace(self.keys_made.get() + 1);
        let (key, issued) = ClientKey::issue(new, (KeyId(number.to_be_bytes()), [1; 32]), 0);
        *self.http.fake.keys.lock().unwrap() = vec![key];
        issued.token
    }

    fn change_key(&self, change: fn(&mut ClientKey)) {
        change(&mut self.http.fake.keys.lock().unwrap()[0]);
    }

    /// Empties the audit log and sends a request. Does not read the response's body.
    async fn send(&self, route: &ListedRoute, request: Request<Body>) -> Response {
        let TestHttp {
            fake,
            client,
            admin,
        } = &self.http;
        fake.asked.lock().unwrap().clear();
        fake.served.lock().unwrap().clear();
        *fake.feed.lock().unwrap() = Some([vec![FeedItem::Cursor("c".into())]].into());
        let router = if route.is_admin { admin } else { client };
        router.clone().oneshot(request).await.unwrap()
    }

    /// Sends a request with a new key.
    async fn call(&self, route: &ListedRoute, parameter: &str) -> Response {
        self.send(route, route.request(&self.new_key(), parameter))
            .await
    }

    /// Returns the audit entries of the last request.
    fn logged(&self) -> String {
        let asked = self.http.fake.asked.lock().unwrap();
        let served = self.http.fake.served.lock().unwrap();
        let queries = asked.iter().map(|it| it.question.clone());
        queries
            .chain(served.iter().map(|it| format!("{it:?}")))
            .collect()
    }

    async fn needs_a_key(&self, route: &ListedRoute) -> bool {
        let request = route.request(&self.new_key(), "");
        self.change_key(LOSSES[0]);
        self.send(route, request).await.status() == 401
    }

    async fn refuses_foreign_pages(&self, route: &ListedRoute) -> bool {
        self.http.fake.keys.lock().unwrap().clear();
        let mut request = route.request("", "");
        let origin = "https://foreign.example".parse().unwrap();
        request.headers_mut().insert("origin", origin);
        text(self.send(route, request).await)
            .await
            .contains("page_refused")
    }

    /// Whether the route stops serving a key that loses access while the request's body arrives,
    /// and also while the response is streamed.
    async fn ends_with_its_key(&self, route: &ListedRoute) -> bool {
        let mut ends = true;
        for loss in LOSSES {
            let body = route.body();
            let slow = Body::from_stream(stream::once(async move {
                sleep(2 * SECOND).await;
                Ok::<_, Infallible>(body)
            }));
            let request = route.request(&self.new_key(), "").map(|_| slow);
            let mut response = Box::pin(self.send(route, request));
            if tokio::time::timeout(SECOND / 10, &mut response)
                .await
                .is_err()
            {
                self.change_key(loss);
                let text = text(response.await).await;
                ends &= text.contains("unauthorized") || text.contains("were reduced");
            }
            ends &= !matches!(self.first_chunk_after(route, loss).await, Some(Some(Ok(_))));
        }
        ends
    }

    async fn never_looks_complete_when_cut(&self, route: &ListedRoute) -> bool {
        matches!(
            self.first_chunk_after(route, LOSSES[0]).await,
            None | Some(Some(Err(_)))
        )
    }

    /// Reads from a response after its key has lost access; `None` if the response is not streamed.
    async fn first_chunk_after(
        &self,
        route: &ListedRoute,
        loss: fn(&mut ClientKey),
    ) -> Option<Option<Result<Bytes, axum::Error>>> {
        let response = self.call(route, "").await;
        // A read that fails would not show whether it streams. The fake has no cluster to report.
        if route.is_read() && route.path != "/v1/cluster" && !response.status().is_success() {
            panic!("make {} succeed: {}", route.name(), text(response).await);
        }
        if response.body().size_hint().exact().is_some() {
            return None;
        }
        self.change_key(loss);
        sleep(SECOND).await;
        Some(response.into_body().into_data_stream().next().await)
    }

    async fn has_a_quota(&self, route: &ListedRoute) -> bool {
        let token = self.new_key();
        self.change_key(|key| key.limits.requests = Some(1));
        self.send(route, route.request(&token, "")).await;
        self.send(route, route.request(&token, "")).await.status() == 429
    }

    async fn is_overloaded(&self, route: &ListedRoute) -> bool {
        let response = self.call(route, "").await;
        response.status() == 503 && text(response).await.contains("overloaded")
    }

    async fn is_audited(&self, route: &ListedRoute) -> bool {
        self.call(route, "").await;
        !self.logged().is_empty()
    }

    /// Whether a read that names a subject leaves one entry for its team, and none for another.
    async fn is_shown_to_its_team(&self, route: &ListedRoute) -> bool {
        let names = ["subject", "prefix", "context"].into_iter();
        let names = names.filter(|name| route.takes(name));
        let mut parameters = Vec::from_iter(names.map(|name| format!("{name}=team%2Fa")));
        if parameters.is_empty() && route.is_read() && route.method == "POST" {
            parameters.push(String::new()); // the body names the subject
        }
        let mut is_shown = true;
        for parameter in parameters {
            self.call(route, &parameter).await;
            let asked = self.http.fake.asked.lock().unwrap();
            let seen_by = |team| asked.iter().filter(|it| is_seen(it, team)).count();
            is_shown &= ["team", "other"].map(seen_by) == [1, 0];
        }
        is_shown
    }

    /// Whether the audit log keeps no free text of the route, whether it is served or refused.
    async fn is_redacted(&self, route: &ListedRoute) -> bool {
        let texts = route.parameters().filter(|(name, schema)| {
            let schema = schema.to_string();
            schema.contains("\"string\"")
                && !schema.contains("\"pattern\"")
                && !schema.contains("\"enum\"")
                && !KEPT_TEXTS.split(' ').any(|kept| kept == *name)
        });
        let parameters = texts.map(|(name, _)| format!("{name}=secret"));
        let mut logged = String::new();
        for parameter in parameters.chain(["", "new=secret"].map(String::from)) {
            for token in [self.new_key(), "unknown".to_owned()] {
                self.send(route, route.request(&token, &parameter)).await;
                logged += &self.logged();
            }
        }
        !logged.contains("secret")
    }
}

fn is_seen(asked: &AskedQuestion, team: &str) -> bool {
    let entry = json!({
        "at": 1, "question": asked.question, "subject": asked.subject, "lens": "", "as_of": "",
        "claims": 0, "ids": [], "digest": "",
    });
    let plan = AuditPlan {
        within: SubjectScope::of([&SubjectPrefix::parse(team).unwrap()]),
        ..AuditPlan::default()
    };
    plan.shows(&serde_json::from_str(&entry.to_string()).unwrap())
}

async fn text(response: Response) -> String {
    let bytes = to_bytes(response.into_body(), usize::MAX).await;
    String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
}
