//! A merge continues from its history in the database: on another machine, after a restore, in
//! another cluster, and after an upgrade.

use crate::support::cluster::{LONG_DEADLINES, ProcessCluster, until};
use crate::support::{NodeServer, copy_folder, program, without_load_notices};
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use tempfile::TempDir;

const MERGE: &str = "merge a.csv b.csv c.csv --key cat";
const AGAIN: &str = "merge merged.toml --key cat";
const FIRMS: [&str; 6] = [
    "Alder Tools,Leeds",
    "Birch Foods,York",
    "Cedar Press,Hull",
    "Dune Cycles,Bath",
    "Elm Glass,Derby",
    "Fir Paper,Truro",
];

/// A working folder with files and keys, and the database that its commands use.
pub(crate) struct Workplace {
    folder: TempDir,
    url: String,
    admin_url: Option<String>,
}

impl Workplace {
    pub(crate) fn new(url: &str, admin_url: Option<&str>) -> Self {
        Self {
            folder: tempfile::tempdir().unwrap(),
            url: url.to_owned(),
            admin_url: admin_url.map(str::to_owned),
        }
    }

    fn of(node: &NodeServer) -> Self {
        Self::new(&node.url, Some(&node.admin_url))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub(crate) fn output(&self, program: &Path, line: &str) -> Output {
        let mut command = Command::new(program);
        command.args(line.split(' ')).current_dir(&self.folder);
        command.env("HOME", self.folder.path());
        command.env("STEMEDB_URL", &self.url);
        if let Some(admin_url) = &self.admin_url {
            command.env("STEMEDB_ADMIN_URL", admin_url);
            command.env("STEMEDB_KEY_DIR", self.path("keys"));
        }
        without_load_notices(command.output().unwrap())
    }

    /// Runs a command that must succeed, and returns its stdout and its stderr.
    #[track_caller]
    pub(crate) fn run_with(&self, program: &Path, line: &str) -> [String; 2] {
        let output = self.output(program, line);
        assert!(output.status.success(), "{line}: {output:?}");
        [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap())
    }

    #[track_caller]
    fn run(&self, line: &str) -> [String; 2] {
        self.run_with(&program(), line)
    }

    /// Writes the three files. The row with the id `n` in `b.csv` is the firm `in_b[n]`.
    pub(crate) fn write_files(&self, in_b: &[usize]) {
        let write = |name: &str, header: &str, rows: Vec<String>| {
            fs::write(self.path(name), format!("{header}\n{}\n", rows.join("\n"))).unwrap();
        };
        let a = (0..5).map(|it| format!("a{it},{}", FIRMS[it]));
        write("a.csv", "id,name,city", a.collect());
        let b = in_b.iter().zip(0..);
        let b = b.map(|(firm, id)| format!("b{id},{},{}", FIRMS[*firm], 10 + firm * 7));
        write("b.csv", "id,name,city,staff", b.collect());
        let c = (2..6).map(|it| format!("{},Owner {it}", FIRMS[it]));
        write("c.csv", "name,city,owner", c.collect());
    }

    /// The name and the staff of each row of the merged table, sorted.
    pub(crate) fn staff(&self) -> Vec<String> {
        let table = self.read("merged.csv");
        let mut lines = table.lines().map(|line| Vec::from_iter(line.split(',')));
        let header = lines.next().unwrap();
        let [name, staff] = ["name", "staff"].map(|it| header.iter().position(|x| *x == it));
        let row = |cells: Vec<&str>| format!("{} {}", cells[name.unwrap()], cells[staff.unwrap()]);
        let mut rows = Vec::from_iter(lines.map(row));
        rows.sort();
        rows
    }

    fn records(&self) -> usize {
        self.run("record export")[0].lines().count()
    }

    fn merge_first_edition(&self) -> String {
        self.run("identity add --name cat");
        self.run("agent curator add cat");
        self.write_files(&[0, 1, 2, 3]);
        let [_, warned] = self.run(MERGE);
        assert_eq!(self.staff(), expected(&[0, 1, 2, 3], 6));
        warned
    }

    /// Another machine, which has only the plan, the files and the keys.
    fn colleague(&self, node: &NodeServer) -> Self {
        let other = Self::of(node);
        fs::create_dir(other.path("keys")).unwrap();
        let keys = fs::read_dir(self.path("keys")).unwrap();
        let keys = keys.map(|it| format!("keys/{}", it.unwrap().file_name().display()));
        let keys = keys.filter(|it| Path::new(it).extension().is_some_and(|it| it == "key"));
        for name in keys.chain(["a.csv", "b.csv", "c.csv", "merged.toml"].map(str::to_owned)) {
            fs::copy(self.path(&name), other.path(&name)).unwrap();
        }
        other
    }
}

/// The result of [`Workplace::staff`] if the files have the first `firms` firms.
pub(crate) fn expected(in_b: &[usize], firms: usize) -> Vec<String> {
    let row = |firm: usize| {
        let staff = in_b.contains(&firm).then(|| (10 + firm * 7).to_string());
        let (name, _) = FIRMS[firm].split_once(',').unwrap();
        format!("{name} {}", staff.unwrap_or_default())
    };
    (0..firms).map(row).collect()
}

#[test]
fn another_machine_continues_a_merge_and_spares_the_aliases_of_people() {
    let data = tempfile::tempdir().unwrap();
    let node = NodeServer::start(data.path(), &[]);
    let ann = Workplace::of(&node);
    assert_eq!(ann.merge_first_edition(), "");
    assert!(!ann.path("keys/merges").exists());

    // Neither the path of a file nor a comment in the plan makes a new edition.
    let bob = ann.colleague(&node);
    fs::rename(bob.path("b.csv"), bob.path("moved.csv")).unwrap();
    let plan = bob
        .read("merged.toml")
        .replace("\"b.csv\"", "\"moved.csv\"");
    fs::write(bob.path("merged.toml"), format!("# Bob's\n{plan}")).unwrap();
    let stored = bob.records();
    bob.run(AGAIN);
    assert_eq!(bob.records(), stored);
    assert_eq!(bob.read("merged.csv"), ann.read("merged.csv"));

    let by_hand = "merged://a/former";
    ann.run(&format!("alias add {by_hand} merged://a/a0 --key cat"));
    let cleo = ann.colleague(&node);
    let plan = cleo.read("merged.toml");
    let (without_c, _) = plan.rsplit_once("[[file]]").unwrap();
    fs::write(cleo.path("merged.toml"), without_c).unwrap();
    cleo.write_files(&[4, 2, 1]);
    cleo.run(AGAIN);
    assert_eq!(cleo.staff(), expected(&[4, 2, 1], 5));
    assert!(cleo.run("alias list --json")[0].contains(by_hand));
}

#[test]
fn a_merge_restores_a_file_that_a_curator_of_its_prefix_has_undone() {
    let data = tempfile::tempdir().unwrap();
    let node = NodeServer::start(data.path(), &[]);
    let ann = Workplace::of(&node);
    ann.merge_first_edition();
    let bob = Workplace::of(&node);
    bob.run("identity add --name bob");
    bob.run("agent curator add bob --prefix merged://");
    let history: Value = bob.run("import --history --json")[0].parse().unwrap();
    let imports = history["imports"].as_array().unwrap();
    let is_of_b = |it: &&Value| it["file"].as_str().unwrap().ends_with("b.csv");
    let id = &imports.iter().find(is_of_b).unwrap()["sources"][0]["id"];
    bob.run(&format!("import --undo {}", id.as_str().unwrap()));
    assert!(!bob.run("show table --prefix merged://")[0].contains("staff"));

    ann.run(AGAIN);
    assert_eq!(ann.staff(), expected(&[0, 1, 2, 3], 6));
    assert!(bob.run("show table --prefix merged://")[0].contains("staff"));
}

#[test]
fn a_merge_without_the_key_of_one_of_its_sources_stores_nothing() {
    let data = tempfile::tempdir().unwrap();
    let node = NodeServer::start(data.path(), &[]);
    let ann = Workplace::of(&node);
    ann.merge_first_edition();
    let bob = ann.colleague(&node);
    for key in fs::read_dir(bob.path("keys")).unwrap().map(Result::unwrap) {
        if key.file_name().to_string_lossy().starts_with("c-") {
            fs::remove_file(key.path()).unwrap();
        }
    }
    bob.write_files(&[4, 2, 1]);
    let stored = bob.records();
    let output = bob.output(&program(), AGAIN);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(!output.status.success(), "{said}");
    assert!(said.contains("stemedb identity"), "{said}");
    assert_eq!(bob.records(), stored);
}

#[test]
fn a_merge_fails_and_says_what_it_stored_if_its_key_cannot_end_a_join() {
    let data = tempfile::tempdir().unwrap();
    let node = NodeServer::start(data.path(), &[]);
    let ann = Workplace::of(&node);
    ann.merge_first_edition();
    ann.run("identity add --name job --out job.key");
    ann.write_files(&[0, 1, 2]);
    let output = ann.output(&program(), "merge merged.toml --key job.key");
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(3), "{said}");
    assert!(said.contains("the files are imported"), "{said}");
    assert!(said.contains("no alias is retracted"), "{said}");
    ann.run(AGAIN);
    assert_eq!(ann.staff(), expected(&[0, 1, 2], 6));
}

#[test]
fn a_merge_is_right_after_a_restore_and_in_a_cluster_made_from_an_export() {
    let [data, backup, new] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let node = NodeServer::start(data.path(), &[]);
    let mut ann = Workplace::of(&node);
    ann.merge_first_edition();
    ann.run("record export --out all.ndjson");
    assert!(node.terminate().success());
    copy_folder(data.path(), backup.path());

    // The second edition reaches the original first, and then the two copies that lack it.
    ann.write_files(&[4, 2, 1]);
    for folder in [&data, &backup, &new] {
        let node = NodeServer::start(folder.path(), &[]);
        ann.url.clone_from(&node.url);
        ann.admin_url = Some(node.admin_url.clone());
        if folder.path() == new.path() {
            ann.run("import all.ndjson --apply-rulings");
        }
        ann.run(AGAIN);
        assert_eq!(ann.staff(), expected(&[4, 2, 1], 6));
        let stored = ann.records();
        ann.run(AGAIN);
        assert_eq!(ann.records(), stored);
    }
}

#[test]
fn a_journal_serves_until_version_4_is_active_and_then_moves_into_the_database() {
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
    let ann = Workplace::new(cluster.clients[0].url(), Some(cluster.admins[0].url()));
    let warned = ann.merge_first_edition();
    assert!(
        warned.contains("once: stemedb node activate 4 --url http://"),
        "{warned}"
    );
    let [preview, _] = ann.run("record erase --subject merged://b/b0");
    assert!(preview.contains("keys/merges/"), "{preview}");

    activate(4);
    let table = ann.read("merged.csv");
    let [_, warned] = ann.run(AGAIN);
    assert!(!warned.contains("activate"), "{warned}");
    assert_eq!(ann.read("merged.csv"), table);
    assert!(!ann.path("keys/merges").exists());
    ann.write_files(&[4, 2, 1]);
    ann.run(AGAIN);
    assert_eq!(ann.staff(), expected(&[4, 2, 1], 6));
    cluster.stop();
}
