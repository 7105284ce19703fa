//! Decides which owner a node follows for each partition, and tracks the marks that the streams
//! have reached.
//!
//! Its inputs are the state of the cluster and the events of each stream; its outputs say which
//! streams to open and to close. It never looks at a record.
//!
//! Invariants: a partition is followed at one owner at a time, starting from the marks reached so
//! far. Only that owner can raise the partition's mark.

use super::FeedMarks;
use crate::id::{Millis, NodeId};
use crate::placement::PlacementTable;
use crate::replication::read::cover;
use model::{Home, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// How long a node whose stream broke off is not followed again. Other owners are preferred
/// meanwhile.
const AVOIDED: Millis = Millis(1_000);
/// The retry delay for partitions that have no available owner.
const AGAIN: Millis = Millis(250);
/// Maximum number of streams from one node. If there would be one more, a single new stream
/// replaces them all.
const WITH_ONE_MAX: usize = 4;

/// An action that the caller performs for a follower.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Open a stream from a node for these partitions.
    Follow {
        /// The number that identifies the new stream.
        number: u64,
        /// The owner to stream from.
        node: NodeId,
        /// The partitions to stream.
        homes: BTreeSet<Home>,
        /// The feed position in each partition at which the stream starts.
        from: FeedMarks,
    },
    /// Close the stream of this number.
    Leave(u64),
}

/// Chooses the owner that streams each partition's feed, and tracks the streams' progress.
#[derive(Clone, Debug)]
pub struct OwnerFollower {
    homes: BTreeSet<Home>,
    reached: FeedMarks,
    followed: BTreeMap<u64, FollowedOwner>,
    /// Nodes whose stream broke off, and until when they are not followed.
    avoided: BTreeMap<NodeId, Millis>,
    begun: u64,
    wake_at: Option<Millis>,
}

#[derive(Clone, Debug)]
struct FollowedOwner {
    node: NodeId,
    homes: BTreeSet<Home>,
    /// The owner has sent everything that it had when the stream began.
    is_level: bool,
}

impl OwnerFollower {
    /// Follows owners of `homes`, starting from these marks.
    pub fn new(homes: BTreeSet<Home>, from: &FeedMarks) -> Self {
        let followed = BTreeMap::new();
        let avoided = BTreeMap::new();
        let mut reached = FeedMarks::at(Stamp::ZERO);
        // Other partitions stay at zero, so that `reached` never raises their marks elsewhere.
        homes
            .iter()
            .for_each(|home| reached.raise(*home, from.of(*home)));
        Self {
            homes,
            reached,
            followed,
            avoided,
            begun: 0,
            wake_at: None,
        }
    }

    /// The partitions being followed.
    pub fn homes(&self) -> &BTreeSet<Home> {
        &self.homes
    }

    /// The feed position in each partition up to which the owners have sent all records.
    pub fn reached(&self) -> &FeedMarks {
        &self.reached
    }

    /// Number of partitions that have no open stream.
    pub fn unanswered(&self) -> usize {
        self.homes.len()
            - self
                .followed
                .values()
                .map(|followed| followed.homes.len())
                .sum::<usize>()
    }

    /// Whether all owners have sent everything that they had when their streams began.
    pub fn is_level(&self) -> bool {
        self.unanswered() == 0 && self.followed.values().all(|followed| followed.is_level)
    }

    /// Whether feed stream `number` is the current source of partition `home`.
    pub fn speaks_for(&self, number: u64, home: Home) -> bool {
        self.followed
            .get(&number)
            .is_some_and(|followed| followed.homes.contains(&home))
    }

    /// Chooses the owners to follow under `table`. `eligibility` says whether an owner of a
    /// partition can be asked, as for [`cover`]; `latency_us` is the latency of calls to a node.
    pub fn plan(
        &mut self,
        table: &PlacementTable,
        eligibility: impl Fn(NodeId, Home) -> Option<bool>,
        latency_us: impl Fn(NodeId) -> u64,
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        for followed in self.followed.values_mut() {
            // The stream of a paused node stays open, so do not wait for it to break.
            let node = followed.node;
            followed
                .homes
                .retain(|home| table.reads(node, *home) && eligibility(node, *home).is_some());
        }
        self.leave(out, |followed| followed.homes.is_empty());
        self.avoided.retain(|_, until| *until > now);
        let is_followed = |home: &&Home| {
            !self
                .followed
                .values()
                .any(|followed| followed.homes.contains(home))
        };
        let free: BTreeSet<Home> = self.homes.iter().filter(is_followed).copied().collect();
        if free.is_empty() {
            self.wake_at = None;
            return;
        }
        // A node whose stream broke off recently is only a last resort.
        let eligibility = |node, home| {
            eligibility(node, home)
                .map(|is_eligible| is_eligible && !self.avoided.contains_key(&node))
        };
        let covered = cover(table, free, eligibility, latency_us);
        self.wake_at = (!covered.left.is_empty()).then_some(now + AGAIN);
        for (node, mut homes) in covered.asks {
            if self.avoided.contains_key(&node) {
                let until = self.avoided.get(&node).copied();
                self.wake_at = [self.wake_at, until].into_iter().flatten().min();
                continue;
            }
            if self
                .followed
                .values()
                .filter(|followed| followed.node == node)
                .count()
                >= WITH_ONE_MAX
            {
                homes.extend(
                    self.followed
                        .values()
                        .filter(|other| other.node == node)
                        .flat_map(|other| &other.homes),
                );
                self.leave(out, |followed| followed.node == node);
            }
            self.begun += 1;
            let number = self.begun;
            out.push(Output::Follow {
                number,
                node,
                homes: homes.clone(),
                from: self.reached.clone(),
            });
            self.followed.insert(
                number,
                FollowedOwner {
                    node,
                    homes,
                    is_level: false,
                },
            );
        }
    }

    /// When to call [`OwnerFollower::plan`] at the latest, if nothing happens before.
    pub fn wake_at(&self) -> Option<Millis> {
        self.wake_at
    }

    /// Notes that a stream has sent everything up to `stamp` in these partitions. Returns whether
    /// any mark advanced.
    pub fn has_reached(
        &mut self,
        number: u64,
        stamp: Stamp,
        homes: impl IntoIterator<Item = Home>,
    ) -> bool {
        let Some(followed) = self.followed.get(&number) else {
            return false;
        };
        let mut is_new = false;
        let speaks_for = |home: &Home| followed.homes.contains(home);
        #[cfg(feature = "planted")]
        let speaks_for = |home: &Home| {
            speaks_for(home) || planted::is(planted::PlantedBug::MarkOfAFormerSpeaker)
        };
        for home in homes.into_iter().filter(speaks_for) {
            is_new |= self.reached.of(home) < stamp;
            self.reached.raise(home, stamp);
        }
        is_new
    }

    /// Notes that a stream has sent everything that its owner had at the beginning.
    pub fn has_levelled(&mut self, number: u64) {
        if let Some(followed) = self.followed.get_mut(&number) {
            followed.is_level = true;
        }
    }

    /// Notes that a stream failed. The next plan moves its partitions to other owners, starting
    /// from the marks reached.
    pub fn broke_off(&mut self, number: u64, now: Millis) {
        if let Some(followed) = self.followed.remove(&number) {
            #[cfg(feature = "planted")]
            planted::reached(planted::Decision::FeedBrokeOff);
            self.avoided.insert(followed.node, now + AVOIDED);
            self.wake_at = Some(now);
        }
    }

    fn leave(&mut self, out: &mut Vec<Output>, whom: impl Fn(&FollowedOwner) -> bool) {
        let left = self.followed.extract_if(.., |_, followed| whom(followed));
        out.extend(left.map(|(number, _)| Output::Leave(number)));
    }
}
