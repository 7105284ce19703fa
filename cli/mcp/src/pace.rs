//! Chooses how many texts a tool call sends to an embeddings service at once.
//!
//! A request has a fixed delay and a cost for each text. Only the cost limits a batch, so a distant
//! service gets large batches, and a slow one small batches.

use api_types::embedding::BATCH_TEXTS_MAX;
use std::time::Duration;

/// The size of the first batch, and the factor by which batches may grow.
const GROWTH: usize = 4;

/// What is known of a service's speed.
#[derive(Default)]
pub(super) struct ServicePace {
    /// The shortest time that a request has taken. A model that is loading takes longer.
    fastest: Option<Duration>,
    /// The number of texts in the last request with several, and its time.
    last_batch: Option<(usize, Duration)>,
    /// The most texts that a request of the present call has had.
    largest: usize,
}

impl ServicePace {
    /// Starts a call with a small batch, since its texts may be longer or the service slower.
    pub(super) fn begin_call(&mut self) {
        self.largest = 0;
    }

    /// Notes that a request with `count` texts has succeeded.
    pub(super) fn note(&mut self, count: usize, took: Duration) {
        self.fastest = Some(self.fastest.map_or(took, |it| it.min(took)));
        self.largest = self.largest.max(count);
        if count > 1 {
            self.last_batch = Some((count, took));
        }
    }

    /// The number of texts to send if this time is `left`. It is at least two, so that the cost
    /// of a text is measured again.
    pub(super) fn count_for(&self, left: Duration) -> usize {
        let fitting = self
            .last_batch
            .zip(self.fastest)
            .map(|((count, took), fastest)| {
                let further_texts = took.saturating_sub(fastest).as_micros().max(1);
                left.as_micros() * (count as u128 - 1) / further_texts
            });
        let fitting = fitting.and_then(|it| usize::try_from(it).ok());
        let limit = BATCH_TEXTS_MAX.min(GROWTH * self.largest.max(1));
        fitting.map_or(limit, |it| it.clamp(2, limit))
    }
}

#[test]
fn a_fixed_delay_does_not_shrink_the_batches_and_a_cost_for_each_text_does() {
    for (fixed_ms, text_ms, expected) in [(1_100, 0, [4, 16, 32]), (0, 400, [4, 5, 5])] {
        let time = |count: usize| Duration::from_millis(fixed_ms + text_ms * count as u64);
        let mut pace = ServicePace::default();
        pace.note(1, time(1));
        let counts = [(); 3].map(|()| {
            let count = pace.count_for(Duration::from_secs(2));
            pace.note(count, time(count));
            count
        });
        assert_eq!(counts, expected);
        pace.begin_call();
        assert_eq!(pace.count_for(Duration::from_secs(2)), GROWTH);
    }
}
