//! Erasing a person covers the joined row or names what is left, and no import undoes it silently.

use crate::merge::{edit, read, row};
use crate::merge_look_ups::merged;
use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::folder::NodeFolder;
use serde_json::{Value, json};

const MERGE: &str = "merge crm.csv erp.csv web.csv";
const AS_TEXT: &str = "--type v=text";
const PEOPLE: &str = "name,city,phone
Alma Torvik,Oslo,x4711
Bruno Keppel,Graz,x4820
Cora Valdez,Lima,x4933
Dario Mundt,Bern,x4150
Zebulon Quixwort,Riga,x5001
";

fn merged_people() -> NodeFolder {
    let node = NodeFolder::start();
    node.add_curator();
    for file in ["crm.csv", "erp.csv", "web.csv"] {
        node.write(file, PEOPLE);
    }
    node.run(&format!("{MERGE} --key cat"));
    assert!(node.prints("record export").contains("Quixwort"));
    node
}

/// The subjects of the rows that contain `text`.
pub(crate) fn rows_with(node: &NodeFolder, text: &str) -> Vec<String> {
    let table = node.prints("show table");
    let rows = table.lines().filter(|row| row.contains(text));
    Vec::from_iter(rows.map(|row| row.split(',').next().unwrap().to_owned()))
}

#[test]
fn erasing_one_subject_of_a_row_names_the_others_and_leaves_no_history() {
    let node = merged_people();
    let [subject] = rows_with(&node, "Riga").try_into().unwrap();
    let preview = node.prints(&format!("record|erase|--subject|{subject}"));
    assert!(preview.contains("add --joined"), "{preview}");

    let said = node.prints(&format!("record|erase|--subject|{subject}|--yes"));
    let left = rows_with(&node, "Riga");
    assert_eq!(left.len(), 2);
    assert!(left.iter().all(|it| said.contains(it)), "{said}");
    assert!(!said.contains("The history of imports"), "{said}");

    let [one, other] = left.try_into().unwrap();
    node.run(&format!(
        "record|erase|--subject|{one}|--subject|{other}|--yes"
    ));
    assert!(!node.prints("record export").contains("Quixwort"));
    for entry in std::fs::read_dir(node.folder.path().join("keys")).unwrap() {
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
        assert!(!text.contains("Quixwort"), "{text}");
    }
}

#[test]
fn a_subject_that_left_the_row_is_named_with_commands_that_show_and_erase_it() {
    let node = merged_people();
    edit(&node, "web.csv", "Zebulon Quixwort,Riga,x5001\n", "");
    node.run(&format!("{MERGE} --key cat"));
    let former = "merged://web/Zebulon Quixwort";
    // The retracted alias leads to the row's subject from crm, which only --joined adds.
    let erase = "record|erase|--subject|merged://erp/Zebulon Quixwort|--joined";
    assert_eq!(node.json(erase)["also_aliased"], json!([former]));
    let preview = node.prints(erase);
    assert!(preview.contains(&format!("\n  {former}\n")), "{preview}");

    let said = node.prints(&format!("{erase}|--yes"));
    assert!(said.contains("NOT erased: 1 subject that"), "{said}");
    let run_printed = |label: &str| {
        let line = said.lines().find_map(|it| it.trim().strip_prefix(label));
        let line = line.unwrap().replace(' ', "|");
        let quoted = format!("'{}'", former.replace(' ', "|"));
        node.prints(&line.replace(&quoted, former))
    };
    assert!(run_printed("show:  stemedb ").contains("x5001"));
    run_printed("erase: stemedb ");
    assert!(!node.prints("record export").contains("Quixwort"));
}

#[test]
fn the_subjects_that_a_withdrawn_curator_joined_are_named_and_not_erased() {
    let node = merged_people();
    node.run("agent curator remove cat --withdraw");
    let [crm, erp, web] = ["crm", "erp", "web"].map(|it| format!("merged://{it}/Zebulon Quixwort"));
    let report = node.json(&format!("record|erase|--subject|{crm}|--joined|--yes"));
    assert_eq!(report["status"], "erased", "{report}");
    assert_eq!(report["also_aliased"], json!([erp, web]));
    assert_eq!(rows_with(&node, "Riga"), [erp, web]);
}

#[test]
fn history_that_is_named_after_a_person_is_listed_and_keeps_pruning_other_rows() {
    let node = NodeFolder::start();
    let import = "import zebulon.csv --subject p://{id} --header 1 --source staff --prune";
    for rows in ["zebulon,Riga\nbob,Oslo\ncy,Graz", "zebulon,Riga\ncy,Graz"] {
        node.write("zebulon.csv", &format!("id,city\n{rows}\n"));
        node.run(import);
    }
    let said = node.prints("record erase --subject p://zebulon --yes");
    assert!(said.contains("  import  zebulon.csv\n"), "{said}");
    assert_eq!(rows_with(&node, "p://"), ["p://cy"]);

    let preview = node.json("record erase --subject p://zebulon");
    for record in preview["named_in_history"]["records"].as_array().unwrap() {
        let id = record["id"].as_str().unwrap();
        assert!(said.contains(id), "{said}");
        node.run(&format!("record erase {id} --yes"));
    }
    assert!(!node.prints("record export").contains("zebulon"));
}

#[test]
fn a_joined_row_is_erased_without_a_strangers_alias_and_no_merge_brings_it_back() {
    let node = merged_people();
    let [subject] = rows_with(&node, "Riga").try_into().unwrap();
    let [other] = rows_with(&node, "Oslo").try_into().unwrap();
    node.run("identity add --name stranger --out stranger.key");
    node.output(&format!(
        "record|add|alias|{other}|{subject}|--key|stranger.key"
    ));
    let preview = node.json(&format!("record|erase|--subject|{subject}"));
    assert_eq!(preview["kinds"]["alias"], 3, "{preview}");

    node.run(&format!("record|erase|--subject|{subject}|--joined|--yes"));
    assert!(!node.prints("record export").contains("Quixwort"));
    assert_eq!(rows_with(&node, "Oslo"), [other]);

    for (before, after) in [("Graz", "Graz"), ("x5001", "x5002")] {
        edit(&node, "crm.csv", before, after);
        let said = node.run(&format!("{MERGE} --key cat"));
        assert!(said.contains("--allow-erased"), "{said}");
        assert!(!read(&node, "merged.csv").contains("Riga"));
        assert!(!node.prints("record export").contains("Quixwort"));
    }
    edit(&node, "crm.csv", "x5002", "x5001");
    let said = node.run(&format!("{MERGE} --key cat --allow-erased"));
    assert!(read(&node, "merged.csv").contains("Riga"), "{said}");

    edit(&node, "crm.csv", "Riga", "Bonn");
    let said = node.run(&format!("{MERGE} --key cat"));
    assert!(said.contains("--allow-erased"), "{said}");
    assert_eq!(rows_with(&node, "x5001").len(), 1, "{said}");
    assert!(!read(&node, "merged.crosswalk.csv").contains("not stored"));
}

#[test]
fn an_erased_row_stays_out_whichever_file_spells_its_key() {
    let node = NodeFolder::start();
    node.add_curator();
    node.write("a.csv", "email,city\nada@x.org,Riga\nbob@x.org,Oslo\n");
    node.write("b.csv", "email,city\nADA@x.org,Riga\nBOB@x.org,Oslo\n");
    node.write("c.csv", "email,city\nAda@x.org,Riga\nCy@x.org,Graz\n");
    node.run("merge a.csv b.csv --on email");
    node.run("record erase --subject merged://ada@x.org --yes");
    let put_last_file_first = || {
        let plan = read(&node, "merged.toml");
        let mut parts = Vec::from_iter(plan.split("\n[[file]]\n"));
        parts[1..].rotate_right(1);
        node.write("merged.toml", &parts.join("\n[[file]]\n"));
    };
    let stays_out = |said: String| {
        assert!(said.contains("--allow-erased"), "{said}");
        let written = ["merged.csv", "merged.crosswalk.csv"].map(|it| read(&node, it));
        let all = (written.concat() + &node.prints("record export")).to_lowercase();
        assert!(!all.contains("riga") && !all.contains("ada@"), "{all}");
    };
    put_last_file_first();
    stays_out(node.run("merge"));
    // A source that is new to the merge now gives the key its spelling.
    let plan = read(&node, "merged.toml");
    let first = plan.split("\n[[file]]\n").nth(1).unwrap();
    let new = first.replace("b.csv", "c.csv").replace("\"b\"", "\"c\"");
    node.write("merged.toml", &format!("{plan}\n[[file]]\n{new}"));
    put_last_file_first();
    stays_out(node.run("merge"));
    assert_eq!(rows_with(&node, "@").len(), 2);
    node.run("merge --allow-erased");
    assert_eq!(rows_with(&node, "Riga").len(), 1);
}

#[test]
fn an_erased_row_stays_out_when_other_lines_change_its_subject() {
    let [names, phones] = [
        "id,name\nAB1,Ada\nAB2,Bob\n",
        "id,phone\nab1,secret\nab2,x2\n",
    ];
    let twins = "id,name\nAB1,Ada\nAb1,Al\nAB2,Bob\n";
    for (before, after) in [
        // Case now matters.
        (
            [names, phones],
            [&*format!("{names}Z9,Zoe\nz9,Zak\n"), phones],
        ),
        // The line is repeated.
        ([names, phones], [names, &format!("{phones}ab1,secret\n")]),
        // The key is now taken for that of another row.
        (
            [twins, &*phones.to_uppercase()],
            [&twins.replace("AB1,Ada\n", ""), &phones.to_uppercase()],
        ),
    ] {
        let node = merged(&[("a.csv", before[0]), ("b.csv", before[1])], "--on id");
        node.run("record erase --subject merged://AB1 --yes");
        node.write("a.csv", after[0]);
        node.write("b.csv", after[1]);
        assert!(node.run("merge").contains("--allow-erased"));
        let stored = node.prints("record export").to_lowercase();
        assert!(!stored.contains("secret"), "{after:?}");
        let table = read(&node, "merged.csv");
        let mut names = ["Bob", "Al", "Zoe", "Zak"].into_iter();
        assert!(names.all(|it| table.contains(it) == after[0].contains(it)));
    }
}

#[test]
fn an_erased_value_stays_out_when_another_file_changes_the_format_of_its_column() {
    for (column, cells, others) in [
        (
            "phone",
            "+44 20 7946 0011|+44 20 7946 0022",
            json!(["+44-20-7946-0022"]),
        ),
        (
            "phone",
            "+33.1.23.45.67.89|+33.1.23.45.67.80",
            json!(["+33 1 23 45 67 80"]),
        ),
        ("born", "19800314|19810415", json!(["1981-04-15"])),
        ("ill", "yes|no", json!([false])),
        (
            "illness",
            "flu; hiv|flu; gout|gout; acne|flu",
            json!([["flu", "gout"], ["gout", "acne"], ["flu"]]),
        ),
    ] {
        let rows = (1..).zip(["Ada", "Bob", "Cy", "Di"]).zip(cells.split('|'));
        let rows = rows.map(|((id, name), cell)| format!("{id},{name},{cell}\n"));
        let first = format!("id,name,{column}\n{}", String::from_iter(rows));
        let node = merged(
            &[("a.csv", &first), ("b.csv", "id,city\n1,Riga\n2,Oslo\n")],
            "--on id",
        );
        let answer = node.json(&format!("query merged://1 {column}"));
        let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();
        node.run(&format!("record erase {} --yes", claim.unwrap()));
        let others = (2..).zip(others.as_array().unwrap());
        let lines = others.map(|(id, it)| format!("{}\n", json!({"id": id, column: it})));
        node.write("c.jsonl", &String::from_iter(lines));
        let said = node.run("merge merged.toml c.jsonl");
        assert!(
            said.contains(&format!("erased: merged://1 {column}")),
            "{said}"
        );
        assert_eq!(row(&node, "1"), "1,Ada,,Riga");
        assert!(
            !row(&node, "2").contains(",,") && said.contains("Disputed  nothing"),
            "{said}"
        );
    }
}

#[test]
fn an_erased_value_stays_out_once_its_row_has_another_subject() {
    let phones = "id,phone,city\nab1,secret,Riga\nab2,x2,Oslo\n";
    let names = "id,name\nAB1,Ada\nAB2,Bob\n";
    let node = merged(&[("a.csv", names), ("b.csv", phones)], "--on id");
    let answer = node.json("query merged://AB1 phone");
    let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();
    node.run(&format!("record erase {} --yes", claim.unwrap()));
    node.write("a.csv", &format!("{names}Z9,Zoe\nz9,Zak\n"));
    for _ in 0..2 {
        assert!(node.run("merge").contains("--allow-erased"));
        assert!(row(&node, "ab1").contains("Riga"));
        assert!(!node.prints("record export").contains("secret"));
    }
}

#[test]
fn an_erased_number_or_date_stays_out_when_another_line_makes_its_column_text() {
    let people = "id,born,dose\n1,14.03.1980,1.50\n2,15.04.1981,2.25\n3,16.05.1982,3.75\n";
    let node = merged(
        &[("a.csv", people), ("b.csv", "id,city\n1,Riga\n")],
        "--on id",
    );
    for column in ["born", "dose"] {
        let answer = node.json(&format!("query merged://1 {column}"));
        let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();
        node.run(&format!("record erase {} --yes", claim.unwrap()));
    }
    node.write("a.csv", &format!("{people}4,00000000,007\n"));
    assert!(node.run("merge").contains("left out 2 records"));
    assert_eq!(row(&node, "1"), "1,,,Riga");
}

/// Imports `cell` as Ada's value with the `first` flags, and erases its claims. Returns what is
/// stored after an import of `next_cell` with the `next` flags.
fn imported_after_erasure([cell, first]: [&str; 2], [next_cell, next]: [&str; 2]) -> Value {
    let node = NodeFolder::start();
    let import = |cell, flags| {
        node.write("p.tsv", &format!("id\tv\nada\t{cell}\n"));
        node.run(format!("import p.tsv --subject p://{{id}} --header 1 {flags}").trim())
    };
    import(cell, first);
    let winner = || node.json("query p://ada v")["result"]["answers"][0]["winner"].clone();
    while let Some(id) = winner()["id"].as_str() {
        node.run(&format!("record erase {id} --yes"));
    }
    let said = import(next_cell, next);
    let stored = winner()["object"]["value"].clone();
    assert_eq!(
        said.contains("erased: p://ada v"),
        stored.is_null(),
        "{said}"
    );
    stored
}

#[test]
fn an_erased_cell_stays_out_in_a_column_of_another_type() {
    for (cell, flags) in [
        ("7", ""),
        ("7", "--unit v=kg"),
        ("1.50", ""),
        ("1,250", "--decimal comma"),
        ("3/4/2026", "--date-order mdy"),
        ("1e3", "--type v=number"),
        ("2.4mg", "--type v=number"),
        ("$5m", "--type v=number"),
        ("flu; hiv", "--list v=;"),
    ] {
        let [typed, text] = [[cell, flags], [cell, AS_TEXT]];
        assert_eq!(imported_after_erasure(text, typed), Value::Null, "{cell}");
        assert_eq!(imported_after_erasure(typed, text), Value::Null, "{cell}");
    }
}

#[test]
fn a_correction_that_only_looks_like_the_erased_value_is_stored() {
    let (number, dmy) = ("--type v=number", "--date-order dmy");
    for (erased, correction, stored) in [
        (["3.1", AS_TEXT], ["3.10", AS_TEXT], json!("3.10")),
        (["0", ""], ["F", AS_TEXT], json!("F")),
        (["7", ""], ["007", AS_TEXT], json!("007")),
        (["20192020", ""], ["2019-2020", ""], json!("2019-2020")),
        (["Paris", ""], ["Paris, Texas", ""], json!("Paris, Texas")),
        (["1125", ""], ["1.125", "--decimal point"], json!(1.125)),
        (["3/4/2026", dmy], ["4/3/2026", dmy], json!("2026-03-04")),
        (["5 kg", number], ["5 g", number], json!(5)),
        (["5 kg", number], ["5 g", AS_TEXT], json!("5 g")),
        (["5", ""], ["5", "--scale v=1000"], json!(5000)),
    ] {
        assert_eq!(imported_after_erasure(erased, correction), stored);
    }
}

#[test]
fn a_stored_item_stays_although_it_can_be_read_as_an_erased_one() {
    let node = NodeFolder::start();
    let import = |items| {
        node.write("p.tsv", &format!("id\tv\nada\t{items}\n"));
        node.run("import p.tsv --subject p://{id} --header 1 --list v=; --type v=text")
    };
    import("2026-04-03;3/4/2026");
    let answer = node.json("query p://ada v --lens none");
    let claims = answer["result"]["answers"][0]["candidates"].as_array();
    let is_iso = |it: &&Value| it["object"]["value"] == "2026-04-03";
    let id = claims.unwrap().iter().find(is_iso).unwrap()["id"].as_str();
    node.run(&format!("record erase {} --yes", id.unwrap()));
    assert!(!import("3/4/2026;new").contains("left out"));
    let table = node.prints("show table");
    assert!(
        table.contains("3/4/2026") && table.contains("new"),
        "{table}"
    );
}

#[test]
fn a_converted_item_that_was_erased_takes_no_other_with_it() {
    let node = NodeFolder::start();
    let import = |items| {
        node.write("p.tsv", &format!("id\tv (millions)\nada\t{items}\n"));
        node.run("import p.tsv --subject p://{id} --header 1 --list v*=;")
    };
    import("5");
    let answer = node.json("query p://ada v");
    let id = answer["result"]["answers"][0]["winner"]["id"].as_str();
    node.run(&format!("record erase {} --yes", id.unwrap()));
    assert!(import("5;7").contains("left out 1 record"));
    assert!(node.prints("show table").contains("p://ada,7000000"));
}

#[test]
fn a_stored_correction_outlasts_the_erasure_of_what_it_corrected() {
    for [old, new] in [
        ["v\nada\tAnn", "v\nada\tAnn; Bob"],
        ["v (EUR)\nada\t5", "v (USD)\nada\t5"],
    ] {
        let node = NodeFolder::start();
        let import = |rows, flags| {
            node.write("p.tsv", &format!("id\t{rows}\n"));
            node.run(&format!(
                "import p.tsv --subject p://{{id}} --header 1 {flags}"
            ))
        };
        let winner = || node.json("query p://ada v")["result"]["answers"][0]["winner"].clone();
        import(old, "");
        let erased = winner();
        import(new, "");
        let correction = winner();
        node.run(&format!(
            "record erase {} --yes",
            erased["id"].as_str().unwrap()
        ));
        assert_eq!(winner()["id"], correction["id"]);
        assert!(!import(new, "--date 2026-01-01").contains("left out"));
        assert_eq!(winner()["object"], correction["object"]);
    }
}

#[test]
fn an_erasure_takes_or_names_the_value_that_an_earlier_file_stored_in_another_type() {
    for (cell, flags, fate) in [
        ("7", "", "also_erased"),
        ("7", "--unit v=kg", "also_erased"),
        ("true", "", "also_erased"),
        ("14.03.1980", "", "same_cell"),
        ("$5m", "--type v=number", "same_cell"),
    ] {
        for [first, second] in [[flags, AS_TEXT], [AS_TEXT, flags]] {
            let node = NodeFolder::start();
            let winner = || node.json("query p://ada v")["result"]["answers"][0]["winner"].clone();
            node.write("p.tsv", &format!("id\tv\nada\t{cell}\n"));
            let [earlier, later] = [first, second].map(|flags| {
                node.run(format!("import p.tsv --subject p://{{id}} --header 1 {flags}").trim());
                winner()["id"].as_str().unwrap().to_owned()
            });
            let done = node.json(&format!("record erase {later} --yes"));
            assert_eq!(done[fate], json!([earlier]), "{cell} {first}: {done}");
            node.run("import --undo p-2");
            assert_eq!(winner().is_null(), fate == "also_erased", "{cell} {first}");
        }
    }
}

#[test]
fn an_erased_number_stays_out_when_its_column_begins_with_words() {
    let node = NodeFolder::start();
    let import = |rows: &str| {
        node.write("p.csv", &format!("id,len_ft\n{rows}"));
        node.run("import p.csv --subject p://{id} --header 1")
    };
    node.add_curator();
    node.run("predicate set len_ft --unit m --key cat");
    import("ada,100\nbob,200\n");
    let winner =
        |id| node.json(&format!("query p://{id} len_ft"))["result"]["answers"][0]["winner"].clone();
    let id = winner("ada")["id"].clone();
    node.run(&format!("record erase {} --yes", id.as_str().unwrap()));
    import("ada,100\nbob,200\ncy,tall\ndan,short\neve,huge\n");
    assert_eq!(winner("ada"), Value::Null);
    assert_eq!(winner("bob")["object"]["value"], 60.96);
    assert_eq!(winner("cy")["meta"]["unit"], Value::Null);
    let said = import("bob,60 m\ncy,2 ft\n");
    assert!(said.contains("has numbers with units"), "{said}");
}

#[test]
fn a_crosswalk_quotes_no_erased_value_and_names_no_erased_partner() {
    let [staff, badges] = [
        "1,Ada Okafor,Payments,Leeds\n2,Ben Larsen,Search,Oslo\n3,Chen Wei,Media,Perth\n\
         4,Dana Smith,Identity,Quito\n5,Eva Novak,Mail,Brno\n",
        "B7,Ada Okafor,Payments,Leeds\nB8,Ben Larsen,Search,Oslo\nB9,Chen Wei,Sales,Perth\n\
         B10,Dana Jones,Identity,Lima\nB11,Eva Novak,Mail,Brno\n",
    ]
    .map(|it| format!("id,name,team,office\n{it}"));
    let node = merged(&[("a.csv", &staff), ("b.csv", &badges)], "");
    let crosswalk = read(&node, "merged.crosswalk.csv");
    assert!(crosswalk.contains("Okafor") && crosswalk.contains("same as merged://a/4"));
    node.run("record erase --subject merged://a/4 --yes");
    let answer = node.json("query merged://a/1 name --lens none");
    for claim in answer["result"]["answers"][0]["candidates"]
        .as_array()
        .unwrap()
    {
        node.run(&format!(
            "record erase {} --yes",
            claim["id"].as_str().unwrap()
        ));
    }
    assert!(!node.run("merge").contains("doubtful"));
    let crosswalk = read(&node, "merged.crosswalk.csv");
    assert!(
        !crosswalk.contains("Okafor") && !crosswalk.contains("a/4"),
        "{crosswalk}"
    );
}

#[test]
fn a_claim_that_was_erased_by_its_id_is_left_out_of_the_next_import_of_its_file() {
    for date in ["", " --date 2025-01-01"] {
        let node = NodeFolder::start();
        let import = format!("import people.csv --subject p://{{id}} --header 1{date}");
        node.write("people.csv", "id,city\nada,Riga\nbob,Oslo\n");
        node.run(&import);
        let answer = node.json("query p://ada city");
        let id = answer["result"]["answers"][0]["winner"]["id"].as_str();
        node.run(&format!("record erase {} --yes", id.unwrap()));

        let said = node.run(&import);
        assert!(said.contains("p://ada city"), "{said}");
        assert_eq!(rows_with(&node, "p://"), ["p://bob"]);
        node.write("people.csv", "id,city\nada,Graz\nbob,Oslo\n");
        node.run(&import);
        assert_eq!(rows_with(&node, "Graz"), ["p://ada"]);
    }
}

#[test]
fn every_node_of_a_cluster_keeps_an_erased_subject_out_of_the_next_edition() {
    let mut cluster = ProcessCluster::start_with(3, &LONG_DEADLINES);
    let [file, keys] = ["people.csv", "keys"].map(|name| cluster.folder().join(name));
    std::fs::write(&file, "id,city\nada,Riga\nbob,Oslo\n").unwrap();
    let [file, keys] = [&file, &keys].map(|path| path.to_str().unwrap());
    let import = |node, date| -> Value {
        let mapping = ["--subject", "p://{id}", "--header", "1", "--date", date];
        let command = ["import", file, "--key-dir", keys, "--json"];
        let said = cluster.done(node, &[command.as_slice(), &mapping].concat());
        said.parse().unwrap()
    };
    import(0, "2025-01-01");
    assert!(cluster.done(0, &["record", "export"]).contains("p://ada"));
    let erase = ["record", "erase", "--subject", "p://ada", "--yes"];
    cluster.done(
        1,
        &[erase.as_slice(), &["--key-dir", keys, "--no-wait"]].concat(),
    );
    until("the nodes go on erasing", || {
        let has = |node| {
            cluster
                .done(node, &["record", "export"])
                .contains("p://ada")
        };
        (!(0..3).any(has))
            .then_some(())
            .ok_or("a node has the subject")
    });
    for (node, date) in [(0, "2025-02-01"), (1, "2025-03-01"), (2, "2025-04-01")] {
        let counts = import(node, date);
        let counts = json!([counts["erased"], counts["refused"], counts["confirmed"]]);
        assert_eq!(counts, json!([1, 0, 1]));
    }
    assert!(!cluster.done(0, &["record", "export"]).contains("p://ada"));
    until("the nodes agree", || cluster.rested());

    cluster.kill(2);
    let erase = "record erase --prefix p://bob --yes --no-wait --backups";
    let erase = Vec::from_iter(erase.split(' '));
    until(
        "the erasure is ordered, and the node that is down is named",
        || {
            let said = String::from_utf8(cluster.command(0, &erase).stdout).unwrap();
            assert!(!said.contains("no longer hold"), "{said}");
            said.contains("may still be on").then_some(()).ok_or(said)
        },
    );
    cluster.stop();
}
