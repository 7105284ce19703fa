//! A record is erased while a node is away, and a new cluster is made from the backups of all
//! nodes. The backup of the node that is away is older than the erasure. The record must not be
//! restored.

use super::change::{CHANGE_MAX, until_found};
use super::erased_while_an_owner_is_away::{until_erased, write};
use super::keys::held;
use super::{LIVENESS_MAX, Scenario};
use crate::client::HttpRequest;
use crate::cluster::{BACKUP_ADDRESS, ClusterShape, ClusterSite, RestoredDisk};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "restored_after_an_erasure",
    about: "a record is erased while a node is away, and is not in a cluster that is restored \
            from an older backup of that node",
    shape: || ClusterShape {
        nodes: 4,
        founders: 3,
        settings: |settings, node| {
            if node != RESTORED {
                settings.backup_address = BACKUP_ADDRESS.to_owned();
                settings.backup_every_ms = 500;
            }
        },
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

/// The node that is restored. It never belongs to the cluster of the others.
const RESTORED: usize = 3;
/// The time after which every running node has made another backup.
const BACKED_UP: Duration = Duration::from_secs(2);

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(3)?;
    let erased = write(run, 0)?;
    let left = write(run, 1)?;
    run.pass(BACKED_UP)?;
    let away = run.chance.index(RESTORED);
    run.cluster.kill(away);
    run.trouble();
    let all = run.staying();
    let mut others = run.staying();
    others.retain(|node| *node != away);
    let states = ["erased", "under_way", "already_erased"];
    until_erased(run, &others, &erased, &states)?;
    let acknowledged = run.cluster.history().acknowledged(0);
    run.pass(BACKED_UP)?;
    let restored = run.cluster.restore(RESTORED).map_err(RunFailure::Broken)?;
    let gaps = &restored.report.gaps;
    held(&SCENARIO, gaps.is_empty(), || format!("{gaps:?}"))?;
    run.cluster.start(away);
    run.until_ready(SCENARIO.liveness_max)?;
    until_erased(run, &all, &erased, &["erased", "already_erased"])?;

    start_restored(run, RESTORED, restored)?;
    let written = acknowledged
        .iter()
        .map(|it| (it.record.id().to_string(), 200));
    for (id, expected) in written.chain([(erased, 410), (left, 200)]) {
        let answer = run.ask(RESTORED, HttpRequest::get(format!("/v1/records/{id}")))?;
        let status = answer.map(|answer| answer.status).ok();
        held(&SCENARIO, status == Some(expected), || {
            format!("the restored node answers {status:?} for {id}, and not {expected}")
        })?;
    }
    // Long enough for the invariants to look at its disk, whatever the seed.
    run.pass(Duration::from_secs(3))?;
    run.cluster.lose_disk(RESTORED);
    Ok(())
}

/// Starts `node` on a restored disk, apart from all others, and waits until it is ready.
pub(super) fn start_restored(
    run: &mut SimRun,
    node: usize,
    restored: RestoredDisk,
) -> Result<(), RunFailure> {
    let restore_began = run.cluster.elapsed();
    run.cluster.put_restored(node, restored);
    // A restored node cannot contact the cluster that it replaces.
    run.cluster.isolate(node);
    // Keep the clients away too: the restored node is discarded with any writes that it accepts.
    let clients = (0..run.cluster.clients()).map(ClusterSite::Client);
    let clients: Vec<_> = clients.collect();
    run.cluster.partition(&[ClusterSite::Node(node)], &clients);
    run.cluster.start(node);
    until_found(run, "the restored node is ready", CHANGE_MAX, |run| {
        let answer = run.ask(node, HttpRequest::get("/v1/ready"))?;
        Ok(match answer {
            Ok(answer) if answer.status == 200 => Ok(()),
            Ok(answer) => Err(answer.text()),
            Err(lost) => Err(lost.to_string()),
        })
    })?;
    let restore_took = run.cluster.elapsed() - restore_began;
    run.figures.recovery.push(restore_took);
    Ok(())
}
