//! The data folder of a node for which only `wal_dir` is set.
//!
//! The log is useless without the node's key, so the key must be found from any working directory.
//! It is not kept in the parent of `wal_dir`, which other nodes and programs may share. The default
//! folder becomes a link to it, which shows that the node exists while its disk is not mounted.

use super::{LoadedSettings, Settings};
use crate::failure::NodeFailure;
use node_transport::identity;
use rustix::fs::Access;
use std::path::{Path, PathBuf};

/// The default of `data_dir`.
const DEFAULT: &str = "./data";

/// Moves the default `data_dir` beside the log, if `wal_dir` is set.
pub(super) fn keep_beside_the_log(loaded: &mut LoadedSettings) {
    let settings = &mut loaded.settings;
    if let Some(wal_dir) = &settings.wal_dir
        && !loaded.origins.contains_key("data_dir")
        && let Some(folder) = folder_beside(wal_dir, &settings.data_dir)
    {
        settings.data_dir = folder;
    }
}

/// Links the default folder to a data folder beside the log, unless something else has its name.
pub(crate) fn link_from_default(settings: &Settings) {
    if let Some(beside) = absolute_beside(settings)
        && std::path::absolute(&settings.data_dir).is_ok_and(|folder| folder == beside)
    {
        // The working directory may be read-only.
        std::os::unix::fs::symlink(beside, DEFAULT).ok();
    }
}

/// Refuses to make a new node if the default folder links to a missing folder beside the log.
pub(crate) fn must_be_mounted(settings: &Settings) -> Result<(), NodeFailure> {
    let linked = std::fs::read_link(DEFAULT).ok();
    match absolute_beside(settings).filter(|beside| linked.as_ref() == Some(beside)) {
        Some(beside) if !beside.exists() => Err(NodeFailure::Refused(format!(
            "wal_dir: this node had its key in {}, beside its log, and it is missing. Mount its \
             disk and start again. If the disk is lost, remove the link {DEFAULT}, and replace or \
             restore the node",
            beside.display()
        ))),
        _ => Ok(()),
    }
}

fn absolute_beside(settings: &Settings) -> Option<PathBuf> {
    std::path::absolute(path_beside(settings.wal_dir.as_ref()?)?).ok()
}

/// Returns `wal_dir` with `.node` appended.
fn path_beside(wal_dir: &Path) -> Option<PathBuf> {
    let mut name = wal_dir.file_name()?.to_owned();
    name.push(".node");
    Some(wal_dir.with_file_name(name))
}

/// Returns the folder beside the log. `None` if it cannot be created, or if the node has its key in
/// `default`, where earlier releases put it.
fn folder_beside(wal_dir: &Path, default: &Path) -> Option<PathBuf> {
    let beside = path_beside(wal_dir)?;
    // A folder that this user cannot read may hold a key too.
    let has_key = |folder: &Path| folder.join(identity::FILE).try_exists().unwrap_or(true);
    let is_usable = has_key(&beside) || (!has_key(default) && can_create(&beside));
    is_usable.then_some(beside)
}

fn can_create(folder: &Path) -> bool {
    let folder = std::path::absolute(folder).unwrap_or_default();
    let existing = folder.ancestors().find(|path| path.exists());
    existing.is_some_and(|path| rustix::fs::access(path, Access::WRITE_OK).is_ok())
}

#[test]
fn a_new_node_keeps_its_key_beside_the_log_and_an_existing_one_where_it_is() {
    let root = tempfile::tempdir().unwrap();
    let [default, wal_dir, beside] =
        ["data", "disk/wal/", "disk/wal.node"].map(|name| root.path().join(name));
    let put_key = |folder: &Path| {
        std::fs::create_dir_all(folder).unwrap();
        std::fs::write(folder.join(identity::FILE), "").unwrap();
    };
    assert_eq!(folder_beside(&wal_dir, &default), Some(beside.clone()));
    put_key(&default);
    assert_eq!(folder_beside(&wal_dir, &default), None);
    put_key(&beside);
    assert_eq!(folder_beside(&wal_dir, &default), Some(beside));
}
