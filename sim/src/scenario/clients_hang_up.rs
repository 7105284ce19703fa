//! Clients disconnect at every moment of a write, an import, a read and a subscription, many times.
//!
//! Each request must take effect completely or not at all, equally on all owners. The nodes have
//! few slots for concurrent requests, records and subscribers, so slots leaked by disconnects would
//! soon run out.

use super::{Scenario, three_nodes};
use crate::client::{HttpRequest, SigningAuthor};
use crate::cluster::ClusterShape;
use crate::invariants::{EverySubscriberReceivesEveryRecord, Invariant, of_a_cluster};
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use api_types::json::envelope_json;
use node::settings::Settings;
use std::time::Duration;

/// The longest time until a client disconnects, in milliseconds. By then each request except the
/// subscription was answered.
const WAITS_MS_MAX: u64 = 40;
/// How many lines an import has.
const LINES: u64 = 20;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "clients_hang_up",
    about: "clients disconnect at every moment of a write, an import, a read and a subscription",
    shape,
    faults,
    liveness_max: Duration::from_secs(30),
    invariants,
};

fn shape() -> ClusterShape {
    let settings = |settings: &mut Settings, _: usize| {
        settings.write_queue_max = 256;
        settings.http_batch_lines_max = 64;
        settings.http_inflight_requests_max = 64;
        settings.feed_readers_max = 16;
    };
    ClusterShape {
        settings,
        ..three_nodes()
    }
}

fn invariants() -> Vec<Box<dyn Invariant>> {
    let delivery: Box<dyn Invariant> = Box::new(EverySubscriberReceivesEveryRecord);
    [delivery].into_iter().chain(of_a_cluster()).collect()
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    run.trouble();
    for ms in 1..=WAITS_MS_MAX {
        for node in 0..run.cluster.nodes() {
            for request in requests(ms, node) {
                drop(run.cluster.put(node, request, Duration::from_millis(ms)));
            }
        }
        run.pass(Duration::from_millis(WAITS_MS_MAX))?;
    }
    run.cluster.subscribe_with_copy(0);
    (1..run.cluster.nodes()).for_each(|node| run.cluster.subscribe(node));
    Ok(())
}

/// The requests that clients send to a node and abandon after `ms`.
fn requests(ms: u64, node: usize) -> Vec<HttpRequest> {
    let claim = |number: u64| {
        let text = format!("{node} {ms} {number}");
        let record = SigningAuthor::numbered(9).claim(
            &format!("hung-up://{node}/{number}"),
            "is",
            &text,
            EPOCH_MS,
        );
        envelope_json(record.envelope())
    };
    let lines: Vec<_> = (1..=LINES).map(claim).collect();
    vec![
        HttpRequest::post("/v1/assert", claim(0)),
        HttpRequest::post("/v1/records", lines.join(&b'\n')),
        HttpRequest::get("/v1/query?subject=sim://subject/1&lens=none"),
        HttpRequest::get("/v1/query?subject=sim://subject/2&lens=none&consistency=all"),
        HttpRequest::get("/v1/feed?format=ndjson&from=start"),
    ]
}
