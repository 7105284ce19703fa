//! Backup and restore: a cluster loses all its disks, and is restored as a single node to any point
//! in time.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{
    NodeServer, claim, client, get, key, post, released, vote, without_load_notices,
};
use api_types::json::{envelope_json, submit_path};
use model::lens::Lens;
use model::{AgentId, Stamp};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// Number of claims to write.
const CLAIMS: u64 = 60;

/// Runs `stemedb`, and asserts that its status matches `succeeds`. Also returns stderr as text.
fn stemedb(arguments: &[&str], succeeds: bool) -> (Output, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_stemedb"))
        .args(arguments)
        .output()
        .map(without_load_notices)
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.success(), succeeds, "{arguments:?}: {said}");
    (output, said)
}

/// Concatenates a node's query results as of `then` under every lens.
fn said_as_of(url: &str, then: Stamp) -> String {
    let ask = |lens: Lens| {
        let asked = format!(
            "{url}/v1/query?prefix=test://&lens={}&limit=100&as_of={then}",
            lens.as_str()
        );
        serde_json::from_str::<Value>(&get(&client(), &asked).1).unwrap()["result"].to_string()
    };
    Lens::all().map(ask).collect()
}

/// Starts a node on `folder`, and returns which of `ids` it holds and its curators.
fn held(folder: &Path, ids: impl Iterator<Item = String>) -> (Vec<String>, Value) {
    let server = NodeServer::start(folder, &[]);
    let (_, known) = get(
        &client(),
        &format!("{}/v1/admin/authorities", server.admin_url),
    );
    let curators = serde_json::from_str::<Value>(&known).unwrap()["curators"].clone();
    let there = ids
        .filter(|id| get(&client(), &format!("{}/v1/records/{id}", server.url)).0 == 200)
        .collect();
    let (_, status) = get(&client(), &format!("{}/v1/admin/status", server.admin_url));
    let records = serde_json::from_str::<Value>(&status).unwrap()["records"]
        .as_u64()
        .unwrap();
    let there: Vec<_> = there;
    assert_eq!(records, there.len() as u64, "nothing else is there");
    server.terminate();
    (there, curators)
}

/// Lists the entries of a data folder that the disk-full runbook tells operators to delete.
fn strangers(folder: &Path) -> Vec<String> {
    let page = fs::read_to_string("../docs/runbooks/disk-full.md").unwrap();
    let own = page
        .split_once("grep -vxE '")
        .and_then(|(_, rest)| rest.split_once('\''))
        .unwrap()
        .0
        .replace("[+]", "+");
    let names = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names
        .filter(|name| !own.split('|').any(|known| known == name))
        .collect()
}

fn backups(of: &Path) -> Vec<PathBuf> {
    let nodes = fs::read_dir(of)
        .unwrap()
        .map(|entry| entry.unwrap().path().join("pieces"));
    nodes
        .flat_map(|pieces| {
            fs::read_dir(pieces)
                .unwrap()
                .map(|entry| entry.unwrap().path())
        })
        .collect()
}

#[test]
fn acknowledged_records_are_restored_to_any_point_in_time_after_every_disk_is_lost() {
    let mut cluster = ProcessCluster::prepare(3);
    let kept = cluster.folder().join("backups");
    let address = kept.to_str().unwrap().to_owned();
    for node in 0..3 {
        cluster.set(node, "STEMEDB_BACKUP_ADDRESS", address.as_str());
        cluster.run(node);
    }
    until("three are one cluster", || cluster.whole());
    // Write the claims, followed by one vote on the first claim.
    let write = |number: u64| {
        let claim = |number| claim(&key(1), &format!("test://{number}"), "is", "kept", number);
        let record = if number < CLAIMS {
            claim(number)
        } else {
            vote(&key(2), "test://0", claim(0).id())
        };
        let node = usize::try_from(number % 3).unwrap();
        let path = submit_path(record.body().kind().unwrap());
        let line = envelope_json(record.envelope());
        cluster.clients[node]
            .post(path, &[], "application/json", &line)
            .unwrap()
            .taken()
            .unwrap()
    };
    (0..=CLAIMS).for_each(|number| drop(write(number)));
    until("every owner has all", || cluster.rested());
    // Resending a record returns the stamp under which it is stored.
    let kept_at = |number| {
        let receipt = write(number);
        (
            receipt["received_at"].as_str().unwrap().parse().unwrap(),
            receipt["id"].as_str().unwrap().to_owned(),
        )
    };
    let stamps: BTreeMap<Stamp, String> = (0..=CLAIMS).map(kept_at).collect();
    let curator = AgentId(key(7).verifying_key().to_bytes()).to_string();
    cluster.done(1, &["curator", "add", &curator]);
    let curators = cluster.admins[1]
        .get("/v1/admin/authorities", &[])
        .unwrap()
        .taken()
        .unwrap()["curators"]
        .clone();
    assert_eq!(curators[0]["agent_id"], curator);
    until("the first node knows it", || {
        if cluster.done(0, &["curator", "list"]).contains(&curator) {
            Ok(())
        } else {
            Err("not yet")
        }
    });
    let (until, _) = stamps.iter().nth(stamps.len() / 3).unwrap();
    let last = *stamps.keys().last().unwrap();
    let said = [*until, last].map(|then| said_as_of(cluster.clients[0].url(), then));
    assert!(
        said[0].contains("test://1\"") && !said[0].contains("test://59\""),
        "{said:?}"
    );
    for admin in &cluster.admins {
        admin
            .post("/v1/admin/backup", &[], "application/json", b"")
            .unwrap()
            .taken()
            .unwrap();
    }
    for node in 0..3 {
        cluster.kill(node);
        fs::remove_dir_all(cluster.data_dir(node)).unwrap();
    }

    stemedb(&["verify", "--backup", &address], true);
    let folder = |name: &str| cluster.folder().join(name).to_str().unwrap().to_owned();
    stemedb(
        &["restore", "--from", &address, "--data-dir", &folder("all")],
        true,
    );
    let (all, then_curators) = held(folder("all").as_ref(), stamps.values().cloned());
    assert_eq!(
        (all.len(), then_curators),
        (stamps.len(), curators),
        "since the same time"
    );
    let server = NodeServer::start(folder("all").as_ref(), &[]);
    let (_, settings) = get(&client(), &format!("{}/v1/admin/status", server.admin_url));
    assert!(settings.contains("\"replication_factor\":2"), "{settings}");
    let again = [*until, last].map(|then| said_as_of(&server.url, then));
    assert_eq!(again, said, "the answers as of then are the same");
    server.terminate();
    assert_eq!(
        strangers(folder("all").as_ref()),
        Vec::<String>::new(),
        "these are to be deleted when a disk is full"
    );
    let arguments = [
        "restore",
        "--from",
        &address,
        "--data-dir",
        &folder("then"),
        "--until",
        &until.to_string(),
    ];
    stemedb(&arguments, true);
    let then: Vec<_> = stamps.range(..=until).map(|(_, id)| id.clone()).collect();
    assert_eq!(
        held(folder("then").as_ref(), stamps.values().cloned()),
        (then, Value::Array(Vec::new()))
    );

    let (_, said) = stemedb(
        &["restore", "--from", &address, "--data-dir", &folder("all")],
        false,
    );
    assert!(said.contains("is not empty"), "{said}");
    let newest = |piece: &PathBuf| fs::metadata(piece).unwrap().modified().unwrap();
    let is_of_log = |piece: &PathBuf| !piece.to_str().unwrap().contains("/list-");
    let pieces = backups(&kept).into_iter().filter(is_of_log);
    let piece = pieces.max_by_key(newest).unwrap();
    let mut bytes = fs::read(&piece).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&piece, bytes).unwrap();
    let name = piece.file_name().unwrap().to_str().unwrap();
    for arguments in [
        &["verify", "--backup", &address][..],
        &["restore", "--from", &address, "--data-dir", &folder("new")],
    ] {
        let (output, said) = stemedb(arguments, false);
        let printed = String::from_utf8_lossy(&output.stdout).into_owned() + &said;
        assert!(
            printed.contains(name) && printed.contains("damaged"),
            "{printed}"
        );
    }
}

#[test]
fn a_restore_to_an_earlier_time_brings_no_erased_record_back() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let server = NodeServer::start(
        path("node").as_ref(),
        &["--backup-address", &path("backups")],
    );
    let write = |value: &str| {
        let line = envelope_json(claim(&key(1), "test://it", "is", value, 1).envelope());
        let (_, taken) = post(&client(), &format!("{}/v1/assert", server.url), &line).unwrap();
        serde_json::from_str::<Value>(&taken).unwrap()
    };
    let erased = write("erased");
    let left = write("left");
    let order = |path: &str, body: &str| {
        post(
            &client(),
            &format!("{}{path}", server.admin_url),
            body.as_bytes(),
        )
        .unwrap()
    };
    assert_eq!(order("/v1/admin/backup", "").0, 200);
    assert_eq!(
        order("/v1/admin/erase", &format!("{{\"id\":{}}}", erased["id"])).0,
        200
    );
    assert_eq!(order("/v1/admin/backup", "").0, 200);
    server.kill();
    let until = left["received_at"].as_str().unwrap();
    stemedb(
        &[
            "restore",
            "--from",
            &path("backups"),
            "--data-dir",
            &path("new"),
            "--until",
            until,
        ],
        true,
    );
    let manifest = fs::read_to_string(path("new/wal/MANIFEST")).unwrap();
    let has_rows = manifest.starts_with("stemedb-log-manifest 5\n");
    assert!(has_rows, "the restored log would have to be converted");
    let server = NodeServer::start(path("new").as_ref(), &[]);
    let status = |id: &Value| {
        get(
            &client(),
            &format!("{}/v1/records/{}", server.url, id.as_str().unwrap()),
        )
        .0
    };
    assert_eq!((status(&erased["id"]), status(&left["id"])), (410, 200));
    server.terminate();
}

/// Runs a command that must succeed, preceded by the flags in `before`, and returns its stdout.
fn done(server: &NodeServer, before: &[&str], command: &[&str]) -> String {
    let at = ["--url", &server.url, "--admin-url", &server.admin_url];
    let (output, _) = stemedb(&[&at, before, command].concat(), true);
    String::from_utf8(output.stdout).unwrap()
}

/// All files and folders at and below a path.
fn tree(path: &Path) -> Vec<PathBuf> {
    let below = fs::read_dir(path).into_iter().flatten().flatten();
    let below = below.flat_map(|entry| tree(&entry.path()));
    below.chain([path.to_owned()]).collect()
}

/// Lists the files and folders at and below `path` that grant permissions to other users.
fn open_to_others(path: &str) -> Vec<PathBuf> {
    let is_open = |path: &PathBuf| {
        fs::metadata(path).is_ok_and(|about| about.permissions().mode() & 0o077 != 0)
    };
    tree(path.as_ref()).into_iter().filter(is_open).collect()
}

#[test]
fn a_closed_node_comes_back_closed_from_encrypted_backups_beside_those_of_another_cluster() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let [place, key_file, root] = ["backups", "backup.key", "root.key"].map(path);
    stemedb(&["keygen", "--backup", "--out", &key_file], true);
    let flags = ["--backup-address", &place, "--backup-key-file", &key_file];
    let live = NodeServer::start(path("live").as_ref(), &flags);
    let test = NodeServer::start(path("test").as_ref(), &flags[..2]);
    let write = |server: &NodeServer, value: &str| {
        let record = claim(&key(1), "test://it", "is", value, 1);
        let line = envelope_json(record.envelope());
        post(&client(), &format!("{}/v1/assert", server.url), &line).unwrap();
        record.id().to_string()
    };
    let [kept, erased] = ["marked-kept", "marked-erased"].map(|value| write(&live, value));
    let only_tested = write(&test, "tested");
    done(&test, &[], &["backup"]);
    let mut first_key = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    first_key.args(["--admin-url", &live.admin_url, "key", "create", "operators"]);
    first_key
        .args(["--root", "--out", &root])
        .env("STEMEDB_DATA_DIR", path("live"));
    assert!(first_key.output().unwrap().status.success());
    let as_root = ["--access-key", &root];
    done(
        &live,
        &as_root,
        &["key", "create", "team", "--read", "test://"],
    );
    done(&live, &as_root, &["backup"]);
    done(&live, &as_root, &["erase", &erased, "--yes", "--backups"]);
    let keys = done(&live, &as_root, &["key", "list", "--json"]);
    let health = get(&client(), &format!("{}/v1/health", live.url)).1;
    let name = serde_json::from_str::<Value>(&health).unwrap()["node_id"].clone();
    let own = Path::new(&place).join(name.as_str().unwrap());

    // While the missing pieces cannot be rewritten, the node reports its backup as failed.
    fs::remove_dir_all(own.join("pieces")).unwrap();
    fs::write(own.join("pieces"), "").unwrap();
    let at = ["--url", &live.url, "--admin-url", &live.admin_url];
    stemedb(&[&at[..], &as_root, &["backup"]].concat(), false);
    let mut status = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    status.args(at).args(as_root).args(["status", "--json"]);
    let mut findings = || String::from_utf8(status.output().unwrap().stdout).unwrap();
    assert!(findings().contains("backup_failed"));
    fs::remove_file(own.join("pieces")).unwrap();
    done(&live, &as_root, &["backup"]);
    assert!(!findings().contains("\"backup_"));
    live.kill();
    for file in tree(&own) {
        let bytes = fs::read(&file).unwrap_or_default();
        assert!(
            !String::from_utf8_lossy(&bytes).contains("marked"),
            "{file:?}"
        );
    }

    let new = path("new");
    let restore = ["restore", "--from", &place, "--data-dir", &new];
    let (_, asked) = stemedb(&restore, false);
    let line = asked
        .lines()
        .find(|line| line.contains(name.as_str().unwrap()));
    let choice: Vec<_> = line.unwrap().split_whitespace().take(2).collect();
    let (_, said) = stemedb(&[&restore[..], &choice].concat(), false);
    assert!(said.contains("backup.key_file"), "{said}");
    stemedb(&[&restore[..], &choice, &flags[2..]].concat(), true);
    stemedb(&["verify", "--backup", &place, flags[2], flags[3]], true);
    let server = NodeServer::start(new.as_ref(), &[]);
    assert_eq!(get(&client(), &format!("{}/v1/records", server.url)).0, 401);
    assert_eq!(done(&server, &as_root, &["key", "list", "--json"]), keys);
    let bearer = format!("Bearer {}", fs::read_to_string(&root).unwrap().trim());
    let status = |id: String| {
        let request = client().get(format!("{}/v1/records/{id}", server.url));
        request
            .header("authorization", &bearer)
            .send()
            .unwrap()
            .status()
    };
    assert_eq!([kept, erased, only_tested].map(status), [200, 410, 404]);
    let open = [&place, &new, &path("live")].map(|folder| open_to_others(folder));
    assert_eq!(open.concat(), [] as [PathBuf; 0]);

    // The key of the lost cluster is needed only until its successor has made a backup.
    server.kill();
    let new_key = path("new-backup.key");
    stemedb(&["keygen", "--backup", "--out", &new_key], true);
    let verify = ["verify", "--backup", &place, flags[2], &new_key];
    stemedb(&verify, false);
    let server = NodeServer::start(new.as_ref(), &[flags[0], &place, flags[2], &new_key]);
    done(&server, &as_root, &["backup"]);
    let said = String::from_utf8(stemedb(&verify, true).0.stdout).unwrap();
    assert!(said.contains("1 former node "), "{said}");
}

#[test]
#[ignore = "needs earlier releases"]
fn backups_of_released_nodes_are_united_only_if_their_records_show_one_cluster() {
    for program in released() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
        let place = path("backups");
        let flags = ["--backup-address", &place];
        let back_up = |program: &Path, name: &str, value: &str| {
            let data = path(name);
            let server =
                NodeServer::try_start_program(program, data.as_ref(), &flags, &[]).unwrap();
            for value in ["in both", value] {
                let line = envelope_json(claim(&key(1), "test://it", "is", value, 1).envelope());
                post(&client(), &format!("{}/v1/assert", server.url), &line).unwrap();
            }
            done(&server, &[], &["backup"]);
            server.terminate();
        };
        let restore = |name: &str, choice: &[&str], succeeds| {
            let arguments = [
                "restore",
                "--json",
                "--from",
                &place,
                "--data-dir",
                &path(name),
            ];
            let (output, said) = stemedb(&[&arguments[..], choice].concat(), succeeds);
            (
                serde_json::from_slice::<Value>(&output.stdout).unwrap_or_default(),
                said,
            )
        };
        back_up(&program, "live", "first");
        let node = fs::read_dir(&place)
            .unwrap()
            .next()
            .unwrap()
            .unwrap()
            .file_name();
        back_up(&program, "test", "tested");
        let (_, asked) = restore("new", &[], false);
        let node = node.to_str().unwrap();
        // Releases that support `restore --cluster` record the cluster id in their backups.
        let help = Command::new(&program).args(["restore", "--help"]).output();
        let choice = match String::from_utf8_lossy(&help.unwrap().stdout).contains("--cluster <") {
            true => format!("  (nodes {node}"),
            false => format!("--nodes {node}  (2 "),
        };
        assert!(asked.contains(&choice), "{asked}");
        assert_eq!(restore("new", &["--nodes", node], true).0["records"], 2);
        // A node continues its backups after an upgrade and after a downgrade.
        back_up(&crate::support::program(), "live", "second");
        let open = [&place, &path("live")].map(|folder| open_to_others(folder));
        assert_eq!(open.concat(), [] as [PathBuf; 0]);
        back_up(&program, "live", "third");
        let (report, _) = restore("again", &["--nodes", node], true);
        assert_eq!(report["records"], 4);
        assert!(report["cluster_id"].is_string(), "{report}");
    }
}
