//! Reads every byte that a restore needs, and judges the result. `verify` reads the same bytes and
//! discards them. It never writes to the repository.

use super::choice::{ChosenBackups, FoundBackup};
use super::coverage::{BackupGap, gaps};
use super::repository::{ReadLists, snapshots};
use super::survey::{BackupSurvey, SegmentUse};
use super::{BackupRepository, RepositoryError, SnapshotFile};
use host::chain;
use std::collections::BTreeMap;
use std::io;

/// Receives the segments whose records a restore takes, and reports of progress.
pub(crate) trait SegmentSink {
    fn progress(&mut self, _step: &str) {}

    fn take(&mut self, _bytes: &[u8], _has_hints: bool) -> io::Result<()> {
        Ok(())
    }
}

/// Which snapshots to read besides the chosen ones.
#[derive(Debug)]
pub(crate) struct FurtherBackups {
    /// Snapshots that were made after the chosen ones, each node's newest last.
    pub(crate) later: Vec<FoundBackup>,
    /// What to take from the later snapshots.
    pub(crate) later_use: SegmentUse,
    /// The newest snapshots of the clusters that replaced this one. Only their erasures count.
    pub(crate) successors: Vec<FoundBackup>,
    /// Whether to read all older snapshots too, if records are missing.
    pub(crate) may_use_older: bool,
}

/// The result of reading the backups of one cluster.
#[derive(Debug, Default)]
pub(crate) struct BackupReading {
    pub(crate) survey: BackupSurvey,
    /// What a restore lacks; empty if the backups are complete.
    pub(crate) gaps: Vec<BackupGap>,
    /// The objects of the members' chosen snapshots that cannot be read.
    pub(crate) unreadable: Vec<RepositoryError>,
    /// One message for each older or later backup that cannot be read.
    pub(crate) left_out: Vec<String>,
    /// The number of pieces that were read.
    pub(crate) pieces: u64,
    pub(crate) bytes: u64,
}

impl FurtherBackups {
    /// For a restore of the newest snapshots.
    pub(crate) fn of_newest() -> Self {
        Self {
            later: Vec::new(),
            later_use: SegmentUse::Records,
            successors: Vec::new(),
            may_use_older: true,
        }
    }

    /// Whether the operator has left this snapshot's node out, as is done with a damaged backup.
    fn is_passed_over(&self, backup: &FoundBackup, chosen: &ChosenBackups) -> bool {
        self.later_use == SegmentUse::Erasures
            && chosen.backups.iter().all(|it| it.node != backup.node)
    }

    /// Whether the records of a later snapshot of the same node are restored too.
    fn stands_in_for(&self, backup: &FoundBackup) -> bool {
        self.later_use == SegmentUse::Records && self.later.iter().any(|it| it.node == backup.node)
    }
}

/// Reads the chosen snapshots with their branches, and the `further` ones.
///
/// Branches, backups of removed nodes, and snapshots that a later one stands in for are left out if
/// they are unreadable: no node repairs them, and the counts show whether they were needed.
///
/// # Errors
///
/// Fails if the repository or the sink does, or if a later release wrote a backup.
pub(crate) async fn read_backups(
    repository: &BackupRepository,
    chosen: &ChosenBackups,
    further: &FurtherBackups,
    sink: &mut dyn SegmentSink,
) -> Result<BackupReading, RepositoryError> {
    let mut reader = BackupReader {
        repository,
        sink,
        seen: BTreeMap::new(),
        lists: ReadLists::default(),
        reading: BackupReading::default(),
    };
    for backup in &chosen.backups {
        let faults = reader.read(&backup.node, &backup.name, SegmentUse::Log);
        let faults = faults.await?;
        if chosen.has_removed(&backup.node) || further.stands_in_for(backup) {
            reader.leave_out(&backup.node, &backup.name, &faults);
        } else {
            reader.reading.unreadable.extend(faults);
        }
        reader.read_branches(backup, SegmentUse::Records).await?;
    }
    let mut later_gaps = Vec::new();
    let later = further.later.iter().map(|it| (it, further.later_use));
    let successors = further.successors.iter();
    for (backup, usage) in later.chain(successors.map(|it| (it, SegmentUse::Erasures))) {
        let faults = reader.read(&backup.node, &backup.name, usage);
        let faults = faults.await?;
        // The newest snapshot of a node has all of its tombstones.
        if backup.is_newest && !further.is_passed_over(backup, chosen) {
            later_gaps.extend(faults.first().map(|it| BackupGap::LaterBackup(chain(it))));
        } else {
            reader.leave_out(&backup.node, &backup.name, &faults);
        }
        reader.read_branches(backup, usage).await?;
    }
    let mut found = judge(chosen, further, &reader.reading.survey);
    if !found.is_empty() && further.may_use_older && reader.reading.unreadable.is_empty() {
        reader.read_older(&chosen.backups).await?;
        found = judge(chosen, further, &reader.reading.survey);
    }
    let mut reading = reader.reading;
    reading.gaps = [found, later_gaps].concat();
    Ok(reading)
}

/// The gaps of the chosen snapshots. If later ones are restored too, the next one of each node is
/// judged instead: it has the last writes, and knows of nodes that joined. The newest ones can
/// make up for what it lacks.
fn judge(
    chosen: &ChosenBackups,
    further: &FurtherBackups,
    survey: &BackupSurvey,
) -> Vec<BackupGap> {
    let is_restored = further.later_use == SegmentUse::Records;
    let later = further.later.iter();
    let later = Vec::from_iter(later.filter(|it| is_restored && it.problem.is_none()));
    // Of several snapshots of a node, the last in the list counts.
    let gaps_with = |later: Vec<&FoundBackup>| {
        let all = chosen.backups.iter().chain(later);
        let by_node = BTreeMap::from_iter(all.map(|backup| (&backup.node, backup)));
        gaps(
            by_node.into_values(),
            chosen.control.cluster.as_ref(),
            survey,
        )
    };
    let mut found = gaps_with(later.iter().rev().copied().collect());
    if gaps_with(later).is_empty() {
        // Records that were imported to fill such a gap are later than the restored time.
        found.retain(|gap| matches!(gap, BackupGap::EarlierRestore(_)));
    }
    found
}

struct BackupReader<'r> {
    repository: &'r BackupRepository,
    sink: &'r mut dyn SegmentSink,
    /// The copies that were read, by node and segment. Snapshots share most of them.
    seen: BTreeMap<(String, String), Vec<SnapshotFile>>,
    lists: ReadLists,
    reading: BackupReading,
}

impl BackupReader<'_> {
    /// Reads those segments of a snapshot that no earlier call has covered. Returns the errors of
    /// its objects that are lost.
    async fn read(
        &mut self,
        node: &str,
        name: &str,
        usage: SegmentUse,
    ) -> Result<Vec<RepositoryError>, RepositoryError> {
        // A list that another node has under the same name must not hide the loss of this node's.
        if usage == SegmentUse::Log {
            self.lists.clear();
        }
        let snapshot = self.repository.snapshot_with(node, name, &mut self.lists);
        let files = match snapshot.await {
            Ok(snapshot) => snapshot.files,
            Err(error) if error.is_lasting() => return Ok(vec![error]),
            Err(error) => return Err(error),
        };
        let mut faults = Vec::new();
        for (number, file) in (1..).zip(&files) {
            let seen = self.seen.entry((node.to_owned(), file.name.clone()));
            let seen = seen.or_default();
            if seen.iter().any(|it| it.pieces.starts_with(&file.pieces)) {
                continue;
            }
            seen.push(file.clone());
            let step = format!("fetching {node}, segment {number} of {}", files.len());
            self.sink.progress(&step);
            let fetched = self.repository.segment(node, file).await?;
            let added = self.reading.survey.add(node, &fetched.bytes, usage);
            let has_hints = added.map_err(|it| RepositoryError::Copy(file.name.clone(), it))?;
            if usage != SegmentUse::Erasures {
                let taken = self.sink.take(&fetched.bytes, has_hints);
                taken.map_err(|error| RepositoryError::Download(file.name.clone(), error))?;
            }
            self.reading.pieces += (file.pieces.len() - fetched.lost.len()) as u64;
            self.reading.bytes += fetched.bytes.len() as u64;
            faults.extend(fetched.lost);
        }
        Ok(faults)
    }

    async fn read_branches(
        &mut self,
        backup: &FoundBackup,
        usage: SegmentUse,
    ) -> Result<(), RepositoryError> {
        for branch in &backup.head.branches {
            let mut faults = self.read(&backup.node, &branch.snapshot, usage).await?;
            // The branches of an older snapshot expire; later ones have what is still needed.
            faults.retain(|it| backup.is_newest || !matches!(it, RepositoryError::Missing(_)));
            self.leave_out(&backup.node, &branch.snapshot, &faults);
        }
        Ok(())
    }

    /// Reads all snapshots before these. An earlier release let its backups lose records, which the
    /// older snapshots still have.
    async fn read_older(&mut self, backups: &[FoundBackup]) -> Result<(), RepositoryError> {
        for FoundBackup { node, name, .. } in backups {
            let names = self.repository.list(&snapshots(node)).await?;
            for older in names.iter().rev().filter(|older| *older < name) {
                self.read(node, older, SegmentUse::Records).await?;
            }
        }
        Ok(())
    }

    fn leave_out(&mut self, node: &str, name: &str, faults: &[RepositoryError]) {
        let left_out = |fault: &RepositoryError| {
            format!(
                "a part of the further backup {node}/{name} was left out: {}",
                chain(fault)
            )
        };
        self.reading.left_out.extend(faults.first().map(left_out));
    }
}
