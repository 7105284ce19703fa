//! Decisions that nodes make only under faults. A sweep in which no node made one of them has not
//! tested its consequences.

use super::AWAKE;
use std::cell::Cell;

macro_rules! decisions {
    ($($(#[$doc:meta])* $decision:ident = $name:literal,)*) => {
        /// A code path that a node takes only under faults.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Decision {
            $($(#[$doc])* $decision,)*
        }

        impl Decision {
            /// All tracked fault-handling code paths.
            pub const ALL: &[Self] = &[$(Self::$decision,)*];

            /// The decision's name in reports.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$decision => $name,)*
                }
            }
        }
    };
}

decisions! {
    /// A write asks a stand-in to keep the record for an owner.
    StandInAsked = "a stand-in is asked",
    /// A write goes on under a newer placement table.
    WriteRerouted = "a write is rerouted",
    /// A client is told that fewer nodes have its record than it asked for.
    WriteUnavailable = "a write is unavailable",
    /// Every owner has confirmed a hint.
    HintDischarged = "a hint is discharged",
    /// A read is answered by owners none of which is in sync with another one.
    ReadFromNotInSync = "a read is answered by owners that are in sync with no other",
    /// Two replicas differ by more records than a sketch can decode.
    SketchExceeded = "a sketch does not suffice",
    /// A node that found a difference leaves it to the peer to send the records.
    GaveWay = "a repair is left to the peer",
    /// A node drops a partition that other nodes now own.
    HomeDropped = "a partition is handed over and dropped",
    /// A node notices that it has stalled.
    StallNoticed = "a stall is noticed",
    /// A record from a node that is not an owner is stored by the rules for any sender.
    TakenAsFromAnyone = "a record is stored by the rules for any sender",
    /// An owner stops sending the changes that a feed is following.
    FeedBrokeOff = "a feed goes on at another owner",
    /// A record that was damaged here is fetched from another node.
    DamageHealed = "a damaged record is fetched",
}

thread_local! {
    /// Bit set of the fault-handling code paths that this thread's simulation has taken.
    static REACHED: Cell<u64> = const { Cell::new(0) };
}

/// Records that a node in this thread's simulation has taken a fault-handling code path.
pub fn reached(decision: Decision) {
    if AWAKE.get() {
        REACHED.set(REACHED.get() | bit(decision));
    }
}

/// Returns and clears the decisions reached in this thread's simulation.
pub fn take_reached() -> Vec<Decision> {
    let reached = REACHED.take();
    Decision::ALL
        .iter()
        .copied()
        .filter(|decision| reached & bit(*decision) != 0)
        .collect()
}

fn bit(decision: Decision) -> u64 {
    1 << decision as u32
}

#[test]
fn decisions_are_returned_once_and_count_only_while_nodes_run() {
    reached(Decision::GaveWay);
    assert_eq!(take_reached(), []);
    let awake = super::wake();
    reached(Decision::GaveWay);
    reached(Decision::StandInAsked);
    drop(awake);
    assert_eq!(take_reached(), [Decision::StandInAsked, Decision::GaveWay]);
    assert_eq!(take_reached(), []);
    assert!(Decision::ALL.len() <= 64, "each has a bit");
}
