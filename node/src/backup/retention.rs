//! Expires snapshots, and removes objects that no snapshot refers to.

use super::repository::{ReadLists, pieces, snapshots};
use super::{BackupRepository, RepositoryError};
use ::cluster::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;

/// How many of the newest snapshots are kept, however close together they are.
const NEWEST_KEPT: usize = 10;
pub(super) const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Removes the objects of a node that none of its snapshots names, and the snapshots that have lost
/// a list. While a snapshot cannot be read, nothing is removed, since it may name any object.
pub(super) async fn sweep(
    repository: &BackupRepository,
    node: &str,
    names: &[String],
) -> Result<(), RepositoryError> {
    let mut needed = BTreeSet::new();
    let mut lists = ReadLists::default();
    for name in names {
        match repository.snapshot_with(node, name, &mut lists).await {
            Ok(snapshot) => needed.extend(snapshot.objects().map(|piece| piece.name.clone())),
            Err(error @ RepositoryError::Missing(_)) => {
                discard(repository, node, name, &error).await?;
            }
            Err(error) if error.is_lasting() => {
                tracing::warn!(
                    error = &error as &dyn Error,
                    "a backup cannot be read; no pieces are removed while it is kept"
                );
                return Ok(());
            }
            Err(error) => return Err(error),
        }
    }
    let all = repository.list(&pieces(node)).await?;
    let orphaned = all.into_iter().filter(|name| !needed.contains(name));
    repository.remove(&pieces(node), orphaned.collect()).await?;
    repository.remove_unfinished(node).await
}

/// Removes a snapshot that has lost an object, and so cannot be restored.
pub(super) async fn discard(
    repository: &BackupRepository,
    node: &str,
    name: &str,
    why: &RepositoryError,
) -> Result<(), RepositoryError> {
    tracing::warn!(node, name, %why, "an incomplete backup is removed");
    let names = vec![name.to_owned()];
    repository.remove(&snapshots(node), names).await
}

/// The nodes that were removed from the cluster, and whose last backup has expired.
pub(super) async fn expired_nodes(
    repository: &BackupRepository,
    removed: &BTreeSet<NodeId>,
    now_ms: u64,
    keep_days: u64,
) -> Result<Vec<String>, RepositoryError> {
    let mut expired = Vec::new();
    for node in repository.nodes().await? {
        if u64::from_str_radix(&node, 16).is_ok_and(|id| removed.contains(&NodeId(id))) {
            let taken = repository.list(&snapshots(&node)).await?;
            let last = taken.last().and_then(|name| taken_at(name));
            if last.is_none_or(|last| now_ms.saturating_sub(last) >= keep_days * DAY_MS) {
                expired.push(node);
            }
        }
    }
    Ok(expired)
}

/// Parses a snapshot's start time, in Unix milliseconds, from its name.
pub(super) fn taken_at(name: &str) -> Option<u64> {
    name.trim_end_matches(".json").parse().ok()
}

/// Returns the maximum age of any snapshot but the newest, in milliseconds.
pub(crate) fn kept_for_ms(keep_days: u64) -> u64 {
    keep_days.max(1) * DAY_MS
}

/// The snapshots to keep: the newest one, those shortly before it, and the last one of each of the
/// past `keep_days` days.
pub(super) fn kept(names: &[String], now_ms: u64, keep_days: u64) -> BTreeSet<String> {
    let is_within =
        |name: &String, ms: u64| taken_at(name).is_some_and(|at| now_ms.saturating_sub(at) < ms);
    let mut of_days = BTreeMap::new();
    for name in names {
        if is_within(name, keep_days * DAY_MS) {
            of_days.insert(taken_at(name).unwrap_or(0) / DAY_MS, name.clone());
        }
    }
    let newest = names.iter().rev().take(NEWEST_KEPT).enumerate();
    let newest =
        newest.filter(|(place, name)| *place == 0 || is_within(name, kept_for_ms(keep_days)));
    newest
        .map(|(_, name)| name.clone())
        .chain(of_days.into_values())
        .collect()
}

#[tokio::test]
async fn backups_of_a_removed_node_expire_with_the_last_one() {
    let folder = tempfile::tempdir().unwrap();
    let repository = super::tests::repository(folder.path(), &[]);
    let now = 20 * DAY_MS;
    let [removed, lately, member] = [1, 2, 3].map(|id| NodeId(id).to_string());
    for (node, day) in [(&removed, 12), (&removed, 13), (&lately, 14), (&member, 1)] {
        repository
            .put(
                &format!("{}/{:015}.json", snapshots(node), day * DAY_MS),
                vec![1],
            )
            .await
            .unwrap();
    }
    let gone = [NodeId(1), NodeId(2)].into();
    let expired = expired_nodes(&repository, &gone, now, 7).await.unwrap();
    assert_eq!(expired, [removed]);
}

#[test]
fn the_newest_snapshots_stay_and_one_of_each_day() {
    let name = |ms: u64| format!("{ms:015}.json");
    let now = 20 * DAY_MS + 5_000;
    let old: Vec<_> = (0..20)
        .flat_map(|day| [name(day * DAY_MS + 1), name(day * DAY_MS + 2)])
        .collect();
    let new: Vec<_> = (0..30).map(|number| name(now - 30 + number)).collect();
    let names = [old, new.clone()].concat();
    let kept = kept(&names, now, 3);
    let days = [18, 19].map(|day| name(day * DAY_MS + 2));
    assert_eq!(kept, new[20..].iter().chain(&days).cloned().collect());
}

#[test]
fn a_snapshot_expires_though_nothing_new_comes_unless_it_is_the_newest() {
    let names = [1, 2, 3].map(|ms: u64| format!("{ms:015}.json"));
    for (keep_days, days) in [(0, 1), (1, 1), (3, 3)] {
        let last = kept(&names, days * DAY_MS, keep_days);
        assert_eq!(last.len(), 3, "{keep_days}");
        let expired = kept(&names, days * DAY_MS + 3, keep_days);
        assert_eq!(expired, [names[2].clone()].into(), "{keep_days}");
    }
}
