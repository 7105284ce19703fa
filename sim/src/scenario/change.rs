//! Helpers for the scenarios in which operators change a cluster: they request a change, and wait
//! until it is done.

use crate::client::{HttpAnswer, HttpRequest, NoAnswer};
use crate::cluster::ClusterSite;
use crate::invariants::PlacedNodes;
use crate::run::{RunFailure, SimRun};
use cluster::placement::homes;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::time::Duration;

/// How long a change may take to be committed, and then to be done once all nodes are up.
pub(super) const CHANGE_MAX: Duration = Duration::from_secs(120);
/// Timeout for partitions to start moving.
const SET_OUT_MAX: Duration = Duration::from_secs(30);
/// Polling interval while waiting for a condition.
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Polls a node until it reports its id, and returns the id.
pub(super) fn name_of(run: &mut SimRun, node: usize) -> Result<String, RunFailure> {
    until_found(
        run,
        &format!("node {node} reports its id"),
        CHANGE_MAX,
        |run| {
            let answer = run.ask(node, HttpRequest::get("/v1/health"))?;
            let said = answer.map_or_else(|lost| lost.to_string(), |answer| answer.text());
            let name = serde_json::from_str::<Value>(&said).ok();
            let name = name.and_then(|health| Some(health.get("node_id")?.as_str()?.to_owned()));
            Ok(name.ok_or(said))
        },
    )
}

/// Polls `look` until it returns a value. Its inner `Err` says why there is none yet.
///
/// # Errors
///
/// [`RunFailure::Stuck`] with the last reason after `limit`, or any outer error of `look`.
pub(super) fn until_found<T>(
    run: &mut SimRun,
    what: &str,
    limit: Duration,
    mut look: impl FnMut(&mut SimRun) -> Result<Result<T, String>, RunFailure>,
) -> Result<T, RunFailure> {
    let begun = run.cluster.elapsed();
    loop {
        match look(run)? {
            Ok(found) => return Ok(found),
            Err(reason) if run.cluster.elapsed() - begun >= limit => {
                return Err(RunFailure::Stuck {
                    what: format!("{what}: {reason}"),
                    limit,
                });
            }
            Err(_) => run.pass(LOOK_EVERY)?,
        }
    }
}

/// The findings that a node reports, as pairs of code and affected node id.
pub(super) fn findings_at(
    run: &mut SimRun,
    node: usize,
) -> Result<Vec<(String, String)>, RunFailure> {
    until_found(run, "a node reports its findings", CHANGE_MAX, |run| {
        let answer = run.ask_admin(node, HttpRequest::get("/v1/admin/status"))?;
        let status = answer.map(|answer| answer.json()).unwrap_or_default();
        let named = |finding: &Value| {
            let text = |name| {
                finding
                    .get(name)
                    .and_then(Value::as_str)
                    .unwrap_or_default()
            };
            (text("code").to_owned(), text("node_id").to_owned())
        };
        let findings = status.get("findings").and_then(Value::as_array);
        let findings = findings.map(|findings| findings.iter().map(named).collect());
        Ok(findings.ok_or_else(|| status.to_string()))
    })
}

/// Waits until every node reports a finding with `code` or, if `shown` is false, until none does.
pub(super) fn until_shown(run: &mut SimRun, code: &str, shown: bool) -> Result<(), RunFailure> {
    let what = format!("{code} is {}", if shown { "shown" } else { "over" });
    until_found(run, &what, CHANGE_MAX, |run| {
        for node in run.staying() {
            let findings = findings_at(run, node)?;
            if findings.iter().any(|(found, _)| found == code) != shown {
                run.pass(Duration::from_millis(500))?;
                return Ok(Err(format!("node {node} shows {findings:?}")));
            }
        }
        Ok(Ok(()))
    })
}

/// The active version that a node reports; `None` if it does not answer or has none.
pub(super) fn version_of(run: &mut SimRun, node: usize) -> Result<Option<u64>, RunFailure> {
    let answer = run.ask(node, HttpRequest::get("/v1/health"))?;
    Ok(answer
        .ok()
        .and_then(|answer| answer.json().get("active_version")?.as_u64()))
}

/// Requests a change from one of `nodes` after the other, until one reports that it is committed.
pub(super) fn ask_for(run: &mut SimRun, nodes: &[usize], change: &Value) -> Result<(), RunFailure> {
    post(run, nodes, "/v1/admin/changes", change)
}

/// Changes cluster settings, trying `nodes` in turn until one reports the change as committed.
pub(super) fn set(run: &mut SimRun, nodes: &[usize], settings: &Value) -> Result<(), RunFailure> {
    post(run, nodes, "/v1/admin/settings", settings)
}

fn post(
    run: &mut SimRun,
    nodes: &[usize],
    path: &'static str,
    body: &Value,
) -> Result<(), RunFailure> {
    let mut asked = nodes.iter().cycle();
    until_found(run, &format!("{body} is committed"), CHANGE_MAX, |run| {
        let Some(node) = asked.next() else {
            return Ok(Ok(()));
        };
        Ok(
            match run.ask_admin(
                *node,
                HttpRequest::post(path, body.to_string().into_bytes()),
            )? {
                Ok(answer) if answer.status == 200 => Ok(()),
                Ok(answer) => Err(answer.text()),
                Err(lost) => Err(lost.to_string()),
            },
        )
    })
}

/// Starts a fresh node and makes it a member. From then on it has to be ready at the end of the
/// run.
pub(super) fn join(run: &mut SimRun, members: &[usize], node: usize) -> Result<(), RunFailure> {
    run.cluster.start(node);
    let name = name_of(run, node)?;
    ask_for(run, members, &json!({"change": "join", "node": name}))?;
    run.welcome(node);
    Ok(())
}

/// The cluster as each node reports it; `None` for a node that does not answer.
fn clusters(run: &mut SimRun, nodes: &[usize]) -> Result<Vec<Option<Value>>, RunFailure> {
    let answers = run.ask_operators(nodes, &HttpRequest::get("/v1/admin/cluster"))?;
    let said = |answer: Result<HttpAnswer, NoAnswer>| {
        answer
            .ok()
            .filter(|answer| answer.status == 200)
            .map(|answer| answer.json())
    };
    Ok(answers.into_iter().map(said).collect())
}

/// The epochs of the placement tables that nodes use, as they report them to operators.
pub(super) fn epochs(run: &mut SimRun, nodes: &[usize]) -> Result<Vec<Option<u64>>, RunFailure> {
    let epoch = |cluster: Option<Value>| cluster?.get("epoch").and_then(Value::as_u64);
    Ok(clusters(run, nodes)?.into_iter().map(epoch).collect())
}

/// Waits until all these nodes use a placement table of that epoch or a later one.
pub(super) fn until_epoch(run: &mut SimRun, nodes: &[usize], epoch: u64) -> Result<(), RunFailure> {
    until(run, nodes, &format!("epoch {epoch}"), |cluster| {
        cluster
            .get("epoch")
            .and_then(Value::as_u64)
            .is_some_and(|found| found >= epoch)
    })
}

/// Waits until all `nodes` report that no partition is left to move and no member is draining.
pub(super) fn until_settled(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    until(run, nodes, "nothing moves", |cluster| {
        let left = cluster.pointer("/moves/homes_left").and_then(Value::as_u64);
        let members = cluster.get("members").and_then(Value::as_array);
        let drains =
            |member: &Value| member.get("is_draining").and_then(Value::as_bool) == Some(true);
        left == Some(0) && members.is_some_and(|members| !members.iter().any(drains))
    })
}

/// Waits until each of these nodes reports a cluster of `count` members.
pub(super) fn until_members(
    run: &mut SimRun,
    nodes: &[usize],
    count: usize,
) -> Result<(), RunFailure> {
    until(run, nodes, &format!("{count} members"), |cluster| {
        cluster
            .get("members")
            .and_then(Value::as_array)
            .is_some_and(|members| members.len() == count)
    })
}

/// Waits until partitions are in transit, according to the first of `nodes` that responds.
pub(super) fn until_homes_set_out(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    until_found(run, "partitions start to move", SET_OUT_MAX, |run| {
        let views = clusters(run, nodes)?.into_iter().flatten();
        let mut counts =
            views.filter_map(|cluster| cluster.pointer("/moves/homes_in_transit")?.as_u64());
        Ok(if counts.next() > Some(0) {
            Ok(())
        } else {
            Err("none is in transit".to_owned())
        })
    })
}

/// A stage that an operator's change to the cluster has reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ChangeStep {
    /// The change is committed, but may not be applied on any node yet.
    Decided,
    /// The first partitions are in transit.
    SetOut,
    /// At least half of the partitions have moved.
    HalfWay,
    /// All partitions have moved, and their former owners hand over any remaining records.
    Arrived,
}

impl ChangeStep {
    pub(super) const ALL: [Self; 4] = [Self::Decided, Self::SetOut, Self::HalfWay, Self::Arrived];
}

/// Waits until a change that was just committed has reached `step`, according to the slowest of
/// these nodes.
pub(super) fn until_step(
    run: &mut SimRun,
    nodes: &[usize],
    step: ChangeStep,
) -> Result<(), RunFailure> {
    if step == ChangeStep::Decided {
        return Ok(());
    }
    until_homes_set_out(run, nodes)?;
    let all = homes_left(run, nodes)?;
    let most = match step {
        ChangeStep::Decided | ChangeStep::SetOut => all,
        ChangeStep::HalfWay => all / 2,
        ChangeStep::Arrived => 0,
    };
    until_found(
        run,
        &format!("{most} of {all} partitions are left to move"),
        CHANGE_MAX,
        |run| {
            let left = homes_left(run, nodes)?;
            Ok(if left <= most {
                Ok(())
            } else {
                Err(left.to_string())
            })
        },
    )
}

/// Number of partitions left to move: the highest that any of `nodes` reports.
fn homes_left(run: &mut SimRun, nodes: &[usize]) -> Result<u64, RunFailure> {
    let left = |cluster: Value| cluster.pointer("/moves/homes_left")?.as_u64();
    Ok(clusters(run, nodes)?
        .into_iter()
        .flatten()
        .filter_map(left)
        .max()
        .unwrap_or_default())
}

/// One of the first three nodes loses its disk for ever, and the fourth node replaces it.
/// `meanwhile` runs between the two events, with the number of the lost node. Returns the two nodes
/// that stay.
pub(super) fn replace_one_of_three(
    run: &mut SimRun,
    meanwhile: impl FnOnce(&mut SimRun, usize) -> Result<(), RunFailure>,
) -> Result<Vec<usize>, RunFailure> {
    run.pass_up_to_seconds(2)?;
    let gone = run.chance.index(3);
    let stay: Vec<_> = (0..3).filter(|node| *node != gone).collect();
    let old = name_of(run, gone)?;
    run.trouble();
    run.cluster.lose_disk(gone);
    run.forget(gone);
    run.cluster.start(3);
    let new = name_of(run, 3)?;
    meanwhile(run, gone)?;
    ask_for(
        run,
        &stay,
        &json!({"change": "replace", "node": old, "by": new}),
    )?;
    run.welcome(3);
    Ok(stay)
}

/// Waits until one of `nodes` reports that the member `name` owns no partitions.
pub(super) fn until_it_owns_nothing(
    run: &mut SimRun,
    nodes: &[usize],
    name: &str,
) -> Result<(), RunFailure> {
    let owns = |cluster: &Value| {
        let members = cluster.get("members").and_then(Value::as_array)?;
        let member = members
            .iter()
            .find(|member| member.get("node_id").and_then(Value::as_str) == Some(name))?;
        member.get("homes").and_then(Value::as_u64)
    };
    until_found(
        run,
        &format!("{name} owns nothing any more"),
        CHANGE_MAX,
        |run| {
            let said = clusters(run, nodes)?;
            let done = said
                .iter()
                .flatten()
                .any(|cluster| owns(cluster).unwrap_or_default() == 0);
            Ok(if done { Ok(()) } else { Err(listed(&said)) })
        },
    )
}

/// Checks that no zone has two copies of a partition in the newest placement table.
pub(super) fn placed_in_zones(
    run: &SimRun,
    nodes: &[usize],
    zones: &[&str],
) -> Result<(), RunFailure> {
    let violated = |detail| RunFailure::Violated {
        invariant: "no_zone_has_two_copies",
        detail,
    };
    let placed = PlacedNodes::of(&run.cluster, nodes).map_err(violated)?;
    for home in homes() {
        let owners = placed.table.owners(home);
        let nodes = owners.iter().filter_map(|owner| placed.nodes.get(owner));
        let spread: BTreeSet<_> = nodes.filter_map(|node| zones.get(*node)).collect();
        if spread.len() != owners.len() {
            return Err(violated(format!(
                "partition {home:?} is owned by {owners:?}, in {spread:?}"
            )));
        }
    }
    Ok(())
}

/// Waits until `holds` is true for the cluster as each of these nodes reports it.
pub(super) fn until(
    run: &mut SimRun,
    nodes: &[usize],
    what: &str,
    holds: impl Fn(&Value) -> bool,
) -> Result<(), RunFailure> {
    until_found(
        run,
        &format!("nodes {nodes:?} say {what}"),
        CHANGE_MAX,
        |run| {
            let said = clusters(run, nodes)?;
            let all = said
                .iter()
                .all(|cluster| cluster.as_ref().is_some_and(&holds));
            Ok(if all { Ok(()) } else { Err(listed(&said)) })
        },
    )
}

/// The reports of nodes, in one line.
fn listed(said: &[Option<Value>]) -> String {
    said.iter()
        .map(|said| said.as_ref().unwrap_or_default().to_string())
        .collect::<Vec<_>>()
        .join("; ")
}

/// Sets the replication factor of the cluster.
pub(super) fn ask_for_copies(
    run: &mut SimRun,
    nodes: &[usize],
    copies: u8,
) -> Result<(), RunFailure> {
    set(run, nodes, &json!({"replication_factor": copies}))
}

/// Disturbs one of `nodes` in the middle of a change, or none. The node is killed, loses power, has
/// a hung disk, or is cut off from all others or from one of them, and comes back.
pub(super) fn disturb(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    disturb_soon(run, nodes, Duration::from_secs(12))
}

/// Disturbs at most one of `nodes` like [`disturb`], after a random delay of up to `within`.
pub(super) fn disturb_soon(
    run: &mut SimRun,
    nodes: &[usize],
    within: Duration,
) -> Result<(), RunFailure> {
    let before = run.chance.between(Duration::ZERO, within);
    run.pass(before)?;
    let node = nodes
        .get(run.chance.index(nodes.len()))
        .copied()
        .unwrap_or_default();
    let away = run
        .chance
        .between(Duration::from_millis(50), Duration::from_secs(6));
    run.trouble();
    let other = nodes
        .get(run.chance.index(nodes.len()))
        .copied()
        .unwrap_or_default();
    match run.chance.below(6) {
        0 => {}
        1 => run.cluster.kill(node),
        2 => run.cluster.power_loss(node),
        3 => run
            .cluster
            .partition(&[ClusterSite::Node(node)], &[ClusterSite::Node(other)]),
        4 => run.cluster.hang_disk(node, away),
        _ => run.cluster.isolate(node),
    }
    run.pass(away)?;
    run.cluster.heal();
    if !run.cluster.running().contains(&node) {
        run.cluster.start(node);
    }
    Ok(())
}
