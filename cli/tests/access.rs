//! Access keys on a real cluster. No request reveals data outside a key's prefixes, and a revoked
//! key stops working within a second, even on open streams.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{NodeServer, access_key, claim, key, without_load_notices};
use api_types::json::envelope_json;
use ed25519_dalek::SigningKey;
use host::clock::{NodeClock as _, SystemClock};
use model::record::{
    Authors, Brief, Content, GoldStandard, Object, Predicate, Source, SourceClass, Subject,
    SubjectPair, Text, Vector,
};
use model::{AgentId, Alias, Record, RecordBody, Timestamp, acceptance};
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use stemedb_client::{AccessKey, NodeClient, NodeReply};

pub(crate) const NODES: usize = 3;
const KEYS: &str = "/v1/admin/keys";
/// A marker that occurs in the data hidden from the key, and in no request.
pub(crate) const SECRET: &str = "SECRETWORD";
/// A revocation takes effect within a second; the rest is slack for a busy machine.
const REVOCATION_TIMEOUT: Duration = Duration::from_secs(3);

fn post(client: &NodeClient, path: &str, body: &[u8]) -> NodeReply {
    let kind = match path {
        "/v1/records" => "application/x-ndjson",
        _ => "application/json",
    };
    client.post(path, &[], kind, body).unwrap()
}

/// Creates an access key through the admin API, and returns the key and its id.
pub(crate) fn make_key(admin: &NodeClient, scopes: &[&str]) -> (AccessKey, String) {
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let name = format!("test {}", NUMBER.fetch_add(1, Ordering::Relaxed));
    let body = json!({"name": name, "scopes": scopes}).to_string();
    let made = post(admin, KEYS, body.as_bytes()).taken().unwrap();
    let field = |name: &str| made[name].as_str().unwrap().to_owned();
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("key");
    std::fs::write(&file, field("token")).unwrap();
    (access_key(&file), field("id"))
}

/// Returns an admin client of the first node, authenticated with that node's machine key.
pub(crate) fn operator(cluster: &ProcessCluster) -> NodeClient {
    let key = commands::machine_key(&cluster.data_dir(0));
    assert!(key.is_some());
    cluster.admins[0].clone().with_key(key)
}

fn signed(body: impl FnOnce(Authors, Timestamp) -> RecordBody, signer: &SigningKey) -> Record {
    let authors = Authors::new(vec![AgentId(signer.verifying_key().to_bytes())]).unwrap();
    let at = Timestamp::from_ms(1_700_000_000_000).unwrap();
    acceptance::sign(body(authors, at), std::slice::from_ref(signer)).unwrap()
}

fn subject(text: &str) -> Subject {
    Subject::new(text).unwrap()
}

/// Stores records of each kind, both visible to the key and hidden from it. Returns the records and
/// the ids of the hidden ones.
pub(crate) fn store(cluster: &ProcessCluster) -> (Vec<Record>, BTreeSet<String>) {
    let curator = key(9);
    let appoint = json!({
        "ruling": "appoint",
        "agent_id": AgentId(curator.verifying_key().to_bytes()).to_string(),
    });
    let ruled = post(
        &cluster.admins[0],
        "/v1/admin/authorities",
        appoint.to_string().as_bytes(),
    );
    ruled.taken().unwrap();
    let vector = |at: &str, elements: &[f64]| {
        let mut likeness = claim(&key(1), at, "looks", SECRET, 1)
            .into_envelope()
            .into_parts();
        let RecordBody::Assertion(claim) = &mut likeness.0 else {
            unreachable!("it is a claim")
        };
        claim.vector = Vector::new(elements).unwrap();
        acceptance::sign(likeness.0, std::slice::from_ref(&key(1))).unwrap()
    };
    let gold = |at: &str| {
        let subject = subject(at);
        let value = Text::new(SECRET).unwrap();
        signed(
            |authors, timestamp| {
                RecordBody::GoldStandard(Box::new(GoldStandard {
                    authors,
                    timestamp,
                    subject,
                    predicate: Predicate::new("is").unwrap(),
                    object: Object::Text(value),
                }))
            },
            &curator,
        )
    };
    let alias = |from: &str, to: &str| {
        let pair = SubjectPair::new(subject(from), subject(to)).unwrap();
        signed(
            |authors, timestamp| {
                RecordBody::Alias(Box::new(Alias {
                    authors,
                    timestamp,
                    pair,
                }))
            },
            &curator,
        )
    };
    let source = signed(
        |authors, timestamp| {
            RecordBody::Source(Box::new(Source {
                authors,
                timestamp,
                title: Brief::new(SECRET).unwrap(),
                url: Brief::new("").unwrap(),
                content: Content::new(SECRET).unwrap(),
                source_class: SourceClass::Expert,
            }))
        },
        &key(1),
    );
    let hidden = [
        claim(&key(1), "hidden://a", "is", SECRET, 1),
        claim(&key(2), "hidden://a", SECRET, "x", 2),
        claim(&key(1), "open://ab", "is", SECRET, 3),
        claim(&key(1), &format!("open/{SECRET}"), "is", "x", 4),
        vector("hidden://vector", &[1.0, 0.0]),
        gold("hidden://a"),
        alias("open://a", "hidden://a"),
        source,
    ];
    let seen = [
        claim(&key(1), "open://a", "is", "one", 1),
        claim(&key(2), "open://a", "is", "two", 2),
        claim(&key(1), "open://a/below", "is", "three", 3),
    ];
    for record in hidden.iter().chain(&seen) {
        let stored = post(
            &cluster.clients[0],
            "/v1/records",
            &envelope_json(record.envelope()),
        );
        assert!(
            stored.taken().unwrap()["id"].is_string(),
            "{:?}",
            stored.body
        );
    }
    let ids = hidden
        .iter()
        .map(|record| record.id().to_string())
        .collect();
    (hidden.into_iter().chain(seen).collect(), ids)
}

/// Generates requests as a route index, a choice for each parameter, and a node.
fn requests() -> impl Strategy<Value = (usize, Vec<Option<usize>>, usize)> {
    let choices = prop::collection::vec(prop::option::weighted(0.12, 0..64_usize), 32);
    (0..64_usize, choices, 0..NODES)
}

/// Picks a value for the request parameter `name`; `None` leaves the parameter out.
fn value(name: &str, schema: &Value, records: &[Record], choice: usize) -> Option<String> {
    let pick = |from: &[&str]| from[choice % from.len()].to_owned();
    let words = || {
        let words = schema["enum"].as_array()?;
        Some(words[choice % words.len()].as_str()?.to_owned())
    };
    Some(match name {
        "subject" | "context" => pick(&[
            "open://a",
            "hidden://a",
            "open://ab",
            "open://a/below",
            "open/x",
            "x",
        ]),
        "prefix" => pick(&["open://", "open", "hidden://", "open://a", "h"]),
        "q" => pick(&["is", "hidden", "looks"]),
        "predicate" => pick(&["is", "looks"]),
        "id" | "epoch" | "source" => records[choice % records.len()].id().to_string(),
        "agent" | "agent_id" => {
            let author = key(u8::try_from(choice % 3).unwrap()).verifying_key();
            AgentId(author.to_bytes()).to_string()
        }
        "vector" => "1,0".to_owned(),
        "similarity" => "0".to_owned(),
        "lens" => pick(&[
            "none",
            "authority",
            "recency",
            "skeptic",
            "consensus",
            "layered",
        ]),
        "from" => "start".to_owned(),
        "aliases" => pick(&["follow", "ignore"]),
        "follow" | "dry_run" => "false".to_owned(),
        "limit" => pick(&["1", "2", "100"]),
        _ => return words(),
    })
}

fn as_body(query: &[(String, String)]) -> Vec<u8> {
    let members = query.iter().map(|(name, text)| match name.as_str() {
        "vector" => (name, json!([1, 0])),
        _ => (name, text.parse().unwrap_or_else(|_no_json| json!(text))),
    });
    members.collect::<Value>().to_string().into_bytes()
}

/// Concatenates the claim ids that an audit response lists for its queries.
fn shown_ids(audit: &NodeReply) -> String {
    let answer = serde_json::from_slice::<Value>(&audit.body).unwrap();
    let questions = answer["questions"].as_array().into_iter().flatten();
    questions.map(|asked| asked["ids"].to_string()).collect()
}

#[test]
fn nothing_outside_of_a_keys_prefixes_is_ever_seen() {
    let cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
    let (records, hidden) = store(&cluster);
    for client in &cluster.clients {
        until("the text index has the secret", || {
            let terms = client.get("/v1/terms", &[]).unwrap().body;
            let terms = String::from_utf8(terms).unwrap();
            terms.contains(SECRET).then_some(()).ok_or(terms)
        });
    }
    let operator = operator(&cluster);
    let (root, _) = make_key(&operator, &["root"]);
    let (own, _) = make_key(
        &operator,
        &["read open://a", "write open://a", "feed", "export", "audit"],
    );
    let clients: Vec<_> = cluster
        .clients
        .iter()
        .map(|client| client.clone().with_key(Some(own.clone())))
        .collect();
    until("all nodes know the key", || {
        let is_known = |client: &NodeClient| {
            client
                .get("/v1/predicates", &[])
                .is_ok_and(|reply| reply.is_success())
        };
        if clients.iter().all(is_known) {
            Ok(())
        } else {
            Err("not yet".to_owned())
        }
    });
    let everything: Vec<_> = cluster
        .clients
        .iter()
        .map(|client| client.clone().with_key(Some(root.clone())))
        .collect();
    let document = clients[0]
        .get("/v1/openapi.json", &[])
        .unwrap()
        .taken()
        .unwrap();
    let routes: Vec<_> = document["paths"]
        .as_object()
        .unwrap()
        .iter()
        .filter(|(_, methods)| methods["get"].is_object())
        .map(|(path, methods)| {
            (
                path.clone(),
                methods["get"]["parameters"]
                    .as_array()
                    .cloned()
                    .unwrap_or_default(),
            )
        })
        .collect();
    let mut runner = TestRunner::new(Config {
        cases: 800,
        ..Config::default()
    });
    let mut answered = RefCell::new(BTreeSet::new());
    let checked = runner.run(&requests(), |(route, choices, node)| {
        let (path, parameters) = &routes[route % routes.len()];
        if path == "/v1/table/changes" {
            return Ok(()); // too slow here; `table_changes` tests this route with a key
        }
        let mut path = path.clone();
        let mut query = Vec::new();
        for (parameter, choice) in parameters.iter().zip(choices) {
            let name = parameter["name"].as_str().unwrap();
            let is_needed = parameter["required"] == true;
            // Without these parameters the feed would stream for ever.
            let is_needed =
                is_needed || (path == "/v1/feed" && (name == "follow" || name == "from"));
            let Some(choice) = choice.or(is_needed.then_some(0)) else {
                continue;
            };
            let Some(value) = value(name, &parameter["schema"], &records, choice) else {
                continue;
            };
            if parameter["in"] == "path" {
                path = path.replace(&format!("{{{name}}}"), &value);
            } else {
                query.push((name.to_owned(), value));
            }
        }
        let borrowed: Vec<_> = query
            .iter()
            .map(|(name, value)| (name.as_str(), value.clone()))
            .collect();
        // A query can be sent as a body, too.
        let reply = match path == "/v1/query" && node == 0 {
            true => post(&clients[node], &path, &as_body(&query)),
            false => clients[node].get(&path, &borrowed).unwrap(),
        };
        let text = String::from_utf8_lossy(&reply.body);
        prop_assert!(!text.contains(SECRET), "{path} {query:?}: {text}");
        // The audit echoes the parameters of earlier queries, so check only the ids in their
        // results.
        let text = match path.as_str() {
            "/v1/audit" => shown_ids(&reply).into(),
            _ => text,
        };
        let asked: BTreeSet<_> = query.iter().map(|(_, value)| value.as_str()).collect();
        let leaked = hidden
            .iter()
            .find(|id| text.contains(*id) && !asked.contains(id.as_str()) && !path.contains(*id));
        prop_assert!(
            leaked.is_none(),
            "{path} {query:?} tells of {leaked:?}: {text}"
        );
        // Repeat the request with full access, to prove that this route has something to leak.
        let whole = everything[node].get(&path, &borrowed).unwrap();
        let whole = String::from_utf8_lossy(&whole.body);
        if whole.contains(SECRET) || hidden.iter().any(|id| whole.contains(id)) {
            let route: Vec<_> = path.split('/').take(3).collect();
            answered.borrow_mut().insert(route.join("/"));
        }
        Ok(())
    });
    checked.unwrap();
    let answered = answered.get_mut();
    for route in [
        "/v1/query",
        "/v1/feed",
        "/v1/records",
        "/v1/audit",
        "/v1/gold",
        "/v1/trace",
        "/v1/search",
        "/v1/terms",
    ] {
        assert!(
            answered.contains(route),
            "{route} never had a secret to keep: {answered:?}"
        );
    }
    cluster.stop();
}

#[test]
fn a_key_learns_nothing_of_a_hidden_record_by_naming_it() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let server = NodeServer::start(&data, &[]);
    let client = NodeClient::new(&server.url).unwrap();
    let hidden = [
        claim(&key(1), "hidden://a", "is", SECRET, 1),
        claim(&key(1), "open://", "must_use", SECRET, 1),
    ];
    for record in &hidden {
        assert!(post(&client, "/v1/assert", &envelope_json(record.envelope())).is_success());
    }
    let admin = NodeClient::new(&server.admin_url).unwrap();
    let admin = admin.with_key(commands::machine_key(&data));
    let root = client.clone().with_key(Some(make_key(&admin, &["root"]).0));
    let scopes = ["read open://a", "write open://", "audit"];
    let own = client.with_key(Some(make_key(&admin, &scopes).0));
    let send = |path: &str, record: &Record| {
        let body = envelope_json(record.envelope());
        let effect = [("effect", "true".to_owned())];
        let reply = own.post(path, &effect, "application/json", &body);
        reply.unwrap().taken().unwrap()
    };
    let ask = |client: &NodeClient, path: &str| client.get(path, &[]).unwrap().taken().unwrap();

    let (mut body, _) = claim(&key(2), "open://a", "is", "x", 2)
        .into_envelope()
        .into_parts();
    let RecordBody::Assertion(naming) = &mut body else {
        unreachable!("it is a claim")
    };
    (naming.source_hash, naming.epoch) = (Some(hidden[0].id()), Some(hidden[0].id()));
    let naming = acceptance::sign(body, &[key(2)]).unwrap();
    send("/v1/assert", &naming);
    let trace = format!("/v1/trace/{}", naming.id());
    assert!(ask(&root, &trace).to_string().contains(SECRET));
    assert!(!ask(&own, &trace).to_string().contains(SECRET));

    let vote = |on: &str, target: &Record| {
        let body = |authors, timestamp| {
            RecordBody::from(model::Vote {
                authors,
                timestamp,
                subject: subject(on),
                target: target.id(),
                weight: model::record::Weight::new(1.0).unwrap(),
            })
        };
        send("/v1/vote", &signed(body, &key(2)))
    };
    let receipt = vote("open://a", &hidden[0]);
    assert_eq!(receipt.get("target_known"), None, "{receipt}");
    // This vote takes effect, but saying so would reveal its hidden target.
    let receipt = vote("open://", &hidden[1]);
    assert_eq!(receipt.get("effect"), None, "{receipt}");

    ask(&root, "/v1/constraints?context=open://a");
    let rule = hidden[1].id().to_string();
    until("the audit has the rule", || {
        let audit = ask(&root, "/v1/audit").to_string();
        audit.contains(&rule).then_some(()).ok_or(audit)
    });
    assert!(!ask(&own, "/v1/audit").to_string().contains(&rule));
}

#[test]
fn a_revoked_key_ends_within_a_second_on_every_node_and_so_does_its_feed() {
    let cluster = ProcessCluster::start(NODES);
    let operator = operator(&cluster);
    make_key(&operator, &["root"]);
    let (own, id) = make_key(&operator, &["read *", "feed"]);
    let clients: Vec<_> = cluster
        .clients
        .iter()
        .map(|client| client.clone().with_key(Some(own.clone())))
        .collect();
    let statuses = || -> Vec<_> {
        let ask = |client: &NodeClient| client.get("/v1/predicates", &[]).unwrap().status;
        clients.iter().map(ask).collect()
    };
    until("all nodes know the key", || {
        let said = statuses();
        if said == [200; NODES] {
            Ok(())
        } else {
            Err(format!("{said:?}"))
        }
    });
    let lines = [("format", "ndjson".to_owned())];
    let feed = clients[2].stream("/v1/feed", &lines).unwrap();
    let mut feed = BufReader::new(feed);
    let mut line = String::new();
    assert!(feed.read_line(&mut line).unwrap() > 0);
    let revoke = json!({"id": id}).to_string();
    post(&operator, "/v1/admin/keys/revoke", revoke.as_bytes())
        .taken()
        .unwrap();
    let clock = SystemClock::start();
    while statuses() != [401; NODES] {
        assert!(clock.monotonic() < REVOCATION_TIMEOUT, "{:?}", statuses());
    }
    while feed.read_line(&mut line).unwrap() > 0 {}
    assert!(
        clock.monotonic() < REVOCATION_TIMEOUT,
        "the feed went on for {:?}",
        clock.monotonic()
    );
    cluster.stop();
}

#[test]
fn a_key_is_made_once_its_file_is_open_and_replaces_none() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let create = |name: &str, file: &str| {
        let made = Command::new(env!("CARGO_BIN_EXE_stemedb"))
            .args(["key", "create", name, "--root", "--out", file])
            .args(["--admin-url", &server.admin_url])
            .env("STEMEDB_DATA_DIR", folder.path())
            .current_dir(folder.path())
            .output()
            .map(without_load_notices)
            .unwrap();
        String::from_utf8(made.stderr).unwrap()
    };
    let admin = NodeClient::new(&server.admin_url).unwrap();
    assert!(create("first", "nowhere/key").contains("cannot write nowhere/key"));
    assert!(admin.get("/v1/admin/cluster", &[]).unwrap().is_success());
    assert_eq!(create("first", "one.key"), "");
    let key = std::fs::read(folder.path().join("one.key")).unwrap();
    assert!(create("second", "one.key").contains("never overwritten"));
    assert_eq!(std::fs::read(folder.path().join("one.key")).unwrap(), key);
    assert!(create("first", "two.key").contains("a key with that name exists"));
    assert!(!admin.get("/v1/admin/cluster", &[]).unwrap().is_success());
}

#[test]
fn a_script_fills_the_files_that_are_there_and_leaves_an_open_cluster_open() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let run = |words: &[&str]| {
        let done = Command::new(env!("CARGO_BIN_EXE_stemedb"))
            .arg("key")
            .args(words)
            .args(["--admin-url", &server.admin_url])
            .env("STEMEDB_DATA_DIR", folder.path())
            .current_dir(folder.path())
            .output()
            .unwrap();
        assert!(done.status.success(), "{done:?}");
        String::from_utf8(done.stdout).unwrap()
    };
    let operators = ["create", "operators", "--root", "--fill", "root.key"];
    let metrics = ["create", "metrics", "--metrics", "--fill", "metrics.key"];
    assert!(run(&operators).contains("stays open"));
    std::fs::write(folder.path().join("metrics.key"), "").unwrap();
    assert!(run(&metrics).contains("the cluster is open"));

    std::fs::write(folder.path().join("root.key"), "").unwrap();
    run(&operators);
    run(&metrics);
    let keys = ["root.key", "metrics.key"].map(|file| run(&["show", file]));
    assert!(keys.iter().all(|key| key.starts_with("sdb_")));
    assert!(run(&operators).contains("has its key"));
    assert_eq!(run(&["show", "root.key"]), keys[0]);
    let mode = std::fs::metadata(folder.path().join("root.key")).unwrap();
    assert_eq!(mode.permissions().mode() & 0o777, 0o600);
}

#[test]
fn the_first_key_closes_tiers_only_if_no_node_has_a_claim() {
    for has_claim in [false, true] {
        let cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
        if has_claim {
            let body = envelope_json(claim(&key(1), "open://a", "is", "one", 1).envelope());
            assert!(post(&cluster.clients[0], "/v1/assert", &body).is_success());
            until("both owners have the claim", || cluster.rested());
        }
        let empty = (0..NODES)
            .find(|node| cluster.own_records(*node).is_empty())
            .unwrap();
        let own = commands::machine_key(&cluster.data_dir(empty));
        let operator = cluster.admins[empty].clone().with_key(own);
        make_key(&operator, &["root"]);
        let authorities = operator.get("/v1/admin/authorities", &[]).unwrap();
        assert_eq!(authorities.taken().unwrap()["tiers_open"], has_claim);
    }
}
