//! Remembers which records arrived since a peer was last found to have all of this node's.
//!
//! While an owner is down, hints pile up and the stable time stands still. Without this memory,
//! each read that must be current would check all records of the outage again.

use crate::id::NodeId;
use model::{Home, RecordId};
use std::collections::{BTreeMap, VecDeque};

/// Maximum number of ids kept for each partition: 4 MiB in all.
const KEPT_MAX: usize = 512;

/// The number of records that had arrived in a partition at some moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ArrivalCount(usize);

/// The latest records that this node stored, as an owner or as hints.
#[derive(Debug, Default)]
pub struct RecentArrivals(BTreeMap<Home, HomeArrivals>);

#[derive(Debug, Default)]
struct HomeArrivals {
    count: ArrivalCount,
    latest: VecDeque<RecordId>,
    supplied: BTreeMap<NodeId, ArrivalCount>,
}

impl RecentArrivals {
    /// Notes a record. Call this after the record is stored, and before that is acknowledged.
    pub fn note(&mut self, home: Home, id: RecordId) {
        let arrivals = self.0.entry(home).or_default();
        arrivals.count.0 += 1;
        arrivals.latest.truncate(KEPT_MAX - 1);
        arrivals.latest.push_front(id);
    }

    /// Returns how many records have arrived in a partition.
    pub fn count(&self, home: Home) -> ArrivalCount {
        self.0.get(&home).map(|it| it.count).unwrap_or_default()
    }

    /// Notes that `peer` has all records that this node had in a partition at `count`.
    pub fn note_supplied(&mut self, peer: NodeId, home: Home, count: ArrivalCount) {
        let arrivals = self.0.entry(home).or_default();
        let supplied = arrivals.supplied.entry(peer).or_default();
        *supplied = count.max(*supplied);
    }

    /// Returns the only records of a partition that `peer` may lack, or `None` if they are unknown.
    pub fn since_supplied(&self, peer: NodeId, home: Home) -> Option<Vec<RecordId>> {
        let arrivals = self.0.get(&home)?;
        let new = arrivals.count.0 - arrivals.supplied.get(&peer)?.0;
        (new <= KEPT_MAX).then(|| arrivals.latest.iter().take(new).copied().collect())
    }
}

#[test]
fn a_peer_may_lack_only_the_records_that_arrived_since_it_was_supplied() {
    let id = |byte| RecordId([byte; RecordId::LENGTH]);
    let home = Home::GLOBAL;
    let mut arrivals = RecentArrivals::default();
    arrivals.note(home, id(1));
    let before_supply = arrivals.count(home);
    arrivals.note(home, id(2));
    arrivals.note_supplied(NodeId(1), home, before_supply);
    assert_eq!(arrivals.since_supplied(NodeId(1), home), Some(vec![id(2)]));
    assert_eq!(arrivals.since_supplied(NodeId(2), home), None);

    for _ in 1..KEPT_MAX {
        arrivals.note(home, id(3));
    }
    let all_kept = arrivals.since_supplied(NodeId(1), home).unwrap();
    assert_eq!(all_kept.last(), Some(&id(2)));
    arrivals.note(home, id(4));
    assert_eq!(arrivals.since_supplied(NodeId(1), home), None);
}
