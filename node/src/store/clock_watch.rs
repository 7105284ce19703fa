//! Decides whether to trust a wall clock that has jumped relative to the monotonic clock: either it
//! was set, or the machine was paused.
//!
//! The machine itself cannot tell the two apart: while a virtual machine is paused, none of its
//! clocks advances, and then the wall clock is corrected in one step. So the other nodes decide.
//! Their reports from before the jump were about another clock, and the first report after it
//! counts. A node without peers cannot ask them, and would trust the clock after a restart anyway.
//! So it waits until the clock has settled, and then goes on if a pause of that length is
//! plausible.

use crate::store::state::ClockReport;
use model::clock::{ClockError, HybridClock};

/// How long a wall clock that jumped must keep pace with the monotonic clock before a node without
/// peers may trust it again.
const SETTLED_AFTER_MS: u64 = 10_000;
/// Maximum drift between the wall and monotonic clocks during `SETTLED_AFTER_MS` for a clock jump
/// to count as settled.
const SETTLED_WITHIN_MS: u64 = 1_000;
/// The longest plausible pause of a machine. A clock that is further ahead is probably wrong, and
/// stamps that it gave could not be undone.
const PAUSED_MS_MAX: i64 = 31 * 24 * 3_600_000;

/// The results of the clock checks so far.
#[derive(Debug)]
pub(crate) struct ClockWatch {
    /// The other nodes' report on this clock, as of the last check.
    word: ClockReport,
    /// The size of a wall clock jump when it was first seen, and the monotonic time of that check.
    jumped: Option<(i64, u64)>,
}

impl Default for ClockWatch {
    fn default() -> Self {
        Self {
            word: ClockReport::Pending,
            jumped: None,
        }
    }
}

impl ClockWatch {
    /// Checks the wall clock against the monotonic clock and the other nodes' latest report `word`.
    /// Returns the clock's health, and whether that report predates a jump and must be discarded.
    pub(crate) fn look(
        &mut self,
        clock: &mut HybridClock,
        word: ClockReport,
        (wall_ms, monotonic_ms): (u64, u64),
    ) -> (Result<(), ClockError>, bool) {
        let before = std::mem::replace(&mut self.word, word);
        // A clock that was wrong and has been corrected has a new offset to the monotonic one.
        if word.is_trusted() && !before.is_trusted() {
            clock.measure(wall_ms, monotonic_ms);
        }
        let health = clock.health(wall_ms, monotonic_ms);
        let Err(ClockError::Jumped { offset_ms, .. }) = health else {
            self.jumped = None;
            return (health, false);
        };
        let is_settled = self.has_settled(offset_ms, monotonic_ms);
        if word == ClockReport::Alone && is_settled && offset_ms <= PAUSED_MS_MAX {
            clock.measure(wall_ms, monotonic_ms);
            return (clock.health(wall_ms, monotonic_ms), false);
        }
        (health, word == ClockReport::Right)
    }

    /// Whether the wall clock has kept pace with the monotonic clock for long enough since it
    /// jumped.
    fn has_settled(&mut self, offset_ms: i64, monotonic_ms: u64) -> bool {
        let (first_ms, since_ms) = *self.jumped.get_or_insert((offset_ms, monotonic_ms));
        if first_ms.abs_diff(offset_ms) > SETTLED_WITHIN_MS {
            self.jumped = Some((offset_ms, monotonic_ms));
            return false;
        }
        monotonic_ms - since_ms >= SETTLED_AFTER_MS
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Stamp;

    const START: u64 = 1_785_000_000_000;
    const HOUR_MS: u64 = 3_600_000;

    /// A watch and a clock after one check, which found no problem.
    fn begun(word: ClockReport) -> (ClockWatch, HybridClock) {
        let mut watch = ClockWatch::default();
        let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, 10_000);
        assert_eq!(watch.look(&mut clock, word, (START, 0)), (Ok(()), false));
        (watch, clock)
    }

    #[test]
    fn a_jump_counts_until_other_nodes_have_confirmed_the_new_time() {
        let (mut watch, mut clock) = begun(ClockReport::Right);
        let mut look = |word, ms| watch.look(&mut clock, word, (START + 8 * HOUR_MS + ms, ms));
        assert!(matches!(
            look(ClockReport::Right, 250),
            (Err(ClockError::Jumped { .. }), true)
        ));
        for ms in [500, 60_000] {
            assert!(
                matches!(look(ClockReport::Pending, ms), (Err(_), false)),
                "no other node has reported"
            );
        }
        assert!(matches!(look(ClockReport::Wrong, 61_000), (Err(_), false)));
        assert_eq!(look(ClockReport::Right, 62_000), (Ok(()), false));
        assert_eq!(look(ClockReport::Right, 62_250), (Ok(()), false));
    }

    #[test]
    fn a_node_without_peers_trusts_a_clock_that_has_settled() {
        let (mut watch, mut clock) = begun(ClockReport::Alone);
        let mut look = |ahead_ms, ms| {
            watch
                .look(&mut clock, ClockReport::Alone, (START + ahead_ms + ms, ms))
                .0
                .is_ok()
        };
        assert!(!look(HOUR_MS, 1_000) && !look(HOUR_MS, 10_999));
        assert!(!look(2 * HOUR_MS, 11_000), "it was set once more");
        assert!(
            !look(2 * HOUR_MS, 20_999) && look(2 * HOUR_MS, 21_000) && look(2 * HOUR_MS, 21_250)
        );
    }

    #[test]
    fn a_clock_that_is_a_year_ahead_is_not_trusted() {
        let (mut watch, mut clock) = begun(ClockReport::Alone);
        let year_ms = 365 * 24 * HOUR_MS;
        for ms in [1_000, 11_000, 600_000] {
            let (health, _) =
                watch.look(&mut clock, ClockReport::Alone, (START + year_ms + ms, ms));
            assert!(health.is_err(), "{ms}");
        }
        assert_eq!(
            watch.look(&mut clock, ClockReport::Alone, (START + 700_000, 700_000)),
            (Ok(()), false)
        );
    }
}
