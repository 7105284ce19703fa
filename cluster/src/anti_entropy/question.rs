//! Requests about the record sets of the partitions that two nodes share. A session sends the same
//! request to its peer and to its own store.
//!
//! A response depends only on the set up to a cutoff, so the responding node keeps no state between
//! requests.

use model::HomeRange;
use model::sketch::SketchItem;
use model::tree::{SpanDigest, TimeSpan};

/// Maximum number of time spans in one request.
pub const SPANS_MAX: usize = 256;
/// Maximum number of items in one response.
pub const ITEMS_MAX: usize = 65_536;

/// A request about the combined record set of a range of partitions, up to a cutoff.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SetQuestion {
    /// Asks for the digests of the sixteen children of each of these time spans.
    Children(HomeRange, Vec<TimeSpan>),
    /// Asks for the elements in each of these time spans, as sketch items.
    Items(HomeRange, Vec<TimeSpan>),
}

impl SetQuestion {
    /// The partitions that the request covers.
    pub fn range(&self) -> HomeRange {
        let (Self::Children(range, _) | Self::Items(range, _)) = self;
        *range
    }
}

/// The response to a [`SetQuestion`] of the same kind, with one entry per span, in request order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SetAnswer {
    /// The digests of the sixteen children of each span.
    Children(Vec<[SpanDigest; TimeSpan::CHILDREN]>),
    /// The items in each span, ascending.
    Items(Vec<Vec<SketchItem>>),
}

/// Records that one of two nodes has and the other lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WantedRecords {
    /// One record, identified by its sketch item.
    One(SketchItem),
    /// All records of a range of partitions that were stamped in a time span, and their number.
    All(HomeRange, TimeSpan, u64),
}

impl WantedRecords {
    /// The partitions that the records belong to.
    pub fn range(&self) -> HomeRange {
        match self {
            Self::One(item) => HomeRange::only(item.home()),
            Self::All(range, ..) => *range,
        }
    }

    /// The number of records that this entry asks for.
    pub fn count(&self) -> u64 {
        match self {
            Self::One(_) => 1,
            Self::All(_, _, count) => *count,
        }
    }

    /// Returns the total number of records in `wants`. The sum saturates, since a peer may report
    /// any number.
    pub fn total<'a>(wants: impl IntoIterator<Item = &'a Self>) -> u64 {
        wants
            .into_iter()
            .map(Self::count)
            .fold(0, u64::saturating_add)
    }
}
