//! Helpers for the scenarios whose zones are far apart.

use super::change::{CHANGE_MAX, until_found};
use crate::client::{HttpAnswer, HttpRequest, SigningAuthor, Workload};
use crate::cluster::{ClusterShape, ClusterSite};
use crate::invariants::{
    AWriteAnsweredWithTwoCopiesIsOnTwoDisks, Invariant, ListsAreObservedRemoveSets,
    NoAcknowledgedWriteIsLost, OneLeaderPerTerm, TheTableEqualsThatOfOneNode,
};
use crate::run::{RunFailure, SimRun};
use crate::world::FaultRates;
use api_types::json::envelope_json;
use node::settings::{Settings, ZoneName};
use std::time::Duration;

/// Round-trip time across a continent.
pub(super) const ROUND_TRIP: Duration = Duration::from_millis(70);

/// Six nodes that keep three copies in three zones. A seventh would be in the first zone.
pub(super) fn three_regions() -> ClusterShape {
    ClusterShape {
        nodes: 6,
        zone_round_trip: ROUND_TRIP,
        workload: Workload {
            every: Duration::from_millis(100),
            attempt_deadline: Duration::from_secs(2),
            ..Workload::default()
        },
        settings: |settings, node| place(settings, node, "aabbcca", 3),
        ..ClusterShape::default()
    }
}

/// Puts `node` in the zone named by its letter in `zones`, and sets the replication factor.
pub(super) fn place(settings: &mut Settings, node: usize, zones: &str, copies: u64) {
    settings.zone = zones.get(node..=node).and_then(ZoneName::parse);
    settings.replication_factor = copies;
}

/// The invariants that hold while destroyed nodes are still members.
pub(super) fn with_dead_members() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(AWriteAnsweredWithTwoCopiesIsOnTwoDisks),
        Box::new(NoAcknowledgedWriteIsLost),
        Box::new(OneLeaderPerTerm::default()),
        Box::new(ListsAreObservedRemoveSets),
        Box::new(TheTableEqualsThatOfOneNode::default()),
    ]
}

/// From now on one message in 200 is lost, and one in 100 is late.
pub(super) fn make_lossy(run: &mut SimRun) {
    let rates = FaultRates {
        lost_in_a_million: 5_000,
        doubled_in_a_million: 0,
        late_in_a_million: 10_000,
        lateness_max: ROUND_TRIP * 3,
    };
    (0..run.cluster.nodes()).for_each(|node| run.cluster.set_network_faults(node, rates));
}

/// Cuts the outgoing traffic, the incoming traffic, or both, of a random zone of [`three_regions`].
/// Clients still reach it. Returns the nodes inside and outside that zone.
pub(super) fn cut_any_zone(run: &mut SimRun) -> (Vec<usize>, Vec<usize>) {
    let zone = run.chance.index(3);
    let (inside, outside): (Vec<_>, Vec<_>) = (0..6).partition(|node| node / 2 == zone);
    let [one, other] =
        [&inside, &outside].map(|it| Vec::from_iter(it.iter().copied().map(ClusterSite::Node)));
    match run.chance.below(3) {
        0 => run.cluster.partition(&one, &other),
        1 => run.cluster.partition_oneway(&one, &other),
        _ => run.cluster.partition_oneway(&other, &one),
    }
    (inside, outside)
}

/// Destroys the disks of `nodes`, and marks the nodes as permanently gone.
pub(super) fn destroy(run: &mut SimRun, nodes: &[usize]) {
    run.trouble();
    for node in nodes {
        run.cluster.lose_disk(*node);
        run.forget(*node);
    }
}

/// Waits until every node's status reports that the cluster survives `failures`.
pub(super) fn until_it_survives(run: &mut SimRun, failures: &str) -> Result<(), RunFailure> {
    run.staying().into_iter().try_for_each(|node| {
        until_found(
            run,
            &format!("the cluster survives {failures}"),
            CHANGE_MAX,
            |run| {
                let status = run.ask_admin(node, HttpRequest::get("/v1/admin/status"))?;
                let status = status.map(|answer| answer.json()).unwrap_or_default();
                let said = status
                    .pointer("/cluster/survives/summary")
                    .unwrap_or_default();
                Ok((said == failures)
                    .then_some(())
                    .ok_or_else(|| status.to_string()))
            },
        )
    })
}

/// Sends a request and returns the response. Fails the run unless the response has `status`.
pub(super) fn must_answer(
    run: &mut SimRun,
    node: usize,
    request: HttpRequest,
    status: u16,
) -> Result<HttpAnswer, RunFailure> {
    let path = request.path.clone();
    match run.ask(node, request)? {
        Ok(answer) if answer.status == status => Ok(answer),
        other => Err(RunFailure::Violated {
            invariant: "the expected status",
            detail: format!(
                "expected {status} for {path} at node {node}, got {:?}",
                other.map(|it| it.text())
            ),
        }),
    }
}

/// Builds a request that writes a new claim on subject number `subject`, with its value padded to
/// `bytes`.
pub(super) fn write(run: &mut SimRun, subject: usize, ack: &str, bytes: usize) -> HttpRequest {
    let value = format!("{:bytes$}", run.chance.draw());
    let claim = SigningAuthor::numbered(1).claim(&format!("far/{subject}"), "p", &value, 1);
    HttpRequest::post(
        format!("/v1/assert?ack={ack}"),
        envelope_json(claim.envelope()),
    )
}

/// The bytes of all calls between zones so far, by the metrics of the nodes.
pub(super) fn bytes_across_zones(run: &mut SimRun) -> Result<u64, RunFailure> {
    let scrapes = run.ask_operators(&run.staying(), &HttpRequest::get("/metrics"))?;
    let text: String = scrapes.iter().flatten().map(HttpAnswer::text).collect();
    let series = (text.lines()).filter_map(|line| line.strip_prefix("stemedb_zone_bytes_total"));
    Ok((series.filter_map(|series| series.rsplit_once(' ')?.1.parse::<u64>().ok())).sum())
}
