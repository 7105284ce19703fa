//! The history of imports is in the database: any machine lists it, and a key of the source or of a
//! curator undoes an import.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{NodeServer, client, copy_folder, get, program};
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use tempfile::TempDir;

/// A person's machine, with its own files and key folder.
struct UserMachine {
    folder: TempDir,
    url: String,
    admin_url: String,
}

impl UserMachine {
    fn new(url: &str, admin_url: &str) -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            url: url.to_owned(),
            admin_url: admin_url.to_owned(),
        }
    }

    fn of(node: &NodeServer) -> Self {
        Self::new(&node.url, &node.admin_url)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(program());
        command
            .args(line.split_whitespace())
            .current_dir(self.folder.path())
            .env("STEMEDB_URL", &self.url)
            .env("STEMEDB_ADMIN_URL", &self.admin_url)
            .env("STEMEDB_KEY_DIR", self.path("keys"));
        command
    }

    fn output(&self, line: &str, code: i32) -> Output {
        let output = self.command(line).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
        output
    }

    fn run(&self, line: &str) -> String {
        String::from_utf8(self.output(line, 0).stdout).unwrap()
    }

    fn json(&self, line: &str) -> Value {
        self.run(&format!("{line} --json")).parse().unwrap()
    }

    fn refusal(&self, line: &str) -> String {
        String::from_utf8(self.output(line, 3).stderr).unwrap()
    }

    /// Imports the mayors of Ash and Bay.
    fn import(&self, file: &str, [ash, bay]: [&str; 2], flags: &str) {
        fs::write(
            self.path(file),
            format!("Town,Mayor\nAsh,{ash}\nBay,{bay}\n"),
        )
        .unwrap();
        self.run(&format!("import {file} {flags}"));
    }

    /// The mayors of Ash and Bay under `t://`.
    fn mayors(&self, flags: &str) -> Value {
        json!(["Ash", "Bay"].map(|town| {
            let answer = self.json(&format!("query t://{town} mayor {flags}"));
            answer["result"]["answers"][0]["winner"]["object"]["value"].clone()
        }))
    }

    /// The names in the history, the latest first. Those of undone imports end in `!`.
    fn history(&self, flags: &str) -> Vec<String> {
        let history = self.json(&format!("import --history {flags}"));
        let entry = |import: &Value| {
            let mark = if import["undone"] == true { "!" } else { "" };
            format!("{}{mark}", import["import"].as_str().unwrap())
        };
        history["imports"]
            .as_array()
            .unwrap()
            .iter()
            .map(entry)
            .collect()
    }

    /// Creates the root key `root.key` with the node's own rights, and then other access keys.
    fn add_access_keys(&self, data: &TempDir, keys: &[(&str, &str)]) {
        let mut first = self.command("key add root --root --out root.key");
        let first = first.env("STEMEDB_DATA_DIR", data.path()).output().unwrap();
        assert!(first.status.success(), "{first:?}");
        for (name, rights) in keys {
            self.run(&format!(
                "key add {name} --access-key root.key --out {name}.key {rights}"
            ));
        }
    }

    /// Asserts mayors with the folder's own key, and writes the journal that release 11a795f would
    /// have written for them.
    fn import_as_released(&self, name: &str, at: u64, agent: &str, mayors: &[(&str, &str)]) {
        let mut journal = format!("file \"towns.csv\"\nnode \"{}\"\nat {at}\n", self.url);
        journal += &format!("agent {agent}\n");
        for (town, mayor) in mayors {
            let receipt = self.json(&format!("assert t://{town} mayor {mayor}"));
            journal += &format!(
                "record {} \"t://{town}\"\n",
                receipt["id"].as_str().unwrap()
            );
        }
        fs::create_dir_all(self.path("keys/imports")).unwrap();
        fs::write(self.path(&format!("keys/imports/{name}.import")), journal).unwrap();
    }
}

const OFFICE: &str = "--subject t://{Town} --source Office";

fn start() -> (TempDir, NodeServer) {
    let data = tempfile::tempdir().unwrap();
    let node = NodeServer::start(data.path(), &[]);
    (data, node)
}

#[test]
fn another_machine_lists_an_import_and_undoes_it_with_the_key_of_its_source_or_a_curator() {
    let (_data, node) = start();
    let [ann, bob, cat] = [(); 3].map(|()| UserMachine::of(&node));
    for mayors in [["Abe", "Bea"], ["Cy", "Bea"], ["Cy", "Di"]] {
        ann.import("towns.csv", mayors, OFFICE);
    }
    let listed = &bob.json("import --history")["imports"];
    let [third, second] = [0, 1].map(|at| &listed[at]["sources"][0]);
    assert_eq!(third["follows"], second["edition"], "{listed}");
    let fields = ["import", "records", "file", "undone", "finished"].map(|it| &listed[2][it]);
    assert_eq!(
        json!(fields),
        json!(["towns-1", 2, "towns.csv", false, true])
    );

    let refusal = bob.refusal("import --undo towns-3");
    assert!(
        refusal.contains("--key-dir") && refusal.contains("curator"),
        "{refusal}"
    );
    cat.run("identity add --name cat");
    cat.refusal("import --undo towns-3");
    assert_eq!(ann.mayors(""), json!(["Cy", "Di"]));

    cat.run("agent curator add cat");
    let undone = cat.json("import --undo towns-3");
    assert_eq!(undone, json!({"import": "towns-3", "retracted": 1}));
    assert_eq!(ann.mayors(""), json!(["Cy", "Bea"]));

    // The second edition keeps the first one's claim on Bay.
    copy_folder(&ann.path("keys"), &bob.path("keys"));
    bob.run("import --undo towns-1");
    assert_eq!(ann.mayors(""), json!(["Cy", "Bea"]));
    assert_eq!(ann.history(""), ["towns-3!", "towns-2", "towns-1!"]);
    assert!(!ann.path("keys/imports").exists());

    let page = |query: &str| -> Value {
        let url = format!("{}/v1/imports?limit=2{query}", node.url);
        get(&client(), &url).1.parse().unwrap()
    };
    let last = page(&format!("&cursor={}", page("")["cursor"].as_str().unwrap()));
    assert_eq!(last["imports"][0]["name"], "towns-1");
    assert_eq!(last["cursor"], Value::Null);
}

#[test]
fn the_import_that_moves_the_journals_takes_none_of_their_names() {
    let (_data, node) = start();
    let ann = UserMachine::of(&node);
    let identity = ann.json("identity add --name ann");
    let agent = identity["agent_id"].as_str().unwrap();
    ann.import_as_released("towns-1", 1_000, agent, &[("Ash", "Abe")]);
    ann.import("towns.csv", ["Cy", "Di"], OFFICE);
    assert_eq!(ann.history(""), ["towns-2", "towns-1"]);
}

#[test]
fn an_export_carries_the_history_and_a_part_carries_the_undo() {
    let (_data, node) = start();
    let ann = UserMachine::of(&node);
    for mayors in [["Abe", "Bea"], ["Cy", "Bea"], ["Cy", "Di"]] {
        ann.import("towns.csv", mayors, OFFICE);
    }
    ann.import(
        "other.csv",
        ["Eve", "Flo"],
        "--subject u://{Town} --source Other",
    );
    ann.run("import --undo towns-3");
    let towns = ["towns-3!", "towns-2", "towns-1"];
    for (flags, others) in [("", &["other-1"][..]), ("--prefix t://", &[])] {
        let (_data, copy) = start();
        let bob = UserMachine::of(&copy);
        let file = bob.path("export.ndjson");
        ann.run(&format!("record export {flags} --out {}", file.display()));
        bob.run("import export.ndjson");
        assert_eq!(bob.mayors(""), json!(["Cy", "Bea"]), "{flags}");
        assert_eq!(bob.history(""), [others, &towns].concat(), "{flags}");
        bob.run(&format!(
            "import --undo towns-2 --key-dir {}",
            ann.path("keys").display()
        ));
        assert_eq!(bob.mayors(""), json!(["Abe", "Bea"]), "{flags}");
    }
}

#[test]
fn a_copy_from_the_feed_of_some_subjects_has_no_pruned_row_and_no_undone_value() {
    let (data, node) = start();
    let ann = UserMachine::of(&node);
    ann.import("towns.csv", ["Abe", "Bea"], OFFICE);
    fs::write(ann.path("towns.csv"), "Town,Mayor\nBay,Bea\n").unwrap();
    ann.run(&format!("import towns.csv {OFFICE} --prune"));
    ann.import("towns.csv", ["Cy", "Di"], OFFICE);
    ann.run("import --undo towns-3");
    let elsewhere = "--subject u://{Town} --source Other";
    ann.import("secret.csv", ["Eve", "Flo"], elsewhere);
    ann.run("import --undo secret-1");
    let keys = [
        ("whole", "--read t:// --feed"),
        ("bay", "--read t://Bay --feed"),
    ];
    ann.add_access_keys(&data, &keys);
    for flags in [
        "--access-key root.key --prefix t://",
        "--access-key root.key t://Bay",
        "--access-key whole.key",
        "--access-key bay.key",
    ] {
        let feed = ann.run(&format!("show feed --json {flags}"));
        assert!(!feed.contains("secret"), "{flags}: {feed}");
        let (_copied, copy) = start();
        let bob = UserMachine::of(&copy);
        fs::write(bob.path("feed.ndjson"), feed).unwrap();
        bob.run("import feed.ndjson");
        assert_eq!(bob.mayors(""), json!([null, "Bea"]), "{flags}");
    }
}

#[test]
fn an_ambiguous_name_is_refused_with_ids_that_undo_one_import_each() {
    let [(_first, node), (_second, other)] = [start(), start()];
    let [ann, bob] = [&node, &other].map(UserMachine::of);
    ann.import("towns.csv", ["Abe", "Bea"], OFFICE);
    bob.import(
        "towns.csv",
        ["Eve", "Flo"],
        "--subject u://{Town} --source Other",
    );
    bob.run(&format!(
        "record export --out {}",
        ann.path("all.ndjson").display()
    ));
    ann.run("import all.ndjson");
    let history = ann.json("import --history");
    let own = history["imports"][1]["sources"][0]["id"].as_str().unwrap();
    let refusal = ann.refusal("import --undo towns-1");
    assert!(
        refusal.contains("2 imports are named") && refusal.contains(own),
        "{refusal}"
    );
    ann.run(&format!("import --undo {own}"));
    assert_eq!(ann.history(""), ["towns-1", "towns-1!"]);
    assert_eq!(ann.mayors(""), json!([null, null]));
}

#[test]
fn a_key_sees_undoes_and_exports_only_the_imports_of_its_own_subjects() {
    let (data, node) = start();
    let ann = UserMachine::of(&node);
    for mayors in [["Abe", "Bea"], ["Cy", "Bea"], ["Cy", "Di"]] {
        ann.import("towns.csv", mayors, OFFICE);
    }
    ann.import(
        "secret.csv",
        ["Eve", "Flo"],
        "--subject u://{Town} --source Other",
    );
    let keys = [
        ("writer", "--write t://"),
        ("reader", "--read t://Bay --export"),
    ];
    ann.add_access_keys(&data, &keys);

    let writer = "--access-key writer.key";
    assert_eq!(ann.history(writer), ["towns-3", "towns-2", "towns-1"]);
    let refusal = ann.refusal(&format!("import --undo secret-1 {writer}"));
    assert!(refusal.contains("there is no import secret-1"), "{refusal}");
    // A job that may only write learns that a name is taken there, and nothing of other names.
    let refusal = ann.refusal(&format!("import towns.csv {OFFICE} {writer} --key-dir job"));
    assert!(refusal.contains("its own rival"), "{refusal}");
    ann.run(&format!(
        "import secret.csv --subject t://x{{Town}} --source Other {writer} --key-dir job"
    ));
    ann.run(&format!("import --undo towns-3 {writer}"));
    assert_eq!(ann.mayors("--access-key root.key"), json!(["Cy", "Bea"]));

    let (_copied, copy) = start();
    let bob = UserMachine::of(&copy);
    let file = bob.path("export.ndjson");
    ann.run(&format!(
        "record export --access-key reader.key --out {}",
        file.display()
    ));
    assert!(!fs::read_to_string(&file).unwrap().contains("secret"));
    bob.run("import export.ndjson");
    assert_eq!(bob.mayors(""), json!([null, "Bea"]));
}

#[test]
fn the_journals_of_a_release_move_into_their_database_and_are_undone_from_anywhere() {
    let [(_first, node), (_second, other)] = [start(), start()];
    let [ann, cat] = [&node, &node].map(UserMachine::of);
    let agent = ann.json("identity add --name Office")["agent_id"].clone();
    let agent = agent.as_str().unwrap();
    ann.import_as_released("towns-1", 1_000, agent, &[("Ash", "Abe"), ("Bay", "Bea")]);
    ann.import_as_released("towns-2", 2_000, agent, &[("Ash", "Cy")]);
    fs::write(ann.path("keys/timestamps.ledger"), "").unwrap();
    let journal = ann.path("keys/imports/towns-1.import");
    let text = fs::read(&journal).unwrap();

    assert!(ann.history(&format!("--url {}", other.url)).is_empty());
    assert!(journal.exists());
    assert_eq!(ann.history(""), ["towns-2", "towns-1"]);
    assert!(!journal.exists() && !ann.path("keys/timestamps.ledger").exists());
    // A restored key folder moves the same journal again.
    fs::write(&journal, text).unwrap();
    assert_eq!(ann.history(""), ["towns-2", "towns-1"]);
    assert_eq!(cat.json("import --history")["imports"][1]["records"], 2);

    cat.run("identity add --name cat");
    cat.run("agent curator add cat");
    // Editions of the source's other tables do not say which of these claims are needed.
    ann.import(
        "other.csv",
        ["Eve", "Flo"],
        "--subject u://{Town} --source Office",
    );
    fs::write(ann.path("areas.csv"), "Town,Area\nAsh,1\nBay,2\n").unwrap();
    ann.run(&format!("import areas.csv {OFFICE}"));
    let refusal = cat.refusal("import --undo towns-1");
    assert!(
        refusal.contains("import the newest file again"),
        "{refusal}"
    );
    ann.import("towns.csv", ["Cy", "Bea"], OFFICE);
    cat.run("import --undo towns-1");
    assert_eq!(ann.mayors(""), json!(["Cy", "Bea"]));
    cat.run("import --undo towns-3");
    assert_eq!(ann.mayors(""), json!(["Cy", null]));
    cat.run("import --undo towns-2");
    assert_eq!(ann.mayors(""), json!([null, null]));
}

#[test]
fn before_version_5_a_left_out_value_ends_the_one_that_it_replaces() {
    let [writes, reads] = LONG_DEADLINES;
    let compatible = ("STEMEDB_BOOTSTRAP_COMPATIBLE", "true");
    let cluster = ProcessCluster::start_with(3, &[compatible, writes, reads]);
    cluster.done(0, &["node", "activate", "4"]);
    until("all nodes use the version", || {
        let mut said = cluster.clients.iter().map(|it| it.format_version().ok());
        (said.all(|it| it == Some(4)).then_some(())).ok_or("not yet")
    });
    let ann = UserMachine::new(cluster.clients[0].url(), cluster.admins[0].url());
    let import = |rows: &str| {
        fs::write(ann.path("towns.csv"), format!("Town,Mayor\n{rows}")).unwrap();
        let done = ann.json("import towns.csv --subject t://{Town} --header 1 --source Office");
        until("late owners have their copies", || cluster.rested());
        done
    };
    import("Ash,Abe\nBay,Bo\n");
    let answer = ann.json("query t://Ash mayor");
    let claim = answer["result"]["answers"][0]["winner"]["id"].as_str();
    ann.run(&format!("record erase {} --yes", claim.unwrap()));
    import("Ash,Bea\nBay,Bo\n");
    let done = import("Ash,Abe\nBay,Cy\n");
    assert_eq!(done["replaced"], 2, "{done}");
    assert_eq!(ann.mayors(""), json!([null, "Cy"]));
    ann.run("import --undo towns-3");
    until("late owners have their copies", || cluster.rested());
    assert_eq!(ann.mayors(""), json!(["Bea", "Bo"]));
    let refusal = ann
        .output("record erase --subject t://Ash --yes --no-wait", 2)
        .stderr;
    assert!(String::from_utf8_lossy(&refusal).contains("leave out --no-wait"));
}

#[test]
fn before_version_4_a_file_counts_even_if_its_source_had_retracted_its_claims() {
    let [writes, reads] = LONG_DEADLINES;
    let compatible = ("STEMEDB_BOOTSTRAP_COMPATIBLE", "true");
    let cluster = ProcessCluster::start_with(3, &[compatible, writes, reads]);
    let ann = UserMachine::new(cluster.clients[0].url(), cluster.admins[0].url());
    let import = |note: &str, series: &[(&str, u64)]| {
        let line = |subject: &str, mayor: &str, field: &str, value: Value| {
            let mut claim = json!({"subject": subject, "predicate": "mayor", "source": "Office"});
            claim["object"] = json!({"type": "Text", "value": mayor});
            claim[field] = value;
            format!("{claim}\n")
        };
        let mut lines = line("t://Ash", "Abe", "remark", json!(note));
        for (mayor, day) in series {
            let date = json!(1_700_000_000_000 + day * 86_400_000);
            lines += &line("t://Bay", mayor, "timestamp", date);
        }
        fs::write(ann.path("towns.jsonl"), lines).unwrap();
        ann.run("import towns.jsonl");
        until("late owners have their copies", || cluster.rested());
        ann.mayors("")
    };
    for (note, last) in [("draft", "Di"), ("final", "Ed"), ("draft", "Di")] {
        let series = [("Al", 1), ("Bea", 2), ("Cy", 3), (last, 4)];
        assert_eq!(import(note, &series), json!(["Abe", last]));
    }
    let shortened = [("Al", 1), ("Bea", 2)];
    assert_eq!(import("draft", &shortened), json!(["Abe", "Bea"]));

    // An added value has the timestamp of those beside it, so it needs another way to come back.
    let has_added_value = || {
        until("late owners have their copies", || cluster.rested());
        ann.run("show table --csv").contains("Zoe")
    };
    for number in 1..=2 {
        ann.import("more.csv", ["Zoe", "Bea"], &format!("{OFFICE} --add"));
        assert!(has_added_value(), "{number}");
        ann.run(&format!("import --undo more-{number}"));
        assert!(!has_added_value(), "{number}");
    }
}

#[test]
fn journals_serve_until_version_4_is_active_and_an_undone_import_stays_undone() {
    let [writes, reads] = LONG_DEADLINES;
    let compatible = ("STEMEDB_BOOTSTRAP_COMPATIBLE", "true");
    let cluster = ProcessCluster::start_with(3, &[compatible, writes, reads]);
    let activate = |version: u16| {
        cluster.done(0, &["node", "activate", &version.to_string()]);
        until("all nodes use the version", || {
            let mut said = cluster.clients.iter().map(|it| it.format_version().ok());
            (said.all(|it| it == Some(version)).then_some(())).ok_or("not yet")
        });
    };
    activate(3);
    let machine = |at: usize| UserMachine::new(cluster.clients[at].url(), cluster.admins[at].url());
    let [ann, bob] = [0, 1].map(machine);
    for mayors in [["Abe", "Bea"], ["Cy", "Bea"], ["Cy", "Di"]] {
        ann.import("towns.csv", mayors, OFFICE);
    }
    let refusal = ann.refusal("import --undo towns-1");
    assert!(refusal.contains("undo towns-3 first"), "{refusal}");
    ann.run("import --undo towns-3");
    until("late owners have their copies", || cluster.rested());
    assert_eq!(ann.mayors(""), json!(["Cy", "Bea"]));
    assert!(bob.history("").is_empty());

    activate(4);
    ann.history("");
    assert_eq!(bob.history(""), ["towns-3!", "towns-2", "towns-1"]);
    bob.run(&format!(
        "import --undo towns-2 --key-dir {}",
        ann.path("keys").display()
    ));
    until("late owners have their copies", || cluster.rested());
    assert_eq!(bob.mayors(""), json!(["Abe", "Bea"]));
}

#[test]
fn two_editions_at_once_leave_the_table_of_one_of_them() {
    let (_data, node) = start();
    let ann = UserMachine::of(&node);
    ann.import("towns.csv", ["Abe", "Bea"], OFFICE);
    let editions = [["Cy", "Bea"], ["Abe", "Di"]];
    let imports = editions.map(|[ash, bay]| {
        let file = ann.path(&format!("{ash}.csv"));
        fs::write(file, format!("Town,Mayor\nAsh,{ash}\nBay,{bay}\n")).unwrap();
        let mut import = ann.command(&format!("import {ash}.csv {OFFICE} --edition-of towns"));
        let import = import.stdout(Stdio::null()).stderr(Stdio::piped());
        import.spawn().unwrap()
    });
    let mut imported = Vec::new();
    for (import, edition) in imports.into_iter().zip(editions) {
        let output = import.wait_with_output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        match output.status.success() {
            true => imported.push(json!(edition)),
            false => assert!(said.contains("run the same command again"), "{said}"),
        }
    }
    assert!(imported.contains(&ann.mayors("")), "{}", ann.mayors(""));
}

#[test]
fn a_file_is_imported_again_after_a_curator_of_its_prefix_has_undone_it() {
    let (_data, node) = start();
    let [ann, cat] = [(); 2].map(|()| UserMachine::of(&node));
    ann.import("towns.csv", ["Abe", "Bea"], OFFICE);
    ann.import("towns.csv", ["Cy", "Bea"], OFFICE);
    cat.run("identity add --name cat");
    cat.run("agent curator add cat --prefix t://");
    cat.run("import --undo towns-2");
    assert_eq!(ann.mayors(""), json!(["Abe", "Bea"]));

    ann.import("towns.csv", ["Cy", "Bea"], OFFICE);
    assert_eq!(ann.mayors(""), json!(["Cy", "Bea"]));
    let listed = &ann.json("import --history")["imports"];
    let [third, first] = [0, 2].map(|at| &listed[at]["sources"][0]);
    assert_eq!(third["follows"], first["edition"], "{listed}");
}
