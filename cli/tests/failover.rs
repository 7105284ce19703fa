//! Commands against nodes that refuse, pause, or give stale answers.

use crate::support::folder::NodeFolder;
use crate::support::{NodeServer, client, get};
use axum::http::{HeaderMap, StatusCode, Uri};
use std::sync::{Arc, Mutex};
use tokio::runtime::Runtime;

/// A server that gives every request the same response, marked as stale.
struct StaleNode {
    url: String,
    /// A line for each request: its URI, after `current ` if it asked for current data.
    asked: Arc<Mutex<String>>,
    _runtime: Runtime,
}

impl StaleNode {
    fn start(status: StatusCode, body: String) -> Self {
        let asked = Arc::<Mutex<String>>::default();
        let noted = Arc::clone(&asked);
        let node = axum::Router::new().fallback(move |uri: Uri, headers: HeaderMap| {
            let read = headers.get(api_types::READ_HEADER);
            let read = read.map_or("", |value| value.to_str().unwrap());
            noted.lock().unwrap().push_str(&format!("{read} {uri}\n"));
            // A node with a hung disk is still alive.
            let is_health = uri.path() == "/v1/health";
            let status = if is_health { StatusCode::OK } else { status };
            std::future::ready((status, [(api_types::STALE, "true")], body.clone()))
        });
        let runtime = Runtime::new().unwrap();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0");
        let listener = runtime.block_on(listener).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        runtime.spawn(axum::serve(listener, node).into_future());
        Self {
            url,
            asked,
            _runtime: runtime,
        }
    }
}

#[test]
fn commands_leave_a_refusing_node_and_read_current_data_if_they_write() {
    let office = NodeFolder::start();
    office.add_curator();
    office.write("towns.csv", "id,size\n1,2\n");
    let sick = StaleNode::start(StatusCode::SERVICE_UNAVAILABLE, "{}".to_owned());
    for (line, writes) in [
        (
            "import towns.csv --subject town://{id} --source atlas",
            true,
        ),
        ("record value add town://1 rivers Aare", true),
        ("alias add town://one town://1", true),
        ("predicate set rivers --many", true),
        ("alias list", false),
        ("show table", false),
        ("show feed", false),
    ] {
        let said = office.run(&format!("{line} --url {},{}", sick.url, office.node.url));
        assert!(said.contains("Continuing at"), "{line}: {said}");
        let asked = std::mem::take(&mut *sick.asked.lock().unwrap());
        assert_eq!(asked.contains("current /"), writes, "{line}: {asked}");
    }
}

#[test]
fn a_stale_answer_warns_once_and_leaves_the_output_alone() {
    let office = NodeFolder::start();
    office.run("identity add --name ann");
    office.run("assert town://1 size 2");
    let (_, page) = get(&client(), &format!("{}/v1/table", office.node.url));
    let stale = StaleNode::start(StatusCode::OK, page);
    let line = format!("show table --json --url {}", stale.url);
    let output = office.command(&line).output().unwrap();
    let [rows, said] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
    assert!(
        rows.contains("town://1") && !rows.contains("stale"),
        "{rows}"
    );
    assert_eq!(said.matches("may be stale").count(), 1, "{said}");
}

#[test]
fn a_forged_trace_fails_with_json_too() {
    let office = NodeFolder::start();
    office.run("identity add --name ann");
    let receipt = office.json("assert town://1 name Bern");
    let line = format!("show trace {} --json", receipt["id"].as_str().unwrap());
    let forger = StaleNode::start(StatusCode::OK, office.prints(&line).replace("Bern", "Biel"));
    let output = office.output(&format!("{line} --url {}", forger.url));
    assert_eq!(output.status.code(), Some(3), "{output:?}");
}

#[test]
fn a_decomposed_predicate_finds_its_claims() {
    let office = NodeFolder::start();
    office.run("identity add --name ann");
    office.run("assert town://1 caf\u{e9} Odeon");
    for view in ["feed", "report"] {
        let shown = office.prints(&format!("show {view} town://1 cafe\u{301}"));
        assert!(shown.contains("Odeon"), "{shown}");
    }
}

#[test]
#[ignore = "a slow variant"]
fn a_command_names_the_paused_node_that_it_waits_for() {
    let office = NodeFolder::start();
    let paused = NodeServer::start(&office.folder.path().join("paused"), &[]);
    paused.signal("STOP");
    let line = format!("alias list --url {},{}", paused.url, office.node.url);
    let output = office.command(&line).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let notice = format!("Waiting for {} to answer GET /v1/aliases", paused.url);
    assert!(output.stderr.starts_with(notice.as_bytes()), "{output:?}");
}
