//! Plans the writes of one call: decides on each record before anything is written.
//!
//! Planning looks up each id but assigns no stamp, and the frames follow from the plan. An id gets
//! at most one frame per role (owned or hint), however often it appears in the call.
//!
//! In both roles, the smaller stamp and the bytewise smaller signatures win regardless of arrival
//! order, as far as the [`MergeTerms`] allow. Nothing is written for an erased id.

use super::merge_terms::MergeTerms;
use crate::log::{self, Frame};
use crate::store::entries::id::IdSearch;
use crate::store::error::{AppendError, ReadError};
use crate::store::read::lookup::IdLookup;
use crate::store::shared::state::{IndexNeeds, SharedStore};
use crate::stored::RecordArchive;
use model::{Home, Record, RecordId, Signature, Stamp, StoreRole};
use std::collections::{BTreeMap, BTreeSet};

/// A record, with its archive if already encoded.
type OfferedRecord<'a> = (&'a Record, Option<&'a RecordArchive>);

/// The planned outcome for one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RecordVerdict {
    /// The record is new. Holds its slot in the plan.
    Created(usize),
    /// The record is already stored or planned. Holds its slot in the plan.
    Exists(usize),
    /// The record was erased earlier.
    Erased,
    /// The record does not fit in a segment.
    TooLarge,
}

/// The kind of frame to write for an id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum IdWrite {
    Nothing,
    Stamp,
    Body,
}

/// The planned state of an id in one role (owned or hint).
#[derive(Debug)]
struct HeldId {
    role: StoreRole,
    id: RecordId,
    home: Home,
    /// The record's stamp; `None` until the clock assigns one.
    stamp: Option<Stamp>,
    signatures: Vec<Signature>,
    /// The encoded record, with the signatures planned for it, if available. Always present for a
    /// hint.
    body: Option<RecordArchive>,
    write: IdWrite,
}

impl HeldId {
    fn new(
        (record, archive): OfferedRecord<'_>,
        role: StoreRole,
        stamp: Option<Stamp>,
    ) -> Result<Self, AppendError> {
        let body = match archive {
            Some(archive) => archive.clone(),
            None => RecordArchive::of(record.envelope()).map_err(AppendError::Archive)?,
        };
        let signatures = record.envelope().signatures().to_vec();
        Ok(Self {
            role,
            id: record.id(),
            home: record.home(),
            stamp,
            signatures,
            body: Some(body),
            write: IdWrite::Body,
        })
    }

    /// Builds the `Record` or `Hint` frame; `None` if the archive is not available.
    fn body_frame(&self, stamp: Stamp) -> Option<Frame<'_>> {
        let RecordArchive { kind, bytes } = self.body.as_ref()?;
        let record = log::RecordFrame {
            home: self.home,
            stamp,
            kind: *kind,
            id: self.id,
            archive: bytes,
        };
        Some(match self.role {
            StoreRole::Owned => Frame::Record(record),
            StoreRole::Hint => Frame::Hint(record),
        })
    }

    /// The frame to write for this id, if any.
    fn frame(&self) -> Option<Frame<'_>> {
        let stamp = self.stamp?;
        match self.write {
            IdWrite::Nothing => None,
            IdWrite::Stamp => Some(Frame::Stamp {
                home: self.home,
                stamp,
                id: self.id,
            }),
            IdWrite::Body => self.body_frame(stamp),
        }
    }

    /// Whether the record's frame is at most `bytes_max` bytes long.
    fn fits(&self, bytes_max: usize) -> bool {
        self.body_frame(Stamp::ZERO)
            .is_none_or(|frame| frame.length() <= bytes_max)
    }
}

/// The planned writes of one append or merge.
#[derive(Debug)]
pub(super) struct MergePlan {
    held: Vec<HeldId>,
    /// The slot in `held` for each role and id.
    places: BTreeMap<(StoreRole, RecordId), usize>,
    /// The ids that have no entry in the index.
    pub(super) unknown: BTreeSet<RecordId>,
    /// The log's maximum frame length in bytes.
    frame_bytes_max: usize,
}

impl MergePlan {
    pub(super) fn new(frame_bytes_max: usize) -> Self {
        Self {
            held: Vec::new(),
            places: BTreeMap::new(),
            unknown: BTreeSet::new(),
            frame_bytes_max,
        }
    }

    /// Adds a record to the plan, and returns its outcome. A new record without a stamp in `terms`
    /// is stamped later.
    pub(super) fn admit(
        &mut self,
        shared: &SharedStore,
        offered: OfferedRecord<'_>,
        role: StoreRole,
        terms: MergeTerms,
    ) -> Result<RecordVerdict, AppendError> {
        let (record, _) = offered;
        let stamp = terms.stamp;
        if let Some(place) = self.places.get(&(role, record.id())).copied() {
            return self.again(place, offered, terms);
        }
        let known = match role {
            StoreRole::Owned => shared.known(&record.id()),
            StoreRole::Hint => shared.known_hint(record.home(), &record.id()),
        };
        match known.map_err(AppendError::Index)? {
            KnownId::No => {
                if role == StoreRole::Owned {
                    self.unknown.insert(record.id());
                }
                self.add(offered, role, stamp, RecordVerdict::Created)
            }
            KnownId::Gone => self.add(offered, role, stamp, RecordVerdict::Created),
            KnownId::Erased => Ok(RecordVerdict::Erased),
            KnownId::Sound {
                stamp: first,
                signatures,
                body,
            } => {
                let id = record.id();
                let home = record.home();
                let write = IdWrite::Nothing;
                let place = self.keep(HeldId {
                    role,
                    id,
                    home,
                    stamp: Some(first),
                    signatures,
                    body,
                    write,
                });
                self.again(place, offered, terms)
            }
            KnownId::Damaged { stamp: first } if terms.is_exact(Some(first)) => {
                self.add(offered, role, stamp, RecordVerdict::Exists)
            }
            // The incoming envelope repairs the damaged record.
            KnownId::Damaged { stamp: first } => {
                let least = stamp.map_or(first, |stamp| stamp.min(first));
                self.add(offered, role, Some(least), RecordVerdict::Exists)
            }
        }
    }

    /// Stamps each unstamped record by calling `next`, in input order.
    ///
    /// # Errors
    ///
    /// Returns the first error from `next`.
    pub(super) fn stamp<E>(&mut self, mut next: impl FnMut() -> Result<Stamp, E>) -> Result<(), E> {
        for held in self.held.iter_mut().filter(|held| held.stamp.is_none()) {
            held.stamp = Some(next()?);
        }
        Ok(())
    }

    /// The stamp of the record in slot `place`.
    pub(super) fn stamp_at(&self, place: usize) -> Stamp {
        self.held
            .get(place)
            .and_then(|held| held.stamp)
            .unwrap_or_default()
    }

    /// Whether nothing is to be written.
    pub(super) fn is_empty(&self) -> bool {
        self.held.iter().all(|held| held.write == IdWrite::Nothing)
    }

    /// The frames to write, in input order. Unstamped records are skipped.
    pub(super) fn frames(&self) -> impl Iterator<Item = Frame<'_>> {
        self.held.iter().filter_map(HeldId::frame)
    }

    /// Merges another copy of a planned id, keeping the smaller stamp and signatures as far as
    /// `terms` allow.
    fn again(
        &mut self,
        place: usize,
        offered: OfferedRecord<'_>,
        terms: MergeTerms,
    ) -> Result<RecordVerdict, AppendError> {
        let (record, _) = offered;
        let Some(held) = self.held.get_mut(place) else {
            return Ok(RecordVerdict::Exists(place));
        };
        if terms.is_exact(held.stamp)
            && (held.stamp != terms.stamp
                || record.envelope().signatures() != held.signatures.as_slice())
        {
            let exactly = HeldId::new(offered, held.role, terms.stamp)?;
            if exactly.fits(self.frame_bytes_max) {
                *held = exactly;
            }
            return Ok(RecordVerdict::Exists(place));
        }
        match (held.stamp, terms.stamp) {
            (Some(kept), Some(stamp)) if stamp < kept => {
                held.stamp = Some(stamp);
                held.write = if held.body.is_some() {
                    IdWrite::Body
                } else {
                    IdWrite::Stamp
                };
            }
            (None, Some(stamp)) => held.stamp = Some(stamp),
            (Some(_) | None, _) => {}
        }
        if !terms.may_change(held.stamp) {
            return Ok(RecordVerdict::Exists(place));
        }
        #[cfg(feature = "planted")]
        if planted::is(planted::PlantedBug::FirstEnvelopeStays) {
            return Ok(RecordVerdict::Exists(place));
        }
        if record.envelope().signatures() < held.signatures.as_slice() {
            let again = HeldId::new(offered, held.role, held.stamp)?;
            if again.fits(self.frame_bytes_max) {
                *held = again;
            }
        }
        Ok(RecordVerdict::Exists(place))
    }

    /// Plans to write a record's body, if it fits in a segment.
    fn add(
        &mut self,
        offered: OfferedRecord<'_>,
        role: StoreRole,
        stamp: Option<Stamp>,
        verdict: impl Fn(usize) -> RecordVerdict,
    ) -> Result<RecordVerdict, AppendError> {
        let held = HeldId::new(offered, role, stamp)?;
        Ok(if held.fits(self.frame_bytes_max) {
            verdict(self.keep(held))
        } else {
            RecordVerdict::TooLarge
        })
    }

    fn keep(&mut self, held: HeldId) -> usize {
        let place = self.held.len();
        self.places.insert((held.role, held.id), place);
        self.held.push(held);
        place
    }
}

/// The stored state of an id in one role (owned or hint).
pub(super) enum KnownId {
    /// The id has no index entry.
    No,
    /// The record is not stored, but indexing it takes a lookup: it was dropped and still has its
    /// entry, or another id begins like its own.
    Gone,
    Erased,
    Sound {
        stamp: Stamp,
        signatures: Vec<Signature>,
        /// The encoded record, loaded only for hints.
        body: Option<RecordArchive>,
    },
    Damaged {
        stamp: Stamp,
    },
}

impl SharedStore {
    fn known(&self, id: &RecordId) -> Result<KnownId, ReadError> {
        let search = self.index_with(IndexNeeds::Ids, |index, _| {
            Ok(IdSearch::of(id, &|key| index.get(key))?)
        });
        let entry = match search? {
            IdSearch::Found(record) => record.entry,
            IdSearch::OnlyOthers => return Ok(KnownId::Gone),
            IdSearch::NoBucket => return Ok(KnownId::No),
        };
        if self.dropped(entry.home).takes(&entry) {
            return Ok(KnownId::Gone);
        }
        let stamp = entry.stamp;
        Ok(match self.lookup_at(id, &entry) {
            Ok(IdLookup::Found(record)) if self.notes.hides(&record) => KnownId::Erased,
            Ok(IdLookup::Found(record)) => KnownId::Sound {
                stamp,
                signatures: record.signatures(),
                body: None,
            },
            Ok(IdLookup::Erased(_)) => KnownId::Erased,
            Ok(IdLookup::Absent) => KnownId::Gone,
            Ok(IdLookup::Damaged(_)) if entry.erased => KnownId::Erased,
            Ok(IdLookup::Damaged(_)) | Err(ReadError::Archive(_)) => KnownId::Damaged { stamp },
            Err(error) => return Err(error),
        })
    }

    fn known_hint(&self, home: Home, id: &RecordId) -> Result<KnownId, ReadError> {
        if self.id_entry(id)?.is_some_and(|entry| entry.erased) {
            return Ok(KnownId::Erased);
        }
        let Some(entry) = self.hint_entry(home, id)? else {
            return Ok(KnownId::No);
        };
        let stamp = entry.stamp;
        Ok(match self.read_hint(id, &entry)? {
            None => KnownId::Damaged { stamp },
            Some(kept) => {
                let body = RecordArchive {
                    kind: kept.kind(),
                    bytes: kept.archive().to_vec().into(),
                };
                KnownId::Sound {
                    stamp,
                    signatures: kept.signatures(),
                    body: Some(body),
                }
            }
        })
    }
}
