//! Additions to lists, removals from them and undated facts, at all nodes of a cluster.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster};
use crate::support::folder::NodeFolder;
use crate::support::key;
use api_types::acts::ActRequest;
use model::acts::ActKind;
use model::record::{Object, Text};
use model::{AgentId, Timestamp};
use std::sync::Barrier;
use stemedb_client::NodeClient;

const NOW_MS: u64 = 1_785_000_000_000;

fn request(kind: ActKind, agent: u8, value: &str, after_ms: u64) -> ActRequest {
    let agent = AgentId(key(agent).verifying_key().to_bytes());
    let now = Timestamp::from_ms(NOW_MS + after_ms).unwrap();
    let request = ActRequest {
        predicate: Some("allergy".to_owned()),
        ..ActRequest::new(kind, agent, now, "person://ada")
    };
    request.with_values(&[Object::Text(Text::new(value).unwrap())], None)
}

fn held(client: &NodeClient, valid_at: &str) -> serde_json::Value {
    let terms = [("subject", "person://ada"), ("valid_at", valid_at)];
    let page = client.clone().reading_current().query(&terms).unwrap();
    let held = page.result.answers[0].decided().unwrap().held();
    held.map(|claim| serde_json::json!(claim.object)["value"].clone())
        .collect()
}

#[test]
fn a_refused_retraction_names_its_period() {
    let node = NodeFolder::start();
    node.run("identity add");
    node.run("assert person://ada allergy nuts");
    let refusal = node.output("retract person://ada allergy milk --period 2019");
    let refusal = String::from_utf8(refusal.stderr).unwrap();
    assert!(refusal.contains("allergy milk (period 2019)"), "{refusal}");
}

#[test]
fn concurrent_additions_all_stay_and_leave_the_past_alone() {
    let cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let [first, second, third] = cluster.clients.as_slice() else {
        panic!("the cluster has three nodes");
    };
    let past = ActRequest {
        period: Some("2018-2021".to_owned()),
        ..request(ActKind::Say, 1, "pollen", 0)
    };
    first.act(&past, &key(1)).unwrap();

    // No process sends its claim until all have their drafts.
    let drafted = &Barrier::new(3);
    std::thread::scope(|scope| {
        for (client, item, after_ms) in
            [(first, "nuts", 1), (second, "milk", 2), (third, "eggs", 3)]
        {
            let add = request(ActKind::Add, 1, item, after_ms);
            let wait = move |_: &mut [_], _: &_| {
                drafted.wait();
            };
            scope.spawn(move || client.act_with(&add, &key(1), wait).unwrap());
        }
    });
    second
        .act(&request(ActKind::Add, 2, "penicillin", 4), &key(2))
        .unwrap();
    third
        .act(&request(ActKind::Remove, 1, "milk", 5), &key(1))
        .unwrap();
    for client in &cluster.clients {
        assert_eq!(
            held(client, "now"),
            serde_json::json!(["nuts", "eggs", "penicillin"])
        );
        assert_eq!(held(client, "2019"), serde_json::json!(["pollen"]));
    }
}
