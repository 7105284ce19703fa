//! The tools of `stemedb mcp`, as agents call them over HTTP.

use crate::support::{NodeServer, client, program};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

/// A node, and the folder of its data and keys.
struct MemoryNode(NodeServer, tempfile::TempDir);

/// A server for one agent, and its address.
struct AgentServer(Child, String);

impl MemoryNode {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        Self(NodeServer::start(&folder.path().join("data"), &[]), folder)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(program());
        command.args(line.split(' ')).current_dir(self.1.path());
        command
            .env("STEMEDB_URL", &self.0.url)
            .env("STEMEDB_ADMIN_URL", &self.0.admin_url);
        command
            .env("STEMEDB_DATA_DIR", "data")
            .env("STEMEDB_KEY_DIR", "keys");
        command
    }

    fn agent(&self, flags: &str) -> AgentServer {
        let mut command = self.command(&format!("mcp --http 127.0.0.1:0 --name {flags}"));
        let mut server = command.stdout(Stdio::piped()).spawn().unwrap();
        let url = BufReader::new(server.stdout.take().unwrap()).lines().next();
        AgentServer(server, url.unwrap().unwrap())
    }
}

impl AgentServer {
    fn call_with(&self, authorization: Option<&str>, tool: &str, arguments: &Value) -> String {
        let mut request = client()
            .post(&self.1)
            .header("content-type", "application/json");
        request = request.header("accept", "application/json, text/event-stream");
        if let Some(authorization) = authorization {
            request = request.header("authorization", authorization);
        }
        let params = json!({"name": tool, "arguments": arguments});
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params});
        let body = request
            .send(call.to_string())
            .unwrap()
            .body_mut()
            .read_to_string();
        let reply: Value = body.unwrap().parse().unwrap();
        reply["result"]["content"][0]["text"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Calls a tool, on the user's allergy unless the arguments name something else.
    #[track_caller]
    fn says(&self, tool: &str, mut arguments: Value, expected: &str) {
        if arguments.get("subject").is_none() && ["remember", "forget", "ask"].contains(&tool) {
            arguments["subject"] = json!("person://jon-smith");
            arguments["property"] = json!("allergy");
        }
        let said = self.call_with(None, tool, &arguments);
        assert!(
            format!("{said}$").contains(expected),
            "{tool} {arguments}: {said}"
        );
    }
}

impl Drop for AgentServer {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}

#[test]
fn a_list_grows_and_shrinks_in_order_and_no_earlier_one_returns() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    ann.says(
        "remember",
        json!({"value": "dust"}),
        "Stored, and it holds.$",
    );
    ann.says(
        "remember",
        json!({"value": "nuts"}),
        r#"It replaces your "dust"."#,
    );
    ann.says(
        "remember",
        json!({"value": ["milk", 7], "add": true}),
        r#"now ["nuts", "milk", 7].$"#,
    );
    ann.says(
        "remember",
        json!({"value": "Milk", "add": true}),
        "You had that already",
    );
    ann.says(
        "forget",
        json!({"value": "MILK"}),
        r#"allergy: ["nuts", 7] (ann).$"#,
    );
    ann.says(
        "remember",
        json!({"value": "milk", "add": true}),
        r#"now ["nuts", 7, "milk"].$"#,
    );
    ann.says("ask", json!({}), r#"holds: ["nuts", 7, "milk"] (ann, "#);
    ann.says("forget", json!({"value": "soy"}), "you have no such claim");
    ann.says(
        "forget",
        json!({"value": ["nuts", 7, "milk"]}),
        "Forgot allergy",
    );
    ann.says("ask", json!({}), "nothing holds");
}

#[test]
fn a_write_tells_who_holds_what_and_agreement_is_support() {
    let node = MemoryNode::start();
    let [ann, bob] = ["ann", "bob"].map(|name| node.agent(name));
    ann.says(
        "remember",
        json!({"value": "nuts", "confidence": 1}),
        "it holds",
    );
    bob.says(
        "remember",
        json!({"value": "soy"}),
        "but it does not hold.\nholds: \"nuts\" (ann)\n",
    );
    bob.says("ask", json!({}), "1 of 2 sources, ann.");
    bob.says(
        "contested",
        json!({}),
        r#""nuts" (ann) against "soy" (bob)$"#,
    );
    bob.says(
        "search",
        json!({"words": "zebra", "limit": 0}),
        "limit: expected",
    );
    bob.says(
        "remember",
        json!({"value": "Nuts"}),
        "Stored, and it holds.\nIt replaces",
    );
    ann.says("ask", json!({}), "\nsupports: \"Nuts\" (bob, ");
}

#[test]
fn near_names_are_pointed_out_and_a_forgotten_subject_is_gone() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    let claim = |subject, property| json!({"subject": subject, "property": property, "value": 1});
    ann.says(
        "remember",
        claim("person://jon-smith", "allergy"),
        "holds.$",
    );
    ann.says(
        "remember",
        claim("person://jon-smith", "allergies"),
        "but near allergy.",
    );
    ann.says(
        "ask",
        json!({"subject": "person://Jon_Smith"}),
        "subject person://jon-smith?$",
    );
    ann.says(
        "remember",
        claim("person://john-smith", "age"),
        "but near person://jon-smith.",
    );
    ann.says(
        "subjects",
        json!({"limit": 1.0}),
        "person://john-smith\nThere is more",
    );
    let forgotten = "Forgot allergies: 1.\nForgot allergy: 1.$";
    ann.says(
        "forget",
        json!({"subject": "person://jon-smith"}),
        forgotten,
    );
    ann.says("subjects", json!({}), "person://john-smith$");
}

#[test]
fn a_client_with_a_key_never_gets_the_rights_of_the_server() {
    let node = MemoryNode::start();
    for line in [
        "ops --root --out ops.key",
        "app --read geo:// --write geo:// --out app.key",
    ] {
        assert!(
            node.command(&format!("key add {line}"))
                .output()
                .unwrap()
                .status
                .success()
        );
    }
    let key = std::fs::read_to_string(node.1.path().join("app.key")).unwrap();
    let key = format!("Bearer {}", key.trim());
    let ann = node.agent("ann --access-key ops.key");
    let stores = |key, subject| {
        let claim = json!({"subject": subject, "property": "is", "value": 1});
        ann.call_with(key, "remember", &claim).starts_with("Stored")
    };
    assert!(stores(None, "hr://ada") && stores(Some(&key), "geo://ch"));
    assert!(!stores(Some(&key), "hr://bob") && !stores(Some("Bearer sdb_0"), "geo://ch"));
    node.agent("bob")
        .says("ask", json!({}), "Authorization: Bearer");
}

#[test]
fn without_a_node_one_line_says_how_to_start_one() {
    let node = MemoryNode::start();
    let mut command = node.command("mcp");
    node.0.kill();
    let said = String::from_utf8(command.stdin(Stdio::null()).output().unwrap().stderr).unwrap();
    assert!(
        said.lines().count() == 1 && said.contains("`stemedb serve`"),
        "{said}"
    );
}
