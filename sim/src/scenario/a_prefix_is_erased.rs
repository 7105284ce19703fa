//! A prefix is erased while a node is down, another joins and a third fails. Its records must leave
//! every answer and every file, and a cluster that is restored from an older backup.

use super::change::{CHANGE_MAX, disturb_soon, join, until_found, until_settled};
use super::keys::held;
use super::restored_after_an_erasure::start_restored;
use super::{LIVENESS_MAX, Scenario};
use crate::client::{HttpRequest, SigningAuthor};
use crate::cluster::{BACKUP_ADDRESS, ClusterShape};
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use api_types::json::envelope_json;
use model::Record;
use serde_json::{Value, json};
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_prefix_is_erased",
    about: "a prefix is erased while nodes crash and join, and is gone from all files and from a \
            restored cluster",
    shape: || ClusterShape {
        nodes: 5,
        founders: 3,
        settings: |settings, node| {
            if node != RESTORED {
                settings.backup_address = BACKUP_ADDRESS.to_owned();
                settings.backup_every_ms = 1_000;
            }
        },
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: super::replication_factor_changes::invariants,
};

const FOUNDERS: [usize; 3] = [0, 1, 2];
const JOINING: usize = 3;
const MEMBERS: [usize; 4] = [0, 1, 2, JOINING];
/// The node that is restored. It never belongs to the cluster of the others.
const RESTORED: usize = 4;
const PREFIX: &str = "sim://personal";
/// The value of each erased claim, and of no other.
const SECRET: &str = "quillfeather";
const RECORDS: u64 = 24;
/// The time after which every running node has made another backup.
const BACKED_UP: Duration = Duration::from_secs(3);

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(3)?;
    let claim =
        |subject: String, value| SigningAuthor::numbered(1).claim(&subject, "is", value, EPOCH_MS);
    let erased = Vec::from_iter((0..RECORDS).map(|it| claim(format!("{PREFIX}/{it}"), SECRET)));
    let neighbour = claim(format!("{PREFIX}ity"), "public");
    let (early, late) = erased.split_at(erased.len() / 2);
    write(run, &FOUNDERS, early)?;
    write(run, &FOUNDERS, std::slice::from_ref(&neighbour))?;
    run.pass(BACKED_UP)?;

    let away = run.chance.index(FOUNDERS.len());
    match run.chance.below(2) {
        0 => run.cluster.kill(away),
        _ => run.cluster.power_loss(away),
    }
    run.trouble();
    let others = Vec::from_iter(FOUNDERS.into_iter().filter(|node| *node != away));
    // These wait as hints for the node that is away.
    write(run, &others, late)?;
    ask_until(run, &others, &json!({"prefix": PREFIX}), "under_way")?;
    for node in &others {
        must_be_hidden(run, *node, &erased, &neighbour)?;
    }
    run.pass(BACKED_UP)?;
    let restored = run.cluster.restore(RESTORED).map_err(RunFailure::Broken)?;

    run.cluster.start(away);
    join(run, &FOUNDERS, JOINING)?;
    disturb_soon(run, &MEMBERS, Duration::from_secs(3))?;
    until_settled(run, &MEMBERS)?;
    ask_until(run, &MEMBERS, &json!({"progress": true}), "erased")?;
    start_restored(run, RESTORED, restored)?;
    for node in MEMBERS.into_iter().chain([RESTORED]) {
        must_be_hidden(run, node, &erased, &neighbour)?;
        let files = run.cluster.disk(node).fork().files_with(SECRET.as_bytes());
        held(&SCENARIO, files.is_empty(), || {
            format!("node {node} has an erased value in {files:?}")
        })?;
    }
    // Long enough for the invariants to look at its disk, whatever the seed.
    run.pass(Duration::from_secs(3))?;
    run.cluster.lose_disk(RESTORED);
    Ok(())
}

/// Stores `records` through `nodes` in turn.
fn write(run: &mut SimRun, nodes: &[usize], records: &[Record]) -> Result<(), RunFailure> {
    let mut nodes = nodes.iter().copied().cycle();
    records.iter().try_for_each(|record| {
        until_found(run, "a record is written", CHANGE_MAX, |run| {
            let request = HttpRequest::post("/v1/assert", envelope_json(record.envelope()));
            Ok(match run.ask(nodes.next().unwrap_or_default(), request)? {
                Ok(answer) if matches!(answer.status, 200 | 201) => Ok(()),
                Ok(answer) => Err(answer.text()),
                Err(lost) => Err(lost.to_string()),
            })
        })
    })
}

/// Sends a request for an erasure to `nodes` in turn, until one answers with `status`.
fn ask_until(
    run: &mut SimRun,
    nodes: &[usize],
    body: &Value,
    status: &str,
) -> Result<(), RunFailure> {
    let mut nodes = nodes.iter().copied().cycle();
    until_found(run, "a prefix is erased", CHANGE_MAX, |run| {
        let request = HttpRequest::post("/v1/admin/erase/subject", body.to_string().into_bytes());
        Ok(
            match run.ask_admin(nodes.next().unwrap_or_default(), request)? {
                Ok(answer) if answer.json().get("status") == Some(&json!(status)) => Ok(()),
                Ok(answer) => Err(answer.text()),
                Err(lost) => Err(lost.to_string()),
            },
        )
    })
}

/// Checks that a node shows none of the `erased` records, and still has their `neighbour`.
fn must_be_hidden(
    run: &mut SimRun,
    node: usize,
    erased: &[Record],
    neighbour: &Record,
) -> Result<(), RunFailure> {
    for record in erased.iter().chain([neighbour]) {
        let path = format!("/v1/records/{}", record.id());
        let is_shown = until_found(run, "a record is looked up", CHANGE_MAX, |run| {
            Ok(match run.ask(node, HttpRequest::get(&path))? {
                Ok(answer) if matches!(answer.status, 200 | 404 | 410) => Ok(answer.status == 200),
                Ok(answer) => Err(answer.text()),
                Err(lost) => Err(lost.to_string()),
            })
        })?;
        held(
            &SCENARIO,
            is_shown == (record.id() == neighbour.id()),
            || format!("whether node {node} shows {path}: {is_shown}"),
        )?;
    }
    Ok(())
}
