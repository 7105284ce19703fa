//! The tools of `stemedb mcp`, as agents call them over HTTP.

mod chats;
mod everyday;
mod keys;
mod meaning;
mod scripted;

use crate::support::{NodeServer, client, program, without_load_notices};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// A node, and the folder of its data and keys.
struct MemoryNode(NodeServer, tempfile::TempDir);

/// The MCP server process of one agent, and its URL.
struct AgentServer(Child, String);

impl MemoryNode {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self(NodeServer::start(&folder.path().join("data"), &[]), folder)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = command(self.1.path(), &self.0.url, line);
        command.env("STEMEDB_ADMIN_URL", &self.0.admin_url);
        command
    }

    /// Runs a command as an operator on the node's machine, and returns what it prints.
    fn run(&self, line: &str) -> String {
        let output = self.command(line).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    fn agent(&self, flags: &str) -> AgentServer {
        AgentServer::start(self.1.path(), &self.0.url, flags)
    }
}

impl AgentServer {
    fn start(folder: &Path, url: &str, flags: &str) -> Self {
        let line = format!("mcp --http 127.0.0.1:0 --name {flags}");
        Self::spawn(&mut command(folder, url, &line))
    }

    fn spawn(command: &mut Command) -> Self {
        let mut server = command.stdout(Stdio::piped()).spawn().unwrap();
        let url = BufReader::new(server.stdout.take().unwrap()).lines().next();
        Self(server, url.unwrap().unwrap())
    }

    /// Calls a tool and returns its text, prefixed with `error: ` if the call failed.
    fn call(&self, headers: &[(&str, &str)], tool: &str, arguments: &Value) -> String {
        let mut request = client()
            .post(&self.1)
            .header("content-type", "application/json");
        request = request.header("accept", "application/json, text/event-stream");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let params = json!({"name": tool, "arguments": arguments});
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
        let response = request.body(call.to_string()).send().unwrap();
        let reply = response.text().unwrap();
        let result = &reply.parse::<Value>().unwrap()["result"];
        let text = result["content"][0]["text"].as_str().unwrap();
        match result["isError"] == true {
            true => format!("error: {text}"),
            false => text.to_owned(),
        }
    }
}

impl Drop for AgentServer {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

fn command(folder: &Path, url: &str, line: &str) -> Command {
    let mut command = Command::new(program());
    command.args(line.split(' ')).current_dir(folder);
    command.env("STEMEDB_URL", url).env("TZ", "UTC");
    command.envs([("STEMEDB_DATA_DIR", "data"), ("STEMEDB_KEY_DIR", "keys")]);
    command
}

#[test]
fn without_a_node_one_line_says_how_to_start_one() {
    let node = MemoryNode::start();
    let mut command = node.command("mcp");
    let ann = node.agent("ann");
    node.0.kill();
    let at_start = command
        .stdin(Stdio::null())
        .output()
        .map(without_load_notices)
        .unwrap()
        .stderr;
    let claim = json!({"subject": "a://b", "property": "is", "value": 1});
    for said in [
        String::from_utf8(at_start).unwrap(),
        ann.call(&[], "remember", &claim),
        ann.call(&[], "search", &json!({"words": "b"})),
    ] {
        let is_one_line = said.lines().count() == 1;
        assert!(is_one_line && said.contains("`stemedb serve`"), "{said}");
    }
}
