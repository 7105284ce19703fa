//! Chooses the next step of work on the index, and resumes after its disk was full.

use crate::index::{IndexError, folder};
use crate::space::{DiskWork, LAST_BYTES};
use crate::store::error::{ReadError, StoreError};
use crate::store::shared::state::{IndexWriter, SharedStore, StoreState};
use model::Stamp;

impl SharedStore {
    /// Runs one step of the most urgent index work. Returns the amount of work done, or 0 if there
    /// is none.
    pub(crate) fn step(&self, writer: &mut IndexWriter) -> Result<u64, StoreError> {
        if self.state() == StoreState::Closed {
            return Ok(0);
        }
        if !self.has_index() {
            self.start_over(writer)?;
        }
        if self.lacks_room() {
            self.try_again(writer)?;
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

    /// Recovers from a full index disk once space is free: resumes the index, or starts a rebuild
    /// if the engine still refuses writes. Fails while the disk is full.
    fn try_again(&self, writer: &mut IndexWriter) -> Result<(), StoreError> {
        let place = &self.place;
        let db_dir = &place.db_dir;
        if place.engine.has_folder() {
            let lack = || (place.reserve).after_failure(DiskWork::IndexRebuild, db_dir, LAST_BYTES);
            self.making_space(|| folder::has_room(db_dir).then_some(()).ok_or_else(lack))?;
        }
        self.room_found();
        // Reload the summary, since only the index knows whether the failed batch was applied.
        let summary = self.with_index(|index| {
            index.flush()?;
            let lost = |reason| {
                IndexError::Disagrees(format!("the index lost its position in the log: {reason}"))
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
        Ok(())
    }
}
