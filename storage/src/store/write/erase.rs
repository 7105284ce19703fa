//! Erasure removes a record's body, and blocks its id permanently.
//!
//! This module only logs the erasure. Compaction then removes the body, and [a
//! purge](crate::store::maintenance::purge) removes its other traces.

use super::append::StoreWriter;
use crate::index::entry::IdEntry;
use crate::index::entry::hint::HintEntry;
use crate::log::{self, ArchiveKind, Frame, LogPosition, LostRecord};
use crate::store::entries::dropped_home::DroppedHome;
use crate::store::entries::element::UNREADABLE;
use crate::store::entries::summary::{RetiredHint, superseded, superseded_position};
use crate::store::error::{AppendError, EraseError, ReadError};
use crate::store::read::lookup::IdLookup;
use crate::store::shared::state::{IndexWriter, SharedStore};
use crate::stored::StoredRecord;
use model::{AgentId, ErasedRecord, Home, RecordId, Stamp, Timestamp};
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;

/// The metadata that a record's tombstone keeps.
struct ErasedRemains {
    home: Home,
    stamp: Stamp,
    signatures: [u8; 32],
    /// The location of the record's frame if it is damaged. It is logged with the erasure, so that
    /// a rebuilt index can still find the body.
    lost: Option<LostRecord>,
}

/// The state of a record that is about to be erased.
enum KnownRemains {
    /// The record is already erased.
    Erased(ErasedRecord),
    /// The record is not erased yet; this is the metadata for its tombstone.
    Body(ErasedRemains),
}

impl ErasedRemains {
    fn of(record: &StoredRecord) -> Self {
        let home = record.home();
        let stamp = record.stamp();
        let signatures = record.signatures_digest();
        Self {
            home,
            stamp,
            signatures,
            lost: None,
        }
    }

    fn unread(lost: LostRecord) -> Self {
        Self {
            home: lost.home,
            stamp: lost.stamp,
            signatures: UNREADABLE,
            lost: Some(lost),
        }
    }
}

impl From<&ErasedRecord> for Frame<'static> {
    fn from(erased: &ErasedRecord) -> Self {
        Self::Erased {
            home: erased.home,
            stamp: erased.stamp,
            id: erased.id,
            signatures: erased.signatures,
            eraser: erased.eraser,
            erased_at: erased.at,
        }
    }
}

impl StoreWriter {
    /// Erases a record's body on behalf of `eraser` at time `at`. On return, the erasure is durable
    /// and the body cannot be read. Its bytes leave the log once
    /// [`crate::store::StoreMaintenance::compact`] rewrites the segment. Erasing again returns the
    /// first erasure.
    ///
    /// Hints with this id are erased too, even if the store does not own the record. A damaged
    /// record gets an all-zero signatures digest. Costs two syncs, plus a scan of the index if the
    /// record is damaged.
    ///
    /// # Errors
    ///
    /// Returns [`EraseError::NotFound`] for an unknown id. Also fails if the erasure cannot be
    /// written, or an earlier one is unreadable.
    pub fn erase(
        &mut self,
        id: RecordId,
        eraser: AgentId,
        at: Timestamp,
    ) -> Result<ErasedRecord, EraseError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        let ErasedRemains {
            home,
            stamp,
            signatures,
            lost,
        } = match shared.remains(&id)? {
            KnownRemains::Erased(erasure) => return Ok(erasure),
            KnownRemains::Body(remains) => remains,
        };
        let erasure = ErasedRecord {
            id,
            home,
            stamp,
            signatures,
            eraser,
            at,
        };
        self.write_erasure(&mut writer, &erasure, lost)?;
        Ok(erasure)
    }

    /// Applies cluster-wide erasures, so that every store has the same tombstones. Each erasure
    /// comes with whether this node owns its partition. Costs two syncs per new erasure.
    ///
    /// All local copies of a record are erased. An unknown id gets a tombstone if its partition is
    /// owned, or was dropped, since index files may still contain its subject.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::merge`]. Retrying is safe.
    pub fn carry_out_erasures(
        &mut self,
        erasures: &[(ErasedRecord, bool)],
    ) -> Result<(), AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        for (erasure, is_owned) in erasures {
            let was_owned = shared.dropped(erasure.home) != DroppedHome::NONE;
            let lost = match shared.remains(&erasure.id) {
                // A record stays erased even if both copies of its erasure are damaged.
                Ok(KnownRemains::Erased(_)) | Err(EraseError::Damaged(_)) => continue,
                Ok(KnownRemains::Body(remains)) => remains.lost,
                Err(EraseError::NotFound) if *is_owned || was_owned => None,
                Err(EraseError::NotFound) => continue,
                Err(EraseError::Append(error)) => return Err(error),
            };
            self.write_erasure(&mut writer, erasure, lost)?;
        }
        Ok(())
    }

    fn write_erasure(
        &mut self,
        writer: &mut IndexWriter,
        erasure: &ErasedRecord,
        lost: Option<LostRecord>,
    ) -> Result<(), AppendError> {
        let frame = Frame::from(erasure);
        self.free_for_compaction(writer, &erasure.id)?;
        let frames: Vec<_> = lost.map(Frame::Lost).into_iter().chain([frame]).collect();
        self.write(writer, &frames, &BTreeSet::new())?;
        // Write the erasure again in a separate batch, so that one damaged frame cannot restore the
        // record.
        self.write(writer, &[frame], &BTreeSet::new())?;
        Ok(())
    }

    /// Stores tombstones from other stores, which block their ids permanently, even if the records
    /// are unknown here. Costs two syncs, unless all are already erased.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`StoreWriter::merge`]. Retrying is safe.
    pub fn take_erasures(&mut self, erasures: &[ErasedRecord]) -> Result<(), AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        let (short, others): (Vec<_>, Vec<_>) =
            erasures.iter().copied().partition(ErasedRecord::is_short);
        let mut frames = Vec::with_capacity(others.len());
        for erasure in &others {
            if !matches!(
                shared
                    .lookup_left(&erasure.id)
                    .map_err(AppendError::Index)?,
                IdLookup::Erased(_)
            ) {
                frames.push(Frame::from(erasure));
            }
        }
        // Write the erasures twice, as [`StoreWriter::erase`] does.
        for _ in 0..if frames.is_empty() { 0 } else { 2 } {
            self.write(&mut writer, &frames, &BTreeSet::new())?;
        }
        self.take_short(&mut writer, &short)
    }

    /// Seals the open segment if it holds a body of `id`, since only sealed segments can be
    /// compacted.
    fn free_for_compaction(
        &mut self,
        writer: &mut IndexWriter,
        id: &RecordId,
    ) -> Result<(), AppendError> {
        let open = self.open_segment();
        let places = self.shared().bodies_of(id).map_err(AppendError::Index)?;
        if places.iter().any(|position| position.segment == open) {
            self.end_segment(writer)?;
        }
        Ok(())
    }
}

impl SharedStore {
    /// Returns the existing erasure of `id`, or the metadata needed to write one.
    fn remains(&self, id: &RecordId) -> Result<KnownRemains, EraseError> {
        Ok(KnownRemains::Body(
            match self.lookup_left(id).map_err(AppendError::Index)? {
                IdLookup::Erased(erasure) => return Ok(KnownRemains::Erased(erasure)),
                IdLookup::Absent => self.remains_of_hint(id)?,
                IdLookup::Found(record) => ErasedRemains::of(&record),
                IdLookup::Damaged(position) => {
                    match self.id_entry_left(id).map_err(AppendError::Index)? {
                        Some(IdEntry {
                            position,
                            length,
                            home,
                            stamp,
                            kind,
                            erased: false,
                        }) => ErasedRemains::unread(LostRecord {
                            home,
                            stamp,
                            position,
                            length,
                            kind: Some(kind),
                            id: *id,
                        }),
                        _ => return Err(EraseError::Damaged(position)),
                    }
                }
            },
        ))
    }

    /// Looks up an id, even if its record was dropped and is awaiting removal from the index.
    pub(super) fn lookup_left(&self, id: &RecordId) -> Result<IdLookup, ReadError> {
        self.id_entry_left(id)?
            .map_or(Ok(IdLookup::Absent), |entry| self.lookup_at(id, &entry))
    }

    /// The known log positions of the bodies of `id`: the record, its hint, and superseded frames.
    fn bodies_of(&self, id: &RecordId) -> Result<Vec<LogPosition>, ReadError> {
        let record = self.id_entry_left(id)?.map(|entry| entry.position);
        let hint = self.hint_of(id)?.map(|(_, entry)| entry.position);
        let superseded = self
            .superseded_of(id)?
            .into_iter()
            .map(|(position, _)| position);
        Ok(record.into_iter().chain(hint).chain(superseded).collect())
    }

    /// The positions of the superseded frames of `id`, with metadata for hints and dropped records.
    fn superseded_of(
        &self,
        id: &RecordId,
    ) -> Result<Vec<(LogPosition, Option<RetiredHint>)>, ReadError> {
        self.with_index(|index| {
            let mut found = Vec::new();
            index.scan(&superseded(id), &[], &mut |key, value| {
                found.extend(
                    superseded_position(key).map(|position| (position, RetiredHint::decode(value))),
                );
                ControlFlow::Continue(())
            })?;
            Ok(found)
        })
    }

    /// The record in a frame that is not needed any more; `None` if the frame is damaged or gone.
    pub(super) fn read_retired(
        &self,
        position: LogPosition,
        RetiredHint { stamp, length, .. }: RetiredHint,
    ) -> Result<Option<StoredRecord>, ReadError> {
        let owned = match self.log.read(position, length) {
            Err(log::FrameReadError::Damaged(_) | log::FrameReadError::Gone(_)) => return Ok(None),
            read => read?,
        };
        let (Frame::Hint(record) | Frame::Record(record)) = owned.frame() else {
            return Ok(None);
        };
        Ok(StoredRecord::new(&record, stamp))
    }

    /// Returns the tombstone metadata for a record that exists only as a hint, a delivered hint or
    /// a dropped record whose body is still in the log.
    fn remains_of_hint(&self, id: &RecordId) -> Result<ErasedRemains, EraseError> {
        let hint = self.hint_of(id).map_err(AppendError::Index)?;
        let kept = hint.map(
            |(
                home,
                HintEntry {
                    position,
                    length,
                    stamp,
                    ..
                },
            )| {
                (
                    position,
                    RetiredHint {
                        home,
                        stamp,
                        length,
                    },
                )
            },
        );
        let superseded = self.superseded_of(id).map_err(AppendError::Index)?;
        let retired = superseded
            .into_iter()
            .rev()
            .find_map(|(position, retired)| Some((position, retired?)));
        let Some((position, retired)) = kept.or(retired) else {
            return Err(EraseError::NotFound);
        };
        let RetiredHint {
            home,
            stamp,
            length,
        } = retired;
        let read = self.read_retired(position, retired);
        Ok(
            match read
                .map_err(AppendError::Index)?
                .filter(|it| it.id() == *id)
            {
                Some(record) => ErasedRemains::of(&record),
                None => {
                    let is_there = matches!(
                        self.log.read(position, length),
                        Err(log::FrameReadError::Damaged(_))
                    );
                    let lost = LostRecord {
                        home,
                        stamp,
                        position,
                        length,
                        kind: Some(ArchiveKind::Opaque),
                        id: *id,
                    };
                    ErasedRemains {
                        lost: Some(lost).filter(|_| is_there),
                        ..ErasedRemains::unread(lost)
                    }
                }
            },
        )
    }
}
