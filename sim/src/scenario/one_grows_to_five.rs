//! One node with data grows to three and then to five, while clients write. Each time a node fails
//! and comes back.
//!
//! The first node starts without a cluster key, like that of a user who tries the program, and is
//! restarted to get one. From then on it is a cluster of one, which new nodes join. Before that a
//! record was erased there: the new nodes must learn that its id is taken.

use super::change::{CHANGE_MAX, disturb, join, until_found, until_settled};
use super::replication_factor_changes::invariants;
use super::{LIVENESS_MAX, Scenario};
use crate::client::{HttpRequest, SigningAuthor};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use crate::world::EPOCH_MS;
use api_types::json::envelope_json;
use serde_json::json;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "one_grows_to_five",
    about: "one node with data grows to three, then to five, and one node fails and comes back \
            each time",
    shape: || ClusterShape {
        nodes: 5,
        founders: 1,
        ..ClusterShape::default()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants,
};

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(4)?;
    erase_one(run)?;
    run.trouble();
    run.cluster.kill(0);
    run.cluster.start(0);
    run.until_ready(LIVENESS_MAX)?;
    for fresh in [[1, 2], [3, 4]] {
        for node in fresh {
            let members: Vec<_> = (0..node).collect();
            join(run, &members, node)?;
        }
        let members: Vec<_> = (0..=fresh[1]).collect();
        disturb(run, &members)?;
        until_settled(run, &members)?;
    }
    Ok(())
}

/// Writes a record to the only node and erases it there.
fn erase_one(run: &mut SimRun) -> Result<(), RunFailure> {
    let record = SigningAuthor::numbered(77).claim("sim://erased", "is", "secret", EPOCH_MS);
    let erase = json!({"id": record.id().to_string()}).to_string();
    until_found(run, "a record is erased", CHANGE_MAX, |run| {
        let write = HttpRequest::post("/v1/assert", envelope_json(record.envelope()));
        drop(run.ask(0, write)?);
        let erase = HttpRequest::post("/v1/admin/erase", erase.clone().into_bytes());
        let answer = run.ask_admin(0, erase)?;
        let is_erased = answer.as_ref().is_ok_and(|answer| answer.status == 200);
        Ok(is_erased.then_some(()).ok_or(format!("{answer:?}")))
    })
}
