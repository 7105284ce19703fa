//! Pools authors who are not known to be independent, so that adding more of them gains little.

use super::arithmetic::{add_at, scaled};
use crate::lens::{Millionths, WHOLE};

/// Number of checked statements at which an author stops counting as new.
pub(super) const PROVEN_FROM: u64 = 5;
/// The weight factor for an author with no checked statements.
const UNCHECKED_FACTOR: Millionths = 250_000;

/// The evidence that an author is established and independent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct AuthorFooting {
    /// Number of the author's statements that could be compared with a gold standard or with other
    /// authors.
    pub(super) checks: u64,
    /// The number, from 1, of the bloc of authors who copy each other; 0 for none.
    pub(super) bloc: u32,
}

/// An author's statement of one value, with the weight that it counts for.
#[derive(Clone, Copy, Debug)]
pub(super) struct CountedTestimony {
    pub(super) value: usize,
    pub(super) footing: AuthorFooting,
    pub(super) weight: Millionths,
}

impl AuthorFooting {
    /// The author's weight factor, which grows linearly to 1 over its first checked statements.
    pub(super) fn maturity(self) -> Millionths {
        UNCHECKED_FACTOR + (WHOLE - UNCHECKED_FACTOR) * self.checks.min(PROVEN_FROM) / PROVEN_FROM
    }

    /// The pool of possibly dependent authors whose combined weight is limited: this author's bloc
    /// of copiers, or 0 for a new author. `None` if the author counts independently.
    fn pool(self) -> Option<u32> {
        if self.bloc == 0 && self.checks >= PROVEN_FROM {
            return None;
        }
        Some(self.bloc)
    }
}

/// Reduces the weights of testimonies that state the same value and are in the same pool.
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
        // Divide the remaining total at each step, so that rounding loses nothing.
        for (_, weight) in members {
            let part = scaled(**weight, together, sum).min(together);
            sum = sum.saturating_sub(**weight);
            together -= part;
            **weight = part;
        }
    }
}

/// Sums the weights of the testimonies for each value.
pub(super) fn sums(testimonies: &[CountedTestimony], values: usize) -> Vec<Millionths> {
    let mut sums = vec![0; values];
    for testimony in testimonies {
        add_at(&mut sums, testimony.value, testimony.weight);
    }
    sums
}
