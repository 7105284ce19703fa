//! Gathers distinct values round centres, one tier after the other.
//!
//! A centre takes the free values that support it: those within its tolerance, and those that
//! contain it. The next centre is always the value that would take the most weight. Two laws
//! follow:
//!
//! - A weaker tier only adds to the groups of a stronger one, and never joins or parts them.
//! - More weight on a value never puts it into a lighter group. Groups are formed heaviest first,
//!   and that weight changes nothing until the value is taken, which is no later than before.

use super::precision::ValueContainers;
use crate::lens::Millionths;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::iter::successors;
use std::ops::Range;

/// Values, named by their places on a line, and the groups that they are in so far.
pub(super) struct ValueCentres {
    /// For each value, those within its tolerance, itself among them.
    near: Vec<Range<usize>>,
    /// For each value that is taken, the first centre of its group.
    leaders: Vec<Option<usize>>,
    /// In the order in which they were chosen.
    centres: Vec<usize>,
    /// The centres of stronger tiers that a finer value may still join. Only one may: two days of a
    /// year do not agree.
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

    /// The value that stands for the group of this one.
    pub(super) fn leader(&self, value: usize) -> Option<usize> {
        self.leaders.get(value).copied().flatten()
    }

    /// Notes that the next tier states a value.
    pub(super) fn state(&mut self, value: usize, weight: Millionths) {
        if self.leader(value).is_none() {
            self.free.add(value, weight);
        }
    }

    /// Puts the values of that tier into groups. Cost: O(n log n).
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

    /// The weight that a centre would take.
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

/// The weights of the values that no centre has taken.
struct FreeWeights {
    weights: BTreeMap<usize, Millionths>,
    /// A Fenwick tree over them, from 1.
    sums: Vec<Millionths>,
}

impl FreeWeights {
    fn add(&mut self, value: usize, weight: Millionths) {
        // A day without any weight must still be a better centre than its year.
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

    /// The weight of the values before this one.
    fn before(&self, value: usize) -> Millionths {
        let places = successors(Some(value), |at| Some(at & at.checked_sub(1)?));
        places.filter_map(|at| self.sums.get(at)).sum()
    }
}
