//! Vectors that are added to claims later, in a cluster.

use crate::erasure::{back_up, files_with, with_backups};
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{NodeServer, claim, key};
use api_types::answer::UnembeddedClaim;
use api_types::json::envelope_json;
use model::Timestamp;
use model::record::{Embedding, ModelName, OpaqueKind as _, Vector};
use serde_json::Value;
use stemedb_client::{NodeClient, sign};

/// Waits until searches and queries with a vector of `model` both find this many questions.
fn finds(client: &NodeClient, model: Option<&str>, count: usize) {
    let mut terms = vec![("vector", "1,0".to_owned())];
    terms.extend(model.map(|name| ("model", name.to_owned())));
    for (path, list) in [("/v1/search", "hits"), ("/v1/query", "answers")] {
        until(&format!("{path} finds {count} by {model:?}"), || {
            let page: Value =
                serde_json::from_slice(&client.get(path, &terms).unwrap().body).unwrap();
            let found = page["result"][list].as_array().map(Vec::len);
            (found == Some(count)).then_some(()).ok_or(page)
        });
    }
}

fn model_name() -> ModelName {
    ModelName::new("m").unwrap()
}

/// Waits until `count` claims lack a vector of this length, and returns them.
fn lacking(client: &NodeClient, dimensions: usize, count: usize) -> Vec<UnembeddedClaim> {
    let mut claims = Vec::new();
    until("the list is current", || {
        match client.unembedded(&model_name(), dimensions, &[]) {
            Ok(page) if page.claims.len() == count => {
                claims = page.claims;
                Ok(())
            }
            other => Err(format!("{other:?}")),
        }
    });
    claims
}

/// Gives each of the claims the same vector.
fn add(client: &NodeClient, claims: &[UnembeddedClaim], elements: &[f64]) {
    let vectors = claims.iter().map(|it| (it, Vector::new(elements).unwrap()));
    client
        .add_vectors(&model_name(), vectors, &key(2), Timestamp::EPOCH)
        .unwrap();
}

/// Returns the ids of the embeddings on a subject.
fn embeddings(client: &NodeClient, subject: &str) -> Vec<String> {
    let terms = [
        ("kind", "embedding"),
        ("subject", subject),
        ("from", "start"),
        ("follow", "false"),
        ("format", "ndjson"),
    ];
    let reply = client
        .get("/v1/feed", &terms.map(|(name, it)| (name, it.to_owned())))
        .unwrap();
    assert!(reply.is_success());
    let lines = serde_json::Deserializer::from_slice(&reply.body).into_iter::<Value>();
    let records = lines
        .map(Result::unwrap)
        .filter(|it| it["record"].is_object());
    records
        .map(|it| it["id"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn a_later_vector_changes_no_answer_serves_one_model_and_is_erased_with_its_claim() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let client = &cluster.clients[0];
    let subjects = ["a://0", "a://1", "a://2", "a://3"];
    let claims = subjects.map(|subject| claim(&key(1), subject, "is", "here", 1));
    for claim in &claims {
        client.submit(claim).unwrap();
    }
    let answers = || client.get("/v1/query", &[]).unwrap().taken().unwrap()["result"].take();
    let before = answers();
    let listed = lacking(client, 2, 4);
    assert_eq!(listed[0].text, "a://3 is here");
    add(client, &listed, &[0.5, 0.0]);
    lacking(client, 2, 0);
    assert_eq!(answers(), before);
    for client in &cluster.clients {
        finds(client, Some("m"), 4);
        finds(client, Some("other"), 0);
        finds(client, None, 0);
    }

    cluster.done(
        1,
        &["record", "erase", &claims[0].id().to_string(), "--yes"],
    );
    cluster.done(1, &["record", "erase", "--subject", subjects[1], "--yes"]);
    cluster.done(
        1,
        &[
            "record",
            "erase",
            &embeddings(client, subjects[2])[0],
            "--yes",
        ],
    );
    // These vectors were being made during the erasures. One node does not own their claim.
    for client in &cluster.clients {
        add(client, &listed[2..], &[0.5, 0.25]);
    }
    let are_gone = subjects.map(|subject| embeddings(client, subject).is_empty());
    assert_eq!(are_gone, [true, true, true, false]);
    finds(client, Some("m"), 1);
    lacking(client, 2, 1);
    cluster.stop();
}

#[test]
fn a_vector_that_only_a_stopped_node_held_is_erased_when_that_node_returns() {
    let mut cluster = ProcessCluster::start(3);
    let fact = claim(&key(1), "a://0", "is", "here", 1);
    cluster.clients[0].submit(&fact).unwrap();
    let stated = fact.envelope().body().assertion().unwrap();
    let embedding = Embedding {
        authors: stated.authors.clone(),
        timestamp: Timestamp::EPOCH,
        subject: stated.subject.clone(),
        target: fact.id(),
        model: model_name(),
        vector: Vector::new(&[1.0, 0.0]).unwrap(),
    };
    let embedding = sign(embedding.into_opaque(), &key(1)).unwrap();
    until("both owners have the claim", || cluster.rested());
    (1..3).for_each(|node| cluster.kill(node));
    let body = envelope_json(embedding.envelope());
    let ack = [("ack", "1".to_owned())];
    let reply = cluster.clients[0].post("/v1/records", &ack, "application/x-ndjson", &body);
    let said = String::from_utf8(reply.unwrap().body).unwrap();
    assert!(said.contains("\"created\""), "{said}");

    cluster.kill(0);
    (1..3).for_each(|node| cluster.run(node));
    let id = fact.id().to_string();
    let is_gone = |client: &NodeClient, id: &str| {
        let status = client
            .get(&format!("/v1/records/{id}"), &[])
            .map(|it| it.status);
        matches!(status, Ok(410))
            .then_some(())
            .ok_or(format!("{status:?}"))
    };
    until("the claim is erased", || {
        cluster.command(1, &["record", "erase", &id, "--yes", "--no-wait"]);
        is_gone(&cluster.clients[1], &id)
    });
    cluster.run(0);
    for client in &cluster.clients {
        until("the vector is erased", || {
            is_gone(client, &embedding.id().to_string())
        });
    }
    cluster.stop();
}

#[test]
fn a_claim_has_a_vector_for_each_length_of_a_model() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let client = NodeClient::new(&server.url).unwrap();
    let plain = claim(&key(1), "a://0", "is", "here", 1);
    let mut with_vector = plain.envelope().body().assertion().unwrap().clone();
    with_vector.vector = Vector::new(&[1.0]).unwrap();
    with_vector.meta.set_model(&model_name());
    client.submit(&sign(with_vector, &key(1)).unwrap()).unwrap();

    add(&client, &lacking(&client, 2, 1), &[1.0, 0.0]);
    add(&client, &lacking(&client, 3, 1), &[0.0, 0.0, 1.0]);
    for dimensions in [3, 2, 1] {
        lacking(&client, dimensions, 0);
    }
    finds(&client, Some("m"), 1);
    for dimensions in [0, Vector::COUNT_MAX + 1] {
        client
            .unembedded(&model_name(), dimensions, &[])
            .unwrap_err();
    }
    server.terminate();
}

#[test]
fn a_backup_keeps_embeddings_until_their_claims_are_erased() {
    let (cluster, backups) = with_backups();
    let client = &cluster.clients[0];
    for subject in ["a://0", "a://1"] {
        client
            .submit(&claim(&key(1), subject, "is", "here", 1))
            .unwrap();
    }
    let listed = lacking(client, 2, 2);
    add(client, &listed[..1], &[127.0, 11.0]);
    add(client, &listed[1..], &[127.0, 22.0]);
    until("every owner has the embeddings", || cluster.rested());
    back_up(&cluster);
    let are_kept = || ["[127,11]", "[127,22]"].map(|it| !files_with(&backups, it).is_empty());
    let restored_node_finds = |count: usize| {
        let folder = tempfile::tempdir_in(cluster.folder()).unwrap();
        let from = backups.to_str().unwrap();
        let to = folder.path().to_str().unwrap();
        cluster.done(0, &["restore", "--from", from, "--data-dir", to]);
        let server = NodeServer::start(folder.path(), &[]);
        finds(&NodeClient::new(&server.url).unwrap(), Some("m"), count);
        server.terminate();
    };
    assert_eq!(are_kept(), [true, true]);
    restored_node_finds(2);

    cluster.done(0, &["record", "erase", &listed[0].id, "--yes", "--backups"]);
    assert_eq!(are_kept(), [false, true]);
    restored_node_finds(1);
    cluster.stop();
}
