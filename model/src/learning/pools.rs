//! Authors who are not known to be independent count together, and their number buys little.

use super::arithmetic::{add_at, scaled};
use crate::lens::{Millionths, WHOLE};

/// An author with fewer checked statements is fresh.
pub(super) const PROVEN_FROM: u64 = 5;
/// The factor on the weight of an author without any.
const UNCHECKED_FACTOR: Millionths = 250_000;

/// How far an author's word stands on its own.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AuthorFooting {
    /// How many of its statements could be checked.
    pub(super) checks: u64,
    /// The number, from 1, of the bloc of authors who copy each other; 0 for none.
    pub(super) bloc: u32,
}

/// A testimony with what it counts for.
#[derive(Clone, Copy, Debug)]
pub(super) struct CountedTestimony {
    pub(super) value: usize,
    pub(super) footing: AuthorFooting,
    pub(super) weight: Millionths,
}

impl AuthorFooting {
    /// The factor on its weight, which grows evenly to 1 with its first checks.
    pub(super) fn maturity(self) -> Millionths {
        UNCHECKED_FACTOR + (WHOLE - UNCHECKED_FACTOR) * self.checks.min(PROVEN_FROM) / PROVEN_FROM
    }

    /// 0 is the pool of the fresh.
    fn pool(self) -> Option<u32> {
        if self.bloc == 0 && self.checks >= PROVEN_FROM {
            return None;
        }
        Some(self.bloc)
    }
}

/// Lowers the weights of those in one pool who state one value.
///
/// Their sum `s` becomes `2h - h²/s`, where `h` is the heaviest. That still grows with every
/// weight, so one more author never harms a value, and among equals the majority wins.
pub(super) fn pool(testimonies: &mut [CountedTestimony]) {
    let pooled = testimonies.iter_mut().filter_map(|testimony| {
        let pool = testimony.footing.pool()?;
        Some(((pool, testimony.value), &mut testimony.weight))
    });
    let mut pooled: Vec<_> = pooled.collect();
    pooled.sort_by_key(|(key, _)| *key);
    for members in pooled.chunk_by_mut(|a, b| a.0 == b.0) {
        let weights = || members.iter().map(|(_, weight)| **weight);
        let heaviest = weights().max().unwrap_or(0);
        let mut sum = weights().fold(0, u64::saturating_add);
        if sum == heaviest {
            continue;
        }
        let mut together = heaviest.saturating_mul(2) - scaled(heaviest, heaviest, sum);
        // Each takes its part of what is left, so that rounding loses nothing.
        for (_, weight) in members {
            let part = scaled(**weight, together, sum).min(together);
            sum = sum.saturating_sub(**weight);
            together -= part;
            **weight = part;
        }
    }
}

/// For each of so many values, the sum of the weights of its testimonies.
pub(super) fn sums(testimonies: &[CountedTestimony], values: usize) -> Vec<Millionths> {
    let mut sums = vec![0; values];
    for testimony in testimonies {
        add_at(&mut sums, testimony.value, testimony.weight);
    }
    sums
}
