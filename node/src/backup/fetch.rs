//! Finds the backups in a repository. It reads their snapshots, and none of their segments.

use super::choice::FoundBackup;
use super::pin::NearestSnapshots;
use super::repository::snapshots;
use super::rescue::is_branch;
use super::retention::taken_at;
use super::{BackupRepository, RepositoryError};
use host::chain;

/// The newest backup of each node.
pub(crate) async fn find_all(
    repository: &BackupRepository,
) -> Result<Vec<FoundBackup>, RepositoryError> {
    let mut found = Vec::new();
    for node in repository.nodes().await? {
        found.extend(find(repository, &node).await?);
    }
    Ok(found)
}

/// The newest backup of `NODE`, or the backup `NODE/SNAPSHOT`; `None` if there is none.
pub(crate) async fn find(
    repository: &BackupRepository,
    wanted: &str,
) -> Result<Option<FoundBackup>, RepositoryError> {
    let (node, snapshot) = wanted.split_once('/').unwrap_or((wanted, ""));
    let names = repository.list(&snapshots(node)).await?;
    let is_wanted = |name: &&String| match snapshot {
        "" => !is_branch(name),
        _ => taken_at(name).is_some_and(|ms| taken_at(snapshot) == Some(ms)),
    };
    let Some(name) = names.iter().rfind(is_wanted) else {
        return Ok(None);
    };
    let (mut found, is_format_1) = read(repository, node, name).await?;
    found.is_newest = names.iter().rfind(|name| !is_branch(name)) == Some(name);
    if is_format_1 || found.problem.is_some() && found.head.cluster.is_none() {
        recall_cluster(repository, &mut found, &names).await?;
    }
    Ok(Some(found))
}

/// The backups that a pin keeps, one for each node, and those that were made later.
#[derive(Debug, Default)]
pub(crate) struct PinnedBackups {
    pub(crate) pinned: Vec<FoundBackup>,
    /// These have the writes of the last seconds before the pin, and the erasures since.
    pub(crate) later: Vec<FoundBackup>,
}

/// Finds the backups for a pin at `at_ms`, of the nodes whose `newest` backups are given.
pub(crate) async fn find_pinned(
    repository: &BackupRepository,
    newest: Vec<FoundBackup>,
    at_ms: u64,
) -> Result<PinnedBackups, RepositoryError> {
    let mut found = PinnedBackups::default();
    for last in newest {
        let names = repository.list(&snapshots(&last.node)).await?;
        let mut backups = Vec::new();
        for name in NearestSnapshots::at(at_ms, &names).both() {
            if *name != last.name {
                backups.push(read(repository, &last.node, name).await?.0);
            }
        }
        let mut backups = backups.into_iter().chain([last]);
        found.pinned.extend(backups.next());
        found.later.extend(backups);
    }
    Ok(found)
}

/// Reads one snapshot as far as possible, and says whether it is in format 1.
async fn read(
    repository: &BackupRepository,
    node: &str,
    name: &str,
) -> Result<(FoundBackup, bool), RepositoryError> {
    match repository.snapshot(node, name).await {
        Ok(snapshot) => {
            let is_format_1 = snapshot.is_format_1;
            Ok((FoundBackup::of(node, name, snapshot), is_format_1))
        }
        Err(error) if error.is_lasting() => {
            let root = repository.root(node, name).await.unwrap_or_default();
            let found = FoundBackup {
                problem: Some(chain(&error)),
                ..FoundBackup::of(node, name, root)
            };
            Ok((found, false))
        }
        Err(error) => Err(error),
    }
}

/// Fills in the cluster id and access keys from the newest snapshot that has them. A node that was
/// downgraded to an earlier release backs up neither, and a damaged snapshot may have lost both.
async fn recall_cluster(
    repository: &BackupRepository,
    found: &mut FoundBackup,
    names: &[String],
) -> Result<(), RepositoryError> {
    for name in names.iter().rev() {
        match repository.snapshot(&found.node, name).await {
            Ok(mut earlier) if earlier.head.cluster.is_some() => {
                if found.problem.is_none() {
                    earlier.control.rulings = std::mem::take(&mut found.control.rulings);
                }
                found.control = earlier.control;
                found.control_at_ms = earlier.head.taken_at_ms;
                found.head.cluster = earlier.head.cluster;
                found.head.commands = earlier.head.commands;
                break;
            }
            Err(error) if !error.is_lasting() => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(())
}
