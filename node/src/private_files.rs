//! Keeps a node's files private to its user. The umask covers new files; those that an earlier
//! release or a copy left accessible have their mode changed.
//!
//! It follows no symlink inside a folder, and changes only files that this user owns.

use crate::settings::Settings;
use rustix::fs::Mode;
use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::Path;

/// The permission bits for group and others.
const OF_OTHERS: u32 = 0o077;
/// The sticky bit, which marks a shared folder such as `/tmp`.
const STICKY: u32 = 0o1000;
/// The write permission bits for group and others.
const OTHERS_WRITE: u32 = 0o022;
/// The names that earlier releases, which set no umask, created in the data folder. Anything else
/// may be the operator's.
const KEPT: [&str; 9] = [
    "wal", "db", "control", "cluster", "node.key", "audit", "search", "rulings", "crashes",
];
/// How many hex digits the name of a node has.
const NODE_NAME_DIGITS: usize = 16;

/// Sets a private umask, and makes the node's existing files private.
pub(crate) fn restrict_node(settings: &Settings) {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
    restrict_folder(&settings.data_dir, STICKY, &|name| KEPT.contains(&name));
    for apart in [&settings.wal_dir, &settings.db_dir].into_iter().flatten() {
        restrict_folder(apart, STICKY, &|_| true);
    }
}

/// Makes the backups in a folder private. The folder itself stays as it is if other users may keep
/// theirs there.
pub(crate) fn restrict_backups(folder: &Path) {
    let is_node = |name: &str| {
        name.len() == NODE_NAME_DIGITS && name.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    restrict_folder(folder, STICKY | OTHERS_WRITE, &is_node);
}

/// Makes everything under the names that `ours` accepts private, and the folder itself unless its
/// mode has a bit in `shared`. A failure is only logged, since some file systems have no modes.
fn restrict_folder(folder: &Path, shared: u32, ours: &dyn Fn(&str) -> bool) {
    let restrict_all = || {
        let about = fs::metadata(folder)?;
        if about.mode() & shared == 0 {
            restrict(folder, &about)?;
        }
        restrict_below(folder, ours)
    };
    if let Err(error) = unless_gone(restrict_all()) {
        let folder = folder.display();
        tracing::warn!(%folder, %error, "cannot make the folder's files private to this user");
    }
}

fn restrict_below(folder: &Path, ours: &dyn Fn(&str) -> bool) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let restrict_entry = || {
            let about = entry.metadata()?;
            if about.is_symlink() || !is_own(&about) {
                return Ok(());
            }
            restrict(&entry.path(), &about)?;
            if about.is_dir() {
                restrict_below(&entry.path(), &|_| true)?;
            }
            Ok(())
        };
        if ours(&entry.file_name().to_string_lossy()) {
            unless_gone(restrict_entry())?;
        }
    }
    Ok(())
}

fn restrict(path: &Path, about: &Metadata) -> io::Result<()> {
    if about.mode() & OF_OTHERS == 0 || !is_own(about) {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(about.mode() & !OF_OTHERS))
}

fn is_own(about: &Metadata) -> bool {
    about.uid() == rustix::process::geteuid().as_raw()
}

/// Treats a missing file as success.
fn unless_gone(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[test]
fn only_the_files_of_the_node_are_restricted_and_no_link_is_followed() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    fs::create_dir_all(at("audit/requests")).unwrap();
    fs::write(at("audit/requests/1"), "").unwrap();
    fs::write(at("notes"), "").unwrap();
    std::os::unix::fs::symlink(at("notes"), at("audit/link")).unwrap();
    let names = ["", "audit", "audit/requests", "audit/requests/1", "notes"];
    for name in names {
        fs::set_permissions(at(name), Permissions::from_mode(0o755)).unwrap();
    }
    restrict_folder(folder.path(), STICKY, &|name| KEPT.contains(&name));
    let modes = names.map(|name| fs::metadata(at(name)).unwrap().mode() & 0o777);
    assert_eq!(modes, [0o700, 0o700, 0o700, 0o700, 0o755]);
}
