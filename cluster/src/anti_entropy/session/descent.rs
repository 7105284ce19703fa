//! Compares the Merkle trees of two nodes from the root down, and finds the records that only one
//! of them has.
//!
//! It sends no question itself. Memory is bounded: it holds at most one level of differences below
//! [`SPANS_MAX`] time spans at a time, and a limited number of findings.

use crate::anti_entropy::question::{SPANS_MAX, SetAnswer, SetQuestion, WantedRecords};
use model::sketch::SketchItem;
use model::tree::{SpanDigest, TimeSpan};
use model::{HomeRange, Stamp};
use std::collections::BTreeSet;

/// A time span is listed once both nodes together have at most this many elements in it.
const LISTED_MAX: u64 = 32;
/// From this many differing spans on, in which both nodes have elements, differences are scattered.
const SCATTERED_MIN: usize = 12;
/// Findings are transferred once there are this many.
const FOUND_MAX: usize = 4_096;

/// An answer that does not match the question, or that no set can give.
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

/// The next step of a descent.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum DescentStep {
    /// Put this question to both nodes.
    Ask(SetQuestion),
    /// Transfer the findings first, since there are many; then continue.
    Pause,
    /// The whole range has been examined.
    Done,
    /// The differences are scattered: there are better ways to find them.
    Scattered,
}

/// See the module.
#[derive(Clone, Debug)]
pub(crate) struct MerkleDescent {
    range: HomeRange,
    /// Whether to continue even if differences are scattered.
    is_thorough: bool,
    /// Spans in which both nodes have elements, and not the same; the deepest are last.
    open: Vec<TimeSpan>,
    /// Such spans with few enough elements to be listed.
    listed: Vec<TimeSpan>,
    /// The question that waits for its answers.
    asked: Option<SetQuestion>,
    pub(crate) found: OneSidedRecords,
}

impl MerkleDescent {
    /// Begins with the root and, in the same question, all spans that contain `near`. If one node
    /// lacks all records after `near`, this question finds them.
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

    /// Takes both answers to the last question.
    pub(crate) fn take(&mut self, own: SetAnswer, peer: SetAnswer) -> Result<(), InvalidAnswer> {
        match (self.asked.take(), own, peer) {
            (
                Some(SetQuestion::Children(_, spans)),
                SetAnswer::Children(own),
                SetAnswer::Children(peer),
            ) => {
                let complete = own.len() == spans.len() && peer.len() == spans.len();
                complete.then_some(()).ok_or(InvalidAnswer)?;
                // If a child span was asked about as well, its own answer says more than its digest
                // here. But if the digests are equal, or one node has nothing there, the span is
                // settled as a whole.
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

    /// Whether a valid set can have these items in a span, as far as the items show.
    fn are_in_order(&self, span: TimeSpan, items: &[SketchItem]) -> bool {
        let belongs = |item: &SketchItem| {
            let is_in_time = (span.first().ms()..=span.last().ms()).contains(&item.ms())
                || item.ms() == SketchItem::MS_MAX;
            self.range.contains(item.home()) && is_in_time
        };
        items.iter().all(belongs) && items.is_sorted_by(|one, next| one < next)
    }
}

/// Removes as many spans from the end as one question may name.
fn last_of(spans: &mut Vec<TimeSpan>) -> Vec<TimeSpan> {
    spans.split_off(spans.len().saturating_sub(SPANS_MAX))
}
