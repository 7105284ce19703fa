//! What an import needs from its caller, and what it hands back.

use crate::ImportCommand;
use crate::changed_answers::ChangedAnswers;
use crate::counts::SourceCounts;
use crate::edition::DroppedSummary;
use crate::report::{ImportSummary, RefusedLine, ReplacedClaim};
use crate::rulings::RulingChanges;
use crate::units::UnitConverter;
use common::failure::CommandFailure;
use common::progress::SharedProgress;
use intake::{Mapping, RowMapper, Table};
use model::Timestamp;
use std::collections::BTreeSet;
use std::path::Path;
use stemedb_client::NodeClient;

/// The database, the signer and the clock of an import.
#[derive(Clone, Copy, Debug)]
pub struct ImportContext<'a> {
    /// The node.
    pub client: &'a NodeClient,
    /// The folder with the keys that sign for the sources.
    pub keys: &'a Path,
    /// Takes progress and notes.
    pub progress: &'a SharedProgress,
    /// The time at which the command began.
    pub now: Timestamp,
}

/// Takes the results of an import as they come. An error ends the import.
#[expect(clippy::missing_errors_doc, reason = "the implementation decides")]
pub trait ImportOutput {
    /// Takes a table that is not imported, since its mapping is an unconfirmed guess.
    fn preview(&mut self, preview: TablePreview<'_>) -> Result<(), CommandFailure>;

    /// Takes some refused lines. `file` is theirs, if the import has several.
    fn refused(
        &mut self,
        file: Option<&str>,
        lines: Vec<RefusedLine>,
    ) -> Result<(), CommandFailure>;

    /// Takes the result of an import that has begun, also if it then failed.
    fn ended(&mut self, outcome: &ImportOutcome<'_>) -> Result<(), CommandFailure>;
}

/// A table, with the mapping that was guessed for it.
#[derive(Debug)]
pub struct TablePreview<'a> {
    /// The name of its file.
    pub file: &'a Path,
    /// The table, of which no row has been taken.
    pub table: Table,
    /// The guessed mapping.
    pub mapping: &'a Mapping,
    /// Applies the mapping.
    pub mapper: RowMapper,
}

/// What an import has done.
#[expect(missing_debug_implementations, reason = "nothing prints it whole")]
pub struct ImportOutcome<'a> {
    /// What was asked.
    pub command: &'a ImportCommand,
    /// The node.
    pub client: &'a NodeClient,
    /// The counts of claims.
    pub summary: ImportSummary,
    /// The earlier claims that the file no longer has.
    pub dropped: DroppedSummary,
    /// The first claims that a dry run would replace.
    pub replaced: &'a [ReplacedClaim],
    /// The number of claims, in all and per second, in words.
    pub rate: String,
    /// How many answers have changed, if that was counted.
    pub answers: Option<ChangedAnswers>,
    /// How the rulings of an export differ from the cluster's.
    pub rulings: RulingChanges,
    /// The conversions of units.
    pub units: &'a UnitConverter,
    /// The claims of each source.
    pub sources: &'a SourceCounts,
    /// A note on each source whose name may be misspelt.
    pub misspelt: Vec<String>,
    /// The unknown fields that were kept as notes.
    pub unread_fields: &'a BTreeSet<String>,
    /// What may make the result other than the user expects.
    pub warnings: Vec<String>,
    /// The name by which the import can be undone.
    pub name: Option<&'a str>,
    /// Whether only the key folder knows that name.
    pub is_in_journal: bool,
    /// The next step, after an import that has reached its end.
    pub hint: Option<String>,
}
