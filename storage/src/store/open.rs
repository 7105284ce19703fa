//! Opens a store, and decides whether its index can be used.
//!
//! The index is derived and never trusted blindly. After a clean stop its folder must hold, byte
//! for byte, the files that the note lists. After any other it is opened with panics caught,
//! brought up to the end of the log, and compared with it. In every other case it is set aside and
//! rebuilt. No path here can lose a record: the log is opened first, and alone.

use super::error::{ReadError, StoreError};
use super::maintenance::index_state::RebuildReason;
use super::maintenance::rebuild::STEP_FRAMES;
use super::read::reader::StoreReader;
use super::shared::check_progress::CheckProgress;
use super::shared::index_state_file::{IndexCondition, IndexNote};
use super::shared::settings::StoreSettings;
use super::shared::state::{IndexWriter, SharedStore, StorePlace, StoreState};
use super::sums::hourly_sums::all_sums;
use super::write::append::StoreWriter;
use crate::disk::Disk;
use crate::index::{IndexEngine, folder};
use crate::log::{DamageKind, LogError, LogPosition, LogRecovery, LogWriter};
use model::clock::HybridClock;
use model::set::SetKey;
use model::{Home, Stamp};
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Of the frames that opening may read, one in so many is read to check an index that is in use
/// already.
const CHECKED_SHARE: u64 = 10;

/// Where [`Store::open`] is; it holds nothing.
#[derive(Debug)]
pub struct Store;

/// Everything that opening a store takes.
#[derive(Debug)]
pub struct StoreSetup {
    /// The disk of the log. The index engines do their own I/O.
    pub disk: Arc<dyn Disk>,
    /// The folder of the log, on `disk`.
    pub wal_dir: PathBuf,
    /// The folder below which the index is, on the real disk; not touched with
    /// [`IndexEngine::Memory`].
    pub db_dir: PathBuf,
    /// The index engine. Another one than the last time means a rebuild.
    pub engine: IndexEngine,
    /// The settings.
    pub settings: StoreSettings,
    /// The id of the store, random, if one is begun; otherwise not used.
    pub store_id_seed: [u8; 16],
    /// Whether the caller knows that there was a log: if none is there, it is lost, and not one to
    /// begin with.
    pub had_log: bool,
    /// The secret under which the sums of the homes' sets are made: that of the cluster, unknown to
    /// clients. Another one than the last time means a rebuild.
    pub set_key: SetKey,
    /// The time now, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// What opening found and did.
#[derive(Debug)]
pub struct OpenReport {
    /// What the log says.
    pub recovery: LogRecovery,
    /// Why the index was set aside and is rebuilt, if it was.
    pub rebuilt: Option<RebuildReason>,
    /// What the store can do now.
    pub state: StoreState,
    /// Whether the index is still being compared with the log, after an unclean stop;
    /// [`super::StoreMaintenance::step`] goes on.
    pub checking: bool,
    /// How many records the index knows that were in segments which are missing. An index that is
    /// made anew knows of none.
    pub lost: u64,
    /// How many records of each home an index counted that was ahead of the log, and was set aside
    /// for that. Empty otherwise.
    pub counted_before: Vec<(Home, u64)>,
}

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
                "the index's state file cannot be read; the index is rebuilt from the log"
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
                "the end of the log is gone, and there is no space to record that"
            );
        }
        Err(error) => return Err(error),
    }
    recovery.end = log.end();
    Ok(())
}
