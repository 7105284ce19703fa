//! Commands to try on the running cluster, ready to paste into a shell.

use super::ground::DemoNodePlace;
use std::path::{Path, PathBuf};

/// Example commands to try against one node of the demo cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CommandHints {
    /// The address of the node's dashboard.
    pub(super) dashboard: String,
    /// The shell line that exports the environment variables for the commands.
    pub(super) environment: String,
    /// Each command line, with a description of what it shows.
    pub(super) commands: Vec<(String, &'static str)>,
}

impl CommandHints {
    /// Builds the commands for the node at `place`. `program` is the binary as the user would type
    /// it, and `keys` is the key folder that names the sources. At the time `past`, only the oldest
    /// release had been imported.
    pub(super) fn new(program: &str, place: &DemoNodePlace, keys: &Path, past: &str) -> Self {
        let url = place.url();
        let admin_url = place.admin_url();
        let keys = quoted(&keys.display().to_string());
        let command = |arguments: &str, shows| (format!("{program} {arguments}"), shows);
        Self {
            dashboard: format!("{url}/"),
            environment: format!(
                "export STEMEDB_URL={url} STEMEDB_ADMIN_URL={admin_url} STEMEDB_KEY_DIR={keys}"
            ),
            commands: vec![
                command(
                    "query geo://country/BO capital",
                    "the capital of Bolivia, by the evidence, and why",
                ),
                command(
                    "query geo://country/BO capital --lens recency",
                    "the capital of Bolivia, by the newest claim",
                ),
                command(
                    "query geo://country/CM capital",
                    "two spellings of one capital, which agree",
                ),
                command(
                    "query geo://country/KZ capital",
                    "the capital of Kazakhstan, as decided by a curator",
                ),
                command(
                    &format!("query geo://country/KZ capital --as-of {past}"),
                    "the same question, as of the oldest release",
                ),
                command(
                    "query geo://country/VA area_km2",
                    "the area of the Vatican, where a rule breaks the tie",
                ),
                command("contested", "where the sources disagree in substance"),
                command(
                    "review --columns capital",
                    "judge some answers, and see how many are right",
                ),
                command(
                    "query geo://country/FR population --lens skeptic",
                    "how contested the population of France is",
                ),
                command(
                    "node list",
                    "the nodes, their data and their replication lag",
                ),
                command(
                    "status --watch",
                    "the cluster at a glance, refreshed continuously",
                ),
            ],
        }
    }
}

/// Returns the way to invoke `program` in a shell: by name if it is in one of `folders` (the
/// `PATH`), otherwise by its path from `here`.
pub(super) fn typed(
    program: &Path,
    here: &Path,
    folders: impl IntoIterator<Item = PathBuf>,
) -> String {
    let is_it = |found: PathBuf| found.canonicalize().is_ok_and(|found| found == program);
    let name = program.file_name().map(PathBuf::from).unwrap_or_default();
    let path = match program.strip_prefix(here) {
        _ if folders.into_iter().any(|folder| is_it(folder.join(&name))) => name,
        Ok(below) if below.components().count() == 1 => Path::new(".").join(below),
        Ok(below) => below.to_owned(),
        Err(_) => program.to_owned(),
    };
    quoted(&path.display().to_string())
}

/// Quotes a word for the shell, if necessary.
fn quoted(word: &str) -> String {
    let is_plain =
        |character: char| character.is_ascii_alphanumeric() || "/._-+:@%".contains(character);
    if word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_called_as_it_would_be_typed() {
        let folder = tempfile::tempdir().unwrap();
        let here = folder.path().canonicalize().unwrap();
        let program = here.join("stemedb");
        std::fs::write(&program, "").unwrap();
        assert_eq!(typed(&program, &here, [here.clone()]), "stemedb");
        assert_eq!(typed(&program, &here, []), "./stemedb");
        assert_eq!(
            typed(&program, here.parent().unwrap(), []),
            format!("{}/stemedb", here.file_name().unwrap().display())
        );
        assert_eq!(
            typed(&program, Path::new("/nowhere"), []),
            program.display().to_string()
        );
    }

    #[test]
    fn a_word_stays_one_word() {
        assert_eq!(
            quoted("/tmp/stemedb-demo-1/keys"),
            "/tmp/stemedb-demo-1/keys"
        );
        assert_eq!(
            quoted("/tmp/my keys; rm 'x'"),
            r"'/tmp/my keys; rm '\''x'\'''"
        );
    }
}
