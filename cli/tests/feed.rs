//! The feed of real nodes delivers every matching record, at every node and in every format.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, alias, claim, key, program, vote};
use api_types::json::envelope_json;
use model::{Record, Stamp};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Read};
use std::process::{Command, Stdio};
use std::time::Duration;
use stemedb_client::NodeClient;

/// Read timeout of the feed, longer than any pause of a live node.
const SILENCE: Duration = Duration::from_secs(20);

type Parameters<'a> = &'a [(&'a str, &'a str)];

/// A feed subscriber that tracks its cursor and the notices it receives.
struct FeedFollower {
    lines: std::io::Lines<BufReader<Box<dyn Read>>>,
    cursor: String,
    /// The latest stamp among the records received.
    latest: Stamp,
    notices: Vec<String>,
}

impl FeedFollower {
    fn at(node: &NodeClient, parameters: Parameters<'_>) -> Self {
        let mut parameters: Vec<_> = parameters
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned()))
            .collect();
        parameters.push(("format", "ndjson".to_owned()));
        let lines: Box<dyn Read> = Box::new(node.listen("/v1/feed", &parameters, SILENCE).unwrap());
        let mut follower = Self {
            lines: BufReader::new(lines).lines(),
            cursor: String::new(),
            latest: Stamp::ZERO,
            notices: Vec::new(),
        };
        follower.until(|follower| !follower.cursor.is_empty());
        follower
    }

    /// Reads until `holds` returns true, and returns the ids of the records received.
    fn until(&mut self, mut holds: impl FnMut(&Self) -> bool) -> Vec<String> {
        let mut ids = Vec::new();
        while !holds(self) {
            ids.extend(self.next().unwrap());
        }
        ids
    }

    /// Reads until all `wanted` records have arrived, and returns every id received.
    fn receive(&mut self, wanted: &[Record]) -> Vec<String> {
        let mut missing: BTreeSet<_> = wanted
            .iter()
            .map(|record| record.id().to_string())
            .collect();
        let mut ids = Vec::new();
        while !missing.is_empty() {
            let id = self.next().unwrap();
            if let Some(id) = id {
                missing.remove(&id);
                ids.push(id);
            }
        }
        ids
    }

    /// Reads a line and returns its record id: `Some(None)` if it is not a record, and `None` at
    /// the end of the feed.
    fn next(&mut self) -> Option<Option<String>> {
        let line = self.lines.next()?.unwrap();
        let value: Value = serde_json::from_str(&line).unwrap_or_default();
        let text = |name: &str| value[name].as_str().map(str::to_owned);
        self.cursor = text("cursor").unwrap_or_else(|| std::mem::take(&mut self.cursor));
        self.notices.extend(text("notice"));
        if let Some(stamp) = text("received_at") {
            self.latest = self.latest.max(stamp.parse().unwrap());
        }
        Some(text("id"))
    }

    /// Whether the cursor has passed every record received. A cursor that has merely changed may
    /// still lie before them.
    fn has_passed_its_records(&self) -> bool {
        let marks = ::cluster::feed::cursor::parse(&self.cursor).unwrap().marks;
        marks.groups().keys().all(|mark| *mark >= self.latest)
    }
}

fn store(node: &NodeClient, records: &[Record]) {
    let mut body = Vec::new();
    for record in records {
        body.extend(envelope_json(record.envelope()));
        body.push(b'\n');
    }
    let reply = node
        .post("/v1/records", &[], "application/x-ndjson", &body)
        .unwrap();
    let text = String::from_utf8(reply.body).unwrap();
    assert_eq!(text.matches("\"created\"").count(), records.len(), "{text}");
}

fn ids<'a>(records: impl IntoIterator<Item = &'a Record>) -> Vec<String> {
    records
        .into_iter()
        .map(|record| record.id().to_string())
        .collect()
}

#[test]
fn each_subscriber_gets_exactly_the_records_that_match_its_filter() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let node = NodeClient::new(&server.url).unwrap();
    let before = claim(&key(1), "test://a/1", "is", "old", 1);
    store(&node, std::slice::from_ref(&before));
    let first = claim(&key(1), "test://a/1", "is", "new", 2);
    let records = [
        first.clone(),
        claim(&key(2), "test://a/2", "has", "something", 3),
        vote(&key(2), "test://a/1", first.id()),
        alias(&key(1), "test://b", "test://a/1"),
    ];
    let agent = model::AgentId(key(2).verifying_key().to_bytes()).to_string();
    let wanted: [(Parameters<'_>, &[usize]); 7] = [
        (&[], &[0, 1, 2, 3]),
        (&[("subject", "test://a/1")], &[0, 2, 3]),
        (&[("prefix", "test://a/")], &[0, 1, 2, 3]),
        (&[("predicate", "has")], &[1]),
        (&[("agent", &agent)], &[1, 2]),
        (&[("kind", "vote")], &[2]),
        (
            &[("lifecycle", "approved"), ("source_class", "expert")],
            &[0, 1],
        ),
    ];
    let mut followers: Vec<_> = wanted
        .iter()
        .map(|(parameters, _)| FeedFollower::at(&node, parameters))
        .collect();
    store(&node, &records);
    for (follower, (parameters, places)) in followers.iter_mut().zip(wanted) {
        let wanted: Vec<_> = places.iter().map(|place| records[*place].clone()).collect();
        let received: BTreeSet<_> = follower.receive(&wanted).into_iter().collect();
        assert_eq!(
            received,
            ids(&wanted).into_iter().collect(),
            "{parameters:?}"
        );
    }
    // The cursor passes a delivered record once it is stable, so a subscriber that resumes there
    // gets no repeats.
    let follower = &mut followers[0];
    follower.until(FeedFollower::has_passed_its_records);
    let mut again = FeedFollower::at(&node, &[("from", &follower.cursor), ("follow", "false")]);
    assert_eq!(
        std::iter::from_fn(|| again.next())
            .flatten()
            .collect::<Vec<_>>(),
        [""; 0]
    );
    let mut all = FeedFollower::at(
        &node,
        &[
            ("from", "start"),
            ("follow", "false"),
            ("kind", "assertion"),
        ],
    );
    let all: Vec<_> = std::iter::from_fn(|| all.next()).flatten().collect();
    assert_eq!(
        all,
        ids([&before, &records[0], &records[1]]),
        "in the order in which they were accepted"
    );
    let mut shown = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    let shown = shown
        .args(["--url", &server.url, "feed", "test://a/2"])
        .output()
        .unwrap();
    let shown = String::from_utf8(shown.stdout).unwrap();
    assert!(
        shown.contains("test://a/2  has  something") && shown.lines().count() == 1,
        "{shown}"
    );
    server.terminate();
    // A feed that stayed open would fail its read. Unread cursors may be left, but no record.
    assert_eq!(
        std::iter::from_fn(|| followers[1].next()).flatten().count(),
        0,
        "the feed ends with its node"
    );
}

#[test]
fn a_filter_that_skips_thousands_of_records_does_not_end_the_feed() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let node = NodeClient::new(&server.url).unwrap();
    // This subscriber makes the node buffer all records in one window, which the next subscriber
    // finds already filled.
    let mut first = FeedFollower::at(&node, &[("from", "start")]);
    let skipped = (0..9_000).map(|number| claim(&key(1), "other://a", "is", "x", number));
    for batch in skipped.collect::<Vec<_>>().chunks(1_000) {
        store(&node, batch);
    }
    let wanted = [claim(&key(1), "test://a", "is", "here", 1)];
    store(&node, &wanted);
    first.receive(&wanted);

    let terms = [
        ("from", "start"),
        ("prefix", "test://"),
        ("follow", "false"),
    ];
    let mut filtered = FeedFollower::at(&node, &terms);
    let events: Vec<_> = std::iter::from_fn(|| filtered.next()).flatten().collect();
    assert_eq!(events, [wanted[0].id().to_string()]);
}

#[test]
fn the_feed_is_served_as_ndjson_and_as_events() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let node = NodeClient::new(&server.url).unwrap();
    let mut follows = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    let follows = follows.args([
        "--url",
        &server.url,
        "--json",
        "feed",
        "--follow",
        "--from",
        "start",
    ]);
    let mut follows = follows.stdout(Stdio::piped()).spawn().unwrap();
    let events = node
        .listen("/v1/feed", &[("from", "start".to_owned())], SILENCE)
        .unwrap();
    let said: [Box<dyn Read>; 2] = [Box::new(follows.stdout.take().unwrap()), Box::new(events)];
    let mut said = said.map(|said| BufReader::new(said).lines());
    for number in 0..2 {
        let record = claim(&key(1), "test://a", "is", "here", number);
        store(&node, std::slice::from_ref(&record));
        let id = record.id().to_string();
        let mut events = Vec::new();
        for lines in &mut said {
            events.extend(lines.map(Result::unwrap).find(|line| line.contains(&id)));
        }
        assert!(
            events[0].starts_with('{') && events[1].starts_with("data:"),
            "{events:?}"
        );
    }
    follows.kill().unwrap();
    follows.wait().unwrap();
}

#[test]
fn a_slow_subscriber_is_notified_and_misses_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let node = NodeClient::new(&server.url).unwrap();
    let mut slow = FeedFollower::at(&node, &[]);
    // Write more than the feed's window and the socket buffers can hold together.
    let long = "x".repeat(60_000);
    let records: Vec<_> = (0..800)
        .map(|n| claim(&key(1), "test://long", "is", &format!("{n} {long}"), n))
        .collect();
    records.chunks(100).for_each(|some| store(&node, some));
    slow.receive(&records);
    assert_eq!(slow.notices, ["behind"]);
}

#[test]
fn a_reader_whose_node_dies_goes_on_at_another_one() {
    let mut cluster = ProcessCluster::start(3);
    let records: Vec<_> = (0..90)
        .map(|n| claim(&key(1), &format!("test://{n}"), "is", "x", n))
        .collect();
    let mut reader = FeedFollower::at(&cluster.clients[0], &[("from", "start")]);
    store(&cluster.clients[0], &records[..30]);
    let mut received: BTreeSet<_> = reader.receive(&records[..30]).into_iter().collect();
    store(&cluster.clients[1], &records[30..60]);
    cluster.kill(0);
    store(&cluster.clients[2], &records[60..]);
    received.extend(
        std::iter::from_fn(|| reader.lines.next()?.ok()).filter_map(|line| {
            serde_json::from_str::<Value>(&line).ok()?["id"]
                .as_str()
                .map(str::to_owned)
        }),
    );
    let mut reader = FeedFollower::at(&cluster.clients[1], &[("from", &reader.cursor)]);
    let missing: Vec<_> = records
        .iter()
        .filter(|record| !received.contains(&record.id().to_string()))
        .cloned()
        .collect();
    assert!(!missing.is_empty());
    reader.receive(&missing);
    // A cursor from another cluster is meaningless, so the feed restarts.
    let folder = tempfile::tempdir().unwrap();
    let other = NodeServer::start(folder.path(), &[]);
    let stranger = FeedFollower::at(
        &NodeClient::new(&other.url).unwrap(),
        &[("from", &reader.cursor)],
    );
    assert_eq!(stranger.notices, ["restarted"]);
}

#[test]
fn an_import_stores_the_records_of_a_followed_feed_while_the_feed_is_quiet() {
    let folder = tempfile::tempdir().unwrap();
    let [original, copy] = ["a", "b"].map(|it| NodeServer::start(&folder.path().join(it), &[]));
    let mut follows = Command::new(program());
    follows.args(["--url", &original.url, "--json", "feed", "--follow"]);
    let follows = follows.args(["--from", "start"]).stdout(Stdio::piped());
    let mut follows = follows.spawn().unwrap();
    let mut imports = Command::new(program());
    imports.args(["--url", &copy.url, "import", "-"]);
    imports.env("STEMEDB_KEY_DIR", folder.path().join("keys"));
    let imports = imports.stdin(follows.stdout.take().unwrap());
    let mut imports = imports.spawn().unwrap();
    let [original, copy] = [&original, &copy].map(|it| NodeClient::new(&it.url).unwrap());
    for number in 0..2 {
        let record = claim(&key(1), "test://a", "is", "here", number);
        store(&original, std::slice::from_ref(&record));
        let path = format!("/v1/records/{}", record.id());
        until("the copy has the record", || {
            let reply = copy.get(&path, &[]).unwrap();
            reply
                .is_success()
                .then_some(())
                .ok_or(reply.status.to_string())
        });
    }
    follows.kill().unwrap();
    follows.wait().unwrap();
    assert!(imports.wait().unwrap().success());
}
