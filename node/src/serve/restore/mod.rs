//! `stemedb restore`: makes a new node from the backups of a whole cluster.
//!
//! The newest backup of each of its nodes is fetched and opened as a log. The records of all of
//! them, up to a point in time, go to one new log and keep their stamps. The new node is a cluster
//! of one, which others join as usual, so the new cluster can have any size. It gets all erasures
//! and the newest access keys, whatever the point in time.
//!
//! The identity is written last, so an incomplete restore is never served.

mod founding;
mod kinship;
pub(super) mod unattended;

use crate::access::client_keys;
use crate::backup::choice::{self, ChosenBackups, FoundBackup};
pub use crate::backup::fetch::LogCopy;
use crate::backup::fetch::{fetch, find, find_all};
use crate::backup::{BackupKeys, BackupRepository, RepositoryError};
use crate::cluster_key::ClusterKeyFile;
use crate::data_folder::FETCHED_BACKUPS;
use crate::failure::NodeFailure;
use crate::founding_file;
use crate::metrics::NodeMetrics;
use crate::private_files;
use crate::serve::init::{holds_files, keep_founder};
use crate::serve::opening::{engine, set_key, setup};
use crate::settings::Settings;
use crate::store::state::NodeState;
use ::cluster::control::LIFELONG_SINCE;
use host::chain;
use model::acceptance::{KeyCache, accept_batch_with};
use model::set::SetKey;
use model::tree::TimeSpan;
use model::{ErasedRecord, Home, Record, RecordId, Stamp, StoreRole};
use node_transport::identity::NodeSecret;
use node_world::World;
use std::collections::BTreeSet;
use std::error::Error;
use std::ops::ControlFlow;
use std::sync::Arc;
use storage::index::IndexEngine;
use storage::log::{DamageKind, FIRST_VERSION, LogDamage, LogPosition};
use storage::store::{
    IdLookup, IncomingRecord, MergeOutcome, RecordSource, Store, StoreReader, StoreWriter,
};
use storage::stored::StoredRecord;

/// The options of `stemedb restore`: which backups to restore, and up to what time.
#[derive(Clone, Debug)]
pub struct RestoreOrder {
    /// Where the backups are: a folder, or `s3://bucket/folder`.
    pub from: String,
    /// If set, records received after this time are left out.
    pub until: Option<Stamp>,
    /// The cluster's id or a prefix of it, if the repository has backups of several clusters.
    pub cluster: Option<String>,
    /// If not empty, the only backups to restore, each as `NODE` or `NODE/SNAPSHOT`.
    pub nodes: Vec<String>,
}

/// Describes the node that `stemedb restore` created from backups.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreReport {
    /// The new node's name.
    pub node: String,
    /// Each restored node's name and the start time of its backup, which holds every record that
    /// the node had acknowledged by then.
    pub backups: Vec<(String, u64)>,
    /// The nodes that had been removed or replaced: the others had their records.
    pub removed: BTreeSet<String>,
    /// The number of records on the new node.
    pub records: u64,
    /// The number of records known to be erased.
    pub erased: u64,
    /// How many records or parts of the log could not be read in one of the backups; another backup
    /// may have had them.
    pub damaged: u64,
    /// The id of the cluster that was backed up, if its backups name it.
    pub cluster: Option<String>,
    /// How many access keys the new node has, and when they were copied. `None` if the backups do
    /// not say whether there were any.
    pub access_keys: Option<(u64, u64)>,
    /// One message for each backup that was skipped or is missing.
    pub left_out: Vec<String>,
}

/// How many records are copied at once.
const PAGE: usize = 1_024;

/// Restores a new node from backups into the configured data folder, which must be empty.
///
/// # Errors
///
/// [`NodeFailure::Refused`] if there is a node already, a backup cannot be read, or it is not
/// clear which cluster is meant;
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
    let folder = settings.data_dir.clone();
    let wal_dir = settings.wal_folder();
    if folder.join(FETCHED_BACKUPS).exists() {
        let why = format!(
            "an earlier restore into {} was interrupted: empty this folder, and start again",
            folder.display()
        );
        return Err(NodeFailure::Refused(why));
    }
    if holds_files(&folder) || holds_files(&wal_dir) {
        let why = format!(
            "{} is not empty: a node is restored into an empty folder, and nothing is overwritten",
            folder.display()
        );
        return Err(NodeFailure::Refused(why));
    }
    private_files::restrict_node(&settings);
    let world = World::machine();
    let disk = world.disk.as_ref();
    let keys = BackupKeys::read(disk, settings.backup_key_file.as_deref());
    let keys = keys.map_err(|error| cannot(&error))?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| cannot(&error))?;
    let repository = BackupRepository::existing(&order.from, keys).map_err(unreadable)?;
    let found = runtime
        .block_on(find_all(&repository))
        .map_err(unreadable)?;
    let chosen = runtime.block_on(choose(&repository, &found, order))?;
    check(&chosen, &found).map_err(NodeFailure::Refused)?;

    let fetched = folder.join(FETCHED_BACKUPS);
    // Until the new log is begun, a failure leaves the folder empty for the next attempt.
    let clear = |_: &NodeFailure| drop(std::fs::remove_dir_all(&fetched));
    let logs = runtime.block_on(fetch(&repository, &chosen, &fetched, progress));
    let logs = logs.map_err(unreadable).inspect_err(clear)?;
    let mut restorer = NodeRestoration::new(&settings, &world).inspect_err(clear)?;
    let copies = [logs.newest.as_slice(), &logs.branches].concat();
    let readers = restorer.open_copies(&copies, progress).inspect_err(clear)?;
    if chosen.cluster.is_none() && order.nodes.is_empty() {
        must_be_kin(&logs.newest, &readers).inspect_err(clear)?;
    }
    let key = restorer.identity.node_key();
    let erased = founding::ordered_erasures(&world, key, &chosen.control);
    let erased = erased
        .map_err(|error| cannot(error.as_ref()))
        .inspect_err(clear)?;
    let mut control = chosen.control;
    // Enrolments belong with the access keys, which are not set back to the restore point.
    control.rulings.retain(|ruled| {
        ruled.ruling.is_bookkeeping() || order.until.is_none_or(|until| ruled.at <= until)
    });
    if (control.rulings.iter()).any(|it| it.ruling.since() >= LIFELONG_SINCE) {
        restorer.log_version = LIFELONG_SINCE.0;
    }
    let mut restored = restorer.unite(&copies, readers, &erased, order.until, progress)?;

    progress("founding the cluster");
    let founded = founding::found(&world, &folder, key, &control);
    runtime
        .block_on(founded)
        .map_err(|error| cannot(error.as_ref()))?;
    founding_file::keep_ancestors(disk, &folder, &control.ancestors)
        .map_err(|error| cannot(&error))?;
    std::fs::remove_dir_all(&fetched).map_err(|error| cannot(&error))?;
    keep_founder(disk, &folder, &restorer.identity).map_err(|error| cannot(&error))?;

    let keys = control
        .entries
        .keys()
        .filter(|name| name.starts_with(client_keys::ENTRIES));
    restored.access_keys = control
        .cluster
        .is_some()
        .then(|| (keys.count() as u64, chosen.control_at_ms));
    restored.backups.truncate(logs.newest.len());
    restored.removed = control.cluster.map(|it| it.removed).unwrap_or_default();
    restored.cluster = chosen.cluster;
    restored.left_out = logs.left_out;
    Ok(restored)
}

/// Selects the backups that match the restore's options.
async fn choose(
    repository: &BackupRepository,
    found: &[FoundBackup],
    order: &RestoreOrder,
) -> Result<ChosenBackups, NodeFailure> {
    let from = &order.from;
    if found.is_empty() {
        return Err(NodeFailure::Failed(format!("there is no backup in {from}")));
    }
    if order.nodes.is_empty() {
        return choice::choose(found, order.cluster.as_deref()).map_err(NodeFailure::Refused);
    }
    let mut named = Vec::new();
    for node in order.nodes.iter().collect::<BTreeSet<_>>() {
        let unknown = || NodeFailure::Refused(format!("there is no backup {node} in {from}"));
        named.push(
            find(repository, node)
                .await
                .map_err(unreadable)?
                .ok_or_else(unknown)?,
        );
    }
    choice::accept(named, found).map_err(NodeFailure::Refused)
}

/// Fails with a request to name the nodes, unless the logs evidently come from one cluster.
fn must_be_kin(copies: &[LogCopy], readers: &[StoreReader]) -> Result<(), NodeFailure> {
    let readers = readers.get(..copies.len()).unwrap_or_default();
    let families = kinship::families(readers).map_err(|error| cannot(error.as_ref()))?;
    if families.len() < 2 {
        return Ok(());
    }
    let option = |family: &Vec<usize>| {
        let nodes = family.iter().filter_map(|place| copies.get(*place));
        let nodes: Vec<_> = nodes.map(|copy| copy.node.as_str()).collect();
        let logs = family.iter().filter_map(|place| readers.get(*place));
        let records: u64 = logs.map(|log| log.counts().records()).sum();
        format!(
            "\n  --nodes {}  ({records} copies of records)",
            nodes.join(",")
        )
    };
    Err(NodeFailure::Refused(format!(
        "choose the nodes to restore. These backups name no cluster, and judging by their \
         records they come from {} clusters. Add one of these, or name all nodes if they are one \
         cluster:{}",
        families.len(),
        families.iter().map(option).collect::<String>()
    )))
}

/// Makes a node from copies of logs on the disk of `world`, as [`restore`] does from backups that
/// it has fetched. Its cluster begins like a new one, without their decisions.
///
/// # Errors
///
/// Fails if a log cannot be read, or the new node cannot be written.
pub fn restore_from(
    settings: &Settings,
    world: &World,
    copies: &[LogCopy],
) -> Result<RestoreReport, NodeFailure> {
    let restorer = NodeRestoration::new(settings, world)?;
    let readers = restorer.open_copies(copies, &mut |_| ())?;
    let restored = restorer.unite(copies, readers, &[], None, &mut |_| ())?;
    keep_founder(world.disk.as_ref(), &settings.data_dir, &restorer.identity)
        .map_err(|error| cannot(&error))?;
    Ok(restored)
}

fn cannot(error: &dyn Error) -> NodeFailure {
    NodeFailure::Failed(format!("cannot restore: {}", chain(error)))
}

fn unreadable(error: RepositoryError) -> NodeFailure {
    if error.is_lasting() {
        NodeFailure::Refused(chain(&error))
    } else {
        cannot(&error)
    }
}

/// A new node whose identity is yet to be written.
struct NodeRestoration<'a> {
    settings: &'a Settings,
    world: &'a World,
    state: NodeState,
    identity: NodeSecret,
    key: SetKey,
    /// The format version in which the log is written. The new cluster must have it active.
    log_version: u16,
}

impl<'a> NodeRestoration<'a> {
    fn new(settings: &'a Settings, world: &'a World) -> Result<Self, NodeFailure> {
        let state = NodeState::new(
            Arc::clone(&world.clock),
            world.tasks.clone(),
            NodeMetrics::new().map_err(|error| cannot(&error))?,
        );
        let mut secret = [0; 32];
        world
            .entropy
            .fill(&mut secret)
            .map_err(|error| cannot(&error))?;
        let identity = NodeSecret::new(secret);
        let key = settings
            .cluster_key_file
            .as_ref()
            .map(|file| ClusterKeyFile::read(world.disk.as_ref(), file))
            .transpose();
        let key = set_key(&identity, key.map_err(|error| cannot(&error))?.as_ref());
        Ok(Self {
            settings,
            world,
            state,
            identity,
            key,
            log_version: FIRST_VERSION,
        })
    }

    fn open(
        &self,
        settings: &Settings,
        engine: IndexEngine,
    ) -> Result<(StoreWriter, StoreReader), NodeFailure> {
        let setup = setup(settings, self.world, &self.state, self.key);
        let mut setup = setup.map_err(|error| cannot(&error))?;
        setup.settings.open_frames_max = u64::MAX;
        setup.engine = self.world.engine.unwrap_or(engine);
        let (writer, reader, _) = Store::open(setup).map_err(|error| cannot(&error))?;
        Ok((writer, reader))
    }

    fn open_copies(
        &self,
        copies: &[LogCopy],
        progress: &mut dyn FnMut(&str),
    ) -> Result<Vec<StoreReader>, NodeFailure> {
        let mut readers = Vec::with_capacity(copies.len());
        for LogCopy { node, data_dir, .. } in copies {
            progress(&format!("opening the backup of {node}"));
            let settings = Settings {
                data_dir: data_dir.clone(),
                wal_dir: None,
                db_dir: None,
                ..self.settings.clone()
            };
            readers.push(self.open(&settings, IndexEngine::Fjall)?.1);
        }
        Ok(readers)
    }

    /// Copies the records of all logs to the node's, except the `erased` ones.
    fn unite(
        &self,
        copies: &[LogCopy],
        readers: Vec<StoreReader>,
        erased: &[ErasedRecord],
        until: Option<Stamp>,
        progress: &mut dyn FnMut(&str),
    ) -> Result<RestoreReport, NodeFailure> {
        let (mut appender, _) = self.open(self.settings, engine(self.settings.index_engine))?;
        (appender.raise_version(self.log_version)).map_err(|error| cannot(&error))?;
        let mut union = RestoredUnion {
            until: until.unwrap_or(Stamp::MAX),
            wall_ms: self.world.clock.wall_ms(),
            keys: KeyCache::default(),
            restored: RestoreReport {
                node: self.identity.name(),
                backups: copies
                    .iter()
                    .map(|copy| (copy.node.clone(), copy.taken_at_ms))
                    .collect(),
                ..RestoreReport::default()
            },
        };
        for some in erased.chunks(PAGE) {
            appender
                .take_erasures(some)
                .map_err(|error| cannot(&error))?;
        }
        for reader in &readers {
            union
                .erase(reader, &mut appender)
                .map_err(|error| cannot(error.as_ref()))?;
        }
        for (reader, copy) in readers.iter().zip(copies) {
            progress(&format!("copying the records of {}", copy.node));
            union
                .take(reader, &mut appender)
                .map_err(|error| cannot(error.as_ref()))?;
        }
        let reader = appender.reader();
        union.restored.records = reader.counts().records();
        union.restored.erased = reader.counts().erased;
        appender.seal().map_err(|error| cannot(&error))?;
        Ok(union.restored)
    }
}

/// Copies the records of several stores to one.
struct RestoredUnion {
    /// Records stamped after this time are not restored.
    until: Stamp,
    wall_ms: u64,
    keys: KeyCache,
    restored: RestoreReport,
}

type RestoreFault = Box<dyn Error>;

impl RestoredUnion {
    /// Copies the tombstones from the backup's store `from` to the restored store `to`.
    fn erase(&mut self, from: &StoreReader, to: &mut StoreWriter) -> Result<(), RestoreFault> {
        let mut erasures: Vec<ErasedRecord> = Vec::new();
        each_element(
            from,
            Stamp::MAX,
            |element| element.erased,
            |_, found| {
                erasures.extend(found.into_iter().filter_map(|(_, found)| match found {
                    IdLookup::Erased(erasure) => Some(erasure),
                    IdLookup::Found(_) | IdLookup::Absent | IdLookup::Damaged(_) => None,
                }));
                Ok(())
            },
        )?;
        for some in erasures.chunks(PAGE) {
            to.take_erasures(some)?;
        }
        Ok(())
    }

    /// Copies the records of a store, and its hints. Records that the new store already has in the
    /// same form are not verified again.
    fn take(&mut self, from: &StoreReader, to: &mut StoreWriter) -> Result<(), RestoreFault> {
        // The index was just built from the log, so it does not know the records that could not be
        // read.
        let read = from.export(LogPosition::START, &mut |_| ControlFlow::Continue(()))?;
        let is_lost = |damage: &&LogDamage| {
            matches!(
                damage.kind,
                DamageKind::Frames | DamageKind::BatchesMissing | DamageKind::SegmentMissing
            )
        };
        self.restored.damaged += read.damages.iter().filter(is_lost).count() as u64;
        let held = to.reader();
        let is_new = |record: &StoredRecord| {
            !matches!(
                held.get(&record.id()),
                Ok(IdLookup::Found(it)) if it == *record
            )
        };
        each_element(
            from,
            self.until,
            |element| !element.erased,
            |_, found| {
                let mut envelopes = Vec::with_capacity(found.len());
                for (stamp, found) in found {
                    match found {
                        IdLookup::Found(record) if is_new(&record) => {
                            envelopes.extend(record.to_envelope().map(|envelope| (stamp, envelope)))
                        }
                        IdLookup::Found(_) => {}
                        IdLookup::Damaged(_) => self.restored.damaged += 1,
                        IdLookup::Erased(_) | IdLookup::Absent => {}
                    }
                }
                self.merge(envelopes, to)
            },
        )?;
        let mut after = None;
        loop {
            let page = from.hints(after, PAGE)?;
            let due = page
                .hints
                .iter()
                .filter(|hint| hint.record.stamp() <= self.until && is_new(&hint.record));
            let hints = due
                .filter_map(|hint| Some((hint.record.stamp(), hint.record.to_envelope()?)))
                .collect();
            self.merge(hints, to)?;
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    fn merge(
        &mut self,
        envelopes: Vec<(Stamp, model::Envelope)>,
        to: &mut StoreWriter,
    ) -> Result<(), RestoreFault> {
        let (stamps, envelopes): (Vec<_>, Vec<_>) = envelopes.into_iter().unzip();
        let accepted = accept_batch_with(envelopes, &mut self.keys);
        self.restored.damaged +=
            accepted.iter().filter(|accepted| accepted.is_err()).count() as u64;
        let incoming = |(stamp, record): (Stamp, Record)| IncomingRecord {
            record,
            archive: None,
            stamp,
            role: StoreRole::Owned,
            source: RecordSource::Owner { settled: None },
        };
        let records = stamps
            .into_iter()
            .zip(accepted)
            .filter_map(|(stamp, record)| Some((stamp, record.ok()?)));
        let merged = to.merge(records.map(incoming).collect(), self.wall_ms)?;
        if merged
            .iter()
            .any(|merged| matches!(merged, MergeOutcome::Ahead))
        {
            return Err(
                "the backup has records with stamps ahead of this machine's clock: set the clock"
                    .into(),
            );
        }
        Ok(())
    }
}

/// Looks up the records and tombstones up to `until` that `is_wanted` selects, and passes them to
/// `take` a page at a time.
fn each_element(
    from: &StoreReader,
    until: Stamp,
    is_wanted: impl Fn(&storage::store::HomeElement) -> bool,
    mut take: impl FnMut(Home, Vec<(Stamp, IdLookup)>) -> Result<(), RestoreFault>,
) -> Result<(), RestoreFault> {
    for (home, _) in from.homes()? {
        let mut after: Option<(Stamp, RecordId)> = None;
        loop {
            let page = from.elements_in(home, TimeSpan::ROOT, after, until, PAGE)?;
            let wanted = page.iter().filter(|element| is_wanted(element));
            let found = wanted.map(|element| Ok((element.stamp, from.get(&element.id)?)));
            take(
                home,
                found.collect::<Result<_, storage::store::ReadError>>()?,
            )?;
            after = page.last().map(|last| (last.stamp, last.id));
            if page.len() < PAGE {
                break;
            }
        }
    }
    Ok(())
}
