//! Makes the secrets of a cluster: its own key, the key of its backups, and access keys.

use api_types::access::{AccessToken, KeyId};
use cluster::membership::ClusterKey;
use node::cluster_key::{ClusterKeyFile, KeyChangeStep};
use signing::key_folder::{write_new, write_synced};
use std::path::Path;
use storage::disk::StdDisk;
use terminal::failure::CommandFailure;

/// Makes the key of a cluster and writes it into a file that did not exist.
///
/// # Errors
///
/// As [`write_new`], and [`CommandFailure::Failed`] if the system gives no randomness.
pub(crate) fn write_cluster_key(path: &Path) -> Result<(), CommandFailure> {
    write_new(path, &new_cluster_key()?)
}

/// The text of a file with a new cluster key.
pub(crate) fn new_cluster_key() -> Result<String, CommandFailure> {
    Ok(ClusterKeyFile::new(random()?, random()?).print())
}

/// A new access key, which no cluster knows yet.
pub(crate) fn new_access_key() -> Result<String, CommandFailure> {
    let id = random()?.0.first_chunk().copied().unwrap_or_default();
    Ok(AccessToken::Key(KeyId(id), random()?.0).print())
}

/// Makes a key for backups and writes it into a file that did not exist.
///
/// # Errors
///
/// As [`write_cluster_key`].
pub(crate) fn write_backup_key(path: &Path) -> Result<(), CommandFailure> {
    write_new(path, &node::serve::BackupKeys::file_text(&random()?.0))
}

/// Takes the next step in changing the key of a cluster, in its file; `with_sets` has the secret of
/// the sets change with it, if this is the first.
///
/// # Errors
///
/// [`CommandFailure::Failed`] if the file holds no cluster key or cannot be written, or the system
/// gives no randomness.
pub(crate) fn rotate_cluster_key(
    path: &Path,
    with_sets: bool,
) -> Result<KeyChangeStep, CommandFailure> {
    let file = ClusterKeyFile::read(&StdDisk, path)
        .map_err(|error| CommandFailure::of("there is no key to change", &error))?;
    let fresh_sets = if with_sets { Some(random()?) } else { None };
    let (next, step) = file.rotated(random()?, fresh_sets);
    let written = write_synced(path, &next.print());
    written.map_err(|error| {
        CommandFailure::of(format!("cannot write the key {}", path.display()), &error)
    })?;
    Ok(step)
}

fn random() -> Result<ClusterKey, CommandFailure> {
    let mut key = ClusterKey([0; 32]);
    getrandom::fill(&mut key.0)
        .map_err(|error| CommandFailure::of("cannot get random numbers for a key", &error))?;
    Ok(key)
}
