//! The tables that an earlier release has imported and merged stay the same through an upgrade, and
//! both programs can go on with them afterwards.

use crate::merge_history::{Workplace, expected};
use crate::support::cluster::{ProcessCluster, pause_between_writes, until};
use crate::support::folder::NodeFolder;
use crate::support::{NodeServer, program};
use crate::upgrade::{releases_with_format, replace, until_all_go_by, write_during};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

const NODES: usize = 3;
const ROWS: u64 = 12;

/// A source that publishes editions of one table, with a size for each row.
struct Publisher {
    place: Workplace,
    /// The name of the source, of its file and of its subjects' scheme.
    name: &'static str,
    is_dated: bool,
    /// The editions that are not undone, the oldest first.
    editions: Vec<BTreeMap<u64, u64>>,
    imports: u64,
}

impl Publisher {
    fn new(cluster: &ProcessCluster, name: &'static str, is_dated: bool) -> Self {
        Self {
            place: Workplace::new(cluster.clients[0].url(), Some(cluster.admins[0].url())),
            name,
            is_dated,
            editions: Vec::new(),
            imports: 0,
        }
    }

    /// Imports the next edition, in which one row changes, one is dropped and one is added. Row 0
    /// never changes. Returns how many claims were signed.
    fn publish(&mut self, commands: &Path, flags: &str) -> u64 {
        self.imports += 1;
        let first = || (0..ROWS).map(|row| (row, row)).collect();
        let mut rows: BTreeMap<_, _> = self.editions.last().cloned().unwrap_or_else(first);
        let oldest = *rows.keys().nth(1).unwrap();
        rows.remove(&oldest);
        *rows.values_mut().nth(3).unwrap() = 1_000 * self.imports;
        rows.insert(ROWS + self.imports, 7);
        let lines = String::from_iter(rows.iter().map(|(row, size)| format!("r{row},{size}\n")));
        let name = self.name;
        let file = self.place.path(&format!("{name}.csv"));
        fs::write(file, format!("id,size\n{lines}")).unwrap();
        self.editions.push(rows);
        let date = match self.is_dated {
            true => format!(" --date {}-01-01", 2000 + 2 * self.imports),
            false => String::new(),
        };
        let mapping = format!("--subject {name}://{{id}} --header 1");
        let line = format!("import {name}.csv {mapping} --prune --json{date}{flags}");
        let [said, _] = self.place.run_with(commands, &line);
        let summary: Value = said.lines().last().unwrap().parse().unwrap();
        summary["created"].as_u64().unwrap()
    }

    fn undo(&mut self, commands: &Path) {
        let line = format!("import --undo {}-{}", self.name, self.imports);
        self.place.run_with(commands, &line);
        self.editions.pop();
    }

    /// Checks that a node shows the rows of the latest edition to this program.
    #[track_caller]
    fn check(&self, commands: &Path, url: &str) {
        let name = self.name;
        let line = format!("show table --prefix {name}:// --url {url}");
        let rows = self.editions.last().unwrap().iter();
        let mut rows = Vec::from_iter(rows.map(|(row, size)| format!("{name}://r{row},{size}")));
        rows.sort();
        // A released command may read from a replica that is a moment behind.
        until(&format!("{url} shows {rows:?}"), || {
            let output = self.place.output(commands, &line);
            let table = String::from_utf8_lossy(&output.stdout);
            let mut shown = Vec::from_iter(table.lines().skip(1));
            shown.sort_unstable();
            (shown == rows).then_some(()).ok_or(format!("{output:?}"))
        });
    }
}

#[test]
#[ignore = "needs earlier releases"]
fn a_released_cluster_keeps_its_tables_while_it_upgrades_under_imports() {
    // After 0.2.0, an edition also signs the two cells again that the release has changed.
    for (format, signed_after_release) in [(3, 4), (4, 2)] {
        for release in &releases_with_format(format) {
            upgrade_cluster(release, signed_after_release);
        }
    }
}

fn upgrade_cluster(release: &Path, signed_after_release: u64) {
    let present = &program();
    let mut cluster = ProcessCluster::prepare(NODES);
    for node in 0..NODES {
        cluster.install(node, release);
        cluster.run(node);
    }
    until("the released nodes are one cluster", || cluster.whole());
    let urls = Vec::from_iter(cluster.clients.iter().map(|it| it.url().to_owned()));
    let mut publishers = [("town", true), ("lake", false)]
        .map(|(name, is_dated)| Publisher::new(&cluster, name, is_dated));
    for publisher in &mut publishers {
        for _ in 0..3 {
            publisher.publish(release, "");
        }
        publisher.undo(release);
        publisher.publish(release, "");
    }
    // This claim is newer than the first edition of the towns. It loses the tie only while the
    // later editions give their dates to the unchanged row.
    let rival = &publishers[0].place;
    fs::write(rival.path("rival.csv"), "id,size\nr0,555\n").unwrap();
    let line = "import rival.csv --subject town://{id} --header 1 --date 2003-01-01";
    rival.run_with(release, line);
    let check_all = |publishers: &[Publisher], commands: &Path| {
        for publisher in publishers {
            urls.iter().for_each(|url| publisher.check(commands, url));
        }
    };
    check_all(&publishers, release);

    let mut busy = Publisher::new(&cluster, "hill", false);
    write_during(&mut cluster, |cluster, away| {
        import_during(&mut busy, release, &urls, away, || {
            for node in 0..NODES {
                // As in the runbook: the other owners must have caught up with the imports.
                cluster.done(node, &["node", "ok-to-stop", "--wait"]);
                replace(cluster, node, present.to_str().unwrap(), away);
                check_all(&publishers, release);
            }
            until("version 5 is activated", || {
                let done = cluster.command(2, &["node", "activate", "5"]);
                (done.status.success().then_some(())).ok_or(format!("{done:?}"))
            });
            until_all_go_by(cluster, 5);
        });
    });
    assert!(busy.imports > 1, "only {} imports", busy.imports);
    busy.check(present, &urls[1]);
    check_all(&publishers, present);

    // The programs take turns, so each continues the editions of the other.
    for (commands, expected) in [
        (present.as_path(), Some(2)),
        (release, None),
        (present, Some(signed_after_release)),
        (present, Some(2)),
        (release, None),
    ] {
        for publisher in &mut publishers {
            let signed = publisher.publish(commands, "");
            assert!(expected.is_none_or(|it| it == signed), "{signed} claims");
        }
        check_all(&publishers, present);
        check_all(&publishers, release);
    }
    cluster.stop();
}

/// Runs `work` while the publisher imports editions through the nodes that are not restarting.
fn import_during(
    publisher: &mut Publisher,
    commands: &Path,
    urls: &[String],
    away: &Mutex<usize>,
    work: impl FnOnce(),
) {
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            for turn in (0..).take_while(|_| !is_done.load(Ordering::SeqCst)) {
                pause_between_writes();
                // No node begins to restart while the lock is held.
                let away = away.lock().unwrap();
                let node = (turn..).map(|it| it % NODES).find(|it| *it != *away);
                publisher.publish(commands, &format!(" --url {}", urls[node.unwrap()]));
            }
        });
        let worked = catch_unwind(AssertUnwindSafe(work));
        is_done.store(true, Ordering::SeqCst);
        worked.unwrap_or_else(|panic| resume_unwind(panic));
    });
}

#[test]
#[ignore = "needs earlier releases"]
fn a_released_folder_keeps_its_merge_and_upgrades_with_the_command_that_is_printed() {
    let present = &program();
    for release in &releases_with_format(3) {
        let place = Workplace::new("./db", None);
        let wait_for_stop = || {
            let lock = fs::File::open(place.path("db/local-node/node.lock")).unwrap();
            until("the folder's node has stopped", || lock.try_lock());
        };
        place.write_files(&[0, 1, 2, 3]);
        place.run_with(release, "merge a.csv b.csv c.csv");
        let table = place.read("merged.csv");
        wait_for_stop();

        let [_, warned] = place.run_with(present, "merge merged.toml");
        assert_eq!(place.read("merged.csv"), table);
        let (_, command) = warned.split_once("run once: stemedb ").unwrap();
        place.run_with(present, command.lines().next().unwrap());
        assert!(place.path("db/signing-keys/merges").exists());
        let [_, warned] = place.run_with(present, "merge merged.toml");
        assert!(!warned.contains("activate"), "{warned}");
        assert_eq!(place.read("merged.csv"), table);
        assert!(!place.path("db/signing-keys/merges").exists());

        // Ids now stand for other firms, so the released program's aliases must go.
        place.write_files(&[4, 2, 1]);
        place.run_with(present, "merge merged.toml");
        assert_eq!(place.staff(), expected(&[4, 2, 1], 6));
        wait_for_stop();
    }
}

#[test]
#[ignore = "needs earlier releases"]
fn a_released_importer_is_stopped_before_it_empties_a_cell_of_a_later_edition() {
    for release in &releases_with_format(3) {
        let node = NodeFolder::start();
        let place = Workplace::new(&node.node.url, None);
        let import = |commands: &Path, size: u8| {
            fs::write(place.path("t.csv"), format!("id,size\na,{size}\n")).unwrap();
            place.output(
                commands,
                "import t.csv --subject t://{id} --date 2024-01-01",
            )
        };
        let row = || {
            node.prints("show table --csv")
                .lines()
                .nth(1)
                .map(str::to_owned)
        };
        assert!(import(release, 1).status.success());
        assert!(import(&program(), 2).status.success());
        let stopped = import(release, 3);
        let names_the_way = String::from_utf8_lossy(&stopped.stderr).contains("0.3.0 or later");
        assert!(!stopped.status.success() && names_the_way, "{stopped:?}");
        assert_eq!(row().unwrap(), "t://a,2");
        assert!(import(&program(), 3).status.success());
        assert_eq!(row().unwrap(), "t://a,3");
    }
}

#[test]
fn an_import_or_a_merge_before_version_4_says_what_it_stores_again_and_how_to_avoid_that() {
    const WARNING: &str = "unchanged claims again";
    let folder = tempfile::tempdir().unwrap();
    let compatible = ["--bootstrap-compatible"];
    let node = NodeServer::start(&folder.path().join("data"), &compatible);
    let node = NodeFolder { node, folder };
    node.run("node activate 3");
    node.add_curator();
    let edition = |month: u8, flags: &str| {
        node.write(
            "shops.csv",
            &format!("id,town\na,Town {month}\nb,York\nc,Hull\n"),
        );
        let date = format!("--date 2026-0{month}-01{flags}");
        node.run(&format!("import shops.csv --subject shop://{{id}} {date}"))
    };
    assert!(!edition(1, "").contains(WARNING));
    assert!(!edition(2, " --whole").contains(WARNING));
    assert!(edition(3, " --dry-run").contains(WARNING));
    let said = edition(3, " --json");
    assert!(said.contains("storing 2 unchanged claims again"), "{said}");
    assert!(!edition(3, "").contains(WARNING));

    let merge = |staff: u8| {
        let rows = format!("name,staff\nAcme Tools,{staff}\nBolt Works,20\nCarr Mills,30\n");
        node.write("firms.csv", &rows);
        node.write("sites.csv", "name,town\nAcme Tools,York\nBolt Works,Hull\n");
        node.run("merge firms.csv sites.csv --out merged.csv")
    };
    assert!(!merge(1).contains(WARNING));
    let merged = merge(2);
    assert!(merged.contains(WARNING), "{merged}");

    let (_, command) = said.split_once("run once: stemedb ").unwrap();
    node.run(command.lines().next().unwrap());
    until("version 4 is active", || {
        let active = node.json("status")["health"]["active_version"].clone();
        (active == 4).then_some(()).ok_or(active)
    });
    let said = edition(4, "");
    assert!(
        said.contains("2 confirmed") && !said.contains(WARNING),
        "{said}"
    );
}

#[test]
#[ignore = "needs earlier releases"]
fn a_prune_leaves_the_released_claims_that_another_table_has_kept() {
    for release in &releases_with_format(3) {
        let node = NodeFolder::start();
        let place = Workplace::new(&node.node.url, Some(&node.node.admin_url));
        let import = |commands: &Path, rows: &str, flags: &str| {
            fs::write(place.path("people.csv"), format!("id,name\n{rows}")).unwrap();
            let line = format!("import people.csv --subject p://{{id}} --header 1{flags}");
            place.run_with(commands, &line);
        };
        import(release, "g1,Cy\ng2,Di\n", "");
        import(&program(), "g1,Cy\ng2,Di\n", " --edition-of guests");
        import(
            &program(),
            "s1,Ada\ns2,Bob\n",
            " --edition-of staff --prune",
        );
        assert_eq!(node.prints("show table --prefix p://").lines().count(), 5);
    }
}
