//! Two regions keep two copies each. A record crosses between regions only once, and a returning
//! node is repaired from within its own region.

use super::keys::held;
use super::regions::{bytes_across_zones, make_lossy, must_answer, place, three_regions, write};
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "two_regions",
    about: "two regions with two copies each send a record once, and repair a node locally",
    shape: || ClusterShape {
        nodes: 4,
        settings: |settings, node| place(settings, node, "aabb", 4),
        ..three_regions()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

const CLAIMS: usize = 40;
/// Size of each claim: large enough that background traffic is negligible.
const CLAIM_BYTES: usize = 16_000;

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.cluster.set_writing(false);
    run.pass(Duration::from_secs(2))?;
    let written = crossings_percent(run, |run| write_claims(run, "all"))?;
    let away = 1 + run.chance.index(3);
    run.cluster.kill(away);
    write_claims(run, "default")?;
    run.pass(Duration::from_secs(3))?;
    let repaired = crossings_percent(run, |run| {
        run.cluster.start(away);
        run.until_ready(LIVENESS_MAX)?;
        run.pass(Duration::from_secs(4))
    })?;
    held(
        &SCENARIO,
        (100..130).contains(&written) && repaired < 50,
        || {
            format!(
                "{written} % of the written bytes crossed zones, and {repaired} % of the repaired \
                 ones"
            )
        },
    )?;
    run.cluster.set_writing(true);
    make_lossy(run);
    run.pass_up_to_seconds(4)
}

fn write_claims(run: &mut SimRun, ack: &str) -> Result<(), RunFailure> {
    (0..CLAIMS).try_for_each(|subject| {
        let request = write(run, subject, ack, CLAIM_BYTES);
        must_answer(run, 0, request, 201).map(drop)
    })
}

/// The bytes that cross zones during `work`, in percent of the bytes of the claims.
fn crossings_percent(
    run: &mut SimRun,
    work: impl FnOnce(&mut SimRun) -> Result<(), RunFailure>,
) -> Result<u64, RunFailure> {
    let before = bytes_across_zones(run)?;
    work(run)?;
    run.pass(Duration::from_secs(2))?; // wait for the metrics to update
    Ok((bytes_across_zones(run)? - before) * 100 / (CLAIMS * CLAIM_BYTES) as u64)
}
