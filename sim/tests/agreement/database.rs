//! A simulated database that carries out orders and answers requests over HTTP.

use super::history::{Order, Team, opening_rulings};
use api_types::json::envelope_json;
use model::RecordKind;
use serde_json::{Value, json};
use sim::client::{HttpAnswer, HttpRequest};
use sim::cluster::ClusterShape;
use sim::run::SimRun;
use sim::trace::SimTime;
use sim::world::EPOCH_MS;
use std::time::Duration;

/// The longest wait for anything, in simulated time.
const WAIT_MAX: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Longer steps than usual make idle seconds cheap.
const STEP: Duration = Duration::from_millis(10);
/// After this time without a write, a node's read time stands still.
const IDLE_AFTER: Duration = Duration::from_millis(1_500);
/// How long a node caches the title of a source, or that it is missing.
const TITLES_KEPT: Duration = Duration::from_secs(10);

/// The access keys of a database, besides the root key that requests have by default.
#[derive(Clone, Debug, Default)]
pub(super) struct AccessKeys {
    root: String,
    pub(super) ours: String,
    pub(super) theirs: String,
    /// Reads the prefixes of both teams, one after the other.
    pub(super) both: String,
}

/// A node or a cluster.
#[derive(Debug)]
pub(super) struct TestDatabase {
    pub(super) run: SimRun,
    pub(super) keys: AccessKeys,
    /// The time by which the clocks were moved on.
    skipped: Duration,
}

impl TestDatabase {
    /// Founds a database with the curators and access keys of both teams.
    pub(super) fn found(nodes: usize, has_text_index: bool) -> Self {
        let mut database = Self::unstarted(nodes, has_text_index);
        database.run.start_all(WAIT_MAX).unwrap();
        database.until("the newest format is active", |database| {
            database.get("/v1/imports/next?stem=stock")["takes_editions"] == true
        });
        for order in opening_rulings() {
            database.carry_out(&order, Team::Ours);
        }
        let machine = database.run.cluster.machine_key(0).unwrap();
        database.run.cluster.set_access_key(&machine);
        let [ours, theirs] = [Team::Ours, Team::Theirs].map(|team| {
            let [read, write] = ["read", "write"].map(|it| format!("{it} {}", team.prefix()));
            [read, write, "feed".to_owned(), "export".to_owned()]
        });
        let root = database.make_key("root", json!(["root"]));
        database.run.cluster.set_access_key(&root);
        database.keys = AccessKeys {
            root,
            ours: database.make_key("ours", json!(ours)),
            theirs: database.make_key("theirs", json!(theirs)),
            both: database.make_key("both", json!([ours[0], theirs[0]])),
        };
        // The first access key has closed the tiers, and then no claim would outrank another.
        database.operate("/v1/admin/settings", &json!({"tiers_open": true}));
        database.rest();
        database
    }

    /// Starts new nodes on copies of the disks. They have the same records, stamps and rulings, and
    /// have cached nothing.
    pub(super) fn restarted_copy(&self) -> Self {
        let nodes = self.nodes();
        let mut copy = Self::unstarted(nodes, false);
        for node in 0..nodes {
            let disk = self.run.cluster.disk(node).fork();
            copy.run.cluster.put_back(node, disk);
        }
        copy.skipped = Duration::from_millis(self.now_ms() - EPOCH_MS);
        copy.run.cluster.skip(copy.skipped);
        copy.keys = self.keys.clone();
        copy.run.cluster.set_access_key(&self.keys.root);
        copy.run.start_all(WAIT_MAX).unwrap();
        copy
    }

    fn unstarted(nodes: usize, has_text_index: bool) -> Self {
        let shape = ClusterShape {
            nodes,
            clients: 0,
            step: STEP,
            has_text_index,
            ..ClusterShape::default()
        };
        Self {
            run: SimRun::new(shape, Vec::new(), 1, SimTime::default()),
            keys: AccessKeys::default(),
            skipped: Duration::ZERO,
        }
    }

    pub(super) fn nodes(&self) -> usize {
        self.run.cluster.nodes()
    }

    /// The time of the nodes' clocks, in milliseconds since the Unix epoch.
    pub(super) fn now_ms(&self) -> u64 {
        EPOCH_MS + u64::try_from((self.run.cluster.elapsed() + self.skipped).as_millis()).unwrap()
    }

    /// Carries out an order. The other team sends records with its own access key, which may be
    /// refused.
    pub(super) fn carry_out(&mut self, order: &Order, team: Team) {
        match order {
            Order::Store(record) => self.store(envelope_json(record.envelope()), team),
            Order::Rule(path, body) => drop(self.operate(path, body)),
            Order::Repeat(record) => {
                let mut request =
                    HttpRequest::post("/v1/records", envelope_json(record.envelope()));
                request.refuses_erased = true;
                let receipt = self.run.ask(0, request).unwrap().unwrap().text();
                assert!(receipt.contains(r#""erased""#), "{receipt}");
            }
            Order::Erase(path, body) => self.erase(path, body),
            Order::Wait(time) => self.pass(*time),
            Order::Sleep(time) => {
                self.skipped += *time;
                self.run.cluster.suspend(*time, true);
                self.pass(IDLE_AFTER);
                self.run.until_ready(WAIT_MAX).unwrap();
            }
        }
    }

    /// Orders an erasure, and waits until it has left all files.
    fn erase(&mut self, path: &str, body: &Value) {
        let progress = json!({"progress": true});
        let is_sent_once = body.get("prefix").or(body.get("import")).is_some();
        let mut next = body;
        self.until("the erasure is complete", |database| {
            let report = database.operate(path, next);
            next = if is_sent_once { &progress } else { body };
            report["status"] != "under_way"
                && report.get("in_files_of").is_none_or(|it| *it == json!([]))
        });
    }

    /// Stores one envelope.
    pub(super) fn store(&mut self, envelope: Vec<u8>, team: Team) {
        let mut request = HttpRequest::post("/v1/records", envelope);
        request.key = (team == Team::Theirs).then(|| self.keys.theirs.clone());
        let receipt = self.run.ask(0, request).unwrap().unwrap();
        let first = receipt.text().lines().next().map(parse);
        let is_stored =
            first.is_some_and(|it| it["id"].is_string() && it["received_at"].is_string());
        assert!(is_stored || team == Team::Theirs, "{}", receipt.text());
    }

    /// Rests after a step. Nodes may show outdated titles of sources for some seconds, so a step
    /// that can change them is followed by a longer rest.
    pub(super) fn rest_after(&mut self, orders: &[Order]) {
        let changes_titles = |order: &Order| match order {
            Order::Store(record) => {
                let kinds = [RecordKind::Source, RecordKind::KeyLink].map(RecordKind::as_str);
                record
                    .body()
                    .kind_word()
                    .is_some_and(|it| kinds.contains(&it))
            }
            Order::Erase(..) => true,
            Order::Repeat(_) | Order::Rule(..) | Order::Wait(_) | Order::Sleep(_) => false,
        };
        if orders.iter().any(changes_titles) {
            self.pass(TITLES_KEPT);
        }
        self.rest();
    }

    /// Waits until all nodes know the latest ruling, and are idle.
    pub(super) fn rest(&mut self) {
        self.pass(IDLE_AFTER);
    }

    pub(super) fn pass(&mut self, time: Duration) {
        self.run.pass(time).unwrap();
    }

    /// Waits until the clocks show this time, unless it is past.
    pub(super) fn pass_until_ms(&mut self, time_ms: u64) {
        self.pass(Duration::from_millis(time_ms.saturating_sub(self.now_ms())));
    }

    /// Waits until `holds`, and returns false if that takes too long.
    pub(super) fn eventually(&mut self, mut holds: impl FnMut(&mut Self) -> bool) -> bool {
        let end = self.run.cluster.elapsed() + WAIT_MAX;
        while !holds(self) {
            if self.run.cluster.elapsed() >= end {
                return false;
            }
            self.pass(LOOK_EVERY);
        }
        true
    }

    fn until(&mut self, what: &str, holds: impl FnMut(&mut Self) -> bool) {
        assert!(self.eventually(holds), "timed out waiting until {what}");
    }

    fn operate(&mut self, path: &str, body: &Value) -> Value {
        let request = HttpRequest::post(path, body.to_string().into_bytes());
        let answer = self.run.ask_admin(0, request).unwrap().unwrap();
        assert!(answer.status < 300, "{path} {body}: {}", answer.text());
        answer.json()
    }

    fn make_key(&mut self, name: &str, scopes: Value) -> String {
        let made = self.operate("/v1/admin/keys", &json!({"name": name, "scopes": scopes}));
        made["token"].as_str().unwrap().to_owned()
    }

    /// Sends a read that must succeed to the last node, which takes no writes from clients.
    pub(super) fn get(&mut self, path: &str) -> Value {
        self.get_at(self.nodes() - 1, HttpRequest::get(path))
    }

    pub(super) fn get_at(&mut self, node: usize, request: HttpRequest) -> Value {
        let path = request.path.clone();
        let answer = self.run.ask_within(node, request, WAIT_MAX).unwrap();
        let answer = answer.unwrap_or_else(|_| panic!("{path} has no answer"));
        assert_eq!(answer.status, 200, "{path}: {}", answer.text());
        body(&path, &answer)
    }

    /// Like [`Self::get`] for many requests at once, which may be refused.
    pub(super) fn ask_all(&mut self, requests: &[HttpRequest]) -> Vec<Value> {
        let asked = requests.iter().map(|it| (self.nodes() - 1, it.clone()));
        let answers = self.run.ask_all(asked.collect()).unwrap();
        let pairs = requests.iter().zip(answers);
        // The changes of a table do not end while a merge is unfinished.
        pairs
            .map(|(request, answer)| {
                answer.map_or(json!("no answer"), |it| body(&request.path, &it))
            })
            .collect()
    }
}

/// Parses a response. A stream becomes the list of its lines.
fn body(path: &str, answer: &HttpAnswer) -> Value {
    let is_stream = path.contains("format=ndjson") || path.starts_with("/v1/records?");
    match is_stream && answer.status == 200 {
        true => answer.text().lines().map(parse).collect(),
        false => parse(&answer.text()),
    }
}

fn parse(text: &str) -> Value {
    text.parse().unwrap_or_else(|_| text.into())
}
