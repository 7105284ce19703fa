//! Judges whether the backups of a cluster are complete, for `verify`, `restore` and the list.
//!
//! Every partition must be in the backup of a node that held it, and the backups together must have
//! as many of its records as any node counted. Snapshots of earlier releases have no
//! [note](super::note), and are judged by whole nodes. This module does no I/O.

use super::choice::FoundBackup;
use super::retention::taken_at;
use super::snapshot::ClusterCopy;
use super::survey::BackupSurvey;
use ::cluster::placement::homes;
use model::Home;
use proto::HomeSet;
use std::collections::BTreeMap;
use std::fmt;

/// A part of the cluster's data that a restore of some backups would lack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum BackupGap {
    /// No owner backed up these partitions.
    Partitions(HomeSet),
    /// So many members have no backup, or a damaged one, that a partition may be in none.
    Members(Vec<String>),
    /// At least so many records that nodes counted are in no backup.
    Records(u64),
    /// A backup that was made after the restored one cannot be read, for this reason.
    LaterBackup(String),
    /// The cluster was itself restored from backups with these gaps.
    EarlierRestore(String),
}

/// Returns all that is missing from `backups`, one for each node, whose segments are in `survey`.
pub(super) fn gaps<'b>(
    backups: impl IntoIterator<Item = &'b FoundBackup>,
    cluster: Option<&ClusterCopy>,
    survey: &BackupSurvey,
) -> Vec<BackupGap> {
    let is_removed = |node: &String| cluster.is_some_and(|it| it.removed.contains(node));
    let backups = Vec::from_iter(backups.into_iter().filter(|it| !is_removed(&it.node)));
    let coverage = match uncovered_homes(&backups) {
        Some(homes) => (!homes.is_empty()).then_some(BackupGap::Partitions(homes)),
        None => cluster.and_then(|cluster| lacking_members(&backups, cluster, survey)),
    };
    let missing = missing_records(&backups, survey);
    let records = (missing > 0).then_some(BackupGap::Records(missing));
    let earlier = (backups.iter()).filter_map(|it| it.note.as_ref()?.restore_gaps.clone());
    let earlier = earlier.map(BackupGap::EarlierRestore);
    coverage.into_iter().chain(records).chain(earlier).collect()
}

/// The partitions that no current snapshot holds, or that a later snapshot knew to have no backup.
/// `None` if a snapshot without a note may hold them.
pub(super) fn uncovered_homes(backups: &[&FoundBackup]) -> Option<HomeSet> {
    let current = Vec::from_iter(
        backups
            .iter()
            .copied()
            .filter(|it| !is_outdated(it, backups)),
    );
    // The time of the latest statement on a partition, and whether it says that it is held.
    let latest = |home: &Home| {
        let statement = |backup: &&FoundBackup| {
            let note = backup.note.as_ref()?;
            let is_held = note.held.contains(*home);
            (is_held || note.not_backed_up.contains(*home))
                .then_some((backup.head.taken_at_ms, is_held))
        };
        current.iter().filter_map(statement).max()
    };
    let is_uncovered = |home: &Home| latest(home).is_none_or(|(_, is_held)| !is_held);
    let uncovered: HomeSet = homes().filter(is_uncovered).collect();
    // A node that waits to join has neither a note nor a cluster, and holds nothing.
    let is_known =
        |it: &&FoundBackup| it.note.is_some() || it.head.cluster.is_none() && it.head.records == 0;
    let has_notes = backups.iter().any(|it| it.note.is_some()) && backups.iter().all(is_known);
    if has_notes || uncovered.is_empty() {
        return Some(uncovered);
    }
    // A snapshot without a note does not count against a statement that was made after it.
    let unknown = current.iter().filter(|it| !is_known(it));
    let unknown_at_ms = unknown.map(|it| it.head.taken_at_ms).max();
    let is_sure = |home: &Home| latest(home).map(|(at_ms, _)| at_ms) > unknown_at_ms;
    Some(uncovered.iter().filter(is_sure).collect()).filter(|sure: &HomeSet| !sure.is_empty())
}

/// Whether another snapshot knows of a later backup of this node, which the repository lacks.
fn is_outdated(backup: &FoundBackup, backups: &[&FoundBackup]) -> bool {
    let notes = backups.iter().filter_map(|other| other.note.as_ref());
    let reported = notes.filter_map(|note| note.others.get(&backup.node)).max();
    backup.is_newest && reported.copied() > taken_at(&backup.name)
}

/// The members without an intact backup, if there are enough of them to own a partition alone.
fn lacking_members(
    backups: &[&FoundBackup],
    cluster: &ClusterCopy,
    survey: &BackupSurvey,
) -> Option<BackupGap> {
    let is_intact = |member: &&String| {
        let mut backups = backups.iter();
        backups.any(|it| it.node == **member && survey.count_of(member) >= it.head.records)
    };
    let lacking = Vec::from_iter(cluster.members.iter().filter(|it| !is_intact(it)).cloned());
    let copies = usize::from(cluster.replication_factor.get()).min(cluster.members.len());
    // The count of missing records says all about a single node.
    (lacking.len() >= copies && cluster.members.len() > 1).then_some(BackupGap::Members(lacking))
}

/// A lower bound on the records that nodes counted, and that no backup has.
fn missing_records(backups: &[&FoundBackup], survey: &BackupSurvey) -> u64 {
    let notes = backups.iter().filter_map(|backup| backup.note.as_ref());
    let mut by_home = BTreeMap::<Home, u64>::new();
    for tally in notes.flat_map(|note| &note.tallies) {
        for (home, counted) in &tally.counts {
            // Two tallies may count the same record.
            let most = by_home.entry(*home).or_default();
            *most = (*most).max(counted.saturating_sub(survey.count(*home, tally.until)));
        }
    }
    let without_notes = backups.iter().filter(|backup| backup.note.is_none());
    let counted = without_notes.map(|backup| backup.head.records).max();
    let found = || homes().map(|it| survey.count(it, model::Stamp::MAX)).sum();
    let by_nodes = counted.map_or(0, |counted| counted.saturating_sub(found()));
    by_nodes.max(by_home.values().sum())
}

impl fmt::Display for BackupGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Partitions(uncovered) => write!(
                f,
                "{} of {} partitions are in no current backup of an owner, so their records may be \
                 missing",
                uncovered.iter().count(),
                homes().count()
            ),
            Self::Members(nodes) => write!(
                f,
                "the members {} have no intact backup, so the records of partitions that they \
                 share may be missing",
                nodes.join(", ")
            ),
            Self::Records(1) => write!(f, "at least 1 record has no intact copy in any backup"),
            Self::Records(count) => write!(
                f,
                "at least {count} records have no intact copy in any backup"
            ),
            Self::EarlierRestore(gaps) => write!(
                f,
                "the cluster was itself restored from incomplete backups ({gaps})"
            ),
            Self::LaterBackup(why) => write!(
                f,
                "a later backup cannot be read, so records that were erased since may be back: \
                 {why}"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::note::SnapshotNote;
    use std::num::NonZeroU8;
    use std::ops::Range;

    fn set(numbers: Range<u16>) -> HomeSet {
        numbers.filter_map(Home::from_number).collect()
    }

    /// A backup at this time that holds some partitions, and knows that others have no backup.
    fn noted(node: &str, at_ms: u64, held: Range<u16>, not_backed_up: Range<u16>) -> FoundBackup {
        FoundBackup {
            note: Some(SnapshotNote {
                held: set(held),
                not_backed_up: set(not_backed_up),
                tallies: Vec::new(),
                others: BTreeMap::new(),
                restore_gaps: None,
            }),
            ..of_earlier_release(node, at_ms)
        }
    }

    fn of_earlier_release(node: &str, at_ms: u64) -> FoundBackup {
        let mut backup = FoundBackup {
            node: node.to_owned(),
            name: format!("{at_ms:015}.json"),
            is_newest: true,
            ..FoundBackup::default()
        };
        backup.head.cluster = Some("A".to_owned());
        backup.head.taken_at_ms = at_ms;
        backup
    }

    /// Judges the backups of a cluster with the members a, b and c, from which r was removed.
    fn judged(backups: &[FoundBackup]) -> Vec<BackupGap> {
        let cluster = ClusterCopy {
            members: ["a", "b", "c"].map(str::to_owned).into(),
            removed: ["r".to_owned()].into(),
            replication_factor: NonZeroU8::new(2).unwrap(),
        };
        gaps(backups, Some(&cluster), &BackupSurvey::default())
    }

    #[test]
    fn a_partition_needs_the_backup_of_one_member_that_held_it() {
        let a = noted("a", 1, 0..200, 0..0);
        assert_eq!(judged(&[a.clone(), noted("b", 1, 100..257, 0..0)]), []);
        let gap = [BackupGap::Partitions(set(200..257))];
        assert_eq!(judged(&[a.clone(), noted("b", 1, 0..100, 0..0)]), gap);
        assert_eq!(judged(&[a, noted("r", 1, 0..257, 0..0)]), gap);
    }

    #[test]
    fn a_backup_that_stopped_while_its_partitions_got_writes_does_not_cover_them() {
        let stopped = noted("a", 5, 0..200, 0..0);
        let witness = |at_ms| noted("b", at_ms, 100..257, 0..100);
        let gap = [BackupGap::Partitions(set(0..100))];
        assert_eq!(judged(&[stopped.clone(), witness(9)]), gap);
        assert_eq!(judged(&[stopped, witness(1)]), [], "it has recovered");
    }

    #[test]
    fn a_backup_does_not_cover_its_partitions_if_a_later_one_went_to_another_location() {
        let mut witness = noted("b", 9, 100..257, 0..0);
        witness.note.as_mut().unwrap().others = [("a".to_owned(), 7)].into();
        let with = |backup| judged(&[backup, witness.clone()]);
        let gap = [BackupGap::Partitions(set(0..100))];
        assert_eq!(with(noted("a", 5, 0..200, 0..0)), gap);
        assert_eq!(with(noted("a", 7, 0..200, 0..0)), []);
        let mut older_by_choice = noted("a", 5, 0..200, 0..0);
        older_by_choice.is_newest = false;
        assert_eq!(with(older_by_choice), []);
    }

    #[test]
    fn backups_of_earlier_releases_may_lack_fewer_members_than_there_are_copies() {
        let a = of_earlier_release("a", 1);
        assert_eq!(judged(&[a.clone(), noted("b", 1, 0..9, 0..0)]), []);
        let gap = [BackupGap::Partitions(set(9..20))];
        assert_eq!(judged(&[a.clone(), noted("b", 2, 0..9, 9..20)]), gap);
        let lacking = BackupGap::Members(vec!["b".to_owned(), "c".to_owned()]);
        assert_eq!(
            judged(std::slice::from_ref(&a)),
            std::slice::from_ref(&lacking)
        );
        let mut damaged = of_earlier_release("b", 1);
        damaged.head.records = 3;
        assert_eq!(judged(&[a, damaged]), [lacking, BackupGap::Records(3)]);
    }
}
