//! The task that makes the backups of one node: every few seconds, and on request.
//!
//! Between backups, and before each one that an operator requests, it checks that the newest backup
//! is still in the repository. Findings report when the node has no restorable backup, and a metric
//! shows when the last complete one was made.

use super::erasure::ErasedFrames;
use super::retention::forget_removed;
use super::writer::{BackupWriter, NodeContents, WriterSetup};
use super::{Ancestor, BackupKeys, BackupRepository, ControlCopy, RepositoryError};
use crate::private_files;
use crate::store::local::LocalStore;
use ::cluster::NodeId;
use ::cluster::control::ControlState;
use ::cluster::findings::Code;
use api_types::admin::BackupSummary;
use host::chain;
use host::clock::NodeClock;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};

/// How often small pieces are merged, and old snapshots and unused pieces are removed.
const TIDY_EVERY: Duration = Duration::from_secs(600);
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
}

/// The state of the task that backs up this node.
#[derive(Debug)]
pub(crate) struct NodeBackups {
    pub(crate) node: String,
    pub(crate) terms: BackupTerms,
    pub(crate) local: LocalStore,
    pub(crate) clock: Arc<dyn NodeClock>,
    /// The newest control state that the node knows.
    pub(crate) newest: watch::Receiver<Arc<ControlState>>,
}

/// The backup task's state: the open repository, and when each job is next due by the monotonic
/// clock.
#[derive(Debug)]
struct BackupTask {
    backups: NodeBackups,
    writer: Option<BackupWriter>,
    backup_at: Duration,
    check_at: Duration,
    tidy_at: Duration,
}

/// Makes backups until the node stops: at regular intervals, and on request.
pub(crate) async fn run(backups: NodeBackups, mut orders: mpsc::Receiver<BackupOrder>) {
    let now = backups.clock.monotonic();
    let mut task = BackupTask {
        writer: None,
        backup_at: now + backups.terms.every,
        check_at: now + RETRY_AFTER,
        tidy_at: now,
        backups,
    };
    loop {
        let wake_at = task.backup_at.min(task.check_at);
        let wait = wake_at.saturating_sub(task.backups.clock.monotonic());
        // The requester may have gone.
        match tokio::time::timeout(wait, orders.recv()).await {
            Err(_) => drop(task.turn(false).await),
            Ok(None) => return,
            Ok(Some(BackupOrder::Copy(reply))) => {
                task.writer.iter_mut().for_each(BackupWriter::insist);
                drop(reply.send(task.back_up_now().await));
            }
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

    async fn erase(&mut self, node: NodeId, erased: Arc<ErasedFrames>) -> Result<(), String> {
        self.back_up_now().await?;
        let Some(writer) = &mut self.writer else {
            unreachable!("a backup was made there")
        };
        let erased = writer.erase(&node.to_string(), erased).await;
        erased.map_err(|error| chain(&error))
    }

    /// Runs the jobs that are due, or a check and a backup if `is_ordered`, and updates the
    /// findings. Returns the backup, if one was made.
    async fn turn(&mut self, is_ordered: bool) -> Result<Option<BackupSummary>, String> {
        let done = self.work(is_ordered).await.map_err(|error| chain(&error));
        let now = self.backups.clock.monotonic();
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
        let now = backups.clock.monotonic();
        let is_check_due = is_ordered || now >= self.check_at;
        let writer = match &mut self.writer {
            Some(writer) if is_check_due => writer.check().await.map(|()| writer)?,
            Some(writer) => writer,
            none => none.insert(backups.open().await?),
        };
        if is_check_due {
            self.check_at = backups.clock.monotonic() + writer.check_every();
        }
        backups.report_loss(writer);
        if !is_ordered && now < self.backup_at && writer.lost() == 0 {
            return Ok(None);
        }
        let tidies = now >= self.tidy_at;
        let contents = backups.contents().await?;
        let taken_at_ms = contents.taken_at_ms;
        let records = contents.records;
        let (bytes, bytes_copied) = writer.back_up(contents, tidies).await?;
        backups.report_loss(writer);
        self.backup_at = backups.clock.monotonic() + backups.terms.every;
        if tidies {
            self.tidy_at = now + TIDY_EVERY;
            // The backup still counts if the repository forbids deletions.
            if let Err(error) = backups.tidy(writer, taken_at_ms).await {
                tracing::warn!(why = chain(&error), "expired backups were not removed");
            }
        }
        Ok(Some(BackupSummary {
            address: backups.terms.address.clone(),
            taken_at_ms,
            records,
            bytes,
            bytes_copied,
        }))
    }
}

impl NodeBackups {
    async fn open(&self) -> Result<BackupWriter, RepositoryError> {
        let address = self.terms.address.clone();
        let keys = self.terms.keys.clone();
        let open = self
            .local
            .read(move |_| BackupRepository::open(&address, keys));
        let repository = open.await??;
        let setup = WriterSetup {
            node: self.node.clone(),
            keep_days: self.terms.keep_days,
            pool: self.local.blocking_pool.clone(),
            clock: Arc::clone(&self.clock),
        };
        if !self.terms.address.contains("://") {
            let folder = PathBuf::from(&self.terms.address);
            let restricted = setup
                .pool
                .run(move |_| private_files::restrict_backups(&folder));
            restricted.await.ok(); // it reports its failures itself
        }
        let extents = self.local.read(|reader| reader.extents()).await?;
        BackupWriter::open(repository, setup, &extents).await
    }

    /// Captures the node's current contents, including every record that it has acknowledged.
    async fn contents(&self) -> Result<NodeContents, RepositoryError> {
        let taken_at_ms = self.clock.wall_ms();
        let records = self.local.reader().counts().records();
        let extents = self.local.read(|reader| reader.extents()).await?;
        // Read this after the log, so that no record is copied without the keys that protected it.
        let state = Arc::clone(&self.newest.borrow());
        let control = state.cluster().map(|cluster| {
            let control = ControlCopy::of(&state, &self.terms.ancestors);
            (cluster.to_string(), state.history().applied(), control)
        });
        Ok(NodeContents {
            taken_at_ms,
            records,
            extents,
            control,
        })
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

    async fn tidy(&self, writer: &mut BackupWriter, now_ms: u64) -> Result<(), RepositoryError> {
        writer.tidy(now_ms).await?;
        let removed = self.newest.borrow().removed().collect();
        forget_removed(&writer.repository, &removed, now_ms, self.terms.keep_days).await
    }
}
