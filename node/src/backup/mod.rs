//! Backups: copies of the nodes' logs in a repository, from which a new node can be restored.
//!
//! A log changes only by appending, or by replacing a whole segment, and its durable part is a
//! valid log at any time. So a **backup** is a plain copy of the bytes of all segments, with the
//! decisions of the control plane, and the next one copies only what is new. No client waits for
//! it. The newest backup can restore every earlier point in time, since each record carries the
//! time at which it was received. Records that leave the log stay in the backup, unless they were
//! erased ([`rescue`]). See `docs/internals/decisions/0017-backup.md`.
//!
//! This module never parses records, and never changes the log that it copies.

mod archive;
mod bucket;
pub(crate) mod choice;
mod compat;
mod copier;
pub(crate) mod coverage;
pub(crate) mod erasure;
pub(crate) mod fetch;
mod inventory;
mod key;
mod layout;
mod neighbours;
mod note;
mod pin;
pub(crate) mod points;
pub(crate) mod reading;
mod repository;
mod rescue;
mod retention;
mod snapshot;
pub(crate) mod survey;
pub(crate) mod verify;
mod writer;

#[cfg(test)]
mod tests;

pub(crate) use repository::LOG_BYTES_MAX;

pub(crate) use archive::{BackupOrder, BackupTerms, ClusterCoverage, NodeBackups, run};
pub(crate) use compat::RecordCounts;
pub use key::{BackupKeyError, BackupKeys};
pub(crate) use note::BackupTimes;
pub use pin::BackupPin;
pub(crate) use repository::{BackupRepository, RepositoryError};
pub(crate) use retention::kept_for_ms;
pub(crate) use snapshot::{Ancestor, BackupSnapshot, ControlCopy, SnapshotFile, SnapshotPiece};
