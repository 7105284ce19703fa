//! The store: the claim log and the index over it, as one.
//!
//! Every answer comes from the log; the index only locates the records. The store never reads a
//! clock, never spawns a thread and never trusts an index that might be wrong.
//!
//! [`Store::open`] gives two halves: one [`StoreWriter`], which writes, and any number of
//! [`StoreReader`]s. A third thread runs [`StoreMaintenance`] meanwhile: it rebuilds and checks the
//! index, and compacts and scrubs the log.
//!
//! Invariants: a record that [`StoreWriter::append`] acknowledged is in the log, synced, and found
//! by every reader from then on; no reader ever finds an erased record again; the index can be
//! deleted at any time and costs a rebuild, never a record.

mod ahead;
mod append;
mod change;
mod check;
mod check_entries;
mod close;
mod copies;
mod dropped;
mod elements;
mod erase;
mod error;
mod fair_share;
mod filing;
mod hint_entries;
mod hints;
mod hours;
mod last_words;
mod log_tail;
mod maintain;
mod merge;
mod missing;
mod named;
mod note;
mod open;
mod plan;
mod postings;
mod purge;
mod questions;
mod raise_version;
mod read;
mod read_timestamp;
mod rebuild;
mod set;
mod shared;
mod sketches;
mod stamper;
mod stretches;
mod summary;
mod sums;
mod tree;
mod verify;
mod watch;

#[cfg(test)]
mod tests;

pub use append::{AppendOutcome, StoreWriter};
pub use error::{AppendError, EraseError, ReadError, RebuildProgress, StoreError};
pub use hints::{HINT_PAGE_BYTES_MAX, Hint, HintPage};
pub use last_words::{Coverage, LastWords};
pub use log_tail::{StoreChange, StoreTail, TailError};
pub use maintain::{ScrubResult, StoreMaintenance};
pub use merge::{IncomingRecord, MergeOutcome, RecordSource};
pub use postings::{PostedRecords, PostingsEnd, VisitSummary, answers};
pub use read::{ExportSummary, IdLookup, StoreReader};
pub use set::HomeElement;
pub use shared::StoreState;
pub use stamper::{StampError, Stamper};
pub use summary::RecordCounts;
pub use verify::{RecordFault, StoreVerification};
pub use watch::ReadWatch;

use crate::disk::Disk;
use crate::index::{IndexEngine, IndexError};
use crate::log::{self, LogRecovery};
use model::set::SetKey;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

/// Where [`Store::open`] is; it holds nothing.
#[derive(Debug)]
pub struct Store;

/// Everything that opening a store takes.
#[derive(Debug)]
pub struct StoreSetup {
    /// The disk of the log. The index engines do their own I/O.
    pub disk: Arc<dyn Disk>,
    /// The folder of the log, on `disk`.
    pub wal_dir: PathBuf,
    /// The folder below which the index is, on the real disk; not touched with
    /// [`IndexEngine::Memory`].
    pub db_dir: PathBuf,
    /// The index engine. Another one than the last time means a rebuild.
    pub engine: IndexEngine,
    /// The settings.
    pub settings: StoreSettings,
    /// The id of the store, random, if one is begun; otherwise not used.
    pub store_id_seed: [u8; 16],
    /// Whether the caller knows that there was a log: if none is there, it is lost, and not one to
    /// begin with.
    pub had_log: bool,
    /// The secret under which the sums of the homes' sets are made: that of the cluster, unknown to
    /// clients. Another one than the last time means a rebuild.
    pub set_key: SetKey,
    /// The time now, in milliseconds since the Unix epoch.
    pub wall_ms: u64,
}

/// How a store is tuned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreSettings {
    /// Of the log.
    pub log: log::LogSettings,
    /// Of the index engine.
    pub index: crate::index::IndexSettings,
    /// How many frames of log opening reads before it returns and leaves the rest of a rebuild or a
    /// check to [`StoreMaintenance::step`]. Default 20,000, a second or two; [`u64::MAX`] to always
    /// finish.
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

/// What opening found and did.
#[derive(Debug)]
pub struct OpenReport {
    /// What the log says.
    pub recovery: LogRecovery,
    /// Why the index was set aside and is rebuilt, if it was.
    pub rebuilt: Option<RebuildReason>,
    /// What the store can do now.
    pub state: StoreState,
    /// Whether the index is still being compared with the log, after an unclean stop;
    /// [`StoreMaintenance::step`] goes on.
    pub checking: bool,
    /// How many records the index knows that were in segments which are missing. An index that is
    /// made anew knows of none.
    pub lost: u64,
    /// How many records of each home an index counted that was ahead of the log, and was set aside
    /// for that. Empty otherwise.
    pub counted_before: Vec<(model::Home, u64)>,
}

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
            Self::OtherStore => f.write_str("it is of another store"),
            Self::OtherFormat => f.write_str("another release wrote it"),
            Self::OtherSetKey => f.write_str("its sums were made under another key"),
            Self::Changed => f.write_str("its files are not those of the last clean stop"),
            Self::AheadOfLog => f.write_str("it reflects more than the log holds"),
            Self::Failed(error) => write!(f, "{error}"),
            Self::Disagrees => f.write_str("it does not say what the log says"),
            Self::EndedTheProcess => {
                f.write_str("the process ended while it was opened the last time")
            }
        }
    }
}
