//! `stemedb restore`: makes a new node from the backups of a whole cluster.
//!
//! The newest backup of each of its nodes is fetched. The records of all of them, up to a point in
//! time, go to one new log and keep their stamps. The new node is a cluster of one, which others
//! join as usual, so the new cluster can have any size. It gets all erasures and the newest access
//! keys, whatever the point in time.
//!
//! The identity is written last, so an interrupted restore is never served.

mod download;
mod founding;
mod kinship;
mod rewind;
mod selection;
pub(super) mod unattended;
mod union;

use crate::access::client_keys;
use crate::backup::choice::{ChosenBackups, FoundBackup};
use crate::backup::fetch::find_all;
use crate::backup::reading::{BackupReading, read_backups};
use crate::backup::survey::SegmentUse;
use crate::backup::{ControlCopy, RepositoryError};
use crate::cluster_key::ClusterKeyFile;
use crate::data_folder::{FETCHED_BACKUPS, RESTORE_GAPS};
use crate::failure::NodeFailure;
use crate::founding_file;
use crate::metrics::NodeMetrics;
use crate::private_files;
use crate::serve::backup_location::{BackupLocation, unreadable};
use crate::serve::init::{holds_files, keep_founder};
use crate::serve::opening::{set_key, setup};
use crate::settings::Settings;
use crate::store::state::NodeState;
use ::cluster::control::LIFELONG_SINCE;
use download::{DownloadedSegment, SegmentDownload};
use host::chain;
use model::{ErasedRecord, Stamp};
use node_transport::identity::NodeSecret;
use node_world::World;
use selection::RestoreSelection;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;
use storage::store::{Store, StoreWriter};
use union::RestoredUnion;

/// The options of `stemedb restore`: which backups to restore, and up to what time.
#[derive(Clone, Debug, Default)]
pub struct RestoreOrder {
    /// Where the backups are: a folder, or `s3://bucket/folder`.
    pub from: String,
    /// If set, records received after this time are left out.
    pub until: Option<Stamp>,
    /// The name of a pin to restore. `until` and `nodes` are then ignored.
    pub pin: Option<String>,
    /// The cluster's id or a prefix of it, if the repository has backups of several clusters.
    pub cluster: Option<String>,
    /// If not empty, the only backups to restore, each as `NODE` or `NODE/SNAPSHOT`.
    pub nodes: Vec<String>,
}

/// Describes the node that `stemedb restore` created from backups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreReport {
    /// One sentence for each part of the cluster's data that the backups lack. It is empty if the
    /// restore is complete.
    pub gaps: Vec<String>,
    /// The new node's name.
    pub node: String,
    /// Each restored node's name and the start time of its backup, which holds every record that
    /// the node had acknowledged by then.
    pub backups: Vec<(String, u64)>,
    /// The nodes that had been removed or replaced: the others had their records.
    pub removed: BTreeSet<String>,
    /// The time after which records were left out, by the order or by its pin.
    pub until: Option<Stamp>,
    /// The number of records on the new node.
    pub records: u64,
    /// The number of records known to be erased.
    pub erased: u64,
    /// How many records or parts of the log could not be read in one of the backups; another backup
    /// may have had them.
    pub damaged: u64,
    /// The id of the cluster that was backed up, if its backups name it.
    pub cluster: Option<String>,
    /// The format version that is active on the new node.
    pub format_version: u16,
    /// How many access keys the new node has, and when they were copied. `None` if the backups do
    /// not say whether there were any.
    pub access_keys: Option<(u64, u64)>,
    /// One message for each backup that was skipped, is missing, or is in doubt.
    pub left_out: Vec<String>,
}

type RestoreFault = Box<dyn Error>;

/// Restores a new node from backups into the configured data folder, which must be empty. A node is
/// also made from incomplete backups, and the report names their gaps.
///
/// # Errors
///
/// [`NodeFailure::Refused`] if there is a node already, the disk has too little space, a backup
/// cannot be read, or it is not clear which cluster is meant;
/// [`NodeFailure::Failed`] if something cannot be read or written. The folder then holds no
/// node, and may be emptied.
pub fn restore(
    settings: Settings,
    order: &RestoreOrder,
    progress: &mut dyn FnMut(&str),
) -> Result<RestoreReport, NodeFailure> {
    restore_if(settings, order, &|_, _| Ok(()), progress)
}

/// A check of the chosen backups against all that were found. An error refuses the restore.
type ChoiceCheck<'a> = &'a dyn Fn(&ChosenBackups, &[FoundBackup]) -> Result<(), String>;

fn restore_if(
    settings: Settings,
    order: &RestoreOrder,
    check: ChoiceCheck<'_>,
    progress: &mut dyn FnMut(&str),
) -> Result<RestoreReport, NodeFailure> {
    must_be_empty(&settings)?;
    private_files::restrict_node(&settings);
    let folder = &settings.data_dir;
    let world = World::machine();
    let disk = world.disk.as_ref();
    let restoration = NodeRestoration::new(&settings, &world, order)?;
    let downloads = folder.join(FETCHED_BACKUPS);
    // Until the new log is begun, a failure leaves the folder empty for the next attempt.
    let clear = |_: &NodeFailure| drop(std::fs::remove_dir_all(&downloads));
    let fetched = restoration.fetch(check, progress).inspect_err(clear)?;
    let mut report = restoration.unite(&fetched, progress)?;

    progress("founding the cluster");
    let control = &fetched.selection.chosen.control;
    let founded = founding::found(&world, folder, restoration.identity.node_key(), control);
    let version = restoration.location.runtime.block_on(founded);
    report.format_version = version.map_err(|error| cannot(error.as_ref()))?.0;
    founding_file::keep_ancestors(disk, folder, &control.ancestors)
        .map_err(|error| cannot(&error))?;
    if downloads.exists() {
        std::fs::remove_dir_all(&downloads).map_err(|error| cannot(&error))?;
    }
    if !report.gaps.is_empty() {
        // The node reports this file as a finding, since an exit code is soon forgotten.
        let gaps = report.gaps.join("; ") + "\n";
        std::fs::write(folder.join(RESTORE_GAPS), gaps).map_err(|error| cannot(&error))?;
    }
    keep_founder(disk, folder, &restoration.identity).map_err(|error| cannot(&error))?;
    Ok(report)
}

/// Makes a node with the records of backups on the disk of `world`, as [`restore`] does. Its
/// cluster begins like a new one, without their decisions. A simulation uses this, since it cannot
/// run Raft outside a host. It reads only the newest snapshots: the older ones would hide a loss
/// until they expire, and no simulation lasts that long.
///
/// # Errors
///
/// Fails like [`restore`].
pub fn restore_records(
    settings: &Settings,
    world: &World,
    order: &RestoreOrder,
) -> Result<RestoreReport, NodeFailure> {
    let restoration = NodeRestoration {
        may_use_older: false,
        ..NodeRestoration::new(settings, world, order)?
    };
    let fetched = restoration.fetch(&|_, _| Ok(()), &mut |_| ())?;
    let report = restoration.unite(&fetched, &mut |_| ())?;
    for segment in &fetched.segments {
        (world.disk.remove(&segment.path)).map_err(|error| cannot(&error))?;
    }
    keep_founder(
        world.disk.as_ref(),
        &settings.data_dir,
        &restoration.identity,
    )
    .map_err(|error| cannot(&error))?;
    Ok(report)
}

fn must_be_empty(settings: &Settings) -> Result<(), NodeFailure> {
    let folder = &settings.data_dir;
    if folder.join(FETCHED_BACKUPS).exists() {
        return Err(NodeFailure::Refused(format!(
            "an earlier restore into {} was interrupted: empty this folder, and start again",
            folder.display()
        )));
    }
    let folders = [folder.clone(), settings.wal_folder()];
    match folders.iter().find(|folder| holds_files(folder)) {
        None => Ok(()),
        Some(folder) => Err(NodeFailure::Refused(format!(
            "{} is not empty: a node is restored into an empty folder, and nothing is overwritten",
            folder.display()
        ))),
    }
}

/// The failure for an object of a chosen backup that cannot be read.
fn refusal_of(error: RepositoryError) -> NodeFailure {
    let (RepositoryError::Damaged { .. } | RepositoryError::Missing(_)) = error else {
        return unreadable(error);
    };
    NodeFailure::Refused(format!(
        "{}. To restore without it, list the backups to use in --nodes: other nodes, or an earlier \
         backup as NODE/SNAPSHOT, from the folder NODE/snapshots",
        chain(&error)
    ))
}

fn cannot(error: &dyn Error) -> NodeFailure {
    NodeFailure::Failed(format!("cannot restore: {}", chain(error)))
}

/// A new node whose identity is yet to be written.
struct NodeRestoration<'a> {
    settings: &'a Settings,
    world: &'a World,
    order: &'a RestoreOrder,
    location: BackupLocation,
    identity: NodeSecret,
    cluster_key: Option<ClusterKeyFile>,
    /// Whether older snapshots may supply the records that the chosen ones lack.
    may_use_older: bool,
}

/// The backups of a restore, once they are on the new node's disk.
struct FetchedBackups {
    /// Its control state is set back to the restored time.
    selection: RestoreSelection,
    reading: BackupReading,
    segments: Vec<DownloadedSegment>,
    /// The erasures that were ordered, and that some backups may not have yet.
    ordered: Vec<ErasedRecord>,
}

impl<'a> NodeRestoration<'a> {
    fn new(
        settings: &'a Settings,
        world: &'a World,
        order: &'a RestoreOrder,
    ) -> Result<Self, NodeFailure> {
        let mut secret = [0; 32];
        (world.entropy.fill(&mut secret)).map_err(|error| cannot(&error))?;
        let read_key = |file: &std::path::PathBuf| ClusterKeyFile::read(world.disk.as_ref(), file);
        let cluster_key = settings.cluster_key_file.as_ref().map(read_key).transpose();
        let backup_key = settings.backup_key_file.as_deref();
        Ok(Self {
            settings,
            world,
            order,
            location: BackupLocation::open_in(world.clone(), &order.from, backup_key)?,
            identity: NodeSecret::new(secret),
            may_use_older: true,
            cluster_key: cluster_key.map_err(|error| cannot(&error))?,
        })
    }

    /// Chooses the backups, and downloads their segments.
    fn fetch(
        &self,
        check: ChoiceCheck<'_>,
        progress: &mut dyn FnMut(&str),
    ) -> Result<FetchedBackups, NodeFailure> {
        let selection = self.location.runtime.block_on(self.select(check))?;
        let RestoreSelection {
            chosen, further, ..
        } = &selection;
        let mut download = SegmentDownload::new(self.settings, self.world, progress);
        let space = download.check_space(self.settings, chosen);
        space.map_err(|shortage| NodeFailure::Refused(shortage.to_string()))?;
        let reading = read_backups(&self.location.repository, chosen, further, &mut download);
        let reading = self.location.runtime.block_on(reading);
        let mut reading = reading.map_err(unreadable)?;
        if !reading.unreadable.is_empty() {
            return Err(refusal_of(reading.unreadable.swap_remove(0)));
        }
        if chosen.cluster.is_none() && self.order.nodes.is_empty() {
            kinship::must_be_kin(&chosen.backups, &reading.survey).map_err(NodeFailure::Refused)?;
        }
        let later = further.later.iter().chain(&further.successors);
        let controls = later.map(|it| &it.control).chain([&chosen.control]);
        let ordered = controls.flat_map(founding::ordered_erasures).collect();
        Ok(FetchedBackups {
            selection,
            reading,
            segments: download.segments,
            ordered,
        })
    }

    async fn select(&self, check: ChoiceCheck<'_>) -> Result<RestoreSelection, NodeFailure> {
        let repository = &self.location.repository;
        let found = find_all(repository).await.map_err(unreadable)?;
        if found.is_empty() {
            return Err(self.location.has_no_backup());
        }
        let mut selection = selection::select(repository, &found, self.order).await?;
        selection.further.may_use_older &= self.may_use_older;
        let chosen = &mut selection.chosen;
        check(chosen, &found).map_err(NodeFailure::Refused)?;
        if let Some(until) = selection.until {
            let mut pins = repository.pins().await.map_err(unreadable)?;
            pins.retain(|pin| chosen.cluster.as_ref() == Some(&pin.cluster));
            rewind::rewind(&mut chosen.control, until, &pins);
        }
        Ok(selection)
    }

    /// Writes the new node's log and index.
    fn unite(
        &self,
        fetched: &FetchedBackups,
        progress: &mut dyn FnMut(&str),
    ) -> Result<RestoreReport, NodeFailure> {
        let mut store = self.open_store(&fetched.selection.chosen.control)?;
        let mut until = fetched.selection.until.unwrap_or(Stamp::MAX);
        // The later snapshots also have notes for records that the named ones lack.
        if fetched.selection.further.later_use == SegmentUse::Erasures {
            until = until.min(fetched.reading.survey.last_stamp());
        }
        let mut union = RestoredUnion::new(
            self.world,
            self.settings,
            &mut store,
            &fetched.reading,
            until,
        );
        let united = union.unite(&fetched.segments, &fetched.ordered, progress);
        united.map_err(|error| cannot(error.as_ref()))?;
        let unusable = union.unusable;
        let counts = store.reader().counts();
        store.seal().map_err(|error| cannot(&error))?;
        Ok(RestoreReport {
            node: self.identity.name(),
            records: counts.records(),
            erased: counts.erased,
            damaged: fetched.reading.survey.damaged + unusable,
            ..fetched.report()
        })
    }

    /// Creates the store, in the format that the new cluster will have active.
    fn open_store(&self, control: &ControlCopy) -> Result<StoreWriter, NodeFailure> {
        let state = NodeState::new(
            Arc::clone(&self.world.clock),
            self.world.tasks.clone(),
            NodeMetrics::new().map_err(|error| cannot(&error))?,
        );
        let key = set_key(&self.identity, self.cluster_key.as_ref());
        let setup = setup(self.settings, self.world, &state, key);
        let mut setup = setup.map_err(|error| cannot(&error))?;
        setup.settings.open_frames_max = u64::MAX;
        let (mut store, ..) = Store::open(setup).map_err(|error| cannot(&error))?;
        let version = control.rulings.iter().map(|it| it.ruling.since()).max();
        if let Some(version) = version.filter(|it| *it >= LIFELONG_SINCE) {
            (store.raise_version(version.0)).map_err(|error| cannot(&error))?;
        }
        Ok(store)
    }
}

impl FetchedBackups {
    /// The part of the report that describes the backups.
    fn report(&self) -> RestoreReport {
        let RestoreSelection {
            chosen,
            further,
            until,
            warning,
        } = &self.selection;
        let later = (further.later.iter()).filter(|_| further.later_use == SegmentUse::Records);
        let readable = later.filter(|backup| backup.problem.is_none());
        let times = chosen.backups.iter().chain(readable);
        let times = BTreeMap::from_iter(times.map(|it| (it.node.clone(), it.head.taken_at_ms)));
        let without_backup = chosen.members_without_backup().map(|member| {
            format!(
                "no backup of the member {member} was restored: records that only it had are \
                 missing"
            )
        });
        let has_branch_of_loss = |backup: &&FoundBackup| {
            let note = backup.note.as_ref();
            !backup.head.branches.is_empty() && note.is_some_and(|note| note.reports_loss())
        };
        let doubts = chosen.backups.iter().filter(has_branch_of_loss).map(|it| {
            format!(
                "node {} lacked records that its earlier backups have, and they are restored too. \
                 If a copy of its data folder made backups in its place, they are the copy's",
                it.node
            )
        });
        let cluster = chosen.control.cluster.as_ref();
        let entries = chosen.control.entries.keys();
        let keys = entries.filter(|name| name.starts_with(client_keys::ENTRIES));
        let left_out = self.reading.left_out.iter().chain(warning).cloned();
        RestoreReport {
            gaps: self.reading.gaps.iter().map(ToString::to_string).collect(),
            backups: times.into_iter().collect(),
            removed: cluster.map(|it| it.removed.clone()).unwrap_or_default(),
            until: *until,
            cluster: chosen.cluster.clone(),
            access_keys: cluster.map(|_| (keys.count() as u64, chosen.control_at_ms)),
            left_out: left_out.chain(without_backup).chain(doubts).collect(),
            ..RestoreReport::default()
        }
    }
}
