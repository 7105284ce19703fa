//! Erasing: the body of a record goes, its id stays taken for ever.
//!
//! Nothing here removes a byte: compaction does, once the index counts the body as erased, and
//! [a purge](crate::store::maintenance::purge).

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

/// What stays of a record.
struct ErasedRemains {
    home: Home,
    stamp: Stamp,
    signatures: [u8; 32],
    /// Where its body is, for a rebuild that cannot read it.
    lost: Option<LostRecord>,
}

/// What an erasure finds.
enum KnownRemains {
    /// It was carried out before.
    Erased(ErasedRecord),
    /// There is a body, or was one.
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
    /// Erases the body of a record: an `erased` frame is durable and the body can no longer be
    /// found when this returns. It leaves the log when [`crate::store::StoreMaintenance::compact`]
    /// has rewritten its segment. Erasing again changes nothing and returns the first erasure.
    /// `eraser` is the key that ordered it, `at` when. The signatures digest of a record that is
    /// damaged is all zero. All hints of the id in the log go too, also where nothing else is known
    /// of it. Cost: two syncs; of a damaged record a look at the whole index besides.
    ///
    /// # Errors
    ///
    /// [`EraseError::NotFound`] for an id that is not known here, and the others.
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

    /// Carries out erasures that were ordered for all stores of a cluster. Every copy of a record
    /// in this store goes, and the remnant is the same in all of them. Of a record that is not
    /// known here the id is taken if it is `owned`, or if its home moved away: files of the index
    /// may still name its subject. Cost: two syncs for each that is new.
    ///
    /// # Errors
    ///
    /// As [`StoreWriter::merge`]; to say them again is harmless.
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
                // One whose both copies are damaged stays erased as well.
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
        // Once more, in a batch of its own: a damaged frame must not bring the record back.
        self.write(writer, &[frame], &BTreeSet::new())?;
        Ok(())
    }

    /// Takes over erasures that were made in other stores, of records that this one need not know:
    /// their ids are taken for ever. Cost: two syncs, unless all are known.
    ///
    /// # Errors
    ///
    /// As [`StoreWriter::merge`]; to say them again is harmless.
    pub fn take_erasures(&mut self, erasures: &[ErasedRecord]) -> Result<(), AppendError> {
        let shared = Arc::clone(self.shared());
        let mut writer = shared.writer();
        shared.must_be_ready()?;
        let mut frames = Vec::with_capacity(erasures.len());
        for erasure in erasures {
            if !matches!(
                shared
                    .lookup_left(&erasure.id)
                    .map_err(AppendError::Index)?,
                IdLookup::Erased(_)
            ) {
                frames.push(Frame::from(erasure));
            }
        }
        // Twice, as in [`StoreWriter::erase`].
        for _ in 0..if frames.is_empty() { 0 } else { 2 } {
            self.write(&mut writer, &frames, &BTreeSet::new())?;
        }
        Ok(())
    }

    /// Ends the open segment if a body of the id is in it: only a sealed one can be rewritten
    /// without it.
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
    /// What an erasure of an id finds.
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

    /// What is known of an id, also if it was dropped with its home and is still in the index.
    fn lookup_left(&self, id: &RecordId) -> Result<IdLookup, ReadError> {
        self.id_entry_left(id)?
            .map_or(Ok(IdLookup::Absent), |entry| self.lookup_at(id, &entry))
    }

    /// Where the log holds bodies of `id`, as far as it is known: the record, its hint, and those
    /// not needed any more.
    fn bodies_of(&self, id: &RecordId) -> Result<Vec<LogPosition>, ReadError> {
        let record = self.id_entry_left(id)?.map(|entry| entry.position);
        let hint = self.hint_of(id)?.map(|(_, entry)| entry.position);
        let superseded = self
            .superseded_of(id)?
            .into_iter()
            .map(|(position, _)| position);
        Ok(record.into_iter().chain(hint).chain(superseded).collect())
    }

    /// The `superseded` entries of `id`: where the frame is, and what is known of it if it was a
    /// hint.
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
    fn read_retired(
        &self,
        id: &RecordId,
        position: LogPosition,
        length: u32,
        stamp: Stamp,
    ) -> Result<Option<StoredRecord>, ReadError> {
        let owned = match self.log.read(position, length) {
            Err(log::FrameReadError::Damaged(_) | log::FrameReadError::Gone(_)) => return Ok(None),
            read => read?,
        };
        let (Frame::Hint(record) | Frame::Record(record)) = owned.frame() else {
            return Ok(None);
        };
        Ok(StoredRecord::new(&record, stamp).filter(|record| record.id() == *id))
    }

    /// What stays of a record that is only kept for others, or was, or that was dropped with its
    /// home, as long as the log holds its body.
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
        let Some((
            position,
            RetiredHint {
                home,
                stamp,
                length,
            },
        )) = kept.or(retired)
        else {
            return Err(EraseError::NotFound);
        };
        Ok(
            match self
                .read_retired(id, position, length, stamp)
                .map_err(AppendError::Index)?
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
