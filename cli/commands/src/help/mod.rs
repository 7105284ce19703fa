//! The help: commands in groups, examples, and the flags that it leaves out.
//!
//! It changes how the command line is shown, never what it accepts.

use crate::arguments::{CliArguments, CliCommand};
use clap::error::{ContextKind, ContextValue};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, CommandFactory as _, FromArgMatches as _};
use std::ffi::OsString;
use terminal::connection::{AddressOrigin, AddressOrigins};

/// The top-level commands that the help lists. All others are former names.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Ask", &["query", "search", "contested", "show", "mcp"]),
    ("Write", &["merge", "assert", "retract", "import", "record"]),
    (
        "Curate",
        &["review", "decide", "learn", "predicate", "alias", "gold"],
    ),
    ("Access", &["key", "identity", "agent"]),
    (
        "Operate",
        &[
            "demo", "serve", "status", "node", "cluster", "backup", "restore",
        ],
    ),
];

/// Example command lines, one per line. A command's help shows the first few that begin with its
/// name.
const EXAMPLES: &str = include_str!("examples.txt");
const EXAMPLES_SHOWN_MAX: usize = 3;

/// The most edits that turn an unknown command into one that is suggested for it.
const TYPOS_MAX: usize = 2;
/// The most commands that are suggested for an unknown one.
const SUGGESTIONS_MAX: usize = 5;

/// The settings whose flags the help shows.
const SETTINGS_SHOWN: [&str; 2] = ["data_dir", "cluster_key_file"];
/// Additional settings whose flags only the help of `serve` shows.
const SETTINGS_OF_SERVE: [&str; 3] = ["bind_addr", "admin_addr", "seeds"];
const SETTINGS_NOTE: &str = "`stemedb node config` lists all settings, each with its flag.\n\
                             `stemedb cluster keygen` (or `keygen --cluster`) makes a cluster key.";

const EXIT_CODES: &str = "Exit codes:
  0  success
  1  failure: no node was reached, or an error occurred
  2  wrong usage or settings
  3  refused: the input is invalid, and a retry will not help
  4  incomplete: a restore has made a node, but its backups lack records";

/// Parses the command line. The first argument is the program's name.
///
/// # Errors
///
/// Returns the text to print instead of running a command: the help, the version, or a usage error.
pub(super) fn parse(
    arguments: impl IntoIterator<Item = impl Into<OsString>>,
) -> Result<CliArguments, clap::Error> {
    let arguments = Vec::<OsString>::from_iter(arguments.into_iter().map(Into::into));
    // Only a message needs the help, which is slow to build.
    let matches = CliArguments::command().try_get_matches_from(&arguments);
    let mut matches = matches.or_else(|_| {
        let mut command = command();
        let matches = command.try_get_matches_from_mut(&arguments);
        matches.map_err(|error| with_present_commands(error, &mut command))
    })?;
    let origin = |flag| match matches.value_source(flag) {
        Some(ValueSource::CommandLine) => AddressOrigin::Flag,
        Some(ValueSource::EnvVariable) => AddressOrigin::Environment,
        Some(_) | None => AddressOrigin::Default,
    };
    let origins = AddressOrigins {
        url: origin("node_url"),
        admin: origin("admin_url"),
    };
    let open_prefix = open_prefix(&matches);
    let parsed = CliArguments::from_arg_matches_mut(&mut matches);
    let mut parsed = parsed.map_err(|error| error.format(&mut command()))?;
    parsed.at.origins = origins;
    parsed.open_prefix = open_prefix;
    if let CliCommand::Merge(merge) = &parsed.command
        && origins.url == AddressOrigin::Default
    {
        parsed.at.url = merge.own_folder();
    }
    Ok(parsed)
}

/// The `--prefix` that selects subjects, if it is empty or ends in a number: `user://1` selects
/// `user://12`.
fn open_prefix(matches: &ArgMatches) -> Option<String> {
    match matches.subcommand() {
        // The first two put their prefix before the names of rows, and an erasure takes whole ones.
        Some(("import" | "merge" | "erase", _)) => None,
        Some((_, inner)) => open_prefix(inner),
        None => {
            let prefix = matches.try_get_one::<String>("prefix").ok()??;
            let is_number = |(_, last): (_, &str)| last.parse::<u64>().is_ok();
            let is_open = prefix.rsplit_once(['/', ':']).is_some_and(is_number);
            (is_open || prefix.is_empty()).then(|| prefix.clone())
        }
    }
}

/// If `error` is about an unknown top-level command, suggests similar commands of any level. clap
/// would suggest only top-level ones, including former names.
fn with_present_commands(mut error: clap::Error, root: &mut Command) -> clap::Error {
    let usage = ContextValue::StyledStr(root.render_usage());
    let is_top_level = error.get(ContextKind::Usage) == Some(&usage);
    let typed = error.get(ContextKind::InvalidSubcommand);
    let Some(typed) = typed.filter(|_| is_top_level).map(ToString::to_string) else {
        return error;
    };
    let mut similar = Vec::new();
    let mut parents = vec![(String::new(), &*root)];
    while let Some((parent, command)) = parents.pop() {
        let shown = command.get_subcommands().filter(|it| !it.is_hide_set());
        for command in shown.filter(|it| it.get_name() != "help") {
            let path = format!("{parent}{}", command.get_name());
            parents.push((format!("{path} "), command));
            similar.push((strsim::osa_distance(&typed, command.get_name()), path));
        }
    }
    similar.sort();
    let nearest = similar.first().map(|(typos, _)| *typos.min(&TYPOS_MAX));
    similar.retain(|(typos, path)| {
        Some(*typos) == nearest || (nearest > Some(0) && path.starts_with(&typed))
    });
    similar.sort_by_key(|(_, path)| !path.starts_with(&typed));
    let paths = similar.into_iter().map(|(_, path)| path);
    let paths = Vec::from_iter(paths.take(SUGGESTIONS_MAX));
    match paths.is_empty() {
        true => error.remove(ContextKind::SuggestedSubcommand),
        false => error.insert(
            ContextKind::SuggestedSubcommand,
            ContextValue::Strings(paths),
        ),
    };
    error
}

/// Builds the clap command tree, with grouped commands and examples in its help.
pub(super) fn command() -> Command {
    let is_listed = |name: &str| GROUPS.iter().any(|(_, names)| names.contains(&name));
    let root = CliArguments::command()
        .mut_args(|flag| flag.help_heading("Global options"))
        .mut_subcommands(|command| {
            let is_former = !is_listed(command.get_name());
            described(command.hide(is_former), "stemedb")
        });
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{}{}\n{{options}}{{after-help}}",
        groups(&root),
        heading(&root, "Global options")
    );
    let examples = examples(&root, "stemedb");
    root.help_template(template)
        .after_help(format!("{examples}\n\n{EXIT_CODES}"))
}

/// The list of commands. clap itself can only list them under one heading.
fn groups(root: &Command) -> String {
    let literal = root.get_styles().get_literal();
    let line = |command: &Command| {
        let about = command.get_about().unwrap_or_default();
        format!("  {literal}{:<12}{literal:#}{about}\n", command.get_name())
    };
    let group = |(title, names): (&str, &[&str])| {
        let commands = names.iter().filter_map(|name| root.find_subcommand(name));
        let lines: String = commands.map(line).collect();
        format!("{}\n{lines}\n", heading(root, title))
    };
    GROUPS.map(group).concat()
}

/// Adds notes and examples to the help of a command and all its subcommands.
fn described(command: Command, parent: &str) -> Command {
    let path = format!("{parent} {}", command.get_name());
    // With a long description clap would give each flag three lines, so it becomes a note.
    let long = command.get_long_about().unwrap_or_default().to_string();
    let details = long.split_once("\n\n").map_or("", |(_, details)| details);
    let has_settings = command.get_arguments().any(is_setting);
    let examples = examples(&command, &path);
    let settings = if has_settings { SETTINGS_NOTE } else { "" };
    let notes: Vec<_> = [details, settings, &examples]
        .into_iter()
        .filter(|note| !note.is_empty())
        .collect();
    let is_serve = command.get_name() == "serve";
    command
        .long_about(None)
        .after_help(notes.join("\n\n"))
        .mut_args(|flag| {
            let key = flag.get_id().as_str();
            let is_shown =
                SETTINGS_SHOWN.contains(&key) || (is_serve && SETTINGS_OF_SERVE.contains(&key));
            let is_hidden = flag.is_hide_set() || (is_setting(&flag) && !is_shown);
            let has_variable = flag.get_env().is_some();
            flag.hide(is_hidden).hide_env_values(has_variable)
        })
        .mut_subcommands(|command| described(command, &path))
}

fn is_setting(flag: &Arg) -> bool {
    flag.get_help_heading() == Some("Settings")
}

/// The examples of the command at `path` under their heading, or nothing for a former name.
fn examples(command: &Command, path: &str) -> String {
    let is_own = |line: &&str| {
        line.strip_prefix(path)
            .is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    };
    let lines = EXAMPLES.lines().filter(is_own).take(EXAMPLES_SHOWN_MAX);
    match lines.collect::<Vec<_>>().as_slice() {
        [] => String::new(),
        lines => format!("{}\n  {}", heading(command, "Examples"), lines.join("\n  ")),
    }
}

fn heading(command: &Command, title: &str) -> String {
    let style = command.get_styles().get_header();
    format!("{style}{title}:{style:#}")
}

#[cfg(test)]
mod tests;
