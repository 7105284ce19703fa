//! Streams the sketch of a peer until it shows the differences.

use crate::anti_entropy::session::Output;
use crate::anti_entropy::session::descent::{InvalidAnswer, OneSidedRecords};
use model::HomeRange;
use model::sketch::{
    DecoderState, SYMBOLS_KEPT, SetSketch, SketchDecoder, SketchKey, SketchSymbol,
};

/// Minimum number of symbols per request. A request's overhead equals two or three symbols.
const ASKED_MIN: usize = 8;
/// Minimum number of symbols in the first request. If one element is missing, the first symbol
/// shows it.
const FIRST_MIN: usize = 4;

/// The state of decoding after a batch of symbols.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum SketchOutcome {
    /// More symbols of the peer's sketch are needed to decode the differences.
    Open,
    /// The sketch is decoded: only one of the two nodes has each of these records.
    Found(OneSidedRecords),
    /// There are too many differences to decode from the available symbols.
    TooMuch,
    /// The peer has no sketch available.
    Unavailable,
}

/// Decodes a peer's sketch incrementally, as its symbols arrive.
#[derive(Clone, Debug)]
pub(crate) struct SketchDecoding {
    decoder: Option<SketchDecoder>,
    received: usize,
    /// How many symbols were last requested.
    asked: usize,
}

impl SketchDecoding {
    /// Decodes the differences to a set that seems to differ from `own` by about `expected`
    /// elements.
    pub(crate) fn new(key: SketchKey, own: SetSketch, expected: u64) -> Self {
        let expected = usize::try_from(expected).unwrap_or(SYMBOLS_KEPT);
        // About 1.4 symbols per difference, and slightly more if there are few. If that is too few,
        // more are requested.
        let asked = (expected.saturating_mul(4) / 3)
            .saturating_add(FIRST_MIN)
            .min(SYMBOLS_KEPT);
        Self {
            decoder: Some(SketchDecoder::new(key, own)),
            received: 0,
            asked,
        }
    }

    /// Builds the request for the next batch of symbols of the peer's sketch.
    pub(crate) fn ask(&self, range: HomeRange) -> Output {
        Output::AskSymbols(range, self.received, self.asked)
    }

    /// Feeds the requested symbols to the decoder.
    pub(crate) fn take(
        &mut self,
        symbols: &[SketchSymbol],
    ) -> Result<SketchOutcome, InvalidAnswer> {
        #[cfg(feature = "planted")]
        if self.received == SYMBOLS_KEPT && planted::is(planted::PlantedBug::SketchBoundIgnored) {
            self.asked = SYMBOLS_KEPT;
            return Ok(SketchOutcome::Open);
        }
        if symbols.is_empty() {
            return Ok(SketchOutcome::Unavailable);
        }
        let decoder = self
            .decoder
            .as_mut()
            .filter(|_| symbols.len() == self.asked)
            .ok_or(InvalidAnswer)?;
        self.received += symbols.len();
        // Each request adds an eighth: on average half of that is wasted, and few requests are
        // needed.
        self.asked = (self.received / 8)
            .max(ASKED_MIN)
            .min(SYMBOLS_KEPT - self.received);
        match decoder.feed(symbols) {
            #[cfg(feature = "planted")]
            DecoderState::Exhausted if planted::is(planted::PlantedBug::SketchBoundIgnored) => {
                Ok(SketchOutcome::Open)
            }
            DecoderState::Open => Ok(SketchOutcome::Open),
            DecoderState::Decoded => {
                let mut found = OneSidedRecords::default();
                if let Some(difference) = self.decoder.take().and_then(SketchDecoder::difference) {
                    found.add(difference.mine, difference.theirs);
                }
                Ok(SketchOutcome::Found(found))
            }
            DecoderState::Exhausted | DecoderState::Contradicted => Ok(SketchOutcome::TooMuch),
        }
    }
}
