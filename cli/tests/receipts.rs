//! Signed write receipts, and the public names of agents.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{claim, key};
use serde_json::Value;
use std::fs;

#[test]
fn a_cluster_names_agents_reports_effects_and_signs_receipts() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    others_see_what_an_agent_calls_itself(&cluster);
    a_node_that_does_not_own_a_question_tells_effects_and_goes_by_verdicts(&cluster);
    nodes_sign_for_a_claim_on_their_disks_also_while_one_is_down(&mut cluster);
    cluster.stop();
}

fn nodes_sign_for_a_claim_on_their_disks_also_while_one_is_down(cluster: &mut ProcessCluster) {
    let keys = cluster.folder().join("keys").to_str().unwrap().to_owned();
    let receipt = cluster.folder().join("receipt.json");
    let path = receipt.to_str().unwrap().to_owned();
    let flag = "--key-dir";
    cluster.done(0, &["keygen", flag, &keys]);
    let say = |node: usize, subject: &str| {
        let said = [
            "assert",
            subject,
            "is",
            "here",
            "--receipt",
            &path,
            flag,
            &keys,
        ];
        assert!(cluster.done(node, &said).contains("durable in 2 copies"));
        let checked = cluster.done(node, &["verify", "--bundle", &path, "--json"]);
        let checked: Value = serde_json::from_str(&checked).unwrap();
        assert_eq!(checked["counts"]["signatures"], 2, "{checked}");
        let signers = checked["signed_by"].as_array().unwrap().clone();
        let nodes = cluster.done(node, &["node", "list", "--json"]);
        let is_node = |key: &Value| nodes.contains(&key.as_str().unwrap()[..16]);
        assert!(
            signers.iter().all(is_node) && signers[0] != signers[1],
            "{signers:?}"
        );
    };
    (0..4).for_each(|number| say(number % 3, &format!("test://{number}")));

    let text = fs::read_to_string(&receipt).unwrap();
    let mut doubled: Value = serde_json::from_str(&text).unwrap();
    let mut signatures = doubled["signed_by"].as_array().unwrap().clone();
    signatures.extend_from_within(..);
    doubled["signed_by"] = signatures.into();
    fs::write(&receipt, doubled.to_string()).unwrap();
    let checked = cluster.done(0, &["verify", "--bundle", &path]);
    assert_eq!(checked.matches("signed by node").count(), 2, "{checked}");

    let epoch = text.find("\"epoch\": ").unwrap() + "\"epoch\": ".len();
    let forged = format!("{}9{}", &text[..epoch], &text[epoch..]);
    fs::write(&receipt, forged).unwrap();
    let refused = cluster.refused(0, &["verify", "--bundle", &path]);
    assert!(
        refused.contains("1 of its proofs do not verify"),
        "{refused}"
    );

    // Where an owner is down, its stand-in signs.
    cluster.kill(2);
    until("the others know", || {
        let up = cluster.glance(0)?["nodes_up"].clone();
        if up == 2 { Ok(()) } else { Err(up.to_string()) }
    });
    let subjects = (0..8).map(|number| format!("test://with two nodes/{number}"));
    for (number, subject) in subjects.enumerate() {
        let said = [
            "assert",
            &subject,
            "is",
            "here",
            "--receipt",
            &path,
            flag,
            &keys,
        ];
        cluster.done(number % 2, &said);
        let checked = cluster.done(0, &["verify", "--bundle", &path]);
        assert_eq!(checked.matches("signed by node").count(), 2, "{checked}");
    }
}

fn others_see_what_an_agent_calls_itself(cluster: &ProcessCluster) {
    let folder = |name: &str| cluster.folder().join(name).to_str().unwrap().to_owned();
    let ann = folder("ann");
    let bob = folder("bob");
    let agent = cluster.done(0, &["keygen", "--name", "Ann", "--key-dir", &ann]);
    let say = ["assert", "test://named", "is", "here", "--key-dir", &ann];
    cluster.done(0, &say);
    let ask = ["query", "test://named", "--key-dir", &bob];
    assert!(!cluster.done(1, &ask).contains("Ann"));

    cluster.done(0, &["keys", "publish", "ann", "--key-dir", &ann]);
    let named = format!("Ann ({}…)", &agent[..8]);
    until("others see the name", || {
        let answer = cluster.done(2, &ask);
        if answer.contains(&named) {
            Ok(())
        } else {
            Err(answer)
        }
    });
}

fn a_node_that_does_not_own_a_question_tells_effects_and_goes_by_verdicts(
    cluster: &ProcessCluster,
) {
    until("all nodes are in sync", || cluster.rested());
    let keys = cluster.folder().join("cy").to_str().unwrap().to_owned();
    cluster.done(0, &["keygen", "--key-dir", &keys]);
    for (node, value) in ["red", "green", "blue"].into_iter().enumerate() {
        until("the effect is told", || {
            let said = cluster.done(
                node,
                &["assert", "test://x", "is", value, "--key-dir", &keys],
            );
            said.contains("You sa").then_some(()).ok_or(said)
        });
        let query = [
            ("subject", "test://x"),
            ("predicate", "is"),
            ("verdict", "contested"),
        ];
        let query = query.map(|(name, value)| (name, value.to_owned()));
        let page = cluster.clients[node].get("/v1/skeptic", &query).unwrap();
        assert_eq!(
            page.taken().unwrap()["result"]["answers"],
            serde_json::json!([])
        );
    }
}

#[test]
#[ignore = "a slow variant"]
fn the_effect_of_a_claim_is_told_even_if_an_owner_was_late_for_it() {
    let hasty = ("STEMEDB_WRITE_OWNER_DEADLINE_MS", "1ms");
    let cluster = ProcessCluster::start_with(3, &[&LONG_DEADLINES[..], &[hasty]].concat());
    for (number, client) in (0..200).zip(cluster.clients.iter().cycle()) {
        let record = claim(&key(1), &format!("test://{number}"), "is", "new", 1);
        let body = api_types::json::envelope_json(record.envelope());
        let effect = [("effect", "true".to_owned())];
        let reply = client.post("/v1/assert", &effect, "application/json", &body);
        let receipt = reply.unwrap().taken().unwrap();
        assert_eq!(receipt["effect"]["counts"], true, "{receipt}");
    }
    cluster.stop();
}
