//! Checks backups in place, without restoring them.

use super::BackupRepository;
use crate::failure::CommandFailure;

/// The result of a check of a data folder or of backups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// How many items of each kind were read.
    pub counts: Vec<(&'static str, u64)>,
    /// The problems, each with its position; empty if there are none.
    pub problems: Vec<String>,
}

/// Reads the newest backup of each node and checks every piece against its hash. Damaged objects
/// are reported by name.
///
/// # Errors
///
/// [`CommandFailure::Failed`] if there is no backup, or the repository cannot be read.
pub(crate) async fn verify(address: &str) -> Result<VerifyReport, CommandFailure> {
    let failed =
        |error: super::RepositoryError| CommandFailure::of("cannot verify the backup", &error);
    let repository = BackupRepository::existing(address).map_err(failed)?;
    let nodes = repository.nodes().await.map_err(failed)?;
    if nodes.is_empty() {
        return Err(CommandFailure::Failed(format!(
            "there is no backup in {address}"
        )));
    }
    let mut pieces = 0;
    let mut bytes = 0;
    let mut records = 0;
    let mut problems = Vec::new();
    for node in &nodes {
        let snapshot = match repository.newest(node).await {
            Ok(Some(snapshot)) => snapshot,
            Ok(None) => continue,
            Err(error) => {
                problems.push(error.to_string());
                continue;
            }
        };
        records += snapshot.records;
        for piece in snapshot.files.iter().flat_map(|file| &file.pieces) {
            match repository.piece(node, piece).await {
                Ok(found) => {
                    pieces += 1;
                    bytes += found.len() as u64;
                }
                Err(error) => problems.push(error.to_string()),
            }
        }
    }
    let counts = vec![
        ("nodes", nodes.len() as u64),
        ("records", records),
        ("pieces", pieces),
        ("bytes", bytes),
    ];
    Ok(VerifyReport { counts, problems })
}
