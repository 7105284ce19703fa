//! Decides which partitions two nodes compare, and which of these they compare as one set.

use crate::id::NodeId;
use crate::placement::PlacementTable;
use model::{Home, HomeRange};
use std::collections::BTreeSet;

/// The partitions that one node compares with another under a placement table. Both nodes derive
/// the same list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SharedHomes {
    /// Partitions that both nodes own and that are not in transit. Their sets are added up and
    /// compared as one.
    pub rest: BTreeSet<Home>,
    /// Partitions that are compared separately: those in transit, and [`Home::GLOBAL`] if the
    /// requesting node only keeps a copy of it.
    pub apart: BTreeSet<Home>,
}

impl SharedHomes {
    /// Returns the partitions that `asker` compares with `asked`: those that the table assigns to
    /// both, and [`Home::GLOBAL`] if `asked` holds it, since every node keeps a copy of that.
    pub fn of(table: &PlacementTable, asker: NodeId, asked: NodeId) -> Self {
        if asker == asked {
            return Self::default();
        }
        let global = table.holds(asked, Home::GLOBAL).then_some(Home::GLOBAL);
        let all = table.shared(asker, asked).chain(global);
        let at_rest = |home: &Home| table.transit(*home).is_none() && table.holds(asker, *home);
        let (rest, apart) = all.partition(at_rest);
        Self { rest, apart }
    }

    /// A single partition that is compared separately.
    pub fn only(home: Home) -> Self {
        Self {
            rest: BTreeSet::new(),
            apart: [home].into(),
        }
    }

    /// Marks every partition for separate comparison. This costs more, but one differing partition
    /// no longer hides that the others are equal.
    pub fn one_by_one(self) -> Self {
        Self {
            apart: self.all(),
            rest: BTreeSet::new(),
        }
    }

    /// Whether the nodes share no partition.
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty() && self.apart.is_empty()
    }

    /// All partitions that the two nodes compare, whether as one set or separately.
    pub fn all(&self) -> BTreeSet<Home> {
        self.rest.union(&self.apart).copied().collect()
    }

    /// Returns the shared partitions in `range`. A range of several partitions covers only those in
    /// `rest`.
    pub fn within(&self, range: HomeRange) -> BTreeSet<Home> {
        self.rest
            .range(range.first()..=range.last())
            .copied()
            .chain(self.apart_in(range))
            .collect()
    }

    /// Returns the partition in `range` if there is exactly one and it is compared separately.
    pub fn apart_in(&self, range: HomeRange) -> Option<Home> {
        Some(range.first()).filter(|home| range.last() == *home && self.apart.contains(home))
    }

    /// Splits the shared partitions in `range` into at most `parts` ranges that together cover
    /// them. Zero `parts` counts as one.
    pub(crate) fn split(&self, range: HomeRange, parts: usize) -> Vec<HomeRange> {
        let homes: Vec<_> = self.within(range).into_iter().collect();
        let size = homes.len().div_ceil(parts.max(1)).max(1);
        homes
            .chunks(size)
            .filter_map(|part| HomeRange::new(*part.first()?, *part.last()?))
            .collect()
    }
}

#[test]
fn shared_homes_are_compared_as_one_unless_in_transit_or_a_global_copy() {
    use crate::id::TableEpoch;
    use crate::placement::{HomeMove, homes};
    let [a, b, c, d] = [1, 2, 3, 4].map(NodeId);
    let owners = |home: Home| match home.number() {
        0..100 => vec![a, b],
        100..200 => vec![b, c],
        _ => vec![c, a],
    };
    let table = PlacementTable::new(TableEpoch(1), homes().map(owners).collect()).unwrap();
    let home = |number| Home::from_number(number).unwrap();
    let change = HomeMove {
        joining: [b].into(),
        leaving: [d].into(),
    };
    let table = table.in_transit([(home(7), change)].into()).unwrap();
    let numbers = |set: &BTreeSet<Home>| set.iter().map(|home| home.number()).collect::<Vec<_>>();
    let both = |asker, asked| {
        let SharedHomes { rest, apart } = SharedHomes::of(&table, asker, asked);
        (numbers(&rest), numbers(&apart))
    };
    assert_eq!(
        both(a, b),
        ((0..100).filter(|number| *number != 7).collect(), vec![7])
    );
    assert_eq!(both(a, c), ((200..257).collect(), vec![]));
    assert_eq!(both(b, c), ((100..200).collect(), vec![256]));
    assert_eq!(both(c, b), ((100..200).collect(), vec![]));
    assert_eq!(both(d, c), (vec![], vec![256]));
    assert!(SharedHomes::of(&table, c, c).is_empty());

    let shared = SharedHomes::of(&table, a, b);
    assert_eq!(
        numbers(&shared.within(HomeRange::ALL)).len(),
        99,
        "a range of several excludes separately compared partitions"
    );
    assert_eq!(numbers(&shared.within(HomeRange::only(home(7)))), [7]);
    let parts = shared.split(HomeRange::ALL, 16);
    assert!(
        parts.len() <= 16
            && parts
                .iter()
                .all(|part| (1..=7).contains(&shared.within(*part).len()))
    );
    let together: BTreeSet<_> = parts.iter().flat_map(|part| shared.within(*part)).collect();
    assert_eq!(together, shared.rest);
}
