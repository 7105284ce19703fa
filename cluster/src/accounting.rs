//! Counts the records that lack a copy, and measures how far peers lag behind: the figures that
//! operators watch after a failure.
//!
//! It compares and repairs nothing itself. It adds up the results of anti-entropy sessions and the
//! hint counts that members report.
//!
//! A record lacks a copy if an owner of its partition or a hint has it, and not every owner has
//! confirmed it. A hint counts until it is discharged. For a partition in transit, the readers
//! count as owners. One node counts each partition: the one with the lowest id among the readers
//! that compare with each other.
//!
//! Invariants: nodes that compare with each other never count an id twice; a count holds as of the
//! cutoffs of its comparisons; a count is called exact only if, after the last change that this
//! node knows of, every owner was compared and every member reported its hints.

use crate::anti_entropy::HomeDifference;
use crate::anti_entropy::session::SessionSummary;
use crate::id::{Millis, NodeId};
use crate::placement::{PlacementTable, homes};
use model::{Home, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};

/// The number of under-replicated records in a partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CopyShortfall {
    /// The number of the partition's records that lack a copy.
    pub records: u64,
    /// Whether the number is exact as of the oldest cutoff. Otherwise it is a lower bound.
    pub exact: bool,
}

/// The state of the cluster at the time of a count.
#[derive(Clone, Copy, Debug)]
pub struct ClusterView<'a> {
    /// The current placement table.
    pub table: &'a PlacementTable,
    /// The ids of all members of the cluster.
    pub members: &'a BTreeSet<NodeId>,
    /// Members that are believed to be alive, this node included.
    pub live: &'a BTreeSet<NodeId>,
    /// Live members that were compared with this node recently, itself included. No other node can
    /// tell which records are missing here.
    pub in_contact: &'a BTreeSet<NodeId>,
    /// The greatest stamp that this node holds in each partition. Empty partitions are left out.
    pub newest: &'a BTreeMap<Home, Stamp>,
    /// The number of copies that each partition should have.
    pub copies: usize,
}

/// Tracks under-replicated records and replication lag, from comparisons and hint counts.
#[derive(Clone, Debug)]
pub struct CopyAccounting {
    me: NodeId,
    compared: BTreeMap<(Home, NodeId), PeerComparison>,
    /// When this node last stored a record in each partition.
    changed: BTreeMap<Home, Millis>,
    hints: BTreeMap<NodeId, PeerHints>,
}

#[derive(Clone, Debug)]
struct PeerComparison {
    /// When the comparison began.
    at: Millis,
    cutoff: Stamp,
    difference: HomeDifference,
}

#[derive(Clone, Debug)]
struct PeerHints {
    at: Stamp,
    by_home: BTreeMap<Home, u64>,
}

/// Returns the node that counts a partition's missing copies: the reader with the lowest id in
/// `in_contact`. `None` if `in_contact` has no reader of the partition.
pub fn counter(
    table: &PlacementTable,
    home: Home,
    in_contact: &BTreeSet<NodeId>,
) -> Option<NodeId> {
    table
        .readers(home)
        .filter(|reader| in_contact.contains(reader))
        .min()
}

fn both_read(table: &PlacementTable, home: Home, nodes: [NodeId; 2]) -> bool {
    nodes.into_iter().all(|node| table.reads(node, home))
}

impl CopyAccounting {
    /// The accounting of a node that knows nothing yet.
    pub fn new(me: NodeId) -> Self {
        Self {
            me,
            compared: BTreeMap::new(),
            changed: BTreeMap::new(),
            hints: BTreeMap::new(),
        }
    }

    /// Records the result of a session that began at `began`, whether or not it ran to the end.
    pub fn compared(&mut self, summary: &SessionSummary, began: Millis) {
        for (home, difference) in &summary.homes {
            let compared = PeerComparison {
                at: began,
                cutoff: summary.cutoff,
                difference: difference.clone(),
            };
            self.compared.insert((*home, summary.peer), compared);
        }
    }

    /// Notes that this node stored records in these partitions, from any source.
    pub fn changed(&mut self, homes: impl IntoIterator<Item = Home>, now: Millis) {
        self.changed
            .extend(homes.into_iter().map(|home| (home, now)));
    }

    /// Records how many hints `node` held for each partition at `at`. Partitions without hints may
    /// be left out.
    pub fn hints(&mut self, node: NodeId, by_home: BTreeMap<Home, u64>, at: Stamp) {
        self.hints.insert(node, PeerHints { at, by_home });
    }

    /// Forgets comparisons and reports that no longer apply under this table and membership.
    pub fn retable(&mut self, table: &PlacementTable, members: &BTreeSet<NodeId>) {
        let me = self.me;
        self.compared
            .retain(|(home, peer), _| both_read(table, *home, [me, *peer]));
        self.hints.retain(|node, _| members.contains(node));
    }

    /// Returns, for each partition, the oldest cutoff among the last comparisons with its other
    /// readers. Partitions without a comparison are left out. Only readers in `table` count, since
    /// the table may change during a session.
    pub fn cutoffs(&self, table: &PlacementTable) -> BTreeMap<Home, Stamp> {
        let mut cutoffs = BTreeMap::new();
        for (home, _, compared) in self.compared_by(table) {
            let oldest = cutoffs.entry(home).or_insert(compared.cutoff);
            *oldest = compared.cutoff.min(*oldest);
        }
        cutoffs
    }

    /// The comparisons that are valid under `table`, each with its partition and the other reader.
    fn compared_by(
        &self,
        table: &PlacementTable,
    ) -> impl Iterator<Item = (Home, NodeId, &PeerComparison)> {
        let all = self
            .compared
            .iter()
            .map(|((home, peer), compared)| (*home, *peer, compared));
        all.filter(|(home, peer, _)| both_read(table, *home, [self.me, *peer]))
    }

    /// Returns the shortfall of each partition that this node counts. The cost grows with the
    /// number of missing records.
    pub fn shortfalls(&self, view: ClusterView<'_>) -> BTreeMap<Home, CopyShortfall> {
        let counted =
            homes().filter(|home| counter(view.table, *home, view.in_contact) == Some(self.me));
        counted
            .map(|home| (home, self.shortfall(home, view)))
            .collect()
    }

    fn shortfall(&self, home: Home, view: ClusterView<'_>) -> CopyShortfall {
        let others = || view.table.readers(home).filter(|reader| *reader != self.me);
        let known: Vec<_> = others()
            .filter_map(|owner| self.compared.get(&(home, owner)))
            .collect();
        let ids = |compared: &&PeerComparison| {
            let HomeDifference {
                missing_here,
                missing_there,
            } = &compared.difference;
            missing_here
                .ids
                .union(&missing_there.ids)
                .copied()
                .collect::<Vec<RecordId>>()
        };
        let union: BTreeSet<_> = known.iter().flat_map(ids).collect();
        let of_one = known
            .iter()
            .map(|compared| compared.at_least())
            .max()
            .unwrap_or(0);
        let hints = self
            .hints
            .values()
            .filter_map(|hints| hints.by_home.get(&home).copied())
            .max()
            .unwrap_or(0);
        #[cfg(feature = "planted")]
        let hints = if planted::is(planted::PlantedBug::HintsNotCounted) {
            0
        } else {
            hints
        };
        let cutoff = known.iter().map(|compared| compared.cutoff).min();
        let sessions = known.len() == others().count()
            && known
                .iter()
                .all(|compared| self.is_current(home, compared, view));
        let is_on_all = view.table.readers(home).count() >= view.copies;
        let exact = is_on_all && sessions && hints == 0 && self.all_reported(view, cutoff);
        CopyShortfall {
            records: (union.len() as u64).max(of_one).max(hints),
            exact,
        }
    }

    /// Whether a comparison is complete, and the partition has not changed on this node since.
    fn is_current(&self, home: Home, compared: &PeerComparison, view: ClusterView<'_>) -> bool {
        let unchanged = self
            .changed
            .get(&home)
            .is_none_or(|changed| *changed < compared.at);
        let seen = view
            .newest
            .get(&home)
            .is_none_or(|newest| *newest <= compared.cutoff);
        unchanged && seen && compared.is_whole()
    }

    /// Whether every member is alive and has reported its hints at or after `cutoff`.
    fn all_reported(&self, view: ClusterView<'_>, cutoff: Option<Stamp>) -> bool {
        let reported = |node| {
            self.hints
                .get(node)
                .is_some_and(|hints| cutoff.is_none_or(|cutoff| hints.at >= cutoff))
        };
        view.members
            .iter()
            .all(|node| view.live.contains(node) && reported(node))
    }

    /// Returns how far each other owner lags behind this node. `stamp` is the stamp that a new
    /// record would get now. Partitions that an owner is still joining do not count.
    ///
    /// The lag is the age of the oldest record that the owner is known to lack. An owner without a
    /// recent comparison may lack more, even if gossip reports it alive. If there are records after
    /// the last cutoff with it, its lag is at least the age of that cutoff.
    pub fn lags(&self, view: ClusterView<'_>, stamp: Stamp) -> BTreeMap<NodeId, Millis> {
        let mut lags = BTreeMap::new();
        for (home, peer, compared) in self.compared_by(view.table) {
            let unseen = view
                .newest
                .get(&home)
                .is_some_and(|newest| *newest > compared.cutoff);
            let away = (unseen && !view.in_contact.contains(&peer)).then_some(compared.cutoff);
            let since = compared
                .difference
                .missing_there
                .oldest
                .into_iter()
                .chain(away)
                .min();
            let lag = since.map_or(0, |since| stamp.ms().saturating_sub(since.ms()));
            let longest = lags.entry(peer).or_insert(Millis(0));
            *longest = Millis(lag).max(*longest);
        }
        lags
    }
}

impl PeerComparison {
    /// How many different ids this comparison alone shows to be missing on one side or the other.
    fn at_least(&self) -> u64 {
        self.difference
            .missing_here
            .count()
            .saturating_add(self.difference.missing_there.count())
    }

    /// Whether the ids of all missing records are known.
    fn is_whole(&self) -> bool {
        self.difference.missing_here.others == 0 && self.difference.missing_there.others == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::anti_entropy::MissingRecords;
    use crate::id::TableEpoch;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);
    const C: NodeId = NodeId(3);

    fn at(ms: u64) -> Stamp {
        Stamp::new(ms, 0).unwrap()
    }

    fn home() -> Home {
        Home::from_number(0).unwrap()
    }

    fn missing(ids: &[u8]) -> MissingRecords {
        let set: BTreeSet<_> = ids.iter().map(|id| RecordId([*id; 32])).collect();
        MissingRecords {
            ids: set,
            others: 0,
            oldest: ids.iter().min().map(|id| at(u64::from(*id))),
        }
    }

    fn summary(peer: NodeId, cutoff: u64, here: &[u8], there: &[u8]) -> SessionSummary {
        let difference = HomeDifference {
            missing_here: missing(here),
            missing_there: missing(there),
        };
        SessionSummary {
            peer,
            cutoff: at(cutoff),
            complete: true,
            is_contradicted: false,
            homes: [(home(), difference)].into(),
        }
    }

    /// Three nodes that own every partition, seen from A. A's newest record has the stamp 1,000.
    struct AccountingStory {
        accounting: CopyAccounting,
        table: PlacementTable,
        live: BTreeSet<NodeId>,
        in_contact: BTreeSet<NodeId>,
    }

    impl AccountingStory {
        /// An idle cluster: all owners were compared, and all members reported, after the last
        /// record.
        fn at_rest() -> Self {
            let mut accounting = CopyAccounting::new(A);
            accounting.changed([home()], Millis(10));
            accounting.compared(&summary(B, 1_000, &[], &[]), Millis(11));
            accounting.compared(&summary(C, 1_001, &[], &[]), Millis(12));
            [A, B, C]
                .into_iter()
                .for_each(|node| accounting.hints(node, BTreeMap::new(), at(1_002)));
            let table = PlacementTable::new(TableEpoch(1), vec![vec![C, A, B]; 257]).unwrap();
            Self {
                accounting,
                table,
                live: [A, B, C].into(),
                in_contact: [A, B, C].into(),
            }
        }

        fn but(mut self, change: impl FnOnce(&mut CopyAccounting)) -> Self {
            change(&mut self.accounting);
            self
        }

        fn view<R>(&self, f: impl FnOnce(ClusterView<'_>) -> R) -> R {
            let members = [A, B, C].into();
            let newest = [(home(), at(1_000))].into();
            let Self {
                table,
                live,
                in_contact,
                ..
            } = self;
            f(ClusterView {
                table,
                members: &members,
                live,
                in_contact,
                newest: &newest,
                copies: 3,
            })
        }

        #[track_caller]
        fn counts(&self, records: u64, exact: bool) {
            let shortfalls = self.view(|view| self.accounting.shortfalls(view));
            assert_eq!(shortfalls[&home()], CopyShortfall { records, exact });
        }
    }

    #[test]
    fn count_is_exact_in_an_idle_cluster() {
        AccountingStory::at_rest().counts(0, true);
        let missing = |accounting: &mut CopyAccounting| {
            accounting.compared(&summary(B, 1_000, &[1, 2], &[3]), Millis(13));
            accounting.compared(&summary(C, 1_000, &[2], &[3, 4]), Millis(13));
        };
        AccountingStory::at_rest().but(missing).counts(4, true);
    }

    #[test]
    fn count_is_a_lower_bound_if_any_report_is_missing_or_stale() {
        let rest = AccountingStory::at_rest;
        rest()
            .but(|accounting| accounting.changed([home()], Millis(12)))
            .counts(0, false);
        rest()
            .but(|accounting| accounting.compared(&summary(B, 999, &[], &[7]), Millis(13)))
            .counts(1, false);
        rest()
            .but(|accounting| accounting.hints(C, BTreeMap::new(), at(999)))
            .counts(0, false);
        rest()
            .but(|accounting| accounting.hints(C, [(home(), 5)].into(), at(1_003)))
            .counts(5, false);
        rest()
            .but(|accounting| drop(accounting.hints.remove(&A)))
            .counts(0, false);
        rest()
            .but(|accounting| drop(accounting.compared.remove(&(home(), C))))
            .counts(0, false);
        let mut large = summary(B, 1_000, &[1], &[2]);
        large
            .homes
            .values_mut()
            .for_each(|difference| difference.missing_there.others = 100);
        rest()
            .but(|accounting| accounting.compared(&large, Millis(13)))
            .counts(102, false);
        let mut down = rest();
        down.live.remove(&C);
        down.counts(0, false);
    }

    #[test]
    fn one_node_counts_each_home_among_those_that_compare() {
        let mut story = AccountingStory::at_rest();
        assert_eq!(
            story.view(|view| story.accounting.shortfalls(view)).len(),
            257
        );
        let others = CopyAccounting::new(B);
        assert!(story.view(|view| others.shortfalls(view)).is_empty());
        story.in_contact.remove(&A); // it is alive, but no call reaches it
        assert_eq!(story.view(|view| others.shortfalls(view)).len(), 257);
        assert_eq!(counter(&story.table, home(), &BTreeSet::new()), None);
    }

    #[test]
    fn lag_is_the_age_of_the_oldest_missing_record_or_of_the_last_cutoff() {
        let mut story = AccountingStory::at_rest();
        story
            .accounting
            .compared(&summary(B, 990, &[1], &[200, 100]), Millis(13));
        story
            .accounting
            .compared(&summary(C, 990, &[1], &[]), Millis(13));
        let lags =
            |story: &AccountingStory| story.view(|view| story.accounting.lags(view, at(1_500)));
        assert_eq!(lags(&story), [(B, Millis(1_400)), (C, Millis(0))].into());
        story.in_contact.remove(&C); // gossip may still report it alive
        assert_eq!(lags(&story), [(B, Millis(1_400)), (C, Millis(510))].into());
    }

    #[test]
    fn peers_without_shared_homes_are_forgotten() {
        let mut story = AccountingStory::at_rest();
        let table = PlacementTable::new(TableEpoch(2), vec![vec![A, B]; 257]).unwrap();
        story.accounting.retable(&table, &[A, B].into());
        story.table = table;
        assert_eq!(
            story.view(|view| story.accounting.lags(view, at(1_500))),
            [(B, Millis(0))].into()
        );
        story.counts(0, false);
    }

    #[test]
    fn a_session_with_a_former_owner_does_not_count() {
        let mut story = AccountingStory::at_rest();
        story.table = PlacementTable::new(TableEpoch(2), vec![vec![A, B]; 257]).unwrap();
        story.accounting.retable(&story.table, &[A, B].into());
        story
            .accounting
            .compared(&summary(C, 500, &[], &[100]), Millis(12));
        assert_eq!(
            story.accounting.cutoffs(&story.table),
            [(home(), at(1_000))].into()
        );
        assert_eq!(
            story.view(|view| story.accounting.lags(view, at(1_500))),
            [(B, Millis(0))].into()
        );
    }
}
