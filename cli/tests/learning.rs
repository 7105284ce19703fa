//! `stemedb learn`: later answers use the learned reliabilities, identically on every node.

use crate::access::{NODES, make_key, operator};
use crate::linked_keys::printed;
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::folder::NodeFolder;
use crate::support::{NodeServer, TestRng, client, get, key, post, program, without_load_notices};
use api_types::json::{envelope_json, parse_envelope};
use model::record::{
    Authors, Brief, LearnedPart, LearnedRun, OpaqueKind, Retraction, RetractionScope,
};
use model::{AgentId, Record, RecordBody, RecordId, Stamp, Timestamp, acceptance};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Output};
use stemedb_client::AccessKey;

/// The subject on which two unreliable sources outvote a reliable one.
const DISPUTED: &str = "disputed";

/// Builds a CSV of three reliable sources and four that mostly guess, on 80 questions and the
/// disputed one. Questions share no values, so learning weighs votes instead of modelling labels.
fn claims(prefix: &str) -> String {
    let mut chance = TestRng(46);
    let mut table = "source,subject,value\n".to_owned();
    for question in 0..80 {
        for source in ["Atlas", "Census", "Gazette"] {
            writeln!(table, "{source},{prefix}{question},truth{question}").unwrap();
        }
        for source in ["Blog", "Forum", "Rumour", "Tabloid"] {
            let value = ["truth", "red", "green", "blue", "grey"][chance.below(5)];
            writeln!(table, "{source},{prefix}{question},{value}{question}").unwrap();
        }
    }
    for (source, value) in [("Atlas", "truth"), ("Blog", "lie"), ("Forum", "lie")] {
        writeln!(table, "{source},{prefix}{DISPUTED},{value}").unwrap();
    }
    table
}

/// Writes the test claims to a CSV file, and returns the arguments that import it.
fn import_of(folder: &Path, prefix: &str) -> Vec<String> {
    let file = folder.join("claims.csv");
    std::fs::write(&file, claims(prefix)).unwrap();
    let keys = folder.join("keys");
    let paths = [file.to_str().unwrap(), "--key-dir", keys.to_str().unwrap()];
    let columns = "--subject {subject} --predicate colour --value value --source {source}";
    let words = ["import"]
        .into_iter()
        .chain(paths)
        .chain(columns.split(' '));
    words.map(str::to_owned).collect()
}

fn winner(page: &Value) -> &str {
    let winner = &page["result"]["answers"][0]["winner"];
    winner["object"]["value"].as_str().unwrap()
}

/// A new standalone node and its working folder.
struct LoneNode {
    server: NodeServer,
    folder: tempfile::TempDir,
}

impl LoneNode {
    fn start(flags: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = NodeServer::start(&folder.path().join("data"), flags);
        Self { server, folder }
    }

    fn command(&self, arguments: &[impl AsRef<std::ffi::OsStr>]) -> Output {
        let mut command = Command::new(program());
        command.args(arguments).current_dir(self.folder.path());
        command.env("STEMEDB_URL", &self.server.url);
        command.env("STEMEDB_ADMIN_URL", &self.server.admin_url);
        command.env("STEMEDB_KEY_DIR", self.folder.path().join("keys"));
        command.output().map(without_load_notices).unwrap()
    }

    /// Runs a command that must succeed, and returns stdout and stderr.
    #[track_caller]
    fn done(&self, arguments: &[impl AsRef<std::ffi::OsStr>]) -> String {
        let output = self.command(arguments);
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success(), "{said}");
        said
    }

    fn import(&self, prefix: &str) -> String {
        self.done(&import_of(self.folder.path(), prefix))
    }

    #[track_caller]
    fn learn(&self, flags: &[&str]) -> Value {
        serde_json::from_str(&self.done(&[&["learn", "--json"], flags].concat())).unwrap()
    }

    fn get(&self, path: &str) -> String {
        let (status, body) = get(&client(), &format!("{}{path}", self.server.url));
        assert_eq!(status, 200, "{body}");
        body
    }

    /// Returns the winner of the disputed question, using a plain query whose answer the node
    /// caches.
    fn winner(&self, prefix: &str) -> String {
        let path = format!("/v1/query?subject={prefix}{DISPUTED}&predicate=colour");
        winner(&serde_json::from_str(&self.get(&path)).unwrap()).to_owned()
    }

    fn send(&self, record: &Record) {
        let url = format!("{}/v1/records", self.server.url);
        let (_, body) = post(&client(), &url, &envelope_json(record.envelope())).unwrap();
        assert!(body.contains("created"), "{body}");
    }

    fn record<Kind: OpaqueKind>(&self, id: &str) -> Kind {
        let envelope = parse_envelope(self.get(&format!("/v1/records/{id}")).as_bytes(), None);
        let RecordBody::Opaque(body) = envelope.unwrap().into_parts().0 else {
            panic!("{id} is not opaque");
        };
        Kind::from_canonical(&body.canonical).unwrap()
    }
}

fn agent(number: u8) -> AgentId {
    AgentId(key(number).verifying_key().to_bytes())
}

fn sign(number: u8, body: impl OpaqueKind) -> Record {
    let body = RecordBody::Opaque(Box::new(body.into_opaque()));
    acceptance::sign(body, &[key(number)]).unwrap()
}

#[test]
fn one_command_learns_on_a_fresh_node_and_the_next_answer_goes_by_it() {
    let node = LoneNode::start(&[]);
    assert_eq!(node.learn(&[])["status"], "nothing_to_learn");
    assert_eq!(node.command(&["learn", "--check"]).status.code(), Some(3));
    let imported = node.import("t://");
    assert!(imported.contains("`stemedb learn`"), "{imported}");
    assert_eq!(node.winner("t://"), "lie");

    let records = node.get("/v1/records");
    let tried = node.learn(&["--dry-run"]);
    assert_eq!(tried["status"], "would_store");
    assert_eq!(node.get("/v1/records"), records);
    assert_eq!(node.winner("t://"), "lie");

    let said = node.done(&["learn"]);
    assert_eq!(node.winner("t://"), "truth");
    let place = |source| said.find(source).unwrap_or_else(|| panic!("{said}"));
    assert!(place("Atlas") < place("Blog"), "{said}");
    let best = &tried["authors"][0];
    let record = format!("agrees in {} of {}", best["right"], best["of"]);
    assert!(said.contains(&record), "{said}");
    assert!(best["right"].as_u64() > Some(70), "{best}");
    let changed = tried["answers_changed"].as_u64().unwrap();
    assert!(changed > 0 && said.contains(&format!(": {changed} answer")));

    let records = node.get("/v1/records");
    assert_eq!(node.learn(&[])["status"], "unchanged");
    assert_eq!(node.get("/v1/records"), records);
    node.import("u://");
    assert_eq!(node.learn(&["--check"])["status"], "verified");
    let again = node.learn(&[]);
    assert_eq!(again["status"], "stored");
    assert!(again["authors"][0]["weight_before"].is_number(), "{again}");
    assert_eq!(node.winner("u://"), "truth");
}

#[test]
fn three_sources_are_weighed_by_gold_and_neither_by_agreement_nor_by_corrections() {
    let node = LoneNode::start(&[]);
    let load = |command: &str, name: &str, rows: String| {
        std::fs::write(node.folder.path().join(name), format!("id,colour\n{rows}")).unwrap();
        let words = command.split(' ').chain([name, "--subject", "t://{id}"]);
        node.done(&Vec::from_iter(words));
    };
    let rows = |count: usize, value: &dyn Fn(usize) -> &'static str| {
        String::from_iter((0..count).map(|it| format!("{it},{}{it}\n", value(it))))
    };
    // The two worse sources share their mistakes.
    let copied = |it| ["lie", "truth"][it % 2];
    load(
        "import",
        "erp.csv",
        rows(40, &|_| "truth") + "disputed,truth\n",
    );
    load("import", "crm.csv", rows(40, &copied) + "disputed,lie\n");
    load("import", "web.csv", rows(40, &copied));
    node.done(&["identity", "add", "--name", "alice"]);
    node.done(&["agent", "curator", "add", "alice"]);
    for wrong in [10, 12, 14, 16, 18] {
        let (subject, value) = (format!("t://{wrong}"), format!("truth{wrong}"));
        node.done(&["decide", &subject, "colour", &value, "--reason", "checked"]);
    }
    let ask = || node.done(&["query", "t://disputed", "colour"]);

    let said = node.done(&["learn"]);
    assert!(said.contains("agrees in 20 of 41"), "{said}");
    assert!(
        said.contains("stemedb review") && !said.contains("right"),
        "{said}"
    );
    assert!(ask().contains("A tie"), "{}", ask());

    load("gold import", "gold.csv", rows(10, &|_| "truth"));
    let said = node.done(&["learn"]);
    assert!(said.contains("right in 5 of 10 checked"), "{said}");
    assert_eq!(node.winner("t://"), "truth");
    assert!(
        ask().contains("right in 10 of 10 checked answers"),
        "{}",
        ask()
    );
    assert_eq!(node.learn(&["--check"])["status"], "verified");
}

#[test]
fn a_run_counts_for_its_prefix_until_a_curator_takes_it_back() {
    let node = LoneNode::start(&[]);
    node.import("t://");
    node.import("u://");
    node.done(&["curator", "add", &agent(1).to_string()]);
    node.learn(&["--prefix", "t://"]);
    assert_eq!([node.winner("t://"), node.winner("u://")], ["truth", "lie"]);
    let run = node.learn(&[])["run"].clone();
    assert_eq!(node.winner("u://"), "truth");

    let retraction = Retraction {
        authors: Authors::new(vec![agent(1)]).unwrap(),
        timestamp: Timestamp::EPOCH,
        target: RecordId::from_hex(run.as_str().unwrap()).unwrap(),
        scope: RetractionScope::Global,
        reason: Brief::new("").unwrap(),
    };
    node.send(&acceptance::sign(retraction.into(), &[key(1)]).unwrap());
    assert_eq!([node.winner("t://"), node.winner("u://")], ["truth", "lie"]);
}

#[test]
fn an_exported_run_counts_elsewhere_once_its_signer_is_a_curator_there() {
    let first = LoneNode::start(&[]);
    first.import("t://");
    let run: LearnedRun = first.record(first.learn(&[])["run"].as_str().unwrap());
    let file = first.folder.path().join("all.jsonl");
    first.done(&["export", "--out", file.to_str().unwrap()]);

    let second = LoneNode::start(&[]);
    second.done(&["import", file.to_str().unwrap()]);
    assert_eq!(second.winner("t://"), "lie");
    second.done(&["curator", "add", &run.authors.as_slice()[0].to_string()]);
    assert_eq!(second.winner("t://"), "truth");
    // This node had no claims as of the learning run's time, so it cannot reproduce the run.
    let checked = second.command(&["learn", "--check", "--json"]);
    let report: Value = serde_json::from_slice(&checked.stdout).unwrap();
    assert_eq!(report["status"], "differs");
    assert_eq!(checked.status.code(), Some(1));
}

#[test]
fn a_run_counts_only_while_all_its_parts_are_there() {
    let first = LoneNode::start(&[]);
    first.import("t://");
    let run: LearnedRun = first.record(first.learn(&[])["run"].as_str().unwrap());
    let parts = run.parts.iter();
    let data = parts.flat_map(|id| first.record::<LearnedPart>(&id.to_string()).data);
    let data: Vec<_> = data.collect();
    let authors = Authors::new(vec![agent(1)]).unwrap();
    let parts = data.chunks(data.len().div_ceil(2)).map(|data| LearnedPart {
        authors: authors.clone(),
        data: data.to_vec(),
    });
    let parts: Vec<_> = parts.map(|part| sign(1, part)).collect();
    let learner = run.authors.as_slice()[0].to_string();
    first.done(&["curator", "remove", &learner, "--withdraw"]);
    first.done(&["curator", "add", &agent(1).to_string()]);
    let run = LearnedRun {
        authors,
        parts: parts.iter().map(Record::id).collect(),
        ..run
    };

    first.send(&sign(1, run));
    for part in &parts {
        assert_eq!(first.winner("t://"), "lie");
        first.send(part);
    }
    assert_eq!(first.winner("t://"), "truth");
    first.done(&["erase", "--yes", &parts[0].id().to_string()]);
    assert_eq!(first.winner("t://"), "lie");
}

#[test]
fn a_node_learns_by_itself_if_a_setting_says_so() {
    let node = LoneNode::start(&["--learn-every-ms", "200ms"]);
    node.import("t://");
    until("it has learned", || match node.winner("t://").as_str() {
        "truth" => Ok(()),
        other => Err(other.to_owned()),
    });
}

/// Three nodes that require access keys. The clients in `nodes` have a root key.
struct KeyedCluster {
    nodes: ProcessCluster,
    /// A key that may read the claims' subjects, but not the records of a learning run.
    reader: AccessKey,
}

impl KeyedCluster {
    /// Starts the cluster, imports the claims, and writes the key files `root`, `operate` and
    /// `read`.
    fn start() -> Self {
        let mut nodes = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
        let operator = operator(&nodes);
        let scopes = [
            ("root", "root"),
            ("operate", "operate"),
            ("read", "read t://"),
        ];
        let [root, _, reader] = scopes.map(|(file, scope)| {
            let (key, _) = make_key(&operator, &[scope]);
            let header = operator.clone().with_key(Some(key.clone())).authorization();
            let token = header.unwrap().replace("Bearer ", "");
            std::fs::write(nodes.folder().join(file), token).unwrap();
            key
        });
        for client in nodes.clients.iter_mut().chain(&mut nodes.admins) {
            *client = client.clone().with_key(Some(root.clone()));
        }
        for client in &nodes.clients {
            until("the node knows the last key", || {
                let status = |key| {
                    let reply = client.clone().with_key(key).get("/v1/predicates", &[]);
                    reply.unwrap().status
                };
                let statuses = [status(None), status(Some(reader.clone()))];
                (statuses == [401, 200]).then_some(()).ok_or("not yet")
            });
        }
        let cluster = Self { nodes, reader };
        let import = import_of(cluster.nodes.folder(), "t://");
        let import: Vec<_> = import.iter().map(String::as_str).collect();
        let imported = cluster.command(0, "root", &import);
        assert!(imported.status.success(), "{imported:?}");
        cluster
    }

    fn command(&self, node: usize, key: &str, arguments: &[&str]) -> Output {
        let file = self.nodes.folder().join(key);
        let key = ["--access-key", file.to_str().unwrap()];
        self.nodes.command(node, &[arguments, &key].concat())
    }

    #[track_caller]
    fn learn(&self, node: usize, flags: &[&str]) -> Value {
        let output = self.command(node, "operate", &[&["learn", "--json"], flags].concat());
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    /// Runs a `learn` command that must fail, and returns its stderr.
    #[track_caller]
    fn refusal(&self, node: usize, key: &str) -> String {
        let output = self.command(node, key, &["learn"]);
        assert!(!output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    fn ask(&self, node: usize, terms: &[(&str, String)]) -> String {
        let client = self.nodes.clients[node].clone();
        let client = client.with_key(Some(self.reader.clone()));
        let mut body = String::new();
        until("the node answers", || {
            let reply = client.get("/v1/query", terms).unwrap();
            body = String::from_utf8(reply.body.clone()).unwrap();
            assert!(reply.is_success() || reply.is_worth_retrying(), "{body}");
            reply.taken().map(drop)
        });
        body
    }

    fn winner(&self, node: usize) -> String {
        let page = self.ask(node, &[("subject", format!("t://{DISPUTED}"))]);
        winner(&serde_json::from_str(&page).unwrap()).to_owned()
    }

    /// Returns the raw `result` of a query for all subjects, for byte-wise comparison.
    fn result(&self, node: usize, as_of: Stamp) -> String {
        let terms = [("prefix", "t://".to_owned()), ("as_of", as_of.to_string())];
        let page = self.ask(node, &terms);
        page.rsplit_once(",\"meta\":").unwrap().0.to_owned()
    }

    /// Asserts that all nodes return the same `result` as of `as_of`, and returns it.
    #[track_caller]
    fn common_result(&self, as_of: Stamp) -> String {
        let first = self.result(0, as_of);
        for node in 1..NODES {
            assert_eq!(self.result(node, as_of), first, "node {node} at {as_of}");
        }
        first
    }

    /// Returns the latest time that is stable on every node; `None` if a node has no stable time
    /// yet.
    fn stable_time(&self) -> Option<Stamp> {
        let terms = [("prefix", "t://".to_owned()), ("limit", "1".to_owned())];
        let stable_at = |node| {
            let page: Value = serde_json::from_str(&self.ask(node, &terms)).unwrap();
            page["meta"]["stable_at"].as_str()?.parse().ok()
        };
        (0..NODES).map(stable_at).min().flatten()
    }
}

/// Returns the stable time as of which a learning run read the claims.
fn time_of(report: &Value) -> Stamp {
    report["as_of"].as_str().unwrap().parse().unwrap()
}

#[test]
#[ignore = "a slow variant"]
fn a_run_needs_a_key_but_not_all_nodes_and_changes_no_stable_answer_at_any_node() {
    let mut cluster = KeyedCluster::start();
    let keyless = cluster.nodes.refused(1, &["learn"]);
    assert!(keyless.contains("--access-key"), "{keyless}");
    let forbidden = cluster.refusal(1, "read");
    assert!(forbidden.contains("operate"), "{forbidden}");
    let earlier = time_of(&cluster.learn(2, &["--dry-run"]));
    let before = cluster.common_result(earlier);
    assert_eq!(cluster.winner(1), "lie");

    // A run lasts seconds, since it waits for the stable time before it reads and after it writes.
    let mut meanwhile = BTreeMap::new();
    let learned = std::thread::scope(|scope| {
        let run = scope.spawn(|| cluster.learn(1, &[]));
        until("the run ends", || {
            let as_of = cluster.stable_time().unwrap_or(earlier);
            let result = cluster.common_result(as_of);
            if run.is_finished() {
                return Ok(());
            }
            let first = meanwhile.entry(as_of).or_insert_with(|| result.clone());
            assert_eq!(*first, result, "at {as_of}");
            Err("it runs")
        });
        run.join().unwrap()
    });
    assert!(!meanwhile.is_empty(), "nothing was asked during the run");
    assert_eq!(learned["claims"], 80 * 7 + 3);
    assert_eq!(cluster.winner(1), "truth");
    let again = cluster.learn(2, &[]);
    assert_eq!(again["status"], "unchanged");
    assert_ne!(cluster.common_result(time_of(&again)), before);
    for (as_of, result) in meanwhile.into_iter().chain([(earlier, before)]) {
        assert_eq!(cluster.common_result(as_of), result, "at {as_of}");
    }
    for node in 0..NODES {
        let checked = cluster.learn(node, &["--check"]);
        assert_eq!(checked["status"], "verified");
        assert_eq!(checked["run"], learned["run"]);
    }

    // Kill the node that signed the run.
    cluster.nodes.kill(1);
    let without = cluster.learn(0, &[]);
    assert_eq!(without["status"], "unchanged");
    assert_eq!(without["claims"], learned["claims"]);
    assert_eq!(
        [&learned["provisional"], &without["provisional"]],
        [false, true]
    );
    assert_eq!(cluster.learn(0, &["--check"])["status"], "verified");
    assert_eq!([cluster.winner(0), cluster.winner(2)], ["truth"; 2]);
    cluster.nodes.run(1);
    until("the node is back", || cluster.nodes.whole());
    assert_eq!(cluster.learn(0, &[])["status"], "unchanged");
    cluster.nodes.stop();
}

#[test]
fn the_report_and_a_citation_tell_namesakes_apart() {
    let node = NodeFolder::start();
    for (name, price) in [("ann", 2), ("eve", 3)] {
        node.write("shop.csv", &format!("sku,price\na,1\nb,{price}\n"));
        let import = "import shop.csv --subject p://{sku} --source Shop --namesake";
        node.run(&format!("{import} --key-dir {name}"));
    }
    let said = node.prints("learn --dry-run");
    let report = node.json("learn --dry-run");
    let authors = report["authors"].as_array().unwrap();
    assert_eq!(authors.len(), 2, "{report}");
    for author in authors {
        let id = author["agent_id"].as_str().unwrap();
        assert!(said.contains(&format!("Shop ({id:.8}…)")), "{said}");
    }

    let mut sources = Value::Null;
    until("the text index has a source", || {
        sources = node.json("show names sources");
        let is_listed = sources["terms"][0].is_object();
        is_listed.then_some(()).ok_or("not yet")
    });
    let source = sources["terms"][0]["name"].as_str().unwrap();
    node.run("identity add --name bob");
    node.run(&format!("assert p://c price 4 --source {source}"));
    let citation = format!("bob, citing Shop ({source:.8}…)");
    // The node caches for a few seconds whether a source has namesakes.
    until("the citation has the source's id", || {
        let said = node.prints("query p://c price");
        said.contains(&citation).then_some(()).ok_or(said)
    });
}

#[test]
fn a_successor_key_has_the_weight_that_its_source_has_earned() {
    let node = NodeFolder::start();
    node.add_curator();
    let import = "import claims.csv --subject {subject} --predicate colour --value value \
        --source {source} --key-dir";
    node.write("claims.csv", &claims("t://"));
    node.run(&format!("{import} old"));
    node.write(
        "claims.csv",
        "source,subject,value\nBlog,t://new,lie\nForum,t://new,lie\n",
    );
    node.run(&format!("{import} old"));
    node.run("learn");
    let asked = node.run("identity join Atlas --key-dir new");
    node.run(&format!("{} --key cat", printed(&asked, "succeed")));
    node.write("claims.csv", "source,subject,value\nAtlas,t://new,truth\n");
    node.run(&format!("{import} new"));
    let [before, after] = [DISPUTED, "new"].map(|it| node.json(&format!("query t://{it} colour")));
    assert_eq!(winner(&after), "truth");
    let weight = |page: &Value| {
        page["result"]["answers"][0]["winner"]["weight"]
            .as_f64()
            .unwrap()
    };
    assert!(
        (weight(&after) / weight(&before) - 1.0).abs() < 0.001,
        "{before} {after}"
    );
}
