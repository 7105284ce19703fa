//! Days, prefixes and numerals, as agents and their users mean them.

use super::{AgentServer, MemoryNode};
use crate::support::{client, post};
use serde_json::{Value, json};

impl AgentServer {
    /// Calls a tool, and returns its text, which must contain `expected`.
    #[track_caller]
    fn says(&self, tool: &str, arguments: Value, expected: &str) -> String {
        let said = self.call(&[], tool, &arguments);
        assert!(said.contains(expected), "{tool} {arguments}: {said}");
        said
    }

    #[track_caller]
    fn learns(&self, subject: &str, property: &str, value: Value) -> String {
        let fact = json!({"subject": subject, "property": property, "value": value});
        self.says("remember", fact, "Stored, and it holds.")
    }
}

#[test]
fn a_day_is_the_users_on_both_sides_of_the_date_line() {
    let node = MemoryNode::start();
    // At any time, one of these zones has another date than UTC.
    for (zone, offset) in [("Etc/GMT-14", "+14:00"), ("Etc/GMT+12", "-12:00")] {
        let mut command = node.command("mcp --http 127.0.0.1:0 --name ann");
        let ann = AgentServer::spawn(command.env("TZ", zone));
        for (period, valid_at) in [
            ("since today", "now"),
            ("2019", "2019"),
            ("since 2023", "today"),
        ] {
            let fact = json!({"subject": zone, "property": period, "value": 1, "period": period});
            ann.says("remember", fact, "it holds");
            let question = json!({"subject": zone, "property": period, "valid_at": valid_at});
            assert!(ann.says("ask", question, "holds: 1").contains(offset));
        }
        // The second zone finds the day of the first, and replaces its value.
        let fact = json!({"subject": "a", "property": "b", "value": zone, "period": "2099-05-01"});
        ann.says("remember", fact, "it holds");
        ann.says(
            "history",
            json!({"since": "yesterday", "subject": zone}),
            "nothing → 1",
        );
    }
}

#[test]
fn a_condition_reads_dates_and_refuses_other_words() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    ann.learns("task://past", "due", json!("2001-05-01"));
    ann.learns("task://future", "due", json!("2099-05-01"));
    for test in [
        "< today",
        "before now",
        "< 31.12.2026",
        "< 'March 2026'",
        "= May 2001",
    ] {
        let said = ann.call(&[], "table", &json!({"where": format!("due {test}")}));
        assert_eq!(said, r#"task://past: due = "2001-05-01""#, "{test}");
    }
    let vague = json!({"where": "due < soon"});
    ann.says("table", vague.clone(), "“soon” cannot be compared");
    ann.learns("task://vague", "due", json!("whenever"));
    ann.says("table", vague, "Rows left out");
}

#[test]
fn a_prefix_and_a_reference_name_one_user() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    ann.learns("user://12", "boss", json!("user://1"));
    ann.says("subjects", json!({"prefix": "user://1"}), "There are none.");
    ann.learns("user://1", "a = 1; b", json!("user://12"));
    ann.learns("user://1/car", "colour", json!("red"));
    let listed = ann.call(&[], "subjects", &json!({"prefix": "user://1"}));
    assert_eq!(listed, "user://1\nuser://1/car");
    ann.says(
        "table",
        json!({"prefix": "user://1", "count": true}),
        "2 rows",
    );
    ann.says("table", json!({"prefix": "user://1"}), r#""a = 1; b" = "#);
    let incoming = json!({"subject": "user://1", "incoming": true});
    assert!(
        !ann.says("ask", incoming, "user://12 boss")
            .contains("a = 1")
    );
}

#[test]
fn references_are_found_under_every_name_over_all_pages() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    ann.learns("team://0", "boss", json!("user://0"));
    node.run("agent curator add ann");
    for number in 1..12 {
        let name = format!("user://{number}");
        node.run(&format!("record add alias {name} user://0 --key ann"));
        ann.learns(&format!("team://{number}"), "boss", json!(name));
    }
    let incoming = json!({"subject": "user://1", "incoming": true});
    crate::support::cluster::until("the index has all claims", || {
        let said = ann.call(&[], "ask", &incoming);
        (!said.contains("is behind")).then_some(()).ok_or(said)
    });
    let first = ann.says("ask", incoming, "There is more");
    let cursor = first.split_whitespace().next_back().unwrap();
    let next = json!({"subject": "user://1", "incoming": true, "cursor": cursor});
    let both = format!("{first}\n{}", ann.call(&[], "ask", &next));
    for number in 0..12 {
        let line = format!("team://{number} boss");
        assert_eq!(both.matches(&line).count(), 1, "{both}");
    }
}

#[test]
fn a_quoted_number_supports_the_number() {
    let node = MemoryNode::start();
    node.agent("ann").learns("app://web", "port", json!(8080));
    let bob = node.agent("bob");
    bob.learns("app://web", "port", json!("8080"));
    bob.says("ask", json!({"subject": "app://web"}), "supports: 8080");
}

#[test]
fn an_unsigned_claim_is_told_how_to_sign() {
    let node = MemoryNode::start();
    let body = br#"{"subject": "a://b", "predicate": "is", "value": 1}"#;
    let (_, said) = post(&client(), &format!("{}/v1/assert", node.0.url), body).unwrap();
    assert!(said.contains("records are signed"), "{said}");
}

#[test]
fn additions_are_told_apart_from_whole_lists() {
    let node = MemoryNode::start();
    let [ann, bob, cyd] = ["ann", "bob", "cyd"].map(|name| node.agent(name));
    let add = |it: &str| json!({"subject": "a", "property": "b", "value": it, "add": true});
    bob.learns("a", "b", json!("milk"));
    let sure = json!({"subject": "a", "property": "b", "value": "fish", "confidence": 1});
    ann.says("remember", sure, "it holds");
    cyd.says("remember", add("egg"), "it holds");
    let added = r#"added: "egg" (cyd)"#;
    ann.says("ask", json!({"subject": "a", "property": "b"}), added);
    ann.says("contested", json!({}), added);
    bob.says(
        "remember",
        add("pen"),
        r#"it holds. Your earlier "milk" does not."#,
    );

    node.run("keygen");
    node.run("keygen --out curator.key --name curator");
    node.run("agent curator add curator.key");
    node.run("decide a b fish --reason tested --key curator.key");
    let output = node.command("record value add a b soy").output();
    let note = String::from_utf8(output.unwrap().stderr).unwrap();
    assert!(note.contains("does not hold: a curator"), "{note}");
}

#[test]
fn the_hint_for_a_replaced_open_period_brings_the_past_back() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    let dated =
        |it: u8, at: &str| json!({"subject": "a", "property": "b", "value": it, "period": at});
    ann.says("remember", dated(1, "since 2018"), "it holds");
    let undated = json!({"subject": "a", "property": "b", "value": 2});
    ann.says("remember", undated.clone(), "`since today`");
    ann.says("forget", undated, "Forgot");
    ann.says("remember", dated(2, "since today"), "it holds");
    ann.says(
        "ask",
        json!({"subject": "a", "valid_at": "2019"}),
        "holds: 1",
    );
}

#[test]
fn a_search_that_finds_an_ended_value_also_shows_the_present_one() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    for (value, period) in [("Acme Company", "2015-2018"), ("Helio", "since 2019")] {
        let fact =
            json!({"subject": "ada", "property": "employer", "value": value, "period": period});
        ann.says("remember", fact, "Stored");
    }
    let search = |words: &str| ann.call(&[], "search", &json!({"words": words}));
    let found = search("company employer ada");
    let (ended, present) = found.split_once("; now: ").expect(&found);
    assert!(
        ended.contains("Acme") && present.contains("Helio"),
        "{found}"
    );
    let found = search("employer ada");
    assert!(
        found.contains("Helio") && !found.contains("now:"),
        "{found}"
    );
}

#[test]
fn an_undated_claim_is_not_listed_as_a_period() {
    let node = MemoryNode::start();
    let ann = node.agent("ann");
    for period in ["2018-2021", "since 2999"] {
        let fact = json!({"subject": "a", "property": "b", "value": period, "period": period});
        ann.says("remember", fact, "Stored");
    }
    let undated = json!({"subject": "a", "property": "b", "value": 2});
    ann.says("remember", undated, "Stored");
    let said = node.run("query a b --valid-at 2019");
    assert!(said.contains("There are claims for since 2999"), "{said}");
}
