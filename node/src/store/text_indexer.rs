//! Keeps the text index up to date: reuses the previous run's index or builds a new one, and adds
//! new records once a second. It commits only when a search finds it behind or writes pause, since
//! each commit creates a segment that is merged repeatedly. On a full disk it writes nothing, and
//! searches use the last commit. A new index is built only if it fits above the disk's reserve.

use crate::store::shortages::SpaceShortages;
use crate::store::text_index::{IndexedClaims, TextIndex, TextIndexState};
use crate::store::text_tail::{FollowingIndex, IndexFailure};
use ::cluster::throttle::BackgroundWork;
use host::clock::NodeClock;
use resolve::embeddings::has_embeddings;
use search::SearchError;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use storage::disk::{Disk as _, StdDisk};
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::space::{DiskReserve, DiskWork};
use storage::store::{ReadError, StoreReader, TailError};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// Delay before new claims are indexed, unless a search is waiting for them.
const FOLLOW_EVERY: Duration = Duration::from_secs(1);
/// Maximum number of consecutive steps without a commit. The next search must wait for all their
/// claims.
const DEFERRED_STEPS_MAX: u8 = 5;
/// A step faster than this shows that the indexer has caught up, so searches may wait for it again.
const QUICK_STEP_MAX: Duration = Duration::from_millis(250);
/// Interval between checks for partitions that were handed over to other nodes.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// Delay before the text index is rebuilt after a failure.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(30);
/// The `nice` value of the indexer's threads. Searches wait for them, so on a busy machine they
/// still get a tenth of a normal thread's CPU time.
const NICENESS: i32 = 10;
/// A log of ordinary claims is about this many times as large as its text index.
const LOG_BYTES_PER_INDEX_BYTE: u64 = 4;

/// Updates the text index from the log, on its own thread.
#[derive(Debug)]
pub(crate) struct TextIndexWorker {
    pub(crate) index: Arc<TextIndex>,
    pub(crate) reader: StoreReader,
    pub(crate) clock: Arc<dyn NodeClock>,
    /// False in a simulation, where all tasks share one thread and so its priority.
    pub(crate) has_own_thread: bool,
    /// The folder with a numbered subfolder for each index. No other task writes to it.
    pub(crate) folder: PathBuf,
    /// The parent of `folder`, which exists before any index does.
    pub(crate) data_dir: PathBuf,
    pub(crate) reserve: DiskReserve,
    pub(crate) shortages: Arc<SpaceShortages>,
    /// Signals whenever a record was stored.
    pub(crate) stored: watch::Receiver<LogPosition>,
    pub(crate) stop: watch::Receiver<bool>,
}

/// The index that serves searches, and the one being built to replace it.
#[derive(Default)]
struct FollowedIndexes {
    whole: Option<FollowingIndex>,
    next: Option<FollowingIndex>,
    /// The number of the newest index; `None` until the previous run's indexes have been examined.
    made: Option<u64>,
    /// Whether the files of all older indexes have been removed.
    is_tidy: bool,
    /// How many more indexing steps may skip committing the text index.
    deferrals_left: u8,
    /// Number of erasures reflected in the commit that serves searches.
    erased: u64,
    /// The least space that the next index needs, judging by a build that ran out of space.
    needed_bytes_min: u64,
}

impl TextIndexWorker {
    /// Keeps the text index up to date with the log until the node stops.
    pub(crate) async fn work(mut self) {
        // Priorities are per thread only on Linux; elsewhere this would slow the whole node.
        if cfg!(target_os = "linux")
            && self.has_own_thread
            && let Err(error) = rustix::process::setpriority_process(None, NICENESS)
        {
            tracing::debug!(%error, "cannot lower the priority of the text index thread");
        }
        let mut indexes = FollowedIndexes::default();
        while !*self.stop.borrow() {
            self.stored.borrow_and_update();
            let began = self.clock.monotonic();
            let pause = match self.step(&mut indexes) {
                Ok(pause) => pause,
                Err(IndexFailure::Tail(TailError::Read(ReadError::Closed))) => return,
                Err(error) => Some(self.give_up(&mut indexes, &error)),
            };
            let took = self.clock.monotonic().saturating_sub(began);
            if self.waits_for_room(&indexes) {
                self.index.is_lagging.store(true, Ordering::Relaxed);
            } else if took < QUICK_STEP_MAX && indexes.whole.is_some() {
                self.index.is_lagging.store(false, Ordering::Relaxed);
            }
            let (stored, wanted) = (&mut self.stored, &self.index.wanted);
            let due = async {
                if pause.is_none() {
                    // A handover does not signal a change of the log.
                    timeout(LOOK_EVERY, stored.changed()).await.ok();
                }
                sleep(pause.unwrap_or(FOLLOW_EVERY)).await;
            };
            // Under steady writes, searches can keep the indexer busy for at most half of the time.
            let asked = async {
                sleep(took).await;
                wanted.notified().await;
            };
            tokio::select! {
                biased;
                _ = self.stop.wait_for(|stop| *stop) => return,
                () = due => {}
                () = asked, if indexes.whole.is_some() => {}
            }
        }
    }

    /// Performs one step of indexing. Returns how long to pause, or `None` to wait for new records.
    fn step(&self, indexes: &mut FollowedIndexes) -> Result<Option<Duration>, IndexFailure> {
        let erased = self.reader.counts().erased;
        if indexes.made.is_none() {
            self.take_over(indexes)?;
            indexes.erased = erased;
        }
        if self.waits_for_room(indexes) {
            return Ok(Some(FOLLOW_EVERY));
        }
        let mut is_swept = true;
        if let Some(whole) = &mut indexes.whole {
            let is_missed = self.index.is_missed.swap(false, Ordering::Relaxed);
            let is_committed = self.follow(whole, !is_missed && indexes.deferrals_left > 0)?;
            if is_committed {
                indexes.erased = erased;
            }
            is_swept = is_committed && whole.index.sweep()?;
            indexes.deferrals_left = match is_committed {
                true => DEFERRED_STEPS_MAX,
                false => indexes.deferrals_left - 1,
            };
        }
        // The next index learns of erasures only once it is filled.
        if indexes.next.is_none() {
            let kept = indexes.whole.as_ref().map(|whole| whole.folder.as_path());
            if !indexes.is_tidy {
                remove_indexes(&self.folder, kept).map_err(SearchError::from)?;
                indexes.is_tidy = true;
            }
            if is_swept {
                self.index.swept.send_replace(erased);
            }
        }
        let is_current = indexes
            .whole
            .as_ref()
            .is_some_and(FollowingIndex::is_current);
        if indexes.next.is_none()
            && !is_current
            && self.has_work()?
            && self.has_space_to_build(indexes)
        {
            let number = *indexes.made.insert(indexes.made.unwrap_or(0) + 1);
            let folder = self.folder.join(number.to_string());
            indexes.next = Some(FollowingIndex::begin(
                &self.reader,
                folder,
                self.index.has_words,
            )?);
        }
        let Some(mut next) = indexes.next.take() else {
            return Ok(Some(FOLLOW_EVERY).filter(|_| !is_swept));
        };
        let began = self.clock.monotonic();
        if !next.fill(&self.reader)? {
            // An unfinished index would keep writes refused, and erasures waiting.
            if self.reserve.is_short(&self.data_dir) {
                indexes.needed_bytes_min =
                    indexes.needed_bytes_min.max(2 * folder_bytes(&next.folder));
                let unfinished = next.folder.clone();
                drop(next);
                indexes.is_tidy = std::fs::remove_dir_all(unfinished).is_ok();
                return Ok(Some(Duration::ZERO));
            }
            if indexes.whole.is_none() {
                self.index
                    .state
                    .send_replace(TextIndexState::Filling(next.records));
            }
            indexes.next = Some(next);
            let took = self.clock.monotonic().saturating_sub(began);
            return Ok(Some(BackgroundWork::TextIndex.rest_after(took)));
        }
        self.follow(&mut next, false)?;
        tracing::info!(records = next.records, "the text index is complete");
        (indexes.whole, indexes.is_tidy) = (Some(next), false);
        indexes.erased = erased;
        indexes.needed_bytes_min = 0;
        Ok(Some(Duration::ZERO))
    }

    /// Whether a new index fits above the reserve. If not, reports what it lacks.
    fn has_space_to_build(&self, indexes: &FollowedIndexes) -> bool {
        let work = DiskWork::TextIndexRebuild;
        let checked = (self.reserve).check(work, &self.data_dir, self.needed_bytes(indexes));
        self.shortages.set(work, checked.err());
        if checked.is_err() && indexes.whole.is_none() {
            self.index.state.send_replace(TextIndexState::LacksSpace);
        }
        checked.is_ok()
    }

    /// Estimates the size of a new index from that of the present one, or else from the log's.
    fn needed_bytes(&self, indexes: &FollowedIndexes) -> u64 {
        let estimate = match &indexes.whole {
            Some(whole) => folder_bytes(&whole.folder),
            None if self.reader.counts().records() == 0 => 0,
            None => self.reader.log_bytes() / LOG_BYTES_PER_INDEX_BYTE,
        };
        estimate.max(indexes.needed_bytes_min)
    }

    /// Whether indexing is paused because the disk is full. A pending erasure overrides the pause.
    fn waits_for_room(&self, indexes: &FollowedIndexes) -> bool {
        indexes.whole.is_some()
            && indexes.erased == self.reader.counts().erased
            && self.reserve.is_used_up(&self.data_dir)
    }

    /// Resumes the newest complete index from a previous run, if it matches the store.
    fn take_over(&self, indexes: &mut FollowedIndexes) -> Result<(), IndexFailure> {
        let entries = std::fs::read_dir(&self.folder)
            .into_iter()
            .flatten()
            .flatten();
        let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u64>().ok());
        let mut numbers: Vec<_> = numbers.collect();
        numbers.sort_unstable();
        for number in numbers.iter().rev() {
            let folder = self.folder.join(number.to_string());
            indexes.whole = FollowingIndex::resume(&self.reader, folder, self.index.has_words)?;
            if let Some(whole) = &indexes.whole {
                tracing::info!("reusing the existing text index");
                self.publish(whole, 0);
                break;
            }
        }
        if indexes.whole.is_none() {
            self.index.state.send_replace(TextIndexState::Filling(0));
        }
        indexes.made = Some(numbers.last().copied().unwrap_or(0));
        Ok(())
    }

    /// Whether an index is needed: word search is on, or some claim has a vector or an image.
    fn has_work(&self) -> Result<bool, ReadError> {
        let (anchor, relation) = (ReferenceAnchor::LIKENESS, ReferenceKind::Likeness);
        Ok(self.index.has_words
            || self.reader.may_be_referred_to(anchor, relation, &[])?
            || has_embeddings(&self.reader)?)
    }

    /// Indexes new records from the log. Returns whether they are committed, and so searchable.
    fn follow(&self, whole: &mut FollowingIndex, may_defer: bool) -> Result<bool, IndexFailure> {
        let at_ms = self.clock.wall_ms();
        let is_committed = whole.follow(&self.reader, may_defer)?;
        if is_committed {
            self.publish(whole, at_ms);
        }
        Ok(is_committed)
    }

    fn publish(&self, whole: &FollowingIndex, at_ms: u64) {
        self.index
            .state
            .send_replace(TextIndexState::Whole(IndexedClaims {
                finder: whole.index.finder(),
                end: whole.position(),
                at_ms,
                has_gaps: whole.has_gaps,
            }));
    }

    /// Drops the indexes after a failure and logs it. Returns the delay before the next attempt.
    fn give_up(&self, indexes: &mut FollowedIndexes, failure: &IndexFailure) -> Duration {
        // The disk filled up during a step. The last commit is intact, and will be reopened.
        if matches!(failure, IndexFailure::Search(_)) && self.waits_for_room(indexes) {
            let error = failure as &dyn std::error::Error;
            tracing::warn!(
                error,
                "the text index is paused until its disk has free space"
            );
            *indexes = FollowedIndexes::default();
            return LOOK_EVERY;
        }
        self.shortages.set(DiskWork::TextIndexRebuild, None);
        let before = self.index.state.send_replace(TextIndexState::Filling(0));
        self.index.swept.send_replace(0); // a rebuilt store recounts its erasures
        *indexes = FollowedIndexes {
            made: indexes.made,
            ..FollowedIndexes::default()
        };
        if indexes.made.is_some() {
            remove_indexes(&self.folder, None).ok(); // retried before the next index is built
        }
        match failure {
            IndexFailure::Tail(TailError::Lost | TailError::Read(ReadError::Rebuilding(_))) => {
                if !matches!(before, TextIndexState::Filling(0)) {
                    tracing::info!(why = %failure, "the text index is being rebuilt");
                }
                FOLLOW_EVERY
            }
            IndexFailure::Tail(TailError::Read(_)) | IndexFailure::Search(_) => {
                let error = failure as &dyn std::error::Error;
                tracing::error!(error, "the text index failed; it will be rebuilt soon");
                PAUSE_AFTER_FAILURE
            }
        }
    }
}

/// The size of an index's files, which its library writes to the real disk.
fn folder_bytes(folder: &Path) -> u64 {
    StdDisk.used_bytes(folder).unwrap_or(0)
}

/// Removes all index subfolders of `folder` except `kept`.
fn remove_indexes(folder: &Path, kept: Option<&Path>) -> io::Result<()> {
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        let path = entry.path();
        if entry.file_type()?.is_dir() && Some(path.as_path()) != kept {
            std::fs::remove_dir_all(path)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use host::clock::SystemClock;
    use model::lens::ClaimValue;
    use model::record::{Object, Predicate, Subject, Text};
    use model::table::ValueFingerprint;
    use model::{Record, RecordBody};
    use resolve::fixture::{WALL_MS, WrittenChange, open, record};
    use search::ValueLookup;
    use storage::disk::MemoryDisk;

    const CLAIM: WrittenChange = WrittenChange::Claim {
        author: 1,
        subject: 0,
        value: 0,
        rests: false,
        of_epoch: false,
        follows: false,
    };

    /// Creates a worker that writes to `folder`, but checks free space on `disk`.
    fn worker(reader: StoreReader, folder: &Path, disk: &MemoryDisk) -> TextIndexWorker {
        disk.make_dirs(Path::new("/data")).unwrap();
        TextIndexWorker {
            has_own_thread: true,
            index: Arc::new(TextIndex::new(true)),
            reader,
            clock: Arc::new(SystemClock::start()),
            folder: folder.to_owned(),
            data_dir: "/data".into(),
            reserve: DiskReserve::new(Arc::new(disk.clone()), 1),
            shortages: Arc::default(),
            stored: watch::channel(LogPosition::START).1,
            stop: watch::channel(false).1,
        }
    }

    #[test]
    fn the_last_commit_answers_while_the_disk_is_full() {
        let folder = tempfile::tempdir().unwrap();
        let disk = MemoryDisk::new();
        let (mut writer, reader) = open();
        let worker = worker(reader, folder.path(), &disk);
        let found = || worker.index.claims().unwrap().finder.documents();
        let mut indexes = FollowedIndexes::default();
        for number in 1..=2 {
            let claim = record(CLAIM, number, &[]);
            writer.append(Vec::from_iter(claim), WALL_MS).unwrap();
            worker.step(&mut indexes).unwrap();
            disk.set_capacity(Some(0));
        }
        let failure = SearchError::from(io::Error::from(io::ErrorKind::StorageFull));
        worker.give_up(&mut indexes, &failure.into());
        assert_eq!(found(), 1);
        for (capacity, expected) in [(Some(0), 1), (None, 2)] {
            disk.set_capacity(capacity);
            worker.step(&mut indexes).unwrap();
            assert_eq!(found(), expected);
        }
    }

    #[test]
    fn a_build_waits_for_space_and_gives_way_if_the_disk_fills_up() {
        let folder = tempfile::tempdir().unwrap();
        let disk = MemoryDisk::new();
        let (mut writer, reader) = open();
        let worker = worker(reader, folder.path(), &disk);
        let mut indexes = FollowedIndexes::default();
        writer.append(rows(0..4_100), WALL_MS).unwrap();
        let mut step = |capacity| {
            disk.set_capacity(capacity);
            worker.step(&mut indexes).unwrap();
            let folders = std::fs::read_dir(folder.path()).unwrap().count();
            (worker.shortages.has_any(), folders)
        };
        assert_eq!(step(Some(1_000)), (true, 0));
        let refusal = worker.index.claims().unwrap_err().to_string();
        assert!(refusal.contains("lacks disk space"), "{refusal}");
        assert_eq!(step(None), (false, 1));
        assert_eq!([Some(0); 2].map(&mut step), [(false, 0), (true, 0)]);
        assert_eq!([None; 3].map(&mut step), [(false, 1); 3]);
        assert_eq!(worker.index.claims().unwrap().finder.documents(), 4_100);
    }

    /// Signs a claim on each numbered subject. Every fiftieth value is `Rare`.
    fn rows(numbers: std::ops::Range<usize>) -> Vec<Record> {
        let (body, _) = record(CLAIM, 1, &[]).unwrap().into_envelope().into_parts();
        let RecordBody::Assertion(mut claim) = body else {
            panic!("it is no claim");
        };
        let keys = [ed25519_dalek::SigningKey::from_bytes(&[2; 32])];
        Vec::from_iter(numbers.map(|number| {
            let value = if number.is_multiple_of(50) {
                "Rare"
            } else {
                "common"
            };
            claim.subject = Subject::new(format!("s://{number:03}")).unwrap();
            claim.object = Object::Text(Text::new(value).unwrap());
            model::acceptance::sign(RecordBody::Assertion(claim.clone()), &keys).unwrap()
        }))
    }

    #[test]
    fn a_lookup_by_value_names_every_subject_or_declines() {
        let folder = tempfile::tempdir().unwrap();
        let (mut writer, reader) = open();
        let worker = worker(reader, folder.path(), &MemoryDisk::new());
        let mut indexes = FollowedIndexes::default();
        let found = |index: &TextIndex, prefix: &str, after: &str| {
            let lookup = ValueLookup {
                prefix,
                after,
                predicates: &[Predicate::new("is").unwrap()],
                fingerprints: [ValueFingerprint::of(ClaimValue::Text("rare"))].into(),
            };
            let all = index.subjects_with_value(&worker.reader, &lookup);
            all.map_or("declined".to_owned(), |all| {
                Vec::from_iter(all.iter().map(|it| it.as_str().replace("s://", ""))).join(" ")
            })
        };
        let index = &*worker.index;
        writer.append(rows(0..140), WALL_MS).unwrap();
        assert_eq!(found(index, "", ""), "declined", "it is not built");
        worker.step(&mut indexes).unwrap();
        writer.append(rows(140..160), WALL_MS).unwrap();
        assert_eq!(found(index, "", ""), "000 050 100 150");
        assert_eq!(found(index, "s://0", "s://000"), "050");
        writer.append(rows(160..360), WALL_MS).unwrap();
        assert_eq!(found(index, "", ""), "declined", "it is far behind");
        worker.step(&mut indexes).unwrap();
        assert_eq!(found(index, "s://", "s://249"), "250 300 350");

        for (has_words, has_gaps) in [(false, false), (true, true)] {
            let partial = TextIndex::new(has_words);
            let claims = IndexedClaims {
                has_gaps,
                ..index.claims().unwrap()
            };
            partial.state.send_replace(TextIndexState::Whole(claims));
            assert_eq!(found(&partial, "", ""), "declined");
        }
    }

    #[tokio::test]
    async fn steady_writes_are_committed_for_a_search_after_a_pause_or_at_the_limit() {
        let folder = tempfile::tempdir().unwrap();
        let (mut writer, reader) = open();
        let worker = worker(reader, folder.path(), &MemoryDisk::new());
        let mut indexes = FollowedIndexes::default();
        let mut written = 0;
        // Returns how many claims searches find afterwards.
        let mut step = |writes: bool| {
            written += 1;
            let claim = record(CLAIM, written, &[]).filter(|_| writes);
            writer.append(Vec::from_iter(claim), WALL_MS).unwrap();
            worker.step(&mut indexes).unwrap();
            worker.index.claims().unwrap().finder.documents()
        };
        assert_eq!([false; 2].map(&mut step), [0, 0]);
        assert_eq!([true; 6].map(&mut step), [0, 0, 0, 0, 0, 6]);
        assert_eq!([true, true, false].map(&mut step), [6, 6, 8]);
        assert_eq!(step(true), 8);
        assert!(!worker.index.catch_up(&worker.reader, 0).await);
        assert_eq!([true; 2].map(&mut step), [10, 10]);
    }
}
