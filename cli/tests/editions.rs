//! Importing new editions of a file on real nodes: replaced, confirmed and dropped values.

use crate::aliased_reads::get;
use crate::support::TestRng;
use crate::support::folder::NodeFolder;
use api_types::json::parse_body;
use model::RecordId;
use model::editions::EditionId;
use serde_json::{Value, json};
use signing::key_folder::KeyFolder;
use signing::signed_line;
use stemedb_client::NodeClient;

/// Imports `table`, and returns stdout and stderr even if the import fails.
pub(crate) fn import(node: &NodeFolder, table: &str, flags: &str) -> String {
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

pub(crate) const FIRST: &str = "Town,People,Area\nAsh,1,10\nBay,2,20\nCove,3,30\nDell,4,40\n";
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
    assert!(told.contains("leaves 3 earlier claims in force"), "{told}");
    import(&office, SECOND, "--prune --dry-run");
    assert_eq!(winner(&office, "t://Cove people"), 6);

    let told = import(&office, SECOND, "--prune --json");
    let summary: Value = serde_json::from_str(told.lines().next().unwrap()).unwrap();
    assert_eq!(
        summary["dropped"],
        json!({"subjects": 1, "cells": 1, "claims": 3, "retracted": true})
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
fn a_value_that_comes_back_is_counted_as_created() {
    let office = NodeFolder::start();
    import(&office, FIRST, "");
    import(&office, &FIRST.replace("Ash,1,", "Ash,9,"), "");
    let told = import(&office, FIRST, "");
    assert!(told.contains("1 created, 7 existing, 0 refused"), "{told}");
    assert_eq!(winner(&office, "t://Ash people"), 1);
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
    // Adding a year to the file writes only one new claim.
    import(&[(2019, 12), (2020, 13), (2021, 14)], "");
    let history = office.json("import --history");
    assert_eq!(history["imports"][0]["records"], 1);
    // A value that was replaced counts again if a later file has it.
    import(&[(2019, 11)], "");
    assert_eq!([2018, 2019, 2020, 2021].map(in_year), [10, 11, 13, 14]);
}

pub(crate) const DAY_MS: u64 = 86_400_000;

fn winning_claim(node: &NodeFolder, question: &str) -> Value {
    node.json(&format!("query {question}"))["result"]["answers"][0]["winner"].clone()
}

/// The day of the winning claim, counted from 1970.
fn day(node: &NodeFolder, question: &str) -> u64 {
    winning_claim(node, question)["timestamp"].as_u64().unwrap() / DAY_MS
}

pub(crate) fn summary(told: &str) -> Value {
    serde_json::from_str(told.lines().next().unwrap()).unwrap()
}

#[test]
fn an_edition_with_a_new_date_signs_what_changed_and_confirms_the_rest() {
    let office = NodeFolder::start();
    import(&office, FIRST, "--date 1970-01-11");
    office.write("rival.csv", "Town,People\nAsh,7\nCove,7\n");
    office.run("import rival.csv --subject t://{Town} --source Rival --date 1970-01-21");
    assert_eq!(winner(&office, "t://Ash people"), 7);

    let planned = import(&office, SECOND, "--date 1970-01-31 --dry-run");
    assert!(planned.contains("4 would be confirmed"), "{planned}");
    let done = summary(&import(&office, SECOND, "--date 1970-01-31 --json"));
    let counts = ["created", "existing", "confirmed"].map(|name| &done[name]);
    assert_eq!(counts, [1, 4, 4]);
    // Bay has another value, and the tie on Ash goes the other way.
    assert_eq!(done["answers"]["changed"], 2, "{done}");
    assert_eq!(office.json("import --history")["imports"][0]["records"], 1);
    assert_eq!(winner(&office, "t://Ash people"), 1);
    let claim = winning_claim(&office, "t://Ash area");
    assert_eq!(claim["timestamp"], 30 * DAY_MS);
    assert_eq!(claim["confirmed"]["timestamp"], 10 * DAY_MS);
    // Values missing from the new edition keep their old date.
    assert_eq!(winner(&office, "t://Cove people"), 7);
    assert_eq!(day(&office, "t://Bay area"), 10);
    let before = done["answers"]["from"].as_str().unwrap();
    assert_eq!(day(&office, &format!("t://Ash area --as-of {before}")), 10);
    let history = get(
        &NodeClient::new(&office.node.url).unwrap(),
        "/v1/history",
        "subject=t://Ash&predicate=people",
    );
    assert_eq!(history["result"]["steps"][0]["cause"], "other", "{history}");

    let again = import(&office, SECOND, "--date 1970-01-31");
    assert!(
        again.starts_with("0 created, 5 existing, 0 refused  "),
        "{again}"
    );
    assert!(again.contains("no answer changed"), "{again}");
    let history = office.json("import --history");
    let second = history["imports"][0]["import"].as_str().unwrap();
    office.run(&format!("import --undo {second}"));
    assert_eq!(day(&office, "t://Ash area"), 10);
    assert_eq!(winner(&office, "t://Ash people"), 7);

    let whole = summary(&import(&office, FIRST, "--date 1970-02-10 --whole --json"));
    assert_eq!([&whole["created"], &whole["existing"]], [8, 0]);
}

#[test]
fn a_withdrawn_edition_prunes_nothing_and_its_import_says_that_it_does_not_count() {
    for rows in ["Ash,2\n", "Ash,1\n"] {
        let atlas = NodeFolder::start();
        let sources = [("Old", "1970-01-11"), ("New", "1970-01-31")]
            .map(|(title, date)| format!("[{title}]\nauthor = \"Atlas\"\ntimestamp = {date}\n"));
        atlas.write("sources.toml", &sources.concat());
        let import = |title: &str, rows: &str| {
            atlas.write("towns.csv", &format!("Town,area\n{rows}"));
            atlas.run(&format!(
                "import towns.csv --subject t://{{Town}} --source {title} --sources sources.toml \
                 --prune"
            ))
        };
        import("Old", "Ash,1\nElm,5\n");
        let before = atlas.prints("show table --prefix t://");
        assert!(!import("New", rows).contains("withdrawn"));
        let new = &winning_claim(&atlas, "t://Ash area")["source_hash"];
        atlas.run(&format!("retract {} --key Atlas", new.as_str().unwrap()));
        assert_eq!(atlas.prints("show table --prefix t://"), before, "{rows}");
        assert!(import("New", "Ash,3\n").contains("the source New is withdrawn"));
    }
}

#[test]
fn withdrawing_the_latest_edition_gives_the_table_of_the_one_before() {
    for (is_dated, flags) in [
        (true, "--prune"),
        (false, "--prune"),
        (true, "--prune --whole"),
        (true, "--whole"),
        (true, "--add"),
    ] {
        let atlas = NodeFolder::start();
        let sources = [1, 2, 3].map(|it| {
            let date = format!("timestamp = 202{it}-01-01\n");
            format!(
                "[A{it}]\nauthor = 'Atlas'\n{}",
                if is_dated { &date } else { "" }
            )
        });
        atlas.write("sources.toml", &sources.concat());
        let import = |source: &str, rows: &str| {
            atlas.write(
                "towns.csv",
                &format!("Town,area\n{}\n", rows.replace(' ', "\n")),
            );
            atlas.run(&format!(
                "import towns.csv --subject t://{{Town}} --sources sources.toml --source {source}"
            ));
            atlas.prints("show table --prefix t://")
        };
        import("A1", "Ash,1 Elm,5 Oak,7");
        let before = import("A2", "Ash,2 Elm,5 Oak,7");
        import(&format!("A3 {flags}"), "Ash,2 Elm,5 Yew,9");
        let latest = &winning_claim(&atlas, "t://Yew area")["source_hash"];
        let withdrawal = atlas.json(&format!("retract {} --key Atlas", latest.as_str().unwrap()));
        let table = || atlas.prints("show table --prefix t://");
        assert_eq!(table(), before, "{is_dated} {flags}");
        import("A2 --prune", "Ash,2 Elm,5 Oak,7");
        atlas.run(&format!(
            "retract {} --key Atlas",
            withdrawal["id"].as_str().unwrap()
        ));
        assert_eq!(table(), before, "{is_dated} {flags}");
    }
}

#[test]
fn confirmed_claims_rest_on_the_source_of_their_edition() {
    let atlas = NodeFolder::start();
    let editions = [("Old", "1970-01-11"), ("New", "1970-01-31")];
    let sources = editions
        .map(|(title, date)| format!("[{title}]\nauthor = \"Atlas\"\ntimestamp = {date}\n"));
    atlas.write("sources.toml", &sources.concat());
    atlas.write("towns.csv", FIRST);
    let [old, new] = editions.map(|(title, _)| {
        atlas.run(&format!(
            "import towns.csv --subject t://{{Town}} --source {title} --sources sources.toml"
        ));
        winning_claim(&atlas, "t://Ash area")["source_hash"].clone()
    });
    let claim = winning_claim(&atlas, "t://Ash area");
    assert_eq!(claim["confirmed"]["source_hash"], old);
    assert!(atlas.prints("show table --sources").contains("New"));
    let client = NodeClient::new(&atlas.node.url).unwrap();
    let resting = get(
        &client,
        "/v1/query",
        &format!("source={}", new.as_str().unwrap()),
    );
    assert_eq!(resting["result"]["answers"].as_array().unwrap().len(), 8);

    atlas.add_curator();
    let withdraw =
        |source: &Value| atlas.run(&format!("retract {} --key cat", source.as_str().unwrap()));
    withdraw(&new);
    assert_eq!(winning_claim(&atlas, "t://Ash area")["source_hash"], old);
    assert_eq!(day(&atlas, "t://Ash area"), 10);
}

#[test]
fn an_edition_wins_under_an_alias_and_only_a_new_date_overrides_a_curator() {
    let office = NodeFolder::start();
    office.add_curator();
    let on = |day: u8, table: &str| {
        summary(&import(
            &office,
            table,
            &format!("--date 1970-01-{day} --json"),
        ))
    };
    on(11, FIRST);
    on(12, "Town,People\nAsh-on-Sea,9\n");
    office.run("alias add t://Ash-on-Sea t://Ash --key cat");
    let again = on(13, FIRST);
    assert_eq!([&again["created"], &again["confirmed"]], [0, 8]);
    assert_eq!(winner(&office, "t://Ash people"), 1);

    // Reimporting the same edition does not restore a claim that a curator retracted. A later
    // edition does.
    let claim = winning_claim(&office, "t://Bay people");
    office.run(&format!(
        "retract {} --key cat",
        claim["id"].as_str().unwrap()
    ));
    let repeated = on(13, FIRST);
    assert_eq!([&repeated["created"], &repeated["overruled"]], [0, 1]);
    assert_eq!(winner(&office, "t://Bay people"), Value::Null);
    on(14, FIRST);
    assert_eq!(winner(&office, "t://Bay people"), 2);

    // A later edition also restores a claim that a curator has superseded.
    let claim = winning_claim(&office, "t://Bay people");
    let parent = claim["id"].as_str().unwrap();
    office.run(&format!(
        "assert t://Bay people 7 --parent {parent} --key cat"
    ));
    assert_eq!(on(15, FIRST)["created"], 1);

    let elsewhere = NodeFolder::start();
    elsewhere.write(
        "part.ndjson",
        &office.prints("record export --with-rulings --prefix t://C"),
    );
    elsewhere.run("import part.ndjson");
    assert_eq!(day(&elsewhere, "t://Cove area"), 14);
}

#[test]
fn an_undone_import_leaves_what_later_editions_confirm_until_those_are_undone() {
    let office = NodeFolder::start();
    let people =
        || json!(["Ash", "Bay", "Cove"].map(|it| winner(&office, &format!("t://{it} people"))));
    for (year, rows) in [
        (2001, "Ash,1\nBay,2\nCove,3"),
        (2002, "Ash,1\nBay,5"),
        (2003, "Ash,7\nBay,5"),
    ] {
        import(
            &office,
            &format!("Town,People\n{rows}\n"),
            &format!("--date {year}-01-01"),
        );
    }
    office.run("import --undo towns-1");
    assert_eq!(people(), json!([7, 5, null]));
    office.run("import --undo towns-3");
    assert_eq!(people(), json!([1, 5, null]));
    office.run("import --undo towns-2");
    assert_eq!(people(), json!([null, null, null]));
}

#[test]
fn a_key_that_cannot_read_repeats_and_undoes_imports_without_harm_to_later_editions() {
    let office = NodeFolder::start();
    import(&office, FIRST, "");
    import(&office, SECOND, "");
    let first = office
        .command("key add root --root --out root.key")
        .env("STEMEDB_DATA_DIR", "data")
        .output();
    assert!(first.unwrap().status.success());
    office.run("key add w --access-key root.key --out w.key --write *");
    let people = |town: &str| winner(&office, &format!("t://{town} people --access-key root.key"));

    let again = import(&office, SECOND, "--access-key w.key");
    assert!(again.contains("0 created, 5 existing"), "{again}");
    office.run("import --undo towns-1 --access-key w.key");
    assert_eq!([people("Dell"), people("Cove")], [json!(4), Value::Null]);
    import(
        &office,
        "Town,People\nDell,7\n",
        "--access-key w.key --date 2001-01-01",
    );
    assert_eq!(people("Dell"), 7);

    office.run("record erase --subject t://Dell --yes --access-key root.key");
    let flags = "--access-key w.key --date 2001-01-01 --allow-erased";
    import(&office, "Town,People\nDell,7\n", flags);
    assert_eq!(people("Dell"), 7);
}

#[test]
fn an_undone_undated_import_leaves_all_that_a_later_file_states() {
    let office = NodeFolder::start();
    import(&office, FIRST, "");
    import(&office, &FIRST.replace("Ash,1,", "Ash,9,"), "");
    let before = office.prints("show table");
    office.run("import --undo towns-1");
    assert_eq!(office.prints("show table"), before);
    let again = import(&office, &FIRST.replace("Bay,2,", "Bay,9,"), "");
    assert!(again.contains("2 created, 6 existing"), "{again}");
}

#[test]
fn the_records_of_editions_give_the_same_table_in_any_order() {
    let office = NodeFolder::start();
    import(&office, FIRST, "--date 2003-01-01");
    import(&office, SECOND, "--date 2001-01-01 --prune");
    import(
        &office,
        &FIRST.replace("Ash,1,", "Ash,9,"),
        "--date 2002-01-01",
    );
    import(&office, "Town,People\nBay,7\n", "--add");
    import(&office, "Town,People\nAsh,9\nDell,4\n", "--date 2004-01-01");
    office.run("import --undo towns-3");
    let table = office.prints("show table --csv --lens recency");
    let values = ["t://Ash people", "t://Ash area", "t://Cove people"];
    assert_eq!(
        json!(values.map(|it| winner(&office, it))),
        json!([9, 10, null])
    );

    let records = office.prints("record export --records-only");
    let mut records = Vec::from_iter(records.lines());
    let mut chance = TestRng(79);
    for _ in 0..3 {
        for last in (1..records.len()).rev() {
            records.swap(last, chance.below(last + 1));
        }
        let elsewhere = NodeFolder::start();
        elsewhere.write("shuffled.ndjson", &records.join("\n"));
        elsewhere.run("import shuffled.ndjson");
        assert_eq!(elsewhere.prints("show table --csv --lens recency"), table);
    }
}

#[test]
fn more_than_a_thousand_editions_of_one_table_leave_the_sources_other_table_alone() {
    const HOURS: u64 = 1_200;
    let node = NodeFolder::start();
    for (prefix, source, month, price) in [
        ("yearly", "Shop", 1, 10),
        ("yearly", "Other", 2, 11),
        ("yearly", "Shop", 3, 10),
        ("hourly", "Shop", 4, 1),
        ("hourly", "Shop", 5, 1),
    ] {
        node.write("p.csv", &format!("sku,price\na,{price}\nb,{price}\n"));
        node.run(&format!(
            "import p.csv --subject {prefix}://{{sku}} --source {source} --date 2025-0{month}-01"
        ));
    }
    let first_day = day(&node, "hourly://a price");

    // Further imports of the unchanged file would sign the last two records again, an hour later.
    let exported = node.prints("record export --records-only");
    let [mut import, mut edition] = ["import", "table_edition"].map(|kind| {
        let records = exported.lines().map(|it| it.parse::<Value>().unwrap());
        let records = records.filter(|it| it["kind"] == kind);
        let mut last = records.max_by_key(|it| it["sequence"].as_u64()).unwrap();
        last.as_object_mut().unwrap().remove("signatures");
        last
    });
    let mut keys = KeyFolder::new(&node.folder.path().join("keys"), true);
    let key = keys.existing("Shop").unwrap().unwrap();
    let sign = |body: &Value| signed_line(parse_body(body.to_string().as_bytes()).unwrap(), &key);
    let mut lines = Vec::new();
    for _ in 0..HOURS {
        let sequence = edition["sequence"].as_u64().unwrap();
        let previous = RecordId::from_hex(edition["import"].as_str().unwrap()).unwrap();
        import["sequence"] = json!(sequence + 1);
        let (id, line) = sign(&import).unwrap();
        edition["import"] = json!(id.to_string());
        edition["sequence"] = json!(sequence + 1);
        edition["follows"] = json!(EditionId::of(previous, sequence).to_string());
        edition["date"] = json!(edition["date"].as_u64().unwrap() + DAY_MS / 24);
        lines.extend([line, sign(&edition).unwrap().1].map(|it| String::from_utf8(it).unwrap()));
    }
    node.write("hours.ndjson", &lines.join("\n"));
    node.run("import hours.ndjson");
    assert_eq!(day(&node, "hourly://a price"), first_day + HOURS / 24);
    assert_eq!(winner(&node, "yearly://a price"), 10);
}

#[test]
fn an_undated_file_is_unchanged_whichever_key_of_its_source_imports_it() {
    for has_older_key in [false, true] {
        let node = NodeFolder::start();
        if has_older_key {
            node.run("identity add --name Office --key-dir one");
        }
        import(&node, FIRST, "--key-dir one");
        node.run("identity join Office --key-dir two");
        let second = node.json("identity show Office --key-dir two")["agent_id"].clone();
        let second = second.as_str().unwrap();
        node.run(&format!("identity link {second} --key-dir one"));
        let changed = FIRST.replace("Ash,1,", "Ash,9,");
        for (table, machine, created) in [
            (FIRST, "two", 0),
            (&changed, "two", 1),
            (&changed, "one", 0),
        ] {
            let told = import(&node, table, &format!("--key-dir {machine} --json"));
            assert_eq!(summary(&told)["created"], created, "{machine}: {told}");
        }
    }
}

#[test]
fn a_file_under_a_narrower_prefix_prunes_the_rest_of_its_table_only_if_that_is_named() {
    let node = NodeFolder::start();
    let french = &["fr/Ash", "fr/Bay"];
    let publish = |towns: &[&str], flags: &str| {
        let lines = towns.iter().map(|town| {
            let object = json!({"type": "Number", "value": 3});
            let subject = format!("t://{town}");
            json!({"subject": subject, "predicate": "people", "object": object, "source": "Office"})
        });
        let lines = Vec::from_iter(lines.map(|it| it.to_string()));
        node.write("towns.ndjson", &lines.join("\n"));
        node.run(&format!("import towns.ndjson {flags}"))
    };
    publish(&["fr/Ash", "fr/Bay", "de/Cove"], "");
    let told = publish(french, "--prune");
    assert!(told.contains("add --edition-of towns"), "{told}");
    assert_eq!(winner(&node, "t://de/Cove people"), 3);
    let told = publish(french, "--prune --edition-of towns");
    assert!(told.contains("1 gone"), "{told}");
    assert_eq!(winner(&node, "t://de/Cove people"), Value::Null);
    assert!(!told.contains("warning"), "{told}");

    publish(&["it/Elm"], "--edition-of parts");
    let told = publish(&["es/Fir"], "--prune --edition-of parts");
    assert!(told.contains("had others, under t://it/"), "{told}");
}

#[test]
fn an_equal_file_of_another_name_outlasts_the_undo_of_the_first() {
    let node = NodeFolder::start();
    for name in ["y2025", "y2026", "y2026"] {
        node.write(&format!("{name}.csv"), FIRST);
        node.run(&format!(
            "import {name}.csv --subject t://{{Town}} --source Office"
        ));
    }
    let history = node.json("import --history");
    assert_eq!(history["imports"].as_array().unwrap().len(), 2, "{history}");
    node.run("import --undo y2025-1");
    assert_eq!(winner(&node, "t://Ash people"), 1);
}

#[test]
fn an_import_reports_the_answers_that_its_kept_periods_win_back() {
    let node = NodeFolder::start();
    import(&node, "Town,Mayor\nAsh,Pat\n", "--period 2019");
    import(&node, "Town,Mayor\nAsh,Abe\n", "");
    let told = import(&node, "Town,Mayor\nAsh,Pat\n", "--period 2019");
    assert_eq!(winner(&node, "t://Ash mayor --valid-at 2019-06-01"), "Pat");
    assert!(
        told.contains(" changed: ") && !told.contains("no answer changed"),
        "{told}"
    );
}

#[test]
fn joined_rows_of_one_edition_compete_as_they_do_in_a_whole_file() {
    let cells = ["", "--whole"].map(|flag| {
        let office = NodeFolder::start();
        office.add_curator();
        import(
            &office,
            "Town,Mayor\nAsh,Ames\nBay,Boyd\n",
            "--date 2001-01-01",
        );
        office.run("alias add t://Old t://Ash --key cat");
        let later = "Town,Mayor\nAsh,Ames\nBay,Boyd\nOld,Cole\n";
        import(&office, later, &format!("--date 2002-01-01 {flag}"));
        let client = NodeClient::new(&office.node.url).unwrap();
        let mut table = get(&client, "/v1/table", "prefix=t://&marks=true");
        table["result"]["rows"][0]["cells"]["mayor"]["tie"].take()
    });
    assert_eq!(json!(cells), json!([true, true]));
}

#[test]
fn a_series_of_dated_readings_grows_by_its_new_lines() {
    let office = NodeFolder::start();
    let import = |days: std::ops::Range<u64>| {
        let lines = days.map(|day| {
            let claim = json!({
                "subject": "t://Ash",
                "predicate": "rain",
                "object": {"type": "Number", "value": day},
                "source": "Office",
                "timestamp": (20_000 + day) * DAY_MS,
                "valid_from": (20_000 + day) * DAY_MS,
                "valid_to": (20_001 + day) * DAY_MS,
            });
            claim.to_string() + "\n"
        });
        let done = summary(&office.given("import - --json", &String::from_iter(lines)));
        [&done["created"], &done["existing"]].map(|count| count.as_u64().unwrap())
    };
    let counts = [0..1, 0..3, 0..4, 0..4, 1..4].map(import);
    assert_eq!(counts, [[1, 0], [2, 1], [1, 3], [0, 4], [3, 0]]);
    let rain = |day: &str| winner(&office, &format!("t://Ash rain --valid-at 2024-10-{day}"));
    assert_eq!(json!(["04", "05", "07"].map(rain)), json!([null, 1, 3]));
}

#[test]
fn a_value_that_a_curator_retracted_stays_out_while_its_list_changes() {
    let office = NodeFolder::start();
    office.add_curator();
    let tags = |tags: &str| {
        let table = format!("Town,Tags\nAsh,{tags}\n");
        let done = summary(&import(
            &office,
            &table,
            "--list Tags=; --header 1 --separator , --json",
        ));
        [&done["created"], &done["overruled"]].map(|count| count.as_u64().unwrap())
    };
    assert_eq!(tags("old;wet"), [2, 0]);
    let claims = || office.json("query t://Ash tags --lens none")["result"]["answers"][0].take();
    let stated = claims();
    let mut stated = stated["candidates"].as_array().unwrap().iter();
    let wet = stated.find(|it| it["object"]["value"] == "wet").unwrap();
    office.run(&format!(
        "retract {} --key cat",
        wet["id"].as_str().unwrap()
    ));
    assert_eq!(tags("old;wet;big"), [2, 1]);
    assert_eq!(tags("old;wet;big"), [0, 1]);
    assert_eq!(claims()["candidates"].as_array().unwrap().len(), 2);
}

#[test]
fn retracting_what_is_left_of_a_list_does_not_bring_the_list_back() {
    let node = NodeFolder::start();
    node.add_curator();
    for mayors in ["Abe/Bea", "Abe"] {
        import(
            &node,
            &format!("Town,Mayor\nAsh,{mayors}\n"),
            "--list Mayor=/",
        );
    }
    let claim = winning_claim(&node, "t://Ash mayor");
    assert_eq!(claim["object"]["value"], "Abe");
    node.run(&format!(
        "retract {} --key cat",
        claim["id"].as_str().unwrap()
    ));
    assert_eq!(winner(&node, "t://Ash mayor"), Value::Null);
}

#[test]
fn values_that_a_source_states_by_hand_mix_with_its_editions() {
    let node = NodeFolder::start();
    let publish = |mayors: &str, flags: &str| {
        let table = format!("Town,Mayor\nAsh,{mayors}\n");
        import(&node, &table, &format!("--list Mayor=/ {flags}"));
    };
    let by_hand =
        |verb: &str, value: &str| node.run(&format!("{verb} t://Ash mayor {value} --key Office"));
    let mayors = || {
        let table = node.prints("show table --prefix t://Ash --csv");
        let (_, cell) = table.trim_end().rsplit_once(',').unwrap();
        let mut values = Vec::from_iter(cell.split("; "));
        values.sort_unstable();
        values.join(" ")
    };
    publish("Abe", "");
    by_hand("record value add", "Bea");
    publish("Cy", "--add");
    assert_eq!(mayors(), "Abe Bea Cy");
    by_hand("record value add", "Di");
    assert_eq!(mayors(), "Abe Bea Cy Di");
    by_hand("assert", "Eve");
    publish("Flo", "--add");
    assert_eq!(mayors(), "Eve Flo");
    // A repeated import adds a value again that has been replaced since.
    by_hand("assert", "Eva");
    publish("Flo", "--add");
    assert_eq!(mayors(), "Eva Flo");

    // This edition is dated before the claims that it takes over.
    for _ in 0..2 {
        publish("Gil/Hal", "--date 2020-01-01");
        assert_eq!(mayors(), "Gil Hal");
        by_hand("record value add", "Ida");
        assert_eq!(mayors(), "Gil Hal Ida");
    }
}

#[test]
fn files_of_other_rows_are_other_tables_and_repeating_them_stores_nothing() {
    let office = NodeFolder::start();
    office.write("north-2026.csv", "Town,People\nAsh,1\n");
    office.write("south.csv", "Town,People\nBay,2\n");
    office.write("next.csv", "Town,People\nAsh,3\n");
    let import = |file: &str| {
        office.run(&format!(
            "import {file} --subject t://{{Town}} --source Office"
        ))
    };
    for file in ["north-2026.csv", "south.csv", "north-2026.csv", "south.csv"] {
        import(file);
    }
    import("next.csv --edition-of north");
    let client = NodeClient::new(&office.node.url).unwrap();
    let history = get(&client, "/v1/imports", "limit=10");
    let shares = Vec::from_iter((0..4).map(|at| &history["imports"][at]["sources"][0]));
    let tables = Vec::from_iter(shares.iter().map(|it| it["table"].as_str()));
    assert_eq!(tables, [Some("north"), Some("south"), Some("north"), None]);
    assert_eq!(shares[0]["follows"], shares[2]["edition"]);
}

#[test]
fn a_value_that_is_added_under_an_alias_joins_those_of_its_row() {
    for dates in [["", ""], ["--date 1970-01-11", "--date 1970-01-21"]] {
        let node = NodeFolder::start();
        node.add_curator();
        node.run("alias add t://2 t://1");
        node.run("alias add t://3 t://1");
        let import = |row: &str, flags: &str| {
            node.write("tags.csv", &format!("id,tag\n{row}\n"));
            node.run(&format!(
                "import tags.csv --subject t://{{id}} --header 1 {flags}"
            ));
            let answer = &node.json("query t://1 tag --lens none")["result"]["answers"][0];
            let claims = answer["candidates"].as_array().unwrap().iter();
            let mut values =
                Vec::from_iter(claims.map(|it| it["object"]["value"].as_str().unwrap()));
            values.sort_unstable();
            values.join(" ")
        };
        let add = format!("--add {}", dates[1]);
        assert_eq!(import("1,red", dates[0]), "red");
        assert_eq!(import("2,blue", &add), "blue red");
        assert_eq!(import("3,pink", &add), "blue pink red");
        assert_eq!(import("1,green", ""), "green");
        assert_eq!(import("1,one\n2,two", ""), "one two");
        assert_eq!(import("2,three", &add), "one three two");
    }
}
