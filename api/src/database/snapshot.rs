//! Types of a snapshot: all records that the cluster had accepted at one moment.

use super::{DatabaseFuture, FeedRecord, ReadError};
use model::RecordId;
use model::erasure::ErasureNote;
use std::collections::BTreeSet;
use std::fmt;

/// Pages through the records that the cluster had accepted when the snapshot was opened.
pub trait RecordSnapshot: fmt::Debug + Send {
    /// Reads the next page; `None` once every record has been returned. After an error the snapshot
    /// cannot be continued.
    fn next(&mut self) -> DatabaseFuture<'_, Result<Option<SnapshotPage>, ReadError>>;
}

/// A page of a [`RecordSnapshot`].
#[derive(Debug, Default)]
pub struct SnapshotPage {
    /// The next records.
    pub records: Vec<FeedRecord>,
    /// The records of which no node has an intact copy.
    pub damaged: Vec<RecordId>,
}

/// An export of the whole cluster that has been opened.
#[derive(Debug)]
pub struct ClusterExport {
    /// Every acknowledged record, once, in the order of acceptance.
    pub records: Box<dyn RecordSnapshot>,
    /// What the cluster remembers of its erasures, as it holds in another cluster.
    pub erasures: BTreeSet<ErasureNote>,
    /// Whether records are lost, or in a zone that is cut off.
    pub may_be_incomplete: bool,
}
