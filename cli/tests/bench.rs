//! `stemedb cluster bench` against a real node: its counts match the records on the node.

use crate::support::NodeServer;
use serde_json::Value;
use std::process::{Command, Output};
use stemedb_client::NodeClient;

fn bench(server: &NodeServer, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stemedb"));
    command
        .args(["bench", "--json", "--url", &server.url, "--seconds", "1"])
        .args(arguments)
        .output()
        .unwrap()
}

fn report(output: &Output) -> Value {
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    serde_json::from_slice(&output.stdout).unwrap()
}

fn records(server: &NodeServer) -> u64 {
    let status = NodeClient::new(&server.admin_url)
        .unwrap()
        .get("/v1/admin/status", &[])
        .unwrap()
        .taken()
        .unwrap();
    status["records"].as_u64().unwrap()
}

#[test]
fn everything_that_is_sent_is_stored_and_reaches_the_feed() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let plot = folder.path().join("latency.svg");
    let mix = "write=2,batch:all=1,skeptic=1";
    let sizes = [
        "--rate",
        "40",
        "--records",
        "30",
        "--batch",
        "5",
        "--rivals",
        "3",
        "--subscribers",
        "2",
    ];
    let found = report(&bench(
        &server,
        &[
            &["--mix", mix, "--plot", plot.to_str().unwrap()],
            &sizes[..],
        ]
        .concat(),
    ));
    let run = &found["runs"][0];
    let answered: Vec<_> = run["requests"]
        .as_array()
        .unwrap()
        .iter()
        .map(|kind| kind["answered"].as_u64())
        .collect();
    assert_eq!(answered, [Some(20), Some(10), Some(10)], "{found:#}");
    assert_eq!(run["failures"], serde_json::json!({}));
    assert_eq!(
        (
            run["feed"]["expected"].as_u64(),
            run["feed"]["heard"].as_u64()
        ),
        (Some(140), Some(140)),
        "{found:#}"
    );
    assert_eq!(records(&server), 30 + 20 + 50);
    assert!(std::fs::read_to_string(plot).unwrap().contains("</svg>"));

    let too_much = bench(&server, &["--rate", "4000000000", "--mix", "write"]);
    assert_eq!(
        too_much.status.code(),
        Some(2),
        "{}",
        String::from_utf8_lossy(&too_much.stderr)
    );
}

#[test]
fn the_same_seed_writes_nothing_new() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    for _ in 0..2 {
        report(&bench(
            &server,
            &["--rate", "20", "--mix", "write", "--seed", "7"],
        ));
        assert_eq!(records(&server), 20);
    }
}

#[test]
fn it_measures_with_a_key_and_is_slowed_by_its_limits() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let key = |scopes: &[&str], name: &str| {
        let file = folder.path().join(name);
        let made = Command::new(env!("CARGO_BIN_EXE_stemedb"))
            .args(["key", "create", name, "--out", file.to_str().unwrap()])
            .args(["--admin-url", &server.admin_url])
            .args(scopes)
            .env("STEMEDB_DATA_DIR", folder.path())
            .output()
            .unwrap();
        assert!(made.status.success(), "{made:?}");
        file.to_str().unwrap().to_owned()
    };
    key(&["--root"], "root");
    let mix = ["--rate", "40", "--mix", "write", "--access-key"];
    let limited = key(
        &["--write", "*", "--feed", "--read", "*", "--rate", "10"],
        "app",
    );
    let found = report(&bench(&server, &[&mix[..], &[&limited]].concat()));
    let run = &found["runs"][0];
    let answered = run["requests"][0]["answered"].as_u64().unwrap();
    assert!((10..=21).contains(&answered), "{found:#}");
    let failures = run["failures"].to_string();
    assert!(failures.contains("429"), "{failures}");
}
