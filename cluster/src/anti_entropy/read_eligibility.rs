//! Tracks which partitions this node may serve reads for: those in which it has been in sync with
//! another reader since it last started or stalled. There are two exceptions. The only reader of a
//! partition serves it at once. A node that reaches no other reader serves it 3 s after the start
//! or stall ([`Settings::alone_after`]).
//!
//! It reads no clock and runs no session itself; it evaluates the results of sessions.

use crate::id::{Millis, NodeId};
use crate::placement::PlacementTable;
use model::{Home, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// The time limits that decide when a node's data counts as stale.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The longest time between two ticks that is not a stall. A node that stalled may have missed
    /// writes.
    pub stall_max: Millis,
    /// How long a node waits after a start or a stall before it treats the other readers as
    /// unreachable.
    pub alone_after: Millis,
    /// How long a node may have been down and still use its copy of the global partition at once.
    pub away_max: Millis,
    /// How long after a start the node waits for its global partition to be in sync. After that it
    /// uses its copy anyway, since a record that every node has lost would prevent a sync for ever.
    pub behind_max: Millis,
}

/// Tracks the partitions that this node may serve reads for.
///
/// Invariants: after a start or a stall, this node may serve a partition only once it was in sync
/// with another reader at a cutoff no earlier than that event, or once [`Settings::alone_after`]
/// has passed and no other reader is reachable. It never serves a partition of which it is not a
/// reader.
#[derive(Clone, Debug)]
pub struct ReadEligibility {
    settings: Settings,
    /// The last start or stall, on the monotonic clock and as a stamp.
    since: (Millis, Stamp),
    last: Millis,
    in_sync: BTreeMap<Home, Stamp>,
    /// The last cutoff at which the global partition was in sync, whether or not this node owns it.
    in_sync_global: Option<Stamp>,
    /// When the node started.
    started: Millis,
    /// This node's copy of the global partition may lack records that were written while it was
    /// down.
    is_behind: bool,
}

impl ReadEligibility {
    /// The read eligibility of a node that starts `now`. `stamp` is the stamp that a new record
    /// would get.
    pub fn start(settings: Settings, now: Millis, stamp: Stamp) -> Self {
        Self {
            settings,
            since: (now, stamp),
            last: now,
            in_sync: BTreeMap::new(),
            in_sync_global: None,
            started: now,
            is_behind: true,
        }
    }

    /// Notes that the newest record which this node held at its start is stamped `until`.
    pub fn held(&mut self, until: Stamp) {
        self.is_behind &= until.ms() + self.settings.away_max.0 < self.since.1.ms();
    }

    /// Must be called several times within each [`Settings::stall_max`]. Returns whether the node
    /// has stalled since the last call.
    pub fn tick(&mut self, now: Millis, stamp: Stamp) -> bool {
        let stalled = now - self.last > self.settings.stall_max;
        #[cfg(feature = "planted")]
        let stalled = stalled && !planted::is(planted::PlantedBug::StallUnnoticed);
        if stalled {
            #[cfg(feature = "planted")]
            planted::reached(planted::Decision::StallNoticed);
            self.begin_anew(now, stamp);
        }
        self.last = now;
        stalled
    }

    /// Treats this node like one that starts `now`, since it may have lost records.
    pub fn begin_anew(&mut self, now: Millis, stamp: Stamp) {
        self.since = (now, stamp);
    }

    /// Records that a session found this node in sync with another reader of these partitions, up
    /// to `cutoff`.
    pub fn note_in_sync(&mut self, homes: &BTreeSet<Home>, cutoff: Stamp) {
        for home in homes {
            let last = self.in_sync.entry(*home).or_insert(cutoff);
            *last = cutoff.max(*last);
        }
        if homes.contains(&Home::GLOBAL) {
            self.in_sync_global = self.in_sync_global.max(Some(cutoff));
        }
    }

    /// Applies a new placement table. A newly assigned partition must get in sync first, even if
    /// this node owned it at some earlier time.
    pub fn retable(&mut self, table: &PlacementTable, me: NodeId) {
        self.in_sync.retain(|home, _| table.holds(me, *home));
    }

    /// Whether this node may serve reads for `home`. `reachable` are the nodes that answer its
    /// calls.
    pub fn is_eligible(
        &self,
        home: Home,
        table: &PlacementTable,
        me: NodeId,
        reachable: &BTreeSet<NodeId>,
        now: Millis,
    ) -> bool {
        let alone = self.is_alone(self.since.0, home, table, me, reachable, now);
        table.reads(me, home) && (self.last_in_sync(home).is_some() || alone)
    }

    /// Whether this node may serve reads for `home` regardless of which peers are reachable: it was
    /// in sync, or is the only reader.
    pub fn is_surely_eligible(&self, home: Home, table: &PlacementTable, me: NodeId) -> bool {
        table.reads(me, home) && (self.last_in_sync(home).is_some() || table.readers(home).eq([me]))
    }

    /// Whether this node may answer from its copy of [`Home::GLOBAL`], as an owner or not. It may
    /// not if it was away for long and has not been in sync with an owner since, although one is
    /// reachable. A stall does not matter: the copy is then behind by no more than the length of
    /// the stall.
    ///
    /// `stamp` is the stamp that a new record would get `now`: a clock that was wrong at the start
    /// may have been corrected since.
    pub fn knows_global(
        &mut self,
        table: &PlacementTable,
        me: NodeId,
        reachable: &BTreeSet<NodeId>,
        (now, stamp): (Millis, Stamp),
    ) -> bool {
        let started = self.started;
        let running = now - self.started;
        let started_ms = stamp.ms().saturating_sub(running.0);
        let is_in_sync = self
            .in_sync_global
            .is_some_and(|cutoff| cutoff.ms() >= started_ms);
        let founded_it = table.readers(Home::GLOBAL).eq([me]); // later members copy it from here
        self.is_behind &= !is_in_sync && !founded_it && running < self.settings.behind_max;
        !self.is_behind || self.is_alone(started, Home::GLOBAL, table, me, reachable, now)
    }

    /// Whether [`ReadEligibility::knows_global`] may still be false. Once this is false, it stays
    /// so.
    pub fn is_behind(&self) -> bool {
        self.is_behind
    }

    /// Whether `home` has no other reader, or none is reachable and `alone_after` has passed since
    /// `since`.
    fn is_alone(
        &self,
        since: Millis,
        home: Home,
        table: &PlacementTable,
        me: NodeId,
        reachable: &BTreeSet<NodeId>,
        now: Millis,
    ) -> bool {
        let mut others = table
            .readers(home)
            .filter(|reader| *reader != me)
            .peekable();
        let is_waiting = now < since + self.settings.alone_after;
        others.peek().is_none()
            || (!is_waiting && others.all(|reader| !reachable.contains(&reader)))
    }

    /// Returns the age of the last cutoff at which `home` was in sync, or zero if this node is its
    /// only reader. `stamp` is the stamp that a new record would get now.
    ///
    /// `None` if the partition has not been in sync since the last start or stall. It may then be
    /// arbitrarily stale, even if this node serves it because no other reader is reachable. Also
    /// `None` if this node is not a reader: a new table may take the partition away during a
    /// request.
    pub fn cutoff_age(
        &self,
        home: Home,
        table: &PlacementTable,
        me: NodeId,
        stamp: Stamp,
    ) -> Option<Millis> {
        if table.readers(home).eq([me]) {
            return Some(Millis(0));
        }
        self.last_in_sync(home)
            .filter(|_| table.reads(me, home))
            .map(|cutoff| Millis(stamp.ms().saturating_sub(cutoff.ms())))
    }

    /// Whether a match at `cutoff` would put one of `homes` in sync for the first time since the
    /// last start or stall.
    pub fn wants(&self, homes: &BTreeSet<Home>, cutoff: Stamp) -> bool {
        cutoff >= self.since.1 && homes.iter().any(|home| self.last_in_sync(*home).is_none())
    }

    /// The last cutoff at which `home` was in sync, unless a start or a stall came later.
    fn last_in_sync(&self, home: Home) -> Option<Stamp> {
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::ServedBeforeItMet)
            || planted::is(planted::PlantedBug::NewOwnerServesBeforeFrontier)
        {
            return Some(
                self.in_sync
                    .get(&home)
                    .map_or(self.since.1, |cutoff| self.since.1.max(*cutoff)),
            );
        }
        self.in_sync
            .get(&home)
            .copied()
            .filter(|cutoff| *cutoff >= self.since.1)
    }
}

#[cfg(test)]
mod tests {
    use crate::anti_entropy::read_eligibility::*;
    use crate::id::TableEpoch;
    use crate::placement::homes;

    const ME: NodeId = NodeId(1);
    const OTHER: NodeId = NodeId(2);

    const SETTINGS: Settings = Settings {
        stall_max: Millis(500),
        alone_after: Millis(3_000),
        away_max: Millis(10_000),
        behind_max: Millis(60_000),
    };

    fn at(ms: u64) -> Stamp {
        Stamp::new(1_000_000 + ms, 0).unwrap()
    }

    fn home(number: u16) -> Home {
        Home::from_number(number).unwrap()
    }

    /// Below partition 100, this node shares the even partitions with the other node and owns the
    /// odd ones alone. The other node alone owns the rest.
    fn table() -> PlacementTable {
        let owners = |home: Home| match home.number() {
            0..100 if home.number() % 2 == 1 => vec![ME],
            0..100 => vec![ME, OTHER],
            _ => vec![OTHER],
        };
        PlacementTable::new(TableEpoch(1), homes().map(owners).collect()).unwrap()
    }

    /// A node that has ticked every 100 ms since its start.
    fn ticked(to: u64) -> ReadEligibility {
        let mut eligibility = ReadEligibility::start(SETTINGS, Millis(0), at(0));
        (1..=to / 100)
            .for_each(|step| assert!(!eligibility.tick(Millis(step * 100), at(step * 100))));
        eligibility
    }

    fn is_eligible(eligibility: &ReadEligibility, number: u16, reachable: bool, now: u64) -> bool {
        let reachable = if reachable {
            [OTHER].into()
        } else {
            BTreeSet::new()
        };
        eligibility.is_eligible(home(number), &table(), ME, &reachable, Millis(now))
    }

    fn cutoff_age(eligibility: &ReadEligibility, number: u16, now: u64) -> Option<Millis> {
        eligibility.cutoff_age(home(number), &table(), ME, at(now))
    }

    #[test]
    fn after_a_start_a_home_is_served_once_it_is_in_sync_at_a_later_cutoff() {
        let mut eligibility = ticked(4_000);
        assert!(!is_eligible(&eligibility, 2, true, 4_000));
        eligibility.note_in_sync(&[home(2)].into(), Stamp::end_of_ms(999_999));
        assert!(
            !is_eligible(&eligibility, 2, true, 4_000),
            "a cutoff before the start"
        );
        eligibility.note_in_sync(&[home(2)].into(), at(0));
        assert!(is_eligible(&eligibility, 2, true, 4_000));
        assert!(!is_eligible(&eligibility, 4, true, 4_000));
        assert_eq!(cutoff_age(&eligibility, 2, 4_000), Some(Millis(4_000)));
        assert_eq!(cutoff_age(&eligibility, 4, 4_000), None);
    }

    #[test]
    fn a_stall_counts_as_a_start() {
        let mut eligibility = ticked(1_000);
        eligibility.note_in_sync(&[home(2)].into(), at(500));
        assert!(!eligibility.tick(Millis(1_500), at(1_500)));
        assert!(is_eligible(&eligibility, 2, true, 1_500));
        assert!(eligibility.tick(Millis(2_001), at(2_001)));
        assert!(!is_eligible(&eligibility, 2, true, 2_001));
        assert_eq!(cutoff_age(&eligibility, 2, 2_001), None);
        eligibility.note_in_sync(&[home(2)].into(), at(2_001));
        assert!(is_eligible(&eligibility, 2, true, 2_001));
        assert_eq!(cutoff_age(&eligibility, 2, 2_003), Some(Millis(2)));
    }

    #[test]
    fn a_node_that_reaches_no_other_owner_answers_after_a_while() {
        let eligibility = ticked(3_000);
        assert!(!is_eligible(&eligibility, 2, false, 2_999));
        assert!(is_eligible(&eligibility, 2, false, 3_000));
        assert!(!is_eligible(&eligibility, 2, true, 3_000));
        assert_eq!(
            cutoff_age(&eligibility, 2, 3_000),
            None,
            "the age of its cutoff is unknown"
        );
    }

    #[test]
    fn a_first_sync_is_wanted_once_its_cutoff_would_count() {
        let mut eligibility = ticked(1_000);
        let both = [home(2), home(4)].into();
        assert!(!eligibility.wants(&both, Stamp::end_of_ms(999_999)));
        assert!(eligibility.wants(&both, at(0)));
        eligibility.note_in_sync(&[home(2)].into(), at(500));
        assert!(
            eligibility.wants(&both, at(600)) && !eligibility.wants(&[home(2)].into(), at(600))
        );
    }

    #[test]
    fn a_sole_owner_serves_at_once_and_a_non_owner_never() {
        let mut eligibility = ticked(0);
        assert!(is_eligible(&eligibility, 1, true, 0));
        assert_eq!(cutoff_age(&eligibility, 1, 5_000), Some(Millis(0)));
        eligibility.note_in_sync(&[home(100)].into(), at(9));
        assert!(!is_eligible(&eligibility, 100, false, 9_000));
        assert_eq!(cutoff_age(&eligibility, 100, 9_000), None);
    }

    #[test]
    fn after_a_long_absence_the_global_copy_is_used_once_it_is_in_sync() {
        let both = PlacementTable::new(TableEpoch(1), vec![vec![OTHER]; 257]).unwrap();
        let knows = |eligibility: &ReadEligibility, is_reachable: bool, ms| {
            let reachable = is_reachable.then_some(OTHER).into_iter().collect();
            eligibility
                .clone()
                .knows_global(&both, ME, &reachable, (Millis(ms), at(ms)))
        };
        let mut eligibility = ticked(1_000);
        eligibility.held(Stamp::new(1_000_000 - 10_001, 0).unwrap());
        assert!(!knows(&eligibility, true, 59_999) && knows(&eligibility, true, 60_000));
        assert!(
            !knows(&eligibility, false, 2_999) && knows(&eligibility, false, 3_000),
            "there is no peer to sync with"
        );
        eligibility.note_in_sync(&[Home::GLOBAL].into(), Stamp::end_of_ms(999_999));
        assert!(
            !knows(&eligibility, true, 1_000),
            "that was before it started"
        );
        let set_right = Stamp::new(1_000_000 - 60_000, 0).unwrap();
        let reachable = [OTHER].into();
        assert!(
            eligibility
                .clone()
                .knows_global(&both, ME, &reachable, (Millis(1_000), set_right)),
            "so it was after it started"
        );
        eligibility.note_in_sync(&[Home::GLOBAL].into(), at(0));
        assert!(knows(&eligibility, true, 1_000));
        let alone = PlacementTable::new(TableEpoch(1), vec![vec![ME]; 257]).unwrap();
        let mut founder = ticked(0);
        assert!(founder.knows_global(&alone, ME, &BTreeSet::new(), (Millis(1), at(1))));
        assert!(
            knows(&founder, true, 2),
            "a node that joins later gets it from the founder"
        );
        let mut soon_back = ticked(0);
        soon_back.held(Stamp::new(1_000_000 - 10_000, 0).unwrap());
        assert!(knows(&soon_back, true, 0));
    }

    #[test]
    fn a_home_that_was_lost_and_regained_must_be_in_sync_again() {
        let mut eligibility = ticked(1_000);
        eligibility.note_in_sync(&[home(2)].into(), at(500));
        let without = PlacementTable::new(TableEpoch(2), vec![vec![OTHER]; 257]).unwrap();
        eligibility.retable(&without, ME);
        eligibility.retable(&table(), ME);
        assert!(!is_eligible(&eligibility, 2, true, 1_000));
    }
}
