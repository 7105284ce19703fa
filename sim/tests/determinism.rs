//! One seed, one history: the same seed in two processes writes the same log, byte for byte.
//!
//! The tests cover one node and several; `sim --twice` does the same for every scenario.

use std::process::Command;

fn twice(scenario: &str, seeds: &str) {
    let arguments = ["--twice", "--scenario", scenario, "--seeds", seeds];
    let compared = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(arguments)
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&compared.stderr);
    assert!(compared.status.success(), "{said}");
    assert!(said.contains("twice the same"), "{said}");
}

#[test]
fn a_single_node_that_keeps_crashing_has_one_history_per_seed() {
    twice("one_node_power_loss", "0..2");
}

#[test]
fn a_cluster_that_loses_a_node_has_one_history_per_seed() {
    twice("one_kill", "0");
}
