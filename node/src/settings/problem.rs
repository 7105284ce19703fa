//! The problems of settings. Each message names the setting, the source of its value, and the
//! accepted values.

use super::{ALL, SettingOrigin, SettingRow};
use std::fmt;
use std::path::PathBuf;

/// Settings with which a node does not start: all their problems, found before a socket opens.
#[derive(Debug, PartialEq, Eq)]
pub struct RefusedSettings(pub Vec<SettingProblem>);

impl std::error::Error for RefusedSettings {}

impl fmt::Display for RefusedSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (position, problem) in self.0.iter().enumerate() {
            if position > 0 {
                writeln!(f)?;
            }
            write!(f, "{problem}")?;
        }
        Ok(())
    }
}

/// One thing that is wrong with the settings.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingProblem {
    /// The file that `--config` names cannot be read.
    #[error("cannot read the settings file {path}: {reason}")]
    Unreadable {
        /// The path of the settings file.
        path: PathBuf,
        /// The I/O error's message.
        reason: String,
    },
    /// The file is not TOML.
    #[error("the settings file {path} is not TOML: {reason}")]
    NotToml {
        /// The path of the settings file.
        path: PathBuf,
        /// The parser's message, with the position of the error.
        reason: String,
    },
    /// A name that no setting has.
    #[error(
        "there is no setting {name} ({origin}){}; `stemedb node config` lists all settings",
        hint(nearest)
    )]
    Unknown {
        /// The unknown name, as written.
        name: String,
        /// The file, variable or flag that contains the unknown name.
        origin: SettingOrigin,
        /// The setting with the most similar name, spelt as in that source.
        nearest: Option<String>,
    },
    /// A value that the setting does not take.
    #[error("{key} cannot be {value} ({origin}): expected {expected}")]
    Wrong {
        /// The name of the setting whose value is invalid.
        key: &'static str,
        /// The invalid value, as written.
        value: String,
        /// The file, variable or flag that supplied the invalid value.
        origin: SettingOrigin,
        /// A description of the values that the setting accepts.
        expected: String,
    },
    /// A value that contradicts another setting.
    #[error("{key} ({origin}) {reason}")]
    Contradiction {
        /// The name of the setting that contradicts another.
        key: &'static str,
        /// Where the contradicting value came from.
        origin: SettingOrigin,
        /// A description of the conflict and its remedy.
        reason: String,
    },
}

fn hint(nearest: &Option<String>) -> String {
    nearest
        .as_ref()
        .map(|name| format!("; did you mean {name}?"))
        .unwrap_or_default()
}

/// The setting whose name, as `spelling` writes it, is closest to `name`: at most a third of it may
/// differ.
pub(super) fn nearest(name: &str, spelling: impl Fn(&SettingRow) -> String) -> Option<String> {
    let names = ALL
        .iter()
        .map(spelling)
        .map(|known| (distance(name, &known), known));
    names
        .min()
        .filter(|(distance, _)| *distance <= name.chars().count().div_ceil(3))
        .map(|(_, known)| known)
}

/// Whether a variable is probably a typo of a setting's: at most one edit per five characters after
/// the prefix, and two in all. Ignoring it could start a node without its access keys or data.
pub(super) fn is_misspelt(variable: &str) -> bool {
    let edits_max = (variable.trim_start_matches("STEMEDB_").len() / 5).min(2);
    let variable = variable.to_uppercase();
    ALL.iter()
        .any(|setting| distance(&variable, &setting.variable()) <= edits_max)
}

/// Returns the Levenshtein distance between `a` and `b`.
fn distance(a: &str, b: &str) -> usize {
    let mut row: Vec<usize> = (0..=b.chars().count()).collect();
    for (above, from) in a.chars().enumerate() {
        let mut diagonal = above;
        let mut left = above + 1;
        for (cell, to) in row.iter_mut().skip(1).zip(b.chars()) {
            let replaced = diagonal + usize::from(from != to);
            diagonal = *cell;
            left = replaced.min(left + 1).min(*cell + 1);
            *cell = left;
        }
        if let Some(first) = row.first_mut() {
            *first = above + 1;
        }
    }
    row.last().copied().unwrap_or(0)
}

#[test]
fn the_distance_counts_edits() {
    for (a, b, edits) in [
        ("", "abc", 3),
        ("kitten", "sitting", 3),
        ("bind_addr", "bind_adr", 1),
        ("same", "same", 0),
    ] {
        assert_eq!((distance(a, b), distance(b, a)), (edits, edits), "{a} {b}");
    }
}
