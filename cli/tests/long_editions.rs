//! Editions of long or randomly changing files, in clusters and after a killed import.

use crate::aliased_reads::get;
use crate::editions::{DAY_MS, FIRST, import, summary};
use crate::support::TestRng;
use crate::support::cluster::{ProcessCluster, until};
use crate::support::folder::NodeFolder;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::process::Stdio;
use stemedb_client::NodeClient;

/// A randomly changing table: values keyed by subject, predicate and year (0 for none).
#[derive(Default)]
struct DriftingTable(BTreeMap<(usize, usize, usize), Vec<usize>>);

impl DriftingTable {
    fn drift(&mut self, chance: &mut TestRng, cells: usize) {
        for _ in 0..cells {
            let predicate = chance.below(3);
            let year = [0, 2000 + chance.below(3), chance.below(2) * 2000][predicate];
            let values = Vec::from_iter((0..chance.below(3)).map(|_| chance.below(3)));
            self.0.insert((chance.below(6), predicate, year), values);
        }
    }

    fn lines(&self, prefix: &str, source: &str, day: u64) -> String {
        let mut lines = String::new();
        for ((subject, predicate, year), values) in &self.0 {
            for (position, value) in values.iter().enumerate() {
                let mut line = json!({
                    "subject": format!("{prefix}{subject}"),
                    "predicate": format!("p{predicate}"),
                    "object": {"type": "Number", "value": value},
                    "source": format!("{source} {prefix}"),
                    "timestamp": (20_000 + day) * DAY_MS,
                    "meta": {"position": position.to_string()},
                });
                if *year > 0 {
                    line["valid_from"] = format!("{year}-01-01T00:00:00Z").into();
                    line["valid_to"] = format!("{}-01-01T00:00:00Z", year + 1).into();
                    line["meta"]["period"] = year.to_string().into();
                }
                lines += &format!("{line}\n");
            }
        }
        lines
    }
}

#[test]
#[ignore = "a slow variant"]
fn editions_give_the_answers_of_whole_files_at_every_node() {
    let cluster = ProcessCluster::start(3);
    let file = cluster.folder().join("edition.ndjson");
    let keys = cluster.folder().join("keys");
    let [file, keys] = [&file, &keys].map(|path| path.to_str().unwrap());
    let mut chance = TestRng(66);
    let mut tables = [DriftingTable::default(), DriftingTable::default()];
    let table = |prefix: &str, node: usize| {
        let terms = format!("prefix={prefix}&lens=recency&consistency=all&limit=1000");
        let mut rows = get(&cluster.clients[(node + 1) % 3], "/v1/table", &terms)["result"].take();
        // If a source has two lists for one time, the order of their values depends on record ids.
        for row in rows["rows"].as_array_mut().unwrap() {
            if let Some(Value::Array(values)) = row.pointer_mut("/cells/p2/value") {
                values.sort_by_key(Value::as_u64);
            }
        }
        rows.to_string().replace(prefix, "")
    };
    let mut confirmed = 0;
    let mut imports = Vec::new();
    for day in 0..16 {
        let source = usize::try_from(day % 2).unwrap();
        tables[source].drift(&mut chance, if day < 2 { 40 } else { 5 });
        let prune = (chance.below(3) == 0).then_some("--prune");
        let node = chance.below(3);
        imports.push(
            [("a://", None), ("b://", Some("--whole"))].map(|(prefix, flag)| {
                let lines = tables[source].lines(prefix, &source.to_string(), day);
                std::fs::write(file, lines).unwrap();
                let mut arguments = vec!["import", file, "--key-dir", keys, "--json"];
                arguments.extend(prune.into_iter().chain(flag));
                let done = summary(&cluster.done(node, &arguments));
                confirmed += done["confirmed"].as_u64().unwrap_or(0);
                format!("edition-{}", 2 * day + 1 + u64::from(flag.is_some()))
            }),
        );
        assert_eq!(table("a://", node), table("b://", node), "day {day}");
    }
    assert!(confirmed > 100, "{confirmed}");
    while !imports.is_empty() {
        let names = imports.remove(chance.below(imports.len()));
        let node = chance.below(3);
        for name in &names {
            cluster.done(node, &["import", "--undo", name, "--key-dir", keys]);
        }
        assert_eq!(
            table("a://", node),
            table("b://", node),
            "without {names:?}"
        );
    }
}

#[test]
#[ignore = "a slow variant"]
fn long_files_are_compared_and_their_disputes_listed_across_pages_and_owners() {
    let cluster = ProcessCluster::start(3);
    let file = cluster.folder().join("long.csv");
    let keys = cluster.folder().join("keys");
    let [file, keys] = [&file, &keys].map(|path| path.to_str().unwrap());
    let import = |source: &str, changed_one_in: usize, last_row: &str| {
        let row = |row: usize| format!("a/{row:04},{}\n", !row.is_multiple_of(changed_one_in));
        let rows = String::from_iter((0..2_400).map(row));
        std::fs::write(file, format!("id,open\n{rows}{last_row}")).unwrap();
        let words = format!("import {file} --subject l://{{id}} --source {source} --json");
        let arguments = Vec::from_iter(words.split(' ').chain(["--key-dir", keys]));
        let done = summary(&cluster.done(0, &arguments));
        [&done["created"], &done["existing"]].map(|count| count.as_u64().unwrap())
    };
    assert_eq!(import("one", 2_400, "b/0,true\n"), [2_401, 0]);
    // The first thousand rows suggest the prefix `l://a/`, which the last row proves too long. The
    // second import has no such row.
    assert_eq!(import("one", 1_200, "b/0,true\n"), [1, 2_400]);
    assert_eq!(import("one", 600, ""), [2, 2_398]);

    import("other", 2, "");
    let disputed = (0..2_400).step_by(2).filter(|row| row % 600 > 0);
    let disputed = Vec::from_iter(disputed.map(|row| format!("l://a/{row:04}")));
    let table = cluster.done(0, &["contested", "--csv", "--key-dir", keys]);
    let mut listed = Vec::from_iter(table.lines().skip(1).flat_map(|it| it.split(',').nth(1)));
    listed.sort_unstable();
    let once = Vec::from_iter(listed.chunks(2).map(|sides| sides[1]));
    assert_eq!(once, disputed);
}

#[test]
fn an_edition_that_was_killed_is_completed_by_the_same_command_and_can_be_undone() {
    let office = NodeFolder::start();
    let table = || office.prints("show table --prefix t:// --csv");
    import(&office, FIRST, "");
    let first = table();
    let towns = (0..2_000).map(|town| format!("E{town:04},{town},7\n"));
    let rows = format!(
        "Ash,1,10\nBay,5,20\nDell,4,40\n{}",
        String::from_iter(towns)
    );
    office.write("towns.csv", &format!("Town,People,Area\n{rows}"));
    let line = "import towns.csv --subject t://{Town} --source Office --prune";
    let mut command = office.command(line);
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut importing = command.spawn().unwrap();
    let client = NodeClient::new(&office.node.url).unwrap();
    until("the first claims have arrived", || {
        let page = get(&client, "/v1/query", "subject=t://E0000&predicate=area");
        let has_arrived = page["result"]["answers"][0]["winner"].is_object();
        has_arrived.then_some(()).ok_or(page)
    });
    importing.kill().unwrap();
    importing.wait().unwrap();

    office.run(line);
    let swapped = rows.lines().map(|row| {
        let cells = Vec::from_iter(row.split(','));
        format!("t://{},{},{}", cells[0], cells[2], cells[1])
    });
    assert!(table().lines().skip(1).eq(swapped), "{:.200}", table());
    let history = office.json("import --history");
    let (_, later) = history["imports"].as_array().unwrap().split_last().unwrap();
    for import in later {
        office.run(&format!(
            "import --undo {}",
            import["import"].as_str().unwrap()
        ));
    }
    assert_eq!(table(), first);
}
