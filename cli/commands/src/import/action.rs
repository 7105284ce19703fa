//! The actions of `stemedb import`: import a file, or list or undo earlier imports.
//!
//! The latter two are flags and not subcommands, so that a file may have any name.

use super::ImportsCommand;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use importer::ImportCommand;
use std::path::PathBuf;

/// The arguments of `import`.
#[derive(Clone, Debug)]
pub enum ImportAction {
    /// Imports a file.
    File(Box<ImportCommand>),
    /// Lists earlier imports, or undoes one.
    Past(ImportsCommand),
}

impl Args for ImportAction {
    fn augment_args(command: Command) -> Command {
        let command = ImportCommand::augment_args(command);
        // These flags conflict with all file flags, so that `--undo` cannot ignore `--dry-run`.
        // Flags that can be set from the environment are exempt.
        let of_file: Vec<_> = command
            .get_arguments()
            .filter(|flag| flag.get_env().is_none())
            .map(|flag| flag.get_id().clone())
            .collect();
        let history = Arg::new("history")
            .long("history")
            .action(ArgAction::SetTrue)
            .conflicts_with("undo")
            .help("Lists the database's imports, the latest first");
        let undo = Arg::new("undo")
            .long("undo")
            .value_name("NAME")
            .help("Undoes an import; a curator adds her `--key FILE`");
        let key = Arg::new("key")
            .long("key")
            .value_name("FILE")
            .value_parser(clap::value_parser!(PathBuf))
            .requires("undo")
            .conflicts_with("history")
            .hide(true);
        let flags = [history, undo, key].map(|flag| flag.help_heading(None));
        command.args(flags.map(|flag| flag.conflicts_with_all(&of_file)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for ImportAction {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(match matches.get_one::<String>("undo").cloned() {
            Some(name) => {
                let key = matches.get_one::<PathBuf>("key").cloned();
                Self::Past(ImportsCommand::Undo { name, key })
            }
            None if matches.get_flag("history") => Self::Past(ImportsCommand::List),
            None => Self::File(Box::new(ImportCommand::from_arg_matches(matches)?)),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
