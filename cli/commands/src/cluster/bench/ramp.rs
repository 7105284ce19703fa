//! The search for the highest request rate that a cluster sustains.
//!
//! [`RateRamp`] decides which rate is tried next, and nothing else: it doubles the rate until one
//! fails, then bisects.

/// The search for the highest sustainable request rate ends when a sustained and a failed rate
/// differ by at most 1/20.
const APART: u32 = 20;

/// The state of the search for the highest sustainable rate.
#[derive(Clone, Debug)]
pub(crate) struct RateRamp {
    first: u32,
    /// The highest rate that the cluster has sustained so far.
    held: Option<u32>,
    /// The lowest rate that the cluster failed to sustain.
    failed: Option<u32>,
}

impl RateRamp {
    /// Starts the search at `first` requests per second, at least 1.
    pub(crate) fn from(first: u32) -> Self {
        Self {
            first: first.max(1),
            held: None,
            failed: None,
        }
    }

    /// The next rate to try, or `None` when the search is finished.
    pub(crate) fn next(&self) -> Option<u32> {
        match (self.held, self.failed) {
            (None, None) => Some(self.first),
            (Some(held), None) => held.checked_mul(2),
            (None, Some(failed)) => (failed > 1).then_some(failed / 2),
            (Some(held), Some(failed)) => {
                (failed - held > failed.div_ceil(APART)).then_some(held + (failed - held) / 2)
            }
        }
    }

    /// Records whether the cluster sustained `rate`.
    pub(crate) fn tried(&mut self, rate: u32, has_held: bool) {
        *if has_held {
            &mut self.held
        } else {
            &mut self.failed
        } = Some(rate);
    }

    /// The highest sustained rate, or `None` if no rate was sustained.
    pub(crate) fn highest(&self) -> Option<u32> {
        self.held
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_highest_rate_is_found_to_a_twentieth(
            capacity in 0..2_000_000_u32,
            first in 1..100_000_u32,
        ) {
            let mut ramp = RateRamp::from(first);
            let mut tries = 0;
            while let Some(rate) = ramp.next() {
                ramp.tried(rate, rate <= capacity);
                tries += 1;
            }
            prop_assert!(tries <= 40);
            let highest = ramp.highest().unwrap_or(0);
            prop_assert!(highest <= capacity);
            prop_assert!(
                u64::from(capacity) < u64::from(highest) * 20 / 19 + 2,
                "{highest} of {capacity}"
            );
        }
    }
}
