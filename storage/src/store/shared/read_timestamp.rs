//! Chooses the time of a query, a *moment*: every record stamped at or before it is visible, and no
//! later write gets such a stamp.
//!
//! A stamp is given before its record is encoded, synced and indexed. So a time taken from the wall
//! clock, or from the last stamp, may lie above a record that cannot be seen yet; the next page of
//! the same query would show it. [`ReadTimestamp`] hands out times below the stamps in flight, and
//! the appender stamps above those times. It reads no clock.
//!
//! Invariants: while stamps are in flight, no time above [`PendingStamps::base`] is handed out that
//! was not already, and all of them lie above it; no time is handed out above the durable ceiling,
//! or the last stamp in the log, since only those are known to lie below every stamp given after a
//! restart. An idle node's time would therefore stand still a little after its last write; the
//! appender's `keep_time` lets it go on, at most [`BEHIND_MS_MAX`] behind.
//!
//! There are exceptions. An erasure takes a record out of the past, and sending a damaged record
//! again brings it back there, under its old stamp. And records that were stamped elsewhere, or by
//! a [`crate::store::Stamper`], arrive at any time: a merge may add at or below a time that was
//! handed out, and may move a record there. Once a merge has returned, its stamps that were not
//! ahead of the wall clock lie at or below every time handed out after it; those ahead of it come
//! to lie there as the wall clock passes them, and never push the time ahead of the wall clock.

use model::Stamp;

/// How far the time of an idle node may fall behind the wall clock before a new ceiling is logged,
/// in milliseconds.
pub(super) const BEHIND_MS_MAX: u64 = 60_000;

/// Which times are moments. A plain value: callers that share it must lock it.
#[derive(Debug)]
pub(crate) struct ReadTimestamp {
    /// The last stamp given in a batch that is visible now.
    published: Stamp,
    /// No stamp after a restart lies at or below it.
    ceiling: Stamp,
    /// The latest time handed out.
    promised: Stamp,
    /// What is being written.
    pending: Option<PendingStamps>,
    /// The pending batch may be found after a restart, and never before.
    poisoned: bool,
}

/// Stamps that are given and not visible yet.
#[derive(Debug)]
struct PendingStamps {
    /// All of them lie above it.
    base: Stamp,
    /// The last of them that is to be seen as soon as they are.
    last: Stamp,
    /// The ceiling above them, which goes to the log with them.
    ceiling: Stamp,
    /// Whether they are in the log.
    written: bool,
}

impl ReadTimestamp {
    /// When the log was opened: every stamp in it lies at or below `ceiling`, every stamp to be
    /// given above.
    pub(crate) fn new(ceiling: Stamp) -> Self {
        Self {
            published: ceiling,
            ceiling,
            promised: ceiling,
            pending: None,
            poisoned: false,
        }
    }

    /// The latest moment there is at `wall_ms`, milliseconds since the Unix epoch. Never before one
    /// handed out earlier.
    pub(crate) fn now(&mut self, wall_ms: u64) -> Stamp {
        let bound = self
            .pending
            .as_ref()
            .map_or(Stamp::MAX, |pending| pending.base);
        let clock = just_before(wall_ms).min(bound).min(self.ceiling);
        self.promised = self.promised.max(self.published).max(clock);
        self.promised
    }

    /// Whether the ceiling holds the time back by more than [`BEHIND_MS_MAX`].
    pub(crate) fn is_behind(&self, wall_ms: u64) -> bool {
        wall_ms.saturating_sub(self.ceiling.ms()) > BEHIND_MS_MAX
    }

    /// Stamps are about to be given. `last` is the last one given before; the answer takes its
    /// place: every pending stamp must lie above it, and at or above `wall_ms`.
    pub(crate) fn begin(&mut self, last: Stamp, wall_ms: u64) -> Stamp {
        let last = last.max(self.promised);
        if !self.poisoned {
            let base = last.max(just_before(wall_ms));
            self.pending = Some(PendingStamps {
                base,
                last: Stamp::ZERO,
                ceiling: self.ceiling,
                written: false,
            });
        }
        last
    }

    /// They are given: the last of them that is to be seen at once, and the ceiling that is in the
    /// log or goes there before them.
    pub(crate) fn stamped(&mut self, last: Stamp, ceiling: Stamp) {
        if !self.poisoned
            && let Some(pending) = &mut self.pending
        {
            (pending.last, pending.ceiling) = (last, ceiling);
        }
    }

    /// They are in the log, the ceiling at least and as many of them as will ever be.
    pub(crate) fn written(&mut self) {
        if !self.poisoned
            && let Some(pending) = &mut self.pending
        {
            pending.written = true;
            self.ceiling = self.ceiling.max(pending.ceiling);
        }
    }

    /// Whether they are in the log is not known before a restart: the log stopped.
    pub(crate) fn poison(&mut self) {
        self.poisoned = true;
    }

    /// Whether the contents of the log are unknown before a restart.
    pub(crate) fn is_poisoned(&self) -> bool {
        self.poisoned
    }

    /// The records in the log are visible, and nothing else will be.
    pub(crate) fn publish(&mut self) {
        if !self.poisoned
            && let Some(pending) = self.pending.take()
            && pending.written
        {
            // The clock may stand above the ceiling: on stamps of a batch that the log did not
            // take.
            self.published = self.published.max(pending.last.min(self.ceiling));
        }
    }
}

/// The last stamp before a millisecond; [`Stamp::ZERO`] where the clock has no stamp for it.
fn just_before(wall_ms: u64) -> Stamp {
    Stamp::new(wall_ms, 0).map_or(Stamp::ZERO, |stamp| {
        Stamp::from_bits(stamp.to_bits().saturating_sub(1))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::clock::HybridClock;
    use proptest::prelude::*;

    const START_MS: u64 = 1_785_000_000_000;

    #[derive(Clone, Debug)]
    enum StampEvent {
        Wall(i64),
        Ask,
        /// Give so many stamps.
        Begin(u8),
        /// The log took them.
        Write,
        /// The index took them.
        Show,
        /// The log did not take them and goes on.
        Refuse,
        /// A sync failed: they may be in the log.
        Stop {
            kept: bool,
        },
        /// Killed; unlogged writes may be lost, and on a torn end logged ones too.
        Restart {
            kept: bool,
        },
    }

    fn event() -> impl Strategy<Value = StampEvent> {
        prop_oneof![
            4 => (-3_000_i64..3_000).prop_map(StampEvent::Wall),
            6 => Just(StampEvent::Ask),
            4 => (0_u8..4).prop_map(StampEvent::Begin),
            4 => Just(StampEvent::Write),
            4 => Just(StampEvent::Show),
            1 => Just(StampEvent::Refuse),
            1 => any::<bool>().prop_map(|kept| StampEvent::Stop { kept }),
            1 => any::<bool>().prop_map(|kept| StampEvent::Restart { kept }),
        ]
    }

    /// A store without records: only their stamps.
    struct StampWorld {
        wall_ms: u64,
        clock: HybridClock,
        moment: ReadTimestamp,
        durable_ceiling: Stamp,
        visible: Vec<Stamp>,
        /// Given, and the clock that gave them; then whether they are in the log.
        in_flight: Option<(Vec<Stamp>, HybridClock, bool)>,
        /// Found by the next start.
        poisoned: Vec<Stamp>,
        stopped: bool,
        asked: Vec<(Stamp, usize)>,
    }

    impl StampWorld {
        fn step(&mut self, event: &StampEvent) {
            match (event, self.in_flight.take()) {
                (StampEvent::Wall(step), pending) => {
                    self.wall_ms = self.wall_ms.saturating_add_signed(*step);
                    self.in_flight = pending;
                }
                (StampEvent::Ask, pending) => {
                    self.in_flight = pending;
                    let now = self.moment.now(self.wall_ms);
                    self.asked.push((now, self.up_to(now)));
                }
                (StampEvent::Begin(count), None) if !self.stopped => {
                    let mut clock = self.clock.clone();
                    let last = self.moment.begin(clock.last(), self.wall_ms);
                    clock.observe(last, last.ms()).unwrap();
                    let stamps = (0..*count)
                        .map(|_| clock.now(self.wall_ms).unwrap().stamp)
                        .collect();
                    self.moment.stamped(clock.last(), clock.ceiling());
                    self.in_flight = Some((stamps, clock, false));
                }
                (StampEvent::Write, Some((stamps, clock, false))) => {
                    self.durable_ceiling = clock.ceiling();
                    self.moment.written();
                    self.in_flight = Some((stamps, clock, true));
                }
                (StampEvent::Show, Some((stamps, clock, true))) => {
                    self.visible.extend(stamps);
                    self.clock = clock;
                    self.moment.publish();
                }
                (StampEvent::Refuse, Some((_, clock, false))) => {
                    self.clock.observe(clock.last(), clock.last().ms()).unwrap();
                    self.moment.publish();
                }
                (StampEvent::Stop { kept }, Some((stamps, clock, false))) => {
                    if *kept {
                        self.durable_ceiling = clock.ceiling();
                        self.poisoned = stamps;
                    }
                    self.moment.poison();
                    self.moment.publish();
                    self.stopped = true;
                }
                (StampEvent::Restart { kept }, pending) => {
                    if let Some((stamps, clock, written)) = pending
                        && (written || *kept)
                    {
                        self.durable_ceiling = clock.ceiling();
                        self.poisoned.extend(stamps);
                    }
                    self.visible.append(&mut self.poisoned);
                    let greatest = self.visible.iter().max().copied().unwrap_or_default();
                    self.clock = HybridClock::restore(self.durable_ceiling, greatest, 10_000);
                    self.moment = ReadTimestamp::new(self.clock.ceiling());
                    self.stopped = false;
                }
                (_, pending) => self.in_flight = pending,
            }
        }

        fn up_to(&self, as_of: Stamp) -> usize {
            self.visible.iter().filter(|stamp| **stamp <= as_of).count()
        }
    }

    proptest! {
        #[test]
        fn nothing_is_ever_added_at_or_below_a_time_that_was_handed_out(
            events in prop::collection::vec(event(), 1..80),
        ) {
            let clock = HybridClock::restore(Stamp::ZERO, Stamp::ZERO, 10_000);
            let mut world = StampWorld {
                wall_ms: START_MS,
                moment: ReadTimestamp::new(clock.ceiling()),
                clock,
                durable_ceiling: Stamp::ZERO,
                visible: Vec::new(),
                in_flight: None,
                poisoned: Vec::new(),
                stopped: false,
                asked: Vec::new(),
            };
            for event in events {
                world.step(&event);
                for (as_of, seen) in &world.asked {
                    prop_assert_eq!(
                        world.up_to(*as_of),
                        *seen,
                        "as of {}, after {:?}",
                        as_of,
                        event
                    );
                }
                let shown = matches!(event, StampEvent::Show | StampEvent::Restart { .. })
                    && world.in_flight.is_none();
                if shown {
                    let now = world.moment.now(world.wall_ms);
                    prop_assert_eq!(world.up_to(now), world.visible.len(), "all of it is seen");
                }
            }
        }
    }

    #[test]
    fn stamps_of_a_failed_write_do_not_advance_the_query_time() {
        let stamp = |ms| Stamp::new(ms, 0).unwrap();
        let mut moment = ReadTimestamp::new(stamp(START_MS));
        moment.begin(stamp(START_MS), START_MS + 5);
        moment.stamped(stamp(START_MS + 5), stamp(START_MS + 1_005));
        moment.publish();
        assert_eq!(
            moment.now(START_MS + 9),
            stamp(START_MS),
            "the ceiling above them was not written either"
        );
        moment.begin(stamp(START_MS + 5), START_MS + 6);
        // A batch without new stamps: a record that is healed.
        moment.stamped(stamp(START_MS + 5), stamp(START_MS));
        moment.written();
        moment.publish();
        assert_eq!(moment.now(START_MS + 9), stamp(START_MS));
    }

    #[test]
    fn time_passes_up_to_the_ceiling_while_nothing_is_written() {
        let stamp = |ms| Stamp::new(ms, 0).unwrap();
        let mut moment = ReadTimestamp::new(stamp(START_MS));
        moment.begin(stamp(START_MS), START_MS + 5);
        moment.stamped(stamp(START_MS + 5), stamp(START_MS + 1_005));
        moment.written();
        assert_eq!(
            moment.now(START_MS + 9),
            Stamp::end_of_ms(START_MS + 4),
            "what is in flight is not seen"
        );
        moment.publish();
        assert_eq!(
            moment.now(START_MS + 5),
            stamp(START_MS + 5),
            "what was just written is"
        );
        assert_eq!(moment.now(START_MS + 9), Stamp::end_of_ms(START_MS + 8));
        assert_eq!(moment.now(START_MS + 9_000), stamp(START_MS + 1_005));
        assert_eq!(moment.now(START_MS), stamp(START_MS + 1_005), "never back");
    }
}
