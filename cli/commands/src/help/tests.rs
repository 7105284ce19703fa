//! Rules for the help of every command, the former names, and the generated reference.

use super::*;
use crate::arguments::CliCommand;
use crate::import::{ImportAction, ImportsCommand};
use std::collections::BTreeMap;
use std::fmt::Write as _;

const COMMANDS_MAX: usize = 26;
/// Maximum length of a command's help: a screen and a half.
const LINES_MAX: usize = 61;
const COLUMNS: usize = 100;
/// The reference describes an option once if this many commands describe it identically.
const SHARED_USES_MIN: usize = 4;

/// Former commands, each with its present name.
const RENAMES: [(&str, &str); 41] = [
    ("agent admit", "agent add"),
    ("agent expel", "agent remove"),
    ("audit", "cluster audit"),
    ("bench", "cluster bench"),
    ("completions", "show completions"),
    ("config", "node config"),
    ("constraints", "show constraints"),
    ("curator", "agent curator"),
    ("doctor", "cluster doctor"),
    ("epoch", "record add epoch"),
    ("erase", "record erase"),
    ("export", "record export"),
    ("feed", "show feed"),
    ("imports list", "import --history"),
    ("imports undo NAME", "import --undo NAME"),
    ("init", "node init"),
    ("key create", "key add"),
    ("key revoke", "key remove"),
    ("key update", "key set"),
    ("keygen", "identity add"),
    ("keygen --backup", "cluster keygen --backup"),
    ("keygen --cluster", "cluster keygen"),
    ("keys", "identity"),
    ("keys take", "identity import"),
    ("layered", "query --lens layered"),
    ("list", "show names"),
    ("login", "key login"),
    ("logout", "key logout"),
    ("quarantine", "record quarantine"),
    ("repair", "node repair"),
    ("report", "show report"),
    ("settings", "cluster config"),
    ("sizing", "cluster sizing"),
    ("skeptic", "query --lens skeptic"),
    ("source", "record add source"),
    ("tier", "agent tier"),
    ("tier grant", "agent tier set"),
    ("tier revoke", "agent tier remove"),
    ("trace", "show trace"),
    ("verify", "record verify"),
    ("vote", "record add vote"),
];

#[test]
fn the_help_lists_few_commands_and_hides_only_former_names() {
    let root = command();
    root.clone().debug_assert();
    let (hidden, listed): (Vec<_>, Vec<_>) =
        root.get_subcommands().partition(|it| it.is_hide_set());
    assert!(listed.len() <= COMMANDS_MAX);
    assert_eq!(
        listed.len(),
        GROUPS.iter().map(|(_, names)| names.len()).sum::<usize>()
    );
    for name in hidden.iter().map(|command| command.get_name()) {
        let is_former = |(former, _): &(&str, &str)| former.split(' ').next() == Some(name);
        assert!(RENAMES.iter().any(is_former), "{name} is in no group");
    }
}

#[test]
fn help_lists_every_command_and_the_exit_codes() {
    expect_test::expect_file!["../snapshots/help.txt"].assert_eq(&help_of("stemedb"));
}

#[test]
fn every_help_has_an_example_and_fits_a_screen_and_a_half() {
    let is_wrong = |path: &String| {
        let help = help_of(path);
        !help.contains(&format!("Examples:\n  {path}"))
            || help.lines().count() > LINES_MAX
            || help.lines().any(|line| line.chars().count() > COLUMNS)
    };
    let wrong: Vec<_> = paths().into_iter().filter(is_wrong).collect();
    assert!(wrong.is_empty(), "{wrong:?}");
}

#[test]
fn every_example_parses_and_uses_present_names() {
    for line in EXAMPLES.lines() {
        let parsed = typed(line).unwrap_or_else(|error| panic!("{line}: {error}"));
        assert!(!matches!(parsed, CliCommand::Former(_)), "{line}");
    }
}

#[test]
fn every_former_name_parses() {
    for (former, present) in RENAMES {
        assert!(help_of(&format!("stemedb {former}")).contains("Usage:"));
        assert!(help_of(&format!("stemedb {present}")).contains("Examples:"));
    }
}

#[test]
fn an_unknown_command_is_answered_with_present_commands_of_any_level() {
    for (line, expected) in [
        ("table", Some("exists: 'show table'")),
        ("tabel", Some("exists: 'show table'")),
        ("doktor", Some("exists: 'cluster doctor'")),
        ("qeury", Some("exists: 'query'")),
        ("cont", Some("exists: 'contested'")),
        ("stat", Some(": 'status'")),
        ("mer", Some(": 'merge'")),
        ("show tabel", Some("'table'")),
        ("frobnicate", None),
    ] {
        let words = ["stemedb"].into_iter().chain(line.split(' '));
        let message = parse(words).unwrap_err().to_string();
        let tip = message.lines().find(|line| line.contains("tip:"));
        assert_eq!(tip.is_some(), expected.is_some(), "{message}");
        assert!(
            tip.unwrap_or("").contains(expected.unwrap_or("")),
            "{message}"
        );
    }
}

#[test]
fn serve_takes_the_flag_of_every_setting() {
    let root = command();
    let serve = root.find_subcommand("serve").unwrap();
    for setting in node::settings::ALL {
        let flag = setting.flag();
        assert!(serve.get_arguments().any(|it| it.get_long() == Some(&flag)));
    }
    assert!(help_of("stemedb serve").contains("node config"));
}

#[test]
fn help_of_repair_says_whom_it_asks_and_what_to_do() {
    let help = help_of("stemedb node repair");
    assert!(help.contains("the node at --admin-url") && help.contains("Repair slows clients down"));
}

#[test]
fn a_file_to_import_may_have_any_name() {
    for name in ["list", "undo", "history", "help"] {
        let parsed = typed(&format!("stemedb import {name}")).unwrap();
        assert!(matches!(parsed, CliCommand::Import(ImportAction::File(_))));
    }
    let undo = typed("stemedb import --undo last --json").unwrap();
    assert!(matches!(
        undo,
        CliCommand::Import(ImportAction::Past(ImportsCommand::Undo { .. }))
    ));
    for wrong in ["", " --undo last --dry-run", " --history a.csv"] {
        assert!(typed(&format!("stemedb import{wrong}")).is_err(), "{wrong}");
    }
}

#[test]
fn the_reference_is_that_of_the_program() {
    let mut page = include_str!("reference_head.md").to_owned();
    writeln!(
        page,
        "\n## All commands\n\n```text\n{}```",
        help_of("stemedb")
    )
    .unwrap();
    let paths = paths();
    let shared = shared_options(&paths);
    page.push_str("\n## Shared options\n\n| option | meaning |\n|---|---|\n");
    for (usage, meaning) in shared.values() {
        writeln!(page, "| `{usage}` | {meaning} |").unwrap();
    }
    for (title, names) in GROUPS {
        writeln!(page, "\n## {title}").unwrap();
        for name in names {
            for path in paths.iter().filter(|it| it.split(' ').nth(1) == Some(name)) {
                let help = without_repetition(&help_of(path), &shared);
                writeln!(page, "\n### {path}\n\n```text\n{help}\n```").unwrap();
            }
        }
    }
    page.push_str("\n## Former names\n\nThey work as before, with the same flags, but the help ");
    page.push_str("does not list them.\n\n| former | present |\n|---|---|\n");
    for (former, present) in RENAMES {
        writeln!(page, "| `{former}` | `{present}` |").unwrap();
    }
    expect_test::expect_file!["../../../../docs/reference/commands.md"].assert_eq(&page);
}

/// The usage of an option, like `--key <FILE>`, and its description on one line.
type OptionHelp = (String, String);

/// The options that many commands share, by flag. If descriptions differ, the most common wins.
fn shared_options(paths: &[String]) -> BTreeMap<String, OptionHelp> {
    let mut uses = BTreeMap::<OptionHelp, usize>::new();
    for path in paths {
        let help = help_of(path);
        for entry in own_sections(&help).flat_map(entries) {
            if let Some(option) = parse_option(&entry) {
                *uses.entry(option).or_default() += 1;
            }
        }
    }
    let mut uses: Vec<_> = uses.into_iter().collect();
    uses.sort_by_key(|(_, count)| *count);
    let mut shared = BTreeMap::new();
    for (option, count) in uses {
        if count >= SHARED_USES_MIN {
            let flag = option.0.split(' ').next().unwrap().to_owned();
            shared.insert(flag, option);
        }
    }
    shared
}

/// The help of a command without what the reference says elsewhere.
fn without_repetition(help: &str, shared: &BTreeMap<String, OptionHelp>) -> String {
    let is_group = help.contains("<COMMAND>\n");
    let mut sections = Vec::new();
    for section in own_sections(help) {
        let title = section.split_whitespace().next();
        if is_group && matches!(title, Some("Usage:" | "Commands:" | "Examples:")) {
            continue;
        }
        let mut lines = Vec::new();
        let mut flags = Vec::new();
        for entry in entries(section) {
            let option = parse_option(&entry);
            if let Some((flag, _)) = shared.iter().find(|(_, it)| option.as_ref() == Some(*it)) {
                flags.push(flag.as_str());
            } else if !entry.starts_with("  -h, --help") {
                lines.push(entry);
            }
        }
        if !flags.is_empty() {
            lines.push(format!("      Shared: {}", flags.join(", ")));
        }
        let section = lines.join("\n");
        if section != "Options:" {
            sections.push(section);
        }
    }
    sections.join("\n\n")
}

/// The sections of a help, except for the global options and the note on settings.
fn own_sections(help: &str) -> impl Iterator<Item = &str> {
    help.split("\n\n")
        .filter(|section| !section.starts_with("Global options:") && *section != SETTINGS_NOTE)
}

/// The lines of a section, each together with its continuation lines.
fn entries(section: &str) -> Vec<String> {
    let mut entries = Vec::<String>::new();
    for line in section.lines() {
        match entries.last_mut() {
            Some(entry) if line.starts_with("       ") => write!(entry, "\n{line}").unwrap(),
            _ => entries.push(line.to_owned()),
        }
    }
    entries
}

/// Parses an entry that describes an option without a short flag.
fn parse_option(entry: &str) -> Option<OptionHelp> {
    let (usage, meaning) = entry.strip_prefix("      --")?.split_once("  ")?;
    let words: Vec<_> = meaning.split_whitespace().collect();
    Some((format!("--{}", usage.trim_end()), words.join(" ")))
}

/// Every command that the help leads to, from `stemedb` down.
fn paths() -> Vec<String> {
    fn below(command: &Command, path: &str) -> Vec<String> {
        let listed = command.get_subcommands().filter(|it| !it.is_hide_set());
        let paths = listed.flat_map(|it| below(it, &format!("{path} {}", it.get_name())));
        std::iter::once(path.to_owned()).chain(paths).collect()
    }
    below(&command(), "stemedb")
}

/// The output of `--help` at a fixed width, independent of the test's terminal.
fn help_of(path: &str) -> String {
    let arguments = path.split(' ').chain(["--help"]);
    let shown = command()
        .term_width(COLUMNS)
        .try_get_matches_from(arguments)
        .unwrap_err();
    assert_eq!(shown.kind(), clap::error::ErrorKind::DisplayHelp, "{shown}");
    let shown = shown.to_string();
    shown
        .lines()
        .flat_map(|line| [line.trim_end(), "\n"])
        .collect()
}

/// Parses a line as a shell would split it. `ID` stands for the id of a record.
fn typed(line: &str) -> Result<CliCommand, clap::Error> {
    let line = line.replace(" ID", &format!(" {}", "0".repeat(64)));
    let words = line
        .split('\'')
        .enumerate()
        .flat_map(|(index, part)| match index % 2 {
            0 => part.split_whitespace().collect(),
            _ => vec![part],
        });
    Ok(parse(words)?.command)
}
