//! What readers see of a merge: its rule for ties, joined duplicates, and unfinished runs.

use crate::merge::{edit, read, row, with_files};
use crate::support::folder::NodeFolder;
use serde_json::Value;
use std::io::{BufRead as _, BufReader};

fn with_areas() -> NodeFolder {
    let node = NodeFolder::start();
    node.add_curator();
    for (source, area, mayor) in [
        ("atlas", 254, "Ann"),
        ("bureau", 30, "Bob"),
        ("census", 29, "Cy"),
    ] {
        let others = (0..10).map(|it| format!("t{it},{},M{it}\n", 100 + 7 * it));
        let table = format!(
            "id,area,mayor\nodd,{area},{mayor}\n{}",
            String::from_iter(others)
        );
        node.write(&format!("{source}.csv"), &table);
    }
    node.run("merge atlas.csv bureau.csv census.csv --on id");
    node
}

fn answer(node: &NodeFolder, question: &str) -> Value {
    node.json(&format!("query {question}"))["result"]["answers"][0].take()
}

#[test]
fn ties_follow_a_rule_in_the_order_of_the_plan_and_pass_over_an_outlier() {
    let node = with_areas();
    assert!(
        row(&node, "odd").ends_with("30,Ann"),
        "{}",
        read(&node, "merged.csv")
    );
    assert!(
        node.prints("predicate rule list")
            .contains("atlas, then bureau, then census")
    );
    for lens in ["evidence", "consensus", "authority"] {
        let mayor = answer(&node, &format!("merged://odd mayor --lens {lens}"));
        assert_eq!(mayor["winner"]["object"]["value"], "Ann");
        assert_eq!(mayor["tie"], true);
        assert_eq!(
            mayor["winner"]["timestamp"],
            mayor["runners_up"][0]["timestamp"]
        );
        let why = format!(
            "rule {:.8} lists its source first",
            mayor["rule"].as_str().unwrap()
        );
        assert!(
            mayor["explanation"].as_str().unwrap().contains(&why),
            "{mayor}"
        );
    }

    let plan = read(&node, "merged.toml");
    let blocks = Vec::from_iter(plan.split("[[file]]"));
    node.write(
        "merged.toml",
        &[0, 3, 2, 1].map(|at| blocks[at]).join("[[file]]"),
    );
    node.run("merge");
    assert!(row(&node, "odd").ends_with("29,Cy"));
    // A rule for one predicate goes first.
    node.run("predicate rule set mayor --prefer bureau");
    node.run("merge");
    assert!(row(&node, "odd").ends_with("29,Bob"));
    assert!(
        node.warns("predicate rule set * --fallback newest")
            .contains("--prefer alone")
    );
}

#[test]
fn joined_rows_of_one_file_stay_a_dispute_when_one_of_them_changes() {
    let node = NodeFolder::start();
    node.add_curator();
    node.write("t.csv", "id,elevation\nAldmere,120\nOld,870\nBrixa,45\n");
    node.run("import t.csv --subject town://{id} --source atlas");
    node.run("alias add town://Old town://Aldmere");
    let opposing = || answer(&node, "town://Aldmere elevation")["opposing"].take();
    assert_eq!(opposing(), 1);
    for (from, to, expected) in [("870", "871", 1), ("871", "120", 0)] {
        edit(&node, "t.csv", from, to);
        node.run("import t.csv --subject town://{id} --source atlas");
        assert_eq!(opposing(), expected, "{to}");
    }
}

#[test]
fn an_interrupted_merge_is_not_taken_for_the_result_until_it_is_repeated() {
    let node = with_files();
    node.run("merge atlas.csv guide.csv club.json");
    node.run("assert other://x is 1");
    let before = node.json("query other://x is")["meta"]["as_of"].take();
    let table = node.prints("show table --prefix merged://");
    // The run fails after it has stored the new edition, because this rule names no source.
    edit(&node, "atlas.csv", "3048", "3049");
    let broken = "[[rule]]\npredicate = 'name'\nprefix = 'merged://'\nprefer = ['nobody']\n";
    node.write("merged.corrections.toml", broken);
    node.warns("merge");

    let why = "a merge into this table is running or was interrupted";
    assert!(node.warns("show table").contains(why));
    assert!(
        node.warns("show table --prefix merged://atlas/")
            .contains(why)
    );
    assert!(
        node.prints("show table --prefix other://")
            .contains("other://x")
    );
    let earlier = format!(
        "show table --prefix merged:// --as-of {}",
        before.as_str().unwrap()
    );
    assert_eq!(node.prints(&earlier), table);
    let client = stemedb_client::NodeClient::new(&node.node.url).unwrap();
    assert_eq!(client.get("/v1/table.csv", &[]).unwrap().status, 400);
    let stream = client.stream("/v1/table/changes", &[("format", "ndjson".to_owned())]);
    let lines = BufReader::new(stream.unwrap()).lines();
    // Even an idle stream sends a line every few seconds.
    let lines = lines
        .take(20)
        .map(Result::unwrap)
        .filter(|it| !it.is_empty());
    let mut batches = lines.map(|line| serde_json::from_str::<Value>(&line).unwrap());
    let is_marked = |batch: &Value| batch["gaps"][0] == "unfinished_merge";
    for batch in [batches.next().unwrap(), batches.next().unwrap()] {
        assert!(is_marked(&batch) && batch["current"] == false, "{batch}");
    }

    node.write("merged.corrections.toml", "");
    node.run("merge");
    assert!(batches.any(|batch| batch["current"] == true));
    assert_eq!(
        node.prints("show table --prefix merged://").lines().count(),
        9
    );
    assert_eq!(client.get("/v1/table.csv", &[]).unwrap().status, 200);
}

#[test]
fn a_confirmed_pair_keeps_the_id_of_the_first_file_and_is_erased_with_its_row() {
    let node = NodeFolder::start();
    node.add_curator();
    node.write(
        "erp.csv",
        "name,staff\nAvalon Mills North,120\nCorvina Steel Works,70\nBrixa,5\n",
    );
    node.write(
        "crm.csv",
        "name,staff\nAvalon Mills South,119\nCorvina Steel Trade,69\nBrixa,5\n",
    );
    node.run("merge erp.csv crm.csv");
    node.given("review --pairs", "y\nq\n");
    node.run("merge");
    assert_ne!(row(&node, "erp/Avalon Mills North"), "");
    assert_eq!(row(&node, "crm/Avalon Mills South"), "");
    node.run("record|erase|--subject|merged://crm/Corvina Steel Trade|--yes");
    assert!(!node.prints("record export").contains("Steel Trade"));
}
