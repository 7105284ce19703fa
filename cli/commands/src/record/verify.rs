//! `stemedb record verify`: checks a data folder, backups, or a file of proofs.

use node::serve::VerifyReport;
use node::settings::{GivenFlags, Settings};
use serde_json::json;
use std::path::{Path, PathBuf};
use terminal::console::{CommandConsole, TextTone};
use terminal::failure::CommandFailure;
use terminal::text::grouped;

/// Number of leading hex digits of a node's public key that form its id.
const NODE_ID_DIGITS: usize = 16;

/// Checks a data folder that no node has open, or backups.
#[derive(Clone, Debug, clap::Args)]
pub struct VerifyCommand {
    /// Verifies that the newest backups at this address are intact and cover their cluster
    #[arg(long, value_name = "ADDRESS")]
    pub backup: Option<String>,
    /// Verifies, without a node, every signature in a file from `show trace --out` or `assert
    /// --receipt`
    #[arg(long, value_name = "FILE", conflicts_with = "backup")]
    pub bundle: Option<PathBuf>,
    /// The settings of the node that the folder belongs to; `--data-dir` is usually enough
    #[command(flatten)]
    pub flags: GivenFlags,
}

impl VerifyCommand {
    /// Verifies the data folder, the backups or the bundle, and prints the report.
    ///
    /// # Errors
    ///
    /// [`CommandFailure::Refused`] if something is wrong with the data, [`CommandFailure::Failed`]
    /// if it cannot be read.
    pub fn run(
        &self,
        check: impl FnOnce(Settings) -> Result<VerifyReport, CommandFailure>,
        check_backup: impl FnOnce(&str, Option<&Path>) -> Result<VerifyReport, CommandFailure>,
        console: &mut CommandConsole<'_>,
    ) -> Result<(), CommandFailure> {
        let (found, signers) = match (&self.backup, &self.bundle) {
            (Some(address), _) => {
                let key_file = crate::node::config::load(&self.flags)?
                    .settings
                    .backup_key_file;
                (check_backup(address, key_file.as_deref())?, Vec::new())
            }
            (None, Some(bundle)) => crate::show::trace::verify(bundle)?,
            (None, None) => {
                let settings = crate::node::config::load(&self.flags)?.settings;
                (check(settings)?, Vec::new())
            }
        };
        if console.is_json {
            let counts: serde_json::Map<_, _> = found
                .counts
                .iter()
                .map(|(name, count)| ((*name).to_owned(), json!(count)))
                .collect();
            let report = match signers.is_empty() {
                true => json!({"counts": counts, "problems": found.problems}),
                false => {
                    json!({"counts": counts, "problems": found.problems, "signed_by": signers})
                }
            };
            console.json(&report)?;
        } else {
            for key in &signers {
                let node = key.get(..NODE_ID_DIGITS).unwrap_or(key);
                console.line(format_args!("signed by node {node}"))?;
            }
            for (name, count) in &found.counts {
                console.line(format_args!(
                    "{:>14} {}",
                    grouped(*count),
                    label(name, *count)
                ))?;
            }
            for problem in &found.problems {
                let problem = console.paint(TextTone::Bad, problem);
                console.line(problem)?;
            }
        }
        match found.problems.len() {
            0 => Ok(()),
            count if self.bundle.is_some() => Err(CommandFailure::Refused(format!(
                "{count} of its proofs do not verify"
            ))),
            _ if self.backup.is_some() => Err(CommandFailure::Refused(
                "a restore of these backups would fail or be incomplete: \
                 docs/runbooks/disaster-recovery.md"
                    .to_owned(),
            )),
            1 => Err(CommandFailure::Refused(
                "1 problem: nodes never serve damaged data; do not delete the folder".to_owned(),
            )),
            count => Err(CommandFailure::Refused(format!(
                "{count} problems: nodes never serve damaged data; do not delete the folder"
            ))),
        }
    }
}

/// The name of a count, with its first plural noun in the singular if the count is one.
fn label(name: &str, count: u64) -> String {
    let plural = name.split(' ').find(|word| word.ends_with('s'));
    match plural.filter(|_| count == 1) {
        Some("aliases") => name.replacen("aliases", "alias", 1),
        Some(plural) => name.replacen(plural, plural.trim_end_matches('s'), 1),
        None => name.to_owned(),
    }
}

#[test]
fn a_count_of_one_has_a_singular_noun() {
    let names = [
        "records read",
        "aliases",
        "former nodes under another key",
        "erased",
    ];
    let singular = [
        "record read",
        "alias",
        "former node under another key",
        "erased",
    ];
    assert_eq!(names.map(|name| label(name, 1)), singular);
    assert_eq!(names.map(|name| label(name, 2)), names);
}
