//! Failover between scripted nodes on loopback sockets.

use crate::feed_stream::{FeedEvent, FeedStream};
use crate::retry::{Attempt, RetryPolicy};
use crate::{AccessKey, AnswerMark, ClientError, NodeClient};
use serde_json::json;
use std::sync::mpsc::{Receiver, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::{Builder, Runtime};

const JSON: &str = "application/json";

/// A server that answers each request's head with the text that its script returns. It never
/// closes a connection, so an empty or partial text plays a paused node.
struct ScriptedNode {
    url: String,
    heads: Arc<Mutex<Vec<String>>>,
    _runtime: Runtime,
}

impl ScriptedNode {
    fn start(script: impl Fn(&str) -> String + Send + 'static) -> Self {
        let mut runtime = Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).enable_all().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let heads = Arc::<Mutex<Vec<String>>>::default();
        let seen = Arc::clone(&heads);
        runtime.spawn(async move {
            let mut open = Vec::new();
            while let Ok((socket, _)) = listener.accept().await {
                let mut socket = BufReader::new(socket);
                let mut head = String::new();
                while socket.read_line(&mut head).await.is_ok_and(|read| read > 2) {}
                let response = script(&head);
                seen.lock().unwrap().push(head);
                socket.write_all(response.as_bytes()).await.ok();
                open.push(socket);
            }
        });
        Self {
            url,
            heads,
            _runtime: runtime,
        }
    }

    fn healthy() -> Self {
        Self::start(|_| response("200 OK", r#"{"node_id":"healthy"}"#))
    }

    fn paused() -> Self {
        Self::start(|_| String::new())
    }

    fn refusing() -> Self {
        Self::start(|_| response("503 No", r#"{"code":"not_ready","detail":"disk"}"#))
    }

    /// An admin listener that lists members by their ids and URLs.
    fn listing(members: &[(&str, &str)]) -> Self {
        let members = members.iter().map(|(id, url)| {
            json!({"node_id": id, "addresses": {"client": url.strip_prefix("http://")}})
        });
        let cluster = json!({"members": Vec::from_iter(members)}).to_string();
        Self::start(move |_| response("200 OK", &cluster))
    }

    fn requests_with(&self, text: &str) -> usize {
        let heads = self.heads.lock().unwrap();
        heads.iter().filter(|head| head.contains(text)).count()
    }
}

fn response(status: &str, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}")
}

/// A URL that refuses connections for as long as the socket reserves its port.
fn dead() -> (String, TcpSocket) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    (format!("http://{}", socket.local_addr().unwrap()), socket)
}

/// A client of `urls` with an access key, and its notices.
fn client_of(urls: &[&str]) -> (NodeClient, Receiver<String>) {
    let (sender, notices) = sync_channel(100);
    let key = format!("sdb_3b6a27bcceb6a42d_{}", "0a".repeat(32));
    let mut client = NodeClient::new(&urls.join(",")).unwrap();
    client.probe_wait = Duration::from_secs(1);
    let client = client.on_notice(move |notice| drop(sender.try_send(notice.to_string())));
    (client.with_key(Some(key.parse().unwrap())), notices)
}

#[test]
fn a_client_leaves_a_failed_node_and_stays_with_the_next() {
    let (dead, _port) = dead();
    let cut_short = ScriptedNode::start(|head| match head.contains("/v1/ready") {
        true => String::new(),
        false => response("200 OK", "half of it").replace(" of it", ""),
    });
    let failed = [ScriptedNode::paused(), ScriptedNode::refusing(), cut_short];
    for url in failed.iter().map(|it| &it.url).chain([&dead]) {
        let healthy = ScriptedNode::healthy();
        let (client, notices) = client_of(&[url, &healthy.url]);
        assert_eq!(
            client.post("/v1/records", &[], JSON, b"").unwrap().status,
            200
        );
        assert_eq!(client.get("/v1/query", &[]).unwrap().status, 200);
        let moved = format!("Continuing at {}", healthy.url);
        assert!(
            notices
                .try_iter()
                .any(|it| it.starts_with(&moved) && it.contains(url))
        );
    }
    assert!(failed.iter().all(|it| it.requests_with("/v1/query") == 0));
}

#[test]
fn a_slow_request_is_reported_and_stays_with_its_ready_node() {
    let slow = ScriptedNode::start(|head| match head.contains("/v1/ready") {
        true => response("200 OK", "{}"),
        false => String::new(),
    });
    let healthy = ScriptedNode::healthy();
    let (client, notices) = client_of(&[&slow.url, &healthy.url]);
    std::thread::scope(|scope| {
        scope.spawn(|| client.get("/v1/table", &[]).unwrap());
        let expected = format!("Waiting for {} to answer GET /v1/table", slow.url);
        assert_eq!(notices.recv().unwrap(), expected);
        assert_eq!(healthy.requests_with("GET"), 0);
        drop(slow);
    });
}

#[test]
fn a_wait_without_a_timeout_ends_if_the_only_node_is_paused() {
    let paused = ScriptedNode::paused();
    let (mut client, notices) = client_of(&[&paused.url]);
    client.probe_wait = Duration::from_millis(5);
    let outcome = client.post_and_wait("/v1/admin/learn", b"");
    assert!(matches!(outcome, Err(ClientError::NoAnswer { .. })));
    let notice = notices.try_recv().unwrap();
    assert!(notice.ends_with("POST /v1/admin/learn: the node does not respond"));
}

#[test]
fn the_refusal_of_a_live_node_is_reported_rather_than_a_dead_node() {
    let (dead, _port) = dead();
    let refusing = ScriptedNode::refusing();
    for urls in [[dead.as_str(), &refusing.url], [&refusing.url, &dead]] {
        let error = client_of(&urls).0.stream("/v1/table/changes", &[]).err();
        assert_eq!(error.unwrap().to_string(), "disk (not_ready)");
    }
}

#[test]
fn an_operators_change_goes_to_one_ready_node_only() {
    let late = ScriptedNode::start(|head| match head.contains("/v1/ready") {
        true => response("200 OK", "{}"),
        false => response("503 Late", "{}"),
    });
    for (first, status) in [(ScriptedNode::paused(), 200), (late, 503)] {
        let healthy = ScriptedNode::healthy();
        let (client, _) = client_of(&[&first.url, &healthy.url]);
        assert_eq!(
            client
                .post("/v1/admin/keys", &[], JSON, b"")
                .unwrap()
                .status,
            status
        );
        assert_eq!(
            first.requests_with("POST") + healthy.requests_with("POST"),
            1
        );
    }
}

#[test]
fn no_other_node_answers_a_question_about_the_first() {
    let [refusing, healthy] = [ScriptedNode::refusing(), ScriptedNode::healthy()];
    let (client, _) = client_of(&[&refusing.url, &healthy.url]);
    assert_eq!(client.get("/v1/query", &[]).unwrap().status, 200);
    for path in ["/v1/ready", "/v1/admin/ok-to-stop", "/v1/records"] {
        assert_eq!(client.get(path, &[]).unwrap().status, 503, "{path}");
    }
}

#[test]
fn a_key_goes_only_to_a_verified_member_of_the_same_cluster() {
    let keys_sent = |is_listed: bool, id: &str, machine_key: Option<AccessKey>| {
        let [own, other] = [ScriptedNode::refusing(), ScriptedNode::healthy()];
        let mut members = vec![(id, other.url.as_str())];
        members.extend(is_listed.then_some(("own", own.url.as_str())));
        let admin = ScriptedNode::listing(&members);
        let (mut client, _) = client_of(&[&own.url]);
        client.key = machine_key.or(client.key);
        let client = client.learning_from(NodeClient::new(&admin.url).unwrap());
        client.get("/v1/query", &[]).unwrap();
        other.requests_with("authorization")
    };
    assert_eq!(keys_sent(true, "healthy", None), 1);
    assert_eq!(keys_sent(false, "healthy", None), 0);
    assert_eq!(keys_sent(true, "another id", None), 0);
    assert_eq!(
        keys_sent(true, "healthy", Some(AccessKey::of_machine([1; 32]))),
        0
    );
}

#[test]
fn a_feed_resumes_at_a_member_that_it_learned_before_its_node_paused() {
    let pausing = ScriptedNode::start(|head| match head.contains("from=start") {
        true => "HTTP/1.1 200 OK\r\n\r\n{\"cursor\":\"7\"}\n{\"half".to_owned(),
        false => String::new(),
    });
    let healthy = ScriptedNode::healthy();
    let listing = ScriptedNode::listing(&[("own", &pausing.url), ("healthy", &healthy.url)]);
    let admin = NodeClient::new(&listing.url).unwrap();
    let mut listing = Some(listing);
    let (client, _) = client_of(&[&pausing.url]);
    let mut lines = Vec::new();
    let mut feed = FeedStream::new(&client, &admin, Vec::new(), "start".to_owned(), false);
    let read = feed.read::<ClientError>(|event| {
        drop(listing.take());
        if let FeedEvent::Line(line, _) = event {
            lines.push(line.to_owned());
        }
        Ok(())
    });
    read.unwrap();
    assert_eq!(lines, [r#"{"cursor":"7"}"#, r#"{"node_id":"healthy"}"#]);
    assert_eq!(healthy.requests_with("from=7"), 1);
}

#[test]
fn a_long_pause_between_retries_is_reported_before_it_begins() {
    let (dead, _port) = dead();
    let (client, notices) = client_of(&[&dead]);
    let policy = RetryPolicy {
        attempts_max: 2,
        wait_min: Duration::from_secs(9),
        wait_max: Duration::from_secs(9),
    };
    client.retrying(
        policy,
        |_| false,
        || Attempt::failed("busy", None),
        ToString::to_string,
    );
    let expected = format!("Waiting for {dead} to accept a request: busy");
    assert_eq!(notices.try_recv().unwrap(), expected);
}

#[test]
fn only_reads_ask_for_current_data() {
    let node = ScriptedNode::healthy();
    let (client, _) = client_of(&[&node.url]);
    client.get("/v1/query", &[]).unwrap();
    let client = client.reading_current();
    client.post("/v1/records", &[], JSON, b"").unwrap();
    assert_eq!(node.requests_with("stemedb-read"), 0);
    client.get("/v1/statements", &[]).unwrap();
    client.post("/v1/acts", &[], JSON, b"").unwrap();
    client.get("/v1/admin/keys", &[]).unwrap();
    client.get("/v1/admin/nodes", &[]).unwrap();
    assert_eq!(node.requests_with("stemedb-read: current"), 3);
}

#[test]
fn marks_come_from_headers_and_from_meta() {
    use AnswerMark::{MayBeIncomplete, Stale};
    for (is_current, status, body, expected) in [
        (false, "404 No\r\nstemedb-stale: true", "{}", Some(Stale)),
        (
            false,
            "200 OK",
            r#"{"meta":{"freshness_ms":null}}"#,
            Some(Stale),
        ),
        (
            false,
            "200 OK",
            r#"{"result":{"freshness_ms":null},"meta":{}}"#,
            None,
        ),
        (
            true,
            "200 OK",
            r#"{"meta":{"may_be_incomplete":true}}"#,
            Some(MayBeIncomplete),
        ),
    ] {
        let node = ScriptedNode::start(move |_| response(status, body));
        let (sender, marks) = sync_channel(2);
        let (mut client, _) = client_of(&[&node.url]);
        if is_current {
            client = client.reading_current();
        }
        let client = client.on_mark(move |mark| sender.send(mark).unwrap());
        client.get("/v1/query", &[]).unwrap();
        assert_eq!(marks.try_recv().ok(), expected, "{body}");
    }
}
