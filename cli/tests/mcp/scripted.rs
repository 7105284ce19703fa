//! MCP tools against a mock node, for responses that a real node gives only under load.

use super::AgentServer;
use axum::http::Uri;
use serde_json::{Value, json};
use std::sync::{Arc, Mutex};

/// Calls a tool against a mock node that responds with `script`. Returns the tool's text and the
/// URIs that it requested.
fn told(tool: &str, arguments: &Value, script: fn(&str) -> Value) -> (String, Vec<String>) {
    let asked = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&asked);
    let node = axum::Router::new().fallback(move |uri: Uri| {
        noted.lock().unwrap().push(uri.to_string());
        std::future::ready(script(&uri.to_string()).to_string())
    });
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0");
    let listener = runtime.block_on(listener).unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    runtime.spawn(axum::serve(listener, node).into_future());
    let folder = tempfile::tempdir().unwrap();
    let said = AgentServer::start(folder.path(), &url, "ann").call(&[], tool, arguments);
    let asked = asked.lock().unwrap().clone();
    (said, asked)
}

fn page(subjects: &[&str], cursor: Option<&str>, is_behind: bool) -> Value {
    let hit = |subject| {
        let claim = json!({"id": "1", "object": {"type": "Number", "value": 1}, "confidence": 1,
            "effective_tier": "", "authors": ["a"], "timestamp": 0});
        let answer = json!({"subject": subject, "predicate": "is", "winner": claim,
            "runners_up": [], "excluded": [], "explanation": ""});
        json!({"score": 1, "all_words": true, "claim": "1", "answer": answer})
    };
    let hits: Vec<_> = subjects.iter().map(hit).collect();
    let meta = json!({"lens": "", "cursor": cursor, "index_behind": is_behind});
    json!({"result": {"hits": hits}, "meta": meta})
}

#[test]
fn a_result_says_that_it_may_be_stale() {
    let script = |_: &str| {
        let mut page = page(&["a://1"], None, false);
        page["meta"]["freshness_ms"] = Value::Null;
        page
    };
    let (said, _) = told("search", &json!({"words": "one"}), script);
    assert!(said.ends_with("\nThis may be stale."), "{said}");
}

#[test]
fn a_search_fills_its_answer_from_short_pages() {
    let script = |asked: &str| match asked.split_once("cursor=").map(|(_, it)| &it[..1]) {
        None => page(&["a://1"], Some("b"), false),
        Some("b") => page(&[], Some("c"), false),
        _ => page(&["a://2"], Some("d"), false),
    };
    let (said, _) = told("search", &json!({"words": "a", "limit": 2}), script);
    let lines: Vec<_> = said.lines().collect();
    assert!(lines[0].starts_with("a://1 ") && lines[1].starts_with("a://2 "));
    assert_eq!(lines[2..], ["There is more: ask again with the cursor d"]);
}

#[test]
fn a_search_denies_nothing_while_pages_are_left_or_the_index_is_behind() {
    let words = json!({"words": "a"});
    let (said, _) = told("search", &words, |_| page(&[], Some("b"), false));
    assert!(said.starts_with("Nothing so far.\nThere is more"), "{said}");
    let (said, _) = told("search", &words, |_| page(&[], None, true));
    assert!(said.starts_with("Nothing so far.\nThe index is behind"));
    let terms = |_: &str| json!({"by": "", "terms": [], "index_behind": true});
    let (said, _) = told("words", &json!({}), terms);
    assert!(said.contains("The index is behind"), "{said}");
}

#[test]
fn a_list_of_properties_says_when_it_could_not_leave_out_forgotten_ones() {
    let terms = |_: &str| json!({"by": "", "terms": [{"name": "likes", "claims": 2}]});
    let (said, _) = told("words", &json!({}), terms);
    assert!(said.starts_with("likes (2)\nForgotten"), "{said}");
}

#[test]
fn a_hint_in_a_large_memory_asks_the_index_without_waiting() {
    let script = |asked: &str| {
        if asked.starts_with("/v1/search") {
            return page(&["person://kathryn"], None, true);
        }
        let cursor = (!asked.contains("subject=")).then_some("b");
        let meta = json!({"lens": "", "lens_version": 1, "as_of": "", "placement_epoch": 0,
            "copies_consulted": 1, "damaged": [], "cursor": cursor});
        json!({"result": {"context": "", "answers": []}, "meta": meta})
    };
    let (said, asked) = told("ask", &json!({"subject": "person://cathryn"}), script);
    assert!(said.ends_with("subject person://kathryn?"), "{said}");
    let mut searches = asked.iter().filter(|it| it.starts_with("/v1/search"));
    assert!(searches.all(|it| it.contains("wait=false")), "{asked:?}");
}
