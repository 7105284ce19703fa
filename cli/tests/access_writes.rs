//! A key limited to prefixes learns nothing by writing. A record that refers to a hidden record
//! gets the same response as one that refers to a missing record, and all admin routes refuse the
//! key.

use crate::access::{NODES, SECRET, make_key, operator, store};
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::key;
use api_types::json::{envelope_json, parse_envelope};
use model::{AgentId, Record, RecordId, acceptance};
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, TestRunner};
use serde_json::{Value, json};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use stemedb_client::{NodeClient, NodeReply};

const SUBJECTS: [&str; 4] = ["open://a", "open://a/below", "open://ab", "hidden://a"];
const KINDS: [(&str, &str); 10] = [
    ("/v1/assert", "assertion"),
    ("/v1/vote", "vote"),
    ("/v1/aliases", "alias"),
    ("/v1/retract", "retraction"),
    ("/v1/sources", "source"),
    ("/v1/epoch", "epoch"),
    ("/v1/gold", "gold_standard"),
    ("/v1/outcomes", "outcome"),
    ("/v1/predicates", "predicate"),
    ("/v1/rules", "predicate_rule"),
];
/// Key numbers of an author of hidden records, an unrelated agent, and the curator.
const SIGNERS: [u8; 3] = [1, 5, 9];

/// Describes a record to submit with the access key under test.
#[derive(Clone, Copy, Debug)]
struct SentRecord {
    kind: &'static str,
    subject: &'static str,
    signer: u8,
    /// Selects one of three forms of this record kind.
    variant: usize,
}

impl SentRecord {
    /// Builds the envelope, referring to `target` wherever the kind allows. `number` makes the
    /// record unique.
    fn naming(self, target: &str, number: u64) -> Vec<u8> {
        let Self { subject, .. } = self;
        let object = json!({"type": "Reference", "value": "hidden://a"});
        let mut body = match self.kind {
            "assertion" => json!({
                "subject": subject, "predicate": format!("p{number}"), "object": object,
                "confidence": 1, "source_class": "expert", "lifecycle": "approved",
                (["source_hash", "parent_hash", "epoch"][self.variant]): target,
            }),
            "vote" => json!({"subject": subject, "target": target, "weight": 1}),
            "alias" => {
                json!({
                    "from": subject,
                    "to": (["open://a/other", "open://hidden", "hidden://vector"][self.variant]),
                })
            }
            "retraction" if self.variant == 0 => {
                json!({"target": target, "reason": ""})
            }
            "retraction" => json!({"subject": subject, "target": target, "reason": ""}),
            "source" => {
                json!({"title": target, "url": "", "content": "", "source_class": "expert"})
            }
            "epoch" => json!({"name": "next", "supersedes": [target], "supersession": "replaces"}),
            "gold_standard" => json!({"subject": subject, "predicate": "is", "object": object}),
            "outcome" => json!({"agent": target, "correct": true, "claim": target, "gold": target}),
            "predicate_rule" => json!({"predicate": "is", "prefix": subject, "sources": [target]}),
            _ => json!({"predicate": "is", "cardinality": "one"}),
        };
        let signer = key(self.signer);
        let agent = AgentId(signer.verifying_key().to_bytes()).to_string();
        body["kind"] = self.kind.into();
        body["timestamp"] = (1_700_000_000_000 + number).into();
        body["signatures"] = json!([{"agent_id": agent, "signature": "0".repeat(128)}]);
        let unsigned = parse_envelope(body.to_string().as_bytes(), None).unwrap();
        let record = acceptance::sign(unsigned.into_parts().0, &[signer]).unwrap();
        envelope_json(record.envelope())
    }
}

/// Lists the paths that accept `method`, according to the listener's `openapi.json`.
fn paths(client: &NodeClient, method: &str) -> Vec<String> {
    let document = client
        .get("/v1/openapi.json", &[])
        .unwrap()
        .taken()
        .unwrap();
    let paths = document["paths"].as_object().unwrap();
    for methods in paths.values() {
        let mut methods = methods.as_object().unwrap().keys();
        assert!(methods.all(|method| method == "get" || method == "post"));
    }
    let paths = paths
        .iter()
        .filter(|(_, methods)| methods[method].is_object());
    paths.map(|(path, _)| path.clone()).collect()
}

/// Returns a response's status and body, without the fields that vary between writes.
fn comparable(reply: &NodeReply) -> (u16, Value) {
    let mut answer: Value = serde_json::from_slice(&reply.body).unwrap();
    for field in ["id", "received_at", "copies", "request_id", "write_token"] {
        answer.as_object_mut().unwrap().remove(field);
    }
    (reply.status, answer)
}

/// Creates a key with `scopes`, waits until all nodes know it, and returns a client for each node.
fn clients_with(cluster: &ProcessCluster, scopes: &[&str]) -> Vec<NodeClient> {
    let (key, _) = make_key(&operator(cluster), scopes);
    let clients = cluster.clients.iter();
    let clients: Vec<_> = clients
        .map(|client| client.clone().with_key(Some(key.clone())))
        .collect();
    for (client, stranger) in clients.iter().zip(&cluster.clients) {
        until("the node knows the key", || {
            let status = |client: &NodeClient| client.get("/v1/predicates", &[]).unwrap().status;
            let statuses = [status(client), status(stranger)];
            (statuses == [200, 401])
                .then_some(())
                .ok_or(format!("{statuses:?}"))
        });
    }
    clients
}

#[test]
#[ignore = "a soak"]
fn a_write_that_names_a_hidden_record_is_answered_like_one_that_names_none() {
    let cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
    let (mut records, ids) = store(&cluster);
    // Skip sources: they have no subject, and become visible through any claim that cites them.
    records.retain(|record| record.envelope().body().kind() != Some(model::RecordKind::Source));
    let hidden = records.iter().map(Record::id);
    let hidden: Vec<_> = hidden.filter(|id| ids.contains(&id.to_string())).collect();
    let root = clients_with(&cluster, &["root"]);
    let own = clients_with(&cluster, &["read open://a", "write open://"]);
    let mut routes = paths(&own[0], "post");
    // These routes accept no records. Queries are tested in `access::`, acts in `mcp::keys`,
    // previews in `rules::`, and the rest below.
    let others = [
        "/v1/query",
        "/v1/search",
        "/v1/acts",
        "/v1/rules/preview",
        "/v1/login",
        "/v1/logout",
    ];
    routes.retain(|path| !others.contains(&path.as_str()));
    let number = Cell::new(0);
    let differs = RefCell::new(BTreeSet::new());
    let choices = (any::<[Index; 6]>(), 0..3_usize);
    let checked = TestRunner::new(Config::with_cases(200)).run(&choices, |(choices, variant)| {
        let [route, kind, subject, signer, target, node] = choices;
        let path = route.get(&routes);
        let target = target.get(&hidden);
        let (kind, media, parameters) = match KINDS.iter().find(|(known, _)| known == path) {
            Some((_, kind)) => (
                *kind,
                "application/json",
                vec![("effect", "true".to_owned())],
            ),
            None => {
                prop_assert_eq!(path, "/v1/records", "a new route needs a body here");
                (kind.get(&KINDS).1, "application/x-ndjson", Vec::new())
            }
        };
        let record = SentRecord {
            kind,
            subject: SUBJECTS[subject.index(SUBJECTS.len())],
            signer: *signer.get(&SIGNERS),
            variant,
        };
        let send_pair = |client: &NodeClient, record: SentRecord| {
            [*target, RecordId(target.0.map(|byte| !byte))].map(|target| {
                number.set(number.get() + 1);
                let body = record.naming(&target.to_string(), number.get());
                comparable(&client.post(path, &parameters, media, &body).unwrap())
            })
        };
        let [named, unnamed] = send_pair(node.get(&own), record);
        let reply_text = named.1.to_string();
        prop_assert!(
            named.0 < 300 || named.0 == 403,
            "{path} {record:?}: {reply_text}"
        );
        prop_assert_eq!(&named, &unnamed, "{} {:?}", path, record);
        prop_assert!(
            !reply_text.contains(SECRET),
            "{path} {record:?}: {reply_text}"
        );
        prop_assert!(
            !ids.iter().any(|id| reply_text.contains(id)),
            "{path} {record:?}: {reply_text}"
        );
        // With full access the two responses can differ, which proves that there is something to
        // leak.
        let [named, unnamed] = send_pair(
            node.get(&root),
            SentRecord {
                signer: 5,
                ..record
            },
        );
        if named != unnamed {
            differs.borrow_mut().insert(path.clone());
        }
        Ok(())
    });
    checked.unwrap();
    let differs = differs.into_inner();
    assert!(
        differs.contains("/v1/vote") || differs.contains("/v1/retract"),
        "{differs:?}"
    );
    cluster.stop();
}

#[test]
fn a_key_without_operate_gets_nothing_from_the_routes_of_operators_and_logins() {
    let cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
    store(&cluster);
    clients_with(&cluster, &["root"]);
    let scopes = ["read *", "write *", "feed", "export", "audit"];
    let (own, _) = make_key(&operator(&cluster), &scopes);
    let admin = cluster.admins[0].clone().with_key(Some(own.clone()));
    let client = cluster.clients[0].clone().with_key(Some(own));
    let send = |client: &NodeClient, path: &str| client.post(path, &[], "application/json", b"{}");
    let open = ["/v1/health", "/v1/ready", "/v1/openapi.json", "/v1/login"];
    let logins = ["/v1/login", "/v1/logout"];
    let gets = paths(&operator(&cluster), "get");
    let posts = paths(&operator(&cluster), "post");
    assert!(gets.len() >= 10 && posts.len() >= 10);
    for path in gets.iter().filter(|path| !open.contains(&path.as_str())) {
        assert_eq!(admin.get(path, &[]).unwrap().status, 403, "{path}");
    }
    for path in posts.iter().filter(|path| !logins.contains(&path.as_str())) {
        assert_eq!(send(&admin, path).unwrap().status, 403, "{path}");
    }
    for path in logins {
        for listener in [&client, &admin] {
            let status = send(listener, path).unwrap().status;
            assert!((400..500).contains(&status), "{path}");
        }
    }
    cluster.stop();
}
