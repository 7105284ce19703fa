//! Real nodes lose their disks, all of them, and come back from their backups as one node, up to
//! any point in time.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, claim, client, get, key, post, vote};
use api::json::{envelope_json, submit_path};
use model::lens::Lens;
use model::{AgentId, Stamp};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// How many claims are written.
const CLAIMS: u64 = 60;

/// Runs the program, which must or must not succeed.
fn stemedb(arguments: &[&str], succeeds: bool) -> (Output, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_stemedb"))
        .args(arguments)
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    assert_eq!(output.status.success(), succeeds, "{arguments:?}: {said}");
    (output, said)
}

/// What a node says of a time that has passed, by every lens.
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

/// Which of these records a node on a folder has, and who is a curator there.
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

/// What the page on full disks tells to delete from a node's folder.
fn strangers(folder: &Path) -> Vec<String> {
    let page = include_str!("../../docs/runbooks/disk-full.md");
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
    // Claims, and in the end a vote on the first.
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
    // To send a record again tells under which stamp it is kept.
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
    let piece = backups(&kept).pop().unwrap();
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
