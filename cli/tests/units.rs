//! Numbers with units, imported into a real node and read back.

use crate::support::{NodeServer, program};
use serde_json::{Value, json};
use std::process::{Command, Output};

/// A node, and a folder with files and keys.
struct UnitImport {
    node: NodeServer,
    folder: tempfile::TempDir,
}

impl UnitImport {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let node = NodeServer::start(&folder.path().join("data"), &[]);
        Self { node, folder }
    }

    fn output(&self, line: &str) -> Output {
        let mut command = Command::new(program());
        command
            .args(line.split(' '))
            .current_dir(self.folder.path())
            .env("STEMEDB_URL", &self.node.url)
            .env("STEMEDB_ADMIN_URL", &self.node.admin_url)
            .env("STEMEDB_KEY_DIR", self.folder.path().join("keys"));
        command.output().unwrap()
    }

    /// All that a command prints.
    fn run(&self, line: &str) -> String {
        let output = self.output(line);
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_slice(&self.output(&format!("{line} --json")).stdout).unwrap()
    }

    /// Writes a table of one cell about `u://a`, and returns the command that imports it.
    fn table(&self, source: &str, column: &str, cell: &str) -> String {
        self.file(
            &format!("{source}.csv"),
            &format!("Name,{column}\na,{cell}\n"),
        );
        format!("import {source}.csv --subject u://{{Name}} --source {source}")
    }

    fn file(&self, name: &str, content: &str) {
        std::fs::write(self.folder.path().join(name), content).unwrap();
    }

    fn answer(&self, terms: &str) -> Value {
        self.json(&format!("query u://a {terms}"))["result"]["answers"][0].clone()
    }

    fn add_curator(&self) {
        self.run("identity add --name cat");
        self.run("agent curator add cat");
    }
}

#[test]
fn scales_are_multiplied_out_and_the_original_is_kept() {
    let node = UnitImport::start();
    let told = node.run(&node.table("un", "Population (thousands of persons)", "1.005"));
    let line = "population: converted 1 value from thousands of persons to persons";
    assert!(told.contains(line), "{told}");
    let meta = &node.answer("population")["winner"]["meta"];
    let written = json!({
        "unit": "persons", "written_unit": "thousands of persons", "written_value": "1.005",
    });
    assert_eq!(*meta, written);
    node.run(&node.table("bank", "Population", "1005"));
    assert_eq!(node.answer("population")["reason"], "unanimous");
    node.run(&node.table("bank", "Debt (trillion US$)", "1234567.8"));
    assert_eq!(
        node.answer("debt")["winner"]["object"]["value"],
        1.234_567_8e18
    );
}

#[test]
fn a_second_source_takes_the_unit_of_the_first_until_a_definition_names_another() {
    let node = UnitImport::start();
    let metric = node.table("metric", "Mass (kg)", "45.359237");
    let imperial = node.table("imperial", "Mass (lb)", "100");
    node.run(&metric);
    assert_eq!(node.json(&imperial)["units"][0]["unit"], "kg");
    let answer = node.answer("mass");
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
    let winner = &node.answer("mass")["winner"];
    assert_eq!(
        (&winner["object"]["value"], &winner["unit"]),
        (&json!(45359.237), &json!("g"))
    );
}

#[test]
fn units_that_do_not_convert_are_reported_and_contested() {
    let node = UnitImport::start();
    node.run(&node.table("one", "Price (EUR)", "5"));
    let line = json!({
        "subject": "u://a", "predicate": "price", "object": {"type": "Number", "value": 5},
        "source": "two", "meta": {"unit": "USD"},
    });
    node.file("two.ndjson", &line.to_string());
    let told = node.run("import two.ndjson");
    assert!(
        told.contains("price: kept 1 value in USD: it cannot be converted to EUR"),
        "{told}"
    );
    let conflict = &node.answer("price --lens skeptic")["conflict"];
    assert_eq!(conflict["verdict"], "contested");
    let explanation = conflict["explanation"].as_str().unwrap();
    assert!(
        explanation.ends_with("different units are not compared: EUR, USD."),
        "{explanation}"
    );
}

#[test]
fn gold_standards_are_converted_or_refused() {
    let node = UnitImport::start();
    node.add_curator();
    node.run("predicate set mass --unit kg --key cat");
    node.run(&node.table("plain", "Mass", "2500"));
    assert_eq!(node.answer("mass")["winner"]["unit"], "kg");
    node.run(&node.table("vague", "Mass (tons)", "2500"));
    node.file(
        "truth.csv",
        "subject,predicate,value,unit\nu://a,mass,2.5,tonnes\n",
    );
    node.run("gold import truth.csv --key cat");
    assert!(node.run("gold check").contains("1 of 2 right"));
    node.file(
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
