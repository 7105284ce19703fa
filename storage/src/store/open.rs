//! Opens and closes a store: decides whether the index can be used, and writes the note for the
//! next start.
//!
//! The index is derived and never trusted blindly. After a clean stop its folder must hold, byte
//! for byte, the files that the note lists. After any other it is opened with panics caught,
//! brought up to the end of the log, and compared with it. In every other case it is set aside and
//! rebuilt. No path here can lose a record: the log is opened first, and alone.

use super::append::StoreWriter;
use super::check::CheckProgress;
use super::dropped::DroppedHome;
use super::error::{ReadError, StoreError};
use super::hints::hints_by_home;
use super::hours::all_sums;
use super::note::{IndexCondition, IndexNote};
use super::rebuild::STEP_FRAMES;
use super::shared::{IndexWriter, SharedStore, StorePlace, StoreState};
use super::summary::{IndexSummary, about, only_the_key_differs};
use super::{OpenReport, RebuildReason, Store, StoreReader, StoreSetup};
use crate::disk::is_full;
use crate::index::{Index, IndexError, folder};
use crate::log::{DamageKind, LogError, LogPosition, LogRecovery, LogWriter};
use model::clock::HybridClock;
use model::{Home, Stamp};
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

/// Of the frames that opening may read, one in so many is read to check an index that is in use
/// already.
const CHECKED_SHARE: u64 = 10;

impl Store {
    /// Opens the store in its two folders, or makes one there.
    ///
    /// Returns when reads and writes are possible, or when `open_frames_max` frames were read to
    /// get there; then the rest is for [`super::StoreMaintenance::step`], and until that is done
    /// writes and queries are refused.
    ///
    /// # Errors
    ///
    /// [`StoreError`]. An index that does not open is no error: it is set aside and rebuilt.
    pub fn open(setup: StoreSetup) -> Result<(StoreWriter, StoreReader, OpenReport), StoreError> {
        let StoreSetup {
            disk,
            wal_dir,
            db_dir,
            engine,
            settings,
            store_id_seed,
            had_log,
            set_key,
            wall_ms,
        } = setup;
        let noted = IndexNote::read(&*disk, &wal_dir).ok().flatten();
        // If no segment says any more which store it is of, the note does.
        let store_id = noted.as_ref().map_or(store_id_seed, |noted| noted.store);
        let (mut log, mut recovery) =
            LogWriter::open(Arc::clone(&disk), &wal_dir, settings.log, store_id)?;
        if engine.has_folder() {
            folder::remove_leftovers(&db_dir);
        }
        let was_there =
            had_log || noted.is_some() || engine.has_folder() && folder::is_used(&db_dir);
        if recovery.created && was_there {
            remember_loss(&mut log, &mut recovery)?;
        }
        #[cfg(feature = "planted")]
        let mut recovery = match planted::is(planted::PlantedBug::CeilingForgotten) {
            true => LogRecovery {
                ceiling: Stamp::ZERO,
                ..recovery
            },
            false => recovery,
        };
        let clock = HybridClock::restore(
            recovery.ceiling,
            recovery.greatest_stamp,
            settings.clock_offset_ms_max,
        );
        let last = clock
            .last()
            .max(Stamp::new(wall_ms, 0).unwrap_or(Stamp::ZERO));
        let held_until = recovery.greatest_stamp;
        let place = StorePlace {
            disk,
            wal_dir,
            db_dir,
            engine,
            settings,
            set_key,
            held_until,
        };
        let shared = Arc::new(SharedStore::new(
            place,
            log.reader(),
            log.compactor(),
            last,
            clock,
        ));
        let mut counted_before = Vec::new();
        let (rebuilt, lost) =
            shared.ready_the_index(&mut log, &mut recovery, &mut counted_before)?;
        if recovery.missing().next().is_some() {
            shared.forget_what_was_closed();
        }
        if let Some(reason) = rebuilt
            .as_ref()
            .filter(|reason| !matches!(reason, RebuildReason::NoIndex))
        {
            tracing::warn!(
                %reason,
                state = ?shared.state(),
                "the index was set aside and is rebuilt from the log"
            );
        }
        let checking = shared.checking();
        let report = OpenReport {
            recovery,
            rebuilt,
            state: shared.state(),
            checking,
            lost,
            counted_before,
        };
        let reader = StoreReader::new(Arc::clone(&shared));
        Ok((StoreWriter::new(log, shared), reader, report))
    }
}

/// What is to be done about the index that is there.
enum IndexPlan {
    /// It may be opened.
    Keep {
        /// The number of its folder.
        number: u32,
        /// Whether its files are exactly those of the last clean stop.
        trusted: bool,
    },
    /// It may not.
    Rebuild(RebuildReason),
}

impl SharedStore {
    /// Puts a fit index in use, within the limits of the settings. Returns why it was rebuilt, if
    /// it was, and how many records it knows that were in missing segments.
    fn ready_the_index(
        &self,
        log: &mut LogWriter,
        recovery: &mut LogRecovery,
        counted_before: &mut Vec<(Home, u64)>,
    ) -> Result<(Option<RebuildReason>, u64), StoreError> {
        let mut writer = self.writer();
        let mut reason = match self.plan()? {
            IndexPlan::Keep { .. } if recovery.created => Some(RebuildReason::AheadOfLog),
            IndexPlan::Keep { number, trusted } => {
                self.open_kept(&mut writer, number, trusted, recovery, counted_before)?
            }
            IndexPlan::Rebuild(reason) => Some(reason),
        };
        // Only what is durable in the log gets into the index: the log had it once.
        if matches!(reason, Some(RebuildReason::AheadOfLog)) && !recovery.created {
            remember_loss(log, recovery)?;
        }
        let missing = recovery.missing().collect::<BTreeSet<_>>();
        let mut lost = 0;
        if reason.is_none() && !missing.is_empty() {
            match self.leave_out(&missing, recovery.greatest_stamp) {
                Ok(known) => lost = known.records,
                Err(ReadError::Index(error)) => reason = Some(RebuildReason::Failed(error)),
                Err(error) => return Err(error.into()),
            }
        }
        let frames_max = self.place.settings.open_frames_max;
        // One that is there is used while it is compared with the log.
        if reason.is_none() && !self.work_off(&mut writer, &mut (frames_max / CHECKED_SHARE))? {
            reason = Some(RebuildReason::Disagrees);
        }
        if reason.is_some() {
            lost = 0;
            self.start_over(&mut writer)?;
            self.work_off(&mut writer, &mut frames_max.clone())?;
        } else {
            self.mark(writer.number, IndexCondition::Open)?;
        }
        Ok((reason, lost))
    }

    fn plan(&self) -> Result<IndexPlan, StoreError> {
        let place = &self.place;
        if !place.engine.has_folder() {
            return Ok(IndexPlan::Rebuild(RebuildReason::NoIndex));
        }
        let note = IndexNote::read(&*place.disk, &place.wal_dir).unwrap_or_else(|error| {
            let error = &error as &dyn std::error::Error;
            tracing::warn!(
                error,
                "the note on the index cannot be read; the index is rebuilt from the log"
            );
            None
        });
        let Some(note) = note else {
            return Ok(IndexPlan::Rebuild(RebuildReason::NoIndex));
        };
        if note.store != self.log.store_id() {
            return Ok(IndexPlan::Rebuild(RebuildReason::OtherStore));
        }
        if note.engine != place.engine {
            return Ok(IndexPlan::Rebuild(RebuildReason::OtherEngine {
                was: note.engine,
            }));
        }
        let path = folder::folder(&place.db_dir, note.number);
        let number = note.number;
        let (now, trusted) = match note.condition {
            IndexCondition::Trying => {
                return Ok(IndexPlan::Rebuild(RebuildReason::EndedTheProcess));
            }
            IndexCondition::Open if path.is_dir() => (IndexCondition::Trying, false),
            IndexCondition::Open => return Ok(IndexPlan::Rebuild(RebuildReason::NoIndex)),
            IndexCondition::Clean(noted) => match folder::contents(&path) {
                Ok(found) if found == noted => (IndexCondition::Open, true),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {
                    return Ok(IndexPlan::Rebuild(RebuildReason::NoIndex));
                }
                Ok(_) | Err(_) => return Ok(IndexPlan::Rebuild(RebuildReason::Changed)),
            },
        };
        self.mark(number, now)?;
        Ok(IndexPlan::Keep { number, trusted })
    }

    /// Notes, durably, how the index folder with this number is left. On a full disk it stays as it
    /// was noted before, and reads go on: an index that was closed in order has other contents by
    /// the next start, and is made anew then.
    fn mark(&self, number: u32, condition: IndexCondition) -> Result<(), StoreError> {
        let place = &self.place;
        match self
            .note(number, condition)
            .write(&*place.disk, &place.wal_dir)
        {
            Err(error) if is_full(&error) => {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(
                    error,
                    "there is no room to note how the index folder is left"
                );
                Ok(())
            }
            noted => noted.map_err(|source| StoreError::Folder {
                doing: "note how the index folder is left",
                source,
            }),
        }
    }

    /// Opens the index that is there; returns why it cannot be used, if it cannot.
    fn open_kept(
        &self,
        writer: &mut IndexWriter,
        number: u32,
        trusted: bool,
        recovery: &LogRecovery,
        counted_before: &mut Vec<(Home, u64)>,
    ) -> Result<Option<RebuildReason>, StoreError> {
        let path = folder::folder(&self.place.db_dir, number);
        let index = match self.place.engine.open(&path, &self.place.settings.index) {
            Ok(index) => index,
            Err(error) => return Ok(Some(RebuildReason::Failed(error))),
        };
        let summary = match self.summary_of(index.as_ref()) {
            Ok(Ok(summary)) => summary,
            Ok(Err(reason)) => return Ok(Some(reason)),
            Err(ReadError::Index(error)) => return Ok(Some(RebuildReason::Failed(error))),
            Err(error) => return Err(error.into()),
        };
        if summary.ids > known_until(recovery) || summary.postings > summary.ids {
            let sums = all_sums(index.as_ref()).unwrap_or_default();
            counted_before.extend(sums.iter().map(|(home, sums)| (*home, sums.total().count)));
            return Ok(Some(RebuildReason::AheadOfLog));
        }
        if let Err(error) = self.load_sums(index.as_ref(), recovery.greatest_stamp) {
            return Ok(Some(RebuildReason::Failed(error)));
        }
        writer.number = number;
        writer.summary = summary;
        writer.is_doubted = !trusted;
        writer.check = (!trusted).then(|| CheckProgress::new(writer));
        self.publish_check(writer);
        self.put(index);
        self.publish(&summary);
        Ok(None)
    }

    /// What the index says of itself; or why it is not one for this store.
    fn summary_of(
        &self,
        index: &dyn Index,
    ) -> Result<Result<IndexSummary, RebuildReason>, ReadError> {
        let (key, wanted) = about(self.place.engine, self.log.store_id(), &self.place.set_key);
        let found = index.get(&key)?.unwrap_or_default();
        if only_the_key_differs(&found, &wanted) {
            return Ok(Err(RebuildReason::OtherSetKey));
        }
        if found != wanted {
            return Ok(Err(RebuildReason::OtherFormat));
        }
        let summary = index
            .get(&IndexSummary::key())?
            .as_deref()
            .and_then(IndexSummary::decode);
        Ok(summary.ok_or(RebuildReason::OtherFormat))
    }

    /// Reads the sums of the homes' sets, how many hints there are for each, and which homes were
    /// dropped, from an index without a stamp after `newest` or after those that went through
    /// memory.
    pub(super) fn load_sums(&self, index: &dyn Index, newest: Stamp) -> Result<(), IndexError> {
        let sums = all_sums(index)?;
        let hints = hints_by_home(index)?;
        let dropped = DroppedHome::all(index)?;
        self.sums().load(sums, hints, dropped, newest);
        Ok(())
    }

    /// Catches up and checks until both are done or the budget is used up. Returns `false` if the
    /// index proved unfit.
    fn work_off(&self, writer: &mut IndexWriter, budget: &mut u64) -> Result<bool, StoreError> {
        while *budget > 0 {
            let frames = match self.step(writer) {
                Ok(frames) => frames,
                Err(StoreError::Read(ReadError::Index(_))) => return Ok(false),
                Err(error) => return Err(error),
            };
            if frames == 0 {
                break;
            }
            *budget = budget.saturating_sub(frames.max(STEP_FRAMES));
        }
        Ok(true)
    }

    /// One step of what is left to be done to the index, most urgent first; returns 0 when nothing
    /// is.
    pub(super) fn step(&self, writer: &mut IndexWriter) -> Result<u64, StoreError> {
        if self.state() == StoreState::Closed {
            return Ok(0);
        }
        if !self.has_index() {
            self.start_over(writer)?;
        }
        if self.lacks_room() && !self.try_again(writer)? {
            return Ok(0);
        }
        match self.catch_up(writer)? {
            0 if writer.is_doubted => Ok(self.check_on(writer)?),
            0 => match self.drop_on(writer)? {
                0 => Ok(self.check_on(writer)?),
                dropped => Ok(dropped),
            },
            frames => Ok(frames),
        }
    }

    /// After an engine found no room: goes on where it stopped if there is room now, or gives it up
    /// if it does not take it. Returns `false` while there is none.
    fn try_again(&self, writer: &mut IndexWriter) -> Result<bool, StoreError> {
        if self.place.engine.has_folder() && !folder::has_room(&self.place.db_dir) {
            return Ok(false);
        }
        self.room_found();
        // Whether the batch that met the end of the disk was applied, only the index knows.
        let summary = self.with_index(|index| {
            index.flush()?;
            let lost = |reason| {
                IndexError::Disagrees(format!("it does not know any more how far it is: {reason}"))
            };
            let summary = self.summary_of(index)?.map_err(lost)?;
            self.load_sums(index, Stamp::ZERO)?;
            Ok(summary)
        });
        match summary {
            Ok(summary) => writer.summary = summary,
            Err(ReadError::Index(error)) if error.is_no_room() => {
                self.room_found();
                self.give_up(&error);
                self.start_over(writer)?;
            }
            Err(error) => return Err(error.into()),
        }
        Ok(true)
    }

    /// Closes the index so that the next start can trust it. Cost: reads the whole folder.
    pub(super) fn close_index(&self) -> Result<(), StoreError> {
        let writer = self.writer();
        let Some(index) = self.close() else {
            return Ok(());
        };
        let place = &self.place;
        let closed = index.flush();
        drop(index);
        if let Err(error) = closed {
            tracing::error!(
                error = &error as &dyn std::error::Error,
                "the index is rebuilt at the next start"
            );
            return Ok(());
        }
        if !place.engine.has_folder() || writer.is_doubted {
            return Ok(());
        }
        let failed = |doing| move |source| StoreError::Folder { doing, source };
        let path = folder::folder(&place.db_dir, writer.number);
        let contents = folder::contents(&path).map_err(failed("read the index folder"))?;
        self.mark(writer.number, IndexCondition::Clean(contents))
    }
}

/// Up to where the log is still what an index may have seen: frames that were cut and written anew
/// elsewhere come after. Where the last segment is missing, that is reported separately.
fn known_until(recovery: &LogRecovery) -> LogPosition {
    let cut = recovery
        .damages
        .iter()
        .filter(|damage| damage.kind == DamageKind::Tail);
    let cut = cut
        .map(|damage| LogPosition {
            segment: damage.segment,
            at: damage.from,
        })
        .min();
    let missing = recovery.missing().last().map(|segment| LogPosition {
        segment,
        at: u32::MAX,
    });
    let end = recovery.end.max(missing.unwrap_or(LogPosition::START));
    cut.map_or(end, |cut| cut.min(end))
}

/// Something was in the log that no file tells of any more. Sees to it that later starts know, and
/// reports it.
fn remember_loss(log: &mut LogWriter, recovery: &mut LogRecovery) -> Result<(), LogError> {
    match log.leave_gap() {
        Ok(missing) => recovery.damages.push(missing),
        Err(error @ LogError::DiskFull(_)) => {
            let error = &error as &dyn std::error::Error;
            tracing::error!(
                error,
                "the end of the log is gone, and there is no room to note it"
            );
        }
        Err(error) => return Err(error),
    }
    recovery.end = log.end();
    Ok(())
}
