//! The settings of a store.

use crate::log;

/// How a store is tuned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreSettings {
    /// Of the log.
    pub log: log::LogSettings,
    /// Of the index engine.
    pub index: crate::index::IndexSettings,
    /// How many frames of log opening reads before it returns and leaves the rest of a rebuild or a
    /// check to [`crate::store::StoreMaintenance::step`]. Default 20,000, a second or two;
    /// [`u64::MAX`] to always finish.
    pub open_frames_max: u64,
    /// `clock_offset_max` in milliseconds; see [`model::clock`]. Default 10,000.
    pub clock_offset_ms_max: u64,
    /// A sealed segment is compacted when so many percent of it are garbage, or when it holds an
    /// erased body. Default 50.
    pub garbage_percent_max: u8,
}

impl StoreSettings {
    /// The defaults, with these of the log.
    pub fn with_log(log: log::LogSettings) -> Self {
        Self {
            log,
            index: crate::index::IndexSettings::default(),
            open_frames_max: 20_000,
            clock_offset_ms_max: model::clock::OFFSET_MS_MAX,
            garbage_percent_max: 50,
        }
    }
}
