//! No file of a curator brings an erased decision, gold standard or retraction back.

use crate::erased_editions::copy_of;
use crate::erased_rows::rows_with;
use crate::merge::{edit, read, row};
use crate::merge_look_ups::{CUSTOMERS, ORDERS, merged};
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::folder::NodeFolder;
use serde_json::{Value, json};

const CORRECTIONS: &str = "merged.corrections.toml";

/// The id of the claim that wins the `query`.
fn winning_id(node: &NodeFolder, query: &str) -> String {
    let answer = node.json(&format!("query {query}"));
    let id = answer["result"]["answers"][0]["winner"]["id"].as_str();
    id.unwrap().to_owned()
}

/// The id of the first record of a `kind` that has `text`.
fn id_in_feed(node: &NodeFolder, kind: &str, text: &str) -> String {
    let feed = node.prints(&format!("show feed --kind {kind} --json"));
    let line = feed.lines().find(|it| it.contains(text)).unwrap();
    line.parse::<Value>().unwrap()["id"]
        .as_str()
        .unwrap()
        .to_owned()
}

fn erase_winner(node: &NodeFolder, query: &str) {
    node.run(&format!("record erase {} --yes", winning_id(node, query)));
}

#[test]
fn an_erased_decision_is_not_signed_again_from_the_corrections_of_a_merge() {
    let files = [
        (
            "a.csv",
            "id,name,city\n1,Ada Byron,Riga\n2,Alan Turing,Oslo\n",
        ),
        ("b.csv", "name,phone\nAda Byron,x1\nAlan Turing,x2\n"),
    ];
    for cell in [
        "merged://a/1|city|Graz",
        "merged://a/1|city|Graz|--period|2020-2022",
        "merged://b/Ada Byron|city|Graz",
    ] {
        let node = merged(&files, "");
        node.run(&format!("decide|{cell}|--reason|said"));
        // This splits the period of a decision that has one.
        node.run("decide merged://a/1 city Bern --period 2021-03 --reason other");
        node.run("merge");
        erase_winner(&node, "merged://a/1 city --valid-at 2020-06-01");
        let entry = "[[decision]]\nsubject = 'merged://a/2'\npredicate = 'city'\n\
                     values = ['Bath']\nreason = 'moved'\n";
        let file = read(&node, CORRECTIONS);
        node.write(CORRECTIONS, &format!("{file}\n{entry}"));
        assert!(node.run("merge").contains("has erased one"), "{cell}");
        assert_eq!(rows_with(&node, "Bath"), ["merged://a/2"]);
        assert!(!node.prints("record export").contains("Graz"));
    }
}

#[test]
fn a_decision_on_an_erased_subject_is_not_signed_again_under_the_other_name_of_its_row() {
    let files = [
        (
            "a.csv",
            "id,name,city\n1,Ada Byron,Riga\n2,Alan Turing,Oslo\n",
        ),
        ("b.csv", "name,phone\nAda Byron,x1\nAlan Turing,x2\n"),
    ];
    for first in ["nothing", "the decision is erased", "the row leaves"] {
        let node = merged(&files, "");
        node.run("decide|merged://b/Ada Byron|city|Graz|--reason|said\ntwice");
        node.run("merge");
        let committed = read(&node, CORRECTIONS);
        if first == "the decision is erased" {
            erase_winner(&node, "merged://a/1 city");
        } else if first == "the row leaves" {
            edit(&node, "b.csv", "Ada Byron,x1\n", "");
            node.run("merge");
        }
        node.run("record|erase|--subject|merged://b/Ada Byron|--yes");
        node.run("merge");
        node.write(CORRECTIONS, &committed.replace('\n', "\r\n"));
        assert!(node.run("merge").contains("has erased one"), "{first}");
        assert!(!node.prints("record export").contains("Graz"));
    }
}

#[test]
fn an_entry_that_resembles_an_erased_decision_stays_in_the_corrections_unsigned() {
    let node = merged(&[("orders.csv", ORDERS), ("customers.csv", CUSTOMERS)], "");
    let city = "merged://customers/C1 city";
    node.run(&format!("decide {city} Graz --period 2020 --reason said"));
    node.run("merge");
    erase_winner(&node, &format!("{city} --valid-at 2020-06-01"));
    assert!(!node.run("merge").contains("passed over"));
    assert!(!read(&node, CORRECTIONS).contains("Graz"));

    let entry = "[[decision]]\nsubject = 'merged://customers/C1'\npredicate = 'city'\n\
                 period = '2022'\nvalues = ['Graz']\nreason = 'said'\n";
    node.write(CORRECTIONS, entry);
    for warning in ["has erased one", "1 decision under [[unsigned]]"] {
        assert!(node.run("merge").contains(warning));
        assert!(read(&node, CORRECTIONS).contains("Graz"));
        assert!(!node.prints("record export").contains("Graz"));
    }
    assert_eq!(node.json("merge --url ./clone")["signed_corrections"], 0);
    edit(&node, CORRECTIONS, "said", "said again");
    edit(&node, CORRECTIONS, "unsigned", "decision");
    assert_eq!(node.json("merge")["signed_corrections"], 1);
    let answer = node.prints(&format!("query {city} --valid-at 2022-06-01"));
    assert!(answer.contains("Graz"), "{answer}");
    assert_eq!(read(&node, CORRECTIONS).matches("Graz").count(), 1);
}

#[test]
fn an_ended_decision_under_an_alias_of_its_predicate_is_not_signed_and_moves_no_look_up() {
    for ending in ["record erase ID --yes", "retract ID --reason wrong"] {
        let node = merged(&[("orders.csv", ORDERS), ("customers.csv", CUSTOMERS)], "");
        node.run("alias add client customer_id --predicate");
        node.run("merge");
        let undecided = row(&node, "orders/O1");
        node.run("decide merged://orders/O1 client C3 --reason rebooked");
        node.run("merge");
        assert!(row(&node, "orders/O1").contains("Lima"));
        let committed = read(&node, CORRECTIONS);
        assert!(!committed.contains("client"), "{committed}");
        let decision = winning_id(&node, "merged://orders/O1 client");
        node.run(&ending.replace("ID", &decision));
        node.run("merge");
        node.write(CORRECTIONS, &committed);
        assert!(node.run("merge").contains("passed over the decision"));
        assert_eq!(row(&node, "orders/O1"), undecided, "{ending}");
        assert!(read(&node, CORRECTIONS).contains("[[unsigned]]"));
    }
}

#[test]
fn a_copy_takes_a_decision_that_was_made_again_after_its_erasure() {
    let node = NodeFolder::start();
    node.add_curator();
    let decide = "decide p://ada city Graz --reason said";
    node.run(decide);
    erase_winner(&node, "p://ada city");
    let copy = copy_of(&node, "");
    node.run(decide);
    copy.write("later.ndjson", &node.prints("record export"));
    copy.run("import later.ndjson");
    assert_eq!(rows_with(&copy, "Graz"), ["p://ada"]);
}

#[test]
fn a_table_of_gold_standards_leaves_out_what_is_erased() {
    let node = NodeFolder::start();
    node.add_curator();
    node.write("gold.csv", "id,city\nada,Riga\nbob,Oslo\n");
    let import = "gold import gold.csv --subject p://{id} --header 1";
    node.run("assert p://ada city Riga");
    node.run("record erase --subject p://ada --yes");
    let counts = node.json(import);
    assert_eq!([&counts["created"], &counts["erased"]], [1, 1]);
    assert!(!node.prints("record export").contains("Riga"));

    let listed = node.json("gold list");
    let gold = listed["gold_standards"][0]["id"].as_str().unwrap();
    node.run(&format!("record erase {gold} --yes"));
    assert_eq!(node.json(import)["erased"], 2);
    assert!(!node.prints("record export").contains("Oslo"));
    assert_eq!(node.json(&format!("{import} --allow-erased"))["created"], 2);
}

#[test]
fn erasing_a_gold_standard_names_its_replaced_copies_and_changes_no_other() {
    let node = NodeFolder::start();
    node.add_curator();
    let import = |rows: &str| {
        node.write("gold.csv", &format!("id,city\n{rows}\n"));
        node.json("gold import gold.csv --subject p://{id} --header 1")
    };
    let riga = || {
        let listed = node.json("gold list");
        let mut all = listed["gold_standards"].as_array().unwrap().iter();
        all.find(|it| it.to_string().contains("Riga")).unwrap()["id"].clone()
    };
    import("ada,Riga");
    let first = riga();
    import("ada,Graz");
    import("ada,Riga\nada,Oslo");
    let done = node.json(&format!("record erase {} --yes", riga().as_str().unwrap()));
    assert_eq!(done["same_value"], json!([first]));
    let counts = import("ada,Riga\nada,Oslo");
    assert_eq!([&counts["created"], &counts["existing"]], [0, 1]);
    assert_eq!(import("ada,Riga")["replaced"], 1);

    node.run("gold add p://ada city Riga");
    let counts = import("ada,Riga");
    assert_eq!([&counts["existing"], &counts["replaced"]], [1, 0]);
}

#[test]
fn an_erased_subject_takes_the_retractions_of_its_gold_standards_and_rules_along() {
    for target in ["--subject", "--prefix"] {
        let node = NodeFolder::start();
        node.add_curator();
        for (subject, reason) in [("p://ada", "Quixwort"), ("p://bob", "Keppel")] {
            let gold = node.json(&format!("gold add {subject} city Riga"));
            let gold = gold["id"].as_str().unwrap();
            node.run(&format!("retract {gold} --reason {reason}"));
            let rule = format!("predicate rule set city --prefix {subject} --prefer cat");
            let rule = node.json(&rule);
            let rule = rule["id"].as_str().unwrap();
            node.run(&format!("retract {rule} --reason {reason}"));
        }
        let done = node.json(&format!("record erase {target} p://ada --yes"));
        assert!(target == "--prefix" || done["kinds"]["retraction"] == 1);
        let export = node.prints("record export");
        assert!(!export.contains("Quixwort") && export.contains("Keppel"));
    }
}

#[test]
fn corrections_that_return_from_git_store_nothing_of_an_erased_subject() {
    let phones = "name,phone\nAda Byron,x1\nAlan Turing,x2\n";
    let files = [
        ("a.csv", "id,name\n1,Ada Byron\n2,Alan Turing\n"),
        ("b.csv", &format!("{phones}Countess,x3\n")),
    ];
    let node = merged(&files, "");
    node.run("alias refuse merged://b/Countess merged://a/2");
    node.run("decide merged://b/Countess phone x4 --reason said");
    node.run("merge");
    let committed = read(&node, CORRECTIONS);
    node.run("record erase --subject merged://b/Countess --yes");
    node.write("b.csv", phones);
    node.run("merge");
    node.write(CORRECTIONS, &committed);
    let said = node.run("merge");
    assert!(
        said.contains("corrections of merged://b/Countess"),
        "{said}"
    );
    assert!(!node.prints("record export").contains("Countess"));

    node.write("b.csv", files[1].1);
    node.run("merge --allow-erased");
    node.write(CORRECTIONS, &committed);
    assert_eq!(node.json("merge")["signed_corrections"], 2);
}

#[test]
fn a_row_that_is_allowed_again_gets_its_corrections_back() {
    let files = [
        ("a.csv", "id,home\n1,Riga\n"),
        ("b.csv", "id,office\n1,Oslo\n"),
    ];
    let node = merged(&files, "--on id");
    node.run("decide merged://1 home Graz --reason said");
    node.run("merge");
    node.run("record erase --subject merged://1 --yes");
    node.run("merge --allow-erased");
    assert_eq!(rows_with(&node, "Graz"), ["merged://1"]);
}

#[test]
fn a_new_decision_with_the_value_and_reason_of_an_erased_one_on_another_cell_is_signed() {
    let files = [
        ("a.csv", "id,home\n1,Riga\n"),
        ("b.csv", "id,office\n1,Oslo\n"),
    ];
    let node = merged(&files, "--on id");
    node.run("decide merged://1 home Graz --reason said");
    erase_winner(&node, "merged://1 home");
    let entry = "[[decision]]\nsubject = 'merged://1'\npredicate = 'office'\n\
                 values = ['Graz']\nreason = 'said'\n";
    node.write(CORRECTIONS, entry);
    assert_eq!(node.json("merge")["signed_corrections"], 1);
}

#[test]
fn an_earlier_export_brings_no_retraction_of_an_erased_subject_back() {
    let node = NodeFolder::start();
    node.add_curator();
    let claim = || {
        node.json("assert p://ada city Riga")["id"]
            .as_str()
            .unwrap()
            .to_owned()
    };
    node.run(&format!("retract {} --reason Quixwort", claim()));
    let before = node.prints("record export");
    node.run("record erase --subject p://ada --yes");
    let copy = copy_of(&node, "");
    for database in [&node, &copy] {
        database.write("before.ndjson", &before);
        assert!(
            database
                .run("import before.ndjson")
                .contains("left out 2 records")
        );
        assert!(!database.prints("record export").contains("p://ada"));
    }

    // The retraction of a claim that was stored afterwards still counts.
    let later = claim();
    copy.write("later.ndjson", &node.prints("record export"));
    copy.run("import later.ndjson --allow-erased");
    let retraction = node.json(&format!("retract {later} --reason moved"));
    let retraction = retraction["id"].as_str().unwrap();
    node.run(&format!("retract {retraction} --reason returned"));
    copy.write("later.ndjson", &node.prints("record export"));
    copy.run("import later.ndjson");
    let export = copy.prints("record export");
    assert!(export.contains("moved") && export.contains("returned"));
}

#[test]
fn an_earlier_export_brings_no_retraction_of_an_erased_alias_into_a_copy() {
    for target in ["--subject p://ada", "--prefix p://ada"] {
        let node = NodeFolder::start();
        node.add_curator();
        for (name, reason) in [("ada", "Quixwort"), ("cy", "Keppel")] {
            node.run(&format!("assert p://{name} city Riga"));
            node.run(&format!("alias add p://{name} q://{name}"));
            let id = id_in_feed(&node, "alias", &format!("q://{name}"));
            node.run(&format!("retract {id} --reason {reason}"));
        }
        let before = node.prints("record export");
        node.run(&format!("record erase {target} --yes"));
        let copy = copy_of(&node, "");
        for database in [&node, &copy] {
            database.write("before.ndjson", &before);
            let said = database.run("import before.ndjson");
            assert!(said.contains("p://ada, retractions"), "{said}");
        }
        let export = copy.prints("record export");
        assert!(!export.contains("Quixwort"), "{target}");
        assert!(export.contains("Keppel"));
    }
}

#[test]
fn a_copy_takes_no_record_that_was_erased_by_its_id() {
    const ERASED_TEXTS: [(&str, &str); 3] = [
        ("gold_standard", "Quixwort"),
        ("alias", "Keppel"),
        ("retraction", "Valdez"),
    ];
    let node = NodeFolder::start();
    node.add_curator();
    node.run("gold add p://ada city Quixwort");
    node.run("alias add p://ada q://Keppel");
    node.run("assert p://ada phone x1");
    let claim = winning_id(&node, "p://ada phone");
    node.run(&format!("retract {claim} --reason Valdez"));
    let before = node.prints("record export");
    for (kind, text) in ERASED_TEXTS {
        let id = id_in_feed(&node, kind, text);
        node.run(&format!("record erase {id} --yes"));
    }
    let copy = copy_of(&node, "");
    copy.write("before.ndjson", &before);
    assert_eq!(copy.output("import before.ndjson").status.code(), Some(3));
    let export = copy.prints("record export");
    assert!(!ERASED_TEXTS.iter().any(|(_, text)| export.contains(text)));
}

#[test]
fn an_erased_alias_refusal_or_rule_is_not_signed_again_from_edited_corrections() {
    let files = [
        (
            "a.csv",
            "id,name,city\n1,Ada Byron,Riga\n2,Alan Turing,Oslo\n",
        ),
        (
            "b.csv",
            "name,phone\nAda Byron,x1\nAlan Turing,x2\nCountess,x3\nProf,x4\n",
        ),
    ];
    let node = merged(&files, "");
    node.run("alias add merged://b/Countess merged://a/1");
    node.run("alias refuse merged://b/Prof merged://a/2");
    node.run("predicate rule set city --prefix merged:// --synonyms Riga=Quixwort");
    let ids = [
        ("alias", "Countess"),
        ("distinct_subjects", "Prof"),
        ("predicate_rule", "Quixwort"),
    ]
    .map(|(kind, text)| id_in_feed(&node, kind, text));
    node.run("merge");
    let committed = read(&node, CORRECTIONS);
    for id in ids {
        node.run(&format!("record erase {id} --yes"));
    }
    node.run("merge");
    node.write(CORRECTIONS, &committed);
    let said = node.run("merge");
    for kind in ["alias", "refusal", "rule"] {
        assert!(said.contains(&format!("passed over the {kind}")), "{said}");
    }
    assert!(!node.prints("record export").contains("Quixwort"));
    node.write(CORRECTIONS, &committed);
    assert_eq!(node.json("merge --allow-erased")["signed_corrections"], 3);
}

#[test]
fn an_entry_confirms_an_erased_alias_that_the_merge_has_made_again() {
    let files = [
        ("a.csv", "id,name\n1,Ada Byron\n2,Alan Turing\n"),
        ("b.csv", "name,phone\nAda Byron,x1\nAlan Turing,x2\n"),
    ];
    let node = merged(&files, "");
    let alias = id_in_feed(&node, "alias", "Ada Byron");
    node.run(&format!("record erase {alias} --yes"));
    node.run("merge");
    let entry = "[[same]]\nfrom = 'merged://b/Ada Byron'\nto = 'merged://a/1'\n";
    node.write(CORRECTIONS, entry);
    assert_eq!(node.json("merge")["signed_corrections"], 1);
}

#[test]
fn the_corrections_keep_no_id_for_an_erased_subject() {
    let staff =
        "name,office,age\nAda Byron,London,36\nAlan Turing,Leeds,41\nGrace Hopper,York,85\n";
    let phones = "id,name,phone\n7,Ada Byron,x4711\n8,Alan Turing,x4820\n9,Grace Hopper,x1\n";
    let node = merged(&[("staff.csv", staff), ("phones.csv", phones)], "");
    node.run("decide merged://phones/8 phone x2 --reason said");
    node.run("record|erase|--subject|merged://staff/Ada Byron|--yes");
    for _ in 0..2 {
        node.run("merge");
        assert!(!read(&node, CORRECTIONS).contains("Ada"));
        assert!(row(&node, "phones/7").contains("x4711"));
    }
}

#[test]
fn a_retraction_about_an_erased_subject_is_left_out_only_if_no_node_can_have_its_target() {
    let other = NodeFolder::start();
    other.add_curator();
    other.run("assert p://ada city Riga");
    other.run(&format!(
        "retract {} --reason Quixwort",
        winning_id(&other, "p://ada city")
    ));
    let export = other.prints("record export");
    let retraction = export.lines().find(|it| it.contains("Quixwort")).unwrap();
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    cluster.done(0, &["record", "erase", "--subject", "p://ada", "--yes"]);

    let sent = |cluster: &ProcessCluster, wanted: &str| {
        let url = format!("{}/v1/records?ack=1", cluster.urls()[0]);
        let request = (crate::support::client().post(url))
            .header("content-type", "application/x-ndjson")
            .header(api_types::ERASED_HEADER, api_types::ERASED_REFUSE);
        let said = request.body(format!("{retraction}\n")).send().unwrap();
        let said = said.text().unwrap();
        assert!(!said.contains("created"), "{said}");
        said.contains(wanted).then_some(()).ok_or(said)
    };
    cluster.kill(2);
    until("two nodes would have a copy", || {
        sent(&cluster, "erased_subject")
    });
    cluster.kill(1);
    // The first call finds that the node is down, and the second one does not ask it.
    for _ in 0..2 {
        sent(&cluster, "unavailable").unwrap();
    }
    cluster.stop();
}
