//! Opens a store, and decides whether its index can be used.
//!
//! The index is derived data, and is never trusted blindly. After a clean stop, its folder must
//! match the state file byte for byte. After a crash, it is opened with panics caught, brought up
//! to the end of the log, and checked against it. In every other case it is set aside and rebuilt.
//! No path here can lose a record, since the log is opened first and independently.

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
use crate::space::DiskReserve;
use model::clock::HybridClock;
use model::set::SetKey;
use model::{Home, Stamp};
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Divides `open_frames_max` to give the budget, in log frames, for updating and checking an
/// existing index at startup. The rest is done in the background.
const CHECKED_SHARE: u64 = 10;

/// A namespace for [`Store::open`].
#[derive(Debug)]
pub struct Store;

/// The arguments for opening a store.
#[derive(Debug)]
pub struct StoreSetup {
    /// The disk of the log. The index engines do their own I/O.
    pub disk: Arc<dyn Disk>,
    /// The folder of the log, on `disk`.
    pub wal_dir: PathBuf,
    /// The parent folder of the index, on the real disk. Unused with [`IndexEngine::Memory`].
    pub db_dir: PathBuf,
    /// The index engine. Changing it causes a rebuild.
    pub engine: IndexEngine,
    /// The store's tuning settings.
    pub settings: StoreSettings,
    /// A random store id, used only if a new store is created.
    pub store_id_seed: [u8; 16],
    /// Whether the caller knows that a log existed. A missing log then counts as lost, rather than
    /// as a first start.
    pub had_log: bool,
    /// The cluster's secret key for set sums, unknown to clients. Changing it causes a rebuild.
    pub set_key: SetKey,
    /// The time now, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// A report of the recovery performed while opening a store.
#[derive(Debug)]
pub struct OpenReport {
    /// The claim log's recovery report.
    pub recovery: LogRecovery,
    /// The reason for rebuilding the index; `None` if the existing index was kept.
    pub rebuilt: Option<RebuildReason>,
    /// Whether the opened store is ready, or is still rebuilding its index.
    pub state: StoreState,
    /// Whether the index is still being checked against the log after an unclean stop.
    /// [`super::StoreMaintenance::step`] continues the check.
    pub checking: bool,
    /// Number of indexed records that were in missing segments. Zero if the index is rebuilt.
    pub lost: u64,
    /// The old index's record count per partition, if it was set aside for being ahead of the log.
    /// Empty otherwise.
    pub counted_before: Vec<(Home, u64)>,
}

impl Store {
    /// Opens the store in its two folders, or makes one there.
    ///
    /// Returns once the store is ready, or after reading `open_frames_max` frames. In the latter
    /// case, writes and queries are refused until [`super::StoreMaintenance::step`] has finished
    /// the work. That also holds for a rebuild that lacks disk space, unless `open_frames_max`
    /// demands that it finishes.
    ///
    /// # Errors
    ///
    /// Returns a [`StoreError`] if the log cannot be opened or read, or the index's folder or state
    /// file cannot be written. An index that fails to open is set aside and rebuilt instead, unless
    /// its disk is full.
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
        // Fall back to the store id in the index's state file, in case no segment header is
        // readable.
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
            reserve: DiskReserve::new(Arc::clone(&disk), settings.reserve_bytes),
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

/// The decision whether to reuse the existing index.
enum IndexPlan {
    /// Open the existing index.
    Keep {
        /// The number of the index folder.
        number: u32,
        /// Whether the index files are unchanged since the last clean stop.
        trusted: bool,
    },
    /// Set the index aside and rebuild it.
    Rebuild(RebuildReason),
}

impl SharedStore {
    /// Opens or rebuilds the index, within the `open_frames_max` budget. Returns the reason for a
    /// rebuild, if any, and the number of indexed records that were in missing segments.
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
        // Only durable frames are indexed, so an index ahead of the log proves that the log lost
        // data.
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
        // An existing index is usable during its check, so spend only a part of the budget here.
        if reason.is_none() && !self.work_off(&mut writer, &mut (frames_max / CHECKED_SHARE))? {
            reason = Some(RebuildReason::Disagrees);
        }
        if reason.is_some() {
            lost = 0;
            match self.start_over(&mut writer) {
                Err(StoreError::Space(_)) if self.may_open_unfinished() => {}
                started => {
                    started?;
                    self.work_off(&mut writer, &mut frames_max.clone())?;
                }
            }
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
        let is_recorded = self.mark(number, now)?;
        let is_full = || place.disk.room(&path).is_ok_and(|it| it.free_bytes == 0);
        // sled writes when it opens. It would fail, and leave files that the next start distrusts.
        if !is_recorded && place.engine == IndexEngine::Sled && is_full() {
            return Err(no_space_to_open());
        }
        Ok(IndexPlan::Keep { number, trusted })
    }

    /// Opens the existing index. Returns `None` on success, or the reason why it must be rebuilt.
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
            // The index may be intact, and a new one would need more space.
            Err(error) if error.is_no_room() => {
                self.mark(number, IndexCondition::Open)?;
                return Err(no_space_to_open());
            }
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
        writer.is_rebuilding = summary.postings < summary.ids;
        writer.is_doubted = !trusted;
        writer.check = (!trusted).then(|| CheckProgress::new(writer));
        self.publish_check(writer);
        if let Err(ReadError::Index(error)) = self.load_notes(index.as_ref()) {
            return Ok(Some(RebuildReason::Failed(error)));
        }
        self.put(index);
        self.publish(&summary);
        Ok(None)
    }

    /// Brings the index up to date and checks it against the log, until done or until `budget`
    /// frames are processed. Returns `false` if the index must be rebuilt.
    fn work_off(&self, writer: &mut IndexWriter, budget: &mut u64) -> Result<bool, StoreError> {
        while *budget > 0 {
            let frames = match self.step(writer) {
                Ok(frames) => frames,
                Err(StoreError::Read(ReadError::Index(_))) => return Ok(false),
                Err(StoreError::Space(_)) if self.may_open_unfinished() => break,
                Err(error) => return Err(error),
            };
            if frames == 0 {
                break;
            }
            *budget = budget.saturating_sub(frames.max(STEP_FRAMES));
        }
        Ok(true)
    }

    /// Whether the caller goes on to run maintenance, which finishes a rebuild.
    fn may_open_unfinished(&self) -> bool {
        self.place.settings.open_frames_max < u64::MAX
    }
}

fn no_space_to_open() -> StoreError {
    StoreError::Folder {
        doing: "open the index until a few MiB of its disk are free",
        source: io::ErrorKind::StorageFull.into(),
    }
}

/// The highest log position that a valid index may have reached. Frames that recovery cut and
/// re-appended lie after it. A missing last segment is included, because it is reported separately.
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

/// Reports a data loss that left no trace in the log's files, and records it for later starts.
fn remember_loss(log: &mut LogWriter, recovery: &mut LogRecovery) -> Result<(), LogError> {
    match log.leave_gap() {
        Ok(missing) => recovery.damages.push(missing),
        Err(error @ LogError::DiskFull(_)) => {
            let error = &error as &dyn std::error::Error;
            tracing::error!(
                error,
                "the end of the log is gone, and there is no disk space to record the loss"
            );
        }
        Err(error) => return Err(error),
    }
    recovery.end = log.end();
    Ok(())
}
