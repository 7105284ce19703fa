//! The task that makes the backups of one node: every few seconds, and on request.
//!
//! Between backups, and before each one that an operator requests, it checks that the newest backup
//! is still in the repository. Findings report when the node has no restorable backup, and a metric
//! shows when the last complete one was made.

use super::compat::RecordCounts;
use super::erasure::ErasedFrames;
use super::neighbours::BackupNeighbours;
use super::note::{BackupTimes, SnapshotNote};
use super::retention::{DAY_MS, expired_nodes};
use super::writer::{BackupWriter, ClusterContents, NodeContents, WriterSetup};
use super::{Ancestor, BackupKeys, BackupPin, BackupRepository, ControlCopy, RepositoryError};
use crate::data_folder::restore_gaps;
use crate::private_files;
use crate::store::local::LocalStore;
use ::cluster::NodeId;
use ::cluster::control::ControlState;
use ::cluster::findings::Code;
use ::cluster::placement::homes;
use api_types::admin::BackupSummary;
use host::{chain, lock};
use model::Home;
use node_world::World;
use proto::HomeSet;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use storage::store::StoreReader;
use tokio::sync::{mpsc, oneshot, watch};

/// How often small pieces are merged, and old snapshots and unused pieces are removed.
const TIDY_EVERY: Duration = Duration::from_secs(600);
/// How often erased records are removed from backups that are pinned, and so never expire.
const ERASE_IN_PINS_EVERY: Duration = Duration::from_millis(DAY_MS);
/// The longest wait before a repository is opened, or tried again after a failure.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// The error reported when another process backs up under this node's name.
const SHARED: &str = "another process makes backups under the name of this node: it runs on a \
                      copy of this data folder. Stop it, or give it another backup.address";

/// A request to the backup task, with a channel for the result.
#[derive(Debug)]
pub(crate) enum BackupOrder {
    /// Make a backup now.
    Copy(oneshot::Sender<Result<BackupSummary, String>>),
    /// Make a backup now, and pin the present under this name.
    Pin {
        name: String,
        reply: oneshot::Sender<Result<(), String>>,
    },
    /// Erase these records from all backups of `node`, which is this node or a removed one. They
    /// must already be gone from this node's log.
    Erase {
        node: NodeId,
        erased: Arc<ErasedFrames>,
        reply: oneshot::Sender<Result<(), String>>,
    },
}

/// Where backups go, how often they are made, and how long they are kept.
#[derive(Clone, Debug)]
pub(crate) struct BackupTerms {
    pub(crate) address: String,
    pub(crate) keys: BackupKeys,
    pub(crate) every: Duration,
    /// For how many days the last snapshot of each day is kept.
    pub(crate) keep_days: u64,
    /// The clusters that this node was restored from.
    pub(crate) ancestors: Vec<Ancestor>,
    pub(crate) data_dir: PathBuf,
}

/// Tells a node's backups what the node knows of those of the other members.
pub(crate) trait ClusterCoverage: Debug + Send + Sync {
    /// The partitions that no running owner backs up.
    fn homes_not_backed_up(&self) -> HomeSet;

    /// The partitions that a running owner is known to back up.
    fn homes_backed_up(&self) -> BTreeSet<Home>;

    /// The latest backups of the other members that are running.
    fn reported_backups(&self) -> BackupTimes;

    /// The record counts of the running members whose release does not report on backups.
    fn counts_of_older_members(&self) -> RecordCounts;

    /// Whether the members' backups are known to have all records: every member reports that it
    /// lacks none, and every partition is backed up.
    fn has_all_records(&self) -> bool;
}

/// The state of the task that backs up this node.
#[derive(Debug)]
pub(crate) struct NodeBackups {
    pub(crate) node: NodeId,
    pub(crate) terms: BackupTerms,
    pub(crate) local: LocalStore,
    pub(crate) world: World,
    pub(crate) coverage: Arc<dyn ClusterCoverage>,
    /// The newest control state that the node knows.
    pub(crate) newest: watch::Receiver<Arc<ControlState>>,
}

/// The backup task's state: the open repository, and when each job is next due by the monotonic
/// clock.
#[derive(Debug)]
struct BackupTask {
    backups: NodeBackups,
    writer: Option<BackupWriter>,
    neighbours: BackupNeighbours,
    backup_at: Duration,
    check_at: Duration,
    tidy_at: Duration,
    has_pins: bool,
    erase_in_pins_at: Duration,
    /// How many records the node had erased when it last removed them from pinned backups.
    erased_in_pins: u64,
}

/// Makes backups until the node stops: at regular intervals, and on request.
pub(crate) async fn run(backups: NodeBackups, mut orders: mpsc::Receiver<BackupOrder>) {
    let now = backups.world.clock.monotonic();
    let began_empty = backups.local.reader().counts().records() == 0;
    let mut task = BackupTask {
        writer: None,
        neighbours: BackupNeighbours::default(),
        backup_at: now + backups.terms.every,
        check_at: now + RETRY_AFTER,
        tidy_at: now,
        has_pins: false,
        erase_in_pins_at: now,
        erased_in_pins: 0,
        backups,
    };
    let mut states = task.backups.newest.clone();
    let mut version = None;
    loop {
        let wake_at = task.backup_at.min(task.check_at);
        let wait = wake_at.saturating_sub(task.backups.world.clock.monotonic());
        let is_later = |state: &Arc<ControlState>| state.active_version() > version;
        let activation = async {
            states
                .wait_for(is_later)
                .await
                .map(|it| it.active_version())
        };
        let order = tokio::select! {
            biased;
            order = tokio::time::timeout(wait, orders.recv()) => order,
            Ok(activated) = activation => {
                match std::mem::replace(&mut version, activated) {
                    // The pin of an activation needs every node's records up to now.
                    Some(_) => task.backup_at = Duration::ZERO,
                    None if began_empty => {}
                    // A backup may be overdue, and the node may not run for long.
                    None => task.check_at = Duration::ZERO,
                }
                continue;
            }
        };
        // The requester may have gone.
        match order {
            Err(_) => {
                if task.turn(false).await.is_ok() {
                    task.erase_in_pins().await;
                }
            }
            Ok(None) => return,
            Ok(Some(BackupOrder::Copy(reply))) => {
                task.writer.iter_mut().for_each(BackupWriter::insist);
                drop(reply.send(task.back_up_now().await));
            }
            Ok(Some(BackupOrder::Pin { name, reply })) => drop(reply.send(task.pin(name).await)),
            Ok(Some(BackupOrder::Erase {
                node,
                erased,
                reply,
            })) => drop(reply.send(task.erase(node, erased).await)),
        }
    }
}

impl BackupTask {
    async fn back_up_now(&mut self) -> Result<BackupSummary, String> {
        let made = self.turn(true).await?;
        Ok(made.unwrap_or_else(|| unreachable!("it was ordered")))
    }

    /// Makes a backup, and returns the writer that made it.
    async fn up_to_date(&mut self) -> Result<&mut BackupWriter, String> {
        self.back_up_now().await?;
        let writer = self.writer.as_mut();
        Ok(writer.unwrap_or_else(|| unreachable!("it made the backup")))
    }

    async fn pin(&mut self, name: String) -> Result<(), String> {
        self.up_to_date().await?;
        let backups = &self.backups;
        let cluster = backups.newest.borrow().cluster();
        let (Some(cluster), Some(writer)) = (cluster, &self.writer) else {
            return Err("this node belongs to no cluster yet".to_owned());
        };
        let stamped_ms = backups.local.last_stamp().ms();
        let pin = BackupPin {
            cluster: cluster.to_string(),
            at_ms: backups.world.clock.wall_ms().max(stamped_ms),
            name,
        };
        (writer.repository.put_pin(&pin).await).map_err(|error| chain(&error))
    }

    async fn erase(&mut self, node: NodeId, erased: Arc<ErasedFrames>) -> Result<(), String> {
        let writer = self.up_to_date().await?;
        let erased = writer.erase(&node.to_string(), erased).await;
        let erased = erased.map_err(|error| chain(&error));
        let what = erased.as_ref().err();
        let what = what.map(|why| format!("erased records cannot leave the backups: {why}"));
        (self.backups.local.state).notice(Code::BackupErasureFailed, what);
        erased
    }

    /// Removes erased records from this node's backups, if that is due because of a pin. So they
    /// leave a pinned backup no later than one that expires.
    async fn erase_in_pins(&mut self) {
        let now = self.backups.world.clock.monotonic();
        let local = &self.backups.local;
        let count = local.reader().counts().erased;
        if !self.has_pins || now < self.erase_in_pins_at || count == self.erased_in_pins {
            return;
        }
        if !matches!(
            local.read(StoreReader::has_erased_bodies).await,
            Ok(Ok(false))
        ) {
            return;
        }
        let erased = ErasedFrames {
            store: Some(local.reader().clone()),
            ..ErasedFrames::default()
        };
        match self.erase(self.backups.node, Arc::new(erased)).await {
            Ok(()) => {
                self.erased_in_pins = count;
                self.erase_in_pins_at = now + ERASE_IN_PINS_EVERY;
            }
            Err(why) => {
                tracing::warn!(why, "pinned backups still hold erased records");
                self.erase_in_pins_at = now + TIDY_EVERY;
            }
        }
    }

    /// Runs the jobs that are due, or a check and a backup if `is_ordered`, and updates the
    /// findings. Returns the backup, if one was made.
    async fn turn(&mut self, is_ordered: bool) -> Result<Option<BackupSummary>, String> {
        let done = self.work(is_ordered).await.map_err(|error| chain(&error));
        let now = self.backups.world.clock.monotonic();
        let done = match done {
            Ok(_) if self.writer.as_ref().is_some_and(BackupWriter::is_shared) => {
                Err(SHARED.to_owned())
            }
            Ok(made) => Ok(made),
            Err(why) => {
                tracing::warn!(why, "backup failed; retrying");
                self.check_at = now + RETRY_AFTER;
                self.backup_at = now + self.backups.terms.every.min(RETRY_AFTER);
                Err(why)
            }
        };
        let local = &self.backups.local;
        match &done {
            Ok(None) => {}
            Ok(Some(backup)) => {
                local.metrics().backed_up(backup.taken_at_ms);
                local.state.notice(Code::BackupFailed, None);
            }
            Err(why) => {
                let what = format!("this node makes no backups: {why}");
                local.state.notice(Code::BackupFailed, Some(what));
            }
        }
        self.writer
            .iter()
            .for_each(|writer| self.backups.report_loss(writer));
        done
    }

    async fn work(&mut self, is_ordered: bool) -> Result<Option<BackupSummary>, RepositoryError> {
        let backups = &self.backups;
        let now = backups.world.clock.monotonic();
        let is_check_due = is_ordered || now >= self.check_at;
        let writer = match &mut self.writer {
            Some(writer) if is_check_due => writer.check().await.map(|()| writer)?,
            Some(writer) => writer,
            none => {
                let writer = none.insert(backups.open().await?);
                if let Some(taken_at_ms) = writer.newest_at_ms() {
                    // A restart must not postpone the next backup.
                    let age_ms = backups.world.clock.wall_ms().saturating_sub(taken_at_ms);
                    let left = (backups.terms.every).saturating_sub(Duration::from_millis(age_ms));
                    self.backup_at = self.backup_at.min(now + left);
                    backups.local.metrics().backed_up(taken_at_ms);
                }
                writer
            }
        };
        if is_check_due {
            self.check_at = backups.world.clock.monotonic() + writer.check_every();
            let reported = backups.coverage.reported_backups();
            let checked = (self.neighbours).check(&writer.repository, &reported, is_ordered);
            // This node's backup is made even if it may not list the folders of the others.
            if let Err(error) = checked.await {
                tracing::debug!(why = chain(&error), "other nodes' backups were not checked");
            }
        }
        let counts = backups.coverage.counts_of_older_members();
        let older = &mut self.neighbours.older;
        let checked = older.check(&writer.repository, &counts, backups.terms.every, now);
        if let Err(error) = checked.await {
            tracing::debug!(why = chain(&error), "older nodes' backups were not checked");
        }
        *lock(&backups.local.state.seen_backups) = self.neighbours.verdicts();
        let what = self.neighbours.finding(&backups.terms.address);
        backups.local.state.notice(Code::BackupsElsewhere, what);
        backups.report_loss(writer);
        let needs_first =
            writer.newest_at_ms().is_none() && backups.local.reader().counts().records() > 0;
        if !is_ordered && now < self.backup_at && !writer.is_urgent() && !needs_first {
            return Ok(None);
        }
        let tidies = now >= self.tidy_at;
        let contents = backups.contents().await?;
        let taken_at_ms = contents.taken_at_ms;
        let records = contents.records;
        let written = writer.back_up(contents, tidies).await?;
        backups.local.damaged().suspect(written.damages);
        *lock(&backups.local.state.backup_changed_at_ms) = written.changed_at_ms;
        backups.report_loss(writer);
        self.backup_at = backups.world.clock.monotonic() + backups.terms.every;
        if tidies {
            self.tidy_at = now + TIDY_EVERY;
            // The backup still counts if the repository forbids deletions.
            match backups.tidy(writer, taken_at_ms).await {
                Ok(has_pins) => self.has_pins = has_pins,
                Err(error) => {
                    tracing::warn!(why = chain(&error), "expired backups were not removed");
                }
            }
        }
        Ok(Some(BackupSummary {
            address: backups.terms.address.clone(),
            taken_at_ms,
            records,
            bytes: written.bytes,
            bytes_copied: written.bytes_copied,
            incomplete: None,
        }))
    }
}

impl NodeBackups {
    async fn open(&self) -> Result<BackupWriter, RepositoryError> {
        let address = self.terms.address.clone();
        let keys = self.terms.keys.clone();
        let world = self.world.clone();
        let open = self
            .local
            .read(move |_| BackupRepository::open(&world, &address, keys));
        let repository = open.await??;
        let setup = WriterSetup {
            node: self.node.to_string(),
            keep_days: self.terms.keep_days,
            pool: self.local.blocking_pool.clone(),
            clock: Arc::clone(&self.world.clock),
            holder: Arc::new(self.local.reader().clone()),
        };
        if super::repository::is_folder(&self.terms.address) {
            let folder = PathBuf::from(&self.terms.address);
            let restricted = setup
                .pool
                .run(move |_| private_files::restrict_backups(&folder));
            restricted.await.ok(); // it reports its failures itself
        }
        let extents = self.local.read(|reader| reader.extents()).await?;
        let writer = BackupWriter::open(repository, setup, &extents).await?;
        self.local.damaged().expect(writer.tallies());
        Ok(writer)
    }

    /// Captures the node's current contents, including every record that it has acknowledged.
    async fn contents(&self) -> Result<NodeContents, RepositoryError> {
        let taken_at_ms = self.world.clock.wall_ms();
        let records = self.local.reader().counts().records();
        // Count before the log is read, so that the copy has at least the counted records.
        let held_before = self.held(&self.newest.borrow());
        let loss = self.local.damaged().loss();
        let mut tallies = loss.map(|loss| loss.tallies.clone()).unwrap_or_default();
        let tally = Arc::clone(&self.local.tally);
        tallies.extend(self.local.read(move |_| tally.last()).await?);
        let extents = self.local.read(|reader| reader.extents()).await?;
        // Read this after the log, so that no record is copied without the keys that protected it.
        let state = Arc::clone(&self.newest.borrow());
        let held_after = self.held(&state);
        let held: HomeSet = (held_before.iter().filter(|it| held_after.contains(*it))).collect();
        for tally in &mut tallies {
            tally.counts.retain(|home, _| held.contains(*home));
        }
        let cluster = state.cluster().map(|cluster| ClusterContents {
            id: Some(cluster.to_string()),
            commands: state.history().applied(),
            control: ControlCopy::of(&state, &self.terms.ancestors),
            note: Some(SnapshotNote {
                held,
                not_backed_up: self.coverage.homes_not_backed_up(),
                tallies,
                others: self.coverage.reported_backups(),
                restore_gaps: restore_gaps(self.world.disk.as_ref(), &self.terms.data_dir),
            }),
            backed_up: self.coverage.homes_backed_up(),
        });
        Ok(NodeContents {
            taken_at_ms,
            records,
            extents,
            given_up_until: self.local.damaged().given_up_until(),
            cluster,
        })
    }

    /// The partitions of which this node has a complete copy, according to `state`.
    fn held(&self, state: &ControlState) -> HomeSet {
        let reads = |home: &_| state.table().is_some_and(|it| it.reads(self.node, *home));
        homes().filter(reads).collect()
    }

    fn report_loss(&self, writer: &BackupWriter) {
        let what = (writer.lost() > 0).then(|| {
            format!(
                "the backup of this node cannot be restored until it is copied again: {} of its \
                 objects in {} are missing or damaged",
                writer.lost(),
                self.terms.address
            )
        });
        self.local.state.notice(Code::BackupIncomplete, what);
    }

    /// Removes what has expired, and returns whether the cluster has pins.
    async fn tidy(&self, writer: &mut BackupWriter, now_ms: u64) -> Result<bool, RepositoryError> {
        let has_pins = writer.tidy(now_ms).await?;
        // The backup of a removed node may have the last copy of what the members lack.
        if !self.coverage.has_all_records() {
            return Ok(has_pins);
        }
        let removed = self.newest.borrow().removed().collect();
        let keep_days = self.terms.keep_days;
        for node in expired_nodes(&writer.repository, &removed, now_ms, keep_days).await? {
            writer.forget(&node, now_ms).await?;
        }
        Ok(has_pins)
    }
}
