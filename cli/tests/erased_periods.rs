//! Erasures beside periods, series and repeated files.

use crate::erased_editions::{
    IMPORT, copy_of, erase_phone, import, source_of_phone, table, table_with,
};
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::folder::NodeFolder;
use crate::support::{claim, client, copy_folder, get, key};
use api_types::json::envelope_json;
use model::record::Authors;
use model::{AgentId, acceptance};
use serde_json::{Value, json};

const IN_2020: &str = "--valid-at 2020-06-01";

#[test]
fn an_erased_value_still_ends_those_that_it_replaced_in_other_periods() {
    let [year, range] = ["--period 2020", "--period 2019-2021"];
    for [first, second] in [["", year], [year, ""], [year, range]] {
        let node = NodeFolder::start();
        import(&node, "ada,old bob,b", first);
        import(&node, "ada,new", second);
        let answer = node.json(&format!("query p://ada phone {IN_2020}"));
        let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();
        let said = node.run(&format!("record erase {} --yes", claim.unwrap()));
        assert!(!said.contains("NOT ended"), "{said}");
        assert!(
            !table_with(&node, IN_2020).contains("ada"),
            "{first}; {second}"
        );
        node.run("import --undo staff-2");
        assert!(
            table_with(&node, IN_2020).contains("old"),
            "{first}; {second}"
        );
    }
}

#[test]
fn an_erasure_names_the_earlier_row_of_a_series() {
    let node = NodeFolder::start();
    let rows = "id,on,phone\nada,2019-01-01,old\nada,2020-01-01,new\n";
    node.write("staff.csv", rows);
    node.run(&format!("{IMPORT} --date {{on}}"));
    let done = erase_value(&node, "new");
    let answer = node.json("query p://ada phone");
    let winner = &answer["result"]["answers"][0]["winner"];
    assert_eq!(winner["object"]["value"], "old");
    assert_eq!(done["may_count_again"], json!([winner["id"]]));

    let node = NodeFolder::start();
    node.write(
        "staff.csv",
        "id,on,phone\nada,2019-01-01,old\nbob,2018-01-01,b\n",
    );
    node.run(&format!("{IMPORT} --date {{on}}"));
    node.write("staff.csv", &format!("{rows}bob,2018-01-01,b\n"));
    node.run(&format!("{IMPORT} --date {{on}}"));
    let old = id_of_value(&node, "old");
    let said = node.run("record erase --import staff-2 --yes");
    assert!(said.contains("NOT ended") && said.contains(&old), "{said}");
}

#[test]
fn erasing_an_import_names_a_value_that_it_had_replaced_through_an_alias() {
    let node = NodeFolder::start();
    node.add_curator();
    import(&node, "ada,old", "");
    let old = id_of_value(&node, "old");
    import(&node, "eve,new", "");
    node.run("alias add p://ada p://eve --key cat");
    let done = node.json("record erase --import staff-2 --yes");
    assert_eq!(done["may_count_again"], json!([old]));
}

#[test]
fn erasing_a_row_of_a_cell_leaves_the_other_rows_with_its_value() {
    for (is_series, first_rows) in [(true, 3), (true, 2), (false, 3), (false, 2)] {
        let node = NodeFolder::start();
        let line = |(year, value)| {
            let [from, to] = [year, year + 1].map(|year| format!("{year}-01-01"));
            let mut claim = match is_series {
                true => json!({"published": from}),
                false => json!({"valid_from": from, "valid_to": to}),
            };
            claim["subject"] = json!("p://ada");
            claim["predicate"] = json!("phone");
            claim["source"] = json!("Shop");
            claim["object"] = json!({"type": "Text", "value": value});
            format!("{claim}\n")
        };
        let import = |rows| {
            let lines = (2019..).zip(["a", "b", "a"]).map(line).take(rows);
            node.write("staff.jsonl", &String::from_iter(lines));
            node.run("import staff.jsonl")
        };
        let id_in = |day: &str| {
            let answer = node.json(&format!("query p://ada phone --valid-at {day}"));
            let id = answer["result"]["answers"][0]["winner"]["id"].as_str();
            id.unwrap().to_owned()
        };
        import(1);
        let first = id_in("2019-06-01");
        import(first_rows);
        import(3);
        // An undated row is signed again, and only its latest claim takes the others along.
        let early = if is_series {
            first
        } else {
            id_in("2019-06-01")
        };
        let late = id_in("2021-06-01");
        let done = node.json(&format!("record erase {early} --yes"));
        assert_eq!(done["same_value"], json!([late]), "{is_series}: {done}");
        assert_eq!(id_in("2021-06-01"), late);
        assert!(import(3).contains("left out 1 record"), "{is_series}");
        assert!(phones_by_year(&node).ends_with('a'), "{is_series}");

        node.run(&format!("record erase {} --yes", id_in("2021-06-01")));
        assert!(import(3).contains("left out 2 records"), "{is_series}");
        assert!(!node.prints("record export").contains(r#""value":"a""#));
    }
}

#[test]
fn a_value_to_which_the_source_has_returned_outlasts_the_erasure_of_its_first_claim() {
    for (flags, erases_change) in [("", false), ("", true), (" --add", false)] {
        let node = NodeFolder::start();
        let import = |(year, phone)| {
            node.write(
                "staff.csv",
                &format!("id,on,phone\nada,{year}-01-01,{phone}\n"),
            );
            node.run(&format!("{IMPORT} --date {{on}}{flags}"))
        };
        let [first, change, last] = [(2019, "a"), (2020, "b"), (2021, "a")].map(|row| {
            import(row);
            id_of_value(&node, row.1)
        });
        if erases_change {
            node.run(&format!("record erase {change} --yes"));
        }
        let done = node.json(&format!("record erase {first} --yes"));
        assert_eq!(done["same_value"], json!([last]), "{flags}");
        assert!(!import((2022, "a")).contains("left out"), "{flags}");
        assert!(import((2019, "a")).contains("left out"), "{flags}");
    }
}

#[test]
fn a_later_claim_of_the_same_date_is_no_copy() {
    let node = NodeFolder::start();
    let [first, _, last] = ["a", "b", "a"].map(|phone| {
        import(&node, &format!("ada,{phone}"), "--date 2020-01-01");
        id_of_value(&node, phone)
    });
    let done = node.json(&format!("record erase {first} --yes"));
    assert_eq!(done["same_value"], json!([last]));
    assert_eq!(id_of_value(&node, "a"), last);
}

#[test]
fn an_earlier_claim_is_a_copy_only_if_its_validity_overlaps() {
    for (from, fate) in [("2011-01-01", "also_erased"), ("2020-01-01", "same_value")] {
        let node = NodeFolder::start();
        let [early, late] =
            [["2010-01-01", "2012-01-01"], [from, "2030-01-01"]].map(|[from, to]| {
                let claim = json!({
                    "subject": "p://ada", "predicate": "phone", "source": "Shop",
                    "object": {"type": "Text", "value": "a"}, "valid_from": from, "valid_to": to,
                });
                node.write("staff.jsonl", &format!("{claim}\n"));
                node.run("import staff.jsonl");
                let answer = node.json(&format!("query p://ada phone --valid-at {from}"));
                answer["result"]["answers"][0]["winner"]["id"].clone()
            });
        let done = node.json(&format!("record erase {} --yes", late.as_str().unwrap()));
        assert_eq!(done[fate], json!([early]), "{done}");
    }
}

/// The phone of `p://ada` in the years 2019 to 2021, with a dash for none.
fn phones_by_year(node: &NodeFolder) -> String {
    let phones = (2019..=2021).map(|year| {
        let reply = node.json(&format!("query p://ada phone --valid-at {year}-06-01"));
        let value = &reply["result"]["answers"][0]["winner"]["object"]["value"];
        value.as_str().unwrap_or("-").to_owned()
    });
    Vec::from_iter(phones).join(" ")
}

#[test]
fn a_partly_replaced_value_stays_ended_in_that_part() {
    for is_whole_import in [false, true] {
        let node = NodeFolder::start();
        import(&node, "ada,old bob,b", "--period 2019-2021");
        import(&node, "ada,new", "--period 2020");
        match is_whole_import {
            true => drop(node.run("record erase --import staff-2 --yes")),
            false => assert!(erase_value(&node, "new")["may_count_again"].is_null()),
        }
        assert_eq!(phones_by_year(&node), "old - old");
        assert!(!table_with(&node, IN_2020).contains("ada"));
        assert_eq!(phones_by_year(&copy_of(&node, "")), "old - old");
        node.run("import --undo staff-2");
        assert_eq!(phones_by_year(&node), "old old old");
    }
}

#[test]
fn an_undated_value_that_was_partly_replaced_is_shown_with_the_period_that_is_left() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("assert p://ada phone old");
    node.run("assert p://ada phone new --valid-from 2020-01-01");
    erase_value(&node, "new");
    assert_eq!(table(&node), "ada,before 2020-01-01,old");
    let said = node.run("record value add p://ada phone old");
    assert!(said.contains("1 stated"), "{said}");
    assert_eq!(phones_by_year(&node), "old old old");
}

#[test]
fn a_dated_claim_by_hand_stays_dropped_once_the_file_with_periods_is_erased() {
    for is_whole_import in [false, true] {
        let node = NodeFolder::start();
        import(&node, "bob,b", "");
        node.run("assert p://ada phone old --key Shop --valid-from 2019-01-01");
        import(&node, "ada,new", "--period 2020");
        assert_eq!(phones_by_year(&node), "- new -");
        match is_whole_import {
            true => drop(node.run("record erase --import staff-2 --yes")),
            false => drop(erase_value(&node, "new")),
        }
        assert_eq!(phones_by_year(&node), "- - -");
    }
}

#[test]
fn erasing_a_dropped_value_takes_nothing_from_a_later_undo() {
    let node = NodeFolder::start();
    import(&node, "ada,first", "--period 2019");
    import(&node, "ada,undated", "");
    import(&node, "ada,other", "--period 2021");
    import(&node, "ada,last", "--period 2019");
    erase_value(&node, "undated");
    node.run("import --undo staff-4");
    assert_eq!(phones_by_year(&node), "first - other");
}

#[test]
fn a_co_signed_claim_stays_ended_if_all_its_authors_had_moved_on_and_is_named_otherwise() {
    for (later, expected) in [(&["ann"][..], 1), (&["ann", "bob"], 0)] {
        let node = NodeFolder::start();
        let keys = [key(1), key(2)];
        let first = claim(&keys[0], "p://ada", "phone", "old", 1);
        let mut shared = first.body().assertion().unwrap().clone();
        let mut authors = keys
            .each_ref()
            .map(|it| AgentId(it.verifying_key().to_bytes()));
        authors.sort_unstable();
        shared.authors = Authors::new(authors.to_vec()).unwrap();
        let own = (keys.iter().zip(later)).map(|(key, it)| claim(key, "p://ada", "phone", it, 2));
        for record in own.chain([acceptance::sign(shared.into(), &keys).unwrap()]) {
            let line = String::from_utf8(envelope_json(record.envelope())).unwrap();
            node.given("import -", &line);
        }
        let done = erase_value(&node, "ann");
        let named = done["may_count_again"].as_array().map_or(0, Vec::len);
        let answer = node.json("query p://ada phone --lens none");
        let counting = answer["result"]["answers"][0]["candidates"].to_string();
        assert_eq!([named, counting.matches("\"old\"").count()], [expected; 2]);
    }
}

#[test]
fn a_file_states_its_value_again_where_an_erased_one_had_replaced_it() {
    for [first, again] in [["--period 2019-2021"; 2], ["", "--add"]] {
        let node = NodeFolder::start();
        import(&node, "ada,old", first);
        let period = "--valid-from 2020-01-01 --valid-to 2021-01-01";
        node.run(&format!("assert p://ada phone new --key Shop {period}"));
        erase_value(&node, "new");
        assert_eq!(phones_by_year(&node), "old - old");
        import(&node, "ada,old", again);
        assert_eq!(phones_by_year(&node), "old old old", "{again}");
    }
}

#[test]
fn erasing_an_added_value_leaves_the_rest_of_its_list_until_the_import_is_undone() {
    let node = NodeFolder::start();
    import(&node, "ada,wide", "--period 2019-2021");
    import(&node, "ada,narrow", "--period 2019");
    import(&node, "ada,added", "--period 2019-2021 --add");
    assert!(erase_value(&node, "added")["may_count_again"].is_null());
    assert_eq!(phones_by_year(&node), "wide wide wide");
    node.run("import --undo staff-3");
    assert_eq!(phones_by_year(&node), "narrow wide wide");
}

/// Imports files with values for periods, which are written like `2020,a 2019-2021,b`.
fn import_periods(node: &NodeFolder, files: &[&str]) {
    for file in files {
        let rows = String::from_iter(file.split(' ').map(|it| format!("ada,{it}\n")));
        node.write("staff.csv", &format!("id,year,phone\n{rows}"));
        node.run(&format!("{IMPORT} --period {{year}}"));
    }
}

#[test]
fn a_kept_value_keeps_its_rank_when_the_rest_of_its_file_is_erased() {
    for is_whole_import in [false, true] {
        let node = NodeFolder::start();
        let files = [
            "2019-2021,kept",
            "2020-2022,old",
            "2019-2021,kept 2020,secret",
        ];
        import_periods(&node, &files);
        match is_whole_import {
            true => drop(node.run("record erase --import staff-3 --yes")),
            false => drop(erase_value(&node, "secret")),
        }
        assert_eq!(phones_by_year(&node), "kept kept kept");
    }
}

#[test]
fn a_value_without_a_period_stays_ended_by_a_kept_one_that_is_erased() {
    let node = NodeFolder::start();
    import(&node, "ada,secret", "--period 2020");
    import(&node, "ada,undated", "");
    import(&node, "ada,secret", "--period 2020");
    erase_value(&node, "secret");
    assert_eq!(phones_by_year(&node), "- - -");
    node.run("import --undo staff-3");
    assert_eq!(phones_by_year(&node), "undated undated undated");
}

#[test]
fn later_files_act_as_if_an_erased_value_were_stored() {
    let [wide, both] = ["2019-2021,wide", "2020,later 2021,secret"];
    for (before, after, expected) in [
        (&[wide, both][..], &[wide][..], "wide wide wide"),
        (
            &["2021,a 2020-2022,secret", "2021,b"],
            &[
                "2019-2021,c 2020-2022,secret 2020,d",
                "2021,b 2020-2022,secret",
            ],
            "c - b",
        ),
        (
            &["2020,secret 2019-2021,b", "2020,secret 2021,d"],
            &["2020,secret 2021,e", "2021,e"],
            "b - e",
        ),
        (
            &["2020,secret 2019-2021,b", "2020,secret 2021,d"],
            &["2020,secret 2019-2021,b"],
            "b b b",
        ),
        (
            &["2021,secret 2019-2021,wide"],
            &["2020,later", "2021,secret 2019-2021,wide"],
            "wide wide wide",
        ),
        (
            &["2020,old", "2019-2021,secret"],
            &["2019-2021,other", "2019-2021,secret"],
            "- - -",
        ),
    ] {
        let node = NodeFolder::start();
        import_periods(&node, before);
        erase_value(&node, "secret");
        import_periods(&node, after);
        assert_eq!(phones_by_year(&node), expected, "{before:?}");
    }
}

#[test]
fn a_row_that_is_left_out_as_erased_hides_the_values_since_its_claim() {
    let node = NodeFolder::start();
    import(&node, "ada,secret", "--period 2021 --prune");
    import(&node, "ada,wide", "--period 2019-2021 --prune");
    erase_value(&node, "secret");
    import(&node, "ada,undated", "");
    import(&node, "ada,secret", "--period 2021");
    assert_eq!(phones_by_year(&node), "wide wide -");
}

#[test]
fn a_file_takes_its_periods_back_without_signing_its_unchanged_rows() {
    let node = NodeFolder::start();
    let [first, second] = ["2020,a 2019-2021,wide", "2020,b 2019-2021,wide"];
    import_periods(&node, &[first, second, second, "2021,late", second]);
    assert_eq!(node.prints("record export").matches("\"wide\"").count(), 1);
    assert!(phones_by_year(&node).ends_with("wide"));
    import_periods(&node, &["2019-2021,wide"]);
    assert_eq!(table_with(&node, IN_2020), "ada,2019-2021,wide");
}

#[test]
fn adding_a_stored_row_changes_no_answer() {
    let node = NodeFolder::start();
    for (file, expected) in [
        ("2019-2021,wide", "wide wide wide"),
        ("2020,narrow", "wide narrow wide"),
        ("2019-2021,wide", "wide wide wide"),
    ] {
        import_periods(&node, &[file]);
        import(&node, "ada,wide", "--period 2019-2021 --add");
        assert_eq!(phones_by_year(&node), expected);
    }
}

#[test]
fn an_addition_revives_no_earlier_row_of_a_series_and_warns_that_it_continues_none() {
    let node = NodeFolder::start();
    let import_dated = |rows: &str, flags: &str| {
        node.write("staff.csv", &format!("id,on,phone\n{rows}"));
        let said = node.run(format!("{IMPORT} --date {{on}} {flags}").trim());
        said.matches("a series need no --add").count()
    };
    assert_eq!(
        import_dated("ada,2019-01-01,old\nada,2020-01-01,new\n", ""),
        0
    );
    import(&node, "ada,added", "--add");
    assert!(!table(&node).contains("old") && table(&node).contains("new"));
    let rows = "ada,2021-01-01,next\nada,2022-01-01,last\n";
    assert_eq!(import_dated(rows, "--add"), 1);
    node.run("import --undo staff-3");
    import_dated(rows, "");
    assert_eq!(table(&node), "ada,last");
}

#[test]
fn an_addition_leaves_the_values_of_a_list_to_which_a_claim_by_hand_belongs() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("predicate set phone --many");
    import(&node, "ada,first", "");
    node.run("assert p://ada phone second --key Shop");
    import(&node, "ada,third", "--add");
    assert_eq!(table(&node), "ada,first; second; third");
    node.run("record value correct p://ada phone third --key Shop");
    import(&node, "ada,last", "--add");
    assert_eq!(table(&node), "ada,last; third");
}

#[test]
fn a_row_that_has_taken_its_period_back_keeps_its_date_in_later_editions() {
    let node = NodeFolder::start();
    let date = || {
        let reply = node.json(&format!("query p://ada phone {IN_2020}"));
        reply["result"]["answers"][0]["winner"]["timestamp"].as_u64()
    };
    import_periods(&node, &["2019-2021,wide", "2020,narrow", "2019-2021,wide"]);
    let first = date().unwrap();
    node.write(
        "staff.csv",
        "id,year,phone\nada,2019-2021,wide\nbob,2020,b\n",
    );
    node.run(&format!("{IMPORT} --period {{year}}"));
    assert_eq!(date(), Some(first));
}

#[test]
fn a_repeated_list_of_which_one_value_is_erased_signs_nothing() {
    for flags in ["", "--add"] {
        let node = NodeFolder::start();
        import(&node, "ada,kept ada,secret", flags);
        erase_value(&node, "secret");
        let said = import(&node, "ada,kept ada,secret", flags);
        assert!(said.contains("0 created, 1 existing"), "{said}");
        assert_eq!(table(&node), "ada,kept");
    }
}

#[test]
fn an_addition_leaves_an_ended_value_ended_and_the_others_in_force() {
    let node = NodeFolder::start();
    import(&node, "ada,kept ada,ended", "");
    node.run("record value end p://ada phone ended --period 2020 --key Shop");
    import(&node, "ada,added", "--add --date 2021-01-01");
    assert!(!table_with(&node, "--valid-at now").contains("ended"));
    import(&node, "ada,added", "--add");
    let today = table_with(&node, "--valid-at now");
    assert!(today.ends_with("added; kept"), "{today}");
    assert!(table_with(&node, "--valid-at 2019-06-01").contains("ended"));
    import(&node, "ada,ended", "--add");
    assert!(table_with(&node, "--valid-at now").contains("ended"));
}

#[test]
fn an_end_lasts_until_a_file_has_its_value_again() {
    let node = NodeFolder::start();
    import_periods(&node, &["2019-2021,ended"]);
    node.run("record value end p://ada phone ended --period 2020 --key Shop");
    import_periods(&node, &["2015,other"]);
    assert_eq!(phones_by_year(&node), "ended - -");
    import_periods(&node, &["2015,other 2019-2021,ended"]);
    assert_eq!(phones_by_year(&node), "ended ended ended");
}

#[test]
fn an_undated_value_returns_once_only_an_addition_has_the_period_that_ended_it() {
    let node = NodeFolder::start();
    import(&node, "ada,undated", "");
    import(&node, "ada,dated bob,b", "--period 2019");
    import(&node, "ada,dated bob,c", "--period 2019 --add");
    assert_eq!(phones_by_year(&node), "dated - -");
    node.run("import --undo staff-2");
    assert!(phones_by_year(&node).ends_with("undated undated"));
}

#[test]
fn a_kept_claim_of_an_unlinked_key_still_ends_a_value_for_another_period() {
    let node = NodeFolder::start();
    import(&node, "ada,old", "--period 2019");
    let listed = node.json("identity list");
    let of_source = format!(
        "--agent {}",
        listed["keys"][0]["agent_id"].as_str().unwrap()
    );
    node.run("identity join Shop --key-dir second");
    let listed = node.json("identity list --key-dir second");
    let second = listed["keys"][0]["agent_id"].as_str().unwrap();
    node.run(&format!("identity link {second} --key Shop"));
    import(
        &node,
        "ada,new bob,b",
        "--period 2019-2021 --key-dir second",
    );
    import(&node, "ada,new bob,c", "--period 2019-2021");
    node.run(&format!("identity unlink {second} --key Shop"));
    let counts = |filter: &str| {
        let query = "query p://ada phone --lens none --valid-at 2019-06-01";
        let reply = node.json(format!("{query} {filter}").trim_end());
        let candidates = reply["result"]["answers"][0]["candidates"].to_string();
        candidates.contains("\"old\"")
    };
    assert!(!counts("") && !counts(&of_source));
    node.run("import --undo staff-3");
    assert!(counts("") && counts(&of_source));
}

#[test]
fn erasing_a_key_link_names_the_key_only_if_the_link_was_in_force() {
    for is_linked in [false, true] {
        let node = NodeFolder::start();
        import(&node, "ada,old", "");
        node.run("identity join Shop --key-dir second");
        let listed = node.json("identity list --key-dir second");
        let second = listed["keys"][0]["agent_id"].as_str().unwrap();
        if is_linked {
            node.run(&format!("identity link {second} --key Shop"));
        }
        let url = format!("{}/v1/identities?key={second}", node.node.url);
        let found: Value = get(&client(), &url).1.parse().unwrap();
        let link = found["links"][0]["id"].as_str().unwrap();
        let said = node.run(&format!("record erase {link} --yes"));
        assert_eq!(said.contains(second), is_linked, "{said}");
    }
}

#[test]
fn adding_a_stored_value_for_a_period_brings_it_back_from_behind_an_undated_one_or_an_end() {
    for is_ended in [false, true] {
        let node = NodeFolder::start();
        import(&node, "ada,first bob,b", "--period 2019-2021");
        match is_ended {
            true => node.run("record value end p://ada phone first --period 2020 --key Shop"),
            false => import(&node, "ada,undated", ""),
        };
        assert!(!phones_by_year(&node).ends_with("first"));
        for created in ["1 created", "0 created"] {
            let said = import(&node, "ada,first", "--period 2019-2021 --add");
            assert!(said.contains(created), "{said}");
            assert_eq!(phones_by_year(&node), "first first first");
        }
    }
}

#[test]
fn an_addition_for_a_period_leaves_the_end_of_another_value() {
    let node = NodeFolder::start();
    import(&node, "ada,ended", "--period 2019-2021");
    node.run("record value end p://ada phone ended --period 2020 --key Shop");
    import(&node, "ada,added", "--period 2019-2021 --add");
    let phones = |year| table_with(&node, &format!("--valid-at {year}-06-01"));
    assert!(phones(2019).contains("ended") && phones(2019).contains("added"));
    assert_eq!(phones(2021), "ada,2019-2021,added");
}

#[test]
fn an_undated_file_leaves_the_end_of_another_value_of_its_list() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("predicate set phone --many");
    import_periods(&node, &["2019-2021,ended"]);
    node.run("record value end p://ada phone ended --period 2020 --key Shop");
    import(&node, "ada,other", "");
    let has_value = |year| table_with(&node, &format!("--valid-at {year}-06-01")).contains("ended");
    assert_eq!([2019, 2021].map(has_value), [true, false]);
    import(&node, "ada,ended", "");
    assert_eq!([2019, 2021].map(has_value), [true, true]);
}

#[test]
fn an_undated_value_has_no_row_for_the_time_after_its_successor_has_ended() {
    for (end, later) in [("2021", " ada,2020,new"), ("2020", "")] {
        let node = NodeFolder::start();
        node.add_curator();
        node.run("assert p://ada phone old");
        node.run("assert p://ada phone new --valid-from 2020-01-01");
        node.run(&format!(
            "record value end p://ada phone new --period {end}"
        ));
        assert_eq!(table(&node), format!("ada,before 2020-01-01,old{later}"));
    }
}

#[test]
fn an_erasure_takes_no_value_of_its_own_file_from_a_later_undo() {
    let both = "2019-2021,kept 2020,secret";
    for files in [
        &[both, "2019-2021,later 2020,secret"][..],
        &["2019-2021,kept", both, "2019-2021,kept 2018,other"],
        &["2019-2021,kept", "2020,old", both, "2019-2021,later"],
    ] {
        let node = NodeFolder::start();
        import_periods(&node, files);
        erase_value(&node, "secret");
        node.run(&format!("import --undo staff-{}", files.len()));
        assert_eq!(phones_by_year(&node), "kept kept kept", "{files:?}");
    }
}

#[test]
fn an_erased_claim_ends_others_for_as_long_as_a_later_edition_keeps_it() {
    let node = NodeFolder::start();
    let files = [
        "2020-2022,secret",
        "2021,later",
        "2020-2022,secret 2020,other",
    ];
    import_periods(&node, &files);
    node.run("record erase --import staff-1 --yes");
    assert_eq!(phones_by_year(&node), "- other -");
    node.run("import --undo staff-1");
    assert_eq!(phones_by_year(&node), "- other -");
    node.run("import --undo staff-3");
    assert_eq!(phones_by_year(&node), "- - later");
}

#[test]
fn an_erased_claim_ends_its_predecessor_after_the_undo_of_an_erased_import() {
    let node = NodeFolder::start();
    import(&node, "ada,old", "--period 2019-2021");
    node.run("assert p://ada phone new --key Shop --valid-from 2021-01-01");
    import(&node, "ada,undated", "");
    erase_value(&node, "undated");
    erase_value(&node, "new");
    node.run("import --undo staff-2");
    assert_eq!(phones_by_year(&node), "old old -");
}

#[test]
fn undoing_an_addition_brings_back_what_an_erased_value_had_hidden_only_beside_it() {
    let node = NodeFolder::start();
    import(&node, "ada,first", "--period 2020");
    import(&node, "ada,wide", "--period 2019-2021");
    import(&node, "ada,added", "--period 2020 --add");
    erase_value(&node, "first");
    assert_eq!(phones_by_year(&node), "wide added wide");
    node.run("import --undo staff-3");
    assert_eq!(phones_by_year(&node), "wide wide wide");
}

#[test]
fn an_erasure_beside_an_addition_ends_no_value_that_its_own_file_had_too() {
    let node = NodeFolder::start();
    import_periods(&node, &["2020,kept", "2020,kept 2019-2021,wide"]);
    import(&node, "ada,added", "--period 2019-2021 --add");
    erase_value(&node, "wide");
    node.run("import --undo staff-3");
    assert_eq!(phones_by_year(&node), "- kept -");
}

#[test]
fn undoing_a_prune_brings_back_no_value_whose_successor_a_copy_lacks() {
    let node = NodeFolder::start();
    for rows in ["ada,old bob,b", "bob,b", "ada,lost bob,b"] {
        import(&node, rows, "--prune");
    }
    let lines = node.prints("record export");
    let copy = NodeFolder::start();
    let keys = [&node, &copy].map(|it| it.folder.path().join("keys"));
    copy_folder(&keys[0], &keys[1]);
    let kept = lines.lines().filter(|it| !it.contains("\"lost\""));
    copy.given("import -", &Vec::from_iter(kept).join("\n"));
    copy.run("import --undo staff-2");
    assert_eq!(table(&copy), "bob,b");
}

#[test]
fn undoing_a_prune_brings_back_no_value_that_an_erased_one_had_replaced() {
    for is_whole_import in [false, true] {
        let node = NodeFolder::start();
        import(&node, "ada,old", "--period 2019");
        import(&node, "ada,wide", "--period 2019-2021");
        import(&node, "ada,late", "--period 2020 --prune=all");
        match is_whole_import {
            true => drop(node.run("record erase --import staff-2 --yes")),
            false => drop(erase_value(&node, "wide")),
        }
        node.run("import --undo staff-3");
        assert_eq!(phones_by_year(&node), "- - -");
    }
}

#[test]
fn an_erased_correction_ends_what_it_had_replaced_also_after_a_later_retraction() {
    let node = NodeFolder::start();
    node.add_curator();
    for value in ["old", "wrong --period 2020", "last --period 2020"] {
        node.run(&format!("record value correct p://ada phone {value}"));
    }
    erase_value(&node, "wrong");
    assert_eq!(phones_by_year(&node), "old last old");
    node.run(&format!("retract {}", id_of_value(&node, "last")));
    assert_eq!(phones_by_year(&node), "old - old");
    node.run("record value correct p://ada phone old --period all");
    assert_eq!(phones_by_year(&node), "old old old");
}

#[test]
fn an_erased_import_ends_the_values_that_its_file_had_not_been_compared_with() {
    let node = NodeFolder::start();
    import(&node, "ada,first", "--period 2019");
    node.run("assert p://ada phone second --key Shop --valid-from 2021-01-01");
    import(&node, "ada,secret", "");
    node.run("record erase --import staff-2 --yes");
    assert_eq!(phones_by_year(&node), "- - -");
    node.run("import --undo staff-2");
    assert_eq!(phones_by_year(&node), "first - second");
}

/// Erases the one claim on the phone of `p://ada` that has `value`, and returns the reply.
fn erase_value(node: &NodeFolder, value: &str) -> Value {
    node.json(&format!("record erase {} --yes", id_of_value(node, value)))
}

fn id_of_value(node: &NodeFolder, value: &str) -> String {
    let reply = node.json("query p://ada phone --lens none --valid-at any");
    let listed = |name: &str| reply["result"]["answers"][0][name].as_array().unwrap();
    let excluded = listed("excluded").iter().map(|it| &it["claim"]);
    let mut claims = listed("candidates").iter().chain(excluded);
    let claim = claims.find(|it| it["object"]["value"] == value).unwrap();
    claim["id"].as_str().unwrap().to_owned()
}

#[test]
fn erasing_a_value_that_counts_nowhere_ends_no_other() {
    for is_imported in [true, false] {
        let node = NodeFolder::start();
        import(&node, "ada,first", "--period 2020");
        match is_imported {
            true => import(&node, "ada,undated", ""),
            false => node.run("record value correct p://ada phone undated --period all --key Shop"),
        };
        import(&node, "ada,last", "--period 2021");
        erase_value(&node, "undated");
        assert!(table_with(&node, IN_2020).contains("first"));
    }
}

#[test]
fn an_erasure_ends_no_value_that_counts_in_one_of_many_periods() {
    let node = NodeFolder::start();
    node.add_curator();
    for act in [
        "correct p://ada phone first",
        "add p://ada phone second --period 2020",
        "correct p://ada phone wrong",
    ] {
        node.run(&format!("record value {act} --key cat"));
    }
    // The rival's periods fill more than one page of the timeline.
    let rows = String::from_iter((1300..1900).map(|year| format!("ada,{year},v{year}\n")));
    node.write("staff.csv", &format!("id,year,phone\n{rows}"));
    node.run(&format!("{IMPORT} --period {{year}}"));
    let before = table_with(&node, IN_2020);
    assert!(before.contains("first"), "{before}");
    erase_phone(&node, "ada");
    assert_eq!(table_with(&node, IN_2020), before);
}

#[test]
fn a_value_that_an_ended_one_had_hidden_stays_hidden() {
    for (list, expected) in [("wrong kept", "first kept kept"), ("wrong", "first - -")] {
        let node = NodeFolder::start();
        node.add_curator();
        node.run("assert p://ada phone first --valid-to 2021-01-01");
        node.run("assert p://ada phone second --valid-from 2020-01-01");
        node.run(&format!("record value correct p://ada phone {list}"));
        erase_value(&node, "wrong");
        assert_eq!(phones_by_year(&node), expected);
    }
}

#[test]
fn a_file_that_adds_a_stored_value_replaces_nothing_once_that_value_is_undone() {
    let node = NodeFolder::start();
    import(&node, "ada,first", "");
    import(&node, "ada,second", "");
    for other in ["bob", "cy"] {
        let said = import(&node, &format!("ada,second {other},b"), "--add");
        assert!(said.contains("1 existing"), "{said}");
    }
    assert_eq!(table(&node), "ada,second bob,b cy,b");
    node.run("import --undo staff-2");
    let shown = table(&node);
    assert!(
        shown.contains("first") && shown.contains("second"),
        "{shown}"
    );
}

#[test]
fn an_addition_for_a_period_neither_ends_nor_revives_a_value_without_one() {
    for (earlier, added, expected) in [
        (["--period 2019", ""], "first", "second second"),
        (["", "--period 2019"], "second", "- -"),
        (["", "--period 2019"], "more", "- -"),
    ] {
        let node = NodeFolder::start();
        import(&node, "ada,first", earlier[0]);
        import(&node, "ada,second", earlier[1]);
        import(&node, &format!("ada,{added}"), "--period 2019 --add");
        let phones = phones_by_year(&node);
        assert_eq!(phones.split_once(' ').unwrap().1, expected, "{added}");
    }
}

#[test]
fn an_addition_without_a_period_brings_back_no_value_that_periods_had_ended() {
    let node = NodeFolder::start();
    import(&node, "ada,ended", "");
    import(&node, "ada,dated", "--period 2019");
    import(&node, "ada,added", "--add");
    assert_eq!(table_with(&node, "--valid-at now"), "ada,added");
}

#[test]
fn an_erased_import_with_periods_still_ends_the_values_without_one() {
    let node = NodeFolder::start();
    import(&node, "ada,old bob,b", "");
    import(&node, "ada,new", "--period 2020");
    node.run("record erase --import staff-2 --yes");
    assert_eq!(table(&node), "bob,b");
    node.run("import --undo staff-2");
    assert_eq!(table(&node), "ada,old bob,b");
}

#[test]
fn withdrawing_one_source_of_a_file_with_periods_brings_back_what_it_had_replaced() {
    let node = NodeFolder::start();
    let titles = ["Old", "One", "Two"];
    let sources = titles.map(|it| format!("[{it}]\nauthor = 'Shop'\ntimestamp = 1970-01-11\n"));
    node.write("sources.toml", &sources.concat());
    let line = IMPORT.replace("Shop", "{by}") + " --sources sources.toml";
    node.write("staff.csv", "id,by,phone\nada,Old,a\nbob,Old,b\n");
    node.run(&line);
    node.write("staff.csv", "id,by,phone\nada,One,x\nbob,Two,y\n");
    node.run(&format!("{line} --period 2020"));
    let answer = node.json(&format!("query p://ada phone {IN_2020}"));
    let source = answer["result"]["answers"][0]["winner"]["source_hash"].as_str();
    node.run(&format!("retract {} --key Shop", source.unwrap()));
    assert!(table_with(&node, IN_2020).contains(",a"));
}

#[test]
fn an_export_of_one_source_keeps_its_values_ended_in_the_periods_of_a_later_one() {
    let editions = "[Old]\nauthor = 'Shop'\ntimestamp = 1970-01-11\n\
                    [New]\nauthor = 'Shop'\ntimestamp = 1970-01-31\n";
    for [old, new, retracted] in [
        ["2019-2021", "2020", "id"],
        ["2019-2021", "2020", "source_hash"],
        ["2020", "none", "id"],
        ["none", "2020", "source_hash"],
    ] {
        let node = NodeFolder::start();
        node.write("sources.toml", editions);
        let import = |id, title, period| {
            node.write("staff.csv", &format!("id,phone\n{id},{title}\n"));
            let import = IMPORT.replace("Shop", title);
            node.run(&format!(
                "{import} --sources sources.toml --period {period}"
            ));
        };
        import("cy", "Old", "none");
        import("ada", "Old", old);
        import("ada", "New", new);
        let filter = format!("--source {}", source_of_phone(&node, "cy"));
        let said = node.warns(&format!("record export {filter}"));
        assert!(!said.contains("left-out"), "{said}");
        let copy = copy_of(&node, &filter);
        let expected = phones_by_year(&node).replace("New", "-");
        assert_eq!(phones_by_year(&copy), expected, "{old}, then {new}");

        // Where the later claim is stored, the export's note does not outlast its retraction.
        let part = std::fs::read_to_string(node.folder.path().join("all.ndjson")).unwrap();
        let without_note = copy_of(&node, "");
        node.write("part.ndjson", &part);
        node.run("import part.ndjson --apply-rulings");
        let answer = node.json("query p://ada phone --valid-at 2020-06-01");
        let later = answer["result"]["answers"][0]["winner"][retracted].as_str();
        for database in [&node, &without_note] {
            database.run(&format!("retract {} --key Shop", later.unwrap()));
        }
        let expected = phones_by_year(&without_note);
        assert!(expected.contains("Old"), "{expected}");
        assert_eq!(phones_by_year(&node), expected, "{old}, then {new}");
        let copy = copy_of(&node, &filter);
        assert_eq!(phones_by_year(&copy), expected, "{old}, then {new}");
        let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();
        let [with, without] = [&node, &without_note].map(|database| {
            database.run(&format!("record erase {} --yes", claim.unwrap()));
            phones_by_year(database)
        });
        assert_eq!(with, without, "{old}, then {new}, erased");
    }
}

#[test]
fn an_export_of_one_source_keeps_its_values_ended_if_a_retraction_does_not_count() {
    let editions = "[Old]\nauthor = 'Shop'\ntimestamp = 1970-01-11\n\
                    [New]\nauthor = 'Shop'\ntimestamp = 1970-01-31\n";
    for retracted in ["id", "source_hash"] {
        let node = NodeFolder::start();
        node.write("sources.toml", editions);
        for [id, title, period] in [
            ["cy", "Old", "none"],
            ["ada", "Old", "2019-2021"],
            ["ada", "New", "2020"],
        ] {
            node.write("staff.csv", &format!("id,phone\n{id},{title}\n"));
            let import = IMPORT.replace("Shop", title);
            node.run(&format!(
                "{import} --sources sources.toml --period {period}"
            ));
        }
        let expected = phones_by_year(&node);
        let answer = node.json("query p://ada phone --valid-at 2020-06-01");
        let later = answer["result"]["answers"][0]["winner"][retracted].as_str();
        let retraction = node.json(&format!("retract {} --key Shop", later.unwrap()));
        assert_ne!(phones_by_year(&node), expected);
        node.run(&format!(
            "retract {} --key Shop",
            retraction["id"].as_str().unwrap()
        ));
        assert_eq!(phones_by_year(&node), expected);
        let copy = copy_of(&node, &format!("--source {}", source_of_phone(&node, "cy")));
        assert_eq!(
            phones_by_year(&copy),
            expected.replace("New", "-"),
            "{retracted}"
        );
    }
}

#[test]
fn an_export_of_one_source_warns_of_the_earlier_rows_of_a_series() {
    let node = NodeFolder::start();
    let editions = "[Old]\nauthor = 'Shop'\ntimestamp = 1970-01-11\n\
                    [New]\nauthor = 'Shop'\ntimestamp = 1970-01-31\n";
    node.write("sources.toml", editions);
    let rows = "id,by,on,phone\nada,Old,2019-01-01,a\nada,New,2020-01-01,b\ncy,Old,2019-01-01,c\n";
    node.write("staff.csv", rows);
    node.run(&(IMPORT.replace("Shop", "{by}") + " --date {on} --sources sources.toml"));
    let export = format!("record export --source {}", source_of_phone(&node, "cy"));
    assert!(node.warns(&export).contains("1 claim that left-out claims"));
}

#[test]
fn an_export_of_one_source_warns_of_a_value_that_a_later_one_has_added_again() {
    let node = NodeFolder::start();
    let editions = "[Old]\nauthor = 'Shop'\n[New]\nauthor = 'Shop'\n";
    node.write("sources.toml", editions);
    for (rows, source) in [("ada,a\ncy,c", "Old"), ("ada,a", "New --add")] {
        node.write("staff.csv", &format!("id,phone\n{rows}\n"));
        node.run(&(IMPORT.replace("Shop", source) + " --sources sources.toml"));
    }
    let export = format!("record export --source {}", source_of_phone(&node, "cy"));
    assert!(node.warns(&export).contains("1 claim that left-out claims"));
}

#[test]
fn a_repeated_file_gets_no_entry_for_what_it_leaves_out() {
    let node = NodeFolder::start();
    import(&node, "ada,secret bob,right cy,c", "");
    import(&node, "ada,secret bob,wrong cy,c", "");
    erase_phone(&node, "ada");
    node.run("record erase --subject p://cy --yes");
    for _ in 0..2 {
        let said = import(&node, "ada,secret bob,wrong cy,c", "");
        assert!(said.contains("left out 2 records"), "{said}");
    }
    node.run("import --undo staff-2");
    assert_eq!(table(&node), "bob,right");
}

#[test]
fn an_export_with_a_value_that_was_allowed_again_can_be_imported_twice() {
    let node = NodeFolder::start();
    import(&node, "ada,secret", "");
    erase_phone(&node, "ada");
    import(&node, "ada,secret", "--allow-erased");
    let copy = copy_of(&node, "");
    copy.run("import all.ndjson --apply-rulings");
    assert_eq!(table(&copy), "ada,secret");
    erase_phone(&copy, "ada");
    let allowed = copy.output("import all.ndjson --apply-rulings --allow-erased");
    assert_eq!(allowed.status.code(), Some(3));
}

#[test]
fn more_replaced_periods_than_the_control_plane_has_room_for_stay_ended_on_every_node() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let [file, keys] = ["staff.csv", "keys"].map(|name| cluster.folder().join(name));
    let rows = String::from_iter((1700..2000).map(|year| format!("ada,{year},old{year}\n")));
    std::fs::write(&file, format!("id,year,phone\nbob,1800,b\n{rows}")).unwrap();
    let run = |cluster: &ProcessCluster, node, line: &str| {
        let line = format!("{line} --key-dir {}", keys.display());
        cluster.done(node, &Vec::from_iter(line.split(' ')))
    };
    let import = IMPORT.replace("staff.csv", file.to_str().unwrap());
    run(&cluster, 0, &format!("{import} --period {{year}}"));
    run(&cluster, 0, "assert p://ada phone new --key Shop");
    until("the nodes agree", || cluster.rested());
    let answer = run(&cluster, 0, "query p://ada phone --json");
    let answer: Value = answer.parse().unwrap();
    let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();

    cluster.terminate(2);
    let erase = format!("record erase {} --yes --no-wait", claim.unwrap());
    run(&cluster, 0, &erase);
    cluster.run(2);
    until("the nodes agree", || cluster.rested());
    until("every node has erased it", || {
        let periods = |node| {
            cluster.done(
                node,
                &["show", "table", "--prefix", "p://", "--valid-at", "each"],
            )
        };
        let shown = (0..3).map(periods).find(|it| it.contains("ada"));
        shown.map_or(Ok(()), Err)
    });
    cluster.stop();
}
