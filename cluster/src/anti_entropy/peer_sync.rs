//! The sync progress between this node and a peer, for operators.
//!
//! It decides nothing, and takes the time as an argument.

use crate::anti_entropy::SharedHomes;
use crate::anti_entropy::session::{CombinedRoot, HomeRoots};
use crate::id::Millis;
use model::Stamp;
use model::set::SetSum;

/// How long the result of a comparison, or a transfer, counts as recent.
const LATELY: Millis = Millis(10_000);
/// The minimum window over which the rate of a long transfer is measured.
const RATE_OVER: Millis = Millis(5_000);

/// Whether two nodes have the same records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SyncState {
    /// A recent comparison found the same records on both nodes.
    Same,
    /// The nodes differ, and records are being transferred.
    Repairing,
    /// The nodes differ, and no transfer is in progress.
    Differing,
    /// The nodes were not compared recently.
    Unknown,
}

/// An amount of transferred records, in total or per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TransferLoad {
    /// The number of records transferred.
    pub records: u64,
    /// The total size of the records.
    pub bytes: u64,
}

/// The sync progress of two nodes at one point in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncProgress {
    /// Whether the nodes have the same records.
    pub state: SyncState,
    /// The latest cutoff at which the nodes had the same records; `None` if they have not matched
    /// yet.
    pub same_until: Option<Stamp>,
    /// Number of records known to need a transfer since `same_until`, in either direction.
    pub wanted: u64,
    /// Number of wanted records that have been transferred.
    pub moved: u64,
    /// The transfer rate per second; zero unless the state is [`SyncState::Repairing`].
    pub rate: TransferLoad,
    /// The estimated time left; `None` unless records are being transferred.
    pub left: Option<Millis>,
}

/// The sync state of this node and a peer.
///
/// Invariant: [`SyncProgress::moved`] is never greater than [`SyncProgress::wanted`].
#[derive(Clone, Debug, Default)]
pub struct PeerSync {
    same_until: Option<Stamp>,
    compared_at: Option<Millis>,
    differs: bool,
    /// When records were last found to be missing, or were transferred.
    busy_at: Option<Millis>,
    /// The records and bytes transferred since both nodes last had the same records.
    moved: TransferLoad,
    /// The value of `moved.records` at the last comparison.
    moved_before: u64,
    /// A lower bound on the records missing at the last comparison, derived from the set sums.
    missing: u64,
    /// Number of missing records identified since the last comparison.
    found: u64,
    /// Two samples of `moved` with their times, the older first. They give the transfer rate.
    marks: [(Millis, TransferLoad); 2],
}

impl PeerSync {
    /// Records a comparison up to `cutoff`. `gap` is a lower bound on the number of differing
    /// records, or `None` if the sets are equal.
    pub fn compared(&mut self, gap: Option<u64>, cutoff: Stamp, now: Millis) {
        let Some(missing) = gap else {
            let same_until = self.same_until.max(Some(cutoff));
            *self = Self {
                same_until,
                compared_at: Some(now),
                ..Self::default()
            };
            return;
        };
        (self.compared_at, self.differs) = (Some(now), true);
        (self.moved_before, self.missing, self.found) = (self.moved.records, missing, 0);
        self.marks = [(now, self.moved); 2];
    }

    /// Adds records that were found to be missing on one of the nodes.
    pub fn found(&mut self, records: u64, now: Millis) {
        // The sum saturates, since peers report these counts and may lie.
        self.found = self.found.saturating_add(records);
        self.busy_at = Some(now);
    }

    /// Adds `load` to the total transferred between this node and the peer.
    pub fn moved(&mut self, load: TransferLoad, now: Millis) {
        self.moved = TransferLoad {
            records: self.moved.records + load.records,
            bytes: self.moved.bytes + load.bytes,
        };
        self.busy_at = Some(now);
        let [_, (marked_at, _)] = self.marks;
        if now - marked_at >= RATE_OVER {
            self.marks = [self.marks[1], (now, self.moved)];
        }
    }

    /// Notes that the transfer has stopped although the nodes still differ.
    pub fn stopped(&mut self) {
        self.busy_at = None;
    }

    /// Whether the nodes differed at their last comparison.
    pub fn differs(&self) -> bool {
        self.differs
    }

    /// Reports how far this node and the peer are in syncing their records, as of `now`.
    pub fn progress(&self, now: Millis) -> SyncProgress {
        let is_recent = |at: Option<Millis>| at.is_some_and(|at| now - at <= LATELY);
        let state = match self.differs {
            true if is_recent(self.busy_at) && self.busy_at >= self.compared_at => {
                SyncState::Repairing
            }
            _ if !is_recent(self.compared_at) => SyncState::Unknown,
            true => SyncState::Differing,
            false => SyncState::Same,
        };
        let moved = self.moved.records;
        let wanted = moved.max(
            self.moved_before
                .saturating_add(self.missing.max(self.found)),
        );
        let (rate, left) = if state == SyncState::Repairing {
            self.rate(wanted - moved, now)
        } else {
            Default::default()
        };
        SyncProgress {
            state,
            same_until: self.same_until,
            wanted,
            moved,
            rate,
            left,
        }
    }

    /// The transfer rate per second, and the time that `records` more records need.
    fn rate(&self, records: u64, now: Millis) -> (TransferLoad, Option<Millis>) {
        let [(since, before), _] = self.marks;
        let ms = (now - since).0.max(1);
        let moved = self.moved.records - before.records;
        let a_second = |count: u64| count.saturating_mul(1_000) / ms;
        let rate = TransferLoad {
            records: a_second(moved),
            bytes: a_second(self.moved.bytes - before.bytes),
        };
        (
            rate,
            records.saturating_mul(ms).checked_div(moved).map(Millis),
        )
    }
}

/// Returns a lower bound on the number of records by which two nodes differ, from the sums of their
/// shared partitions. `None` if the sets are equal.
pub fn gap(
    shared: &SharedHomes,
    own: &HomeRoots,
    (whole, apart): (&CombinedRoot, &HomeRoots),
) -> Option<u64> {
    let by =
        |one: SetSum, other: SetSum| (one != other).then(|| one.count.abs_diff(other.count).max(1));
    let rest = by(own.whole(&shared.rest).sum, whole.sum).filter(|_| !shared.rest.is_empty());
    // A partition that one of the nodes cannot sum now may differ.
    let of_home = |home| {
        own.sums
            .get(home)
            .zip(apart.sums.get(home))
            .map_or(Some(0), |(own, peer)| by(*own, *peer))
    };
    rest.into_iter()
        .chain(shared.apart.iter().filter_map(of_home))
        .reduce(|sum, gap| sum.saturating_add(gap))
}

#[cfg(test)]
mod tests {
    use crate::anti_entropy::peer_sync::*;
    use model::Home;

    fn at(ms: u64) -> Stamp {
        Stamp::new(ms, 0).unwrap()
    }

    fn load(records: u64) -> TransferLoad {
        TransferLoad {
            records,
            bytes: records * 100,
        }
    }

    #[test]
    fn peers_count_as_in_sync_until_the_last_comparison_is_too_old() {
        let mut exchange = PeerSync::default();
        assert_eq!(exchange.progress(Millis(5)).state, SyncState::Unknown);
        exchange.compared(None, at(70), Millis(10));
        let progress = exchange.progress(Millis(10_010));
        assert_eq!(
            (progress.state, progress.same_until, progress.wanted),
            (SyncState::Same, Some(at(70)), 0)
        );
        assert_eq!(exchange.progress(Millis(10_011)).state, SyncState::Unknown);
    }

    #[test]
    fn progress_has_the_transfer_rate_and_the_time_left() {
        let mut exchange = PeerSync::default();
        exchange.compared(None, at(70), Millis(0));
        exchange.compared(Some(1_000), at(80), Millis(1_000));
        assert_eq!(exchange.progress(Millis(1_000)).state, SyncState::Differing);
        exchange.found(300, Millis(1_100));
        exchange.moved(load(200), Millis(3_000));
        let progress = exchange.progress(Millis(3_000));
        assert_eq!(
            (progress.state, progress.wanted, progress.moved),
            (SyncState::Repairing, 1_000, 200)
        );
        assert_eq!(
            (progress.rate, progress.left, progress.same_until),
            (load(100), Some(Millis(8_000)), Some(at(70)))
        );
        exchange.found(900, Millis(3_100));
        assert_eq!(
            exchange.progress(Millis(3_100)).wanted,
            1_200,
            "more is found than the sums told"
        );
        exchange.stopped();
        assert_eq!(exchange.progress(Millis(3_200)).state, SyncState::Differing);
        exchange.compared(None, at(90), Millis(4_000));
        assert_eq!(
            (exchange.progress(Millis(4_000)).moved, exchange.differs()),
            (0, false)
        );
    }

    #[test]
    fn an_interrupted_repair_keeps_its_progress() {
        let mut exchange = PeerSync::default();
        exchange.compared(Some(100), at(80), Millis(0));
        exchange.moved(load(60), Millis(100));
        exchange.compared(Some(40), at(90), Millis(2_000));
        let progress = exchange.progress(Millis(2_000));
        assert_eq!(
            (progress.state, progress.wanted, progress.moved),
            (SyncState::Differing, 100, 60)
        );
    }

    #[test]
    fn the_rate_covers_the_last_seconds_only() {
        let mut exchange = PeerSync::default();
        exchange.compared(Some(100_000), at(80), Millis(0));
        (1..=20).for_each(|second| exchange.moved(load(1_000), Millis(second * 1_000)));
        (21..=40).for_each(|second| exchange.moved(load(10), Millis(second * 1_000)));
        assert_eq!(exchange.progress(Millis(40_000)).rate, load(10));
    }

    #[test]
    fn a_gap_is_the_difference_in_counts_and_at_least_one_per_differing_home() {
        let home = |number| Home::from_number(number).unwrap();
        let sum = |sum, count| SetSum { sum, count };
        let roots = |sums: [(u16, SetSum); 3]| HomeRoots {
            sums: sums
                .into_iter()
                .map(|(number, sum)| (home(number), sum))
                .collect(),
            ..HomeRoots::default()
        };
        let own = roots([(1, sum(5, 2)), (2, sum(6, 3)), (3, sum(7, 4))]);
        let peer = roots([(1, sum(5, 2)), (2, sum(9, 13)), (3, sum(8, 4))]);
        let by = |rest: &[u16], apart: &[u16]| {
            let homes = |numbers: &[u16]| numbers.iter().copied().map(home).collect();
            let shared = SharedHomes {
                rest: homes(rest),
                apart: homes(apart),
            };
            gap(&shared, &own, (&peer.whole(&shared.rest), &peer))
        };
        assert_eq!([by(&[1], &[]), by(&[], &[1]), by(&[], &[])], [None; 3]);
        assert_eq!(
            [by(&[1, 2, 3], &[]), by(&[3], &[1, 2]), by(&[], &[3])],
            [Some(10), Some(11), Some(1)]
        );
        assert_eq!(by(&[1], &[4]), Some(0), "it cannot be told");
    }
}
