//! Decodes the difference between two sets from the symbols of both.

use super::{SYMBOLS_KEPT, SetSketch, SketchItem, SketchKey, SketchSymbol};

/// Maximum number of items decoded per received symbol. A valid symbol is empty after yielding one.
pub const ITEMS_PER_SYMBOL_MAX: usize = 1;

/// The progress of decoding a sketch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecoderState {
    /// The decoder needs more symbols.
    Open,
    /// The difference is known: all received symbols are empty, including symbol 0, which covers
    /// every item.
    Decoded,
    /// [`SYMBOLS_KEPT`] symbols did not suffice: too many differences. Compare in another way.
    Exhausted,
    /// The symbols match no set under this key: the peer lied or has another key, or a checksum
    /// collided. Compare in another way.
    Contradicted,
}

/// The items by which two sets differ, in ascending order.
///
/// A lying peer can make this anything, so look each item up. The side listed as having an item
/// must have its element, or the peer lied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SketchDifference {
    /// Items in the local set that the peer lacks.
    pub mine: Vec<SketchItem>,
    /// Items in the peer's set that the local set lacks.
    pub theirs: Vec<SketchItem>,
}

/// Incrementally decodes the difference between the local set and a peer's, from the peer's
/// symbols.
///
/// Each decoded item is applied at once both to the received symbols and to the local symbols not
/// yet compared. So no work is repeated, and no list of items has to be applied to each new symbol.
///
/// Decoding terminates on any input: it takes at most [`SYMBOLS_KEPT`] symbols and
/// [`ITEMS_PER_SYMBOL_MAX`] items per symbol, and an item costs at most one hash per index. Memory:
/// one sketch, plus 32 bytes per decoded item.
#[derive(Clone, Debug)]
pub struct SketchDecoder {
    key: SketchKey,
    /// Below index `received`, the undecoded difference. From there on, the local sketch adjusted
    /// by the decoded items, which approximates the peer's.
    rest: SetSketch,
    received: usize,
    /// How many of the symbols received are not empty.
    filled: usize,
    candidates: CandidateSymbols,
    mine: Vec<SketchItem>,
    theirs: Vec<SketchItem>,
    is_contradicted: bool,
}

impl SketchDecoder {
    /// Creates a decoder from the sketch of the local set.
    pub fn new(key: SketchKey, own: SetSketch) -> Self {
        Self {
            key,
            rest: own,
            received: 0,
            filled: 0,
            candidates: CandidateSymbols::default(),
            mine: Vec::new(),
            theirs: Vec::new(),
            is_contradicted: false,
        }
    }

    /// Consumes the next symbols of the peer's sketch, in order. Any past [`SYMBOLS_KEPT`] are
    /// ignored.
    ///
    /// Cost: about 1.3 us per decoded item.
    pub fn feed(&mut self, theirs: &[SketchSymbol]) -> DecoderState {
        for symbol in theirs.iter().take(SYMBOLS_KEPT - self.received) {
            if self.is_contradicted {
                break;
            }
            let index = self.received;
            self.received += 1;
            let symbol = self.rest.at(index).minus(*symbol);
            self.rest.put(index, symbol);
            self.filled += usize::from(!symbol.is_empty());
            self.candidates.weigh(index, symbol);
            while !self.is_contradicted
                && let Some(index) = self.candidates.take()
            {
                self.peel(index);
            }
        }
        self.state()
    }

    /// The current progress of decoding.
    pub fn state(&self) -> DecoderState {
        match self.received {
            _ if self.is_contradicted => DecoderState::Contradicted,
            0 => DecoderState::Open,
            _ if self.filled == 0 => DecoderState::Decoded,
            SYMBOLS_KEPT => DecoderState::Exhausted,
            _ => DecoderState::Open,
        }
    }

    /// Number of symbols consumed so far.
    pub fn received(&self) -> usize {
        self.received
    }

    /// Number of differing items decoded so far.
    pub fn found(&self) -> usize {
        self.mine.len() + self.theirs.len()
    }

    /// The difference between the sets; `None` unless the state is [`DecoderState::Decoded`].
    pub fn difference(mut self) -> Option<SketchDifference> {
        if self.state() != DecoderState::Decoded {
            return None;
        }
        self.mine.sort_unstable();
        self.theirs.sort_unstable();
        Some(SketchDifference {
            mine: self.mine,
            theirs: self.theirs,
        })
    }

    /// If the symbol at `index` holds exactly one item, records it and removes it from all symbols.
    fn peel(&mut self, index: usize) {
        let symbol = self.rest.at(index);
        let is_mine = match symbol.count() {
            1 => true,
            -1 => false,
            _ => return,
        };
        let Some(item) = symbol.item() else { return };
        let (one, indices) = self.key.one(item);
        if !symbol.sums_to(one) {
            return;
        }
        // In a valid sketch, an item appears only at its own indices, and each symbol yields at
        // most one item.
        if self.found() >= ITEMS_PER_SYMBOL_MAX * self.received
            || !indices.clone().any(|each| each == index)
        {
            self.is_contradicted = true;
            return;
        }
        let found = if is_mine {
            &mut self.mine
        } else {
            &mut self.theirs
        };
        found.push(item);
        for index in indices {
            self.take_out(index, one, is_mine);
        }
    }

    fn take_out(&mut self, index: usize, one: SketchSymbol, is_mine: bool) {
        let before = self.rest.at(index);
        let after = if is_mine {
            before.minus(one)
        } else {
            before.plus(one)
        };
        self.rest.put(index, after);
        if index < self.received {
            self.filled += usize::from(before.is_empty());
            self.filled -= usize::from(after.is_empty());
            self.candidates.weigh(index, after);
        }
    }
}

/// A bit set of the symbols whose count is 1 or -1, and which may therefore hold a single item.
#[derive(Clone, Debug, Default)]
struct CandidateSymbols([u64; SYMBOLS_KEPT / Self::WORD]);

impl CandidateSymbols {
    const WORD: usize = 64;

    /// Sets or clears the bit for `index`, depending on the symbol's count.
    fn weigh(&mut self, index: usize, symbol: SketchSymbol) {
        let bit = 1 << (index % Self::WORD);
        if let Some(word) = self.0.get_mut(index / Self::WORD) {
            *word = if symbol.count().unsigned_abs() == 1 {
                *word | bit
            } else {
                *word & !bit
            };
        }
    }

    /// Removes and returns the lowest candidate index. Scans at most 16 words.
    fn take(&mut self) -> Option<usize> {
        let (number, word) = self
            .0
            .iter_mut()
            .enumerate()
            .find(|(_, word)| **word != 0)?;
        let bit = word.trailing_zeros();
        *word &= *word - 1;
        Some(number * Self::WORD + usize::try_from(bit).ok()?)
    }
}
