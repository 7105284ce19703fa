//! The list of all scenarios. Each file has one, and says which faults happen to the cluster.

mod a_cluster_grows_into_regions;
mod a_core_is_left;
mod a_follower_pauses;
mod a_key_is_revoked;
mod a_node_is_drained;
mod a_node_is_replaced;
mod a_node_is_rolled_back;
mod a_node_joins;
mod a_peer_lies;
mod a_prefix_is_erased;
mod a_region_is_destroyed;
mod a_region_runs_ahead;
mod a_removed_node_returns;
mod a_table_is_late;
mod a_zone_is_lost;
mod all_crash_at_once;
mod an_agent_is_blocked;
mod an_orchestrator_hurries;
mod any_two_nodes_are_destroyed;
mod away_for_a_week;
mod backups;
mod bad_network;
mod calls_are_blocked;
mod change;
mod changes_flow_while_a_node_is_down;
mod clients_hang_up;
mod clients_read_their_writes;
mod clock_a_year_ahead;
mod clock_skew;
mod clocks_drift;
mod cluster_key_rotates_with_a_node_away;
mod control_logs_rot;
mod coordinator_dies;
mod disk_lost_while_another_is_away;
mod disks_rot;
mod elections;
mod erased_while_an_owner_is_away;
mod every_change_crossed;
mod every_copy_is_lost;
mod every_read;
mod every_repair_crossed;
mod everything_within_two_seconds;
mod failing_fsync;
mod feed_survives_fail_over;
mod firewall;
mod first_key_during_an_absence;
mod founding;
mod gossip_is_blocked;
mod hints_are_lost;
mod homes_move_under_a_feed;
mod homes_move_under_a_scan;
mod keys;
mod kill_any_node;
mod late_hints;
mod limits_hold_over_all_nodes;
mod lost_disk;
mod mixed_versions_for_a_day;
mod more_hints_than_travel_at_once;
mod one_grows_to_five;
mod one_kill;
mod one_node_power_loss;
mod partition;
mod power_loss_any_node;
mod raft_quorum_lost;
mod regions;
mod regions_at_a_distance;
mod repair_is_interrupted;
mod replaced_while_an_owner_restarts;
mod replication_factor_changes;
mod replication_factor_of_five;
mod reports_are_lost;
mod restored_after_an_erasure;
mod returning_owner;
mod rolling_restart;
mod rolling_upgrade;
mod rows;
mod rulings_while_leaders_die;
mod sets_get_another_secret;
mod sick_disks;
mod slow_disk;
mod slow_node;
mod the_host_sleeps;
mod the_only_voter_starts_alone;
mod the_seed_is_lost;
mod three_nodes_at_peace;
mod two_changes_at_once;
mod two_of_five_return;
mod two_regions;
mod upgrade;
mod voters_change_as_the_leader_dies;

use crate::cluster::ClusterShape;
use crate::invariants::{Invariant, PlacedNodes};
use crate::run::{RunFailure, SimRun};
use model::Home;
use std::time::Duration;

/// A test case for the simulation: a cluster, its faults and the invariants that must hold.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// The scenario's name, usually that of its module.
    pub name: &'static str,
    /// A one-line description of the scenario, shown by `--help`.
    pub about: &'static str,
    /// Returns the configuration of the simulated cluster: nodes, clients, latencies and settings.
    pub shape: fn() -> ClusterShape,
    /// The phase with faults. It begins with all nodes ready and clients writing, and ends when the
    /// function returns.
    pub faults: fn(&mut SimRun) -> Result<(), RunFailure>,
    /// Timeout for each stage of recovery: all nodes ready, writes succeeding, no write in flight.
    pub liveness_max: Duration,
    /// The invariants that must hold.
    pub invariants: fn() -> Vec<Box<dyn Invariant>>,
}

/// The scenarios that run unless others are named.
pub const ALL: &[Scenario] = &[
    a_cluster_grows_into_regions::SCENARIO,
    a_core_is_left::SCENARIO,
    a_follower_pauses::SCENARIO,
    a_key_is_revoked::SCENARIO,
    a_node_is_drained::SCENARIO,
    a_node_is_replaced::SCENARIO,
    a_node_is_rolled_back::SCENARIO,
    a_node_joins::SCENARIO,
    a_prefix_is_erased::SCENARIO,
    a_peer_lies::SCENARIO,
    a_region_is_destroyed::SCENARIO,
    a_region_runs_ahead::SCENARIO,
    a_removed_node_returns::SCENARIO,
    a_table_is_late::SCENARIO,
    a_zone_is_lost::SCENARIO,
    all_crash_at_once::SCENARIO,
    an_agent_is_blocked::SCENARIO,
    an_orchestrator_hurries::SCENARIO,
    any_two_nodes_are_destroyed::SCENARIO,
    away_for_a_week::SCENARIO,
    bad_network::SCENARIO,
    changes_flow_while_a_node_is_down::SCENARIO,
    clients_hang_up::SCENARIO,
    clients_read_their_writes::SCENARIO,
    calls_are_blocked::SCENARIO,
    clock_a_year_ahead::SCENARIO,
    clock_skew::SCENARIO,
    cluster_key_rotates_with_a_node_away::SCENARIO,
    control_logs_rot::SCENARIO,
    coordinator_dies::SCENARIO,
    disk_lost_while_another_is_away::SCENARIO,
    disks_rot::SCENARIO,
    erased_while_an_owner_is_away::SCENARIO,
    every_change_crossed::SCENARIO,
    every_copy_is_lost::SCENARIO,
    every_read::WHILE_HOMES_MOVE,
    every_read::WHILE_NODES_FAIL,
    every_repair_crossed::SCENARIO,
    everything_within_two_seconds::SCENARIO,
    failing_fsync::SCENARIO,
    elections::ANY_DISKS,
    elections::FAST_CANDIDATE,
    elections::SICK_LEADER,
    feed_survives_fail_over::SCENARIO,
    first_key_during_an_absence::SCENARIO,
    founding::SCENARIO,
    gossip_is_blocked::SCENARIO,
    hints_are_lost::SCENARIO,
    homes_move_under_a_feed::SCENARIO,
    homes_move_under_a_scan::SCENARIO,
    kill_any_node::SCENARIO,
    late_hints::SCENARIO,
    limits_hold_over_all_nodes::SCENARIO,
    lost_disk::SCENARIO,
    more_hints_than_travel_at_once::SCENARIO,
    one_grows_to_five::SCENARIO,
    one_kill::SCENARIO,
    one_node_power_loss::SCENARIO,
    partition::SCENARIO,
    power_loss_any_node::SCENARIO,
    raft_quorum_lost::SCENARIO,
    regions_at_a_distance::AT_70_MS,
    regions_at_a_distance::AT_250_MS,
    repair_is_interrupted::SCENARIO,
    replaced_while_an_owner_restarts::SCENARIO,
    replication_factor_changes::SCENARIO,
    replication_factor_of_five::SCENARIO,
    reports_are_lost::SCENARIO,
    restored_after_an_erasure::SCENARIO,
    backups::OUTLAST_THEIR_LOGS,
    backups::LACK_ADDED_NODES,
    returning_owner::SCENARIO,
    rolling_restart::SCENARIO,
    rolling_upgrade::SCENARIO,
    rulings_while_leaders_die::SCENARIO,
    sets_get_another_secret::SCENARIO,
    sick_disks::BRIEFLY,
    sick_disks::CRAWLING,
    sick_disks::OF_ALL,
    sick_disks::OF_A_FOLLOWER,
    sick_disks::OF_THE_LEADER,
    slow_disk::SCENARIO,
    slow_node::SCENARIO,
    the_only_voter_starts_alone::SCENARIO,
    the_host_sleeps::SCENARIO,
    the_seed_is_lost::SCENARIO,
    three_nodes_at_peace::SCENARIO,
    two_changes_at_once::SCENARIO,
    two_of_five_return::SCENARIO,
    two_regions::SCENARIO,
    voters_change_as_the_leader_dies::SCENARIO,
];

/// Scenarios that take minutes per seed. They run only if selected by name.
pub const LONG: &[Scenario] = &[clocks_drift::SCENARIO, mixed_versions_for_a_day::SCENARIO];

impl Scenario {
    /// All scenarios.
    pub fn every() -> impl Iterator<Item = &'static Self> {
        ALL.iter().chain(LONG)
    }

    /// Looks up a scenario by name.
    pub fn named(name: &str) -> Option<&'static Self> {
        Self::every().find(|scenario| scenario.name == name)
    }
}

/// Timeout for each stage of recovery after a cluster change.
const LIVENESS_MAX: Duration = Duration::from_secs(60);

/// Three nodes that keep two copies, in one rack, with three clients.
fn three_nodes() -> ClusterShape {
    ClusterShape {
        nodes: 3,
        ..ClusterShape::default()
    }
}

/// The owners of a partition in the newest placement table; empty before the first table.
fn owners_of(run: &SimRun, home: Home) -> Vec<usize> {
    let all: Vec<_> = (0..run.cluster.nodes()).collect();
    let Ok(PlacedNodes { table, nodes }) = PlacedNodes::of(&run.cluster, &all) else {
        return Vec::new();
    };
    table
        .owners(home)
        .iter()
        .filter_map(|owner| nodes.get(owner).copied())
        .collect()
}
