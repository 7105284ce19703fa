//! The store, which combines the claim log and its index.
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
//!
//! Each module imports only those listed before it; `.ci/rooms.py` rejects import cycles.
//!
//! | module | job |
//! |---|---|
//! | `error` | the errors, each with its remedy |
//! | `entries` | the entries of the index: types, keys and scans |
//! | `sums` | sums and sketches of the partitions' sets, in memory |
//! | `indexing` | from frames of the log to changes of the index |
//! | `shared` | the state behind all handles, and its locks |
//! | `read` | reading records and hints |
//! | `sets` | reading sets, for anti-entropy |
//! | `maintenance` | rebuilding, checking, compacting, purging |
//! | `write` | appending, merging, erasing |
//! | `open` | opening a store |

mod entries;
mod error;
mod indexing;
mod maintenance;
mod open;
mod read;
mod sets;
mod shared;
mod sums;
mod write;

#[cfg(test)]
mod tests;

pub use entries::element::HomeElement;
pub use entries::summary::RecordCounts;
pub use error::{AppendError, EraseError, ReadError, RebuildProgress, StoreError};
pub use maintenance::backlog::{CompactionBacklog, CompactionScope};
pub use maintenance::index_state::RebuildReason;
pub use maintenance::tasks::{ScrubResult, StoreMaintenance};
pub use maintenance::verify::{RecordFault, StoreVerification};
pub use open::{OpenReport, Store, StoreSetup};
pub use read::hints::{HINT_PAGE_BYTES_MAX, Hint, HintPage};
pub use read::last_words::{Coverage, LastWords};
pub use read::listing::{ClaimListing, ListedQuestion, ListingTerms, PreloadedQuestion};
pub use read::log_tail::{StoreChange, StoreTail, TailError};
pub use read::lookup::IdLookup;
pub use read::postings::{PostedRecords, PostingsEnd, VisitSummary, answers};
pub use read::reader::{ExportSummary, StoreReader};
pub use read::recent::{RecentClaims, StatementDepth};
pub use sets::global::GlobalMark;
pub use shared::settings::StoreSettings;
pub use shared::state::StoreState;
pub use shared::watch::ReadWatch;
pub use write::append::{AppendOutcome, StoreWriter};
pub use write::merge::{IncomingRecord, MergeOutcome};
pub use write::merge_terms::RecordSource;
pub use write::stamper::{StampError, Stamper};
