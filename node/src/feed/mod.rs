//! The feed: sends the records that the cluster accepts to the subscribers of this node.
//!
//! It carries out what [`cluster::feed`] decides, over this node's own store and those of its
//! peers. Each node streams the records that it stores to its followers ([`send_changes`]). A relay
//! follows as many nodes as it needs, and keeps the latest records for many readers. Without
//! readers no relay runs. See `docs/internals/decisions/0020-feed.md`.

mod backlog;
mod change_source;
mod compat;
mod reach;
mod reader;
mod relay;
mod relays;
mod snapshot;
mod subscriber_slots;
mod table_slots;

pub(crate) use crate::feed::change_source::send_changes;
pub(crate) use reach::RecordReach;
pub(crate) use relay::RelayKind;
pub(crate) use relays::FeedRelays;
pub(crate) use snapshot::{ClusterSnapshot, SnapshotPlan};

use ::cluster::feed::FeedMarks;
use model::{Home, Stamp};
use proto::{HomeMark, HomeSet};
use std::collections::BTreeSet;

/// Encodes the marks of the given partitions for an RPC message.
fn to_wire(marks: &FeedMarks, homes: &BTreeSet<Home>) -> Vec<HomeMark> {
    let groups = marks.groups().into_iter().map(|(stamp, of)| HomeMark {
        stamp,
        homes: of.intersection(homes).copied().collect(),
    });
    groups.filter(|mark| !mark.homes.is_empty()).collect()
}

/// Decodes marks from an RPC message. Partitions that it omits start at stamp zero.
fn from_wire(marks: &[HomeMark]) -> FeedMarks {
    let mut read = FeedMarks::at(Stamp::ZERO);
    for HomeMark { stamp, homes } in marks {
        homes.iter().for_each(|home| read.raise(home, *stamp));
    }
    read
}

/// Encodes a set of partitions for an RPC message.
fn wire_homes(homes: &BTreeSet<Home>) -> HomeSet {
    homes.iter().copied().collect()
}
