//! Checks backups in place, without restoring them.

use super::choice::is_dispensable;
use super::fetch::find_all;
use super::repository::pieces;
use super::{BackupKeys, BackupRepository, RepositoryError};
use crate::failure::NodeFailure;
use host::chain;

/// The result of a check of a data folder or of backups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// How many items of each kind were read.
    pub counts: Vec<(&'static str, u64)>,
    /// The problems, each with its position; empty if there are none.
    pub problems: Vec<String>,
}

/// Reads the newest backup of each node and checks every piece against its hash. Damaged objects
/// are reported by name. A backup under an unknown key is skipped if a restore does not need it.
///
/// # Errors
///
/// [`NodeFailure::Failed`] if there is no backup, or the repository cannot be read.
pub(crate) async fn verify(address: &str, keys: BackupKeys) -> Result<VerifyReport, NodeFailure> {
    let failed = |error: RepositoryError| NodeFailure::of("cannot verify the backup", &error);
    let repository = BackupRepository::existing(address, keys).map_err(failed)?;
    let mut nodes = 0;
    let mut read = 0;
    let mut bytes = 0;
    let mut records = 0;
    let mut left_out = 0;
    let mut problems = Vec::new();
    let newest = find_all(&repository).await.map_err(failed)?;
    for node in &repository.nodes().await.map_err(failed)? {
        let Some(backup) = newest.iter().find(|backup| backup.node == *node) else {
            if !repository
                .list(&pieces(node))
                .await
                .map_err(failed)?
                .is_empty()
            {
                problems.push(format!("the backup of {node} has data but no snapshot"));
            }
            continue;
        };
        nodes += 1;
        let snapshot = match repository.snapshot(node, &backup.name).await {
            Ok(snapshot) => snapshot,
            Err(RepositoryError::Encrypted { .. }) if is_dispensable(backup, &newest) => {
                left_out += 1;
                continue;
            }
            Err(error) => {
                problems.push(chain(&error));
                continue;
            }
        };
        records += snapshot.head.records;
        for piece in snapshot.pieces() {
            match repository.piece(node, piece).await {
                Ok(found) => {
                    read += 1;
                    bytes += found.len() as u64;
                }
                Err(error) => problems.push(chain(&error)),
            }
        }
    }
    if nodes == 0 {
        return Err(NodeFailure::Failed(format!(
            "there is no backup in {address}"
        )));
    }
    let mut counts = vec![
        ("nodes", nodes - left_out),
        ("records", records),
        ("pieces", read),
        ("bytes", bytes),
    ];
    if left_out > 0 {
        counts.push(("former nodes under another key, not checked", left_out));
    }
    Ok(VerifyReport { counts, problems })
}
