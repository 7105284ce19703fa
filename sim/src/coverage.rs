//! The coverage of a run: the kinds of faults that were injected, and the decisions that its nodes
//! make only under faults.
//!
//! A sweep over many seeds in which one of them never occurred has not tested its consequences.

use std::collections::BTreeSet;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum InjectedFault {
    /// A process is killed.
    Kill,
    /// A node loses its power.
    PowerLoss,
    /// The power fails in the middle of what a disk does.
    PowerLossInACall,
    /// A disk is lost.
    LostDisk,
    /// A process is asked to stop.
    Stop,
    /// A node executes nothing for a while.
    Stall,
    /// Hosts do not hear each other.
    Partition,
    /// One host does not hear another, which hears it.
    OneWayPartition,
    /// Messages are lost, doubled or late.
    NetworkFaults,
    /// A call is late, and something happens meanwhile.
    LateCall,
    /// All calls of Raft are lost.
    LostRaft,
    /// The calls by which nodes ask each other how they do are lost.
    LostReports,
    /// A disk is slow.
    SlowDisk,
    /// A sync fails.
    FailedSync,
    /// A wall clock is wrong.
    WrongClock,
    /// Time passes while no node runs.
    SkippedTime,
    /// An attacker takes over a node, and lies.
    Theft,
}

impl InjectedFault {
    /// All of them.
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
        Self::FailedSync,
        Self::WrongClock,
        Self::SkippedTime,
        Self::Theft,
    ];

    /// Its name, for people.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "a process is killed",
            Self::PowerLoss => "a node loses power",
            Self::PowerLossInACall => "a node loses power in a call of its disk",
            Self::LostDisk => "a disk is lost",
            Self::Stop => "a process is asked to stop",
            Self::Stall => "a node stalls",
            Self::Partition => "hosts are cut off from each other",
            Self::OneWayPartition => "a host is cut off one way",
            Self::NetworkFaults => "messages are lost, doubled or late",
            Self::LateCall => "a call is held up",
            Self::LostRaft => "the calls of Raft are lost",
            Self::LostReports => "nodes do not hear how others do",
            Self::SlowDisk => "a disk is slow",
            Self::FailedSync => "a sync fails",
            Self::WrongClock => "a wall clock is wrong",
            Self::SkippedTime => "time passes while no node runs",
            Self::Theft => "a node is taken over by a Byzantine peer",
        }
    }
}

/// The names of what one run came to.
pub type ReachedSites = BTreeSet<&'static str>;

/// The names of all that runs can come to. Decisions are known only to builds in which bugs can be
/// planted.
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

/// What a run in this thread came to, in which these faults were done.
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
