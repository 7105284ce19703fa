//! Access keys in files, for scripts that run at each start of a cluster.
//!
//! The operator of a new cluster creates an empty file to receive the key. A cluster that began
//! without keys has no such file, and stays open.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use terminal::console::CommandConsole;
use terminal::failure::CommandFailure;

/// The state of the file that `key add --fill` would write a key to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyPlace {
    /// The key file does not exist, so `key add --fill` creates no key.
    Missing,
    /// The file is empty, and waits for a key.
    Empty,
    /// The file already holds a key.
    Filled,
}

impl KeyPlace {
    /// Checks whether `file` is missing, empty or filled.
    ///
    /// # Errors
    ///
    /// Fails if the file's metadata cannot be read.
    pub(crate) fn of(file: &Path) -> Result<Self, CommandFailure> {
        match fs::metadata(file) {
            Ok(it) if it.len() == 0 => Ok(Self::Empty),
            Ok(_) => Ok(Self::Filled),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::Missing),
            Err(error) => Err(cannot("read", file, &error)),
        }
    }

    /// The reason not to create a key for this file, or `None` if a key should be created.
    pub(crate) fn needs_none(self, is_open: bool, is_root: bool) -> Option<&'static str> {
        match self {
            Self::Filled => Some("has its key"),
            Self::Missing if is_open => Some(
                "does not exist: this cluster began without keys and stays open until you run \
                 `stemedb key add NAME --root`",
            ),
            Self::Missing => Some("does not exist: no key was created for it"),
            Self::Empty if is_open && !is_root => Some("stays empty: the cluster is open"),
            Self::Empty => None,
        }
    }
}

/// Restricts a file to its owner (mode 600), before a secret is written to it.
pub(crate) fn close_to_others(file: &Path) -> Result<(), CommandFailure> {
    let closed = fs::set_permissions(file, Permissions::from_mode(0o600));
    closed.map_err(|error| cannot("protect", file, &error))
}

/// Prints the key in a file, for container images that have no shell or `cat`.
#[derive(Clone, Debug, clap::Args)]
pub struct ShowKey {
    /// The key file
    #[arg(default_value = "/etc/stemedb/operators.key")]
    pub file: PathBuf,
}

impl ShowKey {
    /// Prints the key, without contacting a node.
    pub(crate) fn run(&self, console: &mut CommandConsole<'_>) -> Result<(), CommandFailure> {
        let read = fs::read_to_string(&self.file);
        let text = read.map_err(|error| cannot("read", &self.file, &error))?;
        Ok(console.line(text.trim())?)
    }
}

fn cannot(what: &str, file: &Path, error: &io::Error) -> CommandFailure {
    CommandFailure::of(format!("cannot {what} {}", file.display()), error)
}

#[test]
fn only_an_empty_file_gets_a_key_and_in_an_open_cluster_only_that_of_root() {
    use KeyPlace::{Empty, Filled, Missing};
    let made = |place: KeyPlace, is_open, is_root| place.needs_none(is_open, is_root).is_none();
    assert!(made(Empty, true, true) && made(Empty, false, true) && made(Empty, false, false));
    assert!(!made(Empty, true, false));
    for (place, is_open) in [
        (Missing, true),
        (Missing, false),
        (Filled, true),
        (Filled, false),
    ] {
        assert!(!made(place, is_open, true), "{place:?}");
    }
}
