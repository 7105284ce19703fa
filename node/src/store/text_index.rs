//! The text index of this node's claims. It follows the log like a subscriber of the feed, a moment
//! behind, and is made anew at each start.
//!
//! Nothing else depends on it: while it is being made, or if it fails, only searches are refused.
//! Erased records leave it, too, and [`TextIndex::has_swept`] says when: its folder then holds no
//! other index than the one that answers.

use crate::clock::NodeClock;
use crate::lock;
use ::cluster::throttle::BackgroundWork;
use api::database::ReadError as ClientError;
use model::RecordId;
use model::record::ArchivedObject;
use search::{ClaimFinder, ClaimIndex, ClaimText, SearchError, SourceText, TextValue};
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use storage::log::LogPosition;
use storage::store::{ReadError, StoreChange, StoreReader, StoreTail, TailError};
use storage::stored::StoredRecord;
use tokio::sync::watch;
use tokio::time::timeout;

/// How many records are read at a time while the index is made.
const RECORDS_AT_ONCE: usize = 2_000;
/// New claims are found so long after they were stored.
const COMMIT_EVERY: Duration = Duration::from_secs(1);
/// How often it is looked whether homes were handed over.
const LOOK_EVERY: Duration = Duration::from_secs(5);
/// How long an erasure waits until the index has nothing of it; else it asks again.
const SWEPT_AFTER_MAX: Duration = Duration::from_secs(1);
/// How long it waits after a failure.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(30);
/// As much of what a source says can be found, in bytes.
const CONTENT_BYTES_MAX: usize = 64 << 10;
/// How much its threads yield to others: as `nice` counts.
const NICENESS: i32 = 19;

/// What searches and erasures know of the index.
#[derive(Debug)]
pub(crate) struct TextIndex {
    state: Mutex<TextIndexState>,
    /// Of how many of the store's erased records nothing is left in its folder.
    swept: watch::Sender<u64>,
}

#[derive(Clone, Debug)]
enum TextIndexState {
    /// The settings do without it.
    Off,
    /// It is being made, and has so many records.
    Filling(u64),
    /// It is whole.
    Whole(ClaimFinder),
}

/// Feeds the index, on a thread of its own.
#[derive(Debug)]
pub(crate) struct TextIndexWorker {
    pub(crate) index: Arc<TextIndex>,
    pub(crate) reader: StoreReader,
    pub(crate) clock: Arc<dyn NodeClock>,
    /// No other task writes there.
    pub(crate) folder: PathBuf,
    /// Signals whenever a record was stored.
    pub(crate) stored: watch::Receiver<LogPosition>,
    pub(crate) stop: watch::Receiver<bool>,
}

/// The index that answers, and the one that is to take its place.
#[derive(Default)]
struct FollowedIndexes {
    whole: Option<FollowingIndex>,
    next: Option<FollowingIndex>,
    /// How many there were.
    made: u64,
    /// Whether the files of all before them are removed.
    is_tidy: bool,
}

/// An index, and how far it is.
struct FollowingIndex {
    index: ClaimIndex,
    folder: PathBuf,
    /// What is new since it was begun.
    tail: StoreTail,
    /// While it is being filled: where to read on.
    filling: Option<LogPosition>,
    /// Whether it has followed the log at all.
    has_followed: bool,
    records: u64,
}

/// Why an index cannot go on.
#[derive(Debug, thiserror::Error)]
enum IndexFailure {
    #[error(transparent)]
    Search(#[from] SearchError),
    #[error(transparent)]
    Tail(#[from] TailError),
}

impl From<ReadError> for IndexFailure {
    fn from(error: ReadError) -> Self {
        Self::Tail(error.into())
    }
}

impl TextIndex {
    /// An index that has nothing; `is_on` if somebody is to fill it.
    pub(crate) fn new(is_on: bool) -> Self {
        let state = if is_on {
            TextIndexState::Filling(0)
        } else {
            TextIndexState::Off
        };
        Self {
            state: Mutex::new(state),
            swept: watch::channel(0).0,
        }
    }

    fn state(&self) -> MutexGuard<'_, TextIndexState> {
        lock(&self.state)
    }

    /// What can be found now.
    ///
    /// # Errors
    ///
    /// [`ClientError::NotReady`] unless the index is whole.
    pub(crate) fn finder(&self) -> Result<ClaimFinder, ClientError> {
        let what = match &*self.state() {
            TextIndexState::Whole(finder) => return Ok(finder.clone()),
            TextIndexState::Filling(records) => {
                format!("the text index is being built: it has {records} records")
            }
            TextIndexState::Off => "this node has no text index (`search.enabled`)".to_owned(),
        };
        Err(ClientError::NotReady { what })
    }

    /// Notes that the node has no files of a text index, and will make none.
    pub(crate) fn note_no_files(&self) {
        self.swept.send_replace(u64::MAX);
    }

    /// Waits until nothing is left in the index of what a store has erased so far. Returns whether
    /// that is so in time.
    pub(crate) async fn has_swept(&self, store: &StoreReader) -> bool {
        let erased = store.counts().erased;
        let mut swept = self.swept.subscribe();
        let waited = swept.wait_for(|swept| *swept >= erased);
        matches!(timeout(SWEPT_AFTER_MAX, waited).await, Ok(Ok(_)))
    }
}

impl TextIndexWorker {
    /// Works until the node stops.
    pub(crate) async fn work(mut self) {
        if let Err(error) = rustix::process::setpriority_process(None, NICENESS) {
            tracing::debug!(%error, "cannot lower the priority of the text index thread");
        }
        let mut indexes = FollowedIndexes::default();
        while !*self.stop.borrow() {
            self.stored.borrow_and_update();
            let pause = match self.step(&mut indexes) {
                Ok(pause) => pause,
                Err(IndexFailure::Tail(TailError::Read(ReadError::Closed))) => return,
                Err(error) => {
                    *self.index.state() = TextIndexState::Filling(0);
                    self.index.swept.send_replace(0); // a rebuilt store counts anew
                    indexes = FollowedIndexes {
                        made: indexes.made,
                        ..FollowedIndexes::default()
                    };
                    remove_indexes(&self.folder, None).ok(); // else the next index waits for it
                    Some(report(&error))
                }
            };
            let next = async {
                match pause {
                    Some(pause) => tokio::time::sleep(pause).await,
                    None => {
                        let stored = timeout(LOOK_EVERY, self.stored.changed());
                        stored.await.ok(); // a handover does not signal a change of the log
                        // Several commits a second would only cost more.
                        tokio::time::sleep(COMMIT_EVERY).await;
                    }
                }
            };
            tokio::select! {
                biased;
                _ = self.stop.wait_for(|stop| *stop) => return,
                () = next => {}
            }
        }
    }

    /// Brings the indexes a step on. Returns how long to pause, or nothing to wait for news.
    fn step(&self, indexes: &mut FollowedIndexes) -> Result<Option<Duration>, IndexFailure> {
        let erased = self.reader.counts().erased;
        let mut is_swept = true;
        if let Some(whole) = &mut indexes.whole {
            is_swept = self.follow(whole)?;
        }
        // The next index learns of erasures only once it is filled.
        if indexes.next.is_none() {
            let whole = indexes.whole.as_ref();
            let kept = whole.map(|whole| whole.folder.as_path());
            if !indexes.is_tidy {
                remove_indexes(&self.folder, kept).map_err(SearchError::from)?;
                indexes.is_tidy = true;
            }
            if is_swept {
                self.index.swept.send_replace(erased);
            }
        }
        // Claims of a home that was handed over stay in an index.
        let is_current = |whole: &FollowingIndex| whole.tail.vouch(&|_| true).is_ok();
        if indexes.next.is_none() && !indexes.whole.as_ref().is_some_and(is_current) {
            indexes.made += 1;
            let folder = self.folder.join(indexes.made.to_string());
            indexes.next = Some(FollowingIndex::begin(&self.reader, folder)?);
        }
        let Some(mut next) = indexes.next.take() else {
            return Ok(Some(COMMIT_EVERY).filter(|_| !is_swept));
        };
        let began = self.clock.monotonic();
        let is_filled = next.fill(&self.reader)?;
        if !is_filled {
            if indexes.whole.is_none() {
                *self.index.state() = TextIndexState::Filling(next.records);
            }
            indexes.next = Some(next);
            let took = self.clock.monotonic().saturating_sub(began);
            return Ok(Some(BackgroundWork::TextIndex.rest_after(took)));
        }
        self.follow(&mut next)?;
        tracing::info!(records = next.records, "the text index is complete");
        (indexes.whole, indexes.is_tidy) = (Some(next), false);
        Ok(Some(Duration::ZERO))
    }

    /// Has searches find what is new in the log. Returns whether nothing is left of what was
    /// erased.
    fn follow(&self, whole: &mut FollowingIndex) -> Result<bool, IndexFailure> {
        if whole.follow()? {
            *self.index.state() = TextIndexState::Whole(whole.index.commit()?);
        }
        Ok(whole.index.sweep()?)
    }
}

/// Removes the indexes in the folder of them all, but for one: those of the last start, and those
/// that failed or were replaced.
pub(crate) fn remove_indexes(folder: &Path, kept: Option<&Path>) -> io::Result<()> {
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

/// Reports why an index is made anew, and returns how long to wait before that.
fn report(failure: &IndexFailure) -> Duration {
    match failure {
        IndexFailure::Tail(TailError::Lost | TailError::Read(ReadError::Rebuilding(_))) => {
            tracing::info!(why = %failure, "the text index is being rebuilt");
            COMMIT_EVERY
        }
        IndexFailure::Tail(TailError::Read(_)) | IndexFailure::Search(_) => {
            let error = failure as &dyn std::error::Error;
            tracing::error!(error, "the text index failed; it will be rebuilt soon");
            PAUSE_AFTER_FAILURE
        }
    }
}

impl FollowingIndex {
    fn begin(reader: &StoreReader, folder: PathBuf) -> Result<Self, IndexFailure> {
        let tail = reader.log_tail()?;
        Ok(Self {
            index: ClaimIndex::create(&folder)?,
            folder,
            tail,
            filling: Some(LogPosition::START),
            has_followed: false,
            records: 0,
        })
    }

    /// Adds some of the records that were there when it was begun. Returns whether it has all.
    fn fill(&mut self, reader: &StoreReader) -> Result<bool, IndexFailure> {
        let Some(from) = self.filling else {
            return Ok(true);
        };
        let mut left = RECORDS_AT_ONCE;
        let mut outcome = Ok(());
        let read = reader.export(from, &mut |record| {
            outcome = self.add(&record);
            left -= 1;
            if left == 0 || outcome.is_err() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        outcome?;
        let is_whole = left > 0;
        self.filling = Some(read.next).filter(|_| !is_whole);
        Ok(is_whole)
    }

    /// Takes what is new in the log. Returns whether there was something.
    fn follow(&mut self) -> Result<bool, IndexFailure> {
        let end = self.tail.end()?;
        let mut is_changed = false;
        while let Some(changes) = self.tail.next(end, &|_| true)? {
            for change in changes {
                is_changed = true;
                match change {
                    StoreChange::Record(record) => self.take(&record)?,
                    StoreChange::Erased(erased) => self.index.erase(&erased.id),
                }
            }
        }
        let is_first = !std::mem::replace(&mut self.has_followed, true);
        Ok(is_changed || is_first)
    }

    /// Adds a record that came, or came again under another stamp.
    fn take(&mut self, record: &StoredRecord) -> Result<(), IndexFailure> {
        if record.source().is_some() || self.index.may_have(&record.id(), record.stamp()) {
            self.index.remove(&record.id());
        }
        self.add(record)
    }

    fn add(&mut self, record: &StoredRecord) -> Result<(), IndexFailure> {
        self.records += 1;
        if let Some(claim) = claim_text(record) {
            self.index.add(&claim)?;
        }
        if let Some(source) = record.source() {
            let content = source.body.content.as_str();
            let end = content.floor_char_boundary(CONTENT_BYTES_MAX);
            self.index.add_source(&SourceText {
                id: record.id(),
                title: source.body.title.as_str(),
                address: source.body.url.as_str(),
                content: content.get(..end).unwrap_or_default(),
                agents: &record.agents(),
            })?;
        }
        Ok(())
    }
}

fn claim_text(record: &StoredRecord) -> Option<ClaimText<'_>> {
    let claim = &record.assertion()?.body;
    let value = match &claim.object {
        ArchivedObject::Text(text) => TextValue::Text(text.as_str()),
        ArchivedObject::Reference(subject) => TextValue::Text(subject.as_str()),
        ArchivedObject::Number(number) => TextValue::Number(number.get()),
        ArchivedObject::Boolean(boolean) => TextValue::Boolean(*boolean),
    };
    Some(ClaimText {
        id: record.id(),
        home: record.home(),
        accepted: record.stamp(),
        subject: claim.subject.as_str(),
        predicate: claim.predicate.as_str(),
        value,
        notes: claim.meta.pairs().collect(),
        agents: record.agents(),
        source: claim.source_hash.as_ref().map(RecordId::from),
    })
}
