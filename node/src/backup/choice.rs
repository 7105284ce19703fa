//! Chooses which backups in a repository a restore merges. They always belong to a single cluster.
//!
//! A restored cluster supersedes the original, unless the original made backups afterwards. If more
//! than one cluster remains, the operator must choose. This module does no I/O.

use super::note::SnapshotNote;
use super::snapshot::SnapshotHead;
use super::{Ancestor, BackupSnapshot, ControlCopy};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// Maximum number of ancestors that a cluster remembers. The oldest are dropped first.
const ANCESTORS_MAX: usize = 64;

/// The backup of one node, as far as it could be read.
#[derive(Clone, Debug, Default)]
pub(crate) struct FoundBackup {
    /// The name of the node's folder in the repository.
    pub(crate) node: String,
    /// The name of the snapshot.
    pub(crate) name: String,
    /// Whether the repository has no later snapshot of the node.
    pub(crate) is_newest: bool,
    pub(crate) head: SnapshotHead,
    pub(crate) note: Option<SnapshotNote>,
    /// The size of the log in the snapshot.
    pub(crate) bytes: u64,
    pub(crate) control: ControlCopy,
    /// When the entries in `control` were copied.
    pub(crate) control_at_ms: u64,
    /// Why this backup cannot be restored, if a problem is already known.
    pub(crate) problem: Option<String>,
}

/// The backups selected for a restore.
#[derive(Debug)]
pub(crate) struct ChosenBackups {
    /// The id of the backed-up cluster; `None` if no backup names it.
    pub(crate) cluster: Option<String>,
    pub(crate) backups: Vec<FoundBackup>,
    /// The newest control state in the backups, with the restored cluster's ancestry.
    pub(crate) control: ControlCopy,
    /// When the entries in `control` were copied.
    pub(crate) control_at_ms: u64,
}

impl FoundBackup {
    /// Describes the snapshot `name` of `node`.
    pub(super) fn of(node: &str, name: &str, snapshot: BackupSnapshot) -> Self {
        Self {
            node: node.to_owned(),
            name: name.to_owned(),
            is_newest: false,
            bytes: snapshot.bytes(),
            control_at_ms: snapshot.head.taken_at_ms,
            head: snapshot.head,
            note: snapshot.note,
            control: snapshot.control,
            problem: None,
        }
    }
}

impl ChosenBackups {
    /// Whether the cluster has removed or replaced this node.
    pub(crate) fn has_removed(&self, node: &str) -> bool {
        let cluster = self.control.cluster.as_ref();
        cluster.is_some_and(|cluster| cluster.removed.contains(node))
    }

    /// The members that none of the backups belongs to.
    pub(crate) fn members_without_backup(&self) -> impl Iterator<Item = &String> {
        let members = self.control.cluster.iter().flat_map(|it| &it.members);
        members.filter(|member| self.backups.iter().all(|it| it.node != **member))
    }
}

/// Divides the newest backups of all nodes by cluster.
pub(crate) fn all_clusters(found: &[FoundBackup]) -> Vec<ChosenBackups> {
    let groups = by_cluster(found).into_iter();
    groups
        .map(|(cluster, backups)| chosen(cluster, backups.into_iter().cloned().collect(), found))
        .collect()
}

/// Chooses one cluster's backups among the newest of each node: the cluster whose id starts with
/// `wanted`, or else the only one that is not superseded.
///
/// # Errors
///
/// Returns a message asking the operator to choose if there is no unique match.
pub(crate) fn choose(found: &[FoundBackup], wanted: Option<&str>) -> Result<ChosenBackups, String> {
    let groups = by_cluster(found);
    let mut left = groups.clone();
    if let Some(wanted) = wanted {
        left.retain(|cluster, _| cluster.is_some_and(|id| id.starts_with(wanted)));
    } else if groups.len() > 1 {
        left.retain(|cluster, backups| {
            // A node that waits to join has neither a cluster nor records.
            let is_idle = |backup: &FoundBackup| {
                cluster.is_none() && backup.head.records == 0 && backup.problem.is_none()
            };
            !backups
                .iter()
                .all(|backup| is_idle(backup) || is_succeeded(backup, *cluster, found))
        });
    }
    let (Some((cluster, backups)), true) = (left.pop_first(), left.is_empty()) else {
        return Err(question(&groups));
    };
    if let Some(FoundBackup { node, .. }) = backups.iter().find(|backup| backup.head.is_shared) {
        return Err(format!(
            "two processes made backups as node {node}, one on a copy of the other's data folder. \
             Choose the backup to restore with --nodes {node}/SNAPSHOT, beside the \
             other nodes; the snapshots are in {node}/snapshots"
        ));
    }
    Ok(chosen(
        cluster,
        backups.into_iter().cloned().collect(),
        found,
    ))
}

/// Selects the backups that the operator has named. `found` holds the newest backup of each node.
///
/// # Errors
///
/// Fails if the backups belong to different clusters.
pub(crate) fn accept(
    named: Vec<FoundBackup>,
    found: &[FoundBackup],
) -> Result<ChosenBackups, String> {
    let clusters = named.iter().filter_map(|backup| cluster_of(backup, found));
    let mut clusters: BTreeSet<_> = clusters.map(str::to_owned).collect();
    match (clusters.pop_first(), clusters.pop_first()) {
        (Some(one), Some(other)) => Err(format!(
            "--nodes names backups of two clusters, {one} and {other}: restore each by itself, \
             and move records with `stemedb record export` and `stemedb import`"
        )),
        (cluster, _) => Ok(chosen(cluster.as_deref(), named, found)),
    }
}

/// Whether a restore can do without this backup, because its cluster was superseded or has removed
/// its node.
pub(super) fn is_dispensable(backup: &FoundBackup, found: &[FoundBackup]) -> bool {
    let mut clusters = found.iter().filter_map(|it| it.control.cluster.as_ref());
    is_succeeded(backup, cluster_of(backup, found), found)
        || clusters.any(|cluster| cluster.removed.contains(&backup.node))
}

/// The backups of the clusters that replaced the chosen one: they were restored from it, and it has
/// made no backup since.
pub(crate) fn successors(chosen: &ChosenBackups, found: &[FoundBackup]) -> Vec<FoundBackup> {
    let cluster = chosen.cluster.as_deref();
    let succeeds = |other: &FoundBackup| {
        let mut backups = chosen.backups.iter();
        backups.all(|backup| is_succeeded(backup, cluster, std::slice::from_ref(other)))
    };
    // Only the restored node knows the ancestors, and not the nodes that joined it.
    let later = by_cluster(found).into_values();
    let later = later.filter(|backups| backups.iter().any(|backup| succeeds(backup)));
    later.flatten().cloned().collect()
}

/// The newest backups in `found` of the chosen cluster's nodes, unless they are chosen themselves.
pub(crate) fn later_backups(chosen: &ChosenBackups, found: &[FoundBackup]) -> Vec<FoundBackup> {
    let is_later =
        |newest: &&FoundBackup| match chosen.backups.iter().find(|it| it.node == newest.node) {
            Some(named) => named.name < newest.name,
            None => {
                cluster_of(newest, found).is_some_and(|it| chosen.cluster.as_deref() == Some(it))
            }
        };
    found.iter().filter(is_later).cloned().collect()
}

fn by_cluster(found: &[FoundBackup]) -> BTreeMap<Option<&str>, Vec<&FoundBackup>> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for backup in found {
        groups
            .entry(cluster_of(backup, found))
            .or_default()
            .push(backup);
    }
    groups
}

/// Returns the cluster id in a backup, or else that of a backup which lists its node.
fn cluster_of<'f>(backup: &'f FoundBackup, found: &'f [FoundBackup]) -> Option<&'f str> {
    let knows_it = |other: &&FoundBackup| {
        other.control.cluster.as_ref().is_some_and(|cluster| {
            cluster.members.contains(&backup.node) || cluster.removed.contains(&backup.node)
        })
    };
    let named = backup.head.cluster.as_deref();
    named.or_else(|| found.iter().find(knows_it)?.head.cluster.as_deref())
}

/// Whether another cluster was restored from this backup's cluster after the backup was made.
fn is_succeeded(backup: &FoundBackup, cluster: Option<&str>, found: &[FoundBackup]) -> bool {
    let mut ancestors = found.iter().flat_map(|other| &other.control.ancestors);
    ancestors.any(|ancestor| {
        let is_it = ancestor.nodes.contains(&backup.node)
            || cluster.is_some() && ancestor.cluster.as_deref() == cluster;
        is_it && backup.head.taken_at_ms <= ancestor.taken_at_ms
    })
}

fn chosen(
    cluster: Option<&str>,
    backups: Vec<FoundBackup>,
    found: &[FoundBackup],
) -> ChosenBackups {
    let latest = backups
        .iter()
        .max_by_key(|it| (it.problem.is_none(), it.head.commands, it.head.taken_at_ms));
    let mut control = latest.map(|it| it.control.clone()).unwrap_or_default();
    let control_at_ms = latest.map_or(0, |it| it.control_at_ms);
    // Keep the longest lists: rulings are append-only, and format 1 has them too; only the restored
    // node knows the ancestors.
    for backup in &backups {
        if cluster.is_some() && backup.control.rulings.len() > control.rulings.len() {
            control.rulings.clone_from(&backup.control.rulings);
        }
        if backup.control.ancestors.len() > control.ancestors.len() {
            control.ancestors.clone_from(&backup.control.ancestors);
        }
    }
    let nodes: BTreeSet<_> = backups.iter().map(|backup| backup.node.clone()).collect();
    let is_of_it = |backup: &&FoundBackup| {
        nodes.contains(&backup.node) || cluster.is_some() && cluster_of(backup, found) == cluster
    };
    let taken_at_ms = found
        .iter()
        .filter(is_of_it)
        .map(|it| it.head.taken_at_ms)
        .max();
    let cluster = cluster.map(str::to_owned);
    control.ancestors.push(Ancestor {
        cluster: cluster.clone(),
        nodes,
        taken_at_ms: taken_at_ms.unwrap_or(0),
    });
    control
        .ancestors
        .drain(..control.ancestors.len().saturating_sub(ANCESTORS_MAX));
    ChosenBackups {
        cluster,
        backups,
        control,
        control_at_ms,
    }
}

/// Lists the clusters, each with the option that restores it.
fn question(groups: &BTreeMap<Option<&str>, Vec<&FoundBackup>>) -> String {
    let mut text = "choose the cluster to restore. Backups of different clusters are never \
        merged; add one of these:"
        .to_owned();
    for (cluster, backups) in groups {
        let nodes: Vec<_> = backups.iter().map(|backup| backup.node.as_str()).collect();
        let nodes = nodes.join(",");
        let option = match cluster {
            Some(cluster) => format!("--cluster {cluster}  (nodes {nodes}"),
            None => format!("--nodes {nodes}  (their backups name no cluster"),
        };
        let last_ms = backups.iter().map(|backup| backup.head.taken_at_ms).max();
        let last = last_ms.and_then(|ms| i64::try_from(ms / 1_000).ok());
        let last = jiff::Timestamp::from_second(last.unwrap_or(0)).unwrap_or_default();
        let records: u64 = backups.iter().map(|backup| backup.head.records).sum();
        let ancestor = backups.iter().find_map(|it| it.control.ancestors.last());
        let origin = ancestor.map_or_else(String::new, |ancestor| {
            let from = ancestor.cluster.as_deref().unwrap_or("older backups");
            format!("; restored from {from}")
        });
        let problem = backups.iter().find_map(|backup| backup.problem.as_ref());
        let problem = problem.map_or_else(String::new, |problem| format!("; {problem}"));
        write!(
            text,
            "\n  {option}; {records} copies of records; last at {last}{origin}{problem})"
        )
        .ok();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::snapshot::ClusterCopy;
    use super::*;
    use std::num::NonZeroU8;

    fn backup(node: &str, cluster: Option<&str>, taken_at_ms: u64) -> FoundBackup {
        FoundBackup {
            node: node.to_owned(),
            head: SnapshotHead {
                cluster: cluster.map(str::to_owned),
                taken_at_ms,
                records: 1,
                ..SnapshotHead::default()
            },
            ..FoundBackup::default()
        }
    }

    /// Builds the backup of a cluster that was restored from the backups `of`.
    fn successor(node: &str, of: &[FoundBackup], taken_at_ms: u64) -> FoundBackup {
        let mut backup = backup(node, Some(&node.to_uppercase()), taken_at_ms);
        backup.control.ancestors = choose(of, None).unwrap().control.ancestors;
        backup
    }

    fn nodes(found: &[FoundBackup], wanted: Option<&str>) -> Option<String> {
        let chosen = choose(found, wanted).ok()?;
        Some(chosen.backups.into_iter().map(|it| it.node).collect())
    }

    #[test]
    fn two_clusters_are_restored_apart_and_only_when_one_is_named() {
        let found = [("a", "AA"), ("b", "AA"), ("t", "AT")];
        let found = found.map(|(node, cluster)| backup(node, Some(cluster), 1));
        let asked = choose(&found, None).unwrap_err();
        assert!(asked.contains("--cluster AA  (nodes a,b;") && asked.contains("--cluster AT"));
        assert_eq!(nodes(&found, Some("AA")).unwrap(), "ab");
        assert_eq!(nodes(&found, Some("A")), None, "that fits both");
        assert_eq!(nodes(&found, Some("X")), None);
        assert!(accept(found.to_vec(), &found).is_err());
    }

    #[test]
    fn a_restored_cluster_succeeds_its_ancestors_unless_they_live_on() {
        for cluster in [Some("A"), None] {
            let mut found = vec![backup("a", cluster, 5), backup("b", cluster, 7)];
            let twin = successor("t", &found, 8);
            found.push(successor("c", &found, 10));
            assert_eq!(nodes(&found, None).unwrap(), "c");
            found.push(successor("d", &found, 20));
            assert_eq!(nodes(&found, None).unwrap(), "d");
            assert_eq!(nodes(&[found.clone(), vec![twin]].concat(), None), None);
            found[0].head.taken_at_ms = 8;
            assert_eq!(nodes(&found, None), None);
        }
    }

    #[test]
    fn a_backup_without_a_cluster_belongs_to_the_one_that_names_its_node() {
        let mut found = vec![backup("a", Some("A"), 1), backup("b", None, 9)];
        assert_eq!(nodes(&found, None), None);
        found[0].head.commands = 3;
        found[0].control.cluster = Some(ClusterCopy {
            members: ["a", "b"].map(str::to_owned).into(),
            removed: BTreeSet::new(),
            replication_factor: NonZeroU8::MIN,
        });
        found.push(backup("waiting", None, 9));
        found[2].head.records = 0;
        assert_eq!(nodes(&found, None).unwrap(), "ab");
        assert!(choose(&found, None).unwrap().control.cluster.is_some());
        found[0].head.is_shared = true;
        assert!(choose(&found, None).unwrap_err().contains("--nodes a/"));
    }
}
