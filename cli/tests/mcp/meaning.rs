//! Recall by meaning, with a mock of an embeddings service, and by the tails of subjects.

use super::{AgentServer, MemoryNode};
use crate::support::cluster::until;
use axum::http::{HeaderMap, StatusCode};
use serde_json::{Value, json};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::runtime::Runtime;

/// The words that each dimension of the mock's vectors stands for.
const TOPICS: [[&str; 2]; 3] = [["beagle", "dog"], ["Volvo", "car"], ["cello", "music"]];

/// Starts a service that refuses requests with a key, and returns the flags that name it. The word
/// `poison` takes it down, `bitter` gets an error, and each `slow` takes a fifth of a second.
fn serve(runtime: &Runtime, is_down: Arc<AtomicBool>) -> String {
    let embed = move |headers: HeaderMap, body: String| {
        let vector = |text: &Value| {
            let has = |word: &&str| text.as_str().unwrap().contains(*word);
            let mut vector = TOPICS
                .map(|words| 100 * u8::from(words.iter().any(has)))
                .to_vec();
            vector.push(1);
            json!({"embedding": vector})
        };
        let asked: Value = body.parse().unwrap();
        let data = Vec::from_iter(asked["input"].as_array().unwrap().iter().map(vector));
        is_down.fetch_or(body.contains("poison"), Ordering::Relaxed);
        let fails = is_down.load(Ordering::Relaxed) || headers.contains_key("authorization");
        let delay = Duration::from_millis(200 * body.matches("slow").count() as u64);
        let response = match fails {
            false if body.contains("bitter") => (StatusCode::INTERNAL_SERVER_ERROR, String::new()),
            true if body.contains("poison") => (StatusCode::BAD_GATEWAY, "crashed".to_owned()),
            true => (StatusCode::SERVICE_UNAVAILABLE, "down".to_owned()),
            false => (StatusCode::OK, json!({"data": data}).to_string()),
        };
        async move {
            tokio::time::sleep(delay).await;
            response
        }
    };
    let service = axum::Router::new().route("/v1/embeddings", axum::routing::post(embed));
    let listener = runtime
        .block_on(tokio::net::TcpListener::bind("127.0.0.1:0"))
        .unwrap();
    let address = listener.local_addr().unwrap();
    runtime.spawn(axum::serve(listener, service).into_future());
    format!("--embed-url http://{address} --embed-model toy")
}

fn remember(agent: &AgentServer, subject: &str, value: &str) -> String {
    let fact = json!({"subject": subject, "property": "has", "value": value});
    agent.call(&[], "remember", &fact)
}

/// Repeats a call until its text has `expected`, since an index may be behind. Returns that text.
fn awaited(expected: &str, call: impl Fn() -> String) -> String {
    let mut said = String::new();
    until(expected, || {
        said = call();
        said.contains(expected)
            .then_some(())
            .ok_or_else(|| said.clone())
    });
    said
}

#[test]
fn facts_are_found_by_meaning_even_if_they_were_stored_without_a_vector() {
    let runtime = Runtime::new().unwrap();
    let is_down = Arc::new(AtomicBool::new(false));
    let flags = serve(&runtime, Arc::clone(&is_down));
    let node = MemoryNode::start();
    let ann = node.agent(&format!("ann {flags}"));
    let search = |words: &str| ann.call(&[], "search", &json!({"words": words}));
    assert!(!remember(&ann, "a://1", "beagle").contains("vector"));

    is_down.store(true, Ordering::Relaxed);
    assert!(remember(&ann, "a://2", "Volvo").contains("A later search will try to add its vector"));
    assert!(awaited("a://2", || search("Volvo")).contains("used words only"));
    is_down.store(false, Ordering::Relaxed);
    // The command adds no vectors, so this one came with its claim.
    assert!(node.run(&format!("search dog {flags}")).contains("beagle"));
    assert!(!node.run(&format!("search dog {flags}2")).contains("beagle"));
    assert!(!awaited("Volvo", || search("car")).contains("beagle"));

    remember(&node.agent("bob"), "a://3", "cello");
    awaited("Added", || node.run(&format!("record embed {flags}")));
    awaited("cello", || node.run(&format!("search music {flags}")));
    assert!(
        node.run(&format!("record embed {flags}"))
            .contains("No claim lacks")
    );
}

#[test]
fn a_text_that_takes_the_service_down_costs_no_other_claim_its_vector() {
    let runtime = Runtime::new().unwrap();
    let is_down = Arc::new(AtomicBool::new(false));
    let flags = serve(&runtime, Arc::clone(&is_down));
    let node = MemoryNode::start();
    let bob = node.agent("bob");
    for (at, value) in ["beagle", "tea", "poison", "go", "chess"]
        .iter()
        .enumerate()
    {
        remember(&bob, &format!("a://{at}"), value);
    }
    awaited("chess", || node.run("search chess"));
    let ann = node.agent(&format!("ann {flags}"));
    let crashes = AtomicUsize::new(0);
    let search = || {
        let said = ann.call(&[], "search", &json!({"words": "dog"}));
        let has_crashed = is_down.swap(false, Ordering::Relaxed);
        crashes.fetch_add(has_crashed.into(), Ordering::Relaxed);
        said
    };
    awaited("failed on 1 of the claims", search);
    awaited("beagle", search);
    assert_eq!(crashes.into_inner(), 2);
}

#[test]
fn a_long_list_is_stored_before_a_slow_service_has_embedded_it() {
    let runtime = Runtime::new().unwrap();
    let flags = serve(&runtime, Arc::default());
    let node = MemoryNode::start();
    let values = Vec::from_iter((0..100).map(|at| format!("slow {at}")));
    let fact = json!({"subject": "a://1", "property": "has", "value": values});
    let said = node
        .agent(&format!("ann {flags}"))
        .call(&[], "remember", &fact);
    assert!(
        said.contains("Stored") && said.contains("too slow"),
        "{said}"
    );
}

#[test]
fn texts_that_fail_hold_up_no_older_claim_and_an_outage_breaks_no_paging() {
    let runtime = Runtime::new().unwrap();
    let is_down = Arc::new(AtomicBool::new(false));
    let flags = serve(&runtime, Arc::clone(&is_down));
    let node = MemoryNode::start();
    let bob = node.agent("bob");
    for at in 0..22 {
        remember(
            &bob,
            &format!("a://{at}"),
            if at < 2 { "beagle" } else { "bitter" },
        );
    }
    awaited("a://21", || node.run("search bitter --prefix a://21"));
    let ann = node.agent(&format!("ann {flags}"));
    let search = |terms: Value| ann.call(&[], "search", &terms);
    let pages = Vec::from_iter((0..5).map(|_| search(json!({"words": "dog", "limit": 1}))));
    let first = pages.last().unwrap();
    assert!(first.contains("beagle"), "{first}");
    is_down.store(true, Ordering::Relaxed);
    let cursor = first
        .split_once("cursor")
        .unwrap()
        .1
        .split_whitespace()
        .next();
    let second = search(json!({"words": "dog", "limit": 1, "cursor": cursor}));
    assert!(
        second.contains("beagle") && !second.contains("words only"),
        "{second}"
    );
}

#[test]
fn tails_and_later_vectors_stay_within_the_prefixes_of_a_key() {
    let runtime = Runtime::new().unwrap();
    let flags = serve(&runtime, Arc::default());
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    for scheme in ["code", "rfc", "secret"] {
        remember(&ann, &format!("{scheme}://1/tls/verify"), "beagle");
    }
    node.run("key add root --root --out root.key");
    node.run("key add team --read code:// --read rfc:// --write code:// --out team.key");
    node.run("key add reader --read code:// --read rfc:// --out reader.key");
    let bob = node.agent(&format!("bob {flags} --access-key team.key"));
    let said = awaited("rfc://", || {
        bob.call(&[], "ask", &json!({"tail": "tls/verify"}))
    });
    assert!(
        said.contains("code://") && !said.contains("secret"),
        "{said}"
    );
    let said = awaited("code://", || {
        bob.call(&[], "search", &json!({"words": "dog"}))
    });
    for absent in ["rfc://", "secret"] {
        assert!(!said.contains(absent), "{said}");
    }
    assert!(said.contains("have no vector yet"), "{said}");

    // A key that may only read is told of missing vectors, but not of those on hidden subjects.
    let reader = node.agent(&format!("cyd {flags} --access-key reader.key"));
    for (prefix, is_told) in [("rfc://", true), ("code://", false), ("secret://", false)] {
        let said = reader.call(&[], "search", &json!({"words": "dog", "prefix": prefix}));
        assert_eq!(said.contains("no vector"), is_told, "{said}");
    }
}

#[test]
fn a_search_does_not_match_the_numbering_of_a_list() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    let list = json!({"subject": "a://bo", "property": "likes", "value": ["chess", "go", "tea"]});
    ann.call(&[], "remember", &list);
    let search = |words: &str| ann.call(&[], "search", &json!({"words": words}));
    awaited("chess", || search("tea"));
    for words in ["position", "2", "statement", "whole"] {
        assert!(!search(words).contains("chess"), "{words}");
    }
}
