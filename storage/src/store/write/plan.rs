//! Plans the writes of one call: decides on each record before anything is written.
//!
//! It looks up each id and assigns no stamp; the frames follow from the plan. An id gets at most
//! one frame for each role, however often the call names it.
//!
//! The rule, in both roles: the smaller stamp and the bytewise smaller signatures stay, in whatever
//! order they come, as far as the [`MergeTerms`] allow. Only an erased id takes nothing.

use super::merge_terms::MergeTerms;
use crate::log::{self, Frame};
use crate::store::error::{AppendError, ReadError};
use crate::store::read::lookup::IdLookup;
use crate::store::shared::state::SharedStore;
use crate::stored::RecordArchive;
use model::{Home, Record, RecordId, Signature, Stamp, StoreRole};
use std::collections::{BTreeMap, BTreeSet};

/// A record, and its archive if that is at hand.
type OfferedRecord<'a> = (&'a Record, Option<&'a RecordArchive>);

/// What is decided on one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RecordVerdict {
    /// It is new, and at this place in the plan.
    Created(usize),
    /// It was known, and is at this place.
    Exists(usize),
    /// It was erased.
    Erased,
    /// It does not fit in a segment.
    TooLarge,
}

/// What is to be written of an id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum IdWrite {
    Nothing,
    Stamp,
    Body,
}

/// An id in one role, as the call leaves it.
#[derive(Debug)]
struct HeldId {
    role: StoreRole,
    id: RecordId,
    home: Home,
    /// `None` while the clock has to give it one.
    stamp: Option<Stamp>,
    signatures: Vec<Signature>,
    /// The archive of the body with these signatures, if it is at hand; that of a hint is.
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

    /// The frame with the body, if that is at hand.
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

    /// What is to be written, if something is.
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

    /// Whether the frame with the body is at most so many bytes long.
    fn fits(&self, bytes_max: usize) -> bool {
        self.body_frame(Stamp::ZERO)
            .is_none_or(|frame| frame.length() <= bytes_max)
    }
}

/// See the module.
#[derive(Debug)]
pub(super) struct MergePlan {
    held: Vec<HeldId>,
    /// Where in `held` an id is.
    places: BTreeMap<(StoreRole, RecordId), usize>,
    /// The ids that have no entry in the index.
    pub(super) unknown: BTreeSet<RecordId>,
    /// The longest frame that the log takes, in bytes.
    frame_bytes_max: usize,
}

impl MergePlan {
    /// Nothing yet.
    pub(super) fn new(frame_bytes_max: usize) -> Self {
        Self {
            held: Vec::new(),
            places: BTreeMap::new(),
            unknown: BTreeSet::new(),
            frame_bytes_max,
        }
    }

    /// Decides on a record under the stamp of `terms`, or, if it is new and that is `None`, under
    /// one that the clock is to give.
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
            // A record that the disk lost comes back with the envelope.
            KnownId::Damaged { stamp: first } => {
                let least = stamp.map_or(first, |stamp| stamp.min(first));
                self.add(offered, role, Some(least), RecordVerdict::Exists)
            }
        }
    }

    /// Gives a stamp to every record that has none; `next` is asked in the order of the call.
    ///
    /// # Errors
    ///
    /// The first of `next`.
    pub(super) fn stamp<E>(&mut self, mut next: impl FnMut() -> Result<Stamp, E>) -> Result<(), E> {
        for held in self.held.iter_mut().filter(|held| held.stamp.is_none()) {
            held.stamp = Some(next()?);
        }
        Ok(())
    }

    /// The stamp at a place of the plan.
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

    /// What is to be written, in the order of the call; nothing of a record without a stamp.
    pub(super) fn frames(&self) -> impl Iterator<Item = Frame<'_>> {
        self.held.iter().filter_map(HeldId::frame)
    }

    /// An id that the plan holds is named again: keeps the smaller stamp and the smaller
    /// signatures.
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

    /// A record that is written, if it fits in a segment.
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

/// What the store holds of an id in one role.
pub(super) enum KnownId {
    /// It has no entry.
    No,
    /// It has an entry, and there is no record of it any more.
    Gone,
    Erased,
    Sound {
        stamp: Stamp,
        signatures: Vec<Signature>,
        /// Of a hint.
        body: Option<RecordArchive>,
    },
    Damaged {
        stamp: Stamp,
    },
}

impl SharedStore {
    fn known(&self, id: &RecordId) -> Result<KnownId, ReadError> {
        let Some(entry) = self.id_entry_left(id)? else {
            return Ok(KnownId::No);
        };
        if self.dropped(entry.home).takes(&entry) {
            return Ok(KnownId::Gone);
        }
        let stamp = entry.stamp;
        Ok(match self.lookup_at(id, &entry) {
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
