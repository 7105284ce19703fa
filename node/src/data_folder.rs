//! The files that make up a node in its data folder, and their deletion. Anything else there may be
//! the operator's.

use crate::settings::Settings;
use std::path::Path;
use std::{fs, io};

/// The folder for the backups that a restore has fetched.
pub(crate) const FETCHED_BACKUPS: &str = "restoring";
/// The file that says what the next start has to do first.
pub(crate) const NEXT_START: &str = "next-start";

/// What a node keeps besides its log and its index. Its identity comes last, so a deletion that was
/// interrupted can be repeated.
const NODE_FILES: [&str; 11] = [
    FETCHED_BACKUPS,
    "ancestors",
    "audit",
    "crashes",
    "losses",
    "rulings",
    "search",
    "tally",
    "control",
    "cluster",
    node_transport::identity::FILE,
];

/// Deletes the log, the index and all other files of a node that does not run.
pub(crate) fn delete_node(settings: &Settings) -> io::Result<()> {
    let data_dir = &settings.data_dir;
    for folder in [settings.wal_folder(), settings.db_folder()] {
        empty(&folder)?;
        if folder.starts_with(data_dir) {
            fs::remove_dir(folder).ok(); // it stays if it is a disk of its own
        }
    }
    (NODE_FILES.iter()).try_for_each(|name| remove(&data_dir.join(name)))
}

/// Removes everything in a folder.
fn empty(folder: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    entries
        .filter(|entry| {
            entry
                .as_ref()
                .map_or(true, |entry| !host::is_system_file(entry.file_name()))
        })
        .try_for_each(|entry| remove(&entry?.path()))
}

fn remove(path: &Path) -> io::Result<()> {
    let removed = if path.is_dir() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    };
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
