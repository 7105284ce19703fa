//! The files that make up a node in its data folder, and their deletion. Anything else there may be
//! the operator's.

use crate::address_file;
use crate::settings::Settings;
use std::ffi::OsString;
use std::path::Path;
use std::{fs, io};
use storage::disk::Disk;

/// The folder for the backups that a restore has fetched.
pub(crate) const FETCHED_BACKUPS: &str = "restoring";
/// The text file that says what an unattended restore lacked, until an operator deletes it.
pub(crate) const RESTORE_GAPS: &str = "restore-gaps";
/// The file with the high-water mark that this node was found to lack.
pub(crate) const HIGH_WATER: &str = "high-water";
/// The file that names work to do at the next start.
pub(crate) const NEXT_START: &str = "next-start";
/// The folder that holds the files of the previous node in this data folder.
pub(crate) const SET_ASIDE: &str = "set-aside";
/// Entries of the data folder that survive a node's deletion. Commands keep their keys in
/// `signing-keys`, and their locks in `local-node`.
const LASTING: [&str; 6] = [
    NEXT_START,
    SET_ASIDE,
    "signing-keys",
    "local-node",
    address_file::FILE,
    address_file::DRAFT,
];

/// A node's files besides its log and index. The identity comes last, so that an interrupted
/// deletion can be repeated.
pub(crate) const NODE_FILES: [&str; 13] = [
    FETCHED_BACKUPS,
    RESTORE_GAPS,
    HIGH_WATER,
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

/// The text of the file [`RESTORE_GAPS`], if it exists.
pub(crate) fn restore_gaps(disk: &dyn Disk, data_dir: &Path) -> Option<String> {
    const BYTES_MAX: u64 = 64 << 10;
    let gaps = disk.read_small(&data_dir.join(RESTORE_GAPS), BYTES_MAX);
    Some(String::from_utf8_lossy(&gaps.ok()?).trim().to_owned())
}

/// Deletes the log, the index and all other files of a stopped node.
pub(crate) fn delete_node(settings: &Settings) -> io::Result<()> {
    delete_store(settings)?;
    (NODE_FILES.iter()).try_for_each(|name| remove(&settings.data_dir.join(name)))
}

/// Whether the folder of the log holds anything.
pub(crate) fn has_log(settings: &Settings) -> io::Result<bool> {
    Ok(!contents(&settings.wal_folder())?.is_empty())
}

/// Removes the [`contents`] of the folders of log and index.
pub(crate) fn delete_store(settings: &Settings) -> io::Result<()> {
    for folder in [settings.wal_folder(), settings.db_folder()] {
        (contents(&folder)?.iter()).try_for_each(|name| remove(&folder.join(name)))?;
        if folder.starts_with(&settings.data_dir) {
            fs::remove_dir(folder).ok(); // fails if the folder is a mount point
        }
    }
    Ok(())
}

/// Lists a folder, skipping OS files and the entries in `LASTING`.
pub(crate) fn contents(folder: &Path) -> io::Result<Vec<OsString>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name()));
    let mut names = names.collect::<io::Result<Vec<_>>>()?;
    names.retain(|name| !host::is_system_file(name) && LASTING.iter().all(|it| name != it));
    Ok(names)
}

/// Removes a file or a folder, if it exists.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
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

#[test]
fn the_runbook_for_a_full_disk_spares_every_file_of_a_node() {
    let page = include_str!("../../docs/runbooks/disk-full.md");
    for name in LASTING.iter().chain(&NODE_FILES) {
        assert!(page.contains(&format!("|{name}|")), "{name}");
    }
}
