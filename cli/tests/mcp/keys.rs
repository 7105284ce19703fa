//! Tests which access key an MCP tool call uses.

use super::{AgentServer, MemoryNode};
use serde_json::json;

/// Creates an access key, and returns it as an `Authorization` header value.
fn key(node: &MemoryNode, name: &str, rights: &str) -> String {
    node.run(&format!("key add {name} {rights} --out {name}.key"));
    let key = std::fs::read_to_string(node.1.path().join(format!("{name}.key")));
    format!("Bearer {}", key.unwrap().trim())
}

fn stores(server: &AgentServer, headers: &[(&str, &str)], subject: &str) -> bool {
    let claim = json!({"subject": subject, "property": "is", "value": 1});
    let said = server.call(headers, "remember", &claim);
    said.starts_with("Stored")
}

#[test]
fn a_client_with_a_key_never_gets_the_rights_of_the_server() {
    let node = MemoryNode::start();
    key(&node, "ops", "--root");
    let app = key(&node, "app", "--read geo:// --write geo://");
    let ann = node.agent("ann --access-key ops.key");
    let own = [("authorization", app.as_str())];
    assert!(stores(&ann, &[], "hr://ada"));
    assert!(stores(&ann, &own, "geo://ch") && !stores(&ann, &own, "hr://bob"));
    let found = ann.call(&own, "search", &json!({"words": "ada"}));
    assert!(
        !found.contains("hr://") && !found.contains("error"),
        "{found}"
    );

    let unknown = format!("Bearer sdb_{}_{}", "0".repeat(16), "0".repeat(64));
    node.run("key remove app");
    for wrong in ["Bearer sdb_0", &unknown, &app] {
        let headers = [("authorization", wrong)];
        assert!(!stores(&ann, &headers, "geo://ch"), "{wrong}");
        let said = ann.call(&headers, "ask", &json!({"subject": "hr://ada"}));
        assert!(said.ends_with("`Authorization: Bearer sdb_…`"), "{said}");
    }
}

#[test]
fn the_token_of_a_proxy_changes_nothing() {
    let node = MemoryNode::start();
    let proxy = ("authorization", "Bearer eyJhbGciOiJub25lIn0.e30.");
    let keyless = node.agent("bob");
    assert!(stores(&keyless, &[proxy], "hr://ada"));

    key(&node, "ops", "--root");
    let app = key(&node, "app", "--read geo:// --write geo://");
    let ann = node.agent("ann --access-key ops.key");
    assert!(stores(&ann, &[proxy], "hr://ada") && !stores(&keyless, &[proxy], "hr://ada"));
    let both = [proxy, ("stemedb-access-key", app.as_str())];
    assert!(stores(&keyless, &both, "geo://ch") && !stores(&ann, &both, "hr://ada"));
}

#[test]
fn a_key_that_may_only_write_or_only_slowly_is_enough_to_remember() {
    let node = MemoryNode::start();
    key(&node, "ops", "--root");
    let ann = node.agent("ann");
    for (name, rights) in [
        ("blind", "--write a://"),
        ("slow", "--read a:// --write a:// --rate 1"),
    ] {
        let key = key(&node, name, rights);
        let subject = format!("a://{name}");
        assert!(stores(&ann, &[("authorization", &key)], &subject), "{name}");
    }
}

#[test]
fn an_act_reaches_only_the_aliases_that_its_key_reads_and_writes() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    assert!(stores(&ann, &[], "hr://ada"));
    node.run("agent curator add ann");
    node.run("record add alias hr://ada app://ada --key ann");
    key(&node, "ops", "--root");
    for (name, rights, expected) in [
        ("blind", "--write app://", "needs a key that may read"),
        ("narrow", "--read app:// --write app://", "no such claim"),
        ("reader", "--read * --write app://", "may not write"),
        ("wide", "--read * --write *", "Forgot is: 1."),
    ] {
        let key = key(&node, name, rights);
        let said = ann.call(
            &[("authorization", &key)],
            "forget",
            &json!({"subject": "app://ada"}),
        );
        assert!(said.contains(expected), "{name}: {said}");
    }
}
