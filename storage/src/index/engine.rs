//! The list of index engines, and their settings.
//!
//! Nothing here touches an entry; every engine stores the same entries.

use super::absence_filter::AbsenceFilter;
use super::{Index, IndexError, fjall, memory, sled};
use std::fmt;
use std::path::Path;
use std::str::FromStr;

/// An index engine. After a change of engine, the index is rebuilt automatically at the next start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum IndexEngine {
    /// sled: the default. Slows down once the index outgrows its cache.
    #[default]
    Sled,
    /// fjall: for many millions of records. Its memory stays within what is configured.
    Fjall,
    /// An ordered map in memory, empty at every start and rebuilt from the log: for simulation and
    /// tests.
    Memory,
}

impl IndexEngine {
    /// Every storage engine that can hold the index.
    pub const ALL: &[Self] = &[Self::Sled, Self::Fjall, Self::Memory];

    /// The engine's name in settings.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Sled => "sled",
            Self::Fjall => "fjall",
            Self::Memory => "memory",
        }
    }

    /// The number that identifies the engine on disk. Numbers are never reused.
    pub fn number(self) -> u8 {
        match self {
            Self::Sled => 1,
            Self::Fjall => 2,
            Self::Memory => 3,
        }
    }

    /// The recommended maximum number of records per node; `None` if the engine has no such limit.
    pub fn records_max(self) -> Option<u64> {
        (self == Self::Sled).then_some(10_000_000)
    }

    /// Whether the engine persists its entries in a folder.
    pub fn has_folder(self) -> bool {
        self != Self::Memory
    }
}

impl fmt::Display for IndexEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The error for an unknown engine name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not an index engine: use sled, fjall or memory")]
pub struct UnknownEngine;

impl FromStr for IndexEngine {
    type Err = UnknownEngine;

    fn from_str(word: &str) -> Result<Self, UnknownEngine> {
        Self::ALL
            .iter()
            .copied()
            .find(|engine| engine.as_str() == word)
            .ok_or(UnknownEngine)
    }
}

/// Tuning settings for an index engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IndexSettings {
    /// Memory in bytes for cached pages and, with fjall, for memtables. Default 256 MiB; fjall
    /// needs at least 4 MiB. sled does not enforce it strictly.
    pub cache_bytes: u64,
    /// Size of the segments of sled's file: bytes, a power of two from 256. Default 512 KiB, sled's
    /// own.
    pub sled_segment_bytes: usize,
    /// Number of changes buffered in memory before they are written to pages in sled, at about 200
    /// bytes each. A large index buffers up to four times as many. Default 100,000.
    pub sled_memtable_entries: usize,
    /// Delay between a change and the sync of sled's file, in milliseconds. Default 500. `None`
    /// disables timed syncs, so that the state after a kill does not depend on timing.
    pub sled_flush_ms: Option<u64>,
}

impl Default for IndexSettings {
    fn default() -> Self {
        Self {
            cache_bytes: 256 << 20,
            sled_segment_bytes: 512 << 10,
            sled_memtable_entries: 100_000,
            sled_flush_ms: Some(500),
        }
    }
}

impl IndexEngine {
    /// Opens the index in `folder`, or makes one there. One process at a time; the engine locks the
    /// folder.
    ///
    /// # Errors
    ///
    /// Returns [`IndexError::Broken`] or [`IndexError::Panicked`] if the folder cannot be opened.
    pub fn open(
        self,
        folder: &Path,
        settings: &IndexSettings,
    ) -> Result<Box<dyn Index>, IndexError> {
        Ok(match self {
            Self::Sled => Box::new(AbsenceFilter::over(sled::SledIndex::open(
                folder, settings,
            )?)),
            Self::Fjall => Box::new(AbsenceFilter::over(fjall::FjallIndex::open(
                folder, settings,
            )?)),
            Self::Memory => Box::new(memory::MemoryIndex::default()),
        })
    }
}

#[test]
fn an_engine_is_named_by_its_word() {
    for engine in IndexEngine::ALL {
        assert_eq!(engine.as_str().parse(), Ok(*engine));
    }
    assert_eq!("redb".parse::<IndexEngine>(), Err(UnknownEngine));
}
