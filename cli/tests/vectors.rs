//! Vectors that are added to claims later, in a cluster.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{claim, key};
use model::Timestamp;
use model::record::{ModelName, Vector};
use serde_json::Value;
use stemedb_client::NodeClient;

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
    let model = ModelName::new("m").unwrap();
    let lacks = |count: usize| {
        until("the list is current", || {
            match client.unembedded(&model, &[]) {
                Ok(page) if page.claims.len() == count => Ok(()),
                other => Err(format!("{other:?}")),
            }
        });
    };
    lacks(4);
    let page = client.unembedded(&model, &[]).unwrap();
    assert_eq!(page.claims[0].text, "a://3 is here");
    let vectors = page
        .claims
        .iter()
        .map(|it| (it, Vector::new(&[0.5, 0.0]).unwrap()));
    client
        .add_vectors(&model, vectors, &key(2), Timestamp::EPOCH)
        .unwrap();
    lacks(0);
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
    let are_gone = subjects.map(|subject| embeddings(client, subject).is_empty());
    assert_eq!(are_gone, [true, true, true, false]);
    finds(client, Some("m"), 1);
    lacks(1);
    cluster.stop();
}
