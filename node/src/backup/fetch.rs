//! Finds the backups in a repository, and downloads the chosen ones as logs. It never writes to the
//! repository.

use super::choice::{ChosenBackups, FoundBackup};
use super::repository::snapshots;
use super::retention::taken_at;
use super::{BackupRepository, BackupSnapshot, RepositoryError};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use host::chain;
use std::path::{Path, PathBuf};

/// How many pieces are fetched at once.
const PIECES_AT_ONCE: usize = 16;

/// A copy of a node's log, in the folder `wal` below `data_dir`.
#[derive(Clone, Debug)]
pub struct LogCopy {
    /// The name of the node whose log was copied.
    pub node: String,
    /// When the backup started, in Unix milliseconds.
    pub taken_at_ms: u64,
    /// The folder that holds this copy and nothing else.
    pub data_dir: PathBuf,
}

/// The logs downloaded for a restore.
#[derive(Debug, Default)]
pub(crate) struct FetchedLogs {
    /// The log from each node's chosen backup.
    pub(crate) newest: Vec<LogCopy>,
    /// Older logs, with records that their node may have lost since.
    pub(crate) branches: Vec<LogCopy>,
    /// One message for each backup that was skipped or is missing.
    pub(crate) left_out: Vec<String>,
}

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
    let is_wanted = |name: &&String| {
        snapshot.is_empty() || taken_at(name).is_some_and(|ms| taken_at(snapshot) == Some(ms))
    };
    let Some(name) = names.iter().rfind(is_wanted) else {
        return Ok(None);
    };
    let mut found = FoundBackup {
        node: node.to_owned(),
        name: name.clone(),
        ..FoundBackup::default()
    };
    let is_format_1 = match repository.snapshot(node, name).await {
        Ok(snapshot) => {
            found.control_at_ms = snapshot.head.taken_at_ms;
            found.head = snapshot.head;
            found.control = snapshot.control;
            snapshot.is_format_1
        }
        Err(error) if error.is_lasting() => {
            found.head = repository.head(node, name).await.unwrap_or_default();
            found.problem = Some(chain(&error));
            false
        }
        Err(error) => return Err(error),
    };
    if is_format_1 {
        recall_cluster(repository, &mut found, &names).await?;
    }
    Ok(Some(found))
}

/// Fills in the cluster id and access keys from the newest snapshot that has them. A node that was
/// downgraded to an earlier release backs up neither.
async fn recall_cluster(
    repository: &BackupRepository,
    found: &mut FoundBackup,
    names: &[String],
) -> Result<(), RepositoryError> {
    for name in names.iter().rev() {
        match repository.snapshot(&found.node, name).await {
            Ok(mut earlier) if earlier.head.cluster.is_some() => {
                earlier.control.rulings = std::mem::take(&mut found.control.rulings);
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

/// Fetches each chosen backup to a folder of its own below `folder`, and checks every piece.
///
/// Branches and backups of removed nodes are skipped if unreadable: no node repairs them, and they
/// are rarely needed.
pub(crate) async fn fetch(
    repository: &BackupRepository,
    chosen: &ChosenBackups,
    folder: &Path,
    progress: &mut dyn FnMut(&str),
) -> Result<FetchedLogs, RepositoryError> {
    let mut logs = FetchedLogs::default();
    let cluster = chosen.control.cluster.as_ref();
    for FoundBackup {
        node, name, head, ..
    } in &chosen.backups
    {
        let is_removed = cluster.is_some_and(|cluster| cluster.removed.contains(node));
        let branches = head.branches.iter().map(|branch| &branch.snapshot);
        for (number, name) in [name].into_iter().chain(branches).enumerate() {
            let data_dir = folder.join(format!("{node}-{number}"));
            let fetched = match repository.snapshot(node, name).await {
                Ok(snapshot) => fetch_log(repository, node, &snapshot, data_dir, progress).await,
                Err(error) => Err(error),
            };
            match fetched {
                Ok(log) if number == 0 => logs.newest.push(log),
                Ok(log) => logs.branches.push(log),
                Err(error) if error.is_lasting() && (is_removed || number > 0) => {
                    let why = chain(&error);
                    let what = format!("the older backup {node}/{name} was left out: {why}");
                    logs.left_out.push(what);
                }
                Err(error) => return Err(error),
            }
        }
    }
    for member in cluster.into_iter().flat_map(|cluster| &cluster.members) {
        if logs.newest.iter().all(|log| log.node != *member) {
            logs.left_out.push(format!(
                "no backup of the member {member} was restored: records that only it had are \
                 missing"
            ));
        }
    }
    Ok(logs)
}

async fn fetch_log(
    repository: &BackupRepository,
    node: &str,
    snapshot: &BackupSnapshot,
    data_dir: PathBuf,
    progress: &mut dyn FnMut(&str),
) -> Result<LogCopy, RepositoryError> {
    let wal = data_dir.join("wal");
    let unwritable = |error| RepositoryError::Folder(wal.display().to_string(), error);
    std::fs::create_dir_all(&wal).map_err(unwritable)?;
    for (number, file) in snapshot.files.iter().enumerate() {
        progress(&format!(
            "fetching {node}, segment {} of {}",
            number + 1,
            snapshot.files.len()
        ));
        let pieces = stream::iter(&file.pieces).map(|piece| repository.piece(node, piece));
        let bytes: Vec<u8> = pieces.buffered(PIECES_AT_ONCE).try_concat().await?;
        std::fs::write(wal.join(&file.name), bytes).map_err(unwritable)?;
    }
    Ok(LogCopy {
        node: node.to_owned(),
        taken_at_ms: snapshot.head.taken_at_ms,
        data_dir,
    })
}
