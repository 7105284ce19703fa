//! A cluster of three nodes in one region adds two nodes in each of two more regions. Then the
//! first region is destroyed. Replicas and Raft voters have been rebalanced automatically, so the
//! other four nodes still serve and commit changes.

use super::change::{join, set, until_settled};
use super::regions::{
    destroy, make_lossy, place, three_regions, until_it_survives, with_dead_members,
};
use super::{LIVENESS_MAX, Scenario};
use crate::cluster::ClusterShape;
use crate::run::{RunFailure, SimRun};
use serde_json::json;

pub(super) const SCENARIO: Scenario = Scenario {
    name: "a_cluster_grows_into_regions",
    about: "a cluster grows from one region to three, and the first one is destroyed",
    shape: || ClusterShape {
        nodes: 7,
        founders: 3,
        clients: 1,
        settings: |settings, node| place(settings, node, "aaabbcc", 3),
        ..three_regions()
    },
    faults,
    liveness_max: LIVENESS_MAX,
    invariants: with_dead_members,
};

const FOUNDERS: [usize; 3] = [0, 1, 2];

fn faults(run: &mut SimRun) -> Result<(), RunFailure> {
    (3..7).try_for_each(|node| join(run, &FOUNDERS, node))?;
    until_settled(run, &run.staying())?;
    until_it_survives(run, "any 1 node, or any 1 zone")?;
    make_lossy(run);
    destroy(run, &FOUNDERS);
    set(run, &run.staying(), &json!({"zone_lag_max_s": 20}))
}
