//! What searches and erasures know of the index of this node's words and vectors.
//!
//! The [indexer](super::text_indexer) follows the log a moment behind, and publishes each commit
//! here. While there is no index, only searches are refused. Erased records leave it, too, and
//! [`TextIndex::has_swept`] says when: its folder then holds no other index than the one that
//! answers.

use api::database::ReadError;
use search::ClaimFinder;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::log::LogPosition;
use storage::store::StoreReader;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

/// How long an erasure waits until the index has nothing of it; else it asks again.
const SWEPT_AFTER_MAX: Duration = Duration::from_secs(1);
/// How long a search waits for the latest claims; else it answers without them, and says so.
const CAUGHT_UP_AFTER_MAX: Duration = Duration::from_secs(1);

/// The state of the index.
#[derive(Debug)]
pub(crate) struct TextIndex {
    /// If not, it has only the claims with a vector or an image, and finds no words.
    pub(super) has_words: bool,
    pub(super) state: watch::Sender<TextIndexState>,
    /// Of how many of the store's erased records nothing is left in its folder.
    pub(super) swept: watch::Sender<u64>,
    /// Tells the indexer that a search is waiting.
    pub(super) wanted: Notify,
    /// Whether a search or an erasure has found the index behind since the indexer's last step.
    pub(super) is_missed: AtomicBool,
    /// Whether a search has waited in vain, and the indexer has not been quick since.
    pub(super) is_lagging: AtomicBool,
}

#[derive(Clone, Debug)]
pub(super) enum TextIndexState {
    /// It is being made or opened, and has so many records.
    Filling(u64),
    Whole(IndexedClaims),
}

/// The claims of the log up to a position.
#[derive(Clone, Debug)]
pub(crate) struct IndexedClaims {
    pub(crate) finder: ClaimFinder,
    pub(crate) end: LogPosition,
    /// When that was the end of the log, in milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
}

impl TextIndex {
    /// An index that has nothing.
    pub(crate) fn new(has_words: bool) -> Self {
        Self {
            has_words,
            state: watch::channel(TextIndexState::Filling(0)).0,
            swept: watch::channel(0).0,
            wanted: Notify::new(),
            is_missed: AtomicBool::new(false),
            is_lagging: AtomicBool::new(false),
        }
    }

    /// What can be found now.
    ///
    /// # Errors
    ///
    /// [`ReadError::NotReady`] unless the index is whole.
    pub(crate) fn claims(&self) -> Result<IndexedClaims, ReadError> {
        match &*self.state.borrow() {
            TextIndexState::Whole(claims) => Ok(claims.clone()),
            TextIndexState::Filling(records) => Err(ReadError::NotReady {
                what: format!("the text index is being built: it has {records} records"),
            }),
        }
    }

    /// Checks that this node finds words.
    ///
    /// # Errors
    ///
    /// [`ReadError::NotReady`] if it indexes only vectors and images.
    pub(crate) fn must_have_words(&self) -> Result<(), ReadError> {
        self.has_words
            .then_some(())
            .ok_or_else(|| ReadError::NotReady {
                what: "this node has no text index (`search.enabled`)".to_owned(),
            })
    }

    /// Waits until the index has all that the store has now, or had at `since_ms`. Returns whether
    /// it has. An index that is far behind is not waited for, and none if `since_ms` is 0.
    pub(crate) async fn catch_up(&self, store: &StoreReader, since_ms: u64) -> bool {
        let end = store.applied();
        let is_current = |state: &TextIndexState| match state {
            TextIndexState::Whole(claims) => {
                claims.end >= end || (1..claims.at_ms).contains(&since_ms)
            }
            TextIndexState::Filling(_) => false,
        };
        let mut state = self.state.subscribe();
        let has_all = is_current(&state.borrow());
        self.is_missed.fetch_or(!has_all, Ordering::Relaxed);
        if has_all || since_ms == 0 {
            return has_all;
        }
        self.wanted.notify_one();
        if self.is_lagging.load(Ordering::Relaxed) {
            return false;
        }
        let waited = timeout(CAUGHT_UP_AFTER_MAX, state.wait_for(is_current)).await;
        self.is_lagging.store(waited.is_err(), Ordering::Relaxed);
        waited.is_ok()
    }

    /// Notes that the node has no files of a text index, and will make none.
    pub(crate) fn note_no_files(&self) {
        self.swept.send_replace(u64::MAX);
        self.is_lagging.store(true, Ordering::Relaxed);
    }

    /// Waits until nothing is left in the index of what a store has erased so far. Returns whether
    /// that is so in time.
    pub(crate) async fn has_swept(&self, store: &StoreReader) -> bool {
        let erased = store.counts().erased;
        let mut swept = self.swept.subscribe();
        self.is_missed.store(true, Ordering::Relaxed);
        self.wanted.notify_one();
        let waited = swept.wait_for(|swept| *swept >= erased);
        matches!(timeout(SWEPT_AFTER_MAX, waited).await, Ok(Ok(_)))
    }
}
