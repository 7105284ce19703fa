//! Generates the secrets of a cluster: the cluster key, the backup key and access keys.

use api_types::access::{AccessToken, KeyId};
use cluster::membership::ClusterKey;
use node::cluster_key::{ClusterKeyFile, KeyChangeStep};
use signing::key_folder::{write_new, write_synced};
use std::path::Path;
use storage::disk::StdDisk;
use terminal::failure::CommandFailure;

/// Generates a cluster key and writes it to a new file.
///
/// # Errors
///
/// Fails if [`write_new`] cannot create the file, or with [`CommandFailure::Failed`] if no random
/// numbers are available.
pub(crate) fn write_cluster_key(path: &Path) -> Result<(), CommandFailure> {
    write_new(path, &new_cluster_key()?)
}

/// Generates a cluster key, and returns the contents of its key file.
pub(crate) fn new_cluster_key() -> Result<String, CommandFailure> {
    Ok(ClusterKeyFile::new(random()?, random()?).print())
}

/// Generates an access key, without registering it in any cluster.
pub(crate) fn new_access_key() -> Result<String, CommandFailure> {
    let id = random()?.0.first_chunk().copied().unwrap_or_default();
    Ok(AccessToken::Key(KeyId(id), random()?.0).print())
}

/// Generates a backup encryption key and writes it to a new file.
///
/// # Errors
///
/// Fails in the same cases as [`write_cluster_key`].
pub(crate) fn write_backup_key(path: &Path) -> Result<(), CommandFailure> {
    write_new(path, &node::serve::BackupKeys::file_text(&random()?.0))
}

/// Advances the cluster key file by one rotation step. At the first step, `with_sets` also rotates
/// the secret of the checksums with which nodes compare their sets of records.
///
/// # Errors
///
/// [`CommandFailure::Failed`] if the file holds no cluster key or cannot be written, or no random
/// numbers are available.
pub(crate) fn rotate_cluster_key(
    path: &Path,
    with_sets: bool,
) -> Result<KeyChangeStep, CommandFailure> {
    let file = ClusterKeyFile::read(&StdDisk, path)
        .map_err(|error| CommandFailure::of("cannot read the key to rotate", &error))?;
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
