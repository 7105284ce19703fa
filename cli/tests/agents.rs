//! Clients in other languages against a real node. `ISSUER_PYTHON` must name a Python with the
//! packages in `support/issuer.txt`, including the official MCP client and the notebook
//! dependencies.

use crate::support::{NodeServer, copy_folder, program};
use std::ffi::OsString;
use std::path::Path;
use std::process::Command;

/// Returns the interpreter in `ISSUER_PYTHON`, or `None` to skip the test. Panics if it is unset in
/// CI.
fn python() -> Option<OsString> {
    let python = std::env::var_os("ISSUER_PYTHON");
    if python.is_none() {
        assert!(std::env::var_os("CI").is_none(), "ISSUER_PYTHON is not set");
        eprintln!("left out: ISSUER_PYTHON is not set");
    }
    python
}

#[test]
fn two_agents_share_a_memory_and_contradict_each_other() {
    let Some(python) = python() else { return };
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(&folder.path().join("data"), &[]);
    let talked = Command::new(python)
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/tests/support/agents.py"
        ))
        .arg(program())
        .arg(&server.url)
        .arg(folder.path().join("keys"))
        .status();
    assert!(talked.unwrap().success());
}

#[test]
fn a_notebook_draws_what_sources_disagree_on() {
    let Some(python) = python() else { return };
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(&folder.path().join("data"), &[]);
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/notebook");
    let notebook = folder.path().join("notebook");
    copy_folder(Path::new(example), &notebook);
    let path = std::env::var_os("PATH").unwrap_or_default();
    let program = program();
    let programs = program.parent().map(Path::to_owned);
    let programs = programs.into_iter().chain(std::env::split_paths(&path));
    let drawn = Command::new(python)
        .arg("chart.py")
        .current_dir(&notebook)
        .env("PATH", std::env::join_paths(programs).unwrap())
        .env("STEMEDB_URL", &server.url)
        .env("STEMEDB_KEY_DIR", folder.path().join("keys"))
        .env("MPLBACKEND", "agg")
        .status();
    assert!(drawn.unwrap().success());
    let chart = std::fs::read(notebook.join("doses.png")).unwrap();
    assert!(chart.starts_with(b"\x89PNG") && chart.len() > 4_096);
}

#[test]
fn javascript_signs_as_a_node_does_and_speaks_to_one() {
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    let tested = Command::new("node")
        .args(["--test", "--test-reporter=tap"])
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../sdk/javascript"))
        .env("STEMEDB_URL", &server.url)
        .env("STEMEDB", program())
        .output();
    let Ok(tested) = tested else {
        assert!(std::env::var_os("CI").is_none(), "there is no Node.js");
        eprintln!("left out: there is no Node.js");
        return;
    };
    let said = String::from_utf8_lossy(&tested.stdout);
    assert!(tested.status.success(), "{said}");
    assert!(said.contains("# pass 55"), "{said}");
}

#[test]
fn a_client_made_of_the_description_works_on_every_route() {
    const AUTHOR: &str = "8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c";
    let Some(python) = python() else { return };
    let folder = tempfile::tempdir().unwrap();
    let server = NodeServer::start(folder.path(), &[]);
    // Only the gold standards of curators are listed.
    let added = Command::new(program())
        .args(["--admin-url", &server.admin_url, "curator", "add", AUTHOR])
        .status();
    assert!(added.unwrap().success());
    let project = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
    let used = Command::new(python)
        .arg(format!("{project}/cli/tests/support/generated_client.py"))
        .arg(program())
        .args([&server.url, &server.admin_url])
        .arg(folder.path())
        .arg(format!("{project}/sdk/openapi-python-client.yaml"))
        .arg(format!("{project}/model/vectors/records.json"))
        .status();
    assert!(used.unwrap().success());
}
