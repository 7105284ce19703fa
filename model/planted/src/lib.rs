//! Bugs that can be planted in a simulated node, to check that the simulation finds them, and a
//! record of the [`Decision`]s that its nodes made.
//!
//! The crates of the node call [`is`] where they avoid a bug, under their feature `planted` and
//! nowhere else. The program `stemedb` does not compile with that feature. A seed runs completely
//! in one thread, so the planted bug belongs to the thread. It is active only from a call of
//! [`wake`] until the returned value is dropped. So it does not affect invariants, which read the
//! disks of nodes between two steps of the simulation with the same code.

mod decisions;

pub use decisions::{Decision, reached, take_reached};

use std::cell::Cell;

/// A deliberate bug that the simulation is expected to detect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlantedBug {
    /// The log syncs before it writes a batch and not after.
    AckBeforeSync,
    /// A failed sync is repeated, and counts if that succeeds, though the disk has dropped the
    /// data.
    SyncTriedAgain,
    /// After a restart the clock continues above the greatest stamp in the log, not above the
    /// ceiling.
    CeilingForgotten,
    /// The index forgets hints that the node kept before a restart.
    HintDroppedAtRestart,
    /// The sweep of an erasure leaves one record of each partition.
    SweepMissesARecord,
    /// A hint is dropped once one owner has confirmed it.
    HintDischargedByOneOwner,
    /// If two valid envelopes have the same id, the first to arrive is kept.
    FirstEnvelopeStays,
    /// A read of all owners repairs only the first of them.
    ReadRepairSkipsOneSide,
    /// An owner that was offline serves reads as soon as it returns, before it is in sync with
    /// another owner.
    ServedBeforeItMet,
    /// A stamp that lies too far ahead is accepted, and the clock rises to it.
    StampOfTheFutureAdopted,
    /// A node's promise during the founding of a cluster is written but not synced.
    PromiseNotSynced,
    /// Recovery keeps an unsealed tail of the log without writing and syncing it again, though it
    /// may be in the page cache alone.
    UnsealedTailTrusted,
    /// A node accepts records that were routed by an older placement table than its own.
    StaleEpochAccepted,
    /// A former owner drops a partition as soon as the placement table changes, even if the new
    /// owners do not have it yet.
    FormerOwnerDropsTooEarly,
    /// A draining node is removed although it still keeps hints.
    DrainForgetsHints,
    /// A replacement node reports ready, so the next node may stop, before lost copies are
    /// restored.
    CopiesNotAwaited,
    /// The cluster forgets a removed node, and treats it as a new one when it returns.
    RejoinWithOldId,
    /// Calls of a removed node are still accepted.
    RemovedNodeAccepted,
    /// A founder that lost its disk founds a cluster of its own, though others report an existing
    /// one.
    WipedFounderFoundsAgain,
    /// When a record arrives again with an earlier stamp, an owner adopts that stamp from any
    /// sender, even if it has already closed that time to new records.
    MinMergeBelowClosedFrontier,
    /// A new owner reports at once that it has caught up, serves reads, and reports a stable time
    /// up to its closed time.
    NewOwnerServesBeforeFrontier,
    /// A log is upgraded to the newest version that its node supports, even if that version is not
    /// active.
    NextWrittenBeforeActive,
    /// A node accepts records of the newest version that it supports, even if that version is not
    /// active.
    NextSentBeforeActive,
    /// Records that the scrubber finds damaged are counted, but not requested from other nodes.
    DamageOnlyCounted,
    /// A partition's set sums, hourly sums and sketches include a written record only after the
    /// next batch of records.
    TreeLagsItsLog,
    /// If a sketch cannot be decoded, more symbols are requested although none are left.
    SketchBoundIgnored,
    /// A ruling counts from the time of its request, even if a later time mark was set.
    RulingOnThePast,
    /// A node that supplies a feed advances the feed's mark for a partition that it no longer
    /// serves.
    MarkOfAFormerSpeaker,
    /// A write counts the copy of a stand-in as soon as it is requested.
    StandInCountsWhenAsked,
    /// A write assumes that any two nodes are in different zones.
    NodesCountedAsZones,
    /// A read of all owners leaves out the hints on other nodes.
    HintsLeftOutOfAll,
    /// A read with a write token asks a node that missed one of its writes.
    TokenGapsIgnored,
    /// A node that stalled answers as if it had missed nothing.
    StallUnnoticed,
    /// Under-replicated records are counted without the hints.
    HintsNotCounted,
    /// A member counts as unreachable as soon as one of its status reports is late.
    OutOfReachWithoutReport,
    /// A node whose disk was rolled back takes part in Raft, ignoring the high-water mark that the
    /// other nodes remember for it.
    OlderDiskCopyUnnoticed,
    /// A change of voters that a leader left half done counts as done.
    VotersLeftHalfChanged,
    /// During a rotation of the cluster key, calls under the other of the two keys are refused.
    OnlyOwnKeyAccepted,
    /// Compaction drops the frames that gave a record a lower stamp.
    StampsLostInCompaction,
    /// A read that must be current is answered like an ordinary one, by a replica that may lack
    /// acknowledged writes.
    CurrentReadSkipsCatchUp,
    /// A node says that its drafts have marks, but drafts additions as before format version 4.
    AdditionsLeftUnmarked,
    /// A backup replaces its copy of a segment, and keeps no record that the new copy lacks.
    BackupMirrorsTheLog,
}

impl PlantedBug {
    /// All bugs that can be planted.
    pub const ALL: &[Self] = &[
        Self::AckBeforeSync,
        Self::SyncTriedAgain,
        Self::CeilingForgotten,
        Self::HintDroppedAtRestart,
        Self::SweepMissesARecord,
        Self::HintDischargedByOneOwner,
        Self::FirstEnvelopeStays,
        Self::ReadRepairSkipsOneSide,
        Self::ServedBeforeItMet,
        Self::StampOfTheFutureAdopted,
        Self::PromiseNotSynced,
        Self::UnsealedTailTrusted,
        Self::StaleEpochAccepted,
        Self::FormerOwnerDropsTooEarly,
        Self::DrainForgetsHints,
        Self::CopiesNotAwaited,
        Self::RejoinWithOldId,
        Self::RemovedNodeAccepted,
        Self::WipedFounderFoundsAgain,
        Self::MinMergeBelowClosedFrontier,
        Self::NewOwnerServesBeforeFrontier,
        Self::NextWrittenBeforeActive,
        Self::NextSentBeforeActive,
        Self::DamageOnlyCounted,
        Self::TreeLagsItsLog,
        Self::SketchBoundIgnored,
        Self::RulingOnThePast,
        Self::MarkOfAFormerSpeaker,
        Self::StandInCountsWhenAsked,
        Self::NodesCountedAsZones,
        Self::HintsLeftOutOfAll,
        Self::TokenGapsIgnored,
        Self::StallUnnoticed,
        Self::HintsNotCounted,
        Self::OutOfReachWithoutReport,
        Self::OlderDiskCopyUnnoticed,
        Self::VotersLeftHalfChanged,
        Self::OnlyOwnKeyAccepted,
        Self::StampsLostInCompaction,
        Self::CurrentReadSkipsCatchUp,
        Self::AdditionsLeftUnmarked,
        Self::BackupMirrorsTheLog,
    ];

    /// The bug's name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::AckBeforeSync => "ack_before_sync",
            Self::SyncTriedAgain => "sync_tried_again",
            Self::CeilingForgotten => "ceiling_forgotten",
            Self::HintDroppedAtRestart => "hint_dropped_at_restart",
            Self::SweepMissesARecord => "sweep_misses_a_record",
            Self::HintDischargedByOneOwner => "hint_discharged_by_one_owner",
            Self::FirstEnvelopeStays => "first_envelope_stays",
            Self::ReadRepairSkipsOneSide => "read_repair_skips_one_side",
            Self::ServedBeforeItMet => "served_before_it_met",
            Self::StampOfTheFutureAdopted => "stamp_of_the_future_adopted",
            Self::PromiseNotSynced => "promise_not_synced",
            Self::UnsealedTailTrusted => "unsealed_tail_trusted",
            Self::StaleEpochAccepted => "stale_epoch_accepted",
            Self::FormerOwnerDropsTooEarly => "former_owner_drops_too_early",
            Self::DrainForgetsHints => "drain_forgets_hints",
            Self::CopiesNotAwaited => "copies_not_awaited",
            Self::RejoinWithOldId => "rejoin_with_old_id",
            Self::RemovedNodeAccepted => "removed_node_accepted",
            Self::WipedFounderFoundsAgain => "wiped_founder_founds_again",
            Self::MinMergeBelowClosedFrontier => "min_merge_below_closed_frontier",
            Self::NewOwnerServesBeforeFrontier => "new_owner_serves_before_frontier",
            Self::NextWrittenBeforeActive => "next_written_before_active",
            Self::NextSentBeforeActive => "next_sent_before_active",
            Self::DamageOnlyCounted => "damage_only_counted",
            Self::TreeLagsItsLog => "tree_lags_its_log",
            Self::SketchBoundIgnored => "sketch_bound_ignored",
            Self::RulingOnThePast => "ruling_on_the_past",
            Self::MarkOfAFormerSpeaker => "mark_of_a_former_speaker",
            Self::StandInCountsWhenAsked => "stand_in_counts_when_asked",
            Self::NodesCountedAsZones => "nodes_counted_as_zones",
            Self::HintsLeftOutOfAll => "hints_left_out_of_all",
            Self::TokenGapsIgnored => "token_gaps_ignored",
            Self::StallUnnoticed => "stall_unnoticed",
            Self::HintsNotCounted => "hints_not_counted",
            Self::OutOfReachWithoutReport => "out_of_reach_without_report",
            Self::OlderDiskCopyUnnoticed => "older_disk_copy_unnoticed",
            Self::VotersLeftHalfChanged => "voters_left_half_changed",
            Self::OnlyOwnKeyAccepted => "only_own_key_accepted",
            Self::StampsLostInCompaction => "stamps_lost_in_compaction",
            Self::CurrentReadSkipsCatchUp => "current_read_skips_catch_up",
            Self::AdditionsLeftUnmarked => "additions_left_unmarked",
            Self::BackupMirrorsTheLog => "backup_mirrors_the_log",
        }
    }

    /// Looks up a bug by its command-line name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|bug| bug.name() == name).copied()
    }
}

thread_local! {
    static PLANTED: Cell<Option<PlantedBug>> = const { Cell::new(None) };
    static AWAKE: Cell<bool> = const { Cell::new(false) };
}

/// Plants a bug in all nodes that this thread simulates, replacing the previous one. `None` removes
/// it.
pub fn plant(bug: Option<PlantedBug>) {
    PLANTED.set(bug);
}

/// Whether this bug is planted and active.
pub fn is(bug: PlantedBug) -> bool {
    AWAKE.get() && PLANTED.get() == Some(bug)
}

/// A guard that keeps the planted bug active until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct AwakeBug(());

/// Activates the planted bug, if there is one.
pub fn wake() -> AwakeBug {
    AWAKE.set(true);
    AwakeBug(())
}

impl Drop for AwakeBug {
    fn drop(&mut self) {
        AWAKE.set(false);
    }
}

#[test]
fn a_bug_is_active_only_where_it_is_planted_and_awake() {
    let bug = PlantedBug::AckBeforeSync;
    plant(Some(bug));
    assert!(!is(bug));
    let awake = wake();
    assert!(is(bug) && !is(PlantedBug::UnsealedTailTrusted));
    std::thread::scope(|scope| scope.spawn(|| assert!(!is(bug))).join().unwrap());
    drop(awake);
    assert!(!is(bug));
}

#[test]
fn bugs_have_different_names() {
    PlantedBug::ALL
        .iter()
        .for_each(|bug| assert_eq!(PlantedBug::named(bug.name()), Some(*bug)));
}
