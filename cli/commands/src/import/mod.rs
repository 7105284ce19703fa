//! `stemedb import`: its flags, and all that it prints. The crate `importer` does the work.

mod action;
mod past;
mod preview;
mod printer;
mod summary;
#[cfg(test)]
mod tests;

pub use action::ImportAction;
pub use past::ImportsCommand;
pub(crate) use printer::ImportPrinter;

use importer::report::ImportSummary;
use importer::{AdminSource, ImportCommand, ImportContext};
use std::path::Path;
use stemedb_client::NodeClient;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// Imports, printing refusals as they come and the summary at the end.
///
/// # Errors
///
/// Fails like [`ImportCommand::run`].
pub fn run(
    command: &ImportCommand,
    client: &NodeClient,
    admin: Option<AdminSource<'_>>,
    keys: &Path,
    console: &mut CommandConsole<'_>,
) -> Result<ImportSummary, CommandFailure> {
    let now = console.now;
    let mut printer = ImportPrinter::new(console);
    let progress = &printer.progress();
    command.run(
        ImportContext {
            client,
            keys,
            progress,
            now,
        },
        admin,
        &mut printer,
    )
}
