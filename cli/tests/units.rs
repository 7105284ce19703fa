//! Numbers with units, imported into a real node and read back.

use crate::support::folder::NodeFolder;
use serde_json::{Value, json};

/// Writes a table of one cell about `u://a`, and returns the command that imports it.
fn table(node: &NodeFolder, source: &str, column: &str, cell: &str) -> String {
    node.write(
        &format!("{source}.csv"),
        &format!("Name,{column}\na,{cell}\n"),
    );
    format!("import {source}.csv --subject u://{{Name}} --source {source}")
}

fn answer_to(node: &NodeFolder, terms: &str) -> Value {
    node.json(&format!("query u://a {terms}"))["result"]["answers"][0].clone()
}

#[test]
fn scales_are_multiplied_out_and_the_original_is_kept() {
    let node = NodeFolder::start();
    let told = node.run(&table(
        &node,
        "un",
        "Population (thousands of persons)",
        "1.005",
    ));
    let line = "population: converted 1 value from thousands of persons to persons";
    assert!(told.contains(line), "{told}");
    let meta = &answer_to(&node, "population")["winner"]["meta"];
    let written = json!({
        "unit": "persons", "written_unit": "thousands of persons", "written_value": "1.005",
    });
    assert_eq!(*meta, written);
    node.run(&table(&node, "bank", "Population", "1005"));
    assert_eq!(answer_to(&node, "population")["reason"], "unanimous");
    node.run(&table(&node, "bank", "Debt (trillion US$)", "1234567.8"));
    assert_eq!(
        answer_to(&node, "debt")["winner"]["object"]["value"],
        1.234_567_8e18
    );
}

#[test]
fn a_second_source_takes_the_unit_of_the_first_until_a_definition_names_another() {
    let node = NodeFolder::start();
    let metric = table(&node, "metric", "Mass (kg)", "45.359237");
    let imperial = table(&node, "imperial", "Mass (lb)", "100");
    node.run(&metric);
    assert_eq!(node.json(&imperial)["units"][0]["unit"], "kg");
    let answer = answer_to(&node, "mass");
    assert_eq!(answer["reason"], "unanimous");
    assert_eq!(answer["values"][0]["unit"], "kg");
    assert!(
        answer["explanation"]
            .as_str()
            .unwrap()
            .starts_with("45.359237 kg is stated")
    );
    for again in [&imperial, &metric] {
        assert_eq!(node.json(again)["created"], 0);
    }
    node.add_curator();
    node.run("predicate set mass --unit g --key cat");
    for again in [&imperial, &metric] {
        assert_eq!(node.json(again)["replaced"], 1);
    }
    let winner = &answer_to(&node, "mass")["winner"];
    assert_eq!(
        (&winner["object"]["value"], &winner["unit"]),
        (&json!(45359.237), &json!("g"))
    );
}

#[test]
fn a_second_source_takes_the_unit_of_past_years_too() {
    let node = NodeFolder::start();
    let metric = table(&node, "metric", "Mass (kg)", "45.359237") + " --period 1950";
    let imperial = table(&node, "imperial", "Mass (lb)", "100") + " --period 2020";
    node.run(&metric);
    node.run(&imperial);
    let answer = answer_to(&node, "mass --valid-at 2020");
    assert_eq!(answer["winner"]["unit"], "kg");
    for again in [&imperial, &metric] {
        assert_eq!(node.json(again)["created"], 0);
    }
}

#[test]
fn units_that_do_not_convert_are_reported_and_contested() {
    let node = NodeFolder::start();
    node.run(&table(&node, "one", "Price (EUR)", "5"));
    let line = json!({
        "subject": "u://a", "predicate": "price", "object": {"type": "Number", "value": 5},
        "source": "two", "meta": {"unit": "USD"},
    });
    node.write("two.ndjson", &line.to_string());
    let told = node.run("import two.ndjson");
    assert!(
        told.contains("price: kept 1 value in USD: it cannot be converted to EUR"),
        "{told}"
    );
    let conflict = &answer_to(&node, "price --lens skeptic")["conflict"];
    assert_eq!(conflict["verdict"], "contested");
    let explanation = conflict["explanation"].as_str().unwrap();
    assert!(
        explanation.ends_with("different units are not compared: EUR, USD."),
        "{explanation}"
    );
}

#[test]
fn gold_standards_are_converted_or_refused() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("predicate set mass --unit kg --key cat");
    node.run(&table(&node, "plain", "Mass", "2500"));
    assert_eq!(answer_to(&node, "mass")["winner"]["unit"], "kg");
    node.run(&table(&node, "vague", "Mass (tons)", "2500"));
    node.write(
        "truth.csv",
        "subject,predicate,value,unit\nu://a,mass,2.5,tonnes\n",
    );
    node.run("gold import truth.csv --key cat");
    assert!(node.run("gold check").contains("1 of 2 right"));
    node.write(
        "truth.csv",
        "subject,predicate,value,unit\nu://a,mass,2.5,litres\n",
    );
    let refused = node.output("gold import truth.csv --key cat");
    assert!(!refused.status.success());
    assert!(
        String::from_utf8_lossy(&refused.stdout).contains("not litres"),
        "{refused:?}"
    );
}

#[test]
fn a_unit_in_a_cell_is_converted_like_that_of_a_column() {
    let node = NodeFolder::start();
    node.write("t.csv", "Name,Year,People\na,2019,5.2 million\n");
    node.run("import t.csv --subject u://{Name} --period {Year}");
    let winner = &answer_to(&node, "people --valid-at 2019")["winner"];
    assert_eq!(winner["object"]["value"], 5_200_000);
}

#[test]
fn the_unit_in_a_name_is_that_of_bare_numbers_beside_other_units_and_of_gold_standards() {
    let node = NodeFolder::start();
    node.add_curator();
    node.run("predicate set weight_kg --unit g --key cat");
    let import = |rows: &str, flags: &str| {
        node.write("a.csv", &format!("id,weight_kg\n{rows}"));
        node.run(format!("import a.csv --subject u://{{id}} {flags}").trim())
    };
    let grams = |id: &str| {
        let answer = node.json(&format!("query u://{id} weight_kg"));
        answer["result"]["answers"][0]["winner"]["object"]["value"].clone()
    };
    let said = import("a,70\nb,500 g\nc,2 lb\n", "--dry-run");
    assert!(
        said.contains("the bare numbers of `weight_kg` get no unit"),
        "{said}"
    );
    import("a,70\nb,64\n", "");
    node.run("gold import a.csv --subject u://{id} --key cat");
    assert!(node.run("gold check --key cat").contains("2 of 2 right"));
    import("c,3\nd,500 g\ne,2 lb\nf,6 oz\n", "");
    assert_eq!(grams("c"), 3_000);
    import("c,4\nd,500 g\ne,5\nf,6\n", "--scale weight_kg=1");
    assert_eq!([grams("c"), grams("d")], [4_000, 500]);
    node.run("gold import a.csv --subject u://{id} --key cat --scale weight_kg=1");
    assert!(node.run("gold check --key cat").contains("6 of 6 right"));
}
