//! Compares the Merkle trees of two nodes from the root down, and finds the records that only one
//! of them has.
//!
//! It sends no request itself. Memory is bounded: it holds the differing children of at most
//! [`SPANS_MAX`] time spans per level, and a limited number of missing records.

use crate::anti_entropy::question::{SPANS_MAX, SetAnswer, SetQuestion, WantedRecords};
use model::sketch::SketchItem;
use model::tree::{SpanDigest, TimeSpan};
use model::{HomeRange, Stamp};
use std::collections::BTreeSet;

/// A time span is compared element by element once both nodes together have at most this many
/// elements in it.
const LISTED_MAX: u64 = 32;
/// Differences count as scattered once this many spans differ and are non-empty on both nodes.
const SCATTERED_MIN: usize = 12;
/// The descent pauses to transfer records once it has found this many differences.
const FOUND_MAX: usize = 4_096;

/// A response that does not match the request, or that no valid set could produce.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct InvalidAnswer;

/// Records that only one of two nodes has.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OneSidedRecords {
    pub(crate) mine: Vec<WantedRecords>,
    pub(crate) theirs: Vec<WantedRecords>,
}

impl OneSidedRecords {
    pub(crate) fn is_empty(&self) -> bool {
        self.mine.is_empty() && self.theirs.is_empty()
    }

    /// Adds the items that only one of two nodes has.
    pub(crate) fn add(
        &mut self,
        mine: impl IntoIterator<Item = SketchItem>,
        theirs: impl IntoIterator<Item = SketchItem>,
    ) {
        self.mine.extend(mine.into_iter().map(WantedRecords::One));
        self.theirs
            .extend(theirs.into_iter().map(WantedRecords::One));
    }
}

/// The next step in a top-down comparison of two Merkle trees.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DescentStep {
    /// Send this request to both nodes.
    Ask(SetQuestion),
    /// Many differences were found: transfer those records, then continue.
    Pause,
    /// The whole range has been examined.
    Done,
    /// The differences are spread over many time spans, so a sketch finds them more cheaply.
    Scattered,
}

/// The state of a top-down comparison of two nodes' Merkle trees.
#[derive(Clone, Debug)]
pub(crate) struct MerkleDescent {
    range: HomeRange,
    /// Whether to continue even if differences are scattered.
    is_thorough: bool,
    /// Spans that differ and are non-empty on both nodes; the deepest are last.
    open: Vec<TimeSpan>,
    /// Differing spans that are small enough to compare element by element.
    listed: Vec<TimeSpan>,
    /// The outstanding request.
    asked: Option<SetQuestion>,
    pub(crate) found: OneSidedRecords,
}

impl MerkleDescent {
    /// Starts a descent. Its first request covers the root and all spans that contain `near`, which
    /// is enough if one node simply lacks all records after `near`.
    pub(crate) fn new(range: HomeRange, is_thorough: bool, near: Stamp) -> Self {
        let open = (0..TimeSpan::DEPTH_MAX)
            .map(|depth| TimeSpan::of(near, depth))
            .collect();
        Self {
            range,
            is_thorough,
            open,
            listed: Vec::new(),
            asked: None,
            found: OneSidedRecords::default(),
        }
    }

    pub(crate) fn next(&mut self) -> DescentStep {
        if self.found.mine.len() + self.found.theirs.len() >= FOUND_MAX {
            return DescentStep::Pause;
        }
        let has_begun = self.open.first() != Some(&TimeSpan::ROOT);
        if !self.is_thorough && has_begun && self.open.len() + self.listed.len() >= SCATTERED_MIN {
            return DescentStep::Scattered;
        }
        let question = if self.listed.len() >= SPANS_MAX || self.open.is_empty() {
            if self.listed.is_empty() {
                return DescentStep::Done;
            }
            SetQuestion::Items(self.range, last_of(&mut self.listed))
        } else {
            SetQuestion::Children(self.range, last_of(&mut self.open))
        };
        self.asked = Some(question.clone());
        DescentStep::Ask(question)
    }

    /// Handles both nodes' responses to the last request.
    pub(crate) fn take(&mut self, own: SetAnswer, peer: SetAnswer) -> Result<(), InvalidAnswer> {
        match (self.asked.take(), own, peer) {
            (
                Some(SetQuestion::Children(_, spans)),
                SetAnswer::Children(own),
                SetAnswer::Children(peer),
            ) => {
                let complete = own.len() == spans.len() && peer.len() == spans.len();
                complete.then_some(()).ok_or(InvalidAnswer)?;
                // If the request also covered a child span, that span's own entry says more than
                // its digest here. But if the digests are equal, or the span is empty on one node,
                // it is settled as a whole.
                let asked: BTreeSet<_> = spans.iter().copied().collect();
                let mut whole = BTreeSet::new();
                for ((span, own), peer) in spans.into_iter().zip(own).zip(peer) {
                    let is_whole = whole.contains(&span);
                    for ((child, own), peer) in span.children().zip(own).zip(peer) {
                        if is_whole
                            || (asked.contains(&child)
                                && (own == peer || own.count == 0 || peer.count == 0))
                        {
                            whole.insert(child);
                        }
                        if !is_whole && (whole.contains(&child) || !asked.contains(&child)) {
                            self.compare(child, own, peer);
                        }
                    }
                }
                Ok(())
            }
            (Some(SetQuestion::Items(_, spans)), SetAnswer::Items(own), SetAnswer::Items(peer)) => {
                let complete = own.len() == spans.len() && peer.len() == spans.len();
                let fits =
                    |(span, items): (&TimeSpan, &Vec<SketchItem>)| self.are_in_order(*span, items);
                (complete && spans.iter().zip(&peer).all(fits))
                    .then_some(())
                    .ok_or(InvalidAnswer)?;
                for (own, peer) in own.into_iter().zip(peer) {
                    let own = BTreeSet::from_iter(own);
                    let peer = BTreeSet::from_iter(peer);
                    self.found.add(
                        own.difference(&peer).copied(),
                        peer.difference(&own).copied(),
                    );
                }
                Ok(())
            }
            _ => Err(InvalidAnswer),
        }
    }

    fn compare(&mut self, span: TimeSpan, own: SpanDigest, peer: SpanDigest) {
        let all = |count| WantedRecords::All(self.range, span, count);
        match (own.count, peer.count) {
            _ if own == peer => {}
            (mine, 0) => self.found.mine.push(all(mine)),
            (0, theirs) => self.found.theirs.push(all(theirs)),
            (mine, theirs) if span.is_leaf() || mine.saturating_add(theirs) <= LISTED_MAX => {
                self.listed.push(span)
            }
            _ => self.open.push(span),
        }
    }

    /// Whether the items are strictly ascending, and lie within the span and the partition range.
    fn are_in_order(&self, span: TimeSpan, items: &[SketchItem]) -> bool {
        let belongs = |item: &SketchItem| {
            let is_in_time = (span.first().ms()..=span.last().ms()).contains(&item.ms())
                || item.ms() == SketchItem::MS_MAX;
            self.range.contains(item.home()) && is_in_time
        };
        items.iter().all(belongs) && items.is_sorted_by(|one, next| one < next)
    }
}

/// Removes and returns as many spans from the end as fit in one request.
fn last_of(spans: &mut Vec<TimeSpan>) -> Vec<TimeSpan> {
    spans.split_off(spans.len().saturating_sub(SPANS_MAX))
}
