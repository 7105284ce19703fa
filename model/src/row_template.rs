//! A template: the bytes that the archives of a row have in common, with holes for the others.
//! The log stores rows in this form, and nodes send them so.
//!
//! An rkyv archive has its strings and lists first, and its fixed fields last. So the archives of
//! one row begin alike, with authors and subject, and their ends agree in most places, such as the
//! time and the source. An absent field is a run of zeros. A template finds all that by comparing
//! bytes, and knows no layout.
//!
//! Invariant: a template holds only bytes that every archive of its row has. So it needs no change
//! when one of them is erased.

use crate::varint::{push_length, take_length};
use std::cell::OnceCell;

/// The shortest stretch of bytes that is worth a run of its own.
const RUN_BYTES_MIN: usize = 3;
/// The number of bits in a run's header that hold its kind. The others hold its length.
const KIND_BITS: u32 = 2;
/// The number of holes for which room is reserved.
const PLACES_USUAL: usize = 16;

/// An encoded list of runs, which is known to be well-formed.
#[derive(Clone, Debug)]
pub struct RowTemplate<'a> {
    runs: &'a [u8],
    /// Made for the first archive that is restored.
    blank: OnceCell<BlankArchive>,
    /// The total length of the holes. A cell has at least this many bytes.
    pub hole_bytes: usize,
    /// The length of the shortest archive that fits the template.
    pub archive_bytes_min: usize,
}

/// The shortest archive of a template, with zeros in its holes.
#[derive(Clone, Debug)]
struct BlankArchive {
    bytes: Vec<u8>,
    /// The offset and the length of each place that a cell fills; `None` for its surplus.
    places: Vec<(usize, Option<usize>)>,
    /// The offset of the surplus, if the template has one.
    surplus_at: Option<usize>,
}

/// A stretch of an archive.
#[derive(Clone, Copy, Debug)]
enum TemplateRun<'a> {
    Zeros(usize),
    Shared(&'a [u8]),
    /// The cell supplies this many bytes.
    Hole(usize),
    /// The cell supplies all bytes that its holes do not need. A template has at most one such run.
    Surplus,
}

/// Encodes the template of `archives`.
pub fn encode(archives: &[&[u8]]) -> Vec<u8> {
    let Some((first, others)) = archives.split_first() else {
        return Vec::new();
    };
    let mut runs = Vec::with_capacity(first.len());
    if others.is_empty() {
        // A lone archive stays in its cell, which needs the room for a tombstone anyway.
        push_around_zeros(first, |bytes| TemplateRun::Hole(bytes.len()), &mut runs);
        return runs;
    }
    let common_start = |other: &&[u8]| {
        let pairs = first.iter().zip(*other);
        pairs.take_while(|(one, other)| one == other).count()
    };
    let head = others.iter().map(common_start).min().unwrap_or_default();
    push_around_zeros(first.split_at(head).0, TemplateRun::Shared, &mut runs);
    TemplateRun::Surplus.push(&mut runs);

    let shortest = archives.iter().map(|archive| archive.len()).min();
    let mut tail = last_bytes(first, shortest.unwrap_or_default() - head);
    for stretch in shared_places(tail, others).chunk_by(|one, next| one == next) {
        let bytes = tail.split_off(..stretch.len()).unwrap_or_default();
        if stretch.first() == Some(&true) {
            push_around_zeros(bytes, TemplateRun::Shared, &mut runs);
        } else {
            TemplateRun::Hole(bytes.len()).push(&mut runs);
        }
    }
    runs
}

/// Says for each byte of `tail` whether it lies in a long stretch that all `others` have too, at
/// the same distance from their ends.
fn shared_places(tail: &[u8], others: &[&[u8]]) -> Vec<bool> {
    let mut places = vec![true; tail.len()];
    for other in others {
        let pairs = tail.iter().zip(last_bytes(other, tail.len()));
        for (is_shared, (one, other)) in places.iter_mut().zip(pairs) {
            *is_shared &= one == other;
        }
    }
    for stretch in places.chunk_by_mut(|one, next| one == next) {
        if stretch.len() < RUN_BYTES_MIN {
            stretch.fill(false);
        }
    }
    places
}

fn last_bytes(bytes: &[u8], count: usize) -> &[u8] {
    bytes.split_at(bytes.len() - count).1
}

/// Appends a run for each long stretch of zeros in `bytes`, and `other` runs for the bytes between.
fn push_around_zeros<'a>(
    mut bytes: &'a [u8],
    other: impl Fn(&'a [u8]) -> TemplateRun<'a>,
    runs: &mut Vec<u8>,
) {
    while !bytes.is_empty() {
        let mut windows = bytes.array_windows();
        let start = windows.position(|window| *window == [0; RUN_BYTES_MIN]);
        let (before, rest) = bytes.split_at(start.unwrap_or(bytes.len()));
        let zeros = rest.iter().take_while(|byte| **byte == 0).count();
        if !before.is_empty() {
            other(before).push(runs);
        }
        if zeros > 0 {
            TemplateRun::Zeros(zeros).push(runs);
        }
        bytes = rest.split_at(zeros).1;
    }
}

impl<'a> RowTemplate<'a> {
    /// Checks an encoded template; `None` if it is malformed.
    pub fn parse(runs: &'a [u8]) -> Option<Self> {
        let mut hole_bytes = 0_usize;
        let mut other_bytes = 0_usize;
        let mut surpluses = 0;
        let mut rest = runs;
        while !rest.is_empty() {
            match TemplateRun::take(&mut rest)? {
                TemplateRun::Zeros(length) => other_bytes = other_bytes.checked_add(length)?,
                TemplateRun::Shared(bytes) => other_bytes = other_bytes.checked_add(bytes.len())?,
                TemplateRun::Hole(length) => hole_bytes = hole_bytes.checked_add(length)?,
                TemplateRun::Surplus => surpluses += 1,
            }
        }
        (surpluses <= 1).then_some(Self {
            runs,
            blank: OnceCell::new(),
            hole_bytes,
            archive_bytes_min: hole_bytes.checked_add(other_bytes)?,
        })
    }

    /// The number of bytes that a cell needs for `archive`, which is one of the template's own.
    pub fn cell_bytes(&self, archive: &[u8]) -> usize {
        self.hole_bytes + archive.len() - self.archive_bytes_min
    }

    /// Appends the bytes of `archive` that the template lacks to `cell`.
    pub fn strip(&self, mut archive: &[u8], cell: &mut Vec<u8>) {
        let surplus = archive.len() - self.archive_bytes_min;
        let mut next = |length: usize| archive.split_off(..length).unwrap_or_default();
        for run in self.runs() {
            match run {
                TemplateRun::Zeros(length) => _ = next(length),
                TemplateRun::Shared(bytes) => _ = next(bytes.len()),
                TemplateRun::Hole(length) => cell.extend_from_slice(next(length)),
                TemplateRun::Surplus => cell.extend_from_slice(next(surplus)),
            }
        }
    }

    /// Restores the archive of `cell` into `archive`: the inverse of [`RowTemplate::strip`].
    pub fn fill(&self, mut cell: &[u8], archive: &mut Vec<u8>) {
        let blank = self.blank.get_or_init(|| self.blank());
        let surplus = (blank.surplus_at).map_or(0, |_| cell.len().saturating_sub(self.hole_bytes));
        let (head, tail) = blank.bytes.split_at(blank.surplus_at.unwrap_or(0));
        archive.clear();
        archive.reserve(self.archive_bytes_min + surplus);
        archive.extend_from_slice(head);
        archive.resize(head.len() + surplus, 0);
        archive.extend_from_slice(tail);
        let mut shift = 0;
        for &(offset, hole) in &blank.places {
            let place = offset + shift..offset + shift + hole.unwrap_or(surplus);
            if let Some((own, place)) = cell.split_off(..place.len()).zip(archive.get_mut(place)) {
                place.copy_from_slice(own);
            }
            shift += hole.map_or(surplus, |_| 0);
        }
    }

    fn blank(&self) -> BlankArchive {
        let mut blank = BlankArchive {
            bytes: vec![0; self.archive_bytes_min],
            places: Vec::with_capacity(PLACES_USUAL),
            surplus_at: None,
        };
        let mut offset = 0;
        for run in self.runs() {
            offset += match run {
                TemplateRun::Zeros(length) => length,
                TemplateRun::Shared(bytes) => {
                    if let Some(place) = blank.bytes.get_mut(offset..offset + bytes.len()) {
                        place.copy_from_slice(bytes);
                    }
                    bytes.len()
                }
                TemplateRun::Hole(length) => {
                    blank.places.push((offset, Some(length)));
                    length
                }
                TemplateRun::Surplus => {
                    blank.places.push((offset, None));
                    blank.surplus_at = Some(offset);
                    0
                }
            };
        }
        blank
    }

    fn runs(&self) -> impl Iterator<Item = TemplateRun<'a>> {
        let mut rest = self.runs;
        std::iter::from_fn(move || TemplateRun::take(&mut rest))
    }
}

impl<'a> TemplateRun<'a> {
    fn push(self, runs: &mut Vec<u8>) {
        let header = match self {
            Self::Zeros(length) => length << KIND_BITS,
            Self::Shared(bytes) => bytes.len() << KIND_BITS | 1,
            Self::Hole(length) => length << KIND_BITS | 2,
            Self::Surplus => 3,
        };
        push_length(runs, header);
        if let Self::Shared(bytes) = self {
            runs.extend_from_slice(bytes);
        }
    }

    fn take(runs: &mut &'a [u8]) -> Option<Self> {
        let header = take_length(runs)?;
        let length = header >> KIND_BITS;
        match header % (1 << KIND_BITS) {
            0 => Some(Self::Zeros(length)),
            1 => runs.split_off(..length).map(Self::Shared),
            2 => Some(Self::Hole(length)),
            _ => (length == 0).then_some(Self::Surplus),
        }
    }
}
