//! Remembers at which stamps recent batches changed the global partition, so that a cache reads
//! only those records again.

use crate::index::IndexBatch;
use crate::index::entry::RecordEntry;
use crate::index::entry::set::elements_of;
use model::{Home, Stamp};
use std::collections::{BTreeSet, VecDeque};
use std::ops::RangeInclusive;

/// Maximum number of remembered spans. Beyond that, the two oldest spans are merged.
const SPANS_MAX: usize = 1_024;
/// Changes of one batch that are further apart than this get separate spans.
const GAP_MS_MAX: u64 = 1_000;

/// The changes to the global partition since the store was opened. The batches that change this
/// partition are numbered from 1.
#[derive(Debug, Default)]
pub(crate) struct GlobalChanges {
    /// The stamps of the changed elements, each span with its batch, the oldest batch first.
    spans: VecDeque<(u64, RangeInclusive<Stamp>)>,
    /// The last batch that readers may see.
    pub(crate) begun: u64,
    /// The last batch that readers are certain to see.
    pub(crate) applied: u64,
    /// The last batch that removed a record without leaving an element for it.
    last_removal: u64,
}

impl GlobalChanges {
    /// Notes a batch that is about to be applied.
    pub(super) fn begin(&mut self, batch: &IndexBatch) {
        let prefix = elements_of(Home::GLOBAL);
        let changes = Vec::from_iter(batch.changes_under(&prefix).filter_map(|(key, value)| {
            let (place, id) = RecordEntry::decode_key(key)?;
            Some((place.stamp, id, value.is_some()))
        }));
        self.begun += u64::from(!changes.is_empty());
        // A record that gets another stamp is deleted under one key and put under another.
        let deleted = changes.iter().filter(|(.., is_put)| !is_put);
        let mut removed = BTreeSet::from_iter(deleted.map(|(_, id, _)| id));
        for (stamp, id, _) in changes.iter().filter(|(.., is_put)| *is_put) {
            removed.remove(id);
            self.note(*stamp);
        }
        if !removed.is_empty() {
            self.last_removal = self.begun;
        }
    }

    /// Notes that the batch has been applied.
    pub(super) fn finish(&mut self) {
        self.applied = self.begun;
    }

    /// Notes a change that may concern any record, between two batches.
    pub(super) fn forget(&mut self) {
        self.begun += 1;
        self.last_removal = self.begun;
        self.finish();
    }

    /// Returns ascending, disjoint spans that hold every element that changed after `batch`. `None`
    /// if a record has been removed since.
    pub(crate) fn after(&self, batch: u64) -> Option<Vec<RangeInclusive<Stamp>>> {
        let newer = self.spans.iter().rev().take_while(|(it, _)| *it > batch);
        let mut spans = Vec::from_iter(newer.map(|(_, span)| span.clone()));
        spans.sort_by_key(|span| *span.start());
        spans.dedup_by(|next, kept| {
            let overlaps = next.start() <= kept.end();
            if overlaps {
                *kept = covering(kept, next);
            }
            overlaps
        });
        (self.last_removal <= batch).then_some(spans)
    }

    fn note(&mut self, stamp: Stamp) {
        match self.spans.back_mut() {
            Some((batch, span))
                if *batch == self.begun && stamp.ms() <= span.end().ms() + GAP_MS_MAX =>
            {
                *span = covering(span, &(stamp..=stamp));
            }
            Some(_) | None => self.spans.push_back((self.begun, stamp..=stamp)),
        }
        if self.spans.len() > SPANS_MAX
            && let Some((_, oldest)) = self.spans.pop_front()
            && let Some((_, next)) = self.spans.front_mut()
        {
            *next = covering(&oldest, next);
        }
    }
}

fn covering(one: &RangeInclusive<Stamp>, other: &RangeInclusive<Stamp>) -> RangeInclusive<Stamp> {
    *one.start().min(other.start())..=*one.end().max(other.end())
}
