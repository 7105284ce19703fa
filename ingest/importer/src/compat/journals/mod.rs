//! Imports whose records do not name them: those made before format version 4 was active.
//!
//! The list of such an import's records is kept in a journal file beside the keys, until the
//! database can hold it. Undoing the import retracts these records one by one.

mod file;
mod migrated;
mod migration;
mod retractions;
mod undo;

pub use file::journals;
pub(crate) use file::{ImportJournal, OwnRecord, PastImport};
pub(crate) use migrated::{MigratedUndo, OwnShare};
pub(crate) use migration::migrate;
pub(crate) use undo::undo_from_journal;

use common::failure::CommandFailure;
use common::text::harmless;
use std::io;

/// The failure to read or write a journal.
pub(crate) fn unreadable(error: &io::Error) -> CommandFailure {
    CommandFailure::of("cannot use the journal of imports", error)
}

/// The refusal to undo the import `name`, because the import `later` of the same source signed only
/// what had changed, and does not say which of the earlier claims it relies on.
fn may_be_relied_on(name: &str, later: &str, way_on: &str) -> CommandFailure {
    CommandFailure::Refused(harmless(&format!(
        "the later import {later} may rely on claims of {name}, and was made before imports said \
         which ones: undo {later} first, or {way_on} and then repeat this command"
    )))
}
