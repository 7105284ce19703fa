//! The settings of a store.

use crate::log;

/// Tuning settings for a store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreSettings {
    /// The claim log's settings.
    pub log: log::LogSettings,
    /// The index engine's settings.
    pub index: crate::index::IndexSettings,
    /// Maximum log frames to read while opening. The rest of a rebuild or a check is left to
    /// [`crate::store::StoreMaintenance::step`]. Default 20,000, a second or two; [`u64::MAX`] to
    /// always finish.
    pub open_frames_max: u64,
    /// `clock_offset_max` in milliseconds; see [`model::clock`]. Default 10,000.
    pub clock_offset_ms_max: u64,
    /// A sealed segment is compacted when its garbage exceeds this percentage, or when it holds an
    /// erased body. Default 50.
    pub garbage_percent_max: u8,
    /// The [reserve](crate::space) in bytes on the disks of the log and the index. Default 0.
    pub reserve_bytes: u64,
}

impl StoreSettings {
    /// The default settings, with the given log settings.
    pub fn with_log(log: log::LogSettings) -> Self {
        Self {
            log,
            index: crate::index::IndexSettings::default(),
            open_frames_max: 20_000,
            clock_offset_ms_max: model::clock::OFFSET_MS_MAX,
            garbage_percent_max: 50,
            reserve_bytes: 0,
        }
    }
}
