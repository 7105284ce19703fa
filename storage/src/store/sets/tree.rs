//! Reads the partitions' Merkle trees: the sums of time spans, and the elements in a span.
//!
//! [`model::tree`] defines the spans. Spans longer than an hour are summed from the hourly sums,
//! spans down to 16 s from a cache ([`crate::store::sums::stretches`]), and shorter spans from
//! their elements. No records are read.

use crate::index::Index;
use crate::store::entries::element::{HomeElement, behind, from_stamp, scan};
use crate::store::error::ReadError;
use crate::store::read::reader::StoreReader;
use crate::store::shared::state::{IndexNeeds, SharedStore};
use crate::store::sums::hourly_sums::{hour_of, visit_hours};
use crate::store::sums::set_sums::CutoffHours;
use crate::store::sums::stretches::STRETCH_DEPTH;
use model::set::{SetKey, SetLeaf, SetSum};
use model::tree::TimeSpan;
use model::{Home, RecordId, Stamp};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, RangeBounds};

impl StoreReader {
    /// Returns the sums of the sixteen children of each span, in the order of `spans`. They cover
    /// the elements of all `homes` stamped at or before `until`; a leaf span's children are empty.
    /// Without concurrent writes they add up to [`StoreReader::root`]; concurrent changes may or
    /// may not be counted.
    ///
    /// Spans longer than an hour cost a scan of each partition's hourly sums. Spans longer than 16
    /// s cost a scan of their hour's elements, which is then cached. Shorter spans cost a scan of
    /// their own elements. The hour of `until` is scanned too, unless `until` ends one of the last
    /// 64 seconds and follows the last start. Appends are not blocked. A partition being removed
    /// ([`StoreReader::going`]) costs a lookup per element.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
    pub fn children(
        &self,
        homes: &BTreeSet<Home>,
        spans: &[TimeSpan],
        until: Stamp,
    ) -> Result<Vec<[SetSum; TimeSpan::CHILDREN]>, ReadError> {
        let mut sums = SpanSums::new(self.set_key(), spans);
        for home in homes {
            let is_going = self.shared.index_with(IndexNeeds::Postings, |index, _| {
                let is_going = self.shared.dropped(*home).is_going();
                let hours = self
                    .shared
                    .sums()
                    .hours_at_cutoff(*home, until)
                    .filter(|_| !is_going);
                hours.map_or(Ok(()), |hours| {
                    sums.add_home((&self.shared, index), *home, &hours, until)
                })?;
                Ok(is_going)
            })?;
            if is_going {
                for element in self
                    .shared
                    .elements_held(*home, Vec::new(), until, usize::MAX)?
                {
                    sums.add(element.stamp, element.leaf, ..);
                }
            }
        }
        Ok(spans.iter().map(|span| sums.children_of(span)).collect())
    }

    /// Returns up to `limit` elements of `home` in `span` that follow `after` and are stamped at or
    /// before `until`, ordered by stamp and id. A shorter page is the last. Elements that change
    /// between pages may be missed or seen twice.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreReader::root`].
    pub fn elements_in(
        &self,
        home: Home,
        span: TimeSpan,
        after: Option<(Stamp, RecordId)>,
        until: Stamp,
        limit: usize,
    ) -> Result<Vec<HomeElement>, ReadError> {
        let from = behind(home, after).max(from_stamp(home, span.first()));
        self.shared
            .elements_held(home, from, until.min(span.last()), limit)
    }
}

impl SharedStore {
    /// Returns the sums of the 16-second spans in one hour of a partition, computing and caching
    /// them if needed.
    fn stretches(
        &self,
        index: &dyn Index,
        home: Home,
        hour: TimeSpan,
    ) -> Result<BTreeMap<TimeSpan, SetSum>, ReadError> {
        let known = self.sums().stretches(home, hour);
        let since = match known {
            Ok(known) => return Ok(known),
            Err(since) => since,
        };
        let mut sums = BTreeMap::<TimeSpan, SetSum>::new();
        scan(
            index,
            home,
            &from_stamp(home, hour.first()),
            hour.last(),
            &mut |element| {
                sums.entry(TimeSpan::of(element.stamp, STRETCH_DEPTH))
                    .or_default()
                    .add(&self.place.set_key, element.leaf);
                ControlFlow::Continue(())
            },
        )?;
        self.sums().keep_stretches(home, hour, &sums, since);
        Ok(sums)
    }
}

/// Accumulates checksums for the children of the requested Merkle tree nodes. Each node is a time
/// span.
struct SpanSums {
    key: SetKey,
    spans: BTreeMap<TimeSpan, [SetSum; TimeSpan::CHILDREN]>,
    depths: BTreeSet<u8>,
    /// The requested Merkle tree time spans that are longer than an hour, excluding those nested in
    /// another.
    long: BTreeSet<TimeSpan>,
    /// The hours that contain a requested Merkle tree time span of more than 16 s and at most an
    /// hour.
    hours: BTreeSet<TimeSpan>,
    /// The requested Merkle tree time spans of 16 s or less, excluding those nested in another.
    short: BTreeSet<TimeSpan>,
}

impl SpanSums {
    fn new(key: SetKey, spans: &[TimeSpan]) -> Self {
        let (long, others) = spans
            .iter()
            .partition::<BTreeSet<TimeSpan>, _>(|span| span.depth() < TimeSpan::HOUR_DEPTH);
        let (in_hours, short) = others
            .into_iter()
            .partition::<BTreeSet<TimeSpan>, _>(|span| span.depth() < STRETCH_DEPTH);
        Self {
            key,
            spans: spans
                .iter()
                .map(|span| (*span, [SetSum::ZERO; TimeSpan::CHILDREN]))
                .collect(),
            depths: spans.iter().map(|span| span.depth()).collect(),
            long: outermost(long),
            hours: in_hours.iter().map(|span| hour_of(span.first())).collect(),
            short: outermost(short),
        }
    }

    /// Adds a partition's elements up to `until`. `hours` holds its in-memory sums, which were read
    /// before the index so that an hour that ends meanwhile is not counted twice.
    fn add_home(
        &mut self,
        (shared, index): (&SharedStore, &dyn Index),
        home: Home,
        hours: &CutoffHours,
        until: Stamp,
    ) -> Result<(), ReadError> {
        hours
            .known
            .iter()
            .for_each(|(hour, sum)| self.add_hour(*hour, *sum));
        for span in self.long.clone() {
            let last = hour_of(span.last().min(until));
            visit_hours(index, home, hour_of(span.first()), &mut |hour, sum| {
                if hour > last || hour >= hours.first {
                    return ControlFlow::Break(());
                }
                if Some(hour) != hours.cut {
                    self.add_hour(hour, sum);
                }
                ControlFlow::Continue(())
            })?;
        }
        let cut = hours.cut.filter(|cut| {
            self.long
                .iter()
                .any(|span| is_in(*cut, span.depth(), *span))
        });
        let is_cut =
            |span: &TimeSpan| cut.is_some_and(|cut| is_in(*span, TimeSpan::HOUR_DEPTH, cut));
        for hour in self.hours.clone().into_iter().filter(|hour| !is_cut(hour)) {
            let in_hour = TimeSpan::HOUR_DEPTH..STRETCH_DEPTH;
            for (stretch, sum) in shared.stretches(index, home, hour)? {
                if stretch.last() <= until {
                    self.add_sum(stretch.first(), sum, in_hour.clone());
                } else {
                    scan(
                        index,
                        home,
                        &from_stamp(home, stretch.first()),
                        until,
                        &mut |element| {
                            self.add(element.stamp, element.leaf, in_hour.clone());
                            ControlFlow::Continue(())
                        },
                    )?;
                    break;
                }
            }
        }
        let gone_over: Vec<TimeSpan> = self
            .short
            .iter()
            .filter(|span| !is_cut(span))
            .copied()
            .chain(cut)
            .collect();
        for span in gone_over {
            let depths = if Some(span) == cut {
                0..
            } else {
                STRETCH_DEPTH..
            };
            scan(
                index,
                home,
                &from_stamp(home, span.first()),
                until.min(span.last()),
                &mut |element| {
                    self.add(element.stamp, element.leaf, depths.clone());
                    ControlFlow::Continue(())
                },
            )?;
        }
        Ok(())
    }

    /// Adds a record's hash to the checksums of the requested time spans that contain `stamp`, at
    /// the given Merkle tree depths.
    fn add(&mut self, stamp: Stamp, leaf: SetLeaf, depths: impl RangeBounds<u8>) {
        let mut sum = SetSum::ZERO;
        sum.add(&self.key, leaf);
        self.add_sum(stamp, sum, depths);
    }

    /// Adds an hour's sum to the requested spans that are longer than an hour.
    fn add_hour(&mut self, hour: TimeSpan, sum: SetSum) {
        self.add_sum(hour.first(), sum, ..TimeSpan::HOUR_DEPTH);
    }

    fn add_sum(&mut self, stamp: Stamp, sum: SetSum, depths: impl RangeBounds<u8>) {
        for depth in self.depths.range(depths) {
            let span = TimeSpan::of(stamp, *depth);
            if let Some(children) = self.spans.get_mut(&span)
                && let Some(child) = span
                    .child_of(stamp)
                    .and_then(|child| children.get_mut(child))
            {
                *child = child.plus(sum);
            }
        }
    }

    fn children_of(&self, span: &TimeSpan) -> [SetSum; TimeSpan::CHILDREN] {
        self.spans.get(span).copied().unwrap_or_default()
    }
}

/// Whether `span` equals or lies within `other`, which is at `depth`.
fn is_in(span: TimeSpan, depth: u8, other: TimeSpan) -> bool {
    span.depth() >= depth && TimeSpan::of(span.first(), depth) == other
}

/// Returns the spans that are not contained in another of `spans`.
fn outermost(spans: BTreeSet<TimeSpan>) -> BTreeSet<TimeSpan> {
    let is_within = |span: &TimeSpan| {
        (0..span.depth()).any(|depth| spans.contains(&TimeSpan::of(span.first(), depth)))
    };
    spans
        .iter()
        .filter(|span| !is_within(span))
        .copied()
        .collect()
}
