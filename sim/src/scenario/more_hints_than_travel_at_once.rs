//! An owner misses more records of a partition than fit in one batch of hints, and comes back while
//! the other owner is down.
//!
//! Hints are kept until both owners have confirmed them. Those that wait only for the owner that is
//! down must not block the others that the returned owner can take now.

use super::change::until_found;
use super::{Scenario, owners_of, three_nodes};
use crate::client::Workload;
use crate::cluster::ClusterShape;
use crate::invariants::of_a_cluster;
use crate::run::{RunFailure, SimRun};
use model::Home;
use model::record::Subject;
use std::time::Duration;
use storage::store::IdLookup;

/// The only subject of the background load.
const SUBJECT: &str = "sim://subject/0";
/// Minimum records that the owner must miss. Nodes read a partition's hints in batches of 1,024.
const MISSED_MIN: usize = 2_000;
/// Timeout for the stopped owner to miss `MISSED_MIN` records.
const AWAY_MAX: Duration = Duration::from_secs(30);
/// Timeout for delivering all hints to the returned owner.
const DELIVERED_MAX: Duration = Duration::from_secs(20);

pub(super) const SCENARIO: Scenario = Scenario {
    name: "more_hints_than_travel_at_once",
    about: "an owner that missed many records of a partition comes back while the other owner is \
            away",
    shape,
    faults,
    liveness_max: Duration::from_secs(60),
    invariants: of_a_cluster,
};

fn shape() -> ClusterShape {
    let workload = Workload {
        every: Duration::from_millis(4),
        subjects: 1,
        value_bytes_max: 16,
        ..Workload::default()
    };
    ClusterShape {
        workload,
        ..three_nodes()
    }
}

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    run.pass_up_to_seconds(2)?;
    let Ok(subject) = Subject::new(SUBJECT) else {
        return Err(violated("the subject is invalid".to_owned()));
    };
    let [one, other] = owners_of(run, Home::of(&subject))[..] else {
        return Err(violated(
            "the partition does not have two owners".to_owned(),
        ));
    };
    run.cluster.kill(one);
    run.trouble();
    let before = run.cluster.history().acknowledgements();
    run.until("the owner has missed enough records", AWAY_MAX, |run| {
        run.cluster.history().acknowledgements() >= before + MISSED_MIN
    })?;
    run.stop_writing(SCENARIO.liveness_max)?;
    run.cluster.kill(other);
    run.cluster.start(one);
    until_found(
        run,
        "the owner that is back has all that it missed",
        DELIVERED_MAX,
        |run| {
            run.pass(Duration::from_secs(1))?;
            let disk = run
                .cluster
                .on_disk(one)
                .map_err(|error| violated(error.to_string()))?;
            let mut acknowledged = run.cluster.history().acknowledged(0);
            // Imports also write to partitions that this node does not own.
            acknowledged
                .retain(|it| [Home::of(&subject), Home::GLOBAL].contains(&it.record.home()));
            let lacking = acknowledged
                .iter()
                .filter(|write| !matches!(disk.get(&write.record.id()), Ok(IdLookup::Found(_))));
            Ok(match lacking.count() {
                0 => Ok(()),
                lacking => Err(format!("{lacking} of {} are missing", acknowledged.len())),
            })
        },
    )?;
    run.cluster.set_writing(true);
    Ok(())
}

fn violated(detail: String) -> RunFailure {
    RunFailure::Violated {
        invariant: "hints_reach_every_live_owner",
        detail,
    }
}
