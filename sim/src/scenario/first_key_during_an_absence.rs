//! The first access key is created while a node is down or stalled. The node then comes back, cut
//! off from the others.
//!
//! Until it has heard from the others, it must stay unready and serve no request without a key.
//! Earlier, while the cluster still needs no key, a node restarts while another is down, and must
//! serve again.

use super::keys::{close_at, held, until_all};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::HttpRequest;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "first_key_during_an_absence",
    about: "the first access key is made while a node is away, which then comes back cut off",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

/// Duration of the stall: long enough to create the first key, even after an election.
const STALL: Duration = Duration::from_secs(8);
/// Rounds of requests to the returned node: enough to outlast the delay after which an isolated
/// node normally serves alone.
const LOOKS: u32 = 6;
const PATHS: [&str; 4] = ["/v1/ready", "/v1/predicates", "/v1/records", "/v1/query"];

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let (away, other) = run.two_nodes();
    let others: Vec<_> = (0..run.cluster.nodes())
        .filter(|node| *node != away)
        .collect();
    run.trouble();
    run.cluster.set_writing(false);
    run.cluster.kill(away);
    run.cluster.kill(other);
    run.cluster.start(other);
    until_all(run, &others, "", 200)?;
    let stalls = run.chance.below(2) == 0;
    let mut back_at = run.cluster.elapsed();
    if stalls {
        run.cluster.start(away);
        run.until_ready(LIVENESS_MAX)?;
        run.pass(Duration::from_secs(1))?;
        run.cluster.stall(away, STALL);
        back_at = run.cluster.elapsed() + STALL;
    }
    run.cluster.isolate(away);
    let key = close_at(run, other)?;
    until_all(run, &others, &key, 200)?;
    run.pass(back_at.saturating_sub(run.cluster.elapsed()))?;
    run.cluster.start(away);
    for _ in 0..LOOKS {
        let ask = |path: &&str| (away, HttpRequest::get(*path).with_key(""));
        let answers = run.ask_all(PATHS.iter().map(ask).collect())?;
        for (path, answer) in PATHS.iter().zip(answers) {
            let status = answer.map(|answer| answer.status).ok();
            held(&SCENARIO, status != Some(200), || {
                format!("node {away} missed the first key, and answers {path} without one")
            })?;
        }
        run.pass(Duration::from_millis(300))?;
    }
    run.cluster.heal();
    until_all(run, &[away], "", 401)?;
    run.cluster.set_writing(true);
    Ok(())
}
