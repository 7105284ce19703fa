//! Chooses the read timestamp of a query: every record stamped at or before it is visible, and no
//! later write gets such a stamp.
//!
//! A record is stamped before it is encoded, synced and indexed. So a timestamp taken from the wall
//! clock or the last stamp may cover a record that is not visible yet, which would then appear on
//! the query's next page. [`ReadTimestamp`] returns timestamps below the stamps in flight, and the
//! writer stamps above those timestamps. This module reads no clock.
//!
//! Invariants: all stamps in flight lie above [`PendingStamps::base`], and no new read timestamp
//! exceeds it meanwhile. No read timestamp exceeds the greater of the durable ceiling and the log's
//! last stamp, since only these are known to precede all stamps issued after a restart. An idle
//! node's read timestamp would therefore stall soon after its last write; the writer's `keep_time`
//! keeps it within [`BEHIND_MS_MAX`] of the wall clock.
//!
//! There are exceptions. An erasure removes a past record, and resending a damaged record restores
//! it with its old stamp. Records stamped by another node or by a [`crate::store::Stamper`] arrive
//! at any time, so a merge may add or move a record at or below an earlier read timestamp. After a
//! merge returns, read timestamps cover its stamps, except those ahead of the wall clock. These are
//! covered once the wall clock passes them, and never push the read timestamp ahead of it.

use model::Stamp;

/// Maximum lag of an idle node's read timestamp behind the wall clock before a new ceiling is
/// logged, in milliseconds.
pub(super) const BEHIND_MS_MAX: u64 = 60_000;

/// Tracks the latest timestamp at which reads are repeatable. It has no internal locking.
#[derive(Debug)]
pub(crate) struct ReadTimestamp {
    /// The last stamp of the batches that are visible to readers.
    published: Stamp,
    /// The durable ceiling. All stamps issued after a restart lie above it.
    ceiling: Stamp,
    /// The latest read timestamp returned.
    promised: Stamp,
    /// The stamps of the batch being written, if any.
    pending: Option<PendingStamps>,
    /// Whether the log has stopped. The pending batch may then appear after a restart, but not
    /// before.
    poisoned: bool,
}

/// Stamps that are issued but not yet visible to readers.
#[derive(Debug)]
struct PendingStamps {
    /// An exclusive lower bound of the pending stamps.
    base: Stamp,
    /// The highest stamp that read timestamps must cover once the batch is published.
    last: Stamp,
    /// The ceiling that covers the pending stamps, and is logged with them.
    ceiling: Stamp,
    /// Whether the batch is in the log.
    written: bool,
}

impl ReadTimestamp {
    /// Creates the state for a newly opened log. All its stamps are at or below `ceiling`, and all
    /// future stamps above.
    pub(crate) fn new(ceiling: Stamp) -> Self {
        Self {
            published: ceiling,
            ceiling,
            promised: ceiling,
            pending: None,
            poisoned: false,
        }
    }

    /// Returns the latest safe read timestamp at `wall_ms` (Unix milliseconds). It never decreases.
    pub(crate) fn now(&mut self, wall_ms: u64) -> Stamp {
        let bound = self
            .pending
            .as_ref()
            .map_or(Stamp::MAX, |pending| pending.base);
        let clock = just_before(wall_ms).min(bound).min(self.ceiling);
        self.promised = self.promised.max(self.published).max(clock);
        self.promised
    }

    /// Whether the durable clock ceiling, which caps read timestamps, is more than
    /// [`BEHIND_MS_MAX`] behind the wall clock.
    pub(crate) fn is_behind(&self, wall_ms: u64) -> bool {
        wall_ms.saturating_sub(self.ceiling.ms()) > BEHIND_MS_MAX
    }

    /// Begins a batch of stamps. Takes the last stamp issued, and returns it raised to the latest
    /// read timestamp. The new stamps must lie above the result, and at or above `wall_ms`.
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

    /// Records that the batch is stamped. `last` is the highest stamp that must be readable once it
    /// is published, and `ceiling` is logged before its records.
    pub(crate) fn stamped(&mut self, last: Stamp, ceiling: Stamp) {
        if !self.poisoned
            && let Some(pending) = &mut self.pending
        {
            (pending.last, pending.ceiling) = (last, ceiling);
        }
    }

    /// Records that the pending batch's log write has ended. Its clock ceiling is durable, even if
    /// some of its records are not.
    pub(crate) fn written(&mut self) {
        if !self.poisoned
            && let Some(pending) = &mut self.pending
        {
            pending.written = true;
            self.ceiling = self.ceiling.max(pending.ceiling);
        }
    }

    /// Records that the log has stopped, so the fate of the pending batch is unknown until a
    /// restart.
    pub(crate) fn poison(&mut self) {
        self.poisoned = true;
    }

    /// Whether a write failure stopped the log, so that only a restart reveals whether the pending
    /// batch was stored.
    pub(crate) fn is_poisoned(&self) -> bool {
        self.poisoned
    }

    /// Ends the pending batch: its logged records are now visible, and the others never will be.
    pub(crate) fn publish(&mut self) {
        if !self.poisoned
            && let Some(pending) = self.pending.take()
            && pending.written
        {
            // The clock may be above the ceiling after stamping a batch that the log rejected.
            self.published = self.published.max(pending.last.min(self.ceiling));
        }
    }
}

/// The last stamp before `wall_ms`; [`Stamp::ZERO`] if that time is out of range.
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
        /// Issue this many stamps.
        Begin(u8),
        /// The batch is written to the log.
        Write,
        /// The batch is indexed and becomes visible.
        Show,
        /// The log rejects the batch, but stays usable.
        Refuse,
        /// A sync fails, so the batch may or may not be in the log.
        Stop {
            kept: bool,
        },
        /// The process is killed. Unlogged writes may be lost, and with a torn tail logged ones
        /// too.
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

    /// A model of a store that keeps only the stamps of its records.
    struct StampWorld {
        wall_ms: u64,
        clock: HybridClock,
        moment: ReadTimestamp,
        durable_ceiling: Stamp,
        visible: Vec<Stamp>,
        /// The pending stamps, the clock that issued them, and whether they are logged.
        in_flight: Option<(Vec<Stamp>, HybridClock, bool)>,
        /// Stamps that become visible only after the next restart.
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
        // A batch without new stamps, as when a damaged record is repaired.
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
