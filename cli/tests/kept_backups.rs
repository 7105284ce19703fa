//! A backup is complete or everything says that it is not, it never gets worse, and it can be
//! pinned.

use crate::changes::name_of;
use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, claim, client, get, key, post, program, released};
use api_types::json::envelope_json;
use serde_json::Value;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use tempfile::TempDir;

const EVERY: &str = "STEMEDB_BACKUP_EVERY_MS";
const COMPATIBLE: &str = "STEMEDB_BOOTSTRAP_COMPATIBLE";

/// A folder for backups, nodes and restores.
struct BackupSite(TempDir);

impl BackupSite {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> String {
        self.0.path().join(name).to_str().unwrap().to_owned()
    }

    /// Starts a single node that makes backups only on request.
    fn serve(&self, flags: &[&str]) -> NodeServer {
        let address = self.path("backups");
        let backups = ["--backup-address", &address, "--backup-every-ms", "1h"];
        NodeServer::start(self.path("node").as_ref(), &[&backups, flags].concat())
    }

    /// Starts three nodes of `program` that make backups, with further `settings`.
    fn cluster(&self, program: &Path, settings: &[(&'static str, &str)]) -> ProcessCluster {
        let mut cluster = ProcessCluster::prepare(3);
        for node in 0..3 {
            cluster.install(node, program);
            cluster.set(node, "STEMEDB_BACKUP_ADDRESS", self.path("backups"));
            for (variable, value) in settings {
                cluster.set(node, variable, *value);
            }
            cluster.run(node);
        }
        until("three are one cluster", || cluster.whole());
        cluster
    }

    /// Runs a command whose last option takes the backup location.
    fn run(&self, arguments: &[&str]) -> (i32, String) {
        stemedb(&[arguments, &[&self.path("backups")]].concat())
    }

    fn restore(&self, into: &str, options: &[&str]) -> (i32, String) {
        let folder = self.path(into);
        self.run(&[&["restore", "--data-dir", &folder], options, &["--from"]].concat())
    }

    fn verify(&self) -> (i32, String) {
        self.run(&["record", "verify", "--backup"])
    }

    /// The numbers of the claims in a restored folder.
    fn claims_in(&self, folder: &str) -> Vec<u64> {
        claims_at(&NodeServer::start(self.path(folder).as_ref(), &[]))
    }
}

/// Runs `stemedb`, and returns its exit code and its standard output followed by its errors.
fn stemedb(arguments: &[&str]) -> (i32, String) {
    let output = Command::new(program()).args(arguments).output().unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), said)
}

fn version_of(program: &Path) -> String {
    let version = Command::new(program).arg("--version").output().unwrap();
    String::from_utf8(version.stdout).unwrap()
}

/// Runs a command that must succeed on a node.
#[track_caller]
fn done(server: &NodeServer, command: &[&str]) -> String {
    let at = ["--url", &server.url, "--admin-url", &server.admin_url];
    let (code, said) = stemedb(&[&at, command].concat());
    assert_eq!(code, 0, "{command:?}: {said}");
    said
}

/// Writes claims with these numbers, and returns their ids.
fn write(url: &str, numbers: Range<u64>) -> Vec<String> {
    let write = |number| {
        let text = format!("value-{number}-end");
        let record = claim(&key(1), &format!("test://{number}"), "is", &text, number);
        let line = envelope_json(record.envelope());
        let (status, said) = post(&client(), &format!("{url}/v1/assert"), &line).unwrap();
        assert!(matches!(status, 200 | 201), "{said}");
        record.id().to_string()
    };
    numbers.map(write).collect()
}

fn claims_at(server: &NodeServer) -> Vec<u64> {
    let (_, records) = get(&client(), &format!("{}/v1/records", server.url));
    let number = |line: &str| {
        let record: Value = serde_json::from_str(line).unwrap();
        record["subject"]
            .as_str()?
            .strip_prefix("test://")?
            .parse()
            .ok()
    };
    let mut numbers = Vec::from_iter(records.lines().filter_map(number));
    numbers.sort_unstable();
    numbers
}

/// Changes a byte of the claim with this number, in the segment of a log that has it.
fn damage(data_dir: &str, number: u64) {
    let text = format!("value-{number}-end");
    let files = fs::read_dir(Path::new(data_dir).join("wal")).unwrap();
    let found = files.map(|file| file.unwrap().path()).find_map(|path| {
        let bytes = fs::read(&path).ok()?;
        let at = (bytes.windows(text.len())).position(|bytes| bytes == text.as_bytes())?;
        Some((path, at))
    });
    let (path, at) = found.unwrap();
    let segment = fs::File::options().write(true).open(path).unwrap();
    segment.write_all_at(b"X", at as u64).unwrap();
}

#[test]
fn partitions_that_only_nodes_without_backups_own_are_reported_everywhere() {
    let site = BackupSite::new();
    let mut cluster = ProcessCluster::prepare(3);
    cluster.set(0, "STEMEDB_BACKUP_ADDRESS", site.path("backups"));
    (0..3).for_each(|node| cluster.set(node, COMPATIBLE, "true"));
    (0..3).for_each(|node| cluster.run(node));
    until("three are one cluster", || cluster.whole());
    write(cluster.clients[0].url(), 0..30);
    until("every owner has all", || cluster.rested());
    let status = |cluster: &ProcessCluster, node| {
        String::from_utf8(cluster.command(node, &["status"]).stdout).unwrap()
    };
    for node in [0, 2] {
        until("status reports the gap", || {
            let said = status(&cluster, node);
            let is_reported = said.contains("✗ the backups are incomplete");
            is_reported.then_some(()).ok_or(said)
        });
    }
    let said = cluster.done(0, &["backup"]);
    assert!(said.contains("the backups are incomplete"), "{said}");
    let (code, said) = site.verify();
    let gap = "of 257 partitions are in no current backup";
    assert!(code == 3 && said.contains(gap), "{said}");
    let (_, said) = site.run(&["backup", "list", "--from"]);
    assert!(said.contains("incomplete"), "{said}");
    let (_, said) = site.run(&["backup", "pin", "partial", "--from"]);
    assert!(said.contains("the pinned backups are incomplete"), "{said}");
    let said = cluster.done(0, &["node", "activate", "4"]);
    assert!(said.contains("the backups are incomplete"), "{said}");
    let (code, said) = site.restore("some", &[]);
    assert_eq!(code, 4, "{said}");
    assert!(said.starts_with("✗ the restore is incomplete"), "{said}");
    assert!(said.contains(gap) && !said.contains("all writes"), "{said}");
    assert!((1..30).contains(&site.claims_in("some").len()));
    let again = BackupSite::new();
    fs::rename(site.path("some"), again.path("node")).unwrap();
    let restored = again.serve(&[]);
    done(&restored, &["backup"]);
    assert_eq!(again.run(&["backup", "pin", "less", "--from"]).0, 0);
    done(&restored, &["backup"]);
    fs::remove_file(again.path("node/restore-gaps")).unwrap();
    done(&restored, &["backup"]);
    let (code, said) = again.restore("less", &["--pin", "less"]);
    assert!(code == 4 && said.contains("was itself restored"), "{said}");
    assert_eq!(again.restore("dismissed", &[]).0, 0);

    // Two of three nodes have a copy of every partition.
    cluster.terminate(1);
    cluster.set(1, "STEMEDB_BACKUP_ADDRESS", site.path("backups"));
    cluster.run(1);
    until("status only notes the third node", || {
        let said = status(&cluster, 0);
        let is_noted = said.contains("makes no backups") && !said.contains('✗');
        is_noted.then_some(()).ok_or(said)
    });
    until("the second node is ready", || cluster.ready(1));
    for node in [0, 1] {
        cluster.done(node, &["backup"]);
    }
    let (code, said) = site.verify();
    assert!(code == 0 && said.contains("1 member without"), "{said}");
    let (code, said) = site.restore("all", &[]);
    assert!(code == 0 && said.contains("restored all writes"), "{said}");
    assert_eq!(site.claims_in("all"), Vec::from_iter(0..30));
}

#[test]
fn backups_that_went_on_in_another_location_leave_the_first_one_incomplete() {
    let site = BackupSite::new();
    let mut cluster = site.cluster(&program(), &[(EVERY, "1s")]);
    write(cluster.clients[0].url(), 0..10);
    (0..3).for_each(|node| drop(cluster.done(node, &["backup"])));
    assert_eq!(site.verify().0, 0);
    for node in [1, 2] {
        cluster.terminate(node);
        cluster.set(node, "STEMEDB_BACKUP_ADDRESS", site.path("elsewhere"));
        cluster.run(node);
        until("the node is ready", || cluster.ready(node));
    }
    until("verify and status report the outdated backups", || {
        cluster.done(0, &["backup"]);
        let (code, said) = site.verify();
        let status = String::from_utf8(cluster.command(0, &["status"]).stdout).unwrap();
        let is_reported = said.contains("are in no current backup")
            && status.contains("it lacks the newest backups of")
            && status.contains("✗ the backups are incomplete");
        (code == 3 && is_reported)
            .then_some(())
            .ok_or(said + &status)
    });
    assert_eq!(site.restore("some", &[]).0, 4);
}

/// Turns the backups of all nodes but the first off, and writes more. The gap must be reported,
/// also once the first node has made a backup without those nodes.
fn stop_backups_of_two_nodes(site: &BackupSite, mut cluster: ProcessCluster) {
    write(cluster.clients[0].url(), 0..10);
    until("every owner has all", || cluster.rested());
    (0..3).for_each(|node| drop(cluster.done(node, &["backup"])));
    assert_eq!(site.verify().0, 0);
    cluster.install(0, program());
    (1..3).for_each(|node| cluster.unset(node, "STEMEDB_BACKUP_ADDRESS"));
    for node in 0..3 {
        cluster.terminate(node);
        cluster.run(node);
        until("the node is ready", || cluster.ready(node));
    }
    write(cluster.clients[0].url(), 10..40);
    let status = |cluster: &ProcessCluster| {
        String::from_utf8(cluster.command(0, &["status"]).stdout).unwrap()
    };
    until("status reports the gap", || {
        let said = status(&cluster);
        let is_reported = said.contains("✗ the backups are incomplete");
        is_reported.then_some(()).ok_or(said)
    });
    cluster.done(0, &["backup"]);
    assert_eq!(site.verify().0, 3);

    (1..3).for_each(|node| cluster.kill(node));
    until("the first node is alone", || {
        let said = status(&cluster);
        let is_alone = !said.contains("the backups are incomplete");
        is_alone.then_some(()).ok_or(said)
    });
    cluster.done(0, &["backup"]);
    assert_eq!(site.verify().0, 3);
    assert_eq!(site.restore("some", &[]).0, 4);
}

#[test]
fn backups_that_were_turned_off_stay_incomplete_once_their_nodes_are_lost() {
    let site = BackupSite::new();
    stop_backups_of_two_nodes(&site, site.cluster(&program(), &[(EVERY, "1s")]));
}

#[test]
#[ignore = "needs earlier releases"]
fn backups_that_were_turned_off_on_nodes_of_the_previous_release_are_reported() {
    let speaks_format_4 = |earlier: &PathBuf| version_of(earlier).contains("formats 1 to 4");
    for earlier in released().into_iter().filter(speaks_format_4) {
        let site = BackupSite::new();
        stop_backups_of_two_nodes(&site, site.cluster(&earlier, &[(EVERY, "1s")]));
    }
}

#[test]
#[ignore = "needs earlier releases"]
fn status_says_that_it_cannot_check_backups_that_only_the_previous_release_makes() {
    let speaks_format_4 = |earlier: &PathBuf| version_of(earlier).contains("formats 1 to 4");
    for earlier in released().into_iter().filter(speaks_format_4) {
        let site = BackupSite::new();
        let mut cluster = site.cluster(&earlier, &[]);
        cluster.terminate(0);
        cluster.install(0, program());
        cluster.unset(0, "STEMEDB_BACKUP_ADDRESS");
        cluster.run(0);
        until("status says what it left out", || {
            let said = String::from_utf8(cluster.command(0, &["status"]).stdout).unwrap();
            let says_so = said.contains("backups           not checked");
            says_so.then_some(()).ok_or(said)
        });
    }
}

#[test]
fn the_backups_of_a_removed_node_expire_only_while_the_members_have_all_records() {
    let site = BackupSite::new();
    let settings = [(EVERY, "1h"), ("STEMEDB_BACKUP_KEEP_DAYS", "0")];
    let mut cluster = site.cluster(&program(), &settings);
    write(cluster.clients[0].url(), 0..10);
    (0..3).for_each(|node| drop(cluster.done(node, &["backup"])));
    let removed = name_of(&cluster.clients[2]);
    cluster.kill(2);
    until("the node is removed", || {
        let output = cluster.command(0, &["node", "remove", &removed, "--force"]);
        output.status.success().then_some(()).ok_or("not yet")
    });
    let folder = site.path(&format!("backups/{removed}/snapshots"));
    let is_kept = || fs::read_dir(&folder).is_ok_and(|mut names| names.next().is_some());

    // A node removes what has expired at the first backup after its start.
    cluster.kill(0);
    cluster.run(0);
    until("the first member is back", || cluster.ready(0));
    cluster.kill(1);
    until("the first member is alone", || {
        let glance = cluster.glance(0)?;
        (glance["nodes_up"] == 1)
            .then_some(())
            .ok_or(glance.to_string())
    });
    cluster.done(0, &["backup"]);
    assert!(is_kept(), "a member is down");
    cluster.run(1);
    until("the second member has the report of the first", || {
        cluster.ready(1)?;
        let glance = cluster.glance(1)?;
        let is_known = glance["under_replicated"]["is_exact"] == true;
        is_known.then_some(()).ok_or(glance.to_string())
    });
    cluster.done(1, &["backup"]);
    assert!(!is_kept());
}

#[test]
fn every_node_backs_up_for_the_pin_of_an_activation() {
    let site = BackupSite::new();
    let cluster = site.cluster(&program(), &[(EVERY, "1h"), (COMPATIBLE, "true")]);
    cluster.done(0, &["node", "activate", "3"]);
    (0..3).for_each(|node| drop(cluster.done(node, &["backup"])));
    write(cluster.clients[0].url(), 0..30);
    until("every owner has all", || cluster.rested());
    cluster.done(0, &["node", "activate", "4"]);
    until("the backups have two copies of each claim", || {
        let (_, said) = site.run(&["record", "verify", "--json", "--backup"]);
        let report: Value = serde_json::from_str(said.lines().next().unwrap()).unwrap();
        (report["counts"]["records"] == 60)
            .then_some(())
            .ok_or(said)
    });
    assert_eq!(site.restore("back", &["--pin", "last-of-format-3"]).0, 0);
    assert_eq!(site.claims_in("back"), Vec::from_iter(0..30));
}

#[test]
fn a_damaged_pin_is_reported_and_restored_from_the_later_backups() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    write(&server.url, 3..5);
    done(&server, &["backup"]);
    server.terminate();
    let (_, listed) = site.run(&["backup", "list", "--json", "--from"]);
    let listed: Value = serde_json::from_str(&listed).unwrap();
    let mut points = listed["points"].as_array().unwrap().iter();
    let pinned = points.find(|point| point["pin"] == "kept").unwrap();
    let snapshot = pinned["snapshots"][0].as_str().unwrap();
    let file = site.path(&format!("backups/{}", snapshot.replace('/', "/snapshots/")));
    fs::write(file, "damaged").unwrap();

    let (code, said) = site.verify();
    assert!(code == 3 && said.contains(snapshot), "{said}");
    let (code, said) = site.restore("kept", &["--pin", "kept"]);
    assert!(code == 0 && said.contains("was left out"), "{said}");
    assert_eq!(site.claims_in("kept"), [0, 1, 2]);
}

#[test]
fn a_pin_lacks_what_was_erased_in_the_cluster_that_was_restored_from_it() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    let ids = write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    server.terminate();
    fs::remove_dir_all(site.path("node")).unwrap();
    assert_eq!(site.restore("node", &["--pin", "kept"]).0, 0);
    let successor = site.serve(&[]);
    done(&successor, &["record", "erase", &ids[1], "--yes"]);
    done(&successor, &["backup"]);
    assert_eq!(site.restore("again", &["--pin", "kept"]).0, 0);
    assert_eq!(site.claims_in("again"), [0, 2]);

    successor.terminate();
    fs::remove_dir_all(site.path("node")).unwrap();
    let (_, said) = site.restore("node", &["--pin", "kept"]);
    assert!(!said.contains("have each replaced"), "{said}");
    done(&site.serve(&[]), &["backup"]);
    let (_, said) = site.restore("third", &["--pin", "kept"]);
    assert!(said.contains("have each replaced this one"), "{said}");
}

/// Pins six claims, then replaces the node by one that is restored to the time of the first three.
fn restore_too_early(site: &BackupSite, server: NodeServer) -> NodeServer {
    write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "early", "--from"]).0, 0);
    write(&server.url, 3..6);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "all", "--from"]).0, 0);
    server.terminate();
    fs::remove_dir_all(site.path("node")).unwrap();
    assert_eq!(site.restore("node", &["--pin", "early"]).0, 0);
    site.serve(&[])
}

#[test]
fn a_pin_lacks_a_subject_that_was_erased_in_a_later_cluster_without_its_claims() {
    let site = BackupSite::new();
    let successor = restore_too_early(&site, site.serve(&[]));
    done(
        &successor,
        &["record", "erase", "--subject", "test://4", "--yes"],
    );
    done(&successor, &["backup"]);
    assert_eq!(site.restore("all", &["--pin", "all"]).0, 0);
    assert_eq!(site.claims_in("all"), [0, 1, 2, 3, 5]);

    write(&successor.url, 4..5);
    done(&successor, &["backup"]);
    assert_eq!(site.restore("newest", &[]).0, 0);
    assert_eq!(
        site.claims_in("newest"),
        [0, 1, 2, 4],
        "it was written again"
    );
}

#[test]
fn a_listed_time_restores_its_own_cluster_and_a_time_alone_names_the_earlier_one() {
    let site = BackupSite::new();
    let successor = restore_too_early(&site, site.serve(&[]));
    done(&successor, &["backup"]);
    let (_, listed) = site.run(&["backup", "list", "--from"]);
    let words = Vec::from_iter(listed.split_whitespace());
    let options = words
        .windows(4)
        .filter(|words| words[0] == "--cluster" && words[2] == "--until");
    let options = Vec::from_iter(options);
    let mut counts = Vec::new();
    for (number, options) in options.iter().enumerate() {
        assert_eq!(site.restore(&number.to_string(), options).0, 0);
        counts.push(site.claims_in(&number.to_string()).len());
    }
    assert!(counts.contains(&6) && counts.contains(&3), "{listed}");
    let (_, said) = site.restore("alone", &options[0][2..]);
    assert!(said.contains("instead, add --cluster"), "{said}");
}

#[test]
fn a_pin_has_the_access_keys_of_the_cluster_that_was_restored_from_it() {
    let site = BackupSite::new();
    let successor = restore_too_early(&site, site.serve(&[]));
    let root = site.path("root.key");
    let mut first_key = Command::new(program());
    first_key.args(["--admin-url", &successor.admin_url, "key", "add", "root"]);
    first_key.args(["--root", "--out", &root]);
    first_key.env("STEMEDB_DATA_DIR", site.path("node"));
    assert!(first_key.output().unwrap().status.success());

    done(&successor, &["backup", "--access-key", &root]);
    assert_eq!(site.restore("all", &["--pin", "all"]).0, 0);
    let restored = NodeServer::start(site.path("all").as_ref(), &[]);
    let (status, _) = get(&client(), &format!("{}/v1/records", restored.url));
    assert_eq!(status, 401);
    done(&restored, &["key", "list", "--access-key", &root]);
}

#[test]
fn a_key_stays_revoked_in_the_backups_of_a_node_that_went_back_in_time() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    let [root, bob] = ["root.key", "bob.key"].map(|name| site.path(name));
    let mut first_key = Command::new(program());
    first_key.args(["--admin-url", &server.admin_url, "key", "add", "root"]);
    first_key.args(["--root", "--out", &root]);
    first_key.env("STEMEDB_DATA_DIR", site.path("node"));
    assert!(first_key.output().unwrap().status.success());
    let as_root = |server: &NodeServer, words: &[&str]| {
        done(server, &[words, &["--access-key", &root]].concat())
    };
    as_root(
        &server,
        &["key", "add", "bob", "--read", "*", "--out", &bob],
    );
    server.terminate();
    let mut copy = Command::new("cp");
    copy.args(["-a", &site.path("node"), &site.path("older")]);
    assert!(copy.status().unwrap().success());
    let server = site.serve(&[]);
    as_root(&server, &["key", "remove", "bob"]);
    as_root(&server, &["backup"]);
    server.terminate();

    fs::remove_dir_all(site.path("node")).unwrap();
    fs::rename(site.path("older"), site.path("node")).unwrap();
    as_root(&site.serve(&[]), &["backup"]);
    assert_eq!(site.restore("restored", &[]).0, 0);
    let restored = NodeServer::start(site.path("restored").as_ref(), &[]);
    let listed = as_root(&restored, &["key", "list"]);
    assert!(listed.contains("revoked"), "{listed}");
}

#[test]
fn a_pin_has_a_write_with_a_stamp_that_is_ahead_after_a_restart() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..1);
    done(&server, &["backup"]);
    write(&server.url, 1..2);
    server.kill();
    let server = site.serve(&[]);
    write(&server.url, 2..3);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    write(&server.url, 3..4);
    let (_, metrics) = get(&client(), &format!("{}/metrics", server.admin_url));
    assert!(metrics.contains("\nstemedb_backup_age_seconds "));
    done(&server, &["backup"]);
    assert_eq!(site.restore("kept", &["--pin", "kept"]).0, 0);
    assert_eq!(site.claims_in("kept"), [0, 1, 2]);
}

#[test]
fn a_pin_is_incomplete_if_backups_stopped_between_its_two_snapshots() {
    let site = BackupSite::new();
    let mut cluster = site.cluster(program().as_ref(), &[(EVERY, "1h")]);
    (0..3).for_each(|node| drop(cluster.done(node, &["backup"])));
    for node in [1, 2] {
        cluster.terminate(node);
        cluster.set(node, "STEMEDB_BACKUP_ADDRESS", "");
        cluster.run(node);
        until("the node is back", || cluster.whole());
    }
    write(cluster.clients[0].url(), 0..30);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    cluster.done(0, &["backup"]);
    let (_, said) = site.run(&["backup", "list", "--from"]);
    let pin = said.lines().find(|line| line.contains("--pin kept"));
    assert!(pin.unwrap().contains("incomplete"), "{said}");
    assert_eq!(site.restore("kept", &["--pin", "kept"]).0, 4);
}

#[test]
fn an_erasure_names_the_backup_whose_key_is_gone() {
    let site = BackupSite::new();
    let serve_with = |name: &str| {
        let file = site.path(name);
        stemedb(&["cluster", "keygen", "--backup", "--out", &file]);
        let server = site.serve(&["--backup-key-file", &file]);
        let ids = write(&server.url, 0..1);
        done(&server, &["backup"]);
        (server, ids)
    };
    serve_with("lost.key").0.terminate();
    let (server, ids) = serve_with("new.key");
    let mut erase = Command::new(program());
    erase.args(["--url", &server.url, "--admin-url", &server.admin_url]);
    erase.args(["record", "erase", &ids[0], "--yes", "--backups"]);
    let mut erase = erase.stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(erase.stderr.take().unwrap()).lines();
    let is_named = lines.any(|line| line.unwrap().contains("cannot leave the backups"));
    erase.kill().unwrap();
    erase.wait().unwrap();
    assert!(is_named);
}

#[test]
fn a_restart_does_not_postpone_a_backup() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    server.terminate();
    until("one of many short runs makes the first backup", || {
        let server = site.serve(&[]);
        let mut verified = std::iter::repeat_with(|| site.verify()).take(20);
        let is_made = verified.any(|(code, _)| code == 0);
        server.kill();
        is_made.then_some(()).ok_or("there is none")
    });
    assert_eq!(site.restore("restored", &[]).0, 0);
    assert_eq!(site.claims_in("restored"), [0, 1, 2]);
}

#[test]
fn a_pin_that_is_ahead_of_the_backups_says_so_until_the_node_has_backed_up_for_it() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    let backup: Value = serde_json::from_str(&done(&server, &["backup", "--json"])).unwrap();
    write(&server.url, 3..5);
    server.terminate();
    let (_, said) = site.run(&["backup", "pin", "kept", "--json", "--from"]);
    let pinned: Value = serde_json::from_str(said.lines().next().unwrap()).unwrap();
    assert_eq!(pinned["has_writes_until_ms"], backup["taken_at_ms"]);
    assert!(said.contains("the pin lacks"), "{said}");
    let listed = || site.run(&["backup", "list", "--from"]).1;
    assert!(listed().contains("writes only until"), "{}", listed());

    let _server = site.serve(&[]);
    until("the node backs up long before its interval ends", || {
        let said = listed();
        (!said.contains("only until")).then_some(()).ok_or(said)
    });
    assert_eq!(site.restore("kept", &["--pin", "kept"]).0, 0);
    assert_eq!(site.claims_in("kept"), Vec::from_iter(0..5));
}

#[test]
fn a_pin_among_several_clusters_is_removed_only_by_naming_its_cluster() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "keep", "--from"]).0, 0);
    server.terminate();
    assert_eq!(site.restore("later", &[]).0, 0);
    let address = site.path("backups");
    let later = NodeServer::start(site.path("later").as_ref(), &["--backup-address", &address]);
    done(&later, &["backup"]);

    let (code, said) = site.run(&["backup", "unpin", "keep", "--from"]);
    let (_, rest) = said.split_once("--cluster ").unwrap();
    let id = rest.split_whitespace().next().unwrap();
    assert_eq!(code, 3, "{said}");
    let (code, said) = site.restore("earlier", &["--cluster", id]);
    assert!(code == 0 && said.contains("erasures and revoked"), "{said}");
    let (_, said) = site.run(&["backup", "list", "--from"]);
    assert!(
        said.contains(&format!("--cluster {id} --pin keep")),
        "{said}"
    );
    let unnamed = ["backup", "unpin", "keep", "--cluster", "", "--from"];
    assert_eq!(site.run(&unnamed).0, 2);
    let named = ["backup", "unpin", "keep", "--cluster", id, "--from"];
    assert_eq!(site.run(&named).0, 0);
}

#[test]
fn a_data_folder_that_went_back_in_time_reports_what_its_backup_counted() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    server.terminate();
    let (node, copy) = (site.path("node"), site.path("copy"));
    let copied = Command::new("cp").args(["-a", &node, &copy]).status();
    assert!(copied.unwrap().success());
    let server = site.serve(&[]);
    write(&server.url, 3..8);
    done(&server, &["backup"]);
    server.terminate();
    fs::remove_dir_all(&node).unwrap();
    fs::rename(&copy, &node).unwrap();

    let server = site.serve(&[]);
    done(&server, &["backup"]);
    until("the node counts the lost records", || {
        let (_, metrics) = get(&client(), &format!("{}/metrics", server.admin_url));
        let is_counted = metrics.lines().any(|it| it == "stemedb_damaged_records 5");
        is_counted.then_some(()).ok_or("not yet")
    });
    done(&server, &["backup"]);
    let (code, said) = site.restore("all", &[]);
    assert!(code == 0 && said.contains("they are the copy's"), "{said}");
    assert_eq!(site.claims_in("all"), Vec::from_iter(0..8));
    let accepted = done(&server, &["node", "repair", "--accept-loss"]);
    assert!(accepted.contains("lost at least 5 records"), "{accepted}");
}

#[test]
fn a_restore_has_what_was_damaged_after_its_backup_and_counts_what_was_damaged_before() {
    let site = BackupSite::new();
    let server = site.serve(&["--scrub-bytes-per-second", "0"]);
    let ids = write(&server.url, 0..10);
    done(&server, &["backup"]);
    damage(&site.path("node"), 3);
    // The erasure has the damaged segment compacted, and rewrites every older backup.
    done(&server, &["record", "erase", &ids[5], "--yes", "--backups"]);
    done(&server, &["backup"]);
    assert_eq!(site.verify().0, 0);
    let (code, said) = site.restore("kept", &[]);
    assert_eq!(code, 0, "{said}");
    assert_eq!(site.claims_in("kept"), [0, 1, 2, 3, 4, 6, 7, 8, 9]);

    write(&server.url, 10..13);
    damage(&site.path("node"), 11);
    done(&server, &["backup"]);
    until("the node knows of the damage without its scrubber", || {
        let (_, status) = get(&client(), &format!("{}/v1/admin/status", server.admin_url));
        let damaged = serde_json::from_str::<Value>(&status).unwrap()["damaged"].as_u64();
        (damaged > Some(0)).then_some(()).ok_or(status)
    });
    let gap = "at least 1 record has no intact copy in any backup";
    let (code, said) = site.verify();
    assert!(code == 3 && said.contains(gap), "{said}");
    let (code, said) = site.restore("short", &["--json"]);
    let report: Value = serde_json::from_str(said.lines().next().unwrap()).unwrap();
    assert_eq!((code, &report["gaps"][0]), (4, &gap.into()), "{said}");
    assert_eq!(site.claims_in("short"), [0, 1, 2, 3, 4, 6, 7, 8, 9, 10, 12]);
    let restored = NodeServer::start(site.path("short").as_ref(), &[]);
    until("the restored node remembers its gap", || {
        let (_, status) = get(
            &client(),
            &format!("{}/v1/admin/status", restored.admin_url),
        );
        status
            .contains("restore_incomplete")
            .then_some(())
            .ok_or(status)
    });
}

/// Stores five claims under format version 3 and twelve more under version 4, and erases the first.
/// Returns a time just before the activation, in milliseconds.
fn upgrade(site: &BackupSite) -> String {
    let server = site.serve(&["--bootstrap-compatible"]);
    done(&server, &["node", "activate", "3"]);
    let ids = write(&server.url, 0..5);
    let backup: Value = serde_json::from_str(&done(&server, &["backup", "--json"])).unwrap();
    let said = done(&server, &["node", "activate", "4"]);
    assert!(said.contains("restore --pin last-of-format-3"), "{said}");
    for number in 5..17 {
        write(&server.url, number..number + 1);
        done(&server, &["backup"]);
    }
    done(&server, &["record", "erase", &ids[0], "--yes"]);
    server.terminate();
    // A start expires snapshots.
    done(&site.serve(&[]), &["backup"]);
    backup["taken_at_ms"].to_string()
}

#[test]
fn an_activation_pins_a_backup_that_restores_the_earlier_format_without_erased_records() {
    let site = BackupSite::new();
    let before = upgrade(&site);
    let (_, listed) = site.run(&["backup", "list", "--json", "--from"]);
    let listed: Value = serde_json::from_str(&listed).unwrap();
    let pinned = &listed["points"][1];
    assert_eq!(pinned["pin"], "last-of-format-3", "{listed}");
    let snapshot = pinned["snapshots"][0].as_str().unwrap();
    for (folder, options) in [
        ("pinned", ["--pin", "last-of-format-3"]),
        ("until", ["--until", &before]),
        ("named", ["--nodes", snapshot]),
    ] {
        let (code, said) = site.restore(folder, &options);
        assert_eq!(code, 0, "{said}");
        let manifest = fs::read_to_string(site.path(&format!("{folder}/wal/MANIFEST"))).unwrap();
        assert!(!manifest.starts_with("stemedb-log-manifest 4"), "{folder}");
        assert!(said.contains("has format version 3"), "{said}");
        assert_eq!(site.claims_in(folder), [1, 2, 3, 4], "{folder}");
    }

    assert_eq!(site.run(&["backup", "pin", "now", "--from"]).0, 0);
    let (code, said) = site.run(&["backup", "pin", "now", "--from"]);
    assert!(code == 3 && said.contains("has a pin named now"), "{said}");
    let (_, said) = site.restore("now", &["--pin", "now"]);
    assert!(said.contains("has format version 4"), "{said}");
    assert_eq!(site.claims_in("now"), Vec::from_iter(1..17));
    assert_eq!(site.run(&["backup", "unpin", "now", "--from"]).0, 0);
    let (code, said) = site.restore("gone", &["--pin", "now"]);
    assert!(code == 3 && said.contains("there is no pin"), "{said}");
}

#[test]
fn erased_records_leave_pinned_backups_without_an_order() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    let ids = write(&server.url, 0..3);
    done(&server, &["backup"]);
    assert_eq!(site.run(&["backup", "pin", "kept", "--from"]).0, 0);
    done(&server, &["record", "erase", &ids[1], "--yes"]);
    server.terminate();
    let holds = |text: &str| {
        let search = ["--recursive", "--quiet", text, &site.path("backups")];
        Command::new("grep")
            .args(search)
            .status()
            .unwrap()
            .success()
    };
    assert!(holds("value-1-end"));
    let server = site.serve(&[]);
    done(&server, &["backup"]);
    until("the erased value has left the backups", || {
        (!holds("value-1-end")).then_some(()).ok_or("it is there")
    });
    assert_eq!(site.restore("kept", &["--pin", "kept"]).0, 0);
    assert_eq!(site.claims_in("kept"), [0, 2]);
}

#[test]
fn a_restore_that_would_use_the_reserve_names_the_missing_space_and_writes_nothing() {
    let site = BackupSite::new();
    let server = site.serve(&[]);
    write(&server.url, 0..3);
    done(&server, &["backup"]);
    let (code, said) = site.restore("new", &["--disk-free-bytes-min", "1000000GiB"]);
    assert!(code == 3 && said.contains("free"), "{said}");
    assert_eq!(site.restore("new", &[]).0, 0);
}

#[test]
#[ignore = "a slow variant"]
fn a_restore_with_a_larger_index_than_expected_stops_before_the_reserve() {
    // Restores on a disk of 100 MiB, and prints the free MiB that are left.
    const SCRIPT: &str = r#"
        mount -t tmpfs -o size=100m none "$1" || exit
        "$0" restore --from "$2" --data-dir "$1/node" --disk-free-bytes-min 70MiB
        df --output=avail --block-size=1M "$1" | tail -n 1
    "#;
    let site = BackupSite::new();
    let server = site.serve(&[]);
    let line = |number| {
        let mut noise = [0; 480];
        blake3::Hasher::new()
            .update(&u64::to_le_bytes(number))
            .finalize_xof()
            .fill(&mut noise);
        let mut subject = b"test://".to_vec();
        model::hex::push(&noise, &mut subject);
        let subject = String::from_utf8(subject).unwrap();
        envelope_json(claim(&key(1), &subject, "is", "there", number).envelope())
    };
    for numbers in (0..7).map(|page| page * 1_000..(page + 1) * 1_000) {
        let lines = Vec::from_iter(numbers.map(line)).join(&b'\n');
        let url = format!("{}/v1/records", server.url);
        assert_eq!(post(&client(), &url, &lines).unwrap().0, 200);
    }
    done(&server, &["backup"]);
    fs::create_dir(site.path("disk")).unwrap();
    let output = Command::new("unshare")
        .args(["--map-root-user", "--mount", "sh", "-c", SCRIPT])
        .args([
            program(),
            site.path("disk").into(),
            site.path("backups").into(),
        ])
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    let (_, after_first_check) = said.split_once("copying the records").expect(&said);
    assert!(after_first_check.contains("beside a reserve of"), "{said}");
    let free_mib = String::from_utf8_lossy(&output.stdout)
        .trim()
        .parse::<u64>();
    assert!(free_mib.is_ok_and(|mib| mib >= 70), "{output:?}");
}

#[test]
#[ignore = "needs earlier releases"]
fn the_release_before_format_4_serves_the_pin_of_its_activation_and_reads_new_backups() {
    let site = BackupSite::new();
    upgrade(&site);
    assert_eq!(site.restore("back", &["--pin", "last-of-format-3"]).0, 0);
    for earlier in released() {
        let version = version_of(&earlier);
        if version.contains("formats 1 to 3") {
            let folder = site.path("back");
            let server = NodeServer::try_start_program(&earlier, folder.as_ref(), &[], &[]);
            assert_eq!(claims_at(&server.unwrap()), [1, 2, 3, 4]);
        } else if version.contains("formats 1 to 4") {
            let into = site.path("by-earlier");
            let restore = [
                "restore",
                "--from",
                &site.path("backups"),
                "--data-dir",
                &into,
            ];
            assert!(
                Command::new(&earlier)
                    .args(restore)
                    .status()
                    .unwrap()
                    .success()
            );
            assert_eq!(site.claims_in("by-earlier"), Vec::from_iter(1..17));
        }
    }
}
