//! An agent's key leaks, and an attacker forges claims with it. Operators block the agent from the
//! time of its last genuine claim, while a node is cut off, the leader dies, or a node restarts.
//!
//! Afterwards every node ignores the forged claim. Answers as of a time before the ruling are
//! unchanged.

use super::change::{CHANGE_MAX, until_found};
use super::keys::{decide, held};
use super::{LIVENESS_MAX, Scenario, three_nodes};
use crate::client::{HttpRequest, SigningAuthor};
use crate::cluster::ClusterSite;
use crate::invariants::of_a_cluster_with_rulings;
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use model::Record;
use serde_json::{Value, json};

pub(super) const SCENARIO: Scenario = Scenario {
    name: "an_agent_is_blocked",
    about: "an agent is blocked retroactively while a node is cut off, the leader dies, or a node \
            restarts",
    shape: three_nodes,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster_with_rulings,
};

/// How many agents are blocked.
const ROUNDS: u64 = 3;
const RULINGS: &str = "/v1/admin/authorities";

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    let mut earlier = Vec::new();
    for round in 0..ROUNDS {
        run.pass_up_to_seconds(3)?;
        let agent = SigningAuthor::numbered(round);
        let subject = format!("sim://leaked/{round}");
        let said = |value, after| agent.claim(&subject, "is", value, EPOCH_MS + after);
        let own = write(run, &said("own", 1))?;
        run.pass_up_to_seconds(2)?;
        let forged = write(run, &said("forged", 2))?;
        run.pass_up_to_seconds(2)?;

        let ruling =
            json!({"ruling": "block", "agent_id": agent.agent().to_string(), "since": own});
        block_in_trouble(run, &ruling)?;
        run.until_ready(SCENARIO.liveness_max)?;
        until_all_say(run, &subject, None, "own")?;
        earlier.push((subject, forged));
    }
    for (subject, forged) in &earlier {
        until_all_say(run, subject, None, "own")?;
        until_all_say(run, subject, Some(forged), "forged")?;
    }
    Ok(())
}

fn block_in_trouble(run: &mut SimRun, ruling: &Value) -> Result<(), RunFailure> {
    let nodes = run.staying();
    let without = |left_out: usize| {
        let others = nodes.iter().copied().filter(move |node| *node != left_out);
        others.collect::<Vec<_>>()
    };
    match run.chance.below(3) {
        0 => {
            let (alone, _) = run.two_nodes();
            let others = without(alone);
            let sites: Vec<_> = others.iter().copied().map(ClusterSite::Node).collect();
            run.trouble();
            run.cluster.partition(&[ClusterSite::Node(alone)], &sites);
            decide(run, &others, RULINGS, ruling)?;
            run.pass_up_to_seconds(3)?;
            run.cluster.heal();
        }
        1 => {
            let leader = run.leader()?.unwrap_or_default();
            run.cluster.kill(leader);
            run.fault();
            decide(run, &without(leader), RULINGS, ruling)?;
            run.cluster.start(leader);
        }
        _ => {
            decide(run, &nodes, RULINGS, ruling)?;
            let node = run.any_node();
            run.cluster.power_loss(node);
            run.fault();
            run.pass_up_to_seconds(2)?;
            run.cluster.start(node);
        }
    }
    Ok(())
}

/// Writes a claim, and returns its `received_at` stamp.
fn write(run: &mut SimRun, record: &Record) -> Result<String, RunFailure> {
    let body = api_types::json::envelope_json(record.envelope());
    let mut nodes = run.staying().into_iter().cycle();
    until_found(run, "a claim is written", CHANGE_MAX, |run| {
        let node = nodes.next().unwrap_or_default();
        let answer = run.ask(node, HttpRequest::post("/v1/assert", body.clone()))?;
        Ok(match answer {
            Ok(answer) if matches!(answer.status, 200 | 201) => {
                let received_at = answer.json().get("received_at").cloned();
                let received_at = received_at.as_ref().and_then(Value::as_str);
                received_at.map(str::to_owned).ok_or(answer.text())
            }
            Ok(answer) => Err(answer.text()),
            Err(lost) => Err(lost.to_string()),
        })
    })
}

/// Waits until `value` is the winner for `subject` on every node, now or at `as_of`.
fn until_all_say(
    run: &mut SimRun,
    subject: &str,
    as_of: Option<&str>,
    value: &str,
) -> Result<(), RunFailure> {
    let as_of = as_of
        .map(|time| format!("&as_of={time}"))
        .unwrap_or_default();
    let path = format!("/v1/query?lens=recency&subject={subject}{as_of}");
    let mut last = Vec::new();
    let found = until_found(run, "all nodes answer alike", CHANGE_MAX, |run| {
        let nodes = run.staying();
        let ask = |node: &usize| (*node, HttpRequest::get(path.clone()));
        let answers = run.ask_all(nodes.iter().map(ask).collect())?;
        let winner = |said: Value| {
            said.pointer("/result/answers/0/winner/object/value")
                .cloned()
        };
        let said = answers
            .into_iter()
            .map(|answer| winner(answer.ok()?.json()));
        last = said.collect();
        let is_so = |said: &Option<Value>| said.as_ref().is_some_and(|said| said == value);
        Ok(if last.iter().all(is_so) {
            Ok(())
        } else {
            Err(format!("{last:?}"))
        })
    });
    let is_stuck = matches!(found, Err(RunFailure::Stuck { .. }));
    held(&SCENARIO, !is_stuck, || {
        format!("{path} is answered with {last:?}, and not with {value}")
    })?;
    found
}
