//! Queries by the last segments of subjects, in a cluster.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{claim, key};
use stemedb_client::NodeClient;

/// Lists the questions of all pages.
fn listed(client: &NodeClient, terms: &[(&str, &str)]) -> Vec<String> {
    let mut questions = Vec::new();
    let mut cursor = None::<String>;
    loop {
        let mut terms = terms.to_vec();
        terms.push(("tail", "tls/verify"));
        terms.extend(cursor.as_deref().map(|it| ("cursor", it)));
        let page = client.query(&terms).unwrap();
        for answer in &page.result.answers {
            let (subject, predicate) = answer.question();
            questions.push(format!("{subject} {predicate}"));
        }
        cursor = page.meta.cursor;
        if cursor.is_none() {
            return questions;
        }
    }
}

#[test]
fn every_node_lists_the_subjects_with_a_tail_right_after_their_writes() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    for client in &cluster.clients {
        until("the indexes are built", || {
            client.query(&[("tail", "a")]).map(drop)
        });
    }
    let expected = [
        "code://app/tls/verify depth",
        "code://app/tls/verify enabled",
        "rfc://5246/tls/verify enabled",
        "tls/verify depth",
    ];
    let others = ["code://mtls/verify depth", "code://tls/verify/x depth"];
    let writer = &cluster.clients[0];
    for question in expected.iter().chain(&others) {
        let (subject, predicate) = question.split_once(' ').unwrap();
        writer
            .submit(&claim(&key(1), subject, predicate, "yes", 1))
            .unwrap();
    }
    for client in &cluster.clients {
        let client = client.clone().in_session(writer.session().clone());
        for limit in ["1", "2", "100"] {
            assert_eq!(listed(&client, &[("limit", limit)]), expected);
            let terms = [
                ("limit", limit),
                ("predicate", "enabled"),
                ("aliases", "follow"),
            ];
            assert_eq!(listed(&client, &terms), expected[1..3]);
        }
        assert_eq!(listed(&client, &[("prefix", "code://")]), expected[..2]);
    }
    let printed = cluster.done(
        2,
        &["query", "--tail", "tls/verify", "--consistency", "all"],
    );
    assert!(
        printed.contains("rfc://5246") && !printed.contains("mtls"),
        "{printed}"
    );
    cluster.stop();
}
