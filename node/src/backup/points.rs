//! Lists the points that the backups in a repository keep, and pins and unpins them.

use super::choice::{self, ChosenBackups, FoundBackup};
use super::coverage::uncovered_homes;
use super::fetch::find_all;
use super::pin::{BackupPin, NearestSnapshots};
use super::repository::snapshots;
use super::retention::{DAY_MS, taken_at};
use super::{BackupRepository, RepositoryError};
use proto::HomeSet;
use std::collections::BTreeMap;

/// A time for which a cluster's backups keep snapshots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestorePoint {
    /// The id of the cluster, if its backups name it.
    pub cluster: Option<String>,
    /// The time, in Unix milliseconds.
    pub at_ms: u64,
    /// The name of the pin. Without one, the point is the last of its day, and expires.
    pub pin: Option<String>,
    /// The last snapshot of each node up to that time, as `NODE/SNAPSHOT`.
    pub snapshots: Vec<String>,
    /// How many partitions no owner has backed up, then or since; `None` if the snapshots do not
    /// say, or if their cluster comes from an incomplete restore.
    pub partitions_not_backed_up: Option<usize>,
    /// If a member has made no backup since a pin's time: until when the pin has all writes, in
    /// Unix milliseconds.
    pub has_writes_until_ms: Option<u64>,
}

/// Why a pin cannot be made, found or removed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PinError {
    /// The request names no pin or cluster that would do. The message says how to correct it.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Repository(#[from] RepositoryError),
}

/// Lists the pins of every cluster and the last backup of each day, by cluster and time.
pub(crate) async fn list(
    repository: &BackupRepository,
) -> Result<Vec<RestorePoint>, RepositoryError> {
    let pins = repository.pins().await?;
    let mut points = Vec::new();
    for cluster in choice::all_clusters(&find_all(repository).await?) {
        // Nodes that wait to join have nothing to restore.
        if cluster.cluster.is_none() && cluster.backups.iter().all(|it| it.head.records == 0) {
            continue;
        }
        let names = snapshot_names(repository, &cluster).await?;
        let mut days = BTreeMap::<u64, u64>::new();
        for at_ms in names.values().flatten().filter_map(|name| taken_at(name)) {
            let last = days.entry(at_ms / DAY_MS).or_default();
            *last = at_ms.max(*last);
        }
        let own = (pins.iter()).filter(|pin| cluster.cluster.as_ref() == Some(&pin.cluster));
        let mut times = Vec::from_iter(own.map(|pin| (pin.at_ms, Some(pin.name.clone()))));
        times.extend(days.into_values().map(|at_ms| (at_ms, None)));
        times.sort();
        for (at_ms, pin) in times {
            points.push(point_at(repository, &cluster, &names, at_ms, pin).await?);
        }
    }
    Ok(points)
}

async fn snapshot_names<'c>(
    repository: &BackupRepository,
    cluster: &'c ChosenBackups,
) -> Result<BTreeMap<&'c str, Vec<String>>, RepositoryError> {
    let mut names = BTreeMap::new();
    for FoundBackup { node, .. } in &cluster.backups {
        names.insert(node.as_str(), repository.list(&snapshots(node)).await?);
    }
    Ok(names)
}

/// Describes the snapshots up to `at_ms`. `names` has the names of each node's snapshots.
async fn point_at(
    repository: &BackupRepository,
    cluster: &ChosenBackups,
    names: &BTreeMap<&str, Vec<String>>,
    at_ms: u64,
    pin: Option<String>,
) -> Result<RestorePoint, RepositoryError> {
    let (mut snapshots, mut judged) = (Vec::new(), Vec::new());
    for (node, names) in names {
        let nearest = NearestSnapshots::at(at_ms, names);
        let had_left = nearest.after.is_none() && cluster.has_removed(node);
        let before = nearest.before.filter(|_| !had_left);
        snapshots.extend(before.map(|name| format!("{node}/{name}")));
        // The last writes of a pin are in the next snapshot, which also knows of nodes that joined.
        if let Some(name) = nearest.after.filter(|_| pin.is_some()).or(before) {
            let root = match repository.root(node, name).await {
                Err(error) if !error.is_lasting() => return Err(error),
                root => root.unwrap_or_default(),
            };
            judged.push(FoundBackup {
                is_newest: names.last() == Some(name),
                ..FoundBackup::of(node, name, root)
            });
        }
    }
    // A restore also reads the later backups, which have the records of the earlier ones.
    let members = cluster.backups.iter();
    let members = members.filter(|it| !cluster.has_removed(&it.node));
    let readable = members.clone().filter(|it| it.head.taken_at_ms > 0);
    let oldest_ms = readable.map(|it| it.head.taken_at_ms).min();
    let uncovered = uncovered_homes(&Vec::from_iter(members)).filter(HomeSet::is_empty);
    let uncovered = uncovered.or_else(|| uncovered_homes(&Vec::from_iter(&judged)));
    let mut notes = judged.iter().filter_map(|it| it.note.as_ref());
    let uncovered = uncovered.filter(|_| notes.all(|note| note.restore_gaps.is_none()));
    Ok(RestorePoint {
        cluster: cluster.cluster.clone(),
        at_ms,
        has_writes_until_ms: oldest_ms.filter(|ms| pin.is_some() && *ms < at_ms),
        pin,
        snapshots,
        partitions_not_backed_up: uncovered.map(|homes| homes.iter().count()),
    })
}

/// Pins the time `at_ms` of the cluster whose id starts with `cluster`, or of the only one. Without
/// a time it pins the present, `now_ms`. Returns the pin and the point that it keeps.
pub(crate) async fn pin(
    repository: &BackupRepository,
    name: &str,
    cluster: Option<&str>,
    at_ms: Option<u64>,
    now_ms: u64,
) -> Result<(BackupPin, RestorePoint), PinError> {
    BackupPin::check_name(name).map_err(PinError::Refused)?;
    let found = find_all(repository).await?;
    if found.is_empty() {
        return Err(PinError::Refused("there is no backup to pin".to_owned()));
    }
    let chosen = choice::choose(&found, cluster).map_err(PinError::Refused)?;
    let unnamed = "these backups name no cluster: upgrade their nodes first";
    let cluster = (chosen.cluster.clone()).ok_or_else(|| PinError::Refused(unnamed.to_owned()))?;
    let is_taken = |pin: &BackupPin| pin.cluster == cluster && pin.name == name;
    if repository.pins().await?.iter().any(is_taken) {
        return Err(PinError::Refused(format!(
            "cluster {cluster} has a pin named {name}: choose another name, or unpin that one first"
        )));
    }
    // This machine's clock may be behind those of the nodes.
    let newest = chosen.backups.iter().filter_map(|it| taken_at(&it.name));
    let now_ms = newest.fold(now_ms, u64::max);
    if at_ms.is_some_and(|at_ms| at_ms > now_ms) {
        let why = "that time has not passed yet: leave it out to pin the present";
        return Err(PinError::Refused(why.to_owned()));
    }
    let pin = BackupPin {
        cluster,
        at_ms: at_ms.unwrap_or(now_ms),
        name: name.to_owned(),
    };
    let names = snapshot_names(repository, &chosen).await?;
    let name = Some(pin.name.clone());
    let point = point_at(repository, &chosen, &names, pin.at_ms, name).await?;
    repository.put_pin(&pin).await?;
    Ok((pin, point))
}

/// Finds the pin with this name, among those of the clusters whose ids start with `cluster`.
pub(crate) async fn find_pin(
    repository: &BackupRepository,
    name: &str,
    cluster: Option<&str>,
) -> Result<BackupPin, PinError> {
    let mut pins = repository.pins().await?;
    pins.retain(|pin| pin.name == name && pin.cluster.starts_with(cluster.unwrap_or_default()));
    pins.dedup_by(|one, other| one.cluster == other.cluster);
    match pins.as_slice() {
        [pin] => Ok(pin.clone()),
        [] => Err(PinError::Refused(format!(
            "there is no pin named {name:?}: `stemedb backup list` shows the pins"
        ))),
        several => {
            let option = |pin: &BackupPin| format!("--cluster {}", pin.cluster);
            Err(PinError::Refused(format!(
                "several clusters have a pin named {name}: add {}",
                Vec::from_iter(several.iter().map(option)).join(" or ")
            )))
        }
    }
}
