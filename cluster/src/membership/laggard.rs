//! Finds the laggard: the one live member whose replicas fall behind, and which reads avoid.
//!
//! There is none if several members are equally affected. The cause is then shared, and no replica
//! is better than another.

use crate::findings::LATE;
use crate::id::{Millis, NodeId};
use std::collections::BTreeMap;

/// The part of a live member's report that shows lag.
#[derive(Clone, Debug, Default)]
pub struct LagReport {
    /// Whether the member's own disk is slow or stalled.
    pub has_slow_disk: bool,
    /// How far each of its peers lags behind the member.
    pub lags: BTreeMap<NodeId, Millis>,
}

/// Returns the only member with a slow disk, or else the member that most others find late.
///
/// Two nodes that cannot finish a comparison find each other late, so the third one decides.
pub fn laggard(reports: &BTreeMap<NodeId, LagReport>) -> Option<NodeId> {
    let suspicion = |(node, own): (&NodeId, &LagReport)| {
        let lags = reports.values().filter_map(|report| report.lags.get(node));
        (
            (own.has_slow_disk, lags.filter(|lag| **lag > LATE).count()),
            *node,
        )
    };
    let mut suspects = Vec::from_iter(reports.iter().map(suspicion));
    suspects.sort_unstable();
    match suspects.as_slice() {
        [.., (second, _), (highest, node)] if highest > second => Some(*node),
        _ => None,
    }
}

#[test]
fn the_laggard_is_the_one_member_that_is_worse_off_than_all_others() {
    let found = |slow_disks: &[u64], found_late: &[&[u64]]| {
        let report = |(node, late): (u64, &&[u64])| {
            let lag = |peer| Millis(if late.contains(&peer) { 11_000 } else { 3_000 });
            let report = LagReport {
                has_slow_disk: slow_disks.contains(&node),
                lags: (1..=3).map(|peer| (NodeId(peer), lag(peer))).collect(),
            };
            (NodeId(node), report)
        };
        laggard(&(1..).zip(found_late).map(report).collect()).map(|node| node.0)
    };
    assert_eq!(found(&[], &[&[], &[], &[]]), None);
    assert_eq!(found(&[], &[&[2], &[], &[]]), Some(2));
    assert_eq!(found(&[], &[&[2], &[1, 3], &[2]]), Some(2));
    assert_eq!(found(&[], &[&[2], &[1], &[]]), None);
    assert_eq!(found(&[1], &[&[2], &[], &[]]), Some(1));
    assert_eq!(found(&[1, 2, 3], &[&[], &[], &[]]), None);
    assert_eq!(found(&[1], &[&[]]), None, "a single node lacks nothing");
    assert_eq!(found(&[], &[&[3], &[3]]), None, "node 3 is down");
}
