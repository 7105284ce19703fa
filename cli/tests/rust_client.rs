//! The Rust client against three nodes with access keys.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{NodeServer, access_key, key, program};
use model::acts::ActKind;
use model::record::{Authors, Object, OpaqueKind as _, Predicate, PredicateAlias, Text};
use model::{AgentId, RecordBody, Timestamp};
use std::process::Command;
use stemedb_client::api_types::acts::ActRequest;
use stemedb_client::api_types::answer::Answer;
use stemedb_client::{ClientError, NodeClient, claim, sign};

/// A subject with characters that must be escaped in a URL.
const SUBJECT: &str = "team://a/São Tomé+1&x=%20#?";

#[test]
fn a_rust_program_writes_at_one_node_and_reads_at_another_within_its_rights() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let file = cluster.folder().join("root.key");
    let made = Command::new(program())
        .args(["key", "add", "root", "--root", "--out"])
        .arg(&file)
        .env("STEMEDB_ADMIN_URL", cluster.admins[0].url())
        .env("STEMEDB_DATA_DIR", cluster.data_dir(0))
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    let question = [("subject", SUBJECT), ("consistency", "all")];
    until("the last node wants a key", || {
        match cluster.clients[2].query(&question) {
            Err(ClientError::Problem { status: 401, .. }) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
    let at = |node: usize| {
        cluster.clients[node]
            .clone()
            .with_key(Some(access_key(&file)))
    };
    let state = |author, city: &str| {
        let value = Object::Text(Text::new(city).unwrap());
        let claim = claim(&key(author), SUBJECT, "capital", value, Timestamp::EPOCH).unwrap();
        at(0).submit(&sign(claim, &key(author)).unwrap()).unwrap()
    };
    for (author, city) in [(1, "Sucre"), (2, "Sucre"), (3, "La Paz")] {
        let receipt = state(author, city);
        assert_eq!((&*receipt.status, receipt.copies), ("created", 2));
    }
    assert_eq!(state(1, "Sucre").status, "exists");

    let page = at(2).query(&question).unwrap();
    let [Answer::Decision(decided)] = page.result.answers.as_slice() else {
        panic!("{page:?}")
    };
    assert_eq!(decided.subject, SUBJECT);
    assert_eq!(decided.winner.as_ref().unwrap().object.to_string(), "Sucre");
    let refused = at(2)
        .query(&[("subject", SUBJECT), ("lens", "luck")])
        .unwrap_err();
    assert!(refused.is_refusal(), "{refused:?}");
    assert!(refused.to_string().starts_with("lens: "), "{refused}");

    // Predicate aliases have no dedicated route.
    let alias = PredicateAlias {
        authors: Authors::new(vec![AgentId(key(1).verifying_key().to_bytes())]).unwrap(),
        timestamp: Timestamp::EPOCH,
        from: Predicate::new("seat").unwrap(),
        to: Predicate::new("capital").unwrap(),
    };
    let alias = sign(RecordBody::Opaque(Box::new(alias.into_opaque())), &key(1)).unwrap();
    let writer = at(1);
    assert_eq!(writer.submit(&alias).unwrap().status, "created");
    assert!(writer.session().token().is_some());
    cluster.stop();
}

#[test]
fn a_subject_that_is_too_large_for_one_round_is_forgotten_in_several() {
    let folder = tempfile::tempdir().unwrap();
    let node = NodeServer::start(folder.path(), &[]);
    let client = NodeClient::new(&node.url).unwrap();
    let agent = AgentId(key(1).verifying_key().to_bytes());
    let request = |kind| ActRequest::new(kind, agent, Timestamp::EPOCH, SUBJECT);
    let pages = vec![Object::Text(Text::new("-".repeat(60_000)).unwrap()); 10];
    for (predicate, year) in [("a", "2019"), ("b", "2019"), ("b", "2020"), ("c", "2020")] {
        let act = ActRequest {
            predicate: Some(predicate.into()),
            period: Some(year.into()),
            ..request(ActKind::Say)
        };
        client.act(&act.with_values(&pages, None), &key(1)).unwrap();
    }
    let years = || {
        let answers = client.periods(SUBJECT, "b").unwrap();
        Vec::from_iter(
            answers
                .iter()
                .filter_map(|it| Some(it.period()?.label.clone())),
        )
    };
    assert_eq!(years(), ["2019", "2020"]);
    let done = client.act(&request(ActKind::Forget), &key(1)).unwrap();
    assert_eq!((done.retracted.len(), done.effect.ended.count), (40, 40));
    assert!(years().is_empty());
}
