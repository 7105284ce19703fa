//! The coverage of a run: the kinds of faults that were injected, and the decisions that its nodes
//! make only under faults.
//!
//! If a fault or decision never occurs in a sweep over many seeds, its consequences are untested.

use std::collections::BTreeSet;

/// A kind of fault that the simulation can inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InjectedFault {
    /// A process is killed.
    Kill,
    /// A node loses its power.
    PowerLoss,
    /// The power fails during a disk operation.
    PowerLossInACall,
    /// A disk is lost.
    LostDisk,
    /// A process is asked to stop.
    Stop,
    /// A node executes nothing for a while.
    Stall,
    /// Hosts cannot reach each other.
    Partition,
    /// Packets between hosts are dropped in one direction only.
    OneWayPartition,
    /// Messages are lost, duplicated or delayed.
    NetworkFaults,
    /// One RPC is delayed so that another event overtakes it.
    LateCall,
    /// All Raft RPCs are lost.
    LostRaft,
    /// The RPCs by which nodes poll each other's status are lost.
    LostReports,
    /// A disk is slow.
    SlowDisk,
    /// The disks of a cluster differ widely in speed.
    UnequalDisks,
    /// No sync of a disk returns for a while.
    HungDisk,
    /// An fsync fails on a node's disk.
    FailedSync,
    /// A wall clock is wrong.
    WrongClock,
    /// Time passes while no node runs.
    SkippedTime,
    /// An attacker takes over a node, and lies.
    Theft,
}

impl InjectedFault {
    /// All kinds of faults.
    pub const ALL: &[Self] = &[
        Self::Kill,
        Self::PowerLoss,
        Self::PowerLossInACall,
        Self::LostDisk,
        Self::Stop,
        Self::Stall,
        Self::Partition,
        Self::OneWayPartition,
        Self::NetworkFaults,
        Self::LateCall,
        Self::LostRaft,
        Self::LostReports,
        Self::SlowDisk,
        Self::UnequalDisks,
        Self::HungDisk,
        Self::FailedSync,
        Self::WrongClock,
        Self::SkippedTime,
        Self::Theft,
    ];

    /// The fault's description in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "a process is killed",
            Self::PowerLoss => "a node loses power",
            Self::PowerLossInACall => "a node loses power during a disk operation",
            Self::LostDisk => "a disk is lost",
            Self::Stop => "a process is asked to stop",
            Self::Stall => "a node stalls",
            Self::Partition => "hosts are cut off from each other",
            Self::OneWayPartition => "a host is cut off one way",
            Self::NetworkFaults => "messages are lost, duplicated or delayed",
            Self::LateCall => "a call is held up",
            Self::LostRaft => "Raft calls are lost",
            Self::LostReports => "status reports between nodes are lost",
            Self::SlowDisk => "a disk is slow",
            Self::UnequalDisks => "disks differ in speed",
            Self::HungDisk => "a disk hangs",
            Self::FailedSync => "a sync fails",
            Self::WrongClock => "a wall clock is wrong",
            Self::SkippedTime => "time passes while no node runs",
            Self::Theft => "a node is taken over by a Byzantine peer",
        }
    }
}

/// Names of the faults and decisions that one run covered.
pub type ReachedSites = BTreeSet<&'static str>;

/// Names of all faults and decisions that runs can cover. Decisions are listed only with the
/// `planted` feature.
pub fn sites() -> Vec<&'static str> {
    let faults = InjectedFault::ALL.iter().map(|fault| fault.name());
    #[cfg(feature = "planted")]
    let faults = faults.chain(
        planted::Decision::ALL
            .iter()
            .map(|decision| decision.name()),
    );
    faults.collect()
}

/// The coverage of this thread's run: the injected `faults`, and the decisions that its nodes
/// reached.
pub(crate) fn reached(faults: &BTreeSet<InjectedFault>) -> ReachedSites {
    let faults = faults.iter().map(|fault| fault.name());
    #[cfg(feature = "planted")]
    let faults = faults.chain(
        planted::take_reached()
            .into_iter()
            .map(planted::Decision::name),
    );
    faults.collect()
}
