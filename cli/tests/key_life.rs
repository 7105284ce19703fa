//! The life cycle of access keys, driven by operator commands on the node's machine.

use crate::support::cluster::{ProcessCluster, until};
use crate::support::{NodeServer, client, program, without_load_notices};
use serde_json::json;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// A shell on the machine of a node.
struct NodeShell<'a> {
    folder: &'a Path,
    server: NodeServer,
}

impl NodeShell<'_> {
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(program());
        command
            .args(line.split(' '))
            .current_dir(self.folder)
            .env("STEMEDB_URL", &self.server.url)
            .env("STEMEDB_ADMIN_URL", &self.server.admin_url)
            .env("STEMEDB_DATA_DIR", "data")
            .env("STEMEDB_KEY_DIR", "agents");
        command
    }

    /// Runs a command, asserts that its status matches `succeeds`, and returns stdout and stderr.
    fn run(&self, line: &str, succeeds: bool) -> String {
        let done = self
            .command(line)
            .output()
            .map(without_load_notices)
            .unwrap();
        let printed = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
        assert_eq!(done.status.success(), succeeds, "{line}: {printed}");
        printed
    }

    /// Starts an MCP server, calls `ask` once with each `Origin` header, and returns the responses.
    fn ask_over_mcp(&self, flags: &str, origins: &[Option<&str>]) -> Vec<String> {
        let mut command = self.command(&format!("mcp --http 127.0.0.1:0{flags}"));
        let mut server = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(server.stdout.take().unwrap()).lines();
        let url = lines.next().unwrap().unwrap();
        let call = json!({
            "jsonrpc": "2.0", "id": 1, "method": "tools/call",
            "params": {"name": "ask", "arguments": {"subject": "hr://ada"}},
        });
        let ask = |origin: &Option<&str>| {
            let mut request = client()
                .post(&url)
                .header("content-type", "application/json")
                .header("accept", "application/json, text/event-stream");
            if let Some(origin) = origin {
                request = request.header("origin", *origin);
            }
            let answer = request.body(call.to_string()).send();
            let text = answer.and_then(|answer| answer.text());
            text.unwrap_or_else(|error| error.to_string())
        };
        let answers = origins.iter().map(ask).collect();
        server.kill().unwrap();
        server.wait().unwrap();
        answers
    }
}

#[test]
fn a_key_is_changed_and_warned_of_and_a_server_for_agents_lends_only_a_named_one() {
    let folder = tempfile::tempdir().unwrap();
    let shell = NodeShell {
        folder: folder.path(),
        server: NodeServer::start(&folder.path().join("data"), &[]),
    };
    shell.run("keygen", true);
    shell.run("assert hr://ada salary zebra", true);
    shell.run("key create ops --root --expires 3d", true);
    shell.run(
        "key create app --read geo:// --write geo:// --storage 1GiB --out app.key",
        true,
    );

    let unnamed = shell.ask_over_mcp("", &[None]);
    assert!(unnamed[0].contains("unauthorized"), "{unnamed:?}");
    shell.run("key update app --read hr:// --read geo://", true);
    let own = ["http://localhost:6274", "https://app.example.com"].map(Some);
    let foreign = ["https://example.com", "https://app.example.com:8", "null"].map(Some);
    let flags = " --access-key app.key --origin https://app.example.com";
    let named = shell.ask_over_mcp(flags, &[&[None][..], &own, &foreign].concat());
    let shown: Vec<_> = named.iter().map(|text| text.contains("zebra")).collect();
    assert_eq!(shown, [true, true, true, false, false, false], "{named:?}");

    // A key at its storage limit can still undo an import, and an import that does not fit replaces
    // nothing.
    let import = |values: [&str; 2], succeeds| {
        let lines = values.map(|value| {
            let object = json!({"type": "Text", "value": value});
            json!({"subject": "geo://ch", "predicate": "speaks", "object": object, "source": "S"})
        });
        let lines = format!("{}\n{}\n", lines[0], lines[1]);
        std::fs::write(folder.path().join("claims.ndjson"), lines).unwrap();
        shell.run("--access-key app.key import claims.ndjson", succeeds)
    };
    let imported = import(["German", "French"], true);
    shell.run("key update app --storage 1", true);
    assert!(import(["German", "Italian"], false).contains("storage_exceeded"));
    let claims = shell.run("query geo://ch speaks --lens none --json", true);
    for reason in ["retracted", r#""dropped""#, r#""outdated""#] {
        assert!(!claims.contains(reason), "{claims}");
    }
    let (_, name) = imported.split_once("imports undo ").unwrap();
    let name = name.split([' ', '\n', '`']).next().unwrap();
    shell.run(&format!("--access-key app.key imports undo {name}"), true);

    let status = || String::from_utf8(shell.command("status").output().unwrap().stdout).unwrap();
    assert!(
        status().contains("the last root key expires: `ops`"),
        "{}",
        status()
    );
    assert!(
        shell
            .run("key rotate ops", true)
            .contains("--expires changes that")
    );
    shell.run("key rotate ops --expires never", true);
    assert!(!status().contains("root key"), "{}", status());
    assert!(
        shell
            .run("key revoke ops", true)
            .contains("that was the last root key")
    );
    assert!(
        status().contains("every root key has expired or been revoked"),
        "{}",
        status()
    );
}

#[test]
fn the_first_key_warns_of_a_node_that_it_cannot_reach() {
    let mut cluster = ProcessCluster::start(3);
    cluster.done(0, &["node", "activate", "2"]);
    cluster.kill(2);
    until("the others miss the node and have a leader", || {
        let glance = cluster.glance(0)?;
        let is_missed = glance["nodes_up"] == 2 && glance["leader"].is_string();
        is_missed.then_some(()).ok_or(glance.to_string())
    });
    let create = |name| {
        let mut command = Command::new(program());
        command.args(["key", "create", name, "--root"]);
        command.env("STEMEDB_ADMIN_URL", cluster.admins[0].url());
        command.env("STEMEDB_DATA_DIR", cluster.data_dir(0));
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    let warning = "the first key has not reached 1 node";
    assert!(create("first").contains(warning));
    assert!(!create("second").contains(warning));
}
