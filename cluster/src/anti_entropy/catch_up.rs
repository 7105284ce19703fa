//! Tracks which partitions in transit this node, as a joining owner, has received in full.
//!
//! It transfers nothing itself; it evaluates the results of sessions.
//!
//! A node that held a partition under an earlier placement table may have accepted writes routed by
//! that table until a moment ago. So each node reports a time, **since**, after which no such write
//! is stamped. A session with a cutoff at or after that time has seen all of them.
//!
//! A query with a past `as_of` must give the same answer on the joining owner, too. Every stable
//! time that was announced without this node lies at or below the time that each reader had
//! **closed** at its first session under the current table. From then on, a time is stable only if
//! this node agrees. So this node must have had the same set as the reader up to that closed time,
//! and must have closed it, too.
//!
//! Invariants: a partition counts as received only if this node had the same set as each of its
//! readers under the current table. The cutoff of that comparison was no earlier than the reader's
//! `since` and its closed time, and this node had closed that time, too. Any change to the nodes
//! that join or leave a partition resets its progress.

use crate::id::NodeId;
use crate::placement::{HomeMove, PlacementTable};
use model::{Home, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// A node's progress in receiving the partitions that are moving to it.
#[derive(Clone, Debug, Default)]
pub struct CatchUp {
    homes: BTreeMap<Home, HomeTransit>,
    /// The `since` that each peer last reported for each partition.
    reported: BTreeMap<NodeId, BTreeMap<Home, Stamp>>,
}

/// A partition in transit under the current table.
#[derive(Clone, Debug)]
struct HomeTransit {
    owners: Vec<NodeId>,
    change: HomeMove,
    /// No record routed by an earlier table is stamped after this. `None` while such records may
    /// still be in flight.
    since: Option<Stamp>,
    /// The first closed time that each peer reported.
    closed: BTreeMap<NodeId, Stamp>,
    same: BTreeSet<NodeId>,
}

impl CatchUp {
    /// Applies a placement table, which may be unchanged. Returns whether a partition in transit
    /// still waits for [`CatchUp::quiet`].
    pub fn retable(&mut self, table: &PlacementTable) -> bool {
        self.homes.retain(|home, transit| {
            table.transit(*home) == Some(&transit.change) && table.owners(*home) == transit.owners
        });
        for (home, change) in table.moves() {
            self.homes.entry(*home).or_insert_with(|| HomeTransit {
                owners: table.owners(*home).to_vec(),
                change: change.clone(),
                since: None,
                closed: BTreeMap::new(),
                same: BTreeSet::new(),
            });
        }
        self.homes.values().any(|transit| transit.since.is_none())
    }

    /// Forgets in which partitions this node matched its peers, since it may have lost records.
    pub fn forget(&mut self) {
        self.homes
            .values_mut()
            .for_each(|transit| transit.same.clear());
    }

    /// Notes that no record that was routed by an earlier table is in flight to this node any more.
    /// `last` is the greatest stamp that this node knows of.
    pub fn quiet(&mut self, last: Stamp) {
        self.homes
            .values_mut()
            .for_each(|transit| transit.since = transit.since.or(Some(last)));
    }

    /// Returns the stamp after which this node accepted no record of `home` that was routed by an
    /// earlier table. `Stamp::ZERO` if the partition is not in transit, `Stamp::MAX` while the time
    /// is unknown.
    pub fn since(&self, home: Home) -> Stamp {
        self.homes
            .get(&home)
            .map_or(Stamp::ZERO, |transit| transit.since.unwrap_or(Stamp::MAX))
    }

    /// Records the report that a peer with the same table sends at the start of a session: its
    /// [`CatchUp::since`] for these partitions, and its closed time.
    pub fn reported(&mut self, peer: NodeId, closed: Stamp, since: BTreeMap<Home, Stamp>) {
        for home in since.keys() {
            if let Some(transit) = self.homes.get_mut(home) {
                transit.closed.entry(peer).or_insert(closed);
            }
        }
        self.reported.insert(peer, since);
    }

    /// Records that a session found these partitions equal on this node and on `peer`, up to
    /// `cutoff`. `closed` is a time that both nodes had closed.
    pub fn same(
        &mut self,
        peer: NodeId,
        homes: impl IntoIterator<Item = Home>,
        cutoff: Stamp,
        closed: Stamp,
    ) {
        let reported = self.reported.get(&peer);
        let is_late = |home: &Home| {
            reported
                .and_then(|reported| reported.get(home))
                .is_some_and(|since| *since <= cutoff)
        };
        for home in homes.into_iter().filter(is_late) {
            let Some(transit) = self.homes.get_mut(&home) else {
                continue;
            };
            if transit
                .closed
                .get(&peer)
                .is_some_and(|until| *until <= cutoff.min(closed))
            {
                transit.same.insert(peer);
            }
        }
    }

    /// Returns the partitions in transit that `me` owns and has received in full: its set matched
    /// that of every reader. `table` must be the one last passed to [`CatchUp::retable`].
    pub fn taken(&self, table: &PlacementTable, me: NodeId) -> BTreeSet<Home> {
        let owned = self.homes.iter().filter(|(home, _)| table.owns(me, **home));
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::NewOwnerServesBeforeFrontier) {
            return owned.map(|(home, _)| *home).collect();
        }
        let is_taken = |(home, transit): &(&Home, &HomeTransit)| {
            table
                .readers(**home)
                .all(|reader| reader == me || transit.same.contains(&reader))
        };
        owned.filter(is_taken).map(|(home, _)| *home).collect()
    }
}

#[cfg(test)]
mod tests {
    use crate::anti_entropy::catch_up::*;
    use crate::id::TableEpoch;
    use crate::placement::homes;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);
    const C: NodeId = NodeId(3);

    fn home() -> Home {
        Home::from_number(7).unwrap()
    }

    fn at(ms: u64) -> Stamp {
        Stamp::new(ms, 0).unwrap()
    }

    /// A table in which one partition moves from A to C while B stays an owner. No other partition
    /// moves.
    fn table(epoch: u64) -> PlacementTable {
        let owners = |each: Home| {
            if each == home() {
                vec![B, C]
            } else {
                vec![A, B]
            }
        };
        let change = HomeMove {
            joining: [C].into(),
            leaving: [A].into(),
        };
        let table = PlacementTable::new(TableEpoch(epoch), homes().map(owners).collect()).unwrap();
        table.in_transit([(home(), change)].into()).unwrap()
    }

    #[test]
    fn a_home_is_received_once_it_matches_each_reader_after_the_last_old_write() {
        let mut catch_up = CatchUp::default();
        let table = table(2);
        assert!(catch_up.retable(&table));
        let all = [home()];
        catch_up.same(A, all, at(98), at(98));
        catch_up.reported(A, at(90), [(home(), at(100))].into());
        catch_up.reported(B, at(90), [(home(), Stamp::MAX)].into());
        [A, B]
            .into_iter()
            .for_each(|peer| catch_up.same(peer, all, at(99), at(99)));
        assert_eq!(
            catch_up.taken(&table, C),
            BTreeSet::new(),
            "both may have taken more since"
        );
        catch_up.same(A, all, at(100), at(100));
        assert_eq!(
            catch_up.taken(&table, C),
            BTreeSet::new(),
            "B may have what A has not"
        );
        catch_up.reported(B, at(90), [(home(), at(100))].into());
        catch_up.same(B, all, at(101), at(101));
        assert_eq!(catch_up.taken(&table, C), all.into());
        assert_eq!(
            catch_up.taken(&table, A),
            BTreeSet::new(),
            "it does not own it"
        );
    }

    #[test]
    fn a_joining_owner_must_match_and_close_all_that_may_have_been_stable() {
        let mut catch_up = CatchUp::default();
        let table = table(2);
        catch_up.retable(&table);
        for peer in [A, B] {
            catch_up.reported(peer, at(100), [(home(), at(1))].into());
            // Only the first report counts.
            catch_up.reported(peer, at(200), [(home(), at(1))].into());
            catch_up.same(peer, [home()], at(99), at(150)); // not compared up to there
            catch_up.same(peer, [home()], at(150), at(99)); // not closed up to there
        }
        assert_eq!(catch_up.taken(&table, C), BTreeSet::new());
        [A, B]
            .into_iter()
            .for_each(|peer| catch_up.same(peer, [home()], at(100), at(100)));
        assert_eq!(catch_up.taken(&table, C), [home()].into());
    }

    #[test]
    fn progress_is_kept_until_a_joining_or_leaving_node_changes() {
        let mut catch_up = CatchUp::default();
        catch_up.retable(&table(2));
        for peer in [A, B] {
            catch_up.reported(peer, at(1), [(home(), at(1))].into());
            catch_up.same(peer, [home()], at(100), at(100));
        }
        catch_up.retable(&table(3));
        assert_eq!(catch_up.taken(&table(3), C), [home()].into());
        let owners = |each: Home| {
            if each == home() {
                vec![B, C]
            } else {
                vec![A, B]
            }
        };
        let change = HomeMove {
            joining: [C].into(),
            leaving: BTreeSet::new(),
        };
        let other = PlacementTable::new(TableEpoch(4), homes().map(owners).collect()).unwrap();
        let other = other.in_transit([(home(), change)].into()).unwrap();
        catch_up.retable(&other);
        assert_eq!(catch_up.taken(&other, C), BTreeSet::new());
    }

    #[test]
    fn since_is_unknown_until_old_writes_in_flight_are_stored() {
        let mut catch_up = CatchUp::default();
        assert_eq!(catch_up.since(home()), Stamp::ZERO);
        catch_up.retable(&table(2));
        assert_eq!(catch_up.since(home()), Stamp::MAX);
        catch_up.quiet(at(5));
        catch_up.quiet(at(9));
        assert_eq!(
            (catch_up.since(home()), catch_up.since(Home::GLOBAL)),
            (at(5), Stamp::ZERO)
        );
        assert!(!catch_up.retable(&table(3)));
    }
}
