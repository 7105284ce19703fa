//! Three regions acknowledge writes locally. Twice a region is cut off: it returns the first time,
//! and is destroyed the second.
//!
//! An isolated region acknowledges writes for at most ten seconds, and only those records are lost.
//! It also stops if other zones respond but none stores its records.

use super::change::{set, until_shown};
use super::keys::held;
use super::regions::{
    cut_any_zone, destroy, make_lossy, must_answer, three_regions, until_it_survives, write,
};
use super::{LIVENESS_MAX, Scenario};
use crate::client::HttpRequest;
use crate::history::WrittenRecord;
use crate::invariants::AWriteAnsweredWithTwoCopiesIsOnTwoDisks;
use crate::run::{RunFailure, SimRun};
use serde_json::json;
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_region_runs_ahead",
    about: "a region that acknowledges locally is cut off; it returns, or is destroyed",
    shape: three_regions,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: || vec![Box::new(AWriteAnsweredWithTwoCopiesIsOnTwoDisks)],
};

const LAG_MAX: Duration = Duration::from_secs(10);

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    set(run, &run.staying(), &json!({"ack": "local"}))?;
    until_it_survives(
        run,
        "any 1 node, or any 1 zone except its last 10 s of writes",
    )?;
    make_lossy(run);
    run.trouble();
    let inside = match run.chance.below(2) {
        0 => cut_any_zone(run).0,
        _ => {
            run.cluster.lose_calls(&["store"]);
            run.pass(Duration::from_secs(3))?; // until every node has had a write
            run.staying()
        }
    };
    must_stop(run, &inside)?;
    run.cluster.heal();
    run.cluster.lose_calls(&[]);
    until_shown(run, "zone_cut_off", false)?;
    run.until_ready(LIVENESS_MAX)?;

    run.pass_up_to_seconds(4)?;
    let (inside, outside) = cut_any_zone(run);
    must_stop(run, &inside)?;
    destroy(run, &inside);
    let is_lost = |write: &WrittenRecord| {
        let mut disks = outside.iter().map(|node| run.cluster.disk(*node));
        !disks.any(|disk| disk.was_durable_at(&write.record.id(), run.cluster.elapsed()))
    };
    let lost = run
        .cluster
        .history()
        .acknowledged(0)
        .into_iter()
        .filter(is_lost);
    let lost: Vec<_> = lost
        .filter_map(|it| Some(it.attempts.last()?.ended))
        .collect();
    let span = (lost.first().zip(lost.last())).map(|(first, last)| last.saturating_sub(*first));
    held(&SCENARIO, span.is_some_and(|span| span <= LAG_MAX), || {
        format!(
            "the {} lost records were acknowledged over {span:?}",
            lost.len()
        )
    })
}

/// Checks that `nodes` refuse writes after `LAG_MAX`, and stay ready only if clients have no other
/// node to read from.
fn must_stop(run: &mut SimRun, nodes: &[usize]) -> Result<(), RunFailure> {
    run.pass(LAG_MAX)?;
    let are_all = nodes == run.staying();
    for node in nodes {
        if !are_all {
            must_answer(run, *node, HttpRequest::get("/v1/ready"), 503)?;
        }
        let request = write(run, 0, "default", 0);
        must_answer(run, *node, request, 503)?;
    }
    if are_all {
        run.until_ready(Duration::from_secs(5))?; // they learn of each other by their reports
    }
    Ok(())
}
