//! Checks backups in place, without restoring them.

use super::choice::{self, ChosenBackups, FoundBackup, is_dispensable};
use super::fetch::{find_all, find_pinned};
use super::reading::{FurtherBackups, SegmentSink, read_backups};
use super::repository::pieces;
use super::survey::SegmentUse;
use super::{BackupRepository, RepositoryError};
use host::chain;

/// The result of a check of a data folder or of backups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// How many items of each kind were read.
    pub counts: Vec<(&'static str, u64)>,
    /// The problems, each with its position; empty if there are none.
    pub problems: Vec<String>,
}

/// Drops the segments that were read.
struct Discarded;

impl SegmentSink for Discarded {}

/// Reads what a restore of each cluster would read, and checks every piece against its hash. It
/// reports damaged objects by name, and what the restore would lack. A backup under an unknown key
/// is skipped if a restore does not need it. Returns `None` if there is no backup.
pub(crate) async fn verify(
    repository: &BackupRepository,
) -> Result<Option<VerifyReport>, RepositoryError> {
    let newest = find_all(repository).await?;
    if newest.is_empty() {
        return Ok(None);
    }
    let mut problems = Vec::new();
    for node in repository.nodes().await? {
        let has_snapshot = newest.iter().any(|backup| backup.node == node);
        if !has_snapshot && !repository.list(&pieces(&node)).await?.is_empty() {
            problems.push(format!("the backup of {node} has data but no snapshot"));
        }
    }
    let is_skipped = |backup: &FoundBackup| {
        let key = repository.key(backup.head.key.as_deref(), &backup.name);
        key.is_err() && is_dispensable(backup, &newest)
    };
    let mut checked = CheckedBackups::default();
    for mut cluster in choice::all_clusters(&newest) {
        cluster.backups.retain(|backup| !is_skipped(backup));
        let is_needed = (cluster.backups.iter()).any(|it| !is_dispensable(it, &newest));
        problems.extend(checked.check(repository, &cluster, is_needed).await?);
    }
    let mut counts = vec![
        ("nodes", checked.nodes),
        ("records", checked.records),
        ("pieces", checked.pieces),
        ("bytes", checked.bytes),
    ];
    let remarks = [
        ("members without a backup", checked.members_without),
        (
            "former nodes under another key, not checked",
            newest.len() as u64 - checked.nodes,
        ),
    ];
    counts.extend(remarks.into_iter().filter(|(_, count)| *count > 0));
    Ok(Some(VerifyReport { counts, problems }))
}

/// The older snapshots that the cluster's pins keep, except those under an unknown key.
async fn pinned_snapshots(
    repository: &BackupRepository,
    cluster: &ChosenBackups,
) -> Result<Vec<FoundBackup>, RepositoryError> {
    let mut kept = Vec::new();
    for pin in repository.pins().await? {
        if cluster.cluster.as_ref() == Some(&pin.cluster) {
            let found = find_pinned(repository, cluster.backups.clone(), pin.at_ms).await?;
            kept.extend(found.pinned.into_iter().chain(found.later));
        }
    }
    kept.retain(|it| !it.is_newest && repository.key(it.head.key.as_deref(), &it.name).is_ok());
    Ok(kept)
}

/// Counts what was read.
#[derive(Debug, Default)]
struct CheckedBackups {
    nodes: u64,
    records: u64,
    pieces: u64,
    bytes: u64,
    members_without: u64,
}

impl CheckedBackups {
    /// Reads the backups of one cluster, and returns their problems. Its gaps matter only if the
    /// cluster `is_needed`, and not if another one was restored from it.
    async fn check(
        &mut self,
        repository: &BackupRepository,
        cluster: &ChosenBackups,
        is_needed: bool,
    ) -> Result<Vec<String>, RepositoryError> {
        let further = FurtherBackups {
            later: pinned_snapshots(repository, cluster).await?,
            later_use: SegmentUse::Erasures,
            successors: Vec::new(),
            may_use_older: is_needed,
        };
        let reading = read_backups(repository, cluster, &further, &mut Discarded).await?;
        self.nodes += cluster.backups.len() as u64;
        self.records += (cluster.backups.iter().map(|it| it.head.records)).sum::<u64>();
        self.pieces += reading.pieces;
        self.bytes += reading.bytes;
        let unreadable = reading.unreadable.iter().map(|error| chain(error));
        let mut problems = Vec::from_iter(unreadable.chain(reading.left_out));
        let lacks_key = |error: &_| matches!(error, RepositoryError::Encrypted { .. });
        if is_needed && !reading.unreadable.iter().any(lacks_key) {
            self.members_without += cluster.members_without_backup().count() as u64;
            let name = cluster.cluster.as_deref().unwrap_or("without an id");
            let incomplete = |gap| format!("the backups of cluster {name} are incomplete: {gap}");
            problems.extend(reading.gaps.iter().map(incomplete));
        }
        Ok(problems)
    }
}
