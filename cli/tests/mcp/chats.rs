//! Replays MCP conversations from their transcripts in `snapshots/`.
//!
//! A line `> AGENT TOOL ARGUMENTS` is a call, and its answer follows. `$` begins a command, and `#`
//! a comment. `LAST` stands for the last cursor, or for the id that the last command printed.

use super::MemoryNode;
use crate::support::cluster::until;
use std::collections::BTreeMap;

fn replay(name: &str) {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/mcp/snapshots");
    let path = format!("{folder}/{name}.txt");
    let node = MemoryNode::start();
    let mut agents = BTreeMap::new();
    let mut last = String::new();
    let mut lines = Vec::new();
    let transcript = std::fs::read_to_string(&path).unwrap();
    let is_input = |line: &&str| line.is_empty() || line.starts_with(['>', '$', '#']);
    for line in transcript.lines().filter(is_input) {
        lines.push(line.to_owned());
        let line = line.replace("LAST", &last);
        if let Some(command) = line.strip_prefix("$ ") {
            let printed = node.run(command);
            last = printed.split_whitespace().next().unwrap().to_owned();
        } else if let Some(call) = line.strip_prefix("> ") {
            let (name, call) = call.split_once(' ').unwrap();
            let (tool, arguments) = call.split_once(' ').unwrap();
            let agent = agents.entry(name.to_owned());
            let agent = agent.or_insert_with(|| node.agent(name));
            let mut said = String::new();
            // On a busy machine a search may report that the index is behind, but it must never
            // silently miss a claim.
            until("the index is current", || {
                said = agent.call(&[], tool, &arguments.parse().unwrap());
                match said.contains("The index is behind") {
                    true => Err(said.clone()),
                    false => Ok(()),
                }
            });
            if let Some((_, cursor)) = said.split_once("with the cursor ") {
                last = cursor.lines().next().unwrap().to_owned();
                said = said.replace(&last, "LAST");
            }
            lines.push(without_times(&said));
        }
    }
    expect_test::expect_file![path].assert_eq(&(lines.join("\n") + "\n"));
}

/// Replaces the time after each author in a tool's response with `WHEN`.
fn without_times(said: &str) -> String {
    let part = |part: &str| {
        let (time, rest) = part.split_at(part.find(')').unwrap_or(part.len()));
        let is_time = time.len() >= 10 && time.starts_with("20") && time.as_bytes()[4] == b'-';
        if is_time {
            format!("WHEN{rest}")
        } else {
            part.to_owned()
        }
    };
    said.split(", ").map(part).collect::<Vec<_>>().join(", ")
}

#[test]
fn a_list_grows_and_shrinks_in_order_and_no_earlier_one_returns() {
    replay("lists");
}

#[test]
fn a_write_tells_who_holds_what_and_agreement_is_support() {
    replay("disagreement");
}

#[test]
fn near_names_are_pointed_out_and_a_forgotten_subject_is_gone() {
    replay("names");
}

#[test]
fn a_search_finds_a_write_at_once_and_marks_its_guesses() {
    replay("search");
}

#[test]
fn answers_name_sources_and_periods() {
    replay("sources");
}
