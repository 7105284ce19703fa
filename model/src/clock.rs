//! The hybrid logical clock that issues stamps.
//!
//! It never reads a system clock: wall and monotonic time are arguments. Stamps strictly increase
//! and never exceed the durable ceiling. It also detects when the wall clock cannot be trusted.
//!
//! The ceiling is an upper bound on stamps that a node logs in advance. After a crash the node
//! resumes above it, and so above every stamp that it issued, whatever the wall clock says. Source:
//! Kulkarni et al., "Logical Physical Clocks", OPODIS 2014.

use crate::time::Stamp;

/// How far ahead of the wall clock the ceiling (the durable upper bound on issued stamps) is set,
/// in milliseconds.
pub const CEILING_RESERVE_MS: u64 = 1_000;
/// Maximum time that a ceiling is reserved ahead when syncs are slow, in milliseconds. The reserve
/// is also capped at half of `clock_offset_max`.
pub const CEILING_RESERVE_MS_MAX: u64 = 5_000;
/// The ceiling on stamps is set this many disk sync times ahead of the clock. It is renewed when
/// half of that reserve is used.
const SYNCS_RESERVED: u64 = 3;
/// The wall clock may drift from the monotonic clock by 1 ms per this many milliseconds without
/// counting as a jump. Tools such as `ntpdate` in `cron` step only the wall clock. They correct
/// quartz drift of about a tenth of this rate, which would add up to a jump within days.
const STEERED_MS: u64 = 1_000;
/// Default `clock_offset_max`: the maximum clock skew within a cluster, in milliseconds.
pub const OFFSET_MS_MAX: u64 = 10_000;

/// A new stamp, with the ceiling that must be durable before the stamp is exposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockTick {
    /// The issued stamp.
    pub stamp: Stamp,
    /// A new ceiling, to log before the record in the same batch; `None` if the current one
    /// suffices.
    pub ceiling: Option<Stamp>,
}

/// Why the clock cannot be trusted. The node is not ready and refuses writes until the clock is
/// corrected or the jump is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClockError {
    /// The wall clock jumped relative to the monotonic clock. Correct it, or restart with
    /// `--accept-clock-jump`.
    #[error(
        "the wall clock diverged from the monotonic clock by {offset_ms} ms, more than \
         {offset_ms_max} ms; correct it, or restart the node with the setting accept_clock_jump"
    )]
    Jumped {
        /// Size of the jump in milliseconds; negative if the wall clock went back.
        offset_ms: i64,
        /// The maximum allowed clock skew in milliseconds (`clock_offset_max`).
        offset_ms_max: u64,
    },
    /// The wall clock is behind stamps already issued. Correct it, or restart with
    /// `--accept-clock-jump`.
    #[error(
        "the wall clock is {behind_ms} ms behind the ceiling of issued stamps, more than \
         {offset_ms_max} ms; correct it, or restart the node with the setting accept_clock_jump"
    )]
    BelowCeiling {
        /// How far the wall clock is behind the ceiling, in milliseconds.
        behind_ms: u64,
        /// The maximum allowed clock skew in milliseconds (`clock_offset_max`).
        offset_ms_max: u64,
    },
    /// A peer's stamp is in the future, so its clock or ours is wrong. Refuse the stamped data.
    #[error(
        "stamp {stamp} lies {ahead_ms} ms ahead of the wall clock, more than {offset_ms_max} ms"
    )]
    TooFarAhead {
        /// The peer's stamp that lies in the future.
        stamp: Stamp,
        /// How far the stamp is ahead of the wall clock, in milliseconds.
        ahead_ms: u64,
        /// The maximum allowed clock skew in milliseconds (`clock_offset_max`).
        offset_ms_max: u64,
    },
    /// The largest possible stamp, in the year 10889, has been issued.
    #[error("the clock overflowed after stamp {0}")]
    Exhausted(Stamp),
}

/// A hybrid logical clock.
///
/// Invariants: stamps rise strictly; none lies above the last ceiling returned or restored.
#[derive(Clone, Debug)]
pub struct HybridClock {
    last: Stamp,
    ceiling: Stamp,
    offset_ms_max: u64,
    /// How far ahead of the wall clock the next upper bound on stamps is set, in milliseconds.
    reserve_ms: u64,
    /// Baseline of wall minus monotonic time, in milliseconds; `None` before the first check.
    believed_offset_ms: Option<i64>,
    /// Monotonic time up to which the baseline has been adjusted for small wall clock corrections.
    steered_until_ms: u64,
    /// True if a jump was accepted, so the wall clock may be far behind the ceiling.
    low_wall_accepted: bool,
    /// The node cannot tell whether the wall clock is right.
    is_wall_doubted: bool,
}

impl HybridClock {
    /// Creates the clock at startup. It resumes above both the durable `ceiling` and the `greatest`
    /// stamp in the log.
    ///
    /// Both are [`Stamp::ZERO`] for a fresh node. `offset_ms_max` is `clock_offset_max`.
    pub fn restore(ceiling: Stamp, greatest: Stamp, offset_ms_max: u64) -> Self {
        let last = ceiling.max(greatest);
        Self {
            last,
            ceiling: last,
            offset_ms_max,
            reserve_ms: reserve_ms_min(offset_ms_max),
            believed_offset_ms: None,
            steered_until_ms: 0,
            low_wall_accepted: false,
            is_wall_doubted: false,
        }
    }

    /// The latest stamp issued, or observed from a peer.
    pub fn last(&self) -> Stamp {
        self.last
    }

    /// The upper bound on all stamps issued so far.
    pub fn ceiling(&self) -> Stamp {
        self.ceiling
    }

    /// Issues the next stamp. `wall_ms` is milliseconds since the Unix epoch.
    ///
    /// The stamp is the wall time, or the successor of the last stamp if that is later. A new
    /// ceiling is at least [`CEILING_RESERVE_MS`] ahead of the wall clock, or just above the stamp
    /// if the wall clock is behind. So a node that restarts repeatedly with a slow or frozen clock
    /// advances by one millisecond per start, not by the whole reserve.
    ///
    /// # Errors
    ///
    /// [`ClockError::Exhausted`] if the largest possible stamp has been issued.
    pub fn now(&mut self, wall_ms: u64) -> Result<ClockTick, ClockError> {
        let stamp = self.next(wall_ms)?;
        let ceiling = (stamp > self.ceiling).then(|| self.ceiling_for(stamp, wall_ms));
        self.last = stamp;
        self.ceiling = ceiling.unwrap_or(self.ceiling);
        Ok(ClockTick { stamp, ceiling })
    }

    /// Like [`HybridClock::now`], but returns `None` and changes nothing if the stamp would exceed
    /// the ceiling.
    ///
    /// # Errors
    ///
    /// `ClockError::Exhausted` if the largest possible stamp has been issued.
    pub fn below_ceiling(&mut self, wall_ms: u64) -> Result<Option<Stamp>, ClockError> {
        let stamp = self.next(wall_ms)?;
        if stamp > self.ceiling {
            return Ok(None);
        }
        self.last = stamp;
        Ok(Some(stamp))
    }

    /// Returns a higher ceiling to log once less than half of the reserve is left; otherwise
    /// `None`.
    pub fn due_ceiling(&self, wall_ms: u64) -> Option<Stamp> {
        let wall_ms = self.undoubted(wall_ms);
        let is_low = self.ceiling.ms()
            < wall_ms
                .max(self.last.ms())
                .saturating_add(self.reserve_ms / 2);
        is_low.then(|| self.next_ceiling(wall_ms)).flatten()
    }

    /// The ceiling that would be reserved now, if it lies above the present one.
    pub fn next_ceiling(&self, wall_ms: u64) -> Option<Stamp> {
        let wall_ms = self.undoubted(wall_ms);
        let stamp = self.next(wall_ms).unwrap_or(Stamp::MAX);
        Some(self.ceiling_for(stamp, wall_ms)).filter(|ceiling| *ceiling > self.ceiling)
    }

    /// Adapts the reserve to the time that the last ceiling took to sync, so that stamps do not run
    /// out before the next ceiling is durable, as they would if a sync takes over a second. The
    /// reserve grows at once and shrinks over many syncs.
    pub fn synced_in(&mut self, took_ms: u64) {
        let least = reserve_ms_min(self.offset_ms_max);
        let most = CEILING_RESERVE_MS_MAX
            .min(self.offset_ms_max / 2)
            .max(least);
        let fallen = self.reserve_ms - self.reserve_ms / 16;
        self.reserve_ms = took_ms
            .saturating_mul(SYNCS_RESERVED)
            .max(fallen)
            .clamp(least, most);
    }

    /// Records that `ceiling`, an upper bound on issued stamps, is now on disk.
    pub fn reserved(&mut self, ceiling: Stamp) {
        self.ceiling = self.ceiling.max(ceiling);
    }

    /// Makes all future stamps later than `stamp`. The ceiling is unchanged.
    pub fn raise(&mut self, stamp: Stamp) {
        self.last = self.last.max(stamp);
    }

    /// Computes the next stamp without issuing it.
    fn next(&self, wall_ms: u64) -> Result<Stamp, ClockError> {
        let next = self.last.next().ok_or(ClockError::Exhausted(self.last))?;
        Ok(Stamp::new(wall_ms, 0).map_or(next, |wall| wall.max(next)))
    }

    /// The base time for a new ceiling: `wall_ms`, capped at the last stamp while the wall clock is
    /// in doubt.
    pub fn undoubted(&self, wall_ms: u64) -> u64 {
        if self.is_wall_doubted {
            wall_ms.min(self.last.ms())
        } else {
            wall_ms
        }
    }

    fn ceiling_for(&self, stamp: Stamp, wall_ms: u64) -> Stamp {
        let reserved = Stamp::new(wall_ms.saturating_add(self.reserve_ms), 0).unwrap_or(Stamp::MAX);
        let just_above = Stamp::new(self.last.ms() + 1, 0).unwrap_or(Stamp::MAX);
        reserved.max(just_above).max(stamp)
    }

    /// Observes a peer's stamp, so that records which this node accepts later get later stamps.
    ///
    /// The ceiling is unchanged; the next issued stamp raises it if needed.
    ///
    /// # Errors
    ///
    /// [`ClockError::TooFarAhead`] if the stamp is more than `clock_offset_max` ahead of `wall_ms`.
    /// The clock is then unchanged.
    pub fn observe(&mut self, stamp: Stamp, wall_ms: u64) -> Result<(), ClockError> {
        let ahead_ms = stamp.ms().saturating_sub(wall_ms);
        if ahead_ms > self.offset_ms_max {
            return Err(ClockError::TooFarAhead {
                stamp,
                ahead_ms,
                offset_ms_max: self.offset_ms_max,
            });
        }
        self.raise(stamp);
        Ok(())
    }

    /// Checks the wall clock for jumps. Call it a few times a second; the first call sets the
    /// baseline.
    ///
    /// `monotonic_ms` may have any origin. Gradual adjustment of the wall clock, or of both clocks,
    /// is tolerated. An error persists until the wall clock is corrected or
    /// [`HybridClock::accept_jump`] is called.
    ///
    /// # Errors
    ///
    /// [`ClockError::Jumped`] or [`ClockError::BelowCeiling`] if the wall clock is off by more than
    /// `clock_offset_max`.
    pub fn health(&mut self, wall_ms: u64, monotonic_ms: u64) -> Result<(), ClockError> {
        let offset_ms_max = self.offset_ms_max;
        let behind_ms = self.ceiling.ms().saturating_sub(wall_ms);
        self.low_wall_accepted &= behind_ms > offset_ms_max;
        if behind_ms > offset_ms_max && !self.low_wall_accepted {
            return Err(ClockError::BelowCeiling {
                behind_ms,
                offset_ms_max,
            });
        }
        let offset = difference(wall_ms, monotonic_ms);
        let offset_ms = offset.saturating_sub(*self.believed_offset_ms.get_or_insert(offset));
        if offset_ms.unsigned_abs() > offset_ms_max {
            return Err(ClockError::Jumped {
                offset_ms,
                offset_ms_max,
            });
        }
        self.follow(offset_ms, monotonic_ms);
        Ok(())
    }

    /// Moves the baseline towards the observed offset, at no more than the tolerated drift rate.
    fn follow(&mut self, offset_ms: i64, monotonic_ms: u64) {
        let steps = monotonic_ms.saturating_sub(self.steered_until_ms) / STEERED_MS;
        let most = i64::try_from(steps).unwrap_or(i64::MAX);
        self.steered_until_ms += steps * STEERED_MS;
        self.believed_offset_ms = self
            .believed_offset_ms
            .map(|offset| offset + offset_ms.clamp(-most, most));
    }

    /// Sets whether the wall clock is in doubt. While it is, ceilings follow observed stamps
    /// instead, because a ceiling taken from a wrong clock could never be lowered again.
    pub fn doubt_wall(&mut self, doubted: bool) {
        self.is_wall_doubted = doubted;
    }

    /// Resets the baseline for jump detection, once the wall clock is confirmed to be right. Stamps
    /// and the ceiling are unchanged.
    pub fn measure(&mut self, wall_ms: u64, monotonic_ms: u64) {
        self.steered_until_ms = monotonic_ms;
        self.believed_offset_ms = Some(difference(wall_ms, monotonic_ms));
    }

    /// Accepts the current wall clock as correct. Implements `--accept-clock-jump`.
    ///
    /// Stamps still increase: while the wall clock is below the ceiling, they count up from it.
    pub fn accept_jump(&mut self, wall_ms: u64, monotonic_ms: u64) {
        self.measure(wall_ms, monotonic_ms);
        self.low_wall_accepted = true;
    }
}

/// The minimum ceiling reserve. It must stay below `clock_offset_max`, or the wall clock would
/// count as too far behind its own ceiling.
fn reserve_ms_min(offset_ms_max: u64) -> u64 {
    CEILING_RESERVE_MS.min(offset_ms_max / 2)
}

fn difference(a: u64, b: u64) -> i64 {
    let magnitude = i64::try_from(a.abs_diff(b)).unwrap_or(i64::MAX);
    if a < b { -magnitude } else { magnitude }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const START: u64 = 1_785_000_000_000;

    #[derive(Clone, Debug)]
    enum ClockEvent {
        Stamp { wall_step_ms: i64 },
        StampBelow { wall_step_ms: i64 },
        Reserve { due: bool },
        Synced { took_ms: u64 },
        Observe { ahead_ms: i64, counter: u16 },
        Restart { log_kept: bool },
    }

    fn event() -> impl Strategy<Value = ClockEvent> {
        prop_oneof![
            6 => (-50_i64..2_000).prop_map(|wall_step_ms| ClockEvent::Stamp { wall_step_ms }),
            2 => Just(ClockEvent::Stamp { wall_step_ms: 0 }),
            4 => (-50_i64..400).prop_map(|wall_step_ms| ClockEvent::StampBelow { wall_step_ms }),
            3 => any::<bool>().prop_map(|due| ClockEvent::Reserve { due }),
            1 => (0_u64..20_000).prop_map(|took_ms| ClockEvent::Synced { took_ms }),
            2 => (-20_000_i64..20_000, any::<u16>())
                .prop_map(|(ahead_ms, counter)| ClockEvent::Observe { ahead_ms, counter }),
            1 => any::<bool>().prop_map(|log_kept| ClockEvent::Restart { log_kept }),
        ]
    }

    proptest! {
        #[test]
        fn stamps_rise_and_never_pass_the_durable_ceiling(
            events in prop::collection::vec(event(), 1..200),
        ) {
            let mut wall = START;
            let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, OFFSET_MS_MAX);
            let mut durable = Stamp::ZERO;
            let mut given = Stamp::ZERO;
            for event in events {
                match event {
                    ClockEvent::Stamp { wall_step_ms } => {
                        wall = wall.saturating_add_signed(wall_step_ms);
                        let tick = clock.now(wall).unwrap();
                        durable = tick.ceiling.unwrap_or(durable);
                        prop_assert!(tick.stamp > given);
                        prop_assert!(tick.stamp <= durable);
                        prop_assert!(tick.stamp.ms() >= wall);
                        given = tick.stamp;
                    }
                    ClockEvent::StampBelow { wall_step_ms } => {
                        wall = wall.saturating_add_signed(wall_step_ms);
                        let before = clock.last();
                        match clock.below_ceiling(wall).unwrap() {
                            Some(stamp) => {
                                prop_assert!(
                                    stamp > given && stamp <= durable && stamp.ms() >= wall
                                );
                                given = stamp;
                            }
                            None => {
                                prop_assert_eq!(clock.last(), before);
                                prop_assert!(clock.due_ceiling(wall).is_some());
                            }
                        }
                    }
                    ClockEvent::Reserve { due } => {
                        let ceiling = if due {
                            clock.due_ceiling(wall)
                        } else {
                            clock.next_ceiling(wall)
                        };
                        if let Some(ceiling) = ceiling {
                            prop_assert!(ceiling > durable && ceiling >= clock.last());
                            durable = ceiling;
                            clock.reserved(ceiling);
                        }
                        if !due {
                            prop_assert!(
                                clock
                                    .below_ceiling(wall)
                                    .unwrap()
                                    .is_some_and(|stamp| stamp > given)
                            );
                            given = clock.last();
                        }
                    }
                    ClockEvent::Synced { took_ms } => clock.synced_in(took_ms),
                    ClockEvent::Observe { ahead_ms, counter } => {
                        let stamp =
                            Stamp::new(wall.saturating_add_signed(ahead_ms), counter).unwrap();
                        let before = clock.last();
                        let adopted = clock.observe(stamp, wall).is_ok();
                        prop_assert_eq!(adopted, ahead_ms <= OFFSET_MS_MAX as i64);
                        prop_assert_eq!(
                            clock.last(),
                            if adopted { before.max(stamp) } else { before }
                        );
                    }
                    ClockEvent::Restart { log_kept } => {
                        let greatest = if log_kept { given } else { Stamp::ZERO };
                        clock = HybridClock::restore(durable, greatest, OFFSET_MS_MAX);
                    }
                }
            }
        }

        #[test]
        fn quick_restarts_on_a_slow_clock_do_not_push_the_ceiling_away(slowness in 0_u64..3) {
            let mut durable = Stamp::ZERO;
            for start in 0..5_000 {
                let wall = START + start * slowness / 2;
                let mut clock = HybridClock::restore(durable, Stamp::ZERO, OFFSET_MS_MAX);
                durable = clock.now(wall).unwrap().ceiling.unwrap_or(durable);
                prop_assert!(durable.ms() <= START + CEILING_RESERVE_MS + start);
                prop_assert_eq!(clock.health(wall, start), Ok(()));
            }
        }
    }

    #[test]
    fn one_ceiling_serves_a_second_of_stamps() {
        let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, OFFSET_MS_MAX);
        let ceilings = (0..=1_000)
            .filter_map(|ms| clock.now(START + ms).unwrap().ceiling)
            .count();
        assert_eq!(ceilings, 1);
    }

    #[test]
    fn on_a_slow_disk_stamps_last_until_the_next_ceiling_is_durable() {
        let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, OFFSET_MS_MAX);
        let sync_ms = 1_500;
        clock.synced_in(sync_ms);
        let mut under_way = None;
        let mut without = Vec::new();
        for ms in START..START + 60_000 {
            if let Some((ceiling, _)) = under_way.take_if(|(_, durable_at)| *durable_at == ms) {
                clock.reserved(ceiling);
            }
            under_way = under_way.or_else(|| Some((clock.due_ceiling(ms)?, ms + sync_ms)));
            without.extend(clock.below_ceiling(ms).unwrap().is_none().then_some(ms));
        }
        assert_eq!(
            without,
            Vec::from_iter(START..START + sync_ms),
            "only before the first one"
        );
    }

    #[test]
    fn a_clock_with_a_narrow_limit_is_not_found_below_its_own_ceiling() {
        for offset_ms_max in [100, 500, 1_000, 10_000] {
            let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, offset_ms_max);
            clock.synced_in(3);
            for ms in 0..5_000 {
                clock.now(START + ms).unwrap();
                assert_eq!(clock.health(START + ms, ms), Ok(()), "{offset_ms_max}");
            }
        }
    }

    #[test]
    fn a_counter_that_is_full_counts_into_the_next_millisecond() {
        let full = Stamp::new(START, u16::MAX).unwrap();
        let mut clock = HybridClock::restore(full, Stamp::ZERO, OFFSET_MS_MAX);
        let tick = clock.now(START - 5_000).unwrap();
        assert_eq!(
            tick,
            ClockTick {
                stamp: Stamp::new(START + 1, 0).unwrap(),
                ceiling: Stamp::new(START + 1, 0)
            }
        );
    }

    #[test]
    fn the_last_stamp_of_all_is_the_last() {
        let mut clock = HybridClock::restore(Stamp::MAX, Stamp::ZERO, OFFSET_MS_MAX);
        assert_eq!(clock.now(u64::MAX), Err(ClockError::Exhausted(Stamp::MAX)));
    }

    #[test]
    fn a_wall_clock_that_leaves_the_monotonic_clock_is_an_error_until_accepted() {
        let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, OFFSET_MS_MAX);
        assert_eq!(clock.health(START, 50), Ok(()));
        assert_eq!(clock.health(START + 10_000, 50), Ok(()));
        let jumped = ClockError::Jumped {
            offset_ms: 10_001,
            offset_ms_max: OFFSET_MS_MAX,
        };
        assert_eq!(clock.health(START + 11_001, 1_050), Err(jumped));
        assert_eq!(clock.health(START + 2_000, 2_050), Ok(()), "it came back");
        let back = ClockError::Jumped {
            offset_ms: -60_000,
            offset_ms_max: OFFSET_MS_MAX,
        };
        assert_eq!(clock.health(START - 57_000, 3_050), Err(back));
        clock.accept_jump(START - 57_000, 3_050);
        assert_eq!(clock.health(START - 56_000, 4_050), Ok(()));
    }

    #[test]
    fn a_wall_clock_that_is_set_right_once_an_hour_by_a_small_step_is_no_jump() {
        let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, OFFSET_MS_MAX);
        let hour_ms = 3_600_000;
        let step_ms = 720; // a clock drift of 200 ppm
        for ms in (0..7 * 24 * hour_ms).step_by(60_000) {
            assert_eq!(
                clock.health(START + ms + ms / hour_ms * step_ms, ms),
                Ok(()),
                "after {ms} ms"
            );
        }
        let ms = 7 * 24 * hour_ms;
        let jump = clock.health(START + ms + ms / hour_ms * step_ms + 11_000, ms);
        assert!(matches!(jump, Err(ClockError::Jumped { .. })), "{jump:?}");
    }

    #[test]
    fn a_wall_clock_below_the_ceiling_is_an_error_until_accepted() {
        let ceiling = Stamp::new(START, 0).unwrap();
        let mut clock = HybridClock::restore(ceiling, Stamp::ZERO, OFFSET_MS_MAX);
        let behind = ClockError::BelowCeiling {
            behind_ms: 10_001,
            offset_ms_max: OFFSET_MS_MAX,
        };
        assert_eq!(clock.health(START - 10_001, 0), Err(behind));
        clock.accept_jump(START - 10_001, 0);
        assert_eq!(clock.health(START - 10_000 - 1, 0), Ok(()));
        assert!(clock.now(START - 10_001).unwrap().stamp > ceiling);
    }

    #[test]
    fn no_ceiling_is_reserved_on_the_word_of_a_clock_in_doubt() {
        let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, OFFSET_MS_MAX);
        clock.doubt_wall(true);
        let adopted = Stamp::new(START + 3, 7).unwrap();
        clock.observe(adopted, START).unwrap();
        let ahead_ms = START + 365 * 24 * 3_600_000;
        let ceiling = clock.due_ceiling(ahead_ms).unwrap();
        assert!(
            ceiling > adopted && ceiling.ms() <= adopted.ms() + CEILING_RESERVE_MS,
            "{ceiling}"
        );
        clock.reserved(ceiling);
        assert_eq!(clock.due_ceiling(ahead_ms), None);
        clock.doubt_wall(false);
        assert!(
            clock
                .due_ceiling(START + CEILING_RESERVE_MS)
                .is_some_and(|next| next > ceiling)
        );
    }

    #[test]
    fn a_clock_that_started_wrong_is_healthy_again_after_a_measurement() {
        let mut clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, OFFSET_MS_MAX);
        assert_eq!(clock.health(START + 60_000, 0), Ok(()));
        assert_eq!(
            clock.health(START, 0),
            Err(ClockError::Jumped {
                offset_ms: -60_000,
                offset_ms_max: OFFSET_MS_MAX
            })
        );
        clock.measure(START, 0);
        assert_eq!(clock.health(START + 5, 5), Ok(()));
    }
}
