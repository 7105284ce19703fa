//! `stemedb show completions`: prints a completion script for a shell.

use super::console::CommandConsole;
use super::failure::CommandFailure;
use clap_complete::Shell;

/// Prints a completion script.
///
/// # Errors
///
/// Those of the output.
pub(super) fn completions(
    shell: Shell,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut super::help::command(), "stemedb", &mut script);
    Ok(console.out.write_all(&script)?)
}
