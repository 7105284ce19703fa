//! Reading the trees of the homes' sets: sums of stretches of time, and the elements in one.
//!
//! It compares nothing and knows no other node; no record is read for it. [`model::tree`] defines
//! the stretches. Stretches longer than an hour are added up from the hours, those down to 16 s
//! from the cached sums of an hour that was asked about ([`crate::store::sums::stretches`]),
//! shorter ones from the elements in them.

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
    /// The sums of the sixteen stretches in each of `spans`, over all of `homes` together, of what
    /// is stamped at or before `until`; in the order of `spans`. Nothing is in a leaf. As long as
    /// nothing is written they add up to [`StoreReader::root`]; concurrent changes may be counted
    /// or not.
    ///
    /// Cost: one pass over the hours of each home in those of the spans that are longer than an
    /// hour; one over the elements of an hour when it is first asked about spans in it that are
    /// longer than 16 s, and one over the elements in the others. Where `until` is not the last
    /// stamp of one of the last 64 seconds or lies before the last start, also one over the
    /// elements of its hour. Appends go on; but a home that is [`StoreReader::going`] costs a look
    /// at each element.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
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

    /// The elements of `home` in `span` behind `after`, stamped at or before `until`, in the order
    /// of stamp and id, at most `limit`. A page shorter than `limit` is the last. Elements that
    /// change while pages are read may be missed or seen twice.
    ///
    /// # Errors
    ///
    /// As [`StoreReader::root`].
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
    /// The sums of the stretches in an hour of a home.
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

/// Adds up what is in the children of some spans.
struct SpanSums {
    key: SetKey,
    spans: BTreeMap<TimeSpan, [SetSum; TimeSpan::CHILDREN]>,
    depths: BTreeSet<u8>,
    /// Those of the spans longer than an hour that lie in no other one.
    long: BTreeSet<TimeSpan>,
    /// The hours in which those lie that are as long, or longer than 16 s.
    hours: BTreeSet<TimeSpan>,
    /// Those of the others that lie in no other one of them.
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

    /// Adds what a home has up to `until`, of which this is known in memory: it was looked up
    /// before the index is, so that an hour that ends meanwhile is not counted twice.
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

    /// Adds an element to the spans of these depths.
    fn add(&mut self, stamp: Stamp, leaf: SetLeaf, depths: impl RangeBounds<u8>) {
        let mut sum = SetSum::ZERO;
        sum.add(&self.key, leaf);
        self.add_sum(stamp, sum, depths);
    }

    /// Adds an hour to the spans that are longer.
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

/// Whether a span is in `other`, which is at `depth`, or is that one.
fn is_in(span: TimeSpan, depth: u8, other: TimeSpan) -> bool {
    span.depth() >= depth && TimeSpan::of(span.first(), depth) == other
}

/// Those of the spans that lie in no other one of them.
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
