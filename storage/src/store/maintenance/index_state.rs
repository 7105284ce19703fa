//! Loads the index's metadata, and records the state of its folder for the next start.

use crate::disk::is_full;
use crate::index::{Index, IndexEngine, IndexError, folder};
use crate::store::entries::dropped_home::DroppedHome;
use crate::store::entries::hint::hints_by_home;
use crate::store::entries::summary::{IndexSummary, about, only_the_key_differs};
use crate::store::error::{ReadError, StoreError};
use crate::store::shared::index_state_file::IndexCondition;
use crate::store::shared::state::SharedStore;
use crate::store::sums::hourly_sums::all_sums;
use model::Stamp;
use std::fmt;

/// The reason why the index had to be rebuilt.
#[derive(Debug)]
pub enum RebuildReason {
    /// No index exists: this is the first start, the folder was deleted, or the engine is in
    /// memory.
    NoIndex,
    /// A different engine wrote the index.
    OtherEngine {
        /// The engine that wrote the index.
        was: IndexEngine,
    },
    /// The index belongs to another store.
    OtherStore,
    /// The index has the format of another release.
    OtherFormat,
    /// The index's sums were computed with a different set key.
    OtherSetKey,
    /// The index files have changed since the last clean stop.
    Changed,
    /// The index covers frames that the log no longer holds.
    AheadOfLog,
    /// Opening or reading the index failed.
    Failed(IndexError),
    /// The index contradicts the log.
    Disagrees,
    /// The process died the last time it tried to open the index after a crash.
    EndedTheProcess,
}

impl fmt::Display for RebuildReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoIndex => f.write_str("there was no index"),
            Self::OtherEngine { was } => write!(f, "the index was written by {was}"),
            Self::OtherStore => f.write_str("the index belongs to another store"),
            Self::OtherFormat => f.write_str("another release wrote the index"),
            Self::OtherSetKey => f.write_str("the index's checksums use another set key"),
            Self::Changed => f.write_str("the index files have changed since the last clean stop"),
            Self::AheadOfLog => f.write_str("the index is ahead of the log"),
            Self::Failed(error) => write!(f, "{error}"),
            Self::Disagrees => f.write_str("the index disagrees with the log"),
            Self::EndedTheProcess => f.write_str("the process died while last opening the index"),
        }
    }
}

impl SharedStore {
    /// Reads the index's summary, or returns the reason why the index does not match this store.
    pub(crate) fn summary_of(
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

    /// Loads the partitions' set sums, hint counts and drop states into memory. No stamp in the
    /// index may exceed both `newest` and the newest stamp already seen in memory.
    pub(crate) fn load_sums(&self, index: &dyn Index, newest: Stamp) -> Result<(), IndexError> {
        let sums = all_sums(index)?;
        let hints = hints_by_home(index)?;
        let dropped = DroppedHome::all(index)?;
        self.sums().load(sums, hints, dropped, newest);
        Ok(())
    }

    /// Closes the index so that the next start can trust it. Cost: reads the whole folder.
    pub(crate) fn close_index(&self) -> Result<(), StoreError> {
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
        self.mark(writer.number, IndexCondition::Clean(contents))?;
        Ok(())
    }

    /// Durably records the state of index folder `number`. A full disk is ignored, so that reads
    /// continue. A stale `Clean` state is safe: the files will differ at the next start, which
    /// causes a rebuild. Returns whether the state was recorded.
    pub(crate) fn mark(&self, number: u32, condition: IndexCondition) -> Result<bool, StoreError> {
        let place = &self.place;
        match self
            .note(number, condition)
            .write(&*place.disk, &place.wal_dir)
        {
            Err(error) if is_full(&error) => {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(error, "no space to record the state of the index folder");
                Ok(false)
            }
            noted => noted.map(|()| true).map_err(|source| StoreError::Folder {
                doing: "record the state of the index folder",
                source,
            }),
        }
    }
}
