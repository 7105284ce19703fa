//! Turns the options of a restore into the snapshots to read, and the time to restore.

use super::RestoreOrder;
use crate::access::client_keys;
use crate::backup::BackupRepository;
use crate::backup::choice::{self, ChosenBackups, FoundBackup};
use crate::backup::fetch::{PinnedBackups, find, find_pinned};
use crate::backup::points::find_pin;
use crate::backup::reading::FurtherBackups;
use crate::backup::survey::SegmentUse;
use crate::failure::NodeFailure;
use crate::serve::backup_location::unreadable;
use model::Stamp;
use std::collections::BTreeSet;

/// The snapshots that a restore reads, and the time up to which it takes records.
#[derive(Debug)]
pub(super) struct RestoreSelection {
    pub(super) chosen: ChosenBackups,
    pub(super) further: FurtherBackups,
    pub(super) until: Option<Stamp>,
    /// Names an earlier or a later cluster whose backups were not read.
    pub(super) warning: Option<String>,
}

/// Selects the backups that match the options. `found` has the newest backup of each node.
pub(super) async fn select(
    repository: &BackupRepository,
    found: &[FoundBackup],
    order: &RestoreOrder,
) -> Result<RestoreSelection, NodeFailure> {
    let cluster = order.cluster.as_deref();
    if let Some(name) = &order.pin {
        return select_pinned(repository, found, name, cluster).await;
    }
    if !order.nodes.is_empty() {
        return select_named(repository, found, order).await;
    }
    let chosen = choice::choose(found, cluster).map_err(NodeFailure::Refused)?;
    let is_ambiguous = order.until.is_some() && cluster.is_none();
    Ok(RestoreSelection {
        warning: describe_successor(&chosen, found)
            .or_else(|| describe_predecessor(&chosen, found).filter(|_| is_ambiguous)),
        chosen,
        further: FurtherBackups::of_newest(),
        until: order.until,
    })
}

async fn select_pinned(
    repository: &BackupRepository,
    found: &[FoundBackup],
    name: &str,
    cluster: Option<&str>,
) -> Result<RestoreSelection, NodeFailure> {
    let pin = find_pin(repository, name, cluster).await?;
    let newest = choice::choose(found, Some(&pin.cluster)).map_err(NodeFailure::Refused)?;
    let successors = choice::successors(&newest, found);
    let PinnedBackups { pinned, later } = find_pinned(repository, newest.backups, pin.at_ms)
        .await
        .map_err(unreadable)?;
    // The access keys are those of the newest backup that can be read.
    let all = choice::accept([pinned.clone(), later.clone()].concat(), found);
    let mut all = all.map_err(NodeFailure::Refused)?;
    let warning = take_access_keys(&mut all, &successors);
    Ok(RestoreSelection {
        chosen: ChosenBackups {
            backups: pinned,
            ..all
        },
        further: FurtherBackups {
            later,
            successors,
            ..FurtherBackups::of_newest()
        },
        until: Some(Stamp::end_of_ms(pin.at_ms)),
        warning,
    })
}

/// Replaces the access keys with those of the latest cluster among the `successors`, if there is
/// one. It may have revoked some. Returns a warning if the latest does not descend from all others.
fn take_access_keys(chosen: &mut ChosenBackups, successors: &[FoundBackup]) -> Option<String> {
    let mut clusters = choice::all_clusters(successors);
    clusters.retain(|it| it.control.cluster.is_some());
    clusters.sort_by_key(|it| it.control_at_ms);
    let latest = clusters.pop()?;
    copy_access_keys(&latest, chosen);
    let ancestors = &latest.control.ancestors;
    clusters.retain(|other| ancestors.iter().all(|it| it.cluster != other.cluster));
    let others = Vec::from_iter(clusters.into_iter().filter_map(|it| it.cluster));
    let latest = latest.cluster.filter(|_| !others.is_empty())?;
    Some(format!(
        "clusters {} and {latest} have each replaced this one. The access keys are those of \
         {latest}: revoke again what only another of them has revoked",
        others.join(", ")
    ))
}

fn copy_access_keys(from: &ChosenBackups, to: &mut ChosenBackups) {
    let is_key = |name: &String| name.starts_with(client_keys::ENTRIES);
    let keys = from.control.entries.iter().filter(|(name, _)| is_key(name));
    let entries = &mut to.control.entries;
    entries.retain(|name, _| !is_key(name));
    entries.extend(keys.map(|(name, key)| (name.clone(), key.clone())));
    to.control_at_ms = from.control_at_ms;
}

/// Warns if another cluster has replaced `chosen`. Its erasures are not applied, since it may have
/// been a test, and naming the earlier cluster is then the only way to get those records back.
fn describe_successor(chosen: &ChosenBackups, found: &[FoundBackup]) -> Option<String> {
    let successors = choice::successors(chosen, found);
    let id = successors.iter().find_map(|it| it.head.cluster.as_ref())?;
    Some(format!(
        "cluster {id} has since replaced this one. Its erasures and revoked access keys do not \
         apply here: repeat them before clients reach the new node"
    ))
}

/// Says which cluster `chosen` was restored from, if that one has backups here too.
fn describe_predecessor(chosen: &ChosenBackups, found: &[FoundBackup]) -> Option<String> {
    // The last ancestor of the new cluster is the chosen one.
    let earlier = chosen.control.ancestors.iter().rev().skip(1);
    let has_backups = |id: &&String| found.iter().any(|it| it.head.cluster.as_ref() == Some(id));
    let id = (earlier.filter_map(|it| it.cluster.as_ref())).find(has_backups)?;
    Some(format!(
        "the backups of the earlier cluster {id} were not read. If its restore left writes out, \
         they are missing here too: to restore that cluster instead, add --cluster {id}"
    ))
}

/// Selects the snapshots in `--nodes`. Of their cluster's newest ones, only the erasures and the
/// access keys count.
async fn select_named(
    repository: &BackupRepository,
    found: &[FoundBackup],
    order: &RestoreOrder,
) -> Result<RestoreSelection, NodeFailure> {
    let mut named = Vec::new();
    for node in BTreeSet::from_iter(&order.nodes) {
        let unknown =
            || NodeFailure::Refused(format!("there is no backup {node} in {}", order.from));
        let backup = find(repository, node).await.map_err(unreadable)?;
        named.push(backup.ok_or_else(unknown)?);
    }
    let mut chosen = choice::accept(named, found).map_err(NodeFailure::Refused)?;
    let later = choice::later_backups(&chosen, found);
    let newest = choice::accept([chosen.backups.clone(), later.clone()].concat(), found);
    if let Ok(newest) = newest {
        copy_access_keys(&newest, &mut chosen);
    }
    Ok(RestoreSelection {
        warning: describe_successor(&chosen, found),
        chosen,
        further: FurtherBackups {
            later,
            later_use: SegmentUse::Erasures,
            successors: Vec::new(),
            may_use_older: false,
        },
        until: order.until,
    })
}
