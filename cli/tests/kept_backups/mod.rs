//! A backup is complete or everything says that it is not, it never gets worse, and it can be
//! pinned.

mod pins;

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
    let first: Value = serde_json::from_str(&as_root(&server, &["backup", "--json"])).unwrap();
    server.terminate();
    let mut copy = Command::new("cp");
    copy.args(["-a", &site.path("node"), &site.path("older")]);
    assert!(copy.status().unwrap().success());
    let server = site.serve(&[]);
    as_root(&server, &["key", "remove", "bob"]);
    as_root(&server, &["backup"]);
    server.terminate();
    let must_be_revoked = |folder: &str, options: &[&str]| {
        assert_eq!(site.restore(folder, options).0, 0);
        let restored = NodeServer::start(site.path(folder).as_ref(), &[]);
        let listed = as_root(&restored, &["key", "list"]);
        assert!(listed.contains("revoked"), "{listed}");
    };
    let node = fs::read_dir(site.path("backups")).unwrap().next().unwrap();
    let taken = first["taken_at_ms"].as_u64().unwrap();
    let snapshot = format!("{}/{taken:015}", node.unwrap().file_name().display());
    must_be_revoked("named", &["--nodes", &snapshot]);

    fs::remove_dir_all(site.path("node")).unwrap();
    fs::rename(site.path("older"), site.path("node")).unwrap();
    as_root(&site.serve(&[]), &["backup"]);
    must_be_revoked("restored", &[]);
}

#[test]
fn a_restore_of_one_node_has_the_erasures_that_it_missed() {
    let site = BackupSite::new();
    let mut cluster = site.cluster(&program(), &[("STEMEDB_REPLICATION_FACTOR", "3")]);
    let ids = write(cluster.clients[0].url(), 0..2);
    until("every owner has all", || cluster.rested());
    cluster.done(2, &["backup"]);
    let (_, health) = get(
        &client(),
        &format!("{}/v1/health", cluster.clients[2].url()),
    );
    let health: Value = serde_json::from_str(&health).unwrap();
    cluster.kill(2);
    until("the others erase", || {
        let erased = cluster.command(0, &["record", "erase", &ids[0], "--yes", "--no-wait"]);
        let said = String::from_utf8_lossy(&erased.stderr).into_owned();
        erased.status.success().then_some(()).ok_or(said)
    });
    cluster.done(0, &["backup"]);
    site.restore("one", &["--nodes", health["node_id"].as_str().unwrap()]);
    assert_eq!(site.claims_in("one"), [1]);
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
