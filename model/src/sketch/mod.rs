//! A rateless sketch of a set of elements: symbols from which two nodes find the difference between
//! their sets.
//!
//! This module sees no records and no log. Equal sets give equal sketches, regardless of the order
//! of additions and removals. The difference of two sketches is the sketch of the difference, and
//! decoding it takes about 1.4 symbols per differing element, however large the sets are. Source:
//! Yang, Gilad and Alizadeh, "Practical Rateless Set Reconciliation", SIGCOMM 2024 (arXiv
//! 2402.02668).
//!
//! An element is a 12-byte [`SketchItem`]: partition, millisecond and 40 bits of hash, so that a
//! node holding the element can find it. Each item is in symbol 0, and in symbol `i` with
//! probability `1/(1 + i/2)`. A [`SketchSymbol`] holds the xor of its items, the xor of their
//! checksums, and their count. A difference symbol with one item reveals it. Removing that item
//! from the other symbols exposes more, until all are empty ([`SketchDecoder`]). Sketches are
//! linear, so two nodes add up those of their shared partitions and exchange only the sum.
//!
//! Nodes must agree on the following, so it never changes: the bit layout of an item, the 17 bytes
//! of a symbol, the generator of indices (SplitMix64, seeded with 64 bits of keyed hash), and its
//! integer-only arithmetic.
//!
//! **Kept symbols**: the first 1,024 symbols of a set ([`SYMBOLS_KEPT`]) are updated with each
//! element. They suffice for up to 650 differences; decoding succeeds 98 % of the time at 700, and
//! 37 % at 750. On failure, nodes compare trees instead. Memory: 20 bytes per symbol, so 20,480 per
//! partition and 5.3 MB for all 257. An element changes 13 symbols on average (`2 ln(1,024/2 + 1)`
//! is 12.5). With its two hashes it costs 0.7 us if the sketch is in the CPU cache, and 1.2 to 1.7
//! us if elements are spread over all partitions. Measured on a busy machine, with
//! `cargo run --release -p model --example sketch`.
//!
//! **Chance collisions**. A symbol with several items may pass the 32-bit checksum of a single one.
//! With 700 differences, symbols change 10,000 times and each change is tested at most once, so
//! fewer than one decoding in 400,000 is misled. It then fails, or reports an item that neither set
//! has. Two elements with the same partition and millisecond have the same item if their 40-bit
//! hashes collide, which is one such pair in 10^12. If each set has one of the two, the sketch
//! misses the difference, but the sums of [`crate::set`] show it.
//!
//! **Malicious input**. Hashes, checksums and indices depend on the [`SketchKey`], which clients
//! never see, so chosen ids cancel out or cluster no more often than others. A malicious node has
//! the key and can send symbols that decode to anything, so a decoded difference only says where to
//! look. The work stays bounded: [`SYMBOLS_KEPT`] symbols, one item per symbol, and one pass over
//! the indices per item.

mod decoder;
mod indices;
mod item;
mod symbol;

#[cfg(test)]
mod tests;

pub use decoder::{DecoderState, ITEMS_PER_SYMBOL_MAX, SketchDecoder, SketchDifference};
pub use item::{SketchItem, SketchKey};
pub use symbol::SketchSymbol;

use std::fmt;
use std::ops::{AddAssign, SubAssign};

/// Maximum number of symbols per set that are kept, sent or decoded.
pub const SYMBOLS_KEPT: usize = 1_024;

/// The first [`SYMBOLS_KEPT`] symbols of a set, 20,480 bytes.
///
/// Callers must not combine sketches made under different keys, or add an item twice. Neither
/// mistake is detected, and both corrupt the sketch.
#[derive(Clone, PartialEq, Eq)]
pub struct SetSketch {
    symbols: Box<[SketchSymbol; SYMBOLS_KEPT]>,
}

impl SetSketch {
    /// The sketch of the empty set.
    pub fn new() -> Self {
        Self {
            symbols: Box::new([SketchSymbol::EMPTY; SYMBOLS_KEPT]),
        }
    }

    /// Adds an item, which must not be present yet. Cost: one hash of 12 bytes and 13 symbol
    /// updates, about 0.6 us.
    pub fn add(&mut self, key: &SketchKey, item: SketchItem) {
        let (one, indices) = key.one(item);
        indices.for_each(|index| self.put(index, self.at(index).plus(one)));
    }

    /// Removes an item that was added before. Costs the same as adding it.
    pub fn remove(&mut self, key: &SketchKey, item: SketchItem) {
        let (one, indices) = key.one(item);
        indices.for_each(|index| self.put(index, self.at(index).minus(one)));
    }

    /// The symbols in order, as they are sent.
    pub fn symbols(&self) -> &[SketchSymbol; SYMBOLS_KEPT] {
        &self.symbols
    }

    /// The symbol at `index`, which is below [`SYMBOLS_KEPT`].
    fn at(&self, index: usize) -> SketchSymbol {
        self.symbols.get(index).copied().unwrap_or_default()
    }

    fn put(&mut self, index: usize, symbol: SketchSymbol) {
        if let Some(place) = self.symbols.get_mut(index) {
            *place = symbol;
        }
    }
}

impl Default for SetSketch {
    fn default() -> Self {
        Self::new()
    }
}

/// Adds the sketch of a disjoint set, giving that of the union. About 2 us.
impl AddAssign<&Self> for SetSketch {
    fn add_assign(&mut self, other: &Self) {
        self.symbols
            .iter_mut()
            .zip(other.symbols())
            .for_each(|(symbol, other)| *symbol = symbol.plus(*other));
    }
}

/// Removes the items of `other`; the inverse of [`AddAssign`].
impl SubAssign<&Self> for SetSketch {
    fn sub_assign(&mut self, other: &Self) {
        self.symbols
            .iter_mut()
            .zip(other.symbols())
            .for_each(|(symbol, other)| *symbol = symbol.minus(*other));
    }
}

impl fmt::Debug for SetSketch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sketch({:?}, ..)", self.symbols.first())
    }
}
