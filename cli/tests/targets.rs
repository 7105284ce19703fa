//! A command acts on the database that the user named, whatever else the environment points to.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::folder::NodeFolder;
use crate::support::{NodeServer, client, copy_folder, get, program};
use crate::upgrade::releases_with_format;
use serde_json::Value;
use std::process::Output;

const ERASE: &str = "record erase --subject p://ada --yes";
/// An address at which nothing listens.
const NOBODY: &str = "http://127.0.0.1:1";

/// A node that knows Ada's town. Commands have both of its addresses in their environment.
fn node_with_ada() -> NodeFolder {
    let node = NodeFolder::start();
    node.write("people.csv", "name,town\nada,Leeds\n");
    node.run("import people.csv --subject p://{name}");
    node
}

fn has_ada(node: &NodeFolder) -> bool {
    node.prints("query p://ada town").contains("Leeds")
}

fn cluster_id(url: &str) -> String {
    let health: Value = get(&client(), &format!("{url}/v1/health"))
        .1
        .parse()
        .unwrap();
    health["cluster_id"].as_str().unwrap().to_owned()
}

/// Checks that a command has printed no result, and has named these addresses.
#[track_caller]
fn assert_refused(output: &Output, code: i32, addresses: [&str; 2]) {
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.code() == Some(code)
            && output.stdout.is_empty()
            && addresses.iter().all(|address| said.contains(address)),
        "{output:?}"
    );
}

#[test]
fn no_command_uses_the_addresses_of_two_databases() {
    let (production, staging) = (node_with_ada(), node_with_ada());
    let (url, admin) = (&staging.node.url, &production.node.admin_url);
    for command in [
        ERASE,
        "status",
        "backup",
        "learn",
        "node list",
        "node activate 4",
        "node ok-to-stop",
        "node repair --accept-loss",
        "key add ops --root",
        "agent curator list",
        "cluster audit",
        "cluster doctor",
        "cluster config set --agents-open false",
        "import people.csv --apply-rulings",
    ] {
        let output = production.output(&format!("{command} --url {url}"));
        assert_refused(&output, 2, [url, admin]);
    }
    let mut in_environment = production.command(ERASE);
    let output = in_environment.env("STEMEDB_URL", url).output().unwrap();
    assert_refused(&output, 2, [url, admin]);
    let both_typed = production.output(&format!("{ERASE} --url {url} --admin-url {admin}"));
    assert_refused(&both_typed, 2, [url, admin]);
    for command in ["cluster audit", "key login", "key logout"] {
        let output = staging.output(&format!("{command} --admin-url {admin}"));
        assert_refused(&output, 2, [url, admin]);
    }
    assert!(has_ada(&production) && has_ada(&staging));

    // A typed admin address alone names its database, also beside a folder in the environment.
    staging.run("import people.csv --subject p://{name} --url ./db");
    let mut typed = staging.command(&format!("{ERASE} --admin-url {admin}"));
    assert!(
        typed
            .env("STEMEDB_URL", "./db")
            .output()
            .unwrap()
            .status
            .success()
    );
    assert!(
        staging
            .prints("query p://ada town --url ./db")
            .contains("Leeds")
    );
    assert!(!has_ada(&production) && has_ada(&staging));
}

#[test]
fn a_copy_of_a_data_folder_is_another_database() {
    let NodeFolder { node, folder } = node_with_ada();
    node.terminate();
    let [data, copy] = ["data", "copy"].map(|name| folder.path().join(name));
    copy_folder(&data, &copy);
    let node = NodeServer::start(&data, &[]);
    let (original, copy) = (NodeFolder { node, folder }, NodeServer::start(&copy, &[]));
    let output = original.output(&format!("{ERASE} --url {}", copy.url));
    assert_refused(&output, 2, [&copy.url, &original.node.admin_url]);
}

#[test]
fn a_copy_of_a_cluster_is_another_database_at_any_of_its_nodes() {
    let mut production = ProcessCluster::start(3);
    let mut staging = ProcessCluster::prepare(3);
    production.terminate(1);
    copy_folder(&production.data_dir(1), &staging.data_dir(1));
    production.run(1);
    staging.run(1);
    until("the original is whole", || production.whole());
    let url = staging.clients[1].url();
    until("the copy is refused", || {
        let output = production.command(0, &["node", "list", "--url", url]);
        let said = String::from_utf8(output.stderr).unwrap();
        let is_refused = output.status.code() == Some(2) && said.contains("two copies");
        is_refused.then_some(()).ok_or(said)
    });

    // Gossip has not yet noticed that the original is down.
    production.kill(1);
    let erase = Vec::from_iter(ERASE.split(' ').chain(["--url", url]));
    let output = production.command(0, &erase);
    assert_refused(&output, 1, [url, production.admins[0].url()]);
    assert!(String::from_utf8_lossy(&output.stderr).contains("may run on a copy"));
}

#[test]
fn an_address_that_is_down_lets_no_other_database_stand_in() {
    let node = node_with_ada();
    let admin = &node.node.admin_url;
    for command in [ERASE, "status"] {
        let output = node.output(&format!("{command} --url {NOBODY}"));
        assert_refused(&output, 1, [NOBODY, admin]);
    }
    for command in ["status", "status --ready"] {
        let output = node.output(&format!("{command} --admin-url {NOBODY}"));
        assert_refused(&output, 1, [NOBODY, NOBODY]);
    }
    let without_balancer = |line| {
        let mut command = node.command(line);
        command.env("STEMEDB_URL", NOBODY).output().unwrap()
    };
    assert_refused(&without_balancer(ERASE), 1, [NOBODY, admin]);
    let status = without_balancer("status");
    let warned = String::from_utf8_lossy(&status.stderr).contains("cannot tell whether");
    assert!(status.status.success() && warned, "{status:?}");
    assert!(has_ada(&node));
}

#[test]
fn two_nodes_of_one_cluster_agree_even_if_the_one_at_the_url_is_down() {
    let mut cluster = ProcessCluster::start(3);
    let url = cluster.clients[1].url().to_owned();
    let status = cluster.command(0, &["status", "--url", &url]);
    let warned = String::from_utf8_lossy(&status.stderr).contains("not about the one at");
    assert!(status.status.success() && warned, "{status:?}");
    cluster.kill(1);
    cluster.done(0, &["node", "list", "--url", &url]);
}

#[test]
fn what_cannot_be_undone_names_its_database() {
    let node = node_with_ada();
    let (url, admin) = (&node.node.url, &node.node.admin_url);
    let id = cluster_id(url);
    let named = format!("database: {url}, cluster {id}, admin listener {admin}\n");
    let preview = "record erase --subject p://ada";
    for command in [
        preview,
        ERASE,
        "node activate 4 --plan",
        "node repair --accept-loss",
    ] {
        let printed = node.prints(command);
        assert!(printed.starts_with(&named), "{command}: {printed}");
        let expected = serde_json::json!({"cluster_id": id, "url": url, "admin_url": admin});
        assert_eq!(node.json(command)["database"], expected, "{command}");
    }
}

#[test]
fn verify_reads_the_folder_that_the_url_names() {
    let node = node_with_ada();
    node.run("import people.csv --subject p://{name} --url ./db");
    // The default data folder is that of the running node, which cannot be verified.
    node.run("record verify --url ./db");
}

#[test]
#[ignore = "needs earlier releases"]
fn a_node_of_an_earlier_release_is_known_by_its_id_and_exports_no_mere_share() {
    for release in releases_with_format(3) {
        let mut cluster = ProcessCluster::prepare(3);
        for node in 0..3 {
            cluster.install(node, &release);
            cluster.run(node);
        }
        until("the released nodes are one cluster", || cluster.whole());
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("data");
        let node = NodeServer::try_start_program(&release, &data, &[], &[]).unwrap();
        let single = NodeFolder { node, folder };
        cluster.terminate(0);
        cluster.install(0, program());
        cluster.run(0);
        until("the mixed nodes are one cluster", || cluster.whole());

        for (url, admin) in [(0, 1), (1, 0), (1, 2)] {
            cluster.done(
                admin,
                &["node", "list", "--url", cluster.clients[url].url()],
            );
        }
        let stranger = cluster.command(1, &["node", "list", "--url", &single.node.url]);
        assert_refused(&stranger, 2, [&single.node.url, cluster.admins[1].url()]);

        single.run("record export");
        cluster.done(0, &["record", "export"]);
        cluster.done(1, &["record", "export", "--node-only"]);
        let share = cluster.command(1, &["record", "export"]);
        assert_refused(&share, 1, [cluster.clients[1].url(), "--node-only"]);
    }
}
