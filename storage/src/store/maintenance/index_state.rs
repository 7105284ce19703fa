//! Loads what an index says of itself, and records how its folder is left for the next start.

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

/// Why the index could not be used as it was.
#[derive(Debug)]
pub enum RebuildReason {
    /// There was none: the first start, a deleted folder, or an engine that keeps none.
    NoIndex,
    /// Another engine wrote it.
    OtherEngine {
        /// Which.
        was: IndexEngine,
    },
    /// It is of another store.
    OtherStore,
    /// Another release wrote it.
    OtherFormat,
    /// Its sums were made under another key.
    OtherSetKey,
    /// Its files are not those of the last clean stop.
    Changed,
    /// It reflects more than the log holds.
    AheadOfLog,
    /// It did not open, or failed while it was read.
    Failed(IndexError),
    /// It does not say what the log says.
    Disagrees,
    /// The process ended while an engine opened what a crash had left.
    EndedTheProcess,
}

impl fmt::Display for RebuildReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoIndex => f.write_str("there was none"),
            Self::OtherEngine { was } => write!(f, "it was written by {was}"),
            Self::OtherStore => f.write_str("it belongs to another store"),
            Self::OtherFormat => f.write_str("another release wrote it"),
            Self::OtherSetKey => f.write_str("its checksums use another set key"),
            Self::Changed => f.write_str("its files have changed since the last clean stop"),
            Self::AheadOfLog => f.write_str("it reflects more than the log holds"),
            Self::Failed(error) => write!(f, "{error}"),
            Self::Disagrees => f.write_str("it disagrees with the log"),
            Self::EndedTheProcess => f.write_str("the process died while last opening it"),
        }
    }
}

impl SharedStore {
    /// What the index says of itself; or why it is not one for this store.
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

    /// Reads the sums of the homes' sets, how many hints there are for each, and which homes were
    /// dropped, from an index without a stamp after `newest` or after those that went through
    /// memory.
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
        self.mark(writer.number, IndexCondition::Clean(contents))
    }

    /// Notes, durably, how the index folder with this number is left. On a full disk it stays as it
    /// was noted before, and reads go on: an index that was closed in order has other contents by
    /// the next start, and is made anew then.
    pub(crate) fn mark(&self, number: u32, condition: IndexCondition) -> Result<(), StoreError> {
        let place = &self.place;
        match self
            .note(number, condition)
            .write(&*place.disk, &place.wal_dir)
        {
            Err(error) if is_full(&error) => {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(error, "no space to record the state of the index folder");
                Ok(())
            }
            noted => noted.map_err(|source| StoreError::Folder {
                doing: "record the state of the index folder",
                source,
            }),
        }
    }
}
