//! A copy maintained from a table's change stream stays equal to the table after every kind of
//! change.

use crate::aliased_reads::{AliasCluster, in_year, retraction, same, same_predicate, says};
use crate::resolved_table::{random_claims, rows};
use crate::support::cluster::{ProcessCluster, until};
use crate::support::folder::NodeFolder;
use crate::support::{NodeServer, copy_folder, key};
use api_types::answer::{ResolvedRow, TableChanges};
use api_types::json::envelope_json;
use model::record::Validity;
use model::{Record, RecordBody, Stamp, acceptance};
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use stemedb_client::NodeClient;

#[derive(Default)]
struct KeptRows {
    rows: BTreeMap<String, Vec<ResolvedRow>>,
    cursor: Option<String>,
    resets: usize,
}

struct TableSubscriber {
    client: NodeClient,
    query: &'static str,
    kept: Arc<Mutex<KeptRows>>,
}

impl KeptRows {
    fn apply(&mut self, batch: TableChanges) {
        if batch.reset {
            self.rows.clear();
            self.resets += 1;
        }
        for change in batch.changes {
            assert_ne!(change.before.as_ref(), Some(&change.rows));
            let had = self
                .rows
                .insert(change.subject, change.rows)
                .unwrap_or_default();
            assert_eq!(change.before.as_ref().unwrap_or(&had), &had);
        }
        self.cursor = Some(batch.cursor);
    }

    /// Applies all changes since the last call, and checks the copy against the table.
    #[track_caller]
    fn catch_up(&mut self, client: &NodeClient) {
        until("the stream ends with a current copy", || {
            let mut terms = vec![("format", "ndjson".into()), ("follow", "false".into())];
            terms.extend(self.cursor.clone().map(|it| ("from", it)));
            let body = client.stream("/v1/table/changes", &terms);
            let mut ending = Err("no batch".to_owned());
            for line in BufReader::new(body.map_err(|it| it.to_string())?).lines() {
                let batch: TableChanges = serde_json::from_str(&line.unwrap()).unwrap();
                ending = (batch.current.then_some(())).ok_or(format!("{:?}", batch.error));
                self.apply(batch);
            }
            ending
        });
        let copy = Vec::from_iter(self.rows.values().flatten());
        assert_eq!(json!(copy), json!(rows(client, "limit=1000")));
    }
}

impl TableSubscriber {
    /// Starts following the table's changes, switching to another node after every `batches`
    /// batches.
    #[expect(
        clippy::disallowed_methods,
        reason = "it is a client of real processes"
    )]
    fn start(clients: &[NodeClient], query: &'static str, batches: usize) -> Self {
        let kept = Arc::<Mutex<KeptRows>>::default();
        let shared = Arc::downgrade(&kept);
        let nodes = clients.to_vec();
        std::thread::spawn(move || {
            for node in nodes.iter().rev().cycle() {
                let Some(kept) = shared.upgrade() else { return };
                let pairs = query
                    .split('&')
                    .filter_map(|pair| pair.split_once('='))
                    .chain([("format", "ndjson")]);
                let mut terms = Vec::from_iter(pairs.map(|(name, text)| (name, text.to_owned())));
                terms.extend(kept.lock().unwrap().cursor.clone().map(|it| ("from", it)));
                let Ok(body) = node.stream("/v1/table/changes", &terms) else {
                    std::thread::sleep(Duration::from_millis(100));
                    continue;
                };
                for line in BufReader::new(body)
                    .lines()
                    .map_while(Result::ok)
                    .take(batches)
                {
                    kept.lock()
                        .unwrap()
                        .apply(serde_json::from_str(&line).unwrap());
                }
            }
        });
        Self {
            client: clients[0].clone(),
            query,
            kept,
        }
    }

    /// Waits until the copy equals the table.
    fn level(&self, after: &str) -> String {
        let mut table = json!([]);
        until(
            &format!("the copy of {} is level after {after}", self.query),
            || {
                table = json!(rows(&self.client, self.query));
                let copy = json!(Vec::from_iter(
                    self.kept.lock().unwrap().rows.values().flatten()
                ));
                (copy == table)
                    .then_some(())
                    .ok_or_else(|| format!("{copy}\n{table}"))
            },
        );
        table.to_string()
    }
}

#[test]
fn a_copy_that_is_kept_from_the_changes_equals_the_table() {
    let mut cluster = AliasCluster::start();
    let claims = random_claims();
    cluster.store(&claims[..100]);
    let subscribers = [
        TableSubscriber::start(&cluster.0.clients, "marks=true&sources=true", usize::MAX),
        TableSubscriber::start(
            &cluster.0.clients,
            "prefix=r://b&columns=y&where=x = red",
            3,
        ),
        TableSubscriber::start(&cluster.clients_with(&["read r://a"]), "valid_at=now", 4),
    ];
    let mut last = <[String; 3]>::default();
    let mut assert_changed_by = |cause: &str| {
        let tables = subscribers.each_ref().map(|it| it.level(cause));
        assert_ne!(tables, last, "{cause}");
        assert!(!tables[2].contains("r://b"));
        last = tables;
    };
    assert_changed_by("the first claims");
    cluster.store(&claims[100..]);
    assert_changed_by("claims and retractions");
    let alias = same("r://a/1", "r://b/2");
    cluster.store(&[alias.clone(), same_predicate("y", "z")]);
    assert_changed_by("aliases");
    let stamps = cluster.store(&[says(1, "r://a/1", "new", "there")]);
    assert_changed_by("a claim under another name");

    let mut offer = says(1, "r://a/9", "offer", "ends")
        .envelope()
        .body()
        .assertion()
        .unwrap()
        .clone();
    offer.validity =
        Validity::new(None, Some(Stamp::end_of_ms(stamps[0].ms() + 12_000).into())).unwrap();
    cluster.store(&[acceptance::sign(RecordBody::Assertion(Box::new(offer)), &[key(1)]).unwrap()]);
    until("the offer ends", || {
        (!subscribers[2].level("its end").contains("offer"))
            .then_some(())
            .ok_or("it holds")
    });
    assert_changed_by("a period");
    cluster.learn(&json!({}));
    cluster.store(&[says(1, "r://a/8", "new", "after learning")]);
    assert_changed_by("learning");
    assert!(
        subscribers
            .iter()
            .all(|it| it.kept.lock().unwrap().resets == 1)
    );

    // Each request advances the erasure, so repeat it until the erasure is complete.
    until("the subject is erased", || {
        let report = cluster.operate("/v1/admin/erase/subject", &json!({"subject": "r://a/0"}));
        (report["status"] == "erased").then_some(()).ok_or(report)
    });
    assert_changed_by("an erasure");
    cluster.0.kill(2);
    for record in [
        says(1, "r://a/7", "new", "without a node"),
        retraction(&alias),
    ] {
        until("it is stored", || {
            cluster.0.clients[0].submit(&record).map(drop)
        });
        assert_changed_by("a write while no time becomes stable");
    }
}

#[test]
#[ignore = "a slow variant"]
fn changes_flow_while_a_node_is_down_and_another_restarts() {
    let mut cluster = ProcessCluster::start(3);
    let clients = cluster.clients.clone();
    // Each edition has more rows than may be sent early.
    let write = |edition: &str| {
        for row in 0..200 {
            let claim = says(1, &format!("n://{row}"), edition, &"lorem ".repeat(1_200));
            until("it is stored", || clients[0].submit(&claim).map(drop));
        }
    };
    let follower = TableSubscriber::start(&clients[..2], "prefix=n://", usize::MAX);
    let mut polled = KeptRows::default();
    polled.catch_up(&clients[2]);

    cluster.kill(2);
    write("first");
    polled.catch_up(&clients[0]);
    follower.level("the first edition");
    cluster.terminate(1);
    cluster.run(1);
    write("second");
    polled.catch_up(&clients[1]);
    KeptRows::default().catch_up(&clients[1]);
    follower.level("the second edition");

    cluster.run(2);
    until("the node is back", || cluster.replicated());
    polled.catch_up(&clients[2]);
    follower.level("the node's return");
    assert_eq!((polled.rows.len(), polled.resets), (200, 1));
}

#[test]
#[ignore = "a slow variant"]
fn claims_that_only_the_absent_node_had_reach_the_copy_when_it_returns() {
    let mut cluster = ProcessCluster::start(3);
    let clients = cluster.clients.clone();
    cluster.kill(0);
    cluster.kill(1);
    for row in 0..12 {
        let body = envelope_json(says(1, &format!("n://{row}"), "is", "late").envelope());
        until("one node stores it", || {
            let ack = [("ack", "1".to_owned())];
            let reply = clients[2].post("/v1/assert", &ack, "application/json", &body);
            reply.unwrap().taken().map(drop)
        });
    }
    cluster.kill(2);
    cluster.run(0);
    cluster.run(1);
    let follower = TableSubscriber::start(&clients[..1], "prefix=n://", usize::MAX);
    let mut polled = KeptRows::default();
    polled.catch_up(&clients[1]);
    assert!(polled.rows.is_empty());

    cluster.run(2);
    until("the table has the claims", || {
        let count = rows(&clients[0], "prefix=n://").len();
        (count == 12).then_some(()).ok_or(count)
    });
    follower.level("the node's return");
    polled.catch_up(&clients[0]);
    assert_eq!((polled.rows.len(), polled.resets), (12, 2));
}

#[test]
fn a_cursor_survives_a_restart_but_not_a_folder_that_was_put_back() {
    let parent = tempfile::tempdir().unwrap();
    let [folder, backup] = ["folder", "backup"].map(|name| parent.path().join(name));
    let mut kept = KeptRows::default();
    let mut resets_after_writing = |folder: &std::path::Path, subject| {
        let server = NodeServer::start(folder, &[]);
        let client = NodeClient::new(&server.url).unwrap();
        client.submit(&says(1, subject, "is", "there")).unwrap();
        kept.catch_up(&client);
        assert!(server.terminate().success());
        kept.resets
    };
    assert_eq!(resets_after_writing(&folder, "p://kept"), 1);
    copy_folder(&folder, &backup);
    assert_eq!(resets_after_writing(&folder, "p://lost"), 1);
    assert_eq!(resets_after_writing(&backup, "p://new"), 2);
}

#[test]
fn an_erasure_at_a_single_node_reaches_the_copy() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let client = NodeClient::new(&server.url).unwrap();
    for subject in ["e://kept", "e://secret"] {
        client.submit(&says(1, subject, "is", "there")).unwrap();
    }
    let subscriber = TableSubscriber::start(&[client], "prefix=e://", usize::MAX);
    assert!(subscriber.level("the claims").contains("secret"));

    let order = json!({"subject": "e://secret"}).to_string();
    let admin = NodeClient::new(&server.admin_url).unwrap();
    let reply = admin.post(
        "/v1/admin/erase/subject",
        &[],
        "application/json",
        order.as_bytes(),
    );
    reply.unwrap().taken().unwrap();
    until("the copy lacks it", || {
        let table = subscriber.level("the erasure");
        (!table.contains("secret")).then_some(()).ok_or(table)
    });
}

#[test]
fn an_undated_value_is_no_change_when_its_rows_get_periods() {
    let node = NodeFolder::start();
    let client = NodeClient::new(&node.node.url).unwrap();
    let store = |record: Record| client.submit(&record).unwrap().received_at.unwrap();
    let mut last = store(says(1, "c://a", "name", "Lima"));
    // An equal value in a second year counts as a change. The undated name that the new row repeats
    // does not.
    for year in [30, 32] {
        let stored = store(in_year(year, 1, says(1, "c://a", "mayor", "Ann")));
        let printed = node.prints(&format!("show changes --prefix c:// --from {last}"));
        assert_eq!(printed.lines().count(), 1, "{printed}");
        assert!(printed.starts_with("+ c://a  mayor ("), "{printed}");
        assert!(printed.ends_with(")  Ann\n"), "{printed}");
        last = stored;
    }
    let table = rows(&client, "prefix=c://");
    let cells = json!({"mayor": {"value": "Ann"}, "name": {"value": "Lima", "undated": true}});
    assert_eq!(table.len(), 2);
    assert!(table.iter().all(|row| row["cells"] == cells), "{table:?}");
}

#[test]
fn a_mistyped_column_of_the_changes_is_named_once() {
    let node = NodeFolder::start();
    let client = NodeClient::new(&node.node.url).unwrap();
    let receipt = client.submit(&says(1, "m://a", "name", "Lima")).unwrap();
    client.submit(&says(1, "m://a", "land", "Peru")).unwrap();
    let first = node.warns("show changes --predicate name land nmae");
    let cursor = first.split_whitespace().last().unwrap().to_owned();
    for from in ["start".to_owned(), receipt.received_at.unwrap(), cursor] {
        let line = format!("show changes --from {from} --predicate name land nmae");
        let warned = node.warns(&line);
        let named = Vec::from_iter(warned.lines().filter(|it| it.starts_with("No value")));
        assert_eq!(named, ["No value holds for nmae."], "{warned}");
    }
}
