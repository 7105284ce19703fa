//! The similarity of two whole rows, whatever their columns: the cosine of their letter trigrams
//! ("triples"), weighted by rarity.

use crate::words::hash;

/// The sorted trigram numbers of some words.
pub(crate) struct TripleSet {
    pub(crate) triples: Box<[u32]>,
    /// The sum of the trigrams' weights.
    weight: f32,
}

/// The squared inverse document frequency of each trigram.
pub(crate) struct TripleWeights(Vec<f32>);

/// Appends the numbers of a word's trigrams, each below `numbers`, to `triples`.
pub(crate) fn add_triples(word: &str, numbers: usize, triples: &mut Vec<u32>) {
    let mut window = [' '; 3];
    for (place, letter) in word.chars().chain([' ']).enumerate() {
        window = [window[1], window[2], letter];
        if place > 0 {
            triples.push((hash(window) % numbers as u64) as u32);
        }
    }
}

impl TripleWeights {
    /// Computes the weights from the distinct trigrams of each row.
    pub(crate) fn of(rows: &[Vec<u32>], numbers: usize) -> Self {
        let mut counts = vec![0_u32; numbers];
        for triple in rows.iter().flatten() {
            counts[*triple as usize] += 1;
        }
        // A trigram shared by one matching pair occurs twice, so a count of 2 gets the maximum
        // weight.
        let weight = |count: u32| (rows.len() as f32 / count.max(2) as f32).ln_1p().powi(2);
        Self(counts.into_iter().map(weight).collect())
    }

    pub(crate) fn set(&self, triples: Vec<u32>) -> TripleSet {
        TripleSet {
            weight: triples.iter().map(|it| self.0[*it as usize]).sum(),
            triples: triples.into(),
        }
    }

    pub(crate) fn cosine(&self, one: &TripleSet, other: &TripleSet) -> f32 {
        let (mut left, mut right, mut shared) = (0, 0, 0.0);
        while let (Some(a), Some(b)) = (one.triples.get(left), other.triples.get(right)) {
            if a == b {
                shared += self.0[*a as usize];
            }
            left += usize::from(a <= b);
            right += usize::from(b <= a);
        }
        match shared {
            0.0 => 0.0,
            _ => shared / (one.weight * other.weight).sqrt(),
        }
    }
}
