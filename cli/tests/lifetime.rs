//! A cluster over the years: curators leave, and rulings and enrolled agents add up.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::folder::NodeFolder;
use crate::support::{NodeServer, claim, client, get, key, program, without_load_notices};
use api_types::json::envelope_json;
use ed25519_dalek::SigningKey;
use model::AgentId;
use serde_json::{Value, json};
use std::process::Command;

/// A node with a shop's and a rival's prices, on which the curator `ann` has worked.
struct CuratedNode {
    server: NodeServer,
    folder: tempfile::TempDir,
}

impl CuratedNode {
    /// `reach` is what follows `agent curator add ann`, and the rule's prefix.
    fn start(reach: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = NodeServer::start(&folder.path().join("data"), &[]);
        let node = Self { server, folder };
        node.run("identity add --name ann");
        node.run("identity add --name bob --out keys/bob.key");
        node.run(&format!("agent curator add ann {reach}"));
        for (source, date, rows) in [
            ("Shop", "2025-01-01", "decided,10\nruled,20\njoined,30"),
            (
                "Rival",
                "2025-02-01",
                "decided,10\nruled,21\ntwin,30\nspam,666",
            ),
        ] {
            let file = node.folder.path().join("p.csv");
            std::fs::write(file, format!("sku,price\n{rows}\n")).unwrap();
            node.run(&format!(
                "import p.csv --subject p://{{sku}} --source {source} --date {date}"
            ));
        }
        node
    }

    fn output(&self, words: &str) -> (bool, String) {
        let output = Command::new(program())
            .args(words.split_whitespace())
            .current_dir(self.folder.path())
            .env("STEMEDB_URL", &self.server.url)
            .env("STEMEDB_ADMIN_URL", &self.server.admin_url)
            .env("STEMEDB_KEY_DIR", "keys")
            .output();
        let output = output.map(without_load_notices).unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        (output.status.success(), said)
    }

    #[track_caller]
    fn run(&self, words: &str) -> String {
        let (succeeded, said) = self.output(words);
        assert!(succeeded, "{words}: {said}");
        said
    }

    /// Runs a command that signs a record as `ann`, and returns the record's id.
    #[track_caller]
    fn sign(&self, words: &str) -> String {
        let said = self.run(&format!("{words} --key ann --json"));
        let (_, rest) = said.split_once("\"id\"").expect(&said);
        rest.split('"').nth(1).unwrap().to_owned()
    }

    fn get(&self, path: &str) -> Value {
        let (status, text) = get(&client(), &format!("{}{path}", self.server.url));
        assert_eq!(status, 200, "{text}");
        serde_json::from_str(&text).unwrap()
    }

    /// The winning price of each subject, like `ruled=20`.
    fn prices(&self, terms: &str) -> String {
        let page = self.get(&format!("/v1/query?prefix=p://&aliases=follow{terms}"));
        let answers = page["result"]["answers"].as_array().unwrap().iter();
        let prices = answers.filter_map(|answer| {
            let price = answer["winner"]["object"]["value"].as_f64()?;
            Some(format!("{}={price}", &answer["subject"].as_str()?[4..]))
        });
        Vec::from_iter(prices).join(" ")
    }

    fn winner_id(&self, sku: &str) -> String {
        let page = self.get(&format!("/v1/query?subject=p://{sku}&predicate=price"));
        let id = page["result"]["answers"][0]["winner"]["id"].as_str();
        id.unwrap().to_owned()
    }
}

#[test]
fn a_curators_work_stays_when_she_leaves_until_it_is_undone_or_withdrawn() {
    const CURATED: &str = "decided=12 joined=30 ruled=20";
    for reach in ["", "--prefix p://"] {
        let node = CuratedNode::start(reach);
        let uncurated = node.prices("");
        assert_eq!(uncurated, "decided=10 joined=30 ruled=21 spam=666 twin=30");
        node.run("decide p://decided price 12 --reason checked --key ann");
        node.run("alias add p://twin p://joined --key ann");
        let aliases = node.get("/v1/aliases");
        let work = [
            node.winner_id("decided"),
            node.sign(&format!("predicate rule set price --prefer Shop {reach}")),
            aliases["aliases"][0]["id"].as_str().unwrap().to_owned(),
            node.sign(&format!("retract {}", node.winner_id("spam"))),
        ];
        assert_eq!(node.prices(""), CURATED);

        let said = node.run("agent curator remove ann");
        assert!(said.contains("work so far goes on counting"), "{said}");
        assert!(node.run("agent curator list").contains("retired"));
        assert_eq!(node.prices(""), CURATED);

        // Nothing that she signs now is a curator's, or undoes what she did as one.
        for id in work.iter().chain([&node.winner_id("ruled")]) {
            let (_, said) = node.output(&format!("retract {id} --key ann"));
            assert!(said.contains("you have retired"), "{said}");
        }
        node.output("alias add p://ruled p://joined --key ann");
        node.output(&format!(
            "predicate rule set price --prefer Rival {reach} --key ann"
        ));
        node.run("assert p://decided price 99 --key ann");
        assert!(
            !node
                .output("decide p://ruled price 5 --reason late --key ann")
                .0
        );
        assert_eq!(node.prices(""), CURATED);

        node.run("agent curator add bob");
        node.run(&format!("retract {} --key bob", work[1]));
        let undone = "decided=12 joined=30 ruled=21";
        assert_eq!(node.prices(""), undone);

        let then = node.get("/v1/query?prefix=p://")["meta"]["as_of"].clone();
        let said = node.run("agent curator remove ann --withdraw");
        assert!(said.contains("1 alias, 0 rules, 0 definitions"), "{said}");
        assert!(said.contains("0 key links, 1 decision\n"), "{said}");
        assert!(said.contains("table: 3 rows before, 5 now"), "{said}");
        assert!(said.contains("1 changed, 1 new, 0 gone"), "{said}");
        assert_eq!(node.prices(""), uncurated);
        assert_eq!(node.run("agent curator list").matches("ann").count(), 0);
        let then = format!("&as_of={}", then.as_str().unwrap());
        assert_eq!(node.prices(&then), undone);
    }
}

#[test]
fn a_curator_with_fewer_prefixes_retires_from_the_others_until_her_work_is_withdrawn() {
    const CURATED: &str = "decided=12 joined=30 ruled=21";
    for reach in ["", "--prefix p:// --prefix q://"] {
        let node = CuratedNode::start(reach);
        let uncurated = node.prices("");
        node.run("decide p://decided price 12 --reason checked --key ann");
        node.run("alias add p://twin p://joined --key ann");
        node.sign(&format!("retract {}", node.winner_id("spam")));
        assert_eq!(node.prices(""), CURATED);

        node.run("agent curator add ann --prefix q://");
        for sku in ["decided", "ruled"] {
            let (_, said) = node.output(&format!("retract {} --key ann", node.winner_id(sku)));
            assert!(said.contains("you have retired"), "{said}");
        }
        assert_eq!(node.prices(""), CURATED);
        let list = node.run("agent curator list");
        assert!(
            list.contains("retired") && list.contains("curator of q://"),
            "{list}"
        );

        let then = node.get("/v1/query?prefix=p://")["meta"]["as_of"].clone();
        node.run("agent curator remove ann --withdraw");
        assert_eq!(node.prices(""), uncurated);
        // The claim that she had retracted is a new answer.
        for part in ["prefix=p://s", "subject=p://spam"] {
            let from = then.as_str().unwrap();
            let counts = node.get(&format!("/v1/changes/count?from={from}&{part}"));
            assert_eq!(counts["result"]["new"], 1, "{part}: {counts}");
        }
    }
}

#[test]
fn withdrawn_decisions_and_lapsed_judgements_leave_the_cells_to_the_sources() {
    let node = NodeFolder::start();
    node.add_curator();
    let import = |first: u32| {
        let rows = format!("a,{first}\nb,{}\nc,{}\n", first + 1, first + 2);
        node.write("s.csv", &format!("sku,stock\n{rows}"));
        node.run("import s.csv --subject p://{sku} --source Shop");
    };
    let stock = || {
        let table = node.prints("show table --prefix p:// --csv");
        Vec::from_iter(table.lines().skip(1)).join(" ")
    };
    import(100);
    node.given("review --columns stock", &"t\n9\n".repeat(3));
    assert_eq!(stock(), "p://a,9 p://b,9 p://c,9");
    node.run("decide p://c stock 7 --reason counted");
    node.run("assert p://d stock 4");
    node.run("decide p://d stock 5 --reason counted");
    node.run("decide p://e stock 6 --reason counted");
    import(500);
    let curated = "p://a,500 p://b,501 p://c,7 p://d,5 p://e,6";
    assert_eq!(stock(), curated);

    let said = node.run("agent curator remove cat --withdraw");
    assert!(said.contains("3 decisions"), "{said}");
    assert!(said.contains("table: 5 rows before, 4 now"), "{said}");
    assert_eq!(stock(), "p://a,500 p://b,501 p://c,502 p://d,4");
    let page = node.json("query p://a stock");
    let excluded = page["result"]["answers"][0]["excluded"].as_array().unwrap();
    let is_withdrawn = |it: &Value| it["reason"] == "not_curator";
    assert!(excluded.iter().any(is_withdrawn), "{page}");

    node.run("agent curator add cat");
    assert_eq!(stock(), curated);
}

#[test]
fn a_withdrawal_counts_the_rows_into_which_a_merged_table_splits() {
    let node = NodeFolder::start();
    node.add_curator();
    node.write(
        "a.csv",
        "name,city,x\nAlma Torvik,Oslo,1\nBruno Keppel,Graz,2\nCora Valdez,Lima,3\n",
    );
    node.write(
        "b.csv",
        "name,city,y\nAlma Torvik,Oslo,70\nBruno Keppel,Graz,80\nCora Valdez,Lima,90\n",
    );
    node.run("merge a.csv b.csv --out m.csv");
    let said = node.run("agent curator remove cat --withdraw");
    assert!(said.contains("table: 3 rows before, 6 now"), "{said}");
    assert!(!said.contains("0 changed, 0 new, 0 gone"), "{said}");
}

#[test]
fn a_full_list_of_rulings_is_reported_and_names_the_command_that_makes_room() {
    let compatible = [("STEMEDB_BOOTSTRAP_COMPATIBLE", "true")];
    let cluster = ProcessCluster::start_with(3, &compatible);
    cluster.done(0, &["node", "activate", "3"]);
    let agent = |number| AgentId(key(number).verifying_key().to_bytes()).to_string();
    let appoint = |number: u8| {
        let prefixes = Vec::from_iter((0..16).map(|it| format!("{it:01000}")));
        let body = json!({"ruling": "appoint", "agent_id": agent(number), "prefixes": prefixes});
        let body = body.to_string().into_bytes();
        let reply = cluster.admins[0].post("/v1/admin/authorities", &[], "application/json", &body);
        reply.unwrap().status == 200
    };
    assert_eq!((1..30).find(|number| !appoint(*number)), Some(16));
    let way_out = "`stemedb node activate 4`";
    let said = cluster.refused(0, &["agent", "block", &agent(99)]);
    assert!(said.contains(way_out), "{said}");
    // Before format version 4, a removal withdraws the work, as in earlier releases.
    let removal = cluster.command(0, &["curator", "remove", &agent(2)]);
    let said = String::from_utf8(removal.stderr).unwrap();
    assert!(removal.status.success() && said.contains(way_out), "{said}");
    assert!(!cluster.done(0, &["curator", "list"]).contains(&agent(2)));
    let status = || String::from_utf8(cluster.command(0, &["status", "--json"]).stdout).unwrap();
    assert!(status().contains("capacity_low") && status().contains(way_out));
    let (_, metrics) = get(&client(), &format!("{}/metrics", cluster.admins[0].url()));
    let full = "stemedb_capacity_used_ratio{limit=\"rulings\"} 1";
    assert!(metrics.contains(full), "{metrics}");

    cluster.done(1, &["node", "activate", "4"]);
    cluster.done(2, &["agent", "block", &agent(99)]);
    cluster.done(2, &["curator", "remove", &agent(1)]);
    assert!(appoint(16));
    assert!(!status().contains("capacity_low"));
    let list = |node| cluster.done(node, &["curator", "list", "--json"]);
    until("all nodes have the same rulings", || {
        let is_same = list(1) == list(0) && list(2) == list(0);
        is_same.then_some(()).ok_or("they differ")
    });
    cluster.stop();
}

#[test]
fn a_key_enrols_the_agents_of_a_batch_up_to_its_maximum() {
    enrol_and_operate(1_200);
}

#[test]
#[ignore = "a slow variant"]
fn keys_can_be_added_and_revoked_and_agents_blocked_after_100_000_enrolments() {
    enrol_and_operate(100_000);
}

/// Enrols `count` agents, which takes twice as many rulings, and then acts as an operator.
fn enrol_and_operate(count: u32) {
    let node = NodeFolder::start();
    let root = node.prints("key add operators --root");
    let operate = |line: &str| {
        let mut command = node.command(line);
        let output = command.env("STEMEDB_ACCESS_KEY", root.trim()).output();
        let output = output.unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    let fleet = operate(&format!("key add fleet --write a:// --enrol {count}"));
    let signer =
        |number: u32| SigningKey::from_bytes(blake3::hash(&number.to_le_bytes()).as_bytes());
    // Returns the status, and the number of records that were stored.
    let send = |numbers: &[u32], value: &str| {
        let lines = numbers.iter().map(|number| {
            let record = claim(&signer(*number), &format!("a://{number}"), "is", value, 1);
            envelope_json(record.envelope())
        });
        let request = client().post(format!("{}/v1/records", node.node.url));
        let request = request.header("content-type", "application/x-ndjson");
        let request = request.body(Vec::from_iter(lines).join(&b'\n'));
        let reply = request.bearer_auth(fleet.trim()).send().unwrap();
        let status = reply.status().as_u16();
        (status, reply.text().unwrap().matches("received_at").count())
    };
    // The last batch has one agent too many.
    let numbers = Vec::from_iter(0..=count);
    let stored = numbers.rchunks(1_000).rev().map(|it| send(it, "new").1);
    assert_eq!(stored.sum::<usize>(), count as usize);

    let reader = operate("key add reader --read a://");
    let answer = |number: u32| {
        let mut query = node.command(&format!("query a://{number} is --json"));
        let output = query.env("STEMEDB_ACCESS_KEY", reader.trim()).output();
        let page: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
        let winner = &page["result"]["answers"][0]["winner"];
        winner["object"]["value"].clone()
    };
    assert_eq!([count - 1, count].map(answer), [json!("new"), Value::Null]);
    let leaked = AgentId(signer(7).verifying_key().to_bytes());
    operate(&format!(
        "agent block {leaked} --since 2020-01-01T00:00:00Z"
    ));
    assert_eq!([7, 8].map(answer), [Value::Null, json!("new")]);
    assert_eq!(send(&[8], "again"), (200, 1));
    operate("key remove fleet");
    assert_eq!(send(&[8], "revoked"), (401, 0));
}

#[test]
fn the_largest_question_and_the_summary_of_disputes_are_measured_against_their_limits() {
    let node = CuratedNode::start("");
    node.prices("");
    node.get("/v1/query?subject=p://ruled&predicate=price");
    node.get("/v1/authors");
    let (_, metrics) = get(&client(), &format!("{}/metrics", node.server.admin_url));
    let ratio = |limit: &str| -> f64 {
        let name = format!("stemedb_capacity_used_ratio{{limit=\"{limit}\"}} ");
        let value = metrics.lines().find_map(|line| line.strip_prefix(&name));
        value.expect(limit).parse().unwrap()
    };
    // The node has two authors, and two claims on a question.
    assert!((2.0 / 200_000.0..0.001).contains(&ratio("question_claims")));
    assert!((2.0 / 150_000.0..0.001).contains(&ratio("disputes_summary")));
    assert!((0.0..0.001).contains(&ratio("backup_log")));
}
