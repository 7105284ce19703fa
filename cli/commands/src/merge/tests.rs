//! Tests the guesses of a merge without a node: the plan, and the values that it yields.

use super::MergeCommand;
use super::plan_file::PlanFile;
use clap::Parser;
use importer::TableDraft;
use intake::RowNaming;
use serde_json::{Value, json};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// A folder with tables that share the key `id`, and their plan.
struct PlanFolder(tempfile::TempDir);

#[derive(Parser)]
struct MergeLine {
    #[command(flatten)]
    command: MergeCommand,
}

impl PlanFolder {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// Writes files, given by name and content, and updates the plan for them.
    fn plan(&self, files: &[(&str, &str)]) -> Result<PlanFile, CommandFailure> {
        let mut command = MergeLine::parse_from(["merge", "--on", "id"]).command;
        command.out = Some(self.0.path().join("merged.csv"));
        for (name, content) in files {
            let path = self.0.path().join(name);
            std::fs::write(&path, content).unwrap();
            command.files.push(path.display().to_string());
        }
        PlanFile::update(&command, &CommandConsole::of_process(&mut Vec::new()))
    }
}

/// Merges a CSV file with a JSON file, and returns for each the values that it claims for a
/// predicate.
fn claimed(csv: &str, records: &Value, predicate: &str) -> Value {
    let folder = PlanFolder::new();
    let files = [("a.csv", csv), ("b.json", &records.to_string())];
    let plan = folder.plan(&files).unwrap();
    let values_by_file = plan.plan.files.iter().map(|file| {
        let naming = RowNaming {
            prefix: &plan.plan.settings.prefix,
            source: file.source(),
            shared_key: &[],
        };
        let options = file.place.options(Some(file.mapping.clone()));
        let mut values = Vec::new();
        TableDraft::read(&plan.resolve(&file.place.path), &options, naming, |claim| {
            if claim["predicate"] == predicate {
                let value = &claim["object"]["value"];
                values.push(value.as_f64().map_or_else(|| value.clone(), Value::from));
            }
            true
        })
        .unwrap();
        values
    });
    values_by_file.collect()
}

#[test]
fn versions_stay_as_written_beside_a_file_in_which_they_pass_for_numbers() {
    let csv = "id,version,price\nawl,1.2,3.5\nbit,2.4,7\nsaw,1.1,2\n";
    let tools = json!([
        {"id": "awl", "version": "1.2", "price": "3.50"},
        {"id": "bit", "version": "2.4", "price": "7.00"},
        {"id": "saw", "version": "1.10", "price": "2.00"},
        {"id": "vice", "version": "3.20", "price": "1.10"},
    ]);
    let versions = json!([["1.2", "2.4", "1.1"], ["1.2", "2.4", "1.10", "3.20"]]);
    assert_eq!(claimed(csv, &tools, "version"), versions);
    let prices = json!([[3.5, 7.0, 2.0], [3.5, 7.0, 2.0, 1.1]]);
    assert_eq!(claimed(csv, &tools, "price"), prices);
}

#[test]
fn a_cell_is_split_if_another_file_lists_its_parts() {
    let csv = "id,uses\nawl,leather; wood\nbit,\"steel, mild\"\nsaw,wood;bone\n";
    let tools = json!([
        {"id": "awl", "uses": ["leather", "wood"]},
        {"id": "bit", "uses": ["steel, mild"]},
        {"id": "saw", "uses": ["wood", "bone"]},
    ]);
    let uses = ["leather", "wood", "steel, mild", "wood", "bone"];
    assert_eq!(claimed(csv, &tools, "uses"), json!([uses, uses]));
}

#[test]
fn codes_with_a_comma_become_no_decimal_number() {
    let rows = json!([{"id": "x", "code": "5"}, {"id": "w", "code": "1,2"}]);
    let codes = claimed("id,code\nx,5\ny,70\n", &rows, "code");
    assert_eq!(codes, json!([["5", "70"], ["5", "1,2"]]));
}

#[test]
fn no_unit_is_guessed_from_several_or_kept_against_those_that_rows_bring() {
    let bare = "id,predicate,value\nx,top,101\ny,top,2020\nz,top,33\n";
    let mixed = "id,predicate,value,unit\nw,top,1,m\nx,top,101,ft\ny,top,2020,ft\nz,top,33,ft\n";
    let metres = mixed.replace("ft", "m");
    let guesses_metres = |folder: &PlanFolder, first: &str| {
        let plan = folder.plan(&[("a.csv", first), ("b.csv", bare)]).unwrap();
        plan.guesses.iter().any(|it| it.contains("is in m"))
    };
    assert!(!guesses_metres(&PlanFolder::new(), mixed));
    let folder = PlanFolder::new();
    assert!(guesses_metres(&folder, &metres));
    let edition = folder.plan(&[("a.csv", &metres), ("b.csv", mixed)]);
    let refusal = edition.err().unwrap().to_string();
    assert!(refusal.contains("put unit = \"{unit}\""), "{refusal}");
}
