//! New editions of a file, on a real node: what they no longer have, and what they replace.

use crate::support::folder::NodeFolder;
use serde_json::{Value, json};

/// Both outputs of an import, which may fail.
fn import(node: &NodeFolder, table: &str, flags: &str) -> String {
    node.write("towns.csv", table);
    let output = node.output(&format!(
        "import towns.csv --subject t://{{Town}} --source Office {flags}"
    ));
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn winner(node: &NodeFolder, question: &str) -> Value {
    node.json(&format!("query {question}"))["result"]["answers"][0]["winner"]["object"]["value"]
        .clone()
}

const FIRST: &str = "Town,People,Area\nAsh,1,10\nBay,2,20\nCove,3,30\nDell,4,40\n";
const SECOND: &str = "Town,People,Area\nAsh,1,10\nBay,5,\nDell,4,40\n";

#[test]
fn a_new_edition_tells_what_it_no_longer_has_and_prunes_on_request() {
    let office = NodeFolder::start();
    import(&office, FIRST, "");
    // An earlier value must not come back once the later one is retracted.
    import(&office, &FIRST.replace("Cove,3", "Cove,6"), "");
    let told = import(&office, SECOND, "");
    assert!(
        told.contains("no longer has 1 subject: t://Cove\n"),
        "{told}"
    );
    assert!(
        told.contains("no longer has 1 cell: t://Bay area\n"),
        "{told}"
    );
    import(&office, SECOND, "--prune --dry-run");
    assert_eq!(winner(&office, "t://Cove people"), 6);

    let told = import(&office, SECOND, "--prune --json");
    let summary: Value = serde_json::from_str(told.lines().next().unwrap()).unwrap();
    assert_eq!(
        summary["dropped"],
        json!({"subjects": 1, "cells": 1, "claims": 4, "retracted": true})
    );
    for gone in ["t://Cove people", "t://Cove area", "t://Bay area"] {
        assert_eq!(winner(&office, gone), Value::Null, "{gone}");
    }
    assert_eq!(winner(&office, "t://Bay people"), 5);
    assert!(!import(&office, SECOND, "").contains("no longer has"));

    let history = office.json("import --history");
    let pruning = history["imports"][0]["import"].as_str().unwrap();
    office.run(&format!("import --undo {pruning}"));
    assert_eq!(winner(&office, "t://Cove people"), 6);
}

#[test]
fn other_tables_of_a_source_are_pruned_only_with_all() {
    let office = NodeFolder::start();
    import(&office, FIRST, "");
    let people = "Town,People\nAsh,1\nBay,2\nCove,3\nDell,4\n";
    let told = import(&office, people, "--prune");
    assert!(told.contains("--prune=all: area\n"), "{told}");
    assert_eq!(winner(&office, "t://Ash area"), 10);
    import(&office, people, "--prune=all");
    assert_eq!(winner(&office, "t://Ash area"), Value::Null);
    assert_eq!(winner(&office, "t://Ash people"), 1);
}

#[test]
fn a_correction_of_one_row_is_not_called_an_edition() {
    let office = NodeFolder::start();
    import(&office, FIRST, "");
    let told = import(&office, "Town,People,Area\nAsh,9,10\n", "");
    assert!(!told.contains("--prune"), "{told}");
}

#[test]
fn nothing_is_pruned_after_a_refused_row() {
    let office = NodeFolder::start();
    import(&office, FIRST, "");
    let told = import(&office, &format!("{SECOND}Cove,3,30,surplus\n"), "--prune");
    assert!(told.contains("nothing is pruned"), "{told}");
    assert_eq!(winner(&office, "t://Cove people"), 3);
}

#[test]
fn a_file_replaces_only_the_periods_that_it_has() {
    let office = NodeFolder::start();
    let in_year = |year: u16| winner(&office, &format!("t://Ash people --valid-at {year}-07-01"));
    let import = |years: &[(u16, u8)], flags: &str| {
        let lines = years.iter().map(|(year, people)| {
            let claim = json!({
                "subject": "t://Ash",
                "predicate": "people",
                "object": {"type": "Number", "value": people},
                "source": "Office",
                "valid_from": format!("{year}-01-01T00:00:00Z"),
                "valid_to": format!("{}-01-01T00:00:00Z", year + 1),
                "meta": {"period": year.to_string()},
            });
            claim.to_string() + "\n"
        });
        let file = office.folder.path().join("years.ndjson");
        std::fs::write(file, lines.collect::<String>()).unwrap();
        office.run(&format!("import years.ndjson {flags}"));
    };
    import(&[(2018, 10), (2019, 11)], "");
    import(&[(2019, 12), (2020, 13)], "--prune");
    assert_eq!([2018, 2019, 2020].map(in_year), [10, 12, 13]);
    // One more year writes one more claim.
    import(&[(2019, 12), (2020, 13), (2021, 14)], "");
    let history = office.json("import --history");
    assert_eq!(history["imports"][0]["records"], 1);
    // A value that was replaced counts again if a later file has it.
    import(&[(2019, 11)], "");
    assert_eq!([2018, 2019, 2020, 2021].map(in_year), [10, 11, 13, 14]);
}
