//! Chooses the next step of work on the index, and resumes after its disk was full.

use crate::index::{IndexError, folder};
use crate::store::error::{ReadError, StoreError};
use crate::store::shared::state::{IndexWriter, SharedStore, StoreState};
use model::Stamp;

impl SharedStore {
    /// One step of what is left to be done to the index, most urgent first; returns 0 when nothing
    /// is.
    pub(crate) fn step(&self, writer: &mut IndexWriter) -> Result<u64, StoreError> {
        if self.state() == StoreState::Closed {
            return Ok(0);
        }
        if !self.has_index() {
            self.start_over(writer)?;
        }
        if self.lacks_room() && !self.try_again(writer)? {
            return Ok(0);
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

    /// After an engine found no room: goes on where it stopped if there is room now, or gives it up
    /// if it does not take it. Returns `false` while there is none.
    fn try_again(&self, writer: &mut IndexWriter) -> Result<bool, StoreError> {
        if self.place.engine.has_folder() && !folder::has_room(&self.place.db_dir) {
            return Ok(false);
        }
        self.room_found();
        // Whether the batch that met the end of the disk was applied, only the index knows.
        let summary = self.with_index(|index| {
            index.flush()?;
            let lost = |reason| {
                IndexError::Disagrees(format!("it lost its position in the log: {reason}"))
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
        Ok(true)
    }
}
