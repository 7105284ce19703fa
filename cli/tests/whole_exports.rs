//! An export has the whole cluster, and gives the same table elsewhere once the operator consents
//! to its rulings.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::folder::NodeFolder;
use crate::support::{claim, client, get, key};
use api_types::json::envelope_json;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const TABLE: &str = "show table --prefix shop://";
const WHOLE: [&str; 3] = ["record", "export", "--with-rulings"];

fn import(node: &NodeFolder, source: &str, date: &str, subject: &str, rows: &str) {
    node.write("list.csv", &format!("sku,price\n{rows}\n"));
    node.run(&format!(
        "import list.csv --subject {subject}{{sku}} --source {source} --date {date}"
    ));
}

fn authorities(node: &NodeFolder) -> String {
    let url = format!("{}/v1/admin/authorities", node.node.admin_url);
    get(&client(), &url).1
}

/// Fills a node so that each row of its table depends on something other than its own claims.
fn curated_shop() -> NodeFolder {
    let node = NodeFolder::start();
    // An edition makes the first source newer than the second. A later claim replaces one that the
    // edition confirmed, so the edition must not be imported last.
    import(
        &node,
        "First",
        "2025-01-01",
        "shop://",
        "edition,1\nlater,1",
    );
    import(
        &node,
        "Second",
        "2025-02-01",
        "shop://",
        "edition,2\nlater,2",
    );
    import(
        &node,
        "First",
        "2025-03-01",
        "shop://",
        "edition,1\nlater,1",
    );
    import(&node, "First", "2025-04-01", "shop://", "later,3");
    import(
        &node,
        "Depot",
        "2025-01-01",
        "depot://",
        "joined,4\nunrelated,5",
    );
    for name in ["cat", "gone", "spam", "pro"] {
        node.run(&format!("identity add --name {name} --out {name}.key"));
    }
    for line in [
        "agent curator add cat.key",
        "alias add depot://joined shop://joined --key cat.key",
        "assert shop://blocked price 6 --key spam.key",
        "agent block spam.key",
        "assert shop://blocked price 7 --key spam.key",
        "agent curator add gone.key --prefix shop://",
        "decide shop://edition colour red --reason seen --key gone.key",
        "assert shop://twin size 8 --key pro.key",
        "alias add shop://twin shop://later --key gone.key",
        "agent curator remove gone.key",
        // This would replace her decision if she had retired later.
        "assert shop://edition colour blue --key gone.key",
        "agent tier set pro.key expert",
        "cluster config set --default-lens recency",
    ] {
        node.run(line);
    }
    node
}

#[test]
fn an_export_gives_the_same_table_only_with_the_operators_consent() {
    let origin = curated_shop();
    let table = origin.prints(TABLE);
    expect_test::expect![[r#"
        subject,colour,price,size
        shop://blocked,,6,
        shop://edition,red,1,
        shop://joined,,4,
        shop://later,,3,8
    "#]]
    .assert_eq(&table);
    for filter in ["", "--prefix shop://"] {
        let export = origin.prints(&format!("record export --with-rulings {filter}"));
        assert_eq!(export.contains("depot://unrelated"), filter.is_empty());
        let copy = NodeFolder::start();
        copy.write("all.ndjson", &export);
        let rulings = || authorities(&copy);
        let before = rulings();

        let said = copy.run("import all.ndjson");
        for part in [
            "curates all subjects",
            "curates shop://",
            "has retired",
            "is blocked",
            "tiers up to expert",
            "the default lens is recency",
            &format!("import all.ndjson --apply-rulings --url {}", copy.node.url),
        ] {
            assert!(said.contains(part), "{part}: {said}");
        }
        copy.run("import all.ndjson --apply-rulings --dry-run");
        assert_eq!(rulings(), before);
        assert_ne!(copy.prints(TABLE), table);

        let applied = copy.json("import all.ndjson --apply-rulings");
        assert_eq!(applied["rulings"]["applied"], true, "{applied}");
        assert_eq!(copy.prints(TABLE), table);
        let again = copy.run("import all.ndjson");
        assert!(
            !again.contains("rulings") && !again.contains("differ"),
            "{again}"
        );
    }
}

#[test]
fn an_incomplete_export_or_another_clusters_listener_grants_nothing() {
    let origin = NodeFolder::start();
    origin.add_curator();
    origin.run("assert shop://a price 1");
    let export = origin.prints("record export --with-rulings");
    origin.run("record export --out all.ndjson");
    let file = std::fs::read_to_string(origin.folder.path().join("all.ndjson"));
    assert_eq!(file.unwrap(), export);
    assert!(origin.warns("record export").contains("--with-rulings"));
    let lines = Vec::from_iter(export.lines());
    let copy = NodeFolder::start();
    let cut = lines[..lines.len() - 1].join("\n");
    let thinned = [&lines[..1], &lines[2..]].concat().join("\n");
    for (text, why) in [(cut, "is cut off"), (thinned, "its last line counts")] {
        copy.write("part.ndjson", &text);
        let output = copy.output("import part.ndjson --apply-rulings");
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(
            output.status.code() == Some(3) && said.contains(why),
            "{said}"
        );
    }
    copy.write("all.ndjson", &export);
    let elsewhere = &origin.node.admin_url;
    let said = copy.warns(&format!(
        "import all.ndjson --apply-rulings --admin-url {elsewhere}"
    ));
    assert!(said.contains("another cluster"), "{said}");
    let rulings = authorities(&copy);
    assert!(!rulings.contains("appoint"), "{rulings}");

    // Programs that expect a record in every line keep getting that.
    let records = Vec::from_iter(lines.iter().filter(|it| it.contains("signatures")));
    for command in ["export", "record export", "record export --records-only"] {
        assert!(
            origin
                .prints(command)
                .lines()
                .eq(records.iter().map(|it| **it))
        );
    }
}

#[test]
fn a_cluster_is_exported_in_order_also_without_a_node_and_imported_into_another() {
    let mut cluster = ProcessCluster::start(3);
    let mut written = Vec::new();
    let mut write = |cluster: &ProcessCluster, count: usize| {
        let subjects = (written.len()..).take(count).map(|it| format!("n://{it}"));
        let records = subjects.map(|subject| claim(&key(1), &subject, "is", "there", 1));
        let lines = Vec::from_iter(records.map(|it| envelope_json(it.envelope())));
        let client = cluster.clients[0].clone().writing_in_order();
        let mut stamps = Vec::new();
        until("the claims are stored", || {
            let body = lines.join(&b'\n');
            let reply = client.post("/v1/records", &[], "application/x-ndjson", &body);
            let reply = String::from_utf8(reply.unwrap().body).unwrap();
            let receipts = reply.lines().map(|line| line.parse::<Value>().unwrap());
            stamps = Vec::from_iter(receipts.filter(|it| it["received_at"].is_string()));
            (stamps.len() == count).then_some(()).ok_or(reply)
        });
        written.extend(lines.into_iter().map(|it| String::from_utf8(it).unwrap()));
        BTreeSet::from_iter(written.clone())
    };
    let assert_whole = |export: &str, written: BTreeSet<String>| {
        let records = export.lines().filter(|line| !line.contains("notice"));
        let records = Vec::from_iter(records.map(str::to_owned));
        assert_eq!(records.len(), written.len(), "each record comes once");
        assert_eq!(BTreeSet::from_iter(records), written);
    };
    let all = write(&cluster, 300);
    let before = cluster.done(1, &WHOLE);
    assert_whole(&before, all);

    cluster.kill(2);
    let all = write(&cluster, 100);
    let export = cluster.done(1, &WHOLE);
    assert_whole(&export, all);
    let first = |export: &str| Vec::from_iter(export.lines().take(301).map(str::to_owned));
    assert_eq!(first(&export), first(&before), "later records come later");

    cluster.kill(0);
    let refusal = cluster.refused(1, &["record", "export"]);
    assert!(refusal.contains("--node-only"), "{refusal}");
    let share = cluster.done(1, &["record", "export", "--node-only"]);
    assert!((1..400).contains(&share.lines().count()));
    cluster.kill(1);

    let other = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let file = other.folder().join("all.ndjson");
    std::fs::write(&file, &export).unwrap();
    let keys = other.folder().join("keys");
    let [file, keys] = [&file, &keys].map(|path| path.to_str().unwrap());
    let said = other.done(0, &["import", file, "--key-dir", keys, "--json"]);
    assert_eq!(said.parse::<Value>().unwrap()["created"], json!(400));
    assert_eq!(other.done(2, &WHOLE), export);
    other.stop();
}
