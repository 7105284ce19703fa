//! Checks that the other members' backups arrive in this node's backup location.
//!
//! Two nodes with the same `backup.address` may still write to different disks, for example if a
//! network share is not mounted on one of them. A restore reads a single location.

use super::compat::OlderMembers;
use super::note::BackupTimes;
use super::repository::snapshots;
use super::retention::taken_at;
use super::{BackupRepository, RepositoryError};
use std::collections::BTreeMap;

/// Remembers which members back up to another location than this node.
#[derive(Debug, Default)]
pub(super) struct BackupNeighbours {
    /// For each of them, whether it has backed up to this location earlier.
    elsewhere: BTreeMap<String, bool>,
    /// The position of the member to check next.
    turn: usize,
    pub(super) older: OlderMembers,
}

impl BackupNeighbours {
    /// Looks for the backups that members have `reported`: those of all members, or of one member
    /// in turn, so that a large cluster makes no more requests per node than a small one.
    pub(super) async fn check(
        &mut self,
        repository: &BackupRepository,
        reported: &BackupTimes,
        checks_all: bool,
    ) -> Result<(), RepositoryError> {
        self.elsewhere.retain(|node, _| reported.contains_key(node));
        self.turn = (self.turn + 1) % reported.len().max(1);
        for (position, (node, at_ms)) in reported.iter().enumerate() {
            if checks_all || position == self.turn {
                let names = repository.list(&snapshots(node)).await?;
                if names.iter().any(|name| taken_at(name) >= Some(*at_ms)) {
                    self.elsewhere.remove(node);
                } else {
                    self.elsewhere.insert(node.clone(), !names.is_empty());
                }
            }
        }
        Ok(())
    }

    /// Whether members make backups to this location, if they have made some here and their own
    /// reports do not tell. A member that never used it may have a location of its own on purpose.
    pub(super) fn verdicts(&self) -> BTreeMap<String, bool> {
        let moved = self.elsewhere.iter().filter(|(_, was_here)| **was_here);
        let mut verdicts = self.older.verdicts();
        verdicts.extend(moved.map(|(node, _)| (node.clone(), false)));
        verdicts
    }

    /// The text of the finding, if some members' backups are not at `address`.
    pub(super) fn finding(&self, address: &str) -> Option<String> {
        let nodes = self.elsewhere.keys().chain(self.older.absent());
        let nodes = Vec::from_iter(nodes.map(String::as_str)).join(", ");
        (!nodes.is_empty()).then(|| {
            format!(
                "a restore from this node's {address} alone may be incomplete: it lacks the \
                 newest backups of {nodes}"
            )
        })
    }
}
