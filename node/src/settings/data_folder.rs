//! The data folder of a node for which only `wal_dir` is set.
//!
//! The log is useless without the node's key, so the key must be found from any working directory.
//! A new key is not put in the parent of `wal_dir`, which other nodes and programs may share. The
//! default folder becomes a link to the data folder, which shows that the node exists while its
//! disk is not mounted.

use super::{LoadedSettings, Settings};
use crate::failure::NodeFailure;
use node_transport::identity;
use rustix::fs::Access;
use std::path::{Path, PathBuf};

/// The default of `data_dir`.
const DEFAULT: &str = "./data";
/// The data folder beside a log has the name of the log's folder with this suffix.
const SUFFIX: &str = ".node";

/// Moves the default `data_dir` beside the log, if `wal_dir` is set.
pub(super) fn keep_beside_the_log(loaded: &mut LoadedSettings) {
    let settings = &mut loaded.settings;
    if let Some(wal_dir) = &settings.wal_dir
        && !loaded.origins.contains_key("data_dir")
        && let Some(folder) = folder_of(wal_dir, &settings.data_dir)
    {
        settings.data_dir = folder;
    }
}

/// Links the default folder to a data folder beside the log, unless something else has its name.
/// The link is relative if `wal_dir` is, so that a copy of the working directory links to itself.
pub(crate) fn link_from_default(settings: &Settings) {
    if let Some(beside) = settings.wal_dir.as_deref().and_then(path_beside)
        && absolute(&settings.data_dir) == absolute(&beside)
    {
        // The working directory may be read-only.
        std::os::unix::fs::symlink(beside, DEFAULT).ok();
    }
}

/// Refuses to make a new node if the default folder links to a missing folder beside the log.
pub(crate) fn must_be_mounted(settings: &Settings) -> Result<(), NodeFailure> {
    let linked = std::fs::read_link(DEFAULT).ok().map(|it| absolute(&it));
    let beside = settings.wal_dir.as_deref().and_then(path_beside);
    match beside.map(|beside| absolute(&beside)) {
        Some(beside) if linked.as_ref() == Some(&beside) && !beside.exists() => {
            Err(NodeFailure::Refused(format!(
                "wal_dir: this node had its key in {}, beside its log, and it is missing. Mount \
                 its disk and start again. If the disk is lost, remove the link {DEFAULT}, and \
                 replace or restore the node",
                beside.display()
            )))
        }
        _ => Ok(()),
    }
}

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

/// Returns `wal_dir` with [`SUFFIX`] appended.
fn path_beside(wal_dir: &Path) -> Option<PathBuf> {
    let mut name = wal_dir.file_name()?.to_owned();
    name.push(SUFFIX);
    Some(wal_dir.with_file_name(name))
}

/// Returns the data folder of the node whose log is in `wal_dir`; `None` stands for `default`.
fn folder_of(wal_dir: &Path, default: &Path) -> Option<PathBuf> {
    let beside = path_beside(wal_dir)?;
    // A folder that this user cannot read may hold a key too.
    let has_key = |folder: &Path| folder.join(identity::FILE).try_exists().unwrap_or(true);
    if has_key(&beside) {
        return Some(beside);
    }
    // Earlier releases keep the key in the default folder. A link to the folder beside another log
    // leads to the key of another node.
    let is_linked =
        std::fs::read_link(default).is_ok_and(|target| target.to_string_lossy().ends_with(SUFFIX));
    let log = absolute(wal_dir);
    if (has_key(default) && !is_linked) || log.starts_with(absolute(default)) {
        return None;
    }
    match log.parent() {
        Some(parent) if log.ends_with("wal") && has_key(parent) => Some(parent.to_owned()),
        _ => can_create(&beside).then_some(beside),
    }
}

fn can_create(folder: &Path) -> bool {
    let folder = absolute(folder);
    let existing = folder.ancestors().find(|path| path.exists());
    existing.is_some_and(|path| rustix::fs::access(path, Access::WRITE_OK).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put_key(folder: &Path) {
        std::fs::create_dir_all(folder).unwrap();
        std::fs::write(folder.join(identity::FILE), "").unwrap();
    }

    #[test]
    fn a_new_node_keeps_its_key_beside_the_log_and_an_existing_one_where_it_is() {
        let root = tempfile::tempdir().unwrap();
        let [default, wal_dir, beside] =
            ["data", "disk/wal/", "disk/wal.node"].map(|name| root.path().join(name));
        assert_eq!(folder_of(&wal_dir, &default), Some(beside.clone()));
        put_key(&default);
        assert_eq!(folder_of(&wal_dir, &default), None);
        put_key(&beside);
        assert_eq!(folder_of(&wal_dir, &default), Some(beside));
    }

    #[test]
    fn a_log_inside_a_data_folder_belongs_to_that_folder_from_any_working_directory() {
        let root = tempfile::tempdir().unwrap();
        let [default, elsewhere, wal_dir, other] =
            ["data", "elsewhere/data", "data/wal/", "data/log"].map(|name| root.path().join(name));
        assert_eq!(folder_of(&wal_dir, &default), None);
        put_key(&default);
        assert_eq!(folder_of(&wal_dir, &elsewhere), Some(default));
        assert_eq!(folder_of(&other, &elsewhere), path_beside(&other));
    }

    #[test]
    fn a_second_node_does_not_take_the_key_to_which_the_default_folder_links() {
        let root = tempfile::tempdir().unwrap();
        let [default, first, wal_dir, beside] =
            ["data", "a/wal.node", "b/wal", "b/wal.node"].map(|name| root.path().join(name));
        put_key(&first);
        std::os::unix::fs::symlink(first, &default).unwrap();
        assert_eq!(folder_of(&wal_dir, &default), Some(beside));
    }
}
