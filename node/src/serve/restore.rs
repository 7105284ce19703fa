//! `stemedb restore`: makes a new node from the backups of a whole cluster.
//!
//! The newest backup of each node is fetched and opened as a log. The records of all of them, up to
//! a point in time, go to one new log and keep their stamps. The new node is a cluster of one,
//! which others join as usual, so the new cluster can have any size. All erasures from all backups
//! are applied first, whatever the point in time.
//!
//! The identity is written last, so an incomplete restore is never served.

use crate::backup::{BackupRepository, BackupSnapshot, RepositoryError};
use crate::cluster_key::ClusterKeyFile;
use crate::failure::{CommandFailure, chain};
use crate::founding_file;
use crate::identity::NodeSecret;
use crate::metrics::NodeMetrics;
use crate::serve::init::{holds_files, keep_founder};
use crate::serve::opening::{engine, set_key, setup};
use crate::settings::Settings;
use crate::store::state::NodeState;
use crate::world::World;
use ::cluster::control::TimedRuling;
use model::acceptance::{KeyCache, accept_batch_with};
use model::tree::TimeSpan;
use model::{ErasedRecord, Home, Record, RecordId, Stamp, StoreRole};
use std::error::Error;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage::index::IndexEngine;
use storage::log::{DamageKind, LogDamage, LogPosition};
use storage::store::{
    IdLookup, IncomingRecord, MergeOutcome, RecordSource, Store, StoreReader, StoreWriter,
};
use storage::stored::StoredRecord;

/// What to restore.
#[derive(Clone, Debug)]
pub struct RestoreOrder {
    /// Where the backups are: a folder, or `s3://bucket/folder`.
    pub from: String,
    /// Leaves out records that were received later.
    pub until: Option<Stamp>,
}

/// What was restored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreReport {
    /// The new node's name.
    pub node: String,
    /// The nodes that had backups, each with the time at which its newest one began: every record
    /// that it had acknowledged by then was in that.
    pub backups: Vec<(String, u64)>,
    /// Records that the new node has.
    pub records: u64,
    /// Records that are known to be erased.
    pub erased: u64,
    /// How many records or parts of the log could not be read in one of the backups; another backup
    /// may have had them.
    pub damaged: u64,
}

/// How many records are copied at once.
const PAGE: usize = 1_024;
/// The folder below `data_dir` for the fetched backups; it is removed at the end.
const FETCHED: &str = "restoring";

/// Makes a node in the empty folder that the settings name.
///
/// # Errors
///
/// [`CommandFailure::Refused`] if there is a node already, or a backup is damaged;
/// [`CommandFailure::Failed`] if something cannot be read or written. The folder then holds no
/// node, and may be emptied.
pub fn restore(
    settings: Settings,
    order: &RestoreOrder,
    progress: &mut dyn FnMut(&str),
) -> Result<RestoreReport, CommandFailure> {
    let folder = settings.data_dir.clone();
    let wal_dir = settings.wal_folder();
    if folder.join(FETCHED).exists() {
        let why = format!(
            "an earlier restore into {} broke off: empty this folder, and begin again",
            folder.display()
        );
        return Err(CommandFailure::Refused(why));
    }
    if holds_files(&folder) || holds_files(&wal_dir) {
        let why = format!(
            "{} is not empty: a node is restored into an empty folder, and nothing is overwritten",
            folder.display()
        );
        return Err(CommandFailure::Refused(why));
    }
    let fetched = folder.join(FETCHED);
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| cannot(&error))?;
    let sources = runtime
        .block_on(fetch(&order.from, &fetched, progress))
        .map_err(|error| {
            let is_damaged = matches!(error, RepositoryError::Damaged { .. });
            if is_damaged {
                CommandFailure::Refused(chain(&error))
            } else {
                cannot(&error)
            }
        })?;
    if sources.is_empty() {
        return Err(CommandFailure::Failed(format!(
            "there is no backup in {}",
            order.from
        )));
    }

    let world = World::machine();
    let copy = |(node, snapshot): &(String, BackupSnapshot)| LogCopy {
        node: node.clone(),
        taken_at_ms: snapshot.taken_at_ms,
        data_dir: fetched.join(node),
    };
    let copies: Vec<_> = sources.iter().map(copy).collect();
    let (restored, identity) = unite(&settings, &world, &copies, order.until, progress)?;
    std::fs::remove_dir_all(&fetched).map_err(|error| cannot(&error))?;
    let rulings = rulings(&sources, order.until);
    founding_file::keep_rulings(world.disk.as_ref(), &folder, &rulings)
        .map_err(|error| cannot(&error))?;
    keep_founder(world.disk.as_ref(), &folder, &identity).map_err(|error| cannot(&error))?;
    Ok(restored)
}

/// A copy of a node's log, in the folder `wal` below `data_dir`.
#[derive(Clone, Debug)]
pub struct LogCopy {
    /// The name of the node.
    pub node: String,
    /// When the copy was begun.
    pub taken_at_ms: u64,
    /// A folder that holds nothing else.
    pub data_dir: PathBuf,
}

/// Makes a node from copies of logs on the disk of `world`, as [`restore`] does from backups that
/// it has fetched. Its cluster begins like a new one, without their rulings.
///
/// # Errors
///
/// As there.
pub fn restore_from(
    settings: &Settings,
    world: &World,
    copies: &[LogCopy],
) -> Result<RestoreReport, CommandFailure> {
    let (restored, identity) = unite(settings, world, copies, None, &mut |_| ())?;
    keep_founder(world.disk.as_ref(), &settings.data_dir, &identity)
        .map_err(|error| cannot(&error))?;
    Ok(restored)
}

fn cannot(error: &dyn Error) -> CommandFailure {
    CommandFailure::Failed(format!("cannot restore: {}", chain(error)))
}

/// Copies the records of all logs to a new one, for a node whose identity is yet to be written.
fn unite(
    settings: &Settings,
    world: &World,
    copies: &[LogCopy],
    until: Option<Stamp>,
    progress: &mut dyn FnMut(&str),
) -> Result<(RestoreReport, NodeSecret), CommandFailure> {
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
    let open = |settings: &Settings, engine| {
        let mut setup = setup(settings, world, &state, key).map_err(|error| cannot(&error))?;
        setup.settings.open_frames_max = u64::MAX;
        setup.engine = world.engine.unwrap_or(engine);
        Store::open(setup).map_err(|error| cannot(&error))
    };

    let mut readers = Vec::with_capacity(copies.len());
    for LogCopy { node, data_dir, .. } in copies {
        progress(&format!("opening the backup of {node}"));
        let settings = Settings {
            data_dir: data_dir.clone(),
            wal_dir: None,
            db_dir: None,
            ..settings.clone()
        };
        let (_, reader, _) = open(&settings, IndexEngine::Fjall)?;
        readers.push(reader);
    }
    let (mut appender, _, _) = open(settings, engine(settings.index_engine))?;
    let mut union = RestoredUnion {
        until: until.unwrap_or(Stamp::MAX),
        wall_ms: world.clock.wall_ms(),
        keys: KeyCache::default(),
        restored: RestoreReport {
            node: identity.name(),
            backups: copies
                .iter()
                .map(|copy| (copy.node.clone(), copy.taken_at_ms))
                .collect(),
            ..RestoreReport::default()
        },
    };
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
    Ok((union.restored, identity))
}

/// The rulings up to a point in time, from the latest backup.
fn rulings(sources: &[(String, BackupSnapshot)], until: Option<Stamp>) -> Vec<TimedRuling> {
    let last = sources
        .iter()
        .map(|(_, snapshot)| snapshot)
        .max_by_key(|snapshot| snapshot.taken_at_ms);
    let rulings = last.iter().flat_map(|snapshot| &snapshot.rulings).copied();
    rulings
        .filter(|ruled| until.is_none_or(|until| ruled.at <= until))
        .collect()
}

/// Fetches the newest backup of each node to a folder of its own, and checks every piece.
async fn fetch(
    address: &str,
    folder: &Path,
    progress: &mut dyn FnMut(&str),
) -> Result<Vec<(String, BackupSnapshot)>, RepositoryError> {
    let repository = BackupRepository::existing(address)?;
    let mut sources = Vec::new();
    for node in repository.nodes().await? {
        let Some(snapshot) = repository.newest(&node).await? else {
            continue;
        };
        let wal: PathBuf = folder.join(&node).join("wal");
        let unwritable = |error| RepositoryError::Folder(wal.display().to_string(), error);
        std::fs::create_dir_all(&wal).map_err(unwritable)?;
        for (number, file) in snapshot.files.iter().enumerate() {
            progress(&format!(
                "fetching {node}, segment {} of {}",
                number + 1,
                snapshot.files.len()
            ));
            let mut bytes = Vec::new();
            for piece in &file.pieces {
                bytes.extend(repository.piece(&node, piece).await?);
            }
            std::fs::write(wal.join(&file.name), bytes).map_err(unwritable)?;
        }
        sources.push((node, snapshot));
    }
    Ok(sources)
}

/// Copies the records of several stores to one.
struct RestoredUnion {
    /// The last stamp that is copied.
    until: Stamp,
    wall_ms: u64,
    keys: KeyCache,
    restored: RestoreReport,
}

type RestoreFault = Box<dyn Error>;

impl RestoredUnion {
    /// Applies every erasure of a store.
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
                "records were received later than this machine's clock says: set the clock".into(),
            );
        }
        Ok(())
    }
}

/// Looks up the elements of a store that are wanted, a page at a time.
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
