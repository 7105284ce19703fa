//! Quarantining claims, both manually and with `stemedb quarantine watch`.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use serde_json::Value;

const NODES: usize = 3;
const SUBJECT: &str = "bridge://north";
const REPORT: &str = "The committee met on Tuesday and found that the new bridge over the river \
                      cannot carry lorries of more than twelve tons until its northern pier has \
                      been repaired";

/// A cluster with agents that have keys of their own, one of them a curator.
struct ReviewedCluster(ProcessCluster);

impl ReviewedCluster {
    fn start(agents: &[&str]) -> Self {
        let cluster = ProcessCluster::start_with(NODES, &LONG_DEADLINES);
        for name in agents {
            let file = cluster.folder().join(format!("{name}.key"));
            cluster.done(
                0,
                &["keygen", "--name", name, "--out", file.to_str().unwrap()],
            );
        }
        Self(cluster)
    }

    fn key(&self, agent: &str) -> String {
        let file = self.0.folder().join(format!("{agent}.key"));
        file.to_str().unwrap().to_owned()
    }

    fn appoint(&self, agent: &str) {
        self.0.done(0, &["curator", "add", &self.key(agent)]);
        let known = self.0.done(0, &["curator", "list", "--json"]);
        until("all nodes know the curator", || {
            let lists = (1..NODES).map(|node| self.0.done(node, &["curator", "list", "--json"]));
            lists.filter(|list| *list != known).try_for_each(Err)
        });
    }

    /// Signs a claim, and returns its id.
    fn say(&self, agent: &str, subject: &str, value: &str, more: &[&str]) -> String {
        let key = self.key(agent);
        let said = ["assert", "--json", "--key", &key, subject, "state", value];
        let answer = self.0.done(0, &[said.as_slice(), more].concat());
        let answer: Value = serde_json::from_str(&answer).unwrap();
        answer["id"].as_str().unwrap().to_owned()
    }

    /// Summarises a node's answer: the candidate values, and why other claims are excluded.
    fn state(&self, node: usize) -> String {
        let asked = ["query", "--json", "--lens", "none", SUBJECT, "state"];
        let answer: Value = serde_json::from_str(&self.0.done(node, &asked)).unwrap();
        let answer = &answer["result"]["answers"][0];
        let candidates = answer["candidates"].as_array().unwrap().iter();
        let values = candidates.map(|claim| claim["object"]["value"].as_str().unwrap().to_owned());
        let excluded = answer["excluded"].as_array().unwrap().iter();
        let reasons = excluded.map(|one| {
            let reason = &one["reason"];
            let why = &one["retraction_reason"];
            format!(
                "{}: {}",
                reason.as_str().unwrap(),
                why.as_str().unwrap_or_default()
            )
        });
        values.chain(reasons).collect::<Vec<_>>().join("; ")
    }

    fn until_all_say(&self, expected: &str) {
        until("all nodes say the same", || {
            let said: Vec<_> = (0..NODES).map(|node| self.state(node)).collect();
            if said.iter().all(|said| said == expected) {
                Ok(())
            } else {
                Err(format!("{said:?}"))
            }
        });
    }

    /// Returns the id and reason of each quarantined claim, as listed by the last node.
    fn listed(&self) -> Vec<(String, String)> {
        let list = self.0.done(NODES - 1, &["quarantine", "list", "--json"]);
        let list: Value = serde_json::from_str(&list).unwrap();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let all = list["quarantined"].as_array().unwrap().iter();
        all.map(|one| (text(&one["claim"]["id"]), text(&one["why"])))
            .collect()
    }
}

#[test]
fn a_claim_set_aside_by_a_curator_waits_for_a_person_on_every_node() {
    let cluster = ReviewedCluster::start(&["ann", "bob", "cat", "dan"]);
    let id = cluster.say("ann", SUBJECT, "open", &[]);
    let key = cluster.key("cat");
    let review = |what: &str, key: &str, more: &[&str]| {
        let what = ["quarantine", what, "--key", key, &id];
        cluster.0.command(1, &[what.as_slice(), more].concat())
    };
    let refused = review("add", &cluster.key("bob"), &[]);
    let error_text = String::from_utf8(refused.stderr).unwrap();
    assert!(
        !refused.status.success() && error_text.contains("is not a curator"),
        "{error_text}"
    );

    let refused = review("add", &cluster.key("ann"), &[]);
    let error_text = String::from_utf8(refused.stderr).unwrap();
    assert!(error_text.contains("is your own claim"), "{error_text}");

    cluster.appoint("cat");
    cluster.appoint("dan");
    assert!(
        review("add", &key, &["--reason", "a rumour"])
            .status
            .success()
    );
    cluster.until_all_say("quarantined: a rumour");
    assert_eq!(cluster.listed(), [(id.clone(), "a rumour".to_owned())]);

    // The claim's author cannot release it, but another curator can.
    assert!(!review("release", &cluster.key("ann"), &[]).status.success());
    assert!(review("release", &cluster.key("dan"), &[]).status.success());
    cluster.until_all_say("open");
    assert_eq!(cluster.listed(), []);
    let again = String::from_utf8(review("release", &key, &[]).stderr).unwrap();
    assert!(again.contains("is not set aside"), "{again}");

    assert!(review("add", &key, &["--reason", "again"]).status.success());
    assert!(
        review("reject", &key, &["--reason", "false"])
            .status
            .success()
    );
    cluster.until_all_say("retracted: false");
    assert_eq!(cluster.listed(), []);
    cluster.0.stop();
}

#[test]
fn a_watching_curator_sets_aside_copies_and_leaves_released_claims_alone() {
    let cluster = ReviewedCluster::start(&["ann", "bob", "cat", "eve"]);
    cluster.appoint("cat");
    let key = cluster.key("cat");
    cluster.say("ann", "bridge://report", REPORT, &[]);
    let copy = cluster.say("bob", "bridge://copied", &REPORT.to_uppercase(), &[]);
    cluster.say("ann", SUBJECT, "open", &[]);
    cluster.say("bob", SUBJECT, "closed", &[]);
    let bold = cluster.say("eve", SUBJECT, "gone", &["--confidence", "1"]);
    // This claim has full confidence, but no other author has a claim on its question.
    cluster.say("eve", "bridge://south", "gone", &["--confidence", "1"]);

    let watch = ["quarantine", "watch", "--once", "--key", &key];
    let dry = cluster
        .0
        .done(0, &[watch.as_slice(), &["--dry-run"]].concat());
    assert!(
        dry.contains("6 claims looked at, 2 would be set aside"),
        "{dry}"
    );
    assert_eq!(cluster.listed(), []);
    let output = cluster.0.done(0, &watch);
    assert!(
        output.contains("6 claims looked at, 2 set aside"),
        "{output}"
    );
    let mut aside: Vec<_> = cluster.listed().into_iter().map(|(id, _)| id).collect();
    aside.sort();
    let mut expected = [copy.clone(), bold];
    expected.sort();
    assert_eq!(aside, expected);
    cluster.until_all_say(
        "closed; open; quarantined: contradicts all others, cites nothing, and its source has \
         no record yet",
    );

    cluster
        .0
        .done(2, &["quarantine", "release", "--key", &key, &copy]);
    let again = cluster.0.done(1, &watch);
    assert!(again.contains("6 claims looked at, 0 set aside"), "{again}");
    assert_eq!(cluster.listed().len(), 1);
    cluster.0.stop();
}
