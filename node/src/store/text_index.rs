//! The shared handle through which searches and erasures use this node's word and vector index.
//!
//! The [indexer](super::text_indexer) tails the log, and publishes each commit here. While there is
//! no index, only searches are refused. [`TextIndex::has_swept`] reports when erased records are
//! purged from the index, and no older index is left in its folder.

use api::database::ReadError;
use host::lock;
use model::RecordId;
use model::record::{ArchivedAssertion, Subject};
use search::{ClaimFinder, ClaimLocator, SearchError, TailLookup, ValueLookup, short_id};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::log::LogPosition;
use storage::store::{self, StoreChange, StoreReader};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

/// How long an erasure waits to be purged from the text index before it retries.
const SWEPT_AFTER_MAX: Duration = Duration::from_secs(1);
/// How long a search waits for the index to catch up. It then proceeds, and reports the lag.
const CAUGHT_UP_AFTER_MAX: Duration = Duration::from_secs(1);
/// A range of fewer subjects is scanned faster than its values are looked up.
const LOOKUP_SUBJECTS_MIN: u64 = 64;
/// A value that the index has on more subjects than this is not rare.
const RARE_SUBJECTS_MAX: usize = 4_096;
/// Maximum number of unindexed records that a lookup reads from the log. A long record counts once
/// for every `RECORD_BYTES`.
const TAIL_RECORDS_MAX: u64 = 8_192;
const RECORD_BYTES: usize = 4 << 10;
/// Maximum number of unindexed records that a query by tail reads, which has no other way.
const UNINDEXED_RECORDS_MAX: u64 = 131_072;
/// Number of table reads that are remembered as declined.
const DECLINED_READS_MAX: usize = 64;

/// The published state of a node's text index, and signals to its indexer.
#[derive(Debug)]
pub(crate) struct TextIndex {
    /// Whether words are indexed. If false, the index holds only claims with a vector or an image.
    pub(super) has_words: bool,
    pub(super) state: watch::Sender<TextIndexState>,
    /// Number of erased records that are purged from this index.
    pub(super) swept: watch::Sender<u64>,
    /// Tells the indexer that a search is waiting.
    pub(super) wanted: Notify,
    /// Whether a search or an erasure has found the index behind since the indexer's last step.
    pub(super) is_missed: AtomicBool,
    /// Set when a search times out waiting for the index; cleared by the indexer's next fast step.
    pub(super) is_lagging: AtomicBool,
    /// Hashes of the latest table reads that the index could not narrow, newest first.
    declined: Mutex<VecDeque<blake3::Hash>>,
}

#[derive(Clone, Debug)]
pub(super) enum TextIndexState {
    /// The index is being built or opened, and has this many records so far.
    Filling(u64),
    /// The index must be built, and its disk has no space for that.
    LacksSpace,
    Whole(IndexedClaims),
}

/// A searchable snapshot of the claims in the log, up to position `end`.
#[derive(Clone, Debug)]
pub(crate) struct IndexedClaims {
    pub(crate) finder: ClaimFinder,
    pub(crate) end: LogPosition,
    /// When `end` was the end of the log, in milliseconds since the Unix epoch.
    pub(crate) at_ms: u64,
    /// Whether claims may be missing because they were damaged when the index was built.
    pub(crate) has_gaps: bool,
}

impl TextIndex {
    /// Creates the handle for an index that is not built yet.
    pub(crate) fn new(has_words: bool) -> Self {
        Self {
            has_words,
            state: watch::channel(TextIndexState::Filling(0)).0,
            swept: watch::channel(0).0,
            wanted: Notify::new(),
            is_missed: AtomicBool::new(false),
            is_lagging: AtomicBool::new(false),
            declined: Mutex::default(),
        }
    }

    /// Returns a searchable snapshot of the text index. Fails while the index is being built.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::NotReady`] while the index is being built.
    pub(crate) fn claims(&self) -> Result<IndexedClaims, ReadError> {
        match &*self.state.borrow() {
            TextIndexState::Whole(claims) => Ok(claims.clone()),
            TextIndexState::Filling(records) => Err(ReadError::NotReady {
                what: format!("the text index is being built: it has {records} records"),
            }),
            TextIndexState::LacksSpace => Err(ReadError::NotReady {
                what: "the text index cannot be built: the node lacks disk space".to_owned(),
            }),
        }
    }

    /// Checks that this node supports searching for words.
    ///
    /// # Errors
    ///
    /// Returns [`ReadError::NotReady`] if the node indexes only vectors and images.
    pub(crate) fn must_have_words(&self) -> Result<(), ReadError> {
        self.has_words
            .then_some(())
            .ok_or_else(|| ReadError::NotReady {
                what: "this node has no text index (`search.enabled`)".to_owned(),
            })
    }

    /// Waits until the index has everything that the store has now, or had at `since_ms`, and
    /// returns whether it does. Does not wait if the index is far behind, or `since_ms` is 0.
    pub(crate) async fn catch_up(&self, store: &StoreReader, since_ms: u64) -> bool {
        let end = store.applied();
        let is_current = |state: &TextIndexState| match state {
            TextIndexState::Whole(claims) => {
                claims.end >= end || (1..claims.at_ms).contains(&since_ms)
            }
            TextIndexState::Filling(_) | TextIndexState::LacksSpace => false,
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

    /// Returns the subjects of all stored claims that match `lookup`, including those that are not
    /// indexed yet. Never waits. Returns `None` if one might be missing, or a scan is cheaper.
    pub(crate) fn subjects_with_value(
        &self,
        store: &StoreReader,
        lookup: &ValueLookup<'_>,
    ) -> Option<BTreeSet<Subject>> {
        let indexed = self.claims().ok();
        let indexed = indexed.filter(|it| self.has_words && !it.has_gaps)?;
        let finder = &indexed.finder;
        let in_range = finder.subjects_in_range(lookup).ok();
        let in_range = in_range.filter(|it| *it >= LOOKUP_SUBJECTS_MIN)?;
        let mut subjects = finder
            .subjects_with_value(lookup, RARE_SUBJECTS_MAX)
            .ok()??;
        self.is_missed
            .fetch_or(indexed.end < store.applied(), Ordering::Relaxed);
        indexed.visit_unindexed(store, in_range.min(TAIL_RECORDS_MAX), |claim| {
            let subject = claim.subject.as_str();
            if lookup.matches(subject, claim.predicate.as_str(), (&claim.object).into()) {
                subjects.extend(Subject::new(subject).ok());
            }
        })?;
        Some(subjects)
    }

    /// Notes that the index could not narrow a table read, so that its later batches do not try.
    pub(crate) fn note_declined(&self, read: blake3::Hash) {
        let mut declined = lock(&self.declined);
        declined.push_front(read);
        declined.truncate(DECLINED_READS_MAX);
    }

    /// Whether a table read was recently [declined](Self::note_declined).
    pub(crate) fn has_declined(&self, read: &blake3::Hash) -> bool {
        lock(&self.declined).contains(read)
    }

    /// Notes that this node has no text index files and will create none, so nothing waits for
    /// them.
    pub(crate) fn note_no_files(&self) {
        self.swept.send_replace(u64::MAX);
        self.is_lagging.store(true, Ordering::Relaxed);
    }

    /// Waits until all records erased so far are purged from the index. Returns `false` on timeout.
    pub(crate) async fn has_swept(&self, store: &StoreReader) -> bool {
        let erased = store.counts().erased;
        let mut swept = self.swept.subscribe();
        self.is_missed.store(true, Ordering::Relaxed);
        self.wanted.notify_one();
        let waited = swept.wait_for(|swept| *swept >= erased);
        matches!(timeout(SWEPT_AFTER_MAX, waited).await, Ok(Ok(_)))
    }
}

impl IndexedClaims {
    /// Returns the subjects that `lookup` selects, including those that are not indexed yet.
    /// Returns `None` if the index is too far behind the log, or the log cannot be followed.
    pub(crate) fn subjects_with_tail(
        &self,
        store: &StoreReader,
        lookup: &TailLookup<'_>,
    ) -> Result<Option<BTreeSet<Subject>>, SearchError> {
        let mut subjects = self.finder.subjects_with_tail(lookup)?;
        let read = self.visit_unindexed(store, UNINDEXED_RECORDS_MAX, |claim| {
            lookup.offer(claim.subject.as_str(), &mut subjects);
        });
        Ok(read.map(|()| subjects))
    }

    /// Visits the claims that the log has after this snapshot. Returns `None` if they cannot be
    /// read, or if there are more than `records_max` records.
    fn visit_unindexed(
        &self,
        store: &StoreReader,
        records_max: u64,
        mut visit: impl FnMut(&ArchivedAssertion),
    ) -> Option<()> {
        let mut tail = store.resumed_tail([self.end; 2]).ok()??;
        let end = tail.end().ok()?;
        let mut records_left = records_max;
        while let Some(changes) = tail.next(end, &|_| true).ok()? {
            let mut records = 0;
            for change in changes {
                let StoreChange::Record(record) = change else {
                    continue;
                };
                records += record.archive().len().div_ceil(RECORD_BYTES) as u64;
                if let Some(signed) = record.assertion() {
                    visit(&signed.body);
                }
            }
            records_left = records_left.checked_sub(records.max(1))?;
        }
        Some(())
    }
}

/// Finds a claim in its partition's set, which is ordered by stamp and id.
pub(crate) fn whole_id(
    reader: &StoreReader,
    claim: ClaimLocator,
) -> Result<Option<RecordId>, store::ReadError> {
    let after = Some((claim.accepted, claim.short_id));
    let next = reader.elements(claim.home, after, claim.accepted, 1)?;
    Ok(next
        .first()
        .map(|it| it.id)
        .filter(|id| short_id(id) == claim.short_id))
}
