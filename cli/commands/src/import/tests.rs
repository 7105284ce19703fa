//! Tests imports against a fake node, which identifies lines by their bytes and can be made to
//! refuse or fail.

use super::*;
use crate::samples;
use axum::Router;
use axum::http::StatusCode;
use axum::routing::{get, post};
use host::lock;
use model::Timestamp;
use signing::key_folder::KeyFolder;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::sync::{Arc, Mutex};

/// The fake node's state: the lines received and the failures still to inject.
#[derive(Default)]
struct PlayedNode {
    lines: BTreeSet<String>,
    /// Number of upcoming requests that get a 503.
    unavailable: u32,
    /// Number of upcoming responses that are cut off after their first line.
    broken: u32,
}

struct FakeNode {
    played: Arc<Mutex<PlayedNode>>,
    client: NodeClient,
    _runtime: tokio::runtime::Runtime,
}

impl FakeNode {
    fn start(played: PlayedNode) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        let played = Arc::new(Mutex::new(played));
        let shared = Arc::clone(&played);
        let records = post(async move |body: String| answer(&mut lock(&shared), &body));
        let nothing: serde_json::Value =
            samples::completed(serde_json::json!({"result": {"answers": []}}));
        let app = Router::new()
            .route("/v1/records", records)
            .route("/v1/query", get(nothing.to_string()))
            .route("/v1/health", get("{}"));
        let listener = runtime
            .block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))
            .unwrap();
        let client =
            NodeClient::new(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
        runtime.spawn(async move { axum::serve(listener, app).await });
        Self {
            played,
            client,
            _runtime: runtime,
        }
    }

    fn import(
        &self,
        folder: &Path,
        lines: &str,
        now: u64,
        more: &[&str],
    ) -> (Result<ImportSummary, CommandFailure>, String) {
        #[derive(clap::Parser)]
        struct ParsedReport {
            #[command(flatten)]
            import: ImportCommand,
        }
        let file = folder.join("claims.ndjson");
        fs::write(&file, lines).unwrap();
        let arguments = ["import", file.to_str().unwrap()]
            .into_iter()
            .chain(more.iter().copied());
        let import = <ParsedReport as clap::Parser>::try_parse_from(arguments)
            .unwrap()
            .import;
        let mut out = Vec::new();
        let mut console = CommandConsole {
            out: &mut out,
            is_json: true,
            for_person: false,
            color: false,
            columns: 100,
            progress: false,
            now: Timestamp::from_ms(now).unwrap(),
            database: None,
        };
        let result = run(
            &import,
            &self.client,
            None,
            &folder.join("keys"),
            &mut console,
        );
        (result, String::from_utf8(out).unwrap())
    }

    fn timestamps(&self) -> Vec<u64> {
        let lines = lock(&self.played).lines.clone();
        let read = |line: &String| {
            serde_json::from_str::<BTreeMap<String, serde_json::Value>>(line).unwrap()
        };
        lines
            .iter()
            .map(read)
            .filter(|line| line.contains_key("subject")) // skip source records
            .map(|line| line["timestamp"].as_u64().unwrap())
            .collect()
    }
}

fn answer(played: &mut PlayedNode, body: &str) -> Result<String, StatusCode> {
    if played.unavailable > 0 {
        played.unavailable -= 1;
        return Err(StatusCode::SERVICE_UNAVAILABLE);
    }
    let mut results = String::new();
    for line in body.lines() {
        results += match line {
            line if line.contains("refuse me") => {
                concat!(
                    r#"{"status":"refused","code":"weak_key","field":"signatures[0]","#,
                    r#""expected":"a better key","detail":""}"#,
                )
            }
            line if played.lines.insert(line.to_owned()) => r#"{"status":"created"}"#,
            _ => r#"{"status":"exists"}"#,
        };
        results += "\n";
        if played.broken > 0 {
            played.broken -= 1;
            break;
        }
    }
    Ok(results)
}

fn claim(subject: &str, more: &str) -> String {
    format!(
        "{{\"subject\":\"{subject}\",\"predicate\":\"p\",\"object\":{{\"type\":\"Boolean\",\
         \"value\":true}},\"source\":\"x\"{more}}}"
    ) + "\n"
}

fn counts(created: u64, existing: u64, refused: u64) -> ImportSummary {
    ImportSummary {
        created,
        existing,
        refused,
        ..ImportSummary::default()
    }
}

#[test]
fn a_repeated_import_of_a_dated_file_creates_nothing_whatever_the_time() {
    let node = FakeNode::start(PlayedNode::default());
    let folder = tempfile::tempdir().unwrap();
    let lines: String = (0..3000)
        .map(|number| claim(&format!("s{number}"), ""))
        .collect();
    let dated = ["--timestamp", "1970-01-01T00:00:01Z"];
    let (first, _) = node.import(folder.path(), &lines, 1500, &dated);
    assert_eq!(first.unwrap(), counts(3000, 0, 0));
    let (second, printed) = node.import(folder.path(), &lines, 2000, &dated);
    assert_eq!(second.unwrap(), counts(0, 3000, 0));
    assert_eq!(
        printed,
        "{\"created\":0,\"existing\":3000,\"overruled\":0,\"refused\":0,\
         \"replaced\":0,\"without_value\":0}\n"
    );
    assert!(node.timestamps().iter().all(|timestamp| *timestamp == 1000));
}

#[test]
fn a_time_is_the_lines_else_the_sources_else_the_flags_else_the_imports() {
    let node = FakeNode::start(PlayedNode::default());
    let folder = tempfile::tempdir().unwrap();
    let table = folder.path().join("sources.toml");
    fs::write(&table, "[dated]\ntimestamp = 1970-01-01T00:00:02Z\n").unwrap();
    let sources = ["--sources", table.to_str().unwrap()];
    let published =
        claim("a", r#","published":"1970-01-01T00:00:01Z""#).replace("\"x\"", "\"dated\"");
    let dated = claim("b", "").replace("\"x\"", "\"dated\"");
    let all = [
        sources[0],
        sources[1],
        "--timestamp",
        "1970-01-01T00:00:03Z",
    ];
    node.import(
        folder.path(),
        &(published + &dated + &claim("c", "")),
        4000,
        &all,
    )
    .0
    .unwrap();
    node.import(folder.path(), &claim("d", ""), 4000, &sources)
        .0
        .unwrap();
    let mut timestamps = node.timestamps();
    timestamps.sort_unstable();
    assert_eq!(timestamps, [1000, 2000, 3000, 4000]);
}

#[test]
fn the_editions_of_an_author_share_a_key_and_have_their_own_titles_and_dates() {
    let node = FakeNode::start(PlayedNode::default());
    let folder = tempfile::tempdir().unwrap();
    let table = folder.path().join("sources.toml");
    let rows = "['Atlas 1']\nauthor = 'Atlas'\ntimestamp = 1970-01-01T00:00:01Z\n\
                ['Atlas 2']\nauthor = 'Atlas'\ntimestamp = 1970-01-01T00:00:02Z\n";
    fs::write(&table, rows).unwrap();
    let lines = ["\"Atlas 1\"", "\"atlas 2\""].map(|name| claim("a", "").replace("\"x\"", name));
    let sources = ["--sources", table.to_str().unwrap()];
    let (result, _) = node.import(folder.path(), &lines.concat(), 4000, &sources);
    assert_eq!(result.unwrap(), counts(2, 0, 0));
    let names = KeyFolder::new(&folder.path().join("keys"), true).names();
    assert_eq!(names.into_values().collect::<Vec<_>>(), ["Atlas"]);
    let sent = lock(&node.played).lines.clone();
    let titles: BTreeSet<_> = sent
        .iter()
        .filter_map(|line| {
            let record: serde_json::Value = serde_json::from_str(line).unwrap();
            let title = record["title"].as_str()?;
            Some(format!("{title} at {}", record["timestamp"]))
        })
        .collect();
    assert_eq!(
        Vec::from_iter(titles),
        ["Atlas 1 at 1000", "Atlas 2 at 2000"]
    );
}

#[test]
fn every_refused_line_is_reported_with_its_number_and_reason() {
    let node = FakeNode::start(PlayedNode::default());
    let folder = tempfile::tempdir().unwrap();
    let lines = claim("good", "")
        + "\nnot json\n"
        + &claim("refuse me", "")
        + &claim("s", ",\"confidence\":2");
    let (result, printed) = node.import(folder.path(), &lines, 1000, &[]);
    assert_eq!(result.unwrap(), counts(1, 0, 3));
    expect_test::expect_file!["snapshots/refused_lines.txt"].assert_eq(&printed);
}

#[test]
fn lines_that_a_node_cannot_take_now_are_sent_again() {
    let node = FakeNode::start(PlayedNode {
        unavailable: 2,
        broken: 1,
        ..PlayedNode::default()
    });
    let folder = tempfile::tempdir().unwrap();
    let lines = claim("a", "") + &claim("b", "") + &claim("c", "");
    assert_eq!(
        node.import(folder.path(), &lines, 1000, &[]).0.unwrap(),
        counts(3, 0, 0)
    );
}

#[test]
fn envelopes_are_sent_as_they_stand() {
    let node = FakeNode::start(PlayedNode::default());
    let folder = tempfile::tempdir().unwrap();
    let envelope = r#"{ "signatures": [], "odd  spacing":1 }"#;
    assert_eq!(
        node.import(folder.path(), envelope, 1000, &[]).0.unwrap(),
        counts(1, 0, 0)
    );
    assert!(lock(&node.played).lines.contains(envelope));
    assert!(!folder.path().join("keys").exists(), "no key is made");
}

#[test]
fn a_dry_run_makes_no_key() {
    let node = FakeNode::start(PlayedNode::default());
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(
        node.import(folder.path(), &claim("a", ""), 1000, &["--dry-run"])
            .0
            .unwrap(),
        counts(1, 0, 0)
    );
    assert!(!folder.path().join("keys").exists());
}

#[test]
fn signed_claims_verify() {
    let node = FakeNode::start(PlayedNode::default());
    let folder = tempfile::tempdir().unwrap();
    node.import(folder.path(), &claim("a", ",\"note\":\"é\""), 1000, &[])
        .0
        .unwrap();
    let line = lock(&node.played).lines.first().unwrap().clone();
    let envelope = api_types::json::parse_envelope(line.as_bytes(), None).unwrap();
    assert_eq!(api_types::json::envelope_json(&envelope), line.as_bytes());
    model::acceptance::accept(envelope).unwrap();
}
