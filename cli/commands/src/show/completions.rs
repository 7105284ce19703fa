//! `stemedb show completions`: prints a completion script for a shell.

use clap_complete::Shell;
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// Prints a completion script.
///
/// # Errors
///
/// Fails if the output cannot be written.
pub(crate) fn completions(
    shell: Shell,
    console: &mut CommandConsole<'_>,
) -> Result<(), CommandFailure> {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut crate::help::command(), "stemedb", &mut script);
    Ok(console.out.write_all(&script)?)
}
