//! Keeps the text index up to date: takes over that of the last start, makes a new one where none
//! can go on, and adds what is new once a second. It commits when a search misses claims, or when
//! the writes pause: each commit makes a segment, which is merged again and again.
//! On a full disk it writes nothing, and the last commit answers.

use crate::store::reserve::DiskReserve;
use crate::store::text_index::{IndexedClaims, TextIndex, TextIndexState};
use crate::store::text_tail::{FollowingIndex, IndexFailure};
use ::cluster::throttle::BackgroundWork;
use host::clock::NodeClock;
use search::SearchError;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use storage::log::LogPosition;
use storage::reference::{ReferenceAnchor, ReferenceKind};
use storage::store::{ReadError, StoreReader, TailError};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// New claims are added so long after they were stored, unless a search waits for them.
const FOLLOW_EVERY: Duration = Duration::from_secs(1);
/// How many steps in a row may defer their commit. The next search waits for all their claims.
const DEFERRED_STEPS_MAX: u8 = 5;
/// After a step that took longer, searches that have waited in vain do not wait again yet.
const QUICK_STEP_MAX: Duration = Duration::from_millis(250);
/// How often it is looked whether homes were handed over.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// How long it waits after a failure.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(30);
/// How much its threads yield to others: as `nice` counts. Searches wait for them, so on a busy
/// machine they keep a tenth of another thread's share.
const NICENESS: i32 = 10;

/// Feeds the index, on a thread of its own.
#[derive(Debug)]
pub(crate) struct TextIndexWorker {
    pub(crate) index: Arc<TextIndex>,
    pub(crate) reader: StoreReader,
    pub(crate) clock: Arc<dyn NodeClock>,
    /// No other task writes there. Each index has a numbered folder in it.
    pub(crate) folder: PathBuf,
    /// Of the disk of that folder.
    pub(crate) reserve: DiskReserve,
    /// Signals whenever a record was stored.
    pub(crate) stored: watch::Receiver<LogPosition>,
    pub(crate) stop: watch::Receiver<bool>,
}

/// The index that answers, and the one that is to take its place.
#[derive(Default)]
struct FollowedIndexes {
    whole: Option<FollowingIndex>,
    next: Option<FollowingIndex>,
    /// The number of the last one; nothing until those of the last start were looked at.
    made: Option<u64>,
    /// Whether the files of all before them are removed.
    is_tidy: bool,
    /// How many more steps may defer their commit.
    deferrals_left: u8,
    /// How many erasures the commit that answers reflects.
    erased: u64,
}

impl TextIndexWorker {
    /// Works until the node stops.
    pub(crate) async fn work(mut self) {
        // Only on Linux is a priority that of a thread: elsewhere the whole node would yield.
        if cfg!(target_os = "linux")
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
            // Searches among steady writes have it work at most half of the time.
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

    /// Brings the indexes a step on. Returns how long to pause, or nothing to wait for news.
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
        if indexes.next.is_none() && !is_current && self.has_work()? {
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
        Ok(Some(Duration::ZERO))
    }

    /// Whether the index stays as it is, since the disk is full. An erasure does not wait.
    fn waits_for_room(&self, indexes: &FollowedIndexes) -> bool {
        indexes.whole.is_some()
            && indexes.erased == self.reader.counts().erased
            && self.reserve.is_used_up()
    }

    /// Goes on with the last index that an earlier start completed, if that fits the store.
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
                tracing::info!("the text index of the last start is in use");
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

    /// Without words, no index is made before the first claim with a vector or an image.
    fn has_work(&self) -> Result<bool, ReadError> {
        let (anchor, relation) = (ReferenceAnchor::LIKENESS, ReferenceKind::Likeness);
        Ok(self.index.has_words || self.reader.may_be_referred_to(anchor, relation, &[])?)
    }

    /// Takes what is new in the log. Returns whether searches find it.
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
            }));
    }

    /// Drops the indexes and reports why. Returns how long to wait before another is made.
    fn give_up(&self, indexes: &mut FollowedIndexes, failure: &IndexFailure) -> Duration {
        // The disk filled up during a step. The last commit is whole, and is taken over again.
        if matches!(failure, IndexFailure::Search(_)) && self.waits_for_room(indexes) {
            let error = failure as &dyn std::error::Error;
            tracing::warn!(error, "the text index waits for room on its disk");
            *indexes = FollowedIndexes::default();
            return LOOK_EVERY;
        }
        self.index.state.send_replace(TextIndexState::Filling(0));
        self.index.swept.send_replace(0); // a rebuilt store counts anew
        *indexes = FollowedIndexes {
            made: indexes.made,
            ..FollowedIndexes::default()
        };
        if indexes.made.is_some() {
            remove_indexes(&self.folder, None).ok(); // else the next index waits for it
        }
        match failure {
            IndexFailure::Tail(TailError::Lost | TailError::Read(ReadError::Rebuilding(_))) => {
                tracing::info!(why = %failure, "the text index is being rebuilt");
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

/// Removes the indexes in the folder of them all, but for one.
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
    use crate::read::resolve::answer_cache::tests::{WALL_MS, WrittenChange, open, record};
    use host::clock::SystemClock;
    use storage::disk::{Disk as _, MemoryDisk};

    const CLAIM: WrittenChange = WrittenChange::Claim {
        author: 1,
        subject: 0,
        value: 0,
        rests: false,
        of_epoch: false,
        follows: false,
    };

    /// A worker that takes the room on `disk` for that of its folder.
    fn worker(reader: StoreReader, folder: &Path, disk: &MemoryDisk) -> TextIndexWorker {
        disk.make_dirs(Path::new("/data")).unwrap();
        TextIndexWorker {
            index: Arc::new(TextIndex::new(true)),
            reader,
            clock: Arc::new(SystemClock::start()),
            folder: folder.to_owned(),
            reserve: DiskReserve::new(Arc::new(disk.clone()), vec!["/data".into()], 1),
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
