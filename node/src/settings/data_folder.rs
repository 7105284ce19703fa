//! The data folder of a node for which only `wal_dir` is set.
//!
//! The log is useless without the node's key, so the key must be found from any working directory.
//! It is not kept in the parent of `wal_dir`, which other nodes and programs may share.

use super::LoadedSettings;
use node_transport::identity;
use rustix::fs::Access;
use std::path::{Path, PathBuf};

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

/// Returns `wal_dir` with `.node` appended. `None` if that folder cannot be created, or if the node
/// has its key in `default`, where earlier releases put it.
fn folder_beside(wal_dir: &Path, default: &Path) -> Option<PathBuf> {
    let mut name = wal_dir.file_name()?.to_owned();
    name.push(".node");
    let beside = wal_dir.with_file_name(name);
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
