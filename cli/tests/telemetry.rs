//! Traces, and the audit on standard output.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{NodeServer, claim, client, get, key, post, program};
use api_types::json::envelope_json;
use axum::body::Bytes;
use commands::demo::NodeProcess;
use prost::Message;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::net::TcpListener;
use std::process::Command;
use std::sync::{Arc, Mutex};
use tokio::runtime::Runtime;

/// The id of the client's span in every trace.
const CLIENT_SPAN: u64 = 0xabc;
const QUESTION: &str = "/v1/query?subject=test://private/1&predicate=is";

#[test]
fn a_trace_follows_writes_and_questions_to_other_nodes() {
    let collector = TestCollector::start();
    let settings = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", collector.url.as_str()),
        ("OTEL_BSP_SCHEDULE_DELAY", "50"),
        ("STEMEDB_TRACING_SAMPLE_PERCENT", "100"),
    ];
    let cluster = ProcessCluster::start_with(3, &[&settings[..], &LONG_DEADLINES[..]].concat());
    let urls = cluster.urls();
    let write = |path: &str, kind: &str, trace: u128| {
        let record = claim(&key(1), &format!("test://private/{trace}"), "is", "x", 1);
        let request = client().post(format!("{}{path}", urls[0]));
        let request =
            (request.header("content-type", kind)).header("traceparent", traceparent(trace, "01"));
        let answer = request
            .body(envelope_json(record.envelope()))
            .send()
            .unwrap();
        let status = answer.status();
        let text = answer.text().unwrap();
        assert!(status.is_success(), "{text}");
    };
    let ask = |node: usize, path: &str, parent: String| {
        let request = client().get(format!("{}{path}", urls[node]));
        let request = request.header("tracestate", "vendor=1");
        let answer = request.header("traceparent", parent).send().unwrap();
        assert_eq!(answer.status(), 200, "{path}");
    };

    // Writes that arrive together share batches.
    std::thread::scope(|threads| {
        for trace in 1..=8 {
            threads.spawn(move || write("/v1/assert", "application/json", trace));
        }
    });
    write("/v1/records", "application/x-ndjson", 9);
    for trace in 1..=9 {
        until("a write shows another node", || {
            collector.reaches(trace, "/Store", 1)
        });
    }

    // One of the three nodes does not own the subject.
    for node in 0..3 {
        ask(node, QUESTION, traceparent(10 + node as u128, "01"));
    }
    until("a relayed question shows an owner", || {
        let reaches = |trace| collector.reaches(trace, "", 1);
        reaches(10)
            .or_else(|_| reaches(11))
            .or_else(|_| reaches(12))
    });
    let to_all = format!("{QUESTION}&consistency=all");
    ask(0, &to_all, traceparent(13, "01"));
    until("a question to all shows both other nodes", || {
        collector.reaches(13, "/Scan", 2)
    });

    // A client can opt out of tracing. If the header is malformed, the node starts a new trace.
    ask(0, &to_all, traceparent(14, "00"));
    ask(0, &to_all, traceparent(15, "no"));
    cluster.stop();
    assert!(collector.trace(14).is_empty() && collector.trace(15).is_empty());
    let is_root = |span: &OtlpSpan| span.parent.is_empty() && span.name == "GET /v1/query";
    let spans = collector.spans();
    assert_eq!(spans.iter().filter(|(_, span)| is_root(span)).count(), 1);

    let spans = collector.trace(13);
    assert!(spans.iter().all(|(_, span)| span.state == "vendor=1"));
    let (process, request) = spans.iter().find(|(_, span)| span.is_request()).unwrap();
    assert_eq!(request.name, "GET /v1/query");
    assert_eq!(text(&request.attributes, "http.route"), "/v1/query");
    assert_eq!(text(&process.attributes, "service.name"), "stemedb");
    let version = text(&process.attributes, "service.version");
    assert_eq!(version, env!("CARGO_PKG_VERSION"));
    let exported = collector.exported.lock().unwrap();
    assert!(!String::from_utf8_lossy(&exported).contains("private"));
}

#[test]
fn a_node_follows_the_variables_that_a_platform_sets_for_all_programs() {
    let folder = tempfile::tempdir().unwrap();
    let collector = TestCollector::start();
    let endpoint = format!("{}/v1/traces\n", collector.url);
    let variables = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", "localhost:4317"),
        ("OTEL_EXPORTER_OTLP_COMPRESSION", "gzip"),
        ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", &endpoint),
        ("OTEL_TRACES_SAMPLER", "always_on"),
        ("OTEL_BSP_SCHEDULE_DELAY", "10"),
        ("STEMEDB_VERSION", "1"),
    ];
    let node = NodeServer::try_start_in(folder.path(), &[], &variables).unwrap();
    get(&client(), &format!("{}{QUESTION}", node.url));
    until("the query is traced", || {
        let spans = collector.spans();
        let is_traced = spans.iter().any(|(_, span)| span.name == "GET /v1/query");
        is_traced.then_some(()).ok_or(format!("{spans:?}"))
    });
}

#[test]
fn a_node_prints_its_audit_without_files_and_outlives_a_silent_collector() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", silent.local_addr().unwrap());
    let mut command = Command::new(program());
    command
        .args(["serve", "--bind-addr", "127.0.0.1:0"])
        .args(["--admin-addr", "127.0.0.1:0", "--data-dir"])
        .arg(path("data"))
        .env("STEMEDB_AUDIT_STDOUT", "true")
        .env("STEMEDB_AUDIT_BYTES_MAX", "0")
        .env("STEMEDB_TRACING_SAMPLE_PERCENT", "100")
        .env("OTEL_EXPORTER_OTLP_ENDPOINT", endpoint)
        .env("OTEL_BSP_SCHEDULE_DELAY", "10")
        .stdout(File::create(path("out")).unwrap())
        .stderr(File::create(path("log")).unwrap());
    let process = NodeProcess::spawn(command, 1).unwrap();
    let mut url = String::new();
    until("the node names its address", || {
        let log = fs::read_to_string(path("log")).unwrap();
        let (_, rest) = log.split_once("  clients  ").ok_or(log.clone())?;
        url = rest.split_once(' ').ok_or(log.clone())?.0.to_owned();
        Ok::<_, String>(())
    });
    let client = client();
    until("the node is ready", || {
        let (status, text) = get(&client, &format!("{url}/v1/ready"));
        (status == 200).then_some(()).ok_or(text)
    });
    let record = claim(&key(1), "test://private/1", "is", "x", 1);
    let body = envelope_json(record.envelope());
    let (status, _) = post(&client, &format!("{url}/v1/assert"), &body).unwrap();
    assert_eq!(status, 201);
    assert_eq!(get(&client, &format!("{url}{QUESTION}")).0, 200);
    process.stop().unwrap();

    let printed = fs::read_to_string(path("out")).unwrap();
    let entries = printed.lines().map(serde_json::from_str);
    let entries: Vec<Value> = entries.map(Result::unwrap).collect();
    assert_eq!(entries.len(), 2, "{printed}");
    let entry = |kind: &str| entries.iter().find(|entry| entry["kind"] == kind).unwrap();
    let ids = json!([record.id().to_string()]);
    assert_eq!(entry("question")["subject"], "test://private/1");
    assert_eq!(entry("question")["ids"], ids);
    assert_eq!(entry("request")["request"], "POST /v1/assert");
    assert_eq!(entry("request")["records"], ids);
    assert!(!path("data/audit").exists());
}

fn traceparent(trace: u128, flags: &str) -> String {
    format!("00-{trace:032x}-{CLIENT_SPAN:016x}-{flags}")
}

/// A trace collector that accepts OTLP over HTTP, on loopback.
struct TestCollector {
    url: String,
    /// All request bodies, concatenated. Protobuf decodes them as one message with all the spans.
    exported: Arc<Mutex<Vec<u8>>>,
    _runtime: Runtime,
}

impl TestCollector {
    fn start() -> Self {
        let runtime = Runtime::new().unwrap();
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0"));
        let listener = listener.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let exported = Arc::<Mutex<Vec<u8>>>::default();
        let kept = Arc::clone(&exported);
        let take = move |body: Bytes| async move { kept.lock().unwrap().extend_from_slice(&body) };
        let router = axum::Router::new().route("/v1/traces", axum::routing::post(take));
        runtime.spawn(async move { axum::serve(listener, router).await });
        Self {
            url,
            exported,
            _runtime: runtime,
        }
    }

    /// Returns all received spans, each with the process that exported it.
    fn spans(&self) -> Vec<(OtlpResource, OtlpSpan)> {
        let export = OtlpExport::decode(self.exported.lock().unwrap().as_slice()).unwrap();
        let mut found = Vec::new();
        for OtlpResourceSpans { resource, scopes } in export.resources {
            let spans = scopes.into_iter().flat_map(|scope| scope.spans);
            found.extend(spans.map(|span| (resource.clone().unwrap(), span)));
        }
        found
    }

    fn trace(&self, trace: u128) -> Vec<(OtlpResource, OtlpSpan)> {
        let mut spans = self.spans();
        spans.retain(|(_, span)| span.trace == trace.to_be_bytes());
        spans
    }

    /// Checks that the request's RPC calls have child spans on at least `nodes` other nodes, with
    /// names that end in `ending`.
    fn reaches(&self, trace: u128, ending: &str, nodes: usize) -> Result<(), String> {
        let spans = self.trace(trace);
        let instance = |process: &OtlpResource| text(&process.attributes, "service.instance.id");
        let below = |id: Vec<u8>| spans.iter().filter(move |(_, span)| span.parent == id);
        let mut reached = BTreeSet::new();
        for (coordinator, request) in spans.iter().filter(|(_, span)| span.is_request()) {
            let calls = below(request.id.clone());
            let served = calls.flat_map(|(_, call)| below(call.id.clone()));
            let served = served.filter(|(_, span)| span.name.ends_with(ending));
            reached.extend(served.map(|(process, _)| instance(process)));
            reached.remove(&instance(coordinator));
        }
        let missing = || format!("trace {trace} has {spans:?}");
        (reached.len() >= nodes).then_some(()).ok_or_else(missing)
    }
}

fn text(attributes: &[OtlpAttribute], key: &str) -> String {
    let attribute = attributes.iter().find(|it| it.key == key).unwrap();
    attribute.value.clone().unwrap().text
}

/// OTLP's `ExportTraceServiceRequest`, reduced to the fields that the tests check.
#[derive(Clone, Message)]
struct OtlpExport {
    #[prost(message, repeated, tag = "1")]
    resources: Vec<OtlpResourceSpans>,
}

#[derive(Clone, Message)]
struct OtlpResourceSpans {
    #[prost(message, optional, tag = "1")]
    resource: Option<OtlpResource>,
    #[prost(message, repeated, tag = "2")]
    scopes: Vec<OtlpScopeSpans>,
}

#[derive(Clone, Message)]
struct OtlpResource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<OtlpAttribute>,
}

#[derive(Clone, Message)]
struct OtlpScopeSpans {
    #[prost(message, repeated, tag = "2")]
    spans: Vec<OtlpSpan>,
}

#[derive(Clone, Message)]
struct OtlpSpan {
    #[prost(bytes = "vec", tag = "1")]
    trace: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    id: Vec<u8>,
    #[prost(string, tag = "3")]
    state: String,
    #[prost(bytes = "vec", tag = "4")]
    parent: Vec<u8>,
    #[prost(string, tag = "5")]
    name: String,
    #[prost(message, repeated, tag = "9")]
    attributes: Vec<OtlpAttribute>,
}

impl OtlpSpan {
    fn is_request(&self) -> bool {
        self.parent == CLIENT_SPAN.to_be_bytes()
    }
}

#[derive(Clone, Message)]
struct OtlpAttribute {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<OtlpValue>,
}

#[derive(Clone, Message)]
struct OtlpValue {
    #[prost(string, tag = "1")]
    text: String,
}
