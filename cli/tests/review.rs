//! `stemedb review`, on real nodes.

use crate::aliased_reads::{AliasCluster, get, gold, says};
use crate::disputes::{held, rows};
use crate::support::folder::NodeFolder;
use expect_test::expect;
use serde_json::{Value, json};
use stemedb_client::NodeClient;

const TOWNS: usize = 120;

fn import(node: &NodeFolder, source: &str, table: &str) -> String {
    node.write("t.csv", table);
    node.run(&format!(
        "import t.csv --subject co://{{id}} --source {source}"
    ))
}

/// Sets up three sources on towns. For two thirds of the towns only `erp` has the true city, and
/// for half of those the other two make the same mistake. Areas differ slightly, and countries
/// agree.
fn three_sources() -> NodeFolder {
    let node = NodeFolder::start();
    node.add_curator();
    for (place, source) in ["erp", "crm", "web"].into_iter().enumerate() {
        let rows = (0..TOWNS).map(|id| {
            let city = match id % 3 {
                1 if place > 0 => format!("Place {id}"),
                2 if place > 0 => format!("Place {source} {id}"),
                _ => format!("Town {id}"),
            };
            let area = 500 + id * 10;
            format!("{id},{city},{area}.{},Peru\n", place * usize::from(id < 8))
        });
        let said = import(
            &node,
            source,
            &format!("id,city,area,country\n{}", String::from_iter(rows)),
        );
        assert_eq!(said.contains("`stemedb review`"), place > 0, "{said}");
    }
    node
}

/// Fills in a review file: types the true value for cities, and picks the first option elsewhere.
fn fill_in(node: &NodeFolder, file: &str) {
    let mut table = csv::Reader::from_path(node.folder.path().join(file)).unwrap();
    let header = table.headers().unwrap().clone();
    let mut filled = csv::Writer::from_writer(Vec::new());
    filled.write_record(&header).unwrap();
    for row in table.records() {
        let mut row = Vec::from_iter(row.unwrap().iter().map(str::to_owned));
        match row[1].as_str() {
            "city" => row[header.len() - 2] = row[0].replace("co://", "Town "),
            _ => row[header.len() - 3] = "1".to_owned(),
        }
        filled.write_record(row).unwrap();
    }
    node.write(
        file,
        &String::from_utf8(filled.into_inner().unwrap()).unwrap(),
    );
}

fn true_cities(node: &NodeFolder) -> usize {
    node.prints("show table --predicate city --csv")
        .matches("Town")
        .count()
}

#[test]
fn a_table_of_questions_comes_back_filled_in_and_its_proposals_mend_the_answers() {
    let node = three_sources();
    node.run("decide|co://1|city|Town 1|--reason|checked");
    assert_eq!(true_cities(&node), 41);
    node.run("review --out questions.csv --count 30 --seed 7");
    fill_in(&node, "questions.csv");
    let state = node.json("review --in questions.csv")["result"].clone();
    let estimate = &state["estimate"];
    let judged = ["contested", "uncontested"].map(|it| estimate[it]["judged"].clone());
    assert_eq!(
        (judged, &estimate["decided"]),
        ([json!(24), json!(6)], &json!(31))
    );
    let wrong = (TOWNS - true_cities(&node)) as f64;
    let [low, high] = ["low", "high"].map(|end| estimate["accuracy"][end].as_f64().unwrap());
    assert!(
        (low..high).contains(&(1.0 - wrong / 360.0)),
        "{wrong} {estimate}"
    );
    let proposals = state["proposals"].as_array().unwrap();
    let said = |kind: &str, predicate: &str| {
        let is_it = |it: &&Value| it["record"]["kind"] == kind && it["predicate"] == predicate;
        proposals.iter().find(is_it).unwrap()["explanation"]
            .as_str()
            .unwrap()
    };
    assert!(
        said("predicate_rule", "city").starts_with("Always believe erp"),
        "{state}"
    );
    assert!(said("predicate", "area").contains("within 0.1%"), "{state}");
    assert!(true_cities(&node) < TOWNS);

    let shown = node.given("review --in questions.csv", "y\n");
    assert!(
        shown.contains("from 30 judged") && shown.contains("Signed."),
        "{shown}"
    );
    assert_eq!(true_cities(&node), TOWNS);
    assert!(node.prints("predicate list").contains("tolerance 0.1%"));
    let later = node.json("review")["result"].clone();
    assert_eq!(later["proposals"], json!([]));
    assert_eq!(later["estimate"]["earlier_judgements"], 30);
    assert_eq!(later["estimate"]["accuracy"], Value::Null);
    node.run("review --in questions.csv");
    assert_eq!(node.json("review")["result"]["estimate"], later["estimate"]);
    // Learning treats the judgements as a sample, but not the correction.
    assert_eq!(node.json("learn --dry-run")["gold_questions"], 30);
}

#[test]
fn a_row_whose_subject_or_option_was_edited_is_not_signed() {
    let node = NodeFolder::start();
    node.add_curator();
    import(&node, "erp", "id,name\na,Acme\n");
    node.run("review --out questions.csv");
    fill_in(&node, "questions.csv");
    let filled = std::fs::read_to_string(node.folder.path().join("questions.csv")).unwrap();
    for (column, written, edited) in [
        ("subject", "co://a", "co://b"),
        ("option 1", "Acme", "Apex"),
    ] {
        node.write("edited.csv", &filled.replacen(written, edited, 1));
        let said = node.warns("review --in edited.csv");
        assert!(
            said.contains(&format!("line 2: `{column}` was changed")),
            "{said}"
        );
    }
    assert_eq!(node.json("review")["result"]["estimate"]["decided"], 0);
}

#[test]
fn a_person_picks_types_skips_and_undoes() {
    let node = NodeFolder::start();
    node.add_curator();
    import(&node, "erp", "id,name,zip\na,Acme,01234\n");
    import(&node, "crm", "id,name,zip\na,Acme,09876\n");
    let keys = "7\n1\nu\nt\n55555\ns\n";
    let shown = node.given("review --seed 1", keys);
    // The order of choices follows the ids of their claims.
    expect![[r#"
        There is no estimate yet.
        1. co://a  zip
           name: Acme
           [1] ZIP
           [2] ZIP
           Which is true? Its number, or [t]ype another, [s]kip, [u]ndo, [q]uit: 7
           Which is true? Its number, or [t]ype another, [s]kip, [u]ndo, [q]uit: 1

        There is no estimate yet.
        2. co://a  name
           zip: ZIP
           [1] Acme
           Which is true? Its number, or [t]ype another, [s]kip, [u]ndo, [q]uit: u

        There is no estimate yet.
        1. co://a  zip
           name: Acme
           [1] ZIP
           [2] ZIP
           Which is true? Its number, or [t]ype another, [s]kip, [u]ndo, [q]uit: t
           The true value: 55555

        There is no estimate yet.
        2. co://a  name
           zip: 55555
           [1] Acme
           Which is true? Its number, or [t]ype another, [s]kip, [u]ndo, [q]uit: s

        There is no estimate yet.
         Answers    Open  Judged  Right
         contested  0     1       0
         others     1     0       0
    "#]]
    .assert_eq(&shown.replace("01234", "ZIP").replace("09876", "ZIP"));
    let answer = node.json("query co://a zip")["result"]["answers"][0].clone();
    assert_eq!(
        answer["winner"]["object"],
        json!({"type": "Text", "value": "55555"})
    );
    node.run("identity add --name stranger --out keys/stranger.key");
    node.run("review --out questions.csv");
    fill_in(&node, "questions.csv");
    let refused = node.warns("review --in questions.csv --key stranger");
    assert!(refused.contains("not a curator"), "{refused}");
}

#[test]
fn a_judgement_keeps_to_its_period_its_unit_and_its_list() {
    let node = NodeFolder::start();
    node.add_curator();
    for (source, mass, steps) in [("erp", "5", "wash|peel"), ("crm", "7", "peel|wash")] {
        node.run(&format!(
            "identity add --name {source} --out keys/{source}.key"
        ));
        for year in [2019, 2020] {
            node.run(&format!(
                "record value correct co://a mass {mass} --unit kg --period {year} --key {source}"
            ));
        }
        node.run(&format!(
            "record|value|correct|co://b|steps|{steps}|--key|{source}"
        ));
    }
    let state = node.json("review --count 9")["result"].clone();
    assert_eq!(state["estimate"]["contested"]["open"], 3, "{state}");
    node.given("review --key cat --columns mass --count 1", "t\n6000 g\n");
    node.given("review --key cat --columns steps", "t\npeel; cut; wash\n");
    let table = node.prints("show table --csv");
    assert_eq!(table.matches("6000").count(), 1, "{table}");
    assert!(table.contains("peel; cut; wash"), "{table}");
    // A sample drawn from one column does not count as a sample of the whole table.
    assert_eq!(counts(&node, "review --columns mass"), [1, 1, 0]);
    assert_eq!(counts(&node, "review"), [1, 0, 0]);
}

/// Runs a review command, and returns the counts of open, judged and right contested cells.
fn counts(node: &NodeFolder, line: &str) -> [Value; 3] {
    let contested = node.json(line)["result"]["estimate"]["contested"].clone();
    ["open", "judged", "right"].map(|it| contested[it].clone())
}

#[test]
fn a_judgement_counts_once_and_against_its_own_signer_too() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("identity add --name bob --out keys/bob.key");
    for (key, value) in [("bob", "1.25"), ("cat", "2")] {
        node.run(&format!("assert co://a area {value} --key {key}"));
        for period in ["2018", "2019", "2019-Q1"] {
            node.run(&format!(
                "record value correct co://b sales {value} --period {period} --key {key}"
            ));
        }
    }
    // The year 2019 is left out, because deciding it would also decide its first quarter.
    let state = node.json("review --columns sales --count 9")["result"].clone();
    let asked = state["questions"].as_array().unwrap().iter();
    let mut asked = Vec::from_iter(asked.map(|it| it["period"]["label"].as_str().unwrap()));
    asked.sort_unstable();
    assert_eq!(
        (asked, &state["questions_left_out"]),
        (vec!["2018", "2019-Q1"], &json!(1))
    );
    // A gold standard says nothing of past years.
    node.run("gold add co://b sales 2 --key cat");
    node.given("review --key cat", "t\n1,25\nt\n1.250\n");
    assert_eq!(
        node.json("query co://a area")["result"]["answers"][0]["winner"]["object"]["value"],
        1.25
    );
    assert_eq!(counts(&node, "review"), [0, 1, 0]);
}

#[test]
fn every_node_draws_the_same_questions_and_a_key_counts_only_its_own() {
    let cluster = AliasCluster::start();
    let mut records = Vec::new();
    for subject in ["hr://a/1", "hr://a/2", "hr://a/3", "hr://b/1", "hr://b/2"] {
        let values = [(1, "one"), (2, "one"), (3, "two")];
        records.extend(values.map(|(author, value)| says(author, subject, "is", value)));
    }
    records.extend([gold("hr://a/1", "is", "one"), gold("hr://b/1", "is", "two")]);
    cluster.store(&records);
    let review = |client| get(client, "/v1/review", "seed=3&proposals=true")["result"].clone();
    let counts = |state: &Value| {
        ["open", "judged", "right"].map(|it| state["estimate"]["contested"][it].clone())
    };
    let states = Vec::from_iter(cluster.0.clients.iter().map(review));
    assert!(states.iter().all(|it| *it == states[0]), "{states:?}");
    assert_eq!(counts(&states[0]), [3, 2, 1]);
    let team = cluster.clients_with(&["read hr://b"]).remove(1);
    let own = review(&team);
    assert_eq!(counts(&own), [1, 1, 0]);
    assert!(!own.to_string().contains("hr://a"), "{own}");
    let decisions = get(&team, "/v1/decisions", "")["result"].clone();
    assert_eq!(
        (&decisions["total"], &decisions["decisions"][0]["subject"]),
        (&json!(1), &json!("hr://b/1"))
    );
}

#[test]
fn decisions_are_listed_newest_first_and_each_is_undone_by_its_records() {
    let node = three_sources();
    node.run("gold add co://4 city Gold");
    node.run("decide|co://2|city|One|Two|--reason|both");
    node.run("decide co://1 area 7 --period 2020 --reason survey");
    let client = NodeClient::new(&node.node.url).unwrap();
    let first = get(&client, "/v1/decisions", "limit=2");
    let cursor = first["meta"]["cursor"].as_str().unwrap();
    let second = get(
        &client,
        "/v1/decisions",
        &format!("limit=2&cursor={cursor}"),
    );
    assert_eq!(
        (&first["result"]["total"], &second["meta"]["cursor"]),
        (&json!(3), &Value::Null)
    );
    let rows = [&first, &second].map(|page| page["result"]["decisions"].as_array().unwrap());
    let rows = Vec::from_iter(rows.into_iter().flatten());
    let shown = |it: &&Value| {
        let fields = [
            &it["subject"],
            &it["period"]["label"],
            &it["decision"]["reason"],
        ];
        format!(
            "{} {}",
            json!(fields),
            it["records"].as_array().unwrap().len()
        )
    };
    assert_eq!(
        Vec::from_iter(rows.iter().map(shown)),
        [
            r#"["co://1","2020","survey"] 1"#,
            r#"["co://2",null,"both"] 2"#,
            r#"["co://4",null,"a gold standard"] 1"#,
        ]
    );
    for record in rows.iter().flat_map(|it| it["records"].as_array().unwrap()) {
        node.run(&format!("retract {}", record["id"].as_str().unwrap()));
    }
    assert_eq!(get(&client, "/v1/decisions", "")["result"]["total"], 0);
}

#[test]
fn lists_that_merge_get_a_strict_order_which_covers_the_reviewed_subjects() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("predicate set tags --many");
    for (source, other) in [("good", "true"), ("bad", "false")] {
        let rows = (0..16)
            .map(|id| json!({"id": format!("item{id}"), "tags": ["all", format!("{other} {id}")]}));
        node.write("t.json", &json!(Vec::from_iter(rows)).to_string());
        node.run(&format!(
            "import t.json --subject co://{{id}} --source {source}"
        ));
    }
    let state = node.json("review --prefix co://item --count 12 --seed 1");
    let asked = state["result"]["questions"].as_array().unwrap().iter();
    let typed = asked.map(|it| format!("t\nall; true {}\n", &it["subject"].as_str().unwrap()[9..]));
    let shown = node.given(
        "review --prefix co://item --count 12 --seed 1 --accept",
        &String::from_iter(typed),
    );
    assert!(
        shown.contains("Always believe good, then bad, under co://."),
        "{shown}"
    );
    assert!(!node.prints("show table --csv").contains("false"));
}

/// Merges two files that agree on the stock of four items, and returns what `merge` printed.
fn merge_stock(node: &NodeFolder, first: usize) -> String {
    let rows = (0..4).map(|item| format!("item-{item},{}\n", first + item));
    let table = format!("sku,stock\n{}", String::from_iter(rows));
    node.write("shop.csv", &table);
    node.write("depot.csv", &table);
    node.run("merge shop.csv depot.csv --on sku --out merged.csv")
}

/// Each row's subject and its cell `stock`, with marks.
fn stock_cells(client: &NodeClient) -> Vec<(String, Value)> {
    let table = get(client, "/v1/table", "columns=stock&marks=true");
    let cell = |row: &Value| {
        let subject = row["subject"].as_str().unwrap().to_owned();
        (subject, row["cells"]["stock"].clone())
    };
    Vec::from_iter(table["result"]["rows"].as_array().unwrap().iter().map(cell))
}

#[test]
fn a_judgement_lapses_when_its_sources_change_and_a_decision_is_pointed_out() {
    let node = NodeFolder::start();
    node.add_curator();
    let client = NodeClient::new(&node.node.url).unwrap();
    let shown = |field: &str| {
        let cells = stock_cells(&client).into_iter();
        json!(Vec::from_iter(cells.map(|(_, cell)| cell[field].clone())))
    };
    merge_stock(&node, 100);
    let subjects = Vec::from_iter(stock_cells(&client).into_iter().map(|(name, _)| name));
    let (decided, judged) = (&subjects[0], &subjects[1]);
    node.run(&format!("decide {decided} stock 7 --reason counted"));
    node.given("review --columns stock", &"t\n9\n".repeat(3));
    assert!(!merge_stock(&node, 100).contains("sources have changed"));
    assert_eq!(shown("value"), json!([7, 9, 9, 9]));
    let judgements = |word| json!([null, word, word, word]);
    assert_eq!(shown("judgement"), judgements("review"));

    let merged = merge_stock(&node, 500);
    let remark = format!("The sources have changed since a curator decided 1 cell: {decided}");
    assert!(merged.contains(&remark), "{merged}");
    assert_eq!(shown("value"), json!([7, 501, 502, 503]));
    assert_eq!(shown("judgement"), judgements("lapsed"));
    assert_eq!(shown("sources_changed"), json!([true, null, null, null]));
    let question = format!("subject={judged}&predicate=stock");
    let curator = get(&client, "/v1/decisions", "")["result"]["decisions"].clone();
    assert_eq!(curator.as_array().unwrap().len(), 1);
    assert_eq!(curator[0]["decision"]["sources_changed"], true);
    let curator = curator[0]["decision"]["curators"][0].as_str().unwrap();
    for terms in [
        "aliases=follow",
        "aliases=ignore",
        &format!("agent={curator}"),
    ] {
        let page = get(&client, "/v1/query", &format!("{question}&{terms}"));
        let excluded = page["result"]["answers"][0]["excluded"].as_array().unwrap();
        assert!(excluded.iter().any(|it| it["reason"] == "lapsed"), "{page}");
    }
    let history = get(
        &client,
        "/v1/history",
        &format!("{question}&aliases=follow"),
    );
    let held = rows(&history["result"]["steps"], |it| held(&it["holds"]));
    assert_eq!(held.iter().filter(|it| *it == "9").count(), 1, "{history}");
    assert_eq!((&*held[0], &*held[held.len() - 1]), ("501", "101"));
    let told = node.prints(&format!("query {decided} stock"));
    assert!(told.contains("The sources have changed since"), "{told}");
    let estimate = node.json("review --columns stock")["result"]["estimate"].clone();
    let counted = ["lapsed_judgements", "decided"].map(|it| estimate[it].clone());
    assert_eq!(counted, [3, 1]);
    assert_eq!(estimate["uncontested"]["judged"], 0);
    assert_eq!(node.json("learn --dry-run")["gold_questions"], 0);

    node.run(&format!("decide {decided} stock 7 --reason recounted"));
    assert_eq!(shown("sources_changed"), json!([null, null, null, null]));
}

#[test]
fn a_spreadsheet_judges_the_values_that_it_was_written_with() {
    let node = NodeFolder::start();
    node.add_curator();
    import(&node, "erp", "id,name\na,Acme\nb,Bolt\n");
    node.run("review --out questions.csv");
    import(&node, "erp", "id,name\na,Acme\nb,Brace\n");
    fill_in(&node, "questions.csv");
    let said = node.run("review --in questions.csv");
    assert!(said.contains("1 judgement lapsed"), "{said}");
    let table = node.prints("show table --predicate name --csv");
    assert_eq!(table, "subject,name\nco://a,Acme\nco://b,Brace\n");
}

#[test]
fn a_published_name_is_neither_a_row_nor_a_question_of_a_review() {
    let node = NodeFolder::start();
    node.add_curator();
    import(&node, "erp", "id,city\na,Lima\n");
    node.run("identity publish cat");
    let table = node.prints("show table --csv");
    assert!(
        !table.contains("agent://") && !table.contains("name"),
        "{table}"
    );
    assert!(
        !node
            .json("review --count 9")
            .to_string()
            .contains("agent://")
    );
    assert!(
        node.prints("show table --prefix agent:// --csv")
            .contains(",cat")
    );
}

#[test]
fn a_rule_that_changes_no_answer_says_why() {
    let node = NodeFolder::start();
    node.add_curator();
    import(&node, "erp", "id,city\na,Lima\nb,Quito\n");
    let set = |words: &str| node.run(&format!("predicate rule set {words} --prefer erp"));
    let said = set("citty");
    assert!(said.contains("no claim has the predicate citty"), "{said}");
    assert!(set("city --prefix co://a").contains("only breaks ties"));
    assert!(set("city").contains("Under co://a, a narrower rule applies"));
    assert!(set("city --prefix co://").contains("only breaks ties"));
    let said = set("city --strict");
    assert!(said.contains("again with `--prefix co://`"), "{said}");
}

#[test]
fn a_lapsed_judgement_does_not_return_into_the_list_of_a_later_decision() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("predicate set tags --many");
    import(&node, "erp", "id,tags\na,old\n");
    node.given("review --columns tags", "t\njudged\n");
    import(&node, "erp", "id,tags\na,new\n");
    node.run("decide co://a tags decided --reason checked");
    import(&node, "erp", "id,tags\na,old\n");
    let table = node.prints("show table --predicate tags --csv");
    assert_eq!(table, "subject,tags\nco://a,decided\n");
}

#[test]
fn a_judgement_without_a_basis_lapses_on_a_later_pruning_or_undo_and_not_on_an_earlier_one() {
    let node = NodeFolder::start();
    node.add_curator();
    let import = |source: &str, rows: &str| {
        let file = format!("{source}.csv");
        node.write(&file, &format!("id,price\nx,1\ny,2\nz,3\n{rows}"));
        node.run(&format!(
            "import {file} --subject co://{{id}} --source {source} --prune"
        ));
    };
    let prices = || {
        let table = node.prints("show table --prefix co:// --csv");
        Vec::from_iter(table.lines().skip(1).take(3)).join(" ")
    };
    import("erp", "a,10\nb,10\nc,10\n");
    import("web", "c,20\n");
    import("crm", "a,20\nb,20\n");
    import("crm", "b,20\n");
    for row in ["a", "b", "c"] {
        // Earlier releases sign a judgement like this.
        node.run(&format!(
            "assert co://{row} price 7 --key cat --meta decision=ok --meta sample=review \
             --lifecycle approved"
        ));
    }
    assert_eq!(prices(), "co://a,7 co://b,7 co://c,7");
    import("crm", "");
    node.run("import --undo web-1");
    assert_eq!(prices(), "co://a,7 co://b,10 co://c,10");
}
