//! Merges the records of the fetched segments into the new node's store.
//!
//! Tombstones go first, so that no erased body is stored. Hints go last, and change the stamp of no
//! record that an owner had.
//!
//! A restore to an earlier time has all erasures. But it keeps the effect of an erased record only
//! if it would have had that record.

use super::RestoreFault;
use super::download::DownloadedSegment;
use crate::backup::reading::BackupReading;
use crate::settings::Settings;
use model::acceptance::{KeyCache, accept_batch_with};
use model::canonical::signatures_digest;
use model::erasure::{ErasureNote, named_subjects};
use model::{Envelope, ErasedRecord, Record, RecordId, Stamp, StoreRole};
use node_world::World;
use std::sync::Arc;
use storage::log::{Frame, RecordFrame, SEGMENT_BYTES_LIMIT, frames_in_copy};
use storage::space::{DiskReserve, DiskWork, index_bytes_of_record};
use storage::store::{IdLookup, IncomingRecord, MergeOutcome, RecordSource, StoreWriter};
use storage::stored::StoredRecord;

/// How many records are merged at once.
const PAGE: usize = 1_024;

/// Copies the records of several logs to one store.
pub(super) struct RestoredUnion<'a> {
    world: &'a World,
    settings: &'a Settings,
    store: &'a mut StoreWriter,
    reading: &'a BackupReading,
    /// Records stamped after this time are not restored.
    until: Stamp,
    keys: KeyCache,
    /// The records that are yet to be verified and merged, with their stamps.
    page: Vec<(Stamp, Envelope)>,
    /// The number of intact frames whose records are malformed, or wrongly signed.
    pub(super) unusable: u64,
}

impl<'a> RestoredUnion<'a> {
    pub(super) fn new(
        world: &'a World,
        settings: &'a Settings,
        store: &'a mut StoreWriter,
        reading: &'a BackupReading,
        until: Stamp,
    ) -> Self {
        Self {
            world,
            settings,
            store,
            reading,
            until,
            keys: KeyCache::default(),
            page: Vec::new(),
            unusable: 0,
        }
    }

    /// Stores the `ordered` erasures and those in the backups, and then all other records.
    pub(super) fn unite(
        &mut self,
        segments: &[DownloadedSegment],
        ordered: &[ErasedRecord],
        progress: &mut dyn FnMut(&str),
    ) -> Result<(), RestoreFault> {
        let survey = &self.reading.survey;
        let is_restored = |it: &&ErasedRecord| ErasureNote::counts_at(it, self.until);
        let ordered = Vec::from_iter(ordered.iter().filter(is_restored).copied());
        let mut tombstones =
            Vec::from_iter(survey.tombstones.values().filter(is_restored).copied());
        // Short tombstones share a frame only within a partition.
        tombstones.sort_by_key(|it| (it.home, it.stamp));
        for some in ordered.chunks(PAGE).chain(tombstones.chunks(PAGE)) {
            self.store.take_erasures(some)?;
        }
        for (number, segment) in (1..).zip(segments) {
            let count = segments.len();
            progress(&format!(
                "copying the records of segment {number} of {count}"
            ));
            self.each_frame(segment, Self::take_record)?;
        }
        for segment in segments.iter().filter(|segment| segment.has_hints) {
            self.each_frame(segment, Self::take_hint)?;
        }
        // A stand-in is accepted when its original is erased, which may be after the restored time.
        for (id, stand_in) in &survey.stand_ins {
            let reader = self.store.reader();
            let is_needed = reader.erasure_notes(|notes| notes.stood_in_for(*id).is_some());
            if is_needed && matches!(reader.get(id)?, IdLookup::Absent) {
                self.page.push(stand_in.clone());
            }
        }
        self.merge()
    }

    fn each_frame(
        &mut self,
        segment: &DownloadedSegment,
        take: fn(&mut Self, &Frame<'_>) -> Result<(), RestoreFault>,
    ) -> Result<(), RestoreFault> {
        let bytes = (self.world.disk).read_small(&segment.path, SEGMENT_BYTES_LIMIT.into())?;
        let mut taken = Ok(());
        frames_in_copy(&bytes, &mut |frame| {
            if taken.is_ok() {
                taken = take(self, &frame);
            }
        })?;
        taken.and_then(|()| self.merge())
    }

    fn take_record(&mut self, frame: &Frame<'_>) -> Result<(), RestoreFault> {
        let Frame::Record(record) = frame else {
            return Ok(());
        };
        let stamp = self.reading.survey.stamp_of(&record.id, record.stamp);
        self.offer(record, |held| held.map_or(stamp, |held| held.min(stamp)))
    }

    fn take_hint(&mut self, frame: &Frame<'_>) -> Result<(), RestoreFault> {
        let Frame::Hint(hint) = frame else {
            return Ok(());
        };
        self.offer(hint, |held| held.unwrap_or(hint.stamp))
    }

    /// Queues a record, unless the store has it in the same form. `stamp_for` chooses its stamp,
    /// given the one that it has in the store.
    fn offer(
        &mut self,
        record: &RecordFrame<'_>,
        stamp_for: impl FnOnce(Option<Stamp>) -> Stamp,
    ) -> Result<(), RestoreFault> {
        let held = match self.store.reader().get(&record.id)? {
            IdLookup::Found(held) => Some(held),
            IdLookup::Absent | IdLookup::Damaged(_) => None,
            IdLookup::Erased(_) => return Ok(()),
        };
        let stamp = stamp_for(held.as_ref().map(StoredRecord::stamp));
        let is_held = held.is_some_and(|it| it.stamp() == stamp && it.archive() == record.archive);
        if is_held || stamp > self.until {
            return Ok(());
        }
        let Some(envelope) = StoredRecord::new(record, stamp).and_then(|it| it.to_envelope())
        else {
            self.unusable += 1;
            return Ok(());
        };
        if let Some(note) = self.erasure_of_subject(&envelope, stamp) {
            return Ok(self.store.take_erasures(&[ErasedRecord {
                id: record.id,
                home: record.home,
                stamp,
                signatures: signatures_digest(envelope.signatures()),
                ..*note
            }])?);
        }
        self.page.push((stamp, envelope));
        if self.page.len() >= PAGE {
            self.merge()?;
        }
        Ok(())
    }

    /// The note that a subject of this record was erased after the record had arrived. The cluster
    /// that erased the subject has no tombstones for the records that it lacked.
    fn erasure_of_subject(&self, envelope: &Envelope, stamp: Stamp) -> Option<&'a ErasedRecord> {
        let tombstones = Some(&self.reading.survey.tombstones).filter(|it| !it.is_empty())?;
        let ids =
            named_subjects(envelope.body()).map(|it| RecordId::of_erased_subject(it.as_str()));
        ids.filter_map(|id| tombstones.get(&id))
            .find(|note| note.stamp > stamp)
    }

    /// Verifies the queued records, and stores them.
    fn merge(&mut self) -> Result<(), RestoreFault> {
        // The first check knew only the number of records, and long subjects need a larger index.
        let disk = Arc::clone(&self.world.disk);
        let reserve = DiskReserve::new(disk, self.settings.disk_free_bytes_min);
        let index_bytes = |(_, envelope): &(Stamp, Envelope)| {
            let [subject, _] = envelope.body().subjects();
            index_bytes_of_record(subject.map_or(0, |it| it.as_str().len() as u64))
        };
        let page_bytes = self.page.iter().map(index_bytes).sum();
        for folder in [self.settings.wal_folder(), self.settings.db_folder()] {
            reserve.check(DiskWork::Restore, &folder, page_bytes)?;
        }
        let (stamps, envelopes): (Vec<_>, Vec<_>) = self.page.drain(..).unzip();
        let accepted = accept_batch_with(envelopes, &mut self.keys);
        self.unusable += accepted.iter().filter(|it| it.is_err()).count() as u64;
        let incoming = |(stamp, record): (Stamp, Record)| IncomingRecord {
            record,
            archive: None,
            stamp,
            role: StoreRole::Owned,
            source: RecordSource::Owner { settled: None },
        };
        let records = stamps
            .into_iter()
            .zip(accepted)
            .filter_map(|(stamp, record)| Some((stamp, record.ok()?)));
        let wall_ms = self.world.clock.wall_ms();
        let merged = self.store.merge(records.map(incoming).collect(), wall_ms)?;
        if merged.iter().any(|it| matches!(it, MergeOutcome::Ahead)) {
            return Err(
                "the backup has records with stamps ahead of this machine's clock: set the clock"
                    .into(),
            );
        }
        Ok(())
    }
}
