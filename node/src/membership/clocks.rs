//! Compares other nodes' clocks with this node's.

use crate::membership::handshake::ReceivedGreeting;
use crate::membership::{ALONE_AFTER, LocalNode};
use crate::store::local::ClockReport;
use ::cluster::{Millis, NodeId};
use host::lock;
use model::Stamp;
use std::collections::BTreeMap;

/// How long a reading of another node's clock stays valid.
pub(super) const CLOCK_WORD_MS_MAX: u64 = 30_000;

/// The last reading of each other node's clock.
#[derive(Debug, Default)]
pub(super) struct ClockReadings {
    /// How far each clock is ahead of this node's, in milliseconds, and when it was read.
    ahead: BTreeMap<NodeId, (i64, Millis)>,
    /// This node's wall clock minus its monotonic clock at the last reading, in milliseconds.
    base_ms: i64,
}

impl LocalNode {
    /// Notes the time on another node's clock, by its greeting.
    pub(crate) fn note_clock(&self, received: &ReceivedGreeting) {
        self.compare_clocks(received.from, received.greeting.wall_ms, received.wall_ms);
    }

    /// Records simultaneous readings of another node's clock and this node's.
    pub(crate) fn compare_clocks(&self, node: NodeId, theirs_ms: u64, own_ms: u64) {
        let ahead_ms = i64::try_from(theirs_ms).unwrap_or(i64::MAX)
            - i64::try_from(own_ms).unwrap_or(i64::MAX);
        let base_ms =
            i64::try_from(self.clock.wall_ms().saturating_sub(self.now().0)).unwrap_or(i64::MAX);
        let mut readings = lock(&self.clock_readings);
        let before_ms = std::mem::replace(&mut readings.base_ms, base_ms);
        // A jump of this node's clock invalidates the earlier readings.
        if before_ms.abs_diff(base_ms) > Millis::from(self.settings.clock_offset_max).0 {
            readings.ahead.clear();
        }
        (readings.ahead).retain(|_, (_, at)| (self.now() - *at).0 <= CLOCK_WORD_MS_MAX);
        readings.ahead.insert(node, (ahead_ms, self.now()));
        drop(readings);
        let word = if self.clock_found_wrong().is_some() {
            ClockReport::Wrong
        } else {
            ClockReport::Right
        };
        self.store.note_clock_word(word);
    }

    /// Explains why this node's clock is not trusted: most other nodes disagree with it, or none
    /// has confirmed it although one could. A node that has been isolated for a while gets `None`,
    /// so that it can serve reads.
    pub(crate) fn clock_trouble(&self) -> Option<String> {
        self.clock_found_wrong().or_else(|| {
            let may_hear =
                !self.view.borrow().alive.is_empty() || self.now() - self.started < ALONE_AFTER;
            (may_hear && self.table().is_some())
                .then(|| self.store.clock_unconfirmed())
                .flatten()
        })
    }

    /// Describes this node's clock error, if it is too far from most recently sampled peer clocks.
    pub(crate) fn clock_found_wrong(&self) -> Option<String> {
        let limit_ms = Millis::from(self.settings.clock_offset_max).0;
        let offsets = self.recent_offsets_ms();
        let far: Vec<_> = offsets
            .iter()
            .filter(|ahead_ms| ahead_ms.unsigned_abs() > limit_ms)
            .collect();
        let worst = far.iter().max_by_key(|ahead_ms| ahead_ms.unsigned_abs())?;
        let direction = if **worst > 0 { "behind" } else { "ahead of" };
        let by_ms = worst.unsigned_abs();
        (far.len() * 2 > offsets.len()).then(|| {
            format!(
                "{direction} most other nodes by {} s; set this machine's clock",
                by_ms.div_ceil(1_000)
            )
        })
    }

    /// How far this node's clock is ahead of the median clock, in milliseconds; `None` without
    /// recent readings.
    pub(crate) fn clock_offset_ms(&self) -> Option<i64> {
        median_ms(self.recent_offsets_ms()).map(|ahead_ms| -ahead_ms)
    }

    /// How far the slowest recently sampled peer clock is behind this node's, in milliseconds; 0 if
    /// none is behind.
    pub(crate) fn behind_ms_max(&self) -> u64 {
        let offsets = self.recent_offsets_ms().into_iter();
        let behind = offsets.map(|ahead_ms| u64::try_from(-ahead_ms).unwrap_or(0));
        behind.max().unwrap_or(0)
    }

    /// How far each recently sampled peer clock is ahead of this node's, in milliseconds.
    fn recent_offsets_ms(&self) -> Vec<i64> {
        let now = self.now();
        let readings = lock(&self.clock_readings);
        let recent = readings
            .ahead
            .values()
            .filter(|(_, at)| (now - *at).0 <= CLOCK_WORD_MS_MAX);
        recent.map(|(ahead_ms, _)| *ahead_ms).collect()
    }

    /// Roughly the stamp that a new record would get.
    pub(crate) fn stamp_now(&self) -> Stamp {
        Stamp::new(self.clock.wall_ms(), 0).unwrap_or(Stamp::MAX)
    }
}

/// The median of the peers' offsets. If two are in the middle, this node's own clock decides.
fn median_ms(mut offsets: Vec<i64>) -> Option<i64> {
    if !offsets.is_empty() && offsets.len().is_multiple_of(2) {
        offsets.push(0);
    }
    offsets.sort_unstable();
    offsets.get(offsets.len() / 2).copied()
}

#[test]
fn only_the_wrong_clock_is_off_the_median() {
    let seen = [vec![0, -3], vec![3, 0], vec![3, 3], vec![3], vec![]];
    assert_eq!(
        seen.map(median_ms),
        [Some(0), Some(0), Some(3), Some(3), None]
    );
}
