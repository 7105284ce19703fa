//! Clusters distinct values around centres, tier by tier.
//!
//! A centre takes the unassigned values that support it: those within its tolerance, and coarser
//! values that contain it. The next centre is always the value that would take the most weight.
//! This gives two invariants:
//!
//! - A weaker tier only adds to the groups of a stronger one, and never merges or splits them.
//! - More weight on a value never puts it into a lighter group. Groups are formed heaviest first,
//!   and that weight changes nothing until the value is taken, which is no later than before.

use super::precision::ValueContainers;
use crate::lens::Millionths;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::iter::successors;
use std::ops::Range;

/// The state of clustering. Values are identified by their index in sorted order.
pub(super) struct ValueCentres {
    /// For each value, the range of values within its tolerance, including itself.
    near: Vec<Range<usize>>,
    /// For each value, the first centre of its group; `None` while it is unassigned.
    leaders: Vec<Option<usize>>,
    /// The centres, in the order in which they were chosen.
    centres: Vec<usize>,
    /// The cluster centres from stronger tiers that a more precise value may still join, as a day
    /// joins its year. Each accepts only one, because two days in the same year do not agree with
    /// each other.
    unrefined: BTreeSet<usize>,
    free: FreeWeights,
}

impl ValueCentres {
    pub(super) fn new(near: Vec<Range<usize>>) -> Self {
        Self {
            leaders: vec![None; near.len()],
            centres: Vec::new(),
            unrefined: BTreeSet::new(),
            free: FreeWeights {
                weights: BTreeMap::new(),
                sums: vec![0; near.len() + 1],
            },
            near,
        }
    }

    /// The representative of this value's group; `None` if the value is unassigned.
    pub(super) fn leader(&self, value: usize) -> Option<usize> {
        self.leaders.get(value).copied().flatten()
    }

    /// Adds weight to a value that the current tier states, unless it is already in a group.
    pub(super) fn state(&mut self, value: usize, weight: Millionths) {
        if self.leader(value).is_none() {
            self.free.add(value, weight);
        }
    }

    /// Assigns the current tier's values to groups. Cost: O(n log n).
    pub(super) fn gather(&mut self, containers: &ValueContainers) {
        let stronger = self.centres.len();
        for centre in self.centres.clone() {
            self.take(centre, self.leader(centre), containers);
        }
        let ranked = self.free.weights.iter();
        let ranked =
            ranked.map(|(value, own)| (self.support(*value, containers), *own, Reverse(*value)));
        let mut waiting: BinaryHeap<_> = ranked.collect();
        while let Some((expected, own, Reverse(centre))) = waiting.pop() {
            if self.leader(centre).is_some() {
                continue;
            }
            let support = self.support(centre, containers);
            if support < expected {
                waiting.push((support, own, Reverse(centre)));
                continue;
            }
            let refined = containers
                .of(centre)
                .find(|coarser| self.unrefined.remove(coarser));
            let leader = refined.map_or(Some(centre), |coarser| self.leader(coarser));
            self.take(centre, leader, containers);
            self.centres.push(centre);
        }
        self.unrefined.extend(self.centres.iter().skip(stronger));
    }

    /// The total weight of the unassigned values that would join `centre`.
    fn support(&self, centre: usize, containers: &ValueContainers) -> Millionths {
        let near = self.near.get(centre).cloned().unwrap_or_default();
        let far = containers.of(centre).filter(|value| !near.contains(value));
        let far: Millionths = far.filter_map(|value| self.free.weights.get(&value)).sum();
        far + self.free.before(near.end) - self.free.before(near.start)
    }

    fn take(&mut self, centre: usize, leader: Option<usize>, containers: &ValueContainers) {
        let near = self.near.get(centre).cloned().unwrap_or_default();
        let near: Vec<_> = self
            .free
            .weights
            .range(near)
            .map(|(value, _)| *value)
            .collect();
        for value in near.into_iter().chain(containers.of(centre)) {
            if let Some(free @ None) = self.leaders.get_mut(value) {
                *free = leader;
                self.free.remove(value);
            }
        }
    }
}

/// The weights of the values that are not yet in any cluster.
struct FreeWeights {
    weights: BTreeMap<usize, Millionths>,
    /// A 1-based Fenwick tree of the weights, for prefix sums.
    sums: Vec<Millionths>,
}

impl FreeWeights {
    fn add(&mut self, value: usize, weight: Millionths) {
        // Use a weight of at least 1, so that a day is always a better centre than its year.
        let weight = weight.max(u64::from(!self.weights.contains_key(&value)));
        *self.weights.entry(value).or_default() += weight;
        self.change_sums(value, |sum| sum + weight);
    }

    fn remove(&mut self, value: usize) {
        let weight = self.weights.remove(&value).unwrap_or(0);
        self.change_sums(value, |sum| sum - weight);
    }

    fn change_sums(&mut self, value: usize, change: impl Fn(Millionths) -> Millionths) {
        let mut at = value + 1;
        while let Some(sum) = self.sums.get_mut(at) {
            *sum = change(*sum);
            at += 1 << at.trailing_zeros();
        }
    }

    /// The total weight of the values with a lower index than `value`.
    fn before(&self, value: usize) -> Millionths {
        let places = successors(Some(value), |at| Some(at & at.checked_sub(1)?));
        places.filter_map(|at| self.sums.get(at)).sum()
    }
}
