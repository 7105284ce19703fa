//! Merges generated files, and looks for every input cell in the table or in the summary.

use crate::merge::{read, records, with_files};
use crate::support::folder::NodeFolder;
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

const THINGS: usize = 24;
const MISSING: &str = "N/A";

/// How a file's column relates to the columns of the same name in other files.
#[derive(Clone, Copy, Debug)]
enum ColumnShape {
    Absent,
    Equal,
    SometimesOther,
    /// Every figure is a little off, like that of another year.
    Rival,
    Unrelated,
    WithGaps,
}

#[derive(Clone, Debug)]
struct GeneratedFile {
    /// The things that the rows describe or refer to.
    things: Vec<usize>,
    columns: [ColumnShape; 3],
}

type Record = BTreeMap<String, String>;

fn files() -> impl Strategy<Value = Vec<GeneratedFile>> {
    use ColumnShape::{Absent, Equal, Rival, SometimesOther, Unrelated, WithGaps};
    let shape = proptest::sample::select(vec![
        Absent,
        Equal,
        SometimesOther,
        Rival,
        Unrelated,
        WithGaps,
    ]);
    let once = proptest::sample::subsequence(Vec::from_iter(0..THINGS), 12..THINGS);
    let repeatedly = proptest::collection::vec(0..THINGS, 40..50);
    let file = (
        prop_oneof![3 => once, 1 => repeatedly],
        proptest::array::uniform3(shape),
    );
    let file = file.prop_map(|(things, columns)| GeneratedFile { things, columns });
    proptest::collection::vec(file, 2..=3)
}

impl GeneratedFile {
    fn text(&self, number: usize) -> String {
        let columns = ["votes", "weight", "town"]
            .into_iter()
            .zip(self.columns)
            .zip(1..);
        let columns = columns.filter(|((_, shape), _)| !matches!(shape, ColumnShape::Absent));
        let names = columns.clone().map(|((name, _), _)| format!(",{name}"));
        let mut text = format!("code,note{number}{}\n", String::from_iter(names));
        for (row, thing) in self.things.iter().enumerate() {
            let cells = columns.clone().map(|((name, shape), place)| {
                let figure = (thing + 3) * (thing + place) * 137 * place;
                let figure = match shape {
                    ColumnShape::SometimesOther if row % 7 == number => figure + 50,
                    ColumnShape::Rival => figure + figure / 40 + number + 1,
                    ColumnShape::Unrelated => 900_000 + 31 * row + 1000 * number,
                    ColumnShape::WithGaps if row % 3 == 0 => return ",".to_owned(),
                    ColumnShape::WithGaps if row % 5 == 0 => return format!(",{MISSING}"),
                    ColumnShape::Absent
                    | ColumnShape::Equal
                    | ColumnShape::SometimesOther
                    | ColumnShape::WithGaps => figure,
                };
                format!(",{}{figure}", if name == "town" { "Town " } else { "" })
            });
            text += &format!(
                "K{thing},entry {number}x{row}{}\n",
                String::from_iter(cells)
            );
        }
        text
    }
}

fn table(node: &NodeFolder, name: &str) -> Vec<Record> {
    let text = read(node, name);
    csv::Reader::from_reader(text.as_bytes())
        .deserialize()
        .map(Result::unwrap)
        .collect()
}

/// The predicate that the plan gives to a column of its file with this number.
fn predicate(plan: &str, file: usize, column: &str) -> String {
    let block = plan.split("\n[[file]]").nth(file + 1).unwrap();
    let start = format!("{column} = {{ predicate = \"");
    let rest = block.lines().find_map(|it| it.strip_prefix(&start));
    rest.unwrap().split('"').next().unwrap().to_owned()
}

fn check(node: &NodeFolder, name: &str, summary: &Value) {
    let merged = table(node, &format!("{name}.csv"));
    let merged = BTreeMap::from_iter(merged.iter().map(|it| (&it["subject"], it)));
    let crosswalk = table(node, &format!("{name}.crosswalk.csv"));
    let plan = read(node, &format!("{name}.toml"));
    let mut lost = BTreeMap::<String, BTreeSet<&String>>::new();
    for (number, file) in summary["files"].as_array().unwrap().iter().enumerate() {
        let path = file["path"].as_str().unwrap();
        let mut missing = 0;
        let mut losses = BTreeMap::<_, usize>::new();
        let rows = table(node, path);
        for (row, place) in rows.iter().zip(1_u64..) {
            let lines = crosswalk
                .iter()
                .filter(|it| it["file"] == path && it["row"] == place.to_string());
            let subjects = Vec::from_iter(lines.map(|it| &it["subject"]));
            assert!(!subjects.is_empty(), "{path} {place}");
            missing += row.values().filter(|it| *it == MISSING).count();
            for (column, value) in row
                .iter()
                .filter(|(_, it)| !["", MISSING].contains(&it.as_str()))
            {
                let predicate = predicate(&plan, number, column);
                let losing = subjects
                    .iter()
                    .filter(|it| merged[**it][&predicate] != *value);
                *losses.entry(column).or_default() += usize::from(losing.clone().next().is_some());
                lost.entry(predicate.clone()).or_default().extend(losing);
            }
        }
        assert_eq!(
            file["cells"]["missing"][MISSING].as_u64().unwrap_or(0),
            missing as u64
        );
        assert!(
            losses.values().all(|it| 2 * it <= rows.len()),
            "{path} loses {losses:?}\n{plan}"
        );
    }
    for (predicate, subjects) in lost {
        let count = |field: &str| summary["table"][field][&predicate].as_u64().unwrap_or(0);
        // A dispute in a row that others look up counts once.
        let rows = crosswalk
            .iter()
            .filter(|it| subjects.contains(&it["subject"]));
        let keys = BTreeSet::from_iter(rows.map(|it| &merged[&it["subject"]]["code"]));
        assert!(
            keys.len() as u64 <= count("contested") + count("hidden_look_ups"),
            "{predicate} in {subjects:?}\n{summary}\n{plan}"
        );
    }
}

#[test]
fn every_cell_is_in_the_table_or_disputed_or_counted_as_dropped() {
    let node = with_files();
    let cases = std::env::var("PROPTEST_CASES").map_or(10, |it| it.parse().unwrap());
    let mut runner = TestRunner::new(Config {
        cases,
        max_shrink_iters: 20,
        failure_persistence: None,
        ..Config::default()
    });
    let count = std::cell::Cell::new(0);
    let result = runner.run(&files(), |files| {
        let name = format!("m{}", count.replace(count.get() + 1));
        let paths =
            files
                .iter()
                .zip(["a", "b", "c"])
                .enumerate()
                .map(|(number, (file, letter))| {
                    let path = format!("{name}{letter}.csv");
                    node.write(&path, &file.text(number));
                    path
                });
        let paths = Vec::from_iter(paths).join(" ");
        let first = node.json(&format!("merge {paths} --on code --out {name}.csv"));
        check(&node, &name, &first);

        let state = || {
            (
                ["csv", "crosswalk.csv"].map(|it| read(&node, &format!("{name}.{it}"))),
                records(&node),
            )
        };
        let before = state();
        let again = node.json(&format!("merge {name}.toml"));
        assert_eq!(state(), before);
        for number in 0..files.len() {
            let [first, again] = [&first, &again].map(|it| &it["files"][number]);
            assert_eq!(first["cells"], again["cells"]);
            assert_eq!(first["claims"]["created"], again["claims"]["existing"]);
        }
        Ok(())
    });
    result.unwrap();
}
