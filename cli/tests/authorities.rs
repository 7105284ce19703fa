//! Operators' rulings on curators and tiers reach all nodes, survive restarts, and change no answer
//! that was already final.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{claim, key, vote};
use api_types::json::envelope_json;
use model::{AgentId, Stamp};
use serde_json::Value;

const NODES: usize = 3;

fn agent(number: u8) -> String {
    AgentId(key(number).verifying_key().to_bytes()).to_string()
}

/// Returns a node's output of `curator list --json`.
fn authorities(cluster: &ProcessCluster, node: usize) -> Value {
    serde_json::from_str(&cluster.done(node, &["curator", "list", "--json"])).unwrap()
}

/// Waits until all nodes list the same authorities as the first node, and returns that list.
fn until_all_know(cluster: &ProcessCluster) -> Value {
    let mut first = Value::Null;
    until("all know the same", || {
        // The first node may be the one that is behind.
        first = authorities(cluster, 0);
        let other = (1..NODES)
            .map(|node| authorities(cluster, node))
            .find(|other| *other != first);
        other.map_or(Ok(()), |other| Err(format!("{other} is not {first}")))
    });
    first
}

/// Waits until a node's stable time reaches `least`, and returns that stable time.
fn stable_at(cluster: &ProcessCluster, node: usize, least: Stamp) -> Stamp {
    let mut found = Stamp::ZERO;
    until("the answer is stable", || {
        let reply = cluster.clients[node].get("/v1/query", &[("subject", "test://a".to_owned())]);
        let answer = reply
            .and_then(|reply| reply.taken())
            .map_err(|failure| failure.to_string())?;
        found = answer["meta"]["stable_at"]
            .as_str()
            .and_then(|at| at.parse().ok())
            .unwrap_or_default();
        if found >= least {
            Ok(())
        } else {
            Err(answer["meta"].to_string())
        }
    });
    found
}

fn since(ruled: &Value) -> Stamp {
    ruled["since"].as_str().unwrap().parse().unwrap()
}

#[test]
fn all_nodes_know_who_is_a_curator_and_since_when_also_after_a_restart() {
    let mut cluster = ProcessCluster::start(NODES);
    let record = claim(&key(1), "test://a", "is", "here", 1);
    let reply = cluster.clients[1].post(
        "/v1/assert",
        &[],
        "application/json",
        &envelope_json(record.envelope()),
    );
    let stored: Value = reply.unwrap().taken().unwrap();
    let written = stored["received_at"].as_str().unwrap().parse().unwrap();
    let promised: Vec<_> = (0..NODES)
        .map(|node| stable_at(&cluster, node, written))
        .collect();

    let curator = agent(7);
    let agency = agent(8);
    assert!(
        cluster
            .done(0, &["curator", "add", &curator])
            .contains("is a curator since")
    );
    assert!(
        cluster
            .done(1, &["tier", "grant", &agency, "clinical"])
            .contains("is granted clinical")
    );
    let settings = cluster.done(2, &["settings", "set", "--tiers-open", "false"]);
    assert!(
        settings
            .lines()
            .any(|line| line.split_whitespace().eq(["tiers_open", "false"])),
        "{settings}"
    );
    assert!(
        cluster
            .done(2, &["tier", "revoke", &curator])
            .contains("is granted no tier\n"),
        "it never was"
    );
    let known = until_all_know(&cluster);
    assert_eq!(
        (
            &known["curators"][0]["agent_id"],
            &known["tiers"][0]["tier"]
        ),
        (&curator.into(), &"clinical".into())
    );
    assert_eq!(
        (
            &known["tiers_open"],
            known["history"].as_array().unwrap().len()
        ),
        (&false.into(), 3)
    );
    let times: Vec<_> = known["history"]
        .as_array()
        .unwrap()
        .iter()
        .map(since)
        .collect();
    assert!(times.is_sorted_by(|one, next| one < next), "{times:?}");
    assert!(
        promised.iter().all(|promised| *promised < times[0]),
        "{promised:?} {times:?}"
    );

    (0..NODES).for_each(|node| cluster.kill(node));
    (0..NODES).for_each(|node| cluster.run(node));
    until("all are back", || cluster.whole());
    assert_eq!(until_all_know(&cluster), known);
    // With no further writes, all records still become final, the last ruling too.
    for node in 0..NODES {
        stable_at(&cluster, node, times[2]);
    }
    cluster.done(0, &["curator", "remove", &agent(7)]);
    assert_eq!(
        until_all_know(&cluster)["curators"],
        Value::Array(Vec::new())
    );
    cluster.stop();
}

/// Queries a node, and returns the winning value and a summary of why claims were excluded.
fn winner(cluster: &ProcessCluster, node: usize, parameters: &[(&str, &str)]) -> (String, String) {
    let mut all = vec![("subject", "test://leaked".to_owned())];
    all.extend(
        parameters
            .iter()
            .map(|(name, value)| (*name, (*value).to_owned())),
    );
    let reply = cluster.clients[node].get("/v1/query", &all).unwrap();
    let answer = reply.taken().unwrap()["result"]["answers"][0].clone();
    let reasons: Vec<_> = answer["excluded"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|excluded| excluded["reason"].as_str().unwrap().to_owned())
        .collect();
    let value = &answer["winner"]["object"]["value"];
    (
        value.as_str().unwrap_or_default().to_owned(),
        reasons.join(" "),
    )
}

#[test]
fn later_claims_of_a_leaked_key_count_on_no_node() {
    let cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
    let leaked = key(1);
    let other = key(2);
    let store = |record: &model::Record, path: &str| -> Stamp {
        let body = envelope_json(record.envelope());
        let reply = cluster.clients[0].post(path, &[], "application/json", &body);
        let stored = reply.unwrap().taken().unwrap();
        stored["received_at"].as_str().unwrap().parse().unwrap()
    };
    let mine = claim(&leaked, "test://leaked", "is", "mine", 1);
    let rival = claim(&other, "test://leaked", "is", "another's", 1);
    store(&rival, "/v1/assert");
    let last = store(&mine, "/v1/assert");
    store(
        &claim(&leaked, "test://leaked", "is", "forged", 2),
        "/v1/assert",
    );
    let after = store(&vote(&leaked, "test://leaked", rival.id()), "/v1/vote");
    assert_eq!(winner(&cluster, 0, &[("lens", "recency")]).0, "forged");

    let id = agent(1);
    let since = last.to_string();
    let blocked = cluster.done(1, &["agent", "block", &id, "--since", &since]);
    assert!(blocked.contains("is blocked since"), "{blocked}");
    until("the forged claim counts nowhere", || {
        let said: Vec<_> = (0..NODES)
            .map(|node| winner(&cluster, node, &[("lens", "recency"), ("agent", &id)]))
            .collect();
        let expected = ("mine".to_owned(), "blocked".to_owned());
        if said.iter().all(|said| *said == expected) {
            Ok(())
        } else {
            Err(format!("{said:?}"))
        }
    });
    let votes = cluster.clients[2].get(
        "/v1/query",
        &[
            ("subject", "test://leaked".to_owned()),
            ("lens", "vote_aware_consensus".to_owned()),
        ],
    );
    let votes = votes.unwrap().taken().unwrap().to_string();
    assert!(!votes.contains("\"voters\":1"), "{votes}");
    // A query as of a time before the ruling still gets the old answer.
    let before = after.to_string();
    let (then, _) = winner(&cluster, 1, &[("lens", "recency"), ("as_of", &before)]);
    assert_eq!(then, "forged");

    cluster.done(2, &["settings", "set", "--agents-open", "false"]);
    cluster.done(0, &["agent", "admit", &agent(2)]);
    until("only the admitted agent counts", || {
        let said: Vec<_> = (0..NODES)
            .map(|node| winner(&cluster, node, &[]).0)
            .collect();
        if said.iter().all(|said| said == "another's") {
            Ok(())
        } else {
            Err(format!("{said:?}"))
        }
    });
    let list = cluster.done(1, &["agent", "list"]);
    assert!(
        list.contains("blocked") && list.contains("admitted"),
        "{list}"
    );
    cluster.stop();
}
