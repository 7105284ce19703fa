//! The clocks of other nodes, compared with that of this one.

use crate::membership::handshake::ReceivedGreeting;
use crate::membership::{ALONE_AFTER, LocalNode};
use crate::store::local::ClockReport;
use ::cluster::{Millis, NodeId};
use host::lock;
use model::Stamp;
use std::collections::BTreeMap;

/// How long a reading of another node's clock counts.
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

    /// Notes what another node's clock and this one's showed at the same moment.
    pub(crate) fn compare_clocks(&self, node: NodeId, theirs_ms: u64, own_ms: u64) {
        let ahead_ms = i64::try_from(theirs_ms).unwrap_or(i64::MAX)
            - i64::try_from(own_ms).unwrap_or(i64::MAX);
        let base_ms =
            i64::try_from(self.clock.wall_ms().saturating_sub(self.now().0)).unwrap_or(i64::MAX);
        let mut readings = lock(&self.clock_readings);
        let before_ms = std::mem::replace(&mut readings.base_ms, base_ms);
        // Readings from before this node's clock jumped were compared with another time.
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

    /// Why this node's clock is not trusted: most other nodes disagree with it, or none has
    /// confirmed it yet although one could. A node that has reached no other for a while may at
    /// least be read.
    pub(crate) fn clock_trouble(&self) -> Option<String> {
        self.clock_found_wrong().or_else(|| {
            let may_hear =
                !self.view.borrow().alive.is_empty() || self.now() - self.started < ALONE_AFTER;
            (may_hear && self.table().is_some())
                .then(|| self.store.clock_unconfirmed())
                .flatten()
        })
    }

    /// Why this node's clock is wrong, if it is too far from most clocks that it heard of lately.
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

    /// By how much this node's clock is ahead of the median of the clocks heard of lately, in
    /// milliseconds; none if there were none.
    pub(crate) fn clock_offset_ms(&self) -> Option<i64> {
        let mut offsets: Vec<i64> = self
            .recent_offsets_ms()
            .into_iter()
            .map(|ahead_ms| -ahead_ms)
            .collect();
        offsets.sort_unstable();
        offsets.get(offsets.len() / 2).copied()
    }

    /// By how much the slowest clock heard of lately is behind this node's, in milliseconds; 0 if
    /// none is.
    pub(crate) fn behind_ms_max(&self) -> u64 {
        let offsets = self.recent_offsets_ms().into_iter();
        let behind = offsets.map(|ahead_ms| u64::try_from(-ahead_ms).unwrap_or(0));
        behind.max().unwrap_or(0)
    }

    /// By how much each clock heard of lately is ahead of this node's, in milliseconds.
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
