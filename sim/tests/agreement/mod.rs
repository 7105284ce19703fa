//! Tests that all reads agree, after every step of generated histories.
//!
//! `history` draws the steps, `reference` reads the right answers, and `compare` holds each read
//! against them. `reads` names every read of a database. `failure` shortens a history that fails.

mod compare;
mod database;
mod failure;
mod history;
mod json;
mod laws;
mod reads;
mod reference;

use failure::{NewLaw, must_hold};
use history::Step;
use laws::{AllReadsAgree, TeamsAreApart};

/// Chooses other histories than those of the gate.
const SEED_VARIABLE: &str = "AGREEMENT_SEED";
/// Replaces the generated history with a printed one.
const HISTORY_VARIABLE: &str = "AGREEMENT_HISTORY";

const ON_ONE_NODE: NewLaw = || Box::new(AllReadsAgree::on(1));
const ON_THREE_NODES: NewLaw = || Box::new(AllReadsAgree::on(3));
const BETWEEN_TEAMS: NewLaw = || Box::new(TeamsAreApart::new());

fn check(law: NewLaw, draw: fn(u64) -> Vec<Step>) {
    let seed = std::env::var(SEED_VARIABLE).map_or(0, |it| it.parse().unwrap());
    let steps =
        std::env::var(HISTORY_VARIABLE).map_or_else(|_| draw(seed), |it| history::parse(&it));
    must_hold(law, &steps);
}

#[test]
fn all_reads_of_a_node_agree_after_half_the_acts() {
    check(ON_ONE_NODE, |seed| history::with_half_the_acts(seed, 0));
}

#[test]
fn all_reads_of_a_node_agree_after_the_other_acts() {
    check(ON_ONE_NODE, |seed| history::with_half_the_acts(seed, 1));
}

#[test]
#[ignore = "takes most of a minute"]
fn all_reads_of_a_node_agree_after_every_act() {
    check(ON_ONE_NODE, history::with_every_act);
}

#[test]
fn all_reads_of_a_cluster_agree_at_idle_nodes() {
    check(ON_THREE_NODES, history::with_few_acts);
}

#[test]
#[ignore = "takes minutes"]
fn all_reads_of_a_cluster_agree_after_every_act() {
    check(ON_THREE_NODES, history::with_every_act);
}

#[test]
fn a_team_has_the_same_answers_with_and_without_the_other_team() {
    check(BETWEEN_TEAMS, history::of_two_teams);
}

/// Whatever the generated histories come to be, these have each shown a fault.
#[test]
fn all_reads_agree_after_the_histories_of_fixed_faults() {
    for printed in [
        // Search found an undone name, and a copy from the feed kept it.
        "ours/import/1 ours/import/2 ours/undo/1",
        // The summary of disputes missed a source that came after its claims.
        "ours/dispute/1 ours/source/1",
        // The list of authors kept one whose last claim no longer counted.
        "ours/dispute/1 ours/quarantine/1",
        // An author kept the source of a claim that it had replaced.
        "ours/decision/166 ours/dispute/253 ours/source/245 ours/assertion/609",
        // An idle node answered with a value that had ended.
        "ours/endingvalue/1 ours/wait/1",
        // The value that an erased one had replaced counted again.
        "ours/import/1 ours/importsecret/1 ours/erasesecret/1",
        // So did a claim by hand that an erased import had replaced, and had not listed.
        "ours/key_link/635 ours/epoch/748 ours/importsecret/295 ours/eraseimport/343",
    ] {
        must_hold(ON_ONE_NODE, &history::parse(printed));
    }
}
