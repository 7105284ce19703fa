//! The invariants, one file each. Each module's documentation states its invariant.
//!
//! An invariant is checked on disks and public answers, never on the internal state of a node.

mod a_new_claim_is_created;
mod a_read_of_all_misses_nothing;
mod a_read_of_all_repairs_its_owners;
mod a_read_with_a_token_sees_its_writes;
mod a_restore_has_what_earlier_backups_had;
mod a_write_answered_with_two_copies_is_on_two_disks;
mod control_log;
mod every_copy_equals_the_table;
mod every_read_agrees_with_the_query;
mod every_subscriber_receives_every_record;
mod lists_are_observed_remove_sets;
mod looks;
mod no_acknowledged_write_is_lost;
mod no_node_drops_what_owners_lack;
mod no_node_leaves_with_what_owners_lack;
mod no_node_rules_on_the_past;
mod no_node_takes_what_is_not_its_own;
mod no_second_founding;
mod on_disk;
mod one_cluster_only;
mod one_id_one_body;
mod one_leader_per_term;
mod one_table_per_epoch;
mod owners_agree_at_rest;
mod reading;
mod reads_are_as_fresh_as_they_say;
mod shop_reads;
mod stamps_keep_to_the_time;
mod stamps_never_go_back;
mod standing;
mod tables;
mod the_table_equals_that_of_one_node;
mod under_replicated_is_exact_at_rest;
mod what_is_stable_stays;

pub use a_new_claim_is_created::ANewClaimIsCreated;
pub use a_read_of_all_misses_nothing::AReadOfAllMissesNothing;
pub use a_read_of_all_repairs_its_owners::AReadOfAllRepairsItsOwners;
pub use a_read_with_a_token_sees_its_writes::AReadWithATokenSeesItsWrites;
pub use a_restore_has_what_earlier_backups_had::{
    ARestoreHasWhatEarlierBackupsHad, RESTORED_EVERY,
};
pub use a_write_answered_with_two_copies_is_on_two_disks::AWriteAnsweredWithTwoCopiesIsOnTwoDisks;
pub(crate) use control_log::ControlView;
pub use every_copy_equals_the_table::EveryCopyEqualsTheTable;
pub use every_read_agrees_with_the_query::EveryReadAgreesWithTheQuery;
pub use every_subscriber_receives_every_record::EverySubscriberReceivesEveryRecord;
pub use lists_are_observed_remove_sets::ListsAreObservedRemoveSets;
pub(crate) use looks::DiskLooks;
pub use no_acknowledged_write_is_lost::NoAcknowledgedWriteIsLost;
pub use no_node_drops_what_owners_lack::NoNodeDropsWhatOwnersLack;
pub use no_node_leaves_with_what_owners_lack::NoNodeLeavesWithWhatOwnersLack;
pub use no_node_rules_on_the_past::NoNodeRulesOnThePast;
pub use no_node_takes_what_is_not_its_own::NoNodeTakesWhatIsNotItsOwn;
pub use no_second_founding::NoSecondFounding;
pub use on_disk::{OnDisk, StoredRow, UnreadableLog, hint_places_on, places_on, rows_on};
pub use one_cluster_only::OneClusterOnly;
pub use one_id_one_body::OneIdOneBody;
pub use one_leader_per_term::OneLeaderPerTerm;
pub(crate) use one_leader_per_term::leaders_named;
pub use one_table_per_epoch::OneTablePerEpoch;
pub use owners_agree_at_rest::OwnersAgreeAtRest;
pub use reads_are_as_fresh_as_they_say::ReadsAreAsFreshAsTheySay;
pub use stamps_keep_to_the_time::StampsKeepToTheTime;
pub use stamps_never_go_back::StampsNeverGoBack;
pub(crate) use standing::{PlacedNodes, node_on};
pub use the_table_equals_that_of_one_node::TheTableEqualsThatOfOneNode;
pub use under_replicated_is_exact_at_rest::UnderReplicatedIsExactAtRest;
pub use what_is_stable_stays::WhatIsStableStays;

use crate::cluster::SimCluster;
use crate::history::WrittenRecord;
use crate::run::{RunFailure, SimRun};

/// `Ok` if an invariant holds; otherwise a description of the violation.
pub type InvariantVerdict = Result<(), String>;

/// A property that must hold in a run. Each instance watches one run.
pub trait Invariant: std::fmt::Debug {
    /// The invariant's name, which is also its module's name.
    fn name(&self) -> &'static str;

    /// Runs after every step of the simulation. `news` are the writes whose acknowledgement reached
    /// a client in that step, in order. It must be cheap while nothing happens.
    ///
    /// # Errors
    ///
    /// The violation that was found.
    fn watch(&mut self, cluster: &SimCluster, news: &[WrittenRecord]) -> InvariantVerdict {
        let _ = (cluster, news);
        Ok(())
    }

    /// Checks everything once the cluster is at rest: no faults, all nodes ready, no write in
    /// flight. It may send requests to nodes, which takes simulated time, and stop nodes.
    ///
    /// # Errors
    ///
    /// If the run itself fails meanwhile.
    fn check(&mut self, run: &mut SimRun) -> Result<InvariantVerdict, RunFailure>;
}

/// The invariants of every cluster of several nodes.
pub fn of_a_cluster() -> Vec<Box<dyn Invariant>> {
    ending_with(TheTableEqualsThatOfOneNode::default())
}

/// The invariants of a cluster whose operators block or dismiss authors of the background load.
pub fn of_a_cluster_with_rulings() -> Vec<Box<dyn Invariant>> {
    ending_with(TheTableEqualsThatOfOneNode::in_imported_rows())
}

fn ending_with(table: TheTableEqualsThatOfOneNode) -> Vec<Box<dyn Invariant>> {
    vec![
        Box::new(AWriteAnsweredWithTwoCopiesIsOnTwoDisks),
        Box::new(NoAcknowledgedWriteIsLost),
        Box::new(ANewClaimIsCreated),
        Box::new(OwnersAgreeAtRest),
        Box::new(UnderReplicatedIsExactAtRest),
        Box::new(OneIdOneBody),
        Box::new(WhatIsStableStays::default()),
        Box::new(StampsNeverGoBack),
        Box::new(OneClusterOnly),
        Box::new(OneLeaderPerTerm::default()),
        Box::new(OneTablePerEpoch::default()),
        Box::new(ListsAreObservedRemoveSets),
        Box::new(table),
    ]
}
