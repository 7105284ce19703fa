//! One of three regions is cut off, and later destroyed. An operator removes its nodes.
//!
//! The isolated region must become unready in time for clients to fail over, and mark its answers
//! as stale. No acknowledged record is lost with it.

use super::change::{ask_for, name_of, until_settled};
use super::keys::held;
use super::regions::{
    cut_any_zone, destroy, make_lossy, must_answer, three_regions, until_it_survives,
};
use super::{LIVENESS_MAX, Scenario};
use crate::client::{HttpRequest, SigningAuthor};
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use crate::world::FaultRates;
use api_types::json::envelope_json;
use model::RecordId;
use serde_json::json;
use std::time::Duration;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_region_is_destroyed",
    about: "one of three regions is cut off, one way or both, and then destroyed",
    shape: three_regions,
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: of_a_cluster,
};

/// For how long clients may see errors.
const FAIL_OVER_MAX: Duration = Duration::from_secs(5);

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    until_it_survives(run, "any 1 node, or any 1 zone")?;
    make_lossy(run);
    run.pass_up_to_seconds(3)?;
    let (inside, outside) = cut_any_zone(run);
    let cut_at = run.cluster.elapsed();
    run.fault();
    run.pass(FAIL_OVER_MAX)?;
    // From now on an error is due to the cut, and not to two lost calls in a row.
    for node in 0..run.cluster.nodes() {
        run.cluster.set_network_faults(node, FaultRates::default());
    }
    let mut names = Vec::new();
    for node in inside.iter().copied() {
        names.push(name_of(run, node)?);
        must_answer(run, node, HttpRequest::get("/v1/ready"), 503)?;
    }
    run.pass(FAIL_OVER_MAX)?;
    let errors_for = run.cluster.history().recovery_time(cut_at, Duration::MAX);
    held(&SCENARIO, errors_for <= FAIL_OVER_MAX, || {
        format!("clients saw errors for {errors_for:?}")
    })?;
    for node in run.staying() {
        must_tell_its_age(run, node, inside.contains(&node))?;
    }
    outside
        .iter()
        .try_for_each(|node| must_take_a_vote(run, *node))?;
    destroy(run, &inside);
    for name in names {
        ask_for(run, &outside, &json!({"change": "remove", "node": name}))?;
    }
    until_settled(run, &outside)
}

fn must_tell_its_age(run: &mut SimRun, node: usize, is_cut_off: bool) -> Result<(), RunFailure> {
    let query = |bound| {
        HttpRequest::get(format!(
            "/v1/query?subject=sim://subject/1&max_staleness={bound}"
        ))
    };
    let answer = must_answer(run, node, query("1m"), 200)?.json();
    let is_marked = answer.pointer("/meta/stale").is_some();
    held(&SCENARIO, is_marked == is_cut_off, || {
        format!("node {node} answers {answer}")
    })?;
    if is_cut_off {
        must_answer(run, node, query("10s"), 503)?;
    }
    Ok(())
}

/// Checks that a vote is accepted within a second. Its receipt says whether the target is known,
/// and that lookup must not wait for the lost zone.
fn must_take_a_vote(run: &mut SimRun, node: usize) -> Result<(), RunFailure> {
    let vote = SigningAuthor::numbered(1).vote("far/0", RecordId([7; 32]), node as u64);
    let began = run.cluster.elapsed();
    let request = HttpRequest::post("/v1/vote", envelope_json(vote.envelope()));
    must_answer(run, node, request, 201)?;
    let took = run.cluster.elapsed() - began;
    held(&SCENARIO, took < Duration::from_secs(1), || {
        format!("a vote took {took:?}")
    })
}
